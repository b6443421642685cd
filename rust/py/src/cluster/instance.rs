//! One instance of a cluster, as an endpoint sees it: views and transactions that run there.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_page::Lsn;
use aurora_runtime::{Connection, WriterChooser};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList};

use crate::cluster::handle::read_point;
use crate::db::{Db, interruptible};
use crate::exceptions::duration_if_any;
use crate::interpreter::attach::attached;
use crate::statement::lookup::Get;
use crate::statement::ops::{GetMany, Operation};
use crate::statement::txn::Core;
use crate::statement::waiting::{LockTimeout, options};
use crate::table::definition::readable_on;
use crate::transaction::blocking::Transaction;
use crate::transaction::view::View;

/// What an endpoint has shown so far.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct ReadSession(aurora_runtime::ReadSession);

#[pymethods]
impl ReadSession {
    #[new]
    fn new() -> ReadSession {
        ReadSession(aurora_runtime::ReadSession::default())
    }

    fn saw(&self, lsn: u64) {
        self.0.saw(Lsn(lsn));
    }

    #[pyo3(signature = (vdl=None))]
    fn owed(&self, vdl: Option<u64>) -> u64 {
        self.0.owed(vdl.map_or(Lsn::MAX, Lsn)).0
    }
}

/// An instance: the writer or a replica.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Instance {
    db: Arc<Db>,
    pub instance: Arc<aurora_runtime::Instance>,
}

impl Instance {
    pub fn new(db: Arc<Db>, instance: Arc<aurora_runtime::Instance>) -> Instance {
        Instance { db, instance }
    }

    fn connect(&self) -> Option<Connection> {
        Some(Connection::open(&self.instance))
    }

    fn read<'py>(&self, py: Python<'py>, op: impl Operation) -> PyResult<Bound<'py, PyAny>> {
        let (core, _) = Core::view(py, self.db.clone(), self.connect(), None)?;
        core.run(py, op)
    }

    /// The engine that serves the instance's reads. In a shared cluster, it changes with the owner.
    fn engine(&self, py: Python<'_>) -> PyResult<Cow<'_, Arc<aurora_runtime::Instance>>> {
        Ok(self.db.cluster_any(py)?.engine_for(Some(&self.instance)))
    }
}

#[pymethods]
impl Instance {
    /// The instance's name.
    #[getter]
    fn name(&self) -> &str {
        self.instance.name()
    }

    /// ``writer``, ``replica``, ``fenced`` or ``crashed``.
    #[getter]
    fn role(&self) -> &'static str {
        self.instance.role().name()
    }

    /// The promotion tier. Tier 0 is promoted first.
    #[getter]
    fn tier(&self) -> u8 {
        self.instance.tier()
    }

    /// The instance class.
    #[getter]
    fn instance_class(&self) -> &str {
        self.instance.class()
    }

    /// Readers on this instance see every commit up to this LSN.
    #[getter]
    fn lsn(&self, py: Python<'_>) -> PyResult<u64> {
        Ok(self.engine(py)?.readable().0)
    }

    /// The number of views and transactions that are open on this instance.
    #[getter]
    fn connections(&self) -> usize {
        self.instance.connections()
    }

    fn __repr__(&self) -> String {
        let (name, role) = (self.instance.name(), self.role());
        format!("<Instance {name} ({role})>")
    }

    /// A consistent view on this instance.
    #[pyo3(signature = (*, at=None, after=None, timeout_s=None))]
    fn view(
        &self,
        py: Python<'_>,
        at: Option<&Bound<'_, PyAny>>,
        after: Option<&Bound<'_, PyAny>>,
        timeout_s: Option<f64>,
    ) -> PyResult<View> {
        let lsn = read_point(&self.db, at, after, |after| {
            let limit = duration_if_any(py, "timeout", timeout_s)?;
            if self.engine(py)?.readable() < after {
                let cluster = self.db.cluster(py)?;
                interruptible(py, |interrupt| {
                    cluster.wait_until_visible(&self.instance, after, limit, interrupt)
                })?;
            }
            Ok(())
        })?;
        View::new(py, self.db.clone(), self.connect(), lsn)
    }

    /// A transaction on this instance. Only the writer accepts one that writes.
    #[pyo3(signature = (*, isolation="snapshot", read_only=true, token=None, lock_timeout=LockTimeout::default()))]
    fn transaction(
        &self,
        py: Python<'_>,
        isolation: &str,
        read_only: bool,
        token: Option<String>,
        lock_timeout: LockTimeout,
    ) -> PyResult<Transaction> {
        let options = options(py, isolation, read_only, lock_timeout)?;
        let core = Core::new(self.db.clone(), token, options, self.connect());
        Ok(Transaction::new(core))
    }

    /// The row with a key as this instance sees it now, or None.
    #[pyo3(signature = (table, key, *, columns=None))]
    fn get<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        key: &Bound<'py, PyAny>,
        columns: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let cluster = self.db.current(py)?;
        let engine = self.engine(py)?;
        let get = Get::new(table, key, columns, |table| {
            readable_on(&self.db, &engine, table)
        })?;
        match get.quick(py, cluster, &engine)? {
            Some(row) => Ok(row),
            None => self.read(py, get),
        }
    }

    /// The rows with the given keys as this instance sees them now.
    #[pyo3(signature = (table, keys, *, columns=None))]
    fn get_many<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        keys: &Bound<'py, PyAny>,
        columns: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.db.current(py)?;
        let engine = self.engine(py)?;
        let table = readable_on(&self.db, &engine, table)?;
        self.read(py, GetMany::new(&table, keys, columns)?)
    }

    /// Crashes the instance. It stops responding, and failure detection finds it.
    fn _crash(&self) {
        self.instance.crash();
    }

    /// Pauses or resumes a replica's redo apply.
    fn _pause(&self, paused: bool) {
        self.instance.pause(paused);
    }
}

/// A Python function as the policy that chooses among candidates. Whatever it raises, the built-in rule decides.
pub fn policy(choose: Py<PyAny>) -> WriterChooser {
    Arc::new(move |candidates| {
        attached(|py| {
            let list = PyList::empty(py);
            for candidate in candidates {
                let out = PyDict::new(py);
                out.set_item("name", &candidate.name).ok()?;
                out.set_item("tier", candidate.tier).ok()?;
                let class = aurora_runtime::CLASSES.get(usize::from(candidate.class));
                out.set_item("instance_class", class).ok()?;
                out.set_item("lsn", candidate.applied.0).ok()?;
                list.append(out).ok()?;
            }
            let answer = choose.call1(py, (list,));
            match answer {
                Ok(name) => name.extract::<String>(py).ok(),
                Err(error) => {
                    error.write_unraisable(py, Some(choose.bind(py)));
                    None
                }
            }
        })
    })
}
