//! Waits until the backup holds certain commits, a base or a snapshot.

use std::time::Duration;

use aurora_page::Lsn;

use super::driver::{cluster_state, metadata_of};
use super::progress::{MetadataVersion, State, UploadState, WaitError};
use super::source::BackupSource;
use crate::error::{Error, Result};
use crate::options::BackupOptions;

/// A caller that waits for the uploader.
///
/// Each wait fails with [`Error::Backup`] and the last upload error if it times out or the location's content does not
/// match this cluster, and with [`Error::Interrupted`] or [`Error::Closed`].
pub struct BackupWait<'a> {
    /// The cluster.
    pub source: &'a dyn BackupSource,
    /// Its backup.
    pub options: &'a BackupOptions,
    /// The timeout.
    pub limit: Duration,
    /// Polled about every 50 ms. True ends the wait.
    pub interrupt: &'a dyn Fn() -> bool,
}

impl BackupWait<'_> {
    /// Waits until every commit up to `lsn` can be restored. Without `lsn`, waits for all current
    /// commits, snapshots and table proofs. Returns the LSN waited for.
    pub fn commits(&self, lsn: Option<Lsn>) -> Result<Lsn> {
        let wanted = lsn.map_or_else(
            || self.current_position(),
            |lsn| (lsn, MetadataVersion::default()),
        );
        self.until(|upload_state| upload_state.has_all(wanted, &self.source.history()))?;
        Ok(wanted.0)
    }

    /// Requests a base, and waits for it and for all current commits.
    pub fn base(&self) -> Result<Lsn> {
        self.source.state().progress.want_base();
        self.until(UploadState::has_bases)?;
        self.commits(None)
    }

    /// Waits until a snapshot can be restored.
    pub fn snapshot(&self, name: &str) -> Result<()> {
        // Wait for the current metadata version as well as the name. Otherwise the backup might hold an older snapshot
        // of that name, or lack the snapshot's table digests.
        let (_, metadata) = self.current_position();
        self.until(|upload_state| {
            upload_state.metadata.has(metadata) && upload_state.snapshots.iter().any(|s| s == name)
        })
    }

    /// Waits for all current commits before a close, but only until an upload round fails.
    pub fn last_commits(&self) -> Result<()> {
        let wanted = self.current_position();
        let first = self
            .source
            .state()
            .progress
            .read(|upload_state| upload_state.rounds);
        self.until(|upload_state| {
            let healthy = matches!(upload_state.state, State::Running | State::Starting);
            upload_state.has_all(wanted, &self.source.history())
                || (!healthy && upload_state.rounds > first)
        })
    }

    /// Waits until the uploader has read the backup, or has failed to.
    pub fn contact(&self) -> Result<()> {
        self.until(|upload_state| upload_state.caught_up.is_some() || upload_state.rounds > 0)
    }

    /// Waits for the end of the first upload round, whatever its outcome.
    pub fn first_round(&self) -> Result<()> {
        self.until(|upload_state| upload_state.rounds > 0)
    }

    fn current_position(&self) -> (Lsn, MetadataVersion) {
        let now = cluster_state(self.source);
        (now.vdl, metadata_of(&now))
    }

    fn until(&self, done: impl Fn(&UploadState) -> bool) -> Result<()> {
        let (progress, limit) = (&self.source.state().progress, self.limit);
        let waited = progress.wait(limit, &|| self.source.is_closed(), self.interrupt, done);
        waited.map_err(|ended| match ended {
            WaitError::Closed => Error::Closed,
            WaitError::Interrupted => Error::Interrupted,
            WaitError::TimedOutOrRejected(error) => {
                let late = || format!("timed out after {limit:?}");
                self.options.failed(error.unwrap_or_else(late))
            }
        })
    }
}
