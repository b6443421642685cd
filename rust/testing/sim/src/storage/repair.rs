//! Drives the repair of the nodes whose data an injected fault has corrupted.

use std::cell::RefCell;

use aurora_node::{Caller, Out};
use aurora_proto::{MetaStore, NodeId};

use crate::simulation::Simulation;
use crate::writer::instance::Instance;

impl Simulation {
    /// Runs one round of corruption repair on a node.
    pub(crate) fn repair_corruption(&mut self, id: NodeId, from: Caller) {
        if !self.data_loss_nodes.contains(id) {
            return;
        }
        let (home, manifest) = (self.home[&id], self.meta.latest());
        let machine = &mut self.machines[home];
        let node = machine.alive(id).filter(|node| node.follows(&manifest));
        let Some(store) = node.and_then(|node| node.store.clone()) else {
            return;
        };
        let repair = machine.repairs.entry(id).or_default();
        let round = repair.round(&RefCell::new(&mut machine.host), &store, &manifest);
        let has_failing_disk = repair.has_failing_disk();
        if let Some(error) = round.failure.filter(|_| round.needs_restart) {
            return self.on_disk_failure(home, error);
        }
        for file in round.repaired {
            self.note(format_args!("{id} has repaired {file}"));
        }
        if has_failing_disk {
            self.note(format_args!(
                "{id} is marked as lost: its corruption persists"
            ));
            self.lose(id);
            if !self.config.kind.rebuilds_online() {
                self.start_instance();
            }
            return;
        }
        if round.is_stuck {
            self.mark_abandoned_incomplete(id);
        }
        let send = round
            .send
            .map(|(to, message)| Out::Peer { to, from, message });
        self.route(home, Some(id), Vec::from_iter(send));
    }

    /// Records in the manifest that a node no longer has all of the abandoned timelines. The node may then be repaired
    /// from any peer, even one that lacks those timelines, as in an embedded cluster.
    fn mark_abandoned_incomplete(&mut self, id: NodeId) {
        let latest = self.meta.latest();
        let node_incarnation = (
            id,
            self.machines[self.home[&id]].incarnation(id).unwrap_or(0),
        );
        let next = latest.with_incomplete_node(node_incarnation);
        if next.abandoned == latest.abandoned || self.meta.cas(latest.version, &next).is_err() {
            return;
        }
        let writer = self.writer().and_then(|id| self.instances.get_mut(&id));
        if let Some(writing) = writer.and_then(Instance::writing) {
            writing.roster.manifest = next;
        }
    }
}
