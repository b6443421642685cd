//! The life of a transaction or view. This file has its state, its begin and its routing to an instance.
//!
//! ```text
//! New ── begin ──> Open ── submit ──> Ended, with a `Submitted` commit ── acknowledge ──> committed
//!                    └── rollback, or a failed commit ──> Ended
//! ```

mod audited;
pub(crate) mod before_commit;
pub(crate) mod commit;
pub(crate) mod execute;
mod memory;
pub(crate) mod number;
mod savepoint;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use aurora_engine::{Attempt, Isolation, Mode, Table, Txn};
use aurora_page::Lsn;
use aurora_runtime::{Connection, Instance, LOCK_TIMEOUT_DEFAULT, PqMode};
use parking_lot::Mutex;

use crate::admin::CheckReadable;
use crate::backend::Backend;
use crate::database::{Commit, Database};
use crate::error::{Error, Result};
use crate::fork::ForkSafe;
use crate::step::{Engine, Waiter};
use crate::table::handle::TableHandle;
use crate::transaction::audited::PendingChanges;

/// The settings of a transaction. The default is read-write with snapshot isolation.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The isolation level.
    pub isolation: Isolation,
    /// Whether writes are rejected.
    pub read_only: bool,
    /// How long a statement waits for a row lock; `None` waits for ever.
    pub lock_timeout: Option<Duration>,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            isolation: Isolation::Snapshot,
            read_only: false,
            lock_timeout: Some(LOCK_TIMEOUT_DEFAULT),
        }
    }
}

enum State {
    New,
    Open(Box<ForkSafe<Txn>>),
    Ended,
}

/// How far a transaction has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    /// It has not begun.
    New,
    /// It is open and reads at this LSN.
    Open(Lsn),
    /// It is in use by another thread.
    Busy,
    /// It was committed or rolled back, or its commit failed.
    Ended,
}

/// A transaction or read-only view. Threads may share it; their statements run one at a time.
pub struct Transaction {
    /// The token that is committed with it.
    pub token: Option<String>,
    /// Its settings.
    pub options: Options,
    db: Database,
    state: Mutex<State>,
    committed: OnceLock<Commit>,
    /// The instance at which it begins; the writer if `None`.
    via: Option<Connection>,
    /// A read-only transaction stays at `via`. A read-write transaction follows the writer.
    stays: AtomicBool,
    is_view: bool,
    /// Set by its first schema change, so that other transactions need not look for drafts.
    pub(crate) changes_schema: AtomicBool,
    /// Set by its first repeatable read.
    keeps_snapshot: AtomicBool,
    /// Whether it commits right after its first statement.
    pub(crate) is_single_statement: AtomicBool,
    id: OnceLock<u64>,
    number: OnceLock<i64>,
    /// Set once it has locked a row without writing it.
    has_locked_row: AtomicBool,
    first_snapshot: OnceLock<Lsn>,
    stages: before_commit::Stages,
    /// The tables that have got a vector index, whose build the commit waits for.
    unlinked: OnceLock<Mutex<Vec<String>>>,
    parallel_query: Mutex<Option<PqMode>>,
    /// The memory for a large commit, until that is acknowledged.
    commit_memory: Mutex<Option<aurora_memory::Claim>>,
    audited: PendingChanges,
}

impl Transaction {
    /// Begins a read-write transaction at READ COMMITTED.
    pub fn read_committed(
        db: &Database,
        waiter: impl Waiter,
        lock_timeout: Option<Duration>,
    ) -> Result<Transaction> {
        let options = Options {
            isolation: Isolation::ReadCommitted,
            read_only: false,
            lock_timeout,
        };
        let txn = Transaction::new(db.clone(), None, options, None);
        txn.begin(waiter).map(|()| txn)
    }

    /// A transaction that has not begun.
    pub fn new(
        db: Database,
        token: Option<String>,
        options: Options,
        via: Option<Connection>,
    ) -> Transaction {
        Transaction {
            token,
            options,
            db: db.in_this_process(),
            state: Mutex::new(State::New),
            committed: OnceLock::new(),
            via,
            stays: AtomicBool::new(false),
            is_view: false,
            changes_schema: AtomicBool::new(false),
            keeps_snapshot: AtomicBool::new(false),
            is_single_statement: AtomicBool::new(false),
            id: OnceLock::new(),
            number: OnceLock::new(),
            has_locked_row: AtomicBool::new(false),
            first_snapshot: OnceLock::new(),
            stages: Default::default(),
            unlinked: OnceLock::new(),
            parallel_query: Mutex::new(None),
            commit_memory: Mutex::new(None),
            audited: PendingChanges::default(),
        }
    }

