//! Decides which times cannot be mapped to commits, because the wall clock was wrong.
//!
//! Commit timestamps never decrease. If the wall clock runs ahead and is then corrected, later commits therefore get
//! future timestamps until real time catches up, and nothing records when those commits really happened.
//!
//! ```text
//!   real time     A ── B ──── C ──── D ─────────────────── E      the clock is an hour ahead at B
//!   commit times  A ───────────────────────────── B C D ── E
//!                  └────────── doubtful times ──────────┘
//! ```

use std::collections::BTreeMap;

use aurora_page::Lsn;

/// The manifest setting that lists the periods of unreliable times ([`DoubtfulTimes`]), each as `<LSN>:<from>:<until>`.
pub const DOUBTFUL_KEY: &str = "doubtful_times";
/// A smaller error of the clock is ignored.
const TOLERANCE_US: i64 = 1_000_000;
/// While the clock is behind the commit times, each commit advances them by a microsecond. This margin avoids rewriting
/// the manifest for every such commit.
const MARGIN_US: i64 = 100_000;
/// The maximum number of periods in a manifest, and of forward jumps in a [`ClockWatch`].
const KEPT_MAX: usize = 32;

/// A period in which a time does not identify a commit. Both ends are excluded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DoubtfulTimes {
    /// The last commit with a reliable time, or [`Lsn::NONE`].
    pub after: Lsn,
    /// The time of that commit.
    pub from_us: i64,
    /// A time above all unreliable commit times.
    pub until_us: i64,
}

impl DoubtfulTimes {
    /// The period from the last reliable commit, if there is one, to just past `latest_us`.
    pub fn new(reliable: Option<(Lsn, i64)>, latest_us: i64) -> DoubtfulTimes {
        let (after, from_us) = reliable.unwrap_or((Lsn::NONE, i64::MIN));
        DoubtfulTimes {
            after,
            from_us,
            until_us: latest_us.saturating_add(MARGIN_US),
        }
    }

    /// The periods in a manifest's settings, oldest first.
    pub fn read(config: &BTreeMap<String, String>) -> Vec<DoubtfulTimes> {
        let parse = |text: &str| {
            let mut parts = text.split(':');
            Some(DoubtfulTimes {
                after: Lsn(parts.next()?.parse().ok()?),
                from_us: parts.next()?.parse().ok()?,
                until_us: parts.next()?.parse().ok()?,
            })
        };
        let list = config.get(DOUBTFUL_KEY).map_or("", String::as_str);
        list.split(' ').filter_map(parse).collect()
    }

    /// The value of the setting for these periods. Overlapping periods are merged, and so are the
    /// oldest if there are too many.
    pub fn encode(mut periods: Vec<DoubtfulTimes>) -> String {
        periods.sort_by_key(|period| period.from_us);
        let surplus = periods.len().saturating_sub(KEPT_MAX);
        let mut merged: Vec<DoubtfulTimes> = Vec::new();
        for (index, period) in periods.into_iter().enumerate() {
            match merged.last_mut() {
                Some(last) if index <= surplus || period.from_us < last.until_us => {
                    last.until_us = last.until_us.max(period.until_us);
                }
                _ => merged.push(period),
            }
        }
        let text = |it: &DoubtfulTimes| format!("{}:{}:{}", it.after.0, it.from_us, it.until_us);
        merged.iter().map(text).collect::<Vec<_>>().join(" ")
    }

    /// Whether a time lies in the period.
    pub fn contains(&self, time_us: i64) -> bool {
        self.from_us < time_us && time_us < self.until_us
    }

    /// Whether the period already covers the times that `error` affects, with at least half the margin left for further
    /// commits.
    pub fn covers(&self, error: ClockError) -> bool {
        let until_us = error.latest_us.saturating_add(MARGIN_US / 2);
        self.from_us <= error.reliable_us && until_us <= self.until_us
    }
}

/// Whether a recorded time is too far in the future for the clock to have been right.
pub fn is_ahead(recorded_us: i64, now_us: i64) -> bool {
    recorded_us > now_us.saturating_add(TOLERANCE_US)
}

/// A detected error of the wall clock: commit times in `(reliable_us, latest_us]` are wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockError {
    /// Commit times up to here are right.
    pub reliable_us: i64,
    /// The end of the affected times.
    pub latest_us: i64,
}

