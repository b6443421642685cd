//! Opens an embedded cluster: locks its directory, finds the manifest, and then recovers or creates the volume.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_backup::{BackupOptions, BackupSetup, LazyRestore, Opening, remove_restore_plan};
use aurora_os::encryption::{is_restored_with_data_key, wrapped_key};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::dir_lock::{DirectoryLock, last_owner};
use aurora_os::io::members_file::has_members;
use aurora_os::io::os_disk::OsDisk;
use aurora_os::io::permissions::{FileMode, ModeDisk};
use aurora_os::io::readonly_disk::ReadOnlyDisk;
use aurora_os::util::text::plural;
use aurora_proto::{
    Job, Manifest, ManifestError, MetaError, MetaStore, NodeInfo, NodeSet, WriterStart,
};
use aurora_store::{Disk, MemDisk};
use aurora_volume::meta::create_cleanup;
use aurora_volume::meta::manifest_store::{DirMetaStore, ManifestStore, Unreadable, is_manifest};
use aurora_volume::meta::{layout, mounts};
use aurora_volume::node::Node;
use aurora_volume::options::OpenOptions;
use aurora_volume::storage::site::Site;
use aurora_volume::storage::stale_copy;
use aurora_volume::volume::log_device::Device;

use crate::startup::create::create;
use crate::startup::key_check::check_key;
use crate::startup::{absent, loss, recover};

/// The directory of an in-memory cluster.
pub(crate) const MEMORY_DIR: &str = "/memory";

/// The result of creating or recovering a volume, from which a `Cluster` is started.
pub(crate) struct Opened {
    pub(crate) site: Site,
    pub(crate) meta: ManifestStore,
    pub(crate) manifest: Manifest,
    pub(crate) writer: WriterStart,
    pub(crate) nodes: Vec<Arc<Node>>,
    pub(crate) devices: Vec<Arc<Device>>,
    /// The remaining catch-up jobs of incomplete copies.
    pub(crate) jobs: Vec<Job>,
    /// The reason why the volume is read-only, or `None` if it is writable.
    pub(crate) read_only: Option<String>,
    /// An in-memory clone's links to its parent's files.
    pub(crate) parent_links: Option<crate::startup::clone_links::CloneLinks>,
}

impl Opened {
    /// Describes a writable volume that has no pending catch-up jobs.
    pub(crate) fn new(
        site: Site,
        meta: ManifestStore,
        manifest: Manifest,
        writer: WriterStart,
        nodes: Vec<Arc<Node>>,
        devices: Vec<Arc<Device>>,
    ) -> Opened {
        Opened {
            site,
            meta,
            manifest,
            writer,
            nodes,
            devices,
            jobs: Vec::new(),
            read_only: None,
            parent_links: None,
        }
    }
}

/// Opens the cluster that the options name, making it if there is none and they allow it.
pub(crate) fn open(options: &OpenOptions, interrupt: &dyn Fn() -> bool) -> Result<Opened> {
    options.check()?;
    check_key(options)?;
    // An unreachable backup must not stop the takeover of a running cluster.
    let is_takeover = options.shared.is_some() && options.path.as_deref().is_some_and(has_members);
    if !is_takeover {
        probe_backup(options)?;
    }
    open_site(prepare_site(options)?, options, interrupt)
}

/// Checks that the backup location in the options is usable. Skipped if the backup will be off or paused after this
/// open.
fn probe_backup(options: &OpenOptions) -> Result<()> {
    let named = options.backup.as_ref().filter(|it| !it.url.is_empty());
    let Some(backup) = named.filter(|_| !options.read_only && !options.backup_off) else {
        return Ok(());
    };
    let disk: Arc<dyn Disk> = Arc::new(OsDisk);
    if let Some(dir) = &options.path
        && let Ok(Some(manifest)) = DirMetaStore::discover(&disk, dir)
    {
        let opening = Opening {
            manifest: &manifest,
            home: None,
            read_only: false,
        };
        let key = (options.encryption).unlock(wrapped_key(&manifest), dir.display());
        let mut backup = backup.clone();
        backup.key = backup.key.or_else(|| key.ok()?.backup_key());
        if !BackupSetup::new(Some(&backup), &opening)?.is_active() {
            return Ok(());
        }
    }
    Ok(backup.check_store()?)
}

/// Opens a cluster on the given disk. The caller must ensure that there is only one owner.
pub(crate) fn open_on(options: &OpenOptions, disk: Arc<dyn Disk>) -> Result<Opened> {
    options.check()?;
    open_site(site_on(options, disk)?, options, &|| false)
}

