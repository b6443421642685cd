//! Runs SQL statements: by themselves, in a transaction, or in a session.

use std::os::fd::AsRawFd;

use aurora_datum::{Error, SqlState};
use aurora_sql::{DEFAULT_DATABASE, Dialect, Outcome, Request, Session, TransactionStatus};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple};

use crate::db::Db;
use crate::exceptions::invalid_argument;
use crate::host::with_host;
use crate::interpreter::hooks::hooks;
use crate::interpreter::lock::lock;
use crate::session::{OrRaise, raise_sql};
use crate::sql::parameters::{parameters, valid_text};
use crate::sql::result::SqlResult;
use crate::statement::txn::Core;

/// The `text` and `params` arguments of a `sql` method.
pub struct SqlArgs<'a, 'py>(pub &'a Bound<'py, PyAny>, pub Option<&'a Bound<'py, PyAny>>);

impl SqlArgs<'_, '_> {
    /// Runs the statement and commits it.
    pub fn run(self, db: &Db, dialect: Option<&Bound<'_, PyAny>>) -> PyResult<SqlResult> {
        let dialect = dialect_of(dialect)?;
        self.with_request(dialect, |request| db.sql.run(request.in_dialect(dialect)))
    }

    /// Runs the statement in a transaction or view.
    pub fn run_in(self, core: &Core, dialect: Option<&Bound<'_, PyAny>>) -> PyResult<SqlResult> {
        self.run_at(core, None, dialect_of(dialect)?)
    }

    /// The same in a database other than the default one.
    pub fn run_in_database(self, core: &Core, database: Option<&str>) -> PyResult<SqlResult> {
        self.run_at(core, database, Dialect::Postgres)
    }

    /// The same for a query in a view, whose rows are computed as they are read.
    pub fn stream_in_database(self, core: &Core, database: &str) -> PyResult<SqlResult> {
        let transaction_us = core.transaction_us(self.0.py())?;
        self.with_request(Dialect::Postgres, |request| {
            (core.db.sql).run_in(
                &core.txn,
                transaction_us,
                Some(database),
                request.streamed(),
            )
        })
    }

    fn run_at(self, core: &Core, database: Option<&str>, dialect: Dialect) -> PyResult<SqlResult> {
        let transaction_us = core.transaction_us(self.0.py())?;
        self.with_request(dialect, |request| {
            core.db.sql.run_in(
                &core.txn,
                transaction_us,
                database,
                request.in_dialect(dialect),
            )
        })
    }

