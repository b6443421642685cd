//! How an edit gets the results of the SQL calls in an index. It must not compute them while other commits wait,
//! because a call can run a user's function for any length of time [24].

use std::cell::Cell;

use aurora_scan::expr::CallResults;

use crate::error::{Attempt, Stop};

/// Where an edit gets the results of SQL calls.
pub(crate) enum CallSource {
    /// It has no results, so its first call stops it. The operation then keeps the set that the stop carries.
    None,
    /// It looks them up.
    Results(CallResults),
    /// It computes them, because it holds no lock.
    Direct,
}

impl CallSource {
    /// Runs `derive`, which evaluates expressions. Stops with [`Stop::NeedResults`] if a result is missing.
    pub fn run<T>(&self, derive: impl FnOnce() -> Attempt<T>) -> Attempt<T> {
        let results = match self {
            CallSource::None => CallResults::default(),
            CallSource::Results(results) => results.clone(),
            CallSource::Direct => return derive(),
        };
        let derived = results.look_up(derive);
        derived.unwrap_or(Err(Stop::NeedResults(results)))
    }
}

/// Lets a loop continue past missing results, so that one stop asks for many of them.
#[derive(Default)]
pub(crate) struct Misses(Cell<Option<CallResults>>);

impl Misses {
    /// Turns a stop for a missing result into `None`, unless enough results are wanted already.
    #[inline]
    pub fn pass<T>(&self, attempt: Attempt<T>) -> Attempt<Option<T>> {
        match attempt {
            Err(Stop::NeedResults(results)) if !results.is_full() => {
                self.0.set(Some(results));
                Ok(None)
            }
            attempt => attempt.map(Some),
        }
    }

    /// Stops if a result was missing.
    #[inline]
    pub fn check(&self) -> Attempt<()> {
        (self.0.take()).map_or(Ok(()), |results| Err(Stop::NeedResults(results)))
    }
}