/// Prepares the cluster's directory on the given disk.
pub(crate) fn site_on(options: &OpenOptions, disk: Arc<dyn Disk>) -> Result<Site> {
    let dir = options
        .path
        .clone()
        .ok_or_else(|| Error::invalid("path", "a directory on the given disk", "None"))?;
    if !disk.exists(&dir) {
        if !options.create || options.read_only {
            return Err(not_a_cluster(&dir, "a path that does not exist"));
        }
        layout::make_dir(&*disk, &dir).at_path(&dir)?;
    }
    Ok(Site::new(disk, dir, None))
}

fn open_site(
    mut site: Site,
    options: &OpenOptions,
    interrupt: &dyn Fn() -> bool,
) -> Result<Opened> {
    #[cfg(test)]
    Device::use_tiny_parts();
    if options.read_only {
        site.disk = Arc::new(ReadOnlyDisk(site.disk));
    }
    let known = DirMetaStore::discover(&site.disk, &site.dir)
        .map_err(|error| manifest_error(&site.dir, error))?;
    match known {
        Some(known) => open_existing(site, known, options, interrupt),
        None => {
            check_empty(&site.disk, &site.dir, options)?;
            clear_unfinished(&site)?;
            create(site, options)
        }
    }
}

pub(crate) fn prepare_site(options: &OpenOptions) -> Result<Site> {
    let Some(path) = &options.path else {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let dir = PathBuf::from(MEMORY_DIR);
        disk.create_dir_all(&dir).at_path(&dir)?;
        return Ok(Site::new(disk, dir, None));
    };
    let mode = file_mode(path, options);
    let disk: Arc<dyn Disk> = Arc::new(ModeDisk::new(mode));
    if path.exists() && !path.is_dir() {
        return Err(not_a_cluster(path, "a file"));
    }
    if !path.exists() {
        if !options.create || options.read_only {
            return Err(not_a_cluster(path, "a path that does not exist"));
        }
        layout::make_dir(&OsDisk, path).at_path(path)?;
    }
    let dir = path.canonicalize().at_path(path)?;
    if !dir.join(aurora_os::io::dir_lock::LOCK_FILE).exists() {
        reject_unrelated_files(&disk, &dir, options)?;
        // The directory already exists. This call sets the permissions of a new cluster on it.
        disk.create_dir_all(&dir).at_path(&dir)?;
    }
    // Reject an exclusive open while shared-mode members are running. Even if their owner has died, they are about to
    // elect another.
    if options.shared.is_none() && has_members(&dir) {
        let pid = last_owner(&dir);
        return Err(Error::AlreadyShared { path: dir, pid });
    }
    // Ignore `takeover` in shared mode, where a member may kill the owner only after its lease has expired.
    let takeover = options.takeover && options.shared.is_none();
    let lock = match options.read_only {
        true => DirectoryLock::share(&dir)?,
        false => Some(DirectoryLock::take(&dir, takeover, mode)?),
    };
    Ok(Site::new(disk, dir, lock))
}

/// Chooses the permissions of new files: those of the existing manifest or, for a new cluster, those that the options
/// ask for.
fn file_mode(dir: &Path, options: &OpenOptions) -> FileMode {
    let names = OsDisk.list(dir).unwrap_or_default();
    let newest = names.iter().rfind(|name| is_manifest(name));
    let existing = newest.and_then(|name| FileMode::of(&dir.join(name)));
    existing.unwrap_or(match options.private {
        true => FileMode::PRIVATE,
        false => FileMode::UMASK,
    })
}

fn not_a_cluster(path: &Path, got: &str) -> Error {
    let expected = "a cluster directory created by au.open()".into();
    Error::NotACluster {
        path: path.to_path_buf(),
        expected,
        got: got.into(),
    }
}

fn manifest_error(dir: &Path, error: Unreadable) -> Error {
    let error = match error {
        Unreadable::Refused(path, source) => return Error::io(&path, source),
        Unreadable::Content(error) => error,
    };
    match error {
        ManifestError::NewerFormat { expected, got } => Error::NewerFormat {
            path: dir.to_path_buf(),
            expected,
            got,
        },
        ManifestError::Magic { .. } => not_a_cluster(
            dir,
            &format!("a directory with a foreign manifest ({error})"),
        ),
        other => Error::corrupt(format!("every manifest in {}: {other}", dir.display())),
    }
}

