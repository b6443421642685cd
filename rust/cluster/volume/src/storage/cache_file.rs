//! The file of the disk cache. It has no name, so it vanishes with the process.

use std::fs::File;
use std::io::IoSliceMut;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_engine::CacheFile;
use aurora_os::encryption::cipher::{Cipher, OVERHEAD_BYTES};
use aurora_os::io::temp_file::create_unnamed;
use aurora_page::page_buffer;
use rustix::buffer::spare_capacity;
use rustix::io::{Errno, ReadWriteFlags, pread, preadv2};

/// A temporary file in the cluster's directory.
pub struct TempCacheFile {
    dir: PathBuf,
    /// Created on the first write. `None` if the file system does not support unnamed temporary files.
    file: OnceLock<Option<File>>,
    /// Set in an encrypted cluster.
    cipher: Option<Cipher>,
    /// Set once the file system has refused a read that must not wait.
    reads_may_wait: AtomicBool,
}

impl TempCacheFile {
    /// Prepares a file in `dir`.
    pub fn new(dir: PathBuf, is_encrypted: bool) -> TempCacheFile {
        TempCacheFile {
            dir,
            file: OnceLock::new(),
            cipher: is_encrypted.then(Cipher::ephemeral),
            reads_may_wait: AtomicBool::new(false),
        }
    }

    fn created(&self) -> Option<&File> {
        self.file.get()?.as_ref()
    }

    /// Decrypts a piece. The result is empty if the bytes fail authentication.
    fn opened(&self, mut stored: Vec<u8>) -> Vec<u8> {
        let Some(cipher) = &self.cipher else {
            return stored;
        };
        let Some(plain) = cipher.open(&[], &mut stored) else {
            return Vec::new();
        };
        let mut bytes = page_buffer(plain.len());
        bytes.extend_from_slice(plain);
        bytes
    }
}

impl CacheFile for TempCacheFile {
    fn stored_bytes(&self, bytes: usize) -> usize {
        bytes + self.cipher.as_ref().map_or(0, |_| OVERHEAD_BYTES)
    }

    fn write(&self, offset: u64, pieces: Vec<Box<[u8]>>) -> bool {
        let sealed = pieces.into_iter().map(|plain| match &self.cipher {
            Some(cipher) => cipher.seal(&[], &plain),
            None => plain.into_vec(),
        });
        let bytes = sealed.reduce(|mut all, more| {
            all.extend_from_slice(&more);
            all
        });
        let file = self.file.get_or_init(|| create_unnamed(&self.dir).ok());
        (file.as_ref())
            .is_some_and(|it| it.write_all_at(&bytes.unwrap_or_default(), offset).is_ok())
    }

    fn read(&self, offset: u64, bytes: usize) -> Vec<u8> {
        let mut stored = match self.cipher {
            Some(_) => Vec::with_capacity(self.stored_bytes(bytes)),
            None => page_buffer(bytes),
        };
        // Read into uninitialized memory, because zeroing the buffer would cost as much as the read.
        match (self.created()).map(|file| pread(file, spare_capacity(&mut stored), offset)) {
            Some(Ok(_)) => self.opened(stored),
            _ => Vec::new(),
        }
    }

