//! Lazy restore: the cluster opens before its objects have been downloaded.
//!
//! ```text
//! a node reads a layer or blob ──▶ LazyDisk ── range present ──▶ read the node's own sparse file
//!                                     │ range missing
//!                                     ▼
//!                     fetch its chunks, write them to every node's file, then read
//!
//! background thread ──▶ fetch each object from start to end, write it to every node's file, verify its SHA-256
//! ```
//!
//! The nodes and their callers see complete files, some parts of which are slow to read. Only operations that
//! read the whole volume need the restore to finish. The plan, a file in the cluster's directory, records the ranges
//! downloaded so far, so that a restore resumes after a crash.

mod disk;
mod index;
mod object;
mod plan;
mod spans;
mod stream;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use aurora_proto::ClusterId;
use aurora_store::{Disk, DiskFile, NodeIdentity, NotRestoredYet, OpenMode, Shortage, is_full};
use parking_lot::{Condvar, Mutex, RwLock};

use crate::error::{Error, Result};
use crate::format::manifest::ObjectEntry;
use crate::options::BackupOptions;
use crate::redact::redact;
use crate::task::for_each_parallel;
use object::{FetchError, PendingObject, ReadAction, Source, WHOLE_BYTES};
use plan::{Plan, PlanObject};
use serde::{Deserialize, Serialize};
use spans::Spans;
use stream::Rounds;

/// Bytes that are copied at a time from one node's file to another's.
const COPY_BYTES: u64 = 1 << 20;

/// The number of objects whose files are synced in parallel.
const SYNC_THREADS: usize = 16;
/// The name of the sync threads.
const SYNC_NAME: &str = "aurora-fill-sync";

/// The directories of the cluster that a restore creates.
pub struct Destination {
    /// The disk that holds the directories.
    pub disk: Arc<dyn Disk>,
    /// The cluster's directory.
    pub dir: PathBuf,
    /// The new cluster's id.
    pub cluster: ClusterId,
    /// Its storage nodes.
    pub nodes: Vec<NodeDir>,
}

/// A storage node of a [`Destination`].
pub struct NodeDir {
    /// The identity that its directory must have.
    pub identity: NodeIdentity,
    /// Its directory.
    pub dir: PathBuf,
    /// Whether the node stores only the log. Such a node has no pages, so no files are restored to it.
    pub log_only: bool,
}

impl Destination {
    fn page_nodes(&self) -> impl Iterator<Item = &NodeDir> {
        self.nodes.iter().filter(|node| !node.log_only)
    }

    /// The directories of the nodes that receive layers and blobs.
    pub(crate) fn page_dirs(&self) -> Vec<PathBuf> {
        self.page_nodes().map(|node| node.dir.clone()).collect()
    }
}

impl NodeDir {
    fn id_and_incarnation(&self) -> (u16, u64) {
        (self.identity.node.0, self.identity.incarnation)
    }
}

/// An object that a restore needs, and the file to which it is restored, relative to a node's directory.
pub(crate) struct RequiredObject {
    pub(crate) name: String,
    pub(crate) entry: ObjectEntry,
    pub(crate) file: PathBuf,
}

/// The progress of a lazy restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreStatus {
    /// The backup's location.
    pub url: String,
    /// The bytes of layers and blobs restored so far.
    pub bytes: u64,
    /// The total bytes to restore.
    pub total_bytes: u64,
    /// Whether the restore has finished, so that the backup is no longer needed.
    pub complete: bool,
    /// The error of the last download round, if it failed.
    pub last_error: Option<String>,
}

/// A lazy restore: the objects still to download, and its progress.
#[derive(Debug)]
pub struct LazyRestore {
    source: Source,
    /// The underlying disk, which [`LazyRestore::disk`] wraps.
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    cluster: String,
    nodes: Vec<(u16, u64)>,
    /// The directories of the nodes that have existed since the restore began.
    dirs: Vec<PathBuf>,
    objects: Vec<Arc<PendingObject>>,
    /// Maps each node file being restored to its index in `objects`. A path is removed when its file is deleted,
    /// renamed or replaced.
    files: RwLock<HashMap<PathBuf, usize>>,
    /// Files that missed a write or sync which succeeded on other nodes.
    stale_files: Mutex<BTreeSet<PathBuf>>,
    /// Serializes writes of the plan.
    saving: Mutex<()>,
    /// The bytes downloaded since the plan was last written.
    unsaved: AtomicU64,
    complete: AtomicBool,
    stopped: AtomicBool,
    rounds: Mutex<Rounds>,
    state_changed: Condvar,
    bytes_per_s: Option<u64>,
}

