//! Operator classes. Those that a type accepts all have its own equality.

use aurora_datum::{Result, SqlState, Type};
use sqlparser::ast;

use crate::error::fail;
use crate::syntax::name_parts;
use crate::system::default_class_name;

/// Refuses a type that has no order.
pub(super) fn check_has_class(ty: Type, method: &str) -> Result<()> {
    if ty.element().unwrap_or(ty) == Type::Record {
        return fail(
            SqlState::INVALID_TABLE_DEFINITION,
            "an index cannot have the pseudo-type record",
        );
    }
    match ty.is_comparable() && ty != Type::Unknown {
        true => Ok(()),
        false => fail(
            SqlState::UNDEFINED_OBJECT,
            format!("data type {ty} has no default operator class for access method \"{method}\""),
        ),
    }
}

/// The name of a class that an index declares, unless it is the default one of the type.
pub(super) fn declared_class(
    written: &ast::ObjectName,
    ty: Type,
    method: &str,
) -> Result<Option<String>> {
    let name = name_parts(written)?.pop().unwrap_or_default();
    let is_text = matches!(ty, Type::Text | Type::Varchar);
    let takes_type = match name.as_str() {
        _ if name == default_class_name(ty) => return Ok(None),
        "text_pattern_ops" | "varchar_pattern_ops" | "varchar_ops" => is_text,
        "bpchar_pattern_ops" => is_text || ty == Type::Char,
        "citext_pattern_ops" => ty.name() == "citext",
        "cidr_ops" => default_class_name(ty) == "inet_ops",
        _ if name == "enum_ops"
            || name == "array_ops"
            || Type::built_in().any(|other| default_class_name(other) == name) =>
        {
            false
        }
        _ => {
            return fail(
                SqlState::UNDEFINED_OBJECT,
                format!("operator class \"{name}\" does not exist for access method \"{method}\""),
            );
        }
    };
    match takes_type {
        true => Ok(Some(name)),
        false => fail(
            SqlState::DATATYPE_MISMATCH,
            format!("operator class \"{name}\" does not accept data type {ty}"),
        ),
    }
}
