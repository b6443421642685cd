//! The progress bar of a query that takes longer than a second.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pyo3::exceptions::{PyException, PyKeyboardInterrupt};
use pyo3::prelude::*;

use crate::interpreter::attach::attached;
use crate::interpreter::exit::is_running;
use crate::interpreter::hooks::hooks;
use crate::interpreter::signals::defer;

/// How often it is told.
const TELL_EVERY: Duration = Duration::from_millis(100);

/// What `aurora_engine._util.progress` draws, if anything.
pub struct Bar {
    drawn: Option<Py<PyAny>>,
    told: Mutex<Option<Instant>>,
}

impl Bar {
    /// A bar that is drawn where standard error is a terminal, or as the caller says.
    pub fn new(py: Python<'_>, title: &str, shown: Option<bool>) -> PyResult<Bar> {
        let drawn = match shown {
            Some(false) => None,
            _ => {
                let bar = hooks(py)?.progress_bar.bind(py).call1((title, shown))?;
                if bar.is_none() {
                    None
                } else {
                    Some(bar.unbind())
                }
            }
        };
        Ok(Bar {
            drawn,
            told: Mutex::new(None),
        })
    }

    /// How much of how much is done; nobody knows how much there is if that is 0. The caller asks for signals next.
    pub fn tell(&self, done: u64, of: u64) {
        let Some(drawn) = &self.drawn else { return };
        let mut told = self.told.lock();
        if told.is_some_and(|told| told.elapsed() < TELL_EVERY) {
            return;
        }
        *told = Some(Instant::now());
        drop(told);
        // Handlers of signals run within any code of Python's. Only a bar that cannot be drawn is no reason to fail.
        attached(|py| {
            let drew = py
                .check_signals()
                .and_then(|()| match drawn.call1(py, (done, of)) {
                    Err(error) if !error.is_instance_of::<PyException>(py) => Err(error),
                    _ => Ok(()),
                });
            drew.unwrap_or_else(defer);
        });
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        if let Some(drawn) = self.drawn.take_if(|_| is_running()) {
            // Moved in: it is let go of with the interpreter attached, too.
            attached(move |py| {
                // A stream may be let go of while an exception is on its way.
                let raised = PyErr::take(py);
                let closed = drawn.into_bound(py).call_method0("close");
                if closed.is_err_and(|error| error.is_instance_of::<PyKeyboardInterrupt>(py)) {
                    // Nothing can be raised here, so Ctrl-C comes again.
                    drop(
                        py.import("_thread")
                            .and_then(|thread| thread.call_method0("interrupt_main")),
                    );
                }
                raised.into_iter().for_each(|raised| raised.restore(py));
            });
        }
    }
}
