//! Stores a leaf that lookups keep missing a second time, cut into excerpts, so that a lookup reads only one of them.
//!
//! ```text
//!   in memory     separators        "f"          "m"
//!   in the file   excerpts    | a to e | | f to l | | m to z |     2 KiB each, with a CRC
//! ```
//! A lookup reads its excerpt only if the operating system has it in memory, and so never waits for the disk.

use std::ops::Range;

use aurora_page::{HEADER_BYTES, KeyBuf, LeafRef, Lsn, Page, PageId, inject_bug, mark, u32_at};
use aurora_redo::History;

use super::{CacheFile, DiskCache, Index, version_of};
use crate::pool::excerpts::Excerpt;
use crate::separator;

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

impl<F: CacheFile> DiskCache<F> {
    /// The excerpt in which `key` belongs, of the page as of `at`. The page has not changed after `changed`.
    pub fn excerpt(
        &self,
        (id, key): (PageId, &[u8]),
        (at, changed): (Lsn, Lsn),
        history: &History,
    ) -> Option<Excerpt> {
        history.origin_of(at)?;
        inject_bug!(StaleExcerptServed => let changed = Lsn::NONE);
        let mut index = self.index.lock();
        let entry = index.entries.get_mut(&id)?;
        let ((origin, valid_upto), excerpts) = (entry.valid_upto, &mut entry.excerpts);
        if entry.version.1 > at || !history.contains(origin, valid_upto) {
            return None;
        }
        if changed > valid_upto && excerpts.directory.is_some() {
            mark!("a leaf has changed since its excerpts were cut");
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
        let offset =
            self.offset(excerpts.slots.start) + (part * self.file.stored_bytes(bytes)) as u64;
        drop(index);
        // Compare the CRC with the directory's too. The read holds no lock, so the slot may have been overwritten.
        let plain = self.file.read_at_once(offset, bytes)?;
        let is_intact = plain.len() == bytes && crc_of(&plain) == crc;
        inject_bug!(OverwrittenExcerptServed => let is_intact = plain.len() == bytes);
        let page = (is_intact.then(|| Page::from_disk(plain.into(), id))).and_then(Result::ok);
        if page.is_none()
            && let Some(entry) = self.index.lock().entries.get_mut(&id)
        {
            entry.excerpts.discard();
        }
        page.map(|page| Excerpt { page, lower, upper })
    }

    /// Whether lookups have missed the cached version of the page often enough to cut it.
    pub(super) fn is_looked_up(&self, id: PageId) -> bool {
        let index = self.index.lock();
        (index.entries.get(&id)).is_some_and(|entry| entry.excerpts.are_wanted())
    }

    /// Stores the excerpts of a page that this cache has returned, if lookups want them.
    pub(super) fn cut_if_looked_up(&self, page: &Page) {
        let (id, version) = (page.id(), version_of(page));
        let mut index = self.index.lock();
        let has_room = index.slots.len() + SLOTS_MAX <= index.slots_max / 2;
        let entry = (index.entries.get_mut(&id)).filter(|entry| entry.version == version);
        let excerpts = entry.map(|entry| &mut entry.excerpts);
        let Some(excerpts) = excerpts.filter(|it| it.are_wanted()) else {
            return;
        };
        excerpts.lookups = 0;
        if !has_room && excerpts.slots.is_empty() || !self.file.can_read_at_once() {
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
        let (directory, pieces) = sizes.find_map(|bytes| self.cut(&leaf, bytes))?;
        let bytes = pieces.len() * self.file.stored_bytes(directory.excerpt_bytes);
        let count = bytes.div_ceil(self.slot_bytes());
        let slots = self.index.lock().reserve(page.id(), count)?;
        if !self.file.write(self.offset(slots.start), pieces) {
            // As in `put`, free the space for commits.
            self.clear();
            return None;
        }
        Some((slots, directory))
    }

    /// Cuts a leaf into excerpts of this size. Returns their directory and their bytes.
    fn cut(&self, leaf: &LeafRef<'_>, excerpt_bytes: usize) -> Option<(Directory, Vec<Box<[u8]>>)> {
        let stored_bytes = self.file.stored_bytes(excerpt_bytes);
        let pages = leaf.excerpts(excerpt_bytes, SLOTS_MAX * self.slot_bytes() / stored_bytes)?;
        let (mut separators, mut parts, mut rank) = (Vec::new(), Vec::new(), 0);
        let mut pieces = Vec::with_capacity(pages.len());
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
            pieces.push(plain);
        }
        let directory = Directory {
            excerpt_bytes,
            separators: separators.into(),
            parts: parts.into(),
        };
        (!pages.is_empty()).then_some((directory, pieces))
    }
}
