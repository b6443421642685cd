//! The cluster for asyncio: awaitable operations, and commits that wait without a thread.
//!
//! - An operation is tried at once, on the loop's thread. If it is done, its awaitable is complete ([`Ready`]) and the
//!   loop is not involved; what it does otherwise is in `pending`.
//! - A commit gets its LSN at once and registered with the volume under an id. The volume's eventfd is a reader of
//!   the loop: one wake-up takes every commit that the VDL has passed and resolves their futures.

use std::sync::Arc;

use aurora_session::Progress;
use parking_lot::Mutex;
use pyo3::exceptions::PyRuntimeError;
use pyo3::gc::{PyTraverseError, PyVisit};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyDict;

use crate::cluster::handle::Cluster;
use crate::convert::iterable::bounded;
use crate::db::Db;
use crate::event_loop::cancel::{CancelCommit, Cancelable};
use crate::event_loop::in_flight::InFlight;
use crate::event_loop::pending::{AsyncCore, require_loop};
use crate::event_loop::ready::Ready;
use crate::exceptions::{Raise, is_a};
use crate::interpreter::allocator::give_back_soon;
use crate::interpreter::hooks::hooks;
use crate::session::{Gil, OrRaise};
use crate::statement::lookup::Get;
use crate::statement::ops::{GetMany, Operation};
use crate::statement::range::{NextRow, RowIterator};
use crate::statement::txn::{AnyCall, Call, Core};
use crate::statement::waiting::{LockTimeout, options};
use crate::table::arguments;
use crate::table::definition::readable;
use crate::transaction::blocking::Transaction;
use crate::transaction::methods::with_methods;
use crate::transaction::savepoint::AsyncSavepoint;

type Job = Box<dyn FnOnce(Python<'_>) -> PyResult<Py<PyAny>> + Send>;

/// An operation that goes on in the loop's thread pool.
#[pyclass(module = "aurora_engine._engine", frozen)]
struct Later(Mutex<Option<Job>>);

#[pymethods]
impl Later {
    fn __call__(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        match self.0.lock().take() {
            Some(job) => job(py),
            None => Err(PyRuntimeError::new_err("an operation runs once")),
        }
    }
}

fn later<'py>(
    py: Python<'py>,
    job: impl FnOnce(Python<'_>) -> PyResult<Py<PyAny>> + Send + 'static,
) -> PyResult<Bound<'py, PyAny>> {
    let event_loop = require_loop(py)?;
    let later = Bound::new(py, Later(Mutex::new(Some(Box::new(job)))))?;
    event_loop.call_method1(intern!(py, "run_in_executor"), (py.None(), later))
}

/// A function of Python's that blocks, and waits for no row's lock.
struct InThread(Py<PyAny>);

impl AnyCall for InThread {
    fn resume<'py>(&mut self, py: Python<'py>, _: &Core) -> PyResult<Progress<Bound<'py, PyAny>>> {
        self.0.bind(py).call0().map(Progress::Done)
    }
}

/// A commit that could not be submitted at once.
struct SlowCommit(Py<CancelCommit>);

impl AnyCall for SlowCommit {
    fn is_commit(&self) -> bool {
        true
    }

    fn resume<'py>(
        &mut self,
        py: Python<'py>,
        core: &Core,
    ) -> PyResult<Progress<Bound<'py, PyAny>>> {
        let submitted = core
            .submit(Cancelable(Gil(py), self.0.get()))
            .or_raise(py)?;
        give_back_soon();
        if let Some(commit) = submitted.forwarded() {
            self.0.get().set_commit(py, commit);
        }
        core.wait_committed(Gil(py), submitted).or_raise(py)?;
        Ok(Progress::Done(py.None().into_bound(py)))
    }
}

/// The asynchronous side of a cluster.
#[pyclass(module = "aurora_engine._engine", subclass, frozen)]
pub struct Aio {
    /// The cluster.
    #[pyo3(get)]
    cluster: Py<Cluster>,
    db: Arc<Db>,
    in_flight: Arc<InFlight>,
}

#[pymethods]
impl Aio {
    #[new]
    fn new(cluster: &Bound<'_, Cluster>) -> Aio {
        let this = cluster.get();
        Aio {
            cluster: cluster.clone().unbind(),
            db: this.db.clone(),
            in_flight: this.in_flight.clone(),
        }
    }

    /// The cluster keeps its asynchronous side, which keeps the cluster: the collector must see that.
    fn __traverse__(&self, visit: PyVisit<'_>) -> Result<(), PyTraverseError> {
        visit.call(&self.cluster)
    }

