//! The buffer pool: page versions in memory, within a byte budget.
//!
//! Readers request a page *as of a read point*. Writers request its *head*, the latest version. On a miss, the driver
//! fetches the page (`Stop::NeedPage`) and installs it.
//!
//! - A version fetched at `at` is valid for the read points from its own LSN to `at`.
//! - It becomes the head only if the page cannot have changed after `at`: the page has no head yet, and `at` is not
//!   below the shard's *floor*, the highest LSN of any head that was evicted or redo that was skipped. A replica can
//!   also roll a stale version forward, if it has buffered all later redo of the page.
//! - A page is never evicted while its head is above the VDL, because storage could not serve it [15].
//! - Older versions are only an optimization, and are dropped under pressure. Storage serves any read point.
//!
//! The floor guards against a slow fetch:
//!
//! ```text
//!   a fetch of page P at LSN 25 begins
//!   P changes at LSN 30, becomes durable and is evicted: the floor rises to 30
//!   the fetch returns: 25 < 30, so it serves read points up to 25 but does not become the head
//! ```
//!
//! Each shard has one reader-writer lock, held only for a lookup or a pointer swap. Older versions are rebuilt outside
//! it. The one exception is rolling a fetched version forward, which happens once per page.

pub(crate) mod excerpts;
pub(crate) mod read_points;

mod frame;
mod idle;
mod older;
mod pins;
mod shard;
mod tail;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::sync::{Arc, OnceLock};

use aurora_page::{Lsn, Page, PageId, prefetch};
use aurora_redo::{History, MtrRecord, Record, RedoError, apply_in_place};
use excerpts::ExcerptSource;
use frame::{Frame, Lookup};
use idle::Idleness;
use older::{Base, Horizon};
pub(crate) use pins::Pins;
use shard::{RedoTarget, Shard};

use crate::error::{Attempt, EngineError, Stop};
use crate::sync::RwLock;
use crate::sync::atomic::{AtomicU64, Ordering};

/// The minimum capacity in pages, whatever the budget. It fits the tree paths and extent maps of several threads.
const PAGES_MIN: usize = 64;
/// The pool is split into more shards only while each keeps at least this many pages.
const SHARD_PAGES_MIN: usize = 128;
/// The maximum number of shards.
const SHARDS_MAX: usize = 64;

/// The buffer pool's counters and sizes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CacheStats {
    /// Lookups that were answered from memory.
    pub hits: u64,
    /// Lookups that had to ask storage.
    pub misses: u64,
    /// Bytes of all versions held.
    pub bytes: u64,
    /// Pages of which a version is held.
    pub pages: u64,
    /// The pool's memory budget in bytes.
    pub bytes_max: u64,
}

/// Counts one thread's snapshot page lookups, across all pools.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PageReads {
    /// Lookups served from memory. A miss is retried after the fetch, and then counts as a hit too.
    pub hits: u64,
    /// Lookups that had to ask storage.
    pub misses: u64,
}

thread_local! {
    static READS: Cell<PageReads> = const { Cell::new(PageReads { hits: 0, misses: 0 }) };
}

impl PageReads {
    /// The calling thread's counts so far.
    pub fn of_this_thread() -> PageReads {
        READS.get()
    }

    #[inline]
    fn note(is_miss: bool) {
        READS.with(|reads| {
            let PageReads { hits, misses } = reads.get();
            reads.set(PageReads {
                hits: hits + u64::from(!is_miss),
                misses: misses + u64::from(is_miss),
            });
        });
    }
}

/// Page versions, by page and read point.
pub(crate) struct Pool {
    shards: Box<[Slot]>,
    /// The oldest read point that was in use lately. It only decides which older versions are worth keeping.
    oldest_reader: AtomicU64,
    excerpts: OnceLock<Arc<dyn ExcerptSource>>,
    page_bytes: usize,
    /// As in [`crate::EngineConfig::idle_page_us`].
    idle_page_us: Option<i64>,
    mtrs_since_new_page: AtomicU64,
}

