//! The buffer pool: page versions in memory, within a byte budget.
//!
//! Readers ask for a page *as of a read point* and writers for its *head*, the newest numbered version. What is not
//! here is fetched by the shell (`Stop::NeedPage`) and installed.
//!
//! - A version that was fetched at `at` is known to be right for the read points from its own LSN to `at`. It is the
//!   head only if nothing can have changed the page after `at`: no frame of the page is here (a changed page stays
//!   here until its head is durable), and no head above `at` was dropped since the engine started (each shard keeps
//!   the highest such LSN, its *floor*). Or if all redo of the page that has passed a follower since is at hand, and is applied.
//! - A page is never dropped while its head is above the VDL: storage could not give it back [15].
//! - Everything but the head is only a shortcut, dropped under pressure: storage serves any read point.
//!
//! Locks: one reader-writer lock per shard, held for a lookup or an exchange of pointers and never while anything
//! else is called; rebuilding an older version happens outside. Only that redo is applied under it, once for a page.

pub(crate) mod read_points;

mod frame;
mod shard;
mod tail;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::sync::{Arc, Weak};

use aurora_page::{Lsn, Page, PageId};
use aurora_redo::{History, Record, RedoError, apply};
use frame::Lookup;
use rustc_hash::FxHashSet;
use shard::{Base, Follow, Shard};

use crate::error::{Attempt, EngineError, Stop};
use crate::sync::RwLock;
use crate::sync::atomic::{AtomicU64, Ordering};

/// Fewest pages that a pool holds, whatever its budget: paths of a tree and of its extent maps, for several threads.
const PAGES_MIN: usize = 64;
/// Pages per shard from which on more shards are worth it.
const SHARD_PAGES_MIN: usize = 128;
/// Most shards.
const SHARDS_MAX: usize = 64;

/// What the pool has done so far.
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
    /// The budget.
    pub bytes_max: u64,
}

/// The pages that one thread has asked for at a read point, in any pool.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PageReads {
    /// Lookups that were answered from memory. One that missed is repeated once the page is here, and then counts too.
    pub hits: u64,
    /// Lookups that had to ask storage.
    pub misses: u64,
}

thread_local! {
    static READS: Cell<PageReads> = const { Cell::new(PageReads { hits: 0, misses: 0 }) };
}

impl PageReads {
    /// Those of the calling thread so far.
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
    /// See [`Pool::set_source`].
    source: RwLock<Weak<Pool>>,
    page_bytes: usize,
}

/// A shard with its counters on cache lines of their own.
#[repr(align(128))]
struct Slot {
    shard: RwLock<Shard>,
    hits: AtomicU64,
    misses: AtomicU64,
}

