//! The disk cache: keeps pages that repeatedly miss the buffer pool in a temporary file, which the driver supplies.
//!
//! Storage builds a page from an image and from records in many layers. If a recent version is cached here, a buffer
//! pool miss needs only one read, plus the few records written since that version. Aurora's tiered cache does the same
//! on local NVMe.
//!
//! The file is never synced, and vanishes with the process. Any error is treated as a cache miss.

mod excerpts;

use aurora_page::{Lsn, Page, PageId, VolumeId};
use aurora_redo::History;
use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::disk_cache::excerpts::Excerpts;

/// The cache takes at most `1 / FREE_SPACE_DIVISOR` of the disk's free space.
const FREE_SPACE_DIVISOR: u64 = 10;
/// The maximum number of pages for which a first miss is remembered. A page is cached on its second miss.
const MISSED_MAX: usize = 1 << 18;

/// Identifies a log record by its originating volume and its LSN. Two timelines that contain it agree on everything
/// before it.
type Point = (VolumeId, Lsn);

struct Entry {
    slot: usize,
    /// The page's newest record.
    version: Point,
    /// The point up to which this version is known to be current.
    valid_upto: Point,
    excerpts: Excerpts,
}

#[derive(Default)]
struct Index {
    entries: FxHashMap<PageId, Entry>,
    /// For each slot of the file, the page that it was last assigned to, whole or in excerpts.
    slots: Vec<PageId>,
    slots_max: usize,
    /// The position of the round-robin eviction, which starts once all slots are in use.
    hand: usize,
    missed: FxHashSet<PageId>,
}

impl Index {
    /// Assigns a page a slot, or returns `None` on its first miss. The cache thus stays empty while the buffer pool
    /// keeps every page that it has fetched.
    fn admit(&mut self, page: PageId) -> Option<usize> {
        if let Some(entry) = self.entries.get(&page) {
            return Some(entry.slot);
        }
        if self.slots_max == 0 {
            return None;
        }
        if !self.missed.remove(&page) {
            if self.missed.len() >= MISSED_MAX {
                self.missed.clear();
            }
            self.missed.insert(page);
            return None;
        }
        if self.slots.len() < self.slots_max {
            self.slots.push(page);
            return Some(self.slots.len() - 1);
        }
        self.hand = (self.hand + 1) % self.slots.len();
        let evicted = std::mem::replace(&mut self.slots[self.hand], page);
        match self.entries.get_mut(&evicted) {
            Some(entry) if entry.slot == self.hand => _ = self.entries.remove(&evicted),
            Some(entry) => entry.excerpts.evict(self.hand),
            None => {}
        }
        Some(self.hand)
    }
}

/// The file of a [`DiskCache`]. It stores *pieces*, which are pages or excerpts, and may encrypt each one.
pub trait CacheFile {
    /// The space that a piece of this many bytes takes.
    fn stored_bytes(&self, bytes: usize) -> usize;

    /// Writes pieces one after another. Returns whether that has succeeded.
    fn write(&self, offset: u64, pieces: Vec<Box<[u8]>>) -> bool;

    /// Reads a piece of this many bytes. The result is shorter if the piece is unreadable.
    fn read(&self, offset: u64, bytes: usize) -> Vec<u8>;

    /// Like [`CacheFile::read`], but returns `None` if that would wait for the disk.
    fn read_at_once(&self, offset: u64, bytes: usize) -> Option<Vec<u8>>;

    /// Frees the file's space.
    fn clear(&self);

    /// False once it is known that the file cannot be created.
    fn is_usable(&self) -> bool;

    /// False once it is known that no read succeeds at once.
    fn can_read_at_once(&self) -> bool;
}

/// The cache file and its index.
pub struct DiskCache<F> {
    file: F,
    page_bytes: usize,
    bytes_max: u64,
    index: Mutex<Index>,
}

fn version_of(page: &Page) -> Point {
    (page.origin(), page.lsn())
}

fn point_of(history: &History, at: Lsn) -> Option<Point> {
    let lsn = history.floor(at);
    Some((history.origin_of(lsn)?, lsn))
}

impl<F: CacheFile> DiskCache<F> {
    /// Creates an empty cache. It stores nothing until [`DiskCache::fit`] has set its size.
    pub fn new(file: F, page_bytes: usize, bytes_max: u64) -> DiskCache<F> {
        DiskCache {
            file,
            page_bytes,
            bytes_max,
            index: Mutex::default(),
        }
    }

    /// The cache's file.
    pub fn file(&self) -> &F {
        &self.file
    }

