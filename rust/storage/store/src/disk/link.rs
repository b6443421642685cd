//! Hard-links an immutable file, or copies it where a hard link is impossible.

use std::io::{self, ErrorKind};
use std::path::Path;

use super::{Disk, OpenMode, STEP_BYTES};

/// Whether `link(2)` failed because the names are on different file systems, or on one without hard links.
pub fn is_link_unsupported(error: &io::Error) -> bool {
    const EPERM: i32 = 1;
    const EOPNOTSUPP: i32 = 95;
    matches!(
        error.kind(),
        ErrorKind::CrossesDevices | ErrorKind::Unsupported
    ) || matches!(error.raw_os_error(), Some(EPERM | EOPNOTSUPP))
}

/// Makes `to` a file with the content of `from`. The caller syncs the directory.
pub(crate) fn link_or_copy(disk: &dyn Disk, from: &Path, to: &Path) -> io::Result<()> {
    match disk.link(from, to) {
        Err(error) if is_link_unsupported(&error) => {}
        linked => return linked,
    }
    let source = disk.open(from, OpenMode::Read)?;
    let target = disk.open(to, OpenMode::Create)?;
    let copy = || {
        let len = source.len()?;
        let mut buffer = vec![0; STEP_BYTES.min(len) as usize];
        for at in (0..len).step_by(STEP_BYTES as usize) {
            let piece = &mut buffer[..STEP_BYTES.min(len - at) as usize];
            source.read_exact_at(piece, at)?;
            target.write_all_at(piece, at)?;
        }
        // Sync through a read-only handle. A `Disk` may defer the sync of a writable handle and keep it open until
        // then, which would take thousands of descriptors.
        disk.open(to, OpenMode::Read)?.sync_data()
    };
    copy().inspect_err(|_| drop(disk.remove_file(to)))
}
