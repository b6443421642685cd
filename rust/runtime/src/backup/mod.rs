//! Continuous backup into an object store, and restore from it.
//!
//! ```text
//!   aurora-backup   every second: what came since --> log/...; what changed --> manifests/N+1; what nobody needs any more goes
//!   aurora-base     now and then: the layers of one complete node --> base/...
//! ```
//! Nothing here is on the path of a commit, and no lock of a commit is held while the object store is asked. The decisions are in
//! `control::backup`, the format in `docs/design/backup.md`.

mod base;
mod catalog;
mod copy;
mod download;
pub(crate) mod filling;
mod format;
pub(crate) mod lineage;
mod objects;
mod pack;
mod place;
mod progress;
mod ranges;
mod restore;
mod retire;
mod staged;
mod uploader;
mod watch;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aurora_control::backup::{RETENTION_DAYS_MAX, RETENTION_DAYS_MIN};
use aurora_page::Lsn;
use parking_lot::Mutex;

use crate::cluster::{Cluster, Shared};
use crate::error::Error;
pub use catalog::{BackupList, BackupSnapshot, PlannedObject, RestoreAt, RestorePlan};
pub use copy::copy_snapshot;
pub use filling::RestoreStatus;
pub use format::TableProof;
pub(crate) use pack::Key;
pub use place::{ObjectPlace, Pieces, PlaceError, PlaceFault};
use progress::{Ended, Progress, Reached, SIGNALS_EVERY, Said, State};
pub use watch::RestoreProgress;

/// What the upload of a base may use, unless the caller says otherwise.
const BYTES_PER_S_DEFAULT: u64 = 64 << 20;
/// No restore should read for longer than this from a manifest that is not the newest any more.
const DELETE_AFTER_DEFAULT: Duration = Duration::from_secs(3600);
/// A cluster that closes waits for so long for its last commits to be in the backup, if the store answered when it was last asked.
const CLOSE_WAIT: Duration = Duration::from_secs(10);

/// Where backups go, and how.
#[derive(Clone, Debug)]
pub struct BackupOptions {
    /// A directory, `file:///directory`, or `s3://bucket/prefix`.
    pub url: String,
    /// For how many days every commit can be restored: 1 to 35.
    pub retention_days: u32,
    /// 32 bytes with which everything is encrypted.
    pub key: Option<BackupKey>,
    /// What the upload of a base may use. Log goes as it comes.
    pub bytes_per_s: u64,
    /// An object that is needed no more stays for so long: a restore that has begun may still read it.
    pub delete_after: Duration,
    /// In place of what the address names: for tests.
    pub place: Option<Arc<dyn ObjectPlace>>,
}

/// The key of an encrypted backup.
#[derive(Clone, Debug)]
pub struct BackupKey(pub(crate) Key);

impl BackupKey {
    /// A key of these bytes.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] where they are not 32.
    pub fn new(bytes: &[u8]) -> Result<BackupKey, Error> {
        let key = <[u8; pack::KEY_BYTES]>::try_from(bytes);
        let key = key.map_err(|_| Error::InvalidOption {
            option: "backup_key",
            expected: "32 bytes".into(),
            got: format!("{} bytes", bytes.len()),
        })?;
        Ok(BackupKey(Key::new(key)))
    }
}

impl BackupOptions {
    /// Backups at this address, kept for seven days, not encrypted.
    pub fn new(url: impl Into<String>) -> BackupOptions {
        BackupOptions {
            url: url.into(),
            retention_days: 7,
            key: None,
            bytes_per_s: BYTES_PER_S_DEFAULT,
            delete_after: DELETE_AFTER_DEFAULT,
            place: None,
        }
    }

    pub(crate) fn check(&self) -> Result<(), Error> {
        if !(RETENTION_DAYS_MIN..=RETENTION_DAYS_MAX).contains(&self.retention_days) {
            return Err(Error::InvalidOption {
                option: "backup_retention_days",
                expected: format!("{RETENTION_DAYS_MIN} to {RETENTION_DAYS_MAX}"),
                got: self.retention_days.to_string(),
            });
        }
        if self.bytes_per_s == 0 {
            return Err(Error::InvalidOption {
                option: "backup_bytes_per_s",
                expected: "at least 1".into(),
                got: "0".into(),
            });
        }
        place::check_address(&self.url)
    }

    /// Refuses a directory that is the cluster's own, lies in it or holds it: what loses the one must not lose the other.
    pub(crate) fn check_beside(&self, cluster: &Path) -> Result<(), Error> {
        let (Some(backup), Ok(cluster)) =
            (place::directory(&self.url), std::path::absolute(cluster))
        else {
            return Ok(());
        };
        match backup.starts_with(&cluster) || cluster.starts_with(&backup) {
            true => Err(Error::InvalidOption {
                option: "backup",
                expected: format!(
                    "a place apart from the cluster's directory {}",
                    cluster.display()
                ),
                got: format!("{:?}", self.url),
            }),
            false => Ok(()),
        }
    }

