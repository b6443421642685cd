//! Decides how long the leader of a group commit waits for more commits.
//!
//! Threads that commit one row after the other fall into two halves: while one half's commits are on their way to the disk, the other
//! half's fill the next batch, and each commit waits for a write that it is not in. Where the first half is back soon, one batch with
//! all of them is the better one:
//!
//! ```text
//!   without   A A A A │ B B B B │ A A A A │ B B B B      4 commits a write; each waits for up to two
//!   with      A A A A B B B B │‥│ A A A A B B B B │‥│    8 commits a write; ‥ is the time until the others are back
//! ```
//!
//! So the leader waits until as many threads wait as the last round had, or for half of what a write takes. Who does not come back in
//! that time (because each commit is followed by other work, or the disk is faster than the threads) is soon not waited for any more.

use std::time::Duration;

use crate::sync::Instant;

/// Less is not worth the two changes of threads that a wait costs, nor that the processors have less to do meanwhile.
const LIMIT_MIN: Duration = Duration::from_micros(150);
/// A disk that stands still for long must not keep a close, a failure or Ctrl-C waiting for the lead as well.
const LIMIT_MAX: Duration = Duration::from_millis(10);
/// Rounds between two attempts, where none succeeds.
const PAUSE_MAX: u32 = 64;

/// What is known of the last rounds.
#[derive(Debug, Default)]
pub(crate) struct CommitDelay {
    /// Threads that the last round told of their commits, and those that waited for the next one then.
    committers: usize,
    /// The end of the last round.
    ended: Option<Instant>,
    /// What its write took, and the one before it: one that took far longer than others says nothing of the next.
    took: [Duration; 2],
    /// Rounds that are written at once, after an attempt that failed.
    paused: u32,
    /// So many follow when the next one fails.
    pause: u32,
    /// Whether the leader waits for as long as a whole write takes.
    is_patient: bool,
}

impl CommitDelay {
    /// For rounds over the network. Each costs twelve messages and six syncs, so a wait pays even where it saves no time.
    pub(crate) fn patient() -> CommitDelay {
        CommitDelay {
            is_patient: true,
            ..CommitDelay::default()
        }
    }

    /// Notes a round: when its write began and ended, and how many threads it told or left waiting.
    pub(crate) fn after(&mut self, began: Instant, ended: Instant, committers: usize) {
        self.committers = committers;
        self.ended = Some(ended);
        self.took = [self.took[1], ended - began];
    }

    /// For how many threads the next round waits, and how long. None where it is written at once.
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

    /// Notes how many came of those that were waited for. With one in eight missing the wait was still worth it: two halves that take
    /// turns have three quarters of the threads written in the time of a write and the longest wait.
    pub(crate) fn came(&mut self, threads: usize) {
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

    /// After two rounds of 1 ms that told or left `committers`, the last of which has just ended.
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
    fn one_slow_write_makes_nobody_wait_longer() {
        let (mut gather, now) = after_rounds(16);
        gather.after(now, now + MS * 250, 16);
        assert_eq!(gather.before(now + MS * 250), Some((16, MS / 2)));
    }

    #[test]
    fn a_disk_that_stands_still_keeps_nobody_long() {
        let (mut gather, now) = after_rounds(16);
        gather.after(now, now + MS * 4_000, 16);
        gather.after(now, now + MS * 4_000, 16);
        assert_eq!(gather.before(now + MS * 4_000), Some((16, LIMIT_MAX)));
    }

    /// Threads that do not come back in time are waited for ever more seldom, and again at once when they do.
    #[test]
    fn attempts_that_fail_become_rare() {
        let (mut gather, now) = after_rounds(16);
        let mut attempts = 0;
        for _ in 0..1_000 {
            if gather.before(now).is_some() {
                attempts += 1;
                gather.came(13);
            }
        }
        assert!(
            (10..30).contains(&attempts),
            "{attempts} of 1,000 rounds waited"
        );
        while gather.before(now).is_none() {}
        for _ in 0..3 {
            gather.came(14);
            assert!(gather.before(now).is_some(), "two may be missing");
        }
    }
}
