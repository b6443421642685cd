//! Moves a lost node's files out of the way of its rebuild. They are kept, because they may hold the last copy of
//! something.
//!
//! ```text
//!   <node>.damaged-1      the directory, renamed
//!   <node>/.damaged-1     its files, where the directory has to stay: a mount point or a symbolic link
//! ```

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use aurora_store::{Disk, IDENTITY_FILE};
use aurora_volume::meta::layout;

/// Moves all node files away from `dir`. Files that were set aside earlier are never overwritten.
pub(crate) fn set_aside(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    // Skip an empty directory. If it cannot be listed, continue, because a rename may still work.
    if layout::contents(disk, dir).is_ok_and(|names| names.is_empty()) {
        return Ok(());
    }
    let suffix = set_aside_count(disk, dir) + 1;
    if !is_mount_or_symlink(disk, dir) {
        match disk.rename(dir, &sibling_path(dir, suffix)) {
            // The directory cannot be renamed if it is a bind mount, or its parent belongs to another user. Move its
            // files instead.
            Err(error)
                if [ErrorKind::ResourceBusy, ErrorKind::PermissionDenied]
                    .contains(&error.kind()) => {}
            renamed => return renamed,
        }
    }
    let mut names = disk.list(dir)?;
    names.retain(|name| layout::is_node_entry(name));
    if names.is_empty() {
        return Ok(());
    }
    // Move the identity file first, so that a crash cannot leave what looks like a valid node with half of its files.
    names.sort_by_key(|name| name != IDENTITY_FILE);
    let kept = nested_path(dir, suffix);
    layout::make_dir(disk, &kept)?;
    for name in names {
        disk.rename(&dir.join(&name), &kept.join(&name))?;
        disk.sync_dir(&kept)?;
        disk.sync_dir(dir)?;
    }
    Ok(())
}

/// How many times the node's files have been set aside.
pub(crate) fn set_aside_count(disk: &dyn Disk, dir: &Path) -> usize {
    let is_taken =
        |n: &usize| disk.exists(&sibling_path(dir, *n)) || disk.exists(&nested_path(dir, *n));
    (1..).take_while(is_taken).count()
}

/// Whether `dir` is a mount point or a symlink. It must not be renamed then, because a new directory of that name could
/// be on another disk.
fn is_mount_or_symlink(disk: &dyn Disk, dir: &Path) -> bool {
    let device = |path| disk.device_of(path).ok();
    dir.is_symlink() || dir.parent().and_then(device) != device(dir)
}

fn sibling_path(dir: &Path, suffix: usize) -> PathBuf {
    // Strip any trailing slash, which would put the new name inside the directory.
    let mut name = dir.components().as_path().as_os_str().to_owned();
    name.push(format!(".damaged-{suffix}"));
    PathBuf::from(name)
}

fn nested_path(dir: &Path, suffix: usize) -> PathBuf {
    dir.join(format!(".damaged-{suffix}"))
}
