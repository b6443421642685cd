//! Connects the cluster to the `aurora-backup` crate: the backup thread, the uploader's view of
//! the cluster, and the creation of a cluster from a restore or from the files of another.

pub(crate) mod image;
mod remote_node;
pub(crate) mod restore;
mod source;

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use aurora_backup::{
    BackupOptions, BackupSetup, BackupSource, BackupState, BackupStatus, BackupWait, Home, Opening,
    RestorePlan, RestoreProgress, UploadLoop,
};
use aurora_os::encryption::ClusterKey;
use aurora_os::error::{Error, Result};
use aurora_os::io::directory_id::directory_id;
use aurora_os::io::hardware_ids::hardware_ids;
use aurora_os::util::clock::wall_us;
use aurora_os::util::deadline::Deadline;
use aurora_os::util::worker::Rounds;
use aurora_page::Lsn;
use aurora_proto::{Manifest, Volume};
use aurora_volume::options::OpenOptions;
use aurora_volume::storage::Storage;
use aurora_volume::storage::site::Site;
use aurora_volume::volume::ClusterVolume;

use crate::repair::Repair;
use crate::timeline::Timeline;

/// How long a close waits for the last commits to reach the backup.
const CLOSE_WAIT: Duration = Duration::from_secs(10);
/// How long opening a cluster waits for the object store's first response, and then for the first upload.
const CONTACT_WAIT: Duration = Duration::from_secs(5);
const FIRST_ROUND_WAIT: Duration = Duration::from_secs(1);
/// How often the backup thread checks whether a lazy restore has ended.
const RESTORE_POLL: Duration = Duration::from_secs(1);

/// The backup thread and the state that it shares with the cluster.
pub(crate) struct Backups {
    storage: Arc<Storage>,
    volume: Arc<ClusterVolume>,
    repair: Arc<Repair>,
    timeline: Arc<Timeline>,
    setup: BackupSetup,
    /// The VDL when the cluster began to close. Later commits come from maintenance, and need not be backed up.
    closed_at: OnceLock<Lsn>,
    pub(crate) state: BackupState,
    rounds: Arc<Rounds>,
}

/// Describes a cluster's directory, given its canonical path.
pub(crate) fn home_of(dir: &Path) -> Home {
    Home {
        path: dir.to_string_lossy().into(),
        id: directory_id(dir),
        hardware: hardware_ids(dir),
    }
}

/// Combines the caller's backup options with the setting in the cluster's manifest.
pub(crate) fn setup_of(
    options: &OpenOptions,
    site: &Site,
    (manifest, key): (&Manifest, &ClusterKey),
    read_only: bool,
) -> Result<BackupSetup> {
    if options.backup_off {
        return Ok(BackupSetup::default());
    }
    let home = options.remote.is_none().then(|| home_of(&site.dir));
    let opening = Opening {
        manifest,
        home: home.as_ref(),
        read_only,
    };
    let mut requested = options.backup.clone();
    // The backup of an encrypted cluster is never plain.
    if let Some(derived) = key.backup_key() {
        let backup = requested.get_or_insert_with(|| BackupOptions::new(""));
        backup.is_key_derived = *backup.key.get_or_insert(derived.clone()) == derived;
    }
    let mut setup = BackupSetup::new(requested.as_ref(), &opening)?;
    for name in setup.inactive.iter_mut().flat_map(|it| &mut it.snapshots) {
        *name = key.open_name(name);
    }
    Ok(setup)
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
) -> Result<RestorePlan> {
    Ok(aurora_backup::copy_snapshot(from, name, to, watch)?)
}

impl Backups {
    pub(crate) fn new(
        storage: Arc<Storage>,
        repair: Arc<Repair>,
        timeline: Arc<Timeline>,
        setup: BackupSetup,
    ) -> Backups {
        let rounds = Arc::new(Rounds::default());
        let woken = rounds.clone();
        let state = BackupState::new(move || woken.wake());
        Backups {
            volume: storage.volume.clone(),
            storage,
            repair,
            timeline,
            setup,
            closed_at: OnceLock::new(),
            state,
            rounds,
        }
    }

    /// Stores the backup setting in the manifest, if the options that the cluster was opened with have changed it.
    pub(crate) fn store_setting(&self) -> Result<()> {
        let mut meta = self.storage.meta.lock();
        match self.setup.stored_in(&meta.manifest) {
            Some(next) if self.storage.read_only.is_none() => Ok(meta.advance(next)?),
            _ => Ok(()),
        }
    }

