//! A fork-safe condition variable, for long waits.
//!
//! `parking_lot` lists its waiting threads in a global table. A forked child inherits that table, but reuses the memory
//! that its entries point to. This implementation uses a futex, so only the kernel lists the waiters.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::MutexGuard;
use rustix::thread::futex::{self, Flags, Timespec};

/// A futex-based condition variable. Wake-ups may be spurious, so callers must recheck their condition.
#[derive(Debug, Default)]
pub struct Condvar {
    notifications: AtomicU32,
    waiters: AtomicU32,
}

impl Condvar {
    /// A condition variable without waiters.
    pub fn new() -> Condvar {
        Condvar::default()
    }

    pub(crate) fn wait<T>(&self, guard: &mut MutexGuard<'_, T>) {
        self.wait_for(guard, Duration::MAX);
    }

    /// Releases the lock and waits for a notification, for at most `limit`.
    pub fn wait_for<T>(&self, guard: &mut MutexGuard<'_, T>, limit: Duration) {
        self.waiters.fetch_add(1, Ordering::SeqCst);
        let seen = self.notifications.load(Ordering::SeqCst);
        let limit = Timespec::try_from(limit).ok();
        MutexGuard::unlocked(guard, || {
            let _ = futex::wait(&self.notifications, Flags::PRIVATE, seen, limit.as_ref());
        });
        self.waiters.fetch_sub(1, Ordering::SeqCst);
    }

    /// Wakes every waiter.
    #[inline]
    pub fn notify_all(&self) {
        self.notifications.fetch_add(1, Ordering::SeqCst);
        if self.waiters.load(Ordering::SeqCst) > 0 {
            let _ = futex::wake(&self.notifications, Flags::PRIVATE, i32::MAX as u32);
        }
    }
}
