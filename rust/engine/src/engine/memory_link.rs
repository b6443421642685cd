//! Carries the feed's MTRs to readers in the writer's process. All their links share one bounded log, so fifteen
//! replicas cost a commit no more than one does.
//!
//! ```text
//!   feed -> [ MTR | MTR | MTR | MTR | MTR ]          newest on the right
//!             ^ trimmed    ^ link b      ^ VDL      link a has everything up to the VDL
//! ```
//!
//! - A link delivers whole MTRs in LSN order, and none above the VDL [15].
//! - The log evicts its oldest MTRs when it exceeds its budget, so the writer never waits for a slow replica. One that
//!   has missed an MTR drops its cache, and reads its pages from storage again.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{Lsn, VolumeId, inject_bug};
use aurora_proto::AssignedLsns;
use aurora_redo::{Mtr, Record};
use serde::{Deserialize, Serialize};

use crate::sync::Mutex;
use crate::sync::atomic::{AtomicU64, Ordering};

/// The most commit times that are kept of evicted MTRs. Beyond that, neighbours share one.
const EVICTED_TIMES_MAX: usize = 4096;

/// An MTR with its LSNs.
#[derive(Debug, Serialize, Deserialize)]
pub struct Redo {
    /// Its first and last LSN.
    pub numbered: AssignedLsns,
    /// The origin of its records.
    pub origin: VolumeId,
    /// The MTR, whose records have no LSNs.
    pub mtr: Mtr,
}

impl Redo {
    /// Wraps an MTR whose LSNs have been assigned.
    pub fn new(numbered: AssignedLsns, origin: VolumeId, mtr: Mtr) -> Redo {
        Redo {
            numbered,
            origin,
            mtr,
        }
    }

    /// Its commit time in microseconds.
    pub fn time_us(&self) -> i64 {
        self.mtr.time_us
    }

    /// Returns the MTR's records in order. Their protection group back links are unset, because applying a record to a
    /// page does not need them.
    pub fn records(&self) -> impl Iterator<Item = Record> + '_ {
        let AssignedLsns { base, last } = self.numbered;
        self.mtr.records.iter().enumerate().map(move |(n, record)| {
            let lsn = base.offset(n as u64);
            Record {
                lsn,
                origin: self.origin,
                prev_pg: Lsn::NONE,
                prev_page: self.mtr.prev_page(n, base),
                page: record.page,
                cpl: (lsn == last).then_some(self.mtr.time_us),
                op: record.op.clone(),
            }
        })
    }

    fn weight(&self) -> usize {
        size_of::<Redo>() + self.mtr.len() * size_of::<Record>() + self.mtr.op_bytes()
    }
}

/// What a link delivers next.
#[derive(Debug)]
pub enum Delivery {
    /// These MTRs, in order.
    Mtrs(Vec<Arc<Redo>>),
    /// Nothing, because the link has delivered every MTR up to this durable LSN.
    UpTo(Lsn),
    /// The log has evicted an MTR that the link needed. The link can only continue after this LSN.
    Gap(Lsn),
}

/// The MTRs that some link has not consumed yet.
#[derive(Default)]
pub(crate) struct FeedLog {
    /// The number of open links. Without one, no MTRs are kept.
    open: AtomicU64,
    last_id: AtomicU64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Each MTR with its weight.
    mtrs: VecDeque<(Arc<Redo>, usize)>,
    bytes: usize,
    /// MTRs up to this LSN were evicted or predate the log.
    evicted_upto: Lsn,
    /// The last LSNs and commit times of those that a link has not passed, for its lag.
    evicted_times: Vec<(Lsn, i64)>,
    /// The last LSN that the log knows of.
    tip: Lsn,
    /// The id of each open link, and the LSN up to which it has consumed.
    positions: Vec<(u64, Lsn)>,
}

impl State {
    fn position_of(&self, id: u64) -> Option<Lsn> {
        let found = self.positions.iter().find(|(other, _)| *other == id);
        found.map(|(_, position)| *position)
    }

    fn count_upto(&self, lsn: Lsn) -> usize {
        (self.mtrs).partition_point(|(redo, _)| redo.numbered.last <= lsn)
    }

    fn after(&self, lsn: Lsn, vdl: Lsn) -> impl Iterator<Item = &Arc<Redo>> {
        let later = self.mtrs.range(self.count_upto(lsn)..);
        (later.map(|(redo, _)| redo)).take_while(move |redo| redo.numbered.last <= vdl)
    }

