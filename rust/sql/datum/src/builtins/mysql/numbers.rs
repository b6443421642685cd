//! Arithmetic and mathematical functions. They use the system's C library, as MySQL does, so that the last digit agrees.

use crate::builtins::random;
use crate::error::{Error, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::mysql::number::{rounded, to_bits, unsigned};
use crate::numeric::Numeric;
use crate::seeded::MySqlRandom;
use crate::sql_mode::SqlMode;
use crate::time::Context;
use crate::value::Datum;

/// The digits that a division adds after the point: the default of `div_precision_increment`.
const QUOTIENT_DIGITS: i64 = 4;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("_add(float8, float8) float8", |_, a| {
        finite(a[0].float() + a[1].float())
    }),
    scalar("_subtract(float8, float8) float8", |_, a| {
        finite(a[0].float() - a[1].float())
    }),
    scalar("_multiply(float8, float8) float8", |_, a| {
        finite(a[0].float() * a[1].float())
    }),
    scalar("_divide_float(float8, float8) float8", |c, a| {
        unless_zero(c, a[1].float() == 0.0, || {
            finite(a[0].float() / a[1].float())
        })
    }),
    // The flag says whether the binder knows the digits to show, and rounds later.
    scalar("_divide(numeric, numeric, bool) numeric", |c, a| {
        unless_zero(c, a[1].numeric().is_zero(), || {
            divide(a[0].numeric(), a[1].numeric(), a[2].bool())
        })
    }),
    scalar("_div(numeric, numeric) numeric", |c, a| {
        unless_zero(c, a[1].numeric().is_zero(), || {
            a[0].numeric()
                .divide_whole(a[1].numeric())
                .map(Datum::Numeric)
        })
    }),
    scalar("_mod_integer(int8, int8) int8", |c, a| {
        unless_zero(c, a[1].int() == 0, || {
            Ok(Datum::Int(a[0].int().wrapping_rem(a[1].int())))
        })
    }),
    scalar("_mod_decimal(numeric, numeric) numeric", |c, a| {
        unless_zero(c, a[1].numeric().is_zero(), || {
            a[0].numeric().remainder(a[1].numeric()).map(Datum::Numeric)
        })
    }),
    scalar("_mod_float(float8, float8) float8", |c, a| {
        unless_zero(c, a[1].float() == 0.0, || {
            finite(a[0].float() % a[1].float())
        })
    }),
    scalar("_check_unsigned(numeric) numeric", |_, a| {
        let value = u64::try_from(rounded(a[0].numeric())?);
        value
            .map(unsigned)
            .map_err(|_| Error::out_of_range("BIGINT UNSIGNED value is"))
    }),
    scalar("_and(any, any) numeric", |c, a| {
        Ok(unsigned(to_bits(c, &a[0])? & to_bits(c, &a[1])?))
    }),
    scalar("_or(any, any) numeric", |c, a| {
        Ok(unsigned(to_bits(c, &a[0])? | to_bits(c, &a[1])?))
    }),
    scalar("_xor(any, any) numeric", |c, a| {
        Ok(unsigned(to_bits(c, &a[0])? ^ to_bits(c, &a[1])?))
    }),
    scalar("_not(any) numeric", |c, a| {
        Ok(unsigned(!to_bits(c, &a[0])?))
    }),
    scalar("_shift_left(any, any) numeric", |c, a| {
        shift(c, a, u64::checked_shl)
    }),
    scalar("_shift_right(any, any) numeric", |c, a| {
        shift(c, a, u64::checked_shr)
    }),
    scalar("bit_count(any) int8", |c, a| {
        Ok(Datum::Int(to_bits(c, &a[0])?.count_ones().into()))
    }),
    scalar("_round(numeric, int8) numeric", |_, a| {
        a[0].numeric().round(places(a)).map(Datum::Numeric)
    }),
    scalar("_truncate(numeric, int8) numeric", |_, a| {
        a[0].numeric().truncate(places(a)).map(Datum::Numeric)
    }),
    scalar("_round_float(float8, int8) float8", |_, a| {
        Ok(at_places(a, f64::round_ties_even))
    }),
    scalar("_truncate_float(float8, int8) float8", |_, a| {
        Ok(at_places(a, f64::trunc))
    }),
    scalar("sign(float8) int8", |_, a| {
        Ok(Datum::Int(
            i64::from(a[0].float() > 0.0) - i64::from(a[0].float() < 0.0),
        ))
    }),
    scalar("pow power(float8, float8) float8", |_, a| {
        finite(f64::powf(a[0].float(), a[1].float()))
    }),
    scalar("exp(float8) float8", |_, a| finite(f64::exp(a[0].float()))),
    scalar("sqrt(float8) float8", |_, a| {
        Ok(or_null(a[0].float().sqrt()))
    }),
    scalar("ln(float8) float8", |c, a| {
        logarithm(c, a, f64::ln(a[0].float()))
    }),
    scalar("log2(float8) float8", |c, a| {
        logarithm(c, a, f64::log2(a[0].float()))
    }),
    scalar("log10(float8) float8", |c, a| {
        logarithm(c, a, f64::log10(a[0].float()))
    }),
    scalar("log(float8, float8?) float8", |c, a| {
        let first = f64::ln(a[0].float());
        logarithm(
            c,
            a,
            a.get(1)
                .map_or(first, |value| f64::ln(value.float()) / first),
        )
    }),
    scalar("sin(float8) float8", |_, a| finite(f64::sin(a[0].float()))),
    scalar("cos(float8) float8", |_, a| finite(f64::cos(a[0].float()))),
    scalar("tan(float8) float8", |_, a| finite(f64::tan(a[0].float()))),
    scalar("cot(float8) float8", |_, a| {
        finite(f64::tan(a[0].float()).recip())
    }),
    scalar("asin(float8) float8", |_, a| {
        Ok(or_null(f64::asin(a[0].float())))
    }),
    scalar("acos(float8) float8", |_, a| {
        Ok(or_null(f64::acos(a[0].float())))
    }),
    scalar("atan atan2(float8, float8?) float8", |_, a| {
        finite(f64::atan2(a[0].float(), a.get(1).map_or(1.0, Datum::float)))
    }),
    scalar("degrees(float8) float8", |_, a| {
        finite(a[0].float().to_degrees())
    }),
    scalar("radians(float8) float8", |_, a| {
        finite(a[0].float().to_radians())
    }),
    scalar("pi() float8", |_, _| {
        Ok(Datum::Float8(std::f64::consts::PI))
    }),
    scalar("rand() float8 volatile", |_, _| random::fraction()),
    // The second argument tells the calls of a statement apart. Without it, each row starts from its seed.
    scalar("_rand(int8, int8?) float8 volatile nulls", |c, a| {
        let seed = a[0].non_null().map_or(0, Datum::int) as u32;
        Ok(Datum::Float8(
            match (a.get(1).and_then(Datum::non_null), &c.random) {
                (Some(call), Some(random)) => random.draw_mysql((c.statement_us, call.int(), seed)),
                _ => MySqlRandom::new(seed).draw(),
            },
        ))
    }),
    scalar("interval(numeric, numeric...) int8 nulls", |_, a| {
        let is_passed = |bound: &&Datum| bound.is_null() || **bound <= a[0];
        Ok(match a[0].is_null() {
            true => Datum::Int(-1),
            false => Datum::count(a[1..].iter().take_while(is_passed).count()),
        })
    }),
];

