//! The values of a row event, in both directions.

use aurora_datum::{Context, Datum, Error, Numeric, Result, SqlState, Type};
use aurora_page::{DataType, Value};
use aurora_sql::{Charset, IntSize, MySqlColumn, MySqlType};
use bytes::BufMut;
use chrono::{Datelike, NaiveDate};
use mysql_common::constants::ColumnType;

use super::input::Input;
use super::{decimal, json};
use crate::latin1;

const SECOND_US: i64 = 1_000_000;
const DAY_S: i64 = 86_400;
/// The number of 1970-01-01, if 0001-01-01 is day 1.
const EPOCH_DAY: i32 = 719_163;
/// What is added to a `time` and to a `datetime`, so that negative ones sort first.
const TIME_ZERO: u64 = 1 << 23;
const DATETIME_ZERO: u64 = 1 << 39;

/// The most bytes of a string, and the bytes of its length.
fn string_limits(column: &MySqlColumn) -> (u64, usize) {
    let length = u64::from(column.ty.length().unwrap_or(0));
    if let MySqlType::Text(size) | MySqlType::Blob(size) = column.ty {
        return (length, size as usize + 1);
    }
    let bytes = length * u64::from(column.collation.charset().char_bytes_max());
    (bytes, 1 + usize::from(bytes > 255))
}

fn label_bytes(labels: &[String]) -> usize {
    1 + usize::from(labels.len() > 255)
}

fn int_bytes(ty: &MySqlType) -> usize {
    match ty {
        MySqlType::Int { size, .. } => size.bytes() as usize,
        MySqlType::Bit(bits) => usize::from(*bits).div_ceil(8),
        _ => 1,
    }
}

/// A column's type in a table map. Its parameters are appended to `out`.
pub(crate) fn describe(column: &MySqlColumn, out: &mut Vec<u8>) -> u8 {
    use ColumnType::*;
    let (bytes, length_bytes) = string_limits(column);
    let (ty, parameters): (ColumnType, &[u8]) = match &column.ty {
        MySqlType::Bool => (MYSQL_TYPE_TINY, &[]),
        MySqlType::Int { size, .. } => match size {
            IntSize::Tiny => (MYSQL_TYPE_TINY, &[]),
            IntSize::Small => (MYSQL_TYPE_SHORT, &[]),
            IntSize::Medium => (MYSQL_TYPE_INT24, &[]),
            IntSize::Int => (MYSQL_TYPE_LONG, &[]),
            IntSize::Big => (MYSQL_TYPE_LONGLONG, &[]),
        },
        MySqlType::Decimal {
            precision, scale, ..
        } => (MYSQL_TYPE_NEWDECIMAL, &[*precision, *scale]),
        MySqlType::Float { .. } => (MYSQL_TYPE_FLOAT, &[4]),
        MySqlType::Double { .. } => (MYSQL_TYPE_DOUBLE, &[8]),
        MySqlType::Bit(bits) => (MYSQL_TYPE_BIT, &[bits % 8, bits / 8]),
        // The two high bits of the length are hidden in the type.
        MySqlType::Char(_) | MySqlType::Binary(_) => (
            MYSQL_TYPE_STRING,
            &[
                MYSQL_TYPE_STRING as u8 ^ (bytes >> 4) as u8 & 0x30,
                bytes as u8,
            ],
        ),
        MySqlType::Varchar(_) | MySqlType::Varbinary(_) => {
            (MYSQL_TYPE_VARCHAR, &[bytes as u8, (bytes >> 8) as u8])
        }
        MySqlType::Text(_) | MySqlType::Blob(_) => (MYSQL_TYPE_BLOB, &[length_bytes as u8]),
        MySqlType::Enum(labels) => (
            MYSQL_TYPE_STRING,
            &[MYSQL_TYPE_ENUM as u8, label_bytes(labels) as u8],
        ),
        MySqlType::Set(labels) => (
            MYSQL_TYPE_STRING,
            &[
                MYSQL_TYPE_SET as u8,
                if labels.len() > 32 {
                    8
                } else {
                    labels.len().div_ceil(8) as u8
                },
            ],
        ),
        MySqlType::Date => (MYSQL_TYPE_DATE, &[]),
        MySqlType::Time(digits) => (MYSQL_TYPE_TIME2, &[*digits]),
        MySqlType::DateTime(digits) => (MYSQL_TYPE_DATETIME2, &[*digits]),
        MySqlType::Timestamp(digits) => (MYSQL_TYPE_TIMESTAMP2, &[*digits]),
        MySqlType::Year => (MYSQL_TYPE_YEAR, &[]),
        MySqlType::Json => (MYSQL_TYPE_JSON, &[4]),
    };
    out.put_slice(parameters);
    ty as u8
}

