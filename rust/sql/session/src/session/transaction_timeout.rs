//! `transaction_timeout`, which limits a transaction's statements and the time between them.
//!
//! The deadline is in the session's shared state, because a procedure that commits moves it while its statement runs.

use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState};
use aurora_session::Host;
use aurora_sql_execute::Timed;
use aurora_sql_system::client::SessionState;

use super::connection::Session;

/// The error of a transaction that has lasted too long. A server ends the connection with it.
pub const TRANSACTION_TIMEOUT: SqlState = SqlState("25P04");

fn overdue() -> Error {
    Error::new(
        TRANSACTION_TIMEOUT,
        "the transaction has exceeded transaction_timeout; roll it back",
    )
    .with(
        aurora_datum::Field::Message,
        "terminating connection due to transaction timeout",
    )
}

/// A host that the deadline interrupts.
struct Limited<'a> {
    host: &'a dyn Host,
    state: &'a SessionState,
}

impl Limited<'_> {
    fn timed(&self) -> Timed<'_> {
        Timed {
            host: self.host,
            deadline: *self.state.transaction_deadline.lock(),
            lock_timeout: None,
        }
    }
}

impl Host for Limited<'_> {
    fn block(
        &self,
        call: &mut (dyn FnMut(&dyn Fn() -> bool) -> Result<(), aurora_runtime::Error> + Send + '_),
    ) -> aurora_session::Result<()> {
        Host::block(&self.timed(), call)
    }

    fn check_interrupt(&self) -> aurora_session::Result<()> {
        Host::check_interrupt(&self.timed())
    }

    fn lock_timeout(&self) -> Option<Duration> {
        self.host.lock_timeout()
    }
}

impl Session {
    /// Gives the transaction its whole time, if there is a limit.
    #[inline]
    pub(super) fn start_transaction_timer(&self) {
        if let Some(limit) = self.settings.transaction_timeout {
            *self.state.transaction_deadline.lock() = Instant::now().checked_add(limit);
        }
    }

    /// A block that has failed without a savepoint holds nothing, and has no limit.
    fn has_live_block(&self) -> bool {
        (self.block.as_ref()).is_some_and(|block| !block.is_failed || !block.marks.is_empty())
    }

    fn time_to_deadline(&self) -> Option<Duration> {
        let deadline = (*self.state.transaction_deadline.lock())?;
        Some(deadline.saturating_duration_since(Instant::now()))
    }

    /// How long the open transaction block may still last.
    #[inline]
    pub(super) fn block_time_left(&self) -> Option<Duration> {
        (self.settings.transaction_timeout).filter(|_| self.has_live_block())?;
        self.time_to_deadline()
    }

    /// Fails if the open transaction block has lasted too long.
    #[inline]
    pub fn check_transaction_timeout(&self) -> Result<()> {
        match self.block_time_left() {
            Some(Duration::ZERO) => Err(overdue()),
            _ => Ok(()),
        }
    }

    /// Runs a statement of the client. `work` gets the host with which it must wait.
    #[inline]
    pub(super) fn within_transaction_timeout<T>(
        &mut self,
        host: &dyn Host,
        work: impl FnOnce(&mut Session, &dyn Host) -> Result<T>,
    ) -> Result<T> {
        if self.settings.transaction_timeout.is_none() {
            // The time counts from the statement that sets a limit.
            return work(self, host).inspect(|_| self.start_transaction_timer());
        }
        if !self.has_live_block() {
            self.start_transaction_timer();
        }
        let shared = self.state.clone();
        let result = (self.check_transaction_timeout()).and_then(|()| {
            work(
                self,
                &Limited {
                    host,
                    state: &shared,
                },
            )
        });
        match result {
            Err(error)
                if [SqlState::QUERY_CANCELED, TRANSACTION_TIMEOUT].contains(&error.state())
                    && self.time_to_deadline() == Some(Duration::ZERO) =>
            {
                // No savepoint may bring the transaction back.
                self.block.iter_mut().for_each(|block| block.marks.clear());
                self.fail();
                Err(overdue())
            }
            result => result,
        }
    }
}
