//! Fits values to the length or precision of their type.

use crate::chunked::unpadded;
use crate::error::{Field, Result, SqlState};
use crate::numeric::Numeric;
use crate::time::calendar::{Civil, DAY_US, checked_timestamp, is_finite};
use crate::time::interval::Interval;
use crate::time::mysql_dates::is_partial_datetime;
use crate::types::{Coercion, Modifier, Type, format_type};
use crate::value::Datum;

/// Rounds or pads a value, or each element of an array. Only an explicit cast truncates a string.
pub fn apply_modifier(value: Datum, modifier: Modifier, coercion: Coercion) -> Result<Datum> {
    Ok(match (&value, modifier) {
        (_, Modifier::None) => value,
        (Datum::Array(array), _) => {
            array.map(&|item| apply_modifier(item.clone(), modifier, coercion))?
        }
        (Datum::Text(_) | Datum::Char(_), Modifier::Length(length)) => {
            fit_string(value, length, coercion)?
        }
        (Datum::Numeric(number), Modifier::Numeric { precision, scale }) => {
            Datum::Numeric(fit_numeric(number, precision.into(), scale.into())?)
        }
        (Datum::Custom(custom), _) => custom
            .fit(modifier, coercion == Coercion::Explicit)?
            .unwrap_or(value),
        (Datum::Time(us), Modifier::Precision(digits)) => {
            Datum::Time(round((*us).into(), digits) as i64)
        }
        (Datum::Timestamp(us), Modifier::Precision(digits)) => {
            Datum::Timestamp(round_timestamp(*us, digits)?)
        }
        (Datum::TimestampTz(us), Modifier::Precision(digits)) => {
            Datum::TimestampTz(round_timestamp(*us, digits)?)
        }
        (Datum::Interval(interval), Modifier::Fields(fields, digits)) => {
            let precision = digits.map_or(Modifier::None, Modifier::Precision);
            apply_modifier(
                Datum::Interval(fields.truncate(*interval)),
                precision,
                coercion,
            )?
        }
        (Datum::Interval(interval), Modifier::Precision(digits)) if interval.is_finite() => {
            let (months, days, micros) = interval.wide();
            Datum::Interval(Interval::checked(months, days, round(micros, digits))?)
        }
        _ => value,
    })
}

fn fit_string(value: Datum, length: u32, coercion: Coercion) -> Result<Datum> {
    let (text, is_padded) = (value.str(), matches!(value, Datum::Char(_)));
    let missing = (length as usize).saturating_sub(text.chars().count());
    let fitted = match text.char_indices().nth(length as usize) {
        Some((end, _)) if coercion == Coercion::Explicit || unpadded(&text[end..]).is_empty() => {
            text[..end].into()
        }
        Some(_) => {
            let name = format_type(
                if is_padded { Type::Char } else { Type::Varchar },
                Modifier::Length(length),
            );
            return Err(SqlState::STRING_DATA_RIGHT_TRUNCATION
                .error(format!("value too long for type {name}")));
        }
        None if is_padded && missing > 0 => return Ok(Datum::padded(text, length as usize)),
        None => return Ok(value),
    };
    Ok(if is_padded {
        Datum::Char(fitted)
    } else {
        Datum::Text(fitted)
    })
}

fn fit_numeric(number: &Numeric, precision: i64, scale: i64) -> Result<Numeric> {
    let rounded = number.round(scale)?;
    if rounded.is_nan() || rounded.is_finite() && rounded.exponent() < Some(precision - scale) {
        return Ok(rounded);
    }
    Err(SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error(format!(
        "numeric field overflow: numeric({precision},{scale}) holds absolute values below 10^{}",
        precision - scale )).with(Field::Message, "numeric field overflow").with_detail(format!("A field with precision {precision}, scale {scale} must round to an absolute value less than 10^{}.", precision - scale)))
}

/// Rounds microseconds to `digits` fractional digits of a second, with ties away from zero.
pub(crate) fn round(us: i128, digits: u8) -> i128 {
    let unit = 10i128.pow(6u8.saturating_sub(digits).into());
    (us + us.signum() * (unit / 2)) / unit * unit
}

fn round_timestamp(us: i64, digits: u8) -> Result<i64> {
    // PostgreSQL counts from 2000, so its ties round away from that year.
    const ORIGIN: i128 = (Civil::new(2000, 1, 1).days() * DAY_US) as i128;
    if is_finite(us) && !is_partial_datetime(us) {
        checked_timestamp(round(i128::from(us) - ORIGIN, digits) + ORIGIN)
    } else {
        Ok(us)
    }
}
