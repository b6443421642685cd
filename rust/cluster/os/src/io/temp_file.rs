//! The temporary files to which transactions, queries, loads and SQL operators spill.
//!
//! A file has no name, so the operating system frees it however the process ends. It holds blocks of bytes. Their
//! positions and checksums stay in memory, which lets many sequences of blocks share one file.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::crc32c;
use aurora_store::{Disk, is_full};
use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, Mode, OFlags};

use crate::encryption::cipher::{Cipher, OVERHEAD_BYTES};
use crate::error::{AtPath, Error, Result};
use crate::io::permissions::{FileMode, ModeDisk};
use crate::util::random::random_u64;

/// The cluster's subdirectory for temporary files if the file system lacks `O_TMPFILE`. Each file is then created with
/// a name, and unlinked at once.
const NAMED_DIR: &str = "sort";

/// Where temporary files go, unless the environment variable `AURORA_TEMP_DIR` names a directory.
#[derive(Clone, Debug)]
pub enum TempLocation {
    /// A cluster's directory. This is preferred, because the system's temporary directory is often memory.
    Cluster(PathBuf),
    /// The system's temporary directory, for a process that may not write to a cluster's.
    System,
    /// No file at all, for a cluster in memory.
    Memory,
    /// The same place, with each file encrypted under a key of its own that is never stored.
    Encrypted(Box<TempLocation>),
}

impl TempLocation {
    /// Returns this location, with encrypted files if `is_encrypted`.
    pub fn encrypted_if(self, is_encrypted: bool) -> TempLocation {
        match is_encrypted {
            true => TempLocation::Encrypted(Box::new(self)),
            false => self,
        }
    }

    /// Returns this location, or the system's directory in place of memory.
    pub fn on_disk(self) -> TempLocation {
        match self {
            TempLocation::Memory => TempLocation::System,
            TempLocation::Encrypted(place) => place.on_disk().encrypted_if(true),
            place => place,
        }
    }

    pub(super) fn is_memory(&self) -> bool {
        match self {
            TempLocation::Encrypted(place) => place.is_memory(),
            place => matches!(place, TempLocation::Memory),
        }
    }
}

/// Returns the directory that the operator has chosen for temporary files.
pub fn configured_dir() -> Option<PathBuf> {
    let dir = std::env::var_os("AURORA_TEMP_DIR")?;
    (!dir.is_empty()).then(|| dir.into())
}

/// Removes the files of a process that was killed between creating and unlinking them.
pub fn clear(disk: &dyn Disk, cluster_dir: &Path) -> Result<()> {
    let dir = cluster_dir.join(NAMED_DIR);
    if !disk.exists(&dir) {
        return Ok(());
    }
    disk.remove_dir_all(&dir).at_path(&dir)
}

/// A temporary file could not be created, written or read.
#[derive(Debug, thiserror::Error)]
#[error("cannot use a temporary file in {}: {source}; set AURORA_TEMP_DIR to a writable local directory", dir.display())]
pub struct TempFileError {
    /// The file's directory.
    pub dir: PathBuf,
    /// The cause. Its kind is `InvalidData` for a wrong checksum.
    pub source: io::Error,
}

impl From<TempFileError> for Error {
    fn from(error: TempFileError) -> Error {
        match error.source.kind() {
            ErrorKind::InvalidData => Error::corrupt(error),
            _ if is_full(&error.source) => Error::io(&error.dir, error.source),
            _ => Error::io(&error.dir.clone(), io::Error::other(error)),
        }
    }
}

/// Identifies a block in its [`TempFile`].
pub type TempBlock = aurora_engine::SpillBlock;

enum Backing {
    Disk { file: File, end: AtomicU64 },
    Memory(Mutex<Vec<Vec<u8>>>),
}

/// An append-only file of checksummed blocks, which threads can share.
pub struct TempFile {
    /// The process that created the file.
    creator: u32,
    dir: PathBuf,
    backing: Backing,
    cipher: Option<Box<Cipher>>,
}

impl TempFile {
    /// Creates an empty file that only this user can read.
    pub fn new(location: &TempLocation) -> Result<TempFile, TempFileError> {
        match (configured_dir(), location) {
            (_, TempLocation::Encrypted(place)) => Ok(TempFile {
                cipher: Some(Box::new(Cipher::ephemeral())),
                ..TempFile::new(place)?
            }),
            (Some(dir), _) => TempFile::in_dir(dir, None),
            (None, TempLocation::Cluster(dir)) => TempFile::in_dir(dir.clone(), Some(NAMED_DIR))
                // Fall back on the system's directory, so that queries still run after the cluster's directory has
                // failed.
                .or_else(|error| TempFile::new(&TempLocation::System).map_err(|_| error)),
            (None, TempLocation::System) => TempFile::in_dir(std::env::temp_dir(), None),
            (None, TempLocation::Memory) => Ok(TempFile {
                creator: std::process::id(),
                dir: "memory".into(),
                backing: Backing::Memory(Mutex::default()),
                cipher: None,
            }),
        }
    }

    fn in_dir(dir: PathBuf, folder: Option<&str>) -> Result<TempFile, TempFileError> {
        let created = create_unnamed(&dir).or_else(|error| match error.kind() {
            ErrorKind::NotFound => Err(error),
            _ => create_and_unlink(&dir, folder),
        });
        let end = AtomicU64::new(0);
        match created.map(|file| Backing::Disk { file, end }) {
            Ok(backing) => Ok(TempFile {
                creator: std::process::id(),
                dir,
                backing,
                cipher: None,
            }),
            Err(source) => Err(TempFileError { dir, source }),
        }
    }