impl Pool {
    /// An empty pool. Everything up to `floor` may have been changed by someone else before now.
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
            source: RwLock::new(Weak::new()),
            page_bytes,
        }
    }

    /// Names the pool through which its pages come. [`Pins`] keep their pages there too.
    pub fn set_source(&self, source: &Arc<Pool>) {
        *self.source.write() = Arc::downgrade(source);
    }

    /// Changes the budget, and drops what exceeds it.
    pub fn resize(&self, cache_bytes: u64, vdl: Lsn) {
        let pages = pages_within(cache_bytes, self.page_bytes) / self.shards.len();
        for slot in &self.shards {
            slot.shard.write().resize(pages * self.page_bytes, vdl);
        }
    }

    #[inline]
    fn slot(&self, page: PageId) -> &Slot {
        // Fibonacci hashing: neighbours, which are read together, lie in different shards.
        let hash = page.0.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32;
        &self.shards[hash as usize & (self.shards.len() - 1)]
    }

    /// The page as of read point `at`. `vdl` bounds what may be asked of storage.
    pub fn at(&self, page: PageId, at: Lsn, vdl: Lsn) -> Attempt<Arc<Page>> {
        let slot = self.slot(page);
        let found = {
            let shard = slot.shard.read();
            shard.check(at)?;
            shard.lookup(page, at)
        };
        PageReads::note(matches!(found, Lookup::Miss));
        match found {
            Lookup::Hit(version) => {
                slot.hits.fetch_add(1, Ordering::Relaxed);
                Ok(version)
            }
            Lookup::Rebuild {
                base,
                records,
                upto,
            } => {
                slot.hits.fetch_add(1, Ordering::Relaxed);
                let version = self.rebuild(page, base, &records)?;
                slot.shard.write().keep(page, at, version.clone(), upto);
                Ok(version)
            }
            Lookup::Miss => {
                slot.misses.fetch_add(1, Ordering::Relaxed);
                Err(self.miss(page, at, vdl))
            }
        }
    }

    /// What to do about a page that is not here as of `at`.
    pub fn miss(&self, page: PageId, at: Lsn, vdl: Lsn) -> Stop {
        let superseded = || self.slot(page).shard.read().superseded_at(page);
        match (at > vdl).then(superseded).flatten() {
            // A version from before that would serve no read point above the VDL.
            Some(lsn) if lsn > vdl => Stop::WaitLsn(lsn),
            _ => Stop::NeedPage {
                page,
                at: at.min(vdl),
            },
        }
    }

    /// Whether the page as of a read point is here, or can be made of what is.
    pub fn has(&self, page: PageId, at: Lsn) -> bool {
        let shard = self.slot(page).shard.read();
        !matches!(shard.lookup(page, at), Lookup::Miss)
    }

    /// Whether the page's newest version is here.
    pub fn has_head(&self, page: PageId) -> bool {
        self.slot(page).shard.read().head(page).is_some()
    }

    /// The newest numbered version. Only right while no commit can be numbered: under the commit lock.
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

    /// The head, and a copy of it to change. For commits: under the commit lock.
    pub fn draft(&self, page: PageId, vdl: Lsn) -> Attempt<(Arc<Page>, Page)> {
        let slot = self.slot(page);
        let Some((head, base)) = slot.shard.write().draft(page, vdl) else {
            slot.misses.fetch_add(1, Ordering::Relaxed);
            return Err(self.miss(page, Lsn::MAX, vdl));
        };
        let draft = draft_of(&head, base);
        Ok((head, draft))
    }

    /// The LSN of the page's newest version here, if that is above the VDL.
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

    /// Takes in a page that the shell fetched as of `at` when the pool was of this `branch`; drops it if it is of another now.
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

    /// As [`Pool::install`], for pages of another pool that are right as of `at`. The two pools share their memory.
    pub fn adopt(&self, pages: Vec<Arc<Page>>, at: Lsn, vdl: Lsn, branch: u64) {
        for page in pages.into_iter().filter(|page| page.lsn() <= at) {
            let id = page.id();
            (self.slot(id).shard.write()).install(id, page, at, vdl, branch);
        }
    }

    /// Makes `new` the head of its page. `old` is what the commit began with, `None` where a life starts; `records`
    /// lead from it to `new`.
    pub fn publish(&self, old: Option<Arc<Page>>, new: Arc<Page>, records: Vec<Record>, vdl: Lsn) {
        self.slot(new.id())
            .shard
            .write()
            .publish(old, new, records, vdl);
    }

    /// Notes that `page` was changed by record `lsn` without its content passing through here. Its head so far must be
    /// durable.
    pub fn supersede(&self, page: PageId, lsn: Lsn, vdl: Lsn) {
        self.slot(page).shard.write().supersede(page, lsn, vdl);
    }

    /// Applies the records of one MTR to a page that is cached; whether it was. They are durable. What was there before stays for
    /// older read points. A page to which they do not apply is dropped: storage has it as it should be.
    ///
    /// `result` is the page after the records, if another pool has made it already.
    pub fn apply(&self, page: PageId, records: Vec<Record>, result: Option<Arc<Page>>) -> bool {
        let Some((first, last)) = records
            .first()
            .zip(records.last())
            .map(|(a, b)| (a.lsn, b.lsn))
        else {
            return false;
        };
        let slot = self.slot(page);
        // Of a page's older life nothing is needed.
        let begins = records.iter().rposition(replaces_content);
        let (head, base) = match slot.shard.write().follow(page, &records, (first, last)) {
            Follow::Absent => return false,
            Follow::Change(head, base) => (head, base),
        };
        let replayed = || match begins {
            Some(start) => replay(Page::empty(page, self.page_bytes), &records[start..]),
            None => replay(draft_of(&head, base), &records),
        };
        // The head becomes the base of older versions, so the records must follow it.
        let follows = begins.is_some() || records[0].prev_page == head.lsn();
        match result
            .filter(|_| follows)
            .or_else(|| replayed().map(Arc::new))
        {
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

    /// This new pool is of the branch that another one is of.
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

    /// Drops everything; everything up to `floor` may have been changed by someone else.
    pub fn restart(&self, floor: Lsn) {
        self.shards
            .iter()
            .for_each(|slot| slot.shard.write().restart(floor));
    }

    /// Nothing above `floor` exists: what was said about later changes is void.
    pub fn lower_floor(&self, floor: Lsn) {
        self.shards
            .iter()
            .for_each(|slot| slot.shard.write().lower_floor(floor));
    }

    /// Keeps the page here, or keeps it once it comes, until as many calls of [`Pool::unpin`].
    pub fn pin(&self, page: PageId) {
        self.slot(page).shard.write().pin(page);
    }

    /// Ends one [`Pool::pin`].
    pub fn unpin(&self, page: PageId) {
        self.slot(page).shard.write().unpin(page);
    }

    /// Goes over to another branch of the volume, `branch`, of this History: what does not count there is dropped, and reads of
    /// it are refused from now on. Of the present History everything up to `kept` is all that there is up to `at` in the new one.
    pub fn rebranch(&self, branch: u64, history: &Arc<History>, kept: Option<Lsn>, at: Lsn) {
        self.shards
            .iter()
            .for_each(|slot| slot.shard.write().rebranch(branch, history, kept, at));
    }

    /// Drops all that may be dropped.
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

    /// The head of every page that is here, for checks.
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

/// A copy of the head to change, made of the base before it where that spares copying.
fn draft_of(head: &Arc<Page>, base: Option<Base>) -> Page {
    let rebuilt = base.and_then(|(draft, records)| replay(draft, &records));
    let rebuilt = rebuilt.filter(|draft| draft.lsn() == head.lsn());
    rebuilt.unwrap_or_else(|| (**head).clone())
}

/// Whether nothing of a page's earlier versions is needed after this record.
fn replaces_content(record: &Record) -> bool {
    record.starts_life() && !record.is_repack()
}

/// Applies a record. A repack leaves the rows as they are, so its blob is not needed.
fn apply_cached(page: &mut Page, record: &Record) -> Result<(), RedoError> {
    if !record.is_repack() {
        return apply(page, record);
    }
    page.stamp(record.origin, Lsn::NONE);
    page.stamp(record.origin, record.lsn);
    Ok(())
}

/// The page after these records; `None` where they do not follow it.
fn replay(mut page: Page, records: &[Record]) -> Option<Page> {
    let applied = records
        .iter()
        .try_for_each(|record| apply_cached(&mut page, record));
    applied.is_ok().then_some(page)
}

/// Pages that must stay until a commit that is being retried has come through.
pub(crate) struct Pins {
    pool: Arc<Pool>,
    /// The source of that pool when the first page was pinned.
    source: Weak<Pool>,
    pages: FxHashSet<PageId>,
}

impl Pins {
    /// None yet.
    pub fn new(pool: Arc<Pool>) -> Pins {
        Pins {
            pool,
            source: Weak::new(),
            pages: FxHashSet::default(),
        }
    }

    /// The same for another pool: the transaction goes on at another instance.
    pub fn of(&mut self, pool: &Arc<Pool>) -> &mut Pins {
        if !Arc::ptr_eq(&self.pool, pool) {
            self.release();
            self.pool = pool.clone();
        }
        self
    }

    /// One more.
    pub fn add(&mut self, page: PageId) {
        if self.pages.is_empty() {
            self.source = Weak::clone(&self.pool.source.read());
        }
        if self.pages.insert(page) {
            self.pool.pin(page);
            if let Some(source) = self.source.upgrade() {
                source.pin(page);
            }
        }
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.pages.len()
    }

    /// No more, if there are more than so many.
    pub fn release_above(&mut self, most: usize) {
        if self.pages.len() > most {
            self.release();
        }
    }

    /// No more.
    pub fn release(&mut self) {
        if let Some(source) = self.source.upgrade() {
            self.pages.iter().for_each(|page| source.unpin(*page));
        }
        self.pages.drain().for_each(|page| self.pool.unpin(page));
    }
}

impl Drop for Pins {
    fn drop(&mut self) {
        self.release();
    }
}
