//! Connects the cluster to the `aurora-backup` crate: the backup thread, the uploader's view of
//! the cluster, and the creation of a cluster from a restore.

mod error;
pub(crate) mod restore;
mod source;

use std::sync::Arc;
use std::time::Duration;

use aurora_backup::{
    BackupOptions, BackupSource, BackupState, BackupWait, RestorePlan, RestoreProgress, UploadLoop,
};

use crate::error::Error;
use crate::repair::Repair;
use crate::storage::Storage;
use crate::timeline::Timeline;
use crate::util::worker::Rounds;
use crate::volume::EmbeddedVolume;

/// How long a close waits for the last commits to reach the backup.
const CLOSE_WAIT: Duration = Duration::from_secs(10);

/// The backup thread and the state that it shares with the cluster.
pub(crate) struct Backups {
    storage: Arc<Storage>,
    volume: Arc<EmbeddedVolume>,
    repair: Arc<Repair>,
    timeline: Arc<Timeline>,
    pub(crate) state: BackupState,
    rounds: Arc<Rounds>,
}

/// Copies a snapshot from one backup to a new one. An interrupted copy can be repeated.
///
/// # Errors
/// [`Error::UnknownSnapshot`]; [`Error::Backup`] if the source cannot be read or the target already
/// holds a backup; [`Error::Interrupted`].
pub fn copy_snapshot(
    from: &BackupOptions,
    name: &str,
    to: &BackupOptions,
    watch: &dyn Fn(RestoreProgress) -> bool,
) -> Result<RestorePlan, Error> {
    Ok(aurora_backup::copy_snapshot(from, name, to, watch)?)
}

impl Backups {
    pub(crate) fn new(
        storage: Arc<Storage>,
        repair: Arc<Repair>,
        timeline: Arc<Timeline>,
    ) -> Backups {
        let rounds = Arc::new(Rounds::default());
        let woken = rounds.clone();
        let state = BackupState::new(move || woken.wake());
        Backups {
            volume: storage.volume.clone(),
            storage,
            repair,
            timeline,
            state,
            rounds,
        }
    }

    /// The body of the backup thread.
    pub(crate) fn back_up(self: &Arc<Self>) {
        let Some(options) = &self.storage.options.backup else {
            return;
        };
        let source: Arc<dyn BackupSource> = self.clone();
        let mut uploads = UploadLoop::new(&source, options);
        self.rounds.make(|| {
            if self.storage.is_closed() {
                return None;
            }
            // The first base needs every file, so it waits for the end of a lazy restore.
            match self.storage.is_restoring() {
                true => Some(UploadLoop::INTERVAL),
                false => uploads.round(),
            }
        });
    }

    /// Uploads the last commits before a close. Returns false if the caller interrupted the wait.
    pub(crate) fn finish_backup(&self, interrupt: &dyn Fn() -> bool) -> bool {
        let Some(options) = &self.storage.options.backup else {
            return true;
        };
        if self.storage.is_restoring()
            || self.storage.read_only.is_some()
            || self.volume.failure().is_some()
        {
            return true;
        }
        // A failed upload does not fail the close: the commits are durable here, and the next owner's status reports it.
        let waited = self.await_backup(options, CLOSE_WAIT, interrupt, |wait| wait.last_commits());
        !matches!(waited, Err(Error::Interrupted))
    }

    pub(crate) fn await_backup<T>(
        &self,
        options: &BackupOptions,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
        until: impl FnOnce(&BackupWait<'_>) -> Result<T, aurora_backup::Error>,
    ) -> Result<T, Error> {
        Ok(until(&BackupWait {
            source: self,
            options,
            limit,
            interrupt,
        })?)
    }
}
