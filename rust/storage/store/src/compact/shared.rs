//! Results of compaction that the nodes of a process share, so that equal bytes are computed once.
//!
//! The nodes compact one after another in each *round*. The first to need an image or a merge does the work, and leaves
//! the result here. The others write it to their own files:
//!
//! ```text
//!   round 1   a merges layers 1-8 up to page 90    b has equal layers, and writes a's output    so does c
//!   round 2   a finishes, and replaces 1-8         b writes the rest, and replaces its 1-8      so does c
//! ```
//! A page at a given LSN and timeline is the same in all copies. Layers are equal if the checksums of all their blocks
//! are. The price is a correlated failure: memory corruption here reaches all of these copies. Corruption on one
//! node's disk does not, because its reads verify the checksums.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId, inject_bug, seal};
use bytes::Bytes;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use crate::layer::footer::Footer;
use crate::layer::{ImageEntry, Meta};
use crate::node::jobs::{Dropped, MergeKey};

/// A page image in its sealed (compressed) form, and its index entry.
#[derive(Clone, Debug)]
pub(super) struct BuiltImage {
    pub(super) entry: ImageEntry,
    pub(super) sealed: Bytes,
}

impl BuiltImage {
    pub(super) fn of(page: &Page) -> BuiltImage {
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

/// What follows the output of a merge step.
#[derive(Clone, Debug)]
pub(super) enum Outcome {
    Continues,
    /// The merge has ended, and nothing was left to write.
    Empty,
    /// The merge has ended with a layer that has this footer and index.
    Written(Footer, Arc<Meta>),
}

/// The result of one step of a merge.
#[derive(Debug)]
pub(super) struct MergeStep {
    /// One node's merge has one such allocation, which tells it from another node's merge of equal layers.
    pub(super) key: Arc<MergeKey>,
    /// The number of earlier steps.
    pub(super) index: u64,
    /// The budget that the step has used.
    pub(super) used: u64,
    /// The next bytes of the layer file, without its footers.
    pub(super) bytes: Vec<u8>,
    pub(super) dropped: Dropped,
    pub(super) outcome: Outcome,
}

/// The results of one round. They take memory in proportion to the budgets of the round.
#[derive(Debug, Default)]
pub struct SharedWork(Mutex<Results>);

#[derive(Debug, Default)]
struct Results {
    images: FxHashMap<PageId, BuiltImage>,
    steps: Vec<Arc<MergeStep>>,
    saved_bytes: u64,
}

impl SharedWork {
    /// The part of the nodes' budgets that stands for reads which sharing has saved.
    ///
    /// A node is charged as if it had done the work itself. Nodes with equal layers then stop at the same point, and
    /// so go on writing equal layers.
    pub fn saved_bytes(&self) -> u64 {
        self.0.lock().saved_bytes
    }

    pub(super) fn note_saved(&self, bytes: u64) {
        self.0.lock().saved_bytes += bytes;
    }

    /// An image of the page with an LSN of at least `newest`.
    pub(super) fn image(&self, page: PageId, newest: Lsn) -> Option<BuiltImage> {
        let results = self.0.lock();
        let image = results.images.get(&page);
        image.filter(|image| image.entry.lsn >= newest).cloned()
    }

    pub(super) fn add_image(&self, image: &BuiltImage) {
        self.0.lock().images.insert(image.entry.page, image.clone());
    }

    pub(super) fn add_step(&self, step: MergeStep) {
        self.0.lock().steps.push(Arc::new(step));
    }

    /// A merge with an equal key that has begun in this round.
    pub(super) fn new_merge(&self, key: &MergeKey) -> Option<Arc<MergeKey>> {
        let results = self.0.lock();
        let mut first_steps = results.steps.iter().filter(|step| step.index == 0);
        inject_bug!(UnequalMergeFollowed => return first_steps.next().map(|step| step.key.clone()));
        first_steps.find_map(|step| (*step.key == *key).then(|| step.key.clone()))
    }

    /// The steps that one node's merge has taken in this round, in order.
    pub(super) fn steps_of(&self, key: &Arc<MergeKey>) -> Vec<Arc<MergeStep>> {
        let results = self.0.lock();
        let steps = results.steps.iter();
        let own = steps.filter(|step| Arc::ptr_eq(&step.key, key));
        own.cloned().collect()
    }
}
