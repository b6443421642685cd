//! Copies one part of a backfill from node to node. Between storage servers, the data passes through the writer.

use aurora_node::Blob;
use aurora_os::error::{Error, Result};
use aurora_page::{Lsn, PageId};
use aurora_proto::NodeId;
use aurora_redo::{BlobId, PgId};
use aurora_store::Export;

use crate::abandoned_pages::{self, PartRequest};
use crate::link::blob_transfer::{BlobCopyError, copy_blob};
use crate::link::{NodeLink, Nodes};
use crate::remote::work::{RequiredState, Work};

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
type Copied = (Option<PageId>, u64);

impl NodeLink {
    /// Whether a node's copy has the current timeline up to `lsn`, and no known corruption that awaits a repair.
    pub fn takes_backfill(&self, node: NodeId, pg: PgId, lsn: Lsn) -> bool {
        match &self.nodes {
            Nodes::Local(_) => (self.volume.node(node))
                .is_some_and(|it| it.has_upto(pg, lsn) && it.store.damage().is_empty()),
            Nodes::Remote(remote) => remote.has_upto(pg, node, lsn),
        }
    }

    /// Copies a part and its blobs. The caller holds the maintenance lock.
    pub fn backfill(&self, transfer: Transfer, request: PartRequest) -> Result<Copied> {
        let Transfer {
            pg,
            epoch,
            from,
            to,
        } = transfer;
        let gone = |id: NodeId| Error::corrupt(format!("{id} is gone"));
        let Nodes::Remote(remote) = &self.nodes else {
            let node = |id| self.volume.node(id).ok_or_else(|| gone(id));
            let (from, to) = (node(from)?, node(to)?);
            return copy_part(
                abandoned_pages::export(&from.store, &request)?,
                |export| Ok(abandoned_pages::import(&to.store, export)?),
                |blob| {
                    let copied = copy_blob(&from.store, &to.store, blob, epoch);
                    Ok(copied.map_err(BlobCopyError::into_error)?)
                },
            );
        };
        let routes = remote.client.routes();
        let route = |id| (routes.iter().find(|it| it.id() == id)).ok_or_else(|| gone(id));
        let (from, to) = (route(from)?, route(to)?);
        let state = || RequiredState {
            epoch,
            groups: vec![(pg, Lsn::NONE)],
        };
        copy_part(
            remote.work(from, &Work::ExportAbandoned(state(), request))?,
            |export| remote.work(to, &Work::ImportAbandoned(state(), export.clone())),
            |blob| {
                let blob: Blob = remote.work(from, &Work::BlobPages(pg, blob))?;
                let bytes = blob.bytes();
                let stored = remote.work::<()>(to, &Work::StoreBlob(state(), blob));
                stored.map(|()| bytes)
            },
        )
    }
}

fn copy_part(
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
