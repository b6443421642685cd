//! Failure detection, and the choice of the replica that replaces a failed writer.
//!
//! An instance counts as failed when it has sent no heartbeat for the detection time. The built-in promotion rule is
//! Aurora's: the lowest promotion tier wins, then the larger instance class. Remaining ties go to the highest applied
//! LSN.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use aurora_page::{Lsn, inject_bug};

/// The promotion tier with the lowest priority. Tier 0 has the highest.
pub const TIER_MAX: u8 = 15;

/// The classes of instances, smallest first.
pub const CLASSES: [&str; 10] = [
    "small", "medium", "large", "xlarge", "2xlarge", "4xlarge", "8xlarge", "12xlarge", "16xlarge",
    "24xlarge",
];

/// Returns the size rank of an instance class, which breaks ties between equal tiers. An Amazon class name is ranked by
/// its size suffix: `db.r6g.large` counts as `large`.
pub fn class_rank(class: &str) -> Option<u8> {
    let named = class
        .strip_prefix("db.")
        .and_then(|name| name.split_once('.'));
    let size = named.map_or(class, |(_family, size)| size);
    let rank = CLASSES.iter().position(|name| *name == size)?;
    u8::try_from(rank).ok()
}

/// An instance that could become the writer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Candidate {
    /// Its name.
    pub name: String,
    /// Its promotion tier: 0 is first.
    pub tier: u8,
    /// The rank of its class.
    pub class: u8,
    /// The LSN up to which it has applied the redo stream.
    pub applied: Lsn,
}

/// The candidate that the built-in rule promotes.
pub fn choose(candidates: &[Candidate]) -> Option<&Candidate> {
    candidates.iter().min_by_key(|c| {
        let tier = c.tier;
        inject_bug!(TierIgnored => let tier = 0);
        (tier, Reverse(c.class), Reverse(c.applied), c.name.as_str())
    })
}

/// A heartbeat failure detector. The caller passes in the time.
#[derive(Clone, Debug)]
pub struct Detector {
    silence_us_max: i64,
    last_heartbeat_us: BTreeMap<String, i64>,
    polled_us: i64,
}

impl Detector {
    /// A detector that reports an instance after `silence_us_max` without a heartbeat.
    pub fn new(silence_us_max: i64) -> Detector {
        Detector {
            silence_us_max,
            last_heartbeat_us: BTreeMap::new(),
            polled_us: 0,
        }
    }

    /// Records a heartbeat, and starts monitoring the instance if it is new.
    pub fn record_heartbeat(&mut self, name: &str, now_us: i64) {
        match self.last_heartbeat_us.get_mut(name) {
            Some(last) => *last = now_us.max(*last),
            None => {
                self.last_heartbeat_us.insert(name.to_owned(), now_us);
            }
        }
    }

    /// Starts monitoring an instance. Has no effect if it is monitored already.
    pub fn watch(&mut self, name: &str, now_us: i64) {
        self.last_heartbeat_us
            .entry(name.to_owned())
            .or_insert(now_us);
    }

    /// Checks an instance, and starts monitoring it if it is new. Returns the time since its last heartbeat, once that
    /// reaches the limit.
    ///
    /// The next check then restarts the timer, so a failed failover is retried after another detection time.
    pub fn check(&mut self, name: &str, has_heartbeat: bool, now_us: i64) -> Option<i64> {
        inject_bug!(SilenceUnnoticed => let has_heartbeat = true);
        match has_heartbeat {
            true => self.record_heartbeat(name, now_us),
            false => self.watch(name, now_us),
        }
        let silence_us = self.overdue_us(name, now_us)?;
        self.last_heartbeat_us.remove(name);
        Some(silence_us)
    }

    fn overdue_us(&self, name: &str, now_us: i64) -> Option<i64> {
        let silence = now_us - self.last_heartbeat_us.get(name)?;
        (silence >= self.silence_us_max).then_some(silence)
    }

    /// Begins a round of checks, and returns for how long the detector has listened since the last one. Time beyond
    /// `interval_us_max` counts against no instance, because the detector itself was stopped or starved of CPU.
    pub fn begin_round(&mut self, now_us: i64, interval_us_max: i64) -> i64 {
        let passed_us = now_us - std::mem::replace(&mut self.polled_us, now_us);
        let pause_us = (passed_us - interval_us_max).max(0);
        self.last_heartbeat_us
            .values_mut()
            .for_each(|last| *last += pause_us);
        passed_us - pause_us
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidate(name: &str, tier: u8, class: &str, applied: u64) -> Candidate {
        Candidate {
            name: name.into(),
            tier,
            class: class_rank(class).unwrap(),
            applied: Lsn(applied),
        }
    }

    #[test]
    fn tier_then_class_then_progress_then_name() {
        let chosen = |list: &[Candidate]| choose(list).map(|c| c.name.clone());
        let mut list = vec![
            candidate("d", 1, "16xlarge", 99),
            candidate("c", 0, "large", 9),
            candidate("b", 0, "large", 9),
        ];
        assert_eq!(chosen(&list), Some("b".into()));
        list.push(candidate("e", 0, "large", 10));
        assert_eq!(chosen(&list), Some("e".into()));
        list.push(candidate("f", 0, "xlarge", 1));
        assert_eq!(chosen(&list), Some("f".into()));
        assert_eq!(chosen(&[]), None);
        assert_eq!(class_rank("huge"), None);
    }

    #[test]
    fn silence_counts_from_the_last_sign() {
        let mut detector = Detector::new(1000);
        detector.watch("w", 0);
        assert_eq!(detector.overdue_us("w", 999), None);
        detector.record_heartbeat("w", 500);
        detector.record_heartbeat("w", 400);
        assert_eq!(detector.overdue_us("w", 1499), None);
        assert_eq!(detector.overdue_us("w", 1500), Some(1000));
        assert_eq!(detector.begin_round(2100, 100), 100);
        assert_eq!(detector.overdue_us("w", 3000), None);
        assert_eq!(detector.overdue_us("unknown", 9999), None);
        assert!(detector.check("w", false, 50_000).is_some());
        assert_eq!(detector.overdue_us("w", 99_999), None);
    }
}
