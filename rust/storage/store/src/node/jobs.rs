//! The progress of a node's background work: compaction, garbage collection and scrubbing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use aurora_page::{Lsn, PageId, VolumeId};
use aurora_redo::{BlobId, History, PgId, Record};

use crate::blob::CheckProgress;
use crate::error::StoreError;
use crate::layer::iter::{Images, Key, Merge, Records};
use crate::layer::map::LayerSet;
use crate::layer::{CopyWriter, DeltaWriter, ImageEntry, ImageWriter, Layer, Tee};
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
    /// Set if the current job is a merge whose output other nodes may follow.
    pub(crate) offer: Option<Offer>,
    /// Whether the next merge must not follow another node's.
    pub(crate) must_lead: bool,
    /// Whether garbage collection has begun the current job.
    pub(crate) is_collecting: bool,
    /// Whether the last job that compaction has begun writes images.
    pub(crate) chose_images: bool,
    pub(crate) postponed: Postponed,
    /// Whether the layer files have been scanned for pages whose redo records are worth materializing as a page image.
    /// This scan runs once after the node is opened.
    pub(crate) has_scanned_for_images: bool,
    /// The last layer that `collect` examined. The next call resumes after it.
    pub(crate) collected: u64,
    /// How far garbage collection has searched without finding anything to reclaim, and the node's state at the time.
    /// While that state is unchanged, the search is not repeated.
    pub(crate) gc_progress: Option<GcProgress>,
    /// Counts the changes of garbage collection's inputs. It is the clock of `pauses`.
    pub(crate) gc_changes: u64,
    /// The layers that had too little garbage under a heavy load, by number.
    pub(crate) pauses: BTreeMap<u64, Pause>,
    /// For each layer, the offsets of corrupt blocks whose data has been fetched from another copy. An entry is removed
    /// once the layer has been rewritten without those blocks.
    pub(crate) replaced: BTreeMap<u64, BTreeSet<u64>>,
}

/// The pages whose images are due, but wait because nobody needs them yet.
#[derive(Debug, Default)]
pub(crate) struct Postponed {
    /// Each page, and the LSN at which its chain of records begins.
    pub(crate) pages: BTreeMap<PageId, Lsn>,
    /// The pages whose chains begin at or below this LSN have become candidates again.
    pub(crate) resumed_upto: Lsn,
}

/// The time for which garbage collection passes over a layer, in terms of `Background::gc_changes`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pause {
    pub(crate) until: u64,
    pub(crate) length: u64,
}

/// Work that may take several calls.
#[derive(Debug, Default)]
pub(crate) enum Job {
    #[default]
    None,
    Merge(Box<MergeJob>),
    Images(Box<ImageJob>),
    MergeImages(Box<MergeImagesJob>),
    Follow(Box<FollowJob>),
}

/// Merges with equal keys and timelines have the same output, unless they disagree on what is obsolete.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct MergeKey {
    /// The digests of the input layers.
    pub(crate) digests: Vec<u64>,
    /// The GC horizon.
    pub(crate) floor: Lsn,
}

/// What a merge records in each step for the nodes that follow it.
#[derive(Debug)]
pub(crate) struct Offer {
    pub(crate) key: Arc<MergeKey>,
    /// The number of steps so far.
    pub(crate) steps: u64,
    pub(crate) output: Tee,
    pub(crate) dropped: Dropped,
}

/// The data that a step of a merge has found obsolete.
#[derive(Debug, Default)]
pub(crate) struct Dropped {
    /// Groups of one page's records of which some were dropped, each with the sorted keys of the others.
    pub(crate) groups: Vec<(Vec<Record>, Vec<Key>)>,
    pub(crate) images: Vec<ImageEntry>,
}

/// Replaces layers with the output of another node's merge of equal layers.
#[derive(Debug)]
pub(crate) struct FollowJob {
    pub(crate) inputs: Vec<Arc<Layer>>,
    pub(crate) writer: CopyWriter,
    pub(crate) roots: Roots,
    pub(crate) leader: Arc<MergeKey>,
    /// The number of the leader's steps that are written.
    pub(crate) steps: u64,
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
    /// Under a heavy load a pass leaves out layers, so it must be repeated afterwards.
    pub(crate) is_heavy: bool,
    pub(crate) layers: usize,
    pub(crate) blobs: bool,
}

/// Counts the pages that are read from a node.
#[derive(Debug, Default)]
pub(crate) struct ReadCount {
    all: AtomicU64,
    by_compaction: AtomicU64,
}

impl ReadCount {
    pub(crate) fn note(&self) {
        self.all.fetch_add(1, Ordering::Relaxed);
    }

    /// Notes that one of the reads is compaction's own.
    pub(crate) fn note_own(&self) {
        self.by_compaction.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn by_others(&self) -> u64 {
        let own = self.by_compaction.load(Ordering::Relaxed);
        self.all.load(Ordering::Relaxed).saturating_sub(own)
    }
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
