//! An in-memory file system with fault injection.
//!
//! [`MemDisk::new`] backs in-memory clusters (`memory=True` in Python) and never fails. [`MemDisk::faulty`] also tracks
//! unsynced changes, so that [`MemDisk::crash`] can simulate a power cut. A random prefix of the unsynced directory
//! changes survives, as do random sectors of the unsynced writes.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::SplitMix;
use parking_lot::Mutex;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::disk::mem_file::{Inode, MemFile};
use crate::disk::{Disk, DiskFile, OpenMode};

/// A disk in memory. Cloning gives another handle of the same disk.
#[derive(Clone, Debug)]
pub struct MemDisk {
    names: Arc<Mutex<Names>>,
    faults: Arc<FaultState>,
}

/// Files by path. A hash map, because ordering paths is slow.
type Files = FxHashMap<PathBuf, Arc<Inode>>;

/// The directory entries: current, durable, and the unsynced changes between the two.
#[derive(Debug, Default)]
struct Names {
    live: Files,
    durable: Files,
    pending: Vec<NameChange>,
    dirs: FxHashSet<PathBuf>,
    devices: Vec<(PathBuf, u64)>,
}

impl Names {
    fn inode(&self, path: &Path) -> io::Result<Arc<Inode>> {
        self.live.get(path).cloned().ok_or_else(|| not_found(path))
    }

    fn sorted_files(&self, below: &Path) -> Vec<PathBuf> {
        let found = self.live.keys().filter(|p| p.starts_with(below));
        let mut found: Vec<PathBuf> = found.cloned().collect();
        found.sort();
        found
    }
}

#[derive(Clone, Debug)]
enum NameChange {
    Put(PathBuf, Arc<Inode>),
    Remove(PathBuf),
    Rename(PathBuf, PathBuf),
}

impl NameChange {
    fn touches(&self, dir: &Path) -> bool {
        match self {
            NameChange::Put(p, _) | NameChange::Remove(p) => p.parent() == Some(dir),
            NameChange::Rename(a, b) => a.parent() == Some(dir) || b.parent() == Some(dir),
        }
    }

    fn apply(&self, names: &mut Files) {
        match self {
            NameChange::Put(p, inode) => drop(names.insert(p.clone(), inode.clone())),
            NameChange::Remove(p) => drop(names.remove(p)),
            NameChange::Rename(a, b) => {
                if let Some(inode) = names.remove(a) {
                    names.insert(b.clone(), inode);
                }
            }
        }
    }
}

/// Faults that are switched on; shared by all files of a disk.
#[derive(Debug)]
pub(crate) struct FaultState {
    pub(crate) track: bool,
    /// Mutating operations left until the simulated machine halts; `u64::MAX` for never.
    countdown: AtomicU64,
    changes: AtomicU64,
    fail_syncs: AtomicU64,
    /// Bytes that may be in use; `u64::MAX` for no limit.
    capacity: AtomicU64,
    pub(crate) used: AtomicU64,
    pub(crate) written: AtomicU64,
}