    /// A transaction: `async with db.aio.transaction() as tx`.
    #[pyo3(signature = (*, isolation="snapshot", read_only=false, token=None, lock_timeout=LockTimeout::default()))]
    fn transaction(
        &self,
        py: Python<'_>,
        isolation: &str,
        read_only: bool,
        #[pyo3(from_py_with = arguments::token_if_any)] token: Option<String>,
        lock_timeout: LockTimeout,
    ) -> PyResult<AsyncTransaction> {
        let options = options(py, isolation, read_only, lock_timeout)?;
        let core = Core::new(self.db.clone(), token, options, None);
        Ok(AsyncTransaction(AsyncCore::new(
            core,
            self.in_flight.clone(),
        )))
    }

    /// Returns the newest durable row of a key, or None.
    #[pyo3(signature = (table, key, *, columns=None))]
    fn get<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        key: &Bound<'py, PyAny>,
        columns: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let again = || self.again(Cluster::get, table, key, columns);
        if !self.db.cluster(py)?.is_current() {
            return later(py, again());
        }
        let get = Get::new(table, key, columns, |table| readable(&self.db, table))?;
        let cluster = self.db.cluster(py)?;
        match get.quick(py, cluster, &cluster.engine())? {
            Some(row) => Ready::with(py, row),
            None => self.read(py, get, again()),
        }
    }

    /// Returns the newest durable rows of many keys, with None for each missing key.
    #[pyo3(signature = (table, keys, *, columns=None))]
    fn get_many<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        keys: &Bound<'py, PyAny>,
        columns: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let keys = bounded("keys", keys)?;
        let again = self.again(Cluster::get_many, table, &keys, columns);
        if !self.db.cluster(py)?.is_current() {
            return later(py, again);
        }
        let get = GetMany::new(&readable(&self.db, table)?, &keys, columns)?;
        self.read(py, get, again)
    }
}

/// [`Cluster::get`] or [`Cluster::get_many`].
type BlockingRead = for<'py> fn(
    &Cluster,
    &Bound<'py, PyAny>,
    &Bound<'py, PyAny>,
    Option<&Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyAny>>;

impl Aio {
    /// The same lookup from its beginning, for the thread pool. There it can wait to catch up with the cluster's owner.
    fn again(
        &self,
        read: BlockingRead,
        table: &Bound<'_, PyAny>,
        key: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
    ) -> impl FnOnce(Python<'_>) -> PyResult<Py<PyAny>> + Send + use<> {
        let cluster = self.cluster.clone_ref(table.py());
        let (table, key) = (table.clone().unbind(), key.clone().unbind());
        let columns = columns.map(|columns| columns.clone().unbind());
        move |py| {
            let columns = columns.as_ref().map(|columns| columns.bind(py));
            read(cluster.get(), table.bind(py), key.bind(py), columns).map(Bound::unbind)
        }
    }

    /// Reads what is durable now, in the pool if not at once. If the cluster goes back meanwhile, `again` asks it anew.
    fn read<'py>(
        &self,
        py: Python<'py>,
        op: impl Operation,
        again: impl FnOnce(Python<'_>) -> PyResult<Py<PyAny>> + Send + 'static,
    ) -> PyResult<Bound<'py, PyAny>> {
        let (core, _) = Core::view(py, self.db.clone(), None, None)?;
        let mut call = Call::new(op);
        match call.poll(py, &core) {
            Ok(Progress::Done(row)) => return Ready::with(py, row),
            Err(error) if !is_a(py, &error, "HistoryChanged") => return Err(error),
            _ => {}
        }
        later(py, move |py| match core.run(py, call.op) {
            Err(error) if is_a(py, &error, "HistoryChanged") => again(py),
            read => read.map(Bound::unbind),
        })
    }
}

/// A transaction on an event loop. Leaving its `async with` statement commits it, or rolls it back on an error.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct AsyncTransaction(Arc<AsyncCore>);

impl AsyncTransaction {
    fn state(&self) -> &Arc<Core> {
        &self.0.core
    }

    fn iterate(
        &self,
        _: Python<'_>,
        open: impl FnOnce(&Arc<Core>) -> PyResult<RowIterator>,
    ) -> PyResult<AsyncRowIterator> {
        Ok(AsyncRowIterator {
            rows: Arc::new(open(&self.0.core)?),
            txn: self.0.clone(),
        })
    }

