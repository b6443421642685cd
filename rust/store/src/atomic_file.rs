//! Files of a cluster's directory that are read and replaced as a whole.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, OpenMode};

/// All bytes of a file; one that is longer than `bytes_max` is refused before any memory is taken for it.
pub fn read(disk: &dyn Disk, path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let file = disk.open(path, OpenMode::Read)?;
    let len = file.len()?;
    if len > bytes_max {
        return Err(io::Error::other("the file exceeds its size limit"));
    }
    let mut bytes = vec![0; usize::try_from(len).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

/// Writes a file under a name that nobody reads yet, in the place of what an earlier try left. Nothing is synced.
pub fn write(disk: &dyn Disk, temp: &Path, bytes: &[u8]) -> io::Result<Arc<dyn DiskFile>> {
    if disk.exists(temp) {
        disk.remove_file(temp)?;
    }
    let file = disk.open(temp, OpenMode::Create)?;
    file.write_all_at(bytes, 0)?;
    Ok(file)
}

/// Replaces the file `name` of a directory by way of `temp`: after a crash it is there as it was or as it is meant to be, and once this
/// returns, as it is meant to be.
pub fn replace(
    disk: &dyn Disk,
    dir: &Path,
    (temp, name): (&str, &str),
    bytes: &[u8],
) -> io::Result<Arc<dyn DiskFile>> {
    let temp = dir.join(temp);
    let file = write(disk, &temp, bytes)?;
    file.sync_data()?;
    disk.rename(&temp, &dir.join(name))?;
    disk.sync_dir(dir)?;
    Ok(file)
}
