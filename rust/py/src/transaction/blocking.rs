//! A transaction in a thread: `with db.transaction() as tx`.

use aurora_session::{KeyBound, KeyRange};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use pyo3::IntoPyObjectExt;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};

use crate::event_loop::running_loop;
use crate::exceptions::Raise;
use crate::expr::expression::Expr;
use crate::interpreter::hooks::hooks;
use crate::session::{Gil, OrRaise};
use crate::statement::commit::PyCommit;
use crate::statement::ops::Operation;
use crate::statement::range::RowIterator;
use crate::statement::txn::Core;
use crate::table::arguments;
use crate::table::handle::PyTable;
use crate::transaction::methods::with_methods;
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

    fn state(&self) -> &Arc<Core> {
        &self.core
    }

    fn run<'py, O: Operation>(
        &self,
        py: Python<'py>,
        make: impl FnOnce() -> PyResult<O>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let op = make()?;
        self.core(py)?.run(py, op)
    }

    fn iterate(
        &self,
        py: Python<'_>,
        open: impl FnOnce(&Arc<Core>) -> PyResult<RowIterator>,
    ) -> PyResult<RowIterator> {
        open(self.core(py)?)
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

with_methods!(
    [queries, writes(RowIterator)],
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

        /// The schema changes of this transaction.
        #[getter]
        fn schema<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
            hooks(slf.py())?.schema_editor.bind(slf.py()).call1((slf,))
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
    }
);

/// From a key up to, and without, another one, as `range` takes them.
type Keys<'py> = (Option<Bound<'py, PyAny>>, Option<Bound<'py, PyAny>>);

/// The keys between which the rows lie that meet a condition.
fn bounds_of<'py>(
    table: &Bound<'py, PyTable>,
    condition: Option<&Bound<'py, PyAny>>,
) -> PyResult<Keys<'py>> {
    let (py, schema) = (table.py(), &table.get().table.schema);
    let given = condition.and_then(|given| given.cast::<Expr>().ok());
    let typing = table.get().typing(py)?;
    let range = given.map_or_else(KeyRange::default, |given| {
        KeyRange::of(&given.get().tree, typing)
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
