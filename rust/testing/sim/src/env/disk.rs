//! The disk of a simulated machine: a [`MemDisk`], which loses unsynced writes in a crash, behind switches.
//!
//! One makes syncs lie. That is an injected bug: it is what a node does that acknowledges before its records are on disk. The
//! other sends a write to another place of its file, as disks do now and then. What is written is part of the world's history, and what is
//! done is counted, because a slow disk takes its time for all of it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use aurora_page::crc32c;
use aurora_store::{Disk, DiskFile, MemDisk, OpenMode, forward};
use parking_lot::Mutex;

use crate::env::digest::{Contents, written};

/// A memory disk whose syncs can be made to do nothing, and whose writes to go astray.
#[derive(Clone, Debug)]
pub struct LyingDisk {
    disk: MemDisk,
    switches: Arc<Switches>,
}

/// What the disk and its open files share.
#[derive(Debug, Default)]
struct Switches {
    lies: AtomicBool,
    astray: Mutex<Option<Astray>>,
    /// Files in which a write went astray.
    strayed: Mutex<Vec<PathBuf>>,
    /// Reads, writes and syncs so far.
    operations: AtomicU64,
    contents: Contents,
}

/// A write that will land elsewhere.
#[derive(Debug)]
struct Astray {
    below: PathBuf,
    /// Writes before it.
    after: u64,
    by: u64,
}

impl LyingDisk {
    /// An honest disk, for now; what is written to it is added to `contents`.
    pub fn new(disk: MemDisk, contents: &Contents) -> LyingDisk {
        let switches = Arc::new(Switches {
            contents: contents.clone(),
            ..Switches::default()
        });
        LyingDisk { disk, switches }
    }

    /// What is left of it after a power cut, with all switches off.
    pub fn crash(&self, seed: u64) -> LyingDisk {
        LyingDisk::new(self.disk.crash(seed), &self.switches.contents)
    }

    /// From now on, do syncs only pretend?
    pub fn lie(&self, lies: bool) {
        self.switches.lies.store(lies, Ordering::Relaxed);
    }

    /// Of the files below a path, one write after so many more will be off by so many bytes.
    pub fn misdirect(&self, below: PathBuf, after: u64, by: u64) {
        *self.switches.astray.lock() = Some(Astray { below, after, by });
    }

    /// No write goes astray any more.
    pub fn disarm(&self) {
        *self.switches.astray.lock() = None;
    }

    /// Is there a write below this path that is still to go astray, or that did in a file that is still in the making?
    /// What reads all files that are in use does not see that one.
    pub fn is_armed(&self, below: &Path, in_use: impl Fn(&Path) -> bool) -> bool {
        let mut strayed = self.switches.strayed.lock();
        strayed.retain(|path| self.disk.exists(path) && !(path.starts_with(below) && in_use(path)));
        let astray = self.switches.astray.lock();
        astray.as_ref().is_some_and(|astray| astray.below == below)
            || strayed.iter().any(|path| path.starts_with(below))
    }

    /// Reads, writes and syncs so far.
    pub fn operations(&self) -> u64 {
        self.switches.operations.load(Ordering::Relaxed)
    }

    /// The disk itself.
    pub fn mem(&self) -> &MemDisk {
        &self.disk
    }

    /// A name is made or taken away.
    fn names(&self, path: &Path) {
        let name = name_of(path);
        self.switches.contents.add(u64::from(name));
    }
}

fn name_of(path: &Path) -> u32 {
    crc32c(path.as_os_str().as_encoded_bytes())
}

impl Switches {
    fn honest(&self) -> bool {
        !self.lies.load(Ordering::Relaxed)
    }

    fn count(&self) {
        self.operations.fetch_add(1, Ordering::Relaxed);
    }
}

#[derive(Debug)]
struct LyingFile {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    name: u32,
    switches: Arc<Switches>,
}

impl LyingFile {
    /// Where a write to `offset` really goes.
    fn place(&self, offset: u64) -> u64 {
        let mut astray = self.switches.astray.lock();
        let Some(due) = astray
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
        *astray = None;
        self.switches.strayed.lock().push(self.path.clone());
        offset.checked_sub(by).unwrap_or(offset + by)
    }
}

impl Disk for LyingDisk {
    forward!(disk: create_dir_all, list, exists, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.disk.open(path, mode)?;
        if mode == OpenMode::Create {
            self.names(path);
        }
        Ok(Arc::new(LyingFile {
            file,
            path: path.to_path_buf(),
            name: name_of(path),
            switches: Arc::clone(&self.switches),
        }))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)?;
        self.names(to);
        let mut strayed = self.switches.strayed.lock();
        // What had this name is gone.
        strayed.retain(|path| path != to);
        let moved = strayed.iter_mut().filter(|path| *path == from);
        moved.for_each(|path| *path = to.to_path_buf());
        Ok(())
    }
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.names(to);
        self.disk.link(from, to)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.names(path);
        self.disk.remove_file(path)
    }
    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.names(path);
        self.disk.remove_dir_all(path)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.switches.count();
        if self.switches.honest() {
            self.disk.sync_dir(dir)
        } else {
            Ok(())
        }
    }
}

impl DiskFile for LyingFile {
    forward!(file: len, set_len, is_linked, allocate);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.switches.count();
        self.file.read_exact_at(buf, offset)
    }
    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.switches.count();
        self.switches.contents.add(written(self.name, offset, buf));
        self.file.write_all_at(buf, self.place(offset))
    }
    fn sync_data(&self) -> io::Result<()> {
        self.switches.count();
        if self.switches.honest() {
            self.file.sync_data()
        } else {
            Ok(())
        }
    }
}
