//! The file system interface of the store. The runtime implements it with system calls; tests and in-memory clusters
//! use [`MemDisk`](crate::MemDisk).
//!
//! The store assumes that:
//!
//! - Data written before a successful `sync_data` is durable.
//! - An unsynced write may be torn, but each sector of 512 bytes is either old or new.
//! - A directory entry is durable after `sync_dir` of its directory.
//! - A rename replaces its target atomically.
//!
//! It does not assume that unsynced writes stay in order, or that a read returns the bytes that were written.

pub(crate) mod link;
pub(crate) mod mem_disk;
pub(crate) mod mem_file;

use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

/// How a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// An existing file, for reading.
    Read,
    /// An existing file, for reading and writing.
    ReadWrite,
    /// A new file, for reading and writing. Opening fails if the file exists.
    Create,
}

/// A file system, or the part of one that a cluster uses.
pub trait Disk: Send + Sync + fmt::Debug {
    /// Opens a file.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;
    /// Creates a directory and any missing parents.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Renames a file, replacing the target atomically.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Creates a hard link. Fails if `to` exists.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Unlinks a file.
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes a directory and everything in it.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Names in a directory (files and directories), sorted.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;
    /// Whether a file or directory has this name.
    fn exists(&self, path: &Path) -> bool;
    /// Makes the names in a directory durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// The free space on the file system of `path`.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;
    /// The id of the device that stores `path`. Paths on one device fail together.
    fn device_of(&self, path: &Path) -> io::Result<u64>;
    /// The cipher of the WALs on an encrypting disk. Such a disk leaves [WAL files](crate::is_wal_file) to this cipher,
    /// because they are rewritten in place. A wrapper of an encrypting disk must forward this method.
    fn wal_cipher(&self) -> Option<Arc<dyn WalCipher>> {
        None
    }
}

/// Encrypts and authenticates the entries of one append to a WAL. `context` is authenticated but not stored.
pub trait WalCipher: Send + Sync + fmt::Debug {
    /// Returns the bytes to store.
    fn seal(&self, context: &[u8], group: &[u8]) -> Vec<u8>;
    /// Returns the entries' bytes, or `None` if the stored bytes fail authentication.
    fn open(&self, context: &[u8], sealed: Vec<u8>) -> Option<Vec<u8>>;
}

/// Whether a directory entry is one that a file system or version control puts into an empty directory.
pub fn is_placeholder(name: &str) -> bool {
    [
        "lost+found",
        ".gitkeep",
        ".keep",
        ".snapshot",
        ".snapshots",
        ".zfs",
    ]
    .contains(&name)
}

/// An open file. Every call takes an offset, so threads can share the handle.
pub trait DiskFile: Send + Sync + fmt::Debug {
    /// Fills the buffer from `offset`. Fails if the file ends before the buffer is full.
    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()>;
    /// Writes all bytes at `offset`, growing the file when needed.
    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()>;
    /// Makes content and length durable. After a failure the on-disk state is unknown, and the file must not be trusted
    /// again.
    fn sync_data(&self) -> io::Result<()>;
    /// Equivalent to `write_all_at` followed by `sync_data`, but an implementation may be faster. After a failure the
    /// file must not be trusted again.
    fn write_durable_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(buf, offset)?;
        self.sync_data()
    }
    /// Access past the page cache, for a [`Submit`] that issues several writes at once. A wrapper exposes it only while
    /// it does not need to intercept writes.
    fn direct(&self) -> Option<&dyn DirectFile> {
        None
    }
    /// Sends dirty data to the device, so that a later sync of any file has little to wait for. Does not guarantee
    /// durability, and so may be cheaper than a sync. After a failure the file must not be trusted again.
    fn write_back(&self) -> io::Result<()> {
        self.sync_data()
    }
    /// Hints that these bytes are written back and will not be read soon, so the page cache may drop them.
    fn evict(&self, _bytes: Range<u64>) {}
    /// Hints that these bytes will be read soon. Does not block.
    fn prefetch(&self, _bytes: Range<u64>) {}
    /// Length in bytes.
    fn len(&self) -> io::Result<u64>;
    /// Whether the file has no bytes.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
    /// Truncates the file, or extends it with zeros.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// Whether the file still has a directory entry. False once any process has unlinked it.
    fn is_linked(&self) -> io::Result<bool>;
    /// Fills bytes at the end of a file with zeros, so that writing there later needs no new blocks: it neither fails
    /// for lack of space nor changes metadata that a sync would have to write.
    fn allocate(&self, bytes: Range<u64>) -> io::Result<()> {
        let zeros = vec![0u8; 64 << 10];
        let mut at = bytes.start;
        while at < bytes.end {
            let n = zeros.len().min((bytes.end - at) as usize);
            self.write_all_at(&zeros[..n], at)?;
            at += n as u64;
        }
        Ok(())
    }
}

/// The descriptors of a file whose writes bypass the page cache.
pub trait DirectFile {
    /// A descriptor whose writes are durable on completion.
    fn durable(&self) -> BorrowedFd<'_>;
    /// Reports that a write through [`durable`](Self::durable) has succeeded.
    fn note_durable(&self, bytes: Range<u64>);
    /// A descriptor for these bytes and the number of its device, if a write of them becomes durable with the next
    /// flush of that device's cache.
    fn until_flush(&self, bytes: Range<u64>) -> Option<(BorrowedFd<'_>, (u32, u32))>;
}

/// The arguments of one [`DiskFile::write_durable_at`].
#[derive(Clone, Copy, Debug)]
pub struct DurableWrite<'a> {
    /// The file.
    pub file: &'a dyn DiskFile,
    /// The bytes to write.
    pub bytes: &'a [u8],
    /// Their position in the file.
    pub offset: u64,
}

