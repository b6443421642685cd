//! Delivers the messages with which one storage node in this process copies data from another. The messages are passed
//! in memory, without serialization.

use std::sync::Arc;

use aurora_coordinator::first_request;
use aurora_node::{Out, ToNode};
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_map;
use aurora_proto::{Job, Manifest, NodeId, NodeSet};
use aurora_redo::BlobId;
use aurora_store::StoreError;
use aurora_volume::link::blob_transfer::{BlobCopyError, copy_blob};
use aurora_volume::node::Node;
use aurora_volume::volume::log_device::{Device, device_of};

/// Routes repair messages between a volume's local nodes and WAL devices, within one epoch.
pub(crate) struct Exchange {
    pub(crate) nodes: Arc<[Arc<Node>]>,
    devices: Arc<[Arc<Device>]>,
    pub(crate) epoch: u64,
    pub(crate) tails: NodeSet,
    pub(crate) segment_pages: u64,
}

impl Exchange {
    /// Creates an exchange, and passes the manifest's log-only nodes and retained timelines to each device's host.
    pub(crate) fn new(
        manifest: &Manifest,
        nodes: Arc<[Arc<Node>]>,
        devices: Arc<[Arc<Device>]>,
    ) -> Exchange {
        for device in devices.iter() {
            device.host.lock().configure(manifest);
        }
        Exchange {
            nodes,
            devices,
            epoch: manifest.epoch,
            tails: manifest.tails(),
            segment_pages: manifest.segment_pages,
        }
    }

    /// Returns a node and its device, or an error if the node is lost or unreachable.
    pub(crate) fn reach(&self, id: NodeId) -> Result<(&Node, &Device)> {
        let node = self
            .nodes
            .iter()
            .find(|it| it.id() == id && it.is_readable());
        match node.zip(device_of(&self.devices, id)) {
            Some((node, device)) => Ok((node, device)),
            None => Err(Error::corrupt(format!(
                "cannot copy data to or from {id}: the node or its WAL is missing"
            ))),
        }
    }

    /// Builds the message that asks a repair job's source node for the first part of the data.
    pub(crate) fn first_request(&self, job: &Job) -> ToNode {
        first_request(job, self.epoch, self.tails, self.segment_pages)
    }

    /// Delivers a message to a node, makes its effects durable, and returns the node's outgoing messages. `on_stored`
    /// can verify copied data after it is stored.
    pub(crate) fn deliver(
        &self,
        to: NodeId,
        message: ToNode,
        on_stored: &dyn Fn(&ToNode) -> Result<()>,
    ) -> Result<Vec<Out>> {
        let (node, device) = self.reach(to)?;
        let outs = device.request(node, message, on_stored)?;
        node.write_owed_states()?;
        // Fail if the node's directory has disappeared, even though the writes to its open files succeeded.
        match node.is_alive() {
            true => Ok(outs),
            false => Err(Error::corrupt(format!("{to} is gone"))),
        }
    }

    /// Returns a node's answer to a request for data, or `None` if the node lacks some of that data.
    pub(crate) fn fetch(&self, from: NodeId, request: ToNode) -> Result<Option<ToNode>> {
        let (node, device) = self.reach(from)?;
        let mut outs = device.request(node, request, &|_| Ok(()))?;
        Ok(Out::take_for_peer(&mut outs))
    }

    /// The blobs that a message refers to and a node lacks. A copy must have a blob before its SCL advances past a
    /// record that refers to the blob.
    pub(crate) fn missing_blobs(&self, to: NodeId, message: &ToNode) -> Result<Vec<BlobId>> {
        let store = &self.reach(to)?.0.store;
        let blobs = message.blobs().into_iter();
        Ok(blobs.filter(|blob| !store.has_blob(*blob)).collect())
    }

    /// Copies blobs between two nodes, skipping those that the receiver already has intact. Returns the bytes copied.
    pub(crate) fn copy_blobs(&self, (from, to): (NodeId, NodeId), blobs: &[BlobId]) -> Result<u64> {
        let (from, to) = (self.reach(from)?.0, self.reach(to)?.0);
        let copy = |blob: &BlobId| copy_blob(&from.store, &to.store, *blob, self.epoch);
        let copied: Result<u64, BlobCopyError> = blobs.iter().map(copy).sum();
        Ok(copied.map_err(BlobCopyError::into_error)?)
    }

    /// Copies blobs in parallel, each from a different peer. Skips a blob that its peer cannot read.
    pub(crate) fn gather_blobs(&self, to: NodeId, blobs: &[BlobId]) -> Result<u64> {
        let from = |(turn, blob): (usize, &BlobId)| {
            let mut peers = self.peers_with(to, *blob).into_iter().cycle();
            Some((peers.nth(turn)?, *blob))
        };
        let asked: Vec<(&Node, BlobId)> = blobs.iter().enumerate().filter_map(from).collect();
        let to = self.reach(to)?.0;
        let copied = parallel_map("aurora-copy", &asked, |(peer, blob)| {
            match copy_blob(&peer.store, &to.store, *blob, self.epoch) {
                Err(BlobCopyError::Source(_)) => Ok(0),
                copied => copied.map_err(BlobCopyError::into_error),
            }
        });
        Ok(copied.into_iter().sum::<Result<u64, StoreError>>()?)
    }

    /// The reachable nodes, other than `of`, that have a blob.
    pub(crate) fn peers_with(&self, of: NodeId, blob: BlobId) -> Vec<&Node> {
        let has = |node: &&Node| node.id() != of && node.is_readable() && node.store.has_blob(blob);
        self.nodes.iter().map(|node| &**node).filter(has).collect()
    }
}
