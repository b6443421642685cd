//! Copies one part of a backfill from node to node.

use aurora_os::error::{Error, Result};
use aurora_page::PageId;
use aurora_proto::NodeId;
use aurora_redo::{BlobId, PgId};
use aurora_store::Export;

/// The most blobs that one step copies.
const BLOBS_PER_STEP: usize = 4;

/// The group and the two nodes of a step.
#[derive(Clone, Copy)]
pub struct Transfer {
    /// The protection group.
    pub pg: PgId,
    /// The volume epoch.
    pub epoch: u64,
    /// The node that has the pages.
    pub from: NodeId,
    /// The node that receives them.
    pub to: NodeId,
}

/// The page at which the next part begins, if there is one, and the bytes that this part has cost.
pub type Copied = (Option<PageId>, u64);

pub(super) fn gone(id: NodeId) -> Error {
    Error::corrupt(format!("{id} is gone"))
}

pub(super) fn copy_part(
    (export, mut bytes): (Export, u64),
    import: impl Fn(&Export) -> Result<Vec<BlobId>>,
    copy_blob: impl Fn(BlobId) -> Result<u64>,
) -> Result<Copied> {
    if export.chains.is_empty() {
        return Ok((export.next, bytes));
    }
    // Blobs may total gigabytes, so copy few at a time, and let other maintenance run before the part is read again.
    let missing = import(&export)?;
    for blob in missing.iter().take(BLOBS_PER_STEP) {
        bytes += copy_blob(*blob)?;
    }
    let again = missing.first().map(|_| export.chains[0].page);
    Ok((again.or(export.next), bytes))
}
