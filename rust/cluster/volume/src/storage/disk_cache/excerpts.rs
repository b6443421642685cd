//! Stores a leaf that lookups keep missing a second time, cut into excerpts, so that a lookup reads only one of them.
//!
//! ```text
//!   in memory     separators        "f"          "m"
//!   in the file   excerpts    | a to e | | f to l | | m to z |     2 KiB each, with a CRC
//! ```
//! A lookup reads its excerpt only if the operating system has it in memory, and so never waits for the disk.

use std::io::IoSliceMut;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::atomic::Ordering;

use aurora_engine::{Excerpt, separator};
use aurora_page::{HEADER_BYTES, KeyBuf, LeafRef, Lsn, Page, PageId, u32_at};
use aurora_redo::History;
use rustix::io::{Errno, ReadWriteFlags, preadv2};

use super::{DiskCache, Index, version_of};

/// A page is cut into excerpts of the first of these fractions of its size that its rows fit in.
const DIVISORS: [usize; 3] = [16, 8, 4];
/// The most slots for the excerpts of one page.
const SLOTS_MAX: usize = 2;
/// The most memory for the separators of one page.
const SEPARATOR_BYTES_MAX: usize = 512;
/// A version of a page is cut once this many lookups have missed it.
const MISSES_MIN: u32 = 3;
/// Cutting a page costs about as much as this many excerpts save. If it changes sooner, the next cut needs twice as
/// many misses, up to `DOUBLINGS_MAX` times.
const REPAYING_READS: u32 = 8;
const DOUBLINGS_MAX: u8 = 6;
/// One in this many lookups fetches the whole page, so that the pages that are read most get into the buffer pool.
const FETCH_EVERY: u32 = 32;

/// The excerpts of one version of a page.
struct Directory {
    excerpt_bytes: usize,
    separators: Box<[u8]>,
    /// For each excerpt: where its lower bound ends in `separators`, and its CRC. The first has an empty bound.
    parts: Box<[(u16, u32)]>,
}

impl Directory {
    fn lower_bound(&self, part: usize) -> &[u8] {
        let start = part.checked_sub(1).map_or(0, |before| self.parts[before].0);
        &self.separators[usize::from(start)..usize::from(self.parts[part].0)]
    }

    /// The excerpt in which `key` belongs.
    fn part_for(&self, key: &[u8]) -> usize {
        let later = 1..self.parts.len();
        later
            .take_while(|part| self.lower_bound(*part) <= key)
            .count()
    }
}

/// What the cache knows of the lookups and the excerpts of one page.
#[derive(Default)]
pub(super) struct Excerpts {
    /// The slots reserved for them, which later versions of the page reuse.
    slots: Range<usize>,
    directory: Option<Box<Directory>>,
    /// The lookups since the page was last written or cut.
    lookups: u32,
    doublings: u8,
}

impl Excerpts {
    /// Forgets the excerpts, because the page has changed or they are unreadable.
    pub fn discard(&mut self) {
        if self.directory.take().is_some() {
            self.doublings = match self.lookups < REPAYING_READS {
                true => DOUBLINGS_MAX.min(self.doublings + 1),
                false => 0,
            };
        }
        self.lookups = 0;
    }

    /// Gives up the excerpts' slots, if `slot` is one of them.
    pub fn evict(&mut self, slot: usize) {
        if self.slots.contains(&slot) {
            *self = Excerpts::default();
        }
    }

    fn are_wanted(&self) -> bool {
        self.directory.is_none() && self.lookups >= MISSES_MIN << self.doublings
    }
}

impl Index {
    /// Reserves `count` adjacent slots for a page's excerpts. They never displace a page, nor take the second half of
    /// the file.
    fn reserve(&mut self, page: PageId, count: usize) -> Option<Range<usize>> {
        let slots = &mut self.entries.get_mut(&page)?.excerpts.slots;
        if slots.len() < count {
            let new = self.slots.len()..self.slots.len() + count;
            if new.end > self.slots_max / 2 {
                return None;
            }
            self.slots.resize(new.end, page);
            *slots = new;
        }
        Some(slots.clone())
    }
}

/// The CRC in the header of a page's stored bytes.
fn crc_of(stored: &[u8]) -> u32 {
    u32_at(stored, HEADER_BYTES - size_of::<u32>())
}

