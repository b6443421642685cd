//! Passes messages to a machine's storage nodes, and records the LSNs, fences and blobs that they acknowledge, for the
//! checkers.

use aurora_node::{Caller, NodeServer, Out, Reply, ToInstance, ToNode};
use aurora_page::Lsn;
use aurora_proto::NodeId;
use aurora_redo::PgId;

use crate::storage::machine::Machine;

/// The groups whose logs a message may truncate.
pub(crate) fn truncated_by(message: &ToNode) -> Vec<PgId> {
    match message {
        ToNode::Fence { pg, .. } => vec![*pg],
        ToNode::Install { pgs, .. } => pgs.clone(),
        _ => Vec::new(),
    }
}

impl Machine {
    /// Delivers a message to one of the machine's nodes and returns the node's output.
    pub fn handle(&mut self, id: NodeId, from: Caller, message: ToNode) -> Vec<Out> {
        if self.log.is_none() || self.alive(id).is_none() {
            return Vec::new();
        }
        let truncated = truncated_by(&message);
        let handled = self.server().handle((id, from), message, || Ok(()));
        let outs = handled.unwrap_or_else(|error| vec![Out::Failed(error)]);
        self.observe_truncation(id, &truncated, &outs);
        self.observe(outs)
    }

    /// A fence or a new epoch may truncate the logs of copies. Lowers their recorded acknowledgements to match, so that
    /// the checkers do not require the truncated records.
    pub(crate) fn observe_truncation(&mut self, id: NodeId, truncated: &[PgId], outs: &[Out]) {
        let is_stale = |out: &Out| matches!(out, Out::Reply(Reply { message, .. }) if matches!(message, ToInstance::Stale { .. }));
        for pg in truncated.iter().filter(|_| !outs.iter().any(is_stale)) {
            let scl = self.nodes.get(&id).map_or(Lsn::MAX, |it| it.scl(*pg));
            (self.acked.entry((id, *pg))).and_modify(|it| *it = scl.min(*it));
        }
    }

    /// Writes all accepted entries to the WAL, syncs it and returns the resulting replies.
    pub fn sync(&mut self) -> Vec<Out> {
        let synced = self.server().sync();
        self.observe(synced.unwrap_or_else(|error| vec![Out::Failed(error)]))
    }

    pub(crate) fn observe(&mut self, outs: Vec<Out>) -> Vec<Out> {
        for out in &outs {
            let Out::Reply(Reply { node, message, .. }) = out else {
                continue;
            };
            let (pg, scl) = match message {
                ToInstance::Ack(ack) if ack.epoch < self.last_backtrack.0 => {
                    (ack.pg, ack.scl.min(self.last_backtrack.1))
                }
                ToInstance::Ack(ack) => (ack.pg, ack.scl),
                ToInstance::Inventory { inventory, .. } => {
                    let promised = self.promised.entry((*node, inventory.pg)).or_default();
                    *promised = inventory.epoch.max(*promised);
                    (inventory.pg, inventory.scl)
                }
                ToInstance::BlobStored { blob } => {
                    self.blobs.insert((*node, *blob));
                    continue;
                }
                _ => continue,
            };
            let acked = self.acked.entry((*node, pg)).or_default();
            *acked = scl.max(*acked);
        }
        outs
    }
}
