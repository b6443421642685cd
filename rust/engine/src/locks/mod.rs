//! Row and table locks. They are granted in FIFO order, and held until the commit has its LSN or the transaction rolls
//! back.
//!
//! `table` is the state machine. This module adds a briefly held mutex, each transaction's set of locks
//! ([`TxnLockSet`]), and the driver's [`LockWaker`], which is notified of grants outside the mutex.
//!
//! A step that must wait joins the queue and returns `Stop::WaitLock`. The driver retries the step when it is woken, or
//! calls [`Engine::cancel_lock_wait`] on a timeout.

pub(crate) mod commit_gate;
pub(crate) mod remote;
mod table;
#[cfg(test)]
mod tests;

use std::hash::BuildHasher;
use std::sync::{Arc, OnceLock};

use aurora_page::{Lsn, ObjectId, inject_bug};
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::error::{EngineError, Stop};
use crate::lock_wait::{LockName, LockWait, TxnId};
use crate::locks::remote::RemoteLocks;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicU64, Ordering};

pub use commit_gate::COMMIT_GATE;
use table::{COMMIT_GATE_ID, WRITERS_GATE_ID};
pub use table::{LockEntry, LockMode};
pub(crate) use table::{LockId, LockSpec, LockTable, RequestOutcome};

/// The most locks to check or release per acquisition of the lock table's mutex, which every writer needs.
const LOCK_BATCH_MAX: usize = 1024;

/// What to do about a row that another transaction has locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum LockWaitPolicy {
    /// Wait for it.
    #[default]
    Wait,
    /// Fail with [`EngineError::LockNotAvailable`].
    NoWait,
    /// Skip the row, as `SKIP LOCKED` does.
    Skip,
}

/// Wakes transactions whose locks were granted. The driver implements it.
pub trait LockWaker: Send + Sync {
    /// Wakes these transactions, and should do nothing else. The releasing thread calls it with no engine lock held.
    fn wake(&self, granted: &[TxnId]);
}

/// The locks of a volume: all its instances share them, so that a transaction keeps its locks when another one becomes
/// the writer.
#[derive(Default)]
pub(crate) struct Locks {
    pub table: Mutex<LockTable>,
    pub waker: OnceLock<Arc<dyn LockWaker>>,
    /// In the sequencer: notified of the locks granted to followers.
    pub guest_waker: OnceLock<Arc<dyn LockWaker>>,
    /// In a follower: the client for the sequencer's lock table, used instead of `table`.
    pub remote: Option<RemoteLocks>,
    /// The LSN of the newest commit.
    pub newest: AtomicU64,
    next: AtomicU64,
}

impl Locks {
    pub fn remote(remote: RemoteLocks) -> Locks {
        Locks {
            next: AtomicU64::new(TxnId::base_of(remote.follower).0),
            remote: Some(remote),
            ..Locks::default()
        }
    }

    /// Whether the transaction holds all of these locks.
    pub fn holds_all(&self, txn: TxnId, specs: impl Iterator<Item = LockSpec>) -> bool {
        let mut specs = specs.peekable();
        while specs.peek().is_some() {
            let table = self.table.lock();
            if !specs
                .by_ref()
                .take(LOCK_BATCH_MAX)
                .all(|spec| table.holds(txn, spec))
            {
                return false;
            }
        }
        true
    }

    pub fn wake(&self, granted: &[TxnId]) {
        if !granted.is_empty() {
            let wakers = self.waker.get().into_iter().chain(self.guest_waker.get());
            wakers.for_each(|waker| waker.wake(granted));
        }
    }
}

/// The table name of the writers' gate. While it is locked, a transaction that holds no locks waits before it writes.
/// Other transactions continue, so all tables soon become free, and no writer deadlocks with a session that locks many
/// tables.
pub const WRITERS_GATE: &str = "aurora.internal.writers_gate";

/// Builds the lock request for a table. The lock id derives from the name, so it also covers a table that does not
/// exist yet.
pub(crate) fn table_lock(name: &str, mode: LockMode) -> LockSpec {
    let lock_id = match name {
        WRITERS_GATE => WRITERS_GATE_ID,
        COMMIT_GATE => COMMIT_GATE_ID,
        _ => FxBuildHasher.hash_one(name),
    };
    LockSpec { lock_id, mode }
}

/// Builds the request for the lock that stops the sweep from dropping a scratch table, a hidden table that DDL is
/// filling.
pub(crate) fn scratch_lock(name: &str) -> LockSpec {
    table_lock(name, LockMode::Write)
}