    /// Returns the page as of `at`, which has not changed after `changed`. On a miss, returns what
    /// [`DiskCache::get`] has: an older version, to which storage can apply the later records.
    pub fn current(
        &self,
        id: PageId,
        (at, changed): (Lsn, Lsn),
        history: &History,
    ) -> Result<Page, Option<(Page, Lsn)>> {
        match self.get(id, at, history) {
            Some((page, valid_upto)) if changed <= valid_upto => {
                self.cut_if_looked_up(&page);
                Ok(page)
            }
            older => Err(older),
        }
    }

    /// Offers a page that storage has returned as of the durable LSN `at`. A page that was cheap to read is kept only
    /// for its excerpts.
    pub fn offer(&self, page: &Page, (at, history): (Lsn, &History), was_costly: bool) {
        if was_costly || self.is_looked_up(page.id()) {
            self.put(page, at, history);
        }
    }

    /// A version of the page in `history` at or below `at`, and the LSN up to which it is known to be current.
    pub fn get(&self, id: PageId, at: Lsn, history: &History) -> Option<(Page, Lsn)> {
        let place = |entry: &Entry| (entry.slot, entry.version, entry.valid_upto);
        let (slot, version, (origin, valid_upto)) =
            self.index.lock().entries.get(&id).map(place)?;
        if version.1 > at || !history.contains(origin, valid_upto) {
            return None;
        }
        let bytes = self.file.read(self.offset(slot), self.page_bytes);
        // Verify the page and its version. The read holds no lock, so another thread may have overwritten the slot.
        let page = (bytes.len() == self.page_bytes).then(|| Page::from_disk(bytes.into(), id));
        match page
            .and_then(Result::ok)
            .filter(|page| version_of(page) == version)
        {
            Some(page) => Some((page, valid_upto)),
            None => {
                // Invalidate the entry, so that the next `put` rewrites the slot.
                if let Some(entry) = self.index.lock().entries.get_mut(&id) {
                    entry.version.1 = Lsn::NONE;
                    entry.excerpts.discard();
                }
                None
            }
        }
    }

    /// Caches a page that was read as of the durable LSN `at`, unless this is its first miss or a newer version is
    /// cached.
    fn put(&self, page: &Page, at: Lsn, history: &History) {
        let Some(valid_upto) = point_of(history, at).filter(|_| !page.lsn().is_none()) else {
            return;
        };
        let (id, version) = (page.id(), version_of(page));
        let slot = {
            let mut index = self.index.lock();
            let is_current =
                |entry: &&mut Entry| history.contains(entry.valid_upto.0, entry.valid_upto.1);
            if let Some(entry) = index.entries.get_mut(&id).filter(is_current) {
                if entry.version == version && entry.valid_upto.1 < valid_upto.1 {
                    entry.valid_upto = valid_upto;
                }
                // A historical read must not replace a newer version.
                if entry.version.1 >= version.1 {
                    return;
                }
            }
            let Some(slot) = index.admit(id) else {
                return;
            };
            let mut excerpts =
                (index.entries.remove(&id)).map_or_else(Excerpts::default, |it| it.excerpts);
            excerpts.discard();
            index.entries.insert(
                id,
                Entry {
                    slot,
                    version,
                    valid_upto,
                    excerpts,
                },
            );
            slot
        };
        if !self.file.write(self.offset(slot), vec![page.to_disk()]) {
            // The write may have failed on a full disk. Free the cache's space for commits.
            self.clear();
        }
    }

    /// Sets the cache's size limit from the disk's free space. Clears the cache if it uses more than twice its share of
    /// that space.
    pub fn fit(&self, free_bytes: u64) {
        let room = free_bytes.saturating_add(self.bytes()) / FREE_SPACE_DIVISOR;
        // Allow some slack, or a full cache would be cleared whenever the data grows.
        if self.bytes() > room.saturating_mul(2) {
            self.clear();
        }
        if self.file.is_usable() {
            self.index.lock().slots_max =
                (room.min(self.bytes_max) / self.slot_bytes() as u64) as usize;
        }
    }

    /// Drops all pages, and caches no more until the next [`DiskCache::fit`].
    pub fn clear(&self) {
        *self.index.lock() = Index::default();
        self.file.clear();
    }

    /// The size of the file.
    pub fn bytes(&self) -> u64 {
        self.offset(self.index.lock().slots.len())
    }

    fn offset(&self, slot: usize) -> u64 {
        slot as u64 * self.slot_bytes() as u64
    }

    fn slot_bytes(&self) -> usize {
        self.file.stored_bytes(self.page_bytes)
    }
}