/// Rejects a directory with unrelated contents, before even a lock file is created in it.
fn reject_unrelated_files(disk: &Arc<dyn Disk>, dir: &Path, options: &OpenOptions) -> Result<()> {
    match DirMetaStore::discover(disk, dir).map_err(|error| manifest_error(dir, error))? {
        Some(_) => Ok(()),
        None => check_empty(disk, dir, options),
    }
}

/// Checks that a cluster may be created in `dir` without hiding or destroying other files.
pub(crate) fn check_empty(disk: &Arc<dyn Disk>, dir: &Path, options: &OpenOptions) -> Result<()> {
    let names = layout::contents(&**disk, dir).at_path(dir)?;
    let unfinished = create_cleanup::marked(&**disk, dir).at_path(dir)?.is_some();
    let ours =
        |name: &str| [aurora_os::io::dir_lock::LOCK_FILE, create_cleanup::TEMP].contains(&name);
    let foreign: Vec<String> = names.into_iter().filter(|name| !ours(name)).collect();
    if foreign.iter().any(|name| name == "up.lock") {
        return Err(Error::NotACluster {
            path: dir.into(),
            expected: "the cluster's URL, which is in up.json while that command runs".into(),
            got: "the directory of `aurora-engine up`".into(),
        });
    }
    if !foreign.is_empty() && !unfinished {
        let shown = foreign[..foreign.len().min(3)].join(", ");
        let files = plural(foreign.len(), "other file");
        return Err(not_a_cluster(
            dir,
            &format!("a directory with {files} ({shown})"),
        ));
    }
    if !options.create || options.read_only {
        return Err(not_a_cluster(dir, "an empty directory"));
    }
    Ok(())
}

/// Removes the leftovers of an interrupted creation.
pub(crate) fn clear_unfinished(site: &Site) -> Result<()> {
    let io = |source| Error::io(&site.dir, source);
    match create_cleanup::marked(&*site.disk, &site.dir).map_err(io)? {
        Some(dirs) => {
            if let Some(path) =
                create_cleanup::find_reused_dir(&*site.disk, &site.dir, &dirs).map_err(io)?
            {
                return Err(Error::NotACluster {
                    path: site.dir.clone(),
                    expected: "another directory".into(),
                    got: format!(
                        "an unfinished cluster that refers to {}, which now belongs to another cluster",
                        path.display()
                    ),
                });
            }
            create_cleanup::clear(&*site.disk, &site.dir, &dirs).map_err(io)?;
            remove_restore_plan(&*site.disk, &site.dir).map_err(io)
        }
        None => Ok(()),
    }
}

/// Opens an existing cluster, and recovers it from the nodes and WALs that have survived.
fn open_existing(
    mut site: Site,
    known: Manifest,
    options: &OpenOptions,
    interrupt: &dyn Fn() -> bool,
) -> Result<Opened> {
    check_against(&known, options)?;
    absent::await_disks(&site, &known, options, interrupt)?;
    let (meta, manifest) = match options.salvage {
        true => salvage_manifest(&site, known, options)?,
        false => {
            reject_stale_copy(&site, &known, options)?;
            find_newest_manifest(&site, known, options.read_only)?
        }
    };
    site.unlock(options, &manifest)?;
    if !options.read_only {
        create_cleanup::unmark(&*site.disk, &site.dir).at_path(&site.dir)?;
        aurora_os::io::temp_file::clear(&*site.disk, &site.dir)?;
    }
    resume_restore(&mut site, &manifest, options)?;
    recover::recover(site, meta, manifest, options)
}

/// Rejects a stale copy of the cluster's directory that shares nodes with the original. Writes nothing.
fn reject_stale_copy(site: &Site, known: &Manifest, options: &OpenOptions) -> Result<()> {
    if !stale_copy::is_spread(&site.dir, known) {
        return Ok(());
    }
    let peek = || find_newest_manifest(site, known.clone(), true).map(|(_, manifest)| manifest);
    if let Some(lock) = &site.lock {
        let nodes = peek()?.nodes;
        lock.cover(nodes.iter().map(|info| layout::node_dir(&site.dir, info)))?;
    }
    match options.read_only {
        // Allow a read-only open of a stale copy. It destroys nothing, and the copy may be all that is left.
        true => Ok(()),
        // Read again: until the nodes were locked, another owner may have written.
        false => stale_copy::check(site, &peek()?, options),
    }
}

