//! Ctrl-C, other signals and cancelled tasks, for work that has let go of the interpreter.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pyo3::exceptions::asyncio::CancelledError;
use pyo3::prelude::*;

use crate::interpreter::attach::attached;
use crate::interpreter::exit::is_running;

/// Asking takes the interpreter, for which one waits 5 ms beside a thread that computes; work may ask after every page.
const ASK_EVERY: Duration = Duration::from_millis(40);

thread_local! {
    static ASKED: Cell<Option<Instant>> = const { Cell::new(None) };
    static DEFERRED: RefCell<Option<PyErr>> = const { RefCell::new(None) };
    /// Of the [`Cancellable`] that the thread is in.
    static CANCELLED: RefCell<Option<Arc<AtomicBool>>> = const { RefCell::new(None) };
}

/// A function to run in another thread. Cancelling stops it wherever Ctrl-C would.
#[pyclass(module = "aurora_engine._engine", frozen, generic)]
pub struct Cancellable {
    call: Py<PyAny>,
    cancelled: Arc<AtomicBool>,
}

#[pymethods]
impl Cancellable {
    #[new]
    fn new(call: Py<PyAny>) -> Cancellable {
        Cancellable {
            call,
            cancelled: Arc::default(),
        }
    }

    /// Calls the function in this thread.
    fn run(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        let outer = CANCELLED.replace(Some(self.cancelled.clone()));
        let outcome = self.call.call0(py);
        CANCELLED.set(outer);
        outcome
    }

    /// Makes the running call raise `CancelledError` at its next check.
    fn cancel(&self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }
}

fn cancelled() -> Option<PyErr> {
    let is_set = |flag: &Arc<AtomicBool>| flag.load(Ordering::Relaxed);
    CANCELLED
        .with_borrow(|flag| flag.as_ref().is_some_and(is_set))
        .then(|| CancelledError::new_err(()))
}

/// Runs the handlers of signals that have arrived, for work that has the interpreter; what ends the work is raised.
pub fn check_interrupted(py: Python<'_>) -> PyResult<()> {
    cancelled().map_or_else(|| py.check_signals(), Err)
}

/// Keeps what a handler has raised where it could end nothing. The thread is to ask [`signalled`] next.
pub fn defer(raised: PyErr) {
    DEFERRED.set(Some(raised));
}

/// Runs the handlers of signals that have arrived, unless this thread has just done so; true, with the exception kept, when one raised.
pub fn signalled(pending: &Mutex<Option<PyErr>>) -> bool {
    if let Some(raised) = DEFERRED.take().or_else(cancelled) {
        attached(|_| *pending.lock() = Some(raised));
        return true;
    }
    if ASKED.get().is_some_and(|asked| asked.elapsed() < ASK_EVERY) || !is_running() {
        return false;
    }
    let raised = attached(|py| {
        py.check_signals()
            .map_err(|error| *pending.lock() = Some(error))
    });
    ASKED.set(Some(Instant::now()));
    raised.is_err()
}
