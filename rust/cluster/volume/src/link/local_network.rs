//! Carries messages to and between the nodes of this process. They are those that storage servers exchange, but a
//! delivery is a call, and nothing is serialized.
//!
//! Only blobs travel differently. One may not fit in memory, so it is copied from file to file, before the message
//! that refers to it is delivered. No SCL passes a reference without its blob.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_coordinator::{Conversation, Envelope};
use aurora_node::ToNode;
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_map;
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_proto::{Manifest, NodeId, Summary};
use aurora_redo::{BlobId, PgId};

use crate::link::blob_transfer::{BlobCopyError, copy_blob};
use crate::node::Node;
use crate::volume::ClusterVolume;
use crate::volume::log_device::{Device, device_of};

/// The most blobs that one step copies, in parallel. Those of one message may total gigabytes.
const BLOBS_PER_STEP: usize = 3;

/// The nodes of this process and their devices, under one manifest. Its user holds the maintenance lock, or opens the
/// volume, so that no garbage collection comes between two steps.
pub struct LocalNetwork {
    nodes: Arc<[Arc<Node>]>,
    devices: Arc<[Arc<Device>]>,
    epoch: u64,
}

/// Why a conversation has ended early.
pub type Undelivered = aurora_coordinator::Undelivered<Error>;

impl LocalNetwork {
    /// Connects these nodes, and tells them the manifest.
    pub fn new(
        manifest: &Manifest,
        nodes: Arc<[Arc<Node>]>,
        devices: Arc<[Arc<Device>]>,
    ) -> LocalNetwork {
        for device in devices.iter() {
            let mut host = device.host.lock();
            host.configure(manifest);
            host.for_each = compare_in_parallel;
        }
        LocalNetwork {
            nodes,
            devices,
            epoch: manifest.epoch,
        }
    }

    /// Connects the nodes of an open volume.
    pub fn of(volume: &ClusterVolume, manifest: &Manifest) -> LocalNetwork {
        LocalNetwork::new(manifest, volume.nodes(), volume.devices())
    }

    /// Returns a node and its device, or an error if the node is lost or unreachable.
    pub fn reach(&self, id: NodeId) -> Result<(&Node, &Device)> {
        let is_it = |it: &&Arc<Node>| it.id() == id && it.is_readable();
        match (self.nodes.iter().find(is_it)).zip(device_of(&self.devices, id)) {
            Some((node, device)) => Ok((node, device)),
            None => Err(Error::corrupt(format!(
                "cannot copy data to or from {id}: the node or its WAL is missing"
            ))),
        }
    }

    /// What a node's copy of a group can tell its peers.
    pub fn summary(&self, id: NodeId, pg: PgId) -> Option<Summary> {
        self.reach(id).ok()?.1.host.lock().summary(id, pg)
    }

    /// Takes steps until the conversation has ended.
    pub fn finish(&self, conversation: &mut Conversation) -> Result<(), Undelivered> {
        while conversation.next_message().is_some() {
            self.step(conversation)?;
        }
        Ok(())
    }

    /// Delivers one message, or copies a few of its blobs. A failure ends the conversation.
    pub fn step(&self, conversation: &mut Conversation) -> Result<(), Undelivered> {
        let Some(envelope) = conversation.undelivered.pop() else {
            return Ok(());
        };
        let stepped = self.carry(envelope, conversation);
        stepped.inspect_err(|_| conversation.end())
    }

    fn carry(
        &self,
        mut envelope: Envelope,
        conversation: &mut Conversation,
    ) -> Result<(), Undelivered> {
        let Envelope { from, to, .. } = envelope;
        if let ToNode::WantBlob { asker, blob, .. } = envelope.message {
            return self.copy_blobs((to, asker), &[blob], conversation);
        }
        let (node, device) = self.reach(to).map_err(failure_of(to))?;
        if envelope.blobs.is_empty() {
            envelope.blobs = missing_blobs(node, &envelope.message, &conversation.verified);
        }
        if !envelope.blobs.is_empty() {
            let rest = envelope.blobs.len().saturating_sub(BLOBS_PER_STEP);
            self.copy_blobs((from, to), &envelope.blobs.split_off(rest), conversation)?;
            conversation.undelivered.push(envelope);
            return Ok(());
        }
        let mismatch = match &envelope.message {
            ToNode::Compared { mismatch, .. } => *mismatch,
            _ => None,
        };
        conversation.deliver(envelope, |message| device.request(node, message))?;
        // A node reports a dispute only once.
        let dispute = mismatch.map(|it| Error::corrupt(format!("{it} between {to} and {from}")));
        dispute.map(failure_of(to)).map_or(Ok(()), Err)
    }

    /// Copies blobs, apart from those that the receiver has intact.
    fn copy_blobs(
        &self,
        (from, to): (NodeId, NodeId),
        blobs: &[BlobId],
        conversation: &mut Conversation,
    ) -> Result<(), Undelivered> {
        let store = |id| Ok(&*self.reach(id).map_err(failure_of(id))?.0.store);
        let (source, target) = (store(from)?, store(to)?);
        let copy = |blob: &BlobId| copy_blob(source, target, *blob, self.epoch);
        for copied in parallel_map("aurora-copy", blobs, copy) {
            conversation.bytes += copied.map_err(|error| match error {
                BlobCopyError::Source(error) => failure_of(from)(error.into()),
                BlobCopyError::Target(error) => failure_of(to)(error.into()),
            })?;
        }
        conversation.verified.extend(blobs);
        Ok(())
    }
}

/// Spreads the comparison of a part's pages over a few threads, so that one builds pages while another waits for the
/// disk.
fn compare_in_parallel(count: usize, work: &(dyn Fn(usize) + Sync)) {
    const THREADS_MAX: usize = 3;
    const PAGES_PER_THREAD_MIN: usize = 128;
    let share = count.div_ceil(THREADS_MAX).max(PAGES_PER_THREAD_MIN);
    let firsts = Vec::from_iter((0..count).step_by(share));
    parallel_map("aurora-compare", &firsts, |first| {
        for index in *first..count.min(first + share) {
            yield_cpu();
            work(index);
        }
    });
}

fn failure_of(node: NodeId) -> impl Fn(Error) -> Undelivered {
    move |error| Undelivered { node, error }
}

/// The blobs that a node needs before it may take a message.
fn missing_blobs(node: &Node, message: &ToNode, verified: &BTreeSet<BlobId>) -> Vec<BlobId> {
    let blobs = match message {
        ToNode::Compared { part, .. } => node.with_state(|state| state.blobs_of_held(part)),
        message => message.blobs(),
    };
    // A corrupt blob may be the reason why a page needs a patch, so it is not enough that its file exists.
    let is_patch = matches!(message, ToNode::Patch { .. });
    let is_missing =
        |blob: &BlobId| is_patch && !verified.contains(blob) || !node.store.has_blob(*blob);
    blobs.into_iter().filter(is_missing).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[test]
    fn each_page_is_compared_once_whichever_thread_has_it() {
        for count in [0, 1, 128, 129, 384, 1000] {
            let visits = Vec::from_iter((0..count).map(|_| AtomicU64::new(0)));
            compare_in_parallel(count, &|at| _ = visits[at].fetch_add(1, Ordering::Relaxed));
            assert!(visits.iter().all(|it| it.load(Ordering::Relaxed) == 1));
        }
    }
}
