//! Cache warm-up. The pages that were cached at the last close are fetched again after an open, a few at a time. An
//! instance that restarts after a crash or a forced failover refills its cache in the same way.
//!
//! ```text
//!   <cluster>/warm    header | instance | instance | ...
//!
//!   header      magic "AURORAWM" 8 | version u32 | CRC-32C of all that follows u32
//!   instance    bytes of the name u16 | number of pages u32 | the name, UTF-8 | the pages, u64 each
//! ```
//! Numbers are little-endian. The file is only a hint, and holds no page contents. A missing or corrupt file is
//! ignored, and an unlisted instance starts cold. Warm-up stops when a cache is nearly full, so that it does not evict
//! pages that readers use.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::path::Path;

use aurora_page::{PageId, crc32c};
use aurora_proto::Volume;
use aurora_store::{Disk, atomic_file};
use parking_lot::Mutex;

use crate::instance::Instance;
use crate::instance::set::Instances;

const NAME: &str = "warm";
/// The file's name while it is being written.
const TEMP: &str = "warm.new";
const MAGIC: [u8; 8] = *b"AURORAWM";
const VERSION: u32 = 1;
const HEADER_BYTES: usize = 16;
/// The maximum number of page ids saved per instance.
const PAGES_MAX: usize = 1 << 16;
/// The size limit when reading the file. It exceeds the largest valid file, of sixteen instances with 63-byte names.
const BYTES_MAX: u64 = 16 << 20;
/// The pages requested for one instance per maintenance tick.
const PAGES_PER_TICK: usize = 64;
/// The attempts per page. A replica drops a fetched page if redo changed it during the fetch.
const TRIES: u8 = 4;
/// Warm-up stops when this fraction of a cache is full.
const FILLED_MAX: (u64, u64) = (3, 4);

/// For each instance name, the pages still to fetch and their remaining attempts.
#[derive(Default)]
pub struct Warmup(Mutex<BTreeMap<String, VecDeque<(PageId, u8)>>>);

impl Warmup {
    /// Reads the list saved at the last close. An unreadable file gives an empty list.
    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> Warmup {
        let bytes = atomic_file::read(disk, &dir.join(NAME), BYTES_MAX).unwrap_or_default();
        let warmup = Warmup::default();
        for (name, pages) in decode(&bytes).unwrap_or_default() {
            warmup.schedule(name, pages);
        }
        warmup
    }

    /// Queues the pages that `old` had cached, to be fetched by the instance that replaces it after a restart. Only the
    /// page ids are trusted, not the contents.
    pub fn inherit(&self, old: &Instance) {
        self.schedule(old.name().to_owned(), cached_pages(old));
    }

    /// Whether any pages are still to be fetched.
    pub fn is_pending(&self) -> bool {
        self.0.lock().values().any(|pages| !pages.is_empty())
    }

    fn schedule(&self, name: String, pages: Vec<PageId>) {
        let pages = pages.into_iter().map(|page| (page, TRIES));
        self.0.lock().insert(name, pages.collect());
    }

    /// Returns the next uncached pages to prefetch for an instance. They stay at the front of the queue until they are
    /// cached or out of attempts.
    fn take(&self, name: &str, is_cached: impl Fn(PageId) -> bool) -> Vec<PageId> {
        let mut known = self.0.lock();
        let Some(pages) = known.get_mut(name) else {
            return Vec::new();
        };
        let next = std::iter::from_fn(|| pages.pop_front());
        let uncached = next.filter(|(page, tries)| *tries > 0 && !is_cached(*page));
        let taken: Vec<_> = uncached.take(PAGES_PER_TICK).collect();
        for (page, tries) in taken.iter().rev() {
            pages.push_front((*page, tries - 1));
        }
        if pages.is_empty() {
            known.remove(name);
        }
        taken.into_iter().map(|(page, _)| page).collect()
    }

    fn forget(&self, name: &str) {
        self.0.lock().remove(name);
    }
}

impl Instances {
    /// Prefetches the next warm-up pages of each instance.
    pub fn warm_some(&self) {
        for instance in self.all() {
            let is_cached = |page| instance.is_cached(page);
            let pages = self.warmup.take(instance.name(), is_cached);
            if pages.is_empty() {
                continue;
            }
            let cache = instance.cache_stats();
            if cache.bytes * FILLED_MAX.1 >= cache.bytes_max * FILLED_MAX.0 {
                self.warmup.forget(instance.name());
                continue;
            }
            let at = instance.readable().min(self.volume.vdl());
            self.prefetcher.fetch_for(&instance, &pages, at);
        }
    }

