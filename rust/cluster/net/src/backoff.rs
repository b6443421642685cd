//! Lets periodic threads slow down while a cluster is idle, and resume their pace at the first sign of work.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

/// The time without activity after which threads may rest. The follow-up of a commit or a failover ends within it.
const IDLE_AFTER: Duration = Duration::from_secs(2);

/// Tracks whether there was recent activity. Any number of threads may note activity, and rest.
pub struct Backoff {
    /// Set by activity, and cleared when `last_active` takes it into account.
    is_noted: AtomicBool,
    last_active: Mutex<Instant>,
    noted: Condvar,
}

impl Default for Backoff {
    fn default() -> Backoff {
        Backoff {
            is_noted: AtomicBool::new(false),
            last_active: Mutex::new(Instant::now()),
            noted: Condvar::new(),
        }
    }
}

impl Backoff {
    /// Ends the rest of all threads. Under load it costs one read of a flag, so a commit may call it.
    #[inline]
    pub fn note_activity(&self) {
        if !self.is_noted.load(Ordering::Relaxed) && !self.is_noted.swap(true, Ordering::AcqRel) {
            // A thread holds the lock from its check of the flag until it waits.
            drop(self.last_active.lock());
            self.noted.notify_all();
        }
    }

    /// Whether there was no recent activity.
    pub fn is_idle(&self) -> bool {
        self.is_idle_since(&mut self.last_active.lock())
    }

    /// If idle, waits up to `limit` for activity and returns true. Otherwise returns false at once, and the caller
    /// makes its usual short pause.
    pub fn rest(&self, limit: Duration) -> bool {
        let mut last_active = self.last_active.lock();
        let is_idle = self.is_idle_since(&mut last_active);
        if is_idle {
            self.noted.wait_for(&mut last_active, limit);
        }
        is_idle
    }

    fn is_idle_since(&self, last_active: &mut Instant) -> bool {
        if self.is_noted.swap(false, Ordering::AcqRel) {
            *last_active = Instant::now();
        }
        last_active.elapsed() >= IDLE_AFTER
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn activity_ends_a_rest_and_prevents_the_next() {
        let backoff = Backoff::default();
        *backoff.last_active.lock() -= IDLE_AFTER;
        assert!(backoff.rest(Duration::ZERO));
        std::thread::scope(|scope| {
            scope.spawn(|| backoff.rest(Duration::from_secs(3600)));
            backoff.note_activity();
        });
        assert!(!backoff.is_idle());
    }
}
