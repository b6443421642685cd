//! Drives the repair of corrupt layers and blobs. The nodes of a repair talk without a network between them.

use aurora_node::{Caller, Out, PageRequest, ToNode};
use aurora_proto::{MetaStore, NodeId};
use aurora_store::{Damage, NodeStore};

use crate::check::damaged_blobs;
use crate::storage::blobs::mend_blobs;
use crate::world::World;
use crate::writer::instance::Instance;

impl World {
    /// Repairs what damage is known.
    pub(crate) fn repair_damage(&mut self) {
        self.repair_blobs();
        for id in self.harmed.difference(self.tails) {
            for damage in self.store_of(id).map(NodeStore::damage).unwrap_or_default() {
                if self.fetch_pages(id, &damage).is_some()
                    && let Some(store) = self.store_of(id)
                {
                    let done = store.repair(&damage, &[]);
                    self.note(format_args!("{id} repairs {damage:?}: {done:?}"));
                }
            }
        }
    }

    /// Gives a node the pages of a corrupt part. `None` if some cannot be had now.
    fn fetch_pages(&mut self, id: NodeId, damage: &Damage) -> Option<()> {
        let (home, mut last) = (self.home[&id], None);
        self.store_of(id)?;
        while let Some(request) = self.machines[home].next_patch(id, damage) {
            // Otherwise a blob is missing, or the disk has refused the pages.
            (last.replace(request) != Some(request)).then_some(())?;
            let (peer, patch) = self.ask_peers(id, request)?;
            self.note_what_it_loses(id, peer).then_some(())?;
            let store = self.store_of(id)?;
            let mut lacking = Vec::from_iter(patch.blobs());
            lacking.retain(|blob| !store.has_blob(*blob));
            mend_blobs(store, &lacking, &self.sound_stores());
            self.machines[home].handle(id, Caller::default(), patch);
        }
        Some(())
    }

    /// The answer of a sound peer. Those that had as much of abandoned timelines come first.
    fn ask_peers(&mut self, asker: NodeId, request: PageRequest) -> Option<(NodeId, ToNode)> {
        let mut peers = Vec::from_iter(self.home.keys().copied());
        peers.retain(|peer| !self.harmed.contains(*peer) && self.store_of(*peer).is_some());
        let latest = self.meta.latest();
        peers.sort_by_key(|peer| !latest.had_as_much(self.known_as(*peer), self.known_as(asker)));
        peers.into_iter().find_map(|peer| {
            let (machine, want) = (self.home[&peer], ToNode::WantPages { asker, request });
            match self.machines[machine]
                .handle(peer, Caller::default(), want)
                .pop()?
            {
                Out::Peer { message, .. } => Some((peer, message)),
                _ => None,
            }
        })
    }

    fn known_as(&self, id: NodeId) -> (NodeId, u64) {
        let incarnation = self.machines[self.home[&id]].incarnation(id);
        (id, incarnation.unwrap_or(0))
    }

    /// Damaged blobs come again from a peer.
    fn repair_blobs(&mut self) {
        for id in self.harmed {
            let Some(store) = self.store_of(id) else {
                continue;
            };
            if store.blobs().map_or(true, |blobs| blobs.is_empty()) {
                continue;
            }
            let damaged = damaged_blobs(store).unwrap_or_default();
            mend_blobs(store, &damaged, &self.sound_stores());
        }
    }

    pub(crate) fn store_of(&self, id: NodeId) -> Option<&NodeStore> {
        let machine = self.machines.get(*self.home.get(&id)?)?;
        let node = machine.nodes.get(&id).filter(|_| machine.up)?;
        node.store.as_deref().filter(|store| store.is_alive())
    }

    fn sound_stores(&self) -> Vec<&NodeStore> {
        let sound = self
            .home
            .keys()
            .filter(|peer| !self.harmed.contains(**peer));
        sound.filter_map(|peer| self.store_of(*peer)).collect()
    }

    /// What backtracks have left goes with the damage where the peer does not have it. False if that cannot be written down.
    fn note_what_it_loses(&mut self, id: NodeId, peer: NodeId) -> bool {
        let latest = self.meta.latest();
        let (damaged, peer) = (self.known_as(id), self.known_as(peer));
        if latest.had_as_much(peer, damaged) {
            return true;
        }
        let next = latest.lost_by(damaged);
        let done = self.meta.cas(latest.version, &next).is_ok();
        let writer = self.writer();
        let writer = writer.and_then(|id| self.instances.get_mut(&id));
        if let Some(writing) = writer.and_then(Instance::writing).filter(|_| done) {
            writing.roster.manifest = next;
        }
        done
    }
}
