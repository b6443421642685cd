//! The progress of a node's background work: compaction, garbage collection and scrubbing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use aurora_page::{Lsn, PageId, VolumeId};
use aurora_redo::{BlobId, History, PgId, Record};

use crate::blob::CheckProgress;
use crate::error::StoreError;
use crate::layer::iter::{Images, Merge, Records};
use crate::layer::map::LayerSet;
use crate::layer::{DeltaWriter, ImageWriter, Layer};
use crate::meta::state::State;
use crate::types::Roots;

/// The maximum number of one page's redo records that compaction holds in memory, since a hot page can have millions.
/// Compaction looks for obsolete records within each chunk of this size separately, just as it does within each layer
/// file.
const GROUP_RECORDS_MAX: usize = 512;

/// The state of background work between calls.
#[derive(Debug, Default)]
pub(crate) struct Background {
    pub(crate) job: Job,
    /// Whether the layer files have been scanned for pages whose redo records are worth materializing as a page image.
    /// This scan runs once after the node is opened.
    pub(crate) has_scanned_for_images: bool,
    /// The last layer that `collect` examined. The next call resumes after it.
    pub(crate) collected: u64,
    /// How far garbage collection has searched without finding anything to reclaim, and the node's state at the time.
    /// While that state is unchanged, the search is not repeated.
    pub(crate) gc_progress: Option<GcProgress>,
    /// For each layer, the offsets of corrupt blocks whose data has been fetched from another copy. An entry is removed
    /// once the layer has been rewritten without those blocks.
    pub(crate) replaced: BTreeMap<u64, BTreeSet<u64>>,
}

/// Work that may take several calls.
#[derive(Debug, Default)]
pub(crate) enum Job {
    #[default]
    None,
    Merge(Box<MergeJob>),
    Images(Box<ImageJob>),
    MergeImages(Box<MergeImagesJob>),
}

/// Merges delta layers into one, dropping obsolete records.
#[derive(Debug)]
pub(crate) struct MergeJob {
    pub(crate) inputs: Vec<Arc<Layer>>,
    pub(crate) merge: Merge<Records>,
    pub(crate) writer: DeltaWriter,
    pub(crate) roots: Roots,
    pub(crate) head: Option<Record>,
}

impl MergeJob {
    /// Takes the next records of `page`, at most `GROUP_RECORDS_MAX`.
    pub(crate) fn take_group(&mut self, page: PageId) -> Result<Vec<Record>, StoreError> {
        let mut group = Vec::new();
        while group.len() < GROUP_RECORDS_MAX
            && let Some(record) = self.head.take_if(|record| record.page == page)
        {
            group.push(record);
            self.head = self.merge.next()?;
        }
        Ok(group)
    }
}

/// Writes images of pages that have many records since their last image.
#[derive(Debug)]
pub(crate) struct ImageJob {
    pub(crate) writer: Option<ImageWriter>,
    pub(crate) last: Option<PageId>,
}

impl ImageJob {
    pub(crate) fn bytes(&self) -> u64 {
        self.writer.as_ref().map_or(0, ImageWriter::bytes)
    }
}

/// Merges image layers into one, dropping obsolete images.
#[derive(Debug)]
pub(crate) struct MergeImagesJob {
    pub(crate) inputs: Vec<Arc<Layer>>,
    pub(crate) merge: Merge<Images>,
    pub(crate) writer: ImageWriter,
    pub(crate) roots: Roots,
}

/// The inputs of garbage collection, and how many consecutive layers had too little garbage to rewrite. While the
/// inputs are unchanged, another pass would find nothing, so an idle node does no work.
#[derive(Debug)]
pub(crate) struct GcProgress {
    pub(crate) set: Weak<LayerSet>,
    pub(crate) state: Weak<State>,
    pub(crate) damaged: usize,
    pub(crate) floor: Lsn,
    pub(crate) histories: Vec<Arc<History>>,
    pub(crate) moved_groups: Arc<BTreeSet<PgId>>,
    pub(crate) layers: usize,
    pub(crate) blobs: bool,
}

/// The position at which a scrub resumes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ScrubCursor {
    pub(crate) layer: u64,
    pub(crate) block: usize,
    /// The last blob that was read.
    pub(crate) blob: Option<BlobId>,
    /// The progress within the next blob, which may be much larger than one step's budget.
    pub(crate) begun: Option<(BlobId, CheckProgress)>,
}

/// Versions of an extent map page in which every extent is free. There are several only if the retained timelines
/// differ.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EmptyMapVersions(pub(crate) Vec<(VolumeId, Lsn)>);

impl EmptyMapVersions {
    /// Whether the record or image at `lsn` is obsolete, because every retained timeline that contains it also contains
    /// a later all-free version of its extent map.
    pub(crate) fn cover(&self, origin: VolumeId, lsn: Lsn, roots: &Roots) -> bool {
        let later = || self.0.iter().filter(|(_, at)| *at > lsn);
        let mut keeping = roots.histories.iter().filter(|h| h.contains(origin, lsn));
        later().next().is_some() && keeping.all(|h| later().any(|&(of, at)| h.contains(of, at)))
    }
}