/// A shard with its counters on cache lines of their own.
#[repr(align(128))]
struct Slot {
    shard: RwLock<Shard>,
    hits: AtomicU64,
    misses: AtomicU64,
}

impl Pool {
    /// Creates an empty pool. Any page may have changes up to `floor` that the pool has not seen.
    pub fn new(cache_bytes: u64, page_bytes: usize, floor: Lsn) -> Pool {
        let pages = pages_within(cache_bytes, page_bytes);
        let count = (pages / SHARD_PAGES_MIN).clamp(1, SHARDS_MAX);
        let count = if count.is_power_of_two() {
            count
        } else {
            count.next_power_of_two() / 2
        };
        let bytes_max = pages / count * page_bytes;
        let slot = || Slot {
            shard: RwLock::new(Shard::new(bytes_max, floor)),
            hits: AtomicU64::new(0),
            misses: AtomicU64::new(0),
        };
        Pool {
            shards: (0..count).map(|_| slot()).collect(),
            oldest_reader: AtomicU64::new(Lsn::MAX.0),
            excerpts: OnceLock::new(),
            page_bytes,
            idle_page_us: None,
            mtrs_since_new_page: AtomicU64::new(0),
        }
    }

    /// Lets new pages replace those that have been idle for this long, even while the pool has room.
    pub fn with_idle_limit(self, idle_page_us: Option<i64>) -> Pool {
        Pool {
            idle_page_us,
            ..self
        }
    }

    /// Finds idle pages to evict for those that an MTR creates. Call it before the MTR changes the pool.
    pub fn prepare_for(&self, records: &[MtrRecord], time_us: i64) {
        let Some(after_us) = self.idle_page_us else {
            return;
        };
        self.mtrs_since_new_page.fetch_add(1, Ordering::Relaxed);
        for page in idle::created_pages(records) {
            let mtrs = self.mtrs_since_new_page.swap(0, Ordering::Relaxed);
            let idleness = Idleness {
                now_us: time_us,
                after_us,
                is_gradual: mtrs >= idle::GRADUAL_MTRS,
            };
            (self.slot(page).shard.write()).search_idle(page, idleness);
        }
    }

    /// Asks the pool to keep the versions that read points from `at` on need, where that is cheap.
    pub fn note_oldest_reader(&self, at: Lsn) {
        self.oldest_reader.store(at.0, Ordering::Relaxed);
    }

    fn horizon(&self, vdl: Lsn) -> Horizon {
        let oldest_reader = Lsn(self.oldest_reader.load(Ordering::Relaxed));
        Horizon { vdl, oldest_reader }
    }

    /// Whether the pool has about reached its budget, so that even pages in use are being evicted.
    pub fn is_full(&self) -> bool {
        self.shards[0].shard.read().is_full()
    }

    #[inline]
    fn slot(&self, page: PageId) -> &Slot {
        // Fibonacci hashing spreads adjacent pages, which are read together, over different shards.
        let hash = page.0.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
        &self.shards[hash as usize & (self.shards.len() - 1)]
    }

    /// Returns the page as of read point `at`. On a miss, requests it from storage at an LSN no higher than `vdl`.
    pub fn at(&self, page: PageId, at: Lsn, vdl: Lsn) -> Attempt<Arc<Page>> {
        let slot = self.slot(page);
        let found = {
            let shard = slot.shard.read();
            shard.check(at)?;
            shard.lookup(page, at)
        };
        let version = self.version_of(page, at, found);
        version.unwrap_or_else(|| {
            PageReads::note(true);
            slot.misses.fetch_add(1, Ordering::Relaxed);
            Err(self.miss(page, at, vdl))
        })
    }

    /// Turns the result of a lookup into the page, and counts the hit. Returns `None` for a miss.
    #[inline]
    fn version_of(&self, page: PageId, at: Lsn, found: Lookup) -> Option<Attempt<Arc<Page>>> {
        let slot = self.slot(page);
        let version = match found {
            Lookup::Miss => return None,
            Lookup::Hit(version) => Ok(version),
            Lookup::Rebuild {
                base,
                records,
                upto,
            } => self.rebuild(page, base, &records).inspect(|version| {
                (slot.shard.write()).cache_old_version(page, at, version.clone(), upto);
            }),
        };
        PageReads::note(false);
        slot.hits.fetch_add(1, Ordering::Relaxed);
        Some(version)
    }

