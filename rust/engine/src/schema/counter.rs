//! The state of an auto-increment counter, and a transaction's private copy of it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};

/// The state of an auto-increment counter.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CounterState {
    /// The next value to hand out.
    pub next: i64,
    /// Whether the previous value counts as used, like a sequence's `is_called`. `None` if that was never stored.
    pub is_called: Option<bool>,
}

/// An auto-increment counter that an open transaction has set to a new value.
///
/// It lives only in memory, and the commit stores it. A rollback or a crash therefore leaves the stored counter as it
/// was. The table's later drafts share it, so a rollback to a later savepoint hands out no value twice.
#[derive(Clone, Debug)]
pub struct DraftCounter(Arc<Mutex<CounterState>>);

impl DraftCounter {
    pub(crate) fn new(state: CounterState) -> DraftCounter {
        DraftCounter(Arc::new(Mutex::new(state)))
    }

    fn lock(&self) -> MutexGuard<'_, CounterState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Its current state.
    pub fn get(&self) -> CounterState {
        *self.lock()
    }

    /// Replaces its state.
    pub fn set(&self, state: CounterState) {
        *self.lock() = state;
    }

    /// Takes the next value; `None` if the counter is exhausted.
    pub(crate) fn take(&self) -> Option<i64> {
        let mut state = self.lock();
        let value = state.next;
        (state.next, state.is_called) = (value.checked_add(1)?, Some(true));
        Some(value)
    }

    /// Skips the values below `next`.
    pub(crate) fn advance_to(&self, next: i64) {
        let mut state = self.lock();
        if state.next < next {
            (state.next, state.is_called) = (next, Some(true));
        }
    }
}
