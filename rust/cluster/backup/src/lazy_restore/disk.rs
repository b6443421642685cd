//! A disk that downloads the missing parts of a file when they are read.

use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_store::{Disk, DiskFile, OpenMode, forward};

use super::LazyRestore;
use super::object::PendingObject;

/// Wraps a disk, and fetches files that are not restored yet from the object store on demand.
#[derive(Debug)]
struct LazyDisk {
    inner: Arc<dyn Disk>,
    restore: Arc<LazyRestore>,
}

impl LazyRestore {
    /// Returns a disk that downloads missing data on read. The restored cluster must use it instead of the underlying
    /// disk.
    pub fn disk(self: &Arc<Self>) -> Arc<dyn Disk> {
        let (inner, restore) = (self.disk.clone(), self.clone());
        Arc::new(LazyDisk { inner, restore })
    }
}

#[derive(Debug)]
struct LazyFile {
    inner: Arc<dyn DiskFile>,
    restore: Arc<LazyRestore>,
    pending: Arc<PendingObject>,
}

impl Disk for LazyDisk {
    forward!(inner: create_dir_all, sync_dir, free_bytes, device_of, wal_cipher);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        if self.restore.is_complete() {
            return self.inner.open(path, mode);
        }
        if mode == OpenMode::Create {
            self.restore.forget(path);
            return self.inner.open(path, mode);
        }
        match self.restore.pending(path) {
            None => self.inner.open(path, mode),
            Some(pending) => Ok(Arc::new(LazyFile {
                inner: self.restore.open_file(path, pending.entry.raw)?,
                restore: self.restore.clone(),
                pending,
            })),
        }
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.restore.forget(from);
        self.restore.forget(to);
        self.inner.rename(from, to)
    }

    /// Downloads the whole file first, because reads through the new link do not fetch on demand.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        if let Some(pending) = self.restore.pending(from) {
            self.restore.open_file(from, pending.entry.raw)?;
            let all = 0..pending.entry.raw;
            self.restore.ensure_for_read(&pending, all)?;
        }
        self.inner.link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let was_pending = self.restore.pending(path).is_some();
        self.restore.forget(path);
        match self.inner.remove_file(path) {
            // A file that is waiting to be restored may not exist on disk yet, so its absence is not an error.
            Err(error) if was_pending && error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.restore.forget(path);
        self.inner.remove_dir_all(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = self.inner.list(dir)?;
        if !self.restore.is_complete() {
            let mut all = self.restore.names_in(dir);
            all.extend(names);
            names = all.into_iter().collect();
        }
        Ok(names)
    }

    fn exists(&self, path: &Path) -> bool {
        let is_pending = || {
            let parent = path.parent().is_some_and(|dir| self.inner.exists(dir));
            parent && self.restore.pending(path).is_some()
        };
        self.inner.exists(path) || (!self.restore.is_complete() && is_pending())
    }
}

impl DiskFile for LazyFile {
    forward!(inner: write_all_at, sync_data, write_back, len, set_len, is_linked, evict);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        if !self.pending.is_restored() {
            let wanted = offset..offset.saturating_add(buf.len() as u64);
            self.restore.ensure_for_read(&self.pending, wanted)?;
        }
        self.inner.read_exact_at(buf, offset)
    }
}