    /// Opens a view of the state at an LSN, or of the newest durable state. Returns it with its LSN.
    #[inline(never)]
    pub fn view(
        db: Database,
        waiter: impl Waiter,
        via: Option<Connection>,
        at: Option<Lsn>,
    ) -> Result<(Transaction, Lsn)> {
        let options = Options {
            read_only: true,
            ..Options::default()
        };
        let mut view = Transaction::new(db, None, options, via);
        view.is_view = true;
        let txn = match at {
            // The cluster checks that the LSN is within the window.
            Some(at) if !view.db.is_member() => {
                let cluster = view.db.cluster()?.local()?;
                let instance = view.via().map_or_else(|| cluster.engine(), Arc::clone);
                waiter.block(|interrupt| cluster.begin_on(&instance, at, interrupt))?
            }
            at => {
                if let Some(lsn) = at {
                    view.db.call(waiter, CheckReadable { lsn })?;
                }
                view.db.catch_up(waiter)?;
                let begin = |engine: &Engine| engine.begin(Mode::ReadOnly { at });
                view.db.step_at(waiter, view.via(), begin)?
            }
        };
        let lsn = txn.snapshot();
        *view.state.lock() = view.opened(txn);
        Ok((view, lsn))
    }

    /// Begins the transaction and fixes its snapshot.
    #[inline(never)]
    pub fn begin(&self, waiter: impl Waiter) -> Result<()> {
        let mut state = waiter.lock(&self.state);
        state.check_new()?;
        self.db.catch_up(waiter)?;
        let begin = |engine: &Engine| self.begin_at(engine);
        *state = self.opened(self.db.step_at(waiter, self.via(), begin)?);
        Ok(())
    }

    /// Begins without blocking. After false, as during a failover, call [`Transaction::begin`] in a thread.
    pub fn try_begin(&self) -> Result<bool> {
        let Some(mut state) = self.state.try_lock() else {
            return Ok(false);
        };
        state.check_new()?;
        if !self.db.cluster()?.is_current() {
            return Ok(false);
        }
        let begin = |engine: &Engine| self.begin_at(engine);
        let Ok(txn) = self.db.attempt(self.via(), begin)? else {
            return Ok(false);
        };
        *state = self.opened(txn);
        Ok(true)
    }

    fn begin_at(&self, engine: &Engine) -> Attempt<Txn> {
        engine.begin_isolated(self.options.isolation, !self.options.read_only)
    }

    fn opened(&self, mut txn: Txn) -> State {
        if let Ok(Backend::Member(member)) = self.db.cluster_even_if_closed() {
            member.adopt(&mut txn);
        }
        self.stays.store(!txn.is_writable(), Ordering::Release);
        let _ = self.id.set(txn.id().0);
        let _ = self.first_snapshot.set(txn.snapshot());
        State::Open(Box::new(ForkSafe::new(txn)))
    }

    /// Begins a statement that only reads, at the snapshot of the first such statement. Other statements of this
    /// transaction, which is at READ COMMITTED, go on seeing the newest state.
    pub fn begin_repeatable_read(&self, waiter: impl Waiter) -> Result<()> {
        match self.keeps_snapshot.swap(true, Ordering::AcqRel) {
            true => self.later_step(waiter, Engine::begin_repeatable_read),
            false => self.step(waiter, Engine::begin_repeatable_read),
        }
    }

