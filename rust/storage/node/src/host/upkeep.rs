//! Checkpoints, the roots of garbage collection, and the rounds of gossip. The slow parts run without the host.

use std::sync::Arc;

use aurora_page::inject_bug;
use aurora_proto::{Manifest, NodeId, NodeSet, Summary};
use aurora_redo::PgId;
use aurora_store::{NodeStore, Position, Roots, StoreError, WalSet};

use crate::host::Host;
use crate::message::HostError;
use crate::node::Node;
use crate::states::{FrozenNode, write_layers};

/// A node tells one peer about so many groups in a round.
const GOSSIP_GROUPS: usize = 256;

/// What the nodes of a host had in memory at one position of the WAL.
#[derive(Debug)]
pub struct Checkpoint {
    log: Arc<WalSet>,
    position: Position,
    ids: Vec<NodeId>,
    nodes: Vec<FrozenNode>,
}

impl Checkpoint {
    /// The WAL may be trimmed to here once the layers are written.
    pub fn position(&self) -> Position {
        self.position
    }

    /// Writes the records to layers, and then the states of the copies. Returns the bytes of each node.
    pub fn write_layers(&self) -> Vec<(NodeId, Result<u64, StoreError>)> {
        inject_bug!(TrimBeforeFlush => return Vec::new());
        let written = write_layers(&self.nodes);
        self.ids.iter().copied().zip(written).collect()
    }

    /// Writes the layers of every node, and then trims the WAL.
    pub fn write(self) -> Result<(), HostError> {
        for (_, written) in self.write_layers() {
            written?;
        }
        self.log.trim(self.position)?;
        self.log.prepare()?;
        Ok(())
    }
}

impl Host {
    /// Freezes what the `chosen` nodes have in memory. No sync may be under way.
    pub fn checkpoint(&mut self, mut chosen: impl FnMut(&mut Node) -> bool) -> Option<Checkpoint> {
        let log = self.log.clone()?;
        let alive = self.nodes.values_mut().filter(|node| node.alive());
        let frozen =
            alive.filter_map(|node| Some((node.id, chosen(node).then(|| node.freeze())??)));
        let (ids, nodes) = frozen.unzip();
        Some(Checkpoint {
            position: log.position(),
            ids,
            nodes,
            log,
        })
    }

    /// What a full node must keep. `None` if it may not compact now.
    pub fn roots(&self, id: NodeId, manifest: &Manifest) -> Option<Roots> {
        let node = self.nodes.get(&id).filter(|it| it.follows(manifest))?;
        (!self.tails.contains(id) && !self.has_pending_reference()).then(|| Roots {
            histories: manifest.histories().cloned().map(Arc::new).collect(),
            vdl: node.vdl_hint(),
            floor: manifest.collection_floor,
        })
    }

    /// One round of gossip: a peer, and what the node has of the next groups that they share. The peer asks for what it
    /// lacks.
    pub fn gossip(&mut self, id: NodeId, manifest: &Manifest) -> Option<(NodeId, Vec<Summary>)> {
        let node = self.nodes.get(&id)?;
        let (first, passes) = node.gossip;
        let membership = |pg: PgId| manifest.membership(pg).map(|it| it.nodes());
        // A group may be newer than the manifest.
        let peers = match manifest.is_spread() {
            true => (node.copies.keys().filter_map(|pg| membership(*pg)))
                .fold(NodeSet::EMPTY, NodeSet::union),
            false => manifest.nodes.iter().map(|info| info.id).collect(),
        };
        // Each node starts with its successor, so that a peer hears from one node at a time.
        let (earlier, later): (Vec<_>, Vec<_>) = peers.without(id).iter().partition(|it| *it < id);
        let peers = [later, earlier].concat();
        let peer = *peers.get(passes % peers.len().max(1))?;
        let is_shared = |pg: &PgId| {
            membership(*pg).map_or(!manifest.is_spread(), |it| {
                it.contains(id) && it.contains(peer)
            })
        };
        let mut groups = node.copies.range(first..).map(|(pg, _)| *pg);
        let due = groups.by_ref().filter(is_shared).take(GOSSIP_GROUPS);
        let summaries = due.filter_map(|pg| self.summary(id, pg)).collect();
        let next = groups
            .next()
            .map_or((PgId(0), passes + 1), |pg| (pg, passes));
        self.nodes.get_mut(&id)?.gossip = next;
        Some((peer, summaries))
    }

    /// The most bytes that one of the nodes has only in memory and in the WAL.
    pub fn unflushed_bytes(&self) -> u64 {
        let stores = self.nodes.values().filter_map(|node| node.store.as_deref());
        stores.map(NodeStore::unflushed_bytes).max().unwrap_or(0)
    }
}
