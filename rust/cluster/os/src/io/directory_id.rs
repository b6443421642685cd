//! Reads the identity of a directory from the file system.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::UNIX_EPOCH;

use aurora_control::directory_id::DirectoryId;

/// Returns `None` if the OS does not know the path, as on a simulated disk.
pub fn directory_id(dir: &Path) -> Option<DirectoryId> {
    let metadata = dir.metadata().ok()?;
    let created = metadata.created().ok();
    let created = created.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let created_ns = created.and_then(|since| u64::try_from(since.as_nanos()).ok());
    Some(DirectoryId {
        inode: metadata.ino(),
        // Some file systems report zero for a time that they do not keep.
        created_ns: created_ns.filter(|ns| *ns > 0),
    })
}
