//! The faults that a script can name. Like the random ones, they do nothing that would exceed the fault model.

use aurora_proto::{NodeId, NodeSet};

use crate::env::net::Direction;
use crate::simulation::Simulation;

type ClusterFault = fn(&mut Simulation);
type NodeFault = fn(&mut Simulation, NodeId);

pub(super) const CLUSTER_FAULTS: &[(&str, ClusterFault)] = &[
    ("kill-writer", Simulation::kill_writer),
    ("rival-writer", Simulation::start_rival_writer),
    ("isolate-writer", Simulation::isolate_writer),
    ("misdirect-wal", Simulation::misdirect_log),
    ("slow-disk", Simulation::slow_disk),
    ("lose-manifest", Simulation::schedule_manifest_loss),
    ("raise-floor", |sim| {
        match sim.config.kind.keeps_abandoned() {
            true => sim.raise_backed_up_floor(true),
            false => sim.raise_floor(),
        }
    }),
    ("backtrack", Simulation::backtrack),
    ("forward", Simulation::forward),
    ("snapshot", Simulation::snapshot),
    ("grow", Simulation::grow),
    ("move", Simulation::begin_membership_change),
    ("add-node", Simulation::add_node),
    ("drain-node", Simulation::drain_node),
    ("kill-uploader", Simulation::kill_uploaders),
    ("want-base", Simulation::want_base),
    ("store-outage", Simulation::begin_store_outage),
    ("lose-object", Simulation::corrupt_object),
    ("delay-put", Simulation::delay_put),
];

pub(super) const NODE_FAULTS: &[(&str, NodeFault)] = &[
    ("cut", |sim, node| set_cut(sim, node, true)),
    ("heal", |sim, node| set_cut(sim, node, false)),
    ("mute", |sim, node| {
        sim.net.set_link_cut(node, Direction::Out, true)
    }),
    ("crash", |sim, node| sim.crash_if_up(sim.home[&node])),
    ("stop-disk", |sim, node| sim.stop_disk_soon(sim.home[&node])),
    ("fail-sync", |sim, node| sim.fail_next_sync(sim.home[&node])),
    ("lose", Simulation::wipe_node),
    ("lose-wal-end", Simulation::lose_wal_end),
    ("flip-layer", |sim, node| {
        flip(sim, node, "layer-", u64::MAX)
    }),
    ("flip-blob-head", |sim, node| flip(sim, node, "blob-", 52)),
    ("flip-identity", |sim, node| {
        flip(sim, node, "identity", u64::MAX)
    }),
];

#[derive(Debug)]
pub(super) enum Fault {
    Cluster(ClusterFault),
    Nodes(NodeFault, Vec<Target>),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Target {
    Node(NodeId),
    /// The node of the last mark that had one.
    It,
    All,
}

fn set_cut(sim: &mut Simulation, node: NodeId, off: bool) {
    for way in [Direction::In, Direction::Out] {
        sim.net.set_link_cut(node, way, off);
    }
}

fn flip(sim: &mut Simulation, node: NodeId, prefix: &str, within: u64) {
    if !sim.data_loss_nodes.contains(node) && sim.tolerates_loss(node) {
        sim.flip_file_of(node, prefix, within);
    }
}

impl Simulation {
    pub(super) fn inject(&mut self, fault: &Fault) {
        match fault {
            Fault::Cluster(inject) => inject(self),
            Fault::Nodes(inject, targets) => {
                let nodes = targets.iter().flat_map(|target| self.nodes_of(*target));
                for node in NodeSet::from_iter(nodes) {
                    inject(self, node);
                }
            }
        }
    }

    /// The nodes of this run that a target names.
    pub(super) fn nodes_of(&self, target: Target) -> NodeSet {
        let is_named = |node: &NodeId| match target {
            Target::Node(named) => *node == named,
            Target::It => Some(*node) == self.progress.it,
            Target::All => true,
        };
        self.home.keys().copied().filter(is_named).collect()
    }
}
