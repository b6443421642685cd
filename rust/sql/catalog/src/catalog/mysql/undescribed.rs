//! The errors for objects that a dump through one dialect cannot carry.

use std::fmt::Display;

use aurora_datum::{Error, SqlState};

use crate::catalog::{FullName, ObjectBody, Objects, PUBLIC};

/// The table in which MySQL keeps its accounts.
pub const ACCOUNTS: &str = "user";

/// The error for an object that only PostgreSQL's dialect can describe.
pub fn not_in_mysql(kind: impl Display, name: &FullName, lack: &str) -> Error {
    let object = format_args!("{kind} {}.{}", name.database, name.name);
    undescribed(object, "MySQL", lack, "pg_dump")
}

/// The error for a name that stands in for something in a complete list of tables.
pub(super) fn omitted_object(objects: &Objects, name: &FullName) -> Option<Error> {
    if let Some(ObjectBody::Sequence(..)) = objects.named(name).map(|of| &of.body) {
        return Some(not_in_mysql("sequence", name, "sequences"));
    }
    let mut schemas = name.name.match_indices('.').map(|(at, _)| &name.name[..at]);
    let is_schema = |schema: &str| {
        !["", PUBLIC].contains(&schema) && objects.schema(&name.database, schema).is_some()
    };
    schemas
        .any(is_schema)
        .then(|| not_in_mysql("object", name, "schemas within a database"))
}

/// The error for an object that a dialect cannot describe. `tool` completes "dump it with".
pub fn undescribed(object: impl Display, dialect: &str, lack: impl Display, tool: &str) -> Error {
    let message = format!(
        "{object} cannot be dumped in {dialect}'s dialect, which lacks {lack}; dump it with {tool}, or copy the cluster with a backup"
    );
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}
