//! The file format of a blob.
//!
//! ```text
//!   blob    | header, 64 | block of page 0 | block of page 1 | ... | table |
//!   header  magic "AUbl" | crc u32 of what follows | format u16 | zero u16 | pages u32 | id u128 | epoch u64
//!           | table offset u64 | table length u32 | digest u32 | zeros
//!   table   one block: offset u64, length u32 for each page
//! ```
//! Blocks have the same format as in layer files, but only the table is compressed. Every other block holds one sealed
//! (compressed) page or one column run. This module treats both as opaque "pages".
//!
//! The digest is the CRC-32C of the concatenated pages, and is equal in all copies. `epoch` is the volume epoch in
//! which the file was written. During that epoch, garbage collection keeps the blob even if no record refers to it yet.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_page::{crc32c, u32_at, u64_at};
use aurora_redo::BlobId;
use bytes::Bytes;

use crate::disk::{Disk, DiskFile, OpenMode};
use crate::error::StoreError;
use crate::layer::frame;

const MAGIC: &[u8; 4] = b"AUbl";
const FORMAT: u16 = 1;
pub(crate) const HEAD_BYTES: usize = 64;
const TABLE_ENTRY_BYTES: usize = 12;

/// An open blob.
#[derive(Debug)]
pub(crate) struct Blob {
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) head: Head,
    pub(crate) table: Bytes,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Head {
    pub(crate) pages: u32,
    pub(crate) id: BlobId,
    pub(crate) epoch: u64,
    pub(crate) table_offset: u64,
    pub(crate) table_len: u32,
    pub(crate) digest: u32,
}

impl Head {
    pub(crate) fn encode(&self) -> [u8; HEAD_BYTES] {
        let mut out = [0; HEAD_BYTES];
        out[0..4].copy_from_slice(MAGIC);
        out[8..10].copy_from_slice(&FORMAT.to_le_bytes());
        out[12..16].copy_from_slice(&self.pages.to_le_bytes());
        out[16..32].copy_from_slice(&self.id.0.to_le_bytes());
        out[32..40].copy_from_slice(&self.epoch.to_le_bytes());
        out[40..48].copy_from_slice(&self.table_offset.to_le_bytes());
        out[48..52].copy_from_slice(&self.table_len.to_le_bytes());
        out[52..56].copy_from_slice(&self.digest.to_le_bytes());
        let crc = crc32c(&out[8..]);
        out[4..8].copy_from_slice(&crc.to_le_bytes());
        out
    }

    fn decode(bytes: &[u8; HEAD_BYTES], path: &Path) -> Result<Head, StoreError> {
        let (stored, got) = (u32_at(bytes, 4), crc32c(&bytes[8..]));
        if bytes[0..4] != *MAGIC || stored != got {
            return Err(StoreError::corrupt(
                path,
                0,
                "the header of the blob file fails its checksum",
            ));
        }
        let format = u16::from_le_bytes([bytes[8], bytes[9]]);
        StoreError::check_format(path, FORMAT..=FORMAT, format)?;
        Ok(Head {
            pages: u32_at(bytes, 12),
            id: BlobId(u128::from(u64_at(bytes, 16)) | u128::from(u64_at(bytes, 24)) << 64),
            epoch: u64_at(bytes, 32),
            table_offset: u64_at(bytes, 40),
            table_len: u32_at(bytes, 48),
            digest: u32_at(bytes, 52),
        })
    }
}

/// Parses a blob's header and returns the end offset of the last block.
pub(crate) fn blocks_end(head: &[u8], path: &Path) -> Result<u64, StoreError> {
    let mut bytes = [0; HEAD_BYTES];
    bytes.copy_from_slice(&head[..HEAD_BYTES]);
    let head = Head::decode(&bytes, path)?;
    Ok(head.table_offset.saturating_add(u64::from(head.table_len)))
}

impl Blob {
    pub(crate) fn open(disk: &dyn Disk, path: PathBuf) -> Result<Blob, StoreError> {
        let file = disk
            .open(&path, OpenMode::Read)
            .map_err(StoreError::io(&path))?;
        let mut bytes = [0; HEAD_BYTES];
        let len = file.len().map_err(StoreError::io(&path))?;
        if len < HEAD_BYTES as u64 {
            let fault = format!(
                "the blob file is truncated: expected at least {HEAD_BYTES} bytes, got {len}"
            );
            return Err(StoreError::corrupt(&path, 0, fault));
        }
        file.read_exact_at(&mut bytes, 0)
            .map_err(StoreError::io(&path))?;
        let head = Head::decode(&bytes, &path)?;
        let table = frame::read_block(&*file, &path, head.table_offset, head.table_len as usize)?;
        if table.len() != head.pages as usize * TABLE_ENTRY_BYTES {
            let (expected, got) = (head.pages as usize * TABLE_ENTRY_BYTES, table.len());
            let fault =
                format!("the page table has the wrong size: expected {expected} bytes, got {got}");
            return Err(StoreError::corrupt(&path, head.table_offset, fault));
        }
        Ok(Blob {
            path,
            file,
            head,
            table,
        })
    }

    pub(crate) fn page(&self, index: u32) -> Option<Result<Bytes, StoreError>> {
        let (offset, len) = block_location(&self.table, index)?;
        Some(frame::read_block(&*self.file, &self.path, offset, len))
    }
}

/// Looks up the offset and length of a block in a blob's table. Returns `None` past the last block.
pub(crate) fn block_location(table: &[u8], index: u32) -> Option<(u64, usize)> {
    let at = index as usize * TABLE_ENTRY_BYTES;
    let entry = table.get(at..at + TABLE_ENTRY_BYTES)?;
    Some((u64_at(entry, 0), u32_at(entry, 8) as usize))
}
