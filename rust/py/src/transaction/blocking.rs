//! A transaction in a thread: `with db.transaction() as tx`.

use aurora_session::{KeyBound, KeyRange};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use pyo3::IntoPyObjectExt;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyTuple};

use crate::event_loop::running_loop;
use crate::exceptions::Raise;
use crate::expr::expression::Expr;
use crate::interpreter::hooks::hooks;
use crate::query::options::parse_mode;
use crate::query::scan::Scan;
use crate::session::{Gil, OrRaise};
use crate::sql::result::SqlResult;
use crate::sql::session::SqlArgs;
use crate::statement::commit::PyCommit;
use crate::statement::control::{LockTable, SetDeferred};
use crate::statement::lookup::{Get, GetForUpdate};
use crate::statement::many::WriteMany;
use crate::statement::ops::{Delete, GetMany, Insert, Operation, Update, UpdateKey, Upsert};
use crate::statement::range::{RangeArgs, RowIterator};
use crate::statement::txn::Core;
use crate::statement::waiting::{isolation_name, locking};
use crate::table::arguments;
use crate::table::handle::PyTable;
use crate::transaction::savepoint::Savepoint;

/// A transaction. Leaving its `with` statement commits it, or rolls it back on an error.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Transaction {
    core: Arc<Core>,
    /// Set when an event loop ran something else while the transaction was open on its thread.
    awaited: AtomicBool,
}

impl Transaction {
    pub fn new(core: impl Into<Arc<Core>>) -> Transaction {
        Transaction {
            core: core.into(),
            awaited: AtomicBool::new(false),
        }
    }

    /// The transaction, for one more call.
    pub fn core(&self, py: Python<'_>) -> PyResult<&Arc<Core>> {
        self.check_loop(py).map(|()| &self.core)
    }

    fn run<'py>(&self, py: Python<'py>, op: impl Operation) -> PyResult<Bound<'py, PyAny>> {
        self.check_loop(py)?;
        self.core.run(py, op)
    }

    fn check_loop(&self, py: Python<'_>) -> PyResult<()> {
        if !self.awaited.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.core.roll_back(py);
        let message = "the coroutine awaited something inside a blocking transaction, which was rolled back: \
                       use `async with db.aio.transaction()` on an event loop";
        Err(Raise::new(py, "AsyncMisuse", message).err())
    }
}

#[pymethods]
impl Transaction {
    fn __enter__<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, Self>> {
        let this = slf.get();
        let py = slf.py();
        this.core.begin(Gil(py)).or_raise(py)?;
        if let Some(event_loop) = running_loop(py)? {
            // Runs only if the coroutine gives the loop a turn before the transaction has ended.
            event_loop.call_method1(
                intern!(py, "call_soon"),
                (slf.getattr(intern!(py, "_on_loop_turn"))?,),
            )?;
        }
        Ok(slf)
    }

    #[pyo3(signature = (kind, error, traceback, /))]
    fn __exit__(
        &self,
        py: Python<'_>,
        kind: &Bound<'_, PyAny>,
        error: &Bound<'_, PyAny>,
        traceback: &Bound<'_, PyAny>,
    ) -> PyResult<bool> {
        let _ = (error, traceback);
        if !kind.is_none() {
            self.core.roll_back(py);
            return Ok(false);
        }
        if self.core.is_open() {
            self.check_loop(py)?;
            self.core.commit(py)?;
        }
        Ok(false)
    }

    fn __repr__(&self) -> String {
        self.core.describe("Transaction")
    }

    fn _on_loop_turn(&self) {
        if self.core.is_open() {
            self.awaited.store(true, Ordering::Relaxed);
        }
    }

