//! Writes a blob, in parts, to the nodes of its protection group.

use std::sync::Arc;

use aurora_node::Blob;
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_outcomes;
use aurora_proto::NodeSet;
use aurora_redo::{BlobId, PgId};
use aurora_store::{BlobLayout, BlobPart, BlobWriter, StoreError};
use bytes::Bytes;

use crate::link::NodeLink;
use crate::node::Node;

/// A blob that is being stored.
pub(crate) struct BlobUpload {
    blob: BlobId,
    pg: PgId,
    layout: BlobLayout,
    /// The local nodes that have stored every part so far.
    copies: Vec<NodeUpload>,
    /// In a distributed cluster: the pages buffered so far. They are sent to the servers together with the last part.
    unsent: Vec<Bytes>,
    /// Set once the blob has lost its write quorum and the load has received the error.
    is_aborted: bool,
}

/// Options that come with the last part of a blob.
#[derive(Clone, Copy)]
pub(crate) struct LastPart {
    /// Whether the blob's files stay in the operating system's page cache. Applies only to nodes in this process.
    pub(crate) stays_cached: bool,
    /// The member process that sends the blob to the storage servers on the owner's behalf, if any
    /// (`LoadOptions::courier`).
    pub(crate) courier: Option<u64>,
}

/// The state of a blob's upload to one local node.
struct NodeUpload {
    node: Arc<Node>,
    /// The open blob file. `None` before the first part and after the last.
    writer: Option<BlobWriter>,
}

/// The parameters for finishing a blob.
#[derive(Clone, Copy)]
struct FinishOptions {
    epoch: u64,
    stays_cached: bool,
}

impl NodeUpload {
    /// Writes a part. The last part also records the epoch and makes the blob durable on this node.
    fn take(
        mut self,
        (blob, layout): (BlobId, &BlobLayout),
        part: &BlobPart,
        last: Option<FinishOptions>,
    ) -> Result<NodeUpload, StoreError> {
        let writer = match self.writer.take() {
            Some(writer) => writer,
            None => self.node.store.begin_blob(blob)?,
        };
        writer.write(part)?;
        match last {
            Some(last) if last.stays_cached => _ = writer.finish(layout, last.epoch)?,
            Some(last) => _ = writer.finish_uncached(layout, last.epoch)?,
            None => self.writer = Some(writer),
        }
        Ok(self)
    }
}

impl BlobUpload {
    /// Writes a part to all live copies in parallel. A copy that fails is dropped from the upload. Returns the last
    /// failure.
    fn write(&mut self, part: &BlobPart, last: Option<FinishOptions>) -> Option<Error> {
        let mut failed = None;
        let mut copies = std::mem::take(&mut self.copies);
        copies.retain(|copy| copy.node.is_readable() && copy.node.is_alive());
        let storing = (self.blob, &self.layout);
        let nodes = Vec::from_iter(copies.iter().map(|copy| copy.node.id()));
        let outcomes = parallel_outcomes(copies, |copy| copy.take(storing, part, last));
        for (node, taken) in nodes.into_iter().zip(outcomes) {
            match taken {
                Ok(Ok(copy)) => self.copies.push(copy),
                Ok(Err(error)) => failed = Some(Error::from(error)),
                Err(_) => {
                    let detail = format!("storing blob {} at {node} panicked", self.blob);
                    failed = Some(Error::Corrupt { detail });
                }
            }
        }
        failed
    }
}

impl NodeLink {
    /// Starts the upload of a blob.
    pub(crate) fn begin_blob(&self, blob: BlobId, pg: PgId) -> BlobUpload {
        let nodes = self.volume.nodes();
        let copies = nodes.iter().filter(|node| node.holds(pg)).cloned();
        BlobUpload {
            blob,
            pg,
            layout: BlobLayout::default(),
            copies: copies
                .map(|node| NodeUpload { node, writer: None })
                .collect(),
            unsent: Vec::new(),
            is_aborted: false,
        }
    }

    /// Appends compressed (sealed) pages to a blob. Returns the blob's id once all of it is durable on a write quorum,
    /// because only then may a log record refer to it. A copy that missed the blob fetches it from its peers before it
    /// accepts such a record.
    pub(crate) fn store_pages(
        &self,
        storing: &mut BlobUpload,
        sealed: Vec<Bytes>,
        last: Option<LastPart>,
    ) -> Result<Option<BlobId>> {
        let (id, pg) = (storing.blob, storing.pg);
        if storing.is_aborted {
            return Ok(None);
        }
        if let Some(remote) = self.servers() {
            storing.unsent.extend(sealed);
            if let Some(LastPart { courier, .. }) = last {
                let pages = std::mem::take(&mut storing.unsent);
                remote.store_blob(&self.volume, Blob { id, pg, pages }, courier)?;
            }
            return Ok(last.map(|_| id));
        }
        let part = storing.layout.add(&sealed);
        drop(sealed);
        let ending = last.map(|LastPart { stays_cached, .. }| FinishOptions {
            // Use the current epoch. Under an older one, a copy could garbage-collect the blob before a record refers
            // to it.
            epoch: self.volume.epoch(),
            stays_cached,
        });
        let failed = storing.write(&part, ending);
        let nodes: NodeSet = storing.copies.iter().map(|copy| copy.node.id()).collect();
        if !self.volume.is_write_quorum(pg, nodes) {
            (storing.is_aborted, storing.copies) = (true, Vec::new());
            return Err(failed.unwrap_or_else(|| self.volume.quorum_lost()));
        }
        Ok(last.map(|_| id))
    }
}
