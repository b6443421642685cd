//! Timelines: the sets of redo records that are valid for a volume.
//!
//! A record is permanently identified by (origin, LSN). A [`History`] is a list of ascending, disjoint LSN intervals,
//! each with one origin volume. It is written `a[1..104] a[205..)`. The volume ignores all other records.
//!
//! ```text
//!   crash recovery at VDL 104, with an LSN allocation window of 100
//!   before   a[1 ........................)
//!   after    a[1 .. 104]      a[205 ......)      the old writer may have assigned 105..204, so they are skipped
//! ```
//!
//! Crash recovery, backtrack, clone and restore all use one operation, [`History::branch`] [3].

use std::fmt;
use std::sync::Arc;

use aurora_page::{Lsn, VolumeId};

use crate::RedoError;
use crate::varint::{Reader, put_u64};

/// LSNs `first..=last` of one origin volume; `last` is [`Lsn::MAX`] while the interval is still open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Interval {
    /// The volume whose writer assigned the LSNs.
    pub origin: VolumeId,
    /// First LSN of the interval.
    pub first: Lsn,
    /// Last LSN of the interval, or [`Lsn::MAX`].
    pub last: Lsn,
}

impl Interval {
    /// Whether the interval has no end yet.
    pub fn is_open(&self) -> bool {
        self.last == Lsn::MAX
    }
}

/// A commit and its time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CommitPoint {
    /// The LSN of the commit's last record, which is a consistency point (CPL).
    pub lsn: Lsn,
    /// The volume that assigned the LSN.
    pub origin: VolumeId,
    /// The commit time in microseconds.
    pub time_us: i64,
}

/// A timeline: ascending, disjoint intervals, of which only the last may be open.
///
/// Cloning shares the intervals, because a manifest has a timeline for each snapshot and is cloned for every edit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct History(Arc<[Interval]>);

aurora_page::serde_by_codec!(History);

impl History {
    /// The timeline of a new volume: one open interval from LSN 1.
    pub fn new(origin: VolumeId) -> Self {
        History(Arc::new([Interval {
            origin,
            first: Lsn(1),
            last: Lsn::MAX,
        }]))
    }

    /// Builds a timeline, checking that the intervals ascend without overlap.
    pub fn from_intervals(intervals: Vec<Interval>) -> Result<Self, RedoError> {
        let mut previous_last = Lsn::NONE;
        for interval in &intervals {
            check(
                previous_last < interval.first,
                "first LSN",
                "above the interval before",
                interval.first,
            )?;
            check(
                interval.first <= interval.last,
                "last LSN",
                "at least the first LSN",
                interval.last,
            )?;
            previous_last = interval.last;
        }
        Ok(History(intervals.into()))
    }

    /// The intervals, oldest first.
    pub fn intervals(&self) -> &[Interval] {
        &self.0
    }

    /// Whether the record (`origin`, `lsn`) is on this timeline.
    #[inline]
    pub fn contains(&self, origin: VolumeId, lsn: Lsn) -> bool {
        // Check the newest interval first, because nearly every lookup falls in it.
        match self.0.last() {
            Some(last) if lsn >= last.first => last.origin == origin && lsn <= last.last,
            _ => self.origin_of(lsn) == Some(origin),
        }
    }

    /// The origin of the record at `lsn`, if that LSN is on this timeline.
    pub fn origin_of(&self, lsn: Lsn) -> Option<VolumeId> {
        self.interval_at(lsn).map(|i| i.origin)
    }

    /// The start of the last interval, which is the first LSN that a new writer assigns.
    pub fn first_new_lsn(&self) -> Lsn {
        self.0.last().map_or(Lsn(1), |i| i.first)
    }

    /// The largest LSN on the timeline that is `<= lsn`, or [`Lsn::NONE`].
    pub fn floor(&self, lsn: Lsn) -> Lsn {
        let below = self.0.partition_point(|i| i.first <= lsn);
        below
            .checked_sub(1)
            .map_or(Lsn::NONE, |i| self.0[i].last.min(lsn))
    }

    /// The smallest LSN on the timeline that is `> lsn`. LSNs are dense within an interval [2].
    pub fn next_after(&self, lsn: Lsn) -> Option<Lsn> {
        let at = self.0.partition_point(|i| i.last <= lsn);
        self.0.get(at).map(|i| i.first.max(lsn.next()))
    }

    /// The timeline truncated after `upto`, with its last interval closed.
    pub fn clip(&self, upto: Lsn) -> History {
        let kept = self.0.iter().take_while(|i| i.first <= upto);
        History(
            kept.map(|i| Interval {
                last: i.last.min(upto),
                ..*i
            })
            .collect(),
        )
    }

    /// Truncates the timeline after `at`, and opens an interval for `new_origin` above every LSN that may have been
    /// assigned [3].
    ///
    /// Use this for crash recovery (`at` = VDL), clone and restore. If the volume has advanced beyond `at`, as in a
    /// backtrack, use [`History::branch_past`].
    pub fn branch(&self, at: Lsn, new_origin: VolumeId, window: u64) -> History {
        self.branch_past(at, at, new_origin, window)
    }

