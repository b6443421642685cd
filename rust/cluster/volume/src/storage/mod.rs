//! [`Storage`] holds the volume, its manifest, its disk and its event log. All higher layers of the runtime share it.

pub mod abandoned_blobs;
pub mod blob_upload;
pub mod cache_file;
pub mod discarded;
pub mod fault_disk;
pub mod fetch;
pub(crate) mod flush;
pub mod growth;
pub mod nodes;
pub mod site;
pub mod stale_copy;
pub(crate) mod tails;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use aurora_backup::LazyRestore;
use aurora_os::encryption::ClusterKey;
use aurora_os::error::{Error, Result};
use aurora_os::io::temp_file::TempLocation;
use aurora_os::util::worker::{MaintenanceLock, Rounds};
use aurora_page::Lsn;
use aurora_proto::{EditError, Manifest, Volume};
use aurora_redo::{History, PgId};
use aurora_store::{Disk, Roots};
use parking_lot::{Mutex, MutexGuard};

use crate::link::NodeLink;
use crate::meta::manifest_store::Meta;
use crate::options::OpenOptions;
use crate::remote::Remote;
use crate::storage::abandoned_blobs::AbandonedBlobs;
use crate::storage::fault_disk::DiskFaults;
use crate::storage::fetch::Fetcher;
use crate::storage::growth::Growth;
use crate::telemetry::events::Events;
use crate::volume::ClusterVolume;

/// The interval between two rounds of the maintenance thread.
pub const TICK: Duration = Duration::from_millis(100);

/// The storage of an open cluster.
pub struct Storage {
    /// The disk that holds the cluster's files.
    pub disk: Arc<dyn Disk>,
    /// The hook through which faults and watchdogs act on `disk`.
    pub disk_faults: Arc<DiskFaults>,
    /// The cluster's directory.
    pub dir: PathBuf,
    /// Whether `disk` is in memory.
    pub in_memory: bool,
    /// The options of the open.
    pub options: OpenOptions,
    /// The cluster's key, if it is encrypted.
    pub key: ClusterKey,
    /// The commit path.
    pub volume: Arc<ClusterVolume>,
    /// How instances reach the nodes.
    pub link: Arc<NodeLink>,
    /// The handle for administering the nodes of a distributed cluster. In such a cluster, `dir` holds only temporary
    /// files.
    pub remote: Option<Arc<Remote>>,
    /// Fetches pages for the instances.
    pub fetcher: Arc<Fetcher>,
    /// The manifest and its store.
    pub meta: Mutex<Meta>,
    /// Why writes are rejected, if they are.
    pub read_only: Option<String>,
    /// The lazy restore, if one was still downloading its backup when the cluster was opened.
    pub lazy_restore: Option<Arc<LazyRestore>>,
    /// Set once the cluster is closed.
    pub stop: AtomicBool,
    /// The event log.
    pub events: Events,
    /// The state shared with the maintenance thread.
    pub background: Background,
    /// The volume's recent growth.
    pub growth: Growth,
    /// The blobs that no record will refer to.
    pub abandoned_blobs: AbandonedBlobs,
}

/// The shared state through which other components wake, lock out or request work from the maintenance thread.
#[derive(Default)]
pub struct Background {
    /// Wakes the maintenance thread.
    pub rounds: Rounds,
    /// The maintenance lock.
    pub work: MaintenanceLock,
    /// Asks for a flush even though the WAL is small.
    pub flush_soon: AtomicBool,
    /// Asks the failure detector's thread for a recovery, which can rebuild nodes although the write quorum is lost.
    pub recover_soon: AtomicBool,
    flushed_bytes: AtomicU64,
    last_error: Mutex<Option<String>>,
}

impl Background {
    /// Starts the next maintenance round at once.
    pub fn wake(&self) {
        self.rounds.wake();
    }

    /// Records an error that has no caller to return to.
    pub fn note(&self, error: impl ToString) {
        *self.last_error.lock() = Some(error.to_string());
    }

    /// The last error of background work.
    pub fn last_error(&self) -> Option<String> {
        self.last_error.lock().clone()
    }

    /// The bytes that were flushed to layers since the open.
    pub fn flushed_bytes(&self) -> u64 {
        self.flushed_bytes.load(Ordering::Relaxed)
    }
}

impl Storage {
    /// Whether this is a distributed cluster in which nothing has happened for a while.
    pub fn is_idle(&self) -> bool {
        (self.remote.as_ref()).is_some_and(|remote| remote.backoff.is_idle())
    }

    /// Where this cluster's temporary files go.
    pub fn temp_location(&self) -> TempLocation {
        let location = match self.read_only {
            // A read-only open writes nothing to the cluster's disk, which may be awaiting a salvage.
            Some(_) => TempLocation::System,
            None if self.in_memory => TempLocation::Memory,
            None => TempLocation::Cluster(self.dir.clone()),
        };
        location.encrypted_if(self.key.is_encrypted())
    }

    /// Whether the cluster is closed, after which nothing may be changed.
    #[inline]
    pub fn is_closed(&self) -> bool {
        self.stop.load(Ordering::Acquire)
    }

