//! Arithmetic on vectors of 64-bit numbers.
//!
//! A function here gives `None` if any result might differ from SQL's, as after an overflow. The caller then calls the
//! SQL function for each row, which also raises the right error.

use std::borrow::Cow;

use aurora_datum::{Numeric, Type};

use super::column::{Column, Kind};
use super::vector::Vector;

/// A product with more decimal places is left to the SQL function, which rounds at its limit.
const SCALE_MAX: u16 = 1000;

/// The result of `+`, `-`, `*`, `/` or the `%` of integers, which has the type `ty`.
pub(super) fn calculate(operator: &str, ty: Type, left: &Vector, right: &Vector) -> Option<Vector> {
    let ((left_kind, a), (right_kind, b)) = (left.numbers()?, right.numbers()?);
    let (kind, numbers) = match (ty, left_kind, right_kind) {
        (Type::Int2 | Type::Int4 | Type::Int8, Kind::Int, Kind::Int) => {
            let numbers = integers(operator, &a, &b)?;
            let fits = |number: &i64| match ty {
                Type::Int2 => i16::try_from(*number).is_ok(),
                _ => i32::try_from(*number).is_ok(),
            };
            (ty == Type::Int8 || numbers.iter().all(fits)).then_some((Kind::Int, numbers))?
        }
        (Type::Numeric, Kind::Decimal(a_scale), Kind::Decimal(b_scale)) => match operator {
            "*" if a_scale + b_scale <= SCALE_MAX => {
                (Kind::Decimal(a_scale + b_scale), integers("*", &a, &b)?)
            }
            "+" | "-" => {
                let scale = a_scale.max(b_scale);
                let (a, b) = (shifted(a, scale - a_scale)?, shifted(b, scale - b_scale)?);
                (Kind::Decimal(scale), integers(operator, &a, &b)?)
            }
            _ => return None,
        },
        (Type::Float8, Kind::Float, Kind::Float) => (Kind::Float, floats(operator, &a, &b)?),
        _ => return None,
    };
    Some(Column::of_numbers(kind, numbers, Vector::any_nulls([left, right])).into())
}

/// Integers as a `numeric` or a `double precision`, and decimals as a `double precision`.
pub(super) fn convert_numbers(values: &Vector, from: Type, to: Type) -> Option<Vector> {
    let bits = |float: f64| float.to_bits().cast_signed();
    let (kind, numbers) = match (values.numbers()?, to) {
        _ if !from.is_integer() && from != Type::Numeric => return None,
        ((Kind::Int, numbers), Type::Numeric) => (Kind::Decimal(0), numbers.into_owned()),
        ((Kind::Int, numbers), Type::Float8) => {
            let floats = numbers.iter().map(|number| bits(*number as f64));
            (Kind::Float, floats.collect())
        }
        ((Kind::Decimal(scale), numbers), Type::Float8) => {
            let floats = combine(&numbers, &numbers, |digits, _| {
                Numeric::nearest_float(digits, scale)
                    .map_or((0, true), |float| (bits(float), false))
            });
            (Kind::Float, floats?)
        }
        _ => return None,
    };
    Some(Column::of_numbers(kind, numbers, values.nulls().into_owned()).into())
}

/// Multiplies by a power of ten.
pub(super) fn shifted(numbers: Cow<'_, [i64]>, places: u16) -> Option<Cow<'_, [i64]>> {
    if places == 0 {
        return Some(numbers);
    }
    let factor = 10_i64.checked_pow(places.into())?;
    combine(&numbers, &numbers, |number, _| {
        number.overflowing_mul(factor)
    })
    .map(Cow::Owned)
}

fn integers(operator: &str, a: &[i64], b: &[i64]) -> Option<Vec<i64>> {
    let or_failed = |result: Option<i64>| (result.unwrap_or(0), result.is_none());
    match operator {
        "+" => combine(a, b, i64::overflowing_add),
        "-" => combine(a, b, i64::overflowing_sub),
        "*" => combine(a, b, i64::overflowing_mul),
        "%" => combine(a, b, |a, b| or_failed(a.checked_rem(b))),
        _ => combine(a, b, |a, b| or_failed(a.checked_div(b))),
    }
}

fn floats(operator: &str, a: &[i64], b: &[i64]) -> Option<Vec<i64>> {
    /// `step` also says whether a result of zero is exact. Otherwise that is an underflow.
    fn checked(a: &[i64], b: &[i64], step: impl Fn(f64, f64) -> (f64, bool)) -> Option<Vec<i64>> {
        let float = |bits: i64| f64::from_bits(bits.cast_unsigned());
        combine(a, b, |a, b| {
            let (result, may_be_zero) = step(float(a), float(b));
            let has_failed = !result.is_finite() || result == 0.0 && !may_be_zero;
            (result.to_bits().cast_signed(), has_failed)
        })
    }
    match operator {
        "+" => checked(a, b, |a, b| (a + b, true)),
        "-" => checked(a, b, |a, b| (a - b, true)),
        "*" => checked(a, b, |a, b| (a * b, a == 0.0 || b == 0.0)),
        _ => checked(a, b, |a, b| (a / b, a == 0.0)),
    }
}

/// `step` gives a result, and whether it has failed.
#[inline]
fn combine(a: &[i64], b: &[i64], step: impl Fn(i64, i64) -> (i64, bool)) -> Option<Vec<i64>> {
    let (mut results, mut any_failed) = (vec![0; a.len()], false);
    for (result, (a, b)) in results.iter_mut().zip(a.iter().zip(b)) {
        let has_failed;
        (*result, has_failed) = step(*a, *b);
        any_failed |= has_failed;
    }
    (!any_failed).then_some(results)
}
