//! Creates a cluster from a backup: a clone whose layers come from the object store [3].

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_backup::{
    BackupList, BackupOptions, Restore, RestoreAt, RestorePlan, RestoreProgress, RestoreStatus,
};
use aurora_proto::Manifest;
use aurora_store::{Disk, NodeStore};

use crate::cluster::Cluster;
use crate::cluster::create::announce;
use crate::cluster::open::{Opened, Site, prepare_site, site_on};
use crate::error::Error;
use crate::io::dir_lock::LOCK_FILE;
use crate::meta::create_cleanup;
use crate::node::Node;
use crate::options::OpenOptions;
use crate::timeline::clone::{Branch, Seed, begin_branch, check_new, clone_manifest, expects_new};

impl Cluster {
    /// Restores a point in a backup as a new cluster, in a new directory or in memory.
    ///
    /// # Errors
    /// [`Error::Backup`] naming the object that is missing or damaged; [`Error::OutsideWindow`], [`Error::UnknownSnapshot`]; as
    /// [`Cluster::open`] for the place.
    pub fn restore(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
    ) -> Result<(Cluster, RestorePlan), Error> {
        Cluster::restore_watched(options, from, to, &|_| false)
    }

    /// As [`Cluster::restore`]. `watch` receives the progress about every 50 ms. If it returns true,
    /// the restore is cancelled and its files are removed.
    ///
    /// # Errors
    /// As [`Cluster::restore`]; [`Error::Interrupted`] when it was ended.
    pub fn restore_watched(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
        watch: &dyn Fn(RestoreProgress) -> bool,
    ) -> Result<(Cluster, RestorePlan), Error> {
        restore(options, from, to, watch, Mode::Full, None)
    }

    /// A lazy restore: the cluster opens at once, reads fetch what they need, and the rest downloads in the background
    /// ([`Cluster::restore_status`], [`Cluster::restore_wait`]). A cluster in memory is restored in full.
    ///
    /// # Errors
    /// As [`Cluster::restore_watched`]; reads, the status and waits report objects found missing or corrupt later.
    pub fn restore_at_once(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
        watch: &dyn Fn(RestoreProgress) -> bool,
    ) -> Result<(Cluster, RestorePlan), Error> {
        let mode = match options.path {
            Some(_) => Mode::Lazy,
            None => Mode::Full,
        };
        restore(options, from, to, watch, mode, None)
    }

    /// The same on a disk that is handed in, for tests: as [`Cluster::open_on`].
    ///
    /// # Errors
    /// As [`Cluster::restore_at_once`].
    pub fn restore_at_once_on(
        options: OpenOptions,
        disk: Arc<dyn Disk>,
        from: &BackupOptions,
        to: &RestoreAt,
    ) -> Result<(Cluster, RestorePlan), Error> {
        restore(options, from, to, &|_| false, Mode::Lazy, Some(disk))
    }

    /// The progress of a lazy restore, or `None` for any other cluster.
    pub fn restore_status(&self) -> Option<RestoreStatus> {
        let filling = self.shared().filling.as_ref()?;
        Some(filling.status())
    }

    /// Waits until a lazy restore is complete.
    ///
    /// # Errors
    /// [`Error::Incomplete`] with the cause, if a further attempt fails or `limit` passes; the download
    /// continues. [`Error::Interrupted`], [`Error::Closed`].
    pub fn restore_wait(
        &self,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.check_open()?;
        let filling = self.shared().filling.as_ref();
        filling.map_or(Ok(()), |filling| Ok(filling.wait(limit, interrupt)?))
    }

