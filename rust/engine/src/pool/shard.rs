//! One shard of the buffer pool: the frames under one lock, with clock (second-chance) eviction. A *frame* holds the
//! cached versions of one page, and its *head* is the latest version.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId, inject_bug, skip_if_bug};
use aurora_redo::{History, Record};
use rustc_hash::FxHashMap;

use super::CacheStats;
use super::frame::{Frame, Lookup};
use super::idle::{IdlePages, Idleness};
use super::older::{Base, COLD_LSNS, Horizon, SETTLED_LSNS};
use crate::error::EngineError;

/// The number of evictable frames to keep when unevictable ones fill the whole budget.
const KEEP_MIN: usize = 12;
/// An over-budget shard with more frames than this is swept again only after growing by 1/[`SLACK_DIVISOR`].
const SLACK_FRAMES_MIN: usize = 96;
const SLACK_DIVISOR: usize = 16;
/// The frames that [`Shard::trim`] looks at in one call.
const TRIM_FRAMES: usize = 16;

/// The state in which incoming redo finds a page.
pub(super) enum RedoTarget {
    /// There is nothing to apply: the page's latest version is not cached, or already includes the redo.
    Absent,
    /// The redo must be applied to this head. The second field may hold an older version whose memory can be reused for
    /// the result.
    Change(Arc<Page>, Option<Base>),
}

/// The cached pages whose ids hash to one shard.
#[derive(Default)]
pub(super) struct Shard {
    index: FxHashMap<PageId, usize>,
    frames: Vec<Frame>,
    /// Pin counts, including those of pages that are not cached yet.
    pins: FxHashMap<PageId, u32>,
    hand: usize,
    idle: IdlePages,
    /// The frame at which [`Shard::trim`] has stopped, and the bytes that it has left.
    trimmed: (usize, usize),
    bytes: usize,
    bytes_max: usize,
    /// Whether the last eviction sweep ended over budget.
    is_over_budget: bool,
    /// The VDL at the last sweep and the bytes that it left. Cleared when a page is unpinned.
    swept: Option<(Lsn, usize)>,
    /// An upper bound on the LSN of every page of this shard that has no cached head, except those in `superseded`.
    floor: Lsn,
    /// Pages whose latest version bypassed the pool, with its LSN. Once that is durable, the entry is folded into
    /// `floor`.
    superseded: FxHashMap<PageId, Lsn>,
    /// A lower bound on the LSNs in `superseded`.
    superseded_from: Lsn,
    /// The engine's count of timeline switches. Pages fetched under another count are discarded.
    branch: u64,
    /// The current timeline, if the pool has ever switched. Read points outside it are rejected.
    history: Option<Arc<History>>,
}

impl Shard {
    pub fn new(bytes_max: usize, floor: Lsn) -> Shard {
        Shard {
            bytes_max,
            floor,
            ..Shard::default()
        }
    }

    /// Rejects a read point on an abandoned timeline.
    #[inline]
    pub fn check(&self, at: Lsn) -> Result<(), EngineError> {
        match &self.history {
            Some(history) if at < history.first_new_lsn() => check_in(history, at),
            _ => Ok(()),
        }
    }

    /// Switches to another timeline, evicting every page without a head at or below `kept`.
    pub fn rebranch(&mut self, branch: u64, history: &Arc<History>, kept: Option<Lsn>, at: Lsn) {
        (self.branch, self.history) = (branch, Some(history.clone()));
        self.superseded.clear();
        let mut index = 0;
        while let Some(frame) = self.frames.get_mut(index) {
            // `kept` is optional because an unwritten page has LSN 0, so no LSN could mean "keep nothing".
            let stays = |head: &Arc<Page>| kept.is_some_and(|kept| head.lsn() <= kept);
            if frame.head().is_some_and(stays) {
                frame.drop_all_but_head();
                self.bytes = self.bytes + frame.weight() - frame.recharge();
                index += 1;
            } else {
                self.remove(index);
            }
        }
        // Reset the floor, which the evictions above raised to LSNs of the old timeline. On the new one, no page is
        // newer than the branch point.
        self.floor = at;
    }

    #[inline]
    fn frame(&self, page: PageId) -> Option<&Frame> {
        let frame = &self.frames[*self.index.get(&page)?];
        frame.mark();
        Some(frame)
    }

    /// The page's frame, without marking it as used.
    #[inline]
    pub fn peek(&self, page: PageId) -> Option<&Frame> {
        self.frames.get(*self.index.get(&page)?)
    }

