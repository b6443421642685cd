//! Converts values from one type to another.

use crate::chunked;
use crate::error::{Error, Result, SqlState};
use crate::float;
use crate::json::jsonb::{Jsonb, Node};
use crate::json::reader;
use crate::numeric::Numeric;
use crate::time::Context;
use crate::time::arithmetic::{date_of, midnight};
use crate::time::calendar::{DAY_US, is_finite};
use crate::time::interval::Interval;
use crate::time::mysql_dates::{date_floor, datetime_floor};
use crate::time::zone::{UTC, Zone};
use crate::types::custom::Cast;
use crate::types::user::UserType;
use crate::types::{Category, Type};
use crate::value::vector::Vector;
use crate::value::{Datum, Record, letter};

/// Converts a value of type `from` to type `to`. Null stays null.
pub fn cast(context: &Context, value: Datum, from: Type, to: Type) -> Result<Datum> {
    if from == to {
        return Ok(value);
    }
    if let Some(cast) = Cast::between(from, to).filter(|_| !value.is_null()) {
        return (cast.convert)(context, &value);
    }
    let zone_of = |ty| {
        if ty == Type::TimestampTz {
            &context.zone
        } else {
            &UTC
        }
    };
    let converted = match (&value, to) {
        (Datum::Null, _) | (Datum::Text(_), Type::Text | Type::Varchar) => return Ok(value),
        (Datum::Text(text) | Datum::Char(text), Type::Char) => Some(Datum::Char(text.clone())),
        (Datum::Char(text), Type::Text | Type::Varchar) => Some(match chunked::unpadded(text) {
            whole if whole.len() == text.len() => Datum::Text(text.clone()),
            unpadded => Datum::long_text(unpadded)?,
        }),
        (_, Type::Text | Type::Varchar) => Some(Datum::long_text(value.cast_to_text(context)?)?),
        (Datum::Int(code), Type::Letter) if from == Type::Int4 => {
            let code = i8::try_from(*code)
                .map_err(|_| SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error("\"char\" out of range"))?;
            Some(letter::of_byte(code.cast_unsigned()))
        }
        (Datum::Text(text), Type::Int4) if from == Type::Letter => {
            Some(Datum::Int(letter::byte_of(text).cast_signed().into()))
        }
        (Datum::Text(text), Type::Name) => {
            Some(Datum::text(crate::truncated(text, crate::NAME_BYTES_MAX)))
        }
        (_, Type::Name | Type::Letter) => {
            Some(Datum::parse(context, &value.cast_to_text(context)?, to)?)
        }
        (_, Type::Char) => Some(Datum::Char(chunked::shared(&value.cast_to_text(context)?)?)),
        (Datum::Custom(_), _) | (_, Type::Custom(_))
            if [from.category(), to.category()].contains(&Category::String) =>
        {
            Some(Datum::parse(context, &value.cast_to_text(context)?, to)?)
        }
        (Datum::Custom(_), Type::Array(_)) if from.is_vector() => {
            let array = value.get::<Vector>().to_array();
            Some(cast(context, array, from.vector_as_array(), to)?)
        }
        (Datum::Text(text) | Datum::Char(text), _) => Some(Datum::parse(context, text, to)?),
        (Datum::Array(array), Type::Array(to)) => {
            let from = from.scalar();
            Some(array.map(&|item| cast(context, item.clone(), from, *to))?)
        }
        (Datum::Record(_), Type::Record) => return Ok(value),
        (Datum::Record(record), Type::User(of)) => from_record(context, record, from, of)?,
        (Datum::Bool(value), Type::Int4) => Some(Datum::Int((*value).into())),
        // An OID and an integer of its width have the same bits.
        (Datum::Int(value), Type::Oid) if from != Type::Int8 => {
            Some(Datum::Int((*value as u32).into()))
        }
        (Datum::Int(value), Type::Int4) if from == Type::Oid => {
            Some(Datum::Int((*value as i32).into()))
        }
        (Datum::Int(value), Type::Bytea) if from.is_integer() => Some(Datum::Bytes(
            value.to_be_bytes()[8 - from.length() as usize..].into(),
        )),
        (Datum::Bytes(bytes), _) if to.is_integer() => Some(from_bytes(bytes, to)?),
        (Datum::Int(value), _) => from_integer(*value, to)?,
        // Another version of the same enum, in which a label has a new text.
        (Datum::Label(label), Type::Enum(of)) => of
            .labels
            .iter()
            .find(|own| own.number == label.number)
            .cloned()
            .map(Datum::Label),
        (Datum::Label(label), _) => from_integer(label.number, to)?,
        (Datum::Float4(_), _) => from_float(value.float(), f32::DIGITS, to)?,
        (Datum::Float8(value), _) => from_float(*value, f64::DIGITS, to)?,
        (Datum::Numeric(value), _) => from_numeric(value, to)?,
        (Datum::Date(date), Type::Timestamp) => Some(Datum::Timestamp(midnight(*date, &UTC)?)),
        (Datum::Date(date), Type::TimestampTz) => Some(Datum::TimestampTz(midnight(
            date_floor(*date),
            &context.zone,
        )?)),
        (Datum::Timestamp(us) | Datum::TimestampTz(us), _) => {
            from_timestamp(*us, zone_of(from), zone_of(to), to)?
        }
        (Datum::Time(us), Type::Interval) => Some(Datum::Interval(Interval::from_micros(*us))),
        (Datum::Interval(value), Type::Time) => {
            Some(Datum::Time(value.within_day()?.rem_euclid(DAY_US)))
        }
        (Datum::Json(text), Type::Jsonb) => Some(Datum::Jsonb(reader::parse(text)?)),
        (Datum::Jsonb(value), _) => from_jsonb(value, to)?,
        _ => None,
    };
    converted
        .ok_or_else(|| SqlState::CANNOT_COERCE.error(format!("cannot cast type {from} to {to}")))
}

