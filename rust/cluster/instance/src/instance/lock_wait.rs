//! Row lock waits: threads are parked, and event loops get a completion.
//!
//! No wake-up is lost. A waiter registers here, then asks the engine whether it still has to wait. A releaser first
//! grants the lock in the engine, then checks for a waiter here.

use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{LockWait, LockWaker, TxnId};
use aurora_os::error::{Error, Result};
use aurora_os::sync::{Instant, Mutex, planted};
use aurora_os::util::waiters::Parker;
use aurora_os::util::wakeups::time_to_next_poll;
use aurora_volume::volume::INTERRUPT_EVERY;
use aurora_volume::volume::completions::CompletionQueue;
use rustc_hash::FxHashMap;

use crate::instance::set::Instances;

/// How long a step waits for a lock unless its caller says otherwise.
pub const LOCK_TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);

/// The interval between interrupt polls grows by this much per waiter.
const POLL_PER_WAITER: Duration = Duration::from_micros(500);

/// Who is woken when a lock wait ends.
pub enum Waiter {
    /// A parked thread.
    Thread(Arc<Parker>),
    /// An event loop, which is notified by posting this id to the completion queue.
    Event(u64),
}

/// The lock waiters, by transaction.
pub struct LockWaiters {
    completions: Arc<CompletionQueue>,
    waiting: Mutex<FxHashMap<TxnId, Waiter>>,
}

impl LockWaiters {
    /// Starts without waiters. Event loops are notified through `completions`.
    pub fn new(completions: Arc<CompletionQueue>) -> LockWaiters {
        LockWaiters {
            completions,
            waiting: Mutex::default(),
        }
    }

    /// Records whom to wake when the wait of `txn` ends.
    pub fn register(&self, txn: TxnId, waiter: Waiter) {
        self.waiting.lock().insert(txn, waiter);
    }

    /// Removes a waiter. Returns true if it was still registered, in which case no wake-up is delivered.
    pub fn unregister(&self, txn: TxnId) -> bool {
        self.waiting.lock().remove(&txn).is_some()
    }

    /// The number of waiters.
    pub fn count(&self) -> usize {
        self.waiting.lock().len()
    }

    /// How long a thread sleeps before it polls its interrupt. The interval grows with the number of waiters, because
    /// thousands of threads that woke at the usual rate would leave the lock holders no CPU time.
    ///
    /// A thread that is woken for its interrupt need not poll. But an earlier wake-up may have been for both a lock and
    /// an interrupt, so that holds only if it `has_polled` since.
    pub fn poll_interval(&self, has_polled: bool) -> Duration {
        let poll = INTERRUPT_EVERY.max(POLL_PER_WAITER * self.count() as u32);
        match has_polled {
            true => time_to_next_poll(poll),
            false => poll,
        }
    }

    /// Has every waiting thread look at its lock again.
    pub(crate) fn wake_threads(&self) {
        for waiter in self.waiting.lock().values() {
            if let Waiter::Thread(parker) = waiter {
                parker.wake();
            }
        }
    }

    /// Ends every wait when the cluster closes.
    pub fn close(&self) {
        let all = std::mem::take(&mut *self.waiting.lock());
        self.notify(all.into_values().collect(), || Err(Error::Closed));
    }

    fn notify(&self, waiters: Vec<Waiter>, outcome: impl Fn() -> Result<()>) {
        let mut events = Vec::new();
        for waiter in waiters {
            match waiter {
                Waiter::Thread(parker) => parker.wake(),
                Waiter::Event(id) => events.push((id, outcome())),
            }
        }
        self.completions.push(events);
    }
}

impl LockWaker for LockWaiters {
    fn wake(&self, granted: &[TxnId]) {
        let mut waiting = self.waiting.lock();
        let waiters = granted.iter().filter_map(|txn| waiting.remove(txn));
        let waiters: Vec<Waiter> = waiters.collect();
        drop(waiting);
        self.notify(waiters, || Ok(()));
    }
}

impl Instances {
    /// Waits until the lock is granted. A `limit` of `None` means no timeout.
    pub fn wait_lock(
        &self,
        wait: &LockWait,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let begun = Instant::now();
        let (parker, mut has_polled) = (Parker::current(), false);
        loop {
            self.locks
                .register(wait.txn, Waiter::Thread(parker.clone()));
            if self.storage.is_closed() {
                // The close has woken only those that had registered.
                has_polled = false;
            }
            let rechecks = !planted("no look after registering for a lock");
            if rechecks && !self.writer().is_lock_awaited(wait) {
                self.locks.unregister(wait.txn);
                return Ok(());
            }
            let left = limit.map(|limit| limit.saturating_sub(begun.elapsed()));
            let poll = self.locks.poll_interval(has_polled);
            let woken = parker.park(left.unwrap_or(poll).min(poll));
            self.locks.unregister(wait.txn);
            has_polled = !woken;
            if woken {
                continue;
            }
            let failed = if self.storage.is_closed() {
                Some(Error::Closed)
            } else if interrupt() {
                Some(Error::Interrupted)
            } else if limit.is_some_and(|limit| begun.elapsed() >= limit) {
                return self.time_out(wait, begun.elapsed());
            } else {
                None
            };
            if let Some(error) = failed {
                let _ = self.writer().cancel_lock_wait(wait, 0);
                return Err(error);
            }
        }
    }

    fn time_out(&self, wait: &LockWait, waited: Duration) -> Result<()> {
        let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
        match self.writer().cancel_lock_wait(wait, waited_ms) {
            Some(error) => Err(error.into()),
            None => Ok(()),
        }
    }

    /// Posts `id` to the completion queue when the wait ends, or at once if it has ended already.
    pub fn notify_lock(&self, wait: &LockWait, id: u64) {
        self.locks.register(wait.txn, Waiter::Event(id));
        let outcome = if self.storage.is_closed() {
            Err(Error::Closed)
        } else if self.writer().is_lock_awaited(wait)
            || planted("no look after registering an event for a lock")
        {
            return;
        } else {
            Ok(())
        };
        if self.locks.unregister(wait.txn) || planted("an event is told of its lock twice") {
            self.volume.completions.push(vec![(id, outcome)]);
        }
    }

    /// Ends an event loop's wait after its timeout. Succeeds if the wait had ended already.
    pub fn cancel_lock_wait(&self, wait: &LockWait, waited: Duration) -> Result<()> {
        self.time_out(wait, waited).inspect_err(|_| {
            self.locks.unregister(wait.txn);
        })
    }

    /// Ends a wait whose caller no longer wants the lock.
    pub fn abandon_lock_wait(&self, wait: &LockWait) {
        let _ = self.writer().cancel_lock_wait(wait, 0);
        self.locks.unregister(wait.txn);
    }
}
