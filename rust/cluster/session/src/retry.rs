//! Retries a transaction after conflicts, and resolves an unknown commit outcome by its token.
//!
//! [`Retry`] decides and never waits. A driver does what [`Retry::next`] says and reports back.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use aurora_page::Lsn;

/// The bound of the first pause. It doubles with each attempt, up to the maximum.
const PAUSE_FIRST: Duration = Duration::from_micros(200);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The kinds of error that the retry policy tells apart.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// Nothing was changed, and another attempt may succeed.
    Retryable,
    /// The transaction's own token was already committed.
    TokenUsed,
    /// The commit with this LSN may or may not be durable.
    CommitUnknown(Lsn),
    /// Any other error. That includes a lock timeout, because the caller has set how long to wait.
    Other,
}

/// What the driver of a [`Retry`] does next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Next {
    /// Look the token up, then call [`Retry::looked_up`] or [`Retry::failed`].
    LookUp,
    /// Run the transaction. Return its result if it commits, otherwise call [`Retry::failed`].
    Attempt,
    /// Return the result of the last attempt: its commit is durable after all.
    Committed,
    /// Return no result: another run has committed this token.
    AlreadyDone,
    /// Return the error of the last step.
    Fail,
    /// Return the `CommitUnknown` error of the last attempt.
    FailUnknown,
}

/// The retry policy of one transaction.
#[derive(Debug)]
pub struct Retry {
    next: Next,
    has_token: bool,
    retries: u64,
    /// Retries so far.
    used: u64,
    /// The commit whose outcome the next lookup resolves.
    unknown: Option<Lsn>,
}

impl Retry {
    /// A policy that allows `retries` attempts after the first.
    pub fn new(retries: u64, has_token: bool) -> Retry {
        let mut retry = Retry {
            next: Next::Attempt,
            has_token,
            retries,
            used: 0,
            unknown: None,
        };
        retry.next = retry.start();
        retry
    }

    /// The token is looked up before an attempt, because work that is already done may fail in
    /// other ways, as an insert of the same key does.
    fn start(&self) -> Next {
        match self.has_token {
            true => Next::LookUp,
            false => Next::Attempt,
        }
    }

    /// What to do next.
    pub fn next(&self) -> Next {
        self.next
    }

    /// Reports the LSN of the commit that has the token, if any.
    pub fn looked_up(&mut self, found: Option<Lsn>) {
        self.next = match (found, self.unknown.take()) {
            (Some(found), Some(own)) if found == own => Next::Committed,
            (Some(_), _) => Next::AlreadyDone,
            (None, None) => Next::Attempt,
            (None, Some(_)) if self.used == self.retries => Next::FailUnknown,
            (None, Some(_)) => {
                self.used += 1;
                Next::Attempt
            }
        };
    }

    /// Reports that a lookup or an attempt failed. Returns how long to sleep before the next step.
    pub fn failed(&mut self, failure: Failure) -> Duration {
        let mut pause = Duration::ZERO;
        self.next = match (self.next, failure) {
            // A failed lookup says nothing about the commit.
            (Next::LookUp, _) if self.unknown.is_some() => Next::FailUnknown,
            (Next::Attempt, Failure::TokenUsed) => Next::AlreadyDone,
            (Next::Attempt, Failure::CommitUnknown(lsn)) if self.has_token => {
                self.unknown = Some(lsn);
                Next::LookUp
            }
            (Next::Attempt | Next::LookUp, Failure::Retryable) if self.used < self.retries => {
                pause = backoff(self.used);
                self.used += 1;
                self.start()
            }
            _ => Next::Fail,
        };
        pause
    }
}

/// Exponential backoff with full jitter.
fn backoff(attempt: u64) -> Duration {
    let bound = (PAUSE_FIRST * (1 << attempt.min(16))).min(PAUSE_MAX);
    // Each `RandomState` has its own keys.
    bound.mul_f64(RandomState::new().hash_one(attempt) as f64 / u64::MAX as f64)
}
