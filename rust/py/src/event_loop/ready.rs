//! Awaitables that are complete when they are made: awaiting one never goes through the event loop.

use std::sync::Arc;

use parking_lot::Mutex;
use pyo3::exceptions::{PyRuntimeError, PyStopIteration};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;

/// The result of an operation that needed no waiting. `await` gives its value at once.
#[pyclass(module = "aurora_engine._engine", frozen, generic, freelist = 256)]
pub struct Ready(Option<Py<PyAny>>);

static NOTHING: PyOnceLock<Py<Ready>> = PyOnceLock::new();

impl Ready {
    /// An awaitable of this object.
    pub fn with<'py>(py: Python<'py>, value: Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        if value.is_none() {
            return Ready::nothing(py);
        }
        Ok(Bound::new(py, Ready(Some(value.unbind())))?.into_any())
    }

    /// The awaitable of `None`; there is one for all.
    pub fn nothing(py: Python<'_>) -> PyResult<Bound<'_, PyAny>> {
        let ready = NOTHING.get_or_try_init(py, || Py::new(py, Ready(None)))?;
        Ok(ready.bind(py).clone().into_any())
    }
}

/// The errors of a transaction's operations, each until it is awaited. It must not be committed as if there were none.
#[derive(Default)]
pub struct Unseen(Mutex<Vec<Option<PyErr>>>);

impl Unseen {
    /// The first that nobody has awaited.
    pub fn first(&self, py: Python<'_>) -> Option<PyErr> {
        let errors = self.0.lock();
        errors
            .iter()
            .flatten()
            .next()
            .map(|error| error.clone_ref(py))
    }
}

/// An operation that failed immediately. `await` raises its exception, as for a coroutine.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Failed {
    unseen: Arc<Unseen>,
    /// The place of its error there.
    place: usize,
}

impl Failed {
    /// The awaitable of an exception.
    pub fn with<'py>(
        py: Python<'py>,
        error: PyErr,
        unseen: &Arc<Unseen>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let place = {
            let mut errors = unseen.0.lock();
            errors.push(Some(error));
            errors.len() - 1
        };
        let unseen = unseen.clone();
        Ok(Bound::new(py, Failed { unseen, place })?.into_any())
    }
}

#[pymethods]
impl Failed {
    fn __await__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    fn __iter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    fn __next__(&self) -> PyResult<()> {
        // Given away: the traceback that it gets then has whatever holds this.
        let error = self.unseen.0.lock()[self.place].take();
        let again = || PyRuntimeError::new_err("the failed operation was already awaited");
        Err(error.unwrap_or_else(again))
    }
}

#[pymethods]
impl Ready {
    fn __await__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    fn __iter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    fn __next__(&self, py: Python<'_>) -> PyResult<Option<Py<PyAny>>> {
        match &self.0 {
            // The end of the iteration, without a value: what awaiting None is.
            None => Ok(None),
            // A tuple holds the value, since an exception's argument that is itself a tuple would be spread.
            Some(value) => Err(PyStopIteration::new_err((value.clone_ref(py),))),
        }
    }
}