    /// Where it lies.
    pub(crate) fn place(&self, create: bool) -> Result<Arc<dyn ObjectPlace>, Error> {
        match &self.place {
            Some(place) => Ok(place.clone()),
            None => place::place(&self.url, create),
        }
    }

    pub(crate) fn key(&self) -> Option<&Key> {
        self.key.as_ref().map(|key| &key.0)
    }

    /// What it is called in messages.
    pub(crate) fn failed(&self, detail: impl ToString) -> Error {
        Error::Backup {
            url: self.url.clone(),
            detail: detail.to_string(),
        }
    }
}

/// How a backup is doing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupStatus {
    /// Where it lies.
    pub url: String,
    /// `starting`, `running`, `failing`, or `refused`: whatever is there is not this cluster's.
    pub state: &'static str,
    /// What went wrong last, if it still does.
    pub last_error: Option<String>,
    /// The latest commit that can be restored, and its time.
    pub restorable: Option<(Lsn, i64)>,
    /// The earliest commit of the window that can be restored, and its time.
    pub earliest: Option<(Lsn, i64)>,
    /// For how long the newest commit that cannot be restored yet has been waiting, at most.
    pub lag: Duration,
    /// Bytes written into the object store since the cluster was opened.
    pub uploaded_bytes: u64,
    /// Bytes of everything that the backup names.
    pub stored_bytes: u64,
    /// The newest manifest.
    pub manifest: u64,
    /// Days that every commit can be restored for.
    pub retention_days: u32,
    /// Whether a base is on its way.
    pub base_in_progress: bool,
    /// Snapshots that can be restored.
    pub snapshots: Vec<String>,
}

/// What the cluster and the threads of its backup share.
#[derive(Default)]
pub(crate) struct Backups {
    progress: Progress,
    uploaded: AtomicU64,
    /// Rows and digests of snapshots' tables that were counted since the cluster was opened.
    counted: Mutex<BTreeMap<(String, Lsn), Vec<TableProof>>>,
}

impl Backups {
    /// Above it nothing should be collected, for it is to be uploaded yet.
    pub(crate) fn pinned(&self) -> Lsn {
        self.progress
            .look(|reached| reached.pinned)
            .unwrap_or(Lsn::NONE)
    }

    /// The last LSN of what the backup has, once that is known.
    pub(crate) fn covered(&self) -> Option<Lsn> {
        self.progress
            .look(|reached| (reached.manifest > 0).then_some(reached.covered))
    }

    pub(crate) fn wake(&self) {
        self.progress.rounds.wake();
    }

    /// Ends whatever is under way at the object store, and every wait: the cluster is closed.
    pub(crate) fn stop(&self) {
        self.progress.stop();
    }
}

impl Cluster {
    /// How the backup is doing; none where there is none.
    pub fn backup_status(&self) -> Option<BackupStatus> {
        let shared = self.shared();
        let options = shared.options.backup.as_ref()?;
        let vdl = aurora_proto::Volume::vdl(&*shared.volume);
        let told = shared.backups.progress.look(|reached| BackupStatus {
            url: options.url.clone(),
            state: match reached.state {
                State::Starting => "starting",
                State::Running => "running",
                State::Failing => "failing",
                State::Refused => "refused",
            },
            last_error: reached.last_error.clone(),
            restorable: reached.restorable,
            earliest: reached.earliest,
            lag: match reached.caught_up {
                Some(at) if !reached.covers(vdl, &shared.volume.history()) => at.elapsed(),
                _ => Duration::ZERO,
            },
            uploaded_bytes: shared.backups.uploaded.load(Ordering::Relaxed),
            stored_bytes: reached.stored_bytes,
            manifest: reached.manifest,
            retention_days: options.retention_days,
            base_in_progress: reached.base_in_progress,
            snapshots: reached.snapshots.clone(),
        });
        Some(told)
    }

