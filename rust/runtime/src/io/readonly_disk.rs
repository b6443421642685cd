//! A disk wrapper for read-only opens, through which nothing is changed.
//!
//! Opening a log or a node's store mends what an owner may have left unfinished: torn tails, blocks that differ, remains of files.
//! Here all of that happens in memory only. Making a file is refused, as it could not be read afterwards.

use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_store::{Disk, DiskFile, OpenMode, forward};

/// Another disk, for reading only.
#[derive(Debug)]
pub(crate) struct ReadOnlyDisk(pub(crate) Arc<dyn Disk>);

#[derive(Debug)]
struct ReadOnlyFile(Arc<dyn DiskFile>);

fn refused() -> io::Error {
    io::Error::from(io::ErrorKind::ReadOnlyFilesystem)
}

impl Disk for ReadOnlyDisk {
    forward!(0: list, exists, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        match mode {
            OpenMode::Create => Err(refused()),
            OpenMode::Read | OpenMode::ReadWrite => {
                Ok(Arc::new(ReadOnlyFile(self.0.open(path, OpenMode::Read)?)))
            }
        }
    }

    fn create_dir_all(&self, _path: &Path) -> io::Result<()> {
        Err(refused())
    }

    fn rename(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(refused())
    }

    fn link(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(refused())
    }

    /// What should go, the next owner will remove.
    fn remove_file(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    fn remove_dir_all(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    fn sync_dir(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }
}

impl DiskFile for ReadOnlyFile {
    forward!(0: read_exact_at, len, is_linked, prefetch);

    fn write_all_at(&self, _buf: &[u8], _offset: u64) -> io::Result<()> {
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn set_len(&self, _len: u64) -> io::Result<()> {
        Ok(())
    }
}