    fn with_request(
        self,
        dialect: Dialect,
        run: impl FnOnce(Request<'_>) -> aurora_datum::Result<Outcome> + Send,
    ) -> PyResult<SqlResult> {
        let SqlArgs(text, params) = self;
        let py = text.py();
        let not_text = |_| invalid_argument("text", "a SQL statement as a str", text);
        let text = valid_text(text.cast::<PyString>().map_err(not_text)?)?;
        let parameters = &parameters(params)?;
        let outcome = with_host(py, |host| run(Request::new(text, parameters, host)));
        if let (Err(error), Dialect::Postgres) = (&outcome, dialect) {
            hooks(py)?
                .add_sql_hint
                .call1(py, (error.value(py), self.0))?;
        }
        outcome.map(SqlResult::new)
    }
}

/// Converts the `dialect` argument.
fn dialect_of(name: Option<&Bound<'_, PyAny>>) -> PyResult<Dialect> {
    let Some(name) = name else {
        return Ok(Dialect::Postgres);
    };
    match name.extract::<String>().as_deref() {
        Ok("postgresql") => Ok(Dialect::Postgres),
        Ok("mysql") => Ok(Dialect::MySql),
        _ => Err(invalid_argument(
            "dialect",
            "\"postgresql\" or \"mysql\"",
            name,
        )),
    }
}

/// A SQL session, which behaves like a connection to PostgreSQL.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct SqlSession(Mutex<Option<Session>>, Dialect);

impl SqlSession {
    pub fn new(
        py: Python<'_>,
        db: &Db,
        autocommit: bool,
        database: Option<&str>,
        user: Option<&str>,
        dialect: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<SqlSession> {
        let dialect = dialect_of(dialect)?;
        let (sql, name) = (db.sql.clone(), database.unwrap_or(DEFAULT_DATABASE));
        let mut session = with_host(py, |host| match (dialect, user) {
            (Dialect::MySql, Some(user)) => Session::login_mysql(sql, name, user, host),
            (Dialect::MySql, None) => Session::mysql(sql, name, host),
            (Dialect::Postgres, Some(user)) => Session::login(sql, name, user, host),
            (Dialect::Postgres, None) if database.is_some() => Session::connect(sql, name, host),
            (Dialect::Postgres, None) => Ok(Session::new(sql)),
        })?;
        with_host(py, |host| session.apply_stored_settings(host))?;
        session.autocommit = autocommit;
        Ok(SqlSession(Mutex::new(Some(session)), dialect))
    }
}

fn open<'a>(py: Python<'_>, session: &'a mut Option<Session>) -> PyResult<&'a mut Session> {
    let closed = || {
        Error::new(
            SqlState::CONNECTION_DOES_NOT_EXIST,
            "the session is closed; open a new one",
        )
    };
    session.as_mut().ok_or_else(|| raise_sql(py, closed()))
}

fn arrived(session: &Session) -> aurora_datum::Result<Vec<(String, String, i32)>> {
    let taken = session.take_notifications()?;
    Ok(taken
        .iter()
        .map(|of| (of.channel.clone(), of.payload.clone(), of.sender))
        .collect())
}

#[pymethods]
impl SqlSession {
    /// Runs one statement.
    #[pyo3(signature = (text, params=None))]
    pub fn sql(
        &self,
        text: &Bound<'_, PyAny>,
        params: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<SqlResult> {
        let mut session = lock(text.py(), &self.0);
        let session = open(text.py(), &mut session)?;
        SqlArgs(text, params).with_request(self.1, |request| session.run(request))
    }

    /// Commits the open transaction, if any. A failed one is rolled back.
    fn commit(&self, py: Python<'_>) -> PyResult<()> {
        let mut session = lock(py, &self.0);
        let session = open(py, &mut session)?;
        with_host(py, |host| session.commit(host)).map(drop)
    }

    /// Rolls the open transaction back, if any.
    fn rollback(&self, py: Python<'_>) -> PyResult<()> {
        open(py, &mut lock(py, &self.0)).map(Session::rollback)
    }

    /// The channel, the payload and the sender of each notification since the last call.
    fn notifications(&self, py: Python<'_>) -> PyResult<Vec<(String, String, i32)>> {
        let mut session = lock(py, &self.0);
        let session = open(py, &mut session)?;
        with_host(py, move |host| {
            session.receive_notifications(host);
            arrived(session)
        })
    }

    /// Those that have arrived already. It never waits for storage.
    fn _arrived(&self, py: Python<'_>) -> PyResult<Vec<(String, String, i32)>> {
        arrived(open(py, &mut lock(py, &self.0))?).or_raise(py)
    }

    /// A descriptor that is readable when notifications have arrived, or -1 if none can.
    fn _descriptor(&self, py: Python<'_>) -> PyResult<i32> {
        Ok(open(py, &mut lock(py, &self.0))?
            .notification_descriptor()
            .map_or(-1, |fd| fd.as_raw_fd()))
    }

    /// Rolls the open transaction back and ends the session.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        let Some(session) = lock(py, &self.0).take() else {
            return Ok(());
        };
        with_host(py, |host| {
            session.close(host);
            Ok(())
        })
    }

    /// Whether a statement outside a transaction commits by itself.
    #[getter]
    fn autocommit(&self, py: Python<'_>) -> PyResult<bool> {
        Ok(open(py, &mut lock(py, &self.0))?.autocommit)
    }

    #[setter]
    fn set_autocommit(&self, py: Python<'_>, autocommit: bool) -> PyResult<()> {
        let mut session = lock(py, &self.0);
        let session = open(py, &mut session)?;
        if session.autocommit != autocommit && session.status() != TransactionStatus::Idle {
            let message =
                "autocommit cannot be changed inside a transaction; commit or roll back first";
            return Err(raise_sql(
                py,
                Error::new(SqlState::ACTIVE_SQL_TRANSACTION, message),
            ));
        }
        session.autocommit = autocommit;
        Ok(())
    }

    /// "idle", "open" or "failed".
    #[getter]
    fn transaction_status(&self, py: Python<'_>) -> &'static str {
        match lock(py, &self.0).as_ref().map(Session::status) {
            None | Some(TransactionStatus::Idle) => "idle",
            Some(TransactionStatus::Open) => "open",
            Some(TransactionStatus::Failed) => "failed",
        }
    }

    fn __enter__(slf: Py<Self>) -> Py<Self> {
        slf
    }

    #[pyo3(signature = (*_exc))]
    fn __exit__(&self, py: Python<'_>, _exc: &Bound<'_, PyTuple>) -> PyResult<()> {
        self.close(py)
    }

    fn __repr__(&self, py: Python<'_>) -> String {
        let is_closed = lock(py, &self.0).is_none();
        format!(
            "<SqlSession {}>",
            if is_closed {
                "closed"
            } else {
                self.transaction_status(py)
            }
        )
    }
}

/// Splits a script into its complete statements and the rest.
#[pyfunction]
pub fn split_sql(text: &str) -> (Vec<&str>, &str) {
    aurora_sql::split(text)
}

/// The statements of a script, without the empty ones.
#[pyfunction]
pub fn sql_statements<'a>(text: &'a Bound<'_, PyString>) -> PyResult<Vec<&'a str>> {
    Ok(aurora_sql::statements(valid_text(text)?).collect())
}
