//! Backup decisions: which objects a restore needs, when a base is due, which log ranges are merged and which objects
//! may be deleted. See `docs/design/backup.md`.
//!
//! - A *base* (base backup) is all layer files of a set of nodes that together hold the whole volume. It contains the
//!   page versions between their GC horizon and its own LSN.
//! - A *log range* is all records with an LSN in `(from, to]`.
//! - A *restore point* is a timeline and an LSN on it.
//! - An *era* is a timeline and the period during which it was current.
//!
//! A restore uses the newest base that can serve the point, plus the log above that base:
//!
//! ```text
//!   base 1: LSN 100, horizon 0      base 2: LSN 300, horizon 250      log: (100, 200] (200, 300] (300, 400]
//!
//!   restore to 350    base 2 + (300, 400]
//!   restore to 260    base 2 alone
//!   restore to 249    base 1 + (100, 200] + (200, 300], because 249 is below the horizon of base 2
//! ```

use std::collections::BTreeSet;

use aurora_page::{Lsn, inject_bug, mark};
use aurora_redo::{History, Interval};

mod catalog;
pub mod driver;
pub mod manifest;
mod pending_deletions;
mod restore;
mod upload;
pub mod uploader;

pub use catalog::{BadTarget, Catalog, FindError, ResolvedTarget, RestoreAt};
pub use restore::RestoreObjects;
pub use upload::{
    NodeIncarnation, covered, first_base, has_abandoned_timelines, is_whole, known_histories,
    log_from, needs_new_base, next_available_range, pinned, upto,
};

/// The shortest retention period, in days.
pub const RETENTION_DAYS_MIN: u32 = 1;
/// The longest retention period, in days. Aurora has the same limit.
pub const RETENTION_DAYS_MAX: u32 = 35;
/// A new base is due when the log since the last base exceeds this percentage of that base's size.
const LOG_PERCENT: u64 = 100;
/// Less log than this never triggers a base by size, however small the last base was.
const LOG_BYTES_MIN: u64 = 64 << 20;
/// A new base is also due after this time, if anything was written since the last one.
const BASE_EVERY_US: i64 = 24 * 3600 * 1_000_000;
/// How many ranges of one level are merged into one range of the next level.
pub const FAN_IN: usize = 32;
/// The highest merge level of a log range. New ranges have level 0, and each merge adds one.
pub const LEVEL_MAX: u8 = 2;
/// The size limit for a merged range.
pub const RANGE_BYTES_MAX: u64 = 64 << 20;
const DAY_US: i64 = 24 * 3600 * 1_000_000;

/// A timeline, and the period during which it was current.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Era {
    /// The timeline.
    pub history: History,
    /// When the timeline became current.
    pub since_us: i64,
    /// When the timeline was abandoned. `None` for the current one.
    pub until_us: Option<i64>,
}

/// The metadata of a base that planning needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BaseFacts {
    /// The base's sequence number.
    pub id: u64,
    /// The base is complete up to this LSN.
    pub lsn: Lsn,
    /// The GC horizon of its nodes. Older page versions may be missing.
    pub floor: Lsn,
    /// The timelines that the base holds in full.
    pub histories: Vec<History>,
    /// When it was taken.
    pub taken_us: i64,
    /// Bytes of its objects.
    pub bytes: u64,
}

/// The metadata of a log range that planning needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RangeFacts {
    /// The exclusive lower bound of its LSNs.
    pub from: Lsn,
    /// The inclusive upper bound.
    pub to: Lsn,
    /// The time of its first commit, 0 without one.
    pub first_us: i64,
    /// The time of its last commit, 0 without one.
    pub last_us: i64,
    /// Bytes of its object.
    pub bytes: u64,
    /// The merge level: how many times the range's records have been merged into a larger range.
    pub level: u8,
}

/// The base and log ranges that a restore needs, as indexes into the slices given to [`parts`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RestoreParts {
    /// The index of the base backup.
    pub base: usize,
    /// The indexes of the log ranges to apply to the base, in LSN order.
    pub ranges: Vec<usize>,
}

