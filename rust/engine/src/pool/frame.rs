//! A buffer pool frame: the latest version of one page, and the data to reconstruct older versions.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId, PageKind};
use aurora_redo::Record;
use smallvec::SmallVec;

use super::older::{Base, Horizon, OlderVersions};
use super::replay;
use super::tail::Tail;
use crate::sync::atomic::{AtomicBool, Ordering};

/// Older versions kept per page.
const OLD_MAX: usize = 3;

/// A lookup prefetches this much of a page. Any search reads the headers and the column descriptors there.
const PREFETCHED_BYTES: usize = 384;

/// The most redo to buffer for a page without a head. It covers the changes to a hot page during one fetch.
const UNAPPLIED_BYTES_MAX: usize = 256 << 10;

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
/// The *head* is the latest version. `older` serves the read points shortly before it. `old` caches a few standalone
/// versions that were rebuilt or fetched, each with its range of read points.
#[derive(Default)]
pub(super) struct Frame {
    page: PageId,
    head: Option<Arc<Page>>,
    /// The LSN of `head`, so that a sweep need not load each page's header.
    head_lsn: Lsn,
    /// The address of the head's bytes, only for prefetching them while the `Arc` is still being loaded.
    head_address: usize,
    older: OlderVersions,
    /// On a replica or follower, while there is no head: the page's latest redo records, without gaps.
    unapplied: Tail,
    old: SmallVec<[Version; OLD_MAX]>,
    /// The reference bit for clock eviction. Set by readers and cleared by the clock hand.
    used: AtomicBool,
    /// While `used` is clear, an upper bound on the time of the last use.
    used_us: i64,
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

    /// The LSN of the head, or [`Lsn::NONE`] if the frame has never had one.
    pub fn head_lsn(&self) -> Lsn {
        self.head_lsn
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
        let was_used = std::mem::take(self.used.get_mut());
        if was_used {
            self.used_us = i64::MAX;
        }
        was_used
    }

    /// Clears the reference bit, and records the current time for a use that has none yet. Returns the time of the last
    /// use.
    pub fn note_use(&mut self, now_us: i64) -> i64 {
        self.unmark();
        self.used_us = self.used_us.min(now_us);
        self.used_us
    }

    /// Whether the frame's last use was at or before this time.
    pub fn is_unused_since(&self, time_us: i64) -> bool {
        !self.used.load(Ordering::Relaxed) && self.used_us <= time_us
    }

    #[inline]
    pub fn lookup(&self, at: Lsn) -> Lookup {
        match &self.head {
            Some(head) if self.head_lsn <= at => {
                for offset in (0..PREFETCHED_BYTES).step_by(64) {
                    aurora_page::prefetch(std::ptr::without_provenance::<u8>(
                        self.head_address + offset,
                    ));
                }
                Lookup::Hit(head.clone())
            }
            _ => self.lookup_older(at),
        }
    }

    fn lookup_older(&self, at: Lsn) -> Lookup {
        let covers_read_point = |version: &&Version| version.page.lsn() <= at && at <= version.upto;
        match self.old.iter().find(covers_read_point) {
            Some(version) => Lookup::Hit(version.page.clone()),
            None => self.older.lookup(at),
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
        self.put_head(page);
    }

    fn put_head(&mut self, page: Arc<Page>) {
        self.head_address = page.bytes().as_ptr().addr();
        (self.head_lsn, self.head) = (page.lsn(), Some(page));
        self.unapplied = Tail::default();
    }

    /// Whether the head is the version at `at`.
    #[inline]
    pub fn has_head_at(&self, at: Lsn) -> bool {
        self.head.is_some() && self.head_lsn <= at
    }

    /// Removes the head, if it is a durable leaf that no reader holds and there is no older version to reuse.
    pub fn take_lone_leaf(&mut self, vdl: Lsn) -> Option<Page> {
        let is_free = self.older.is_empty() && self.head_lsn <= vdl;
        let head = (self.head).take_if(|head| is_free && head.kind() == PageKind::Leaf)?;
        let taken = Arc::try_unwrap(head);
        taken.map_err(|held| self.head = Some(held)).ok()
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
                self.older = OlderVersions::default();
                old
            }
        };
        if let Some(before) = before {
            self.older.push(before, records, vdl);
        }
        self.put_head(new);
    }

    /// Removes an older version whose memory can hold the next draft, as [`OlderVersions::take`] does.
    pub fn take_older(&mut self, horizon: Horizon) -> Option<Base> {
        self.older.take(self.head_lsn, horizon)
    }

    /// Drops the older versions of a page that has not changed for `lsns` durable LSNs. Returns whether there were any.
    pub fn drop_older_after(&mut self, lsns: u64, vdl: Lsn) -> bool {
        let drops = !self.older.is_empty() && vdl.0.saturating_sub(self.head_lsn.0) >= lsns;
        if drops {
            self.older = OlderVersions::default();
        }
        drops
    }

    /// Drops all but the head.
    pub fn drop_all_but_head(&mut self) {
        self.old.clear();
        self.older = OlderVersions::default();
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
        self.head.is_none() || self.head_lsn <= vdl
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
        let old = self.old.iter().map(|version| &version.page);
        let pages = self.head.iter().chain(old).map(|page| page.bytes().len());
        size_of::<Frame>() + pages.sum::<usize>() + self.older.weight() + self.unapplied.weight()
    }
}
