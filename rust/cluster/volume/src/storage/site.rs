//! The disk and directory that nodes and logs are opened or created in.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_backup::{Destination, LazyRestore, NodeDir};
use aurora_node::{NodeFiles, node_config};
use aurora_os::encryption::disk::EncryptedDisk;
use aurora_os::encryption::wrapped_key;
use aurora_os::error::Result;
use aurora_os::io::aio::write_durable_batch;
use aurora_os::io::dir_lock::DirectoryLock;
use aurora_proto::{Manifest, NodeInfo};
use aurora_store::{Disk, LogError, NodeIdentity, WalLayout, WalSet};

use crate::meta::deferred_sync::DeferredSyncDisk;
use crate::meta::layout;
use crate::meta::wal_layout::DeviceWals;
use crate::node::Node;
use crate::options::OpenOptions;
use crate::storage::Storage;
use crate::storage::fault_disk::{DiskFaults, FaultDisk};
use crate::volume::log_device::Device;

/// The limit on log bytes that are not durable yet. It applies back-pressure before a slow disk exhausts memory.
pub const BYTES_IN_FLIGHT_MAX: u64 = 64 << 20;

/// Something that an open has found or repaired. It is added to the event log once the cluster has started.
pub struct StartupEvent {
    /// The kind of event.
    pub what: &'static str,
    /// The instance or node that it happened to.
    pub who: String,
    /// A free-form description.
    pub detail: String,
}

/// The disk, directory and lock of a cluster that is being opened.
pub struct Site {
    /// The disk that holds the cluster's files.
    pub disk: Arc<dyn Disk>,
    /// Controls the injected faults of `disk`.
    pub disk_faults: Arc<DiskFaults>,
    /// The cluster's directory.
    pub dir: PathBuf,
    /// The directory lock, if the open took one.
    pub lock: Option<DirectoryLock>,
    /// An unfinished lazy restore. `disk` then downloads missing files on demand.
    pub lazy_restore: Option<Arc<LazyRestore>>,
    /// Defers syncs while a cluster is being created. It is then part of `disk`.
    pub deferred_sync: Option<Arc<DeferredSyncDisk>>,
    /// What the open has found or repaired so far.
    pub findings: Vec<StartupEvent>,
}

impl Site {
    /// Wraps the disk so that faults can be injected into it.
    pub fn new(disk: Arc<dyn Disk>, dir: PathBuf, lock: Option<DirectoryLock>) -> Site {
        let (disk, disk_faults) = FaultDisk::over(disk);
        Site {
            disk,
            disk_faults,
            dir,
            lock,
            lazy_restore: None,
            deferred_sync: None,
            findings: Vec::new(),
        }
    }

    /// Defers all syncs to one batch before the first manifest. The marker that identifies an unfinished creation must
    /// already be durable, so that the leftovers of a crash can be removed.
    pub fn defer_syncs(&mut self, options: &OpenOptions) {
        if options.path.is_none() {
            return;
        }
        let deferred_sync = Arc::new(DeferredSyncDisk::over(self.disk.clone()));
        self.disk = deferred_sync.clone();
        self.deferred_sync = Some(deferred_sync);
    }

    /// Encrypts the disk from here on, if the volume is encrypted. Fails unless the options have the right key.
    pub fn unlock(&mut self, options: &OpenOptions, manifest: &Manifest) -> Result<()> {
        self.disk = self.unlocked(self.disk.clone(), options, manifest)?;
        Ok(())
    }

    /// Wraps a disk in the volume's encryption, if it has any.
    pub(crate) fn unlocked(
        &self,
        disk: Arc<dyn Disk>,
        options: &OpenOptions,
        manifest: &Manifest,
    ) -> Result<Arc<dyn Disk>> {
        let key = (options.encryption).unlock(wrapped_key(manifest), self.dir.display())?;
        if !key.is_encrypted() {
            return Ok(disk);
        }
        let disk = EncryptedDisk::over(disk);
        disk.set_key(&key);
        Ok(Arc::new(disk))
    }

    /// Notes an event about a file or directory.
    pub fn note(&mut self, what: &'static str, path: &Path, detail: impl ToString) {
        let (who, detail) = (name_in(&self.dir, path), detail.to_string());
        self.findings.push(StartupEvent { what, who, detail });
    }

    /// The layout with which a device's WALs are opened or created.
    pub fn wal_layout(&self, manifest: &Manifest, wals: &DeviceWals) -> WalLayout {
        WalLayout {
            disk: self.disk.clone(),
            places: wals.places.clone(),
            // Salt the checksums with the cluster id, so that another cluster's WAL blocks are rejected.
            salt: manifest.cluster.0 as u64,
            submit: write_durable_batch,
        }
    }

    /// The directory of a node.
    pub fn node_files(&self, manifest: &Manifest, info: &NodeInfo) -> NodeFiles {
        NodeFiles {
            disk: self.disk.clone(),
            dir: layout::node_dir(&self.dir, info),
            identity: identity(manifest, info),
            config: node_config(manifest),
        }
    }

    /// Creates a node that has no predecessor.
    pub fn create_node(&self, manifest: &Manifest, info: &NodeInfo) -> Result<Node> {
        let files = self.node_files(manifest, info);
        let created = files.create(manifest)?;
        Ok(Node::of(info.clone(), files.dir, info.device, created))
    }

    /// Makes the empty WALs of a device.
    pub fn create_device(
        &self,
        manifest: &Manifest,
        wals: DeviceWals,
    ) -> Result<Arc<Device>, LogError> {
        let set = WalSet::create(self.wal_layout(manifest, &wals))?;
        Ok(Arc::new(Device::new(
            manifest,
            set,
            wals.nodes,
            wals.is_home,
        )))
    }

    /// The directories that a restore of this cluster writes to.
    pub fn restore_destination(&self, manifest: &Manifest) -> Destination {
        let tails = manifest.tails();
        let node = |info| NodeDir {
            identity: identity(manifest, info),
            dir: layout::node_dir(&self.dir, info),
            log_only: tails.contains(info.id),
        };
        Destination {
            disk: self.disk.clone(),
            dir: self.dir.clone(),
            cluster: manifest.cluster,
            nodes: manifest.nodes.iter().map(node).collect(),
        }
    }
}

/// The identity that is stored in a node's directory.
pub fn identity(manifest: &Manifest, info: &NodeInfo) -> NodeIdentity {
    NodeIdentity {
        cluster: manifest.cluster,
        node: info.id,
        incarnation: info.incarnation,
    }
}

/// Formats a path for the event log: relative to the cluster's directory, if it is inside.
pub fn name_in(dir: &Path, path: &Path) -> String {
    let inside = path
        .strip_prefix(dir)
        .ok()
        .filter(|rest| *rest != Path::new(""));
    inside.unwrap_or(path).display().to_string()
}

impl Storage {
    /// Returns a [`Site`] (the disk and directory) for creating nodes while the cluster is open.
    pub fn site(&self) -> Site {
        Site {
            disk: self.disk.clone(),
            disk_faults: self.disk_faults.clone(),
            dir: self.dir.clone(),
            lock: None,
            lazy_restore: None,
            deferred_sync: None,
            findings: Vec::new(),
        }
    }
}