    /// Builds the [`Stop`] for a page that is not cached as of `at`: a fetch, or a wait until storage can serve it.
    pub fn miss(&self, page: PageId, at: Lsn, vdl: Lsn) -> Stop {
        let superseded = || self.slot(page).shard.read().superseded_at(page);
        match (at > vdl).then(superseded).flatten() {
            // The page's latest version bypassed the pool and is not durable yet. Wait for it, because a fetch would
            // return a stale version.
            Some(lsn) if lsn > vdl => Stop::WaitLsn(lsn),
            _ => Stop::NeedPage {
                page,
                at: at.min(vdl),
            },
        }
    }

    /// Whether the page as of `at` is cached or can be rebuilt from the cache.
    pub fn has(&self, page: PageId, at: Lsn) -> bool {
        self.slot(page).shard.read().has(page, at)
    }

    /// Starts to load the first `bytes` of cached pages into the CPU's cache. Reaching a page takes three dependent cache
    /// misses, so each step runs for all pages before the next.
    pub fn prefetch_heads(&self, pages: &[PageId], bytes: usize) {
        let for_each = |step: &dyn Fn(&Frame)| {
            for &page in pages {
                let shard = self.slot(page).shard.read();
                shard.peek(page).into_iter().for_each(step);
            }
        };
        for_each(&|frame| frame.prefetch());
        for_each(&|frame| {
            if let Some(head) = frame.head() {
                prefetch(Arc::as_ptr(head));
            }
        });
        for_each(&|frame| {
            if let Some(head) = frame.head() {
                let lines = head.bytes().chunks(64).take(bytes / 64);
                lines.for_each(|line| prefetch(line.as_ptr()));
            }
        });
    }

    /// Whether the page's head is cached.
    pub fn has_head(&self, page: PageId) -> bool {
        self.slot(page).shard.read().head(page).is_some()
    }

    /// The page's latest version. The result is current only while the caller holds the commit lock.
    pub fn head(&self, page: PageId, vdl: Lsn) -> Attempt<Arc<Page>> {
        let slot = self.slot(page);
        let head = slot.shard.read().head(page);
        match head {
            Some(head) => {
                slot.hits.fetch_add(1, Ordering::Relaxed);
                Ok(head)
            }
            None => {
                slot.misses.fetch_add(1, Ordering::Relaxed);
                Err(self.miss(page, Lsn::MAX, vdl))
            }
        }
    }

    /// Returns the page's latest version and a mutable copy of it. The caller must hold the commit lock, or be a large
    /// commit that has claimed the page.
    pub fn draft(&self, page: PageId, vdl: Lsn) -> Attempt<(Arc<Page>, Page)> {
        let slot = self.slot(page);
        let Some((head, base)) = slot.shard.write().draft(page, self.horizon(vdl)) else {
            slot.misses.fetch_add(1, Ordering::Relaxed);
            return Err(self.miss(page, Lsn::MAX, vdl));
        };
        let draft = draft_of(&head, base);
        Ok((head, draft))
    }

    /// Evicts a leaf and returns it, so that it becomes a draft without a copy. Returns `None` if a reader holds it, or
    /// if [`Pool::draft`] can reuse an older version. The caller must hold the commit lock, and every commit so far
    /// must be durable: storage then serves all read points at which the leaf had this content.
    pub fn take_leaf(&self, page: PageId, vdl: Lsn) -> Option<Page> {
        self.slot(page).shard.write().take_lone_leaf(page, vdl)
    }

    /// Whether a read point below `at` was in use lately.
    pub fn has_reader_below(&self, at: Lsn) -> bool {
        self.horizon(at).oldest_reader < at
    }

    /// The LSN of the page's cached head, if that is above the VDL.
    pub fn newest_above(&self, page: PageId, vdl: Lsn) -> Option<Lsn> {
        self.slot(page)
            .shard
            .read()
            .head(page)
            .map(|head| head.lsn())
            .filter(|lsn| *lsn > vdl)
    }

