//! The parts of a region replica: its stored state, its link to a source on this machine, and its applier.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use aurora_engine::{LogReply, LogRequest};
use aurora_session::{
    ChangeReader, Database, Interruptible, LocalSource, LogSource, ReplicationState, StateChanges,
};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::cluster::handle::Cluster;
use crate::interpreter::attach::attached;
use crate::session::{blocking, from_python};

/// An idle attachment asks the source's owner this often, or it would not notice that the source has gone.
const HEARTBEAT: Duration = Duration::from_millis(500);

/// The state of replication.
#[pyfunction]
pub fn replication_state(py: Python<'_>, db: &Cluster) -> PyResult<ReplicationState> {
    let session = &db.db.session;
    blocking(py, |interrupt| session.replication_state(interrupt))
}

/// Changes the state of replication if it is as expected. Returns whether it was.
#[pyfunction]
pub fn update_replication_state(
    py: Python<'_>,
    db: &Cluster,
    expected: StateChanges,
    changes: StateChanges,
) -> PyResult<bool> {
    let session = &db.db.session;
    blocking(py, |interrupt| {
        session.update_replication_state(&expected, &changes, interrupt)
    })
}

/// Reads the change log of the cluster in a directory, through the process that has it open.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct AttachedLog {
    db: Database,
    heard: Mutex<Instant>,
}

#[pymethods]
impl AttachedLog {
    #[new]
    fn new(py: Python<'_>, path: PathBuf) -> PyResult<AttachedLog> {
        Ok(AttachedLog {
            db: blocking(py, |interrupt| Database::attach(&path, interrupt))?,
            heard: Mutex::new(Instant::now()),
        })
    }

    /// Answers an encoded request.
    fn fetch<'py>(&self, py: Python<'py>, request: &[u8]) -> PyResult<Bound<'py, PyBytes>> {
        let reply = blocking(py, |interrupt| {
            if self.heard.lock().elapsed() >= HEARTBEAT {
                self.db.sync(Interruptible(interrupt))?;
                *self.heard.lock() = Instant::now();
            }
            let mut source = LocalSource(self.db.clone(), None);
            Ok(source
                .fetch(LogRequest::decode(request)?, interrupt)?
                .encode())
        })?;
        Ok(PyBytes::new(py, &reply))
    }

    /// Detaches.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        blocking(py, |_| match self.db.begin_close() {
            true => Ok(self.db.cluster_even_if_closed()?.close_unless(&|| false)?),
            false => Ok(()),
        })
    }
}

/// A Python function from an encoded request to an encoded reply.
struct Link(Py<PyAny>);

impl LogSource for Link {
    fn fetch(
        &mut self,
        request: LogRequest,
        _: &dyn Fn() -> bool,
    ) -> aurora_session::Result<LogReply> {
        attached(|py| {
            let reply = self
                .0
                .bind(py)
                .call1((PyBytes::new(py, &request.encode()),));
            let reply = reply.map_err(from_python)?;
            let bytes = reply
                .cast::<PyBytes>()
                .map_err(|error| from_python(error.into()))?;
            Ok(LogReply::decode(bytes.as_bytes())?)
        })
    }
}

/// Applies the log that `fetch` reads, after a position and while the state of replication is as expected.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Applier(Mutex<aurora_session::Applier>);

#[pymethods]
impl Applier {
    #[new]
    fn new(
        py: Python<'_>,
        db: &Cluster,
        fetch: Py<PyAny>,
        after: u64,
        expected: StateChanges,
    ) -> PyResult<Applier> {
        let link = Box::new(Link(fetch));
        let reader = blocking(py, |interrupt| {
            ChangeReader::open(link, Some(after), interrupt)
        })?;
        let applier = aurora_session::Applier::new(db.db.session.clone(), reader, expected);
        Ok(Applier(Mutex::new(applier)))
    }

    /// Applies up to `most` commits, and waits up to `wait_s` for the first. Returns their number.
    fn apply(&self, py: Python<'_>, most: usize, wait_s: f64) -> PyResult<usize> {
        let limit = Duration::try_from_secs_f64(wait_s).unwrap_or_default();
        blocking(py, |interrupt| self.0.lock().apply(most, limit, interrupt))
    }
}