/// Finds the newest manifest. Follows each version's own list of replicas, because nodes may have changed since
/// `known`.
pub(super) fn find_newest_manifest(
    site: &Site,
    mut known: Manifest,
    read_only: bool,
) -> Result<(DirMetaStore, Manifest)> {
    loop {
        let dirs = layout::manifest_replica_dirs(&site.dir, &known.nodes);
        let unmounted = mounts::unmounted(&*site.disk, &known, &site.dir);
        let meta = DirMetaStore::new(site.disk.clone(), dirs.clone()).avoiding(unmounted);
        let latest = match read_only {
            true => meta.peek_latest(),
            false => meta.read_latest(),
        };
        let latest = latest.map_err(|error| too_few_replicas(site, &known, error))?;
        let Some(latest) = latest else {
            return Ok((meta, known));
        };
        let same = layout::manifest_replica_dirs(&site.dir, &latest.nodes) == dirs;
        if same || latest.version <= known.version {
            return Ok((meta, latest));
        }
        known = latest;
    }
}

/// The newest remaining manifest, even without a quorum of its replicas. A writable open recreates the missing replicas
/// inside the cluster's directory.
fn salvage_manifest(
    site: &Site,
    known: Manifest,
    options: &OpenOptions,
) -> Result<(DirMetaStore, Manifest)> {
    let read_only = options.read_only;
    match reject_stale_copy(site, &known, options)
        .and_then(|()| find_newest_manifest(site, known.clone(), read_only))
    {
        Err(Error::QuorumLost { .. }) => {}
        outcome => return outcome,
    }
    let dirs = layout::manifest_replica_dirs(&site.dir, &known.nodes);
    if read_only {
        return Ok((DirMetaStore::new(site.disk.clone(), dirs), known));
    }
    for path in dirs.iter().filter(|path| path.starts_with(&site.dir)) {
        layout::make_dir(&*site.disk, path).at_path(path)?;
    }
    reject_stale_copy(site, &known, options)?;
    find_newest_manifest(site, known, read_only)
}

/// Resumes an unfinished lazy restore.
fn resume_restore(site: &mut Site, manifest: &Manifest, options: &OpenOptions) -> Result<()> {
    let mut from = options.restore.clone();
    if is_restored_with_data_key(manifest) {
        let key = (options.encryption).unlock(wrapped_key(manifest), site.dir.display())?;
        from.get_or_insert_with(|| BackupOptions::new("")).key = key.backup_key();
    }
    let (from, bytes_per_s) = (from.as_ref(), options.restore_bytes_per_s);
    let Some(lazy_restore) =
        LazyRestore::resume(&site.restore_destination(manifest), from, bytes_per_s)?
    else {
        return Ok(());
    };
    if options.read_only {
        return Err(lazy_restore.incomplete("opening read-only").into());
    }
    let lazy_restore = Arc::new(lazy_restore);
    site.disk = lazy_restore.disk();
    site.lazy_restore = Some(lazy_restore);
    Ok(())
}

/// The error for too few manifest replicas. It names the missing directories.
fn too_few_replicas(site: &Site, known: &Manifest, error: MetaError) -> Error {
    if !matches!(error, MetaError::TooFew { .. }) {
        return error.into();
    }
    let has_files = |info: &&NodeInfo| {
        let names = layout::contents(&*site.disk, &layout::node_dir(&site.dir, info));
        names.is_ok_and(|names| !names.is_empty())
    };
    let living: NodeSet = known
        .nodes
        .iter()
        .filter(has_files)
        .map(|info| info.id)
        .collect();
    if living.len() == known.nodes.len() {
        error.into()
    } else {
        loss::too_few(known, living)
    }
}

/// Rejects options that contradict settings fixed at the cluster's creation.
pub(crate) fn check_against(manifest: &Manifest, options: &OpenOptions) -> Result<()> {
    let fixed = |option: &'static str, expected: String, got: Option<String>| match got {
        Some(got) if got != expected => {
            let expected = format!("{expected} (fixed when the cluster was created)");
            Err(Error::invalid(option, expected, got))
        }
        _ => Ok(()),
    };
    let segment_bytes = manifest.segment_pages * u64::from(manifest.page_bytes);
    let yes_or_no = |yes: bool| if yes { "True" } else { "False" }.to_owned();
    let has_tails = !manifest.tails().is_empty();
    fixed("tails", yes_or_no(has_tails), options.tails.map(yes_or_no))?;
    fixed("region", manifest.region.clone(), options.region.clone())?;
    fixed(
        "page_bytes",
        manifest.page_bytes.to_string(),
        options.page_bytes.map(|bytes| bytes.to_string()),
    )?;
    fixed(
        "segment_bytes",
        segment_bytes.to_string(),
        options.segment_bytes.map(|bytes| bytes.to_string()),
    )
}