    fn rebuild(
        &self,
        page: PageId,
        base: Option<Arc<Page>>,
        records: &[Record],
    ) -> Attempt<Arc<Page>> {
        let mut version = match base {
            Some(base) => (*base).clone(),
            None => Page::empty(page, self.page_bytes),
        };
        for record in records {
            apply_cached(&mut version, record)?;
        }
        Ok(Arc::new(version))
    }

    /// Caches a page that the driver fetched as of `at` on `branch`. Discards it if the branch has changed since.
    pub fn install(
        &self,
        page: PageId,
        version: Page,
        at: Lsn,
        vdl: Lsn,
        branch: u64,
    ) -> Result<(), EngineError> {
        if version.id() != page || version.bytes().len() != self.page_bytes || version.lsn() > at {
            let expected = format!(
                "page {page} of {} bytes, no newer than {at}",
                self.page_bytes
            );
            let got = format!(
                "page {} of {} bytes, LSN {}",
                version.id(),
                version.bytes().len(),
                version.lsn()
            );
            return Err(EngineError::corrupt(page, at, expected, got));
        }
        self.slot(page)
            .shard
            .write()
            .install(page, Arc::new(version), at, vdl, branch);
        Ok(())
    }

    /// As [`Pool::install`], for pages of another pool that are valid as of `at`.
    pub fn adopt(&self, pages: Vec<Arc<Page>>, at: Lsn, vdl: Lsn, branch: u64) {
        for page in pages.into_iter().filter(|page| page.lsn() <= at) {
            let id = page.id();
            (self.slot(id).shard.write()).install(id, page, at, vdl, branch);
        }
    }

    /// Makes `new` the head of its page. `records` lead from `old` to `new`. `old` is `None` if they begin by
    /// formatting the page, or if the page came from [`Pool::take_leaf`].
    pub fn publish(&self, old: Option<Arc<Page>>, new: Arc<Page>, records: Vec<Record>, vdl: Lsn) {
        self.slot(new.id())
            .shard
            .write()
            .publish(old, new, records, vdl);
    }

    /// Invalidates `page`, because record `lsn` replaced its content without going through the pool, as in a bulk load.
    /// The previous head must be durable.
    pub fn supersede(&self, page: PageId, lsn: Lsn, vdl: Lsn) {
        self.slot(page).shard.write().supersede(page, lsn, vdl);
    }

    /// Applies one MTR's records to a cached page, and returns whether it did. Storage must be able to serve the
    /// result. The previous version stays for older read points. If the records do not apply, the page is evicted,
    /// because storage has the correct version.
    pub fn apply(&self, page: PageId, records: Vec<Record>) -> bool {
        let Some((first, last)) = records
            .first()
            .zip(records.last())
            .map(|(a, b)| (a.lsn, b.lsn))
        else {
            return false;
        };
        let slot = self.slot(page);
        // A record that reformats the page makes everything before it unnecessary.
        let begins = records.iter().rposition(replaces_content);
        let horizon = self.horizon(first);
        let (head, base) = match slot.shard.write().follow(page, &records, last, horizon) {
            RedoTarget::Absent => return false,
            RedoTarget::Change(head, base) => (head, base),
        };
        let replayed = match begins {
            Some(start) => replay(Page::empty(page, self.page_bytes), &records[start..]),
            None => replay(draft_of(&head, base), &records),
        };
        match replayed.map(Arc::new) {
            Some(new) => {
                slot.shard.write().publish(Some(head), new, records, last);
                true
            }
            None => {
                slot.shard.write().drop_page(page, last);
                false
            }
        }
    }

    /// Drops a page that was changed by record `lsn`, with all its versions.
    pub fn forget(&self, page: PageId, lsn: Lsn) {
        self.slot(page).shard.write().drop_page(page, lsn);
    }

