//! The permissions of a directory backup. The `object_store` crate creates files according to the umask, so this module
//! restricts their permissions afterwards.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use aurora_store::is_placeholder;

use crate::format::manifest::FORMAT_NAME;

/// The permission bits of the group and of other users.
const GROUP_AND_OTHER_BITS: u32 = 0o077;
/// Marks a directory that several users share, such as `/tmp`.
const STICKY: u32 = 0o1000;

/// The permission bits that a backup's new files and directories do not get.
#[derive(Clone, Copy, Debug)]
pub(super) struct DeniedBits(u32);

impl DeniedBits {
    /// Chooses the bits to withhold. An existing backup follows the mode of its `format` file. A new backup is
    /// restricted to the owning OS user if `private` is set.
    pub(super) fn of(root: &Path, private: bool) -> DeniedBits {
        DeniedBits(match mode_of(&root.join(FORMAT_NAME)) {
            // Allow the execute bit wherever the read bit is set, so that readers can also enter the directories.
            Some(mode) => !(mode | (mode & 0o444) >> 2) & GROUP_AND_OTHER_BITS,
            None if private => GROUP_AND_OTHER_BITS,
            None => 0,
        })
    }

    /// Restricts the permissions of the backup's directory before the first write, unless it has other contents or is
    /// shared.
    pub(super) fn restrict_root(self, root: &Path) {
        let is_empty = fs::read_dir(root).is_ok_and(|mut entries| {
            entries.all(|entry| {
                entry.is_ok_and(|entry| is_placeholder(&entry.file_name().to_string_lossy()))
            })
        });
        if is_empty && mode_of(root).is_some_and(|mode| mode & STICKY == 0) {
            self.restrict(root);
        }
    }

    /// Restricts the permissions of an object's file, and of its parent directories below `root`.
    pub(super) fn restrict_object(self, root: &Path, name: &str) {
        let levels = Path::new(name).ancestors();
        for level in levels.filter(|level| !level.as_os_str().is_empty()) {
            self.restrict(&root.join(level));
        }
    }

    fn restrict(self, path: &Path) {
        if let Some(mode) = mode_of(path).filter(|mode| mode & self.0 != 0) {
            // Ignore a failure: some file systems have no permissions, and a mount point may belong to another user.
            let _ = fs::set_permissions(path, Permissions::from_mode(mode & !self.0));
        }
    }
}

fn mode_of(path: &Path) -> Option<u32> {
    Some(fs::metadata(path).ok()?.permissions().mode())
}
