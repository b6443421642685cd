//! Which definition of a table an operation uses: that of what it reads, not that of when the handle was made.
//!
//! A handle stays usable when its table changes. If its row class still has room for every row of the table, or its rows
//! were made from the table's schema in the first place, as dicts are, the handle goes on with the new
//! definition; a class of the program's that does not describe the table any more is refused, because nobody but the
//! program knows what to do about it.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_engine::Table;
use aurora_page::Lsn;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyType;

use crate::cluster::handle::Cluster;
use crate::db::{Db, Engine};
use crate::exceptions::{Raise, invalid_option};
use crate::interpreter::hooks::hooks;
use crate::table::arguments;

use crate::convert::schema::PySchema;
use crate::table::handle::PyTable;

/// Refuses the handle of another cluster's table: its number is that of some table here too.
#[inline]
pub fn check_owner(db: &Db, table: &Bound<'_, PyTable>) -> PyResult<()> {
    match std::ptr::eq(db, Arc::as_ptr(&table.get().db)) {
        true => Ok(()),
        false => Err(of_another(table)),
    }
}

/// The same for what is asked for by the name that the handle has.
#[pyfunction(name = "check_owner")]
pub fn check_owner_of(
    cluster: &Cluster,
    #[pyo3(from_py_with = arguments::table)] table: &Bound<'_, PyTable>,
) -> PyResult<()> {
    check_owner(&cluster.db, table)
}

#[cold]
fn of_another(table: &Bound<'_, PyTable>) -> PyErr {
    let name = &table.get().table.name;
    let got = format!("table {name:?} of another one");
    let expected = "a table of this cluster, as its create_table or table gives";
    invalid_option(table.py(), "table", expected, &got)
}

/// Whether the handle's definition may not be the one that counts.
#[inline]
pub fn may_differ(engine: &Engine, table: &PyTable) -> bool {
    engine.newer_definition(&table.table).is_some()
        || engine.branch() != table.branch.load(Ordering::Acquire)
}

/// The handle for what is durable now.
pub fn readable<'py>(db: &Db, table: &Bound<'py, PyTable>) -> PyResult<Bound<'py, PyTable>> {
    let engine = db.cluster(table.py())?.engine();
    readable_on(db, &engine, table)
}

/// The handle for what an instance shows now.
pub fn readable_on<'py>(
    db: &Db,
    engine: &Engine,
    table: &Bound<'py, PyTable>,
) -> PyResult<Bound<'py, PyTable>> {
    check_owner(db, table)?;
    if may_differ(engine, table.get()) {
        seen_at(db, table, engine.readable())
    } else {
        Ok(table.clone())
    }
}

/// The handle for the newest state that is numbered: what changes are made by.
pub fn newest<'py>(db: &Db, table: &Bound<'py, PyTable>) -> PyResult<Bound<'py, PyTable>> {
    check_owner(db, table)?;
    let engine = db.cluster(table.py())?.engine();
    if may_differ(&engine, table.get()) {
        seen_at(db, table, engine.published())
    } else {
        Ok(table.clone())
    }
}

/// What a handle's table is at a read point.
pub fn definition(db: &Db, table: &Bound<'_, PyTable>, at: Lsn) -> PyResult<Arc<Table>> {
    let (py, this) = (table.py(), table.get());
    let (engine, mine) = (db.cluster(py)?.engine(), &this.table);
    let found_on = this.branch.load(Ordering::Acquire);
    if let Some(seen) = engine.definition_at(mine, found_on, at) {
        return Ok(seen);
    }
    // The volume has gone over to another branch since the handle was made: the table may have another name there. Where it is not, or was
    // emptied, the one of its name is meant.
    let found = db.call(py, |engine| {
        match engine.same_table(mine, found_on, at)? {
            Some(same) => Ok(Some(same)),
            None => engine.table(&mine.name, at),
        }
    })?;
    found.ok_or_else(|| crate::cluster::handle::unknown_table(py, &mine.name))
}

/// The handle for a read point.
pub fn seen_at<'py>(
    db: &Db,
    table: &Bound<'py, PyTable>,
    at: Lsn,
) -> PyResult<Bound<'py, PyTable>> {
    let (py, this) = (table.py(), table.get());
    let branch = db.cluster(py)?.engine().branch();
    let (mine, seen) = (&this.table, definition(db, table, at)?);
    if seen.since == mine.since && seen.id == mine.id {
        if seen.since <= at {
            this.branch.store(branch, Ordering::Release);
        }
        return Ok(table.clone());
    }
    successor(table, seen, branch)
}

/// A handle like this one for another definition of its table. Made once.
fn successor<'py>(
    table: &Bound<'py, PyTable>,
    definition: Arc<Table>,
    branch: u64,
) -> PyResult<Bound<'py, PyTable>> {
    let (py, this) = (table.py(), table.get());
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
    let class = class_for(py, this, &definition)?;
    let is_kept = class.is(this.shape.class(py));
    let declared = if is_kept {
        this.declared.bind(py)
    } else {
        &class
    };
    let mut handle = PyTable::new(this.db.clone(), definition, &class, declared, branch)?;
    if is_kept {
        handle.described = this.described.clone();
    }
    let handle = Bound::new(py, handle)?;
    this.successors.lock().push(handle.clone().unbind());
    Ok(handle)
}

/// The row class for another definition.
fn class_for<'py>(
    py: Python<'py>,
    table: &PyTable,
    definition: &Table,
) -> PyResult<Bound<'py, PyType>> {
    let schema = PySchema(Arc::new(definition.schema.clone()));
    let described = PySchema(table.described.clone());
    let class = table.shape.class(py);
    if schema == described || table.shape.is_dict() {
        return Ok(class.clone());
    }
    if class.hasattr(intern!(py, "__generated__"))? {
        return row_class(py, &definition.name, schema);
    }
    if described.has_room_for(&schema) {
        return Ok(class.clone());
    }
    let name = class.name()?;
    let message = format!(
        "table {:?}: expected a row class that describes its present columns, got {name}: the table was altered at LSN {}; open \
         it with db.table({:?}, row class)",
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