impl LazyRestore {
    /// Starts a restore with nothing downloaded. It is not recorded on disk until [`LazyRestore::save`].
    pub(crate) fn begin(
        to: &Destination,
        from: &BackupOptions,
        needed: Vec<RequiredObject>,
        bytes_per_s: Option<u64>,
    ) -> Result<LazyRestore> {
        let object = |needed: RequiredObject| PlanObject {
            name: needed.name,
            entry: needed.entry,
            file: needed.file,
            restored_ranges: Vec::new(),
        };
        let url = crate::object_store::address::directory(&from.url)
            .and_then(|path| path.to_str().map(String::from))
            .unwrap_or_else(|| from.url.clone());
        let cluster = to.cluster.to_string();
        let mut plan = Plan::new(url, from.key.is_some(), cluster);
        plan.nodes = to.page_nodes().map(NodeDir::id_and_incarnation).collect();
        plan.objects = needed.into_iter().map(object).collect();
        let dirs = to.page_dirs();
        check_free_space(to, &dirs, plan.objects.iter().map(|o| o.entry.raw).sum())?;
        let from = BackupOptions {
            url: plan.url.clone(),
            ..from.clone()
        };
        Ok(LazyRestore::of(to, plan, from, &dirs, bytes_per_s))
    }

    /// Resumes the restore of an earlier process. `None` if there is no unfinished restore.
    pub fn resume(
        to: &Destination,
        from: Option<&BackupOptions>,
        bytes_per_s: Option<u64>,
    ) -> Result<Option<LazyRestore>> {
        let Some(plan) = Plan::read(&*to.disk, &to.dir)? else {
            return Ok(None);
        };
        if plan.cluster != to.cluster.to_string() {
            // The plan is left over from an earlier restore that failed before it created its cluster.
            Plan::remove(&*to.disk, &to.dir).map_err(|e| Error::io(&to.dir, e))?;
            return Ok(None);
        }
        let mut from = from.cloned().unwrap_or_else(|| BackupOptions::new(""));
        if from.url.is_empty() {
            from.url.clone_from(&plan.url);
        }
        from.prefix.clone_from(&plan.prefix);
        if plan.encrypted != from.key.is_some() {
            let named = |key| match key {
                true => "the key of the backup being restored",
                false => "no key (the backup being restored is not encrypted)",
            };
            let got = if plan.encrypted { "None" } else { "a key" };
            return Err(Error::invalid("restore_key", named(plan.encrypted), got));
        }
        // Skip nodes that were rebuilt after the restore began: their files have other content, even if the names are
        // the same.
        let same = |node: &&NodeDir| {
            let found = NodeIdentity::read(&*to.disk, &node.dir);
            plan.nodes.contains(&node.id_and_incarnation())
                && found.is_ok_and(|found| found == node.identity)
        };
        let nodes = to.nodes.iter().filter(same);
        let dirs: Vec<PathBuf> = nodes.map(|node| node.dir.clone()).collect();
        Ok(Some(LazyRestore::of(to, plan, from, &dirs, bytes_per_s)))
    }

    fn of(
        to: &Destination,
        plan: Plan,
        from: BackupOptions,
        dirs: &[PathBuf],
        bytes_per_s: Option<u64>,
    ) -> LazyRestore {
        let (disk, mut files) = (to.disk.clone(), HashMap::new());
        for (index, object) in plan.objects.iter().enumerate() {
            let spans = object.spans();
            if spans.covers(&(0..object.entry.raw)) {
                continue;
            }
            for dir in dirs {
                let path = dir.join(&object.file);
                // Skip a partly restored file that has since been deleted. Recreating it would leave holes in ranges
                // that the plan lists as present.
                if spans.is_empty() || disk.exists(&path) {
                    files.insert(path, index);
                }
            }
        }
        let objects = plan.objects.into_iter();
        LazyRestore {
            source: Source::new(from),
            disk,
            dir: to.dir.clone(),
            cluster: plan.cluster,
            nodes: plan.nodes,
            dirs: dirs.to_vec(),
            objects: objects.map(|o| Arc::new(PendingObject::new(o))).collect(),
            files: RwLock::new(files),
            stale_files: Mutex::default(),
            saving: Mutex::new(()),
            unsaved: AtomicU64::new(0),
            complete: AtomicBool::new(false),
            stopped: AtomicBool::new(false),
            rounds: Mutex::default(),
            state_changed: Condvar::new(),
            bytes_per_s,
        }
    }