    #[inline]
    pub fn lookup(&self, page: PageId, at: Lsn) -> Lookup {
        self.frame(page)
            .map_or(Lookup::Miss, |frame| frame.lookup(at))
    }

    #[inline]
    pub fn head(&self, page: PageId) -> Option<Arc<Page>> {
        self.frame(page)?.head().cloned()
    }

    /// Modifies a page's frame, creating it if necessary, and updates the byte count.
    fn change(&mut self, page: PageId, change: impl FnOnce(&mut Frame)) {
        let frames = &mut self.frames;
        let at = *self.index.entry(page).or_insert_with(|| {
            frames.push(Frame::new(page));
            frames.len() - 1
        });
        let frame = &mut self.frames[at];
        change(frame);
        frame.mark();
        self.bytes = self.bytes + frame.weight() - frame.recharge();
    }

    /// Returns the page's latest version, and possibly an older version whose memory can be reused for a mutable copy.
    pub fn draft(&mut self, page: PageId, horizon: Horizon) -> Option<(Arc<Page>, Option<Base>)> {
        let frame = &mut self.frames[*self.index.get(&page)?];
        let (head, base) = (frame.head()?.clone(), frame.take_older(horizon));
        frame.mark();
        self.bytes = self.bytes + frame.weight() - frame.recharge();
        Some((head, base))
    }

    /// Evicts a leaf and returns it, if [`Frame::take_lone_leaf`] allows that.
    pub fn take_lone_leaf(&mut self, page: PageId, vdl: Lsn) -> Option<Page> {
        let at = *self.index.get(&page)?;
        let leaf = self.frames[at].take_lone_leaf(vdl)?;
        self.remove(at);
        Some(leaf)
    }

    /// Whether [`Shard::lookup`] would find the page.
    pub fn has(&self, page: PageId, at: Lsn) -> bool {
        let has =
            |frame: &Frame| frame.has_head_at(at) || !matches!(frame.lookup(at), Lookup::Miss);
        self.frame(page).is_some_and(has)
    }

    /// Caches an older version, if the page still has a frame.
    pub fn cache_old_version(&mut self, page: PageId, at: Lsn, version: Arc<Page>, upto: Lsn) {
        if self.check(at).is_ok() && self.index.contains_key(&page) {
            self.change(page, |frame| frame.cache_old_version(version, upto));
        }
    }

    pub fn install(&mut self, page: PageId, version: Arc<Page>, at: Lsn, vdl: Lsn, branch: u64) {
        if branch != self.branch {
            return;
        }
        self.fold_superseded(at.min(vdl));
        let floor = self
            .superseded
            .get(&page)
            .map_or(self.floor, |lsn| self.floor.max(*lsn));
        inject_bug!(FetchOverNewer => let floor = at);
        inject_bug!("a fetch goes over what is newer" => let floor = at);
        self.change(page, |frame| match frame.head() {
            // The cached head is the fetched version.
            Some(head) if head.lsn() <= at => {}
            None if at >= floor => frame.set_head(version),
            _ => {
                frame.cache_old_version(version.clone(), at);
                frame.catch_up(&version);
            }
        });
        self.evict_idle(vdl);
        self.sweep(vdl);
    }

    pub fn publish(
        &mut self,
        old: Option<Arc<Page>>,
        new: Arc<Page>,
        records: Vec<Record>,
        vdl: Lsn,
    ) {
        let page_bytes = new.bytes().len();
        self.change(new.id(), |frame| frame.publish(old, new, records, vdl));
        if self.bytes.abs_diff(self.trimmed.1) >= page_bytes {
            self.trim(vdl);
        }
        self.evict_idle(vdl);
        self.sweep(vdl);
    }

    /// Looks for idle pages whose place a new page can take. A full shard leaves the reference bits to the clock.
    pub fn search_idle(&mut self, new: PageId, idleness: Idleness) {
        if !self.is_full() && !self.index.contains_key(&new) {
            self.idle.search(&mut self.frames, self.bytes, idleness);
        }
    }

    /// Evicts the idle pages that were found, as far as that keeps the shard from growing.
    fn evict_idle(&mut self, vdl: Lsn) {
        while let Some(candidate) = self.idle.evict_or_grow(self.bytes) {
            if let Some(&at) = self.index.get(&candidate.page)
                && self.idle.is_still_unused(candidate, &self.frames[at])
                && self.is_evictable(&self.frames[at], vdl)
            {
                self.remove(at);
            }
        }
    }

