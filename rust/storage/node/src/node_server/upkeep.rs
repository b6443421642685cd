//! The steps of upkeep. The caller decides when they run, and with which budget.

use aurora_proto::{Manifest, NodeId};
use aurora_redo::PgId;
use aurora_store::{Load, NodeStore, Roots, ScrubReport, StoreError};
use parking_lot::MutexGuard;

use crate::corruption::RepairRound;
use crate::message::ToNode;
use crate::node_server::NodeServer;
use crate::policy::Compaction;

/// The right to do upkeep. While it exists, no epoch changes and no data from a peer arrives. Commits and reads go on.
pub struct Upkeep<'s> {
    server: &'s NodeServer,
    background: MutexGuard<'s, ()>,
}

impl NodeServer {
    /// Waits until upkeep may run.
    pub fn upkeep(&self) -> Upkeep<'_> {
        Upkeep {
            server: self,
            background: self.background.lock(),
        }
    }
}

impl Upkeep<'_> {
    /// Lets the messages that wait for it go first.
    pub fn give_way(&mut self) {
        MutexGuard::bump(&mut self.background);
    }

    /// Verifies the next stretch of a node's store. Its size is the scrub's share of compaction's `budget`.
    pub fn scrub(&self, store: &NodeStore, budget: u64) -> Result<ScrubReport, StoreError> {
        let mut repairs = self.server.repairs.lock();
        let repair = repairs.entry(store.identity().node).or_default();
        repair.scrub(store, budget)
    }

    /// Runs one slice of compaction and garbage collection if the node may now, and returns the bytes used. The free
    /// extents of `mapped` groups count as garbage.
    pub fn compact(
        &self,
        store: &NodeStore,
        manifest: &Manifest,
        budget: u64,
        mapped: impl IntoIterator<Item = PgId>,
        load: impl FnOnce(&Roots) -> Load,
    ) -> Result<u64, StoreError> {
        let id = store.identity().node;
        let Some(roots) = self.server.host.lock().roots(id, manifest) else {
            return Ok(0);
        };
        let compaction = Compaction {
            load: load(&roots),
            ..Compaction::new(&roots, budget)
        };
        compaction.run(store, mapped, drop)
    }

    /// One round of a node's gossip: a peer, and the messages for it.
    pub fn gossip(&self, id: NodeId, manifest: &Manifest) -> Option<(NodeId, Vec<ToNode>)> {
        let (peer, summaries) = self.server.host.lock().gossip(id, manifest)?;
        Some((peer, summaries.into_iter().map(ToNode::Summary).collect()))
    }

    /// One round of the repair of what is corrupt. `None` if the node does not follow the manifest.
    pub fn repair(
        &self,
        store: &NodeStore,
        manifest: &Manifest,
    ) -> Result<Option<RepairRound>, StoreError> {
        let (host, id) = (&self.server.host, store.identity().node);
        if !(host.lock().nodes.get(&id)).is_some_and(|node| node.follows(manifest)) {
            return Ok(None);
        }
        let next_patch = |damage: &_| host.lock().next_patch(id, damage);
        let mut repairs = self.server.repairs.lock();
        let repair = repairs.entry(id).or_default();
        repair.round(store, manifest, next_patch).map(Some)
    }
}
