//! Casts single values: implicit widening, and explicit casts that Arrow lacks or defines differently.

use std::fmt::{Debug, Display};

use aurora_page::DataType;

use super::calendar::{DAY_US, format_time, format_timestamp};
use super::datum::{Datum, Kind};
use super::error::EvalError;
use super::number::{nearest_float, pow10_float, rescale, round_half_even};
use crate::decimal::parse_decimal;
use crate::json::check_json;

/// Whether a cast between the two kinds is allowed. It may still fail for some values.
pub(super) fn is_possible(from: Kind, to: Kind) -> bool {
    use Kind::{Bool, Bytes, Date, Decimal, Float, Int, Json, Null, Text, Time, Timestamp};
    match (from, to) {
        (Null, _) => true,
        (a, b) if a == b => true,
        (Bool | Int | Decimal { .. } | Float | Text, Int | Decimal { .. } | Float) => true,
        (Bytes | Kind::Duration, Text) => false,
        (_, Text) => true,
        (Text, Date | Bytes | Json) => true,
        (Timestamp { .. }, Date | Time | Timestamp { .. }) | (Date, Timestamp { .. }) => true,
        _ => false,
    }
}

/// Casts a value. For an explicit cast, `limit` is the target type, whose range is checked.
pub(super) fn cast<'a>(
    value: Datum<'a>,
    from: Kind,
    to: Kind,
    limit: Option<DataType>,
) -> Result<Datum<'a>, EvalError> {
    let cast = match (value, to) {
        (Datum::Null, _) => return Ok(Datum::Null),
        (Datum::Exact(v), Kind::Decimal { .. }) => exact_to_exact(v, from, to)?,
        (Datum::Exact(v), Kind::Float) => Datum::Float(nearest_float(v, from.scale().unwrap_or(0))),
        (Datum::Bool(v), Kind::Decimal { scale }) => Datum::Exact(rescale(v.into(), scale)?),
        (Datum::Float(v), Kind::Decimal { scale }) => float_to_decimal(v, scale)?,
        (Datum::Text(v), Kind::Int | Kind::Decimal { .. }) => {
            let scale = to.scale().unwrap_or(0);
            let parsed = parse_decimal(v.trim(), 38, scale);
            Datum::Exact(parsed.map_err(|_| parse_error(&v, to))?)
        }
        (Datum::Text(v), Kind::Json) if from == Kind::Text => {
            let not_json = |got| EvalError::out_of_range("a valid JSON string", got);
            check_json(&v).map_err(not_json)?;
            Datum::Text(v)
        }
        (Datum::Date(v), Kind::Timestamp { .. }) => match crate::infinity::infinite_timestamp(v) {
            Some(us) => Datum::Timestamp(us),
            None => Datum::timestamp(i128::from(v) * i128::from(DAY_US))?,
        },
        (value, Kind::Text) => text_of(value, from),
        (value, _) => value,
    };
    match limit {
        Some(limit) => fit_to_type(cast, limit),
        None => Ok(cast),
    }
}

fn exact_to_exact(v: i128, from: Kind, to: Kind) -> Result<Datum<'static>, EvalError> {
    let (have, want) = (from.scale().unwrap_or(0), to.scale().unwrap_or(0));
    Ok(Datum::Exact(if have <= want {
        rescale(v, want - have)?
    } else {
        round_half_even(v, have - want)
    }))
}

fn float_to_decimal(v: f64, scale: u8) -> Result<Datum<'static>, EvalError> {
    let scaled = (v * pow10_float(scale)).round_ties_even();
    // This bound exceeds every decimal type but still fits in an `i128`.
    if scaled.abs() < 1.7e38 {
        Ok(Datum::Exact(scaled as i128))
    } else {
        Err(EvalError::out_of_range(
            "a float that can be cast to decimal",
            format!("{v:?}"),
        ))
    }
}

fn text_of(value: Datum<'_>, from: Kind) -> Datum<'_> {
    let text = match (value, from) {
        (Datum::Float(v), _) => text_of_float(v),
        (Datum::Time(v), _) => format_time(v),
        (Datum::Timestamp(v), Kind::Timestamp { zoned: true }) => format_timestamp(v) + "+00:00",
        (Datum::Timestamp(v), _) => format_timestamp(v),
        (Datum::Uuid(v), _) => format_uuid(v),
        (text, _) => return text,
    };
    Datum::Text(text.into())
}

/// Returns the shortest text of a float, as Polars writes it: `1.0`, `1e+20`, `0.00001`, `1e-6`.
pub(super) fn text_of_float(float: impl Display + Debug) -> String {
    let shortest = format!("{float:?}");
    match shortest.split_once('e') {
        Some((_, "-5")) => float.to_string(),
        Some((digits, exponent)) if !exponent.starts_with('-') => format!("{digits}e+{exponent}"),
        _ => shortest,
    }
}

/// Returns a UUID as text, in lower case with hyphens.
pub fn format_uuid(bytes: [u8; 16]) -> String {
    let hex = format!("{:032x}", u128::from_be_bytes(bytes));
    [
        &hex[..8],
        &hex[8..12],
        &hex[12..16],
        &hex[16..20],
        &hex[20..],
    ]
    .join("-")
}

fn fit_to_type(value: Datum<'_>, limit: DataType) -> Result<Datum<'_>, EvalError> {
    match value {
        Datum::Float(v) if limit == DataType::Float32 => Ok(Datum::Float(f64::from(v as f32))),
        _ if value.is_infinite_time() => Ok(value),
        Datum::Date(days) => Datum::date(days.into()),
        Datum::Timestamp(us) => Datum::timestamp(us.into()),
        Datum::Exact(v) => {
            Datum::Exact(v).into_value(limit)?;
            Ok(value)
        }
        _ => Ok(value),
    }
}

pub(super) fn parse_error(text: &str, to: Kind) -> EvalError {
    const SHOWN: usize = 40;
    let shown: String = text.chars().take(SHOWN).collect();
    EvalError::out_of_range(
        format!("a string that can be parsed as {to}"),
        format!("{shown:?}"),
    )
}
