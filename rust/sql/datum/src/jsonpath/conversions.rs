//! The methods that convert an item to a type of SQL, such as `.integer()` and `.timestamp(3)`.

use super::item::{Item, NON_NUMERIC_ITEM};
use super::moment::{INVALID_ARGUMENT, Moment};
use crate::error::{Error, Result, SqlState};
use crate::interrupt::spend;
use crate::json::jsonb::Node;
use crate::numeric::Numeric;
use crate::time::Context;
use crate::types::{Coercion, Modifier, Type};
use crate::value::Datum;
use crate::value::modifier::apply_modifier;

/// Each with the most arguments that it takes.
pub(super) const CONVERSIONS: [(&str, usize); 11] = [
    ("bigint", 0),
    ("boolean", 0),
    ("date", 0),
    ("decimal", 2),
    ("integer", 0),
    ("number", 0),
    ("string", 0),
    ("time", 1),
    ("time_tz", 1),
    ("timestamp", 1),
    ("timestamp_tz", 1),
];

pub(super) fn gives_moment(method: &str) -> bool {
    method == "date" || method.starts_with("time")
}

fn integers(method: &str, arguments: &[Numeric], state: SqlState) -> Result<Vec<i64>> {
    let integer = |number: &Numeric| number.to_i64().filter(|value| Type::Int4.holds(*value));
    let all: Option<_> = arguments.iter().map(integer).collect();
    all.ok_or_else(|| {
        state.error(format!(
            "argument of jsonpath item method .{method}() is out of range for type integer"
        ))
    })
}

impl Item {
    /// Without `zone`, the session's time zone may not be used.
    pub fn converted(
        &self,
        method: &str,
        arguments: &[Numeric],
        zone: Option<&Context>,
    ) -> Result<Item> {
        spend(self.string().map_or(0, str::len))?;
        if gives_moment(method) {
            let text = self
                .string()
                .ok_or_else(|| misapplied(INVALID_ARGUMENT, method, "string"))?;
            let digits = integers(method, arguments, INVALID_ARGUMENT)?;
            let moment = Moment::parse(text, None)?
                .converted(method, zone)?
                .ok_or_else(|| {
                    INVALID_ARGUMENT.error(format!(
                        "{method} format is not recognized: \"{text:.100}\""
                    ))
                })?;
            return moment
                .rounded(digits.first().map_or(6, |digits| (*digits).min(6) as u8))
                .map(Item::Moment);
        }
        let node = match method {
            "string" => Node::String(self.as_text()?.into()),
            "boolean" => Node::Bool(self.as_bool()?),
            _ => Node::Number(self.as_number(method, arguments)?),
        };
        Ok(node.into())
    }

    fn as_text(&self) -> Result<String> {
        let json = self.json();
        match json.node() {
            Node::String(text) => Ok(text.to_string()),
            Node::Number(_) | Node::Bool(_) => json.text(),
            _ => Err(misapplied(
                NON_NUMERIC_ITEM,
                "string",
                "boolean, string, numeric, or datetime value",
            )),
        }
    }

    fn as_bool(&self) -> Result<bool> {
        let (text, ty) = match self.node() {
            Some(Node::Bool(value)) => return Ok(*value),
            Some(Node::Number(number)) => (number.to_string(), Type::Int4),
            Some(Node::String(text)) => (text.to_string(), Type::Bool),
            _ => {
                return Err(misapplied(
                    NON_NUMERIC_ITEM,
                    "boolean",
                    "boolean, string, or numeric value",
                ));
            }
        };
        match Datum::parse(&Context::default(), &text, ty) {
            Ok(Datum::Int(value)) => Ok(value != 0),
            Ok(Datum::Bool(value)) if text.trim_ascii() == text => Ok(value),
            _ => Err(invalid("boolean", &text, Type::Bool)),
        }
    }

    fn as_number(&self, method: &str, arguments: &[Numeric]) -> Result<Numeric> {
        let ty = match method {
            "bigint" => Type::Int8,
            "integer" => Type::Int4,
            _ => Type::Numeric,
        };
        let text = match self.node() {
            Some(Node::Number(number)) if ty.is_integer() => number.round(0)?.to_string(),
            Some(Node::Number(number)) => number.to_string(),
            Some(Node::String(text)) => text.to_string(),
            _ => {
                return Err(misapplied(
                    NON_NUMERIC_ITEM,
                    method,
                    "string or numeric value",
                ));
            }
        };
        let modifier = Modifier::new(ty, &integers(method, arguments, NON_NUMERIC_ITEM)?)?;
        let value = Datum::parse(&Context::default(), &text, ty)
            .and_then(|value| apply_modifier(value, modifier, Coercion::Explicit));
        match value {
            Ok(Datum::Int(value)) => Ok(Numeric::integer(value)),
            Ok(Datum::Numeric(number)) if number.is_finite() => Ok(number),
            Err(error) if !error.is_of_input() => Err(error),
            _ => Err(invalid(method, &text, ty)),
        }
    }
}

fn misapplied(state: SqlState, method: &str, wanted: &str) -> Error {
    state.error(format!(
        "jsonpath item method .{method}() can only be applied to a {wanted}"
    ))
}

fn invalid(method: &str, text: &str, ty: Type) -> Error {
    NON_NUMERIC_ITEM.error(format!(
        "argument \"{text:.100}\" of jsonpath item method .{method}() is invalid for type {ty}"
    ))
}
