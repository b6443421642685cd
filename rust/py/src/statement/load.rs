//! Bulk load: Arrow streams and rows in any order into any table, with the interpreter free but for rows that are its objects.

use std::time::{Duration, Instant};

use arrow_array::RecordBatchReader;
use arrow_schema::ArrowError;
use aurora_engine::{EngineError, Table};
use aurora_page::{KeyBuf, Value};
use aurora_runtime::{Error, LoadOptions, LoadPhase, OnConflict};
use aurora_scan::infinity::has_infinity;
use aurora_scan::{BatchRows, FromArrowError};
use aurora_session::{Load, RowChange};
use aurora_sql::OrSql;
use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyIterator, PyType};
use pyo3_arrow::PyRecordBatchReader;

use crate::convert::errors::{raise, raise_engine, raise_rows};
use crate::db::Db;
use crate::exceptions::{Raise, at_row, choice, in_table};
use crate::interpreter::attach::attached;
use crate::interpreter::exit::detach;
use crate::interpreter::hooks::hooks;
use crate::interpreter::signals::signalled;
use crate::session::{Gil, OrRaise};
use crate::statement::txn::Core;
use crate::table::arguments::wrong_type;
use crate::table::arrow_rows::LeftOut;
use crate::table::handle::PyTable;
use crate::table::input::{kept_columns, row_values};

/// How often progress is reported.
const REPORT_EVERY: Duration = Duration::from_millis(100);

/// Rows between two looks at the clock, and rows that are made of Python objects at one time.
const ROWS_UNTOLD: usize = 4096;
/// Fewer rows are made of Python objects at one time once they have this many bytes.
const ENCODED_BYTES_MAX: usize = 8 << 20;

pub type Stream = Box<dyn RecordBatchReader + Send>;

enum Failure {
    Cluster(Error),
    Stream(ArrowError),
    Rows(FromArrowError),
    Python(PyErr),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Cluster(error)
    }
}

impl From<FromArrowError> for Failure {
    fn from(error: FromArrowError) -> Failure {
        Failure::Rows(error)
    }
}

impl From<PyErr> for Failure {
    fn from(error: PyErr) -> Failure {
        Failure::Python(error)
    }
}

/// How to load, as Python says it.
pub fn options(
    py: Python<'_>,
    sort: Option<bool>,
    on_conflict: &str,
    memory_bytes: usize,
) -> PyResult<LoadOptions> {
    let actions = [
        ("error", OnConflict::Error),
        ("replace", OnConflict::Replace),
        ("skip", OnConflict::Skip),
    ];
    Ok(LoadOptions {
        sort,
        on_conflict: choice(py, "on_conflict", &actions, on_conflict)?,
        memory_bytes,
        courier: None,
    })
}

/// Loads what the parts hold - each an Arrow stream or an iterable of rows - and returns how many rows were put into the
/// table, replaced and skipped. `report` is told the phase, rows and bytes that are done.
pub fn load(
    py: Python<'_>,
    db: &Db,
    table: &PyTable,
    parts: &Bound<'_, PyAny>,
    report: &Bound<'_, PyAny>,
    options: LoadOptions,
) -> PyResult<(u64, u64, u64)> {
    let cluster = db.cluster(py)?;
    let replaces = matches!(options.on_conflict, OnConflict::Replace);
    if replaces && table.hidden.is_none() && !table.shape.is_whole() {
        return Err(would_erase(
            table,
            table.shape.class(py),
            table.known_columns(),
        ));
    }
    let (report, parts) = (report.clone().unbind(), parts.try_iter()?.unbind());
    if table.table.has_triggers || table.table.is_partitioned || table.table.has_exclusions {
        return load_triggered(py, table, &parts, &report, options.on_conflict);
    }
    let pending = Mutex::new(None);
    let failed = Mutex::new(None);
    crate::interpreter::allocator::keep_a_while();
    let loaded = detach(py, || {
        let interrupt = || signalled(&pending);
        let mut job = Job {
            table,
            replaces,
            load: cluster.load(&table.table, options, &interrupt)?,
            has_infinity: false,
            report: &report,
            reported: Instant::now(),
            interrupt: &interrupt,
        };
        while let Some(part) = attached(|py| Part::next(py, table, &parts))? {
            match part {
                Part::Stream(stream) => job.take_stream(stream)?,
                Part::Objects(objects) => job.take_objects(&objects)?,
            }
        }
        if job.has_infinity {
            attached(|py| db.allow_infinity(Gil(py)).or_raise(py))?;
        }
        job.tell_now()?;
        let told = Mutex::new(Instant::now());
        let tell = |phase: LoadPhase, rows: u64, bytes: u64| {
            let mut told = told.lock();
            if told.elapsed() < REPORT_EVERY {
                return false;
            }
            *told = Instant::now();
            let told = call_report(&report, phase, rows, bytes);
            told.map_err(|error| *failed.lock() = Some(error)).is_err()
        };
        Ok(job.load.finish(&tell, &interrupt)?)
    });
    crate::interpreter::allocator::give_back_soon();
    if let Some(error) = pending.into_inner().or(failed.into_inner()) {
        return Err(error);
    }
    loaded
        .map(|loaded| (loaded.rows, loaded.replaced, loaded.skipped))
        .map_err(|failure| raise_failure(py, &table.table.name, failure))
}