/// Appends a stored value that is not null. Returns `None` if the column cannot hold it exactly in MySQL.
pub(super) fn put(
    out: &mut Vec<u8>,
    column: &MySqlColumn,
    stored: DataType,
    value: &Value,
) -> Option<()> {
    match (&column.ty, value) {
        (
            &MySqlType::Decimal {
                precision, scale, ..
            },
            _,
        ) => {
            let text = match (value, stored) {
                (Value::Decimal(unscaled), DataType::Decimal { scale, .. }) => {
                    Numeric::new(*unscaled, scale.into()).to_string()
                }
                (Value::Text(text), _) => text.clone(),
                _ => return None,
            };
            decimal::put(out, &text, precision, scale)?;
        }
        (ty, Value::Bool(value)) => put_int(out, ty, (*value).into())?,
        (ty, Value::Int(value)) => put_int(out, ty, (*value).into())?,
        (ty, Value::Decimal(value)) => put_int(out, ty, *value)?,
        (MySqlType::Float { .. }, Value::Float32(value)) if value.is_finite() => {
            out.put_f32_le(*value);
        }
        (MySqlType::Double { .. }, Value::Float64(value)) if value.is_finite() => {
            out.put_f64_le(*value);
        }
        (MySqlType::Enum(labels), Value::Text(text)) => {
            let at = labels.iter().position(|label| label == text)?;
            out.put_uint_le(at as u64 + 1, label_bytes(labels));
        }
        (MySqlType::Json, Value::Json(text) | Value::Text(text)) => {
            let Ok(Datum::Jsonb(parsed)) = Datum::parse(&Context::default(), text, Type::Jsonb)
            else {
                return None;
            };
            let bytes = json::encode(&parsed)?;
            out.put_u32_le(bytes.len().try_into().ok()?);
            out.put_slice(&bytes);
        }
        (_, Value::Text(text) | Value::Json(text)) => put_text(out, column, text)?,
        (_, Value::Uuid(bytes)) => {
            put_text(
                out,
                column,
                &Datum::Uuid(*bytes).to_text(&Context::default())?,
            )?;
        }
        (_, Value::Bytes(bytes)) => put_string(out, column, bytes)?,
        (MySqlType::Date, Value::Date(days)) => {
            let (year, month, day) = civil((*days).into())?;
            out.put_uint_le(year << 9 | month << 5 | day, 3);
        }
        (ty, Value::Time(us) | Value::Timestamp(us)) => put_time(out, ty, *us)?,
        _ => return None,
    }
    Some(())
}

fn put_int(out: &mut Vec<u8>, ty: &MySqlType, value: i128) -> Option<()> {
    let ((least, greatest), bytes) = (ty.int_range()?, int_bytes(ty));
    match ty {
        MySqlType::Year if value == 0 => out.push(0),
        _ if !(least..=greatest).contains(&value) => return None,
        MySqlType::Year => out.push((value - 1900) as u8),
        MySqlType::Bit(_) => out.put_uint(value as u64, bytes),
        _ => out.put_slice(&value.to_le_bytes()[..bytes]),
    }
    Some(())
}

