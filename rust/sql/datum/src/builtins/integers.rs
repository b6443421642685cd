//! Integer arithmetic and bit operators.

use crate::cast::convert::integer;
use crate::error::{Error, Result};
use crate::function::{Declaration, scalar};
use crate::types::Type::{Int2, Int4, Int8};
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("+(int2, int2) int2", |_, a| integer(add(a), Int2)),
    scalar("+(int4, T) int4 for int2 int4", |_, a| {
        integer(add(a), Int4)
    }),
    scalar("+(int2, int4) int4", |_, a| integer(add(a), Int4)),
    scalar("+(int8, T) int8 for int2 int4 int8", |_, a| {
        integer(add(a), Int8)
    }),
    scalar("+(T, int8) int8 for int2 int4", |_, a| {
        integer(add(a), Int8)
    }),
    scalar("-(int2, int2) int2", |_, a| integer(subtract(a), Int2)),
    scalar("-(int4, T) int4 for int2 int4", |_, a| {
        integer(subtract(a), Int4)
    }),
    scalar("-(int2, int4) int4", |_, a| integer(subtract(a), Int4)),
    scalar("-(int8, T) int8 for int2 int4 int8", |_, a| {
        integer(subtract(a), Int8)
    }),
    scalar("-(T, int8) int8 for int2 int4", |_, a| {
        integer(subtract(a), Int8)
    }),
    scalar("*(int2, int2) int2", |_, a| integer(multiply(a), Int2)),
    scalar("*(int4, T) int4 for int2 int4", |_, a| {
        integer(multiply(a), Int4)
    }),
    scalar("*(int2, int4) int4", |_, a| integer(multiply(a), Int4)),
    scalar("*(int8, T) int8 for int2 int4 int8", |_, a| {
        integer(multiply(a), Int8)
    }),
    scalar("*(T, int8) int8 for int2 int4", |_, a| {
        integer(multiply(a), Int8)
    }),
    scalar("/(int2, int2) int2", |_, a| integer(divide(a)?, Int2)),
    scalar("/(int4, T) int4 for int2 int4", |_, a| {
        integer(divide(a)?, Int4)
    }),
    scalar("/(int2, int4) int4", |_, a| integer(divide(a)?, Int4)),
    scalar("/(int8, T) int8 for int2 int4 int8", |_, a| {
        integer(divide(a)?, Int8)
    }),
    scalar("/(T, int8) int8 for int2 int4", |_, a| {
        integer(divide(a)?, Int8)
    }),
    scalar("% mod(T, T) T for int2 int4 int8", |_, a| {
        Ok(Datum::Int(a[0].int().wrapping_rem(divisor(a)?)))
    }),
    scalar("+(T) T for int2 int4 int8 float4 float8 numeric", |_, a| {
        Ok(a[0].clone())
    }),
    scalar("-(int2) int2", |_, a| {
        integer(a[0].int().checked_neg(), Int2)
    }),
    scalar("-(int4) int4", |_, a| {
        integer(a[0].int().checked_neg(), Int4)
    }),
    scalar("-(int8) int8", |_, a| {
        integer(a[0].int().checked_neg(), Int8)
    }),
    scalar("@ abs(int2) int2", |_, a| {
        integer(a[0].int().checked_abs(), Int2)
    }),
    scalar("@ abs(int4) int4", |_, a| {
        integer(a[0].int().checked_abs(), Int4)
    }),
    scalar("@ abs(int8) int8", |_, a| {
        integer(a[0].int().checked_abs(), Int8)
    }),
    scalar("&(T, T) T for int2 int4 int8", |_, a| {
        Ok(Datum::Int(a[0].int() & a[1].int()))
    }),
    scalar("|(T, T) T for int2 int4 int8", |_, a| {
        Ok(Datum::Int(a[0].int() | a[1].int()))
    }),
    scalar("#(T, T) T for int2 int4 int8", |_, a| {
        Ok(Datum::Int(a[0].int() ^ a[1].int()))
    }),
    scalar("~(T) T for int2 int4 int8", |_, a| {
        Ok(Datum::Int(!a[0].int()))
    }),
    scalar("<<(int2, int4) int2", |_, a| {
        Ok(Datum::Int(
            ((a[0].int() << (a[1].int() & 31)) as i16).into(),
        ))
    }),
    scalar("<<(int4, int4) int4", |_, a| {
        Ok(Datum::Int(
            ((a[0].int() << (a[1].int() & 31)) as i32).into(),
        ))
    }),
    scalar("<<(int8, int4) int8", |_, a| {
        Ok(Datum::Int(a[0].int() << (a[1].int() & 63)))
    }),
    scalar(">>(T, int4) T for int2 int4", |_, a| {
        Ok(Datum::Int(a[0].int() >> (a[1].int() & 31)))
    }),
    scalar(">>(int8, int4) int8", |_, a| {
        Ok(Datum::Int(a[0].int() >> (a[1].int() & 63)))
    }),
    scalar("gcd(int4, int4) int4", |_, a| {
        integer(gcd(a).try_into().ok(), Int4)
    }),
    scalar("gcd(int8, int8) int8", |_, a| {
        integer(gcd(a).try_into().ok(), Int8)
    }),
    scalar("lcm(int4, int4) int4", |_, a| integer(lcm(a), Int4)),
    scalar("lcm(int8, int8) int8", |_, a| integer(lcm(a), Int8)),
    scalar("to_hex(int4) text", |_, a| {
        Ok(Datum::text(format!("{:x}", a[0].int() as i32)))
    }),
    scalar("to_hex(int8) text", |_, a| {
        Ok(Datum::text(format!("{:x}", a[0].int())))
    }),
    scalar("to_oct(int4) text", |_, a| {
        Ok(Datum::text(format!("{:o}", a[0].int() as i32)))
    }),
    scalar("to_oct(int8) text", |_, a| {
        Ok(Datum::text(format!("{:o}", a[0].int())))
    }),
    scalar("to_bin(int4) text", |_, a| {
        Ok(Datum::text(format!("{:b}", a[0].int() as i32)))
    }),
    scalar("to_bin(int8) text", |_, a| {
        Ok(Datum::text(format!("{:b}", a[0].int())))
    }),
    scalar("num_nulls(any...) int4 nulls", |_, a| {
        Ok(Datum::count(
            a.iter().filter(|value| value.is_null()).count(),
        ))
    }),
    scalar("num_nonnulls(any...) int4 nulls", |_, a| {
        Ok(Datum::count(a.iter().filter_map(Datum::non_null).count()))
    }),
];

fn add(a: &[Datum]) -> Option<i64> {
    a[0].int().checked_add(a[1].int())
}

fn subtract(a: &[Datum]) -> Option<i64> {
    a[0].int().checked_sub(a[1].int())
}

fn multiply(a: &[Datum]) -> Option<i64> {
    a[0].int().checked_mul(a[1].int())
}

fn divisor(a: &[Datum]) -> Result<i64> {
    match a[1].int() {
        0 => Err(Error::division_by_zero()),
        divisor => Ok(divisor),
    }
}

fn divide(a: &[Datum]) -> Result<Option<i64>> {
    Ok(a[0].int().checked_div(divisor(a)?))
}

fn gcd(a: &[Datum]) -> u64 {
    let (mut x, mut y) = (a[0].int().unsigned_abs(), a[1].int().unsigned_abs());
    while y != 0 {
        (x, y) = (y, x % y);
    }
    x
}

fn lcm(a: &[Datum]) -> Option<i64> {
    let factor = a[0].int().unsigned_abs() / gcd(a).max(1);
    factor
        .checked_mul(a[1].int().unsigned_abs())?
        .try_into()
        .ok()
}
