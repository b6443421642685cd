//! How the caller blocks, and the time limits on its waits.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState};
use aurora_session::Waiter;
use parking_lot::{Mutex, MutexGuard};

use crate::error::OrSql;

type BlockingCall<'c> =
    dyn FnMut(&dyn Fn() -> bool) -> Result<(), aurora_runtime::Error> + Send + 'c;

/// [`Waiter`] as a trait object, so that the executor is not generic.
pub trait Host {
    /// See [`Waiter::block`].
    fn block(&self, call: &mut BlockingCall<'_>) -> aurora_session::Result<()>;

    /// See [`Waiter::check_interrupt`].
    fn check_interrupt(&self) -> aurora_session::Result<()>;
}

impl<W: Waiter> Host for W {
    fn block(&self, call: &mut BlockingCall<'_>) -> aurora_session::Result<()> {
        Waiter::block(*self, call)
    }

    fn check_interrupt(&self) -> aurora_session::Result<()> {
        Waiter::check_interrupt(*self)
    }
}

/// The [`Waiter`] of a [`Host`].
#[derive(Clone, Copy)]
pub struct Via<'a>(pub &'a dyn Host);

impl Waiter for Via<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> aurora_session::Result<T> {
        let (mut call, mut result) = (Some(call), None);
        self.0.block(&mut |interrupt| {
            result = call.take().map(|call| call(interrupt)).transpose()?;
            Ok(())
        })?;
        result.ok_or_else(|| aurora_runtime::Error::Interrupted.into())
    }

    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        loop {
            if let Some(guard) = mutex.try_lock() {
                return guard;
            }
            // The holder may need what the host releases while it blocks, such as Python's GIL.
            let _ = self.0.block(&mut |_| {
                drop(mutex.lock());
                Ok(())
            });
        }
    }

    fn check_interrupt(self) -> aurora_session::Result<()> {
        self.0.check_interrupt()
    }
}

/// A waiter whose waits end at the statement's deadline.
#[derive(Clone, Copy)]
pub(super) struct Timed<'a> {
    pub host: &'a dyn Host,
    pub deadline: Option<Instant>,
    pub lock_limit: Option<&'a LockLimit>,
}

/// `lock_timeout` for one step. The transaction's own limit is fixed when it begins, but the setting may change later.
pub(super) struct LockLimit {
    timeout: Duration,
    is_waiting: AtomicBool,
    has_expired: AtomicBool,
}

impl LockLimit {
    pub fn new(timeout: Duration) -> LockLimit {
        LockLimit {
            timeout,
            is_waiting: AtomicBool::new(false),
            has_expired: AtomicBool::new(false),
        }
    }

    /// Says whether the next wait is for a row lock.
    pub fn set_waiting(&self, is_waiting: bool) {
        self.is_waiting.store(is_waiting, Ordering::Relaxed);
    }

    fn expires(&self, begun: Instant) -> bool {
        let has_expired =
            self.is_waiting.load(Ordering::Relaxed) && begun.elapsed() >= self.timeout;
        self.has_expired.store(has_expired, Ordering::Relaxed);
        has_expired
    }
}

fn is_past(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| Instant::now() >= deadline)
}

impl Timed<'_> {
    /// Converts the result of a call that used this waiter. An interrupt that a time limit caused names that limit.
    pub fn finish<T>(self, result: aurora_session::Result<T>) -> Result<T> {
        if let Err(aurora_session::Error::Cluster(aurora_runtime::Error::Interrupted)) = &result {
            if is_past(self.deadline) {
                return Err(Error::new(
                    SqlState::QUERY_CANCELED,
                    "canceling statement due to statement timeout",
                ));
            }
            if self
                .lock_limit
                .is_some_and(|limit| limit.has_expired.load(Ordering::Relaxed))
            {
                return Err(Error::new(
                    SqlState::LOCK_NOT_AVAILABLE,
                    "canceling statement due to lock timeout",
                ));
            }
        }
        result.or_sql()
    }
}

impl Waiter for Timed<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> aurora_session::Result<T> {
        let Timed {
            host,
            deadline,
            lock_limit,
        } = self;
        let begun = Instant::now();
        let is_late =
            move || is_past(deadline) || lock_limit.is_some_and(|limit| limit.expires(begun));
        Waiter::block(Via(host), move |interrupt| {
            call(&|| is_late() || interrupt())
        })
    }

    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        Via(self.host).lock(mutex)
    }

    fn check_interrupt(self) -> aurora_session::Result<()> {
        if is_past(self.deadline) {
            return Err(aurora_runtime::Error::Interrupted.into());
        }
        self.host.check_interrupt()
    }
}