    fn run<'py, O: Operation>(
        &self,
        py: Python<'py>,
        make: impl FnOnce() -> PyResult<O>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.0.run(py, make)
    }

    /// Commits. Returns the future of the commit, or `None` if it is already durable.
    ///
    /// `watched` asks for a future that [`AsyncCore::watch_commit`] accepts, which costs more than a plain one.
    fn finish<'py>(&self, py: Python<'py>, watched: bool) -> PyResult<Option<Bound<'py, PyAny>>> {
        self.0.check_loop(py)?;
        let core = &self.0.core;
        if self.0.is_busy(py)? {
            self.0.roll_back(py)?;
            let message = "an operation was not awaited before the commit, so the transaction was rolled back";
            return Err(Raise::new(py, "AsyncMisuse", message).err());
        }
        if let Err(error) = self.0.check_block(py) {
            self.0.roll_back(py)?;
            return Err(error);
        }
        if let Some(unseen) = self.0.unseen(py) {
            self.0.roll_back(py)?;
            let message = "an operation failed and was not awaited before the commit, so the transaction was rolled back";
            let error = Raise::new(py, "AsyncMisuse", message).err();
            error.set_cause(py, Some(unseen));
            return Err(error);
        }
        let slow = |waits| self.commit_slowly(py, waits).map(Some);
        let submitted = match core.try_submit().or_raise(py)? {
            Progress::Done(submitted) => submitted,
            Progress::Durable(held) => return slow(Progress::Durable(held)),
            Progress::Lock(wait) => return slow(Progress::Lock(wait)),
            Progress::Blocked => return slow(Progress::Blocked),
        };
        give_back_soon();
        if submitted.is_durable(core.db.cluster(py)?) {
            core.acknowledge(submitted, Ok(())).or_raise(py)?;
            return Ok(None);
        }
        let event_loop = self.0.event_loop(py)?;
        let forwarded = submitted.forwarded();
        let future = match watched {
            true => self.0.new_future(&event_loop)?,
            false if forwarded.is_some() => hooks(py)?
                .cancelable_future
                .bind(py)
                .call1((&event_loop,))?,
            false => event_loop.call_method0(intern!(py, "create_future"))?,
        };
        if let Some(commit) = forwarded {
            let cancel = CancelCommit::new(core);
            cancel.set_commit(py, commit);
            future.setattr(intern!(py, "on_cancel"), Py::new(py, cancel)?)?;
        }
        self.0
            .in_flight
            .wait(&event_loop, &future, core, submitted)?;
        Ok(Some(future))
    }

    /// Returns the future of a commit that could not be submitted at once.
    fn commit_slowly<'py>(
        &self,
        py: Python<'py>,
        waits: Progress<Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let cancel = Py::new(py, CancelCommit::new(&self.0.core))?;
        let commit = SlowCommit(cancel.clone_ref(py));
        let future = self.0.enqueue(py, commit, Some(waits))?;
        future.setattr(intern!(py, "on_cancel"), cancel)?;
        Ok(future)
    }
}

