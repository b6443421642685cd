//! Creates, opens, renames, truncates and drops tables.

use std::sync::Arc;

use aurora_datum::Type;
use aurora_engine::{Alter, SchemaChange, Table, TableSpec, check_new_name};
use aurora_session::{Error, TableHandle};
use aurora_sql::{FullName, declared_type};
use pyo3::prelude::*;
use pyo3::types::{PyString, PyType};

use crate::convert::schema::PySchema;
use crate::db::permanent_names;
use crate::ddl::scope::Scope;
use crate::exceptions::Raise;
use crate::host::with_host;
use crate::session::{Gil, OrRaise};
use crate::statement::txn::Core;
use crate::table::arguments::{self, check_reachable};
use crate::table::definition::check_owner;
use crate::table::handle::PyTable;
use crate::table::spec::Extras;

/// The name that a handle's table has in a scope. Raises `InvalidOption` if the table belongs to another cluster.
#[pyfunction]
pub fn table_name(
    scope: Scope,
    #[pyo3(from_py_with = arguments::table)] table: &Bound<'_, PyTable>,
) -> PyResult<String> {
    check_owner(&scope.db, table)?;
    let drafted = scope
        .txn
        .map(|core| core.draft_of(Gil(table.py()), table.get()))
        .transpose();
    match drafted.or_raise(table.py())?.flatten() {
        Some(draft) => Ok(draft.table.name.clone()),
        None => Ok(PyTable::head(table)?.name.clone()),
    }
}

/// Creates a table. `classes` are the class of its rows, and the class that has its defaults.
///
/// Only a transaction can create one `in_schema`, which is a database and a schema.
#[pyfunction]
pub fn create_table(
    scope: Scope,
    name: &str,
    schema: &Bound<'_, PySchema>,
    classes: (Bound<'_, PyType>, Bound<'_, PyType>),
    exist_ok: bool,
    extras: Extras,
    in_schema: Option<(String, String)>,
) -> PyResult<PyTable> {
    let py = schema.py();
    let own_name = name;
    let full_name = in_schema.map(|(database, schema)| FullName::new(&database, &schema, name));
    let name = &full_name
        .as_ref()
        .map_or_else(|| name.to_owned(), FullName::stored);
    let bare = match schema.get().is_keyless {
        true => keyless(&scope, name, schema, extras.auto.as_deref())?,
        false => TableSpec::new((*schema.get().stored).clone()),
    };
    let collation = with_host(py, |host| {
        aurora_sql::default_collation(&scope.db.session, host, name)
    })?;
    let existing = match exist_ok && (collation.is_some() || extras.may_compare_sql_types()) {
        true => TableHandle::named(&scope.db.session, Gil(py), name, None).or_raise(py)?,
        false => None,
    };
    let mut spec = extras.spec(
        py,
        (name, collation.as_deref()),
        bare,
        existing.as_ref().map(|of| &*of.table),
        |parent| scope.definition(py, parent),
    )?;
    scope.check_writable(py)?;
    check_free(py, &scope, name)?;
    if let (Some(core), Some(full_name)) = (&scope.txn, &full_name) {
        let txn = &core.txn;
        with_host(py, |host| aurora_sql::claim_table(txn, host, full_name))?;
    }
    allow_declared_types(py, &scope, &spec)?;
    let seen_by = (&scope.db.session, scope.txn.as_ref().map(|core| &*core.txn));
    with_host(py, |host| {
        aurora_sql::grant_defaults(seen_by, host, name, &mut spec)
    })?;
    let branch = scope.db.cluster(py)?.engine().branch();
    let table =
        match scope.editor(py) {
            None => scope.db.create_table(Gil(py), name, &spec, exist_ok),
            Some(editor) => check_new_name(own_name)
                .map_err(Error::from)
                .and_then(|()| match exist_ok {
                    true => editor.ensure_table(name, &spec),
                    false => editor.create_table(name, &spec),
                }),
        };
    let handle = PyTable::new(
        scope.db,
        table.or_raise(py)?,
        &classes.0,
        &classes.1,
        branch,
    )?;
    Ok(handle.opened_in(scope.txn.as_ref().map(|core| &core.txn)))
}

/// Raises the volume's feature level if a column has a type that earlier releases do not know.
fn allow_declared_types(py: Python<'_>, scope: &Scope, spec: &TableSpec) -> PyResult<()> {
    let mut types = spec
        .declarations
        .iter()
        .filter_map(|(_, declared)| declared_type(&declared.sql_type));
    if !types.any(|(ty, _)| {
        matches!(
            ty.scalar(),
            Type::Custom(_) | Type::Int2Vector | Type::OidVector
        )
    }) {
        return Ok(());
    }
    match scope.editor(py) {
        Some(editor) => editor.allow_format_10(),
        None => scope.db.allow_format_10(Gil(py)),
    }
    .or_raise(py)
}

