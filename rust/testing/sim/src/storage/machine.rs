//! A simulated machine: one disk, one WAL, and the storage nodes on that disk.
//!
//! The nodes run in the production [`NodeServer`], or the machine is a storage server (`server`). It adds crashes and
//! restarts, and records the LSNs, fences and blobs that the nodes acknowledge, for the checkers.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_node::schedule::Schedule;
use aurora_node::{CorruptionRepair, Host, HostConfig, NodeFiles, NodeServer};
use aurora_page::Lsn;
use aurora_proto::{ClusterId, Manifest, NodeId, NodeInfo, NodeSet};
use aurora_redo::{BlobId, PgId};
use aurora_store::{
    Disk, LayerKind, LogEntry, MemDisk, NodeConfig, NodeIdentity, NodeStore, WalSet,
};

use crate::config::Config;
use crate::env::digest::Contents;
use crate::env::disk::FaultyDisk;
use crate::storage::server::Process;

/// The cluster id of every run.
pub const CLUSTER: ClusterId = ClusterId(7);
pub(crate) const LOG_DIR: &str = "/disk/log";

/// A machine.
#[derive(Debug)]
pub struct Machine {
    /// Its disk.
    pub disk: FaultyDisk,
    /// Its WAL and its nodes while it runs.
    pub(super) host: Host,
    /// The repairs of those nodes.
    pub(super) repairs: BTreeMap<NodeId, CorruptionRepair>,
    pub(super) schedule: Schedule,
    /// What runs in place of these on a storage server that is up.
    pub(super) process: Option<Process>,
    /// Which nodes it has, running or not.
    pub ids: NodeSet,
    /// Whether the machine is running.
    pub up: bool,
    /// The number of times that the machine has started.
    pub boot: u64,
    /// Whether a sync is scheduled.
    pub(crate) syncing: bool,
    /// The highest SCL that each copy has acknowledged. The copy must still have those records after a crash [8].
    pub acked: BTreeMap<(NodeId, PgId), Lsn>,
    /// The epoch of the last backtrack, and the last LSN common to both timelines. Acknowledgements from earlier epochs
    /// count only up to that LSN.
    pub(crate) last_backtrack: (u64, Lsn),
    /// The highest fence epoch that each copy has acknowledged [12].
    pub promised: BTreeMap<(NodeId, PgId), u64>,
    /// The blobs that the nodes have acknowledged.
    pub(crate) blobs: BTreeSet<(NodeId, BlobId)>,
    /// The disk's slowdown factor.
    pub slow: u64,
    /// The time at which the disk finishes its queued work.
    pub(crate) busy_until_us: u64,
    /// Whether the WAL has had bits flipped, or a write misdirected, since the last start. The two faults are never
    /// combined, because no intact block might remain for the repair.
    pub(crate) log_is_flipped: bool,
    pub(crate) wal_is_misdirected: bool,
    /// Whether one of the per-zone WALs was corrupted and has not been repaired by a restart yet.
    pub(crate) wal_is_damaged: bool,
    pub(crate) salt: u64,
    pub(crate) config: Config,
}

impl Deref for Machine {
    type Target = Host;

    fn deref(&self) -> &Host {
        &self.host
    }
}

impl DerefMut for Machine {
    fn deref_mut(&mut self) -> &mut Host {
        &mut self.host
    }
}

impl Machine {
    /// Creates a machine with an empty WAL, and with its nodes of the first manifest.
    pub fn create(
        config: &Config,
        (ids, first): (NodeSet, &Manifest),
        salt: u64,
        contents: &Contents,
    ) -> Result<Machine, String> {
        let disk = FaultyDisk::new(MemDisk::faulty(), contents);
        let mut machine = Machine {
            disk,
            host: empty_host(config),
            repairs: BTreeMap::new(),
            schedule: Schedule::default(),
            process: None,
            ids,
            up: true,
            boot: 1,
            syncing: false,
            acked: BTreeMap::new(),
            last_backtrack: (0, Lsn::NONE),
            promised: BTreeMap::new(),
            blobs: BTreeSet::new(),
            slow: 1,
            busy_until_us: 0,
            log_is_flipped: false,
            wal_is_misdirected: false,
            wal_is_damaged: false,
            salt,
            config: config.clone(),
        };
        if config.servers {
            return machine.start_server().map(|_| machine);
        }
        machine.create_log()?;
        for info in ids.iter().filter_map(|id| first.node(id)) {
            let (_, node) = (machine.files_of(info).create(first)).map_err(|e| e.to_string())?;
            machine.host.insert(node);
        }
        Ok(machine)
    }

