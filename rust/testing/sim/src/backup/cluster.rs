//! The cluster's side of a backup: gives the uploader the cluster state, the log and the layers of a complete node.

use std::sync::Arc;

use aurora_control::backup::driver::{BaseCapture, CapturedNode, ClusterState};
use aurora_control::backup::{self as decide, NodeIncarnation};
use aurora_node::Node;
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId};
use aurora_redo::{BlobId, CommitPoint, History, PgId};
use aurora_store::{ImmutableFile, NodeStore, StoreError};

use super::objects::File;
use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::writer::instance::Instance;

impl Simulation {
    /// The highest LSN that writer `id` has assigned. `None` if it knows that it is fenced, because it must then stop
    /// updating the backup.
    pub(super) fn assigned_by(&mut self, id: InstanceId) -> Option<Lsn> {
        let writer = self.instances.get_mut(&id)?.writing()?.writer();
        writer
            .fenced_by()
            .is_none()
            .then(|| writer.last_assigned_lsn())
    }

    pub(super) fn cluster_of(&mut self, id: InstanceId) -> Option<ClusterState> {
        self.assigned_by(id)?;
        let writing = self.instances.get_mut(&id)?.writing()?;
        Some(ClusterState {
            manifest: writing.roster.manifest.clone(),
            vdl: writing.writer().vdl(),
            proofs: 0,
        })
    }

    /// Node `id`, if it is alive and its machine is up.
    fn running_node(&self, id: NodeId) -> Option<&Node> {
        let machine = &self.machines[self.home[&id]];
        let node = machine.nodes.get(&id)?;
        (machine.up && node.alive()).then_some(node)
    }

    /// Picks a node that has every record up to the VDL. Prefers one that also has all abandoned timelines that end
    /// after the LSN `above`.
    pub(super) fn backup_source(
        &mut self,
        id: InstanceId,
        cluster: &ClusterState,
        above: Lsn,
    ) -> Option<NodeIncarnation> {
        let manifest = &cluster.manifest;
        let writing = self.instances.get_mut(&id).and_then(Instance::writing)?;
        let tails: Vec<Lsn> = (0..manifest.pgs.len() as u32)
            .map(|pg| writing.writer().tail(PgId(pg)).min(cluster.vdl))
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
            let store = machine.node_store(*node);
            store.is_none_or(|store| !store.damage().is_empty())
        };
        let nodes = manifest.nodes.iter().map(|info| info.id);
        let mut living: Vec<NodeId> = nodes.filter(has_all).collect();
        // Nodes with known corruption come last.
        living.sort_by_key(is_damaged);
        let with_incarnation =
            |id: NodeId| Some((id, self.machines[self.home[&id]].incarnation(id)?));
        let living: Vec<NodeIncarnation> =
            living.into_iter().filter_map(with_incarnation).collect();
        let has_abandoned =
            |node: &&NodeIncarnation| decide::has_abandoned_timelines(manifest, &[**node], above);
        living
            .iter()
            .find(has_abandoned)
            .or(living.first())
            .copied()
    }

    /// The store of a node, unless the node has stopped or was rebuilt.
    pub(super) fn source_store(&self, (id, incarnation): NodeIncarnation) -> Option<&NodeStore> {
        let store = self.running_node(id)?.store.as_deref()?;
        (store.identity().incarnation == incarnation).then_some(store)
    }

    /// The newest commit of `history` at or below `lsn`, according to a complete node. `None` if no node can answer,
    /// and `Some(None)` if there is no such commit.
    pub(super) fn commit_for(
        &mut self,
        id: InstanceId,
        lsn: Lsn,
        history: &History,
    ) -> Option<Option<CommitPoint>> {
        let cluster = self.cluster_of(id)?;
        let node = self.backup_source(id, &cluster, Lsn::NONE)?;
        self.source_store(node)?.commit_at(lsn, history).ok()
    }

    /// Flushes a complete node, and reads and verifies its layers for a base backup.
    pub(super) fn capture_base_for(
        &mut self,
        id: InstanceId,
    ) -> Option<BaseCapture<NodeIncarnation, File>> {
        let cluster = self.cluster_of(id)?;
        let node = self.backup_source(id, &cluster, Lsn::NONE)?;
        let home = self.home[&node.0];
        if let Err(error) = self.machines[home].flush() {
            self.on_disk_failure(home, error);
            return None;
        }
        let ClusterState { manifest, vdl, .. } = cluster;
        let store = self.source_store(node)?;
        let commit = store.commit_at(vdl, &manifest.history).ok()?;
        let sealed = store.sealed().ok()?;
        let mut layers = Vec::with_capacity(sealed.layers.len());
        for layer in sealed.layers {
            // If a layer is corrupt, report it to the node and abandon this base before anything is uploaded. The node
            // repairs the file, and the next base is read from another node.
            let report = |error: Option<StoreError>| error.map(|error| store.report(&error));
            let bytes = read_checked(&layer).map_err(report).ok()?;
            let mark = layer.footer_checksum().ok()?;
            layers.push((layer.name, mark, Arc::new(bytes)));
        }
        self.note(format_args!("{} gives a base at {vdl} to {id}", node.0));
        Some(BaseCapture {
            manifest,
            vdl,
            time_us: commit.map_or(0, |commit| commit.time_us),
            nodes: vec![CapturedNode {
                node,
                layers,
                blobs: sealed.blobs,
                floor: sealed.floor,
                floor_commit: sealed.floor_commit,
            }],
        })
    }

    /// Reads a blob from any node where it is intact. All nodes store identical bytes.
    pub(super) fn blob_for(&self, blob: BlobId) -> Option<Vec<u8>> {
        let machines = self.machines.iter().filter(|machine| machine.up);
        let nodes = machines.flat_map(|machine| machine.nodes.values());
        let stores = nodes.filter(|node| node.alive());
        let read = |store: &NodeStore| {
            store.check_blob(blob).ok()?;
            let file = store.open_blob_file(blob).ok()?;
            let mut bytes = vec![0; file.bytes as usize];
            file.file.read_exact_at(&mut bytes, 0).ok()?;
            Some(bytes)
        };
        let mut stores = stores.filter_map(|node| node.store.as_deref());
        stores.find_map(read)
    }

    /// Returns the id and incarnation of each node that is complete up to `vdl` and has suffered no injected data loss.
    /// If a backtrack abandons the current timeline, these nodes have all of its records.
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
        let complete = nodes.filter(|id| !self.data_loss_nodes.contains(*id) && has_all(id));
        complete
            .filter_map(|id| Some((id, self.machines[self.home[&id]].incarnation(id)?)))
            .collect()
    }
}

/// Reads and verifies a layer. The error is `Some` for corruption and `None` for a failed read.
fn read_checked(layer: &ImmutableFile) -> Result<Vec<u8>, Option<StoreError>> {
    let mut bytes = vec![0; layer.bytes as usize];
    let read = layer.file.read_exact_at(&mut bytes, 0);
    read.map_err(|_| None)?;
    let mut check = layer.check();
    check.pass(&bytes).map_err(Some)?;
    check.finish().map_err(Some)?;
    Ok(bytes)
}
