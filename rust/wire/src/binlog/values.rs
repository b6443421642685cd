//! The values of a row event, in both directions.

use aurora_datum::mysql_dates::{ZERO_DATE, ZERO_DATETIME};
use aurora_datum::{
    Coercion, Context, Datum, Error, Modifier, Numeric, Result, SqlState, Type, apply_modifier,
};
use aurora_page::{DataType, Value};
use aurora_sql::{IntSize, MySqlColumn, MySqlType};
use bytes::BufMut;

use mysql_common::constants::ColumnType;

use super::input::Input;
use super::{decimal, json, times};

/// The most bytes of a string, and the bytes of its length.
fn string_limits(column: &MySqlColumn) -> (u64, usize) {
    let length = u64::from(column.ty.length().unwrap_or(0));
    if let MySqlType::Text(size) | MySqlType::Blob(size) = column.ty {
        return (length, size as usize + 1);
    }
    let bytes = length * u64::from(column.collation.charset().char_bytes_max());
    (bytes, 1 + usize::from(bytes > 255))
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
        MySqlType::Enum(_) => (
            MYSQL_TYPE_STRING,
            &[MYSQL_TYPE_ENUM as u8, column.ty.label_bytes() as u8],
        ),
        MySqlType::Set(_) => (
            MYSQL_TYPE_STRING,
            &[MYSQL_TYPE_SET as u8, column.ty.label_bytes() as u8],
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

/// Appends a stored value that is not null. Returns `None`, and appends nothing, if MySQL has no value for it.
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
            decimal::put(out, &text, precision, scale).or_else(|| {
                decimal::put(out, &rounded(&text, precision, scale)?, precision, scale)
            })?;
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
            // The empty text stands for an invalid label, whose number is 0.
            let number = labels
                .iter()
                .position(|label| label == text)
                .map(|at| at as u64 + 1);
            out.put_uint_le(
                number.or(text.is_empty().then_some(0))?,
                column.ty.label_bytes(),
            );
        }
        (MySqlType::Set(labels), Value::Text(text)) => {
            let mut bits = 0_u64;
            for member in text.split(',').filter(|_| !text.is_empty()) {
                bits |= 1 << labels.iter().position(|label| label == member)?;
            }
            out.put_uint_le(bits, column.ty.label_bytes());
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

        (_, Value::Bytes(bytes)) => put_string(out, column, bytes)?,
        (MySqlType::Date, Value::Date(days)) => times::put_date(out, *days)?,
        (ty, Value::Time(us) | Value::Timestamp(us)) => times::put(out, ty, *us)?,
        _ => return None,
    }
    Some(())
}

/// A number with more decimal places than MySQL has, rounded as MySQL does when it stores one.
fn rounded(text: &str, precision: u8, scale: u8) -> Option<String> {
    let number = Datum::parse(&Context::default(), text, Type::Numeric).ok()?;
    let modifier = Modifier::Numeric {
        precision: precision.into(),
        scale: scale.into(),
    };
    let number = apply_modifier(number, modifier, Coercion::Explicit).ok()?;
    number.to_text(&Context::default())
}

/// What a column that takes no null gets for a value that MySQL lacks: the start of a string, or else a zero.
pub(super) fn substitute(column: &MySqlColumn, value: &Value) -> Value {
    let length = column.ty.length().unwrap_or(0) as usize;
    match (&column.ty, value) {
        (MySqlType::Decimal { .. }, _) => Value::Text("0".to_owned()),
        (MySqlType::Json, _) => Value::Json("null".to_owned()),
        (MySqlType::Enum(_) | MySqlType::Set(_), _) => Value::Text(String::new()),
        (_, Value::Text(text) | Value::Json(text)) => {
            let charset = column.collation.charset();
            let held = |char| if charset.has(char) { char } else { '?' };
            Value::Text(text.chars().take(length).map(held).collect())
        }
        (_, Value::Bytes(bytes)) => Value::Bytes(bytes[..bytes.len().min(length)].to_vec()),
        (_, Value::Float32(_)) => Value::Float32(0.0),
        (_, Value::Float64(_)) => Value::Float64(0.0),
        (_, Value::Date(_)) => Value::Date(ZERO_DATE),
        (_, Value::Time(_)) => Value::Time(0),
        (_, Value::Timestamp(_)) => Value::Timestamp(ZERO_DATETIME),
        _ => Value::Int(0),
    }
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
    let charset = column.collation.charset();
    (text.is_ascii() || text.chars().all(|char| charset.has(char)))
        .then(|| put_string(out, column, &charset.encode(text)))?
}

fn put_string(out: &mut Vec<u8>, column: &MySqlColumn, bytes: &[u8]) -> Option<()> {
    let (bytes_max, length_bytes) = string_limits(column);
    (bytes.len() as u64 <= bytes_max).then(|| {
        out.put_uint_le(bytes.len() as u64, length_bytes);
        out.put_slice(bytes);
    })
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
            let at = (input.number(ty.label_bytes() as u64)? as usize).checked_sub(1);
            let label = at.map_or(Some(""), |at| labels.get(at).map(String::as_str));
            Datum::text(label.ok_or_else(|| lacking("a value without a label"))?)
        }
        MySqlType::Json => parse(&json::decode(input.counted(4)?)?, Type::Jsonb)?,
        MySqlType::Char(_) | MySqlType::Varchar(_) | MySqlType::Text(_) => {
            let bytes = input.counted(string_limits(column).1 as u64)?;
            let text = column.collation.charset().decode(bytes);
            Datum::text(
                &*text.ok_or_else(|| lacking("bytes that are invalid in its character set"))?,
            )
        }
        MySqlType::Binary(_) | MySqlType::Varbinary(_) | MySqlType::Blob(_) => {
            let mut bytes = input.counted(string_limits(column).1 as u64)?.to_vec();
            // MySQL leaves the padding out.
            if let MySqlType::Binary(length) = ty {
                bytes.resize(bytes.len().max(*length as usize), 0);
            }
            Datum::Bytes(bytes.into())
        }
        MySqlType::Set(labels) => {
            let bits = input.number(ty.label_bytes() as u64)?;
            if bits.unbounded_shr(labels.len() as u32) != 0 {
                return Err(lacking("a value without a label"));
            }
            let members = labels
                .iter()
                .enumerate()
                .filter(|(at, _)| bits >> at & 1 == 1);
            Datum::text(Vec::from_iter(members.map(|(_, label)| label.as_str())).join(","))
        }
        MySqlType::Date => times::take_date(input)?,
        MySqlType::Time(digits) | MySqlType::DateTime(digits) | MySqlType::Timestamp(digits) => {
            times::take(input, ty, *digits)?
        }
    })
}
