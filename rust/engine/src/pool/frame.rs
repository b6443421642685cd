//! A buffer pool frame: the latest version of one page, and the data to reconstruct older versions.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId};
use aurora_redo::Record;
use smallvec::SmallVec;

use super::tail::Tail;
use super::{replaces_content, replay};
use crate::sync::atomic::{AtomicBool, Ordering};

/// Older versions kept per page.
const OLD_MAX: usize = 3;

/// Replaying up to this many records is faster than copying a page.
const REPLAY_MAX: usize = 8;

/// A page with this many records that are not durable yet counts as hot: it will probably change again soon.
const HOT_TAIL_MIN: usize = 3;

/// A frame's tail (its redo between base and head) is trimmed as soon as possible once it has this many records. The
/// head of a continuously updated page is never durable, so the tail would otherwise grow without bound.
pub(super) const TAIL_TRIM_RECORDS: usize = 64;

/// The most redo to buffer for a page without a head. It covers the changes to a hot page during one fetch.
const UNAPPLIED_BYTES_MAX: usize = 256 << 10;

fn is_quick_to_replay(records: &[Record]) -> bool {
    records.len() <= REPLAY_MAX && Record::count_ops(records) <= REPLAY_MAX
}

/// A page version that is valid for the read points from its LSN to `upto`.
struct Version {
    page: Arc<Page>,
    upto: Lsn,
}

/// The result of looking a page up at a read point.
pub(super) enum Lookup {
    /// The version is cached.
    Hit(Arc<Page>),
    /// The version can be rebuilt by applying `records` to `base`.
    Rebuild {
        /// The starting version; `None` for an empty page.
        base: Option<Arc<Page>>,
        /// The redo to apply.
        records: Vec<Record>,
        /// The last read point that the result serves.
        upto: Lsn,
    },
    /// The version must be fetched from storage.
    Miss,
}

/// The versions of one page.
///
/// The *head* is the latest version. The *base* is an earlier, normally durable version, and the *tail* is the redo
/// that leads from the base to the head. `old` caches a few standalone versions, each with its range of read points.
///
/// ```text
///   base at LSN 10 ---- tail: 20, 30, 40 ----> head at LSN 40
///
///   read point 45   the head
///   read point 35   the base plus records 20 and 30; the result is cached in `old` for 30..=39
///   read point 15   the base
///   read point  5   a miss, unless `old` has the version
/// ```
#[derive(Default)]
pub(super) struct Frame {
    page: PageId,
    head: Option<Arc<Page>>,
    /// `None` while the tail is empty, or if the tail begins by formatting the page.
    base: Option<Arc<Page>>,
    tail: Tail,
    /// For a hot page, a version between base and head. It is recycled as the next draft or, once the tail is long,
    /// becomes the next base.
    recent: Option<Arc<Page>>,
    /// On a replica or follower, while there is no head: the page's latest redo records, without gaps.
    unapplied: Tail,
    old: SmallVec<[Version; OLD_MAX]>,
    /// The reference bit for clock eviction. Set by readers and cleared by the clock hand.
    used: AtomicBool,
    /// Bytes that the shard has counted for this frame.
    charged_bytes: usize,
}

impl Frame {
    pub fn new(page: PageId) -> Frame {
        Frame {
            page,
            ..Frame::default()
        }
    }

    pub fn page(&self) -> PageId {
        self.page
    }

    #[inline]
    pub fn head(&self) -> Option<&Arc<Page>> {
        self.head.as_ref()
    }

    /// Starts to load the fields that a lookup reads into the CPU's cache.
    #[inline]
    pub fn prefetch(&self) {
        aurora_page::prefetch(&raw const self.head);
        aurora_page::prefetch(&raw const self.used);
    }

    /// Sets the reference bit. Skipping a redundant store keeps the cache line shared between cores.
    #[inline]
    pub fn mark(&self) {
        if !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
    }

    /// Clears the reference bit for the clock hand, and returns whether it was set.
    pub fn unmark(&mut self) -> bool {
        std::mem::take(self.used.get_mut())
    }