impl DiskCache {
    /// The excerpt in which `key` belongs, of the page as of `at`. The page has not changed after `changed`.
    pub(crate) fn excerpt(
        &self,
        (id, key): (PageId, &[u8]),
        (at, changed): (Lsn, Lsn),
        history: &History,
    ) -> Option<Excerpt> {
        let mut index = self.index.lock();
        let entry = index.entries.get_mut(&id)?;
        let ((origin, valid_upto), excerpts) = (entry.valid_upto, &mut entry.excerpts);
        if entry.version.1 > at || !history.contains(origin, valid_upto) {
            return None;
        }
        if changed > valid_upto && excerpts.directory.is_some() {
            excerpts.discard();
        }
        excerpts.lookups = excerpts.lookups.wrapping_add(1);
        let directory = excerpts.directory.as_deref()?;
        if excerpts.lookups.is_multiple_of(FETCH_EVERY) {
            return None;
        }
        let (part, bytes) = (directory.part_for(key), directory.excerpt_bytes);
        let bound = |part: usize| {
            let is_inside = (1..directory.parts.len()).contains(&part);
            is_inside.then(|| KeyBuf::from_slice(directory.lower_bound(part)))
        };
        let (lower, upper, crc) = (bound(part), bound(part + 1), directory.parts[part].1);
        let offset = self.offset(excerpts.slots.start) + (part * self.stored_bytes(bytes)) as u64;
        drop(index);
        // Compare the CRC with the directory's too. The read holds no lock, so the slot may have been overwritten.
        let stored = self.read_at_once(offset, self.stored_bytes(bytes))?;
        let plain = self.opened(stored).filter(|plain| crc_of(plain) == crc);
        let page = plain.and_then(|plain| Page::from_disk(plain.into(), id).ok());
        if page.is_none()
            && let Some(entry) = self.index.lock().entries.get_mut(&id)
        {
            entry.excerpts.discard();
        }
        page.map(|page| Excerpt { page, lower, upper })
    }

    /// Whether lookups have missed the cached version of the page often enough to cut it.
    pub(crate) fn is_looked_up(&self, id: PageId) -> bool {
        let index = self.index.lock();
        (index.entries.get(&id)).is_some_and(|entry| entry.excerpts.are_wanted())
    }

    /// Stores the excerpts of a page that this cache has returned, if lookups want them.
    pub(crate) fn cut_if_looked_up(&self, page: &Page) {
        let (id, version) = (page.id(), version_of(page));
        let mut index = self.index.lock();
        let has_room = index.slots.len() + SLOTS_MAX <= index.slots_max / 2;
        let entry = (index.entries.get_mut(&id)).filter(|entry| entry.version == version);
        let excerpts = entry.map(|entry| &mut entry.excerpts);
        let Some(excerpts) = excerpts.filter(|it| it.are_wanted()) else {
            return;
        };
        excerpts.lookups = 0;
        if !has_room && excerpts.slots.is_empty() || self.reads_may_wait.load(Ordering::Relaxed) {
            return;
        }
        drop(index);
        let stored = self.store_excerpts(page);
        let mut index = self.index.lock();
        let entry = (index.entries.get_mut(&id)).filter(|entry| entry.version == version);
        match (entry.map(|entry| &mut entry.excerpts), stored) {
            (Some(excerpts), Some((slots, directory))) if excerpts.slots == slots => {
                excerpts.directory = Some(Box::new(directory));
            }
            (Some(excerpts), _) => excerpts.doublings = DOUBLINGS_MAX,
            (None, _) => {}
        }
    }

    /// Cuts a page and writes its excerpts. Returns their slots and their directory.
    fn store_excerpts(&self, page: &Page) -> Option<(Range<usize>, Directory)> {
        let leaf = LeafRef::new(page).ok()?;
        let mut sizes = DIVISORS.into_iter().map(|it| self.page_bytes / it);
        let (directory, bytes) = sizes.find_map(|bytes| self.cut(&leaf, bytes))?;
        let count = bytes.len().div_ceil(self.slot_bytes());
        let slots = self.index.lock().reserve(page.id(), count)?;
        if (self.file()?.write_all_at(&bytes, self.offset(slots.start))).is_err() {
            // As in `put`, free the space for commits.
            self.clear();
            return None;
        }
        Some((slots, directory))
    }

    /// Cuts a leaf into excerpts of this size. Returns their directory and their bytes in the file.
    fn cut(&self, leaf: &LeafRef<'_>, excerpt_bytes: usize) -> Option<(Directory, Vec<u8>)> {
        let stored_bytes = self.stored_bytes(excerpt_bytes);
        let pages = leaf.excerpts(excerpt_bytes, SLOTS_MAX * self.slot_bytes() / stored_bytes)?;
        let (mut separators, mut parts, mut rank) = (Vec::new(), Vec::new(), 0);
        let mut bytes = Vec::with_capacity(pages.len() * stored_bytes);
        for page in &pages {
            if rank > 0 {
                separators.extend(separator(&leaf.key_at(rank - 1), &leaf.key_at(rank)));
            }
            if separators.len() > SEPARATOR_BYTES_MAX {
                return None;
            }
            rank += LeafRef::new(page).ok()?.len();
            let plain = page.to_disk();
            parts.push((separators.len() as u16, crc_of(&plain)));
            bytes.extend_from_slice(&self.sealed(plain));
        }
        let directory = Directory {
            excerpt_bytes,
            separators: separators.into(),
            parts: parts.into(),
        };
        (!pages.is_empty()).then_some((directory, bytes))
    }

