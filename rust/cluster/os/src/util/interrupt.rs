//! Cancellation of blocking calls, such as by Ctrl-C.
//!
//! The interrupt callback must run on the caller's thread with no lock held. It may run a signal handler that reads,
//! writes or closes the cluster. It also takes Python's GIL, whose holder may be waiting for the cluster.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::Builder;
use std::time::Duration;

use crate::error::{Error, Result};

/// A callback that returns true to cancel the call.
pub type Interrupt<'i> = &'i dyn Fn() -> bool;

/// How often the interrupt callback is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Name of the threads.
const NAME: &str = "aurora-change";

/// Fails with [`Error::Interrupted`] if the caller has cancelled the call.
#[inline]
pub fn check_interrupt(interrupt: Interrupt<'_>) -> Result<()> {
    match interrupt() {
        true => Err(Error::Interrupted),
        false => Ok(()),
    }
}

/// Runs `work`, which blocks while it holds locks, on a separate thread. The calling thread polls `interrupt` and
/// forwards the result to the callback that `work` receives.
///
/// # Errors
/// Any error of `work`, or [`Error::Io`] if the thread cannot be started.
pub fn run_interruptible<T: Send>(
    interrupt: &dyn Fn() -> bool,
    work: impl FnOnce(&dyn Fn() -> bool) -> Result<T> + Send,
) -> Result<T> {
    let is_interrupted = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let (done, is_done) = channel::<()>();
        let run = || {
            // Dropped when the thread ends, even by a panic.
            let _done = done;
            work(&|| is_interrupted.load(Ordering::Acquire))
        };
        let thread = Builder::new()
            .name(NAME.into())
            .spawn_scoped(scope, run)
            .map_err(|source| Error::io(Path::new(NAME), source))?;
        while let Err(RecvTimeoutError::Timeout) = is_done.recv_timeout(POLL_INTERVAL) {
            if !is_interrupted.load(Ordering::Acquire) && interrupt() {
                is_interrupted.store(true, Ordering::Release);
            }
        }
        let died = |_| Error::corrupt(format!("thread {NAME} panicked"));
        thread.join().map_err(died).and_then(|done| done)
    })
}
