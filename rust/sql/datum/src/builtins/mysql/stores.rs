//! Converts a value that is stored in a column. The second argument is the column's name.
//!
//! In strict mode each fault is an error. With IGNORE it is a warning, and the nearest valid value is stored.

use super::conversions::{fit_decimal, round_float};
use crate::chunked;
use crate::error::{Error, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::mysql::json;
use crate::mysql::moment::full_year;
use crate::mysql::number::{
    check_length, decimal_of, prefix, rounded, string_of, to_decimal, to_float, to_integer,
    unsigned,
};
use crate::numeric::Numeric;
use crate::time::Context;

use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("_store_integer(any, text, int8, int8) int8", |c, a| {
        Ok(Datum::Int(
            integer(c, a, a[2].int().into(), a[3].int().into())? as i64,
        ))
    }),
    scalar("_store_unsigned(any, text) numeric", |c, a| {
        Ok(unsigned(integer(c, a, 0, u64::MAX.into())? as u64))
    }),
    scalar("_store_bits(any, text, int8) numeric", |c, a| {
        let greatest = u64::MAX >> (64 - a[2].int().clamp(1, 64));
        let bits = match &a[0] {
            Datum::Bytes(bytes) => (bytes.iter()).try_fold(0_u64, |bits, byte| {
                Some(bits.checked_mul(256)? | u64::from(*byte))
            }),
            Datum::Int(number) => Some(number.cast_unsigned()),
            Datum::Float8(number) => Some((*number as i64).cast_unsigned()),
            _ => Some(integer(c, a, 0, u64::MAX.into())? as u64),
        };
        let bits = bits.filter(|bits| *bits <= greatest);
        if bits.is_none() {
            c.warn(too_long(a))?;
        }
        Ok(unsigned(bits.unwrap_or(greatest)))
    }),
    scalar("_store_year(any, text) int8", |c, a| {
        let year = integer(c, a, 0, i16::MAX.into())? as i64;
        Ok(Datum::Int(match year {
            0 if string_of(c, &a[0])
                .is_none_or(|text| text.len() == 4 || !text.trim_start().starts_with('0')) =>
            {
                0
            }
            0..100 => full_year(year),
            1901..=2155 => year,
            _ => c.warn(out_of_range(a)).map(|()| 0)?,
        }))
    }),
    scalar(
        "_store_decimal(any, text, int8, int8, bool) numeric",
        |c, a| {
            let number = number(c, a, "decimal", (1366, 1366))?;
            let is_refused = a[4].bool() && number.is_negative();
            let number = if is_refused { Numeric::ZERO } else { number };
            let (fitted, is_changed) = fit_decimal(&number, a[2].int(), a[3].int())?;
            if is_refused || is_changed {
                c.warn(out_of_range(a))?;
            }
            Ok(Datum::Numeric(fitted))
        },
    ),
    // The range, and the digits after the point if they are fixed.
    scalar(
        "_store_float(any, text, float8, float8, int8?) float8",
        |c, a| {
            let value = match string_of(c, &a[0]) {
                Some(_) => number(c, a, "double", (1265, 1265))?.to_f64(),
                None => to_float(c, &a[0])?,
            };
            let value = a
                .get(4)
                .map_or(value, |digits| round_float(value, digits.int()));
            if !(a[2].float()..=a[3].float()).contains(&value) {
                c.warn(out_of_range(a))?;
            }
            Ok(Datum::Float8(value.max(a[2].float()).min(a[3].float())))
        },
    ),
    // The most characters, and the most bytes.
    scalar("_store_text(any, text, int8, int8) text", text),
    scalar("_store_bytes(bytea, text, int8, bool) bytea", |c, a| {
        let (bytes, length) = (a[0].bytes(), a[2].int() as usize);
        if bytes.len() > length {
            c.warn(cut_off(c, a))?;
        } else if !a[3].bool() {
            return Ok(a[0].clone());
        }
        let length = length.min(bytes.len().max(u8::MAX.into()));
        Ok(Datum::Bytes(
            bytes
                .iter()
                .copied()
                .chain(std::iter::repeat(0))
                .take(length)
                .collect(),
        ))
    }),
    // These shorten a value for a narrower column of its own kind. Even the loss of a space is a fault.
    // The last argument says whether the column is a `TEXT`.
    scalar("_cut_text(text, text, int8, int8, bool) text", |c, a| {
        let (kept, rest) = split(a[0].str(), a[2].int() as usize, a[3].int() as usize);
        if !rest.is_empty() {
            c.warn(if a[4].bool() {
                cut_off(c, a)
            } else {
                data_truncated(a)
            })?;
        }
        Ok(Datum::text(kept))
    }),
    scalar("_cut_bytes(bytea, text, int8) bytea", |c, a| {
        match a[0].bytes().split_at_checked(a[2].int() as usize) {
            Some((kept, [_, ..])) => {
                (c.warn(data_truncated(a))).map(|()| Datum::Bytes(kept.into()))
            }
            _ => Ok(a[0].clone()),
        }
    }),
    scalar("_store_json(any, text) jsonb", |_, a| {
        let parsed = match &a[0] {
            Datum::Text(text) => json::parse(text),
            _ => Err(SqlState::INVALID_TEXT_REPRESENTATION.error("not a JSON text, may need CAST")),
        };
        parsed.map(Datum::Jsonb).map_err(|error| {
            let message = format!(
                "Invalid JSON text in value for column '{}': {error}",
                a[1].str()
            );
            error.state().error(message).mysql(3140)
        })
    }),
    // The labels follow the position of the label that was named, which is 0 for none.
    scalar("_store_enum(any, text, int8, text...) text", |c, a| {
        let written = || match string_of(c, &a[0]) {
            Some(text) => text.trim().parse().ok(),
            None => usize::try_from(whole_part(c, &a[0]).ok()?).ok(),
        };
        let position = usize::try_from(a[2].int())
            .ok()
            .filter(|at| *at > 0)
            .or_else(written);
        let label = position.and_then(|at| a[3..].get(at.checked_sub(1)?));
        match label {
            Some(label) => Ok(label.clone()),
            None => c.warn(data_truncated(a)).map(|()| Datum::text("")),
        }
    }),
    scalar("_store_set(any, text, text...) text", set),
    scalar("_set_bits(text, text...) numeric", |_, a| {
        Ok(unsigned(members(a[0].str(), &a[1..]).0))
    }),
    // Gives the first value, after a fault with this number and message.
    scalar(
        "_instead(any, int8, text) any stable nulls",
        |c, a| match (&a[1], &a[2]) {
            (Datum::Int(number), Datum::Text(message)) => {
                let fault = SqlState::NOT_NULL_VIOLATION
                    .error(&**message)
                    .mysql(*number as u16);
                if a[0].is_null() {
                    Err(fault)
                } else {
                    c.warn(fault).map(|()| a[0].clone())
                }
            }
            _ => Ok(Datum::Null),
        },
    ),
];

