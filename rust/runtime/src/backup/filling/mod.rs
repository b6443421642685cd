//! A restored cluster that is open before everything of it has come.
//!
//! ```text
//!   node 0 … node 5 ── read a layer or blob ──▶ FillDisk ── it is here ──▶ the node's own file, sparse
//!                                                   │ it is not
//!                                                   ▼
//!                                    fetch the chunks, write them into the files of all six nodes, then read
//!   aurora-fill ── every object from its beginning, SHA-256 compared at its end ──▶ the same
//! ```
//! The nodes, and everything above them, know nothing of it: their files are complete, and some parts take longer to read. Only what
//! would read everything waits until nothing is missing. Which bytes are here is in the cluster's directory ([`plan`]).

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
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use aurora_proto::Manifest;
use aurora_store::{Disk, DiskFile, NodeIdentity, NotHere, OpenMode, is_full};
use parking_lot::{Condvar, Mutex, RwLock};

use super::BackupOptions;
use super::format::ObjectEntry;
use crate::cluster::open::{Site, identity};
use crate::error::Error;
use crate::meta::layout;
pub(crate) use disk::FillDisk;
use object::{Coming, Source, Trouble, Turn, WHOLE_BYTES};
use plan::{Plan, PlanObject};
use spans::Spans;
use stream::{Rounds, side_by_side};

/// Bytes that are copied at a time from one node's file to another's.
const COPY_BYTES: u64 = 1 << 20;

/// Objects whose files wait for the disk side by side.
const SYNC_THREADS: usize = 16;
/// Name of their threads.
const SYNC_NAME: &str = "aurora-fill-sync";

/// An object that a restore needs, and the file below a node's directory that it becomes.
pub(crate) struct Needed {
    pub(crate) name: String,
    pub(crate) entry: ObjectEntry,
    pub(crate) file: PathBuf,
}

/// How a restore is doing whose cluster is open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreStatus {
    /// Where it comes from.
    pub url: String,
    /// Bytes of layers and blobs that are here.
    pub bytes: u64,
    /// Bytes of all of them.
    pub bytes_in_all: u64,
    /// Whether all are: the backup is not needed any more.
    pub complete: bool,
    /// What went wrong last, if it still does.
    pub last_error: Option<String>,
}

/// What is still to come, and how it does.
#[derive(Debug)]
pub(crate) struct Filling {
    source: Source,
    /// The disk of the files, below [`FillDisk`].
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    cluster: String,
    nodes: Vec<(u16, u64)>,
    /// Directories of the nodes that began with it.
    dirs: Vec<PathBuf>,
    objects: Vec<Arc<Coming>>,
    /// The files of the nodes that are filled, each with its object. A name that is given to another file is none of them.
    files: RwLock<HashMap<PathBuf, usize>>,
    /// Those that have refused something which others have.
    lacking: Mutex<BTreeSet<PathBuf>>,
    /// Held by whoever writes the plan.
    saving: Mutex<()>,
    /// Bytes that came since the plan was written.
    unsaved: AtomicU64,
    complete: AtomicBool,
    stopped: AtomicBool,
    rounds: Mutex<Rounds>,
    told: Condvar,
    bytes_per_s: Option<u64>,
}

impl Filling {
    /// Begins with nothing. Nobody knows of it until [`Filling::save`].
    pub(crate) fn begin(
        site: &Site,
        manifest: &Manifest,
        from: &BackupOptions,
        needed: Vec<Needed>,
        bytes_per_s: Option<u64>,
    ) -> Result<Filling, Error> {
        let object = |needed: Needed| PlanObject {
            name: needed.name,
            entry: needed.entry,
            file: needed.file,
            here: Vec::new(),
        };
        let url = super::place::directory(&from.url)
            .and_then(|path| path.to_str().map(String::from))
            .unwrap_or_else(|| from.url.clone());
        let cluster = manifest.cluster.to_string();
        let mut plan = Plan::new(url, from.key.is_some(), cluster);
        // Tails begin with nothing.
        let tails = manifest.tails();
        let nodes = manifest
            .nodes
            .iter()
            .filter(|info| !tails.contains(info.id));
        let began = nodes.clone().map(|info| (info.id.0, info.incarnation));
        plan.nodes = began.collect();
        plan.objects = needed.into_iter().map(object).collect();
        let dirs: Vec<PathBuf> = nodes
            .map(|info| layout::node_dir(&site.dir, info))
            .collect();
        check_room(site, &dirs, plan.objects.iter().map(|o| o.entry.raw).sum())?;
        Ok(Filling::of(site, plan, from.clone(), &dirs, bytes_per_s))
    }