pub(super) fn finite(value: f64) -> Result<Datum> {
    match value.is_finite() {
        true => Ok(Datum::Float8(value)),
        false => Err(Error::out_of_range("DOUBLE value is")),
    }
}

fn or_null(value: f64) -> Datum {
    if value.is_nan() {
        Datum::Null
    } else {
        Datum::Float8(value)
    }
}

fn unless_zero(
    c: &Context,
    is_zero: bool,
    divide: impl FnOnce() -> Result<Datum>,
) -> Result<Datum> {
    match is_zero {
        true if !c.sql_mode.has(SqlMode::ERROR_FOR_DIVISION_BY_ZERO) => Ok(Datum::Null),
        true => c.warn(Error::division_by_zero()).map(|()| Datum::Null),
        false => divide(),
    }
}

/// MySQL computes a quotient in groups of nine digits, and later operations see them all.
fn divide(dividend: &Numeric, divisor: &Numeric, keeps_groups: bool) -> Result<Datum> {
    const DIGITS_MAX: i64 = 72;
    let in_groups = |digits: i64| (digits + 8) / 9 * 9;
    let (own, other) = (i64::from(dividend.scale()), i64::from(divisor.scale()));
    let digits = (in_groups(own) + in_groups(other)).max(in_groups(own + other + QUOTIENT_DIGITS));
    let unit = Numeric::new(1, digits.min(DIGITS_MAX) as u16);
    let quotient = dividend
        .divide_whole(&divisor.multiply(&unit)?)?
        .multiply(&unit)?;
    Ok(Datum::Numeric(if keeps_groups {
        quotient
    } else {
        quotient.round((own + QUOTIENT_DIGITS).min(30))?
    }))
}

fn shift(c: &Context, a: &[Datum], shift: fn(u64, u32) -> Option<u64>) -> Result<Datum> {
    let count = u32::try_from(to_bits(c, &a[1])?).unwrap_or(u32::MAX);
    Ok(unsigned(shift(to_bits(c, &a[0])?, count).unwrap_or(0)))
}

/// Rounding adds no digits to a decimal.
fn places(a: &[Datum]) -> i64 {
    a[1].int().clamp(-100, a[0].numeric().scale().into())
}

fn at_places(a: &[Datum], whole: fn(f64) -> f64) -> Datum {
    let (value, places) = (a[0].float(), a[1].int());
    let unit = f64::powf(10.0, places.unsigned_abs() as f64);
    Datum::Float8(match places {
        0.. if (value * unit).is_finite() => whole(value * unit) / unit,
        0.. => value,
        _ if unit.is_finite() => whole(value / unit) * unit,
        _ => 0.0,
    })
}

fn logarithm(c: &Context, a: &[Datum], result: f64) -> Result<Datum> {
    if result.is_finite() && a.iter().all(|value| value.float() > 0.0) {
        return Ok(Datum::Float8(result));
    }
    let fault = SqlState::INVALID_ARGUMENT_FOR_LOGARITHM.error("Invalid argument for logarithm");
    c.warn(fault.mysql(3020)).map(|()| Datum::Null)
}
