//! The disk and directory that nodes and logs are opened or created in.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_backup::{Destination, LazyRestore, NodeDir};
use aurora_proto::{Manifest, NodeInfo, NodeSet};
use aurora_store::{Disk, LogConfig, LogDevice, LogEntry, LogError, NodeConfig, NodeIdentity};

use crate::io::dir_lock::DirectoryLock;
use crate::meta::deferred_sync::DeferredSyncDisk;
use crate::meta::layout::{self, LogPlace};
use crate::options::OpenOptions;
use crate::storage::Storage;
use crate::storage::fault_disk::{DiskFaults, FaultDisk};

/// Bytes of records above the VDL: a slow disk holds commits back before memory runs out.
pub(crate) const BYTES_IN_FLIGHT_MAX: u64 = 64 << 20;

/// A hot log as it was found.
pub(crate) struct OpenLog {
    pub(crate) place: LogPlace,
    /// `None` where it is gone, and what was only in it.
    pub(crate) log: Option<LogDevice>,
    pub(crate) entries: Vec<LogEntry>,
}

/// What opening works with.
pub(crate) struct Site {
    pub(crate) disk: Arc<dyn Disk>,
    /// What goes wrong on it when it is told to.
    pub(crate) disk_faults: Arc<DiskFaults>,
    pub(crate) dir: PathBuf,
    pub(crate) lock: Option<DirectoryLock>,
    /// What of a restore is still to come; its files are those of `disk`.
    pub(crate) lazy_restore: Option<Arc<LazyRestore>>,
    /// What keeps the syncs back while a cluster is made here; `disk` is this one then.
    pub(crate) deferred_sync: Option<Arc<DeferredSyncDisk>>,
}

impl Site {
    /// Wraps the disk so that faults can be injected into it.
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: PathBuf, lock: Option<DirectoryLock>) -> Site {
        let (disk, disk_faults) = FaultDisk::over(disk);
        Site {
            disk,
            disk_faults,
            dir,
            lock,
            lazy_restore: None,
            deferred_sync: None,
        }
    }

    /// From here on everything is synced at once, before the first manifest: a mark must say by now what is being made.
    pub(crate) fn sync_at_once(&mut self, options: &OpenOptions) {
        if options.path.is_none() {
            return;
        }
        let deferred_sync = Arc::new(DeferredSyncDisk::over(self.disk.clone()));
        self.disk = deferred_sync.clone();
        self.deferred_sync = Some(deferred_sync);
    }

    /// The directories that a restore of this cluster writes to.
    pub(crate) fn restore_destination(&self, manifest: &Manifest) -> Destination {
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

/// Sizes and thresholds of every node of the volume.
pub(crate) fn node_config(manifest: &Manifest) -> NodeConfig {
    NodeConfig::new(manifest.page_bytes as usize, manifest.segment_pages)
}

/// Whose directory a node's directory is.
pub(crate) fn identity(manifest: &Manifest, info: &NodeInfo) -> NodeIdentity {
    NodeIdentity {
        cluster: manifest.cluster,
        node: info.id,
        incarnation: info.incarnation,
    }
}

/// The seed of the log's checksums: blocks of another cluster do not pass.
pub(crate) fn salt(manifest: &Manifest) -> u64 {
    manifest.cluster.0 as u64
}

/// An empty log with blocks of these names.
pub(crate) fn make_log(
    site: &Site,
    manifest: &Manifest,
    path: &Path,
    blocks: NodeSet,
) -> Result<LogDevice, LogError> {
    let (disk, config) = (site.disk.clone(), LogConfig::default());
    LogDevice::create(disk, path, blocks, salt(manifest), config)
}

impl Storage {
    /// Where nodes are made while the cluster is open.
    pub(crate) fn site(&self) -> Site {
        Site {
            disk: self.disk.clone(),
            disk_faults: self.disk_faults.clone(),
            dir: self.dir.clone(),
            lock: None,
            lazy_restore: None,
            deferred_sync: None,
        }
    }
}
