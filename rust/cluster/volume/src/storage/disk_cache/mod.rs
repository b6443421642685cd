//! The disk cache: keeps pages that repeatedly miss the buffer pool in a temporary file in the cluster's directory.
//!
//! Storage builds a page from an image and from records in many layers. If a recent version is cached here, a buffer
//! pool miss needs only one read, plus the few records written since that version. Aurora's tiered cache does the same
//! on local NVMe.
//!
//! The file has no name and is never synced, so it vanishes with the process. Any error is treated as a cache miss.

mod excerpts;

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;

use aurora_os::encryption::cipher::{Cipher, OVERHEAD_BYTES};
use aurora_os::io::temp_file::create_unnamed;
use aurora_page::{Lsn, Page, PageId, VolumeId, page_buffer};
use aurora_redo::History;
use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};
use rustix::buffer::spare_capacity;

use crate::storage::disk_cache::excerpts::Excerpts;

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

/// The cache file and its index.
pub struct DiskCache {
    dir: PathBuf,
    page_bytes: usize,
    bytes_max: u64,
    /// The cache file, created on the first write. `None` if the file system does not support unnamed temporary files.
    file: OnceLock<Option<File>>,
    index: Mutex<Index>,
    /// Set in an encrypted cluster. Each slot then holds a sealed page.
    cipher: Option<Cipher>,
    /// Set once the file system has refused a read that must not wait. Pages are then no longer cut into excerpts.
    reads_may_wait: AtomicBool,
}

fn version_of(page: &Page) -> Point {
    (page.origin(), page.lsn())
}

fn point_of(history: &History, at: Lsn) -> Option<Point> {
    let lsn = history.floor(at);
    Some((history.origin_of(lsn)?, lsn))
}

impl DiskCache {
    /// Creates an empty cache. It stores nothing until [`DiskCache::fit`] has set its size.
    pub fn new(dir: PathBuf, page_bytes: usize, bytes_max: u64) -> DiskCache {
        DiskCache {
            dir,
            page_bytes,
            bytes_max,
            file: OnceLock::new(),
            index: Mutex::default(),
            cipher: None,
            reads_may_wait: AtomicBool::new(false),
        }
    }

    /// Returns this cache, with an encrypted file if `is_encrypted`.
    pub fn encrypted_if(self, is_encrypted: bool) -> DiskCache {
        let cipher = is_encrypted.then(Cipher::ephemeral);
        DiskCache { cipher, ..self }
    }

