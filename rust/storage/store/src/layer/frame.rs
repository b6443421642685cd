//! Block framing for layers and blobs: compression, checksums, and validation on read.

use std::path::Path;

use aurora_page::{crc32c, crc32c_append, inject_bug, mark, u32_at};
use bytes::Bytes;

use crate::disk::DiskFile;
use crate::error::StoreError;

pub(crate) const FRAME_BYTES: usize = 16;
/// The maximum block size. A larger length is treated as corruption, and nothing is allocated for it.
const BLOCK_BYTES_MAX: usize = 256 << 20;
/// A read up to this size allocates its buffer without first checking the file's length.
const UNCHECKED_BYTES_MAX: usize = 256 << 10;
/// LZ4's maximum compression ratio. An uncompressed length that implies a higher ratio is corrupt.
const LZ4_RATIO_MAX: usize = 255;
const PLAIN: u32 = 0;
const LZ4: u32 = 1;

/// Appends a block; compressed when that makes it smaller.
pub(crate) fn put_block(out: &mut Vec<u8>, raw: &[u8], compress: bool) {
    let packed = compress
        .then(|| lz4_flex::block::compress(raw))
        .filter(|p| p.len() < raw.len());
    let (codec, stored) = packed.as_deref().map_or((PLAIN, raw), |p| (LZ4, p));
    let mut head = [0u8; 12];
    head[0..4].copy_from_slice(&(raw.len() as u32).to_le_bytes());
    head[4..8].copy_from_slice(&(stored.len() as u32).to_le_bytes());
    head[8..12].copy_from_slice(&codec.to_le_bytes());
    let crc = crc32c_append(crc32c(&head), stored);
    out.extend_from_slice(&head);
    out.extend_from_slice(&crc.to_le_bytes());
    out.extend_from_slice(stored);
}

/// Reads, verifies and decompresses the block at `offset`. `len` includes the block header.
pub(crate) fn read_block(
    file: &dyn DiskFile,
    path: &Path,
    offset: u64,
    len: usize,
) -> Result<Bytes, StoreError> {
    let mut bytes = Vec::new();
    read_raw_blocks(file, path, offset, len, &mut bytes)?;
    let (codec, raw_len) = check_block(&bytes, path, offset)?;
    let stored = Bytes::from(bytes).slice(FRAME_BYTES..);
    match codec {
        PLAIN => Ok(stored),
        LZ4 => lz4_flex::block::decompress(&stored, raw_len)
            .map(Bytes::from)
            .map_err(|e| {
                StoreError::corrupt(path, offset, format!("a block cannot be decompressed: {e}"))
            }),
        other => Err(StoreError::corrupt(
            path,
            offset,
            format!("unknown compression method {other}"),
        )),
    }
}

/// Reads one or more consecutive blocks into the start of `buffer`, growing it if needed. Does not verify checksums.
pub(crate) fn read_raw_blocks(
    file: &dyn DiskFile,
    path: &Path,
    offset: u64,
    len: usize,
    buffer: &mut Vec<u8>,
) -> Result<(), StoreError> {
    if !(FRAME_BYTES..=BLOCK_BYTES_MAX).contains(&len) {
        return Err(StoreError::corrupt(
            path,
            offset,
            format!("invalid block length {len}"),
        ));
    }
    read_bytes(file, path, offset, len, buffer)
}

/// Reads any byte range into the start of `buffer`, growing it if needed. Does not verify checksums.
pub(crate) fn read_bytes(
    file: &dyn DiskFile,
    path: &Path,
    offset: u64,
    len: usize,
    buffer: &mut Vec<u8>,
) -> Result<(), StoreError> {
    let truncated = || StoreError::corrupt(path, offset, "the file ends in the middle of a block");
    if len > UNCHECKED_BYTES_MAX {
        let file_len = file.len().map_err(StoreError::io(path))?;
        if offset.saturating_add(len as u64) > file_len {
            return Err(truncated());
        }
    }
    if buffer.len() < len {
        *buffer = vec![0; len];
    }
    file.read_exact_at(&mut buffer[..len], offset)
        .map_err(|source| match source.kind() {
            std::io::ErrorKind::UnexpectedEof => truncated(),
            _ => StoreError::io(path)(source),
        })
}

/// Verifies a block that must be uncompressed. `path` and `offset` are for error messages.
pub(crate) fn check_plain(block: &[u8], path: &Path, offset: u64) -> Result<(), StoreError> {
    match check_block(block, path, offset)? {
        (PLAIN, _) => Ok(()),
        _ => Err(StoreError::corrupt(
            path,
            offset,
            "a block that must be uncompressed is compressed",
        )),
    }
}

/// Verifies a block, and returns its codec and uncompressed length. `bytes` must hold at least the block header.
fn check_block(bytes: &[u8], path: &Path, offset: u64) -> Result<(u32, usize), StoreError> {
    let len = bytes.len();
    let (raw_len, stored_len, codec) = (
        u32_at(bytes, 0) as usize,
        u32_at(bytes, 4) as usize,
        u32_at(bytes, 8),
    );
    let (got, expected) = (
        crc32c_append(crc32c(&bytes[..12]), &bytes[FRAME_BYTES..]),
        u32_at(bytes, 12),
    );
    let differs = got != expected;
    mark!("a block of a layer fails its checksum" if differs);
    inject_bug!(CrcIgnored => let differs = false);
    if differs || stored_len != len - FRAME_BYTES {
        return Err(StoreError::corrupt(
            path,
            offset,
            "a block fails its checksum",
        ));
    }
    let raw_max = BLOCK_BYTES_MAX.min(stored_len.saturating_mul(LZ4_RATIO_MAX));
    if raw_len > raw_max {
        let fault = format!(
            "a block's uncompressed size is too large: expected at most {raw_max} bytes, got {raw_len}"
        );
        return Err(StoreError::corrupt(path, offset, fault));
    }
    Ok((codec, raw_len))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::mem_disk::MemDisk;
    use crate::disk::{Disk, OpenMode};

    fn refused(bytes: &[u8], len: usize) -> String {
        let (disk, path) = (MemDisk::new(), Path::new("/d/layer"));
        disk.create_dir_all(Path::new("/d")).expect("a directory");
        let file = disk.open(path, OpenMode::Create).expect("a file");
        file.write_all_at(bytes, 0).expect("room");
        read_block(&*file, path, 0, len)
            .expect_err("damage")
            .to_string()
    }

    /// Bogus lengths must not cause large allocations: a tiny block with a valid checksum that claims to hold 94 MiB,
    /// and a block length of 250 MiB in a tiny file.
    #[test]
    fn impossible_lengths_are_rejected_before_allocating() {
        let mut block = Vec::new();
        put_block(&mut block, &[7; 400], true);
        block[0..4].copy_from_slice(&(94u32 << 20).to_le_bytes());
        let crc = crc32c_append(crc32c(&block[..12]), &block[FRAME_BYTES..]);
        block[12..16].copy_from_slice(&crc.to_le_bytes());
        let message = refused(&block, block.len());
        assert!(
            message.contains("uncompressed size is too large"),
            "{message}"
        );
        let message = refused(&block, 250 << 20);
        assert!(message.contains("the file ends in the middle"), "{message}");
    }
}