/// Why a point cannot be restored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MissingPart {
    /// No remaining base can serve the point.
    Base,
    /// Log is missing within the range `(from, to]`.
    Log(Lsn, Lsn),
}

/// Whether `base` can be the starting point for restoring `history` at `at`. Below its GC horizon, a base serves only
/// the exact end of a timeline that it retained, such as a snapshot.
pub fn serves(base: &BaseFacts, history: &History, at: Lsn) -> bool {
    let newest = history.floor(at.min(base.lsn));
    let ends_there = |kept: &&History| kept.intervals().last().map(|i| i.last) == Some(newest);
    let wanted = history.clip(newest);
    let kept = base.histories.iter().filter(|kept| kept.includes(&wanted));
    base_covers(base, history, newest, newest)
        || !newest.is_none() && kept.into_iter().any(|k| ends_there(&k))
}

/// Whether `base` serves `at` and every later point of `history`. It is not enough to hold a snapshot at `at`, or a
/// timeline that diverges from `history` after `at`.
fn serves_from(base: &BaseFacts, history: &History, at: Lsn) -> bool {
    let first = history.floor(at.min(base.lsn));
    base_covers(base, history, first, history.floor(base.lsn))
}

/// Whether `base` holds every point of `history` from `first` to `last`. Neither may be above the base's LSN.
fn base_covers(base: &BaseFacts, history: &History, first: Lsn, last: Lsn) -> bool {
    if last.is_none() {
        return base.floor.is_none();
    }
    let wanted = history.clip(last);
    let known = base.histories.iter().any(|kept| kept.includes(&wanted));
    mark!("a base lacks a timeline" if first >= base.floor && !known);
    inject_bug!(BaseUsedForAnyTimeline => let known = true);
    first >= base.floor && known
}

/// The LSN above which a restore to `at` needs log. This is the base's LSN, or `at` itself if that is higher and is on
/// a closed timeline that the base holds.
pub fn base_end(base: &BaseFacts, history: &History, at: Lsn) -> Lsn {
    let is_closed = |kept: &&History| kept.intervals().last().is_some_and(|i| !i.is_open());
    let wanted = history.clip(history.floor(at));
    let mut closed_timelines = base.histories.iter().filter(is_closed);
    match at > base.lsn && closed_timelines.any(|kept| kept.includes(&wanted)) {
        true => at,
        false => base.lsn,
    }
}

/// Finds the first hole in the log of `history` within `(after, upto]`. Returns the hole's start, and the end of its
/// timeline interval capped at `upto`. `ranges` ascend by `from`.
pub fn uncovered(
    ranges: &[RangeFacts],
    history: &History,
    after: Lsn,
    upto: Lsn,
) -> Option<(Lsn, Lsn)> {
    for Interval { first, last, .. } in history.intervals() {
        let (mut done, last) = (first.prev().max(after), (*last).min(upto));
        for range in ranges {
            if range.from <= done && range.to > done {
                done = range.to;
            }
        }
        inject_bug!(RangeHoleAccepted => continue);
        if done < last {
            return Some((done, last));
        }
    }
    None
}

/// Chooses the base and log ranges for restoring `history` at `at`. `ranges` ascend by `from`.
pub fn parts(
    bases: &[BaseFacts],
    ranges: &[RangeFacts],
    history: &History,
    at: Lsn,
) -> Result<RestoreParts, MissingPart> {
    parts_of(bases, ranges, history, at, serves)
}

