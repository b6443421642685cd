//! Chooses the operator classes of a new index. Those of a B-tree that a type accepts all have its own equality.

use aurora_datum::index::OperatorClass;
use aurora_datum::{Error, Result, SqlState, Type};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::name_parts;
use aurora_sql_system::default_class_name;
use sqlparser::ast;

use crate::schema::Ddl;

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
        false => no_default_class(ty, method),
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
        _ if method == "brin" && name == default_class_name(ty).replace("_ops", "_minmax_ops") => {
            return Ok(None);
        }
        _ if method == "brin"
            && ["_minmax_multi_ops", "_bloom_ops", "_inclusion_ops"]
                .iter()
                .any(|kind| name == default_class_name(ty).replace("_ops", kind)) =>
        {
            true
        }
        "text_pattern_ops" | "varchar_pattern_ops" | "varchar_ops" => is_text,
        "bpchar_pattern_ops" => is_text || ty == Type::Char,
        "citext_pattern_ops" => ty.name() == "citext",
        "hash_ltree_ops" if method == "hash" && ty.name() == "ltree" => return Ok(None),
        "cidr_ops" => default_class_name(ty) == "inet_ops",
        _ if name == "enum_ops"
            || name == "array_ops"
            || Type::built_in().any(|other| default_class_name(other) == name) =>
        {
            false
        }
        _ => {
            return unknown_class(&name, method);
        }
    };
    match takes_type {
        true => Ok(Some(name)),
        false => wrong_class(&name, ty),
    }
}

impl Ddl<'_> {
    /// Whether an object is built in, or its extension is installed.
    pub(in crate::schema) fn has_extension(&self, name: Option<&str>) -> Result<bool> {
        let Some(name) = name else { return Ok(true) };
        Ok(self
            .objects()?
            .extension(&self.path().database, name)
            .is_some())
    }

    /// The class of a part. `None` for the methods that a B-tree implements.
    pub(in crate::schema) fn search_class(
        &self,
        written: Option<&ast::ObjectName>,
        ty: Type,
        method: &str,
    ) -> Result<Option<&'static OperatorClass>> {
        if matches!(method, "btree" | "hash" | "brin") {
            return Ok(None);
        }
        let Some(name) = written
            .map(name_parts)
            .transpose()?
            .and_then(|mut parts| parts.pop())
        else {
            return match OperatorClass::default_for(method, ty.base()) {
                Some(class) if self.has_extension(class.extension)? => Ok(Some(class)),
                _ => no_default_class(ty, method),
            };
        };
        let name = match name.split_once(" (") {
            Some((class, _)) if method == "gist" => class.to_owned(),
            Some((class, _)) => {
                return fail(
                    SqlState::INVALID_PARAMETER_VALUE,
                    format!("operator class {class} has no options"),
                );
            }
            None => name,
        };
        match OperatorClass::named(method, &name) {
            Some(class) if self.has_extension(class.extension)? => match class.accepts(ty.base()) {
                true => Ok(Some(class)),
                false => wrong_class(&name, ty),
            },
            _ => unknown_class(&name, method),
        }
    }
}

/// The text of a class in an index's definition, unless it is the default one of the type and has no parameter.
pub(super) fn shown_class(
    written: &ast::ObjectName,
    ty: Type,
    method: &str,
) -> Result<Option<String>> {
    let default = OperatorClass::default_for(method, ty.base());
    Ok(name_parts(written)?
        .pop()
        .filter(|name| default.is_none_or(|class| class.name != name.as_str())))
}

fn no_default_class<T>(ty: Type, method: &str) -> Result<T> {
    let error = Error::new(
        SqlState::UNDEFINED_OBJECT,
        format!("data type {ty} has no default operator class for access method \"{method}\""),
    );
    let names: Vec<&str> = OperatorClass::all()
        .filter(|class| class.method == method && !class.is_default && class.accepts(ty.base()))
        .map(|class| class.name)
        .collect();
    let mut remedies =
        Vec::from_iter(OperatorClass::default_for(method, ty.base()).and_then(installation));
    if !names.is_empty() {
        remedies.push(format!(
            "name a class after the column: {}",
            names.join(", ")
        ));
    }
    Err(match remedies.is_empty() {
        true => error,
        false => error.with_hint(remedies.join(", or ")),
    })
}

fn unknown_class<T>(name: &str, method: &str) -> Result<T> {
    let error = Error::new(
        SqlState::UNDEFINED_OBJECT,
        format!("operator class \"{name}\" does not exist for access method \"{method}\""),
    );
    Err(
        match OperatorClass::named(method, name).and_then(installation) {
            Some(remedy) => error.with_hint(remedy),
            None => error,
        },
    )
}

/// The hint for a class whose extension is missing.
fn installation(class: &OperatorClass) -> Option<String> {
    class
        .extension
        .map(|name| format!("run CREATE EXTENSION \"{name}\""))
}

fn wrong_class<T>(name: &str, ty: Type) -> Result<T> {
    fail(
        SqlState::DATATYPE_MISMATCH,
        format!("operator class \"{name}\" does not accept data type {ty}"),
    )
}