pub(super) fn out_of_range(a: &[Datum]) -> Error {
    let message = format!("Out of range value for column '{}'", a[1].str());
    SqlState::NUMERIC_VALUE_OUT_OF_RANGE
        .error(message)
        .mysql(1264)
}

fn too_long(a: &[Datum]) -> Error {
    SqlState::STRING_DATA_RIGHT_TRUNCATION
        .error(format!("Data too long for column '{}'", a[1].str()))
}

pub(super) fn data_truncated(a: &[Datum]) -> Error {
    let message = format!("Data truncated for column '{}'", a[1].str());
    SqlState::INVALID_TEXT_REPRESENTATION
        .error(message)
        .mysql(1265)
}

pub(super) fn incorrect(c: &Context, a: &[Datum], kind: &str, number: u16) -> Error {
    let text = a[0].to_mysql_text(0, c).unwrap_or_default();
    let message = format!(
        "Incorrect {kind} value: '{text:.128}' for column '{}'",
        a[1].str()
    );
    let state = if number == 1292 {
        SqlState::INVALID_DATETIME_FORMAT
    } else {
        SqlState::INVALID_TEXT_REPRESENTATION
    };
    state.error(message).mysql(number)
}

/// `faults` has the error numbers for a text without a number, and for one with more than a number.
fn number(c: &Context, a: &[Datum], kind: &str, faults: (u16, u16)) -> Result<Numeric> {
    check_length(&a[0], kind)?;
    let Some(text) = string_of(c, &a[0]) else {
        return to_decimal(c, &a[0], kind);
    };
    let (digits, is_whole) = prefix(&text, false);
    if digits.is_empty() || !is_whole {
        let number = if digits.is_empty() {
            faults.0
        } else {
            faults.1
        };
        c.warn(if number == 1265 {
            data_truncated(a)
        } else {
            incorrect(c, a, kind, number)
        })?;
    }
    decimal_of(digits)
}

