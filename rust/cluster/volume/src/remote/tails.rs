//! Trims log-only nodes (tails) on storage servers: they drop the layers that all full copies have.
//! [`aurora_coordinator::TailTrim`] makes the decisions.

use aurora_coordinator::TailFacts;
use aurora_net::Body;
use aurora_proto::NodeSet;

use crate::remote::client::Route;
use crate::remote::endpoint::Lane;
use crate::remote::{Phase, Remote};
use crate::volume::ClusterVolume;

impl Remote {
    /// Runs one tick of trimming the log-only nodes, without waiting for any node.
    pub fn trim_tails(&self, volume: &ClusterVolume, is_loading: bool) {
        let has_layers = |it: &Route| {
            it.endpoint
                .report(self.silent_after)
                .is_some_and(|it| it.size.layers > 0)
        };
        let facts = TailFacts {
            responsive: self.responsive(),
            with_layers: self.client.nodes_where(has_layers),
            is_loading,
        };
        let mut sends = Vec::new();
        if let Phase::Writing(roster) = &*self.phase.lock() {
            let writer = volume.writer.lock();
            self.tail_trim
                .lock()
                .tick(roster, &writer, facts, &mut sends);
        }
        for (node, message) in sends {
            // Use the bulk connection: these messages wait for the node's disk, and would delay commits on the log
            // connection.
            if let Ok(body) = Body::new(&message) {
                self.client
                    .ask(NodeSet::one(node), (Lane::Bulk, false), &body);
            }
        }
    }
}
