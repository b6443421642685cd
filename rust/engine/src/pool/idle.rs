//! Finds idle pages, so that a pool with room does not fill up with rows that are written and never read again.
//!
//! Each page that a commit creates starts a short search for frames that nobody has used for a while. Those become
//! *candidates*, and the shard evicts them instead of growing. A pool that is only read finds no candidates, so it keeps
//! all pages until it is full.
//!
//! A growing table has ever more pages that are read now and then. With one fixed idle time, the pool would grow with
//! them. A shard that has found an idle page therefore *holds* its size: it evicts its least recently used pages, even
//! before they are idle. If it outgrows that size all the same, it evicts only idle pages for a while.
//!
//! Time is the commit time of the MTRs, because the engine has no clock.

use aurora_page::PageId;
use aurora_redo::{MtrRecord, Op};
use std::cmp::Reverse;

use super::frame::Frame;

/// The frames that one search looks at.
const FRAMES_PER_SEARCH: usize = 64;
/// The distance between them. Frames that were loaded together are neighbours, and are often all in use. The distance
/// is a prime, so that the search still reaches every frame.
const STRIDE: usize = 7919;
/// One candidate is for the new page. The others are for its older versions, and for evicted pages that are read again.
pub(super) const CANDIDATES_PER_PAGE: usize = 8;
/// This limits what reads can evict after the writes have ended.
const CANDIDATES_MAX: usize = 32;
/// A shard that holds its size still keeps the pages that were used within 1/[`HOLDING_DIVISOR`] of the idle time.
pub(super) const HOLDING_DIVISOR: i64 = 8;
/// It stops holding once it has grown by 1/[`OUTGROWN_DIVISOR`].
const OUTGROWN_DIVISOR: usize = 16;
/// A new page replaces pages that are not idle yet only if this many MTRs have passed since the last new page. The
/// misses thus stay few compared with the commits, and an import does not push out what others read.
pub(super) const GRADUAL_MTRS: u64 = 16;

/// The pages that an MTR fills with new content in memory. Pages in blobs bypass the pool, and a page that is
/// formatted only to be freed holds nothing.
pub(super) fn created_pages(records: &[MtrRecord]) -> impl Iterator<Item = PageId> {
    records.iter().enumerate().filter_map(|(index, record)| {
        let frees_it =
            |next: &MtrRecord| next.page == record.page && Op::encoded_frees_page(&next.op);
        let creates = Op::encoded_initializes_page(&record.op)
            && Op::blob_in(&record.op).is_none()
            && !records.get(index + 1).is_some_and(frees_it);
        creates.then_some(record.page)
    })
}

/// Decides which frames one search may choose.
#[derive(Clone, Copy, Default)]
pub(super) struct Idleness {
    pub now_us: i64,
    /// A frame is idle once nobody has used it for this long.
    pub after_us: i64,
    /// Whether the new page comes at least [`GRADUAL_MTRS`] after the last one.
    pub is_gradual: bool,
}

/// A page that a search has chosen for eviction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Candidate {
    last_use_us: i64,
    pub page: PageId,
}

/// The search for idle pages in one shard.
#[derive(Default)]
pub(super) struct IdlePages {
    hand: usize,
    /// The least recently used one comes last.
    candidates: Vec<Candidate>,
    /// As of the last search.
    idleness: Idleness,
    /// Up to this many bytes, the shard evicts no candidate.
    level: usize,
    /// While the shard holds its size, the lowest level since it began to.
    held_level: Option<usize>,
    /// A shard that has outgrown its size does not hold it again before this time.
    grows_until_us: i64,
}

impl IdlePages {
    /// Looks for the candidates of one new page, in a shard of this many bytes.
    pub fn search(&mut self, frames: &mut [Frame], bytes: usize, idleness: Idleness) {
        self.idleness = idleness;
        let wanted = (self.candidates.len() + CANDIDATES_PER_PAGE).min(CANDIDATES_MAX);
        let unused_us_min = match self.held_level.is_some() && idleness.is_gradual {
            true => idleness.after_us / HOLDING_DIVISOR,
            false => idleness.after_us,
        };
        for _ in 0..FRAMES_PER_SEARCH.min(frames.len()) {
            self.hand = (self.hand + STRIDE) % frames.len();
            let frame = &mut frames[self.hand];
            let last_use_us = frame.note_use(idleness.now_us);
            let unused_us = idleness.now_us.saturating_sub(last_use_us);
            if unused_us >= unused_us_min {
                let page = frame.page();
                self.candidates.push(Candidate { last_use_us, page });
                if unused_us >= idleness.after_us {
                    self.hold(bytes);
                }
            }
        }
        self.candidates.sort_unstable_by_key(|it| Reverse(*it));
        self.candidates.dedup();
        (self.candidates).drain(..self.candidates.len().saturating_sub(wanted));
    }

    /// A shard with an idle page needs no more than it has. Its level may be higher after a burst of updates, whose
    /// older versions have gone since.
    fn hold(&mut self, bytes: usize) {
        self.level = self.level.min(bytes);
        if self.idleness.now_us >= self.grows_until_us {
            self.held_level = Some(self.held_level.unwrap_or(usize::MAX).min(self.level));
        }
    }

    /// Takes the next page that a shard of this many bytes should evict. If the candidates have run out, it accepts that
    /// size, which may end the holding.
    #[inline]
    pub fn evict_or_grow(&mut self, bytes: usize) -> Option<Candidate> {
        if bytes <= self.level {
            return None;
        }
        if self.candidates.is_empty() {
            self.level = bytes;
            let is_outgrown = |held: &mut usize| bytes > *held + *held / OUTGROWN_DIVISOR;
            if self.held_level.take_if(is_outgrown).is_some() {
                self.grows_until_us = (self.idleness.now_us).saturating_add(self.idleness.after_us);
            }
        }
        self.candidates.pop()
    }

    /// Whether nobody has used the candidate's frame since it was found.
    pub fn is_still_unused(&self, candidate: Candidate, frame: &Frame) -> bool {
        frame.is_unused_since(candidate.last_use_us)
    }
}