    #[inline]
    pub fn lookup(&self, at: Lsn) -> Lookup {
        match &self.head {
            Some(head) if head.lsn() <= at => Lookup::Hit(head.clone()),
            _ => self.lookup_older(at),
        }
    }

    fn lookup_older(&self, at: Lsn) -> Lookup {
        let covers_read_point = |version: &&Version| version.page.lsn() <= at && at <= version.upto;
        if let Some(version) = self.old.iter().find(covers_read_point) {
            return Lookup::Hit(version.page.clone());
        }
        let end = self.tail.count_upto(at);
        let upto = self
            .tail
            .get(end)
            .map_or(Lsn::MAX, |record| record.lsn.prev());
        if let Some(start) = self.tail[..end].iter().rposition(replaces_content) {
            return Lookup::Rebuild {
                base: None,
                records: self.tail[start..end].to_vec(),
                upto,
            };
        }
        match &self.base {
            Some(base) if base.lsn() <= at && end == 0 => Lookup::Hit(base.clone()),
            Some(base) if base.lsn() <= at => Lookup::Rebuild {
                base: Some(base.clone()),
                records: self.tail[..end].to_vec(),
                upto,
            },
            _ => Lookup::Miss,
        }
    }

    /// Caches an older version. If `old` is full, evicts the version whose range ends first.
    pub fn cache_old_version(&mut self, page: Arc<Page>, upto: Lsn) {
        if let Some(same) = self
            .old
            .iter_mut()
            .find(|version| version.page.lsn() == page.lsn())
        {
            same.upto = same.upto.max(upto);
            return;
        }
        if self.old.len() == OLD_MAX {
            let lowest = (0..OLD_MAX).min_by_key(|&n| self.old[n].upto).unwrap_or(0);
            self.old.swap_remove(lowest);
        }
        self.old.push(Version { page, upto });
    }

    /// Takes a fetched version as the head: the caller knows that nothing newer exists.
    pub fn set_head(&mut self, page: Arc<Page>) {
        debug_assert!(self.head.is_none());
        self.old.retain(|version| version.page.lsn() != page.lsn());
        self.head = Some(page);
        self.unapplied = Tail::default();
    }

    /// Buffers redo that cannot be applied, because there is no head.
    pub fn buffer_unapplied(&mut self, records: Vec<Record>) {
        self.unapplied.extend(records);
        while self.unapplied.weight() > UNAPPLIED_BYTES_MAX {
            self.unapplied
                .drop_upto(self.unapplied[self.unapplied.len() / 2].lsn);
        }
    }

    /// Rolls a stale fetched version forward and makes it the head, if all later redo is buffered.
    pub fn catch_up(&mut self, version: &Page) {
        let since = &self.unapplied[self.unapplied.count_upto(version.lsn())..];
        // Give up if the first record to replay is a repack. It has no link to the page's previous record, so a gap
        // before it would go undetected.
        if !self.unapplied.is_empty()
            && !since.first().is_some_and(Record::is_repack)
            && let Some(head) = replay(version.clone(), since)
        {
            self.set_head(Arc::new(head));
        }
    }

    pub fn publish(
        &mut self,
        old: Option<Arc<Page>>,
        new: Arc<Page>,
        records: Vec<Record>,
        vdl: Lsn,
    ) {
        let first = records.first().map_or(new.lsn(), |record| record.lsn);
        // A reader may have fetched the new version from storage before it is published here. The cached head is then
        // not its predecessor, so use `old` instead.
        let before = match self.head.take() {
            Some(head) if head.lsn() < first => Some(head),
            _ => {
                self.begin_tail(None);
                old
            }
        };
        match before {
            Some(before) if before.lsn() <= vdl || self.tail.is_empty() => {
                self.begin_tail(Some(before));
            }
            Some(before) => self.note_recent(before, vdl),
            None => {}
        }
        self.tail.extend(records);
        self.head = Some(new);
        self.unapplied = Tail::default();
    }