impl FaultState {
    /// Counts a mutating operation, and fails if the machine has halted. Called before each such operation.
    pub(crate) fn change(&self) -> io::Result<()> {
        self.changes.fetch_add(1, Ordering::Relaxed);
        if self.countdown.load(Ordering::Relaxed) == u64::MAX {
            return Ok(());
        }
        let left = self
            .countdown
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |n| n.checked_sub(1));
        left.map(|_| ())
            .map_err(|_| io::Error::other("the machine has stopped"))
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        let due = self
            .fail_syncs
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |n| n.checked_sub(1));
        if due.is_ok() {
            return Err(io::Error::other("fsync failed (injected fault)"));
        }
        Ok(())
    }

    /// Allocates `bytes` more, or fails if the disk is full.
    pub(crate) fn grow(&self, bytes: u64) -> io::Result<()> {
        let capacity = self.capacity.load(Ordering::Relaxed);
        let used = self.used.load(Ordering::Relaxed);
        if used.saturating_add(bytes) > capacity {
            return Err(io::Error::from(io::ErrorKind::StorageFull));
        }
        self.used.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    pub(crate) fn shrink(&self, bytes: u64) {
        self.used.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Default for MemDisk {
    fn default() -> Self {
        MemDisk::new()
    }
}

impl MemDisk {
    /// A disk that never fails and does not remember what was unsynced.
    pub fn new() -> MemDisk {
        MemDisk::from_parts(false, Files::default(), FxHashSet::default())
    }

    /// A disk for tests and the simulator, which supports crashes and injected faults.
    pub fn faulty() -> MemDisk {
        MemDisk::from_parts(true, Files::default(), FxHashSet::default())
    }

    fn from_parts(track: bool, names: Files, dirs: FxHashSet<PathBuf>) -> MemDisk {
        let faults = Arc::new(FaultState {
            track,
            countdown: AtomicU64::new(u64::MAX),
            changes: AtomicU64::new(0),
            fail_syncs: AtomicU64::new(0),
            capacity: AtomicU64::new(u64::MAX),
            used: AtomicU64::new(names.values().map(|i| i.len()).sum()),
            written: AtomicU64::new(0),
        });
        let names = Names {
            live: names.clone(),
            durable: names,
            dirs,
            ..Names::default()
        };
        let names = Arc::new(Mutex::new(names));
        MemDisk { names, faults }
    }

    /// Halts the simulated machine after `changes` more mutating operations. Later ones fail.
    pub fn stop_after(&self, changes: u64) {
        self.faults.countdown.store(changes, Ordering::Relaxed);
    }

    /// Whether the simulated machine has halted.
    pub fn has_stopped(&self) -> bool {
        self.faults.countdown.load(Ordering::Relaxed) == 0
    }

    /// Runs `work` with the halt countdown and the injected sync failures suspended.
    pub fn without_faults<T>(&self, work: impl FnOnce() -> T) -> T {
        let faults = &self.faults;
        let countdown = faults.countdown.swap(u64::MAX, Ordering::Relaxed);
        let fail_syncs = faults.fail_syncs.swap(0, Ordering::Relaxed);
        let done = work();
        faults.countdown.store(countdown, Ordering::Relaxed);
        faults.fail_syncs.store(fail_syncs, Ordering::Relaxed);
        done
    }

    /// The number of mutating operations so far. Tests use it to enumerate crash points.
    pub fn changes(&self) -> u64 {
        self.faults.changes.load(Ordering::Relaxed)
    }

    /// Bytes written so far, by all files.
    pub fn written_bytes(&self) -> u64 {
        self.faults.written.load(Ordering::Relaxed)
    }

    /// Makes the next `n` syncs fail.
    pub fn fail_syncs(&self, n: u64) {
        self.faults.fail_syncs.store(n, Ordering::Relaxed);
    }

    /// Sets the disk's capacity. Writes that would exceed it fail as on a full disk. `None` removes the limit.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.faults
            .capacity
            .store(bytes.unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Bytes in use.
    pub fn used_bytes(&self) -> u64 {
        self.faults.used.load(Ordering::Relaxed)
    }

    /// Assigns the paths under `prefix` to a device.
    pub fn set_device(&self, prefix: &Path, device: u64) {
        self.names
            .lock()
            .devices
            .push((prefix.to_path_buf(), device));
    }

    /// Flips the bits of `mask` in one byte, in both the current and the durable content.
    pub fn flip(&self, path: &Path, offset: u64, mask: u8) -> io::Result<()> {
        self.lookup(path)?.flip(offset, mask)
    }

    /// The files at and below a path.
    pub fn files(&self, below: &Path) -> Vec<PathBuf> {
        self.names.lock().sorted_files(below)
    }

    /// Simulates a power cut and returns the surviving state as a new disk without faults. `seed` decides which
    /// unsynced changes survive.
    pub fn crash(&self, seed: u64) -> MemDisk {
        let mut rng = SplitMix(seed ^ 0x9e37_79b9_7f4a_7c15);
        let names = self.names.lock();
        let mut kept = names.durable.clone();
        let survive = rng.below(names.pending.len() as u64 + 1) as usize;
        for change in &names.pending[..survive] {
            change.apply(&mut kept);
        }
        let mut copies: BTreeMap<*const Inode, Arc<Inode>> = BTreeMap::new();
        // Visit files in path order, so that a seed gives the same result on every platform.
        for inode in BTreeMap::from_iter(&mut kept).into_values() {
            let copy = copies
                .entry(Arc::as_ptr(inode))
                .or_insert_with(|| Arc::new(inode.crash(&mut rng)));
            *inode = copy.clone();
        }
        let crashed = MemDisk::from_parts(true, kept, names.dirs.clone());
        crashed.names.lock().devices = names.devices.clone();
        for inode in crashed.names.lock().live.values() {
            inode.add_link();
        }
        crashed
    }

    fn lookup(&self, path: &Path) -> io::Result<Arc<Inode>> {
        self.names.lock().inode(path)
    }

    fn record(&self, names: &mut Names, change: NameChange) {
        change.apply(&mut names.live);
        if self.faults.track {
            names.pending.push(change);
        }
    }

    fn forget(&self, inode: &Inode) {
        if inode.remove_link() {
            self.faults.shrink(inode.len());
        }
    }
}

fn not_found(path: &Path) -> io::Error {
    io::Error::new(
        io::ErrorKind::NotFound,
        format!("no such file: {}", path.display()),
    )
}

fn already_exists(path: &Path) -> io::Error {
    io::Error::new(
        io::ErrorKind::AlreadyExists,
        format!("exists: {}", path.display()),
    )
}

impl Disk for MemDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let faults = self.faults.clone();
        let inode = match mode {
            OpenMode::Read | OpenMode::ReadWrite => self.lookup(path)?,
            OpenMode::Create => {
                faults.change()?;
                let mut names = self.names.lock();
                if names.live.contains_key(path) || names.dirs.contains(path) {
                    return Err(already_exists(path));
                }
                if !path.parent().is_some_and(|d| names.dirs.contains(d)) {
                    return Err(not_found(path));
                }
                let inode = Arc::new(Inode::default());
                inode.add_link();
                self.record(
                    &mut names,
                    NameChange::Put(path.to_path_buf(), inode.clone()),
                );
                inode
            }
        };
        Ok(Arc::new(MemFile::new(
            inode,
            faults,
            mode != OpenMode::Read,
        )))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut names = self.names.lock();
        for dir in path.ancestors() {
            names.dirs.insert(dir.to_path_buf());
        }
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.faults.change()?;
        let mut names = self.names.lock();
        if !names.live.contains_key(from) {
            return Err(not_found(from));
        }
        if let Some(old) = names.live.get(to).cloned() {
            self.forget(&old);
        }
        self.record(
            &mut names,
            NameChange::Rename(from.to_path_buf(), to.to_path_buf()),
        );
        Ok(())
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.faults.change()?;
        let mut names = self.names.lock();
        let inode = names.inode(from)?;
        if names.live.contains_key(to) {
            return Err(already_exists(to));
        }
        inode.add_link();
        self.record(&mut names, NameChange::Put(to.to_path_buf(), inode));
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.faults.change()?;
        let mut names = self.names.lock();
        let inode = names.inode(path)?;
        self.forget(&inode);
        self.record(&mut names, NameChange::Remove(path.to_path_buf()));
        Ok(())
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.faults.change()?;
        let mut names = self.names.lock();
        if !names.dirs.contains(path) {
            return Err(not_found(path));
        }
        for file in names.sorted_files(path) {
            if let Some(inode) = names.live.get(&file).cloned() {
                self.forget(&inode);
            }
            self.record(&mut names, NameChange::Remove(file));
        }
        names.dirs.retain(|d| !d.starts_with(path));
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let names = self.names.lock();
        if !names.dirs.contains(dir) {
            return Err(not_found(dir));
        }
        let all = names.live.keys().chain(names.dirs.iter());
        let mut found: Vec<String> = all
            .filter(|p| p.parent() == Some(dir))
            .filter_map(|p| p.file_name().and_then(|n| n.to_str()).map(String::from))
            .collect();
        found.sort();
        Ok(found)
    }

    fn exists(&self, path: &Path) -> bool {
        let names = self.names.lock();
        names.live.contains_key(path) || names.dirs.contains(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let faults = &self.faults;
        faults.change()?;
        faults.sync()?;
        let mut guard = self.names.lock();
        let names = &mut *guard;
        let durable = &mut names.durable;
        names.pending.retain(|change| {
            let synced = change.touches(dir);
            if synced {
                change.apply(durable);
            }
            !synced
        });
        Ok(())
    }

    fn free_bytes(&self, _path: &Path) -> io::Result<u64> {
        let faults = &self.faults;
        Ok(faults
            .capacity
            .load(Ordering::Relaxed)
            .saturating_sub(faults.used.load(Ordering::Relaxed)))
    }

    fn device_of(&self, path: &Path) -> io::Result<u64> {
        let names = self.names.lock();
        let found = names
            .devices
            .iter()
            .rev()
            .find(|(prefix, _)| path.starts_with(prefix));
        Ok(found.map_or(1, |(_, device)| *device))
    }
}