    /// The GC horizon: the lowest LSN that every live node can still serve.
    pub fn floor(&self) -> Lsn {
        self.meta.lock().manifest.collection_floor
    }

    /// Whether a lazy restore is still incomplete.
    pub fn is_restoring(&self) -> bool {
        let lazy_restore = self.lazy_restore.as_ref();
        lazy_restore.is_some_and(|lazy_restore| !lazy_restore.is_complete())
    }

    /// Fails during a lazy restore. For operations that read or copy the whole volume.
    pub fn check_restored(&self, what: &str) -> Result<()> {
        match &self.lazy_restore {
            Some(lazy_restore) if !lazy_restore.is_complete() => {
                Err(lazy_restore.incomplete(what).into())
            }
            _ => Ok(()),
        }
    }

    /// Returns the current manifest.
    pub fn manifest(&self) -> Manifest {
        self.meta.lock().manifest.clone()
    }

    /// Calls `read` with the manifest, without blocking on an unresponsive etcd. If the manifest stays locked, uses the
    /// version last sent to the servers. That may be one maintenance round old, so do not use this to check a read
    /// point against the GC horizon.
    pub fn with_recent_manifest<T>(&self, read: impl FnOnce(&Manifest) -> T) -> T {
        loop {
            if let Some(meta) = self.meta.try_lock_for(TICK) {
                return read(&meta.manifest);
            }
            if let Some(sent) = self.remote.as_ref().and_then(|it| it.manifest()) {
                return read(&sent);
            }
        }
    }

    /// Changes the manifest, and returns the new version.
    pub fn edit(
        &self,
        edit: impl FnOnce(&Manifest) -> Result<Manifest, EditError>,
    ) -> Result<Manifest> {
        let mut meta = self.meta.lock();
        self.check_open()?;
        self.volume.check_owner()?;
        let next = edit(&meta.manifest).map_err(edit_error)?;
        meta.advance(next.clone())?;
        Ok(next)
    }

    /// Fails if the cluster is closed.
    #[inline]
    pub fn check_open(&self) -> Result<()> {
        if self.is_closed() {
            Err(Error::Closed)
        } else {
            Ok(())
        }
    }

    /// Fails in a distributed cluster. For operations that need local nodes. `message` is the full error message.
    pub fn check_embedded(&self, message: &'static str) -> Result<()> {
        match self.remote {
            Some(_) => Err(Error::embedded_only("path", message)),
            None => Ok(()),
        }
    }

    /// Fails if the cluster was opened read-only.
    #[inline]
    pub fn check_not_read_only(&self) -> Result<()> {
        match self.read_only.clone() {
            Some(reason) => Err(Error::ReadOnly { reason }),
            None => Ok(()),
        }
    }

    /// Adds an event that has a detail and no duration.
    pub fn note_event(&self, what: &'static str, who: &str, detail: impl ToString) {
        self.events.note(what, who, Some(detail.to_string()), None);
    }

    /// If background work has failed, records its error for the status report.
    pub fn note_failure(&self, done: Result<(), impl ToString>) {
        done.unwrap_or_else(|error| self.background.note(error));
    }

    /// Takes the maintenance lock. Fails if the cluster is closed or read-only, or has lost its directory lock.
    pub fn lock_maintenance(&self) -> Result<MutexGuard<'_, ()>> {
        let work = self.begin_work()?;
        self.check_not_read_only()?;
        self.volume.check_owner().map(|()| work)
    }

    /// Takes the maintenance lock, even in a read-only cluster.
    pub fn begin_work(&self) -> Result<MutexGuard<'_, ()>> {
        let work = self.background.work.begin(|| self.is_closed());
        work.ok_or(Error::Closed)
    }

    /// The GC roots: the timelines and the LSN range that must stay readable.
    pub fn roots(&self) -> Roots {
        let histories: Vec<Arc<History>> = self
            .meta
            .lock()
            .manifest
            .histories()
            .cloned()
            .map(Arc::new)
            .collect();
        Roots {
            histories,
            vdl: self.volume.vdl(),
            floor: self.floor(),
        }
    }

    /// Sizes the disk cache for the free space. A cluster in memory or open for reading has none.
    pub fn resize_disk_cache(&self) {
        if !self.in_memory && self.read_only.is_none() {
            let free = self.disk.free_bytes(&self.dir);
            self.fetcher.disk_cache.fit(free.unwrap_or(0));
        }
    }

    /// The empty groups whose space has been released.
    pub fn released(&self) -> BTreeSet<PgId> {
        self.meta.lock().manifest.released()
    }
}

/// Converts the error of a change to the manifest.
pub fn edit_error(error: EditError) -> Error {
    match error {
        EditError::SnapshotExists { name } => Error::SnapshotExists { name },
        EditError::NoSuchSnapshot { name } => Error::UnknownSnapshot { name },
        EditError::Collected { at, floor } => Error::OutsideWindow {
            what: "LSN",
            expected: format!("{floor} or later"),
            got: at.to_string(),
        },
        other => Error::corrupt(other),
    }
}
