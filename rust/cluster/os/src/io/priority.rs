//! Gives WAL writes priority over background writes.
//!
//! A durable write is two requests: the data and a flush of the disk's cache. Background data that arrives between them
//! is flushed too, which delays the commit. So a background write (a step) starts only after the current WAL write has
//! ended, and a commit waits for at most the rest of one step. Under a stream of commits, the two alternate.

use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use crate::io::io_size::StepSize;
use crate::io::throttle::Pace;
use aurora_fork::PerProcess;

/// The longest that background I/O waits for a WAL write. A slower write is presumably on a hung disk, which may not
/// even be the same disk.
const WAIT_MAX: Duration = Duration::from_millis(2);
/// The WALs count as idle after this long without a write.
const IDLE_AFTER: Duration = Duration::from_secs(1);
/// For this long after a background step, WAL latencies are not sampled, because the next step may be inflating them.
const STEPS_END_AFTER: Duration = Duration::from_millis(50);

/// Tracks the writes to all WALs of the process. It is global because several clusters may share a disk.
pub static LOG_WRITES: PerProcess<LogWrites> = PerProcess::new(LogWrites::new);

/// Tracks WAL writes, so that background writes can yield to them.
pub struct LogWrites {
    state: Mutex<State>,
    ended: Condvar,
}

struct State {
    under_way: usize,
    last_began: Option<Instant>,
    adaptive_step: StepSize,
    last_step: Option<Instant>,
}

impl LogWrites {
    const fn new() -> LogWrites {
        LogWrites {
            state: Mutex::new(State {
                under_way: 0,
                last_began: None,
                adaptive_step: StepSize::new(),
                last_step: None,
            }),
            ended: Condvar::new(),
        }
    }

    /// Runs and times a WAL write.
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
            state.adaptive_step.record_wal_write(took);
        }
        drop(state);
        self.ended.notify_all();
        written
    }

    /// Returns the size in bytes of a repair's next background write.
    pub(crate) fn adaptive_step_bytes(&self) -> usize {
        self.state.lock().adaptive_step.bytes()
    }

    /// Records that a background step of `bytes` has just ended.
    pub(crate) fn note_step(&self, pace: Pace, bytes: usize, began: Instant) {
        let (now, mut state) = (Instant::now(), self.state.lock());
        state.last_step = Some(now);
        if pace == Pace::Adaptive {
            state.adaptive_step.record_step(bytes, now - began);
        }
    }

    /// Waits up to `WAIT_MAX` for a running WAL write to end.
    pub(crate) fn wait_for_running_write(&self) {
        let mut state = self.state.lock();
        if state.under_way > 0 {
            self.ended.wait_for(&mut state, WAIT_MAX);
        }
    }

    /// Whether no WAL write has started recently.
    pub fn are_idle(&self) -> bool {
        let last_began = self.state.lock().last_began;
        last_began.is_none_or(|began| began.elapsed() >= IDLE_AFTER)
    }
}
