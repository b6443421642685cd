//! Periodic worker threads, and the maintenance lock. A *round* here is one pass of a worker's loop, not a group
//! commit.

use std::sync::Arc;
use std::time::Duration;

use crate::sync::{Mutex, MutexGuard, planted};
use crate::util::waiters::Parker;

/// The loop of a periodic worker thread, which can be woken early.
#[derive(Default)]
pub struct Rounds {
    thread: Mutex<Option<Arc<Parker>>>,
}

impl Rounds {
    /// Runs the loop. `round` returns how long to sleep, or `None` to stop.
    pub fn run(&self, mut round: impl FnMut() -> Option<Duration>) {
        // Use a separate parker. Otherwise a wait for a commit within a round could consume the wake-up for the next
        // round.
        let parker = match planted("the background sleeps where committers do") {
            true => Parker::current(),
            false => Parker::new(),
        };
        *self.thread.lock() = Some(parker.clone());
        while let Some(limit) = round() {
            parker.park(limit);
        }
    }

    /// Starts the next round at once. Does nothing before the thread has started, because its first round is still due.
    pub fn wake(&self) {
        if let Some(thread) = self.thread.lock().as_ref() {
            thread.wake();
        }
    }
}

/// The maintenance lock. It serializes background work, and admits no new work once the cluster is closed.
#[derive(Default)]
pub struct MaintenanceLock(Mutex<()>);

impl MaintenanceLock {
    /// Takes the lock. Returns `None` if the cluster is closed.
    pub fn begin(&self, is_closed: impl Fn() -> bool) -> Option<MutexGuard<'_, ()>> {
        if planted("closed is asked before the wait for the work") {
            return (!is_closed()).then(|| self.0.lock());
        }
        // Check under the lock, because a close waits only for the current holder.
        let work = self.0.lock();
        (!is_closed()).then_some(work)
    }

    /// Takes the lock with a timeout.
    pub fn begin_within(&self, timeout: Duration) -> Option<MutexGuard<'_, ()>> {
        self.0.try_lock_for(timeout)
    }

    /// Waits for the current holder. Call it after the cluster is marked as closed.
    pub fn end(&self) {
        drop(self.0.lock());
    }
}
