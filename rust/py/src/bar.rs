//! The progress bar of a query that takes longer than a second.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pyo3::prelude::*;

use crate::attach::{attached, is_running};

/// How often it is told.
const TELL_EVERY: Duration = Duration::from_millis(100);

/// What `aurora_engine.progress` draws, if anything.
pub struct Bar {
    drawn: Option<Py<PyAny>>,
    told: Mutex<Instant>,
}

impl Bar {
    /// A bar that is drawn where standard error is a terminal, or as the caller says.
    pub fn new(py: Python<'_>, title: &str, shown: Option<bool>) -> PyResult<Bar> {
        let drawn = match shown {
            Some(false) => None,
            _ => {
                let progress = py.import("aurora_engine.progress")?;
                let bar = progress.call_method1("late_bar", (title, shown))?;
                if bar.is_none() {
                    None
                } else {
                    Some(bar.unbind())
                }
            }
        };
        Ok(Bar {
            drawn,
            told: Mutex::new(Instant::now()),
        })
    }

    /// How much of how much is done; nobody knows how much there is if that is 0.
    pub fn tell(&self, done: u64, of: u64) {
        let Some(drawn) = &self.drawn else { return };
        let mut told = self.told.lock();
        if told.elapsed() < TELL_EVERY && done > 0 {
            return;
        }
        *told = Instant::now();
        drop(told);
        // A bar that cannot be drawn is no reason to fail.
        attached(|py| drop(drawn.call1(py, (done, of))));
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        if let Some(drawn) = self.drawn.take_if(|_| is_running()) {
            // Moved in: it is let go of with the interpreter attached, too.
            attached(move |py| {
                // A stream may be let go of while an exception is on its way.
                let raised = PyErr::take(py);
                drop(drawn.into_bound(py).call_method0("close"));
                raised.into_iter().for_each(|raised| raised.restore(py));
            });
        }
    }
}
