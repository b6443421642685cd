//! What a cluster gives its backup: how it is, its log, and the layers of a node that has everything.

use std::sync::Arc;

use aurora_control::backup::{self as decide, BaseFacts};
use aurora_node::Node;
use aurora_page::{Lsn, crc32c};
use aurora_proto::{Manifest, NodeId};
use aurora_redo::{BlobId, PgId};
use aurora_store::{NodeStore, SealedFile, StoreError};

use super::desk::{Answer, Moment, Taken};
use crate::env::net::InstanceId;
use crate::injected_bug::InjectedBug;
use crate::world::World;
use crate::writer::instance::Instance;

/// Bytes at the end of a layer that tell it from another of its name.
const FOOTER_BYTES: usize = 512;

impl World {
    pub(super) fn moment_of(&mut self, id: InstanceId) -> Answer {
        let writing = self.instances.get_mut(&id).and_then(Instance::writing);
        match writing {
            // A writer that knows that it was overtaken must not say what its backup is.
            Some(writing) if writing.writer().fenced_by().is_none() => {
                Answer::Moment(Box::new(Moment {
                    manifest: writing.roster.manifest.clone(),
                    vdl: writing.writer().vdl(),
                }))
            }
            _ => Answer::None,
        }
    }

    /// Node `id`, if it is alive and its machine is up.
    fn running_node(&self, id: NodeId) -> Option<&Node> {
        let machine = &self.machines[self.home[&id]];
        let node = machine.nodes.get(&id)?;
        (machine.up && node.alive()).then_some(node)
    }

    /// A node that has everything up to the VDL, and of what backtracks have left above an LSN.
    fn backup_source(&mut self, id: InstanceId, moment: &Moment, above: Lsn) -> Option<NodeId> {
        let manifest = &moment.manifest;
        let writing = self.instances.get_mut(&id).and_then(Instance::writing)?;
        let tails: Vec<Lsn> = (0..manifest.pgs.len() as u32)
            .map(|pg| writing.writer().tail(PgId(pg)).min(moment.vdl))
            .collect();
        let has_all = |node: &NodeId| {
            let Some(node) = self.running_node(*node) else {
                return false;
            };
            let scl = |pg: u32| {
                node.copies
                    .get(&PgId(pg))
                    .map_or(Lsn::NONE, |copy| copy.scl())
            };
            let mut tails = (0..).zip(&tails);
            node.installed == manifest.epoch && tails.all(|(pg, tail)| scl(pg) >= *tail)
        };
        let is_damaged = |node: &NodeId| {
            let machine = &self.machines[self.home[node]];
            let store = machine
                .nodes
                .get(node)
                .and_then(|node| node.store.as_deref());
            store.is_none_or(|store| !store.damage().is_empty())
        };
        let nodes = manifest.nodes.iter().map(|info| info.id);
        let mut living: Vec<NodeId> = nodes.filter(has_all).collect();
        // One that is to be mended comes last.
        living.sort_by_key(is_damaged);
        let knows = |node: &&NodeId| {
            let incarnation = self.machines[self.home[node]].incarnation(**node);
            decide::knows_left(manifest, &[(**node, incarnation.unwrap_or(0))], above)
        };
        let best = living.iter().find(knows);
        best.or(living.first()).copied()
    }

    pub(super) fn records_for(
        &mut self,
        id: InstanceId,
        moment: &Moment,
        (from, upto): (Lsn, Lsn),
        bytes: u64,
    ) -> Answer {
        let Some(node) = self.backup_source(id, moment, from) else {
            return Answer::None;
        };
        let histories: Vec<_> = moment.manifest.histories().cloned().collect();
        let machine = &self.machines[self.home[&node]];
        let store = machine
            .nodes
            .get(&node)
            .and_then(|node| node.store.as_deref());
        let known_as = (node, machine.incarnation(node).unwrap_or(0));
        let (from, upto) = decide::next_stretch(&moment.manifest, &[known_as], from, upto);
        let read = store.map(|store| store.records_in(from, upto, &histories, bytes));
        match read {
            Some(Ok((records, to))) => {
                let count = records.len();
                self.note(format_args!(
                    "{node} gives {count} records of {from}..{to} for the backup of {id}"
                ));
                Answer::Records(records, (from, to))
            }
            _ => Answer::None,
        }
    }