/// The columns and the hidden key of a table without a primary key.
fn keyless(
    scope: &Scope,
    name: &str,
    schema: &Bound<'_, PySchema>,
    auto: Option<&str>,
) -> PyResult<TableSpec> {
    let (py, schema) = (schema.py(), schema.get());
    let auto = auto.and_then(|name| Some(schema.stored.column_index(name)? as u16));
    let mut spec = aurora_sql::keyless_spec(&schema.stored, auto).or_raise(py)?;
    // An existing table has its hidden key before the columns that were added later.
    if let Some(table) = scope
        .db
        .find_table(Gil(py), name)
        .ok()
        .filter(|table| PySchema::shown(table) == *schema)
    {
        (spec.schema, spec.auto) = (table.schema.clone(), table.auto);
    }
    Ok(spec)
}

/// A table must not hide a view or a sequence.
fn check_free(py: Python<'_>, scope: &Scope, name: &str) -> PyResult<()> {
    let txn = scope.txn.as_ref().map(|core| &*core.txn);
    let kind = aurora_sql::kind_of_object(&scope.db, txn, Gil(py), name);
    match kind.or_raise(py)? {
        None => Ok(()),
        Some(kind) => {
            let message = format!(
                "{name:?} is the name of a {kind}; drop that with SQL, or choose another name"
            );
            Err(Raise::new(py, "SchemaError", message).err())
        }
    }
}

/// The columns and the key of a table.
#[pyfunction]
pub fn table_schema(py: Python<'_>, scope: Scope, name: &str) -> PyResult<PySchema> {
    Ok(PySchema::shown(&*find(py, &scope, name)?))
}

/// Opens a table with the row class that `class_of` returns for its schema. The definition is
/// looked up only once, so a concurrent ALTER cannot make the class and the handle disagree.
#[pyfunction]
#[pyo3(signature = (scope, name, class_of, declared))]
pub fn open_table(
    scope: Scope,
    name: &str,
    class_of: &Bound<'_, PyAny>,
    declared: Option<&Bound<'_, PyType>>,
) -> PyResult<PyTable> {
    let py = class_of.py();
    let branch = scope.db.cluster(py)?.engine().branch();
    let table = find(py, &scope, name)?;
    let schema = PySchema::shown(&table);
    let class = class_of.call1((schema,))?.cast_into::<PyType>()?;
    let handle = PyTable::new(scope.db, table, &class, declared.unwrap_or(&class), branch)?;
    Ok(handle.opened_in(scope.txn.as_ref().map(|core| &core.txn)))
}

/// Takes no lock.
fn find(py: Python<'_>, scope: &Scope, name: &str) -> PyResult<Arc<Table>> {
    match &scope.txn {
        Some(core) => Ok(core.table(&PyString::new(py, name))?.get().table.clone()),
        None => scope.definition(py, name),
    }
}

/// The names of the tables.
#[pyfunction]
pub fn table_names(py: Python<'_>, scope: Scope) -> PyResult<Vec<String>> {
    match scope.editor(py) {
        Some(editor) => Ok(permanent_names(&editor.tables().or_raise(py)?)),
        None => scope.db.table_names(py),
    }
}

/// Drops a table and frees its space.
#[pyfunction]
pub fn drop_table(py: Python<'_>, scope: Scope, table: &str) -> PyResult<()> {
    check_reachable(py, table)?;
    match scope.editor(py) {
        Some(editor) => editor.change(table, &SchemaChange::Drop),
        None => scope.db.drop_table(Gil(py), table),
    }
    .or_raise(py)
}

/// Removes all rows of tables, and restarts their auto-increment columns.
#[pyfunction]
pub fn truncate(py: Python<'_>, scope: Scope, mut tables: Vec<String>) -> PyResult<()> {
    tables
        .iter()
        .try_for_each(|table| check_reachable(py, table))?;
    tables.sort();
    tables.dedup();
    let definitions = tables
        .iter()
        .map(|name| scope.definition(py, name))
        .collect::<PyResult<Vec<_>>>()?;
    if definitions
        .iter()
        .any(|table| table.has_triggers || table.is_partitioned)
    {
        let truncate = |core: &Core| core.truncate_triggered(py, &tables);
        return scope
            .txn
            .as_deref()
            .map_or_else(|| Core::alone(py, &scope.db, truncate), truncate);
    }
    match scope.editor(py) {
        Some(editor) => editor.truncate(
            &tables
                .iter()
                .map(|name| (name.as_str(), Some(1)))
                .collect::<Vec<_>>(),
        ),
        None => scope.db.truncate_tables(Gil(py), &tables),
    }
    .or_raise(py)
}

/// Renames a table.
#[pyfunction]
pub fn rename_table(py: Python<'_>, scope: Scope, table: &str, to: &str) -> PyResult<()> {
    check_reachable(py, table)?;
    check_free(py, &scope, to)?;
    if scope.txn.is_none() {
        scope.check_row_type_unused(py, table)?;
        return scope.db.rename_table(Gil(py), table, to).or_raise(py);
    }
    check_new_name(to).map_err(Error::from).or_raise(py)?;
    scope.alter(py, table, Alter::Rename { to: to.to_owned() })
}
