//! Passes messages to a machine's storage nodes, and records the LSNs, fences and blobs that they acknowledge, for the
//! checkers.

use aurora_node::{Caller, Out, Reply, ToInstance, ToNode};
use aurora_proto::NodeId;

use crate::injected_bug::InjectedBug;
use crate::storage::machine::Machine;

impl Machine {
    /// Delivers a message to one of the machine's nodes and returns the node's output.
    pub fn handle(&mut self, id: NodeId, from: Caller, message: ToNode) -> Vec<Out> {
        if self.log.is_none() || self.alive(id).is_none() {
            return Vec::new();
        }
        self.handle_with_bug(id, from, message)
    }

    pub(super) fn deliver(&mut self, id: NodeId, from: Caller, message: ToNode) -> Vec<Out> {
        let truncated = match &message {
            ToNode::Fence { pg, .. } => vec![*pg],
            ToNode::Install { pgs, .. } => pgs.clone(),
            _ => Vec::new(),
        };
        let outs = self.host.handle(id, from, message);
        let is_stale = |out: &Out| matches!(out, Out::Reply(Reply { message, .. }) if matches!(message, ToInstance::Stale { .. }));
        for pg in truncated.into_iter().filter(|_| !outs.iter().any(is_stale)) {
            // A fence or a new epoch may truncate the copy's log. Lower its recorded acknowledgement to match, so that
            // the checkers do not require the truncated records.
            let scl = self.nodes[&id].scl(pg);
            self.acked
                .entry((id, pg))
                .and_modify(|it| *it = scl.min(*it));
        }
        self.observe(outs)
    }

    /// Writes all accepted entries to the WAL, syncs it and returns the resulting replies.
    pub fn sync(&mut self) -> Vec<Out> {
        let Some(mut group) = self.host.begin_sync() else {
            return Vec::new();
        };
        self.inject_into_wal(&mut group.entries);
        self.disk
            .set_skip_syncs(self.config.has(InjectedBug::AcknowledgeBeforeSync));
        let appended = group.append();
        self.disk.set_skip_syncs(false);
        let finish = || {
            let mut outs = self.host.finish_sync(group, appended?);
            outs.extend(self.host.write_owed_states()?);
            if self.unflushed_bytes() >= self.config.flush_bytes {
                self.host.flush()?;
            }
            Ok(self.observe(outs))
        };
        finish().unwrap_or_else(|error| vec![Out::Failed(error)])
    }

    fn observe(&mut self, mut outs: Vec<Out>) -> Vec<Out> {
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
        self.inject_into_replies(&mut outs);
        outs
    }
}