    /// Reads from the file, unless that would wait for the disk.
    fn read_at_once(&self, offset: u64, length: usize) -> Option<Vec<u8>> {
        let (file, mut bytes) = (self.file.get()?.as_ref()?, vec![0; length]);
        let buffers = &mut [IoSliceMut::new(&mut bytes)];
        let read = preadv2(file, buffers, offset, ReadWriteFlags::NOWAIT);
        if matches!(read, Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL)) {
            self.reads_may_wait.store(true, Ordering::Relaxed);
        }
        (read == Ok(length)).then_some(bytes)
    }
}

#[cfg(test)]
mod tests {
    use aurora_page::{
        Column, DataType, KeyPart, LeafMut, ObjectId, Schema, Value, VolumeId, encode_key,
        encode_row, format_leaf, leaf_layout,
    };

    use super::*;

    const PAGE_BYTES: usize = 16 << 10;
    const ORIGIN: VolumeId = VolumeId(1);
    const ID: PageId = PageId(7);
    const ROWS: i64 = 1_000;

    fn schema() -> Schema {
        let key = KeyPart {
            column: 0,
            descending: false,
        };
        Schema::new(
            1,
            vec![Column::new(1, "id", DataType::Int64, false)],
            vec![key],
        )
        .unwrap()
    }

    /// A leaf of the even numbers, at this LSN.
    fn leaf(lsn: u64) -> Page {
        let (mut page, schema) = (Page::empty(ID, PAGE_BYTES), schema());
        format_leaf(&mut page, ObjectId(5), &leaf_layout(&schema, ROWS as u16)).unwrap();
        let rows = Vec::from_iter((0..ROWS).map(|n| encode_row(&schema, &[Value::Int(2 * n)])));
        let mut leaf = LeafMut::new(&mut page).unwrap();
        leaf.append_rows(rows.iter().map(Vec::as_slice)).unwrap();
        page.stamp(ORIGIN, Lsn(lsn));
        page
    }

    fn look_up(cache: &DiskCache, number: i64, at: u64, changed: u64) -> Option<bool> {
        let key = encode_key(&schema(), &[Value::Int(number)]).unwrap();
        let lsns = (Lsn(at), Lsn(changed));
        let excerpt = cache.excerpt((ID, &key), lsns, &History::new(ORIGIN))?;
        assert!(excerpt.lower.is_none_or(|lower| lower <= key));
        assert!(excerpt.upper.is_none_or(|upper| key < upper));
        Some(LeafRef::new(&excerpt.page).unwrap().search(&key).is_ok())
    }

    /// A cache with the excerpts of the version at LSN 10, which is valid up to 20. `None` if the file system cannot
    /// read without waiting.
    fn cut_cache(is_encrypted: bool) -> Option<DiskCache> {
        let cache = DiskCache::new(std::env::temp_dir(), PAGE_BYTES, 64 * PAGE_BYTES as u64);
        let cache = cache.encrypted_if(is_encrypted);
        cache.fit(u64::MAX);
        (0..2).for_each(|_| cache.put(&leaf(10), Lsn(20), &History::new(ORIGIN)));
        for _ in 0..MISSES_MIN {
            assert_eq!(look_up(&cache, 0, 20, 10), None);
            cache.cut_if_looked_up(&leaf(10));
        }
        let is_supported = look_up(&cache, 0, 20, 10).is_some();
        assert_ne!(is_supported, cache.reads_may_wait.load(Ordering::Relaxed));
        is_supported.then_some(cache)
    }

    #[test]
    fn every_key_finds_its_excerpt_and_a_few_fetch_the_page() {
        for cache in [false, true].into_iter().filter_map(cut_cache) {
            let mut fetches = 0;
            for number in -1..=2 * ROWS {
                match look_up(&cache, number, 30, 10) {
                    Some(found) => assert_eq!(found, number % 2 == 0 && number < 2 * ROWS),
                    None => fetches += 1,
                }
            }
            assert_eq!(fetches, 2 * ROWS as u32 / FETCH_EVERY);
        }
    }

    #[test]
    fn no_other_version_is_served() {
        let Some(cache) = cut_cache(false) else {
            return;
        };
        assert_eq!(look_up(&cache, 0, 9, 10), None);
        assert_eq!(look_up(&cache, 0, 30, 25), None);
        let Some(cache) = cut_cache(false) else {
            return;
        };
        cache.put(&leaf(25), Lsn(30), &History::new(ORIGIN));
        assert_eq!(look_up(&cache, 0, 30, 25), None);
    }

    #[test]
    fn a_corrupt_excerpt_is_a_miss_and_is_written_again() {
        for cache in [false, true].into_iter().filter_map(cut_cache) {
            let file = cache.file().unwrap();
            file.write_all_at(b"corrupt", cache.offset(1) + 500)
                .unwrap();
            for _ in 0..=2 * MISSES_MIN {
                assert_eq!(look_up(&cache, 0, 20, 10), None);
                cache.cut_if_looked_up(&leaf(10));
            }
            assert_eq!(look_up(&cache, 0, 20, 10), Some(true));
        }
    }
}
