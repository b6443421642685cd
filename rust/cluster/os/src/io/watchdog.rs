//! Tracks the pending I/O calls on one node's disk, and lets callers abandon them if the disk hangs.
//!
//! A call to a hung disk cannot be cancelled. So a helper thread makes the call, and the caller stops waiting once the
//! disk is marked as hung. The caller sees an error, but the call may still take effect. It cannot be reordered with a
//! later call, because none starts until all abandoned calls have returned.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use aurora_control::liveness::PendingCalls;
use parking_lot::{Condvar, Mutex, MutexGuard};

use crate::util::helpers::spawn_named;

/// How often a waiting caller checks whether the disk is marked as hung.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

type Job = Box<dyn FnOnce() + Send>;

/// Watches one node's disk.
#[derive(Debug, Default)]
pub struct Watchdog {
    state: Mutex<State>,
    returned: Condvar,
    /// Idle helper threads. Each exits when its sender is dropped.
    helpers: Mutex<Vec<Sender<Job>>>,
}

#[derive(Debug, Default)]
struct State {
    calls: PendingCalls,
    is_hung: bool,
}

/// A guard that marks a call as pending.
pub(crate) struct Call(Arc<Watchdog>, u64);

impl Drop for Call {
    fn drop(&mut self) {
        self.0.state.lock().calls.end(self.1);
        self.0.returned.notify_all();
    }
}

impl Watchdog {
    /// Registers a call that runs on the caller's thread. If the disk is marked as hung, this does not fail, but blocks
    /// until the abandoned calls have returned. One of them may be writing zeros to a WAL file, and could otherwise
    /// overwrite the records that the new call writes.
    pub(crate) fn begin(self: &Arc<Self>) -> Call {
        self.note(&mut self.wait_for_abandoned_calls())
    }

    /// Waits until no abandoned call is pending, and returns the locked state.
    fn wait_for_abandoned_calls(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        while state.is_hung && !state.calls.is_empty() {
            self.returned.wait(&mut state);
        }
        state
    }

    fn note(self: &Arc<Self>, state: &mut State) -> Call {
        Call(self.clone(), state.calls.begin())
    }

    /// Runs a call on a helper thread.
    ///
    /// # Errors
    /// The call's error, or [`io::ErrorKind::TimedOut`] as soon as the disk is marked as hung.
    pub(crate) fn run<T: Send + 'static>(
        self: &Arc<Self>,
        make: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.check()?;
        let call = self.note(&mut self.state.lock());
        let Ok(helper) = self.helper() else {
            // No helper thread could be started. That is not a disk failure, so make the call on this thread.
            return make();
        };
        let (answer, answered) = channel();
        let job = move || {
            let _call = call;
            let _ = answer.send(make());
        };
        // A failed send shows below as a disconnected channel.
        let _ = helper.send(Box::new(job));
        loop {
            match answered.recv_timeout(POLL_INTERVAL) {
                Ok(result) => {
                    self.helpers.lock().push(helper);
                    return result;
                }
                Err(RecvTimeoutError::Timeout) => self.check()?,
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(io::Error::other("the thread that called the disk panicked"));
                }
            }
        }
    }

    fn helper(&self) -> io::Result<Sender<Job>> {
        if let Some(idle) = self.helpers.lock().pop() {
            return Ok(idle);
        }
        let (helper, jobs) = channel::<Job>();
        spawn_named("aurora-disk", move || {
            jobs.into_iter().for_each(|job| job())
        })?;
        Ok(helper)
    }

    fn check(&self) -> io::Result<()> {
        let what = "the disk is unresponsive; it gets no requests until it responds";
        match self.state.lock().is_hung {
            true => Err(io::Error::new(io::ErrorKind::TimedOut, what)),
            false => Ok(()),
        }
    }

    /// Advances the clock by `passed`, and returns the age of the oldest pending call.
    pub fn tick(&self, passed: Duration) -> Option<Duration> {
        self.state.lock().calls.tick(passed)
    }

    /// Marks the disk as hung, so that callers abandon their pending calls.
    pub fn mark_hung(&self) {
        self.state.lock().is_hung = true;
    }

    /// Clears the `is_hung` flag if all calls have returned. Returns whether the disk accepts calls.
    pub fn try_resume(&self) -> bool {
        let state = &mut *self.state.lock();
        state.is_hung &= !state.calls.is_empty();
        !state.is_hung
    }

    /// Waits for the abandoned calls, then clears the `is_hung` flag.
    pub(crate) fn resume(&self) {
        self.wait_for_abandoned_calls().is_hung = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_call_overtakes_an_abandoned_one() {
        let watchdog = Arc::new(Watchdog::default());
        let (release, released) = channel::<()>();
        let inside = watchdog.clone();
        let hung = watchdog.run(move || {
            inside.mark_hung();
            released.recv().map_err(io::Error::other)
        });
        assert_eq!(hung.unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert!(!watchdog.try_resume());
        assert!(watchdog.run(|| Ok(())).is_err());
        release.send(()).unwrap();
        drop(watchdog.begin());
        assert!(watchdog.try_resume(), "the log's call came after it");
        assert_eq!(watchdog.run(|| Ok(7)).unwrap(), 7);
    }

    #[test]
    fn a_disk_that_is_always_busy_is_not_overdue() {
        let (watchdog, second) = (Arc::new(Watchdog::default()), Duration::from_secs(1));
        assert_eq!(watchdog.tick(second), None);
        let first = watchdog.begin();
        assert_eq!(watchdog.tick(second), Some(Duration::ZERO));
        assert_eq!(watchdog.tick(second), Some(second));
        let _next = watchdog.begin();
        drop(first);
        assert_eq!(watchdog.tick(second), Some(Duration::ZERO));
    }
}