impl DurableWrite<'_> {
    /// The bytes of the file that it writes.
    pub fn range(&self) -> Range<u64> {
        self.offset..self.offset + self.bytes.len() as u64
    }

    /// Writes and syncs. Returns whether the file is still linked.
    pub fn run(&self) -> io::Result<bool> {
        self.file.write_durable_at(self.bytes, self.offset)?;
        self.file.is_linked()
    }
}

/// Performs writes to different files, in any order or concurrently, and waits for all. Returns, for each write in
/// order, whether its file was still linked after submission.
pub type Submit = fn(&[DurableWrite<'_>]) -> Vec<io::Result<bool>>;

/// Performs the writes sequentially. This implementation of [`Submit`] works on every disk.
pub fn write_sequentially(writes: &[DurableWrite<'_>]) -> Vec<io::Result<bool>> {
    writes.iter().map(DurableWrite::run).collect()
}

/// Delegates methods of a [`Disk`] or [`DiskFile`] wrapper to one of its fields: `forward!(inner: list, exists);`.
///
/// Methods are listed explicitly, so that a new trait method cannot slip through a read-only wrapper unnoticed.
/// `write_durable_at` cannot be forwarded: its default implementation goes through the wrapper's own write and sync.
#[macro_export]
macro_rules! forward {
    ($to:tt: $($method:ident),+) => {
        $($crate::forward!(@$method $to);)+
    };
    (@open $to:tt) => {
        fn open(
            &self,
            path: &std::path::Path,
            mode: $crate::OpenMode,
        ) -> std::io::Result<std::sync::Arc<dyn $crate::DiskFile>> {
            self.$to.open(path, mode)
        }
    };
    (@create_dir_all $to:tt) => {
        fn create_dir_all(&self, path: &std::path::Path) -> std::io::Result<()> {
            self.$to.create_dir_all(path)
        }
    };
    (@rename $to:tt) => {
        fn rename(&self, from: &std::path::Path, to: &std::path::Path) -> std::io::Result<()> {
            self.$to.rename(from, to)
        }
    };
    (@link $to:tt) => {
        fn link(&self, from: &std::path::Path, to: &std::path::Path) -> std::io::Result<()> {
            self.$to.link(from, to)
        }
    };
    (@remove_file $to:tt) => {
        fn remove_file(&self, path: &std::path::Path) -> std::io::Result<()> {
            self.$to.remove_file(path)
        }
    };
    (@remove_dir_all $to:tt) => {
        fn remove_dir_all(&self, path: &std::path::Path) -> std::io::Result<()> {
            self.$to.remove_dir_all(path)
        }
    };
    (@list $to:tt) => {
        fn list(&self, dir: &std::path::Path) -> std::io::Result<Vec<String>> {
            self.$to.list(dir)
        }
    };
    (@exists $to:tt) => {
        fn exists(&self, path: &std::path::Path) -> bool {
            self.$to.exists(path)
        }
    };
    (@sync_dir $to:tt) => {
        fn sync_dir(&self, dir: &std::path::Path) -> std::io::Result<()> {
            self.$to.sync_dir(dir)
        }
    };
    (@free_bytes $to:tt) => {
        fn free_bytes(&self, path: &std::path::Path) -> std::io::Result<u64> {
            self.$to.free_bytes(path)
        }
    };
    (@device_of $to:tt) => {
        fn device_of(&self, path: &std::path::Path) -> std::io::Result<u64> {
            self.$to.device_of(path)
        }
    };
    (@wal_cipher $to:tt) => {
        fn wal_cipher(&self) -> Option<std::sync::Arc<dyn $crate::WalCipher>> {
            self.$to.wal_cipher()
        }
    };
    (@read_exact_at $to:tt) => {
        fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> std::io::Result<()> {
            self.$to.read_exact_at(buf, offset)
        }
    };
    (@write_all_at $to:tt) => {
        fn write_all_at(&self, buf: &[u8], offset: u64) -> std::io::Result<()> {
            self.$to.write_all_at(buf, offset)
        }
    };
    (@sync_data $to:tt) => {
        fn sync_data(&self) -> std::io::Result<()> {
            self.$to.sync_data()
        }
    };
    (@write_back $to:tt) => {
        fn write_back(&self) -> std::io::Result<()> {
            self.$to.write_back()
        }
    };
    (@evict $to:tt) => {
        fn evict(&self, bytes: std::ops::Range<u64>) {
            self.$to.evict(bytes)
        }
    };
    (@prefetch $to:tt) => {
        fn prefetch(&self, bytes: std::ops::Range<u64>) {
            self.$to.prefetch(bytes)
        }
    };
    (@len $to:tt) => {
        fn len(&self) -> std::io::Result<u64> {
            self.$to.len()
        }
    };
    (@set_len $to:tt) => {
        fn set_len(&self, len: u64) -> std::io::Result<()> {
            self.$to.set_len(len)
        }
    };
    (@is_linked $to:tt) => {
        fn is_linked(&self) -> std::io::Result<bool> {
            self.$to.is_linked()
        }
    };
    (@allocate $to:tt) => {
        fn allocate(&self, bytes: std::ops::Range<u64>) -> std::io::Result<()> {
            self.$to.allocate(bytes)
        }
    };
}

/// Background writes reach the disk in steps of this size, because a concurrent commit may wait for a whole step.
pub(crate) const STEP_BYTES: u64 = 256 << 10;
