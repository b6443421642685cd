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
    aggregate("sum(T) T for float4 float8 numeric interval", || {
        sum(|sum, _| Ok(sum.clone()))
    }),
    aggregate("avg(T) T for numeric interval", || sum(mean)),
    aggregate(
        "min(T) T for int2 int4 int8 float4 float8 numeric text bpchar date time timestamp timestamptz interval oid bytea record anyarray anyenum",
        least,
    ),
    aggregate(
        "max(T) T for int2 int4 int8 float4 float8 numeric text bpchar date time timestamp timestamptz interval oid bytea record anyarray anyenum",
        greatest,
    ),
    aggregate("any_value(anyelement) anyelement", || fold(|_, _| Ok(()))),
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

    fn remove_oldest(&mut self, _: &[Datum]) -> bool {
        self.0 -= 1;
        true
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

    fn remove_oldest(&mut self, arguments: &[Datum]) -> bool {
        self.sum -= i128::from(arguments[0].int());
        self.count -= 1;
        true
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        if self.count == 0 {
            Ok(Datum::Null)
        } else {
            (self.finish)(self.sum, self.count)
        }
    }
}

/// Counts an accumulator's rows, and those that it can take back.
///
/// A row is *decisive* if the state without it is unknown: it has the maximum, or it gives a sum its scale. For
/// example, the maximum of 3, 9, 4 outlasts the removal of 3, but not that of 9.
#[derive(Default)]
pub(super) struct Rows {
    pub count: i64,
    /// The number before the newest decisive row.
    removable: i64,
}

impl Rows {
    #[inline]
    pub fn add(&mut self, is_decisive: bool) {
        if is_decisive {
            self.removable = self.count;
        }
        self.count += 1;
    }

    pub fn remove_oldest(&mut self) -> bool {
        self.count -= 1;
        self.removable -= 1;
        self.removable >= 0
    }
}

struct Sum {
    sum: Datum,
    rows: Rows,
    finish: fn(&Datum, i64) -> Result<Datum>,
}

fn sum(finish: fn(&Datum, i64) -> Result<Datum>) -> Box<dyn Accumulator> {
    Box::new(Sum {
        sum: Datum::Null,
        rows: Rows::default(),
        finish,
    })
}

impl Accumulator for Sum {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        let (value, mut has_full_scale) = (&arguments[0], true);
        match &mut self.sum {
            Datum::Null => self.sum = value.clone(),
            Datum::Numeric(sum) => {
                has_full_scale = value.numeric().scale() >= sum.scale();
                *sum = sum.add(value.numeric())?;
            }
            Datum::Float8(sum) => *sum = float::add(*sum, value.float())?,
            Datum::Float4(sum) => *sum = float::narrow(f64::from(*sum) + value.float())?,
            sum => *sum = Datum::Interval(sum.interval().add(value.interval())?),
        }
        self.rows.add(has_full_scale);
        Ok(())
    }

    fn remove_oldest(&mut self, arguments: &[Datum]) -> bool {
        let rest = match (&self.sum, &arguments[0]) {
            (Datum::Numeric(sum), Datum::Numeric(value)) if value.is_finite() => {
                sum.subtract(value).map(Datum::Numeric)
            }
            (Datum::Interval(sum), value) => sum.subtract(value.interval()).map(Datum::Interval),
            // Subtracting a float would not undo the rounding.
            _ => return false,
        };
        let Ok(rest) = rest else {
            return false;
        };
        self.sum = rest;
        self.rows.remove_oldest()
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        match self.rows.count {
            0 => Ok(Datum::Null),
            count => (self.finish)(&self.sum, count),
        }
    }
}

fn mean(sum: &Datum, count: i64) -> Result<Datum> {
    match sum {
        Datum::Numeric(sum) => sum.divide(&Numeric::integer(count)).map(Datum::Numeric),
        _ => sum.interval().divide(count as f64).map(Datum::Interval),
    }
}

struct Extreme {
    value: Datum,
    rows: Rows,
    /// Of equal values, such as 1.0 and 1.00, PostgreSQL keeps the last.
    replaces: fn(&Datum, &Datum) -> bool,
}

pub(crate) fn least() -> Box<dyn Accumulator> {
    extreme(|new, old| new <= old)
}

pub(crate) fn greatest() -> Box<dyn Accumulator> {
    extreme(|new, old| new >= old)
}

fn extreme(replaces: fn(&Datum, &Datum) -> bool) -> Box<dyn Accumulator> {
    Box::new(Extreme {
        value: Datum::Null,
        rows: Rows::default(),
        replaces,
    })
}

impl Accumulator for Extreme {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        let replaces = self.rows.count == 0 || (self.replaces)(&arguments[0], &self.value);
        if replaces {
            self.value = arguments[0].clone();
        }
        self.rows.add(replaces);
        Ok(())
    }

    fn remove_oldest(&mut self, _: &[Datum]) -> bool {
        self.rows.remove_oldest()
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        Ok(self.value.clone())
    }
}

/// Starts with the first value, and combines each later one with it.
struct Fold {
    value: Option<Datum>,
    step: Step,
}

type Step = fn(&mut Datum, &Datum) -> Result<()>;

pub(crate) fn fold(step: Step) -> Box<dyn Accumulator> {
    Box::new(Fold { value: None, step })
}

impl Accumulator for Fold {
    fn add(&mut self, _: &Context, arguments: &[Datum]) -> Result<()> {
        match &mut self.value {
            Some(value) => (self.step)(value, &arguments[0])?,
            None => self.value = Some(arguments[0].clone()),
        }
        Ok(())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        Ok(self.value.clone().unwrap_or_default())
    }
}

fn set_bits(target: &mut Datum, bits: i64) -> Result<()> {
    *target = Datum::Int(bits);
    Ok(())
}
