//! The open cluster that the binding's classes share. Its methods call the session and raise its errors.

use std::ops::Deref;
use std::sync::{Arc, Weak};

use aurora_engine::{Table, temporary_owner};
use aurora_page::Lsn;
use aurora_runtime::{Cluster, Error};
pub use aurora_session::Engine;
use aurora_session::{Backend, Database, Halt, OwnerCall, Waiter};
use aurora_sql::SqlDatabase;
use pyo3::prelude::*;
use pyo3::types::PyDict;

use crate::interpreter::exit::{detach, protect_thread};
use crate::session::{Gil, OrRaise};

/// An open cluster.
pub struct Db {
    pub session: Database,
    pub sql: Arc<SqlDatabase>,
    /// The handles that table names stand for. They refer to this `Db`, so the `Cluster` object owns them: a cluster
    /// that is dropped without `close` must still release its directory.
    pub named_tables: Weak<Py<PyDict>>,
}

impl Deref for Db {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.session
    }
}

impl Db {
    /// The names of the tables that are durable now.
    pub fn table_names(&self, py: Python<'_>) -> PyResult<Vec<String>> {
        self.current(py)?;
        let tables = self.run(py, |engine| engine.tables(engine.readable()))?;
        Ok(permanent_names(&tables))
    }

    /// Shares an open cluster.
    pub fn new(session: Database, named_tables: Weak<Py<PyDict>>) -> Arc<Db> {
        Arc::new(Db {
            sql: SqlDatabase::new(session.clone()),
            session,
            named_tables,
        })
    }

    /// The cluster, unless it is closed, or this is a fork and it is not shared.
    #[inline]
    pub fn cluster(&self, py: Python<'_>) -> PyResult<&Backend> {
        protect_thread();
        self.session.cluster().or_raise(py)
    }

    /// The cluster, for what only an exclusive open can do.
    pub fn local(&self, py: Python<'_>) -> PyResult<&Cluster> {
        self.cluster(py)?.local().or_raise(py)
    }

    /// Runs a call at the cluster's owner.
    pub fn ask<C: OwnerCall>(&self, py: Python<'_>, call: C) -> PyResult<C::Reply> {
        self.session.call(Gil(py), call).or_raise(py)
    }

    /// The cluster, once it has every acknowledged commit. See [`Database::catch_up`].
    #[inline]
    pub fn current(&self, py: Python<'_>) -> PyResult<&Backend> {
        let cluster = self.cluster(py)?;
        if !cluster.is_current() {
            self.session.sync(Gil(py)).or_raise(py)?;
        }
        Ok(cluster)
    }

    /// Runs `call` on [`Db::local`], detached from the interpreter.
    pub fn detached<T: Send>(
        &self,
        py: Python<'_>,
        call: impl FnOnce(&Cluster) -> Result<T, Error> + Send,
    ) -> PyResult<T> {
        let cluster = self.local(py)?;
        detach(py, || call(cluster)).or_raise(py)
    }

    /// The cluster, even if it is closed.
    pub fn cluster_any(&self, py: Python<'_>) -> PyResult<&Backend> {
        self.session.cluster_even_if_closed().or_raise(py)
    }

    /// Runs a step to its end at the writer.
    pub fn run<T, H: Into<Halt>>(
        &self,
        py: Python<'_>,
        step: impl FnMut(&Engine) -> Result<T, H>,
    ) -> PyResult<T> {
        self.session.step(Gil(py), step).or_raise(py)
    }

    /// See [`Database::wait_durable`].
    pub fn wait(&self, py: Python<'_>, lsn: Lsn) -> PyResult<()> {
        self.session.wait_durable(Gil(py), lsn).or_raise(py)
    }
}

/// Calls with the GIL released. A signal such as Ctrl-C ends the call with the signal's exception.
pub fn interruptible<T: Send>(
    py: Python<'_>,
    call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, Error> + Send,
) -> PyResult<T> {
    Gil(py).block(call).or_raise(py)
}

/// The names of those tables that are not temporary.
pub fn permanent_names(tables: &[Arc<Table>]) -> Vec<String> {
    let names = tables.iter().map(|table| &table.name);
    names
        .filter(|name| temporary_owner(name).is_none())
        .cloned()
        .collect()
}