    /// Goes on where an earlier process has ended; none where everything was there.
    pub(crate) fn resume(
        site: &Site,
        manifest: &Manifest,
        from: Option<&BackupOptions>,
        bytes_per_s: Option<u64>,
    ) -> Result<Option<Filling>, Error> {
        let Some(plan) = Plan::read(&*site.disk, &site.dir)? else {
            return Ok(None);
        };
        if plan.cluster != manifest.cluster.to_string() {
            // Of a restore into this directory that did not come to a cluster.
            Plan::remove(&*site.disk, &site.dir).map_err(|e| Error::io(&site.dir, e))?;
            return Ok(None);
        }
        let mut from = from.cloned().unwrap_or_else(|| BackupOptions::new(""));
        if from.url.is_empty() {
            from.url.clone_from(&plan.url);
        }
        if plan.encrypted != from.key.is_some() {
            let named = |key| match key {
                true => "the key of the backup that it is restored from",
                false => "no key: the backup that it is restored from is not encrypted",
            };
            return Err(Error::InvalidOption {
                option: "restore_key",
                expected: named(plan.encrypted).into(),
                got: if plan.encrypted { "none" } else { "one" }.into(),
            });
        }
        // A node that was made anew since has files of its own, whatever their names.
        let same = |info: &&aurora_proto::NodeInfo| {
            let dir = layout::node_dir(&site.dir, info);
            let found = NodeIdentity::read(&*site.disk, &dir);
            let began = plan.nodes.contains(&(info.id.0, info.incarnation));
            began && found.is_ok_and(|found| found == identity(manifest, info))
        };
        let dirs: Vec<PathBuf> = manifest
            .nodes
            .iter()
            .filter(same)
            .map(|info| layout::node_dir(&site.dir, info))
            .collect();
        Ok(Some(Filling::of(site, plan, from, &dirs, bytes_per_s)))
    }

    fn of(
        site: &Site,
        plan: Plan,
        from: BackupOptions,
        dirs: &[PathBuf],
        bytes_per_s: Option<u64>,
    ) -> Filling {
        let (disk, mut files) = (site.disk.clone(), HashMap::new());
        for (index, object) in plan.objects.iter().enumerate() {
            let spans = object.spans();
            if spans.covers(&(0..object.entry.raw)) {
                continue;
            }
            for dir in dirs {
                let path = dir.join(&object.file);
                // What was there and is gone was taken away: it is not made again with less in it.
                if spans.is_empty() || disk.exists(&path) {
                    files.insert(path, index);
                }
            }
        }
        let objects = plan.objects.into_iter();
        Filling {
            source: Source::new(from),
            disk,
            dir: site.dir.clone(),
            cluster: plan.cluster,
            nodes: plan.nodes,
            dirs: dirs.to_vec(),
            objects: objects.map(|o| Arc::new(Coming::new(o))).collect(),
            files: RwLock::new(files),
            lacking: Mutex::default(),
            saving: Mutex::new(()),
            unsaved: AtomicU64::new(0),
            complete: AtomicBool::new(false),
            stopped: AtomicBool::new(false),
            rounds: Mutex::default(),
            told: Condvar::new(),
            bytes_per_s,
        }
    }

    /// Whether everything is here, and the object store is not asked any more.
    pub(crate) fn is_complete(&self) -> bool {
        self.complete.load(Ordering::Acquire)
    }

    /// What somebody asked for who needs everything.
    pub(crate) fn incomplete(&self, what: &str) -> Error {
        let status = self.status();
        let (here, all) = (status.bytes, status.bytes_in_all);
        Error::Incomplete {
            url: status.url,
            detail: format!("{what} needs all {all} bytes, {here} have come: wait for the rest"),
        }
    }

    /// How far it is.
    pub(crate) fn status(&self) -> RestoreStatus {
        let complete = self.is_complete();
        let bytes_in_all = self.objects.iter().map(|coming| coming.entry.raw).sum();
        let here = || self.objects.iter().map(|coming| coming.bytes_here()).sum();
        RestoreStatus {
            url: self.source.options.url.clone(),
            bytes: if complete { bytes_in_all } else { here() },
            bytes_in_all,
            complete,
            last_error: self.rounds.lock().last_error.clone(),
        }
    }

    /// Sees to it that bytes of an object are in the nodes' files.
    fn ensure(&self, coming: &Coming, wanted: Range<u64>) -> Result<(), Trouble> {
        let wanted = wanted.start..wanted.end.min(coming.entry.raw);
        if coming.is_whole() || coming.has(&wanted) {
            return Ok(());
        }
        if coming.entry.bytes <= WHOLE_BYTES {
            return self.bring_whole(coming);
        }
        let (index, pieces) = coming.index(&self.source)?;
        for (at, raw) in pieces {
            self.keep(coming, at, &raw)?;
        }
        while let Turn::Fetch(chunks) = coming.turn(&index, &wanted) {
            let fetched = coming.fetch(&self.source, &index, &chunks);
            let kept = fetched.map_err(Trouble::from).and_then(|(_, raw)| {
                let at = index.raw(&chunks).start;
                self.keep(coming, at, &raw)
            });
            coming.ended(&chunks);
            kept?;
        }
        Ok(())
    }