fn parts_of(
    bases: &[BaseFacts],
    ranges: &[RangeFacts],
    history: &History,
    at: Lsn,
    serves: impl Fn(&BaseFacts, &History, Lsn) -> bool,
) -> Result<RestoreParts, MissingPart> {
    let mut missing = MissingPart::Base;
    let mut candidates: Vec<usize> = (0..bases.len())
        .filter(|&i| serves(&bases[i], history, at))
        .collect();
    candidates.sort_by_key(|&i| std::cmp::Reverse((bases[i].lsn, bases[i].id)));
    for base in candidates {
        let after = base_end(&bases[base], history, at);
        match uncovered(ranges, history, after, at) {
            Some((from, to)) => missing = MissingPart::Log(from, to),
            None => {
                let used = |range: &RangeFacts| {
                    range.to > after && range.from < at && touches(history, range)
                };
                let ranges = (0..ranges.len()).filter(|&i| used(&ranges[i])).collect();
                return Ok(RestoreParts { base, ranges });
            }
        }
    }
    Err(missing)
}

/// Whether `range` overlaps any interval of `history`.
fn touches(history: &History, range: &RangeFacts) -> bool {
    let overlaps = |i: &&Interval| i.first <= range.to && i.last > range.from;
    history.intervals().iter().any(|i| overlaps(&i))
}

/// Whether a new base is due. `log_bytes` is the size of the log since the last one.
pub fn base_is_due(last: Option<&BaseFacts>, log_bytes: u64, now_us: i64) -> bool {
    let Some(last) = last else { return true };
    let is_log_too_large = log_bytes > LOG_BYTES_MIN.max(last.bytes / 100 * LOG_PERCENT);
    let old = now_us.saturating_sub(last.taken_us) >= BASE_EVERY_US;
    is_log_too_large || (old && log_bytes > 0)
}

/// The first `fan_in` adjacent ranges of one level that can be merged, if any. `ranges` ascend by `from`.
pub fn mergeable(ranges: &[RangeFacts], fan_in: usize) -> Option<std::ops::Range<usize>> {
    let mut start = 0;
    let mut bytes = 0;
    for (i, range) in ranges.iter().enumerate() {
        let follows =
            i > start && ranges[i - 1].to == range.from && ranges[start].level == range.level;
        if i > start && (!follows || bytes + range.bytes > RANGE_BYTES_MAX) {
            start = i;
        }
        if i == start {
            bytes = 0;
        }
        bytes += range.bytes;
        if ranges[start].level < LEVEL_MAX && i + 1 - start >= fan_in {
            return Some(start..i + 1);
        }
    }
    None
}

/// Merges the eras that the backup has recorded with the cluster's abandoned and current ones. If both have an era with
/// the same start time, the cluster's version is used.
pub fn eras(known: &[Era], abandoned: &[Era], present: &Era) -> Vec<Era> {
    let mut all: Vec<Era> = Vec::new();
    let is_in_cluster = |era: &&Era| {
        abandoned
            .iter()
            .chain([present])
            .any(|now| now.since_us == era.since_us)
    };
    all.extend(known.iter().filter(|era| !is_in_cluster(era)).cloned());
    all.extend(abandoned.iter().cloned());
    all.push(present.clone());
    all.sort_by_key(|era| era.since_us);
    // An era that the cluster has already dropped ended when the next one began. Its last LSN is unknown, but is below
    // every LSN assigned later.
    for i in 1..all.len() {
        let (earlier, later) = all.split_at_mut(i);
        let (Some(era), Some(next)) = (earlier.last_mut(), later.first()) else {
            break;
        };
        era.until_us.get_or_insert(next.since_us);
        mark!("a later era resumes one that has ended" if era.history.intervals().last().is_some_and(|it| !it.is_open()) && later.iter().skip(1).any(|it| era.history.common_prefix(&it.history) > era.history.common_prefix(&next.history)));
        let Some(open) = era.history.intervals().last().filter(|i| i.is_open()) else {
            continue;
        };
        let begun = later.iter().flat_map(|next| next.history.intervals());
        let begun = begun.map(|interval| interval.first);
        if let Some(first) = begun.filter(|first| *first > open.first).min() {
            mark!("a forgotten era ends before one that is not the next" if !next.history.intervals().iter().any(|it| it.first == first) || next.history.intervals().last().is_some_and(|it| it.first != first));
            era.history = era.history.clip(first.prev());
        }
    }
    all
}

