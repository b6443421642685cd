//! Finished pages of a load on their way into blobs, which go out in parts: a blob is large, and never in memory as a whole.
//!
//! ```text
//!   held pages of a segment ── more than a part ──▶ the open blob of the segment ── full, or the load is elsewhere ──▶ waiting
//!                                                                                            stored at a write quorum ──▶ referred to
//! ```
//! Clones and restores pay for every file, so there are to be few; memory and the threads that seal pay for what goes out at a time.

use std::collections::BTreeMap;

use aurora_page::{ObjectId, Page, PageId, seal};
use aurora_redo::BlobId;

/// Pages that go out at a time.
const PART_PAGES: usize = 128;
/// Pages of a blob at the most: each is synced as a whole at every copy.
const BLOB_PAGES: usize = 8 * PART_PAGES;
/// Finished pages that wait for their part to be full, at most.
const HELD_PAGES_MAX: usize = 4 * PART_PAGES;
/// Blobs that may be open at a time: each is an open file at every copy.
const OPEN_MAX: usize = 2;
/// Most references in one MTR: others wait for the commit lock meanwhile.
const REFERENCES_MAX: usize = PART_PAGES;

/// A part of a blob: pages that the shell stores at every copy of a segment, behind those of the parts before. Once it has stored the
/// last one, the load goes on with [`Engine::load_stored`](crate::Engine::load_stored).
#[derive(Debug)]
pub struct LoadPart {
    /// The name of the blob, never given twice.
    pub blob: BlobId,
    /// The segment (protection group) of all its pages.
    pub segment: u64,
    /// The pages, in the order that they have in the blob. They have no LSN yet.
    pub pages: Vec<Page>,
    /// Whether the blob ends with it.
    pub is_last: bool,
}

impl LoadPart {
    /// The pages in sealed form. May run on any thread.
    pub fn seal(&self) -> Vec<Vec<u8>> {
        self.pages.iter().map(seal).collect()
    }
}

/// A page of a blob, and whose it is.
pub(super) type Place = (PageId, ObjectId);

/// A blob of which parts are still to come.
struct Open {
    id: BlobId,
    places: Vec<Place>,
}

/// A blob that went out, and how many of its pages are referred to.
struct Waiting {
    places: Vec<Place>,
    referred: usize,
}

/// The finished pages of a load.
#[derive(Default)]
pub(super) struct Parts {
    /// An LSN that no other load has; blobs are named by it.
    serial: u64,
    begun: u64,
    /// Pages that are in no blob yet, by segment. That of an open blob has some: its last part is not empty.
    held: BTreeMap<u64, Vec<Page>>,
    /// Where the last page came.
    newest: u64,
    /// By segment.
    open: BTreeMap<u64, Open>,
    /// Blobs that went out as a whole, and that are not referred to yet.
    waiting: BTreeMap<BlobId, Waiting>,
}

impl Parts {
    pub fn new(serial: u64) -> Parts {
        Parts {
            serial,
            ..Parts::default()
        }
    }

    pub fn add(&mut self, pages: Vec<Page>, segment_pages: u64) {
        for page in pages {
            self.newest = page.id().0 / segment_pages;
            self.held.entry(self.newest).or_default().push(page);
        }
    }

    /// Pages that are in no blob yet.
    pub fn held_pages(&self) -> usize {
        self.held.values().map(Vec::len).sum()
    }

    /// Whether every page is in a blob, and referred to.
    pub fn is_empty(&self) -> bool {
        self.held.is_empty() && self.waiting.is_empty()
    }

    /// The next part that is due; once no more pages come, `all` of them are.
    pub fn take(&mut self, all: bool) -> Option<LoadPart> {
        let (segment, ends) = match all {
            true => self.held.keys().next().map(|segment| (*segment, true)),
            false => self.due(),
        }?;
        let mut pages = self.held.remove(&segment)?;
        let is_rest = pages.len() <= PART_PAGES;
        if !is_rest {
            self.held.insert(segment, pages.split_off(PART_PAGES));
        }
        let mut blob = match self.open.remove(&segment) {
            Some(open) => open,
            None => self.begin(),
        };
        let id = blob.id;
        let places = pages.iter().map(|page| (page.id(), page.object()));
        blob.places.extend(places);
        let is_last = blob.places.len() + PART_PAGES > BLOB_PAGES || (ends && is_rest);
        if is_last {
            let waiting = Waiting {
                places: blob.places,
                referred: 0,
            };
            self.waiting.insert(id, waiting);
        } else {
            self.open.insert(segment, blob);
        }
        Some(LoadPart {
            blob: id,
            segment,
            pages,
            is_last,
        })
    }

    fn begin(&mut self) -> Open {
        let id = BlobId(u128::from(self.serial) << 64 | u128::from(self.begun));
        self.begun += 1;
        Open {
            id,
            places: Vec::new(),
        }
    }

    /// The segment whose pages go out next while others come, and whether its blob ends with them.
    fn due(&self) -> Option<(u64, bool)> {
        let full = |(_, pages): &(&u64, &Vec<Page>)| pages.len() > PART_PAGES;
        if let Some((segment, _)) = self.held.iter().find(full) {
            return Some((*segment, false));
        }
        // The load has left the segments of these for good, as a rule.
        let oldest = self.open.iter().min_by_key(|(_, open)| open.id);
        if let Some((segment, _)) = oldest.filter(|_| self.open.len() > OPEN_MAX) {
            return Some((*segment, true));
        }
        // Small segments never have enough for a part.
        let held = self.held.iter();
        let most = held.max_by_key(|(segment, pages)| (**segment != self.newest, pages.len()));
        let most = most.filter(|_| self.held_pages() > HELD_PAGES_MAX);
        most.map(|(segment, _)| (*segment, true))
    }

    /// The pages of a blob that one MTR refers to next, and the index of the first. None of a blob that does not wait for it.
    pub fn unreferred(&self, blob: BlobId) -> Option<(usize, &[Place])> {
        let Waiting { places, referred } = self.waiting.get(&blob)?;
        let end = places.len().min(referred + REFERENCES_MAX);
        Some((*referred, &places[*referred..end]))
    }

    /// So many more pages are referred to. Whether the whole blob is.
    pub fn refer(&mut self, blob: BlobId, pages: usize) -> bool {
        let Some(waiting) = self.waiting.get_mut(&blob) else {
            return true;
        };
        waiting.referred += pages;
        let is_whole = waiting.referred >= waiting.places.len();
        if is_whole {
            self.waiting.remove(&blob);
        }
        is_whole
    }
}