    fn is_evictable(&self, frame: &Frame, vdl: Lsn) -> bool {
        frame.is_durable(vdl) && !self.pins.contains_key(&frame.page())
    }

    /// Drops the older versions of a few pages that no longer change. Otherwise every page that was ever written would
    /// take twice its size until the pool is full.
    fn trim(&mut self, vdl: Lsn) {
        let mut at = self.trimmed.0;
        for _ in 0..TRIM_FRAMES.min(self.frames.len()) {
            at = (at + 1) % self.frames.len();
            let frame = &mut self.frames[at];
            if frame.drop_older_after(SETTLED_LSNS, vdl) {
                self.bytes = self.bytes + frame.weight() - frame.recharge();
            }
        }
        self.trimmed = (at, self.bytes);
    }

    pub fn supersede(&mut self, page: PageId, lsn: Lsn, vdl: Lsn) {
        if let Some(&at) = self.index.get(&page) {
            self.remove(at);
        }
        self.fold_superseded(vdl);
        self.superseded.insert(page, lsn);
        self.superseded_from = self.superseded_from.min(lsn);
    }

    /// Removes the durable entries of `superseded`, and raises the floor to their highest LSN. One MTR can add millions
    /// of entries, so the map is scanned only if some entry may be durable.
    fn fold_superseded(&mut self, vdl: Lsn) {
        if vdl < self.superseded_from {
            return;
        }
        let durable = self.superseded.extract_if(|_, lsn| *lsn <= vdl);
        self.floor = durable.map(|(_, lsn)| lsn).fold(self.floor, Lsn::max);
        self.superseded.shrink_to_fit();
        self.superseded_from = self.superseded.values().copied().min().unwrap_or(Lsn::MAX);
    }

    /// The LSN of the page's latest version, if that bypassed the pool and may not be durable yet.
    pub fn superseded_at(&self, page: PageId) -> Option<Lsn> {
        self.superseded.get(&page).copied()
    }

    /// Prepares to apply a page's redo records, which end at `last`. Without a head, raises the floor instead, so that a
    /// fetch in flight is not mistaken for the latest version. If such a stale fetch has already arrived, the records
    /// are buffered to roll the next fetch forward.
    pub fn follow(
        &mut self,
        page: PageId,
        records: &[Record],
        last: Lsn,
        horizon: Horizon,
    ) -> RedoTarget {
        match self.head(page) {
            Some(head) if head.lsn() >= last => RedoTarget::Absent,
            Some(head) => {
                let mut base = None;
                self.change(page, |frame| base = frame.take_older(horizon));
                RedoTarget::Change(head, base)
            }
            None => {
                skip_if_bug!(RedoNotNoted, self.floor = self.floor.max(last));
                if self.index.contains_key(&page) {
                    self.change(page, |frame| frame.buffer_unapplied(records.to_vec()));
                    self.sweep(last);
                }
                RedoTarget::Absent
            }
        }
    }

    /// Drops a page that was changed by record `lsn`.
    pub fn drop_page(&mut self, page: PageId, lsn: Lsn) {
        if let Some(&at) = self.index.get(&page) {
            self.remove(at);
        }
        self.floor = self.floor.max(lsn);
    }

    /// The shard's branch and timeline.
    pub fn branch(&self) -> (u64, Option<Arc<History>>) {
        (self.branch, self.history.clone())
    }

    /// Sets the shard's branch and timeline.
    pub fn join(&mut self, (branch, history): &(u64, Option<Arc<History>>)) {
        (self.branch, self.history) = (*branch, history.clone());
    }

    /// Empties the shard and sets its floor. Pins stay.
    pub fn restart(&mut self, floor: Lsn) {
        inject_bug!(RejoinKeepsPages => return);
        self.index.clear();
        self.frames.clear();
        self.superseded.clear();
        (self.hand, self.bytes, self.is_over_budget) = (0, 0, false);
        self.floor = floor;
    }

    /// Caps the floor at `floor`, because the log has no later record.
    pub fn lower_floor(&mut self, floor: Lsn) {
        let superseded = self.superseded.drain().map(|(_, lsn)| lsn);
        self.floor = superseded.fold(self.floor, Lsn::max).min(floor);
    }

    pub fn pin(&mut self, page: PageId) {
        *self.pins.entry(page).or_insert(0) += 1;
    }