/// The era that contains `time_us`, or the first era if none does.
pub fn era_at(eras: &[Era], time_us: i64) -> Option<&Era> {
    let holds =
        |era: &&Era| time_us >= era.since_us && era.until_us.is_none_or(|until| time_us < until);
    inject_bug!(TimeResolvedOnWrongTimeline => return eras.last());
    eras.iter().rev().find(holds).or_else(|| eras.first())
}

/// Whether a backup that reaches back to `oldest_us` overlaps the era.
pub fn is_era_restorable(era: &Era, oldest_us: i64) -> bool {
    era.until_us.is_none_or(|until| until >= oldest_us)
}

/// The restore points that retention must preserve: each era's oldest point within the retention period, followed by
/// the snapshots.
pub fn points(
    eras: &[Era],
    ranges: &[RangeFacts],
    snapshots: &[(History, Lsn)],
    now_us: i64,
    retention_days: u32,
) -> Vec<(History, Lsn)> {
    let start_us = now_us.saturating_sub(i64::from(retention_days) * DAY_US);
    // Round the start of the retention period down to a range boundary.
    let before = ranges
        .iter()
        .rev()
        .find(|range| range.last_us != 0 && range.last_us < start_us);
    let start = before.map_or(Lsn::NONE, |range| range.to);
    let mut points = Vec::new();
    let mut last: Option<&Era> = None;
    for era in eras {
        let is_expired = era.until_us.is_some_and(|until| until <= start_us);
        if !is_expired {
            let begun = last.filter(|_| era.since_us > start_us);
            let lsn = begun.map_or(start, |last| last.history.common_prefix(&era.history));
            points.push((era.history.clone(), lsn));
        }
        last = Some(era);
    }
    points.extend(snapshots.iter().cloned());
    points
}

/// The bases and log ranges to retain.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Retained {
    /// Bases, by id.
    pub bases: BTreeSet<u64>,
    /// Ranges, by their index in the slice given to [`select_retained`].
    pub ranges: BTreeSet<usize>,
}

/// Selects the objects needed to restore `points`. The last `snapshots` entries of `points` are snapshots, which must
/// be restorable only at their exact LSN. For the others, every later point must stay restorable too.
pub fn select_retained(
    bases: &[BaseFacts],
    ranges: &[RangeFacts],
    points: &[(History, Lsn)],
    snapshots: usize,
) -> Retained {
    let mut retained = Retained::default();
    let window = &points[..points.len().saturating_sub(snapshots)];
    let start = window
        .iter()
        .map(|(_, lsn)| *lsn)
        .min()
        .unwrap_or(Lsn::NONE);
    retained.bases.extend(
        bases
            .iter()
            .filter(|base| base.lsn >= start)
            .map(|base| base.id),
    );
    let newer = |i: &usize| ranges[*i].to > start;
    retained.ranges.extend((0..ranges.len()).filter(newer));
    // Always keep the last range, however old, because uploading continues from its end. Without it, log that a newer
    // base already covers would be uploaded repeatedly.
    retained.ranges.extend(ranges.len().checked_sub(1));
    // Skip points that cannot be restored anyway, such as those from before the backup began.
    let mut needs = |parts: Result<RestoreParts, MissingPart>| {
        inject_bug!(RetentionDropsNeededObjects => return);
        if let Ok(parts) = parts {
            retained.bases.insert(bases[parts.base].id);
            retained.ranges.extend(parts.ranges);
        }
    };
    for (history, lsn) in points {
        needs(parts(bases, ranges, history, *lsn));
    }
    // Also keep the objects for the points after the start of each retained period. The base chosen above may hold that
    // start only as a snapshot, and then cannot restore any later point.
    for (history, lsn) in window {
        let later_parts = parts_of(bases, ranges, history, *lsn, serves_from);
        mark!("the later points of an era need another base" if later_parts.is_ok() && later_parts != parts(bases, ranges, history, *lsn));
        needs(later_parts);
    }
    retained
}

