//! Checks the rate of repairs, and counts what the nodes give each other.

use aurora_node::ToNode;
use aurora_proto::NodeId;

use super::Occurrence;
use crate::simulation::Simulation;
use crate::simulation::messages::page_bytes;

/// A leaky bucket that checks the repair rate limit. Transferred bytes fill it, and it drains at the budgeted rate, so
/// the limit is checked over every time interval.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LeakyBucket {
    bytes: u64,
}

impl LeakyBucket {
    /// A tick has passed.
    pub(crate) fn drain(&mut self, budget: u64) {
        self.bytes = self.bytes.saturating_sub(budget);
    }

    /// Pages were transferred.
    pub(crate) fn fill(&mut self, bytes: u64) {
        self.bytes += bytes;
    }

    /// Checks that the earlier transfers have left room in the budget for another.
    pub(crate) fn check(self, budget: u64) -> Result<(), String> {
        match self.bytes {
            bytes if bytes < budget => Ok(()),
            bytes => Err(format!(
                "repairs: over budget, {bytes} bytes ahead of {budget} a tick"
            )),
        }
    }
}

impl Simulation {
    /// Checks that the earlier transfers of pages had left room in the budget for this one.
    pub(super) fn check_budget(&mut self, answer: &ToNode) {
        if let Err(what) = self.managed.meter.check(self.config.repair_bytes) {
            self.fail(what);
        }
        self.managed.meter.fill(page_bytes(answer.data().1));
    }

    /// Updates the coverage counters for a message that a peer sends to the node `to`.
    pub(crate) fn count_transfer(&mut self, to: NodeId, message: &ToNode) {
        match message {
            ToNode::PutBlob { blob, .. } => {
                let latest = self.meta.latest();
                let membership = latest.membership(blob.pg);
                let is_moved = membership.is_some_and(|it| it.moves().any(|(_, new)| new == to));
                self.count(match is_moved {
                    true => Occurrence::BlobMoved,
                    false => Occurrence::BlobRepaired,
                });
            }
            ToNode::Answer(source, answer)
                if self.tails.contains(*source) && !self.tails.contains(to) =>
            {
                let holders = self.full_copies_with(answer.batch.pg, answer.complete_to);
                if holders.is_empty() {
                    self.count(Occurrence::RepairLeftToTails);
                }
            }
            _ => {}
        }
    }
}
