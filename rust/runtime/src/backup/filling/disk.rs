//! The disk of a cluster to which parts of its nodes' files are still to come.

use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_store::{Disk, DiskFile, OpenMode, forward};

use super::Filling;
use super::object::Coming;

/// Another disk, with files that come from an object store when they are read.
#[derive(Debug)]
pub(crate) struct FillDisk {
    inner: Arc<dyn Disk>,
    filling: Arc<Filling>,
}

impl FillDisk {
    /// The disk of what is being filled.
    pub(crate) fn over(inner: Arc<dyn Disk>, filling: Arc<Filling>) -> Arc<dyn Disk> {
        Arc::new(FillDisk { inner, filling })
    }
}

#[derive(Debug)]
struct FillFile {
    inner: Arc<dyn DiskFile>,
    filling: Arc<Filling>,
    coming: Arc<Coming>,
}

impl Disk for FillDisk {
    forward!(inner: create_dir_all, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        if self.filling.is_complete() {
            return self.inner.open(path, mode);
        }
        if mode == OpenMode::Create {
            self.filling.forget(path);
            return self.inner.open(path, mode);
        }
        match self.filling.coming(path) {
            None => self.inner.open(path, mode),
            Some(coming) => Ok(Arc::new(FillFile {
                inner: self.filling.open_file(path, coming.entry.raw)?,
                filling: self.filling.clone(),
                coming,
            })),
        }
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.filling.forget(from);
        self.filling.forget(to);
        self.inner.rename(from, to)
    }

    /// A second name is one of the whole file.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        if let Some(coming) = self.filling.coming(from) {
            self.filling.open_file(from, coming.entry.raw)?;
            let all = 0..coming.entry.raw;
            self.filling.ensure_for_read(&coming, all)?;
        }
        self.inner.link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let was_to_come = self.filling.coming(path).is_some();
        self.filling.forget(path);
        match self.inner.remove_file(path) {
            // It was never made.
            Err(error) if was_to_come && error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.filling.forget(path);
        self.inner.remove_dir_all(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = self.inner.list(dir)?;
        if !self.filling.is_complete() {
            let mut all = self.filling.names_in(dir);
            all.extend(names);
            names = all.into_iter().collect();
        }
        Ok(names)
    }

    fn exists(&self, path: &Path) -> bool {
        let is_to_come = || {
            let parent = path.parent().is_some_and(|dir| self.inner.exists(dir));
            parent && self.filling.coming(path).is_some()
        };
        self.inner.exists(path) || (!self.filling.is_complete() && is_to_come())
    }
}

impl DiskFile for FillFile {
    forward!(inner: write_all_at, sync_data, write_back, len, set_len, is_linked, evict);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        if !self.coming.is_whole() {
            let wanted = offset..offset.saturating_add(buf.len() as u64);
            self.filling.ensure_for_read(&self.coming, wanted)?;
        }
        self.inner.read_exact_at(buf, offset)
    }
}