    fn bring_whole(&self, coming: &Coming) -> Result<(), Trouble> {
        let raw = coming.whole_content(&self.source)?;
        self.keep(coming, 0, &raw)?;
        coming.set_sound();
        if self.lacking(coming).is_empty() {
            coming.set_whole();
        }
        Ok(())
    }

    /// Writes a piece of the content into the files of all nodes, from where on it is here.
    fn keep(&self, coming: &Coming, at: u64, raw: &[u8]) -> Result<(), Trouble> {
        self.with_files(coming, |file| file.write_all_at(raw, at))?;
        self.unsaved.fetch_add(raw.len() as u64, Ordering::Relaxed);
        coming.came(at..at + raw.len() as u64);
        Ok(())
    }

    /// Does the same with the file of every node. They are opened while nobody gives their names to others: what is done later is done
    /// to these files in any case.
    ///
    /// It counts when most of the nodes that began have done it, as for every write, or all that are left of them. A file that has refused
    /// is lacking something from then on; what is read there fails its checksums, and the object is not whole before the file was mended.
    fn with_files(
        &self,
        coming: &Coming,
        work: impl Fn(&dyn DiskFile) -> io::Result<()>,
    ) -> Result<(), Trouble> {
        let mut opened = Vec::with_capacity(self.dirs.len());
        {
            let files = self.files.read();
            let paths = self.dirs.iter().map(|dir| dir.join(&coming.file));
            for path in paths.filter(|path| files.contains_key(path)) {
                let file = self.open_file(&path, coming.entry.raw);
                opened.push((path, file));
            }
        }
        // What is missing is made: there is nothing only where the directory is gone, and the node with it.
        let is_gone =
            |file: &io::Result<_>| matches!(file, Err(e) if e.kind() == io::ErrorKind::NotFound);
        opened.retain(|(_, file)| !is_gone(file));
        let needed = opened.len().min(self.nodes.len() / 2 + 1);
        let (mut done, mut failed) = (0, Vec::new());
        for (path, file) in opened {
            match file.and_then(|file| work(&*file)) {
                Ok(()) => done += 1,
                Err(error) => failed.push((path, error)),
            }
        }
        if done < needed {
            // No room is what somebody can do something about.
            let full = failed.iter().position(|(_, error)| is_full(error));
            let (path, error) = failed.swap_remove(full.unwrap_or(0));
            return Err(Trouble::Disk(path, error));
        }
        let failed = failed.into_iter().map(|(path, _)| path);
        self.lacking.lock().extend(failed);
        Ok(())
    }

    /// The files of an object that lack something which others have.
    fn lacking(&self, coming: &Coming) -> Vec<PathBuf> {
        let (files, lacking) = (self.files.read(), self.lacking.lock());
        let paths = self.dirs.iter().map(|dir| dir.join(&coming.file));
        paths
            .filter(|path| lacking.contains(path) && files.contains_key(path))
            .collect()
    }

    /// Gives a file that lacks something all that another one has.
    fn mend(&self, coming: &Coming) -> Result<(), Trouble> {
        let lacking = self.lacking(coming);
        for path in &lacking {
            let sound = self.dirs.iter().map(|dir| dir.join(&coming.file));
            let sound = sound.filter(|other| !lacking.contains(other));
            self.copy(sound, path, coming.entry.raw)
                .map_err(|error| Trouble::Copy(path.clone(), error))?;
            coming.fresh.store(true, Ordering::Release);
            self.lacking.lock().remove(path);
        }
        Ok(())
    }

