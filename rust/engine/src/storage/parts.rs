//! Groups the finished pages of a load or a spilled commit into blobs. A blob is sent to storage in parts, so it is
//! never in memory as a whole.
//!
//! ```text
//!   held         pages are buffered by segment until there are more than one part's worth
//!   open         parts are appended to the segment's blob until it is full or the load has left the segment
//!   waiting      the complete blob waits for a write quorum
//!   referenced   a reference record points each page at the blob
//! ```
//! Blobs are large because clones and restores pay for each file. Parts are small to bound the memory and the work of
//! the sealing threads.

use std::collections::BTreeMap;

use aurora_page::{Geometry, ObjectId, Page, PageId, PageKind, plan_blocks, seal_block};
use aurora_redo::BlobId;

/// The most pages in one part.
const PART_PAGES: usize = 128;
/// The most pages in one blob. Limited because each storage node syncs a blob to disk as a whole.
const BLOB_PAGES: usize = 8 * PART_PAGES;
/// The most finished pages to buffer before a partial part is flushed.
const HELD_PAGES_MAX: usize = 4 * PART_PAGES;
/// The most blobs that may be open at a time. Each is an open file on every storage node that has its segment.
const OPEN_MAX: usize = 2;
/// The most reference records in one MTR. Limited because the MTR holds the commit lock.
const REFERENCES_MAX: usize = PART_PAGES;

/// Pages that the driver appends to a blob on every copy of a segment. After the last part, the driver calls
/// [`Engine::load_stored`](crate::Engine::load_stored).
#[derive(Debug)]
pub struct LoadPart {
    /// The blob's id, which is never reused.
    pub blob: BlobId,
    /// The segment (protection group) of all its pages.
    pub segment: u64,
    /// The pages. They have no LSN yet.
    pub pages: Vec<Page>,
    /// How the pages are grouped into the blob's blocks. Each block is a list of indexes into `pages`.
    blocks: Vec<Vec<usize>>,
    /// Whether this is the blob's last part.
    pub is_last: bool,
}

impl LoadPart {
    /// Encodes the part's blocks, each as a column run (several leaves, stored by column) or as one compressed page.
    /// May run on any thread.
    pub fn seal(&self) -> Vec<Vec<u8>> {
        let seal = |block: &Vec<usize>| seal_block(&self.pages, block);
        self.blocks.iter().map(seal).collect()
    }
}

/// A page of a blob, its owning object, and the index of its block.
pub(crate) type BlobPage = (PageId, ObjectId, u32);

/// A blob of which parts are still to come.
struct OpenBlob {
    id: BlobId,
    blob_pages: Vec<BlobPage>,
    blocks: u32,
}

/// A complete blob, and how many of its pages have reference records.
struct CompleteBlob {
    blob_pages: Vec<BlobPage>,
    referenced: usize,
}

/// The finished pages of a load.
pub(crate) struct Parts {
    geometry: Geometry,
    /// An LSN that is unique to this load. It forms the high half of each blob id.
    serial: u64,
    next_blob_number: u64,
    /// Pages that are in no blob yet, by segment. A segment with an open blob always has some, so the last part is
    /// never empty.
    held: BTreeMap<u64, Vec<Page>>,
    /// The segment of the most recently added page.
    newest: u64,
    /// The open blob of each segment.
    open: BTreeMap<u64, OpenBlob>,
    /// Complete blobs that are not fully referenced yet.
    waiting: BTreeMap<BlobId, CompleteBlob>,
}

impl Parts {
    pub fn new(serial: u64, geometry: Geometry) -> Parts {
        Parts {
            geometry,
            serial,
            next_blob_number: 0,
            held: BTreeMap::new(),
            newest: 0,
            open: BTreeMap::new(),
            waiting: BTreeMap::new(),
        }
    }

    /// Creates the state for a repack. A failed repack consumes no LSN, so `serial` may repeat, and `random` keeps the
    /// blob ids unique.
    pub fn of_repack(serial: u64, random: u64, geometry: Geometry) -> Parts {
        Parts {
            next_blob_number: BlobId::REPACK | random >> 2,
            ..Parts::new(serial, geometry)
        }
    }

    /// Creates the state for a spilled commit. As in a repack, `serial` may repeat, and `random` keeps the blob ids
    /// unique.
    pub fn of_commit(serial: u64, random: u64, geometry: Geometry) -> Parts {
        Parts {
            next_blob_number: BlobId::COMMIT | random >> 3,
            ..Parts::new(serial, geometry)
        }
    }

    pub fn add(&mut self, pages: Vec<Page>) {
        for page in pages {
            self.newest = self.geometry.segment_of(page.id());
            self.held.entry(self.newest).or_default().push(page);
        }
    }

    /// The number of pages that are not in a blob yet.
    pub fn held_pages(&self) -> usize {
        self.held.values().map(Vec::len).sum()
    }

