//! A recovery that runs while a node is absent may discard records that the node holds. When the node returns, this
//! module preserves those records in a folder, and raises an alarm.
//!
//! ```text
//!   <node>/discarded-<LSN>/     an embedded cluster with only that node, as it returned; open it with salvage
//! ```
//! The folder's layers and blobs are hard links to the node's files. The alarm lasts until the folder is removed.

use std::path::Path;
use std::sync::Arc;

use aurora_node::{DISCARDING, Node, SuspectedLoss, discarded_in, node_config};
use aurora_os::error::{Error, Result};
use aurora_proto::{Cut, Manifest, MetaStore, NodeInfo, NodeSet, VolumeState};
use aurora_store::{Disk, Fork, ForkTarget, NodeIdentity, NodeStore, fork_linked};

use crate::meta::manifest_store::{DirMetaStore, INHERITED_KEYS};
use crate::meta::wal_layout::WalMode;
use crate::meta::{layout, wal_layout};
use crate::storage::Storage;
use crate::storage::site::identity;

const REMEDY: &str = "a recovery has missed these records, and they may hold acknowledged commits; read them with \
                      au.open(folder, salvage=True, read_only=True) and any encryption_key of that time, and remove the folder to end this alarm";

/// Preserves the node's records that the manifest's timeline would discard, if they may have been acknowledged.
pub fn review(
    location: (&Arc<dyn Disk>, &Path),
    node: &Node,
    manifest: &Manifest,
) -> Result<Option<SuspectedLoss>> {
    let loss = node.suspected_loss(manifest);
    loss.map_or(Ok(()), |loss| keep(location, node, manifest, &loss))?;
    Ok(loss)
}

/// Creates the `discarded-<LSN>` folder in the node's directory `dir`, unless it exists.
pub fn keep(
    (disk, dir): (&Arc<dyn Disk>, &Path),
    node: &Node,
    manifest: &Manifest,
    loss: &SuspectedLoss,
) -> Result<()> {
    let (folder, temp) = (loss.folder(dir), dir.join(DISCARDING));
    let Some(store) = node.store.as_deref().filter(|_| !disk.exists(&folder)) else {
        return Ok(());
    };
    let io = |source| Error::io(&temp, source);
    if disk.exists(&temp) {
        disk.remove_dir_all(&temp).map_err(io)?;
    }
    layout::make_dir(&**disk, &temp).map_err(io)?;
    let device = disk.device_of(&temp).map_err(io)?;
    let kept = manifest_of(manifest, (node, store), device);
    let Some(info) = kept.node(node.id) else {
        return disk.remove_dir_all(&temp).map_err(io);
    };
    let target = ForkTarget {
        disk: disk.clone(),
        dir: layout::node_dir(&temp, info),
        identity: identity(&kept, info),
        config: node_config(&kept),
        blobs: None,
    };
    let states: Vec<_> = node.copies.values().map(|it| it.state().clone()).collect();
    let fork = Fork {
        sources: vec![store],
        target: &target,
        states: &states,
    };
    for made in fork_linked(&[fork])? {
        made.link_borrowed_blobs()?;
    }
    DirMetaStore::new(disk.clone(), vec![temp.clone()]).cas(0, &kept)?;
    disk.rename(&temp, &folder).map_err(io)?;
    disk.sync_dir(dir).map_err(io)
}

/// Builds the manifest of a `discarded-<LSN>` folder. It has the node's own timeline, and no paths or settings that
/// refer to the live cluster or its backup.
fn manifest_of(cluster: &Manifest, (node, store): (&Node, &NodeStore), device: u64) -> Manifest {
    let NodeIdentity { incarnation, .. } = store.identity();
    let location = |info: &NodeInfo| NodeInfo {
        path: format!("node{}", info.id.0 + 1),
        device,
        incarnation: match info.id == node.id {
            true => incarnation,
            false => info.incarnation,
        },
        ..info.clone()
    };
    let mut config = cluster.config.clone();
    config.retain(|key, _| INHERITED_KEYS.contains(&key.as_str()));
    let mut kept = Manifest {
        version: 1,
        epoch: node.promised,
        state: VolumeState::Open,
        history: node.timeline().clone(),
        history_since_us: cluster.created_us,
        abandoned: Vec::new(),
        snapshots: Vec::new(),
        nodes: cluster.nodes.iter().map(location).collect(),
        collection_floor: store.floor(),
        config,
        ..cluster.with_all_zones().unwrap_or_else(|_| cluster.clone())
    };
    wal_layout::assign(&mut kept, device, WalMode::PerZone);
    let kept = kept.with_tail_nodes(cluster.tails());
    if cluster.is_spread() {
        kept.spread()
    } else {
        kept
    }
}

impl Storage {
    /// The folders of discarded records that the nodes keep.
    pub fn discarded_log_dirs(&self, cuts: &[Cut]) -> Vec<String> {
        if let Some(remote) = &self.remote {
            return remote.discarded_log_dirs();
        }
        let possibly_ahead = cuts.iter().map(|cut| cut.possibly_ahead);
        let possibly_ahead = possibly_ahead.fold(NodeSet::EMPTY, NodeSet::union);
        let nodes = possibly_ahead.iter().filter_map(|id| self.volume.node(id));
        let folders = nodes
            .filter(|node| !node.reach.is_hung())
            .flat_map(|node| discarded_in(&*self.disk, &node.dir));
        folders.map(|it| it.display().to_string()).collect()
    }

    /// Records an event for each folder of discarded records.
    pub fn note_discarded(&self) {
        let cuts = self.with_recent_manifest(Manifest::cuts);
        for folder in self.discarded_log_dirs(&cuts) {
            self.events.note_once("possible data loss", &folder, REMEDY);
        }
    }

    /// Records an event for each node that was absent from the last recovery and may hold newer commits.
    pub fn report_absent_nodes(&self) {
        let manifest = self.manifest();
        let end = manifest.history.first_new_lsn().prev();
        let cut = manifest.cuts().pop();
        let Some(cut) = cut.filter(|it| it.at == manifest.history.floor(end)) else {
            return;
        };
        let detail = format!(
            "after a crash, the cluster recovered at LSN {} without this node; if other nodes have lost the end of their WALs, \
             it has later commits",
            cut.at
        );
        for info in cut.possibly_ahead.iter().filter_map(|id| manifest.node(id)) {
            self.events.note_once("node not heard", &info.path, &detail);
        }
    }
}
