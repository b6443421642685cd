//! Releases the GIL for statements that wait or take long.
//!
//! Releasing it costs more than a key lookup, and with a busy thread beside it much more. So a statement starts with the
//! GIL, and gives it up for the rest of the call when it first blocks or has run for a while.

use std::cell::Cell;
use std::ptr::NonNull;
use std::time::{Duration, Instant};

use aurora_session::{Error, Waiter};
use aurora_sql::Host;
use parking_lot::Mutex;
use pyo3::ffi;
use pyo3::prelude::*;

use crate::interpreter::exit::protect_thread;
use crate::interpreter::signals::signalled;
use crate::session::OrRaise;

/// How long a statement keeps the GIL.
const HOLD_MAX: Duration = Duration::from_millis(1);

#[derive(Default)]
struct GilState {
    /// Set while the GIL is released.
    saved: Cell<Option<NonNull<ffi::PyThreadState>>>,
    first_poll: Cell<Option<Instant>>,
}

impl GilState {
    fn release(&self) {
        if self.saved.get().is_none() {
            // SAFETY: this thread has the GIL. `with_host` runs nothing that uses Python objects before `drop` restores
            // it, except `signalled`, which attaches by itself.
            self.saved
                .set(NonNull::new(unsafe { ffi::PyEval_SaveThread() }));
        }
    }
}

impl Drop for GilState {
    fn drop(&mut self) {
        if let Some(state) = self.saved.take() {
            // SAFETY: `release` saved the state in this thread.
            unsafe { ffi::PyEval_RestoreThread(state.as_ptr()) };
        }
    }
}

#[derive(Clone, Copy)]
struct LazyGil<'a> {
    gil: &'a GilState,
    /// The exception of a signal handler or of a cancellation.
    pending: &'a Mutex<Option<PyErr>>,
}

impl LazyGil<'_> {
    fn is_interrupted(self) -> bool {
        let was_interrupted = self.pending.lock().is_some();
        was_interrupted || signalled(self.pending)
    }
}

impl Waiter for LazyGil<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T, Error> {
        self.gil.release();
        Ok(call(&|| self.is_interrupted())?)
    }

    fn check_interrupt(self) -> Result<(), Error> {
        if self.gil.saved.get().is_none() {
            let now = Instant::now();
            let since = self.gil.first_poll.get().unwrap_or(now);
            self.gil.first_poll.set(Some(since));
            if now - since < HOLD_MAX {
                return Ok(());
            }
            self.gil.release();
        }
        match self.is_interrupted() {
            true => Err(aurora_runtime::Error::Interrupted.into()),
            false => Ok(()),
        }
    }
}

/// Runs a call of the SQL crate. It must not use or drop a Python object, because the GIL may be released.
#[inline]
pub fn with_host<T: Send>(
    py: Python<'_>,
    call: impl FnOnce(&dyn Host) -> aurora_datum::Result<T> + Send,
) -> PyResult<T> {
    protect_thread();
    let _statement = aurora_memory::Statement::begin();
    let pending = Mutex::new(None);
    let gil = GilState::default();
    let result = call(&LazyGil {
        gil: &gil,
        pending: &pending,
    });
    drop(gil);
    match pending.into_inner() {
        Some(signal) => Err(signal),
        None => result.or_raise(py),
    }
}
