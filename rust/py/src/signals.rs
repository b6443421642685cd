//! Ctrl-C and other signals, for work that has let go of the interpreter.

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pyo3::PyErr;

use crate::attach::attached;

/// Asking takes the interpreter, for which one waits 5 ms beside a thread that computes; work may ask after every page.
const ASK_EVERY: Duration = Duration::from_millis(40);

thread_local! {
    static ASKED: Cell<Option<Instant>> = const { Cell::new(None) };
    static DEFERRED: RefCell<Option<PyErr>> = const { RefCell::new(None) };
}

/// Keeps what a handler has raised where it could end nothing. The thread is to ask [`signalled`] next.
pub fn defer(raised: PyErr) {
    DEFERRED.set(Some(raised));
}

/// Runs the handlers of signals that have arrived, unless this thread has just done so; true, with the exception kept, when one raised.
pub fn signalled(pending: &Mutex<Option<PyErr>>) -> bool {
    if let Some(raised) = DEFERRED.take() {
        attached(|_| *pending.lock() = Some(raised));
        return true;
    }
    if ASKED.get().is_some_and(|asked| asked.elapsed() < ASK_EVERY) {
        return false;
    }
    let raised = attached(|py| {
        py.check_signals()
            .map_err(|error| *pending.lock() = Some(error))
    });
    ASKED.set(Some(Instant::now()));
    raised.is_err()
}
