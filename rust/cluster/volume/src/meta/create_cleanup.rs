//! Removes the leftovers of an interrupted cluster creation.
//!
//! A crash before the first manifest leaves directories that belong to no cluster and hold no user data. A marker file
//! lists them. It is written before they are created, and removed after the manifest is written. An open that finds the
//! marker but no manifest empties those directories and starts again.
//!
//! ```text
//!   <cluster>/creating     header line | NUL | directory | NUL | directory ...
//! ```

use std::io;
use std::path::{Path, PathBuf};

use aurora_store::{Disk, atomic_file};

use crate::meta::layout;
use crate::meta::manifest_store::is_manifest;

/// The marker file's name.
const MARKER: &str = "creating";
/// The marker's name while it is being written.
pub const TEMP: &str = "creating.new";
/// The marker's header line.
const HEADER: &str = "aurora-engine: a cluster is being made in these directories";

/// Writes the marker for `listed_dirs`: empty or missing directories, either absolute or relative to `dir`.
pub fn mark<'a>(
    disk: &dyn Disk,
    dir: &Path,
    listed_dirs: impl Iterator<Item = &'a str>,
) -> io::Result<()> {
    let mut text = HEADER.to_owned();
    for listed_dir in listed_dirs {
        text.push('\0');
        text.push_str(listed_dir);
    }
    atomic_file::replace(disk, dir, (TEMP, MARKER), text.as_bytes()).map(drop)
}

/// Removes the marker once the manifest exists.
pub fn unmark(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let mark = dir.join(MARKER);
    if disk.exists(&mark) {
        disk.remove_file(&mark)?;
        disk.sync_dir(dir)?;
    }
    Ok(())
}

/// The directories that the marker lists, or `None` without a marker.
pub fn marked(disk: &dyn Disk, dir: &Path) -> io::Result<Option<Vec<String>>> {
    let mark = dir.join(MARKER);
    if !disk.exists(&mark) {
        return Ok(None);
    }
    let bytes = atomic_file::read(disk, &mark, u64::MAX)?;
    // Ignore an unrelated file with the same name.
    let Ok(text) = String::from_utf8(bytes) else {
        return Ok(None);
    };
    let mut parts = text.split('\0');
    Ok((parts.next() == Some(HEADER)).then(|| parts.map(str::to_owned).collect()))
}

/// Finds a listed directory that another cluster now uses. It holds a manifest, which an unfinished creation never has.
pub fn find_reused_dir(
    disk: &dyn Disk,
    dir: &Path,
    listed_dirs: &[String],
) -> io::Result<Option<PathBuf>> {
    for listed_dir in listed_dirs.iter().map(|listed_dir| dir.join(listed_dir)) {
        if disk.exists(&listed_dir) && disk.list(&listed_dir)?.iter().any(|name| is_manifest(name))
        {
            return Ok(Some(listed_dir));
        }
    }
    Ok(None)
}

/// Empties the listed directories but keeps them, because they may be mount points or the user's symlinks.
pub fn clear(disk: &dyn Disk, dir: &Path, listed_dirs: &[String]) -> io::Result<()> {
    for listed_dir in listed_dirs
        .iter()
        .map(|listed_dir| dir.join(listed_dir))
        .filter(|listed_dir| disk.exists(listed_dir))
    {
        for name in layout::contents(disk, &listed_dir)? {
            let entry = listed_dir.join(name);
            disk.remove_file(&entry)
                .or_else(|_| disk.remove_dir_all(&entry))?;
        }
    }
    Ok(())
}
