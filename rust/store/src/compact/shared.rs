//! Shares page images between the nodes of a process, so that each image is built once.
//!
//! A page at a given LSN and timeline is identical in all copies. Most of an image's cost is applying the records and
//! sealing the page, so nodes that are compacted with the same [`Roots`] do that once. The price is a correlated
//! failure: memory corruption here reaches all of these copies.

use std::collections::VecDeque;

use aurora_page::{Lsn, Page, PageId, seal};
use bytes::Bytes;
use parking_lot::Mutex;

use crate::layer::ImageEntry;
use crate::types::Roots;

/// The cache's capacity in bytes. A small cache suffices, because the other nodes reach the same pages soon.
const BYTES_MAX: usize = 8 << 20;

/// A page image in its sealed (compressed) form, and its index entry.
#[derive(Clone, Debug)]
pub(crate) struct BuiltImage {
    pub(crate) entry: ImageEntry,
    pub(crate) sealed: Bytes,
}

impl BuiltImage {
    pub(crate) fn of(page: &Page) -> BuiltImage {
        let entry = ImageEntry {
            page: page.id(),
            lsn: page.lsn(),
            origin: page.origin(),
            offset: 0,
            len: 0,
        };
        let sealed = Bytes::from(seal(page));
        BuiltImage { entry, sealed }
    }
}

#[derive(Debug, Default)]
struct ImageCache {
    images: VecDeque<BuiltImage>,
    bytes: usize,
}

/// The images built in one round of compaction across the nodes of a process, and the garbage collection roots
/// (timelines and LSNs) of that round.
#[derive(Debug)]
pub struct SharedImages<'r> {
    pub(crate) roots: &'r Roots,
    cache: Mutex<ImageCache>,
}

impl<'r> SharedImages<'r> {
    /// Creates an empty cache.
    pub fn new(roots: &'r Roots) -> SharedImages<'r> {
        SharedImages {
            roots,
            cache: Mutex::default(),
        }
    }

    /// A cached image of the page with an LSN of at least `newest`.
    pub(crate) fn of(&self, page: PageId, newest: Lsn) -> Option<BuiltImage> {
        let cache = self.cache.lock();
        let is_recent_enough =
            |image: &&BuiltImage| image.entry.page == page && image.entry.lsn >= newest;
        cache.images.iter().rev().find(is_recent_enough).cloned()
    }

    pub(crate) fn keep(&self, image: &BuiltImage) {
        let mut cache = self.cache.lock();
        cache.bytes += image.sealed.len();
        cache.images.push_back(image.clone());
        while cache.bytes > BYTES_MAX {
            let Some(oldest) = cache.images.pop_front() else {
                break;
            };
            cache.bytes -= oldest.sealed.len();
        }
    }
}