fn integer(c: &Context, a: &[Datum], least: i128, greatest: i128) -> Result<i128> {
    let value = match a[0] {
        Datum::Int(_) | Datum::Float4(_) | Datum::Float8(_) => to_integer(c, &a[0])?,
        _ => rounded(&number(c, a, "integer", (1366, 1265))?)?,
    };
    if !(least..=greatest).contains(&value) {
        c.warn(out_of_range(a))?;
    }
    Ok(value.max(least).min(greatest))
}

fn text(c: &Context, a: &[Datum]) -> Result<Datum> {
    let (chars_max, bytes_max) = (a[2].int() as usize, a[3].int() as usize);
    let text = match &a[0] {
        Datum::Text(text) if text.len() <= chars_max.min(bytes_max) => return Ok(a[0].clone()),
        Datum::Text(text) => text,
        other => {
            let valid = other
                .bytes()
                .utf8_chunks()
                .next()
                .map_or("", |chunk| chunk.valid());
            if valid.len() < other.bytes().len() {
                c.warn(incorrect(c, a, "string", 1366))?;
            }
            valid
        }
    };
    let (kept, rest) = split(text, chars_max, bytes_max);
    if rest.bytes().any(|byte| byte != b' ') {
        c.warn(cut_off(c, a))?;
    }
    Ok(Datum::text(kept))
}

/// The part of a text that fits, and the rest.
fn split(text: &str, chars_max: usize, bytes_max: usize) -> (&str, &str) {
    let end = chunked::offset(text, chars_max);
    text.split_at(crate::identifier::truncated(text, end.min(bytes_max)).len())
}

/// The fault of a string that is too long. As a warning it has another number.
fn cut_off(c: &Context, a: &[Datum]) -> Error {
    match c.warnings {
        Some(_) => data_truncated(a),
        None => too_long(a),
    }
}

/// An `ENUM` or a `SET` does not round a number.
fn whole_part(c: &Context, number: &Datum) -> Result<i128> {
    rounded(&to_decimal(c, number, "DECIMAL")?.truncate(0)?)
}

/// A bit for each label of a `SET` that a text lists, and whether the text has nothing else.
fn members(text: &str, labels: &[Datum]) -> (u64, bool) {
    let (mut bits, mut is_whole) = (0, true);
    for member in text.split(',').filter(|_| !text.is_empty()) {
        let is_it = |label: &Datum| label.str() == member;
        match labels.iter().take(64).position(is_it) {
            Some(at) => bits |= 1 << at,
            None => is_whole = false,
        }
    }
    (bits, is_whole)
}

/// The stored text of a `SET` has each of its labels once, in the declared order.
fn set(c: &Context, a: &[Datum]) -> Result<Datum> {
    check_length(&a[0], "SET")?;
    let labels = &a[2..];
    let all = u64::MAX >> (64 - labels.len().clamp(1, 64));
    let (bits, is_whole) = match string_of(c, &a[0]) {
        Some(text) => match (
            members(text.trim_end_matches(' '), labels),
            text.parse::<u64>(),
        ) {
            ((0, _), Ok(bits)) if bits <= all => (bits, true),
            (listed, _) => listed,
        },
        None => (whole_part(c, &a[0])? as u64, true),
    };
    if !is_whole || bits > all {
        c.warn(data_truncated(a))?;
    }
    let chosen = (0..64_u32)
        .zip(labels)
        .filter(|(at, _)| bits >> at & 1 == 1);
    Ok(Datum::text(
        Vec::from_iter(chosen.map(|(_, label)| label.str())).join(","),
    ))
}
