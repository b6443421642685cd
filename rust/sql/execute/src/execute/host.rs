//! How the caller blocks, and the time limits on its waits.

use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState, interrupt};
use aurora_runtime::with_deadline;
use aurora_session::{Host, Via, Waiter};
use aurora_sql_catalog::error::{OrSql, cluster_cause};
use parking_lot::{Mutex, MutexGuard};

/// A waiter whose waits end at the statement's deadline.
#[derive(Clone, Copy)]
pub struct Timed<'a> {
    pub host: &'a dyn Host,
    pub deadline: Option<Instant>,
    pub lock_timeout: Option<Duration>,
}

fn is_past(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| Instant::now() >= deadline)
}

/// The error of a statement that has run for too long.
pub fn statement_timeout() -> Error {
    let message = "canceling statement due to statement timeout";
    Error::new(SqlState::QUERY_CANCELED, message).mysql(3024)
}

impl<'a> Timed<'a> {
    /// A waiter for a statement that starts now.
    #[inline]
    pub fn starting(host: &'a dyn Host, limit: Option<Duration>) -> Timed<'a> {
        Timed {
            host,
            deadline: limit.and_then(|limit| Instant::now().checked_add(limit)),
            lock_timeout: None,
        }
    }

    /// Does work in which an interrupt or the deadline also stops functions.
    #[inline]
    pub fn watch<T>(self, work: impl FnOnce() -> T) -> T {
        interrupt::watching(&|| self.check(), work)
    }

    /// Converts the result of a call that used this waiter.
    pub fn finish<T>(self, result: aurora_session::Result<T>) -> Result<T> {
        result.or_sql().map_err(|error| self.explain(error))
    }

    /// Fails if the statement was interrupted or is past its deadline. If memory is short, it may wait or fail.
    pub fn check(self) -> Result<()> {
        self.finish(Waiter::check_interrupt(self))
    }

    /// An interrupt that the deadline caused names `statement_timeout`.
    pub fn explain(self, error: Error) -> Error {
        match cluster_cause(&error) {
            Some(aurora_runtime::Error::Interrupted) if is_past(self.deadline) => {
                statement_timeout()
            }
            _ => error,
        }
    }
}

impl Waiter for Timed<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> aurora_session::Result<T> {
        let deadline = self.deadline;
        Waiter::block(Via(self.host), move |interrupt| {
            with_deadline(deadline, || call(&|| is_past(deadline) || interrupt()))
        })
    }

    fn lock_timeout(self) -> Option<Duration> {
        self.lock_timeout
    }

    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        Via(self.host).lock(mutex)
    }

    fn check_interrupt(self) -> aurora_session::Result<()> {
        let check = || match is_past(self.deadline) {
            true => Err(aurora_runtime::Error::Interrupted.into()),
            false => self.host.check_interrupt(),
        };
        let room = aurora_memory::check(&|| check().is_err());
        check()?;
        Ok(room?)
    }
}