fn put_text(out: &mut Vec<u8>, column: &MySqlColumn, text: &str) -> Option<()> {
    let length = column.ty.length()? as usize;
    if text.len() > length && text.chars().count() > length {
        return None;
    }
    match column.collation.charset() {
        _ if text.is_ascii() => put_string(out, column, text.as_bytes()),
        Charset::Latin1 => {
            let bytes: Vec<u8> = text.chars().map(latin1::byte_of).collect::<Option<_>>()?;
            put_string(out, column, &bytes)
        }
        Charset::Ascii => None,
        Charset::Utf8mb3 if text.chars().any(|char| char.len_utf8() > 3) => None,
        _ => put_string(out, column, text.as_bytes()),
    }
}

fn put_string(out: &mut Vec<u8>, column: &MySqlColumn, bytes: &[u8]) -> Option<()> {
    let (bytes_max, length_bytes) = string_limits(column);
    (bytes.len() as u64 <= bytes_max).then(|| {
        out.put_uint_le(bytes.len() as u64, length_bytes);
        out.put_slice(bytes);
    })
}

fn civil(days: i64) -> Option<(u64, u64, u64)> {
    let date =
        NaiveDate::from_num_days_from_ce_opt((days + i64::from(EPOCH_DAY)).try_into().ok()?)?;
    let year = u64::try_from(date.year())
        .ok()
        .filter(|year| *year <= 9999)?;
    Some((year, date.month().into(), date.day().into()))
}

fn days_of(year: u64, month: u64, day: u64) -> Option<i32> {
    let date = NaiveDate::from_ymd_opt(year as i32, month as u32, day as u32)?;
    Some(date.num_days_from_ce() - EPOCH_DAY)
}

/// The bytes of a second's fraction, and the microseconds of its unit.
fn fraction_form(digits: u8) -> (usize, i64) {
    let bytes = digits.min(6).div_ceil(2);
    (bytes.into(), 100_i64.pow((3 - bytes).into()))
}

fn put_time(out: &mut Vec<u8>, ty: &MySqlType, us: i64) -> Option<()> {
    let (seconds, fraction) = (us.div_euclid(SECOND_US), us.rem_euclid(SECOND_US));
    let (digits, of_day) = (ty.fraction_digits()?, seconds.rem_euclid(DAY_S) as u64);
    let clock = (of_day / 3600) << 12 | (of_day / 60 % 60) << 6 | (of_day % 60);
    match ty {
        _ if fraction % 10_i64.pow(6 - u32::from(digits.min(6))) != 0 => return None,
        MySqlType::Time(_) => out.put_uint(TIME_ZERO + clock, 3),
        MySqlType::Timestamp(_) => out.put_i32(seconds.try_into().ok().filter(|of| *of > 0)?),
        _ => {
            let (year, month, day) = civil(seconds.div_euclid(DAY_S))?;
            out.put_uint(
                DATETIME_ZERO | (year * 13 + month) << 22 | day << 17 | clock,
                5,
            );
        }
    }
    let (bytes, unit) = fraction_form(digits);
    out.put_uint((fraction / unit) as u64, bytes);
    Some(())
}

