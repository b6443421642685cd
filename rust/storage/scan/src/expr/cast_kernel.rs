//! Casts that are delegated to Arrow's cast kernel.

use std::borrow::Cow;
use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::types::{Date32Type, TimestampMicrosecondType};
use arrow_array::{ArrayRef, LargeStringArray};
use arrow_cast::cast;
use arrow_cast::parse::Parser;
use arrow_schema::{ArrowError, DataType as Arrow};
use aurora_page::{DATE_DAYS, DataType};

use super::calendar::DAY_US;
use super::cast::parse_error;
use super::datum::{Datum, Kind};
use super::error::EvalError;
use crate::arrow::schema::to_arrow_type;
use crate::decimal::format_decimal;
use crate::infinity::infinite_date;

/// Whether Arrow's cast has the semantics that we need for these kinds.
pub(super) fn has_kernel(from: Kind, to: Kind) -> bool {
    use Kind::{Bool, Bytes, Date, Decimal, Float, Int, Text, Time, Timestamp};
    matches!(
        (from, to),
        (Bool | Int | Decimal { .. } | Float, Int)
            | (Bool | Int | Float | Text, Float)
            | (Bool | Int | Decimal { .. } | Date, Text)
            | (Text, Date | Bytes)
            | (Timestamp { .. }, Date | Time)
    )
}

/// Casts an array. Values that cannot be cast become null.
pub(super) fn cast_array(of: &ArrayRef, to: DataType) -> Result<ArrayRef, ArrowError> {
    let narrow = to_arrow_type(to);
    match Kind::of(to) {
        Kind::Int => cast(&cast(of, &narrow)?, &Arrow::Int64),
        Kind::Float => {
            let wide = cast(
                &normalise_strings(of, |text| Some(text.into())),
                &Arrow::Float64,
            )?;
            cast(&cast(&wide, &narrow)?, &Arrow::Float64)
        }
        Kind::Date => match of.as_primitive_opt::<TimestampMicrosecondType>() {
            Some(times) => Ok(Arc::new(times.unary_opt::<_, Date32Type>(date_of))),
            None => Ok(null_out_of_range(&cast(
                &normalise_strings(of, iso_date),
                &narrow,
            )?)),
        },
        Kind::Text => cast(of, &Arrow::LargeUtf8),
        Kind::Bytes => cast(of, &Arrow::LargeBinary),
        _ => cast(of, &narrow),
    }
}

/// Trims strings and rewrites them with `rewrite` into a form that Arrow parses. Other arrays are returned unchanged.
fn normalise_strings(of: &ArrayRef, rewrite: fn(&str) -> Option<Cow<'_, str>>) -> ArrayRef {
    let Some(texts) = of.as_string_opt::<i64>() else {
        return of.clone();
    };
    Arc::new(LargeStringArray::from_iter(
        texts.iter().map(|text| rewrite(text?.trim())),
    ))
}

/// Zero-pads `year-month-day` to ISO 8601. Rejects all other formats, even those that Arrow would accept.
fn iso_date(text: &str) -> Option<Cow<'_, str>> {
    let mut parts = text.splitn(3, '-');
    let mut number = || {
        parts
            .next()
            .filter(|part| !part.starts_with('+'))?
            .parse::<u32>()
            .ok()
    };
    let (year, month, day) = (number()?, number()?, number()?);
    Some(match text.as_bytes() {
        [_, _, _, _, b'-', _, _, b'-', _, _] => text.into(),
        _ => format!("+{year:04}-{month:02}-{day:02}").into(),
    })
}

/// Converts a timestamp to a date. Unlike Arrow's cast, this accepts infinite timestamps. Returns `None` for a finite
/// timestamp outside the years 1 to 9999.
fn date_of(us: i64) -> Option<i32> {
    let day = us.div_euclid(DAY_US) as i32;
    infinite_date(us).or_else(|| DATE_DAYS.contains(&day).then_some(day))
}

/// Replaces dates outside the years 1 to 9999 with null.
fn null_out_of_range(dates: &ArrayRef) -> ArrayRef {
    let dates = dates.as_primitive::<Date32Type>();
    Arc::new(dates.unary_opt::<_, Date32Type>(|day| DATE_DAYS.contains(&day).then_some(day)))
}

/// Builds the error for a value that the kernel could not cast.
pub(super) fn cast_error(value: &Datum<'_>, from: Kind, to: DataType) -> EvalError {
    let beyond = match value {
        Datum::Exact(v) if from == Kind::Int => Datum::Exact(*v).into_value(to).err(),
        Datum::Date(days) => Datum::date((*days).into()).err(),
        Datum::Timestamp(us) => Datum::date(us.div_euclid(DAY_US).into()).err(),
        Datum::Text(text) if to == DataType::Date => {
            let days = iso_date(text.trim()).and_then(|text| Date32Type::parse(&text));
            days.and_then(|days| Datum::date(days.into()).err())
        }
        _ => None,
    };
    let unfit = |got| EvalError::out_of_range(format!("a result that fits {to}"), got);
    beyond.unwrap_or_else(|| match value {
        Datum::Text(text) => parse_error(text, Kind::of(to)),
        Datum::Exact(v) => unfit(format_decimal(*v, from.scale().unwrap_or(0))),
        Datum::Float(v) => unfit(format!("{v:?}")),
        other => unfit(format!("{other:?}")),
    })
}