    /// The machine's nodes as a [`NodeServer`].
    pub(super) fn server(&mut self) -> RefCell<&mut Host> {
        RefCell::new(&mut self.host)
    }

    /// The store of a node, unless the node is lost.
    pub(crate) fn node_store(&self, id: NodeId) -> Option<&NodeStore> {
        self.nodes.get(&id)?.store.as_deref()
    }

    /// The folder of a node's page store.
    pub(crate) fn store_dir(&self, id: NodeId) -> PathBuf {
        match self.config.servers {
            true => self.directory().store_path(),
            false => node_dir(id),
        }
    }

    /// The folder of the WAL.
    pub(crate) fn wal_dir(&self) -> PathBuf {
        match self.config.servers {
            true => self.directory().wal_path(),
            false => LOG_DIR.into(),
        }
    }

    pub(crate) fn arc(&self) -> Arc<dyn Disk> {
        Arc::new(self.disk.clone())
    }

    fn files_of(&self, info: &NodeInfo) -> NodeFiles {
        let mut config = NodeConfig::new(self.config.page_bytes, self.config.segment_pages);
        config.cache_bytes = 64 << 10;
        config.fan_in = 3;
        NodeFiles {
            disk: self.arc(),
            dir: node_dir(info.id),
            identity: node_identity(info.id, info.incarnation),
            config,
        }
    }

    fn create_log(&mut self) -> Result<(), String> {
        let dir = Path::new(LOG_DIR);
        if self.disk.exists(dir) {
            self.disk.remove_dir_all(dir).map_err(|e| e.to_string())?;
        }
        self.salt = self.salt.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let log = WalSet::create(self.wal_layout(self.has_zone_wals()));
        self.log = Some(Arc::new(log.map_err(|e| e.to_string())?));
        Ok(())
    }

    /// Clears a node's directory, and creates an empty node there. The WAL is created again if it was lost too.
    pub fn create_node(&mut self, info: &NodeInfo, manifest: &Manifest) -> Result<(), String> {
        if self.log.is_none() {
            // Wipe the nodes first, so that a crash cannot leave them with a WAL that lacks their records.
            for lost in self.ids {
                self.wipe(lost).map_err(|e| e.to_string())?;
            }
            self.create_log()?;
        }
        let (id, incarnation, files) = (info.id, info.incarnation, self.files_of(info));
        self.wipe(id).map_err(|e| e.to_string())?;
        // Discard the old incarnation's acknowledgements first. They do not apply to the new incarnation, which may
        // exist even if its creation fails.
        self.forget(id);
        let created = match manifest.node(id) {
            Some(_) => files.recreate(manifest),
            None => files.create(manifest),
        };
        let (_, node) = created.map_err(|e| e.to_string())?;
        if let Some(log) = &self.log {
            let entry = LogEntry::NewIncarnation {
                node: id,
                incarnation,
            };
            log.append(&[entry]).map_err(|e| e.to_string())?;
        }
        self.host.insert(node);
        self.repairs.remove(&id);
        Ok(())
    }

    /// Durably removes a node's directory. After a crash, a real file system restores a removed directory entirely or
    /// not at all. The in-memory disk tracks each file separately, so every file's removal is synced.
    pub fn wipe(&mut self, id: NodeId) -> std::io::Result<()> {
        self.try_remove(&self.store_dir(id))
    }

    /// Durably removes any directory, bypassing injected faults.
    pub fn remove(&self, dir: &Path) {
        // Sync earlier removals too, or a crash would bring those files back without their directory.
        let sync = |sub: &str| self.disk.sync_dir(&dir.join(sub));
        let synced = || ["", "layers", "blobs"].into_iter().try_for_each(sync);
        let removed = self.try_remove(dir);
        removed
            .and_then(|()| self.disk.mem().without_faults(synced))
            .expect("no fault of the memory disk hits a removal");
    }

