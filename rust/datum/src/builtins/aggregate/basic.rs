//! Counts, sums, averages, extremes, and folds of booleans and bits.

use crate::cast::convert::integer;
use crate::error::Result;
use crate::float;
use crate::function::{Accumulator, Declaration, aggregate};
use crate::numeric::Numeric;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;

pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    aggregate("count(any?) int8", count),
    aggregate("sum(T) int8 for int2 int4", || {
        integer_sum(|sum, _| integer(sum.try_into().ok(), Type::Int8))
    }),
    aggregate("sum(int8) numeric", || {
        integer_sum(|sum, _| Ok(Datum::Numeric(Numeric::new(sum, 0))))
    }),
    aggregate("avg(T) numeric for int2 int4 int8", || {
        integer_sum(|sum, count| mean(&Datum::Numeric(Numeric::new(sum, 0)), count))
    }),
    aggregate("sum(T) T for float4 float8 numeric interval", || fold(add)),
    aggregate("avg(T) T for numeric interval", || fold_then(add, mean)),
    aggregate(
        "min(T) T for int2 int4 int8 float4 float8 numeric text bpchar date time timestamp timestamptz interval oid anyarray anyenum",
        least,
    ),
    aggregate(
        "max(T) T for int2 int4 int8 float4 float8 numeric text bpchar date time timestamp timestamptz interval oid anyarray anyenum",
        greatest,
    ),
    aggregate("bool_and every(bool) bool", least),
    aggregate("bool_or(bool) bool", greatest),
    aggregate("bit_and(T) T for int2 int4 int8", || {
        fold(|bits, value| set_bits(bits, bits.int() & value.int()))
    }),
    aggregate("bit_or(T) T for int2 int4 int8", || {
        fold(|bits, value| set_bits(bits, bits.int() | value.int()))
    }),
    aggregate("bit_xor(T) T for int2 int4 int8", || {
        fold(|bits, value| set_bits(bits, bits.int() ^ value.int()))
    }),
];

struct Count(i64);

pub(super) fn count() -> Box<dyn Accumulator> {
    Box::new(Count(0))
}

impl Accumulator for Count {
    fn add(&mut self, _: &Context, _: &[Datum]) -> Result<()> {
        self.0 += 1;
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        Ok(Datum::Int(self.0))
    }
}

struct IntegerSum {
    sum: i128,
    count: i64,
    finish: fn(i128, i64) -> Result<Datum>,
}

fn integer_sum(finish: fn(i128, i64) -> Result<Datum>) -> Box<dyn Accumulator> {
    Box::new(IntegerSum {
        sum: 0,
        count: 0,
        finish,
    })
}

impl Accumulator for IntegerSum {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        self.sum += i128::from(arguments[0].int());
        self.count += 1;
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        if self.count == 0 {
            Ok(Datum::Null)
        } else {
            (self.finish)(self.sum, self.count)
        }
    }
}

/// Starts with the first value, and combines each later one with it.
struct Fold {
    value: Datum,
    count: i64,
    step: Step,
    finish: fn(&Datum, i64) -> Result<Datum>,
}

type Step = fn(&mut Datum, &Datum) -> Result<()>;

pub(crate) fn least() -> Box<dyn Accumulator> {
    fold(keep_least)
}

pub(crate) fn greatest() -> Box<dyn Accumulator> {
    fold(keep_greatest)
}

pub(crate) fn fold(step: Step) -> Box<dyn Accumulator> {
    fold_then(step, |value, _| Ok(value.clone()))
}

fn fold_then(step: Step, finish: fn(&Datum, i64) -> Result<Datum>) -> Box<dyn Accumulator> {
    Box::new(Fold {
        value: Datum::Null,
        count: 0,
        step,
        finish,
    })
}

impl Accumulator for Fold {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        self.count += 1;
        if self.count > 1 {
            return (self.step)(&mut self.value, &arguments[0]);
        }
        self.value = arguments[0].clone();
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        if self.count == 0 {
            Ok(Datum::Null)
        } else {
            (self.finish)(&self.value, self.count)
        }
    }
}

fn add(sum: &mut Datum, value: &Datum) -> Result<()> {
    match sum {
        Datum::Numeric(sum) => *sum = sum.add(value.numeric())?,
        Datum::Float8(sum) => *sum = float::add(*sum, value.float())?,
        Datum::Float4(sum) => *sum = float::narrow(f64::from(*sum) + value.float())?,
        _ => *sum = Datum::Interval(sum.interval().add(value.interval())?),
    }
    Ok(())
}

fn mean(sum: &Datum, count: i64) -> Result<Datum> {
    match sum {
        Datum::Numeric(sum) => sum.divide(&Numeric::integer(count)).map(Datum::Numeric),
        _ => sum.interval().divide(count as f64).map(Datum::Interval),
    }
}

// Of equal values, such as 1.0 and 1.00, PostgreSQL keeps the last.
fn keep_least(least: &mut Datum, value: &Datum) -> Result<()> {
    if *value <= *least {
        *least = value.clone();
    }
    Ok(())
}

fn keep_greatest(greatest: &mut Datum, value: &Datum) -> Result<()> {
    if *value >= *greatest {
        *greatest = value.clone();
    }
    Ok(())
}

fn set_bits(target: &mut Datum, bits: i64) -> Result<()> {
    *target = Datum::Int(bits);
    Ok(())
}
