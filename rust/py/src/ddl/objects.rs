//! Tables among SQL's databases, schemas, views and sequences.

use aurora_sql::FullName;
use pyo3::prelude::*;

use crate::ddl::scope::Scope;
use crate::host::with_host;
use crate::sql::result::SqlResult;
use crate::sql::session::{SqlArgs, SqlSession};
use crate::table::arguments::check_reachable;

/// The name that the other functions take for a table in a schema of a database.
#[pyfunction]
pub fn stored_name(database: &str, schema: &str, name: &str) -> String {
    FullName::new(database, schema, name).stored()
}

/// The reverse of [`stored_name`].
#[pyfunction]
pub fn full_name(py: Python<'_>, table: &str) -> PyResult<(String, String, String)> {
    check_reachable(py, table)?;
    let name = FullName::of_stored(table);
    Ok((name.database, name.schema, name.name))
}

/// Runs a SQL statement in a database.
#[pyfunction]
pub fn sql_in_database(
    scope: Scope,
    database: &str,
    text: &Bound<'_, PyAny>,
    params: Option<&Bound<'_, PyAny>>,
) -> PyResult<SqlResult> {
    match &scope.txn {
        Some(core) => SqlArgs(text, params).run_in_database(core, Some(database)),
        None => SqlSession::new(text.py(), &scope.db, true, Some(database), None, None)?
            .sql(text, params),
    }
}

/// Whether a view, a sequence or a default depends on a table or on one of its columns.
#[pyfunction]
pub fn has_dependents(
    py: Python<'_>,
    scope: Scope,
    table: &str,
    column: Option<&str>,
) -> PyResult<bool> {
    check_reachable(py, table)?;
    let seen_by = (&scope.db.session, scope.txn.as_ref().map(|core| &*core.txn));
    with_host(py, |host| {
        aurora_sql::has_dependents(seen_by, host, table, column)
    })
}