    /// Whether every object has been restored, so that the backup is no longer needed.
    pub fn is_complete(&self) -> bool {
        self.complete.load(Ordering::Acquire)
    }

    /// The error for an operation, `what`, that needs the restore to be complete.
    pub fn incomplete(&self, what: &str) -> Error {
        let status = self.status();
        let (restored, all) = (status.bytes, status.total_bytes);
        Error::Incomplete {
            url: status.url,
            detail: format!(
                "{what} needs all {all} bytes, but only {restored} have been restored; wait for the restore to finish"
            ),
        }
    }

    /// The progress of the restore.
    pub fn status(&self) -> RestoreStatus {
        let complete = self.is_complete();
        let total_bytes = self.objects.iter().map(|pending| pending.entry.raw).sum();
        let restored = || {
            self.objects
                .iter()
                .map(|pending| pending.bytes_present())
                .sum()
        };
        RestoreStatus {
            url: redact(&self.source.options.url),
            bytes: if complete { total_bytes } else { restored() },
            total_bytes,
            complete,
            last_error: self.rounds.lock().last_error.clone(),
        }
    }

    /// Downloads a range of an object's content into the nodes' files, unless it is already present.
    fn ensure_downloaded(
        &self,
        pending: &PendingObject,
        wanted: Range<u64>,
    ) -> Result<(), FetchError> {
        let wanted = wanted.start..wanted.end.min(pending.entry.raw);
        if pending.is_restored() || pending.has(&wanted) {
            return Ok(());
        }
        if pending.entry.bytes <= WHOLE_BYTES {
            return self.download_whole(pending);
        }
        let (index, pieces) = pending.index(&self.source)?;
        for (at, raw) in pieces {
            self.write_piece(pending, at, &raw)?;
        }
        while let ReadAction::Fetch(chunks) = pending.next_action(&index, &wanted) {
            let fetched = pending.fetch(&self.source, &index, &chunks);
            let written = fetched.map_err(FetchError::from).and_then(|(_, raw)| {
                let at = index.raw(&chunks).start;
                self.write_piece(pending, at, &raw)
            });
            pending.release_claim(&chunks);
            written?;
        }
        Ok(())
    }

    fn download_whole(&self, pending: &PendingObject) -> Result<(), FetchError> {
        let raw = pending.whole_content(&self.source)?;
        self.write_piece(pending, 0, &raw)?;
        pending.set_verified();
        if self.stale_files(pending).is_empty() {
            pending.set_restored();
        }
        Ok(())
    }

    /// Writes a piece of content to every node's file, and marks its range as present.
    fn write_piece(&self, pending: &PendingObject, at: u64, raw: &[u8]) -> Result<(), FetchError> {
        self.with_files(pending, |file| file.write_all_at(raw, at))?;
        self.unsaved.fetch_add(raw.len() as u64, Ordering::Relaxed);
        pending.mark_present(at..at + raw.len() as u64);
        Ok(())
    }

    /// Runs `work` on each node's file of an object. The files are opened under the `files` lock, so `work` cannot
    /// touch another file that later takes the same path.
    ///
    /// The call succeeds if `work` succeeds on a majority of the original nodes, or on all that remain. A file on which
    /// it fails is added to `stale_files`: reads of the missing range fail their checksums, and the object is not
    /// complete until the file is repaired.
    fn with_files(
        &self,
        pending: &PendingObject,
        work: impl Fn(&dyn DiskFile) -> io::Result<()>,
    ) -> Result<(), FetchError> {
        let mut opened = Vec::with_capacity(self.dirs.len());
        {
            let files = self.files.read();
            let paths = self.dirs.iter().map(|dir| dir.join(&pending.file));
            for path in paths.filter(|path| files.contains_key(path)) {
                let file = self.open_file(&path, pending.entry.raw);
                opened.push((path, file));
            }
        }
        // Missing files are created, so `NotFound` means that the node's directory is gone.
        let is_dir_missing =
            |file: &io::Result<_>| matches!(file, Err(e) if e.kind() == io::ErrorKind::NotFound);
        opened.retain(|(_, file)| !is_dir_missing(file));
        let needed = opened.len().min(self.nodes.len() / 2 + 1);
        let (mut done, mut failed) = (0, Vec::new());
        for (path, file) in opened {
            match file.and_then(|file| work(&*file)) {
                Ok(()) => done += 1,
                Err(error) => failed.push((path, error)),
            }
        }
        if done < needed {
            // Prefer to report a full disk, which the user can fix.
            let full = failed.iter().position(|(_, error)| is_full(error));
            let (path, error) = failed.swap_remove(full.unwrap_or(0));
            return Err(FetchError::Disk(path, error));
        }
        let failed = failed.into_iter().map(|(path, _)| path);
        self.stale_files.lock().extend(failed);
        Ok(())
    }