    /// Lists the objects that a restore would read.
    ///
    /// # Errors
    /// As [`Cluster::restore_watched`].
    pub fn explain_restore(
        from: &BackupOptions,
        to: &RestoreAt,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<RestorePlan, Error> {
        Ok(aurora_backup::explain_restore(from, to, interrupt)?)
    }

    /// Lists the window and the snapshots that a backup can restore.
    ///
    /// # Errors
    /// [`Error::Backup`] if there is no backup or it cannot be read; [`Error::Interrupted`].
    pub fn backups(
        from: &BackupOptions,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<BackupList, Error> {
        Ok(aurora_backup::list_backup(from, interrupt)?)
    }
}

/// Whether the download ends before the cluster opens, or after.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Full,
    Lazy,
}

fn restore(
    options: OpenOptions,
    from: &BackupOptions,
    to: &RestoreAt,
    watch: &dyn Fn(RestoreProgress) -> bool,
    mode: Mode,
    disk: Option<Arc<dyn Disk>>,
) -> Result<(Cluster, RestorePlan), Error> {
    options.check()?;
    let (opened, plan) = aurora_backup::restore(from, to, watch, |restore| {
        Ok(create(&options, disk.clone(), restore, mode)?)
    })?;
    let cluster = Cluster::start(options, opened)?;
    if let Some(filling) = &cluster.shared().filling {
        // Record what the open has read, so that the next open works without the object store.
        filling.save()?;
    }
    Ok((cluster, plan))
}

/// Creates the new cluster, and removes its files again on failure.
fn create(
    options: &OpenOptions,
    disk: Option<Arc<dyn Disk>>,
    restore: &Restore<'_>,
    mode: Mode,
) -> Result<Opened, Error> {
    let there = |path: &Path| match &disk {
        Some(disk) => disk.exists(path),
        None => path.exists(),
    };
    let made = options.path.as_ref().is_some_and(|path| !there(path));
    let mut site = match disk {
        Some(disk) => site_on(options, disk),
        None => prepare_site(options),
    }
    .map_err(expects_new)?;
    check_new(&site, options)?;
    let names = site.disk.list(&site.dir);
    let names = names.map_err(|source| Error::io(&site.dir, source))?;
    let before = Before {
        made,
        names: names.into_iter().collect(),
    };
    match create_nodes(&mut site, options, restore, mode) {
        Ok((manifest, nodes, seed)) => begin_branch(site, manifest, nodes, &seed, None),
        Err(error) => {
            // The first error is the one to report. A marker file identifies any leftovers.
            let _ = abandon(&*site.disk, &site.dir, &before);
            Err(error)
        }
    }
}

/// Creates everything but the first manifest, without which there is no cluster yet.
fn create_nodes(
    site: &mut Site,
    options: &OpenOptions,
    restore: &Restore<'_>,
    mode: Mode,
) -> Result<(Manifest, Vec<Arc<Node>>, Seed), Error> {
    announce(site, options)?;
    let parent = restore.parent_manifest()?;
    let seed = Seed {
        history: restore.history.clone(),
        at: restore.lsn,
        tails: vec![restore.lsn; parent.pgs.len()],
        sources: Vec::new(),
    };
    let manifest = clone_manifest(site, options, &parent, &seed)?;
    let to = site.restore_destination(&manifest);
    match mode {
        Mode::Full => restore.download(&to, options.path.is_none())?,
        Mode::Lazy => {
            let lazy = restore.download_lazily(&to, options.restore_bytes_per_s)?;
            site.disk = lazy.disk();
            site.filling = Some(lazy);
        }
    }
    let layers: BTreeSet<u64> = restore.layers()?.into_keys().collect();
    let floor = restore.gc_horizon();
    let tails = manifest.tails();
    let mut nodes = Vec::with_capacity(manifest.nodes.len());
    for info in &manifest.nodes {
        restore.check()?;
        let branch = Branch::new(site, &manifest, info, &seed, None);
        let (target, states) = (&branch.target, &branch.states);
        let store = match tails.contains(info.id) {
            true => NodeStore::create_released(target, states)?,
            false => NodeStore::adopt(target, &layers, floor.0, floor.1, states)?,
        };
        nodes.push(Arc::new(branch.node(store)));
    }
    restore.commit()?;
    Ok((manifest, nodes, seed))
}

/// Removes the files of a failed restore, so that the directory can be used again.
fn abandon(disk: &dyn Disk, dir: &Path, before: &Before) -> io::Result<()> {
    if let Some(places) = create_cleanup::marked(disk, dir)? {
        create_cleanup::clear(disk, dir, &places)?;
    }
    for name in disk.list(dir)? {
        if !before.names.contains(&name) && name != LOCK_FILE {
            let entry = dir.join(name);
            disk.remove_file(&entry)
                .or_else(|_| disk.remove_dir_all(&entry))?;
        }
    }
    if before.made {
        return disk.remove_dir_all(dir);
    }
    disk.sync_dir(dir)
}

/// The state of the directory before the restore.
struct Before {
    /// The restore created the directory.
    made: bool,
    names: BTreeSet<String>,
}
