//! Reads the change log of an open cluster, and sets it up.

use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{INTERNAL_PREFIX, LogBounds, LogEntry, LogEvent, Table, TableSpec};
use aurora_session::{ChangeReader, LoadCursor, LocalSource};
use parking_lot::Mutex;
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;

use crate::changes::rows::RowChanges;
use crate::cluster::handle::Cluster;
use crate::cluster::instance::Instance;
use crate::interpreter::exit::detach;
use crate::session::{Gil, OrRaise, blocking};
use crate::transaction::view::View;

/// The most commits that one read returns.
const READ_COMMITS: usize = 256;

/// The retention in microseconds, the earliest and the last position, and the time of that.
type Bounds = (i64, u64, u64, i64);

fn bounds(of: LogBounds) -> Bounds {
    (of.retention_us, of.earliest, of.last, of.last_time_us)
}

/// What the change log holds; `None` while it is off.
#[pyfunction]
pub fn change_log(py: Python<'_>, db: &Cluster) -> PyResult<Option<Bounds>> {
    let session = &db.db.session;
    Ok(blocking(py, |interrupt| session.change_log(interrupt))?.map(bounds))
}

/// The same as of a view.
#[pyfunction]
pub fn change_log_at(py: Python<'_>, view: &View) -> PyResult<Option<Bounds>> {
    Ok(view.core.change_log(Gil(py)).or_raise(py)?.map(bounds))
}

/// Switches the change log on with a retention, or off.
#[pyfunction]
pub fn set_change_log(py: Python<'_>, db: &Cluster, retention_us: Option<u64>) -> PyResult<()> {
    let (session, retention) = (&db.db.session, retention_us.map(Duration::from_micros));
    blocking(py, |interrupt| session.set_change_log(retention, interrupt))
}

/// Deletes the entries before a position.
#[pyfunction]
pub fn purge_change_log(py: Python<'_>, db: &Cluster, before: u64) -> PyResult<()> {
    let session = &db.db.session;
    blocking(py, |interrupt| session.purge_change_log(before, interrupt))
}

/// A place in a change log.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct LogReader(Arc<Mutex<ChangeReader>>);

/// The rows of a load, which are fetched as they are read.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct LoggedLoad {
    reader: Arc<Mutex<ChangeReader>>,
    position: u64,
    table: Arc<Table>,
    attachment: i64,
}

/// A place in those rows.
#[pyclass(module = "aurora_engine._engine")]
pub struct LoggedLoadRows {
    load: Py<LoggedLoad>,
    cursor: LoadCursor,
}

/// A position, a time, a token and the events.
type Commit<'py> = (u64, i64, Option<String>, Vec<Bound<'py, PyAny>>);

#[pymethods]
impl LogReader {
    #[new]
    fn new(
        py: Python<'_>,
        db: &Cluster,
        after: Option<u64>,
        instance: Option<&Instance>,
    ) -> PyResult<LogReader> {
        let source = LocalSource(
            db.db.session.clone(),
            instance.map(|of| of.instance.clone()),
        );
        let reader = blocking(py, |interrupt| {
            ChangeReader::open(Box::new(source), after, interrupt)
        })?;
        Ok(LogReader(Arc::new(Mutex::new(reader))))
    }

    /// The position of the last commit that was read.
    #[getter]
    fn position(&self, py: Python<'_>) -> u64 {
        detach(py, || self.0.lock().position())
    }

    /// The next commits. It waits up to `wait_s` for the first.
    fn read<'py>(&self, py: Python<'py>, wait_s: f64) -> PyResult<Vec<Commit<'py>>> {
        let limit = Duration::try_from_secs_f64(wait_s).unwrap_or(Duration::MAX);
        let entries = blocking(py, |interrupt| {
            let mut reader = self.0.lock();
            let mut entries = Vec::from_iter(reader.read_within(limit, interrupt)?);
            // An error leaves the reader where it is, so the next call meets it again.
            while (1..READ_COMMITS).contains(&entries.len())
                && reader.has_fetched()
                && let Ok(Some(entry)) = reader.read(&|| true)
            {
                entries.push(entry);
            }
            Ok(entries)
        })?;
        entries
            .into_iter()
            .map(|entry| self.commit(py, entry))
            .collect()
    }
}

impl LogReader {
    /// A schema change is a tuple: the table before and after, whether they differ, and whether it was emptied.
    fn commit<'py>(&self, py: Python<'py>, entry: LogEntry) -> PyResult<Commit<'py>> {
        let (position, mut token, mut events) = (entry.position, None, Vec::new());
        let changes = |table, rows| RowChanges {
            position,
            table,
            rows,
        };
        let is_shown = |table: &Arc<Table>| !table.name.starts_with(INTERNAL_PREFIX);
        // A parent's definition also changes when another table begins to refer to it. Its spec does not.
        let shape = |table: &Arc<Table>| (table.name.clone(), TableSpec::of(table));
        for event in entry.events {
            match event {
                LogEvent::Schema {
                    before,
                    after,
                    is_emptied,
                } => {
                    let differs = before.as_ref().map(shape) != after.as_ref().map(shape);
                    if before.iter().chain(&after).all(is_shown) && (differs || is_emptied) {
                        let [before, after] =
                            [before, after].map(|side| Some(changes(side?, Vec::new())));
                        events.push((before, after, differs, is_emptied).into_bound_py_any(py)?);
                    }
                }
                LogEvent::Rows { table, rows } if is_shown(&table) => {
                    events.push(changes(table, rows).into_bound_py_any(py)?);
                }
                LogEvent::Load { table, attachment } if is_shown(&table) => {
                    let load = LoggedLoad {
                        reader: self.0.clone(),
                        position,
                        table,
                        attachment,
                    };
                    events.push(load.into_bound_py_any(py)?);
                }
                LogEvent::Token(text) => token = Some(text),
                _ => {}
            }
        }
        Ok((position, entry.time_us, token, events))
    }
}

#[pymethods]
impl LoggedLoad {
    /// The table's name in the engine.
    #[getter]
    fn table(&self) -> &str {
        &self.table.name
    }

    fn __iter__(load: Py<LoggedLoad>) -> LoggedLoadRows {
        let of = load.get();
        let cursor = LoadCursor::new(of.position, of.table.clone(), of.attachment);
        LoggedLoadRows { load, cursor }
    }
}

#[pymethods]
impl LoggedLoadRows {
    fn __iter__(rows: Py<LoggedLoadRows>) -> Py<LoggedLoadRows> {
        rows
    }

    fn __next__(&mut self, py: Python<'_>) -> PyResult<Option<RowChanges>> {
        let (load, cursor) = (self.load.get(), &mut self.cursor);
        let rows = blocking(py, |interrupt| {
            load.reader.lock().read_load(cursor, interrupt)
        })?;
        Ok(rows.map(|rows| RowChanges {
            position: load.position,
            table: load.table.clone(),
            rows,
        }))
    }
}
