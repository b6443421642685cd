//! The calls under way at one node's disk: how long the oldest has taken, and a way to stop waiting for them.
//!
//! A call into a disk that hangs cannot be cancelled. So a helper thread makes it, and its caller gives up once the disk is taken for
//! hung. To the caller that is a call that failed and may have had its effect. The effect cannot overtake a later call, because the disk
//! takes none until all that were given up have returned.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::Builder;
use std::time::Duration;

use aurora_control::liveness::Calls;
use parking_lot::{Condvar, Mutex, MutexGuard};

/// How often a caller looks whether the disk is taken for hung.
const LOOK_EVERY: Duration = Duration::from_millis(50);

type Job = Box<dyn FnOnce() + Send>;

/// Watches one node's disk.
#[derive(Debug, Default)]
pub(crate) struct Watchdog {
    state: Mutex<State>,
    returned: Condvar,
    /// Helper threads that have nothing to do. Each ends with its sender.
    helpers: Mutex<Vec<Sender<Job>>>,
}

#[derive(Debug, Default)]
struct State {
    calls: Calls,
    is_hung: bool,
}

/// A call is under way for as long as this lives.
pub(crate) struct Call(Arc<Watchdog>, u64);

impl Drop for Call {
    fn drop(&mut self) {
        self.0.state.lock().calls.end(self.1);
        self.0.returned.notify_all();
    }
}

impl Watchdog {
    /// Notes a call that its thread makes itself. It is not refused, but waits for those that were given up: zeros that come late to a
    /// log file must not land on its records.
    pub(crate) fn begin(self: &Arc<Self>) -> Call {
        self.note(&mut self.drained())
    }

    /// The state, once no call that was given up is under way.
    fn drained(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        while state.is_hung && !state.calls.is_empty() {
            self.returned.wait(&mut state);
        }
        state
    }

    fn note(self: &Arc<Self>, state: &mut State) -> Call {
        Call(self.clone(), state.calls.begin())
    }

    /// Has a helper thread make a call.
    ///
    /// # Errors
    /// That of the call, or [`io::ErrorKind::TimedOut`] as soon as the disk is taken for hung.
    pub(crate) fn run<T: Send + 'static>(
        self: &Arc<Self>,
        make: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        self.check()?;
        let call = self.note(&mut self.state.lock());
        let Ok(helper) = self.helper() else {
            // A lack of threads is no failure of the disk.
            return make();
        };
        let (answer, answered) = channel();
        let job = move || {
            let _call = call;
            let _ = answer.send(make());
        };
        // A job that is dropped shows below, as one that never answers.
        let _ = helper.send(Box::new(job));
        loop {
            match answered.recv_timeout(LOOK_EVERY) {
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
        let thread = Builder::new().name("aurora-disk".into());
        thread.spawn(move || jobs.into_iter().for_each(|job| job()))?;
        Ok(helper)
    }

    fn check(&self) -> io::Result<()> {
        let what = "the disk is unresponsive; it gets no requests until it responds";
        match self.state.lock().is_hung {
            true => Err(io::Error::new(io::ErrorKind::TimedOut, what)),
            false => Ok(()),
        }
    }

    /// So much time has passed; gives the age of the oldest call, if one is under way.
    pub(crate) fn tick(&self, passed: Duration) -> Option<Duration> {
        self.state.lock().calls.tick(passed)
    }

    /// Nobody waits for the disk any more.
    pub(crate) fn give_up(&self) {
        self.state.lock().is_hung = true;
    }

    /// Has the disk take calls again if all have returned; whether it takes them.
    pub(crate) fn try_resume(&self) -> bool {
        let state = &mut *self.state.lock();
        state.is_hung &= !state.calls.is_empty();
        !state.is_hung
    }

    /// Waits for the calls that were given up; then the disk takes calls again.
    pub(crate) fn resume(&self) {
        self.drained().is_hung = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_call_overtakes_one_that_was_given_up() {
        let watchdog = Arc::new(Watchdog::default());
        let (release, released) = channel::<()>();
        let inside = watchdog.clone();
        let hung = watchdog.run(move || {
            inside.give_up();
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