/// Reads a value that is not null.
pub(crate) fn take(input: &mut Input<'_>, column: &MySqlColumn) -> Result<Datum> {
    let lacking = |what: &str| {
        let message = format!("column \"{}\" cannot hold {what}", column.name);
        Error::new(SqlState::DATA_EXCEPTION, message)
    };
    let (ty, parse) = (&column.ty, |text: &str, ty| {
        Datum::parse(&Context::default(), text, ty)
    });
    let unsigned = |number: u64| match i64::try_from(number) {
        Ok(small) => Datum::Int(small),
        Err(_) => Datum::Numeric(Numeric::new(number.into(), 0)),
    };
    let bytes = int_bytes(ty) as u64;
    Ok(match ty {
        MySqlType::Int { unsigned: true, .. } => unsigned(input.number(bytes)?),
        MySqlType::Bool | MySqlType::Int { .. } => {
            let unused = 64 - 8 * bytes;
            Datum::Int((input.number(bytes)? as i64) << unused >> unused)
        }
        MySqlType::Bit(_) => unsigned(input.big_endian(bytes)?),
        MySqlType::Year => match input.number(1)? {
            0 => Datum::Int(0),
            years => unsigned(1900 + years),
        },
        MySqlType::Decimal {
            precision, scale, ..
        } => parse(&decimal::take(input, *precision, *scale)?, Type::Numeric)?,
        MySqlType::Float { .. } => Datum::Float4(f32::from_bits(input.number(4)? as u32)),
        MySqlType::Double { .. } => Datum::Float8(f64::from_bits(input.number(8)?)),
        MySqlType::Enum(labels) => {
            let at = (input.number(label_bytes(labels) as u64)? as usize).wrapping_sub(1);
            let label = labels
                .get(at)
                .ok_or_else(|| lacking("a value without a label"))?;
            Datum::text(label.as_str())
        }
        MySqlType::Json => parse(&json::decode(input.counted(4)?)?, Type::Jsonb)?,
        MySqlType::Char(_) | MySqlType::Varchar(_) | MySqlType::Text(_) => {
            let bytes = input.counted(string_limits(column).1 as u64)?;
            match column.collation.charset() {
                Charset::Latin1 => Datum::text(latin1::text_of(bytes)),
                _ => Datum::text(
                    str::from_utf8(bytes).map_err(|_| lacking("text that is not UTF-8"))?,
                ),
            }
        }
        MySqlType::Binary(_) | MySqlType::Varbinary(_) | MySqlType::Blob(_) => {
            let mut bytes = input.counted(string_limits(column).1 as u64)?.to_vec();
            // MySQL leaves the padding out.
            if let MySqlType::Binary(length) = ty {
                bytes.resize(bytes.len().max(*length as usize), 0);
            }
            Datum::Bytes(bytes.into())
        }
        MySqlType::Set(_) => return Err(aurora_datum::Error::unsupported("a SET in a binary log")),
        MySqlType::Date => {
            let packed = input.number(3)?;
            let days = days_of(packed >> 9, packed >> 5 & 15, packed & 31);
            Datum::Date(days.ok_or_else(|| lacking("a zero or invalid date"))?)
        }
        MySqlType::Time(digits) | MySqlType::DateTime(digits) | MySqlType::Timestamp(digits) => {
            take_time(input, ty, *digits)?
                .ok_or_else(|| lacking("a zero or invalid date, or a negative time"))?
        }
    })
}

fn take_time(input: &mut Input<'_>, ty: &MySqlType, digits: u8) -> Result<Option<Datum>> {
    let whole = input.big_endian(match ty {
        MySqlType::Time(_) => 3,
        MySqlType::Timestamp(_) => 4,
        _ => 5,
    })?;
    let (bytes, unit) = fraction_form(digits);
    let fraction = input.big_endian(bytes as u64)? as i64 * unit;
    let us = |seconds: i64| seconds * SECOND_US + fraction;
    let seconds =
        |clock: u64| ((clock >> 12) * 3600 + (clock >> 6 & 63) * 60 + (clock & 63)) as i64;
    Ok(match ty {
        MySqlType::Time(_) => (whole.checked_sub(TIME_ZERO)).map(|of| Datum::Time(us(seconds(of)))),
        MySqlType::Timestamp(_) => (whole > 0).then(|| Datum::TimestampTz(us(whole as i64))),
        _ => whole.checked_sub(DATETIME_ZERO).and_then(|packed| {
            let days = days_of((packed >> 22) / 13, (packed >> 22) % 13, packed >> 17 & 31)?;
            Some(Datum::Timestamp(us(
                i64::from(days) * DAY_S + seconds(packed & 0x1_ffff)
            )))
        }),
    })
}
