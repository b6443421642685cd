//! Trims log-only nodes (tails) on storage servers: they drop the layers that all full copies have.
//! [`aurora_coordinator::TailTrim`] makes the decisions.

use aurora_net::Body;
use aurora_proto::NodeSet;

use crate::remote::endpoint::Lane;
use crate::remote::{Phase, Remote};
use crate::volume::ClusterVolume;

impl Remote {
    /// Runs one tick of trimming the log-only nodes, without waiting for any node.
    pub fn trim_tails(&self, volume: &ClusterVolume, is_loading: bool) {
        let fleet = self.fleet();
        let mut sends = Vec::new();
        if let Phase::Writing(roster) = &*self.phase.lock() {
            let facts = fleet.tail_facts(&roster.manifest, is_loading);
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
