//! The input and output functions of the types.

use super::modifier::apply_modifier;
use super::vector::Vector;
use super::{Datum, array_text, bytes, letter};
use crate::chunked;
use crate::error::{Error, Result, SMALL_VALUE_TEXT_MAX, SqlState};
use crate::float;
use crate::interrupt::{paced, spend, unwatched};
use crate::json::reader;
use crate::numeric::Numeric;
use crate::scanner::{all_digits, split_sign, trim};
use crate::time::interval::Interval;
use crate::time::{Context, input, output};
use crate::types::{Category, Coercion, Modifier, Type};

impl Datum {
    /// Reads a value of type `ty` from its text.
    pub fn parse(context: &Context, text: &str, ty: Type) -> Result<Datum> {
        let invalid = || Error::invalid_input(ty, text);
        Ok(match ty {
            Type::Unknown | Type::Text | Type::Varchar | Type::Name => Datum::long_text(text)?,
            Type::Letter => letter::parse(context, text),
            _ if text.len() > SMALL_VALUE_TEXT_MAX
                && (ty.length() > 0
                    || ty == Type::Numeric
                    || ty.category() == Category::Network) =>
            {
                return Err(Error::long_input(ty));
            }
            Type::Enum(of) => match of.labels.iter().find(|label| label.text == text) {
                Some(label) => Datum::Label(label.clone()),
                None => {
                    let message = format!("invalid input value for enum {ty}: \"{text}\"");
                    return Err(SqlState::INVALID_TEXT_REPRESENTATION.error(message));
                }
            },
            crate::types::object_names!() => {
                return Err(Error::unsupported(format!(
                    "input of type {ty} in this place"
                )));
            }
            Type::Int2Vector | Type::OidVector => Datum::vector(ty, vector_items(text, ty)?),
            Type::Char => Datum::Char(chunked::shared(text)?),
            Type::Bool => Datum::Bool(parse_bool(text).ok_or_else(invalid)?),
            Type::Int2 | Type::Int4 | Type::Int8 | Type::Oid => {
                Datum::Int(parse_integer(text, ty)?)
            }
            Type::Float4 => Datum::Float4(float::parse(text, ty)? as f32),
            Type::Float8 => Datum::Float8(float::parse(text, ty)?),
            Type::Numeric => Datum::Numeric(Numeric::parse_input(text)?),
            Type::Bytea => Datum::long_bytes(
                text.strip_prefix("\\x")
                    .map_or_else(|| bytes::from_escaped(text), bytes::from_hex)?,
            )?,
            Type::Date => Datum::Date(input::date(context, text)?),
            Type::Time => Datum::Time(input::time(context, text)?),
            Type::Timestamp => Datum::Timestamp(input::timestamp(context, text, ty)?),
            Type::TimestampTz => Datum::TimestampTz(input::timestamp(context, text, ty)?),
            Type::Interval => Datum::Interval(Interval::parse(text, context.styles.interval)?),
            Type::Uuid => Datum::Uuid(bytes::parse_uuid(text).ok_or_else(invalid)?),
            Type::Json => Datum::Json(reader::validate(text).and_then(|()| chunked::shared(text))?),
            Type::Jsonb => Datum::Jsonb(reader::parse(text)?),
            Type::Custom(of) => (of.parse)(context, text, ty)?,
            Type::User(_) if ty.base() != ty => Datum::parse(context, text, ty.base())?,
            Type::User(_) if ty.is_user_range() => (Type::range_table().parse)(context, text, ty)?,
            Type::User(of) => super::composite::parse(context, text, of)?,
            Type::Record => return Err(Error::unsupported("input of anonymous composite types")),
            Type::Array(element) => array_text::parse_array(context, text, *element)?,
        })
    }

    /// The same for a type with a length or a precision, to which the value is fitted as in an assignment.
    pub fn parse_modified(
        context: &Context,
        text: &str,
        ty: Type,
        modifier: Modifier,
    ) -> Result<Datum> {
        let value = match (ty, modifier) {
            (Type::Interval, Modifier::Fields(fields, _)) => Datum::Interval(
                Interval::parse_fields(text, context.styles.interval, fields)?,
            ),
            _ => Datum::parse(context, text, ty)?,
        };
        apply_modifier(value, modifier, Coercion::Assignment)
    }

    /// An OID or an array of OIDs as a value of a type like `regclass`. Any names that it has are replaced.
    pub fn with_object_names(&self, name_of: &dyn Fn(u32) -> String) -> Result<Datum> {
        let oid = match self {
            Datum::Int(oid) => *oid,
            Datum::Label(label) => label.number,
            Datum::Array(array) => return array.map(&|item| item.with_object_names(name_of)),
            _ => return Ok(Datum::Null),
        };
        Ok(Datum::label(oid, name_of(oid as u32)))
    }

