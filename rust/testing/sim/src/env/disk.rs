//! The disk of a simulated machine: a [`MemDisk`], which loses unsynced writes in a crash, with two more faults.
//!
//! Syncs can be skipped, to inject the bug of a node that acknowledges records before they are durable. A write can be
//! misdirected to another offset of its file, as on real disks.
//!
//! Every write is added to the hash that checks that a run is deterministic. Operations are counted, so that the
//! simulator can add a delay for each one when the disk is slow.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::crc32c;
use aurora_store::{Disk, DiskFile, MemDisk, OpenMode, forward};
use parking_lot::Mutex;

use crate::env::digest::{Contents, written};

/// A memory disk that can skip syncs and misdirect writes.
#[derive(Clone, Debug)]
pub struct FaultyDisk {
    disk: MemDisk,
    switches: Arc<FaultState>,
}

/// Fault settings and counters, shared by the disk and its open files.
#[derive(Debug, Default)]
struct FaultState {
    misdirected: Mutex<Option<MisdirectedWrite>>,
    /// Files that contain a misdirected write.
    misdirected_files: Mutex<Vec<PathBuf>>,
    /// Reads, writes and syncs so far.
    operations: AtomicU64,
    contents: Contents,
}

/// A scheduled misdirected write.
#[derive(Debug)]
struct MisdirectedWrite {
    below: PathBuf,
    /// The number of writes to let through first.
    after: u64,
    by: u64,
}

impl FaultyDisk {
    /// Wraps a disk with no fault enabled. Writes are hashed into `contents`.
    pub fn new(disk: MemDisk, contents: &Contents) -> FaultyDisk {
        let switches = Arc::new(FaultState {
            contents: contents.clone(),
            ..FaultState::default()
        });
        FaultyDisk { disk, switches }
    }

    /// The disk's state after a power failure, with all faults disabled.
    pub fn crash(&self, seed: u64) -> FaultyDisk {
        FaultyDisk::new(self.disk.crash(seed), &self.switches.contents)
    }

    /// Schedules a misdirected write to a file under the directory `below`. The next `after` writes there are normal,
    /// and the one that follows lands `by` bytes from its intended offset.
    pub fn misdirect(&self, below: PathBuf, after: u64, by: u64) {
        *self.switches.misdirected.lock() = Some(MisdirectedWrite { below, after, by });
    }

    /// Cancels the scheduled misdirected write.
    pub fn cancel_misdirected_write(&self) {
        *self.switches.misdirected.lock() = None;
    }

    /// Whether a misdirected write under `below` is still scheduled, or has hit a file that is not in use yet. A scrub
    /// would find neither.
    pub fn has_hidden_misdirected_write(
        &self,
        below: &Path,
        in_use: impl Fn(&Path) -> bool,
    ) -> bool {
        let mut misdirected_files = self.switches.misdirected_files.lock();
        misdirected_files
            .retain(|path| self.disk.exists(path) && !(path.starts_with(below) && in_use(path)));
        let misdirected = self.switches.misdirected.lock();
        misdirected
            .as_ref()
            .is_some_and(|misdirected| misdirected.below == below)
            || misdirected_files.iter().any(|path| path.starts_with(below))
    }

    /// Reads, writes and syncs so far.
    pub fn operations(&self) -> u64 {
        self.switches.operations.load(Ordering::Relaxed)
    }

    /// The disk itself.
    pub fn mem(&self) -> &MemDisk {
        &self.disk
    }

    /// Hashes the creation or removal of a directory entry.
    fn hash_name(&self, path: &Path) {
        let name = name_of(path);
        self.switches.contents.add(u64::from(name));
    }
}

fn name_of(path: &Path) -> u32 {
    crc32c(path.as_os_str().as_encoded_bytes())
}

impl FaultState {
    /// Counts a sync, and performs it.
    fn sync(&self, perform: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        self.count();
        perform()
    }

    fn count(&self) {
        self.operations.fetch_add(1, Ordering::Relaxed);
    }
}

#[derive(Debug)]
struct FaultyFile {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    name: u32,
    switches: Arc<FaultState>,
}

impl FaultyFile {
    /// Returns the offset at which a write lands: `offset`, unless this write is misdirected.
    fn actual_offset(&self, offset: u64) -> u64 {
        let mut misdirected = self.switches.misdirected.lock();
        let Some(due) = misdirected
            .as_mut()
            .filter(|due| self.path.starts_with(&due.below))
        else {
            return offset;
        };
        if due.after > 0 {
            due.after -= 1;
            return offset;
        }
        let by = due.by;
        *misdirected = None;
        self.switches
            .misdirected_files
            .lock()
            .push(self.path.clone());
        offset.checked_sub(by).unwrap_or(offset + by)
    }
}

impl Disk for FaultyDisk {
    forward!(disk: create_dir_all, list, exists, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.disk.open(path, mode)?;
        if mode == OpenMode::Create {
            self.hash_name(path);
        }
        Ok(Arc::new(FaultyFile {
            file,
            path: path.to_path_buf(),
            name: name_of(path),
            switches: Arc::clone(&self.switches),
        }))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)?;
        self.hash_name(to);
        let mut misdirected_files = self.switches.misdirected_files.lock();
        // Stop tracking a misdirected write in the target file, which the rename has replaced.
        misdirected_files.retain(|path| path != to);
        let moved = misdirected_files.iter_mut().filter(|path| *path == from);
        moved.for_each(|path| *path = to.to_path_buf());
        Ok(())
    }
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.hash_name(to);
        self.disk.link(from, to)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.hash_name(path);
        self.disk.remove_file(path)
    }
    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.hash_name(path);
        self.disk.remove_dir_all(path)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.switches.sync(|| self.disk.sync_dir(dir))
    }
}

impl DiskFile for FaultyFile {
    forward!(file: len, set_len, is_linked, allocate);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.switches.count();
        self.file.read_exact_at(buf, offset)
    }
    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.switches.count();
        self.switches.contents.add(written(self.name, offset, buf));
        self.file.write_all_at(buf, self.actual_offset(offset))
    }
    fn sync_data(&self) -> io::Result<()> {
        self.switches.sync(|| self.file.sync_data())
    }
}
