//! Lookups of storage nodes: which are alive, what they hold and what they are called.

use std::path::PathBuf;
use std::sync::Arc;

use aurora_os::error::Result;
use aurora_page::Lsn;
use aurora_proto::NodeId;
use aurora_redo::PgId;
use serde::{Deserialize, Serialize};

use crate::node::Node;
use crate::storage::Storage;
use crate::volume::DIRECTORY_MISSING;
use crate::volume::log_device::device_of;

/// A set of nodes that together hold every group. In a six-node cluster, one node is enough.
pub type CoveringSet = Vec<Arc<Node>>;

/// The names of a storage node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeName {
    /// An alias for faults: the node's zone and a letter, such as `az1-a`.
    pub name: String,
    /// Its zone.
    pub az: String,
    /// Its directory, as the cluster's status report shows it.
    pub path: String,
}

impl Storage {
    /// The nodes that can be read.
    pub fn live_nodes(&self) -> Vec<Arc<Node>> {
        self.volume.live_nodes()
    }

    /// The nodes that currently take part in commits.
    pub fn acknowledging_nodes(&self) -> Vec<Arc<Node>> {
        let mut nodes = self.live_nodes();
        nodes.retain(|node| node.acknowledges());
        nodes
    }

    /// Directories of the nodes that are lost.
    pub fn lost_dirs(&self) -> Vec<PathBuf> {
        let nodes = self.volume.nodes();
        let lost = nodes.iter().filter(|node| node.is_lost());
        lost.map(|node| node.dir.clone()).collect()
    }

    /// Detects removed node directories even when no commits are running.
    pub fn find_lost(&self) {
        for node in self.live_nodes() {
            if !node.is_alive() {
                self.volume.mark_lost(&node, DIRECTORY_MISSING);
            }
        }
    }

    /// The SCL of a node's copy of a group, or `Lsn::NONE` without a copy.
    pub fn scl(&self, node: &Node, pg: PgId) -> Lsn {
        node.scl(pg).unwrap_or(Lsn::NONE)
    }

    /// The other readable nodes, from which a node can catch up. Empty while the node is unreachable.
    pub fn peers(&self, node: &Node) -> Vec<Arc<Node>> {
        let reaches = !node.reach.is_unreachable();
        let mut peers = self.live_nodes();
        peers.retain(|peer| reaches && peer.is_readable() && peer.id() != node.id());
        peers
    }

    /// Whether the disk of a node hangs.
    pub fn is_hung(&self, id: NodeId) -> bool {
        self.volume
            .node(id)
            .is_some_and(|node| node.reach.is_hung())
    }

    /// Persists the states of a node's copies. Fails if its disk is stalled.
    pub fn write_states(&self, node: &Node) -> Result<()> {
        if let Some(device) = device_of(&self.volume.devices(), node.id()) {
            drop(device.io_unless_stalled()?);
        }
        Ok(node.write_states()?)
    }

    /// The name of each node in the manifest.
    pub fn names(&self) -> Vec<(NodeId, NodeName)> {
        let manifest = self.manifest();
        let name = |index: usize| {
            let info = &manifest.nodes[index];
            let before = &manifest.nodes[..index];
            let rank = before.iter().filter(|other| other.az == info.az).count();
            let name = NodeName {
                name: format!("{}-{}", info.az, letters(rank)),
                az: info.az.clone(),
                path: info.path.clone(),
            };
            (info.id, name)
        };
        (0..manifest.nodes.len()).map(name).collect()
    }

    /// Finds disjoint subsets of `nodes` that each hold every group, where `has` tells whether a node holds a group.
    /// Nodes that come first in `nodes` go into earlier subsets.
    pub fn covers(
        &self,
        nodes: &[Arc<Node>],
        groups: usize,
        has: impl Fn(&Arc<Node>, PgId) -> bool,
    ) -> Vec<CoveringSet> {
        let groups_of = |node| (0..groups as u32).map(|pg| has(node, PgId(pg))).collect();
        let held: Vec<Vec<bool>> = nodes.iter().map(groups_of).collect();
        let sets = aurora_control::covers(&held).into_iter();
        sets.map(|set| set.iter().map(|at| nodes[*at].clone()).collect())
            .collect()
    }
}

/// Converts a zero-based index to letters: a to z, then aa, ab and so on.
fn letters(rank: usize) -> String {
    let last = char::from(b'a' + (rank % 26) as u8);
    match rank / 26 {
        0 => last.to_string(),
        before => letters(before - 1) + &last.to_string(),
    }
}