    /// Copies the first of some files that can be read.
    fn copy(&self, from: impl Iterator<Item = PathBuf>, to: &Path, bytes: u64) -> io::Result<()> {
        let mut from = from.filter_map(|path| self.disk.open(&path, OpenMode::Read).ok());
        let from = from.next().ok_or(io::ErrorKind::NotFound)?;
        let to = match self.open_file(to, bytes) {
            // The node is gone.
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

    /// A file of the length that it will have, made if this is the first time.
    fn open_file(&self, path: &Path, bytes: u64) -> io::Result<Arc<dyn DiskFile>> {
        let file = loop {
            match self.disk.open(path, OpenMode::ReadWrite) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                opened => break opened?,
            }
            match self.disk.open(path, OpenMode::Create) {
                // Another thread was first.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                made => break made?,
            }
        };
        if file.len()? < bytes {
            file.set_len(bytes)?;
        }
        Ok(file)
    }

    /// For a reader of a file.
    fn ensure_for_read(&self, coming: &Coming, wanted: Range<u64>) -> io::Result<()> {
        self.ensure(coming, wanted)
            .map_err(|trouble| match trouble {
                Trouble::Disk(_, error) | Trouble::Copy(_, error) => error,
                Trouble::Store(_) => io::Error::other(NotHere {
                    from: self.source.options.url.clone(),
                    detail: trouble.detail(),
                }),
            })
    }

    /// Writes down what is here, after it was synced.
    pub(crate) fn save(&self) -> Result<(), Error> {
        let _saving = self.saving.lock();
        let io = |source| Error::io(&self.dir, source);
        if self.is_complete() {
            return Ok(());
        }
        self.unsaved.store(0, Ordering::Relaxed);
        let mut plan = Plan::new(
            self.source.options.url.clone(),
            self.source.options.key.is_some(),
            self.cluster.clone(),
        );
        plan.nodes.clone_from(&self.nodes);
        // In this order: what comes meanwhile is synced or not, and is written down the next time.
        let seen = |coming: &Arc<Coming>| (coming.is_whole(), coming.spans());
        let seen: Vec<_> = self.objects.iter().map(seen).collect();
        let dirs = self.sync_fresh()?;
        let mut all = true;
        for (coming, (whole, mut spans)) in self.objects.iter().zip(seen) {
            all &= whole;
            if !self.lacking(coming).is_empty() {
                // Should the process die, it is fetched once more, for all of them.
                spans = Spans::default();
            }
            plan.objects.push(PlanObject {
                name: coming.name.clone(),
                entry: coming.entry.clone(),
                file: coming.file.clone(),
                here: spans.ranges().collect(),
            });
        }
        for dir in dirs {
            // A node's directory may be gone, and the node with it.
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
                self.told.notify_all();
                Ok(())
            }
        }
    }

    /// Has everything that came since the last time written to disk; gives the directories whose names are to follow. A file system
    /// commits what is asked for side by side together, and files one after the other each by itself.
    fn sync_fresh(&self) -> Result<BTreeSet<PathBuf>, Error> {
        let fresh = |coming: &&Arc<Coming>| coming.fresh.swap(false, Ordering::AcqRel);
        let fresh: Vec<_> = self.objects.iter().filter(fresh).collect();
        let next = AtomicUsize::new(0);
        let some = || -> Result<(), Error> {
            while let Some(coming) = fresh.get(next.fetch_add(1, Ordering::Relaxed)) {
                self.with_files(coming, |file| file.sync_data())
                    .map_err(|trouble| trouble.into_error(&self.source.options.url))?;
            }
            Ok(())
        };
        let synced = side_by_side(SYNC_NAME, SYNC_THREADS.min(fresh.len()), &some);
        synced.inspect_err(|_| {
            let all = fresh.iter();
            all.for_each(|coming| coming.fresh.store(true, Ordering::Release));
        })?;
        let files = fresh.iter().flat_map(|coming| {
            let dirs = self.dirs.iter();
            dirs.map(|dir| dir.join(&coming.file))
        });
        Ok(files
            .filter_map(|path| path.parent().map(Path::to_path_buf))
            .collect())
    }

    /// The object whose file has this name.
    fn coming(&self, path: &Path) -> Option<Arc<Coming>> {
        let files = self.files.read();
        let index = files.get(path)?;
        self.objects.get(*index).cloned()
    }

    /// These names are given to other files, or to none: nothing is written there any more.
    pub(crate) fn forget(&self, path: &Path) {
        self.files.write().retain(|file, _| !file.starts_with(path));
    }

    /// Names in a directory that are to be.
    fn names_in(&self, dir: &Path) -> BTreeSet<String> {
        let files = self.files.read();
        let inside = files.keys().filter(|path| path.parent() == Some(dir));
        inside
            .filter_map(|path| path.file_name()?.to_str().map(String::from))
            .collect()
    }
}

/// A restore that did not come to a cluster leaves a plan of nothing.
pub(crate) fn forget_plan(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    Plan::remove(disk, dir)
}

/// All copies must have room, or the restore would open and never be complete.
fn check_room(site: &Site, dirs: &[PathBuf], bytes: u64) -> Result<(), Error> {
    let mut nodes: BTreeMap<u64, (u64, &Path)> = BTreeMap::new();
    for dir in dirs {
        let device = site.disk.device_of(dir);
        let device = device.map_err(|source| Error::io(dir, source))?;
        nodes.entry(device).or_insert((0, dir)).0 += 1;
    }
    for (count, dir) in nodes.into_values() {
        let free = site.disk.free_bytes(dir);
        let free = free.map_err(|source| Error::io(dir, source))?;
        if free < bytes.saturating_mul(count) {
            return Err(Error::DiskFull { path: dir.into() });
        }
    }
    Ok(())
}