    /// The text that a client is sent, unless the value is null.
    pub fn to_text(&self, context: &Context) -> Option<String> {
        let styles = context.styles;
        let rounded = |value, digits: u32| {
            let dropped = styles.float_digits_dropped?.into();
            Some(float::format_rounded(value, digits.saturating_sub(dropped)))
        };
        Some(match self {
            Datum::Null => return None,
            Datum::Bool(value) => if *value { "t" } else { "f" }.into(),
            Datum::Int(value) => value.to_string(),
            Datum::Float4(value) => {
                rounded(f64::from(*value), f32::DIGITS).unwrap_or_else(|| float::format4(*value))
            }
            Datum::Float8(value) => {
                rounded(*value, f64::DIGITS).unwrap_or_else(|| float::format8(*value))
            }
            Datum::Numeric(value) => value.to_string(),
            Datum::Text(text) | Datum::Char(text) | Datum::Json(text) => String::from(&**text),
            Datum::Date(days) => output::styled_date(*days, styles),
            Datum::Time(us) => Interval::from_micros(*us).to_string(),
            Datum::Timestamp(us) => output::styled_timestamp(*us, None, styles),
            Datum::TimestampTz(us) => output::styled_timestamp(*us, Some(&context.zone), styles),
            Datum::Interval(value) if context.is_stored && !value.is_finite() => value.in_fields(),
            Datum::Interval(value) => value.styled(styles.interval),
            Datum::Uuid(value) => bytes::format_uuid(value),
            Datum::Label(label) => label.text.clone(),
            Datum::Bytes(_)
            | Datum::Jsonb(_)
            | Datum::Custom(_)
            | Datum::Array(_)
            | Datum::Record(_) => {
                return unwatched(|| self.try_text(context));
            }
        })
    }

    /// The text from which [`Datum::parse`] gives the same value again, in any session.
    pub fn to_stored_text(&self) -> Option<String> {
        match self {
            Datum::Jsonb(json) => Some(json.stored_text()),
            _ => self.to_text(&Context {
                is_stored: true,
                ..Context::default()
            }),
        }
    }

    /// As [`Datum::to_text`], but it fails if the statement should stop.
    pub fn try_text(&self, context: &Context) -> Result<Option<String>> {
        Ok(Some(match self {
            Datum::Bytes(value) if context.styles.escapes_bytes => {
                bytes::escaping_all_but(b' '..=b'~', value)?
            }
            Datum::Bytes(value) => bytes::with_hex("\\x", value)?,
            Datum::Text(text) | Datum::Char(text) | Datum::Json(text) => {
                spend(32 + text.len()).and_then(|()| chunked::owned(text))?
            }
            Datum::Jsonb(value) => value.text()?,
            Datum::Custom(value) => spend(32).and_then(|()| value.text(context))?,
            Datum::Array(array) => array_text::format_array(context, array)?,
            Datum::Record(record) => array_text::format_record(context, record)?,
            _ => return spend(32 + self.work()).map(|()| self.to_text(context)),
        }))
    }

    /// The text that a cast gives. It spells out booleans and drops padding.
    pub(crate) fn cast_to_text(&self, context: &Context) -> Result<String> {
        Ok(match self {
            Datum::Bool(value) => value.to_string(),
            Datum::Char(text) => chunked::owned(chunked::unpadded(text))?,
            Datum::Custom(value) => value.cast_to_text(context)?,
            _ => self.try_text(context)?.unwrap_or_default(),
        })
    }
}

/// The numbers of an `int2vector` or an `oidvector`.
fn vector_items(text: &str, ty: Type) -> Result<Vec<i64>> {
    paced(text.split_ascii_whitespace())
        .map(|word| parse_integer(word?, Vector::element_type(ty)))
        .collect()
}

fn parse_bool(text: &str) -> Option<bool> {
    let word = trim(text).to_ascii_lowercase();
    let abbreviates = |words: [&str; 4]| words.iter().any(|full| full.starts_with(&word));
    let is_true = abbreviates(["true", "yes", "on", "1"]);
    (is_true != abbreviates(["false", "no", "off", "0"])).then_some(is_true)
}

fn parse_integer(text: &str, ty: Type) -> Result<i64> {
    let number = trim(text);
    let digits = split_sign(number).1;
    let value = match number.parse::<i64>() {
        Ok(value) => Some(value),
        Err(_) if !digits.is_empty() && all_digits(digits) => None,
        Err(_) => match Numeric::parse_grouped_integer(number).filter(|_| ty.is_integer()) {
            Some(value) => value.ok().and_then(|value| value.to_i64()),
            None => return Err(Error::invalid_input(ty, text)),
        },
    };
    value.filter(|&value| ty.holds(value)).ok_or_else(|| {
        SqlState::NUMERIC_VALUE_OUT_OF_RANGE
            .error(format!("value \"{text}\" is out of range for type {ty}"))
    })
}
