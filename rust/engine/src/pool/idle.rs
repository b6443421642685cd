//! Finds idle pages, so that a pool with room does not fill up with rows that are written and never read again.
//!
//! Each page that a commit creates starts a short search for frames that nobody has used for a while. Those become
//! *candidates*, and the shard's next new frames take their places. A pool that is only read finds no candidates, so
//! it keeps all pages until it is full.
//!
//! Time is the commit time of the MTRs, because the engine has no clock.

use aurora_page::PageId;
use aurora_redo::{Mtr, MtrRecord, Op};

use super::frame::Frame;

/// The frames that one search looks at.
const FRAMES_PER_SEARCH: usize = 32;
/// One candidate is for the new page. The others are for evicted pages that a late reader brings back.
const CANDIDATES_PER_PAGE: usize = 4;
/// This limits what reads can evict after the writes have ended.
const CANDIDATES_MAX: usize = 32;

/// The pages that an MTR fills with new content in memory. Pages in blobs bypass the pool, and a page that is
/// formatted only to be freed holds nothing.
pub(super) fn created_pages(mtr: &Mtr) -> impl Iterator<Item = PageId> {
    let is_freed = |next: &MtrRecord| Op::encoded_frees_page(&next.op);
    let records = mtr.records.iter().enumerate();
    records.filter_map(move |(index, record)| {
        let creates = Op::encoded_initializes_page(&record.op)
            && Op::blob_in(&record.op).is_none()
            && !mtr.records.get(index + 1).is_some_and(is_freed);
        creates.then_some(record.page)
    })
}

/// The search for idle pages in one shard.
#[derive(Default)]
pub(super) struct IdlePages {
    hand: usize,
    candidates: Vec<PageId>,
    /// A frame is idle if it has not been used since this time.
    cutoff_us: i64,
}

impl IdlePages {
    /// Looks for frames that have not been used for `idle_us`.
    pub fn search(&mut self, frames: &mut [Frame], now_us: i64, idle_us: i64) {
        self.cutoff_us = now_us.saturating_sub(idle_us);
        let wanted = (self.candidates.len() + CANDIDATES_PER_PAGE).min(CANDIDATES_MAX);
        for _ in 0..FRAMES_PER_SEARCH.min(frames.len()) {
            self.hand = (self.hand + 1) % frames.len();
            let frame = &mut frames[self.hand];
            frame.note_use(now_us);
            if self.is_idle(frame) && !self.candidates.contains(&frame.page()) {
                if self.candidates.len() == wanted {
                    break;
                }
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
        frame.is_unused_since(self.cutoff_us)
    }
}