with_methods!(
    [writes(AsyncRowIterator)],
    impl AsyncTransaction {
        fn __repr__(&self) -> String {
            self.0.core.describe("AsyncTransaction")
        }

        fn __aenter__<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
            let (py, this) = (slf.py(), slf.get());
            this.0.settle_here(py)?;
            if this.0.core.try_begin().or_raise(py)? {
                return Ready::with(py, slf.into_any());
            }
            let (core, entered) = (this.0.core.clone(), slf.unbind().into_any());
            later(py, move |py| {
                core.begin(Gil(py)).or_raise(py)?;
                Ok(entered)
            })
        }

        #[pyo3(signature = (kind, error, traceback, /))]
        fn __aexit__<'py>(
            &self,
            py: Python<'py>,
            kind: &Bound<'py, PyAny>,
            error: &Bound<'py, PyAny>,
            traceback: &Bound<'py, PyAny>,
        ) -> PyResult<Bound<'py, PyAny>> {
            let _ = (error, traceback);
            if !kind.is_none() {
                self.0.roll_back(py)?;
                return Ready::nothing(py);
            }
            let commit = match self.0.unseen_commit(py)? {
                None if self.0.core.is_open() => self.finish(py, false)?,
                commit => commit,
            };
            commit.map_or_else(|| Ready::nothing(py), Ok)
        }

        /// Calls a function with the transaction's schema editor, in a thread and in order with the other operations.
        fn change_schema<'py>(
            slf: &Bound<'py, Self>,
            change: &Bound<'py, PyAny>,
        ) -> PyResult<Bound<'py, PyAny>> {
            hooks(slf.py())?
                .async_change_schema
                .bind(slf.py())
                .call1((slf, change))
        }

        /// Starts a query over a table or key range. It sees the transaction's own changes.
        #[pyo3(signature = (table, lo=None, hi=None, **options))]
        fn scan<'py>(
            slf: &Bound<'py, Self>,
            table: &Bound<'py, PyAny>,
            lo: Option<&Bound<'py, PyAny>>,
            hi: Option<&Bound<'py, PyAny>>,
            options: Option<&Bound<'py, PyDict>>,
        ) -> PyResult<Bound<'py, PyAny>> {
            let scan = hooks(slf.py())?.async_scan.bind(slf.py());
            scan.call((slf, table, lo, hi), options)
        }

        /// Runs one SQL statement in a thread, in order with the transaction's other operations.
        #[pyo3(signature = (text, params=None, *, dialect=None))]
        fn sql<'py>(
            slf: &Bound<'py, Self>,
            text: &Bound<'py, PyAny>,
            params: Option<&Bound<'py, PyAny>>,
            dialect: Option<&Bound<'py, PyAny>>,
        ) -> PyResult<Bound<'py, PyAny>> {
            let sql = hooks(slf.py())?.async_sql.bind(slf.py());
            sql.call1((slf, text, params, dialect))
        }

        /// Restores rows of a table to their state at a point in time.
        #[pyo3(signature = (table, from_, r#where=None))]
        fn restore_rows<'py>(
            slf: &Bound<'py, Self>,
            table: &Bound<'py, PyAny>,
            from_: &Bound<'py, PyAny>,
            r#where: Option<&Bound<'py, PyAny>>,
        ) -> PyResult<Bound<'py, PyAny>> {
            let restore = hooks(slf.py())?.async_restore_rows.bind(slf.py());
            restore.call1((slf, table, from_, r#where))
        }

        /// The same transaction as a thread uses it.
        fn _blocking(&self) -> Transaction {
            Transaction::new(self.0.core.clone())
        }

        /// Calls a function that only reads in the loop's thread pool, in its turn among the operations.
        fn _in_thread<'py>(&self, py: Python<'py>, read: Py<PyAny>) -> PyResult<Bound<'py, PyAny>> {
            self.0.start(py, InThread(read))
        }

        /// Sets a savepoint: `async with tx.savepoint()`.
        #[pyo3(signature = (name=None))]
        fn savepoint(
            &self,
            py: Python<'_>,
            #[pyo3(from_py_with = arguments::savepoint_if_any)] name: Option<String>,
        ) -> PyResult<AsyncSavepoint> {
            self.check_idle(py)?;
            AsyncSavepoint::new(py, &self.0, name)
        }

        /// Undoes the changes since the newest savepoint of this name. The savepoint stays.
        fn rollback_to<'py>(
            &self,
            py: Python<'py>,
            #[pyo3(from_py_with = arguments::savepoint)] name: String,
        ) -> PyResult<Bound<'py, PyAny>> {
            self.check_idle(py)?;
            self.0.core.rollback_to_named(Gil(py), &name).or_raise(py)?;
            Ready::nothing(py)
        }

        /// Removes the newest savepoint of this name and all later ones. The changes stay.
        fn release<'py>(
            &self,
            py: Python<'py>,
            #[pyo3(from_py_with = arguments::savepoint)] name: String,
        ) -> PyResult<Bound<'py, PyAny>> {
            self.check_idle(py)?;
            self.0.core.release_named(Gil(py), &name).or_raise(py)?;
            Ready::nothing(py)
        }

        /// Discards all changes and ends the transaction.
        fn rollback<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
            self.0.check_loop(py)?;
            self.0.roll_back(py)?;
            Ready::nothing(py)
        }

        /// Commits now, instead of at the end of the async with statement.
        fn commit<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
            if self.0.unseen_commit(py)?.is_some() {
                return Err(aurora_session::Error::Ended).or_raise(py);
            }
            let Some(future) = self.finish(py, true)? else {
                return Ready::nothing(py);
            };
            self.0.watch_commit(&future)?;
            Ok(future)
        }
    }
);

impl AsyncTransaction {
    /// Refuses what is done at once while operations are under way: it would overtake them.
    fn check_idle(&self, py: Python<'_>) -> PyResult<()> {
        self.0.check_loop(py)?;
        self.0.check_block(py)?;
        if !self.0.is_busy(py)? {
            return Ok(());
        }
        let message = "an operation is still in progress: await it before using a savepoint";
        Err(Raise::new(py, "AsyncMisuse", message).err())
    }
}

/// The rows of a range, on an event loop.
#[pyclass(module = "aurora_engine._engine", frozen, generic)]
pub struct AsyncRowIterator {
    rows: Arc<RowIterator>,
    txn: Arc<AsyncCore>,
}

#[pymethods]
impl AsyncRowIterator {
    fn __aiter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    fn __anext__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.txn.run(py, || Ok(NextRow(self.rows.clone())))
    }

    fn __aenter__<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        Ready::with(slf.py(), slf.clone().into_any())
    }

    #[pyo3(signature = (*_exc))]
    fn __aexit__<'py>(
        &self,
        py: Python<'py>,
        _exc: &Bound<'py, pyo3::types::PyTuple>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.aclose(py)
    }

    /// Ends the iteration and frees the pages it holds.
    fn aclose<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.rows.close(py);
        Ready::nothing(py)
    }
}
