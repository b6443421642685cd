//! Arguments that are easily of the wrong type, refused with what is expected in their place.

use aurora_engine::{QUALIFIED_PREFIX, check_new_name};
use pyo3::prelude::*;
use pyo3::types::PyString;

use crate::convert::errors::raise_engine;
use crate::exceptions::{Raise, describe, invalid_option};
use crate::session::OrRaise;
use crate::table::handle::PyTable;
use crate::table::index::PyIndex;

/// The handle of a table.
#[inline]
pub fn table<'a, 'py>(got: &'a Bound<'py, PyAny>) -> PyResult<&'a Bound<'py, PyTable>> {
    got.cast().map_err(|_| not_a_table(got))
}

/// An argument that is neither the handle nor the name of a table.
#[cold]
pub fn not_a_table(got: &Bound<'_, PyAny>) -> PyErr {
    let expected = match got.is_instance_of::<PyIndex>() {
        true => "a table (only get and range accept an index)",
        false => "a table or its name",
    };
    wrong_type("table", expected, got)
}

/// Refuses the name of a table that the engine or SQL keeps for itself.
pub fn check_reachable(py: Python<'_>, table: &str) -> PyResult<()> {
    match table.starts_with("aurora.") && !table.starts_with(QUALIFIED_PREFIX) {
        true => check_new_name(table).map_err(|error| raise_engine(py, &error)),
        false => Ok(()),
    }
}

/// The name of a piece of work that is to be done once.
pub fn token(got: &Bound<'_, PyAny>) -> PyResult<String> {
    text("token", got)
}

/// The same, or `None`.
pub fn token_if_any(got: &Bound<'_, PyAny>) -> PyResult<Option<String>> {
    (!got.is_none()).then(|| token(got)).transpose()
}

/// The name of a savepoint.
pub fn savepoint(got: &Bound<'_, PyAny>) -> PyResult<String> {
    let name = text("savepoint", got)?;
    if name.len() > 255 {
        let expected = "a name of at most 255 bytes";
        return Err(invalid_option(got.py(), "savepoint", expected, name.len()));
    }
    Ok(name)
}

/// The same, or `None`.
pub fn savepoint_if_any(got: &Bound<'_, PyAny>) -> PyResult<Option<String>> {
    (!got.is_none()).then(|| savepoint(got)).transpose()
}

/// An argument that must be a string.
pub fn text(argument: &str, got: &Bound<'_, PyAny>) -> PyResult<String> {
    let expected = match got.is_instance_of::<PyString>() {
        true => "a str without lone surrogates",
        false => "a str",
    };
    got.extract()
        .map_err(|_| wrong_type(argument, expected, got))
}

/// An argument of another type than it should have.
#[cold]
pub fn wrong_type(argument: &str, expected: &str, got: &Bound<'_, PyAny>) -> PyErr {
    type_mismatch(got.py(), argument, expected, &describe(got)).err()
}

/// The error that `subject` got something other than it expects.
pub fn type_mismatch<'py>(py: Python<'py>, subject: &str, expected: &str, got: &str) -> Raise<'py> {
    let message = format!("{subject}: expected {expected}, got {got}");
    Raise::new(py, "TypeMismatch", message)
        .with("expected", expected)
        .with("got", got)
}

/// Refuses what would see or change only the empty tree of a partitioned table.
#[inline]
pub fn check_not_partitioned(py: Python<'_>, table: &aurora_engine::Table) -> PyResult<()> {
    if !table.is_partitioned {
        return Ok(());
    }
    let error = aurora_datum::Error::unsupported(format!(
        "this call on the partitioned table {:?}",
        table.name
    ));
    Err(error.with_hint("use SQL, or name one of its partitions")).or_raise(py)
}
