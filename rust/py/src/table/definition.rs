//! Replaces a stale table handle, and chooses the row class for the new definition.
//!
//! The class stays if it can hold every row of the new definition, apart from added nullable columns.
//! A generated class is generated again. A program's own class that no longer fits is an error.

use std::sync::Arc;

use aurora_engine::Table;
use aurora_page::Lsn;
use aurora_session::TableHandle;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyTuple, PyType};

use crate::convert::schema::PySchema;
use crate::db::{Db, Engine};
use crate::exceptions::Raise;
use crate::interpreter::hooks::hooks;
use crate::session::{Gil, OrRaise};
use crate::table::handle::PyTable;
use crate::table::named::table_named;

/// Rejects the handle of another cluster's table.
pub fn check_owner(db: &Db, table: &Bound<'_, PyTable>) -> PyResult<()> {
    table.get().check_owner(db).or_raise(table.py())
}

/// The given handle, or the table that has the given name at a read point; `None` is the newest durable state.
#[inline]
pub fn handle_or_named<'py>(
    db: &Arc<Db>,
    table: &Bound<'py, PyAny>,
    read_point: impl FnOnce() -> Option<Lsn>,
) -> PyResult<Bound<'py, PyTable>> {
    match table.cast::<PyTable>() {
        Ok(handle) => Ok(handle.clone()),
        Err(_) => table_named(db, table, read_point(), false),
    }
}

/// The handle for what is durable now. Here and below, `table` is a handle or a name.
pub fn readable<'py>(db: &Arc<Db>, table: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyTable>> {
    let engine = db.current(table.py())?.engine();
    let table = handle_or_named(db, table, || None)?;
    at(db, &engine, table, Engine::readable)
}

/// The handle for what an instance shows now.
pub fn readable_on<'py>(
    db: &Arc<Db>,
    engine: &Engine,
    table: &Bound<'py, PyAny>,
) -> PyResult<Bound<'py, PyTable>> {
    let table = handle_or_named(db, table, || Some(engine.readable()))?;
    at(db, engine, table, Engine::readable)
}

/// The handle for the newest state that has an LSN, which writes use.
pub fn newest<'py>(db: &Arc<Db>, table: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyTable>> {
    let engine = db.current(table.py())?.engine();
    let table = handle_or_named(db, table, || None)?;
    at(db, &engine, table, Engine::published)
}

#[inline]
fn at<'py>(
    db: &Db,
    engine: &Engine,
    table: Bound<'py, PyTable>,
    read_point: impl FnOnce(&Engine) -> Lsn,
) -> PyResult<Bound<'py, PyTable>> {
    check_owner(db, &table)?;
    if !table.get().may_be_stale(engine) {
        return Ok(table);
    }
    let waiter = Gil(table.py());
    replace(
        &table,
        table.get().replacement_at(waiter, read_point(engine)),
    )
}

/// The Python handle for the session's replacement of `table`, or `table` if it needs none.
#[inline]
pub fn replace<'py>(
    table: &Bound<'py, PyTable>,
    replacement: aurora_session::Result<Option<TableHandle>>,
) -> PyResult<Bound<'py, PyTable>> {
    match replacement.or_raise(table.py())? {
        Some(handle) => successor(table, handle),
        None => Ok(table.clone()),
    }
}

/// A handle like this one for another definition of its table. It is cached.
fn successor<'py>(
    table: &Bound<'py, PyTable>,
    handle: TableHandle,
) -> PyResult<Bound<'py, PyTable>> {
    let (py, this, definition) = (table.py(), table.get(), &handle.table);
    let made = this.successors.lock();
    let found = made.iter().find(|later| {
        let later = &later.get().table;
        (later.id, later.since) == (definition.id, definition.since)
    });
    if let Some(found) = found {
        return Ok(found.bind(py).clone());
    }
    // Making a class runs Python code, under which no lock may be held.
    drop(made);
    let class = class_for(py, this, definition)?;
    let is_kept = class.is(this.shape.class(py));
    let declared = if is_kept {
        this.declared.bind(py)
    } else {
        &class
    };
    let mut handle = PyTable::of(this.db.clone(), handle, &class, declared)?;
    if is_kept {
        handle.described = this.described.clone();
    }
    let handle = Bound::new(py, handle.opened_in(this.opener().as_ref()))?;
    this.successors.lock().push(handle.clone().unbind());
    Ok(handle)
}

/// The row class for another definition.
fn class_for<'py>(
    py: Python<'py>,
    table: &PyTable,
    definition: &Table,
) -> PyResult<Bound<'py, PyType>> {
    let schema = table.schema_of(definition);
    let described = &*table.described;
    let class = table.shape.class(py);
    if schema == *described || table.shape.is_dict() {
        return Ok(class.clone());
    }
    if class.hasattr(intern!(py, "__generated__"))? {
        return row_class(py, &definition.name, schema);
    }
    // A tuple has no class that would say which columns it has.
    let (known, is_tuple) = (
        table.shape.columns().len(),
        class.is(py.get_type::<PyTuple>()),
    );
    let is_longer = schema.stored.columns().len() > known;
    if described.has_room_for(known, &schema) && !(is_tuple && is_longer) {
        return Ok(class.clone());
    }
    let name = class.name()?;
    let message = format!(
        "row class {name} no longer matches table {:?}, which was altered at LSN {}: open it with db.table({:?}, row class)",
        definition.name, definition.since, definition.name
    );
    Err(Raise::new(py, "SchemaMismatch", message)
        .with("table", &definition.name)
        .with("expected", schema.describe())
        .with("got", name.to_string())
        .err())
}

/// The row class that is made from a schema.
pub fn row_class<'py>(
    py: Python<'py>,
    name: &str,
    schema: PySchema,
) -> PyResult<Bound<'py, PyType>> {
    let make = hooks(py)?.row_class.bind(py);
    Ok(make.call1((name, schema))?.cast_into()?)
}