/// The result of integer arithmetic, if there is one and its type holds it.
#[inline]
pub(crate) fn integer(value: Option<i64>, ty: Type) -> Result<Datum> {
    match value {
        Some(value) if ty.holds(value) => Ok(Datum::Int(value)),
        _ => Err(Error::out_of_range(ty)),
    }
}

/// An anonymous row converts through the text of its fields. Another version of the same type gives them by their names.
fn from_record(
    context: &Context,
    record: &Record,
    from: Type,
    to: &UserType,
) -> Result<Option<Datum>> {
    if from == Type::Record && record.values.len() != to.field_names.len() {
        return Ok(None);
    }
    let converted = Datum::composite(to, |at, field| match from.fields() {
        Some(old) => match old
            .iter()
            .zip(&record.values)
            .find(|(old, _)| old.name == field.name)
        {
            Some((old, value)) => cast(context, value.clone(), old.ty.base(), field.ty.base()),
            None => Ok(Datum::Null),
        },
        None => (record.values[at].try_text(context)?).map_or(Ok(Datum::Null), |text| {
            Datum::parse(context, &text, field.ty.base())
        }),
    });
    converted.map(Some)
}

fn from_integer(value: i64, to: Type) -> Result<Option<Datum>> {
    Ok(Some(match to {
        Type::Bool => Datum::Bool(value != 0),
        Type::Int2 | Type::Int4 | Type::Int8 | Type::Oid => integer(Some(value), to)?,
        Type::Float4 => Datum::Float4(value as f32),
        Type::Float8 => Datum::Float8(value as f64),
        Type::Numeric => Datum::Numeric(Numeric::integer(value)),
        _ => return Ok(None),
    }))
}

/// The first byte is the most significant. Only bytes that fill the type can give a negative number.
fn from_bytes(bytes: &[u8], to: Type) -> Result<Datum> {
    let width = to.length() as usize;
    let bits = || {
        bytes
            .iter()
            .fold(0, |bits: i64, byte| (bits << 8) | i64::from(*byte))
    };
    let unused = 64 - 8 * width;
    integer(
        (bytes.len() <= width).then(|| (bits() << unused) >> unused),
        to,
    )
}

fn from_float(value: f64, digits: u32, to: Type) -> Result<Option<Datum>> {
    Ok(Some(match to {
        Type::Int2 | Type::Int4 | Type::Int8 => integer(float::to_integer(value), to)?,
        Type::Float4 => Datum::Float4(float::narrow(value)?),
        Type::Float8 => Datum::Float8(value),
        Type::Numeric => Datum::Numeric(Numeric::from_float(value, digits)?),
        _ => return Ok(None),
    }))
}

fn from_numeric(value: &Numeric, to: Type) -> Result<Option<Datum>> {
    let through_text = || float::parse(&value.to_string(), to);
    Ok(Some(match to {
        _ if to.is_integer() && !value.is_finite() => {
            return Err(Error::unsupported(format!("converting {value} to {to}")));
        }
        Type::Int2 | Type::Int4 | Type::Int8 => integer(value.to_i64(), to)?,
        Type::Float4 => Datum::Float4(through_text()? as f32),
        Type::Float8 => Datum::Float8(value.to_f64_quickly().map_or_else(through_text, Ok)?),
        Type::Numeric => Datum::Numeric(value.clone()),
        _ => return Ok(None),
    }))
}

fn from_timestamp(us: i64, source: &Zone, target: &Zone, to: Type) -> Result<Option<Datum>> {
    Ok(Some(match to {
        Type::Date => Datum::Date(date_of(us, source)),
        Type::Time if is_finite(us) => Datum::Time(source.split(us).1),
        Type::Time => Datum::Null,
        Type::Timestamp => Datum::Timestamp(target.same_clock(source, us)?),
        Type::TimestampTz => Datum::TimestampTz(target.same_clock(source, datetime_floor(us))?),
        _ => return Ok(None),
    }))
}

fn from_jsonb(value: &Jsonb, to: Type) -> Result<Option<Datum>> {
    match (value.node(), to) {
        (_, Type::Json) => Ok(Some(Datum::Json(chunked::shared(&value.text()?)?))),
        (Node::Null, _) => Ok(Some(Datum::Null)),
        (Node::Bool(value), Type::Bool) => Ok(Some(Datum::Bool(*value))),
        (Node::Number(number), _) if to != Type::Bool => from_numeric(number, to),
        _ => Err(Error::invalid_parameter(format!(
            "cannot cast jsonb {} to type {to}",
            value.kind().name()
        ))),
    }
}