    /// Waits until every commit up to `lsn` can be restored; without one, all that there is now, snapshots and what was counted of
    /// them included.
    ///
    /// # Errors
    /// [`Error::Backup`] with what went wrong last when it takes longer than `limit`, or can never be.
    pub fn backup_wait(
        &self,
        lsn: Option<Lsn>,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Lsn, Error> {
        self.check_open()?;
        let shared = self.shared();
        let options = shared.options.backup.as_ref().ok_or_else(no_backup)?;
        let wanted = lsn.map_or_else(|| shared.all_now(), |lsn| (lsn, Said::default()));
        shared.wait_covered(options, wanted, limit, interrupt)
    }

    /// Keeps in the backup what the tables of a snapshot are, so that a restore of it can be compared.
    ///
    /// # Errors
    /// [`Error::UnknownSnapshot`]; [`Error::InvalidOption`] without a backup.
    pub fn record_tables(&self, snapshot: &str, tables: Vec<TableProof>) -> Result<(), Error> {
        self.check_open()?;
        let shared = self.shared();
        shared.options.backup.as_ref().ok_or_else(no_backup)?;
        let unknown = || Error::UnknownSnapshot {
            name: snapshot.into(),
        };
        let lsn = shared
            .manifest()
            .snapshot(snapshot)
            .ok_or_else(unknown)?
            .lsn;
        let mut counted = shared.backups.counted.lock();
        // What the tables were at a moment stays: there is never less to say.
        counted.entry((snapshot.into(), lsn)).or_insert(tables);
        drop(counted);
        shared.backups.wake();
        Ok(())
    }

    /// Keeps among the events that a restore was tried out, and how it went.
    ///
    /// # Errors
    /// [`Error::Closed`]; [`Error::InvalidOption`] without a backup.
    pub fn note_drill(&self, held: bool, detail: String, took: Duration) -> Result<(), Error> {
        self.check_open()?;
        let shared = self.shared();
        let options = shared.options.backup.as_ref().ok_or_else(no_backup)?;
        let what = match held {
            true => "restore drill",
            false => "restore drill failed",
        };
        let events = &shared.instances.events;
        events.note(what, &options.url, Some(detail), Some(took));
        Ok(())
    }

    /// Takes a base now, and waits until it is in the backup.
    ///
    /// # Errors
    /// As [`Cluster::backup_wait`].
    pub fn backup_base(&self, limit: Duration, interrupt: &dyn Fn() -> bool) -> Result<Lsn, Error> {
        self.check_open()?;
        let shared = self.shared();
        let options = shared.options.backup.as_ref().ok_or_else(no_backup)?;
        shared.backups.progress.want_base();
        shared.wait_backup(options, limit, interrupt, Reached::has_bases)?;
        shared.wait_covered(options, shared.all_now(), limit, interrupt)
    }
}

pub(crate) fn no_backup() -> Error {
    Error::InvalidOption {
        option: "backup",
        expected: "a cluster that was opened with backup=...".into(),
        got: "one without".into(),
    }
}

impl Shared {
    fn said(&self) -> Said {
        // First the proofs: the manifest has the snapshot of each.
        let proofs = self.backups.counted.lock().len();
        let version = self.meta.lock().manifest.version;
        Said { version, proofs }
    }

    /// What a backup has to have that is asked for now.
    fn all_now(&self) -> (Lsn, Said) {
        (aurora_proto::Volume::vdl(&*self.volume), self.said())
    }

    fn wait_covered(
        &self,
        options: &BackupOptions,
        wanted: (Lsn, Said),
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Lsn, Error> {
        self.wait_backup(options, limit, interrupt, |reached| {
            reached.has_all(wanted, &self.volume.history())
        })?;
        Ok(wanted.0)
    }

    fn wait_backup(
        &self,
        options: &BackupOptions,
        limit: Duration,
        interrupt: &dyn Fn() -> bool,
        done: impl Fn(&Reached) -> bool,
    ) -> Result<(), Error> {
        let progress = &self.backups.progress;
        let waited = progress.wait(limit, &|| self.is_closed(), interrupt, done);
        waited.map_err(|ended| match ended {
            Ended::Closed => Error::Closed,
            Ended::Interrupted => Error::Interrupted,
            Ended::Late(error) => {
                let late = || format!("not done after {limit:?}");
                options.failed(error.unwrap_or_else(late))
            }
        })
    }

    /// Has the last commits uploaded before the cluster closes, if the store has answered lately; false when the caller ends it.
    pub(crate) fn finish_backup(&self, interrupt: &dyn Fn() -> bool) -> bool {
        let Some(options) = &self.options.backup else {
            return true;
        };
        if self.is_filling() {
            // It has not begun.
            return true;
        }
        if self.read_only.is_some() || self.volume.failure().is_some() {
            return true;
        }
        let wanted = self.all_now();
        let answers = |reached: &Reached| matches!(reached.state, State::Running | State::Starting);
        let first = self.backups.progress.look(|reached| reached.rounds);
        // One that fails now is told by `status()` of the next owner; the commits are durable here.
        let waited = self.wait_backup(options, CLOSE_WAIT, interrupt, |reached| {
            let done = reached.has_all(wanted, &self.volume.history());
            done || (!answers(reached) && reached.rounds > first)
        });
        !matches!(waited, Err(Error::Interrupted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// It was asked with the lock held that a look takes: a signal handler that called `db.status()` during `backup_now` waited for itself,
    /// and a thread that did so held the GIL which the question waits for. Found in review.
    #[test]
    fn who_is_asked_about_an_interrupt_may_look_at_the_backup() {
        let progress = Progress::default();
        let interrupt = || progress.look(|reached| reached.rounds == 0);
        let waited = progress.wait(CLOSE_WAIT, &|| false, &interrupt, |_| false);
        assert!(matches!(waited, Err(Ended::Interrupted)));
    }
}
