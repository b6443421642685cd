//! Adds and drops indexes and constraints.

use aurora_engine::{Alter, CheckSpec, NewConstraint, ReferenceSpec, SchemaChange};
use pyo3::prelude::*;

use crate::ddl::scope::Scope;
use crate::expr::expression::Expr;
use crate::session::{Gil, OrRaise, from_python};
use crate::table::arguments::check_not_partitioned;
use crate::table::definition::handle_or_named;
use crate::table::handle::PyTable;
use crate::table::index::PyIndex;
use crate::table::spec::{IndexArgs, ReferenceArgs, index_specs};

/// An index, or the foreign key that needs one.
#[derive(FromPyObject)]
pub enum NewIndex {
    Declared(IndexArgs),
    Of(ReferenceArgs),
}

/// Builds an index. An exception leaves no index behind, unless it is `CommitUnknown`.
#[pyfunction]
pub fn create_index(
    scope: Scope,
    table: &Bound<'_, PyAny>,
    index: NewIndex,
    exist_ok: bool,
    report: &Bound<'_, PyAny>,
) -> PyResult<PyIndex> {
    let (py, table) = (table.py(), scope.handle(table)?);
    let of = &table.get().table;
    let existing = exist_ok
        .then(|| scope.definition(py, &of.name))
        .transpose()?;
    let spec = match index {
        NewIndex::Declared(index) => index.spec(
            py,
            (&of.name, &of.schema),
            table.get().typing(py)?,
            existing.as_deref(),
        )?,
        NewIndex::Of(reference) => reference_spec(&scope, &table, &reference)?.index(),
    };
    let index = match scope.editor(py) {
        Some(editor) if exist_ok => editor.ensure_index(&of.name, &spec),
        Some(editor) => editor
            .create_index(&of.name, &spec)
            .and_then(|()| editor.ensure_index(&of.name, &spec)),
        None => scope
            .db
            .create_index(Gil(py), table.get(), &spec, exist_ok, progress(report)),
    };
    Ok(PyIndex::new(&table, index.or_raise(py)?))
}

/// Drops an index.
#[pyfunction]
pub fn drop_index(
    py: Python<'_>,
    scope: Scope,
    table: &Bound<'_, PyAny>,
    name: String,
) -> PyResult<()> {
    match scope.editor(py) {
        Some(editor) => editor.change(
            &scope.handle(table)?.get().table.name,
            &SchemaChange::DropIndex(name),
        ),
        None => {
            let table = handle_or_named(&scope.db, table, || None)?;
            check_not_partitioned(py, &table.get().table)?;
            scope.db.drop_index(Gil(py), table.get(), &name)
        }
    }
    .or_raise(py)
}

/// Adds a check constraint.
#[pyfunction]
pub fn add_check(
    scope: Scope,
    table: &Bound<'_, PyTable>,
    name: String,
    condition: &Bound<'_, Expr>,
    report: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let (typing, context) = (table.get().typing(table.py())?, format!("check {name}"));
    let condition = condition
        .get()
        .to_store(table.py(), typing, &context, None)?;
    add(
        &scope,
        table,
        NewConstraint::Check(CheckSpec { name, condition }),
        report,
    )
}

/// Adds a foreign key. Its index must already exist.
#[pyfunction]
pub fn add_reference(
    scope: Scope,
    table: &Bound<'_, PyTable>,
    reference: ReferenceArgs,
    report: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let spec = reference_spec(&scope, &scope.handle(table)?, &reference)?;
    add(&scope, table, NewConstraint::Reference(spec), report)
}

fn reference_spec(
    scope: &Scope,
    table: &Bound<'_, PyTable>,
    reference: &ReferenceArgs,
) -> PyResult<ReferenceSpec> {
    let definition = |name: &str| scope.definition(table.py(), name);
    let of = definition(&table.get().table.name)?;
    reference.spec(
        table.py(),
        (&of.name, &of.schema, &index_specs(&of)),
        definition,
    )
}

/// Makes a column non-nullable.
#[pyfunction]
pub fn set_not_null(
    scope: Scope,
    table: &Bound<'_, PyTable>,
    column: String,
    report: &Bound<'_, PyAny>,
) -> PyResult<()> {
    add(&scope, table, NewConstraint::NotNull { column }, report)
}

/// Makes a column nullable.
#[pyfunction]
pub fn drop_not_null(py: Python<'_>, scope: Scope, table: &str, column: String) -> PyResult<()> {
    scope.alter(py, table, Alter::Nullable { name: column })
}

/// Drops a check, or a foreign key with its index.
#[pyfunction]
pub fn drop_constraint(
    py: Python<'_>,
    scope: Scope,
    table: &Bound<'_, PyTable>,
    name: String,
) -> PyResult<()> {
    match scope.editor(py) {
        Some(editor) => editor.change(
            &scope.handle(table)?.get().table.name,
            &SchemaChange::DropConstraint(name),
        ),
        None => {
            check_not_partitioned(py, &table.get().table)?;
            scope.db.drop_constraint(Gil(py), table.get(), &name)
        }
    }
    .or_raise(py)
}

fn add(
    scope: &Scope,
    table: &Bound<'_, PyTable>,
    rule: NewConstraint,
    report: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let (py, table) = (table.py(), scope.handle(table)?);
    match scope.editor(py) {
        Some(editor) => editor.change(&table.get().table.name, &SchemaChange::AddConstraint(rule)),
        None => scope
            .db
            .add_constraint(Gil(py), table.get(), &rule, progress(report)),
    }
    .or_raise(py)
}

/// A Python callable as the progress callback of a build.
fn progress(report: &Bound<'_, PyAny>) -> impl FnMut(u64) -> aurora_session::Result<()> {
    |rows| report.call1((rows,)).map(drop).map_err(from_python)
}