    /// Saves the ids of the cached pages. If that fails, the next open starts cold.
    pub fn save_warmup(&self) {
        let instances = self.all();
        let cached = instances
            .iter()
            .map(|instance| (instance.name().to_owned(), cached_pages(instance)));
        let bytes = encode(&cached.collect());
        let written = write(&*self.storage.disk, &self.storage.dir, &bytes);
        written.unwrap_or_else(|error| self.storage.background.note(error));
    }
}

/// The ids of an instance's cached pages, in storage order.
fn cached_pages(instance: &Instance) -> Vec<PageId> {
    let mut pages: Vec<PageId> = instance
        .cached_heads()
        .iter()
        .map(|head| head.id())
        .collect();
    pages.sort_unstable();
    pages.truncate(PAGES_MAX);
    pages
}

fn encode(known: &BTreeMap<String, Vec<PageId>>) -> Vec<u8> {
    let mut body = Vec::new();
    for (name, pages) in known {
        body.extend_from_slice(&(name.len() as u16).to_le_bytes());
        body.extend_from_slice(&(pages.len() as u32).to_le_bytes());
        body.extend_from_slice(name.as_bytes());
        pages
            .iter()
            .for_each(|page| body.extend_from_slice(&page.0.to_le_bytes()));
    }
    let mut bytes = MAGIC.to_vec();
    bytes.extend_from_slice(&VERSION.to_le_bytes());
    bytes.extend_from_slice(&crc32c(&body).to_le_bytes());
    bytes.extend_from_slice(&body);
    bytes
}

fn decode(bytes: &[u8]) -> Option<BTreeMap<String, Vec<PageId>>> {
    let (header, mut rest) = bytes.split_at_checked(HEADER_BYTES)?;
    let number = |at: usize| header[at..at + 4].try_into().map(u32::from_le_bytes).ok();
    if header[..8] != MAGIC || number(8)? != VERSION || number(12)? != crc32c(rest) {
        return None;
    }
    let mut known = BTreeMap::new();
    while !rest.is_empty() {
        let mut next = |len: usize| {
            let (taken, after) = rest.split_at_checked(len)?;
            rest = after;
            Some(taken)
        };
        let name_bytes = u16::from_le_bytes(next(2)?.try_into().ok()?);
        let count = u32::from_le_bytes(next(4)?.try_into().ok()?);
        let name = String::from_utf8(next(usize::from(name_bytes))?.to_vec()).ok()?;
        let pages = next((count as usize).checked_mul(8)?)?;
        let page = |bytes: &[u8]| bytes.try_into().map(u64::from_le_bytes).map(PageId).ok();
        known.insert(name, pages.chunks(8).map_while(page).collect());
    }
    Some(known)
}

fn write(disk: &dyn Disk, dir: &Path, bytes: &[u8]) -> io::Result<()> {
    let temp = dir.join(TEMP);
    atomic_file::write(disk, &temp, bytes)?;
    disk.rename(&temp, &dir.join(NAME))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hundred_pages() -> Vec<PageId> {
        (0..100).map(|n| PageId(n * 7)).collect()
    }

    #[test]
    fn the_page_list_round_trips_and_a_corrupt_one_is_ignored() {
        let known = BTreeMap::from([("a".to_owned(), hundred_pages()), ("é".to_owned(), vec![])]);
        let bytes = encode(&known);
        assert_eq!(decode(&bytes), Some(known));
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 0x10;
            assert_eq!(decode(&damaged), None, "byte {at}");
            assert_eq!(decode(&bytes[..at]), None, "{at} bytes");
        }
    }

    #[test]
    fn pages_are_asked_for_a_few_at_a_time_until_they_have_come_or_were_tried_enough() {
        let (warmup, pages) = (Warmup::default(), hundred_pages());
        let (first, rest) = pages.split_at(PAGES_PER_TICK);
        warmup.schedule("a".to_owned(), pages.clone());
        assert!(warmup.take("nobody", |_| false).is_empty());
        assert_eq!(warmup.take("a", |_| false), first);
        assert_eq!(warmup.take("a", |_| false), first);
        for _ in 0..TRIES {
            assert_eq!(warmup.take("a", |page| first.contains(&page)), rest);
        }
        assert!(warmup.take("a", |_| false).is_empty());
        assert!(warmup.0.lock().is_empty());
    }
}
