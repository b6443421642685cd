//! Periodic worker threads, and the maintenance lock.

use std::sync::Arc;
use std::time::Duration;

use crate::sync::{Mutex, MutexGuard, planted};
use crate::util::waiters::Parker;

/// A thread that does what there is to do, sleeps, and can be woken.
#[derive(Default)]
pub(crate) struct Rounds {
    thread: Mutex<Option<Arc<Parker>>>,
}

impl Rounds {
    /// The body of the thread. Each round says for how long it may sleep afterwards; none ends it.
    pub(crate) fn make(&self, mut round: impl FnMut() -> Option<Duration>) {
        // A place of its own. Where it waits for a commit within a round, a wake-up would end that wait, and be lost for the next round.
        let parker = match planted("the background sleeps where committers do") {
            true => Parker::current(),
            false => Parker::new(),
        };
        *self.thread.lock() = Some(parker.clone());
        while let Some(limit) = round() {
            parker.park(limit);
        }
    }

    /// Has the next round begin at once. Before the thread has begun there is nothing to end: its first round is to come.
    pub(crate) fn wake(&self) {
        if let Some(thread) = self.thread.lock().as_ref() {
            thread.wake();
        }
    }
}

/// The right to do the background's work: one has it at a time, and nobody once the cluster is closed.
#[derive(Default)]
pub(crate) struct Work(Mutex<()>);

impl Work {
    /// Waits for the right; none where the cluster was closed meanwhile.
    pub(crate) fn begin(&self, is_closed: impl Fn() -> bool) -> Option<MutexGuard<'_, ()>> {
        if planted("closed is asked before the wait for the work") {
            return (!is_closed()).then(|| self.0.lock());
        }
        // Asked under the lock: whoever closes waits for the one who has it, and for nobody after him.
        let work = self.0.lock();
        (!is_closed()).then_some(work)
    }

    /// The lock, unless it stays taken for so long.
    pub(crate) fn begin_within(&self, patience: Duration) -> Option<MutexGuard<'_, ()>> {
        self.0.try_lock_for(patience)
    }

    /// Once the cluster is closed: when this returns, nobody works any more.
    pub(crate) fn end(&self) {
        drop(self.0.lock());
    }
}
