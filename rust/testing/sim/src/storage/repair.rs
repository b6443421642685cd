//! Drives repairs: corrupt parts of layers are replaced with data from other copies.
//!
//! What only the damaged copy had is gone with the damage. So the parts come from a copy that is complete at least as far,
//! and afterwards the copy asks its store again what it has, or it would go on telling of records that are nowhere.

use std::sync::Arc;

use aurora_node::Node;
use aurora_page::{Lsn, PageId};
use aurora_proto::{Copy, MetaStore, NodeId};
use aurora_redo::{History, PgId};
use aurora_store::{Damage, Export, NodeStore};

use crate::check::damaged_blobs;
use crate::storage::blobs::mend_blobs;
use crate::storage::machine::Machine;
use crate::world::World;
use crate::writer::instance::Instance;

impl World {
    /// Repairs what damage is known.
    pub(crate) fn repair_damage(&mut self) {
        self.repair_blobs();
        for id in self.harmed.difference(self.tails) {
            let home = self.home[&id];
            // Tickets on their way to disk are of the copy as it is.
            if !self.machines[home].up || self.machines[home].has_pending() {
                continue;
            }
            let store = self.machines[home]
                .alive(id)
                .and_then(|node| node.store.as_deref());
            for damage in store.map(|store| store.damage()).unwrap_or_default() {
                let Some((peer, exports)) = self.exports_for(id, &damage) else {
                    continue;
                };
                if !self.note_what_it_loses(id, peer) {
                    continue;
                }
                if !self.bring_blobs(id, &exports) {
                    continue;
                }
                let done = self.machines[home].repair(id, &damage, &exports);
                self.note(format_args!("{id} repairs {damage:?}: {done:?}"));
            }
        }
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

    /// What is mended from a peer may refer to blobs that are not here: they come first, as everywhere. False as long as one lacks.
    fn bring_blobs(&self, id: NodeId, exports: &[Export]) -> bool {
        let Some(store) = self.store_of(id) else {
            return false;
        };
        let blobs = exports.iter().flat_map(|export| &export.blobs).copied();
        let lacking: Vec<_> = blobs.filter(|blob| !store.has_blob(*blob)).collect();
        mend_blobs(store, &lacking, &self.sound_stores());
        lacking.iter().all(|blob| store.has_blob(*blob))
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
        let as_known = |id| {
            (
                id,
                self.machines[self.home[&id]].incarnation(id).unwrap_or(0),
            )
        };
        let (damaged, peer) = (as_known(id), as_known(peer));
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

    /// A sound peer, and what it has of the damaged pages: if there is one, such as has as much of what was left.
    fn exports_for(&self, id: NodeId, damage: &Damage) -> Option<(NodeId, Vec<Export>)> {
        let damaged = self.machines[self.home[&id]].nodes.get(&id)?;
        let n = self.config.segment_pages;
        let pgs = (damage.pages.start().0 / n..=damage.pages.end().0 / n).map(|pg| PgId(pg as u32));
        let peers = self
            .machines
            .iter()
            .filter(|m| m.up)
            .flat_map(|m| m.nodes.values());
        let covers = |peer: &&Node| {
            let scl = |node: &Node, pg: &PgId| {
                node.copies
                    .get(pg)
                    .map(|copy| (copy.state().installed, copy.scl()))
            };
            pgs.clone().all(|pg| {
                // Of the same epoch, or the copy would count records of a History that it has not installed under its own, and lack
                // them once it has; and as complete.
                let as_much = |have: (u64, Lsn)| {
                    scl(peer, &pg).is_some_and(|its| its.0 == have.0 && its.1 >= have.1)
                };
                scl(damaged, &pg).is_none_or(as_much)
            })
        };
        let without = self.harmed.union(self.tails);
        let sound = peers.filter(|peer| peer.alive() && !without.contains(peer.id));
        let mut sound: Vec<&Node> = sound.filter(covers).collect();
        let latest = self.meta.latest();
        let as_known = |id| {
            (
                id,
                self.machines[self.home[&id]].incarnation(id).unwrap_or(0),
            )
        };
        sound.sort_by_key(|peer| !latest.had_as_much(as_known(peer.id), as_known(id)));
        let mut sound = sound.into_iter();
        let histories: Vec<_> = latest.histories().cloned().map(Arc::new).collect();
        sound.find_map(|peer| Some((peer.id, export(peer, damage, &histories)?)))
    }
}

fn export(peer: &Node, damage: &Damage, histories: &[Arc<History>]) -> Option<Vec<Export>> {
    let mut exports = Vec::new();
    let mut next: Option<PageId> = Some(*damage.pages.start());
    while let Some(page) = next {
        let store = peer.store.as_deref()?;
        let export = store.export_needed(page..=*damage.pages.end(), 64 << 10, histories);
        let export = export.ok()?;
        next = export.next;
        exports.push(export);
    }
    Some(exports)
}

impl Machine {
    fn repair(&mut self, id: NodeId, damage: &Damage, exports: &[Export]) -> Result<(), String> {
        let Some(node) = self.alive(id) else {
            return Ok(());
        };
        let Some(store) = &node.store else {
            return Ok(());
        };
        store.repair(damage, exports).map_err(|e| e.to_string())?;
        for copy in node.copies.values_mut() {
            let state = copy.state().clone();
            let floor = state.scl.min(state.vdl_hint);
            let links = store.links(state.pg, floor).map_err(|e| e.to_string())?;
            *copy = Copy::restore(state, links);
        }
        Ok(())
    }
}