/// Loads the rows as one statement in a transaction, which fires the table's triggers.
fn load_triggered(
    py: Python<'_>,
    table: &PyTable,
    parts: &Py<PyIterator>,
    report: &Py<PyAny>,
    on_conflict: OnConflict,
) -> PyResult<(u64, u64, u64)> {
    let replaces = matches!(on_conflict, OnConflict::Replace);
    let (mut part, mut count, mut rows) = (None::<Part>, 0, Vec::new().into_iter());
    let mut next_row = || loop {
        if let Some(row) = rows.next() {
            count += 1;
            return Ok(Some(row));
        }
        match part
            .as_mut()
            .map(|part| part.next_rows(table, replaces, count))
            .transpose()?
            .flatten()
        {
            Some(more) => rows = more.into_iter(),
            None => attached(|py| Part::next(py, table, parts).map(|next| part = next))?,
        }
        call_report(report, LoadPhase::Reading, count, 0)?;
        if part.is_none() {
            return Ok::<_, Failure>(None);
        }
    };
    let mut changes =
        std::iter::from_fn(|| next_row().transpose()).map(|row| match (row, on_conflict) {
            (Ok(row), OnConflict::Error) => Ok(RowChange::Insert(row)),
            (Ok(row), OnConflict::Replace) => Ok(RowChange::Upsert(row, Vec::new())),
            (Ok(row), OnConflict::Skip) => Ok(RowChange::InsertOrSkip(row)),
            (Err(failure), _) => attached(|py| Err(raise_failure(py, &table.table.name, failure)))
                .map_err(|error: PyErr| aurora_session::Error::Caller(Box::new(error)))
                .or_sql(),
        });
    let written = Core::alone(py, &table.db, |core| {
        core.write_changes(py, table, &mut changes)
    })?
    .count as u64;
    Ok((written, 0, count - written))
}

/// A load replaces whole rows, so with an older row class it would erase the columns that were added since.
fn would_erase(table: &PyTable, class: &Bound<'_, PyType>, column: usize) -> PyErr {
    let (name, column) = (&table.table.name, &table.columns()[column].name);
    let got = class
        .name()
        .map(|name| name.to_string())
        .unwrap_or_default();
    let message = format!(
        "row class {got} lacks column {column:?} of table {name:?}, which on_conflict=\"replace\" would erase; use upsert_many, or a class with all columns"
    );
    Raise::new(class.py(), "SchemaMismatch", message)
        .with("table", name)
        .with("expected", "a row class with all columns")
        .with("got", got)
        .err()
}

/// Rows from one place.
enum Part {
    Stream(Stream),
    Objects(Py<PyAny>),
}

impl Part {
    /// Its next rows, of which the first has this position in the load; `None` at its end.
    fn next_rows(
        &mut self,
        table: &PyTable,
        replaces: bool,
        first: u64,
    ) -> Result<Option<Vec<Vec<Value>>>, Failure> {
        let mut some = Vec::new();
        let batch = match self {
            Part::Objects(objects) => {
                attached(|py| read_some(py, (table, replaces), objects, first, &mut some))?;
                return Ok((!some.is_empty()).then_some(some));
            }
            Part::Stream(stream) => stream.next().transpose().map_err(Failure::Stream)?,
        };
        let Some(batch) = batch else { return Ok(None) };
        let left_out = LeftOut::of(table, &batch);
        let schema = left_out.schema();
        let rows = BatchRows::new(&schema, &batch, first)?;
        for index in 0..rows.len() {
            some.push(rows.values(index)?);
        }
        attached(|py| {
            some.iter_mut()
                .zip(first..)
                .try_for_each(|(row, at)| left_out.fill(py, row, at))
        })?;
        Ok(Some(some))
    }

