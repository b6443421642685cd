//! Hands the finished pages of a spilled commit to the driver, which stores them in blobs.

use std::sync::Arc;

use aurora_page::{Geometry, Lsn, Page, PageId, VolumeId};
use aurora_redo::{BlobId, Op};

use crate::error::EngineError;
use crate::spill::{SpillBlock, SpillSpace};
use crate::storage::mtr::MtrBuilder;
use crate::storage::parts::{BlobPage, LoadPart, Parts};
use crate::sync::Mutex;

/// Receives blobs that no record will ever refer to. It must not block.
type Discard = Box<dyn FnOnce(Vec<BlobId>) + Send>;

/// The category of an uploaded page. Pages of different groups never share a blob.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PageGroup {
    /// Overflow pages whose references are logged before the last MTR.
    Staged,
    /// Leaves, and the other overflow pages.
    Rows,
    /// Inner pages. They are stored separately because one often outlives its leaves, and would keep their whole blob
    /// on disk.
    Inner,
}

/// The pages of a spilled commit on their way from its temporary file to storage.
///
/// The driver calls [`Upload::begin`], stores each [`Upload::take_part`], and then calls [`Upload::finish`].
pub struct Upload {
    space: Arc<SpillSpace>,
    geometry: Geometry,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Sorted, so that adjacent leaves share a column run and a blob.
    pages: Vec<(PageGroup, PageId, SpillBlock)>,
    /// The high half of each blob id.
    serial: u64,
    blobs: Option<Blobs>,
}

/// One attempt to store the pages.
struct Blobs {
    parts: Parts,
    /// The number of pages that were added to `parts`.
    added: usize,
    /// The number of staged pages without a reference.
    staged: usize,
    is_stored: bool,
    /// Set while an MTR with references is appended, so that the blobs are kept if the writer crashes during the
    /// append.
    may_be_referenced: bool,
    discard: Option<Discard>,
}

impl Blobs {
    /// The staged pages for the next MTR.
    fn next_staged(&self) -> Option<(BlobId, &[BlobPage])> {
        let (blob, _) = self.parts.waiting().next()?;
        Some((blob, self.parts.unreferenced_pages(blob)?))
    }
}

fn refer(work: &mut MtrBuilder<'_>, (blob, pages): (BlobId, &[BlobPage])) {
    for &(page, object, index) in pages {
        let reference = Op::Reference {
            object,
            blob,
            index,
        };
        work.reference(page, &reference);
    }
}

impl Drop for Blobs {
    fn drop(&mut self) {
        if let Some(discard) = self.discard.take().filter(|_| !self.may_be_referenced) {
            discard(self.parts.unused());
        }
    }
}

impl Upload {
    pub(crate) fn new(space: Arc<SpillSpace>, geometry: Geometry) -> Upload {
        Upload {
            space,
            geometry,
            state: Mutex::default(),
        }
    }

    /// Writes a page to the temporary file.
    pub(crate) fn save(&self, page: &Page) -> Result<SpillBlock, EngineError> {
        self.space.append(&page.to_disk())
    }

    /// Reads a page from the temporary file.
    pub(crate) fn read(&self, id: PageId, block: SpillBlock) -> Result<Page, EngineError> {
        Ok(Page::from_disk(self.space.read(block)?.into(), id)?)
    }

    /// Sets the saved pages that the driver must store.
    pub(crate) fn set_pages(&self, mut pages: Vec<(PageGroup, PageId, SpillBlock)>, serial: u64) {
        pages.sort_unstable_by_key(|(group, id, _)| (*group, *id));
        let mut state = self.state.lock();
        (state.pages, state.serial) = (pages, serial);
    }

    /// Starts or restarts the upload at the first page. `random` makes the blob ids unique. If the commit never
    /// happens, `discard` receives the blobs that the driver must remove.
    pub fn begin(&self, random: u64, discard: Discard) {
        let mut state = self.state.lock();
        state.blobs = Some(Blobs {
            parts: Parts::of_commit(state.serial, random, self.geometry),
            added: 0,
            staged: state
                .pages
                .partition_point(|(group, ..)| *group == PageGroup::Staged),
            is_stored: false,
            may_be_referenced: false,
            discard: Some(discard),
        });
    }

    /// The next part to store. A blob's parts must be stored in this order.
    pub fn take_part(&self) -> Result<Option<LoadPart>, EngineError> {
        let state = &mut *self.state.lock();
        let Some(blobs) = &mut state.blobs else {
            return Ok(None);
        };
        while let Some(&(group, id, block)) = state.pages.get(blobs.added) {
            let begins_group = state.pages[blobs.added.saturating_sub(1)].0 != group;
            if let Some(part) = blobs.parts.take(begins_group) {
                return Ok(Some(part));
            }
            let mut page = self.read(id, block)?;
            // Stamp twice to clear both the page's LSN and its previous LSN.
            (0..2).for_each(|_| page.stamp(VolumeId::default(), Lsn::NONE));
            blobs.parts.add(vec![page]);
            blobs.added += 1;
        }
        Ok(blobs.parts.take(true))
    }

    /// Reports that a write quorum has stored every part.
    pub fn finish(&self) {
        let mut state = self.state.lock();
        state.pages = Vec::new();
        if let Some(blobs) = &mut state.blobs {
            blobs.is_stored = true;
        }
    }

    pub(crate) fn is_stored(&self) -> bool {
        (self.state.lock().blobs.as_ref()).is_some_and(|blobs| blobs.is_stored)
    }

    /// Whether some staged pages have no reference yet.
    pub(crate) fn has_staged_pages(&self) -> bool {
        (self.state.lock().blobs.as_ref()).is_some_and(|blobs| blobs.staged > 0)
    }

    /// Logs references for the next few staged pages.
    pub(crate) fn log_staged_references(&self, work: &mut MtrBuilder<'_>) {
        if let Some(blobs) = &mut self.state.lock().blobs {
            blobs.may_be_referenced = true;
            blobs
                .next_staged()
                .into_iter()
                .for_each(|pages| refer(work, pages));
        }
    }

    /// Records that the MTR of [`Upload::log_staged_references`] was appended.
    pub(crate) fn confirm_staged_references(&self) {
        if let Some(blobs) = &mut self.state.lock().blobs
            && let Some((blob, count)) = blobs.next_staged().map(|(id, pages)| (id, pages.len()))
        {
            blobs.parts.mark_referenced(blob, count);
            (blobs.staged, blobs.may_be_referenced) = (blobs.staged - count, false);
        }
    }

    /// Logs a reference for each page that was not staged.
    pub(crate) fn log_references(&self, work: &mut MtrBuilder<'_>) {
        if let Some(blobs) = &mut self.state.lock().blobs {
            blobs.may_be_referenced = true;
            blobs.parts.waiting().for_each(|pages| refer(work, pages));
        }
    }

    /// Records that the MTR with the references was not appended.
    pub(crate) fn forget_references(&self) {
        if let Some(blobs) = &mut self.state.lock().blobs {
            blobs.may_be_referenced = false;
        }
    }
}
