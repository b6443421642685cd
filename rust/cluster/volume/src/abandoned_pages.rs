//! A node's two sides of a backfill: it reads or stores the page versions that only abandoned timelines need.

use std::sync::Arc;

use aurora_page::PageId;
use aurora_redo::{BlobId, History, Op};
use aurora_store::{Export, NodeStore, StoreError};
use serde::{Deserialize, Serialize};

/// About how many bytes of page versions one part examines.
const PART_BYTES: u64 = 4 << 20;

/// Asks for the next part of a group's pages.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PartRequest {
    /// The first page and the last.
    pub pages: (PageId, PageId),
    /// The abandoned timelines, and the snapshots on them.
    pub wanted: Vec<History>,
    /// The timeline that the receiver has already.
    pub current: History,
}

/// Returns the next part, and the bytes that were examined for it.
pub fn export(store: &NodeStore, request: &PartRequest) -> Result<(Export, u64), StoreError> {
    let ((first, last), current) = (request.pages, &request.current);
    let wanted: Vec<_> = request.wanted.iter().cloned().map(Arc::new).collect();
    let mut export = store.export_needed(first..=last, PART_BYTES, &wanted)?;
    let examined = export.bytes();
    // Every full copy retains what an abandoned timeline shares with the current one, so leave out the other pages.
    export.chains.retain(|chain| {
        let images = chain.images.iter().map(|it| (it.origin, it.lsn));
        let mut versions = images.chain(chain.records.iter().map(|it| (it.origin, it.lsn)));
        versions.any(|(origin, lsn)| !current.contains(origin, lsn))
    });
    let records = export.chains.iter().flat_map(|chain| &chain.records);
    export.blobs = records.filter_map(|it| Op::blob_in(&it.op)).collect();
    export.blobs.sort_unstable();
    export.blobs.dedup();
    Ok((export, examined))
}

/// Stores a part, unless the node lacks blobs that it refers to. Returns those blobs. No garbage collection may run
/// meanwhile, because it would remove a blob that nothing refers to yet.
pub fn import(store: &NodeStore, export: &Export) -> Result<Vec<BlobId>, StoreError> {
    let mut missing = export.blobs.clone();
    missing.retain(|blob| !store.has_blob(*blob));
    if missing.is_empty() {
        store.import(export)?;
    }
    Ok(missing)
}
