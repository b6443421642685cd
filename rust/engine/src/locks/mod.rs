//! Row locks: exclusive, first come first served, held until the transaction's commit is numbered or it is rolled back.
//!
//! `table` is the state machine. Here is what the engine puts around it: one mutex, held for a few instructions; what a
//! transaction has ([`Held`]); and the shell's [`LockWaker`], which is told who got a lock, outside of the mutex.
//!
//! A step that must wait answers `Stop::WaitLock`, and has its place in the queue from then on. The shell blocks or awaits,
//! and calls the step again when it is woken, or [`Engine::leave_lock`] when its patience is at an end.

pub(crate) mod remote;
mod table;
#[cfg(test)]
mod tests;

use std::sync::{Arc, OnceLock};

use aurora_page::inject_bug;
use serde::{Deserialize, Serialize};

use crate::error::{EngineError, Stop};
use crate::lock_wait::{LockName, LockWait, TxnId};
use crate::locks::remote::RemoteLocks;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicU64, Ordering};

pub(crate) use table::{Asked, LockTable, Place};

/// What to do about a row that another transaction has locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum LockWaiting {
    /// Wait for it.
    #[default]
    Wait,
    /// Fail with [`EngineError::LockNotAvailable`].
    NoWait,
    /// Go on as if the row were not there.
    Skip,
}

/// The shell's part: it hears who may go on.
pub trait LockWaker: Send + Sync {
    /// These transactions have got the locks that they waited for. Called by whoever gave them back, with no lock of the
    /// engine held: it should only wake.
    fn wake(&self, granted: &[TxnId]);
}

/// The locks of a volume: all its instances share them, so that a transaction keeps its locks when another one becomes the
/// writer.
#[derive(Default)]
pub(crate) struct Locks {
    pub table: Mutex<LockTable>,
    pub waker: OnceLock<Arc<dyn LockWaker>>,
    /// In the sequencer: hears of the locks that followers are granted.
    pub guest_waker: OnceLock<Arc<dyn LockWaker>>,
    /// In a follower: takes the place of `table`.
    pub remote: Option<RemoteLocks>,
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

    pub fn wake(&self, granted: &[TxnId]) {
        if !granted.is_empty() {
            let wakers = self.waker.get().into_iter().chain(self.guest_waker.get());
            wakers.for_each(|waker| waker.wake(granted));
        }
    }
}

/// What taking a lock came to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Taken {
    /// It is the transaction's from now on.
    Now,
    /// It was already.
    Before,
    /// Another transaction has it, and nobody waits.
    Skipped,
}

/// The locks of one transaction. Dropping it gives them back.
pub(crate) struct Held {
    locks: Arc<Locks>,
    txn: TxnId,
    places: Vec<Place>,
    /// The lock for which it waits, or which it has been handed since it last looked.
    waiting: Option<Place>,
    /// A lock that it waited for has come, and it has not looked at the newest state since.
    handed: bool,
    /// Whether [`Locks::remote`] knows the transaction.
    is_remote: bool,
}

impl Held {
    pub fn new(locks: &Arc<Locks>) -> Held {
        Held::of(locks, TxnId(1 + locks.next.fetch_add(1, Ordering::Relaxed)))
    }

    /// The locks of a transaction that has its id already.
    pub fn of(locks: &Arc<Locks>, txn: TxnId) -> Held {
        Held {
            txn,
            locks: locks.clone(),
            places: Vec::new(),
            waiting: None,
            handed: false,
            is_remote: false,
        }
    }

    /// Whether a lock has come since the last time, for which the step that waited did not ask again first.
    pub fn take_handed(&mut self) -> bool {
        match &self.locks.remote {
            Some(remote) => remote.take_handed(self.txn),
            None => std::mem::take(&mut self.handed),
        }
    }

    pub fn txn(&self) -> TxnId {
        self.txn
    }

    /// Takes a lock, or a place in its queue.
    pub fn take(
        &mut self,
        place: Place,
        waiting: LockWaiting,
        name: impl Fn() -> LockName,
    ) -> Result<Taken, Stop> {
        if let Some(remote) = &self.locks.remote {
            self.is_remote = true;
            return remote.take(self.txn, (place, waiting), name);
        }
        inject_bug!(LockNotKept => self.give_back(None));
        let mut table = self.locks.table.lock();
        if let Some(earlier) = self.waiting.take_if(|earlier| *earlier != place) {
            // The step that waited was given up.
            table.leave(self.txn);
            if table.holds(self.txn, earlier) {
                self.places.push(earlier);
                self.handed = true;
            }
        }
        let is_new = self.waiting.is_some() || !table.holds(self.txn, place);
        let queue_as: Option<&dyn Fn() -> LockName> =
            (waiting == LockWaiting::Wait).then_some(&name);
        let asked = table.ask(self.txn, place, queue_as);
        drop(table);
        match asked {
            Asked::Granted => {
                self.waiting = None;
                if is_new {
                    self.places.push(place);
                    Ok(Taken::Now)
                } else {
                    Ok(Taken::Before)
                }
            }
            Asked::Queued => {
                self.waiting = Some(place);
                Err(Stop::WaitLock(LockWait { txn: self.txn }))
            }
            Asked::Busy(_) if waiting == LockWaiting::Skip => Ok(Taken::Skipped),
            Asked::Busy(holder) => {
                let LockName { table, key } = name();
                Err(EngineError::LockNotAvailable { table, key, holder }.into())
            }
            Asked::Deadlock(cycle) => Err(EngineError::Deadlock { cycle }.into()),
        }
    }

    /// Takes locks, one after the other, as long as nobody else holds them: how many the transaction has now, and whether one
    /// is new. While it waits for a lock it takes no others.
    pub fn take_free(&mut self, places: impl ExactSizeIterator<Item = Place>) -> (usize, bool) {
        if self.locks.remote.is_some() {
            return (self.expect(places), self.take_handed());
        }
        inject_bug!(LockNotKept => return (0, false));
        if self.waiting.is_some() {
            return (0, false);
        }
        let (held, mut taken) = (self.places.len(), 0);
        self.places.reserve(places.len());
        let mut table = self.locks.table.lock();
        table.reserve(places.len());
        for place in places {
            match table.take_free(self.txn, place) {
                Some(true) => self.places.push(place),
                Some(false) => {}
                None => break,
            }
            taken += 1;
        }
        (taken, self.places.len() > held)
    }

    /// In a follower, has the next request take these locks too, which saves a round trip for each. Returns how many of
    /// them, from the first on, are known to be held.
    pub fn expect(&mut self, places: impl Iterator<Item = Place>) -> usize {
        let Some(remote) = &self.locks.remote else {
            return 0;
        };
        self.is_remote = true;
        remote.expect(self.txn, places)
    }

    /// Gives everything back.
    pub fn release(&mut self) {
        if std::mem::take(&mut self.is_remote)
            && let Some(remote) = &self.locks.remote
        {
            remote.release(self.txn);
        }
        if self.places.is_empty() && self.waiting.is_none() {
            return;
        }
        let waiting = self.waiting.take();
        if waiting.is_some() {
            self.locks.table.lock().leave(self.txn);
        }
        self.give_back(waiting);
    }

    /// Gives back what it has, and one more.
    fn give_back(&mut self, waiting: Option<Place>) {
        let mut table = self.locks.table.lock();
        let granted = table.release(self.txn, self.places.drain(..).chain(waiting));
        drop(table);
        self.locks.wake(&granted);
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.release();
    }
}
