//! Lookups of one row by primary key or by a unique index.

use aurora_engine::{LockWaiting, Txn};
use aurora_session::{Engine, IndexLookup, LongValues};
use pyo3::prelude::*;

use crate::session::Tried;
use crate::statement::ops::{Get, GetForUpdate, Operation, found};
use crate::statement::txn::Core;
use crate::table::handle::{Part, PyTable};
use crate::table::index::{PyIndex, table_of};

/// The row with these values in a unique index, or `None`.
pub struct IndexGet {
    table: Py<PyTable>,
    lookup: IndexLookup,
    part: Part,
    long: LongValues,
}

impl IndexGet {
    /// `table` is the handle at the read point.
    pub fn new(
        table: &Bound<'_, PyTable>,
        index: &PyIndex,
        key: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<IndexGet> {
        Ok(IndexGet {
            part: table.get().part(columns)?,
            table: table.clone().unbind(),
            lookup: index.lookup(key)?,
            long: LongValues::default(),
        })
    }
}

impl Operation for IndexGet {
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        let (table, part) = (self.table.get(), self.part.as_deref());
        let row = self.lookup.get(engine, txn, &table.table)?;
        found(py, engine, txn, table, part, row, &mut self.long)
    }
}

/// A lookup of one row, by its key or by a unique index.
pub enum GetBy {
    Key(Get),
    Index(IndexGet),
}

impl GetBy {
    /// `of` is a table or an index.
    pub fn new(
        core: &Core,
        of: &Bound<'_, PyAny>,
        key: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<GetBy> {
        if let Ok(index) = of.cast::<PyIndex>() {
            let table = core.table(&index.get().handle(of.py()))?;
            let get = IndexGet::new(&table, index.get(), key, columns)?;
            return Ok(GetBy::Index(get));
        }
        let table = core.table(table_of(of)?)?;
        Ok(GetBy::Key(Get::new(&table, key, columns)?))
    }
}

impl Operation for GetBy {
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        match self {
            GetBy::Key(get) => get.attempt(py, engine, txn),
            GetBy::Index(get) => get.attempt(py, engine, txn),
        }
    }
}

/// A lookup that locks the row, by its key or by a unique index.
pub enum LockBy {
    Key(GetForUpdate),
    Index(IndexGet, LockWaiting),
}

impl LockBy {
    /// `of` is a table or an index.
    pub fn new(
        core: &Core,
        of: &Bound<'_, PyAny>,
        key: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
        waiting: LockWaiting,
    ) -> PyResult<LockBy> {
        Ok(match GetBy::new(core, of, key, columns)? {
            GetBy::Key(get) => LockBy::Key(GetForUpdate { get, waiting }),
            GetBy::Index(get) => LockBy::Index(get, waiting),
        })
    }
}

impl Operation for LockBy {
    const WRITES: bool = true;

    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        match self {
            LockBy::Key(get) => get.attempt(py, engine, txn),
            LockBy::Index(get, waiting) => {
                let (table, part) = (get.table.get(), get.part.as_deref());
                let row = get.lookup.lock(engine, txn, &table.table, *waiting)?;
                found(py, engine, txn, table, part, row, &mut get.long)
            }
        }
    }
}
