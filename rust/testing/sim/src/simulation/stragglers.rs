//! Redelivers old acknowledgements just after their copy was replaced by an empty one. The writer must ignore them
//! [20].
//!
//! The simulated network never causes this by itself: its delays are far shorter than the time needed to rebuild a
//! node, or to move a copy away and back. A real network can delay a message for that long.

use std::collections::BTreeMap;

use aurora_node::{Reply, ToInstance};
use aurora_proto::NodeId;
use aurora_redo::PgId;

use crate::simulation::Simulation;

/// The last acknowledgement that arrived from each copy.
#[derive(Debug, Default)]
pub(crate) struct Stragglers(BTreeMap<(NodeId, PgId), Reply>);

impl Stragglers {
    pub(crate) fn keep(&mut self, reply: &Reply) {
        if let ToInstance::Ack(ack) = &reply.message {
            self.0.insert((reply.node, ack.pg), reply.clone());
        }
    }
}

impl Simulation {
    /// Redelivers the node's last acknowledgement for `pg`, or for every group if `pg` is `None`. Called just after the
    /// node has been given new, empty copies of those groups.
    pub(crate) fn repeat_old_acks(&mut self, node: NodeId, pg: Option<PgId>) {
        let groups = (node, pg.unwrap_or(PgId(0)))..=(node, pg.unwrap_or(PgId(u32::MAX)));
        let old = self.stragglers.0.range(groups).map(|(_, reply)| reply);
        for reply in old.cloned().collect::<Vec<_>>() {
            self.on_instance_message(reply);
        }
    }
}