    pub fn unpin(&mut self, page: PageId) {
        if let Some(count) = self.pins.get_mut(&page) {
            *count -= 1;
            if *count == 0 {
                self.pins.remove(&page);
                self.swept = None;
            }
        }
    }

    /// Runs the clock until the shard is within budget. The hand clears reference bits, and evicts frames whose bit is
    /// already clear. A frame that is pinned or not durable stays, and only loses older versions. So does one that is
    /// still read but no longer changed, because a fetch costs far more than the copy that those versions save.
    ///
    /// If pages that are not durable fill the budget, a few evictable frames stay beyond it. A descent needs its whole
    /// path cached at once, and would otherwise refetch forever.
    fn sweep(&mut self, vdl: Lsn) {
        if self.bytes <= self.bytes_max {
            self.is_over_budget = false;
            return;
        }
        // Skip the sweep if the last one failed and little has changed. A large commit adds many unevictable pages, and
        // sweeping once for each would take quadratic time.
        let is_futile = |(swept_at, left): (Lsn, usize)| {
            swept_at == vdl && self.bytes < left + left / SLACK_DIVISOR
        };
        if self.is_over_budget
            && self.frames.len() > SLACK_FRAMES_MIN
            && self.swept.is_some_and(is_futile)
        {
            return;
        }
        let (first_round, mut steps) = (self.frames.len(), 0);
        let mut spare = if self.is_over_budget {
            self.droppable(vdl).saturating_sub(KEEP_MIN)
        } else {
            usize::MAX
        };
        while self.bytes > self.bytes_max && steps < 2 * first_round && !self.frames.is_empty() {
            if steps == first_round {
                spare = self.droppable(vdl).saturating_sub(KEEP_MIN);
            }
            steps += 1;
            self.hand %= self.frames.len();
            let frame = &mut self.frames[self.hand];
            if frame.unmark() || spare == 0 {
                if frame.drop_older_after(COLD_LSNS, vdl) {
                    self.bytes = self.bytes + frame.weight() - frame.recharge();
                }
                self.hand += 1;
                continue;
            }
            let durable = frame.is_durable(vdl);
            let pinned = !self.pins.is_empty() && self.pins.contains_key(&frame.page());
            spare -= usize::from(!pinned && (durable || frame.has_old()));
            if durable && !pinned {
                // Do not advance the hand: `remove` moves the last frame into this slot.
                self.remove(self.hand);
                continue;
            }
            if durable {
                frame.drop_all_but_head()
            } else {
                frame.drop_old_versions()
            }
            self.bytes = self.bytes + frame.weight() - frame.recharge();
            self.hand += 1;
        }
        self.is_over_budget = self.bytes > self.bytes_max;
        self.swept = Some((vdl, self.bytes));
    }

    /// The number of frames that can be evicted in whole or in part.
    fn droppable(&self, vdl: Lsn) -> usize {
        let is_droppable = |frame: &&Frame| {
            (frame.is_durable(vdl) || frame.has_old()) && !self.pins.contains_key(&frame.page())
        };
        self.frames.iter().filter(is_droppable).count()
    }

    fn remove(&mut self, at: usize) {
        let frame = self.frames.swap_remove(at);
        self.index.remove(&frame.page());
        if let Some(moved) = self.frames.get(at) {
            self.index.insert(moved.page(), at);
        }
        self.bytes -= frame.charged_bytes();
        self.floor = self.floor.max(frame.head_lsn());
    }

    pub fn evict_all(&mut self, vdl: Lsn) {
        let mut at = 0;
        while let Some(frame) = self.frames.get(at) {
            if self.is_evictable(frame, vdl) {
                self.remove(at);
            } else {
                at += 1;
            }
        }
    }

    /// Whether the shard has about reached its budget.
    pub fn is_full(&self) -> bool {
        self.bytes >= self.bytes_max - self.bytes_max / 8
    }

    pub fn add_to(&self, stats: &mut CacheStats) {
        stats.bytes += self.bytes as u64;
        stats.pages += self.frames.len() as u64;
        stats.bytes_max += self.bytes_max as u64;
    }

    pub fn heads(&self) -> Vec<Arc<Page>> {
        self.frames
            .iter()
            .filter_map(|frame| frame.head().cloned())
            .collect()
    }
}

#[cold]
fn check_in(history: &History, at: Lsn) -> Result<(), EngineError> {
    if at.is_none() || history.origin_of(at).is_some() {
        Ok(())
    } else {
        Err(EngineError::Branched { at })
    }
}
