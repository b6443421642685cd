//! The file system interface of the store. The runtime implements it with system calls; tests and
//! `memory=True` use [`MemDisk`](crate::MemDisk).
//!
//! Assumed of a disk: what was written before a successful `sync_data` stays; what was not may be there in part, in
//! sectors of 512 bytes, each of which is old or new; a name is durable after `sync_dir` of its directory; a rename
//! replaces in one step. Nothing is assumed about the order of unsynced writes, nor that bytes read are those written.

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
    /// A new file, for reading and writing; an error when the name is taken.
    Create,
}

/// A file system, or the part of one that a cluster uses.
pub trait Disk: Send + Sync + fmt::Debug {
    /// Opens a file.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;
    /// Makes a directory and those above it; what exists is left alone.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Renames a file, replacing the target in one step.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Gives a file a second name; an error when that name is taken.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a name; the file goes with its last one.
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes a directory and everything in it.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Names in a directory (files and directories), sorted.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;
    /// Whether a file or directory has this name.
    fn exists(&self, path: &Path) -> bool;
    /// Makes the names in a directory durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// Bytes that can still be written below this path.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;
    /// Which device a path lies on: equal numbers fail together.
    fn device_of(&self, path: &Path) -> io::Result<u64>;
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

/// An open file; positions are given with every call, so that threads share one.
pub trait DiskFile: Send + Sync + fmt::Debug {
    /// Fills the buffer from `offset`; an error when the file ends before.
    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()>;
    /// Writes all bytes at `offset`, growing the file when needed.
    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()>;
    /// Makes content and length durable. After a failure nothing is known, and the file must not be trusted again.
    fn sync_data(&self) -> io::Result<()>;
    /// Writes all bytes at `offset` and makes them durable: `write_all_at` and `sync_data` in one, which a disk may have
    /// a shorter way for. The same holds after a failure.
    fn write_durable_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(buf, offset)?;
        self.sync_data()
    }
    /// A descriptor whose writes bypass the page cache and are durable when they complete, for a [`Submit`] that sends several writes at
    /// once. A wrapper passes it on only while it has nothing to add to a write.
    fn direct(&self) -> Option<BorrowedFd<'_>> {
        None
    }
    /// Has the disk take what was written so far, so that no later sync, of whichever file, finds much to do. Nothing is durable by it,
    /// and a disk may have a shorter way than a sync. After a failure the file must not be trusted again.
    fn write_back(&self) -> io::Result<()> {
        self.sync_data()
    }
    /// Says that these bytes are written back and will not be read soon: a cache may give them up. Nothing else changes.
    fn evict(&self, _bytes: Range<u64>) {}
    /// Advice that these bytes will be read soon. It does not wait for them.
    fn prefetch(&self, _bytes: Range<u64>) {}
    /// Length in bytes.
    fn len(&self) -> io::Result<u64>;
    /// Whether the file has no bytes.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
    /// Cuts the file, or extends it by zeros.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// Whether the file still has a name: false once it was unlinked, also by someone else.
    fn is_linked(&self) -> io::Result<bool>;
    /// Fills bytes at the end of a file with zeros, so that writing there later needs no new blocks: it neither fails for
    /// lack of space nor changes metadata that a sync would have to write.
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
    /// Writes and syncs. Returns whether the file still has a name.
    pub fn run(&self) -> io::Result<bool> {
        self.file.write_durable_at(self.bytes, self.offset)?;
        self.file.is_linked()
    }
}

/// Performs writes to different files, in any order or at once, and waits for all. Returns their results in order: whether
/// each file still had a name after its write was submitted.
pub type Submit = fn(&[DurableWrite<'_>]) -> Vec<io::Result<bool>>;

/// The [`Submit`] that works on every disk.
pub fn one_by_one(writes: &[DurableWrite<'_>]) -> Vec<io::Result<bool>> {
    writes.iter().map(DurableWrite::run).collect()
}

/// What a disk above another one, or a file above another one, leaves to it: `forward!(inner: list, exists);` in its
/// `impl Disk` or `impl DiskFile`, with the field that has the other one.
///
/// The methods are named, and the compiler asks for each: one that is new in the trait must not go through a disk for
/// reading only because nobody thought of it. `write_durable_at` is not among them: made as the trait makes it, it meets
/// what the file above does with writes and syncs.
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

/// What is written goes to the disk in steps of this size: a commit that comes meanwhile waits for the whole of one.
pub(crate) const STEP_BYTES: u64 = 256 << 10;