    /// The files of an object that missed a write.
    fn stale_files(&self, pending: &PendingObject) -> Vec<PathBuf> {
        let (files, stale_files) = (self.files.read(), self.stale_files.lock());
        let paths = self.dirs.iter().map(|dir| dir.join(&pending.file));
        paths
            .filter(|path| stale_files.contains(path) && files.contains_key(path))
            .collect()
    }

    /// Repairs each file that missed a write by copying another node's file.
    fn repair(&self, pending: &PendingObject) -> Result<(), FetchError> {
        let stale_files = self.stale_files(pending);
        for path in &stale_files {
            let verified = self.dirs.iter().map(|dir| dir.join(&pending.file));
            let verified = verified.filter(|other| !stale_files.contains(other));
            self.copy(verified, path, pending.entry.raw)
                .map_err(|error| FetchError::Copy(path.clone(), error))?;
            pending.needs_sync.store(true, Ordering::Release);
            self.stale_files.lock().remove(path);
        }
        Ok(())
    }

    /// Copies the first file of `from` that can be opened to `to`.
    fn copy(&self, from: impl Iterator<Item = PathBuf>, to: &Path, bytes: u64) -> io::Result<()> {
        let mut from = from.filter_map(|path| self.disk.open(&path, OpenMode::Read).ok());
        let from = from.next().ok_or(io::ErrorKind::NotFound)?;
        let to = match self.open_file(to, bytes) {
            // The node's directory has been removed, so there is nothing to repair.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            opened => opened?,
        };
        let mut at = 0;
        while at < bytes {
            let mut piece = vec![0; COPY_BYTES.min(bytes - at) as usize];
            from.read_exact_at(&mut piece, at)?;
            to.write_all_at(&piece, at)?;
            at += piece.len() as u64;
        }
        Ok(())
    }