    /// The layers of a complete node, read and checked.
    pub(super) fn seal_for(&mut self, id: InstanceId) -> Answer {
        let Answer::Moment(moment) = self.moment_of(id) else {
            return Answer::None;
        };
        let Some(node) = self.backup_source(id, &moment, Lsn::NONE) else {
            return Answer::None;
        };
        let home = self.home[&node];
        if !self.config.has(InjectedBug::SealedWithoutFlush)
            && let Err(error) = self.machines[home].flush()
        {
            self.on_disk_failure(home, error);
            return Answer::None;
        }
        let clock_us = self.clock_us();
        let machine = &self.machines[home];
        let Some(store) = machine.nodes.get(&node).and_then(|n| n.store.as_deref()) else {
            return Answer::None;
        };
        let Ok(sealed) = store.sealed() else {
            return Answer::None;
        };
        let incarnation = store.identity().incarnation;
        let mut layers = Vec::with_capacity(sealed.layers.len());
        for layer in &sealed.layers {
            match read_checked(layer) {
                Ok(bytes) => {
                    let end = &bytes[bytes.len().saturating_sub(FOOTER_BYTES)..];
                    let mark = crc32c(end);
                    let name = format!("base/n{}-{incarnation}/{}-{mark:08x}", node.0, layer.name);
                    let number = layer_number(&layer.name);
                    layers.push((number, name, Arc::new(bytes)));
                }
                // Found before it went up. The node mends it; another one gives the next base.
                Err(error) => {
                    if let Some(error) = error {
                        store.report(&error);
                    }
                    return Answer::None;
                }
            }
        }
        let Moment { manifest, vdl } = *moment;
        let taken = Taken {
            facts: BaseFacts {
                id: 0,
                lsn: vdl,
                floor: sealed.floor,
                histories: decide::known_histories(&manifest, &[(node, incarnation)]),
                taken_us: clock_us,
                bytes: 0,
            },
            floor_commit: sealed.floor_commit,
            layers,
            blobs: sealed.blobs.clone(),
        };
        self.note(format_args!("{node} gives a base at {vdl} to {id}"));
        Answer::Taken(Box::new(taken))
    }

    /// A blob as it lies at a sound node: those are equal everywhere.
    pub(super) fn blob_for(&self, blob: BlobId) -> Answer {
        let machines = self.machines.iter().filter(|machine| machine.up);
        let nodes = machines.flat_map(|machine| machine.nodes.values());
        let stores = nodes.filter(|node| node.alive());
        let read = |store: &NodeStore| {
            store.check_blob(blob).ok()?;
            let file = store.sealed_blob(blob).ok()?;
            let mut bytes = vec![0; file.bytes as usize];
            file.file.read_exact_at(&mut bytes, 0).ok()?;
            Some(Answer::File(Arc::new(bytes)))
        };
        let mut stores = stores.filter_map(|node| node.store.as_deref());
        stores.find_map(read).unwrap_or(Answer::None)
    }

    /// Nodes whose copies have everything of a writer's History up to its VDL, each with its incarnation: what a backtrack leaves is
    /// known to them.
    pub(crate) fn complete_nodes(&self, manifest: &Manifest, vdl: Lsn) -> Vec<(NodeId, u64)> {
        let has_all = |id: &NodeId| {
            let Some(node) = self.running_node(*id) else {
                return false;
            };
            let holds = |pg: &PgId| manifest.membership(*pg).is_some_and(|pg| pg.holds(*id));
            let mut groups = (0..manifest.pgs.len() as u32).map(PgId).filter(holds);
            node.installed == manifest.epoch
                && groups.all(|pg| {
                    let tail = self.model.tail(self.pages_of(pg), vdl, &manifest.history);
                    node.copies.get(&pg).map_or(Lsn::NONE, |copy| copy.scl()) >= tail
                })
        };
        let nodes = manifest.nodes.iter().map(|info| info.id);
        let complete = nodes.filter(|id| !self.harmed.contains(*id) && has_all(id));
        complete
            .filter_map(|id| Some((id, self.machines[self.home[&id]].incarnation(id)?)))
            .collect()
    }
}

/// The bytes of a layer; the damage in it, or nothing where the disk does not give them.
fn read_checked(layer: &SealedFile) -> Result<Vec<u8>, Option<StoreError>> {
    let mut bytes = vec![0; layer.bytes as usize];
    let read = layer.file.read_exact_at(&mut bytes, 0);
    read.map_err(|_| None)?;
    let mut check = layer.check();
    check.pass(&bytes).map_err(Some)?;
    check.finish().map_err(Some)?;
    Ok(bytes)
}

fn layer_number(name: &str) -> u64 {
    let digits = name.strip_prefix("layer-");
    digits.and_then(|digits| digits.parse().ok()).unwrap_or(0)
}
