//! Shares page images between the nodes of a process, so that each image is built once.
//!
//! A page at the VDL of a History is one thing, whichever copy it is made from. To apply its records and to seal it is most of what an
//! image costs, so the nodes of a process that are compacted by the same [`Roots`] do it once. It is one thing more that the copies have
//! in common, as with what is flushed together: what goes wrong in memory here is in all of them.

use std::collections::VecDeque;

use aurora_page::{Lsn, Page, PageId, seal};
use bytes::Bytes;
use parking_lot::Mutex;

use crate::layer::ImageEntry;
use crate::types::Roots;

/// Images that are kept for the other nodes. Each comes to the same pages soon.
const BYTES_MAX: usize = 8 << 20;

/// A sealed page with what its layer says of it.
#[derive(Clone, Debug)]
pub(crate) struct MadeImage {
    pub(crate) entry: ImageEntry,
    pub(crate) sealed: Bytes,
}

impl MadeImage {
    pub(crate) fn of(page: &Page) -> MadeImage {
        let entry = ImageEntry {
            page: page.id(),
            lsn: page.lsn(),
            origin: page.origin(),
            offset: 0,
            len: 0,
        };
        let sealed = Bytes::from(seal(page));
        MadeImage { entry, sealed }
    }
}

#[derive(Debug, Default)]
struct Made {
    images: VecDeque<MadeImage>,
    bytes: usize,
}

/// What the nodes of a process are compacted by in one round, and the images that were made in it.
#[derive(Debug)]
pub struct SharedImages<'r> {
    pub(crate) roots: &'r Roots,
    made: Mutex<Made>,
}

impl<'r> SharedImages<'r> {
    /// None yet.
    pub fn new(roots: &'r Roots) -> SharedImages<'r> {
        SharedImages {
            roots,
            made: Mutex::default(),
        }
    }

    /// An image of a page that has the record of an LSN.
    pub(crate) fn of(&self, page: PageId, newest: Lsn) -> Option<MadeImage> {
        let made = self.made.lock();
        let has_it = |image: &&MadeImage| image.entry.page == page && image.entry.lsn >= newest;
        made.images.iter().rev().find(has_it).cloned()
    }

    pub(crate) fn keep(&self, image: &MadeImage) {
        let mut made = self.made.lock();
        made.bytes += image.sealed.len();
        made.images.push_back(image.clone());
        while made.bytes > BYTES_MAX {
            let Some(oldest) = made.images.pop_front() else {
                break;
            };
            made.bytes -= oldest.sealed.len();
        }
    }
}