/// The outcome of taking a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Acquisition {
    /// The lock was newly acquired.
    Acquired,
    /// The transaction already held the lock.
    AlreadyHeld,
    /// Another transaction holds the lock, and the caller chose to skip it.
    Skipped,
}

/// The locks of one transaction, which are released on drop.
pub(crate) struct TxnLockSet {
    locks: Arc<Locks>,
    txn: TxnId,
    lock_ids: Vec<LockId>,
    /// The tables on which the transaction holds an intention lock, so that it may lock their rows. Each id is paired
    /// with `Table::since`, because a rename changes that LSN and needs a new lock.
    tables: SmallVec<[(ObjectId, Lsn); 4]>,
    /// The lock that the transaction is queued for. It may have been granted since the last attempt.
    waiting: Option<LockSpec>,
    /// Whether an awaited lock was granted and the snapshot has not been refreshed since.
    has_new_grant: bool,
    /// Whether the transaction has state in [`Locks::remote`], which must be released too.
    is_remote: bool,
}

impl TxnLockSet {
    pub fn new(locks: &Arc<Locks>) -> TxnLockSet {
        TxnLockSet::of(locks, TxnId(1 + locks.next.fetch_add(1, Ordering::Relaxed)))
    }

    /// Creates an empty lock set for an existing transaction id.
    pub fn of(locks: &Arc<Locks>, txn: TxnId) -> TxnLockSet {
        TxnLockSet {
            txn,
            locks: locks.clone(),
            lock_ids: Vec::new(),
            tables: SmallVec::new(),
            waiting: None,
            has_new_grant: false,
            is_remote: false,
        }
    }

    /// Returns and clears the flag that an awaited lock was granted and the snapshot has not been refreshed since.
    pub fn take_new_grant(&mut self) -> bool {
        match &self.locks.remote {
            Some(remote) => remote.take_new_grant(self.txn),
            None => std::mem::take(&mut self.has_new_grant),
        }
    }

    pub fn txn(&self) -> TxnId {
        self.txn
    }

    /// Whether the transaction holds the intention lock that lets it lock rows of this table.
    #[inline]
    pub fn has_table(&self, table: (ObjectId, Lsn)) -> bool {
        self.tables.contains(&table)
    }

    /// Takes a table's lock and then that of one of its rows. A follower asks for both in one request.
    pub fn take_with_table(
        &mut self,
        (id, table): ((ObjectId, Lsn), LockSpec),
        row: LockSpec,
        waiting: LockWaitPolicy,
        name: impl Fn() -> LockName,
    ) -> Result<Acquisition, Stop> {
        // `SKIP LOCKED` applies only to rows, so wait for the table's lock.
        let for_table = if waiting == LockWaitPolicy::Skip {
            LockWaitPolicy::Wait
        } else {
            waiting
        };
        let table_name = || LockName {
            key: String::new(),
            ..name()
        };
        if let Some(remote) = &self.locks.remote {
            self.is_remote = true;
            if let Some(taken) = remote.take_with_table(self.txn, table, (row, waiting), &name)? {
                self.tables.push(id);
                return Ok(taken);
            }
        }
        self.take(table, for_table, table_name)?;
        self.tables.push(id);
        self.take(row, waiting, name)
    }

    /// Takes a lock, or joins its queue.
    pub fn take(
        &mut self,
        spec: LockSpec,
        waiting: LockWaitPolicy,
        name: impl Fn() -> LockName,
    ) -> Result<Acquisition, Stop> {
        if let Some(remote) = &self.locks.remote {
            self.is_remote = true;
            return remote.take(self.txn, (spec, waiting), name);
        }
        inject_bug!(LockReleasedEarly => self.release_batch(None));
        let (mut table, mut granted) = (self.locks.table.lock(), Vec::new());
        if let Some(earlier) = self.waiting.take_if(|earlier| *earlier != spec) {
            // The step that waited for `earlier` was abandoned, so leave that queue. Keep the lock if it was granted
            // meanwhile.
            table.leave(self.txn, &mut granted);
            if table.holds(self.txn, earlier) {
                self.lock_ids.push(earlier.lock_id);
                self.has_new_grant = true;
            }
        }
        let is_new = self.waiting.is_some() || !table.holds(self.txn, spec);
        let queue_as: Option<&dyn Fn() -> LockName> =
            (waiting == LockWaitPolicy::Wait).then_some(&name);
        let is_stopped =
            queue_as.is_some() && table.is_stopped(self.txn, spec) && commit_gate::stops(&name());
        let asked = if is_stopped {
            table.wait_for_commits(self.txn, name())
        } else if self.lock_ids.is_empty() && table.is_gated(self.txn, spec) {
            table.wait_at_gate(self.txn, spec, queue_as)
        } else {
            table.request(self.txn, spec, queue_as)
        };
        drop(table);
        self.locks.wake(&granted);
        match asked {
            RequestOutcome::Granted => {
                self.waiting = None;
                if is_new {
                    self.lock_ids.push(spec.lock_id);
                    Ok(Acquisition::Acquired)
                } else {
                    Ok(Acquisition::AlreadyHeld)
                }
            }
            RequestOutcome::Queued => {
                self.waiting = Some(spec);
                Err(Stop::WaitLock(LockWait { txn: self.txn }))
            }
            RequestOutcome::Busy(_) if waiting == LockWaitPolicy::Skip => Ok(Acquisition::Skipped),
            RequestOutcome::Busy(holder) => {
                let LockName { table, key } = name();
                Err(EngineError::LockNotAvailable { table, key, holder }.into())
            }
            RequestOutcome::Deadlock(cycle) => Err(EngineError::Deadlock { cycle }.into()),
        }
    }