/// Compares the wall clock with a monotonic clock and with the commit times.
#[derive(Debug, Default)]
pub struct ClockWatch {
    /// The monotonic clock and the wall clock at the last check.
    last: Option<(i64, i64)>,
    /// The time before each forward jump, and the jump's size. A jump counts as an error only if the clock later jumps
    /// back.
    jumps: Vec<(i64, i64)>,
}

impl ClockWatch {
    /// Checks for a clock error, given the monotonic clock (`steady_us`), the wall clock (`now_us`) and the latest time
    /// that the cluster has recorded. Returns the range of wrong commit times, if any.
    pub fn check(&mut self, steady_us: i64, now_us: i64, latest_us: i64) -> Option<ClockError> {
        let last = self.last.replace((steady_us, now_us));
        let (steady_before_us, before_us) = last.unwrap_or((steady_us, now_us));
        let step_us = (now_us - before_us) - (steady_us - steady_before_us);
        let error = |reliable_us, latest_us| ClockError {
            reliable_us,
            latest_us,
        };
        if step_us > TOLERANCE_US {
            if self.jumps.len() == KEPT_MAX {
                self.jumps.remove(0);
            }
            self.jumps.push((before_us, step_us));
            // If the forward jump corrects a clock that was behind, the commits before the jump carry times that are
            // too early.
            if is_ahead(latest_us, before_us) && latest_us < now_us - TOLERANCE_US {
                // Subtract the margin that `DoubtfulTimes::new` adds, because commit times are right again from the
                // jump on.
                return Some(error(before_us, before_us + step_us - MARGIN_US));
            }
        }
        let undone = |(_, by_us): &(i64, i64)| (by_us / 2..=by_us * 2).contains(&-step_us);
        if let Some(index) = self.jumps.iter().rposition(undone) {
            let (from_us, _) = self.jumps[index];
            self.jumps.truncate(index);
            if is_ahead(latest_us, from_us) {
                return Some(error(from_us.min(now_us), latest_us));
            }
        }
        is_ahead(latest_us, now_us).then(|| error(now_us, latest_us))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: i64 = 1_000_000;

    /// Each reading is the monotonic clock, the wall clock and the latest commit time, in seconds.
    fn last_error(readings: &[(i64, i64, i64)]) -> Option<(i64, i64)> {
        let mut watch = ClockWatch::default();
        let errors = readings
            .iter()
            .map(|(steady, now, latest)| watch.check(steady * S, now * S, latest * S));
        let error = errors.collect::<Vec<_>>().pop().flatten();
        error.map(|error| (error.reliable_us / S, error.latest_us / S))
    }

    #[test]
    fn commit_times_in_the_future_are_wrong() {
        assert_eq!(last_error(&[(0, 100, 100)]), None);
        assert_eq!(last_error(&[(0, 100, 3700)]), Some((100, 3700)));
    }

    #[test]
    fn a_jump_that_is_taken_back_taints_every_commit_since_the_jump() {
        let ahead = [(0, 100, 100), (1, 161, 100), (500, 660, 300)];
        assert_eq!(last_error(&ahead), None);
        let back = [ahead.as_slice(), &[(501, 601, 300)]].concat();
        assert_eq!(last_error(&back), Some((100, 300)));
        let idle = [(0, 100, 90), (1, 161, 90), (2, 102, 90)];
        assert_eq!(last_error(&idle), None);
    }

    #[test]
    fn a_clock_that_was_behind_taints_the_time_until_its_correction() {
        let readings = [(0, 1000, 1000), (1, 1, 1000), (2, 1600, 1000)];
        assert_eq!(last_error(&readings), Some((1, 1598)));
    }

    #[test]
    fn periods_are_merged_and_bounded() {
        let period = |from: i64, until: i64| DoubtfulTimes {
            after: Lsn(from as u64),
            from_us: from,
            until_us: until,
        };
        let stored = |periods| {
            DoubtfulTimes::read(&[(DOUBTFUL_KEY.into(), DoubtfulTimes::encode(periods))].into())
        };
        assert_eq!(
            stored(vec![period(30, 40), period(1, 10), period(5, 20)]),
            [period(1, 20), period(30, 40)]
        );
        let many = stored((0..40).map(|n| period(n * 10, n * 10 + 5)).collect());
        assert_eq!((many.len(), many[0]), (KEPT_MAX, period(0, 85)));
    }
}