    /// Puts a new pool on the same branch as `other`.
    pub fn join(&self, other: &Pool) {
        let of = other.shards[0].shard.read().branch();
        for slot in &self.shards {
            slot.shard.write().join(&of);
        }
    }

    /// Sets the branch of a new pool.
    pub fn start_on(&self, branch: u64) {
        for slot in &self.shards {
            slot.shard.write().join(&(branch, None));
        }
    }

    /// Empties the pool. Any page may have changes up to `floor` that the pool has not seen.
    pub fn restart(&self, floor: Lsn) {
        self.shards
            .iter()
            .for_each(|slot| slot.shard.write().restart(floor));
    }

    /// Empties the pool, and has it discard fetched pages until it is put on a branch again.
    pub fn close(&self) {
        self.start_on(u64::MAX);
        self.restart(Lsn::MAX);
    }

    /// Caps each shard's floor at `floor`, because the log has no later record.
    pub fn lower_floor(&self, floor: Lsn) {
        self.shards
            .iter()
            .for_each(|slot| slot.shard.write().lower_floor(floor));
    }

    /// Prevents the eviction of a page, even one that is not cached yet, until the matching [`Pool::unpin`].
    pub fn pin(&self, page: PageId) {
        self.slot(page).shard.write().pin(page);
    }

    /// Ends one [`Pool::pin`].
    pub fn unpin(&self, page: PageId) {
        self.slot(page).shard.write().unpin(page);
    }

    /// Switches to the timeline `history`, sets the branch counter, and rejects read points outside that timeline from
    /// now on. Keeps only heads whose LSN is at most `kept`: they are still the latest versions at the branch point
    /// `at`.
    pub fn rebranch(&self, branch: u64, history: &Arc<History>, kept: Option<Lsn>, at: Lsn) {
        self.shards
            .iter()
            .for_each(|slot| slot.shard.write().rebranch(branch, history, kept, at));
    }

    /// Evicts every page that is durable and not pinned.
    pub fn evict_all(&self, vdl: Lsn) {
        self.shards
            .iter()
            .for_each(|slot| slot.shard.write().evict_all(vdl));
    }

    /// Counters and sizes.
    pub fn stats(&self) -> CacheStats {
        let mut stats = CacheStats::default();
        for slot in &self.shards {
            stats.hits += slot.hits.load(Ordering::Relaxed);
            stats.misses += slot.misses.load(Ordering::Relaxed);
            slot.shard.read().add_to(&mut stats);
        }
        stats
    }

    /// All cached heads.
    pub fn heads(&self) -> Vec<Arc<Page>> {
        self.shards
            .iter()
            .flat_map(|slot| slot.shard.read().heads())
            .collect()
    }
}

fn pages_within(cache_bytes: u64, page_bytes: usize) -> usize {
    (usize::try_from(cache_bytes).unwrap_or(usize::MAX) / page_bytes).max(PAGES_MIN)
}

/// A mutable copy of the head. If `base` is given, rolls that version forward instead of copying.
fn draft_of(head: &Arc<Page>, base: Option<Base>) -> Page {
    let rebuilt = base.and_then(|(draft, records)| replay(draft, &records));
    let rebuilt = rebuilt.filter(|draft| draft.lsn() == head.lsn());
    rebuilt.unwrap_or_else(|| (**head).clone())
}

/// Whether nothing of a page's earlier versions is needed after this record.
fn replaces_content(record: &Record) -> bool {
    record.initializes_page() && !record.is_repack()
}

/// Applies a record to a cached page. A repack record changes only how storage encodes the page, so the cached rows
/// stay as they are.
fn apply_cached(page: &mut Page, record: &Record) -> Result<(), RedoError> {
    if !record.is_repack() {
        return apply_in_place(page, record);
    }
    page.stamp(record.origin, Lsn::NONE);
    page.stamp(record.origin, record.lsn);
    Ok(())
}

/// Applies `records` to `page`. Returns `None` if one of them does not apply.
fn replay(mut page: Page, records: &[Record]) -> Option<Page> {
    let applied = records
        .iter()
        .try_for_each(|record| apply_cached(&mut page, record));
    applied.is_ok().then_some(page)
}
