//! The applier of a MySQL or MariaDB server's binary log.

use aurora_session::StateChanges;
use aurora_wire::MySqlSource;
use parking_lot::Mutex;
use pyo3::prelude::*;

use crate::cluster::handle::Cluster;
use crate::session::{OrRaise, blocking};

/// Whether a text is a GTID set, or a file and an offset.
#[pyfunction]
pub fn is_binlog_position(text: &str) -> bool {
    aurora_wire::is_position(text)
}

/// Runs a call without the GIL. An interrupt raises its own exception, and not that of a canceled statement.
pub(super) fn run<T: Send>(
    py: Python<'_>,
    call: impl FnOnce(&dyn Fn() -> bool) -> aurora_datum::Result<T> + Send,
) -> PyResult<T> {
    let result = blocking(py, |interrupt| match call(interrupt) {
        Err(error) if error.state() == aurora_datum::SqlState::QUERY_CANCELED => {
            Err(aurora_runtime::Error::Interrupted.into())
        }
        result => Ok(result),
    });
    result?.or_raise(py)
}

type Login = (String, u16, String, String, Option<Vec<u8>>, u32);

fn source_of((host, port, user, password, authorities, server_id): Login) -> MySqlSource {
    MySqlSource {
        host,
        port,
        user,
        password,
        authorities,
        server_id,
    }
}

/// A query of one column that runs at a source.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct MySqlQuery(Mutex<aurora_wire::MySqlQuery>);

#[pymethods]
impl MySqlQuery {
    #[new]
    fn new(py: Python<'_>, source: Login, text: &str) -> PyResult<MySqlQuery> {
        let query = run(py, |interrupt| {
            aurora_wire::MySqlQuery::open(&source_of(source), text, interrupt)
        })?;
        Ok(MySqlQuery(Mutex::new(query)))
    }

    /// The values of up to `most` further rows.
    fn fetch(&self, py: Python<'_>, most: usize) -> PyResult<Vec<String>> {
        run(py, |interrupt| self.0.lock().fetch(most, interrupt))
    }
}

/// Applies the source's transactions after a position, while the state of replication is as expected.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct MySqlApplier(Mutex<aurora_wire::MySqlApplier>);

#[pymethods]
impl MySqlApplier {
    #[new]
    fn new(
        db: &Bound<'_, Cluster>,
        source: Login,
        after: String,
        waits: bool,
        expected: StateChanges,
    ) -> PyResult<MySqlApplier> {
        let source = source_of(source);
        let database = db.get().db.sql.clone();
        let applier = run(db.py(), |interrupt| {
            aurora_wire::MySqlApplier::open(database, &source, (after, waits), expected, interrupt)
        })?;
        Ok(MySqlApplier(Mutex::new(applier)))
    }

    /// Applies up to `most` transactions, and returns their number; None at the end of the log.
    fn apply(&self, py: Python<'_>, most: usize) -> PyResult<Option<usize>> {
        run(py, |interrupt| self.0.lock().apply(most, interrupt))
    }
}
