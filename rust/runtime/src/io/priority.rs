//! Gives WAL writes priority over background writes.
//!
//! A durable write is two requests, the bytes and a flush of the disk's cache. What the background sends between the two is flushed along,
//! and the commit waits for that. So a step of the background begins when the log's write has ended: a commit then waits for the rest of
//! one step at the most. Under a stream of commits the two take turns.

use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use crate::io::io_size::StepSize;
use crate::io::throttle::Pace;
use aurora_fork::PerProcess;

/// A log that takes longer is on a disk that hangs, and perhaps not on this one.
const WAIT_MAX: Duration = Duration::from_millis(2);
/// After so long without a commit the next one is not expected at once.
const IDLE_AFTER: Duration = Duration::from_secs(1);
/// So long after a step of the background the next one may be under way.
const STEPS_END_AFTER: Duration = Duration::from_millis(50);

/// The writes to all logs of the process: clusters share disks.
pub(crate) static LOG_WRITES: PerProcess<LogWrites> = PerProcess::new(LogWrites::new);

/// See the module.
pub(crate) struct LogWrites {
    state: Mutex<State>,
    ended: Condvar,
}

struct State {
    under_way: usize,
    last_began: Option<Instant>,
    brisk: StepSize,
    last_step: Option<Instant>,
}

impl LogWrites {
    const fn new() -> LogWrites {
        LogWrites {
            state: Mutex::new(State {
                under_way: 0,
                last_began: None,
                brisk: StepSize::new(),
                last_step: None,
            }),
            ended: Condvar::new(),
        }
    }

    /// Does a write that commits wait for.
    pub(crate) fn run<T>(&self, write: impl FnOnce() -> T) -> T {
        let (began, mut state) = (Instant::now(), self.state.lock());
        (state.under_way, state.last_began) = (state.under_way + 1, Some(began));
        drop(state);
        let written = write();
        let (took, mut state) = (began.elapsed(), self.state.lock());
        state.under_way -= 1;
        if state
            .last_step
            .is_none_or(|step| step + STEPS_END_AFTER < began)
        {
            state.brisk.log_wrote(took);
        }
        drop(state);
        self.ended.notify_all();
        written
    }

    /// How large the next step of a repair is.
    pub(crate) fn brisk_step_bytes(&self) -> usize {
        self.state.lock().brisk.bytes()
    }

    /// A step of any work, of so many bytes and begun then, has just ended.
    pub(crate) fn note_step(&self, pace: Pace, bytes: usize, began: Instant) {
        let (now, mut state) = (Instant::now(), self.state.lock());
        state.last_step = Some(now);
        if pace == Pace::Brisk {
            state.brisk.stepped(bytes, now - began);
        }
    }

    /// Waits until a write has ended, if one is under way.
    pub(crate) fn let_pass(&self) {
        let mut state = self.state.lock();
        if state.under_way > 0 {
            self.ended.wait_for(&mut state, WAIT_MAX);
        }
    }

    /// Whether nobody has committed lately.
    pub(crate) fn are_idle(&self) -> bool {
        let last_began = self.state.lock().last_began;
        last_began.is_none_or(|began| began.elapsed() >= IDLE_AFTER)
    }
}