    /// A version of the page in `history` at or below `at`, and the LSN up to which it is known to be current.
    pub(crate) fn get(&self, id: PageId, at: Lsn, history: &History) -> Option<(Page, Lsn)> {
        let place = |entry: &Entry| (entry.slot, entry.version, entry.valid_upto);
        let (slot, version, (origin, valid_upto)) =
            self.index.lock().entries.get(&id).map(place)?;
        if version.1 > at || !history.contains(origin, valid_upto) {
            return None;
        }
        let bytes = self.read_slot(self.file.get()?.as_ref()?, slot);
        // Verify the page and its version. The read holds no lock, so another thread may have overwritten the slot.
        let page = bytes.and_then(|bytes| Page::from_disk(bytes.into(), id).ok());
        match page.filter(|page| version_of(page) == version) {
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
    pub(crate) fn put(&self, page: &Page, at: Lsn, history: &History) {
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
        let write =
            |file: &File| file.write_all_at(&self.sealed(page.to_disk()), self.offset(slot));
        let written = self.file().map(write);
        if !matches!(written, Some(Ok(()))) {
            // The write may have failed on a full disk. Free the cache's space for commits.
            self.clear();
        }
    }

    /// Sets the cache's size limit from the disk's free space. Clears the cache if it uses more than twice its share of
    /// that space.
    pub(crate) fn fit(&self, free_bytes: u64) {
        let room = free_bytes.saturating_add(self.bytes()) / FREE_SPACE_DIVISOR;
        // Allow some slack, or a full cache would be cleared whenever the data grows.
        if self.bytes() > room.saturating_mul(2) {
            self.clear();
        }
        if !matches!(self.file.get(), Some(None)) {
            self.index.lock().slots_max =
                (room.min(self.bytes_max) / self.slot_bytes() as u64) as usize;
        }
    }

    /// Drops all pages, and caches no more until the next [`DiskCache::fit`].
    pub fn clear(&self) {
        *self.index.lock() = Index::default();
        if let Some(Some(file)) = self.file.get() {
            // If this fails, the space comes back when the file is closed.
            let _ = file.set_len(0);
        }
    }

    /// The size of the file.
    pub(crate) fn bytes(&self) -> u64 {
        self.offset(self.index.lock().slots.len())
    }

    fn offset(&self, slot: usize) -> u64 {
        slot as u64 * self.slot_bytes() as u64
    }

    fn slot_bytes(&self) -> usize {
        self.stored_bytes(self.page_bytes)
    }

    /// The space that this many bytes take in the file.
    fn stored_bytes(&self, bytes: usize) -> usize {
        bytes + self.cipher.as_ref().map_or(0, |_| OVERHEAD_BYTES)
    }

    /// Encrypts bytes for the file, if it is encrypted.
    fn sealed(&self, plain: Box<[u8]>) -> Vec<u8> {
        match &self.cipher {
            Some(cipher) => cipher.seal(&[], &plain),
            None => plain.into_vec(),
        }
    }

    /// Reverses [`DiskCache::sealed`]. Returns `None` if the bytes fail authentication.
    fn opened(&self, mut stored: Vec<u8>) -> Option<Vec<u8>> {
        let Some(cipher) = &self.cipher else {
            return Some(stored);
        };
        let plain = cipher.open(&[], &mut stored)?;
        let mut bytes = page_buffer(plain.len());
        bytes.extend_from_slice(plain);
        Some(bytes)
    }

    /// Reads the bytes of a page. Returns `None` if they cannot be read, or fail authentication.
    fn read_slot(&self, file: &File, slot: usize) -> Option<Vec<u8>> {
        let mut bytes = match self.cipher {
            Some(_) => Vec::with_capacity(self.slot_bytes()),
            None => page_buffer(self.page_bytes),
        };
        // Read into uninitialized memory, because zeroing the buffer would cost as much as the read.
        rustix::io::pread(file, spare_capacity(&mut bytes), self.offset(slot)).ok()?;
        self.opened(bytes)
    }

    fn file(&self) -> Option<&File> {
        let create = || create_unnamed(&self.dir).ok();
        self.file.get_or_init(create).as_ref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE_BYTES: usize = 1024;
    const ORIGIN: VolumeId = VolumeId(1);

    fn cache(pages: u64) -> DiskCache {
        let cache = DiskCache::new(std::env::temp_dir(), PAGE_BYTES, pages * PAGE_BYTES as u64);
        cache.fit(u64::MAX);
        cache
    }

    fn page(id: u64, lsn: u64) -> Page {
        let mut page = Page::empty(PageId(id), PAGE_BYTES);
        page.stamp(ORIGIN, Lsn(lsn));
        page
    }

    fn miss_twice(cache: &DiskCache, page: &Page, at: u64) {
        (0..2).for_each(|_| cache.put(page, Lsn(at), &History::new(ORIGIN)));
    }

    fn found(cache: &DiskCache, id: u64, at: u64) -> Option<(u64, u64)> {
        let (page, valid_upto) = cache.get(PageId(id), Lsn(at), &History::new(ORIGIN))?;
        Some((page.lsn().0, valid_upto.0))
    }

    #[test]
    fn a_page_is_kept_from_its_second_miss_on() {
        let cache = cache(4);
        cache.put(&page(7, 10), Lsn(20), &History::new(ORIGIN));
        assert_eq!((found(&cache, 7, 30), cache.bytes()), (None, 0));
        cache.put(&page(7, 10), Lsn(25), &History::new(ORIGIN));
        assert_eq!(found(&cache, 7, 30), Some((10, 25)));
        assert_eq!(found(&cache, 7, 9), None);
        miss_twice(&cache, &page(7, 5), 8);
        assert_eq!(found(&cache, 7, 30), Some((10, 25)));
    }

    #[test]
    fn a_timeline_that_parted_before_the_read_does_not_use_it() {
        let cache = cache(4);
        miss_twice(&cache, &page(7, 10), 20);
        let branch = |at| History::new(ORIGIN).branch(Lsn(at), VolumeId(2), 100);
        assert!(cache.get(PageId(7), Lsn(500), &branch(15)).is_none());
        assert!(cache.get(PageId(7), Lsn(500), &branch(20)).is_some());
    }

    #[test]
    fn a_corrupt_slot_is_a_miss_and_is_written_again() {
        let cache = cache(4);
        miss_twice(&cache, &page(7, 10), 20);
        cache.file().unwrap().write_all_at(b"x", 500).unwrap();
        assert_eq!(found(&cache, 7, 30), None);
        cache.put(&page(7, 10), Lsn(30), &History::new(ORIGIN));
        assert_eq!(found(&cache, 7, 30), Some((10, 30)));
    }

    #[test]
    fn it_stays_within_its_size_and_gives_way_on_a_full_disk() {
        let cache = cache(4);
        (1..=20).for_each(|id| miss_twice(&cache, &page(id, 10), 20));
        let kept = (1..=20).filter(|id| found(&cache, *id, 20).is_some());
        assert_eq!((kept.count(), cache.bytes()), (4, 4 * PAGE_BYTES as u64));
        cache.fit(0);
        miss_twice(&cache, &page(1, 10), 20);
        assert_eq!(cache.file().unwrap().metadata().unwrap().len(), 0);
    }
}