    /// Makes the removal of a server's earlier node durable. See [`Machine::wipe`].
    pub(super) fn sync_removals(&self) {
        let store = self.store_dir(self.node_id());
        let dirs = [
            self.wal_dir(),
            store.join("layers"),
            store.join("blobs"),
            store,
        ];
        let synced = || dirs.iter().try_for_each(|dir| self.disk.sync_dir(dir));
        (self.disk.mem().without_faults(synced))
            .expect("no fault of the memory disk hits a removal");
    }

    fn try_remove(&self, dir: &Path) -> std::io::Result<()> {
        if !self.disk.exists(dir) {
            return Ok(());
        }
        let files = self.disk.mem().files(dir);
        let parents: BTreeSet<&Path> = files.iter().filter_map(|file| file.parent()).collect();
        // Suspend injected faults, because a crash partway through would leave a partial node, such as its identity
        // file without its blobs.
        self.disk.mem().without_faults(|| {
            self.disk.remove_dir_all(dir)?;
            parents
                .into_iter()
                .try_for_each(|parent| self.disk.sync_dir(parent))
        })
    }

    /// Records a healed node's SCLs and blobs as acknowledged, so that the checkers require the node to keep that data.
    pub fn record_as_acknowledged(&mut self, id: NodeId) {
        let Some(node) = self.host.nodes.get(&id) else {
            return;
        };
        let copies = node.copies.iter();
        self.acked
            .extend(copies.map(|(pg, copy)| ((id, *pg), copy.scl())));
        let blobs = node.store.as_deref().and_then(|store| store.blobs().ok());
        let blobs = blobs.unwrap_or_default().into_iter();
        self.blobs.extend(blobs.map(|blob| (id, blob)));
    }

    /// Drops a copy that has moved to another node. Returns whether it existed.
    pub fn leave(&mut self, id: NodeId, pg: PgId) -> bool {
        self.acked.remove(&(id, pg));
        self.promised.remove(&(id, pg));
        self.alive(id).is_some_and(|node| node.leave(pg))
    }

    /// Discards the recorded acknowledgements of a lost or corrupted node, so that the checkers no longer require that
    /// data.
    pub fn forget(&mut self, id: NodeId) {
        self.acked.retain(|(node, _), _| *node != id);
        self.promised.retain(|(node, _), _| *node != id);
        self.blobs.retain(|(node, _)| *node != id);
    }

    /// Cuts the power. `seed` decides which unsynced writes are lost or torn.
    pub fn crash(&mut self, seed: u64) {
        self.up = false;
        self.host.stop();
        (self.repairs, self.process) = (BTreeMap::new(), None);
        (self.schedule, self.syncing) = (Schedule::default(), false);
        self.disk = self.disk.crash(seed);
        (self.log_is_flipped, self.wal_is_misdirected) = (false, false);
        self.busy_until_us = 0;
    }

    /// Restarts from the disk's contents. A storage server ignores the manifest. Returns lines for the trace.
    pub fn start(&mut self, manifest: &Manifest) -> Result<Vec<String>, String> {
        self.up = true;
        self.boot += 1;
        if self.config.servers {
            return self.start_server();
        }
        let mut notes = Vec::new();
        let Some(entries) = self.open_wals(&mut notes)? else {
            notes.push("the log is lost".to_owned());
            return Ok(notes);
        };
        for info in self.ids.iter().filter_map(|id| manifest.node(id)) {
            let opened = self.files_of(info).open(manifest, &entries);
            match opened.map_err(|e| e.to_string())? {
                Some((_, node)) => self.host.insert(node),
                None => notes.push(format!("{} is lost", info.id)),
            }
        }
        for node in self.nodes.values().filter(|_| manifest.is_spread()) {
            node.note_absent_groups(manifest);
        }
        // A copy that has moved away owes nothing.
        let is_held = |id, pg| manifest.membership(pg).is_some_and(|it| it.holds(id));
        self.acked.retain(|(id, pg), _| is_held(*id, *pg));
        Ok(notes)
    }

