//! The progress of a node's background work: compaction, garbage collection and scrubbing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use aurora_page::{Lsn, PageId, VolumeId};
use aurora_redo::{BlobId, History, PgId, Record};

use crate::blob::Checked;
use crate::error::StoreError;
use crate::layer::iter::{Images, Merge, Records};
use crate::layer::map::LayerSet;
use crate::layer::{DeltaWriter, ImageWriter, Layer};
use crate::meta::state::State;
use crate::types::Roots;

/// Records of one page that a merge holds at a time: a hot page has millions. Like those of different layers, each group is judged by itself.
const GROUP_RECORDS_MAX: usize = 512;

/// What background work keeps from call to call.
#[derive(Debug, Default)]
pub(crate) struct Background {
    pub(crate) job: Job,
    /// Whether the pages with long chains were looked for since the node was opened.
    pub(crate) searched: bool,
    /// Where the next call of `collect` goes on looking for garbage.
    pub(crate) collected: u64,
    /// What the last looks for garbage went by that have found none.
    pub(crate) clean: Option<Clean>,
    /// Damaged parts of layers, by their offsets, of which everything has been fetched from another copy. They go when the
    /// layer has been written anew without them.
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

/// Merges delta layers into one, leaving out what no root needs.
#[derive(Debug)]
pub(crate) struct MergeJob {
    pub(crate) inputs: Vec<Arc<Layer>>,
    pub(crate) merge: Merge<Records>,
    pub(crate) writer: DeltaWriter,
    pub(crate) roots: Roots,
    pub(crate) head: Option<Record>,
}

impl MergeJob {
    /// The next records, as far as they are of this page.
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

/// Makes images of pages with long chains.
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

/// Merges image layers into one, leaving out what no root needs.
#[derive(Debug)]
pub(crate) struct MergeImagesJob {
    pub(crate) inputs: Vec<Arc<Layer>>,
    pub(crate) merge: Merge<Images>,
    pub(crate) writer: ImageWriter,
    pub(crate) roots: Roots,
}

/// What decides which bytes are garbage, and how many layers in a row were found to have little of it. As long as nothing of it has
/// changed, another look finds no more: a node that nobody writes to has no work.
#[derive(Debug)]
pub(crate) struct Clean {
    pub(crate) set: Weak<LayerSet>,
    pub(crate) state: Weak<State>,
    pub(crate) damaged: usize,
    pub(crate) floor: Lsn,
    pub(crate) histories: Vec<Arc<History>>,
    pub(crate) left: Arc<BTreeSet<PgId>>,
    pub(crate) layers: usize,
    pub(crate) blobs: bool,
}

/// Where the next step of a scrub goes on.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ScrubCursor {
    pub(crate) layer: u64,
    pub(crate) block: usize,
    /// The last blob that was read.
    pub(crate) blob: Option<BlobId>,
    /// How far the next one was: a blob may be many times what is read at a time.
    pub(crate) begun: Option<(BlobId, Checked)>,
}

/// Versions of one map page in which every extent is free: one, unless the kept Histories differ.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Vacancies(pub(crate) Vec<(VolumeId, Lsn)>);

impl Vacancies {
    /// Whether a record or image lies before a vacancy, in every kept History that contains it.
    pub(crate) fn cover(&self, origin: VolumeId, lsn: Lsn, roots: &Roots) -> bool {
        let later = || self.0.iter().filter(|(_, at)| *at > lsn);
        let mut keeping = roots.histories.iter().filter(|h| h.contains(origin, lsn));
        later().next().is_some() && keeping.all(|h| later().any(|&(of, at)| h.contains(of, at)))
    }
}