    /// Like [`History::branch`], for a backtrack or its undoing. `past` is how far the volume's current timeline has
    /// advanced: its VDL, or the LSN before its last interval if that is higher.
    ///
    /// Let `start` be the first LSN of the last interval. The last writer assigned at most `window` LSNs above its VDL,
    /// or above `start - 1` if none of its records was durable yet. The new interval therefore begins at
    /// `max(at, past, start - 1) + window + 1`, and no LSN is assigned twice. With a new origin the old writer's LSNs
    /// cannot collide, so `start` is ignored.
    ///
    /// ```text
    ///   a[1..104] a[205..)   at 600, past 900, window 100   ->   a[1..104] a[205..600] a[1001..)
    /// ```
    pub fn branch_past(&self, at: Lsn, past: Lsn, new_origin: VolumeId, window: u64) -> History {
        let mut kept = self.clip(at).0.to_vec();
        let before_last_interval = match self.0.last() {
            Some(last) if last.origin == new_origin => last.first.0.saturating_sub(1),
            _ => 0,
        };
        let base = self.floor(at).0.max(past.0).max(before_last_interval);
        let first = Lsn(base.saturating_add(window).saturating_add(1));
        kept.push(Interval {
            origin: new_origin,
            first,
            last: Lsn::MAX,
        });
        History(kept.into())
    }

    /// The largest LSN up to which both timelines are identical, or [`Lsn::MAX`] if they are equal.
    ///
    /// A page image made on one timeline is known to be current on the other only up to this LSN.
    pub fn common_prefix(&self, other: &History) -> Lsn {
        let mut pairs = self.0.iter().zip(other.intervals());
        if let Some((a, b)) = pairs.find(|(a, b)| a != b) {
            return if (a.origin, a.first) == (b.origin, b.first) {
                a.last.min(b.last)
            } else {
                a.first.min(b.first).prev()
            };
        }
        let longer = if self.0.len() > other.0.len() {
            self
        } else {
            other
        };
        let shorter = self.0.len().min(other.0.len());
        longer.0.get(shorter).map_or(Lsn::MAX, |i| i.first.prev())
    }

    /// Whether every record on `other` is also on this timeline.
    pub fn includes(&self, other: &History) -> bool {
        other.0.iter().all(|o| {
            self.interval_at(o.first)
                .is_some_and(|i| i.origin == o.origin && o.last <= i.last)
        })
    }

    fn interval_at(&self, lsn: Lsn) -> Option<&Interval> {
        let below = self.0.partition_point(|i| i.first <= lsn);
        self.0[..below].last().filter(|i| lsn <= i.last)
    }

    /// Encodes the interval count, then each interval's origin, distance from the previous one, and length (0 = open).
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(4 + 12 * self.0.len());
        put_u64(&mut out, self.0.len() as u64);
        let mut previous_last = Lsn::NONE;
        for i in self.intervals() {
            put_u64(&mut out, i.origin.0);
            put_u64(&mut out, i.first.0 - previous_last.0);
            put_u64(
                &mut out,
                if i.is_open() {
                    0
                } else {
                    i.last.0 - i.first.0 + 1
                },
            );
            previous_last = i.last;
        }
        out
    }

    /// Reads what [`History::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<Self, RedoError> {
        let mut reader = Reader::new("History", bytes);
        let count = reader.length()?;
        let mut intervals = Vec::with_capacity(count);
        let mut previous_last = Lsn::NONE;
        for _ in 0..count {
            let origin = VolumeId(reader.u64()?);
            let first = sum("first LSN", previous_last.0, reader.u64()?)?;
            let last = match reader.u64()? {
                0 => Lsn::MAX,
                len => Lsn(sum("last LSN", first, len - 1)?),
            };
            intervals.push(Interval {
                origin,
                first: Lsn(first),
                last,
            });
            previous_last = last;
        }
        reader.finish()?;
        History::from_intervals(intervals)
    }
}

fn sum(field: &'static str, a: u64, b: u64) -> Result<u64, RedoError> {
    a.checked_add(b).ok_or(RedoError::OutOfRange {
        what: "History",
        field,
        got: b,
    })
}

fn check(
    holds: bool,
    field: &'static str,
    expected: &'static str,
    got: Lsn,
) -> Result<(), RedoError> {
    if holds {
        Ok(())
    } else {
        Err(RedoError::Order {
            what: "History",
            field,
            expected,
            got: got.0,
        })
    }
}

/// Formats a timeline as `a[1..104] a[205..)`. Each interval is prefixed with its origin in hexadecimal, and an open
/// interval ends with a round bracket.
impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (n, i) in self.0.iter().enumerate() {
            let gap = if n == 0 { "" } else { " " };
            write!(f, "{gap}{:x}[{}..", i.origin.0, i.first.0)?;
            if i.is_open() {
                write!(f, ")")?
            } else {
                write!(f, "{}]", i.last.0)?
            }
        }
        Ok(())
    }
}