    /// Checks that no copy has lost acknowledged records [8]. `lacks` returns whether a group has records between two
    /// LSNs.
    pub fn check_acknowledged(&self, lacks: impl Fn(PgId, Lsn, Lsn) -> bool) -> Result<(), String> {
        for ((id, pg), acked) in &self.acked {
            let Some(node) = self.nodes.get(id).filter(|node| node.store.is_some()) else {
                continue;
            };
            let scl = node.copies.get(pg).map_or(Lsn::NONE, |copy| copy.scl());
            if scl < *acked && lacks(*pg, scl, *acked) {
                return Err(format!(
                    "[8] {id} acknowledged that {pg} is complete to {acked}, and has it to {scl} after a crash"
                ));
            }
        }
        Ok(())
    }

    /// Checks that no copy has forgotten a fence [12].
    pub fn check_promised(&self) -> Result<(), String> {
        for ((id, pg), promised) in &self.promised {
            let Some(node) = self.nodes.get(id).filter(|node| node.store.is_some()) else {
                continue;
            };
            let copy = node.copies.get(pg).map(|copy| copy.state().epoch);
            let have = copy.unwrap_or(node.promised);
            if have < *promised {
                return Err(format!(
                    "[12] {id} promised e{promised} for {pg}, and knows of e{have} after a crash"
                ));
            }
        }
        Ok(())
    }

    /// Flushes the nodes' buffered records to layers, and trims the WAL.
    pub fn flush(&mut self) -> Result<(), String> {
        self.server().flush().map_err(|e| e.to_string())
    }

    /// Reports a page image above the VDL. That is a violation, because a recovery may still truncate its records.
    pub fn image_above(&self, durable: Lsn) -> Option<String> {
        let stores = self.nodes.values().filter(|node| node.alive());
        let stores = stores.filter_map(|node| Some((node.id, node.store.as_deref()?)));
        let mut layers =
            stores.flat_map(|(id, store)| store.layers().into_iter().map(move |l| (id, l)));
        let (id, layer) = layers
            .find(|(_, layer)| layer.kind == LayerKind::Image && *layer.lsns.end() > durable)?;
        Some(format!(
            "[15] layer {} of {id} has images up to {}, above the VDL {durable}",
            layer.layer,
            layer.lsns.end()
        ))
    }

    /// Whether an injected misdirected write has yet to happen, or has hit a file that a scrub does not read. A scrub
    /// reads only live layers, blobs, the state file and the layer list.
    pub fn has_hidden_misdirected_write(&self, id: NodeId) -> bool {
        let store = self.node_store(id);
        let layers = store.map(|store| store.layers()).unwrap_or_default();
        let names: Vec<String> = layers
            .iter()
            .map(|layer| format!("layer-{:016}", layer.layer))
            .collect();
        let in_use = |path: &Path| {
            let name = path.file_name().and_then(|name| name.to_str());
            name.is_some_and(|name| match name.starts_with("layer-") {
                true => names.iter().any(|layer| layer == name),
                false => !in_progress(path),
            })
        };
        // A misdirected WAL write also stays hidden, because the WAL is only read at startup.
        self.wal_is_misdirected
            || self
                .disk
                .has_hidden_misdirected_write(&self.store_dir(id), in_use)
    }
}

pub(super) fn empty_host(config: &Config) -> Host {
    Host::new(HostConfig {
        segment_pages: config.segment_pages,
        nodes: config.nodes,
        gossip_reply_bytes: config.gossip_reply_bytes,
        part_bytes: config.part_bytes(),
        export_bytes: config.part_bytes().min(16 << 10),
        blobs_at_once: 2,
        checks_files: true,
    })
}

/// Whether a node's file still has its temporary name.
pub(crate) fn in_progress(file: &Path) -> bool {
    let name = file.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name.starts_with("new-") || name.ends_with(".new"))
}

/// The identity of a node of the simulated cluster.
pub(crate) fn node_identity(node: NodeId, incarnation: u64) -> NodeIdentity {
    NodeIdentity {
        cluster: CLUSTER,
        node,
        incarnation,
    }
}

/// Where a node's directory is.
pub fn node_dir(id: NodeId) -> PathBuf {
    PathBuf::from(format!("/disk/node{}", id.0))
}

/// The address of a node in the manifest.
pub(crate) fn address_of(id: NodeId) -> String {
    node_dir(id).display().to_string()
}
