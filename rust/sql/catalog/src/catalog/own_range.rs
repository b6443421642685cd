//! How a stored default names the user-defined range type of its column.
//!
//! A default is bound without the catalog, but its column knows its own type. So the text has a placeholder for that
//! type, which no rename and no search path can affect.

use std::cell::Cell;

use aurora_datum::Type;
use aurora_sql_syntax::{type_of, with_function_names, with_types};
use sqlparser::ast;

const RANGE: &str = "aurora_own_range";
const MULTIRANGE: &str = "aurora_own_multirange";

/// The user-defined range type of a column that holds ranges, multiranges or arrays of them.
#[derive(Clone, Copy)]
pub struct OwnRange(Type);

impl OwnRange {
    pub fn of(column: Type) -> Option<OwnRange> {
        let range = column.base().scalar().base().range_type()?;
        range.is_user_range().then_some(OwnRange(range))
    }

    /// The type that a placeholder stands for.
    pub fn type_named(self, parts: &[String]) -> Option<Type> {
        match parts {
            [name] if name == RANGE => Some(self.0),
            [name] if name == MULTIRANGE => self.0.multirange_type(),
            _ => None,
        }
    }

    /// Puts placeholders into a written default. `find` gives the user-defined type that a name stands for.
    pub fn with_placeholders(self, text: &str, find: &dyn Fn(&[String]) -> Option<Type>) -> String {
        renamed(text, &|parts| {
            let ty = find(parts)?;
            let name = if ty.is_multirange() {
                MULTIRANGE
            } else {
                RANGE
            };
            (ty.range_type()?.oid() == self.0.oid()).then(|| name.to_owned())
        })
    }

    /// Whether a stored default would lose its meaning in a column of another type.
    pub fn is_lost(self, text: &str, column: Type) -> bool {
        OwnRange::of(column).is_none_or(|new| new.0.oid() != self.0.oid())
            && self.with_names(text, &|_| String::new()) != text
    }

    /// Replaces the placeholders in a stored default.
    pub fn with_names(self, text: &str, name_of: &dyn Fn(Type) -> String) -> String {
        renamed(text, &|parts| self.type_named(parts).map(name_of))
    }
}

/// Replaces names in calls and in casts.
fn renamed(text: &str, new_name: &dyn Fn(&[String]) -> Option<String>) -> String {
    let in_cast = |data_type: &ast::DataType, _: Option<&str>| {
        let name = Cell::new(None);
        let note = |parts: &[String]| {
            name.set(new_name(parts));
            Ok(Some(Type::Text))
        };
        let (ty, _) = type_of(data_type, &note).ok()?;
        Some(name.take()? + ty.element().map_or("", |_| "[]"))
    };
    with_types(&with_function_names(text, new_name), &in_cast)
}
