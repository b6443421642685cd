//! A temporary file. It has no name, so the system frees it however the statement or the process ends.

use std::fs::File;
use std::io::ErrorKind;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_datum::{Error, Result, SqlState};
use rustix::fs::{Mode, OFlags};

use crate::execute::env::Run;

/// A block takes this share of the memory limit. An operator buffers one for each of its partitions or runs.
const BLOCK_SHARE: usize = 1024;
const BLOCK_BYTES_MIN: usize = 256;
const BLOCK_BYTES_MAX: usize = 64 << 10;

pub(in crate::execute) struct TempFile<'p> {
    run: &'p Run,
    dir: PathBuf,
    file: File,
    end: AtomicU64,
}

impl<'p> TempFile<'p> {
    /// It is on the cluster's disk if this process may write there, and otherwise in the system's temporary directory.
    pub fn new(run: &'p Run) -> Result<Arc<TempFile<'p>>> {
        let own = run.txn.as_ref().and_then(|txn| {
            let dir = txn.database().cluster().ok()?.scratch_dir()?;
            Some((create(dir).ok()?, dir.to_owned()))
        });
        let (file, dir) = match own {
            Some(own) => own,
            None => {
                let dir = std::env::temp_dir();
                (create(&dir).map_err(|error| failed(&dir, &error))?, dir)
            }
        };
        let end = AtomicU64::new(0);
        Ok(Arc::new(TempFile {
            run,
            dir,
            file,
            end,
        }))
    }

    pub(super) fn block_bytes(&self) -> usize {
        (self.run.memory.for_buffers() / BLOCK_SHARE).clamp(BLOCK_BYTES_MIN, BLOCK_BYTES_MAX)
    }

    /// Returns the offset of the bytes.
    pub(super) fn append(&self, bytes: &[u8]) -> Result<u64> {
        let count = bytes.len() as u64;
        let offset = self.end.fetch_add(count, Ordering::Relaxed);
        let spilled = &self.run.usage.spilled_bytes;
        spilled.fetch_add(count, Ordering::Relaxed);
        let written = self.file.write_all_at(bytes, offset);
        written.map_err(|error| failed(&self.dir, &error))?;
        Ok(offset)
    }

    pub(super) fn read(&self, offset: u64, bytes: &mut [u8]) -> Result<()> {
        // A merge decodes a block of each run, and a block has at least one row, however large.
        aurora_memory::reserve(bytes.len())?;
        let read = self.file.read_exact_at(bytes, offset);
        read.map_err(|error| failed(&self.dir, &error))
    }
}

fn create(dir: &Path) -> std::io::Result<File> {
    let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
    Ok(rustix::fs::open(dir, flags, Mode::RUSR | Mode::WUSR)?.into())
}

#[cold]
fn failed(dir: &Path, error: &std::io::Error) -> Error {
    let dir = dir.display();
    match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => Error::new(
            SqlState::DISK_FULL,
            format!(
                "no space for the statement's temporary files in {dir}: {error}; free some space, or raise aurora_query_memory"
            ),
        ),
        _ => Error::new(
            SqlState::IO_ERROR,
            format!(
                "cannot use a temporary file in {dir}: {error}; set TMPDIR to a local directory, or raise aurora_query_memory"
            ),
        ),
    }
}