#[cfg(test)]
mod tests {
    use aurora_page::VolumeId;

    use super::*;

    const A: VolumeId = VolumeId(7);

    fn base(id: u64, lsn: u64, floor: u64, history: &History) -> BaseFacts {
        BaseFacts {
            id,
            lsn: Lsn(lsn),
            floor: Lsn(floor),
            histories: vec![history.clone()],
            taken_us: lsn as i64,
            bytes: 100,
        }
    }

    fn range(from: u64, to: u64) -> RangeFacts {
        RangeFacts {
            from: Lsn(from),
            to: Lsn(to),
            first_us: from as i64 + 1,
            last_us: to as i64,
            bytes: 10,
            level: 0,
        }
    }

    #[test]
    fn a_restore_uses_the_newest_usable_base_and_the_log_since() {
        let h = History::new(A);
        let bases = [base(1, 100, 0, &h), base(2, 300, 250, &h)];
        let ranges = [range(100, 200), range(200, 300), range(300, 400)];
        let of = |at| parts(&bases, &ranges, &h, Lsn(at));
        assert_eq!(
            of(350),
            Ok(RestoreParts {
                base: 1,
                ranges: vec![2]
            })
        );
        assert_eq!(
            of(300),
            Ok(RestoreParts {
                base: 1,
                ranges: vec![]
            })
        );
        assert_eq!(
            of(260),
            Ok(RestoreParts {
                base: 1,
                ranges: vec![]
            }),
            "versions are in the base"
        );
        assert_eq!(
            of(249),
            Ok(RestoreParts {
                base: 0,
                ranges: vec![0, 1]
            }),
            "and below its floor not"
        );
        assert_eq!(
            of(50),
            Ok(RestoreParts {
                base: 0,
                ranges: vec![]
            })
        );
        assert_eq!(of(401), Err(MissingPart::Log(Lsn(400), Lsn(401))));
        assert_eq!(
            parts(&bases[1..], &ranges, &h, Lsn(200)),
            Err(MissingPart::Base)
        );
    }

    #[test]
    fn a_hole_in_the_log_is_named() {
        let h = History::new(A);
        let bases = [base(1, 100, 0, &h)];
        let ranges = [range(100, 200), range(220, 300)];
        assert_eq!(
            parts(&bases, &ranges, &h, Lsn(250)),
            Err(MissingPart::Log(Lsn(200), Lsn(250)))
        );
        assert!(parts(&bases, &ranges, &h, Lsn(200)).is_ok());
    }

    #[test]
    fn a_backtrack_leaves_log_that_the_new_branch_does_not_need() {
        let before = History::new(A);
        let left = before.clip(Lsn(400));
        let after = left.branch_past(Lsn(150), Lsn(400), A, 1000);
        let bases = [base(1, 100, 0, &before), base(2, 300, 120, &before)];
        let ranges = [
            range(100, 200),
            range(200, 300),
            range(300, 400),
            range(400, 1500),
        ];
        assert_eq!(
            parts(&bases, &ranges, &after, Lsn(1450)),
            Ok(RestoreParts {
                base: 1,
                ranges: vec![3]
            }),
            "the newer base has all up to where it branched"
        );
        let high = [base(1, 100, 0, &before), base(2, 300, 160, &before)];
        assert_eq!(
            parts(&high, &ranges, &after, Lsn(1450)),
            Ok(RestoreParts {
                base: 0,
                ranges: vec![0, 3]
            }),
            "unless that was collected: then the older one and the log up to there"
        );
        assert_eq!(
            parts(&bases, &ranges, &left, Lsn(400)),
            Ok(RestoreParts {
                base: 1,
                ranges: vec![2]
            }),
            "and what was left can be gone back to"
        );
    }