    /// Ends a statement that locks or changes rows. If that has made the first plain read, later ones repeat it.
    pub fn keep_plain_read(&self, waiter: impl Waiter) -> Result<()> {
        if !self.keeps_snapshot()
            && self.later_step(waiter, |_, txn| Attempt::Ok(txn.keep_plain_read()))?
        {
            self.keeps_snapshot.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Whether it comes from [`Transaction::view`]. A view takes no locks.
    #[inline]
    pub fn is_view(&self) -> bool {
        self.is_view
    }

    /// Whether it has begun a repeatable read.
    #[inline]
    pub fn keeps_snapshot(&self) -> bool {
        self.keeps_snapshot.load(Ordering::Acquire)
    }

    /// Notes that it commits right after its first statement, so that a lock at that statement's end delays nobody for long.
    pub fn note_single_statement(&self) {
        self.is_single_statement.store(true, Ordering::Relaxed);
    }

    /// Moves the snapshot to the newest state, whatever the isolation level. It must have done nothing but lock tables.
    pub fn renew_snapshot(&self, waiter: impl Waiter) -> Result<()> {
        if self.is_view {
            return Ok(());
        }
        self.db.catch_up(waiter)?;
        self.later_step(waiter, Engine::renew_snapshot)
    }

    /// Releases the table locks of a transaction that only reads. Its snapshot stays readable.
    pub fn end_reads(&self, waiter: impl Waiter) {
        if let Ok(txn) = waiter.lock(&self.state).open(&self.db) {
            txn.end_reads();
        }
    }

    /// Discards all changes and releases all locks. Does nothing if the transaction has ended.
    pub fn rollback(&self, waiter: impl Waiter) {
        *waiter.lock(&self.state) = State::Ended;
        self.audited.note_rollback();
    }

    /// Its cluster.
    pub fn database(&self) -> &Database {
        &self.db
    }

    /// The default parallel query mode of its scans; `None` uses the cluster's.
    pub fn parallel_query(&self) -> Option<PqMode> {
        *self.parallel_query.lock()
    }

    /// Sets [`Transaction::parallel_query`].
    pub fn set_parallel_query(&self, mode: Option<PqMode>) {
        *self.parallel_query.lock() = mode;
    }

    /// Its id in lock messages, once it has begun.
    pub fn id(&self) -> Option<u64> {
        self.id.get().copied()
    }

    /// How far it has come. Never blocks.
    pub fn phase(&self) -> Phase {
        match self.state.try_lock().as_deref() {
            None => Phase::Busy,
            Some(State::New) => Phase::New,
            Some(State::Open(txn)) => Phase::Open(txn.snapshot()),
            Some(State::Ended) => Phase::Ended,
        }
    }

    /// Whether it accepts statements.
    pub fn is_open(&self) -> bool {
        matches!(self.phase(), Phase::Open(_) | Phase::Busy)
    }

    /// The instance at which its statements run.
    pub fn instance(&self, cluster: &Backend) -> Arc<Instance> {
        self.pinned()
            .map_or_else(|| cluster.instance().into_owned(), Arc::clone)
    }

    fn via(&self) -> Option<&Arc<Instance>> {
        self.via.as_ref().map(Connection::instance)
    }

    #[inline]
    fn pinned(&self) -> Option<&Arc<Instance>> {
        self.via().filter(|_| self.stays.load(Ordering::Acquire))
    }

    /// The read point at which it resolves table names. `None` stands for the newest state: at READ COMMITTED, and
    /// while the transaction is not open. Never blocks.
    pub fn names_at(&self) -> Option<Lsn> {
        if self.options.isolation == Isolation::ReadCommitted {
            return None;
        }
        match self.phase() {
            Phase::Open(snapshot) => Some(snapshot),
            Phase::Busy => self.first_snapshot.get().copied(),
            Phase::New | Phase::Ended => None,
        }
    }

    /// What its own schema changes have made of a name: a table, or none. The outer `None` means that they have not touched it.
    #[inline]
    pub fn drafted(&self, waiter: impl Waiter, name: &str) -> Result<Option<Option<TableHandle>>> {
        self.find_draft(waiter, |txn| txn.drafted(name))
    }

    /// What its schema changes have made of a table, if they have touched it. Fails if they have dropped it.
    #[inline]
    pub fn draft_of(
        &self,
        waiter: impl Waiter,
        table: &TableHandle,
    ) -> Result<Option<TableHandle>> {
        let drafted = self.find_draft(waiter, |txn| txn.draft_of(&table.table))?;
        let unknown = || Error::UnknownTable {
            table: table.table.name.clone(),
        };
        drafted
            .map(|drafted| drafted.ok_or_else(unknown))
            .transpose()
    }

    #[inline]
    fn find_draft(
        &self,
        waiter: impl Waiter,
        find: impl FnOnce(&Txn) -> Option<Option<&Arc<Table>>>,
    ) -> Result<Option<Option<TableHandle>>> {
        if !self.changes_schema.load(Ordering::Acquire) {
            return Ok(None);
        }
        let branch = self.db.cluster()?.engine().branch();
        let handle = |table: &Arc<Table>| TableHandle::new(self.db.clone(), table.clone(), branch);
        Ok(match &*waiter.lock(&self.state) {
            State::Open(txn) => find(txn).map(|table| table.map(handle)),
            _ => None,
        })
    }

    /// The handle that replaces `table` at the transaction's snapshot; `None` if `table` is valid there.
    #[inline]
    pub fn replacement(
        &self,
        waiter: impl Waiter,
        table: &TableHandle,
    ) -> Result<Option<TableHandle>> {
        table.check_owner(&self.db)?;
        if let Some(drafted) = self.draft_of(waiter, table)? {
            return Ok((drafted.table.since != table.table.since).then_some(drafted));
        }
        if !table.may_be_stale(&self.db.cluster()?.engine()) {
            return Ok(None);
        }
        let snapshot = match &*waiter.lock(&self.state) {
            State::Open(txn) => txn.snapshot(),
            // The statement reports that the transaction is not open.
            _ => return Ok(None),
        };
        table.replacement_at(waiter, snapshot)
    }
}

impl State {
    fn check_new(&self) -> Result<()> {
        match self {
            State::New => Ok(()),
            _ => Err(Error::AlreadyBegun),
        }
    }

    /// The engine's transaction, if it is open.
    #[inline]
    fn open(&mut self, db: &Database) -> Result<&mut Txn> {
        match self {
            State::Open(txn) if txn.is_foreign() => db.cluster().and(Err(Error::Ended)),
            State::Open(txn) => Ok(txn.get_mut()),
            State::New => db.cluster().and(Err(Error::NotBegun)),
            State::Ended => db.cluster().and(Err(Error::Ended)),
        }
    }
}
