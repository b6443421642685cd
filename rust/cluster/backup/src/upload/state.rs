//! The state that a cluster shares with its uploader, and the status derived from it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_page::Lsn;
use aurora_page::wire::{self, StaticText};
use aurora_redo::History;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::progress::{Progress, State};
use crate::format::manifest::TableChecksum;
use crate::options::BackupOptions;
use crate::redact::redact;

/// The status of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupStatus {
    /// The backup's location.
    pub url: String,
    /// `starting`, `running`, `failing`, or `refused` (the location's content is not this cluster's backup). Nothing is
    /// uploaded in the states `paused` (a secret or a confirmation is missing) and `stopped` (a read-only open).
    #[serde(with = "wire::static_text")]
    pub state: StaticText,
    /// The last error, unless the backup has recovered since.
    pub last_error: Option<String>,
    /// The latest commit that can be restored, and its time.
    pub restorable: Option<(Lsn, i64)>,
    /// The earliest commit of the window that can be restored, and its time.
    pub earliest: Option<(Lsn, i64)>,
    /// An upper bound on the age of the commits that cannot be restored yet.
    pub lag: Duration,
    /// Bytes written into the object store since the cluster was opened.
    pub uploaded_bytes: u64,
    /// The total size of the objects in the manifest.
    pub stored_bytes: u64,
    /// The number of the newest manifest.
    pub manifest: u64,
    /// Days that every commit can be restored for.
    pub retention_days: u32,
    /// The pause between two upload rounds.
    pub interval: Duration,
    /// Whether a base backup is being uploaded.
    pub base_in_progress: bool,
    /// Snapshots that can be restored.
    pub snapshots: Vec<String>,
}

/// The state that a cluster shares with the threads of its backup.
pub struct BackupState {
    pub(super) progress: Progress,
    opened: Instant,
    pub(super) uploaded: AtomicU64,
    /// Row counts and digests of the snapshots taken since the cluster was opened.
    pub(super) proofs: Mutex<BTreeMap<(String, Lsn), Vec<TableChecksum>>>,
    /// The wrapped data key that was last stored in the backup, and when. It stays locked during such a write, so that
    /// an older key never replaces a newer one.
    pub(super) stored_key: Mutex<Option<(String, Instant)>>,
}

impl BackupState {
    /// Creates the state. The callback `wake` must make the uploader's thread run its next round at once.
    pub fn new(wake: impl Fn() + Send + Sync + 'static) -> BackupState {
        BackupState {
            progress: Progress::new(wake),
            opened: Instant::now(),
            uploaded: AtomicU64::new(0),
            proofs: Mutex::default(),
            stored_key: Mutex::default(),
        }
    }

    /// The LSN above which garbage collection should keep all records, because they are not uploaded yet.
    pub fn pinned(&self) -> Lsn {
        self.progress
            .read(|upload_state| upload_state.pinned)
            .unwrap_or(Lsn::NONE)
    }

    /// The last LSN in the backup, once a manifest has been read or written.
    pub fn covered(&self) -> Option<Lsn> {
        self.progress
            .read(|upload_state| (upload_state.manifest > 0).then_some(upload_state.covered))
    }

    /// Starts the uploader's next round at once.
    pub fn wake(&self) {
        (self.progress.wake)();
    }

    /// Cancels all requests to the object store and ends every wait. Call it after closing.
    pub fn stop(&self) {
        self.progress.stop();
    }

    /// Adds a snapshot's row counts and digests to the backup. Later calls for the same snapshot do not change them.
    pub fn record_tables(&self, snapshot: &str, lsn: Lsn, tables: Vec<TableChecksum>) {
        let key = (snapshot.into(), lsn);
        self.proofs.lock().entry(key).or_insert(tables);
        self.wake();
    }

    /// The status of the backup, given the cluster's VDL and timeline.
    pub fn status(&self, options: &BackupOptions, vdl: Lsn, history: &History) -> BackupStatus {
        self.progress.read(|upload_state| BackupStatus {
            url: redact(&options.url),
            state: match upload_state.state {
                State::Starting => "starting",
                State::Running => "running",
                State::Failing => "failing",
                State::Refused => "refused",
                State::Unconfirmed => "paused",
            },
            last_error: upload_state.last_error.clone(),
            restorable: upload_state.restorable,
            earliest: upload_state.earliest,
            lag: match upload_state.covers(vdl, history) {
                true => Duration::ZERO,
                false => upload_state.caught_up.unwrap_or(self.opened).elapsed(),
            },
            uploaded_bytes: self.uploaded.load(Ordering::Relaxed),
            stored_bytes: upload_state.stored_bytes,
            manifest: upload_state.manifest,
            retention_days: options.retention_days(),
            interval: options.interval(),
            base_in_progress: upload_state.base_in_progress,
            snapshots: upload_state.snapshots.clone(),
        })
    }
}
