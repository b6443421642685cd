//! The errors that the parser shares with the later stages of a statement.

use std::fmt::Display;

use aurora_datum::{Error, Result, SqlState};

/// An error as a result.
pub fn fail<T>(state: SqlState, message: impl Into<String>) -> Result<T> {
    Err(Error::new(state, message))
}

pub fn syntax_error<T>(message: impl Into<String>) -> Result<T> {
    fail(SqlState::SYNTAX_ERROR, message)
}

pub fn repeated_option<T>() -> Result<T> {
    syntax_error("conflicting or redundant options")
}

pub fn undefined_object<T>(kind: &str, name: impl Display) -> Result<T> {
    let message = format!("{kind} \"{name}\" does not exist");
    fail(SqlState::UNDEFINED_OBJECT, message)
}
