//! Backtrack, snapshots and clones.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_os::encryption::{Encryption, wrapped_key};
use aurora_os::error::{Error, Result};
use aurora_os::io::memory::available_bytes;
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::Lsn;
use aurora_store::Disk;
use aurora_volume::options::OpenOptions;
use aurora_volume::remote::Remote;
use aurora_volume::storage::site::Site;
use aurora_volume::volume::INTERRUPT_EVERY;

use crate::backup::restore::{check_url_is_new, copy, upload};
use crate::cluster::Cluster;
use crate::cluster::keeper::keeper;
use crate::startup::open::{prepare_site, site_on};
use crate::timeline::backtrack::{AbandonedTimeline, Backtracked, SnapshotInfo, Window};
use crate::timeline::kept;
use crate::timeline::lookup::Target;

impl Cluster {
    /// Moves the whole cluster back, or forward again, to a point in time. It works in place, and its duration does not
    /// depend on how much is undone. Open transactions fail and must restart. The abandoned timeline is kept for the
    /// length of the backtrack window. With `use_earliest`, a target before the window means the window's start.
    /// What the [`crate::Keeper`] saves stays as it is.
    ///
    /// # Errors
    /// [`Error::OutsideWindow`] with the limits, [`Error::UnknownSnapshot`], or a failure that keeps commits from
    /// becoming durable. Nothing has changed then, unless the cluster has stopped: its next open completes the backtrack.
    pub fn backtrack(
        &self,
        to: &Target,
        use_earliest: bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Backtracked> {
        self.check_open()?;
        self.check_writable()?;
        self.parts().storage.check_restored("a backtrack")?;
        let (timeline, begun) = (&self.parts().timeline, Instant::now());
        // Validate the target before locking anything. It is resolved again under the locks.
        timeline.check_target(to, use_earliest)?;
        let _backtracking = loop {
            match timeline.backtracking.try_lock_for(INTERRUPT_EVERY) {
                Some(guard) => break guard,
                None => check_interrupt(interrupt)?,
            }
        };
        let present = keeper().map(|keeper| keeper.save(self, interrupt));
        let (saved, guard) = present.transpose()?.unzip();
        let done = timeline.backtrack((to, use_earliest), saved.as_deref(), interrupt);
        drop(guard);
        if saved.is_some() && self.engine().is_held() {
            let ended = self.end_backtrack();
            // The first error is the cause of the second.
            if done.is_ok()
                && let Some(cause) = ended?
            {
                return Err(cause);
            }
        }
        done.map(|done| Backtracked {
            took: begun.elapsed(),
            ..done
        })
    }

    /// Commits the state that a backtrack has saved, or else undoes the backtrack, and ends the hold. Returns the cause
    /// if it was undone. After an error the cluster serves nobody, and its next open tries again.
    pub(crate) fn end_backtrack(&self) -> Result<Option<Error>> {
        let parts = self.parts();
        let Err(error) = self.commit_saved_state() else {
            self.engine().end_hold();
            return Ok(None);
        };
        if parts.timeline.undo_backtrack() {
            let detail =
                format!("the present roles could not be stored in the rewound state: {error}");
            parts
                .storage
                .note_event("backtrack undone", "backtrack", detail);
            self.engine().end_hold();
            return Ok(Some(error));
        }
        self.engine().fail_hold();
        parts
            .volume
            .fail_in_doubt(format!("the end of a backtrack: {error}"));
        let cause = match &error {
            Error::CommitUnknown { source, .. } => source,
            error => error,
        };
        if !matches!(cause, Error::DiskFull { .. } | Error::Corrupt { .. }) {
            return Err(error);
        }
        Err(Error::ReadOnly {
            reason: format!(
                "a backtrack can be neither completed nor undone ({cause}); remove that cause and open the cluster \
                 again, or open it with read_only=True and clone it to another disk"
            ),
        })
    }

    fn commit_saved_state(&self) -> Result<()> {
        let storage = &self.parts().storage;
        let Some(saved) = kept::pending(&storage.manifest(), &storage.key)? else {
            return Ok(());
        };
        let unknown =
            || Error::corrupt("a backtrack was interrupted, and this program cannot complete it");
        let keeper = keeper().ok_or_else(unknown)?;
        match keeper.restore(self, &saved) {
            // Nobody can free space during the hold, so a full state could never be returned to.
            Err(Error::VolumeFull { .. }) => {
                storage.without_size_limit(|| keeper.restore(self, &saved))?
            }
            restored => restored?,
        }
        storage
            .edit(|manifest| Ok(kept::cleared(manifest)))
            .map(drop)
    }

    /// Why no role may log in: this read-only open has found an incomplete backtrack, and so has the roles of the past.
    pub fn login_fault(&self) -> Option<&'static str> {
        let storage = &self.parts().storage;
        let has_old_roles =
            self.read_only().is_some() && storage.with_recent_manifest(kept::is_pending);
        has_old_roles
            .then_some("a backtrack was interrupted; open the cluster for writing to complete it")
    }

    /// Resolves a target to its commit's LSN and time.
    ///
    /// # Errors
    /// As [`Cluster::backtrack`].
    pub fn find(&self, target: &Target) -> Result<(Lsn, i64)> {
        self.check_open()?;
        self.parts().timeline.find(target)
    }

    /// Returns the range of times and LSNs to which the cluster can backtrack.
    pub fn backtrack_window(&self) -> Result<Window> {
        self.parts().timeline.backtrack_window()
    }

    /// Returns the latest timelines to which a backtrack can go forward again, the newest first.
    pub fn abandoned_timelines(&self) -> Result<Vec<AbandonedTimeline>> {
        self.check_open()?;
        self.parts().timeline.abandoned_timelines()
    }