    /// Opens a file, creating it if needed, and extends it to its final length.
    fn open_file(&self, path: &Path, bytes: u64) -> io::Result<Arc<dyn DiskFile>> {
        let file = loop {
            match self.disk.open(path, OpenMode::ReadWrite) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                opened => break opened?,
            }
            match self.disk.open(path, OpenMode::Create) {
                // Another thread created the file first, so open it on the next iteration.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                made => break made?,
            }
        };
        if file.len()? < bytes {
            file.set_len(bytes)?;
        }
        Ok(file)
    }

    /// Downloads the range that a file read needs, and converts a failure to an I/O error.
    fn ensure_for_read(&self, pending: &PendingObject, wanted: Range<u64>) -> io::Result<()> {
        self.ensure_downloaded(pending, wanted)
            .map_err(|error| match error {
                FetchError::Disk(_, error) | FetchError::Copy(_, error) => error,
                FetchError::Store(_) => io::Error::other(NotRestoredYet {
                    from: redact(&self.source.options.url),
                    detail: error.detail(),
                }),
            })
    }

    /// Syncs the downloaded bytes, then records them in the plan.
    pub fn save(&self) -> Result<()> {
        let _saving = self.saving.lock();
        let io = |source| Error::io(&self.dir, source);
        if self.is_complete() {
            return Ok(());
        }
        self.unsaved.store(0, Ordering::Relaxed);
        let url = &self.source.options.url;
        let mut plan = Plan::new(
            redact(url),
            self.source.options.key.is_some(),
            self.cluster.clone(),
        );
        plan.prefix.clone_from(&self.source.options.prefix);
        plan.nodes.clone_from(&self.nodes);
        // Capture the ranges before the sync. Later downloads may miss the sync, so the next save records them.
        let progress = |pending: &Arc<PendingObject>| (pending.is_restored(), pending.spans());
        let progress: Vec<_> = self.objects.iter().map(progress).collect();
        let dirs = self.sync_written()?;
        let mut all = true;
        for (pending, (is_restored, mut spans)) in self.objects.iter().zip(progress) {
            all &= is_restored;
            if pending.has_wrong_digest.load(Ordering::Acquire)
                || !self.stale_files(pending).is_empty()
            {
                // Record no ranges, so that the next process downloads and verifies the object again for all nodes.
                spans = Spans::default();
            }
            plan.objects.push(PlanObject {
                name: pending.name.clone(),
                entry: pending.entry.clone(),
                file: pending.file.clone(),
                restored_ranges: spans.ranges().collect(),
            });
        }
        for dir in dirs {
            // Skip the directories of nodes that have been removed.
            if self.disk.exists(&dir) {
                self.disk
                    .sync_dir(&dir)
                    .map_err(|source| Error::io(&dir, source))?;
            }
        }
        match all {
            false => plan.write(&*self.disk, &self.dir).map_err(io),
            true => {
                Plan::remove(&*self.disk, &self.dir).map_err(io)?;
                self.complete.store(true, Ordering::Release);
                self.state_changed.notify_all();
                Ok(())
            }
        }
    }

    /// Syncs the files written since the last save, and returns their directories, which the caller must sync. The
    /// syncs run in parallel, so that the file system can group them into one journal commit.
    fn sync_written(&self) -> Result<BTreeSet<PathBuf>> {
        let needs_sync =
            |pending: &&Arc<PendingObject>| pending.needs_sync.swap(false, Ordering::AcqRel);
        let needs_sync: Vec<_> = self.objects.iter().filter(needs_sync).collect();
        let synced = for_each_parallel(SYNC_NAME, SYNC_THREADS, &needs_sync, |pending| {
            self.with_files(pending, |file| file.sync_data())
                .map_err(|error| error.into_error(&self.source.options.url))
        });
        synced.inspect_err(|_| {
            let all = needs_sync.iter();
            all.for_each(|pending| pending.needs_sync.store(true, Ordering::Release));
        })?;
        let files = needs_sync.iter().flat_map(|pending| {
            let dirs = self.dirs.iter();
            dirs.map(|dir| dir.join(&pending.file))
        });
        Ok(files
            .filter_map(|path| path.parent().map(Path::to_path_buf))
            .collect())
    }

    /// Returns the object that is being restored to `path`, if any.
    fn pending(&self, path: &Path) -> Option<Arc<PendingObject>> {
        let files = self.files.read();
        let index = files.get(path)?;
        self.objects.get(*index).cloned()
    }

    /// Stops restoring the files at or below `path`, because they are being deleted or replaced.
    pub(crate) fn forget(&self, path: &Path) {
        self.files.write().retain(|file, _| !file.starts_with(path));
    }

    /// The names of the files being restored in a directory, including those not yet created.
    fn names_in(&self, dir: &Path) -> BTreeSet<String> {
        let files = self.files.read();
        let inside = files.keys().filter(|path| path.parent() == Some(dir));
        inside
            .filter_map(|path| path.file_name()?.to_str().map(String::from))
            .collect()
    }
}

/// Removes the plan of a restore that failed before it created a cluster.
pub fn remove_restore_plan(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    Plan::remove(disk, dir)
}

/// Checks that each device has space for all its copies. Otherwise the cluster would open, but the restore could never
/// finish.
fn check_free_space(to: &Destination, dirs: &[PathBuf], bytes: u64) -> Result<()> {
    let mut nodes: BTreeMap<u64, (u64, &Path)> = BTreeMap::new();
    for dir in dirs {
        let device = to.disk.device_of(dir);
        let device = device.map_err(|source| Error::io(dir, source))?;
        nodes.entry(device).or_insert((0, dir)).0 += 1;
    }
    for (count, dir) in nodes.into_values() {
        let free = to.disk.free_bytes(dir);
        let free = free.map_err(|source| Error::io(dir, source))?;
        if free < bytes.saturating_mul(count) {
            return Err(Error::DiskFull {
                path: dir.into(),
                shortage: Shortage::Space,
            });
        }
    }
    Ok(())
}