    /// Whether every page is in a blob and has its reference record.
    pub fn is_empty(&self) -> bool {
        self.held.is_empty() && self.waiting.is_empty()
    }

    /// The next part that is ready. `all` also flushes partial parts, at the end of the input.
    pub fn take(&mut self, all: bool) -> Option<LoadPart> {
        let (segment, ends) = match all {
            true => self.held.keys().next().map(|segment| (*segment, true)),
            false => self.next_to_flush(),
        }?;
        let mut pages = self.held.remove(&segment)?;
        let takes_all_held = pages.len() <= PART_PAGES;
        if !takes_all_held {
            let end = self.part_end(&pages);
            self.held.insert(segment, pages.split_off(end));
        }
        let mut blob = match self.open.remove(&segment) {
            Some(open) => open,
            None => self.begin(),
        };
        let id = blob.id;
        let blocks = plan_blocks(&pages, &self.geometry);
        for block in &blocks {
            let blob_page = |at: &usize| (pages[*at].id(), pages[*at].object(), blob.blocks);
            blob.blob_pages.extend(block.iter().map(blob_page));
            blob.blocks += 1;
        }
        let is_last = blob.blob_pages.len() + PART_PAGES > BLOB_PAGES || (ends && takes_all_held);
        if is_last {
            let waiting = CompleteBlob {
                blob_pages: blob.blob_pages,
                referenced: 0,
            };
            self.waiting.insert(id, waiting);
        } else {
            self.open.insert(segment, blob);
        }
        Some(LoadPart {
            blob: id,
            segment,
            pages,
            blocks,
            is_last,
        })
    }

    /// Chooses how many of `pages` go into the next part, when there are more than [`PART_PAGES`]. Prefers an extent
    /// boundary, because column runs end there anyway.
    fn part_end(&self, pages: &[Page]) -> usize {
        let extent = |at: usize| self.geometry.extent_of(pages[at].id());
        let is_leaf = |at: &usize| pages[*at].kind() == PageKind::Leaf;
        let mut leaves = (PART_PAGES / 2..=PART_PAGES).rev().filter(is_leaf);
        let last = leaves.next().and_then(extent);
        let before = leaves.find(|at| extent(*at) != last);
        before.map_or(PART_PAGES, |at| at + 1)
    }

    fn begin(&mut self) -> OpenBlob {
        let id = BlobId(u128::from(self.serial) << 64 | u128::from(self.next_blob_number));
        self.next_blob_number += 1;
        OpenBlob {
            id,
            blob_pages: Vec::new(),
            blocks: 0,
        }
    }

    /// The segment to flush next while the input continues, and whether that ends its blob.
    fn next_to_flush(&self) -> Option<(u64, bool)> {
        let full = |(_, pages): &(&u64, &Vec<Page>)| pages.len() > PART_PAGES;
        if let Some((segment, _)) = self.held.iter().find(full) {
            return Some((*segment, false));
        }
        // Close the oldest blob: the load has usually left its segment for good.
        let oldest = self.open.iter().min_by_key(|(_, open)| open.id);
        if let Some((segment, _)) = oldest.filter(|_| self.open.len() > OPEN_MAX) {
            return Some((*segment, true));
        }
        // If too many pages are buffered, flush a partial part. Small segments would never fill a whole one.
        let held = self.held.iter();
        let most = held.max_by_key(|(segment, pages)| (**segment != self.newest, pages.len()));
        let most = most.filter(|_| self.held_pages() > HELD_PAGES_MAX);
        most.map(|(segment, _)| (*segment, true))
    }

    /// The next batch of a blob's pages that need reference records. `None` unless the blob is waiting.
    pub fn unreferenced_pages(&self, blob: BlobId) -> Option<&[BlobPage]> {
        let CompleteBlob {
            blob_pages,
            referenced,
        } = self.waiting.get(&blob)?;
        let end = blob_pages.len().min(referenced + REFERENCES_MAX);
        Some(&blob_pages[*referenced..end])
    }

    /// The complete blobs that are not fully referenced, the oldest first, with all their pages.
    pub fn waiting(&self) -> impl Iterator<Item = (BlobId, &[BlobPage])> {
        self.waiting
            .iter()
            .map(|(id, blob)| (*id, &blob.blob_pages[..]))
    }

    /// The complete blobs that have no referenced page.
    pub fn unused(&self) -> Vec<BlobId> {
        let unused = self.waiting.iter().filter(|(_, blob)| blob.referenced == 0);
        unused.map(|(id, _)| *id).collect()
    }

    /// Counts `pages` more pages as referenced. Returns whether the whole blob now is.
    pub fn mark_referenced(&mut self, blob: BlobId, pages: usize) -> bool {
        let Some(waiting) = self.waiting.get_mut(&blob) else {
            return true;
        };
        waiting.referenced += pages;
        let is_fully_referenced = waiting.referenced >= waiting.blob_pages.len();
        if is_fully_referenced {
            self.waiting.remove(&blob);
        }
        is_fully_referenced
    }
}
