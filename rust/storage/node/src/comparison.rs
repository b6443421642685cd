//! Compares the pages that a copy has received with those of a second peer, the *witness*.
//!
//! Checksums find bytes that changed on a disk. They miss a page that was already wrong when its source computed the
//! checksum, and a refill would spread that page. The receiver sends the witness a [`PartDigest`].
//!
//! The comparison skips free pages, pages that the witness cannot read, and a part whose LSN is below the GC
//! horizon. A restart or a new epoch forgets a dispute.

use std::sync::OnceLock;

use aurora_page::{Lsn, Page, PageId, canonical, crc32c};
use aurora_redo::{BlobId, History, Op, PgId};
use aurora_store::{Export, NodeStore, PageChain, StoreError};
use serde::{Deserialize, Serialize};

/// The most changed pages of one export that are compared. Only an export of nearly empty pages has more.
const COMPARED_MAX: usize = 4096;
/// One in this many bulk-loaded pages is compared. The blob's digest covers their bytes, so the sample only has to show
/// that the records lead to them.
const LOADED_COMPARED_EVERY: usize = 64;

/// Calls a function once with each index below a count. A driver with threads may spread the calls over them.
pub type ForEach = fn(usize, &(dyn Fn(usize) + Sync));

/// The results of `work` that are not `None`, in the order of their items.
fn filter_map<I: Sync, T: Send + Sync>(
    for_each: ForEach,
    items: &[I],
    work: impl Fn(&I) -> Option<T> + Sync,
) -> Vec<T> {
    let results = Vec::from_iter(items.iter().map(|_| OnceLock::new()));
    for_each(items.len(), &|at| _ = results[at].set(work(&items[at])));
    let take = |result: OnceLock<_>| result.into_inner().expect("every index is visited");
    results.into_iter().filter_map(take).collect()
}

/// The pages of an export that are compared.
fn pages_to_compare(export: &Export) -> Vec<PageId> {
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

/// A received page as read back from the receiver's disk.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum ReadBack {
    /// The read succeeded, and the page has this digest.
    Page(u32),
    /// A record of the page is missing.
    Gap,
    /// The read failed for another reason.
    Unreadable,
}

impl ReadBack {
    /// Classifies a read. `None` if the version is below the GC horizon, so that there is nothing to compare.
    fn of(read: Result<Page, StoreError>) -> Option<ReadBack> {
        match read {
            Ok(page) => Some(ReadBack::Page(digest_of(&page))),
            Err(StoreError::BelowFloor { .. }) => None,
            Err(StoreError::Gap { .. }) => Some(ReadBack::Gap),
            Err(_) => Some(ReadBack::Unreadable),
        }
    }

    /// Compares the page with the witness's version. A witness that cannot read its own version has no objection.
    fn mismatch(
        &self,
        witness: &NodeStore,
        (page, at, history): (PageId, Lsn, &History),
    ) -> Option<Mismatch> {
        let theirs = witness.materialise(page, at, history).ok()?;
        // Each copy discards free pages at a different time.
        let is_free = || witness.is_free(page, at, history);
        match self {
            ReadBack::Page(ours) => {
                (*ours != digest_of(&theirs) && !is_free()).then_some(Mismatch::Page(page, at))
            }
            ReadBack::Gap if is_free() => None,
            ReadBack::Gap | ReadBack::Unreadable => Some(Mismatch::Unreadable(page)),
        }
    }
}

/// Compares the digest of a received blob with the witness's, if the witness can read that.
fn blob_mismatch(witness: &NodeStore, blob: BlobId, digest: u32) -> Option<Mismatch> {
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
    /// Pages are compared as of this LSN, which is not below the end of the transfer's range.
    pub(crate) at: Lsn,
    pub(crate) resume: Option<PageId>,
}

/// The checksums of a part's pages and blobs, as its receiver has stored them.
#[derive(Debug, Serialize, Deserialize)]
pub struct PartDigest {
    pub(crate) part: PartId,
    pages: Vec<(PageId, ReadBack)>,
    blobs: Vec<(BlobId, u32)>,
}

impl PartDigest {
    /// Reads imported pages back. `None` if there is nothing to compare.
    pub(crate) fn of(
        store: &NodeStore,
        part: PartId,
        exports: &[Export],
        history: &History,
        for_each: ForEach,
    ) -> Result<Option<PartDigest>, StoreError> {
        let read_back = |page: &PageId| {
            let read = store.materialise(*page, part.at, history);
            Some((*page, ReadBack::of(read)?))
        };
        let pages = Vec::from_iter(exports.iter().flat_map(pages_to_compare));
        let (pages, mut blobs) = (filter_map(for_each, &pages, read_back), Vec::new());
        for blob in exports.iter().flat_map(|export| &export.blobs) {
            blobs.push((*blob, store.blob_digest(*blob)?.0));
        }
        Ok((pages.len() + blobs.len() > 0).then_some(PartDigest { part, pages, blobs }))
    }

    /// The first difference from the witness's copy.
    pub(crate) fn mismatch(
        &self,
        witness: &NodeStore,
        history: &History,
        for_each: ForEach,
    ) -> Option<Mismatch> {
        let of_blob = |(blob, ours): &(BlobId, u32)| blob_mismatch(witness, *blob, *ours);
        let of_page = |(page, ours): &(PageId, ReadBack)| {
            ours.mismatch(witness, (*page, self.part.at, history))
        };
        (self.blobs.iter().find_map(of_blob))
            .or_else(|| filter_map(for_each, &self.pages, of_page).first().copied())
    }
}

fn digest_of(page: &Page) -> u32 {
    crc32c(&canonical(page))
}