    fn next(py: Python<'_>, table: &PyTable, parts: &Py<PyIterator>) -> PyResult<Option<Part>> {
        let Some(part) = parts.bind(py).clone().next().transpose()? else {
            return Ok(None);
        };
        if let Some(stream) = stream(table, &part)? {
            return Ok(Some(Part::Stream(stream)));
        }
        let objects = part.try_iter().map_err(|_| no_source(&part))?;
        Ok(Some(Part::Objects(objects.into_any().unbind())))
    }
}

fn no_source(got: &Bound<'_, PyAny>) -> PyErr {
    let expected = "an Arrow stream, an iterable of rows, or paths of files";
    wrong_type("load", expected, got)
}

struct Job<'a> {
    table: &'a PyTable,
    /// Whether its rows replace those with the same keys.
    replaces: bool,
    load: Load<'a>,
    has_infinity: bool,
    report: &'a Py<PyAny>,
    reported: Instant,
    interrupt: &'a dyn Fn() -> bool,
}

impl Job<'_> {
    fn take_stream(&mut self, stream: Stream) -> Result<(), Failure> {
        for batch in stream {
            let batch = batch.map_err(Failure::Stream)?;
            let left_out = LeftOut::of(self.table, &batch);
            let schema = left_out.schema();
            let rows = BatchRows::new(&schema, &batch, self.load.rows())?;
            self.has_infinity |= batch.columns().iter().any(|of| has_infinity(&**of));
            if !left_out.is_nothing() {
                self.take_completed(&rows, &left_out)?;
                continue;
            }
            let mut untold = 0;
            rows.for_each(|key, row| {
                self.load.push(key, row, self.interrupt)?;
                untold += 1;
                if untold == ROWS_UNTOLD {
                    untold = 0;
                    self.tell()?;
                }
                Ok::<_, Failure>(())
            })?;
        }
        Ok(())
    }

    /// Rows of a batch that leaves columns to the table.
    fn take_completed(
        &mut self,
        rows: &BatchRows<'_>,
        left_out: &LeftOut<'_>,
    ) -> Result<(), Failure> {
        let table = &self.table.table;
        for first in (0..rows.len()).step_by(ROWS_UNTOLD) {
            let some = (first..rows.len().min(first + ROWS_UNTOLD)).map(|row| rows.values(row));
            let mut some = some.collect::<Result<Vec<_>, _>>()?;
            if left_out.needs_fill() {
                let mut numbered = some.iter_mut().zip(self.load.rows()..);
                attached(|py| numbered.try_for_each(|(row, n)| left_out.fill(py, row, n)))?;
            }
            for mut values in some {
                self.load.number(&mut values, self.interrupt)?;
                let key = aurora_page::encode_key(&table.schema, &values);
                let key = key.map_err(|source| FromArrowError::Key {
                    row: self.load.rows(),
                    source,
                })?;
                let row = aurora_page::encode_row(&table.schema, &values);
                self.load.push(&key, &row, self.interrupt)?;
            }
            self.tell()?;
        }
        Ok(())
    }

    /// Only reading the objects needs the GIL. Numbering a row may wait for a commit.
    fn take_objects(&mut self, objects: &Py<PyAny>) -> Result<(), Failure> {
        loop {
            let (table, replaces, first) = (self.table, self.replaces, self.load.rows());
            let mut some = Vec::new();
            let read = attached(|py| read_some(py, (table, replaces), objects, first, &mut some));
            if some.is_empty() {
                return read.map_err(Failure::Python);
            }
            for (mut values, position) in some.into_iter().zip(first..) {
                if table.table.filled_columns().next().is_some() {
                    self.load.number(&mut values, self.interrupt)?;
                }
                let (key, row) = encode(&table.table, &values).or_else(|error| {
                    attached(|py| Err(located(py, table, raise_engine(py, &error), position)))
                })?;
                self.load.push(&key, &row, self.interrupt)?;
            }
            // Only now, so that the error names the first bad row.
            read?;
            self.tell()?;
        }
    }

    /// Reports progress now and then.
    fn tell(&mut self) -> Result<(), Failure> {
        if self.reported.elapsed() < REPORT_EVERY {
            Ok(())
        } else {
            self.tell_now()
        }
    }

    fn tell_now(&mut self) -> Result<(), Failure> {
        self.reported = Instant::now();
        let (rows, bytes) = (self.load.rows(), self.load.bytes());
        call_report(self.report, LoadPhase::Reading, rows, bytes).map_err(Failure::Python)
    }
}

