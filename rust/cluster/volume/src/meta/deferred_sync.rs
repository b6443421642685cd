//! A disk wrapper that batches the fsyncs of a cluster creation.
//!
//! Until the first manifest is written there is no cluster, and `create_cleanup` removes the leftovers of a crash.
//! Earlier syncs therefore protect nothing. They are recorded, and run concurrently just before that manifest, so that
//! they share a journal commit of the file system.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_os::io::parallel::parallel_outcomes;
use aurora_store::{DirectFile, Disk, DiskFile, OpenMode, forward};
use parking_lot::Mutex;

use crate::meta::layout;

/// The number of concurrent syncs.
const THREADS: usize = 16;

/// A disk that defers syncs until [`DeferredSyncDisk::finish`], and passes them through afterwards.
#[derive(Debug)]
pub struct DeferredSyncDisk {
    inner: Arc<dyn Disk>,
    pending: Arc<PendingSyncs>,
}

/// The deferred syncs.
#[derive(Debug, Default)]
struct PendingSyncs {
    finished: AtomicBool,
    files: Mutex<Vec<Arc<dyn DiskFile>>>,
    dirs: Mutex<BTreeSet<PathBuf>>,
}

impl PendingSyncs {
    fn is_finished(&self) -> bool {
        self.finished.load(Ordering::Acquire)
    }
}

enum Unsynced {
    File(Arc<dyn DiskFile>),
    Dir(PathBuf),
}

impl DeferredSyncDisk {
    pub(crate) fn over(inner: Arc<dyn Disk>) -> DeferredSyncDisk {
        let pending = Arc::default();
        DeferredSyncDisk { inner, pending }
    }

    /// Runs all deferred syncs of files and directories.
    pub fn finish(&self) -> io::Result<()> {
        self.pending.finished.store(true, Ordering::Release);
        let files = std::mem::take(&mut *self.pending.files.lock());
        let dirs = std::mem::take(&mut *self.pending.dirs.lock());
        let files = files.into_iter().map(Unsynced::File);
        let all: Vec<Unsynced> = files.chain(dirs.into_iter().map(Unsynced::Dir)).collect();
        let threads = THREADS.min(all.len());
        let next = Mutex::new(all.into_iter());
        let work = || -> io::Result<()> {
            loop {
                let sync = next.lock().next();
                match sync {
                    Some(Unsynced::File(file)) => file.sync_data()?,
                    Some(Unsynced::Dir(dir)) => layout::sync_readable(&*self.inner, &dir)?,
                    None => return Ok(()),
                }
            }
        };
        let panicked = |_| Err(io::Error::other("an fsync thread panicked"));
        parallel_outcomes(0..threads, |_| work())
            .into_iter()
            .try_for_each(|ended| ended.unwrap_or_else(panicked))
    }
}

impl Disk for DeferredSyncDisk {
    forward!(inner: create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(inner: list, exists, free_bytes, device_of, wal_cipher);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let inner = self.inner.open(path, mode)?;
        if self.pending.is_finished() || mode == OpenMode::Read {
            return Ok(inner);
        }
        let pending = self.pending.clone();
        Ok(Arc::new(DeferredSyncFile { inner, pending }))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut dirs = self.pending.dirs.lock();
        // Check under the lock. `finish` sets the flag before it takes the set, so it cannot miss this entry.
        if self.pending.is_finished() {
            drop(dirs);
            return self.inner.sync_dir(dir);
        }
        dirs.insert(dir.to_path_buf());
        Ok(())
    }
}

/// A file that was opened for writing before `finish`.
#[derive(Debug)]
struct DeferredSyncFile {
    inner: Arc<dyn DiskFile>,
    pending: Arc<PendingSyncs>,
}

impl DiskFile for DeferredSyncFile {
    forward!(inner: read_exact_at, write_all_at, len, set_len, is_linked, allocate, evict, prefetch);

    fn sync_data(&self) -> io::Result<()> {
        if self.pending.is_finished() {
            return self.inner.sync_data();
        }
        let mut files = self.pending.files.lock();
        // Check again under the lock. `finish` sets the flag before it takes the list, so it cannot miss this entry.
        if self.pending.is_finished() {
            drop(files);
            return self.inner.sync_data();
        }
        files.push(self.inner.clone());
        Ok(())
    }

    fn write_back(&self) -> io::Result<()> {
        match self.pending.is_finished() {
            true => self.inner.write_back(),
            false => Ok(()),
        }
    }

    fn direct(&self) -> Option<&dyn DirectFile> {
        self.inner.direct()
    }

    fn write_durable_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        if self.pending.is_finished() {
            return self.inner.write_durable_at(buf, offset);
        }
        self.write_all_at(buf, offset)?;
        self.sync_data()
    }
}

#[cfg(test)]
mod tests {
    use aurora_store::MemDisk;

    use super::*;

    /// Syncs of files and directories are deferred until `finish`, and immediate afterwards.
    #[test]
    fn syncs_are_deferred_only_until_finish() {
        let (dir, path) = (Path::new("/c"), Path::new("/c/file"));
        let disk = MemDisk::faulty();
        let deferred_sync = DeferredSyncDisk::over(Arc::new(disk.clone()));
        deferred_sync.create_dir_all(dir).expect("made");
        let file = deferred_sync.open(path, OpenMode::Create).expect("made");
        let kept = |bytes: &[u8]| {
            let is_present = |seed: &u64| {
                let mut found = vec![0; bytes.len()];
                let file = disk.crash(*seed).open(path, OpenMode::Read);
                let read = file.and_then(|file| file.read_exact_at(&mut found, 0));
                read.is_ok() && found == bytes
            };
            (0..64).filter(is_present).count()
        };
        file.write_durable_at(b"first", 0).expect("written");
        deferred_sync.sync_dir(dir).expect("noted");
        assert!(kept(b"first") < 64);
        deferred_sync.finish().expect("synced");
        assert_eq!(kept(b"first"), 64);
        file.write_durable_at(b"later", 5).expect("written");
        assert_eq!(kept(b"firstlater"), 64);
    }
}
