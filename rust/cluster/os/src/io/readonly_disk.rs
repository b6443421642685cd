//! A disk wrapper that keeps a read-only open from changing any file.
//!
//! Opening a WAL or a node's store repairs the effects of a crash: torn tails, mismatched blocks and leftover files.
//! This wrapper discards those writes, so the repairs apply only in memory. Creating a file fails, because it could not
//! be read back.

use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_store::{Disk, DiskFile, OpenMode, forward};

/// Wraps a disk and discards or rejects all changes.
#[derive(Debug)]
pub struct ReadOnlyDisk(pub Arc<dyn Disk>);

#[derive(Debug)]
struct ReadOnlyFile(Arc<dyn DiskFile>);

fn read_only_error() -> io::Error {
    io::Error::from(io::ErrorKind::ReadOnlyFilesystem)
}

impl Disk for ReadOnlyDisk {
    forward!(0: list, exists, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        match mode {
            OpenMode::Create => Err(read_only_error()),
            OpenMode::Read | OpenMode::ReadWrite => {
                Ok(Arc::new(ReadOnlyFile(self.0.open(path, OpenMode::Read)?)))
            }
        }
    }

    fn create_dir_all(&self, _path: &Path) -> io::Result<()> {
        Err(read_only_error())
    }

    fn rename(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(read_only_error())
    }

    fn link(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(read_only_error())
    }

    /// Does nothing. The next owner removes the file.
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
