//! Files of a cluster's directory that are read and replaced as a whole.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, OpenMode};

/// Reads a whole file. Rejects a file longer than `bytes_max` before allocating memory for it.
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

/// Writes a temporary file, replacing any that an earlier attempt left. Does not sync.
pub fn write(disk: &dyn Disk, temp: &Path, bytes: &[u8]) -> io::Result<Arc<dyn DiskFile>> {
    if disk.exists(temp) {
        disk.remove_file(temp)?;
    }
    let file = disk.open(temp, OpenMode::Create)?;
    file.write_all_at(bytes, 0)?;
    Ok(file)
}

/// Atomically replaces the file `name` in `dir`, using the temporary name `temp`. A crash leaves either the old or the
/// new content. On return, the new content is durable.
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