    /// Takes locks in order until one is busy. Returns how many of `specs` are now held, and whether any is new. Takes
    /// none while the transaction waits for a lock or the commit gate is closed.
    pub fn try_acquire(&mut self, specs: impl ExactSizeIterator<Item = LockSpec>) -> (usize, bool) {
        self.try_acquire_unless(specs, LockTable::stops_commits)
    }

    /// As [`TxnLockSet::try_acquire`], for locks that the commit gate has already let through.
    pub fn take_admitted(&mut self, specs: impl ExactSizeIterator<Item = LockSpec>) -> usize {
        self.try_acquire_unless(specs, |_| false).0
    }

    fn try_acquire_unless(
        &mut self,
        specs: impl ExactSizeIterator<Item = LockSpec>,
        is_stopped: impl FnOnce(&LockTable) -> bool,
    ) -> (usize, bool) {
        if self.locks.remote.is_some() {
            return (
                self.expect(specs.map(|spec| spec.lock_id)),
                self.take_new_grant(),
            );
        }
        inject_bug!(LockReleasedEarly => return (0, false));
        if self.waiting.is_some() {
            return (0, false);
        }
        let (held, mut taken) = (self.lock_ids.len(), 0);
        self.lock_ids.reserve(specs.len());
        let mut table = self.locks.table.lock();
        if is_stopped(&table) {
            return (0, false);
        }
        table.reserve(specs.len());
        for spec in specs {
            if self.lock_ids.is_empty() && table.is_gated(self.txn, spec) {
                break;
            }
            match table.try_acquire(self.txn, spec) {
                Some(true) => self.lock_ids.push(spec.lock_id),
                Some(false) => {}
                None => break,
            }
            taken += 1;
        }
        (taken, self.lock_ids.len() > held)
    }

    /// In a follower, adds these exclusive locks to the next request, which saves a round trip for each. Returns the
    /// length of the prefix of `lock_ids` that is already held.
    pub fn expect(&mut self, lock_ids: impl Iterator<Item = LockId>) -> usize {
        let Some(remote) = &self.locks.remote else {
            return 0;
        };
        self.is_remote = true;
        remote.expect(self.txn, lock_ids)
    }

    /// Releases all locks.
    pub fn release(&mut self) {
        if std::mem::take(&mut self.is_remote)
            && let Some(remote) = &self.locks.remote
        {
            remote.release(self.txn);
        }
        self.tables.clear();
        while !self.lock_ids.is_empty() || self.waiting.is_some() {
            let waiting = self.waiting.take();
            self.release_batch(waiting);
        }
    }

    /// Releases the awaited lock and one batch of the newest held locks. So rows are usually released before their
    /// table.
    fn release_batch(&mut self, waiting: Option<LockSpec>) {
        let (mut table, mut granted) = (self.locks.table.lock(), Vec::new());
        if waiting.is_some() {
            table.leave(self.txn, &mut granted);
        }
        let kept = self.lock_ids.len().saturating_sub(LOCK_BATCH_MAX);
        let lock_ids = self
            .lock_ids
            .drain(kept..)
            .chain(waiting.map(|spec| spec.lock_id));
        let newest = Lsn(self.locks.newest.load(Ordering::Acquire));
        table.release((self.txn, newest), lock_ids, &mut granted);
        drop(table);
        self.locks.wake(&granted);
    }
}

impl Drop for TxnLockSet {
    fn drop(&mut self) {
        self.release();
    }
}