    /// Sets the backtrack window.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] above 72 hours, or a failure to write the manifest.
    pub fn set_backtrack_window(&self, window: Duration) -> Result<()> {
        self.check_writable()?;
        self.parts().timeline.set_backtrack_window(window)
    }

    /// Creates a snapshot of the current state, which is kept until it is deleted.
    ///
    /// # Errors
    /// [`Error::SnapshotExists`], or a failure to write the manifest.
    pub fn snapshot(&self, name: &str) -> Result<SnapshotInfo> {
        self.check_open()?;
        self.check_writable()?;
        self.parts().timeline.snapshot(name)
    }

    /// The snapshots, oldest first.
    pub fn snapshots(&self) -> Result<Vec<SnapshotInfo>> {
        self.check_open()?;
        self.parts().timeline.snapshots()
    }

    /// Deletes a snapshot.
    ///
    /// # Errors
    /// [`Error::UnknownSnapshot`], or a failure to write the manifest.
    pub fn delete_snapshot(&self, name: &str) -> Result<()> {
        self.check_open()?;
        self.check_writable()?;
        let storage = &self.parts().storage;
        let without = |manifest: &aurora_proto::Manifest| {
            let found = storage.key.snapshot(manifest, name);
            manifest.without_snapshot(found.map_or(name, |found| &found.name))
        };
        storage.edit(without).map(drop)
    }

    /// Creates an independent clone of this cluster as of `at`, or of now, in a new directory or in memory.
    ///
    /// # Errors
    /// As [`Cluster::open`] for the destination, and as [`Cluster::backtrack`] for `at`.
    pub fn clone_to(&self, options: OpenOptions, at: Option<&Target>) -> Result<Cluster> {
        self.clone_unless(options, at, &|| false)
    }

    /// Like [`Cluster::clone_to`], on the disk that this cluster was given; see [`Cluster::open_on`].
    ///
    /// # Errors
    /// As [`Cluster::clone_to`].
    pub fn clone_on(
        &self,
        options: OpenOptions,
        at: Option<&Target>,
        disk: Arc<dyn Disk>,
    ) -> Result<Cluster> {
        self.clone_with(options, at, |options| site_on(options, disk))
    }

    /// An interruptible [`Cluster::clone_to`]. A clone from or to a distributed cluster, or with another encryption
    /// key, copies the data, and polls `interrupt` meanwhile.
    ///
    /// # Errors
    /// As [`Cluster::clone_to`]; [`Error::Interrupted`].
    pub fn clone_unless(
        &self,
        mut options: OpenOptions,
        at: Option<&Target>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Cluster> {
        let parts = self.parts();
        if let Some(shared) = self.shared_keys(&options) {
            if options.remote.is_none() && parts.storage.remote.is_none() {
                return self.clone_with(options, at, prepare_site);
            }
            options.encryption = shared;
        }
        self.make_clone(options, at, |options| {
            let image = parts.backups.image(at, interrupt)?;
            match options.remote.clone() {
                Some(to) => {
                    check_url_is_new(&to)?;
                    let open =
                        |remote: &Remote, options: &OpenOptions| upload(remote, options, &image);
                    Cluster::start_remote((to, options), open, ())
                }
                None => {
                    parts.timeline.check_outside(&options)?;
                    self.check_fits(&options)?;
                    let opened = copy(&options, &image)?;
                    Cluster::start(options, opened)
                }
            }
        })
    }

    /// The keys of a clone that keeps this cluster's data key, or stays plain. `None` if it is given another key.
    fn shared_keys(&self, options: &OpenOptions) -> Option<Encryption> {
        let storage = &self.parts().storage;
        storage.with_recent_manifest(|it| options.encryption.sharing(&storage.key, wrapped_key(it)))
    }

    /// Refuses to copy a distributed cluster into memory if it would take more than half of what is available.
    fn check_fits(&self, options: &OpenOptions) -> Result<()> {
        let bytes = self.status().nodes.iter().map(|it| it.bytes).sum::<u64>() / 6;
        match available_bytes(Path::new("/")) {
            Some(available) if options.path.is_none() && bytes > available / 2 => {
                Err(Error::invalid(
                    "memory",
                    "a directory or a URL, because a clone of a distributed cluster is a full copy",
                    format!("memory for {bytes} bytes"),
                ))
            }
            _ => Ok(()),
        }
    }

    fn clone_with(
        &self,
        mut options: OpenOptions,
        at: Option<&Target>,
        site: impl FnOnce(&OpenOptions) -> Result<Site>,
    ) -> Result<Cluster> {
        let other_key = || Error::invalid("encryption_key", "the source's key", "another key");
        options.encryption = self.shared_keys(&options).ok_or_else(other_key)?;
        self.make_clone(options, at, |options| {
            let opened = self.parts().timeline.fork(&options, at, site)?;
            Cluster::start(options, opened)
        })
    }

    fn make_clone(
        &self,
        options: OpenOptions,
        at: Option<&Target>,
        make: impl FnOnce(OpenOptions) -> Result<Cluster>,
    ) -> Result<Cluster> {
        self.check_open()?;
        options.check()?;
        self.parts().storage.check_restored("a clone")?;
        // The clone inherits the auto-increment ranges that were reserved up to this LSN. Resolve it before cloning, so
        // that the clone is sure to contain every commit up to it. An error is ignored here, because `make` reports an
        // invalid target.
        let shared = at.map_or(Ok(self.vdl()), |at| self.find(at).map(|(lsn, _)| lsn));
        let clone = make(options)?;
        if let Ok(shared) = shared {
            clone
                .engine()
                .inherit_reserved_ranges(&self.engine(), shared);
        }
        Ok(clone)
    }
}
