//! Decides how long the leader of a group commit waits for more commits.
//!
//! Threads that commit in a loop split into two groups. While one group's commits are being written, the other's fill
//! the next batch, so each commit also waits for a write that it is not part of. If the first group commits again
//! quickly, one batch for both is better:
//!
//! ```text
//!   without   A A A A │ B B B B │ A A A A │ B B B B      4 commits a write; each waits for up to two
//!   with      A A A A B B B B │‥│ A A A A B B B B │‥│    8 commits a write; ‥ is the time until the others are back
//! ```
//!
//! So the leader waits until there are as many committers as in the last round, or for half the duration of a write.
//! The leader backs off exponentially if the committers do not commit again in time, as when they do other work between
//! commits or the disk is very fast.

use std::time::Duration;

use aurora_os::sync::Instant;

/// The shortest delay. A shorter one is not worth its two context switches and the idle CPU time.
const LIMIT_MIN: Duration = Duration::from_micros(150);
/// The longest delay, so that a stalled disk does not also make a close, a failure or Ctrl-C wait for the leader.
pub(super) const LIMIT_MAX: Duration = Duration::from_millis(10);
/// The longest back-off, in rounds.
const PAUSE_MAX: u32 = 64;

/// Statistics of the recent group commits.
#[derive(Debug, Default)]
pub(crate) struct CommitDelay {
    /// The number of threads that the last round acknowledged or left waiting.
    committers: usize,
    /// The end of the last round.
    ended: Option<Instant>,
    /// The durations of the last two writes. The shorter one is used, to ignore an outlier.
    took: [Duration; 2],
    /// The remaining rounds of back-off, which are written without delay.
    paused: u32,
    /// The current length of the back-off, in rounds.
    pause: u32,
    /// Whether the leader waits for as long as a whole write takes.
    is_patient: bool,
}

impl CommitDelay {
    /// Creates a policy that waits up to a whole write's duration, for group commits over the network. Each of those
    /// costs twelve messages and six syncs, so larger batches pay off even if they save no latency.
    pub(crate) fn patient() -> CommitDelay {
        CommitDelay {
            is_patient: true,
            ..CommitDelay::default()
        }
    }

    /// Records a round: when its write began and ended, and how many threads it acknowledged or left waiting.
    pub(crate) fn after(&mut self, began: Instant, ended: Instant, committers: usize) {
        self.committers = committers;
        self.ended = Some(ended);
        self.took = [self.took[1], ended - began];
    }

    /// The number of threads that the next round should wait for, and the timeout. `None` means no delay.
    pub(crate) fn before(&mut self, now: Instant) -> Option<(usize, Duration)> {
        let ended = self.ended?;
        let took = self.took[0].min(self.took[1]);
        let limit = (took / if self.is_patient { 1 } else { 2 }).min(LIMIT_MAX);
        let left = limit.saturating_sub(now - ended);
        if self.committers < 2 || left < LIMIT_MIN {
            return None;
        }
        if self.paused > 0 {
            self.paused -= 1;
            return None;
        }
        Some((self.committers, left))
    }

    /// Like [`Self::before`], for a machine whose CPUs are saturated. The timeout is for the next arrival, not for all.
    ///
    /// The committers then come back one by one as they get a core, which takes longer than a write. Waiting for them
    /// costs nothing, because the cores are busy meanwhile, and it saves the CPU time of a round for every few commits.
    pub(crate) fn before_when_saturated(&self) -> Option<(usize, Duration)> {
        let gap = self.took[0].min(self.took[1]).min(LIMIT_MAX);
        (self.committers >= 2 && gap >= LIMIT_MIN).then_some((self.committers, gap))
    }

    /// Records how many threads arrived during the delay, and adjusts the back-off. The delay has paid off if at least
    /// 7/8 of the expected threads came. For comparison, the delay and the write together last one and a half writes.
    /// In that time, two alternating groups without a delay would commit only 3/4 of the threads.
    pub(crate) fn record_arrivals(&mut self, threads: usize) {
        if threads * 8 >= self.committers * 7 {
            self.pause /= 2;
        } else {
            self.pause = (self.pause * 2).clamp(1, PAUSE_MAX);
            self.paused = self.pause;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The state just after two rounds of 1 ms with `committers` threads.
    fn after_rounds(committers: usize) -> (CommitDelay, Instant) {
        let mut gather = CommitDelay::default();
        let begun = Instant::now();
        gather.after(begun, begun + MS, committers);
        gather.after(begun + MS, begun + MS * 2, committers);
        (gather, begun + MS * 2)
    }

    #[test]
    fn the_next_round_waits_for_the_threads_of_the_last() {
        let (mut gather, now) = after_rounds(16);
        assert_eq!(gather.before(now), Some((16, MS / 2)));
        assert_eq!(gather.before(now + MS / 4), Some((16, MS / 4)));
        gather.is_patient = true;
        assert_eq!(gather.before(now), Some((16, MS)));
    }

    #[test]
    fn a_lone_thread_and_one_that_comes_late_wait_for_nobody() {
        let (mut lone, now) = after_rounds(1);
        assert_eq!(lone.before(now), None);
        let (mut late, now) = after_rounds(16);
        assert_eq!(late.before(now + MS), None);
        assert_eq!(
            CommitDelay::default().before(now),
            None,
            "nothing was written"
        );
    }

    #[test]
    fn saturated_cpus_end_the_back_off_but_delay_no_lone_thread() {
        let (mut gather, now) = after_rounds(16);
        gather.record_arrivals(3);
        assert_eq!(gather.before_when_saturated(), Some((16, MS)));
        assert_eq!(gather.before(now), None);
        assert_eq!(after_rounds(1).0.before_when_saturated(), None);
    }

    #[test]
    fn one_slow_write_makes_nobody_wait_longer() {
        let (mut gather, now) = after_rounds(16);
        gather.after(now, now + MS * 250, 16);
        assert_eq!(gather.before(now + MS * 250), Some((16, MS / 2)));
    }

    #[test]
    fn the_delay_is_bounded_on_a_stalled_disk() {
        let (mut gather, now) = after_rounds(16);
        gather.after(now, now + MS * 4_000, 16);
        gather.after(now, now + MS * 4_000, 16);
        assert_eq!(gather.before(now + MS * 4_000), Some((16, LIMIT_MAX)));
    }

    /// The leader backs off while threads return too late, and delays again once they return in time.
    #[test]
    fn attempts_that_fail_become_rare() {
        let (mut gather, now) = after_rounds(16);
        let mut attempts = 0;
        for _ in 0..1_000 {
            if gather.before(now).is_some() {
                attempts += 1;
                gather.record_arrivals(13);
            }
        }
        assert!(
            (10..30).contains(&attempts),
            "{attempts} of 1,000 rounds waited"
        );
        while gather.before(now).is_none() {}
        for _ in 0..3 {
            gather.record_arrivals(14);
            assert!(gather.before(now).is_some(), "two may be missing");
        }
    }
}
