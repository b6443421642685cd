//! Backups and restores.

use std::sync::Arc;
use std::time::Duration;

use aurora_backup::{
    BackupList, BackupOptions, BackupStatus, Restore, RestoreAt, RestorePlan, RestoreProgress,
    RestoreStatus, TableChecksum, redact,
};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_page::Lsn;
use aurora_store::Disk;
use aurora_volume::options::OpenOptions;
use aurora_volume::remote::Remote;

use crate::backup::copy_snapshot;
use crate::backup::restore::{Mode, check_url_is_new, download, upload};
use crate::cluster::Cluster;
use crate::cluster::keys::unlock_backup;

impl Cluster {
    /// The status of the backup, or `None` if the cluster has no backup.
    pub fn backup_status(&self) -> Option<BackupStatus> {
        self.parts().backups.status()
    }

    /// Waits a few seconds at most for the first upload round after an open, so that
    /// [`Cluster::backup_status`] shows its outcome. Returns false if the store has not answered.
    ///
    /// # Errors
    /// [`Error::Interrupted`], [`Error::Closed`].
    pub fn backup_await_start(&self, interrupt: &dyn Fn() -> bool) -> Result<bool> {
        self.parts().backups.await_start(interrupt)
    }

    /// Waits until every commit up to `lsn` can be restored. Without `lsn`, waits until all current commits, snapshots
    /// and table digests ([`TableChecksum`]) are uploaded.
    ///
    /// # Errors
    /// [`Error::Backup`] with the last upload error, after `limit` or if the backup is refused.
    pub fn backup_wait(
        &self,
        lsn: Option<Lsn>,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Lsn> {
        let (backups, options) = (&self.parts().backups, self.active_backup()?);
        backups.await_backup(options, limit, interrupt, |wait| wait.commits(lsn))
    }

    /// Confirms that this cluster is the writer of its backup location. A copy, a moved directory, and a cluster that
    /// was restored from that location upload nothing until then. Waits as [`Cluster::backup_await_start`] does.
    ///
    /// # Errors
    /// [`Error::Unavailable`] without a backup; [`Error::ReadOnly`].
    pub fn backup_confirm(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.backup_options()?;
        self.parts().storage.check_not_read_only()?;
        aurora_backup::confirm_writer(&*self.parts().backups)?;
        self.backup_await_start(interrupt).map(drop)
    }

    /// Takes a base backup now, and waits until it has been uploaded.
    ///
    /// # Errors
    /// As [`Cluster::backup_wait`].
    pub fn backup_base(&self, limit: Duration, interrupt: &dyn Fn() -> bool) -> Result<Lsn> {
        let (backups, options) = (&self.parts().backups, self.active_backup()?);
        backups.await_backup(options, limit, interrupt, |wait| wait.base())
    }

    /// Stores the row counts and digests of a snapshot in the backup, to verify restores against.
    ///
    /// # Errors
    /// [`Error::UnknownSnapshot`]; [`Error::Unavailable`] without a backup.
    pub fn record_tables(&self, snapshot: &str, tables: Vec<TableChecksum>) -> Result<()> {
        self.backup_options()?;
        let lsn = self.snapshot_lsn(snapshot)?;
        self.parts()
            .backups
            .state
            .record_tables(snapshot, lsn, tables);
        Ok(())
    }

    /// Records the outcome of a restore drill (a trial restore) as an event. `held` is true if the drill passed.
    ///
    /// # Errors
    /// [`Error::Closed`]; [`Error::Unavailable`] without a backup.
    pub fn record_restore_drill(&self, held: bool, detail: String, took: Duration) -> Result<()> {
        let options = self.backup_options()?;
        let what = match held {
            true => "restore drill",
            false => "restore drill failed",
        };
        let events = &self.parts().storage.events;
        events.note(
            what,
            &redact(&options.url),
            Some(redact(&detail)),
            Some(took),
        );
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
    ) -> Result<RestorePlan> {
        let (parts, from) = (self.parts(), self.active_backup()?);
        self.snapshot_lsn(name)?;
        let interrupt = || watch(RestoreProgress::default());
        parts
            .backups
            .await_backup(from, limit, &interrupt, |wait| wait.snapshot(name))?;
        let own = BackupOptions {
            cluster: Some(parts.storage.manifest().cluster.to_string()),
            ..from.clone()
        };
        copy_snapshot(&own, name, to, watch)
    }

    /// Returns the backup's options. Fails if the cluster is closed or read-only, or its backup is absent or paused.
    fn active_backup(&self) -> Result<&BackupOptions> {
        let (backups, options) = (&self.parts().backups, self.backup_options()?);
        backups.active().ok_or_else(|| {
            let paused = backups.status().filter(|status| status.state == "paused");
            let detail = match paused.and_then(|status| status.last_error) {
                Some(reason) => format!("paused: {reason}"),
                None => "a read-only cluster uploads nothing; open it for writing".into(),
            };
            let url = redact(&options.url);
            Error::Backup { url, detail }
        })
    }

    /// Fails if the cluster is closed or has no backup.
    fn backup_options(&self) -> Result<&BackupOptions> {
        self.check_open()?;
        let options = self.parts().backups.options();
        options.ok_or_else(|| {
            Error::unavailable(
                "backup",
                "the cluster has no backup; open it with backup=...",
                "a cluster opened with backup=...",
                "a cluster without a backup",
            )
        })
    }

    fn snapshot_lsn(&self, name: &str) -> Result<Lsn> {
        let storage = &self.parts().storage;
        let lsn = (storage.key.snapshot(&storage.manifest(), name)).map(|found| found.lsn);
        lsn.ok_or_else(|| Error::UnknownSnapshot { name: name.into() })
    }

    /// Restores a point in a backup as a new cluster, in a new directory or in memory.
    ///
    /// # Errors
    /// [`Error::Backup`] naming the object that is missing or damaged; [`Error::OutsideWindow`],
    /// [`Error::UnknownSnapshot`]; as [`Cluster::open`] for the destination.
    pub fn restore(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
    ) -> Result<(Cluster, RestorePlan)> {
        Cluster::restore_watched(options, from, to, &|_| false)
    }

    /// As [`Cluster::restore`]. `watch` receives the progress about every 50 ms. If it returns true,
    /// the restore is cancelled and its files are removed.
    ///
    /// # Errors
    /// As [`Cluster::restore`]; [`Error::Interrupted`] if `watch` cancelled the restore.
    pub fn restore_watched(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
        watch: &dyn Fn(RestoreProgress) -> bool,
    ) -> Result<(Cluster, RestorePlan)> {
        restore(options, from, to, watch, Mode::Full, None)
    }

    /// A lazy restore: the cluster opens at once, reads fetch what they need, and the rest downloads in the background
    /// ([`Cluster::restore_status`], [`Cluster::restore_wait`]). A cluster in memory is restored in full.
    ///
    /// # Errors
    /// As [`Cluster::restore_watched`]. An object that later turns out to be missing or corrupt is reported by the
    /// reads that need it, by [`Cluster::restore_status`] and by [`Cluster::restore_wait`].
    pub fn restore_lazily(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
        watch: &dyn Fn(RestoreProgress) -> bool,
    ) -> Result<(Cluster, RestorePlan)> {
        let mode = match options.path {
            Some(_) => Mode::Lazy,
            None => Mode::Full,
        };
        restore(options, from, to, watch, mode, None)
    }

    /// A lazy restore onto the given disk, for tests: see [`Cluster::open_on`].
    ///
    /// # Errors
    /// As [`Cluster::restore_lazily`].
    pub fn restore_lazily_on(
        options: OpenOptions,
        disk: Arc<dyn Disk>,
        from: &BackupOptions,
        to: &RestoreAt,
    ) -> Result<(Cluster, RestorePlan)> {
        restore(options, from, to, &|_| false, Mode::Lazy, Some(disk))
    }

    /// The progress of a lazy restore, or `None` for any other cluster.
    pub fn restore_status(&self) -> Option<RestoreStatus> {
        let lazy_restore = self.parts().storage.lazy_restore.as_ref()?;
        Some(lazy_restore.status())
    }

    /// Waits until a lazy restore is complete.
    ///
    /// # Errors
    /// [`Error::Incomplete`] with the cause, if a download attempt that starts during this wait fails, or if `limit`
    /// passes. The download continues in the background. [`Error::Interrupted`], [`Error::Closed`].
    pub fn restore_wait(
        &self,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.check_open()?;
        let lazy_restore = self.parts().storage.lazy_restore.as_ref();
        lazy_restore.map_or(Ok(()), |lazy_restore| {
            Ok(lazy_restore.wait(limit, interrupt)?)
        })
    }

    /// Lists the objects that a restore would read.
    ///
    /// # Errors
    /// As [`Cluster::restore_watched`].
    pub fn explain_restore(
        from: &BackupOptions,
        to: &RestoreAt,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<RestorePlan> {
        Ok(aurora_backup::explain_restore(
            from,
            to,
            wall_us(),
            interrupt,
        )?)
    }

    /// Lists the window and the snapshots that a backup can restore.
    ///
    /// # Errors
    /// [`Error::Backup`] if there is no backup or it cannot be read; [`Error::Interrupted`].
    pub fn backups(from: &BackupOptions, interrupt: &dyn Fn() -> bool) -> Result<BackupList> {
        Ok(aurora_backup::list_backup(from, interrupt)?)
    }
}

fn restore(
    mut options: OpenOptions,
    from: &BackupOptions,
    to: &RestoreAt,
    watch: &dyn Fn(RestoreProgress) -> bool,
    mode: Mode,
    disk: Option<Arc<dyn Disk>>,
) -> Result<(Cluster, RestorePlan)> {
    options.check()?;
    let (mut from, interrupt) = (from.clone(), || watch(RestoreProgress::default()));
    options.encryption = unlock_backup(&mut from, &options.encryption, &interrupt)?;
    let from = &from;
    if let Some(at) = options.remote.clone() {
        check_url_is_new(&at)?;
        let mut plan = None;
        let open = |remote: &Remote, options: &OpenOptions| {
            let create = |restore: &Restore<'_>| Ok(upload(remote, options, restore)?);
            let (opened, made) = aurora_backup::restore(from, to, wall_us(), watch, create)?;
            plan = Some(made);
            Ok(opened)
        };
        let cluster = Cluster::start_remote((at, options), open, ())?;
        return Ok((cluster, plan.ok_or(Error::Closed)?));
    }
    let (opened, plan) = aurora_backup::restore(from, to, wall_us(), watch, |restore| {
        Ok(download(&options, disk.clone(), restore, mode)?)
    })?;
    let cluster = Cluster::start(options, opened)?;
    if let Some(lazy_restore) = &cluster.parts().storage.lazy_restore {
        // Record which data was downloaded while opening the cluster, so that it can be reopened without the object
        // store.
        lazy_restore.save()?;
    }
    Ok((cluster, plan))
}
