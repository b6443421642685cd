//! The savepoint classes.

use std::sync::Arc;

use parking_lot::Mutex;
use pyo3::prelude::*;

use crate::event_loop::pending::AsyncCore;
use crate::event_loop::ready::Ready;
use crate::exceptions::Raise;
use crate::session::{Gil, OrRaise};
use crate::statement::txn::Core;

/// A savepoint of a transaction: `with tx.savepoint()`.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Savepoint {
    core: Arc<Core>,
    savepoint: aurora_engine::Savepoint,
    /// The savepoint's name, or None.
    #[pyo3(get)]
    name: Option<String>,
}

impl Savepoint {
    pub fn new(py: Python<'_>, core: &Arc<Core>, name: Option<String>) -> PyResult<Savepoint> {
        let savepoint = core.savepoint(Gil(py), name.clone()).or_raise(py)?;
        Ok(Savepoint {
            core: core.clone(),
            savepoint,
            name,
        })
    }

    /// The end of a with statement.
    fn leave(&self, py: Python<'_>, failed: bool) -> PyResult<()> {
        let left = self.core.leave_savepoint(Gil(py), self.savepoint, failed);
        left.or_raise(py)
    }

    fn describe(&self, class: &str) -> String {
        match &self.name {
            Some(name) => format!("<{class} {name:?}>"),
            None => format!("<{class}>"),
        }
    }
}

#[pymethods]
impl Savepoint {
    fn __enter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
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
        self.leave(py, !kind.is_none())?;
        Ok(false)
    }

    /// Undoes the changes since the savepoint. The savepoint stays.
    fn rollback(&self, py: Python<'_>) -> PyResult<()> {
        self.core.rollback_to(Gil(py), self.savepoint).or_raise(py)
    }

    /// Removes the savepoint. The changes stay.
    fn release(&self, py: Python<'_>) -> PyResult<()> {
        self.core.release(Gil(py), self.savepoint).or_raise(py)
    }

    fn __repr__(&self) -> String {
        self.describe("Savepoint")
    }
}

/// A savepoint of a transaction on an event loop: `async with tx.savepoint()`.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct AsyncSavepoint {
    savepoint: Savepoint,
    txn: Arc<AsyncCore>,
    /// The number of its block while that is open.
    block: Mutex<Option<usize>>,
}

impl AsyncSavepoint {
    pub fn new(
        py: Python<'_>,
        txn: &Arc<AsyncCore>,
        name: Option<String>,
    ) -> PyResult<AsyncSavepoint> {
        Ok(AsyncSavepoint {
            savepoint: Savepoint::new(py, &txn.core, name)?,
            txn: txn.clone(),
            block: Mutex::default(),
        })
    }
}

#[pymethods]
impl AsyncSavepoint {
    fn __aenter__(slf: Bound<'_, Self>) -> PyResult<Bound<'_, PyAny>> {
        let this = slf.get();
        let block = this.txn.enter_block(slf.py())?;
        *this.block.lock() = Some(block);
        Ready::with(slf.py(), slf.into_any())
    }

    #[pyo3(signature = (kind, error, traceback, /))]
    fn __aexit__<'py>(
        &self,
        py: Python<'py>,
        kind: &Bound<'py, PyAny>,
        error: &Bound<'py, PyAny>,
        traceback: &Bound<'py, PyAny>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let _ = (error, traceback);
        let block = self.block.lock().take();
        let is_last = block.map_or(Ok(true), |block| self.txn.leave_block(py, block))?;
        if !is_last && self.txn.core.is_open() {
            // What it would take back or keep is not only its own.
            self.txn.roll_back(py)?;
            let message = "a savepoint block ended while a later one was still open, so the transaction was rolled back: nest savepoint blocks";
            return Err(Raise::new(py, "AsyncMisuse", message).err());
        }
        self.savepoint.leave(py, !kind.is_none())?;
        Ready::nothing(py)
    }

    /// Undoes the changes since the savepoint. The savepoint stays.
    fn rollback<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.savepoint.rollback(py)?;
        Ready::nothing(py)
    }

    /// Removes the savepoint. The changes stay.
    fn release<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.savepoint.release(py)?;
        Ready::nothing(py)
    }

    /// The savepoint's name, or None.
    #[getter]
    fn name(&self) -> Option<&str> {
        self.savepoint.name.as_deref()
    }

    fn __repr__(&self) -> String {
        self.savepoint.describe("AsyncSavepoint")
    }
}
