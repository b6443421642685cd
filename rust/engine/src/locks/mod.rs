//! Row, table and advisory locks. Waiters are served in order. A lock is held until the commit has its LSN, or until
//! the transaction rolls back, wholly or to a savepoint that releases locks.
//!
//! `table` is the state machine, with `deadlock` and `gates`. `packed` holds the row locks of large transactions. This
//! module adds a briefly held mutex, and the driver's [`LockWaker`], which is notified of grants outside the mutex.
//! Each transaction works through its [`TxnLockSet`]. `readers`, `reading` and `closings` keep plain reads out of a table.
//!
//! A step that must wait joins the queue and returns `Stop::WaitLock`. The driver retries the step when it is woken, or
//! calls [`Engine::cancel_lock_wait`] on a timeout.

mod closings;
mod deadlock;
pub(crate) mod forwarded;
mod gates;
mod grant_cache;
mod mode;
mod own_table;
mod packed;
mod ranges;
mod readers;
mod reading;
mod set;
mod spans;
mod spec;
mod table;
#[cfg(test)]
mod tests;

use std::sync::{Arc, OnceLock};

use aurora_page::Lsn;
use serde::{Deserialize, Serialize};

use crate::error::EngineError;
use crate::lock_wait::{LockName, TxnId};
use crate::locks::forwarded::ForwardedLocks;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicU64, Ordering};

pub(crate) use closings::ReaderAction;
pub(crate) use gates::COMMIT_GATE_LOCK;
pub use gates::{COMMIT_GATE, WRITERS_ENTRY, WRITERS_GATE};
pub use mode::LockMode;
pub(crate) use own_table::StepAt;
pub(crate) use packed::PackingLimits;
pub(crate) use ranges::{KeyRange, RangeLock};
pub(crate) use set::TxnLockSet;
pub(crate) use spans::Span;
pub use spec::ADVISORY_PREFIX;
pub(crate) use spec::{
    LockId, LockSpec, announcement_lock, first_table_lock, key_hash, key_lock, scratch_lock,
    span_lock, table_lock, unchecked_rows_lock,
};
pub use table::LockEntry;
use table::LockTable;

/// The most locks to check or release per acquisition of the lock table's mutex, which every writer needs.
const LOCK_BATCH_MAX: usize = 1024;

/// What to do about a row that another transaction has locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum LockWaitPolicy {
    /// Wait for it.
    #[default]
    Wait,
    /// Fail with [`crate::EngineError::LockNotAvailable`].
    NoWait,
    /// Skip the row, as `SKIP LOCKED` does.
    Skip,
}

/// Wakes transactions whose locks were granted. The driver implements it.
pub trait LockWaker: Send + Sync {
    /// Wakes these transactions, and should do nothing else. The releasing thread calls it with no engine lock held.
    fn wake(&self, granted: &[TxnId]);
}

/// The locks of a volume. All its instances share them, so that a transaction keeps its locks when another instance
/// becomes the writer.
#[derive(Default)]
pub(crate) struct Locks {
    pub table: Mutex<LockTable>,
    pub waker: OnceLock<Arc<dyn LockWaker>>,
    /// In the sequencer: notified of the locks granted to followers.
    pub guest_waker: OnceLock<Arc<dyn LockWaker>>,
    /// In the sequencer: the id of the member in its process, and the waker for that member's transactions.
    own_waker: OnceLock<(u32, Arc<dyn LockWaker>)>,
    /// In the sequencer: tells it from the other sequencers that its process has had.
    term: u64,
    /// In a follower: the last `term` that it has given to a sequencer.
    last_term: AtomicU64,
    /// In a follower: the client for the sequencer's lock table, used instead of `table`.
    pub forwarded: Option<ForwardedLocks>,
    pub readers: Arc<readers::Readers>,
    /// The LSN of the newest commit.
    pub newest: AtomicU64,
    last_txn_id: AtomicU64,
    limits: PackingLimits,
}

impl Locks {
    pub fn local(limits: PackingLimits) -> Locks {
        Locks {
            limits,
            ..Locks::default()
        }
    }

    /// In a follower: the locks of the sequencer with which its process takes over.
    pub fn of_next_term(&self, limits: PackingLimits) -> Locks {
        Locks {
            term: 1 + self.last_term.fetch_add(1, Ordering::Relaxed),
            ..Locks::local(limits)
        }
    }

    pub fn forwarded(mut forwarded: ForwardedLocks, limits: PackingLimits) -> Locks {
        forwarded.limits = limits;
        let locks = Locks {
            last_txn_id: AtomicU64::new(TxnId::base_of(forwarded.follower).0),
            forwarded: Some(forwarded),
            ..Locks::local(limits)
        };
        locks.readers.restart(true);
        locks
    }

    /// Whether the transaction has locked all of these rows for a write, and holds all of these table locks.
    pub fn holds_all(&self, txn: TxnId, rows: &[LockId], tables: &[LockSpec]) -> bool {
        let has_rows = |batch: &[LockId]| {
            let table = self.table.lock();
            batch.iter().all(|row| table.may_write(txn, *row))
        };
        rows.chunks(LOCK_BATCH_MAX).all(has_rows)
            && tables
                .iter()
                .all(|spec| self.table.lock().holds(txn, *spec))
    }

    pub fn wake(&self, granted: &[TxnId]) {
        if granted.is_empty() {
            return;
        }
        if let Some((member, waker)) = self.own_waker.get() {
            waker.wake(granted);
            if granted.iter().all(|txn| txn.follower() == *member) {
                return;
            }
        }
        let wakers = self.waker.get().into_iter().chain(self.guest_waker.get());
        wakers.for_each(|waker| waker.wake(granted));
    }

    /// Changes the table, and wakes the transactions that `change` lists. It also gets the LSN of the newest commit.
    #[inline]
    fn change_table(&self, change: impl FnOnce(&mut LockTable, Lsn, &mut Vec<TxnId>)) {
        let (mut table, mut woken) = (self.table.lock(), Vec::new());
        change(
            &mut table,
            Lsn(self.newest.load(Ordering::Acquire)),
            &mut woken,
        );
        drop(table);
        self.wake(&woken);
    }

    /// Cancels a wait, and returns the timeout error. Returns `None` if the lock was granted after all.
    pub fn cancel_wait(&self, txn: TxnId, waited_ms: u64) -> Option<EngineError> {
        let mut left = None;
        self.change_table(|table, _, woken| left = table.cancel_wait(txn, woken));
        let (LockName { table, key }, holder) = left?;
        Some(EngineError::LockTimeout {
            table,
            key,
            holder,
            waited_ms,
        })
    }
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