    #[test]
    fn a_snapshot_below_the_floor_is_served_by_a_base_that_kept_it() {
        let h = History::new(A);
        let mut kept = base(2, 900, 800, &h);
        kept.histories.push(h.clip(Lsn(300)));
        assert!(serves(&kept, &h.clip(Lsn(300)), Lsn(300)));
        assert!(!serves(&kept, &h.clip(Lsn(299)), Lsn(299)));
    }

    /// If all log of an idle cluster expired, uploading would restart after the oldest base and repeat the same log
    /// forever.
    #[test]
    fn the_last_range_stays_however_old_it_is() {
        let h = History::new(A);
        let bases = [base(1, 100, 0, &h), base(2, 400, 0, &h)];
        let ranges = [range(100, 200), range(200, 300)];
        let kept = select_retained(&bases, &ranges, &[(h, Lsn(400))], 0);
        assert_eq!(kept.bases, BTreeSet::from([2]));
        assert_eq!(kept.ranges, BTreeSet::from([1]));
    }

    /// The newer base holds the start of an abandoned timeline but not its end, so the older base must be kept.
    #[test]
    fn a_base_stays_that_alone_knows_how_a_history_ended() {
        let first = History::new(A);
        let left = first.clip(Lsn(300));
        let present = left.branch_past(Lsn(200), Lsn(300), A, 1000);
        let bases = [base(1, 100, 0, &first), base(2, 1400, 0, &present)];
        let ranges = [range(100, 300), range(300, 1400)];
        let points = [(left.clone(), Lsn(150)), (present, Lsn(200))];
        let kept = select_retained(&bases, &ranges, &points, 0);
        assert_eq!(kept.bases, BTreeSet::from([1, 2]));
        let kept = |i: &usize| kept.ranges.contains(i);
        let ranges: Vec<_> = (0..ranges.len()).filter(kept).map(|i| ranges[i]).collect();
        assert!(parts(&bases, &ranges, &left, Lsn(300)).is_ok());
    }

    /// A base taken after a backtrack has the backtrack's target as its LSN. It also holds the abandoned timeline above
    /// that LSN, which the log may not cover.
    #[test]
    fn a_base_covers_timelines_abandoned_before_it() {
        let first = History::new(A);
        let left = first.clip(Lsn(300));
        let present = left.branch_past(Lsn(100), Lsn(300), A, 1000);
        let mut after = base(1, 100, 0, &present);
        after.histories.push(left.clone());
        let ranges = [range(280, 300)];
        let only = |ranges| RestoreParts { base: 0, ranges };
        let of = |bases: &[BaseFacts], at| parts(bases, &ranges, &left, Lsn(at));
        assert_eq!(of(std::slice::from_ref(&after), 250), Ok(only(vec![])));
        assert_eq!(of(std::slice::from_ref(&after), 300), Ok(only(vec![])));
        after.histories.truncate(1);
        assert_eq!(of(&[after], 250), Err(MissingPart::Log(Lsn(100), Lsn(250))));
    }

    #[test]
    fn ranges_of_one_level_become_one() {
        let n = FAN_IN as u64;
        let ranges: Vec<_> = (0..n).map(|i| range(i * 10, i * 10 + 10)).collect();
        assert_eq!(mergeable(&ranges, FAN_IN), Some(0..FAN_IN));
        assert_eq!(mergeable(&ranges[1..], FAN_IN), None);
        let mut gap = ranges.clone();
        gap[5].from = Lsn(51);
        assert_eq!(mergeable(&gap, FAN_IN), None);
        let mut high = ranges.clone();
        high.iter_mut().for_each(|range| range.level = LEVEL_MAX);
        assert_eq!(mergeable(&high, FAN_IN), None);
        let mut large = ranges;
        large[0].bytes = RANGE_BYTES_MAX;
        assert_eq!(mergeable(&large, FAN_IN), None);
    }

