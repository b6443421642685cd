//! Connects the cluster to the `aurora-backup` crate: the backup calls of [`Cluster`], the
//! uploader's view of the cluster, and the creation of a cluster from a restore.

mod error;
mod restore;
mod source;

use std::sync::Arc;
use std::time::Duration;

use aurora_backup::{
    BackupOptions, BackupSource, BackupState, BackupStatus, BackupWait, RestorePlan,
    RestoreProgress, TableProof, UploadLoop,
};
use aurora_page::Lsn;
use aurora_proto::Volume;

use crate::cluster::{Cluster, Shared};
use crate::error::Error;
use crate::util::worker::Rounds;
use source::Source;

/// How long a close waits for the last commits to reach the backup.
const CLOSE_WAIT: Duration = Duration::from_secs(10);

/// The backup thread and the state that it shares with the cluster.
pub(crate) struct Backups {
    pub(crate) state: BackupState,
    rounds: Arc<Rounds>,
}

impl Default for Backups {
    fn default() -> Backups {
        let rounds = Arc::new(Rounds::default());
        let woken = rounds.clone();
        let state = BackupState::new(move || woken.wake());
        Backups { state, rounds }
    }
}

impl Cluster {
    /// The status of the backup, or `None` if the cluster has no backup.
    pub fn backup_status(&self) -> Option<BackupStatus> {
        let shared = self.shared();
        let options = shared.options.backup.as_ref()?;
        let (vdl, history) = (shared.volume.vdl(), shared.volume.history());
        Some(shared.backups.state.status(options, vdl, &history))
    }

    /// Waits until every commit up to `lsn` can be restored. Without `lsn`, waits for all current
    /// commits, snapshots and table proofs.
    ///
    /// # Errors
    /// [`Error::Backup`] with the last upload error, after `limit` or if the backup is refused.
    pub fn backup_wait(
        &self,
        lsn: Option<Lsn>,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Lsn, Error> {
        let (shared, options) = (self.shared(), self.backup_options()?);
        shared.await_backup(options, limit, interrupt, |wait| wait.commits(lsn))
    }

    /// Takes a base backup now, and waits until it has been uploaded.
    ///
    /// # Errors
    /// As [`Cluster::backup_wait`].
    pub fn backup_base(&self, limit: Duration, interrupt: &dyn Fn() -> bool) -> Result<Lsn, Error> {
        let (shared, options) = (self.shared(), self.backup_options()?);
        shared.await_backup(options, limit, interrupt, |wait| wait.base())
    }

    /// Stores the row counts and digests of a snapshot in the backup, to verify restores against.
    ///
    /// # Errors
    /// [`Error::UnknownSnapshot`]; [`Error::InvalidOption`] without a backup.
    pub fn record_tables(&self, snapshot: &str, tables: Vec<TableProof>) -> Result<(), Error> {
        self.backup_options()?;
        let lsn = self.snapshot_lsn(snapshot)?;
        self.shared()
            .backups
            .state
            .record_tables(snapshot, lsn, tables);
        Ok(())
    }

    /// Records the outcome of a restore drill as an event.
    ///
    /// # Errors
    /// [`Error::Closed`]; [`Error::InvalidOption`] without a backup.
    pub fn note_drill(&self, held: bool, detail: String, took: Duration) -> Result<(), Error> {
        let options = self.backup_options()?;
        let what = match held {
            true => "restore drill",
            false => "restore drill failed",
        };
        let events = &self.shared().instances.events;
        events.note(what, &options.url, Some(detail), Some(took));
        Ok(())
    }

    /// Waits until a snapshot is in the backup, then copies it to another location.
    ///
    /// # Errors
    /// As [`copy_snapshot`]; [`Error::Backup`] if it is not in the backup after `limit`.
    pub fn copy_snapshot(
        &self,
        name: &str,
        to: &BackupOptions,
        limit: Duration,
        watch: &dyn Fn(RestoreProgress) -> bool,
    ) -> Result<RestorePlan, Error> {
        let (shared, from) = (self.shared(), self.backup_options()?);
        self.snapshot_lsn(name)?;
        let interrupt = || watch(RestoreProgress::default());
        shared.await_backup(from, limit, &interrupt, |wait| wait.snapshot(name))?;
        copy_snapshot(from, name, to, watch)
    }

    /// Fails if the cluster is closed or has no backup.
    fn backup_options(&self) -> Result<&BackupOptions, Error> {
        self.check_open()?;
        let options = self.shared().options.backup.as_ref();
        options.ok_or_else(|| Error::InvalidOption {
            option: "backup",
            expected: "a cluster that was opened with backup=...".into(),
            got: "one without".into(),
        })
    }

    fn snapshot_lsn(&self, name: &str) -> Result<Lsn, Error> {
        let lsn = self
            .shared()
            .manifest()
            .snapshot(name)
            .map(|found| found.lsn);
        lsn.ok_or_else(|| Error::UnknownSnapshot { name: name.into() })
    }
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

impl Shared {
    /// The body of the backup thread.
    pub(crate) fn back_up(self: &Arc<Shared>) {
        let Some(options) = &self.options.backup else {
            return;
        };
        let source: Arc<dyn BackupSource> = Arc::new(Source(self.clone()));
        let mut uploads = UploadLoop::new(&source, options);
        self.backups.rounds.make(|| {
            if self.is_closed() {
                return None;
            }
            // The first base needs every file, so it waits for the end of a lazy restore.
            match self.is_filling() {
                true => Some(UploadLoop::INTERVAL),
                false => uploads.round(),
            }
        });
    }

    /// Uploads the last commits before a close. Returns false if the caller interrupted the wait.
    pub(crate) fn finish_backup(self: &Arc<Shared>, interrupt: &dyn Fn() -> bool) -> bool {
        let Some(options) = &self.options.backup else {
            return true;
        };
        if self.is_filling() || self.read_only.is_some() || self.volume.failure().is_some() {
            return true;
        }
        // A failed upload does not fail the close: the commits are durable here, and the next owner's status reports it.
        let waited = self.await_backup(options, CLOSE_WAIT, interrupt, |wait| wait.last_commits());
        !matches!(waited, Err(Error::Interrupted))
    }

    fn await_backup<T>(
        self: &Arc<Shared>,
        options: &BackupOptions,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
        until: impl FnOnce(&BackupWait<'_>) -> Result<T, aurora_backup::Error>,
    ) -> Result<T, Error> {
        let source = &Source(self.clone());
        Ok(until(&BackupWait {
            source,
            options,
            limit,
            interrupt,
        })?)
    }
}
