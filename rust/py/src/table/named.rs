//! Finds the handle that a table's name stands for. Its rows have a generated class, as with `db.table(name)`.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_session::{TableHandle, Transaction};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

use crate::db::Db;
use crate::session::{Gil, OrRaise, unknown_table};
use crate::table::arguments::{check_reachable, not_a_table, text};
use crate::table::handle::PyTable;

/// The cache is emptied at this size.
const CACHED_NAMES_MAX: usize = 4096;
/// Whenever it has grown by so many, it loses the handles of dropped tables, each of which keeps a row class alive.
const PRUNED_EVERY: usize = 16;

/// The handle for an argument that is not a handle: the table that has this name at `at`, or now.
///
/// With `or_newer`, a table that got the name after `at` is found too.
pub fn table_named<'py>(
    db: &Arc<Db>,
    name: &Bound<'py, PyAny>,
    at: Option<Lsn>,
    or_newer: bool,
) -> PyResult<Bound<'py, PyTable>> {
    if !name.is_instance_of::<PyString>() {
        return Err(not_a_table(name));
    }
    let newest = newest_named(db, name)?;
    let is_valid_at = |at| newest.as_ref().is_some_and(|it| it.get().table.since <= at);
    let found = match at {
        Some(at) if !is_valid_at(at) => open(db, name, Some(at))?.or(newest.filter(|_| or_newer)),
        _ => newest,
    };
    found.ok_or_else(|| unknown_table(name.py(), &name.to_string()))
}

/// The handle for a name that a transaction's own schema changes have touched.
pub fn drafted_table<'py>(
    db: &Arc<Db>,
    txn: &Arc<Transaction>,
    name: &Bound<'py, PyAny>,
) -> PyResult<Option<Bound<'py, PyTable>>> {
    let py = name.py();
    let Some(name) = name
        .cast::<PyString>()
        .ok()
        .and_then(|name| name.to_str().ok())
    else {
        return Ok(None);
    };
    check_reachable(py, name)?;
    match txn.drafted(Gil(py), name).or_raise(py)? {
        None => Ok(None),
        Some(None) => Err(unknown_table(py, name)),
        Some(Some(handle)) => Bound::new(
            py,
            PyTable::generated(py, db.clone(), handle)?.opened_in(Some(txn)),
        )
        .map(Some),
    }
}

fn newest_named<'py>(
    db: &Arc<Db>,
    name: &Bound<'py, PyAny>,
) -> PyResult<Option<Bound<'py, PyTable>>> {
    let py = name.py();
    let Some(cache) = db.named_tables.upgrade() else {
        return open(db, name, None);
    };
    let cache = cache.bind(py);
    if let Some(cached) = cache.get_item(name)? {
        let cached = cached.cast_into::<PyTable>()?;
        if cached.get().is_newest(&db.cluster(py)?.engine()) {
            return Ok(Some(cached));
        }
    }
    let found = open(db, name, None)?;
    if let Some(found) = &found {
        if cache.len() >= CACHED_NAMES_MAX {
            cache.clear();
        }
        if cache.len() % PRUNED_EVERY == PRUNED_EVERY - 1 {
            forget_outdated(db, cache)?;
        }
        cache.set_item(name, found)?;
    }
    Ok(found)
}

fn forget_outdated(db: &Db, cache: &Bound<'_, PyDict>) -> PyResult<()> {
    let engine = db.cluster(cache.py())?.engine();
    for (name, table) in cache.copy()? {
        if !table.cast::<PyTable>()?.get().is_newest(&engine) {
            // Another thread may have been quicker.
            cache.call_method1("pop", (name, cache.py().None()))?;
        }
    }
    Ok(())
}

fn open<'py>(
    db: &Arc<Db>,
    name: &Bound<'py, PyAny>,
    at: Option<Lsn>,
) -> PyResult<Option<Bound<'py, PyTable>>> {
    let (py, name) = (name.py(), text("table", name)?);
    check_reachable(py, &name)?;
    let handle = TableHandle::named(db, Gil(py), &name, at).or_raise(py)?;
    let wrap = |handle| Bound::new(py, PyTable::generated(py, db.clone(), handle)?);
    handle.map(wrap).transpose()
}
