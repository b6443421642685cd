//! Throttles background writes by limiting their step size.
//!
//! A step is the data written between two write-backs, and a commit waits for the step that the disk is busy with.
//! Small steps keep that wait short, but halve the disk's throughput. They are used only while commits are running and
//! background work keeps up.

use std::cell::Cell;
use std::time::{Duration, Instant};

use crate::io::priority::LOG_WRITES;

/// Above this growth rate of unflushed records in memory, background work is not throttled. It is about 8,000 small
/// commits a second.
const HIGH_INFLOW_BYTES_PER_S: f64 = 1e6;
/// The step size of low-priority work while commits are running. Such a step takes about as long as a commit.
const THROTTLED_STEP_BYTES: usize = 64 << 10;
/// The throughput that the smallest steps can reach. Work with a higher rate limit needs larger steps.
const THROTTLED_BYTES_PER_S_MAX: u64 = 128 << 20;

/// A maintenance tick that takes this long is falling behind, so throttling is turned off. A tick (one pass of the
/// maintenance thread) writes at most one second's worth of its rate limit, so one that takes two seconds has achieved
/// at most half of the allowed rate.
const TICK_OVERDUE: Duration = Duration::from_secs(2);

/// A thread's trade-off between its own write throughput and commit latency.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Pace {
    /// Full speed, for work that a caller waits for.
    Unthrottled,
    /// Adaptive steps for repairs, which must be fast without hurting commits much: see [`crate::io::io_size`].
    Adaptive,
    /// The smallest steps, for background work.
    Throttled,
}

thread_local! {
    static PACE: Cell<Pace> = const { Cell::new(Pace::Unthrottled) };
}

impl Pace {
    /// Returns the pace of a maintenance tick, given its rate limit and the duration of the previous tick.
    pub fn within(bytes_per_s: u64, last_tick: Duration) -> Pace {
        match bytes_per_s <= THROTTLED_BYTES_PER_S_MAX && last_tick < TICK_OVERDUE {
            true => Pace::Throttled,
            false => Pace::Unthrottled,
        }
    }

    /// Like [`Pace::within`] for repairs, which use adaptive steps when their rate limit is high.
    pub fn of_repairs(bytes_per_s: u64, last_tick: Duration) -> Pace {
        match Pace::within(bytes_per_s, last_tick) {
            Pace::Unthrottled if last_tick < TICK_OVERDUE => Pace::Adaptive,
            pace => pace,
        }
    }

    /// Returns the calling thread's pace.
    pub fn current() -> Pace {
        PACE.get()
    }

    /// Runs a closure on the calling thread, with its writes throttled to this pace.
    pub fn runs<T>(self, work: impl FnOnce() -> T) -> T {
        let before = PACE.replace(self);
        let done = work();
        PACE.set(before);
        done
    }

    /// Returns the bytes after which a write-back is forced, or `None` if writes are not throttled.
    pub fn step_bytes(self) -> Option<usize> {
        let bytes = match self {
            Pace::Unthrottled => return None,
            Pace::Adaptive => LOG_WRITES.adaptive_step_bytes(),
            Pace::Throttled => THROTTLED_STEP_BYTES,
        };
        (!LOG_WRITES.are_idle()).then_some(bytes)
    }
}

/// Measures how fast unflushed records accumulate.
pub struct Inflow {
    unflushed_bytes: Option<u64>,
    seen: Instant,
    is_high: bool,
}

impl Inflow {
    /// Starts measuring at `now`.
    pub fn new(now: Instant) -> Inflow {
        Inflow {
            unflushed_bytes: None,
            seen: now,
            is_high: false,
        }
    }

    /// Records the unflushed bytes, and returns whether they grow fast. If a flush has reduced them, repeats the last
    /// result.
    pub fn is_high(&mut self, unflushed_bytes: u64, now: Instant) -> bool {
        let seconds = (now - std::mem::replace(&mut self.seen, now)).as_secs_f64();
        let before = self
            .unflushed_bytes
            .replace(unflushed_bytes)
            .unwrap_or(unflushed_bytes);
        if let Some(grown) = unflushed_bytes.checked_sub(before) {
            self.is_high = grown as f64 > HIGH_INFLOW_BYTES_PER_S * seconds;
        }
        self.is_high
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn high_inflow_is_detected_and_outlasts_a_flush() {
        let mut now = Instant::now();
        let mut inflow = Inflow::new(now);
        let is_high = [3_000, 3_010, 4_000, 5, 10].map(|kilobytes| {
            now += Duration::from_millis(100);
            inflow.is_high(kilobytes * 1_000, now)
        });
        assert_eq!(is_high, [false, false, true, true, false]);
    }

    /// One commit a second is enough to keep throttling on. If a sync takes 5 ms, small steps would then limit repairs
    /// to a fifth of their allowed rate.
    #[test]
    fn work_hurries_that_has_a_large_budget_or_cannot_spend_it() {
        let look = Duration::from_millis(100);
        assert_eq!(Pace::within(64 << 20, look), Pace::Throttled);
        assert_eq!(Pace::within(64 << 20, look * 50), Pace::Unthrottled);
        assert_eq!(Pace::within(1 << 30, look), Pace::Unthrottled);
        assert_eq!(Pace::of_repairs(64 << 20, look), Pace::Throttled);
        assert_eq!(Pace::of_repairs(1 << 30, look), Pace::Adaptive);
        assert_eq!(Pace::of_repairs(1 << 30, look * 50), Pace::Unthrottled);
    }

    #[test]
    fn only_hurried_work_is_unthrottled_during_commits() {
        let step = || LOG_WRITES.run(|| Pace::current().step_bytes());
        assert_eq!(Pace::Throttled.runs(step), Some(THROTTLED_STEP_BYTES));
        assert!(Pace::Adaptive.runs(step) > Some(THROTTLED_STEP_BYTES));
        assert_eq!((step(), Pace::Unthrottled.runs(step)), (None, None));
    }
}
