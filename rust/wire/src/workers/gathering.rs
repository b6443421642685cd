//! Decides how many commits wait for each other before a group commit begins.
//!
//! A write of the WAL takes as much CPU time as several statements, whatever its size. While requests queue for the
//! workers, larger groups therefore raise the rate, and a commit that waits leaves no core idle. Otherwise a commit
//! starts at once.
//!
//! For example, 16 clients commit 3,000 times a second. Then 12 commits arrive in 4 ms. A group waits for only 8,
//! because the other clients must keep the cores busy.

use std::time::{Duration, Instant};

/// The counts of one such period decide the size of the groups in the next.
const PERIOD: Duration = Duration::from_millis(20);
/// A group waits for the commits that are expected within this time.
const HORIZON: Duration = Duration::from_millis(4);
/// The workers are short of time if one turn in so many leaves other requests waiting.
const BACKLOG_PART: usize = 4;

#[derive(Default)]
pub(super) struct Gathering {
    /// The number of commits that make a group.
    pub size: usize,
    /// Whether requests have queued for the workers lately.
    pub is_busy: bool,
    /// The number of the present period.
    period: u64,
    /// When that began.
    began: Option<Instant>,
    counts: Counts,
}

#[derive(Default)]
struct Counts {
    turns: usize,
    turns_with_backlog: usize,
    commits: usize,
    /// The connections that have committed.
    writers: usize,
}

impl Gathering {
    pub fn note_turn(&mut self, has_backlog: bool) {
        self.counts.turns += 1;
        self.counts.turns_with_backlog += usize::from(has_backlog);
    }

    /// `last_period` is that of the connection's last commit.
    pub fn note_commit(&mut self, last_period: &mut Option<u64>) {
        self.counts.commits += 1;
        self.counts.writers += usize::from(last_period.replace(self.period) != Some(self.period));
    }

    pub fn tick(&mut self, now: Instant) {
        let elapsed = now - *self.began.get_or_insert(now);
        if elapsed < PERIOD {
            return;
        }
        let counts = std::mem::take(&mut self.counts);
        let expected = counts.commits as f64 * HORIZON.div_duration_f64(elapsed);
        self.is_busy = counts.turns > 0 && counts.turns_with_backlog * BACKLOG_PART >= counts.turns;
        self.size = match self.is_busy {
            // The other half of the writers keeps the cores busy during the write.
            true => (expected as usize).min(counts.writers / 2),
            false => 0,
        };
        (self.period, self.began) = (self.period + 1, Some(now));
    }
}
