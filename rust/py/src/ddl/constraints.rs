//! Adds and drops indexes and constraints.

use aurora_engine::{Alter, CheckSpec, NewRule};
use pyo3::prelude::*;

use crate::cluster::handle::Cluster;
use crate::ddl::alter::alter;
use crate::expr::expression::Expr;
use crate::session::{Gil, OrRaise, from_python};
use crate::table::definition::{handle_or_named, newest};
use crate::table::handle::PyTable;
use crate::table::index::PyIndex;
use crate::table::spec::{IndexColumn, index_spec, reference_spec};

/// Builds an index while other transactions write. An exception leaves no index behind, unless it
/// is `CommitUnknown`.
#[pyfunction]
#[pyo3(signature = (cluster, table, name, columns, unique, exist_ok, report))]
pub fn create_index(
    cluster: &Cluster,
    table: &Bound<'_, PyAny>,
    name: String,
    columns: Vec<(IndexColumn, bool)>,
    unique: bool,
    exist_ok: bool,
    report: &Bound<'_, PyAny>,
) -> PyResult<PyIndex> {
    let (py, table) = (table.py(), to_change(cluster, table)?);
    let of = &table.get().table;
    let spec = index_spec(py, &of.name, &of.schema, &(name, columns, unique))?;
    let db = &cluster.db;
    let index = db.create_index(Gil(py), table.get(), &spec, exist_ok, progress(report));
    Ok(PyIndex::new(&table, index.or_raise(py)?))
}

/// Drops an index.
#[pyfunction]
pub fn drop_index(
    py: Python<'_>,
    cluster: &Cluster,
    table: &Bound<'_, PyAny>,
    name: &str,
) -> PyResult<()> {
    let db = &cluster.db;
    let table = handle_or_named(db, table, || None)?;
    db.drop_index(Gil(py), table.get(), name).or_raise(py)
}

/// Adds a check constraint.
#[pyfunction]
pub fn add_check(
    cluster: &Cluster,
    table: &Bound<'_, PyTable>,
    name: String,
    condition: &Bound<'_, Expr>,
    report: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let condition = (*condition.get().tree).clone();
    let rule = NewRule::Check(CheckSpec { name, condition });
    add(cluster, table, &rule, report)
}

/// Adds a foreign key. Its index must already exist.
#[pyfunction]
pub fn add_reference(
    cluster: &Cluster,
    table: &Bound<'_, PyTable>,
    name: String,
    columns: Vec<String>,
    parent: String,
    on_delete: String,
    report: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let newest = newest(&cluster.db, table)?;
    let (of, args) = (&newest.get().table, (name, columns, parent, on_delete));
    let spec = reference_spec(table.py(), &of.name, &of.schema, &args)?;
    add(cluster, table, &NewRule::Reference(spec), report)
}

/// Makes a column non-nullable.
#[pyfunction]
pub fn set_not_null(
    cluster: &Cluster,
    table: &Bound<'_, PyTable>,
    column: String,
    report: &Bound<'_, PyAny>,
) -> PyResult<()> {
    add(cluster, table, &NewRule::NotNull { column }, report)
}

/// Makes a column nullable.
#[pyfunction]
pub fn drop_not_null(py: Python<'_>, cluster: &Cluster, table: &str, column: &str) -> PyResult<()> {
    let name = column.to_owned();
    alter(py, cluster, table, &Alter::Nullable { name })
}

/// Drops a check, or a foreign key with its index.
#[pyfunction]
pub fn drop_constraint(
    py: Python<'_>,
    cluster: &Cluster,
    table: &Bound<'_, PyTable>,
    name: &str,
) -> PyResult<()> {
    let db = &cluster.db;
    db.drop_constraint(Gil(py), table.get(), name).or_raise(py)
}

fn add(
    cluster: &Cluster,
    table: &Bound<'_, PyTable>,
    rule: &NewRule,
    report: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let (py, db, table) = (table.py(), &cluster.db, to_change(cluster, table)?);
    let added = db.add_constraint(Gil(py), table.get(), rule, progress(report));
    added.or_raise(py)
}

/// The newest handle of a table, if the cluster takes writes.
fn to_change<'py>(cluster: &Cluster, table: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyTable>> {
    cluster.writable(table.py())?;
    newest(&cluster.db, table)
}

/// A Python callable as the progress callback of a build.
fn progress(report: &Bound<'_, PyAny>) -> impl FnMut(u64) -> aurora_session::Result<()> {
    |rows| report.call1((rows,)).map(drop).map_err(from_python)
}
