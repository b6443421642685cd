//! The answer of a query, some rows at a time: as record batches, as values, and for a `for` statement.

use std::collections::VecDeque;
use std::sync::Arc;

use arrow_array::RecordBatch;
use arrow_schema::ArrowError;
use aurora_page::{Schema, Value};
use aurora_runtime::{Error, ScanReport};
use aurora_scan::{ScanError, each_row};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};
use pyo3_arrow::PyRecordBatch;

use crate::convert::errors::raise;
use crate::convert::to_py::to_py;
use crate::exceptions::Raise;
use crate::interpreter::attach::attached;
use crate::interpreter::lock::lock;
use crate::interpreter::signals::signalled;
use crate::query::plan::raise_scan;
use crate::query::result::Done;
use crate::query::scan_batches::BatchReader;

/// What ended the reading of a stream: the exception of a signal's handler, or the one that an error is.
pub type Pending = Arc<Mutex<Option<PyErr>>>;

/// Rows of a batch that become values at one time.
const ROWS_AT_ONCE: usize = 1 << 10;

/// Where the rows come from.
pub enum Rows {
    /// Groups or sorted rows: the table was read before the first is known.
    Collected(Box<Done>),
    /// Rows in the order of the key: the table is read as they are wanted.
    Streamed(Box<BatchReader>),
}

/// What is left of a query's answer.
pub struct Answer {
    pub schema: Schema,
    rows: Rows,
    ready: VecDeque<RecordBatch>,
    pending: Pending,
    /// Rows are lost with an error, so it is given again and not what came after them.
    failed: Option<String>,
}

impl Answer {
    pub fn new(schema: Schema, rows: Rows, pending: Pending) -> Answer {
        Answer {
            schema,
            rows,
            ready: VecDeque::new(),
            pending,
            failed: None,
        }
    }

    /// What it took; complete once all rows are read.
    pub fn report(&self) -> &ScanReport {
        match &self.rows {
            Rows::Collected(done) => &done.report,
            Rows::Streamed(reader) => &reader.report,
        }
    }

    /// Some more rows as values; `None` at the end.
    pub fn next_rows(&mut self, py: Python<'_>) -> PyResult<Option<Vec<Vec<Value>>>> {
        if let Rows::Collected(done) = &mut self.rows {
            return done.rows.next_attached(py);
        }
        let Some(mut batch) = self.next_batch(py)? else {
            return Ok(None);
        };
        if let Some(rest @ 1..) = batch.num_rows().checked_sub(ROWS_AT_ONCE) {
            self.ready.push_front(batch.slice(ROWS_AT_ONCE, rest));
            batch = batch.slice(0, ROWS_AT_ONCE);
        }
        let types = self.schema.columns().iter().map(|column| column.data_type);
        let columns: Vec<_> = types
            .zip(batch.columns().iter().map(|array| &**array))
            .collect();
        let mut rows = Vec::with_capacity(batch.num_rows());
        let read = each_row(&columns, |row| {
            rows.push(row.iter().map(|value| (*value).to_owned()).collect());
            Ok::<(), String>(())
        });
        read.map_err(|error| Raise::new(py, "InternalError", error).err())?;
        Ok(Some(rows))
    }

    /// Reads to the end; how many rows that were.
    pub fn count_rows(&mut self, py: Python<'_>) -> PyResult<u64> {
        let mut count = 0;
        loop {
            let more = match self.rows {
                Rows::Collected(_) => self.next_rows(py)?.map(|rows| rows.len()),
                Rows::Streamed(_) => self.next_batch(py)?.map(|batch| batch.num_rows()),
            };
            let Some(more) = more else { return Ok(count) };
            count += more as u64;
        }
    }

    /// A row as a dictionary.
    pub fn dict<'py>(&self, py: Python<'py>, row: &[Value]) -> PyResult<Bound<'py, PyDict>> {
        let dict = PyDict::new(py);
        for (column, value) in self.schema.columns().iter().zip(row) {
            dict.set_item(&column.name, to_py(py, value.as_ref(), column.data_type)?)?;
        }
        Ok(dict)
    }

    fn next_batch(&mut self, py: Python<'_>) -> PyResult<Option<RecordBatch>> {
        if let Some(batch) = self.ready.pop_front() {
            return Ok(Some(batch));
        }
        py.detach(|| self.next()).transpose().map_err(|error| {
            let raised = self.pending.lock().take();
            raised.unwrap_or_else(|| Raise::new(py, "InternalError", error.to_string()).err())
        })
    }

    /// Keeps what an error is in Python: whoever reads the stream passes on its text alone.
    fn keep(&self, error: ArrowError) -> String {
        let ArrowError::ExternalError(error) = error else {
            return error.to_string();
        };
        let text = error.to_string();
        attached(|py| {
            let raised = match error.downcast::<Error>() {
                // What a handler raised is kept already.
                Ok(error) if matches!(*error, Error::Interrupted) => return,
                Ok(error) => raise(py, *error),
                Err(error) => match error.downcast::<ScanError>() {
                    Ok(error) => raise_scan(py, *error),
                    Err(_) => return,
                },
            };
            self.pending.lock().get_or_insert(raised);
        });
        text
    }
}

/// Needs no interpreter but to look for signals.
impl Iterator for Answer {
    type Item = Result<RecordBatch, ArrowError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.ready.is_empty() {
            if let Some(text) = &self.failed {
                return Some(Err(ArrowError::ExternalError(text.as_str().into())));
            }
            let interrupt = || signalled(&self.pending);
            let more = match &mut self.rows {
                Rows::Collected(done) => done.rows.next_batches(&interrupt),
                Rows::Streamed(reader) => reader
                    .next_batch(&interrupt)
                    .map(|next| next.map(|batch| vec![batch])),
            };
            match more {
                Ok(batches) => self.ready.extend(batches?),
                Err(error) => self.failed = Some(self.keep(error)),
            }
        }
        self.ready.pop_front().map(Ok)
    }
}

/// What an iterator gives.
enum Items {
    /// With the rows that are read and not given yet.
    Dicts(std::vec::IntoIter<Vec<Value>>),
    Batches,
}

/// The answer of a query, read as it is iterated over. Like a generator, it has ended after an exception.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct AnswerIterator(Mutex<Option<(Answer, Items)>>);

impl AnswerIterator {
    pub fn dicts(answer: Answer) -> AnswerIterator {
        AnswerIterator(Mutex::new(Some((
            answer,
            Items::Dicts(Vec::new().into_iter()),
        ))))
    }

    pub fn batches(answer: Answer) -> AnswerIterator {
        AnswerIterator(Mutex::new(Some((answer, Items::Batches))))
    }
}

impl Items {
    fn next<'py>(
        &mut self,
        py: Python<'py>,
        answer: &mut Answer,
    ) -> PyResult<Option<Bound<'py, PyAny>>> {
        let Items::Dicts(rows) = self else {
            let batch = answer.next_batch(py)?.map(PyRecordBatch::new);
            return batch.map(|batch| batch.into_pyarrow(py)).transpose();
        };
        loop {
            if let Some(row) = rows.next() {
                return Ok(Some(answer.dict(py, &row)?.into_any()));
            }
            let Some(more) = answer.next_rows(py)? else {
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
        let mut open = lock(py, &self.0);
        let next = open
            .as_mut()
            .map_or(Ok(None), |(answer, items)| items.next(py, answer));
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

    /// Ends it: nothing more is read.
    fn close(&self, py: Python<'_>) {
        *lock(py, &self.0) = None;
    }
}
