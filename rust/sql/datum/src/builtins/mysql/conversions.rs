//! Implicit conversions and `CAST`.

use crate::builtins::binary::{narrowed, widened};
use crate::error::{Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::json::subtype::JsonSubtype;
use crate::mysql::moment::{
    DATETIME_US, fraction_unit, is_irregular, time_value, to_any_datetime, to_time,
};
use crate::mysql::number::{
    digits_of, float_of, saturated, to_bits, to_decimal, to_float, to_integer, unsigned,
};
use crate::mysql::{json, truncated};
use crate::numeric::Numeric;
use crate::time::Context;
use crate::time::calendar::DAY_US;
use crate::time::mysql_dates::{datetime_fields, datetime_of, day_of};
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] =
    &[
        scalar("_integer(any) int8", |c, a| {
            Ok(Datum::Int(saturated(to_integer(c, &a[0])?)))
        }),
        scalar("_signed(any) int8", |c, a| {
            Ok(Datum::Int(to_bits(c, &a[0])?.cast_signed()))
        }),
        scalar("_unsigned(any) numeric", |c, a| {
            to_bits(c, &a[0]).map(unsigned)
        }),
        scalar("_decimal(any) numeric", |c, a| {
            to_decimal(c, &a[0], "DECIMAL").map(Datum::Numeric)
        }),
        scalar("_number(any) numeric", |c, a| {
            to_decimal(c, &a[0], "DOUBLE").map(Datum::Numeric)
        }),
        scalar("_double(any) float8", |c, a| {
            to_float(c, &a[0]).map(Datum::Float8)
        }),
        scalar("_fit_decimal(numeric, int8, int8) numeric", |c, a| {
            let (fitted, is_changed) = fit_decimal(a[0].numeric(), a[1].int(), a[2].int())?;
            if is_changed {
                c.warn(
                    SqlState::NUMERIC_VALUE_OUT_OF_RANGE
                        .error("Out of range value for a decimal")
                        .mysql(1264),
                )?;
            }
            Ok(Datum::Numeric(fitted))
        }),
        scalar("_text(any, int8) text", |c, a| {
            Ok(a[0]
                .to_mysql_text(a[1].int() as u8, c)
                .map_or(Datum::Null, Datum::text))
        }),
        scalar("_fixed_text(float8, int8) text", |_, a| {
            Ok(Datum::text(a[0].to_fixed_text(a[1].int() as u8)))
        }),
        // The text is that of a date or a time.
        scalar("_moment_digits(text) float8", |_, a| {
            Ok(Datum::Float8(float_of(&digits_of(a[0].str()))))
        }),
        scalar("_utf8(bytea) text", |c, a| {
            match str::from_utf8(a[0].bytes()) {
                Ok(text) => Ok(Datum::text(text)),
                Err(_) => {
                    let fault = SqlState::CHARACTER_NOT_IN_REPERTOIRE
                        .error("Invalid utf8mb4 character string");
                    c.warn(fault).map(|()| Datum::Null)
                }
            }
        }),
        scalar("_bytes(text) bytea", |_, a| Datum::long_bytes(a[0].bytes())),
        // With these two, a function on characters works on bytes.
        scalar("_widen(bytea) text", |_, a| {
            widened(a[0].bytes()).and_then(Datum::long_text)
        }),
        scalar("_narrow(text) bytea", |_, a| narrowed(a[0].str())),
        scalar("_cut(text, int8, bool) text", cut),
        scalar("_bits_of(bytea) numeric", |_, a| {
            Ok(unsigned(
                a[0].bytes()
                    .iter()
                    .fold(0, |bits, byte| bits << 8 | u64::from(*byte)),
            ))
        }),
        scalar("_bytes_of(any, int8) bytea", |c, a| {
            let skipped = 8 - a[1].int().clamp(0, 8) as usize;
            Ok(Datum::Bytes(
                to_bits(c, &a[0])?.to_be_bytes()[skipped..].into(),
            ))
        }),
        scalar("_datetime(any) timestamp", datetime),
        scalar("_today_at(interval) timestamp stable", datetime),
        scalar("_date(any) date", |c, a| {
            Ok(to_any_datetime(c, &a[0], c.sql_mode)?
                .map_or(Datum::Null, |us| Datum::Date(day_of(us))))
        }),
        scalar("_time(any) interval", |c, a| to_time(c, &a[0])),
        scalar("_round_time(any, int8) any", |_, a| {
            Ok(round_time(&a[0], a[1].int()))
        }),
        scalar("_truncate_time(any, int8) any", |_, a| {
            Ok(truncate_time(&a[0], a[1].int()))
        }),
        scalar("_shown_float(float8, int8) float8", |_, a| {
            Ok(Datum::Float8(float_of(
                &a[0].to_fixed_text(a[1].int() as u8),
            )))
        }),
        scalar("_zero_filled(text, int8) text", |_, a| {
            let width = a[1].int().clamp(0, 255) as usize;
            Ok(Datum::text(format!("{:0>width$}", a[0].str())))
        }),
        // A `CHAR` with its trailing spaces.
        scalar("_padded(any) text", |_, a| {
            Ok(match &a[0] {
                Datum::Char(text) | Datum::Text(text) => Datum::Text(text.clone()),
                _ => Datum::Null,
            })
        }),
        scalar("_json_value(any) jsonb nulls", |c, a| {
            json::of_value(c, &a[0]).map(Datum::Jsonb)
        }),
        scalar("_json_scalar(any) jsonb", |c, a| {
            json::of_value(c, &a[0]).map(Datum::Jsonb)
        }),
        // The number is that of a subtype.
        scalar("_json_typed(any, int8) jsonb", |c, a| {
            let subtype = usize::try_from(a[1].int())
                .ok()
                .and_then(JsonSubtype::numbered);
            json::of_typed_value(c, &a[0], subtype).map(Datum::Jsonb)
        }),
        // Tables from before feature level 17 have stored it, and their indexes hold its results.
        scalar("_json(text) jsonb", |_, a| {
            json::parse_without_exponents(a[0].str())
                .map(Datum::Jsonb)
                .map_err(|error| error.mysql(3141))
        }),
        scalar("_json_document(text) jsonb", |_, a| {
            json::parse(a[0].str())
                .map(Datum::Jsonb)
                .map_err(|error| error.mysql(3141))
        }),
        scalar("_same(any) any", |_, a| Ok(a[0].clone())),
    ];

