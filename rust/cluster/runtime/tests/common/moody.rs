//! A disk with faults that a test can switch on and off.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aurora_store::{Disk, DiskFile, OpenMode, forward};

/// Wraps a disk. I/O below one path hangs or fails while the corresponding flag is set.
#[derive(Debug)]
pub struct SwitchableDisk {
    inner: Arc<dyn Disk>,
    below: PathBuf,
    pub stalled: Arc<AtomicBool>,
    pub full: Arc<AtomicBool>,
    pub broken: Arc<AtomicBool>,
    /// Refuses writes, also into files that are open.
    pub read_only: Arc<AtomicBool>,
}

#[derive(Debug)]
struct SwitchableFile {
    inner: Arc<dyn DiskFile>,
    stalled: Arc<AtomicBool>,
    broken: Arc<AtomicBool>,
    read_only: Arc<AtomicBool>,
}

impl SwitchableFile {
    fn wait(&self) {
        while self.stalled.load(Ordering::Acquire) {
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

impl Disk for SwitchableDisk {
    forward!(inner: create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(inner: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        if !path.starts_with(&self.below) {
            return self.inner.open(path, mode);
        }
        if mode == OpenMode::Create && self.full.load(Ordering::Acquire) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let (stalled, broken) = (self.stalled.clone(), self.broken.clone());
        Ok(Arc::new(SwitchableFile {
            inner: self.inner.open(path, mode)?,
            stalled,
            broken,
            read_only: self.read_only.clone(),
        }))
    }
}

impl DiskFile for SwitchableFile {
    forward!(inner: read_exact_at, len, set_len, is_linked);

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.wait();
        if self.read_only.load(Ordering::Acquire) {
            return Err(io::ErrorKind::ReadOnlyFilesystem.into());
        }
        self.inner.write_all_at(buf, offset)
    }
    fn sync_data(&self) -> io::Result<()> {
        self.wait();
        if self.broken.load(Ordering::Acquire) {
            return Err(io::Error::other("the device is broken"));
        }
        self.inner.sync_data()
    }
}

pub fn moody(inner: Arc<dyn Disk>, below: PathBuf) -> Arc<SwitchableDisk> {
    Arc::new(SwitchableDisk {
        inner,
        below,
        stalled: Arc::default(),
        full: Arc::default(),
        broken: Arc::default(),
        read_only: Arc::default(),
    })
}
