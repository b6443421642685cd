//! Finds idle pages, so that a pool with room does not fill up with rows that are written and never read again.
//!
//! Each page that a commit creates starts a short search for frames that nobody has used for a while. Those become
//! *candidates*, and the shard's next new frames take their places. A pool that is only read finds no candidates, so
//! it keeps all pages until it is full.
//!
//! Time is the commit time of the MTRs, because the engine has no clock.

use std::sync::Arc;

use aurora_page::PageId;
use aurora_redo::{MtrRecord, Op};

use super::frame::Frame;

/// The frames that one search looks at.
const FRAMES_PER_SEARCH: usize = 32;
/// The distance between them. Frames that were loaded together are neighbours, and are often all in use. The distance
/// is a prime, so that the search still reaches every frame.
const STRIDE: usize = 7919;
/// One candidate is for the new page. The others are for evicted pages that are read again.
pub(super) const CANDIDATES_PER_PAGE: usize = 4;
/// This limits what reads can evict after the writes have ended.
const CANDIDATES_MAX: usize = 32;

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

/// Decides which frames are idle.
#[derive(Clone, Copy, Default)]
pub(super) struct Idleness {
    /// A frame that was used after this time is not idle.
    pub cutoff_us: i64,
    /// Whether a follower shares this pool's pages. Its reads leave no mark here, so a page counts as in use while the
    /// follower holds it. Evicting such a page would free no memory either.
    pub is_shared: bool,
}

impl Idleness {
    fn covers(self, frame: &Frame) -> bool {
        let is_held = |head| Arc::strong_count(head) > 1;
        frame.is_unused_since(self.cutoff_us)
            && !(self.is_shared && frame.head().is_some_and(is_held))
    }
}

/// The search for idle pages in one shard.
#[derive(Default)]
pub(super) struct IdlePages {
    hand: usize,
    candidates: Vec<PageId>,
    /// As of the last search.
    idleness: Idleness,
}

impl IdlePages {
    /// Looks for the candidates of one new page.
    pub fn search(&mut self, frames: &mut [Frame], now_us: i64, idleness: Idleness) {
        self.idleness = idleness;
        let wanted = (self.candidates.len() + CANDIDATES_PER_PAGE).min(CANDIDATES_MAX);
        for _ in 0..FRAMES_PER_SEARCH.min(frames.len()) {
            self.hand = (self.hand + STRIDE) % frames.len();
            let frame = &mut frames[self.hand];
            frame.note_use(now_us);
            if self.candidates.len() < wanted
                && idleness.covers(frame)
                && !self.candidates.contains(&frame.page())
            {
                self.candidates.push(frame.page());
            }
        }
    }

    /// Removes a candidate. It may have been used or evicted since it was found.
    pub fn next_candidate(&mut self) -> Option<PageId> {
        self.candidates.pop()
    }

    /// Whether the frame was idle at the last search, and has not been used since.
    pub fn is_idle(&self, frame: &Frame) -> bool {
        self.idleness.covers(frame)
    }
}