    fn pop(&mut self) -> Option<Arc<Redo>> {
        let (oldest, weight) = self.mtrs.pop_front()?;
        self.bytes -= weight;
        Some(oldest)
    }

    fn note_evicted(&mut self, redo: &Redo) {
        self.evicted_upto = redo.numbered.last;
        if self.evicted_times.len() == EVICTED_TIMES_MAX {
            let pairs = self.evicted_times.chunks_exact(2);
            self.evicted_times = pairs.map(|pair| (pair[1].0, pair[0].1)).collect();
        }
        self.evicted_times.push((self.evicted_upto, redo.time_us()));
    }

    /// Removes the MTRs that every link has consumed. They are returned, to be freed outside the lock.
    fn trim(&mut self) -> Vec<Arc<Redo>> {
        let slowest = self.positions.iter().map(|(_, position)| *position).min();
        let slowest = slowest.unwrap_or(Lsn::MAX);
        self.evicted_times.retain(|(last, _)| *last > slowest);
        let count = self.count_upto(slowest);
        (0..count).filter_map(|_| self.pop()).collect()
    }
}

impl FeedLog {
    /// Whether the MTR that has just been assigned its LSNs must be pushed.
    #[inline]
    pub fn has_links(&self) -> bool {
        // A write, unlike a load, is ordered with the one in `MemoryLink::open`. So a link that opens meanwhile is
        // either counted here, or starts after this MTR.
        self.open.fetch_add(0, Ordering::AcqRel) > 0
    }

    /// Appends an MTR, and evicts the oldest ones while the log exceeds `bytes_max`.
    pub fn push(&self, redo: Arc<Redo>, bytes_max: usize) {
        inject_bug!(RedoInParts => if redo.mtr.len() > 1 {
            let (base, origin) = (redo.numbered.base, redo.origin);
            for at in 0..redo.mtr.len() {
                let (lsn, mtr) = (base.offset(at as u64), redo.mtr.part(at..at + 1, base));
                self.push(Redo::new(AssignedLsns { base: lsn, last: lsn }, origin, mtr).into(), bytes_max);
            }
            return;
        });
        let weight = redo.weight();
        let mut state = self.state.lock();
        if state.positions.is_empty() || redo.numbered.last <= state.tip {
            return;
        }
        state.tip = redo.numbered.last;
        state.bytes += weight;
        state.mtrs.push_back((redo, weight));
        while state.bytes > bytes_max
            && let Some(oldest) = state.pop()
        {
            state.note_evicted(&oldest);
        }
    }

    /// Moves all links to a new timeline, which continues after `at`.
    pub fn rebranch(&self, at: Lsn) {
        let mut state = self.state.lock();
        state.mtrs.clear();
        state.evicted_times.clear();
        (state.bytes, state.evicted_upto, state.tip) = (0, at, at);
        state.positions.iter_mut().for_each(|link| link.1 = at);
    }
}

/// One reader's end of the feed. It holds MTRs in memory from when it opens until it closes or is dropped.
pub struct MemoryLink {
    log: Arc<FeedLog>,
    id: u64,
}

impl MemoryLink {
    /// Creates a closed link.
    pub(crate) fn new(log: &Arc<FeedLog>) -> MemoryLink {
        MemoryLink {
            id: log.last_id.fetch_add(1, Ordering::Relaxed),
            log: log.clone(),
        }
    }

    /// Opens a closed link at the volume's last assigned LSN, and returns that LSN.
    pub(crate) fn open(&self, last_assigned_lsn: impl FnOnce() -> Lsn) -> Lsn {
        let mut state = self.log.state.lock();
        debug_assert!(state.position_of(self.id).is_none());
        self.log.open.fetch_add(1, Ordering::AcqRel);
        let at = last_assigned_lsn();
        if state.positions.is_empty() {
            (state.evicted_upto, state.tip) = (at, at);
        }
        state.positions.push((self.id, at));
        at
    }

    /// Stops the deliveries.
    pub fn close(&self) {
        let mut state = self.log.state.lock();
        state.positions.retain(|(id, _)| *id != self.id);
        (self.log.open).swap(state.positions.len() as u64, Ordering::AcqRel);
        let _freed = state.trim();
        drop(state);
    }

    /// The LSN up to which the reader has consumed, or `None` if the link is closed.
    pub fn position(&self) -> Option<Lsn> {
        self.log.state.lock().position_of(self.id)
    }

