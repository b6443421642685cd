//! Counters of volume activity. The clock is read once per group commit, not for each commit in it.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use aurora_page::Lsn;
use aurora_redo::PgBatch;
use serde::{Deserialize, Serialize};

/// How often the totals are sampled.
const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// The samples cover five minutes, the longest period of Aurora's metrics.
const SAMPLES_MAX: usize = 301;

/// A volume's activity during a period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// How long the period is.
    pub period: Duration,
    /// Commits that became durable, including the engine's internal ones.
    pub commits: u64,
    /// The total latency of those commits in microseconds, each from its commit timestamp until it was durable.
    pub commit_us: u64,
    /// Log records that were sent to storage.
    pub records: u64,
    /// Batches of log records that were sent, each to one protection group.
    pub writes: u64,
    /// Pages that were fetched from storage.
    pub reads: u64,
}

/// One group commit in flight.
struct Round {
    last: Lsn,
    commits: u64,
    /// The sum of the commits' timestamps.
    times_us: i128,
}

#[derive(Default)]
struct Counts {
    total: Activity,
    rounds: VecDeque<Round>,
    /// Earlier totals, the oldest first.
    samples: VecDeque<Activity>,
}

/// The activity counters of a volume. No other lock is taken while `counts` is locked.
pub struct Meter {
    opened: Instant,
    reads: AtomicU64,
    counts: Mutex<Counts>,
}

impl Meter {
    pub(crate) fn new() -> Meter {
        let counts = Counts {
            samples: [Activity::default()].into(),
            ..Counts::default()
        };
        Meter {
            opened: Instant::now(),
            reads: AtomicU64::new(0),
            counts: Mutex::new(counts),
        }
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a group commit sent `batches`, which end at `last`.
    pub(crate) fn sent(&self, batches: &[Arc<PgBatch>], last: Lsn) {
        if batches.is_empty() {
            return;
        }
        let mut counts = self.counts();
        let mut round = Round {
            last,
            commits: 0,
            times_us: 0,
        };
        for batch in batches {
            counts.total.writes += 1;
            counts.total.records += batch.records.len() as u64;
            for time_us in batch.records.iter().filter_map(|record| record.cpl) {
                round.commits += 1;
                round.times_us += i128::from(time_us);
            }
        }
        counts.rounds.push_back(round);
    }

    /// Records that the VDL advanced at wall clock time `now_us`.
    pub(crate) fn durable(&self, vdl: Lsn, now_us: i64) {
        let counts = &mut *self.counts();
        let done = counts.rounds.partition_point(|round| round.last <= vdl);
        for round in counts.rounds.drain(..done) {
            let took_us = i128::from(now_us) * i128::from(round.commits) - round.times_us;
            // Count a negative latency as zero. It occurs if the wall clock was set back.
            let took_us = u64::try_from(took_us).unwrap_or(0);
            counts.total.commits += round.commits;
            counts.total.commit_us = counts.total.commit_us.wrapping_add(took_us);
        }
    }

    /// Discards the group commits in flight when a new timeline starts.
    pub(crate) fn cut(&self) {
        self.counts().rounds.clear();
    }

    /// Counts a page fetched from storage.
    pub(crate) fn read(&self) {
        self.reads.fetch_add(1, Ordering::Relaxed);
    }

    /// The time since the volume was opened.
    pub fn age(&self) -> Duration {
        self.opened.elapsed()
    }

    fn total(&self, counts: &Counts, age: Duration) -> Activity {
        Activity {
            period: age,
            reads: self.reads.load(Ordering::Relaxed),
            ..counts.total
        }
    }

    /// Returns all activity since the volume was opened.
    pub fn since_open(&self) -> Activity {
        self.total(&self.counts(), self.age())
    }

    /// Samples the totals if a sample is due. `age` is the time since the open.
    pub fn sample(&self, age: Duration) {
        let mut counts = self.counts();
        if counts
            .samples
            .back()
            .is_some_and(|last| age < last.period + SAMPLE_EVERY)
        {
            return;
        }
        if counts.samples.len() == SAMPLES_MAX {
            counts.samples.pop_front();
        }
        let total = self.total(&counts, age);
        counts.samples.push_back(total);
    }

    /// Returns the activity during roughly the last `period`, or as far back as the samples go. `age` is the time since
    /// the open.
    pub fn within(&self, period: Duration, age: Duration) -> Activity {
        let counts = self.counts();
        let (now, start) = (self.total(&counts, age), age.saturating_sub(period));
        let before = counts.samples.partition_point(|then| then.period <= start);
        let then = counts.samples[before.saturating_sub(1)];
        Activity {
            period: age.saturating_sub(then.period),
            commits: now.commits - then.commits,
            commit_us: now.commit_us.wrapping_sub(then.commit_us),
            records: now.records - then.records,
            writes: now.writes - then.writes,
            reads: now.reads - then.reads,
        }
    }
}

#[cfg(test)]
mod tests {
    use aurora_redo::{PgId, Record};

    use super::*;

    fn batch(cpls: &[Option<i64>]) -> Arc<PgBatch> {
        let record = |cpl: &Option<i64>| Record {
            lsn: Lsn::NONE,
            origin: Default::default(),
            prev_pg: Lsn::NONE,
            prev_page: Lsn::NONE,
            page: Default::default(),
            cpl: *cpl,
            op: Default::default(),
        };
        let records = cpls.iter().map(record).collect();
        Arc::new(PgBatch {
            pg: PgId(0),
            epoch: 1,
            vdl: Lsn::NONE,
            records,
        })
    }

    #[test]
    fn commits_count_once_they_are_durable_and_never_when_cut_off() {
        let meter = Meter::new();
        meter.sent(&[batch(&[None, Some(100)]), batch(&[Some(130)])], Lsn(3));
        meter.sent(&[batch(&[Some(140)])], Lsn(4));
        meter.durable(Lsn(3), 150);
        meter.cut();
        meter.durable(Lsn(1000), 900);
        let all = meter.within(Duration::MAX, SAMPLE_EVERY);
        assert_eq!(
            (all.commits, all.commit_us, all.records, all.writes),
            (2, 70, 4, 3)
        );
    }

    #[test]
    fn a_period_has_only_what_was_done_in_it() {
        let (meter, seconds) = (Meter::new(), Duration::from_secs);
        for age in 1..=1000 {
            meter.read();
            meter.sample(seconds(age));
        }
        for (asked, given) in [(60, 60), (300, 300), (900, 300)] {
            let lately = meter.within(seconds(asked), seconds(1000));
            assert_eq!((lately.period, lately.reads), (seconds(given), given));
        }
    }
}
