//! A transaction of the session as the blocking classes, the asyncio classes and views share it.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use aurora_engine::Txn;
use aurora_page::Lsn;
use aurora_runtime::Connection;
use aurora_session::{Database, Engine, Options, Phase, Progress, Statement, Transaction};
use pyo3::prelude::*;

use crate::db::Db;
use crate::interpreter::allocator::give_back_soon;
use crate::session::{Gil, OrRaise};
use crate::statement::commit::PyCommit;
use crate::statement::ops::Operation;
use crate::statement::triggered::{at_once, needs_triggers};
use crate::table::definition::replace;
use crate::table::handle::PyTable;
use crate::table::named::{drafted_table, table_named};

/// A transaction or view. Its methods call the session and raise its errors.
pub struct Core {
    pub db: Arc<Db>,
    pub txn: Arc<Transaction>,
    /// When its first SQL statement began. This is the value of `now()`.
    pub first_sql_us: OnceLock<i64>,
}

impl Deref for Core {
    type Target = Transaction;

    fn deref(&self) -> &Transaction {
        &self.txn
    }
}

impl Core {
    /// A transaction that begins when it is entered, at the instance `via` or else at the writer.
    pub fn new(
        db: Arc<Db>,
        token: Option<String>,
        options: Options,
        via: Option<Connection>,
    ) -> Core {
        let txn = Transaction::new(db.session.clone(), token, options, via);
        Core::of(db, txn)
    }

    /// See [`Transaction::view`].
    pub fn view(
        py: Python<'_>,
        db: Arc<Db>,
        via: Option<Connection>,
        at: Option<Lsn>,
    ) -> PyResult<(Core, Lsn)> {
        let (txn, lsn) = Transaction::view(db.session.clone(), Gil(py), via, at).or_raise(py)?;
        Ok((Core::of(db, txn), lsn))
    }

    pub fn of(db: Arc<Db>, txn: impl Into<Arc<Transaction>>) -> Core {
        Core {
            db,
            txn: txn.into(),
            first_sql_us: OnceLock::new(),
        }
    }

    /// The handle for the definition that the transaction sees of a table, given by handle or by name.
    pub fn table<'py>(&self, table: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyTable>> {
        let Ok(table) = table.cast::<PyTable>() else {
            if let Some(drafted) = drafted_table(&self.db, &self.txn, table)? {
                return Ok(drafted);
            }
            // A transaction may write to a table that was created after it began.
            let or_newer = !self.options.read_only;
            let named = table_named(&self.db, table, self.names_at(), or_newer)?;
            return self.table(&named);
        };
        replace(table, self.txn.replacement(Gil(table.py()), table.get()))
    }

    /// Runs an operation to its end.
    pub fn run<'py>(&self, py: Python<'py>, mut op: impl Operation) -> PyResult<Bound<'py, PyAny>> {
        let statement = Attached(py, &mut op);
        match self.txn.execute(Gil(py), statement) {
            Err(error) if needs_triggers(&error) => op.run_triggered(py, self),
            done => done.or_raise(py),
        }
    }

    /// Commits and waits until the commit is durable.
    pub fn commit(&self, py: Python<'_>) -> PyResult<()> {
        // This keeps the GIL, so that the next thread's snapshot has the commit and does not conflict with it.
        let submitted = self.txn.submit(Gil(py)).or_raise(py)?;
        give_back_soon();
        let commit = self.txn.wait_committed(Gil(py), submitted);
        commit.map(drop).or_raise(py)
    }

    /// The commit, once it is durable.
    pub fn committed(&self) -> Option<PyCommit> {
        self.txn.committed().cloned().map(PyCommit::from)
    }

    /// See [`Transaction::rollback`].
    pub fn roll_back(&self, py: Python<'_>) {
        self.txn.rollback(Gil(py));
    }

    /// The `repr` of a transaction of this class.
    pub fn describe(&self, class: &str) -> String {
        let state = match (self.txn.committed(), self.txn.phase()) {
            (Some(commit), _) => format!("committed at LSN {}", commit.lsn),
            (_, Phase::Busy) => "in use by another thread".to_owned(),
            (_, Phase::New) => "not yet entered".to_owned(),
            (_, Phase::Open(snapshot)) => format!("open at LSN {snapshot}"),
            (_, Phase::Ended) => "ended".to_owned(),
        };
        format!("<{class} {state}>")
    }
}

/// An operation with the GIL, as a statement of the session.
///
/// The operation is a trait object, so that the session's loops of attempts and waits are compiled once.
struct Attached<'a, 'py>(Python<'py>, &'a mut dyn Operation);

impl<'py> Statement for Attached<'_, 'py> {
    type Output = Bound<'py, PyAny>;

    fn writes(&self) -> bool {
        self.1.writes()
    }

    fn may_cascade(&self) -> bool {
        self.1.may_cascade()
    }

    fn writes_in_steps(&self) -> bool {
        self.1.writes_in_steps()
    }

    #[inline]
    fn attempt(
        &mut self,
        _: &Database,
        engine: &Engine,
        txn: &mut Txn,
    ) -> aurora_session::Tried<Self::Output> {
        self.1
            .attempt(self.0, engine, txn)
            .map_err(|halt| at_once(halt.into()))
    }
}

/// An operation that an event loop drives.
pub struct Call<O> {
    pub op: O,
    state: aurora_session::Call,
}

impl<O: Operation> Call<O> {
    pub fn new(op: O) -> Call<O> {
        let state = aurora_session::Call::default();
        Call { op, state }
    }
}

/// A [`Call`] of any operation.
pub trait AnyCall: Send {
    /// Whether the call commits the transaction.
    fn is_commit(&self) -> bool {
        false
    }

    /// See [`Transaction::poll`]. By default the call needs a thread.
    fn poll<'py>(&mut self, _: Python<'py>, _: &Core) -> PyResult<Progress<Bound<'py, PyAny>>> {
        Ok(Progress::Blocked)
    }

    /// See [`Transaction::resume`].
    fn resume<'py>(
        &mut self,
        py: Python<'py>,
        core: &Core,
    ) -> PyResult<Progress<Bound<'py, PyAny>>>;
}

impl<O: Operation> AnyCall for Call<O> {
    fn poll<'py>(&mut self, py: Python<'py>, core: &Core) -> PyResult<Progress<Bound<'py, PyAny>>> {
        let statement = &mut Attached(py, &mut self.op);
        match core.poll(&mut self.state, statement) {
            Err(error) if needs_triggers(&error) => Ok(Progress::Blocked),
            progress => progress.or_raise(py),
        }
    }

    fn resume<'py>(
        &mut self,
        py: Python<'py>,
        core: &Core,
    ) -> PyResult<Progress<Bound<'py, PyAny>>> {
        let statement = &mut Attached(py, &mut self.op);
        match core.resume(Gil(py), &mut self.state, statement) {
            Err(error) if needs_triggers(&error) => {
                self.op.run_triggered(py, core).map(Progress::Done)
            }
            progress => progress.or_raise(py),
        }
    }
}
