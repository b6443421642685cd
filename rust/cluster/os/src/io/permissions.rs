//! The permissions of the files and directories that a cluster creates.

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;

use aurora_store::{Disk, DiskFile, OpenMode, forward, is_placeholder};

use crate::io::os_disk::OsDisk;

/// The permission bits of the group and of other users.
const GROUP_AND_OTHER_BITS: u32 = 0o077;
/// Marks a directory that several users share, such as `/tmp`.
const STICKY: u32 = 0o1000;

/// The permission bits of new files. The umask can only remove some of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileMode(pub(crate) u32);

impl FileMode {
    /// Only the owner may read and write.
    pub const PRIVATE: FileMode = FileMode(0o600);
    /// The umask alone decides.
    pub const UMASK: FileMode = FileMode(0o666);

    /// Returns the mode of an existing file, with read and write permission added for its owner.
    pub fn of(file: &Path) -> Option<FileMode> {
        let mode = fs::metadata(file).ok()?.permissions().mode();
        Some(FileMode(mode & FileMode::UMASK.0 | FileMode::PRIVATE.0))
    }

    /// Returns the matching mode for directories, which adds the execute bit wherever the read bit is set.
    fn of_directories(self) -> u32 {
        self.0 | (self.0 & 0o444) >> 2
    }
}

/// An [`OsDisk`] that creates all files and directories with the configured permissions.
#[derive(Debug)]
pub struct ModeDisk {
    disk: OsDisk,
    mode: FileMode,
}

impl ModeDisk {
    /// The OS disk, with `mode` for new files.
    pub fn new(mode: FileMode) -> ModeDisk {
        ModeDisk { disk: OsDisk, mode }
    }

    /// Makes a directory private if it is empty, as a fresh mount point is. A directory that belongs to another user
    /// keeps its mode; what is created in it is still private.
    fn restrict_if_empty(&self, dir: &Path) -> io::Result<()> {
        let mode = fs::metadata(dir)?.permissions().mode();
        let is_open = mode & GROUP_AND_OTHER_BITS != 0 && mode & STICKY == 0;
        if is_open && self.list(dir)?.iter().all(|name| is_placeholder(name)) {
            fs::set_permissions(dir, Permissions::from_mode(mode & !GROUP_AND_OTHER_BITS))?;
        }
        Ok(())
    }
}

impl Disk for ModeDisk {
    forward!(disk: rename, link, remove_file, remove_dir_all);
    forward!(disk: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        OsDisk::open_with(path, mode, self.mode.0)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let mode = self.mode.of_directories();
        DirBuilder::new().recursive(true).mode(mode).create(path)?;
        if self.mode == FileMode::PRIVATE {
            // Ignore a failure, because some file systems do not support permissions.
            let _ = self.restrict_if_empty(path);
        }
        Ok(())
    }
}