    fn read_at_once(&self, offset: u64, bytes: usize) -> Option<Vec<u8>> {
        let (file, mut stored) = (self.created()?, vec![0; self.stored_bytes(bytes)]);
        let buffers = &mut [IoSliceMut::new(&mut stored)];
        let read = preadv2(file, buffers, offset, ReadWriteFlags::NOWAIT);
        if matches!(read, Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL)) {
            self.reads_may_wait.store(true, Ordering::Relaxed);
        }
        (read == Ok(stored.len())).then(|| self.opened(stored))
    }

    fn clear(&self) {
        if let Some(file) = self.created() {
            // If this fails, the space comes back when the file is closed.
            let _ = file.set_len(0);
        }
    }

    fn is_usable(&self) -> bool {
        !matches!(self.file.get(), Some(None))
    }

    fn can_read_at_once(&self) -> bool {
        !self.reads_may_wait.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod page_tests {
    use aurora_page::{Lsn, Page, PageId, VolumeId};
    use aurora_redo::History;

    use super::*;

    type Cache = aurora_engine::DiskCache<TempCacheFile>;

    const PAGE_BYTES: usize = 1024;
    const ORIGIN: VolumeId = VolumeId(1);

    fn cache(pages: u64) -> Cache {
        let cache = Cache::new(
            TempCacheFile::new(std::env::temp_dir(), false),
            PAGE_BYTES,
            pages * PAGE_BYTES as u64,
        );
        cache.fit(u64::MAX);
        cache
    }

    fn page(id: u64, lsn: u64) -> Page {
        let mut page = Page::empty(PageId(id), PAGE_BYTES);
        page.stamp(ORIGIN, Lsn(lsn));
        page
    }

    fn miss_twice(cache: &Cache, page: &Page, at: u64) {
        (0..2).for_each(|_| cache.offer(page, (Lsn(at), &History::new(ORIGIN)), true));
    }

    fn found(cache: &Cache, id: u64, at: u64) -> Option<(u64, u64)> {
        let (page, valid_upto) = cache.get(PageId(id), Lsn(at), &History::new(ORIGIN))?;
        Some((page.lsn().0, valid_upto.0))
    }

    #[test]
    fn a_page_is_kept_from_its_second_miss_on() {
        let cache = cache(4);
        cache.offer(&page(7, 10), (Lsn(20), &History::new(ORIGIN)), true);
        assert_eq!((found(&cache, 7, 30), cache.bytes()), (None, 0));
        cache.offer(&page(7, 10), (Lsn(25), &History::new(ORIGIN)), true);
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
        cache
            .file()
            .created()
            .unwrap()
            .write_all_at(b"x", 500)
            .unwrap();
        assert_eq!(found(&cache, 7, 30), None);
        cache.offer(&page(7, 10), (Lsn(30), &History::new(ORIGIN)), true);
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
        assert_eq!(cache.file().created().unwrap().metadata().unwrap().len(), 0);
    }
}

#[cfg(test)]
mod excerpt_tests {
    use aurora_page::{
        Column, DataType, KeyPart, LeafMut, LeafRef, Lsn, ObjectId, Page, PageId, Schema, Value,
        VolumeId, encode_key, encode_row, format_leaf, leaf_layout,
    };
    use aurora_redo::History;

    use super::*;

    type Cache = aurora_engine::DiskCache<TempCacheFile>;

    const PAGE_BYTES: usize = 16 << 10;
    const ORIGIN: VolumeId = VolumeId(1);
    const ID: PageId = PageId(7);
    const ROWS: i64 = 1_000;
    /// The misses after which a leaf is cut, and the period of the lookups that fetch it all the same.
    const MISSES_MIN: u32 = 3;
    const FETCH_EVERY: u32 = 32;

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

    fn look_up(cache: &Cache, number: i64, at: u64, changed: u64) -> Option<bool> {
        let key = encode_key(&schema(), &[Value::Int(number)]).unwrap();
        let lsns = (Lsn(at), Lsn(changed));
        let excerpt = cache.excerpt((ID, &key), lsns, &History::new(ORIGIN))?;
        assert!(excerpt.lower.is_none_or(|lower| lower <= key));
        assert!(excerpt.upper.is_none_or(|upper| key < upper));
        Some(LeafRef::new(&excerpt.page).unwrap().search(&key).is_ok())
    }

    fn fetch(cache: &Cache) {
        assert!(
            cache
                .current(ID, (Lsn(20), Lsn(10)), &History::new(ORIGIN))
                .is_ok()
        );
    }

    /// A cache with the excerpts of the version at LSN 10, which is valid up to 20. `None` if the file system cannot
    /// read without waiting.
    fn cut_cache(is_encrypted: bool) -> Option<Cache> {
        let file = TempCacheFile::new(std::env::temp_dir(), is_encrypted);
        let cache = Cache::new(file, PAGE_BYTES, 64 * PAGE_BYTES as u64);
        cache.fit(u64::MAX);
        (0..2).for_each(|_| cache.offer(&leaf(10), (Lsn(20), &History::new(ORIGIN)), true));
        for _ in 0..MISSES_MIN {
            assert_eq!(look_up(&cache, 0, 20, 10), None);
            fetch(&cache);
        }
        let is_supported = look_up(&cache, 0, 20, 10).is_some();
        assert_eq!(is_supported, cache.file().can_read_at_once());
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
        cache.offer(&leaf(25), (Lsn(30), &History::new(ORIGIN)), true);
        assert_eq!(look_up(&cache, 0, 30, 25), None);
    }

    #[test]
    fn a_corrupt_excerpt_is_a_miss_and_is_written_again() {
        for cache in [false, true].into_iter().filter_map(cut_cache) {
            let file = cache.file().created().unwrap();
            file.write_all_at(
                b"corrupt",
                cache.file().stored_bytes(PAGE_BYTES) as u64 + 500,
            )
            .unwrap();
            for _ in 0..=2 * MISSES_MIN {
                assert_eq!(look_up(&cache, 0, 20, 10), None);
                fetch(&cache);
            }
            assert_eq!(look_up(&cache, 0, 20, 10), Some(true));
        }
    }
}
