//! The framing that a node's metadata files share, and their atomic replacement.
//!
//! ```text
//!   magic, 4 bytes | crc u32 of the body | body, which starts with: format u16
//! ```

use std::path::Path;

use aurora_page::{crc32c, u16_at, u32_at};

use crate::atomic_file;
use crate::disk::Disk;
use crate::error::StoreError;

/// The bytes of the magic, the checksum and the format.
pub(super) const HEADER_BYTES: usize = 10;

/// Puts the magic and the checksum before `body`.
pub(super) fn framed(magic: &[u8], body: &[u8]) -> Vec<u8> {
    [magic, &crc32c(body).to_le_bytes(), body].concat()
}

/// Reads a file, and verifies its magic, its checksum, and that its format version is in `1..=newest`. `what` names the
/// file in errors.
pub(super) fn read(
    disk: &dyn Disk,
    path: &Path,
    magic: &[u8],
    newest: u16,
    what: &str,
) -> Result<Vec<u8>, StoreError> {
    let bytes = atomic_file::read(disk, path, u64::MAX).map_err(StoreError::io(path))?;
    let corrupt = |fault| Err(StoreError::corrupt(path, 0, fault));
    if bytes.len() < HEADER_BYTES || !bytes.starts_with(magic) {
        return corrupt(format!("the file is not a {what}"));
    }
    if u32_at(&bytes, 4) != crc32c(&bytes[8..]) {
        return corrupt(format!("the {what} fails its checksum"));
    }
    StoreError::check_format(path, 1..=newest, u16_at(&bytes, 8))?;
    Ok(bytes)
}

/// Like [`atomic_file::replace`], but an error names the path of the step that failed.
pub(super) fn replace(
    disk: &dyn Disk,
    dir: &Path,
    (temp, path): (&Path, &Path),
    bytes: &[u8],
) -> Result<(), StoreError> {
    let file = atomic_file::write(disk, temp, bytes).map_err(StoreError::io(temp))?;
    file.sync_data().map_err(StoreError::io(temp))?;
    disk.rename(temp, path).map_err(StoreError::io(path))?;
    disk.sync_dir(dir).map_err(StoreError::io(dir))
}
