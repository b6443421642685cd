//! Simulates an operator who adds, drains and removes nodes.

use aurora_control::moves::Step;
use aurora_control::nodes::{with_drain, with_node, without_node};
use aurora_proto::{Manifest, MetaStore, NodeId, NodeInfo, NodeSet};

use super::Occurrence;
use crate::simulation::{Simulation, node_info};
use crate::writer::instance::Instance;

impl Simulation {
    /// Adds an empty node to the cluster, on a spare machine.
    pub(crate) fn add_node(&mut self) {
        let all: NodeSet = self.home.keys().copied().collect();
        let Some(id) = self.any_of(all.difference(self.meta.nodes())) else {
            return;
        };
        let (latest, home) = (self.meta.latest(), self.home[&id]);
        if self.writer().is_none()
            || !self.machines[home].up
            || self.machines[home].wal_is_misdirected
        {
            return;
        }
        let incarnation = self.incarnations[&id] + 1;
        self.incarnations.insert(id, incarnation);
        self.machines[home].disk.cancel_misdirected_write();
        let info = NodeInfo {
            incarnation,
            ..node_info(&self.config, id)
        };
        if let Err(error) = self.machines[home].create_node(&info, &latest) {
            return self.on_disk_failure(home, error);
        }
        if self.write_manifest(with_node(&latest, info)) {
            self.note(format_args!("{id} is added"));
            self.count(Occurrence::NodeAdded);
            self.count_if_tail(id, Occurrence::TailAdded);
        }
    }

    /// Starts draining a random node, or cancels its drain.
    pub(crate) fn drain_node(&mut self) {
        let Some(id) = self.any_of(self.meta.nodes()) else {
            return;
        };
        let latest = self.meta.latest();
        let drains = !latest.draining().contains(id);
        if with_drain(&latest, id, drains).is_some_and(|next| self.write_manifest(next)) {
            self.note(format_args!("{} drain", self.meta.latest().draining()));
        }
    }

    /// Removes a fully drained node from the cluster and deletes its directory.
    pub(super) fn remove_drained(&mut self) {
        let latest = self.meta.latest();
        let drained = latest.draining().difference(latest.nodes_in_groups());
        let Some(id) = drained.difference(self.hanging()).first() else {
            return;
        };
        if self.write_manifest(without_node(&latest, id)) {
            self.note(format_args!("{id} is removed"));
            self.count(Occurrence::NodeRemoved);
            self.lose(id);
            self.data_loss_nodes.remove(id);
        }
    }

    /// Writes the next manifest on behalf of the writer. Returns false if there is no writer or the CAS fails.
    pub(crate) fn write_manifest(&mut self, next: Manifest) -> bool {
        let writer = self.writer().and_then(|id| self.instances.get_mut(&id));
        let Some(writing) = writer.and_then(Instance::writing) else {
            return false;
        };
        let is_done = self.meta.cas(next.version - 1, &next).is_ok();
        if is_done {
            let tails = next.tails();
            writing.roster.manifest = next;
            self.set_tails(tails);
        }
        is_done
    }

    pub(super) fn any_of(&mut self, nodes: NodeSet) -> Option<NodeId> {
        nodes.iter().nth(self.fault_rng.index(nodes.len().max(1)))
    }

    /// Updates the coverage counters for steps that were applied to the manifest `before`.
    pub(crate) fn count_moves(&mut self, before: &Manifest, steps: &[Step]) {
        for step in steps {
            let mut moves = before.pgs[step.pg.0 as usize].moves();
            if let Some(moved) = moves.find(|(from, _)| *from == step.leaves) {
                self.count(Occurrence::CopyMoved);
                self.count_if_tail(step.leaves, Occurrence::TailMoved);
                self.count_cross_zone_move(step.next.nodes(), moved);
                if self.is_declared_hung(step.leaves)
                    && self.presence().long_unresponsive.contains(step.leaves)
                {
                    self.count(Occurrence::HungCopyReplaced);
                }
            }
        }
    }
}
