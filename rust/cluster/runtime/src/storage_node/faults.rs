//! The faults that a writer injects into a storage server's disk.

use std::sync::Arc;
use std::time::Instant;

use aurora_node::Directory;
use aurora_os::error::Result;
use aurora_os::util::deadline::Deadline;
use aurora_store::{Disk, NodeStore};
use aurora_volume::node::condition::DiskFault;
use aurora_volume::remote::faults::DISK_FAULT_TTL;
use aurora_volume::storage::fault_disk::{DiskFaults, DiskRule};
use parking_lot::Mutex;

use crate::faults::corrupt::{Corruption, corrupt_one, layers_of};

/// The injected disk fault of one server.
pub(super) struct ServerFaults {
    directory: Directory,
    disk: Arc<dyn Disk>,
    faults: Arc<DiskFaults>,
    /// The version of the current fault: the writer's instance id, and that writer's count of fault changes.
    version: Mutex<(u64, u64)>,
}

impl ServerFaults {
    pub(super) fn new(
        directory: Directory,
        (disk, faults): (Arc<dyn Disk>, Arc<DiskFaults>),
    ) -> ServerFaults {
        ServerFaults {
            directory,
            disk,
            faults,
            version: Mutex::default(),
        }
    }

    /// Replaces the fault, unless a newer version from the same writer has already been applied.
    pub(super) fn set(&self, version: (u64, u64), fault: Option<DiskFault>) {
        let mut applied_version = self.version.lock();
        if applied_version.0 == version.0 && applied_version.1 > version.1 {
            return;
        }
        *applied_version = version;
        let rule = |fault| DiskRule {
            dir: self.directory.path().into(),
            fault,
            until: Some(Instant::now() + Deadline::DiskFault.or(DISK_FAULT_TTL)),
        };
        self.faults.set(fault.map(rule).into_iter().collect());
    }

    pub(super) fn corrupt(&self, store: &NodeStore) -> Result<Option<Corruption>> {
        let files = layers_of(store, &self.directory.store_path());
        corrupt_one(&*self.disk, files, &self.faults.rng)
    }
}