    /// What follows the link's position, with at most `count_max` MTRs. `None` if the link is closed.
    pub fn next(&self, vdl: Lsn, count_max: usize) -> Option<Delivery> {
        let state = self.log.state.lock();
        let position = state.position_of(self.id)?;
        if position < state.evicted_upto {
            return Some(Delivery::Gap(state.tip));
        }
        // An MTR can become durable just before it is pushed.
        let complete = vdl.min(state.tip);
        inject_bug!(RedoAboveVdl => let vdl = Lsn(u64::MAX));
        let due = state.after(position, vdl).take(count_max);
        let due: Vec<_> = due.cloned().collect();
        Some(match due.is_empty() {
            true => Delivery::UpTo(complete),
            false => Delivery::Mtrs(due),
        })
    }

    /// Moves the link's position to `lsn`.
    pub fn consume(&self, lsn: Lsn) {
        let mut state = self.log.state.lock();
        if let Some(link) = state.positions.iter_mut().find(|link| link.0 == self.id) {
            link.1 = lsn;
        }
        let _freed = state.trim();
        drop(state);
    }

    /// Whether the log has evicted an MTR that this link needed.
    pub fn has_gap(&self) -> bool {
        let state = self.log.state.lock();
        (state.position_of(self.id)).is_some_and(|position| position < state.evicted_upto)
    }

    /// The lag of a reader that shows the LSN `readable`: the age of the oldest durable commit that it has yet to get.
    pub fn lag_us(&self, readable: Lsn, vdl: Lsn, now_us: i64) -> i64 {
        let state = self.log.state.lock();
        let position = state.position_of(self.id).unwrap_or(Lsn::MAX);
        let has = position.max(readable);
        let evicted = (state.evicted_times.iter()).find(|(last, _)| has < vdl.min(*last));
        let kept = || state.after(has, vdl).next().map(|redo| redo.time_us());
        let oldest_us = evicted.map(|(_, time_us)| *time_us).or_else(kept);
        oldest_us.map_or(0, |time_us| (now_us - time_us).max(0))
    }
}

impl Drop for MemoryLink {
    fn drop(&mut self) {
        self.close();
    }
}

#[cfg(test)]
mod tests {
    use aurora_page::PageId;
    use aurora_redo::Prev;
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;

    fn redo(base: u64, count: u64) -> Arc<Redo> {
        let mut mtr = Mtr::new(base as i64);
        for n in 0..count {
            mtr.push(PageId(n), Prev::Lsn(Lsn::NONE), Bytes::from_static(b"op"));
        }
        let numbered = AssignedLsns {
            base: Lsn(base),
            last: Lsn(base + count - 1),
        };
        Arc::new(Redo::new(numbered, VolumeId(7), mtr))
    }

    fn link_at(log: &Arc<FeedLog>, lsn: u64) -> MemoryLink {
        let link = MemoryLink::new(log);
        link.open(|| Lsn(lsn));
        link
    }

