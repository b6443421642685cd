//! Text and range checks of floating-point numbers.

use std::cmp::Ordering;
use std::fmt::LowerExp;

use crate::error::{Error, Result, SqlState};
use crate::scanner::trim;
use crate::types::Type;

/// Reads a `real` or a `double precision`.
pub(crate) fn parse(text: &str, ty: Type) -> Result<f64> {
    let number = trim(text);
    let value = match ty {
        Type::Float4 => number.parse::<f32>().map(f64::from),
        _ => number.parse(),
    };
    let value = value.map_err(|_| Error::invalid_input(ty, text))?;
    if value.is_infinite() || value == 0.0 {
        let mut mantissa = number.chars().take_while(|c| !matches!(c, 'e' | 'E'));
        if mantissa.any(|c| matches!(c, '1'..='9')) {
            return Err(SqlState::NUMERIC_VALUE_OUT_OF_RANGE
                .error(format!("\"{text}\" is out of range for type {ty}")));
        }
    }
    Ok(value)
}

pub(crate) fn format4(value: f32) -> String {
    format(
        value.into(),
        &value.abs(),
        f32::MANTISSA_DIGITS,
        f32::DIGITS,
    )
}

pub(crate) fn format8(value: f64) -> String {
    format(value, &value.abs(), f64::MANTISSA_DIGITS, f64::DIGITS)
}

fn format(value: f64, magnitude: &dyn LowerExp, bits: u32, plain_digits_max: u32) -> String {
    if value.is_nan() {
        return "NaN".into();
    }
    let sign = if value.is_sign_negative() { "-" } else { "" };
    if value.is_infinite() {
        return format!("{sign}Infinity");
    }
    let (mut digits, mut exponent) = split(&format!("{magnitude:e}"));
    let mut precision = digits.len();
    if precision > plain_digits_max as usize && digits.ends_with(['1', '3', '5', '7', '9']) {
        // Of two shortest numbers that are equally near, PostgreSQL prints the even one.
        let even = format!("{magnitude:.*e}", precision - 1);
        let ty = if bits == f32::MANTISSA_DIGITS {
            Type::Float4
        } else {
            Type::Float8
        };
        if parse(&even, ty).is_ok_and(|read| read == value.abs()) {
            (digits, exponent) = split(&even);
        }
    }
    while is_halfway(&digits, exponent, bits) {
        (digits, exponent) = split(&format!("{magnitude:.precision$e}"));
        precision += 1;
    }
    layout(sign, &digits, exponent, plain_digits_max)
}

/// A float with at most so many significant digits, like C's `%g`.
pub(crate) fn format_rounded(value: f64, digits_max: u32) -> String {
    if !value.is_finite() || value == 0.0 {
        return format8(value);
    }
    let count = digits_max.max(1);
    let (digits, exponent) = split(&format!("{:.*e}", count as usize - 1, value.abs()));
    layout(
        if value < 0.0 { "-" } else { "" },
        digits.trim_end_matches('0'),
        exponent,
        count,
    )
}

fn layout(sign: &str, digits: &str, exponent: i32, plain_digits_max: u32) -> String {
    let whole = exponent.unsigned_abs() as usize + 1;
    if exponent < -4 || exponent >= plain_digits_max as i32 {
        let point = if digits.len() > 1 { "." } else { "" };
        format!(
            "{sign}{}{point}{}e{exponent:+03}",
            &digits[..1],
            &digits[1..]
        )
    } else if exponent < 0 {
        format!("{sign}0.{}{digits}", "0".repeat(whole - 2))
    } else if digits.len() <= whole {
        format!("{sign}{digits:0<whole$}")
    } else {
        format!("{sign}{}.{}", &digits[..whole], &digits[whole..])
    }
}

fn split(scientific: &str) -> (String, i32) {
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((scientific, "0"));
    (mantissa.replace('.', ""), exponent.parse().unwrap_or(0))
}

/// Whether a decimal number lies exactly between two floats. PostgreSQL never prints such a number,
/// because reading it back depends on how ties are rounded.
fn is_halfway(digits: &str, exponent: i32, bits: u32) -> bool {
    let Ok(zeros @ 0..=23) = u32::try_from(exponent + 1 - digits.len() as i32) else {
        return false;
    };
    let product = digits
        .parse::<u128>()
        .ok()
        .and_then(|n| n.checked_mul(5u128.pow(zeros)));
    product.is_some_and(|n| n != 0 && (n >> n.trailing_zeros()).ilog2() == bits)
}

/// SQL's order: NaN is the largest value, and the two zeros are equal.
#[inline]
pub(crate) fn compare(a: f64, b: f64) -> Ordering {
    a.partial_cmp(&b)
        .unwrap_or_else(|| a.is_nan().cmp(&b.is_nan()))
}

pub(crate) fn overflow() -> Error {
    SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error("value out of range: overflow")
}

/// Refuses a result that is infinite or zero when the operands do not explain it.
#[inline]
pub(crate) fn checked(result: f64, may_be_infinite: bool, may_be_zero: bool) -> Result<f64> {
    if result.is_infinite() && !may_be_infinite {
        Err(overflow())
    } else if result == 0.0 && !may_be_zero {
        Err(SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error("value out of range: underflow"))
    } else {
        Ok(result)
    }
}

#[inline]
pub(crate) fn add(a: f64, b: f64) -> Result<f64> {
    checked(a + b, a.is_infinite() || b.is_infinite(), true)
}

pub(crate) fn multiply(a: f64, b: f64) -> Result<f64> {
    checked(
        a * b,
        a.is_infinite() || b.is_infinite(),
        a == 0.0 || b == 0.0,
    )
}

pub(crate) fn divide(a: f64, b: f64) -> Result<f64> {
    if b == 0.0 && !a.is_nan() {
        return Err(Error::division_by_zero());
    }
    checked(a / b, a.is_infinite(), a == 0.0 || b.is_infinite())
}

pub(crate) fn narrow(value: f64) -> Result<f32> {
    checked((value as f32).into(), value.is_infinite(), value == 0.0).map(|value| value as f32)
}

/// The nearest integer, with ties to even, if it fits.
pub(crate) fn to_integer(value: f64) -> Option<i64> {
    let rounded = value.round_ties_even();
    (i64::MIN as f64..-(i64::MIN as f64))
        .contains(&rounded)
        .then_some(rounded as i64)
}
