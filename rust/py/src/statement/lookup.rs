//! Lookups of one row by primary key or by a unique index.

use aurora_engine::{LockMode, LockWaitPolicy, Txn};
use aurora_page::KeyBuf;
use aurora_session::{Backend, Engine, IndexLookup, LongValues};
use pyo3::prelude::*;

use crate::session::{Halt, Tried};
use crate::statement::ops::{Operation, found, key_of, start_row};
use crate::table::handle::{Part, PyTable};
use crate::table::index::PyIndex;

/// The row with a primary key or with the values of a unique index, or `None`.
pub struct Get {
    table: Py<PyTable>,
    by: By,
    part: Part,
    long: LongValues,
}

enum By {
    Key(KeyBuf),
    Index(IndexLookup),
}

impl Get {
    /// `of` is a table, its name or an index. `at_read_point` returns the table's handle at the read point.
    #[inline]
    pub fn new<'py>(
        of: &Bound<'py, PyAny>,
        key: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
        at_read_point: impl FnOnce(&Bound<'py, PyAny>) -> PyResult<Bound<'py, PyTable>>,
    ) -> PyResult<Get> {
        let (by, part, table) = if let Ok(index) = of.cast::<PyIndex>() {
            let table = at_read_point(&index.get().handle(of.py()))?;
            let part = table.get().part(columns)?;
            (By::Index(index.get().lookup(key)?), part, table)
        } else {
            let table = at_read_point(of)?;
            let by = match PyIndex::primary(&table)? {
                Some(index) => By::Index(index.lookup(key)?),
                None => By::Key(key_of(&table, key)?),
            };
            (by, table.get().part(columns)?, table)
        };
        Ok(Get {
            table: table.unbind(),
            by,
            part,
            long: LongValues::default(),
        })
    }

    /// The row as it is durable now, without a transaction; `None` if that takes an index, or more than what is in
    /// memory.
    #[inline]
    pub fn quick<'py>(
        &self,
        py: Python<'py>,
        cluster: &Backend,
        engine: &Engine,
    ) -> PyResult<Option<Bound<'py, PyAny>>> {
        let By::Key(key) = &self.by else {
            return Ok(None);
        };
        let table = self.table.get();
        let found = engine.get_readable(&table.table, key);
        cluster.publish_read(engine);
        let row = match found {
            Ok(Some(row)) => row,
            Ok(None) => return Ok(Some(py.None().into_bound(py))),
            Err(_) => return Ok(None),
        };
        let shape = self.part.as_deref().unwrap_or(&table.shape);
        match start_row(py, table, shape, &row) {
            Ok((made, outside)) if outside.is_empty() => shape.finish(made).map(Some),
            Ok(_) | Err(Halt::Stop(_)) => Ok(None),
            Err(Halt::Python(error)) => Err(error),
        }
    }
}

impl Operation for Get {
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        let (table, part) = (self.table.get(), self.part.as_deref());
        let row = match &self.by {
            By::Key(key) => engine.get(txn, &table.table, key)?,
            By::Index(lookup) => lookup.get(engine, txn, &table.table)?,
        };
        found(py, engine, txn, table, part, row, &mut self.long)
    }
}

/// A lookup that also locks the row.
pub struct GetForUpdate(pub Get, pub (LockMode, LockWaitPolicy));

impl Operation for GetForUpdate {
    fn writes(&self) -> bool {
        true
    }

    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        let GetForUpdate(get, how) = self;
        let (table, part) = (get.table.get(), get.part.as_deref());
        let row = match &mut get.by {
            By::Key(key) => engine.get_locked(txn, &table.table, key, *how)?,
            By::Index(lookup) => lookup.lock(engine, txn, &table.table, *how)?,
        };
        found(py, engine, txn, table, part, row, &mut get.long)
    }
}
