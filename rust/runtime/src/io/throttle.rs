//! Throttles background writes by limiting their step size.
//!
//! A commit waits for the step that the disk is busy with. Small steps keep that short, and cost about half of the disk's speed: so they
//! are taken while somebody commits, and only as long as the background keeps up with them.

use std::cell::Cell;
use std::time::{Duration, Instant};

use crate::io::priority::LOG_WRITES;

/// Records that come faster than this, as they weigh in memory, press the background: some 8,000 small commits a second.
const PRESSING_BYTES_PER_S: f64 = 1e6;
/// What work that can wait gives the disk at once beside commits: it takes about as long as a commit does.
const UNHURRIED_STEP_BYTES: usize = 64 << 10;
/// So much a second gets to a disk in unhurried steps. Who may write more is in a hurry.
const UNHURRIED_BYTES_PER_S_MAX: u64 = 128 << 20;

/// A look has a second's budget at the most. One that takes so long has got less than half of what it may.
const LOOK_OVERDUE: Duration = Duration::from_secs(2);

/// Whether a thread's work would rather be done soon, or go unnoticed by commits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Pace {
    Hurried,
    /// That of repairs, which must not take long and must not be felt much: [`crate::io::io_size`].
    Brisk,
    Unhurried,
}

thread_local! {
    static PACE: Cell<Pace> = const { Cell::new(Pace::Hurried) };
}

impl Pace {
    /// That of a look which keeps to a budget, after one that took so long.
    pub(crate) fn within(bytes_per_s: u64, last_look: Duration) -> Pace {
        match bytes_per_s <= UNHURRIED_BYTES_PER_S_MAX && last_look < LOOK_OVERDUE {
            true => Pace::Unhurried,
            false => Pace::Hurried,
        }
    }

    /// The same for repairs, which have a budget of their own.
    pub(crate) fn of_repairs(bytes_per_s: u64, last_look: Duration) -> Pace {
        match Pace::within(bytes_per_s, last_look) {
            Pace::Hurried if last_look < LOOK_OVERDUE => Pace::Brisk,
            pace => pace,
        }
    }

    /// That of the calling thread.
    pub(crate) fn current() -> Pace {
        PACE.get()
    }

    /// Does work in the calling thread at this pace.
    pub(crate) fn runs<T>(self, work: impl FnOnce() -> T) -> T {
        let before = PACE.replace(self);
        let done = work();
        PACE.set(before);
        done
    }

    /// After how many bytes what is written is to go to the disk, where that is not up to the writer.
    pub(crate) fn step_bytes(self) -> Option<usize> {
        let bytes = match self {
            Pace::Hurried => return None,
            Pace::Brisk => LOG_WRITES.brisk_step_bytes(),
            Pace::Unhurried => UNHURRIED_STEP_BYTES,
        };
        (!LOG_WRITES.are_idle()).then_some(bytes)
    }
}

/// How fast records come that are to be flushed.
pub(crate) struct Inflow {
    unflushed_bytes: Option<u64>,
    seen: Instant,
    presses: bool,
}

impl Inflow {
    pub(crate) fn new(now: Instant) -> Inflow {
        Inflow {
            unflushed_bytes: None,
            seen: now,
            presses: false,
        }
    }

    /// Notes how much waits for a flush now, and says whether it has grown fast. A flush since the last look hides that.
    pub(crate) fn presses(&mut self, unflushed_bytes: u64, now: Instant) -> bool {
        let seconds = (now - std::mem::replace(&mut self.seen, now)).as_secs_f64();
        let before = self
            .unflushed_bytes
            .replace(unflushed_bytes)
            .unwrap_or(unflushed_bytes);
        if let Some(grown) = unflushed_bytes.checked_sub(before) {
            self.presses = grown as f64 > PRESSING_BYTES_PER_S * seconds;
        }
        self.presses
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_press_while_they_come_fast_and_across_a_flush() {
        let mut now = Instant::now();
        let mut inflow = Inflow::new(now);
        let presses = [3_000, 3_010, 4_000, 5, 10].map(|kilobytes| {
            now += Duration::from_millis(100);
            inflow.presses(kilobytes * 1_000, now)
        });
        assert_eq!(presses, [false, false, true, true, false]);
    }

    /// On a disk whose syncs take 5 ms, one commit a second held repairs to a fifth of their budget.
    #[test]
    fn work_hurries_that_has_a_large_budget_or_cannot_spend_it() {
        let look = Duration::from_millis(100);
        assert_eq!(Pace::within(64 << 20, look), Pace::Unhurried);
        assert_eq!(Pace::within(64 << 20, look * 50), Pace::Hurried);
        assert_eq!(Pace::within(1 << 30, look), Pace::Hurried);
        assert_eq!(Pace::of_repairs(64 << 20, look), Pace::Unhurried);
        assert_eq!(Pace::of_repairs(1 << 30, look), Pace::Brisk);
        assert_eq!(Pace::of_repairs(1 << 30, look * 50), Pace::Hurried);
    }

    #[test]
    fn beside_commits_all_but_hurried_work_goes_in_steps() {
        let step = || LOG_WRITES.run(|| Pace::current().step_bytes());
        assert_eq!(Pace::Unhurried.runs(step), Some(UNHURRIED_STEP_BYTES));
        assert!(Pace::Brisk.runs(step) > Some(UNHURRIED_STEP_BYTES));
        assert_eq!((step(), Pace::Hurried.runs(step)), (None, None));
    }
}