    /// Returns the options of the backup, if the cluster has one.
    pub(crate) fn options(&self) -> Option<&BackupOptions> {
        self.setup.options.as_ref()
    }

    /// Returns the options of the backup, unless it is paused or stopped.
    pub(crate) fn active(&self) -> Option<&BackupOptions> {
        self.options().filter(|_| self.setup.is_active())
    }

    /// Whether the backup uploads, or keeps trying to.
    pub(crate) fn is_uploading(&self) -> bool {
        (self.status()).is_some_and(|it| !matches!(it.state, "paused" | "refused" | "stopped"))
    }

    /// Returns the LSN above which garbage collection should retain log records for the backup, or `None` if the backup
    /// is inactive.
    pub(crate) fn pinned(&self) -> Option<Lsn> {
        self.active().map(|_| self.state.pinned())
    }

    /// Returns the status of the backup, if the cluster has one.
    pub(crate) fn status(&self) -> Option<BackupStatus> {
        let vdl = self.closed_at.get().copied();
        let (vdl, history) = (vdl.unwrap_or(self.volume.vdl()), self.volume.history());
        let live = self.state.status(self.options()?, vdl, &history);
        let Some(inactive) = self.setup.inactive.clone() else {
            return Some(live);
        };
        let age = |time_us: i64| Duration::from_micros((wall_us() - time_us).max(1).unsigned_abs());
        let lag = match inactive.restorable {
            Some((lsn, _)) if lsn == vdl => Duration::ZERO,
            Some((_, time_us)) => age(time_us),
            None => live.lag,
        };
        Some(BackupStatus { lag, ..inactive })
    }

    /// Waits briefly for the first upload round, so that the status shows its outcome. Returns false if the object
    /// store has not answered.
    pub(crate) fn await_start(&self, interrupt: &dyn Fn() -> bool) -> Result<bool> {
        let Some(options) = self.active().filter(|_| !self.storage.is_restoring()) else {
            return Ok(true);
        };
        let [contact_wait, round_wait] =
            [CONTACT_WAIT, FIRST_ROUND_WAIT].map(|it| Deadline::BackupStart.or(it));
        match self.await_backup(options, contact_wait, interrupt, |wait| wait.contact()) {
            Err(Error::Backup { .. }) => return Ok(false),
            waited => waited?,
        }
        match self.await_backup(options, round_wait, interrupt, |w| w.first_round()) {
            // A timeout is not a failure here: a large backlog makes the first upload round slow.
            Err(Error::Backup { .. }) => Ok(true),
            waited => waited.map(|()| true),
        }
    }

    /// Runs the backup thread: uploads in rounds until the cluster closes.
    pub(crate) fn back_up(self: &Arc<Self>) {
        let Some(options) = self.active() else {
            return;
        };
        let source: Arc<dyn BackupSource> = self.clone();
        let mut uploads = UploadLoop::new(&source, options);
        self.rounds.run(|| {
            if self.storage.is_closed() {
                return None;
            }
            // Postpone uploads until a lazy restore has ended, because the first base backup needs every file.
            match self.storage.is_restoring() {
                true => Some(RESTORE_POLL),
                false => uploads.round(),
            }
        });
    }

    /// Uploads the last commits before a close. Returns false if the caller interrupted the wait.
    pub(crate) fn finish_backup(&self, interrupt: &dyn Fn() -> bool) -> bool {
        let Some(options) = self.active() else {
            return true;
        };
        if self.volume.failure().is_some() {
            return true;
        }
        self.closed_at.get_or_init(|| self.volume.vdl());
        // A failed upload does not fail the close: the commits are durable in the cluster, and the backup status
        // reports the failure.
        let limit = Deadline::BackupClose.or(CLOSE_WAIT);
        let waited = self.await_backup(options, limit, interrupt, |wait| wait.last_commits());
        !matches!(waited, Err(Error::Interrupted))
    }

    pub(crate) fn await_backup<T>(
        &self,
        options: &BackupOptions,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
        until: impl FnOnce(&BackupWait<'_>) -> Result<T, aurora_backup::Error>,
    ) -> Result<T> {
        Ok(until(&BackupWait {
            source: self,
            options,
            limit,
            interrupt,
        })?)
    }
}