fn datetime(c: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(to_any_datetime(c, &a[0], c.sql_mode)?.map_or(Datum::Null, Datum::Timestamp))
}

/// Cuts a text to a length, and may fill it with zero bytes.
fn cut(c: &Context, a: &[Datum]) -> Result<Datum> {
    let (text, length) = (a[0].str(), usize::try_from(a[1].int()).unwrap_or(0));
    match text.char_indices().nth(length) {
        Some((end, _)) => c
            .warn(truncated(&format!("CHAR({length})"), text))
            .map(|()| Datum::text(&text[..end])),
        None if !a[2].bool() => Ok(a[0].clone()),
        None => super::strings::within_packet(c, length, || {
            text.chars()
                .chain(std::iter::repeat('\0'))
                .take(length)
                .collect()
        }),
    }
}

/// The nearest decimal with so many digits, and whether the number was beyond their range.
pub(super) fn fit_decimal(number: &Numeric, precision: i64, scale: i64) -> Result<(Numeric, bool)> {
    let (precision, scale) = (precision.clamp(1, 1000), scale.clamp(0, 1000));
    let rounded = number.round(scale)?;
    if rounded.is_finite() && rounded.exponent() < Some(precision - scale) {
        return Ok((rounded, false));
    }
    let greatest = Numeric::parse(&format!("{}e-{scale}", "9".repeat(precision as usize)))?;
    Ok((greatest.negated_if(number.is_negative()), true))
}

/// Rounds the fraction of a second. It gives null beyond the year 9999.
pub(super) fn round_time(value: &Datum, digits: i64) -> Datum {
    let unit = fraction_unit(digits);
    let round = |us: i64| {
        us.saturating_add(unit / 2)
            .div_euclid(unit)
            .saturating_mul(unit)
    };
    match value {
        Datum::Timestamp(us) if is_irregular(*us) => {
            let (date, time) = datetime_fields(*us);
            Datum::Timestamp(datetime_of(date, round(time).min(DAY_US - unit)))
        }
        Datum::Timestamp(us) if DATETIME_US.contains(&round(*us)) => Datum::Timestamp(round(*us)),
        Datum::Interval(time) => {
            time_value(time.micros.signum() * round(time.micros.saturating_abs()))
        }
        _ => Datum::Null,
    }
}

/// Cuts off the further digits of a second's fraction.
pub(super) fn truncate_time(value: &Datum, digits: i64) -> Datum {
    let unit = fraction_unit(digits);
    match value {
        Datum::Timestamp(us) => Datum::Timestamp(us.saturating_sub(us.rem_euclid(unit))),
        Datum::Interval(time) => time_value(time.micros / unit * unit),
        _ => Datum::Null,
    }
}

/// Rounds as a column of type `DOUBLE(m, digits)` does. Only the fraction is scaled, so a large number cannot overflow.
pub(super) fn round_float(number: f64, digits: i64) -> f64 {
    let (whole, scale) = (number.floor(), 10_f64.powi(digits.clamp(0, 30) as i32));
    whole + ((number - whole) * scale).round_ties_even() / scale
}
