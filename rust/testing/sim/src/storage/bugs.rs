//! Injects storage node bugs from outside, by altering the input and output of the production node code.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_node::{Caller, Out, Pages, Reply, ToInstance, ToNode};
use aurora_page::{Lsn, VolumeId};
use aurora_proto::{Job, NodeId};
use aurora_redo::{History, PgBatch};
use aurora_store::LogEntry;

use crate::injected_bug::InjectedBug;
use crate::storage::machine::Machine;

/// The number of messages by which `InventoryUnfenced` delays a fence.
const UNFENCED_MESSAGES: u32 = 12;

/// The state of the injected bugs.
#[derive(Debug, Default)]
pub(crate) struct Bugs {
    /// Fences that were answered but not applied yet, each with the number of messages left to wait.
    unfenced: Vec<(u32, NodeId, Caller, ToNode)>,
    /// The old epoch of each fenced writer, by instance id. `FenceIgnored` puts that epoch into acknowledgements, so
    /// that the writer accepts them.
    stale_epochs: BTreeMap<u64, u64>,
}

impl Machine {
    pub(super) fn handle_with_bug(
        &mut self,
        id: NodeId,
        from: Caller,
        mut message: ToNode,
    ) -> Vec<Out> {
        match (self.config.bug, &mut message) {
            (Some(InjectedBug::InventoryUnfenced), _) => return self.fence_late(id, from, message),
            (Some(InjectedBug::FenceIgnored), ToNode::Batch(batch)) => {
                return self.ignore_fence(id, from, Arc::clone(batch));
            }
            (Some(InjectedBug::HistoryIgnored), ToNode::Install { history, .. }) => {
                *history = Arc::new(History::new(VolumeId(1)));
            }
            (Some(InjectedBug::CopyDiverges), ToNode::Batch(batch)) if id == NodeId(2) => {
                diverge(Arc::make_mut(batch));
            }
            _ => {}
        }
        self.deliver(id, from, message)
    }

    /// Injected bug: returns the inventory (the copy's list of its records) at once, but applies the fence several
    /// messages later.
    fn fence_late(&mut self, id: NodeId, from: Caller, message: ToNode) -> Vec<Out> {
        let mut outs = Vec::new();
        for (left, node, from, fence) in std::mem::take(&mut self.bugs.unfenced) {
            match left {
                1 => outs.extend(self.deliver(node, from, fence)),
                _ => self.bugs.unfenced.push((left - 1, node, from, fence)),
            }
        }
        let own = self.incarnation(id);
        match (&message, self.alive(id)) {
            (
                &ToNode::Fence {
                    pg,
                    epoch,
                    incarnation,
                    ..
                },
                Some(node),
            ) if own == Some(incarnation) => {
                let copy = node.copy(pg);
                let (inventory, released) = (copy.survey(epoch), None);
                outs.extend((copy.state().epoch <= epoch).then_some(Out::Reply(Reply {
                    to: from,
                    node: id,
                    incarnation,
                    message: ToInstance::Inventory {
                        inventory,
                        released,
                        is_doubtful: false,
                    },
                })));
                (self.bugs.unfenced).push((UNFENCED_MESSAGES, id, from, message));
            }
            _ => outs.extend(self.deliver(id, from, message)),
        }
        outs
    }

    /// Injected bug: accepts a fenced writer's batch as if it had the copy's epoch.
    fn ignore_fence(&mut self, id: NodeId, from: Caller, mut batch: Arc<PgBatch>) -> Vec<Out> {
        let copy = self.nodes[&id].copies.get(&batch.pg);
        let Some(copy) = copy.filter(|copy| copy.state().epoch > batch.epoch) else {
            return self.deliver(id, from, ToNode::Batch(batch));
        };
        let (epoch, is_open) = (copy.state().epoch, copy.is_open());
        self.bugs.stale_epochs.insert(from.instance, batch.epoch);
        Arc::make_mut(&mut batch).epoch = epoch;
        let job = Job {
            pg: batch.pg,
            from: id,
            to: id,
            after: Lsn::NONE,
            upto: Lsn::NONE,
            pages: false,
        };
        let pages = Pages::default();
        let message = match is_open {
            true => ToNode::Batch(batch),
            false => ToNode::Replicate { job, batch, pages },
        };
        let mut outs = self.deliver(id, from, message);
        outs.retain(|out| !matches!(out, Out::Violation(_)));
        outs
    }

    /// Injected bug: replaces fences with empty batches before they are written to the WAL.
    pub(super) fn inject_into_wal(&self, entries: &mut [LogEntry]) {
        for entry in entries {
            if self.config.has(InjectedBug::FenceNotPersisted)
                && let LogEntry::Fence { tickets, .. } = entry
            {
                let empty = PgBatch {
                    pg: tickets[0].pg,
                    epoch: 0,
                    vdl: Lsn::NONE,
                    records: Vec::new(),
                };
                *entry = LogEntry::batch(Arc::new(empty), tickets.clone());
            }
        }
    }

    /// Rewrites or drops outgoing replies as the injected bug requires.
    pub(super) fn inject_into_replies(&self, outs: &mut Vec<Out>) {
        outs.retain_mut(|out| match out {
            Out::Reply(Reply { to, message, .. }) => match message {
                ToInstance::Ack(ack) => {
                    let stale = self.bugs.stale_epochs.get(&to.instance);
                    ack.epoch = stale.copied().unwrap_or(ack.epoch);
                    true
                }
                ToInstance::Inventory { .. } => !self.config.has(InjectedBug::InventoryUnfenced),
                _ => true,
            },
            _ => true,
        });
    }
}

/// Changes one bit in each inserted row.
fn diverge(batch: &mut PgBatch) {
    for record in &mut batch.records {
        let mut op = record.op.to_vec();
        if let (Some(17), Some(last)) = (op.first().copied(), op.last_mut()) {
            *last ^= 1;
            record.op = op.into();
        }
    }
}