    #[test]
    fn a_base_is_due_when_the_log_outweighs_it_or_after_a_day() {
        let h = History::new(A);
        let last = base(1, 10, 0, &h);
        assert!(base_is_due(None, 0, 0));
        assert!(!base_is_due(Some(&last), 1, 20));
        assert!(base_is_due(Some(&last), LOG_BYTES_MIN + 1, 20));
        assert!(base_is_due(Some(&last), 1, 10 + DAY_US));
        assert!(
            !base_is_due(Some(&last), 0, 10 + DAY_US),
            "nothing has happened since"
        );
        let large = BaseFacts {
            bytes: 1 << 40,
            ..last
        };
        assert!(!base_is_due(Some(&large), LOG_BYTES_MIN + 1, 20));
    }

    /// If the dropped era stayed open, it would include every LSN that the next era assigns.
    #[test]
    fn an_era_that_was_forgotten_unseen_ends_where_the_next_begins() {
        let before = History::new(A);
        let after = before.clip(Lsn(75)).branch_past(Lsn(55), Lsn(75), A, 100);
        let now = eras(&[era(&before, 1, None)], &[], &era(&after, 9, None));
        let began = after.next_after(Lsn(55)).expect("a branch");
        assert_eq!(now[0].history, before.clip(began.prev()));
        assert_eq!((now[0].until_us, &now[1].history), (Some(9), &after));
    }

    fn era(history: &History, since_us: i64, until_us: Option<i64>) -> Era {
        Era {
            history: history.clone(),
            since_us,
            until_us,
        }
    }

    /// Nothing was written in the next era, so the dropped era's end must come from a later one.
    #[test]
    fn an_era_that_was_forgotten_ends_where_any_later_one_goes_on() {
        let first = History::new(A);
        let unused = first.clip(Lsn(204));
        let present = first.clip(Lsn(211)).branch_past(Lsn(211), Lsn(300), A, 20);
        let abandoned = [era(&unused, 5, Some(8))];
        let now = eras(&[era(&first, 1, None)], &abandoned, &era(&present, 8, None));
        let went_on = present.next_after(Lsn(211)).expect("a branch");
        assert_eq!(now[0], era(&first.clip(went_on.prev()), 1, Some(5)));
        assert_eq!(now[1..], [abandoned[0].clone(), era(&present, 8, None)]);
        // The result is stable after the cluster drops the second era too.
        assert_eq!(eras(&now, &[], &era(&present, 8, None)), now);
    }

    /// An era that resumes an older timeline contains LSNs that its predecessor skipped. That must not clip the
    /// predecessor.
    #[test]
    fn an_era_that_is_known_to_its_end_is_as_the_cluster_says() {
        let first = History::new(A).clip(Lsn(150));
        let second = first.branch_past(Lsn(130), Lsn(150), A, 50);
        let third = first.branch_past(Lsn(147), Lsn(600), A, 50);
        let abandoned = [
            era(&first, 1, Some(5)),
            era(&second.clip(Lsn(600)), 5, Some(8)),
        ];
        let present = era(&third, 8, None);
        let known = [era(&first, 1, Some(5)), era(&second, 5, None)];
        let now = eras(&known, &abandoned, &present);
        assert_eq!(now, [&abandoned[..], &[present]].concat());
    }

    #[test]
    fn a_backup_keeps_eras_that_the_cluster_has_dropped() {
        let era = |since_us, until_us| era(&History::new(A), since_us, until_us);
        let known = [era(1, Some(5)), era(5, None)];
        let now = eras(&known, &[], &era(9, None));
        let spans: Vec<_> = now.iter().map(|e| (e.since_us, e.until_us)).collect();
        assert_eq!(spans, [(1, Some(5)), (5, Some(9)), (9, None)]);
        assert_eq!(era_at(&now, 8).map(|e| e.since_us), Some(5));
        assert_eq!(era_at(&now, 9).map(|e| e.since_us), Some(9));
        assert_eq!(era_at(&now, 0).map(|e| e.since_us), Some(1));
    }
}