    fn lasts(next: Option<Delivery>) -> Vec<u64> {
        match next {
            Some(Delivery::Mtrs(mtrs)) => mtrs.iter().map(|redo| redo.numbered.last.0).collect(),
            Some(Delivery::UpTo(_)) => Vec::new(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn records_get_the_numbers_and_the_time_of_their_mtr() {
        let mut mtr = Mtr::new(5);
        mtr.push(PageId(1), Prev::Lsn(Lsn(3)), Bytes::from_static(b"a"));
        mtr.push(PageId(1), Prev::InMtr(0), Bytes::from_static(b"b"));
        let numbered = AssignedLsns {
            base: Lsn(10),
            last: Lsn(11),
        };
        let redo = Redo::new(numbered, VolumeId(7), mtr);
        let records: Vec<_> = redo
            .records()
            .map(|r| (r.lsn.0, r.prev_page.0, r.cpl))
            .collect();
        assert_eq!(records, [(10, 3, None), (11, 10, Some(5))]);
    }

    #[test]
    fn a_link_delivers_whole_mtrs_up_to_the_vdl() {
        let log = Arc::default();
        let (link, slower) = (link_at(&log, 9), link_at(&log, 9));
        for redo in [redo(10, 1), redo(11, 3), redo(14, 2)] {
            log.push(redo, usize::MAX);
        }
        assert_eq!(lasts(link.next(Lsn(9), 9)), [] as [u64; 0]);
        assert_eq!(lasts(link.next(Lsn(13), 9)), [10, 13]);
        assert_eq!(lasts(link.next(Lsn(15), 2)), [10, 13]);
        assert_eq!(link.lag_us(Lsn(10), Lsn(15), 100), 89);
        assert_eq!(link.lag_us(Lsn(13), Lsn(13), 100), 0);
        link.consume(Lsn(13));
        assert_eq!(lasts(link.next(Lsn(15), 2)), [15]);
        assert_eq!(lasts(slower.next(Lsn(15), 9)), [10, 13, 15]);
        drop(slower);
        assert_eq!(log.state.lock().mtrs.len(), 1);
        link.close();
        assert!(link.next(Lsn(15), 9).is_none() && !log.has_links());
        assert_eq!(log.state.lock().bytes, 0);
    }

    #[test]
    fn a_link_never_passes_a_durable_mtr_that_is_yet_to_be_pushed() {
        let log = Arc::default();
        let link = link_at(&log, 9);
        assert!(matches!(
            link.next(Lsn(10), 9),
            Some(Delivery::UpTo(Lsn(9)))
        ));
        let later = link_at(&log, 10);
        log.push(redo(10, 1), usize::MAX);
        assert_eq!(lasts(link.next(Lsn(10), 9)), [10]);
        assert_eq!(lasts(later.next(Lsn(10), 9)), [] as [u64; 0]);
    }

    #[test]
    fn a_link_that_missed_mtrs_continues_at_the_tip() {
        let (log, budget) = (Arc::default(), 2 * redo(1, 1).weight());
        let link = link_at(&log, 9);
        (10..14).for_each(|lsn| log.push(redo(lsn, 1), budget));
        link.consume(Lsn(10));
        assert!(link.has_gap());
        assert!(matches!(
            link.next(Lsn(13), 9),
            Some(Delivery::Gap(Lsn(13)))
        ));
        link.consume(Lsn(11));
        assert_eq!(lasts(link.next(Lsn(13), 9)), [12, 13]);
        log.rebranch(Lsn(5));
        log.push(redo(100, 1), budget);
        assert_eq!(lasts(link.next(Lsn(100), 9)), [100]);
    }

    #[test]
    fn the_lag_counts_the_mtrs_that_were_evicted() {
        let log = Arc::default();
        let link = link_at(&log, 9);
        (10..10_000).for_each(|lsn| log.push(redo(lsn, 1), 0));
        let lag_at = |lsn| link.lag_us(Lsn(lsn), Lsn(9_999), 10_000);
        assert_eq!([lag_at(9), lag_at(9_990), lag_at(9_999)], [9_990, 9, 0]);
        assert!((4_999..5_020).contains(&lag_at(5_000)));
    }

    proptest! {
        /// Whatever the budget: a link delivers every MTR once and in order, or tells of the gap.
        #[test]
        fn no_mtr_is_skipped_without_a_gap(
            budget in 1_usize..20, steps in prop::collection::vec((0_u8..3, 1_u64..4), 1..200)
        ) {
            let (log, budget) = (Arc::default(), budget * redo(1, 1).weight());
            let link = link_at(&log, 0);
            let (mut all, mut applied, mut vdl) = (Vec::new(), 0, 0);
            let mut next_lsn = 1;
            for (what, n) in steps {
                match what {
                    0 => {
                        log.push(redo(next_lsn, n), budget);
                        next_lsn += n;
                        all.push(next_lsn - 1);
                    }
                    1 => vdl = all.iter().copied().filter(|last| *last <= vdl + n * 3).max().unwrap_or(0).max(vdl),
                    _ => match link.next(Lsn(vdl), n as usize).unwrap() {
                        Delivery::Gap(tip) => {
                            prop_assert_eq!(tip.0, next_lsn - 1);
                            applied = tip.0;
                        }
                        Delivery::UpTo(lsn) => {
                            prop_assert_eq!(lsn.0, vdl);
                            prop_assert!(!all.iter().any(|last| *last > applied && *last <= vdl));
                        }
                        Delivery::Mtrs(mtrs) => for redo in mtrs {
                            let expected = all.iter().copied().find(|last| *last > applied);
                            prop_assert_eq!(Some(redo.numbered.last.0), expected);
                            prop_assert!(redo.numbered.last.0 <= vdl);
                            applied = redo.numbered.last.0;
                        },
                    },
                }
                link.consume(Lsn(applied));
            }
        }
    }
}