    /// Writes a block.
    pub fn append(&self, block: &[u8]) -> Result<TempBlock, TempFileError> {
        let position = match &self.backing {
            Backing::Disk { file, end } => {
                let offset =
                    end.fetch_add(self.stored_bytes(block.len()) as u64, Ordering::Relaxed);
                let written = match &self.cipher {
                    Some(cipher) => {
                        file.write_all_at(&cipher.seal(&offset.to_le_bytes(), block), offset)
                    }
                    None => file.write_all_at(block, offset),
                };
                written.map_err(|source| self.failed(source))?;
                offset
            }
            Backing::Memory(blocks) => {
                let mut blocks = blocks.lock();
                blocks.push(block.to_vec());
                blocks.len() as u64 - 1
            }
        };
        Ok(TempBlock {
            position,
            bytes: block.len(),
            crc: crc32c(block),
        })
    }

    /// Replaces the contents of `out` with a block of this file, and verifies its checksum.
    pub fn read(&self, block: TempBlock, out: &mut Vec<u8>) -> Result<(), TempFileError> {
        match &self.backing {
            Backing::Disk { file, .. } => {
                out.resize(self.stored_bytes(block.bytes), 0);
                let read = file.read_exact_at(out, block.position);
                read.map_err(|source| self.failed(source))?;
                if let Some(cipher) = &self.cipher
                    && cipher.open(&block.position.to_le_bytes(), out).is_none()
                {
                    let fault = "a block fails authentication";
                    return Err(self.failed(io::Error::new(ErrorKind::InvalidData, fault)));
                }
                out.truncate(block.bytes);
            }
            Backing::Memory(blocks) => out.clone_from(&blocks.lock()[block.position as usize]),
        }
        let got = crc32c(out);
        if got != block.crc {
            let fault = format!("expected crc {:08x}, got {got:08x}", block.crc);
            return Err(self.failed(io::Error::new(ErrorKind::InvalidData, fault)));
        }
        Ok(())
    }

    pub(crate) fn is_in_memory(&self) -> bool {
        matches!(self.backing, Backing::Memory(_))
    }

    /// Frees the blocks from `first` to `last`, which must not be read again.
    pub(crate) fn free(&self, first: TempBlock, last: TempBlock) {
        match &self.backing {
            // A forked child shares the file with its parent, which still needs the blocks.
            Backing::Disk { .. } if self.creator != std::process::id() => {}
            Backing::Disk { file, .. } => {
                let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
                let bytes = last.position + self.stored_bytes(last.bytes) as u64 - first.position;
                // A file system that cannot punch holes frees the space when the file is closed.
                let _ = rustix::fs::fallocate(file, flags, first.position, bytes);
            }
            Backing::Memory(blocks) => {
                blocks.lock()[first.position as usize..=last.position as usize].fill_with(Vec::new);
            }
        }
    }

    /// The space that a block of this length takes on disk.
    fn stored_bytes(&self, bytes: usize) -> usize {
        bytes + self.cipher.as_ref().map_or(0, |_| OVERHEAD_BYTES)
    }

    fn failed(&self, source: io::Error) -> TempFileError {
        let dir = self.dir.clone();
        TempFileError { dir, source }
    }
}

/// Creates a private file that never has a name. Some file systems, such as NFS, cannot do that.
pub fn create_unnamed(dir: &Path) -> io::Result<File> {
    let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
    Ok(rustix::fs::open(dir, flags, Mode::RUSR | Mode::WUSR)?.into())
}

/// Creates a file in `dir`, or in its subdirectory `folder`, and unlinks it at once. Pass no `folder` for a directory
/// that several users share, because the subdirectory would be private to the user who created it.
fn create_and_unlink(dir: &Path, folder: Option<&str>) -> io::Result<File> {
    let mut path = dir.to_owned();
    if let Some(folder) = folder {
        path.push(folder);
        // Use the cluster's permissions, so that every user who can open the cluster can remove leftover files.
        let mode = FileMode::of(dir).unwrap_or(FileMode::PRIVATE);
        ModeDisk::new(mode).create_dir_all(&path)?;
    }
    let number = random_u64().map_err(io::Error::other)?;
    path.push(format!("aurora-spill-{number:016x}"));
    let mut options = File::options();
    options.read(true).write(true).create_new(true);
    let file = options.mode(FileMode::PRIVATE.0).open(&path)?;
    fs::remove_file(&path)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn a_corrupt_block_is_an_error() {
        let temp = TempFile::new(&TempLocation::System).unwrap();
        let [first, second] = [b"one", b"two"].map(|bytes| temp.append(bytes).unwrap());
        let Backing::Disk { file, .. } = &temp.backing else {
            panic!("the file is not on disk");
        };
        file.write_all_at(&[0xFF], 1).unwrap();
        let mut out = Vec::new();
        let error = Error::from(temp.read(first, &mut out).unwrap_err());
        assert!(matches!(error, Error::Corrupt { .. }));
        assert!(error.to_string().contains("expected crc"), "{error}");
        temp.read(second, &mut out).unwrap();
        assert_eq!(out, b"two");
    }

    #[test]
    fn a_file_that_needs_a_name_is_private_and_loses_it() {
        let dir = std::env::temp_dir().join(format!("aurora-named-{}", std::process::id()));
        let file = create_and_unlink(&dir, Some(NAMED_DIR)).unwrap();
        assert_eq!(file.metadata().unwrap().mode() & 0o077, 0);
        assert_eq!(fs::read_dir(dir.join(NAMED_DIR)).unwrap().count(), 0);
        fs::remove_dir_all(dir).unwrap();
    }
}