fn call_report(report: &Py<PyAny>, phase: LoadPhase, rows: u64, bytes: u64) -> PyResult<()> {
    let phase = match phase {
        LoadPhase::Reading => "read",
        LoadPhase::Writing => "write",
    };
    attached(|py| report.call1(py, (phase, rows, bytes)).map(drop))
}

/// Some more of an iterator's rows, as values.
fn read_some(
    py: Python<'_>,
    (table, replaces): (&PyTable, bool),
    objects: &Py<PyAny>,
    first: u64,
    rows: &mut Vec<Vec<Value>>,
) -> PyResult<()> {
    let size = |value: &Value| match value {
        Value::Text(text) | Value::Json(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        _ => 8,
    };
    let mut bytes = 0;
    for object in objects.bind(py).try_iter()?.take(ROWS_UNTOLD) {
        let values = values_of(table, replaces, &object?, first + rows.len() as u64)?;
        bytes += values.iter().map(size).sum::<usize>();
        rows.push(values);
        if bytes > ENCODED_BYTES_MAX {
            break;
        }
    }
    Ok(())
}

fn values_of(
    table: &PyTable,
    replaces: bool,
    object: &Bound<'_, PyAny>,
    position: u64,
) -> PyResult<Vec<Value>> {
    let at = |error| located(object.py(), table, error, position);
    let values = row_values(table, object).map_err(at)?;
    if replaces && let Some(&column) = kept_columns(table, object)?.first() {
        return Err(would_erase(table, &object.get_type(), column.into()));
    }
    Ok(values)
}

fn encode(table: &Table, values: &[Value]) -> Result<(KeyBuf, Vec<u8>), EngineError> {
    table.schema.check_row(values).map_err(|source| {
        let table = table.name.clone();
        EngineError::Value { table, source }
    })?;
    let key = table.key_of(values)?;
    Ok((key, aurora_page::encode_row(&table.schema, values)))
}

/// Adds the table and the row's position to an error.
pub fn located(py: Python<'_>, table: &PyTable, error: PyErr, position: u64) -> PyErr {
    in_table(py, at_row(py, error, position), &table.table.name, None)
}

/// The record batches of an object; `None` unless it gives an Arrow stream.
pub fn stream(table: &PyTable, data: &Bound<'_, PyAny>) -> PyResult<Option<Stream>> {
    let py = data.py();
    if !data.hasattr(intern!(py, "__arrow_c_stream__"))? {
        return Ok(None);
    }
    let names: Vec<&str> = (table.columns().iter().map(|column| &*column.name)).collect();
    let encoders = table.encoders.by_name(py, table.columns())?;
    let dates = table
        .columns()
        .iter()
        .filter(|column| column.data_type == aurora_page::DataType::Date);
    let dates = Vec::from_iter(dates.map(|column| &*column.name));
    let data = hooks(py)?
        .plain_stream
        .bind(py)
        .call1((data, names, encoders, dates))?;
    Ok(Some(data.extract::<PyRecordBatchReader>()?.into_reader()?))
}

/// An Arrow stream that broke off.
pub fn raise_stream(py: Python<'_>, error: &ArrowError) -> PyErr {
    let message = format!("the Arrow stream failed: {error}; nothing was loaded");
    Raise::new(py, "StreamFailed", message).err()
}

fn raise_failure(py: Python<'_>, table: &str, failure: Failure) -> PyErr {
    match failure {
        Failure::Cluster(error) => raise(py, error),
        Failure::Python(error) => error,
        Failure::Stream(error) => raise_stream(py, &error),
        Failure::Rows(error) => raise_rows(py, table, &error),
    }
}
