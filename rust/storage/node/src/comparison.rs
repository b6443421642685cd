//! Compares the pages that a copy has received with those of a second peer, the *witness*.
//!
//! Checksums find bytes that changed on a disk. They miss a page that was already wrong when its source computed the
//! checksum, and a refill would spread that page. Nodes in one process compare the pages themselves. Storage servers
//! send a [`PartDigest`].
//!
//! The comparison skips free pages, pages that the witness cannot read, and a transfer whose LSN is below the GC
//! horizon. A restart or a new epoch forgets a dispute.

use aurora_page::{Lsn, Page, PageId, canonical, crc32c};
use aurora_redo::{BlobId, History, Op, PgId};
use aurora_store::{Export, NodeStore, PageChain, StoreError};
use serde::{Deserialize, Serialize};

/// The most changed pages of one export that are compared. Only an export of nearly empty pages has more.
const COMPARED_MAX: usize = 4096;
/// One in this many bulk-loaded pages is compared. The blob's digest covers their bytes, so the sample only has to show
/// that the records lead to them.
const LOADED_COMPARED_EVERY: usize = 64;

/// The pages of an export that are compared.
pub fn pages_to_compare(export: &Export) -> Vec<PageId> {
    let is_only_in_blob = |chain: &&PageChain| {
        chain.images.is_empty()
            && matches!(&chain.records[..], [only] if Op::blob_in(&only.op).is_some())
    };
    let (loaded, changed): (Vec<_>, Vec<_>) = export.chains.iter().partition(is_only_in_blob);
    let every = changed.len().div_ceil(COMPARED_MAX).max(1);
    let loaded = loaded.into_iter().step_by(LOADED_COMPARED_EVERY);
    let chains = changed.into_iter().step_by(every).chain(loaded);
    chains.map(|chain| chain.page).collect()
}

/// A received page as read back from the receiver's disk. `T` is the page or its digest.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ReadBack<T> {
    /// The read succeeded.
    Page(T),
    /// A record of the page is missing.
    Gap,
    /// The read failed for another reason.
    Unreadable,
}

impl<T> ReadBack<T> {
    /// Classifies a read. `None` if the version is below the GC horizon, so that there is nothing to compare.
    pub fn of(read: Result<T, &StoreError>) -> Option<ReadBack<T>> {
        match read {
            Ok(page) => Some(ReadBack::Page(page)),
            Err(StoreError::BelowFloor { .. }) => None,
            Err(StoreError::Gap { .. }) => Some(ReadBack::Gap),
            Err(_) => Some(ReadBack::Unreadable),
        }
    }

    /// Compares the page with the witness's version. A witness that cannot read its own version has no objection.
    pub fn mismatch(
        &self,
        witness: &NodeStore,
        (page, at, history): (PageId, Lsn, &History),
        is_same: impl FnOnce(&T, &Page) -> bool,
    ) -> Option<Mismatch> {
        let theirs = witness.materialise(page, at, history).ok()?;
        // Each copy discards free pages at a different time.
        let is_free = || witness.is_free(page, at, history);
        match self {
            ReadBack::Page(ours) => {
                (!is_same(ours, &theirs) && !is_free()).then_some(Mismatch::Page(page, at))
            }
            ReadBack::Gap if is_free() => None,
            ReadBack::Gap | ReadBack::Unreadable => Some(Mismatch::Unreadable(page)),
        }
    }
}

/// Compares the digest of a received blob with the witness's, if the witness can read that.
pub fn blob_mismatch(witness: &NodeStore, blob: BlobId, digest: u32) -> Option<Mismatch> {
    (witness.blob_digest(blob).ok()?.0 != digest).then_some(Mismatch::Blob(blob))
}

/// Why a witness does not confirm a part of a transfer.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum Mismatch {
    /// Both nodes can read the page at this LSN, and get different contents.
    #[error("page {0} at LSN {1} differs")]
    Page(PageId, Lsn),
    /// The digests of a blob differ.
    #[error("blob {0} differs")]
    Blob(BlobId),
    /// Only the witness can read the page.
    #[error("page {0} was copied from a peer, but cannot be read back")]
    Unreadable(PageId),
}

/// Identifies one part of a transfer of pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartId {
    pub(crate) pg: PgId,
    pub(crate) epoch: u64,
    /// The end of the transfer's range. Pages are compared as of this LSN.
    pub(crate) at: Lsn,
    pub(crate) resume: Option<PageId>,
}

/// The checksums of a part's pages and blobs, as its receiver has stored them.
#[derive(Debug, Serialize, Deserialize)]
pub struct PartDigest {
    pub(crate) part: PartId,
    pages: Vec<(PageId, ReadBack<u32>)>,
    blobs: Vec<(BlobId, u32)>,
}

impl PartDigest {
    /// Reads imported pages back. `None` if there is nothing to compare.
    pub(crate) fn of(
        store: &NodeStore,
        part: PartId,
        exports: &[Export],
        history: &History,
    ) -> Result<Option<PartDigest>, StoreError> {
        let read_back = |page| {
            let read = store.materialise(page, part.at, history);
            Some((page, ReadBack::of(read.as_ref().map(digest_of))?))
        };
        let pages = exports.iter().flat_map(pages_to_compare);
        let (pages, mut blobs) = (Vec::from_iter(pages.filter_map(read_back)), Vec::new());
        for blob in exports.iter().flat_map(|export| &export.blobs) {
            blobs.push((*blob, store.blob_digest(*blob)?.0));
        }
        Ok((pages.len() + blobs.len() > 0).then_some(PartDigest { part, pages, blobs }))
    }

    /// The first difference from the witness's copy.
    pub(crate) fn mismatch(&self, witness: &NodeStore, history: &History) -> Option<Mismatch> {
        let is_same = |ours: &u32, theirs: &Page| *ours == digest_of(theirs);
        let blobs = (self.blobs.iter()).map(|(blob, ours)| blob_mismatch(witness, *blob, *ours));
        let pages = (self.pages.iter())
            .map(|(page, ours)| ours.mismatch(witness, (*page, self.part.at, history), is_same));
        blobs.chain(pages).flatten().next()
    }
}

fn digest_of(page: &Page) -> u32 {
    crc32c(&canonical(page))
}