    /// Makes `new` the head, without keeping the means to rebuild the versions before it.
    pub fn replace_head(&mut self, new: Arc<Page>) {
        self.begin_tail(None);
        self.head = Some(new);
        self.unapplied = Tail::default();
    }

    fn begin_tail(&mut self, base: Option<Arc<Page>>) {
        (self.base, self.recent) = (base, None);
        self.tail = Tail::default();
    }

    /// If the page is hot, keeps `version`, a former head that is not durable yet, as `recent`. With a long tail, the
    /// current `recent` stays until it is durable, and then becomes the base, which trims the tail.
    fn note_recent(&mut self, version: Arc<Page>, vdl: Lsn) {
        let is_long = self.tail.len() >= TAIL_TRIM_RECORDS;
        if let Some(base) = self.recent.take_if(|recent| is_long && recent.lsn() <= vdl) {
            self.tail.drop_upto(base.lsn());
            self.base = Some(base);
        }
        let awaits_durability = is_long && self.recent.is_some();
        if self.tail.len() >= HOT_TAIL_MIN && !awaits_durability {
            self.recent = Some(version);
        }
    }

    /// Removes an older version, and returns it with the records that lead to the head. Replaying them yields a draft
    /// for the next change without copying the head. Takes only a version that the next change would drop anyway, and
    /// that no reader holds.
    pub fn take_older(&mut self, vdl: Lsn) -> Option<(Page, Vec<Record>)> {
        self.take_recent().or_else(|| self.take_base(vdl))
    }

    fn take_recent(&mut self) -> Option<(Page, Vec<Record>)> {
        let since = &self.tail[self.tail.count_upto(self.recent.as_ref()?.lsn())..];
        if self.tail.len() >= TAIL_TRIM_RECORDS || !is_quick_to_replay(since) {
            return None;
        }
        Some((take_unshared(&mut self.recent)?, since.to_vec()))
    }

    fn take_base(&mut self, vdl: Lsn) -> Option<(Page, Vec<Record>)> {
        let durable = self.head.as_ref().is_some_and(|head| head.lsn() <= vdl);
        if !durable || self.tail.is_empty() || !is_quick_to_replay(&self.tail) {
            return None;
        }
        let base = take_unshared(&mut self.base)?;
        self.recent = None;
        Some((base, self.tail.take()))
    }

    /// Drops all but the head.
    pub fn drop_all_but_head(&mut self) {
        self.old.clear();
        if self.head.is_some() {
            self.begin_tail(None);
        }
    }

    /// Whether any standalone older versions are cached.
    pub fn has_old(&self) -> bool {
        !self.old.is_empty()
    }

    /// Drops the standalone older versions.
    pub fn drop_old_versions(&mut self) {
        self.old.clear();
    }

    /// Whether storage can serve every version in this frame, so that it may be evicted.
    pub fn is_durable(&self, vdl: Lsn) -> bool {
        self.head.as_ref().is_none_or(|head| head.lsn() <= vdl)
    }

    /// The bytes currently charged to the shard's budget.
    pub fn charged_bytes(&self) -> usize {
        self.charged_bytes
    }

    /// Sets the charge to the frame's current size, and returns the previous charge.
    pub fn recharge(&mut self) -> usize {
        let weight = self.weight();
        std::mem::replace(&mut self.charged_bytes, weight)
    }

    /// The frame's memory use in bytes.
    pub fn weight(&self) -> usize {
        let pages = self
            .head
            .iter()
            .chain(&self.base)
            .chain(&self.recent)
            .map(|page| page.bytes().len());
        let old = self.old.iter().map(|version| version.page.bytes().len());
        size_of::<Frame>()
            + pages.sum::<usize>()
            + old.sum::<usize>()
            + self.tail.weight()
            + self.unapplied.weight()
    }
}

/// Takes ownership of the version in `cached`, unless a reader also holds it.
fn take_unshared(cached: &mut Option<Arc<Page>>) -> Option<Page> {
    let taken = Arc::try_unwrap(cached.take()?);
    taken.map_err(|shared| *cached = Some(shared)).ok()
}
