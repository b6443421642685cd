//! Durable writes that bypass the page cache.
//!
//! A group commit writes whole blocks that must be durable at once. A buffered write and a sync take two system calls,
//! while `O_DIRECT` with `O_DSYNC` takes one. The caller falls back to the buffered path if the file system has no
//! direct I/O or the write is unaligned.

use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::sync::OnceLock;

use aurora_store::DirectFile;
use parking_lot::Mutex;
use rustix::fs::OFlags;

use crate::io::shared_flush::{MappedRange, flushed_device};

/// The alignment of address, offset and length. No common disk has larger blocks.
const ALIGN: usize = 4096;
/// The size limit of a direct write. Larger writes gain nothing, and would leave a large buffer allocated.
const BYTES_MAX: usize = 512 << 10;

/// Further descriptors of an open file, for direct I/O. The first eligible write opens them.
#[derive(Debug, Default)]
pub(crate) struct Direct {
    /// `None` if the direct open failed.
    file: OnceLock<Option<Descriptors>>,
    /// Holds an aligned copy of what is being written.
    buffer: Mutex<Vec<u8>>,
}

#[derive(Debug)]
pub(crate) struct Descriptors {
    durable: File,
    /// A descriptor without `O_DSYNC`, and its device. The first overwrite in a batch opens it, if that can help.
    overwriting: OnceLock<Option<(File, (u32, u32))>>,
    mapped: Mutex<MappedRange>,
}

impl DirectFile for Descriptors {
    fn durable(&self) -> BorrowedFd<'_> {
        self.durable.as_fd()
    }

    fn note_durable(&self, bytes: Range<u64>) {
        self.mapped.lock().add(bytes);
    }

    fn until_flush(&self, bytes: Range<u64>) -> Option<(BorrowedFd<'_>, (u32, u32))> {
        if !self.mapped.lock().covers(&bytes) {
            return None;
        }
        let open = || {
            let device = flushed_device(&self.durable)?;
            Some((reopen(&self.durable, OFlags::DIRECT).ok()?, device))
        };
        let (file, device) = self.overwriting.get_or_init(open).as_ref()?;
        Some((file.as_fd(), *device))
    }
}

/// Whether a write is aligned, and small enough to gain from direct I/O.
pub(crate) fn is_direct(bytes: &[u8], offset: u64) -> bool {
    let is_aligned = bytes.len().is_multiple_of(ALIGN) && offset.is_multiple_of(ALIGN as u64);
    is_aligned && (1..=BYTES_MAX).contains(&bytes.len())
}

/// Returns a slice of `len` bytes in `buffer` that is aligned for direct I/O. Grows the buffer if necessary.
pub(crate) fn aligned(buffer: &mut Vec<u8>, len: usize) -> &mut [u8] {
    if buffer.len() < len + ALIGN {
        buffer.resize(len + ALIGN, 0);
    }
    let start = buffer.as_ptr().align_offset(ALIGN);
    &mut buffer[start..start + len]
}

impl Direct {
    /// Returns the direct descriptors of `file`, if the file system supports them.
    pub(crate) fn of(&self, file: &File) -> Option<&Descriptors> {
        let open = || {
            Some(Descriptors {
                durable: reopen(file, OFlags::DIRECT | OFlags::DSYNC).ok()?,
                overwriting: OnceLock::new(),
                mapped: Mutex::default(),
            })
        };
        self.file.get_or_init(open).as_ref()
    }

    /// Call it before the file is truncated.
    pub(crate) fn forget_blocks(&self) {
        if let Some(Some(direct)) = self.file.get() {
            *direct.mapped.lock() = MappedRange::default();
        }
    }

    /// Writes durably. Returns false, having written nothing, if direct I/O cannot be used.
    pub(crate) fn write(&self, file: &File, bytes: &[u8], offset: u64) -> io::Result<bool> {
        let Some(direct) = is_direct(bytes, offset).then(|| self.of(file)).flatten() else {
            return Ok(false);
        };
        let mut buffer = self.buffer.lock();
        let aligned = aligned(&mut buffer, bytes.len());
        aligned.copy_from_slice(bytes);
        match direct.durable.write_all_at(aligned, offset) {
            Ok(()) => Ok(true),
            // Some file systems accept the open and reject the write. Nothing was written.
            Err(error) if error.raw_os_error() == Some(rustix::io::Errno::INVAL.raw_os_error()) => {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

/// Reopens a file with other flags. Goes through `/proc`, because the file may have been renamed.
fn reopen(file: &File, flags: OFlags) -> io::Result<File> {
    OpenOptions::new()
        .write(true)
        .custom_flags(flags.bits() as i32)
        .open(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn temporary(name: &str) -> (std::path::PathBuf, File) {
        let path =
            std::env::temp_dir().join(format!("aurora-direct-{}-{name}", std::process::id()));
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&path)
            .expect("a file in the directory for temporary files");
        file.write_all_at(&vec![7; 8 * ALIGN], 0).expect("written");
        (path, file)
    }

    /// Buffered reads see the written bytes, whether or not the file system supports direct I/O.
    #[test]
    fn what_was_written_directly_is_read_through_the_cache() {
        let (path, file) = temporary("reads");
        let direct = Direct::default();
        for round in 1..=3u8 {
            let bytes = vec![round; 2 * ALIGN];
            let offset = u64::from(round) * ALIGN as u64;
            if !direct.write(&file, &bytes, offset).expect("written") {
                file.write_all_at(&bytes, offset).expect("written");
            }
        }
        let mut read = vec![0; 8 * ALIGN];
        file.read_exact_at(&mut read, 0).expect("read");
        let firsts: Vec<u8> = read.chunks(ALIGN).map(|block| block[0]).collect();
        assert_eq!(firsts, [7, 1, 2, 3, 3, 7, 7, 7]);
        std::fs::remove_file(path).expect("removed");
    }

    #[test]
    fn parts_of_blocks_are_left_to_the_caller() {
        let (path, file) = temporary("parts");
        let direct = Direct::default();
        for (len, offset) in [(ALIGN - 1, 0), (ALIGN, 512), (0, 0), (BYTES_MAX + ALIGN, 0)] {
            assert!(!direct.write(&file, &vec![1; len], offset).expect("refused"));
        }
        let mut read = vec![0; 8 * ALIGN];
        file.read_exact_at(&mut read, 0).expect("read");
        assert!(read.iter().all(|byte| *byte == 7));
        std::fs::remove_file(path).expect("removed");
    }
}
