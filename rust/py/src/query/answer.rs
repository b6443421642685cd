//! The result of a query as an Arrow stream, or as a Python iterator.

use std::sync::Arc;

use arrow_array::RecordBatch;
use arrow_schema::ArrowError;
use aurora_page::Value;
use aurora_runtime::Error::Interrupted;
use aurora_session::{Answer, Error, Thread, Waiter};
use parking_lot::{Mutex, MutexGuard};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};
use pyo3_arrow::PyRecordBatch;

use crate::convert::to_py::to_py;
use crate::convert::vectors::{VectorColumns, vector_to_py};
use crate::interpreter::attach::attached;
use crate::interpreter::exit::protect_thread;
use crate::interpreter::lock::lock;
use crate::interpreter::signals::signalled;
use crate::session::{Gil, OrRaise, raise_session};

/// The exception that ended a stream. The stream's consumer receives only its text.
pub type Pending = Arc<Mutex<Option<PyErr>>>;

/// A row of a result as a dictionary.
pub fn dict<'py>(
    py: Python<'py>,
    (answer, vectors): (&Answer, &VectorColumns),
    row: &[Value],
) -> PyResult<Bound<'py, PyDict>> {
    let dict = PyDict::new(py);
    for (at, (column, value)) in answer.schema().columns().iter().zip(row).enumerate() {
        let object = match vectors.read(at, value.as_ref()) {
            Some(vector) => vector_to_py(py, &vector)?,
            None => to_py(py, value.as_ref(), column.data_type)?,
        };
        dict.set_item(&column.name, object)?;
    }
    Ok(dict)
}

/// The batches of an Arrow stream. Foreign code reads them from any thread, with or without the GIL.
pub struct Stream {
    answer: Answer,
    pending: Pending,
    /// An error loses rows, so every later read repeats it.
    failed: Option<String>,
}

impl Stream {
    pub fn new(answer: Answer, pending: Pending) -> Stream {
        Stream {
            answer,
            pending,
            failed: None,
        }
    }

    /// Keeps the exception for an error, and returns the error's text.
    fn keep(&self, error: Error) -> String {
        let text = error.to_string();
        // After an interrupt, the signal handler's exception is already kept.
        if !matches!(error, Error::Cluster(Interrupted) | Error::Internal(_)) {
            attached(|py| {
                let raised = raise_session(py, error);
                self.pending.lock().get_or_insert(raised);
            });
        }
        text
    }
}

impl Iterator for Stream {
    type Item = Result<RecordBatch, ArrowError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.failed.is_none() {
            let interrupt = || signalled(&self.pending);
            match self.answer.read_batch(MaybeGil, &interrupt) {
                Ok(batch) => return batch.map(Ok),
                Err(error) => self.failed = Some(self.keep(error)),
            }
        }
        let text = self.failed.as_deref()?;
        Some(Err(ArrowError::ExternalError(text.into())))
    }
}

/// The waiter of a thread that reads an Arrow stream. It may hold the GIL, which the holder of a mutex may be waiting for.
#[derive(Clone, Copy)]
struct MaybeGil;

impl Waiter for MaybeGil {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> aurora_session::Result<T> {
        Thread.block(call)
    }

    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        attached(|py| Gil(py).lock(mutex))
    }
}

/// What an iterator yields.
enum Items {
    /// Holds the rows that were read but not yet yielded.
    Dicts(std::vec::IntoIter<Vec<Value>>),
    Batches,
}

/// The result of a query, read lazily. Like a generator, it is exhausted after an exception.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct AnswerIterator(Mutex<Option<(Answer, Items)>>, VectorColumns);

impl AnswerIterator {
    pub fn dicts(answer: Answer, vectors: VectorColumns) -> AnswerIterator {
        AnswerIterator(
            Mutex::new(Some((answer, Items::Dicts(Vec::new().into_iter())))),
            vectors,
        )
    }

    pub fn batches(answer: Answer, vectors: VectorColumns) -> AnswerIterator {
        AnswerIterator(Mutex::new(Some((answer, Items::Batches))), vectors)
    }
}

impl Items {
    fn next<'py>(
        &mut self,
        py: Python<'py>,
        answer: &mut Answer,
        vectors: &VectorColumns,
    ) -> PyResult<Option<Bound<'py, PyAny>>> {
        let Items::Dicts(rows) = self else {
            let batch = answer
                .next_batch(Gil(py))
                .or_raise(py)?
                .map(|batch| vectors.batch(batch).map(PyRecordBatch::new))
                .transpose()
                .map_err(|error| raise_session(py, Error::Internal(error.to_string())))?;
            return batch.map(|batch| batch.into_pyarrow(py)).transpose();
        };
        loop {
            if let Some(row) = rows.next() {
                return Ok(Some(dict(py, (&*answer, vectors), &row)?.into_any()));
            }
            let Some(more) = answer.next_rows(Gil(py)).or_raise(py)? else {
                return Ok(None);
            };
            *rows = more.into_iter();
        }
    }
}

#[pymethods]
impl AnswerIterator {
    fn __iter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    fn __next__<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyAny>>> {
        protect_thread();
        let mut open = lock(py, &self.0);
        let next = open
            .as_mut()
            .map_or(Ok(None), |(answer, items)| items.next(py, answer, &self.1));
        if !matches!(next, Ok(Some(_))) {
            *open = None;
        }
        next
    }

    fn __enter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    #[pyo3(signature = (*_exc))]
    fn __exit__(&self, py: Python<'_>, _exc: &Bound<'_, PyTuple>) {
        self.close(py);
    }

    /// Ends the iteration and stops reading.
    fn close(&self, py: Python<'_>) {
        *lock(py, &self.0) = None;
    }
}
