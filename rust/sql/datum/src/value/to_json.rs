//! Values as JSON.

use std::iter::repeat_n;

use super::Datum;
use crate::error::{Error, Result, check_size};
use crate::interrupt::spend;
use crate::json::jsonb::{Jsonb, Node};
use crate::json::{reader, write_string};
use crate::numeric::Numeric;
use crate::time::{Context, output};

/// The text of a scalar within JSON, without quotes.
fn scalar_text(context: &Context, value: &Datum) -> Result<String> {
    Ok(match value {
        Datum::Bool(value) => value.to_string(),
        Datum::Date(days) => output::date(*days),
        Datum::Timestamp(us) => output::timestamp(*us, None, true),
        Datum::TimestampTz(us) => output::timestamp(*us, Some(&context.zone), true),
        _ => value.try_text(context)?.unwrap_or_else(|| "null".into()),
    })
}

/// The key of an object that a value stands for.
pub(crate) fn key(context: &Context, value: &Datum) -> Result<String> {
    match value {
        Datum::Null => Err(Error::invalid_parameter("an object's key must not be null")),
        Datum::Json(_) | Datum::Jsonb(_) | Datum::Array(_) | Datum::Record(_) => Err(
            Error::invalid_parameter("key value must be scalar, not array, composite, or json"),
        ),
        _ => scalar_text(context, value),
    }
}

/// Writes a value. `separator` stands between the outermost elements or fields.
pub(crate) fn write(
    out: &mut String,
    context: &Context,
    value: &Datum,
    separator: &str,
) -> Result<()> {
    if let Datum::Custom(custom) = value
        && let Some(json) = custom.to_json()
    {
        return write(out, context, &json?, separator);
    }
    match value {
        Datum::Array(array) if array.items().is_empty() => out.push_str("[]"),
        Datum::Array(array) => {
            for (index, item) in array.items().iter().enumerate() {
                let starting = array.lists_starting_at(index);
                if index > 0 {
                    out.push_str(if starting + 1 == array.dimensions().len() {
                        separator
                    } else {
                        ","
                    });
                }
                out.extend(repeat_n('[', starting));
                write(out, context, item, ",")?;
                out.extend(repeat_n(']', array.lists_starting_at(index + 1)));
            }
        }
        Datum::Record(record) => {
            out.push('{');
            for (index, (name, value)) in record.names.iter().zip(&record.values).enumerate() {
                if index > 0 {
                    out.push_str(separator);
                }
                write_string(out, name)?;
                out.push(':');
                write(out, context, value, ",")?;
            }
            out.push('}');
        }
        _ => {
            let is_bare = match value {
                Datum::Null | Datum::Bool(_) | Datum::Int(_) | Datum::Json(_) | Datum::Jsonb(_) => {
                    true
                }
                Datum::Float4(_) | Datum::Float8(_) => value.float().is_finite(),
                Datum::Numeric(number) => number.is_finite(),
                _ => false,
            };
            let text = scalar_text(context, value)?;
            if is_bare {
                out.push_str(&text)
            } else {
                write_string(out, &text)?
            }
        }
    }
    check_size(out.len())
}

pub(crate) fn to_jsonb(context: &Context, value: &Datum) -> Result<Jsonb> {
    spend(32)?;
    Ok(match value {
        Datum::Jsonb(value) => value.clone(),
        Datum::Int(value) => Jsonb::scalar(Node::Number(Numeric::integer(*value))),
        Datum::Text(text) => Jsonb::scalar(Node::String(text.clone())),
        _ => {
            let mut text = String::new();
            write(&mut text, context, value, ",")?;
            reader::parse(&text)?
        }
    })
}