    /// Returns the row of a key, or None. `for_update=True` also locks the row.
    #[expect(clippy::too_many_arguments, reason = "each is an argument of Python's")]
    #[pyo3(signature = (table, key, *, columns=None, for_update=false, for_share=false, nowait=false, skip_locked=false))]
    fn get<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        key: &Bound<'py, PyAny>,
        columns: Option<&Bound<'py, PyAny>>,
        for_update: bool,
        for_share: bool,
        nowait: bool,
        skip_locked: bool,
    ) -> PyResult<Bound<'py, PyAny>> {
        let locking = locking(py, (for_update, for_share), nowait, skip_locked)?;
        let get = Get::new(table, key, columns, |table| self.core.table(table))?;
        match locking {
            None => self.run(py, get),
            Some(how) => self.run(py, GetForUpdate(get, how)),
        }
    }

    /// Returns the rows of many keys, with None for each missing key.
    #[pyo3(signature = (table, keys, *, columns=None))]
    fn get_many<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        keys: &Bound<'py, PyAny>,
        columns: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyList>> {
        let get = GetMany::new(&self.core.table(table)?, keys, columns)?;
        Ok(self.run(py, get)?.cast_into()?)
    }

    /// Inserts a row and returns it with its defaults and auto-increment value.
    fn insert<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        row: &Bound<'py, PyAny>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.run(py, Insert::new(&self.core.table(table)?, row)?)
    }

    /// Inserts a row, or replaces the row with the same key.
    fn upsert(
        &self,
        py: Python<'_>,
        table: &Bound<'_, PyAny>,
        row: &Bound<'_, PyAny>,
    ) -> PyResult<()> {
        self.run(py, Upsert::new(&self.core.table(table)?, row)?)
            .map(drop)
    }

    /// Inserts rows atomically and returns their count.
    fn insert_many<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        rows: &Bound<'py, PyAny>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.run(py, WriteMany::insert(&self.core.table(table)?, rows)?)
    }

    /// Inserts or replaces rows atomically and returns their count.
    fn upsert_many<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        rows: &Bound<'py, PyAny>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.run(py, WriteMany::upsert(&self.core.table(table)?, rows)?)
    }

    /// Updates columns of a row.
    #[pyo3(signature = (table, key, /, **changes))]
    fn update(
        &self,
        py: Python<'_>,
        table: &Bound<'_, PyAny>,
        key: &Bound<'_, PyAny>,
        changes: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<()> {
        self.run(py, Update::new(&self.core.table(table)?, key, changes)?)
            .map(drop)
    }

    /// Gives a row another primary key.
    fn update_key<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        key: &Bound<'py, PyAny>,
        new_key: &Bound<'py, PyAny>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.run(py, UpdateKey::new(&self.core.table(table)?, key, new_key)?)
    }

    /// Locks a table against writers until the transaction ends.
    #[pyo3(signature = (table, mode="exclusive", *, nowait=false))]
    fn lock_table<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        mode: &str,
        nowait: bool,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.run(py, LockTable::new(&self.core.table(table)?, mode, nowait)?)
    }

    /// Chooses whether deferrable constraints are checked at the commit, or now and with each write.
    #[pyo3(signature = (*, deferred))]
    fn set_constraints<'py>(&self, py: Python<'py>, deferred: bool) -> PyResult<Bound<'py, PyAny>> {
        self.run(py, SetDeferred(deferred))
    }

    /// The schema changes of this transaction.
    #[getter]
    fn schema<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        hooks(slf.py())?.schema_editor.bind(slf.py()).call1((slf,))
    }

    /// Deletes the row of a key and returns whether it existed.
    fn delete<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        key: &Bound<'py, PyAny>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.run(py, Delete::new(&self.core.table(table)?, key)?)
    }

    /// Iterates over the rows of a key range in key order.
    #[expect(clippy::too_many_arguments, reason = "each is an argument of Python's")]
    #[pyo3(signature = (
        table, lo=None, hi=None, *, prefix=None, limit=None, reverse=false, columns=None, r#where=None,
        for_update=false, for_share=false, nowait=false, skip_locked=false
    ))]
    fn range<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        lo: Option<&Bound<'py, PyAny>>,
        hi: Option<&Bound<'py, PyAny>>,
        prefix: Option<&Bound<'py, PyAny>>,
        limit: Option<&Bound<'py, PyAny>>,
        reverse: bool,
        columns: Option<&Bound<'py, PyAny>>,
        r#where: Option<&Bound<'py, PyAny>>,
        for_update: bool,
        for_share: bool,
        nowait: bool,
        skip_locked: bool,
    ) -> PyResult<RowIterator> {
        self.check_loop(py)?;
        let locking = locking(py, (for_update, for_share), nowait, skip_locked)?;
        let args = RangeArgs::new(lo, hi, prefix, reverse);
        let rows = RowIterator::new(&self.core, table, args, limit, columns, r#where)?;
        Ok(rows.locking(locking))
    }

    /// Runs one SQL statement in the transaction.
    #[pyo3(signature = (text, params=None, *, dialect=None))]
    fn sql(
        &self,
        text: &Bound<'_, PyAny>,
        params: Option<&Bound<'_, PyAny>>,
        dialect: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<SqlResult> {
        self.check_loop(text.py())?;
        SqlArgs(text, params).run_in(&self.core, dialect)
    }

    /// Sets a savepoint: `with tx.savepoint()`.
    #[pyo3(signature = (name=None))]
    fn savepoint(
        &self,
        py: Python<'_>,
        #[pyo3(from_py_with = arguments::savepoint_if_any)] name: Option<String>,
    ) -> PyResult<Savepoint> {
        self.check_loop(py)?;
        Savepoint::new(py, &self.core, name)
    }

    /// Undoes the changes since the newest savepoint of this name. The savepoint stays.
    fn rollback_to(
        &self,
        py: Python<'_>,
        #[pyo3(from_py_with = arguments::savepoint)] name: String,
    ) -> PyResult<()> {
        self.check_loop(py)?;
        self.core.rollback_to_named(Gil(py), &name).or_raise(py)
    }

    /// Removes the newest savepoint of this name and all later ones. The changes stay.
    fn release(
        &self,
        py: Python<'_>,
        #[pyo3(from_py_with = arguments::savepoint)] name: String,
    ) -> PyResult<()> {
        self.check_loop(py)?;
        self.core.release_named(Gil(py), &name).or_raise(py)
    }

    /// The transaction's id in lock errors, or None before it is entered.
    #[getter]
    fn id(&self) -> Option<u64> {
        self.core.id()
    }

    /// The isolation level.
    #[getter]
    fn isolation(&self) -> &'static str {
        isolation_name(self.core.options.isolation)
    }

    /// Sets the default parallel query mode of the transaction's queries.
    pub fn set_parallel_query(&self, py: Python<'_>, mode: Option<&str>) -> PyResult<()> {
        self.core.set_parallel_query(parse_mode(py, mode)?);
        Ok(())
    }

    /// Starts a query over a table or key range. It sees the transaction's own changes.
    #[expect(
        clippy::too_many_arguments,
        reason = "they are the keywords that Python sees"
    )]
    #[pyo3(signature = (table, lo=None, hi=None, *, prefix=None, reverse=false, parallel_query=None, memory_bytes=None, show_progress=None))]
    fn scan<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        lo: Option<&Bound<'py, PyAny>>,
        hi: Option<&Bound<'py, PyAny>>,
        prefix: Option<&Bound<'py, PyAny>>,
        reverse: bool,
        parallel_query: Option<&str>,
        memory_bytes: Option<usize>,
        show_progress: Option<bool>,
    ) -> PyResult<Scan> {
        let mode = parse_mode(py, parallel_query)?;
        let args = RangeArgs::new(lo, hi, prefix, reverse);
        Scan::new(&self.core, table, args, (mode, memory_bytes, show_progress))
    }

    /// Restores rows of a table to their state at a point in time.
    #[pyo3(signature = (table, from_, r#where=None))]
    fn restore_rows<'py>(
        slf: &Bound<'py, Self>,
        table: &Bound<'py, PyAny>,
        from_: &Bound<'py, PyAny>,
        r#where: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let restoration = Transaction::_restoration(slf, table, from_, r#where)?;
        restoration.call_method1(intern!(slf.py(), "apply"), (slf,))
    }

    /// What `restore_rows` has to change.
    fn _restoration<'py>(
        slf: &Bound<'py, Self>,
        table: &Bound<'py, PyAny>,
        from_: &Bound<'py, PyAny>,
        r#where: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let (py, core) = (slf.py(), &slf.get().core);
        // By the definition that the transaction sees: rows of any moment are read with its columns.
        let table = PyTable::with_all_columns(core.table(table)?)?;
        let (view, there) = crate::transaction::time_travel::view_of(&core.db, table.get(), from_)?;
        let bounds = bounds_of(&table, r#where)?;

        let args = (slf, &table, Bound::new(py, view)?, r#where, bounds);
        let named = PyDict::new(py);
        named.set_item(intern!(py, "there"), there)?;
        hooks(py)?.restoration.bind(py).call(args, Some(&named))
    }

    /// Discards all changes and ends the transaction.
    fn rollback(&self, py: Python<'_>) {
        self.core.roll_back(py);
    }

    /// Commits now, instead of at the end of the with statement.
    fn commit(&self, py: Python<'_>) -> PyResult<Option<PyCommit>> {
        self.check_loop(py)?;
        self.core.commit(py)?;
        Ok(self.core.committed())
    }

    /// The commit, once it is durable.
    #[getter]
    fn committed(&self) -> Option<PyCommit> {
        self.core.committed()
    }
}

/// From a key up to, and without, another one, as `range` takes them.
type Keys<'py> = (Option<Bound<'py, PyAny>>, Option<Bound<'py, PyAny>>);

/// The keys between which the rows lie that meet a condition.
fn bounds_of<'py>(
    table: &Bound<'py, PyTable>,
    condition: Option<&Bound<'py, PyAny>>,
) -> PyResult<Keys<'py>> {
    let (py, schema) = (table.py(), &table.get().table.schema);
    let given = condition.and_then(|given| given.cast::<Expr>().ok());
    let range = given.map_or_else(KeyRange::default, |given| {
        KeyRange::of(&given.get().tree, schema)
    });
    let as_key = |bound: KeyBound| -> PyResult<Bound<'py, PyAny>> {
        let value = match bound {
            KeyBound::Int(value) => value.into_bound_py_any(py)?,
            KeyBound::Text(text) => text.into_bound_py_any(py)?,
        };
        match schema.key().len() {
            1 => Ok(value),
            _ => Ok(PyTuple::new(py, [value])?.into_any()),
        }
    };
    Ok((
        range.lo.map(as_key).transpose()?,
        range.hi.map(as_key).transpose()?,
    ))
}
