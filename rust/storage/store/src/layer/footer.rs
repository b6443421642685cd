//! A layer's footer and meta block (its index). Opening a node reads only footers. A meta block is read on first use.
//!
//! ```text
//!   footer   magic "AUly" | format u16 | kind u8 | then varints: entries, first page, last page - first,
//!            first lsn, last lsn - first, weight, floor, meta offset, meta length, count, count x replaced layer
//!   meta     then varints: count, count x (first page, pages, first lsn, lsns, offset, length)    listing blocks
//!            count, count x (first lsn, lsns, first time, times, offset, length)                  commit blocks
//!            count, count x (page, bytes, first lsn, lsns)                                        image candidates
//!            count, count x blob u128                                                             blobs referred to
//!            length, filter
//! ```
//! `pages`, `lsns` and `times` are each the last value minus the first. `weight` is the size of the records or images
//! in bytes, `floor` is the GC horizon, and `filter` is a Bloom filter over page ids. A listing block holds records or
//! image locations. An image candidate is a page for which compaction should consider writing an image, and `bytes` is
//! the size of its records. `entries` counts the records or images. Each `replaced layer` field is the number of a
//! layer that this one supersedes. The footer is stored twice, at the front and at the back of the file.

use std::path::Path;

use aurora_page::{Lsn, PageId, crc32c, u32_at};
use aurora_redo::varint::{Reader, put_i64, put_u64};
use aurora_redo::{BlobId, RedoError};

use super::bloom::Bloom;
use crate::disk::DiskFile;
use crate::error::StoreError;
use crate::types::LayerKind;

pub(crate) const FORMAT: u16 = 1;
pub(crate) const FRONT_BYTES: usize = 512;
const MAGIC: &[u8; 4] = b"AUly";
/// The maximum number of replaced layers that fit in the front footer.
pub(crate) const REPLACED_MAX: usize = 32;

/// A summary of a layer's content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Footer {
    pub(crate) kind: LayerKind,
    pub(crate) entries: u64,
    pub(crate) first_page: PageId,
    pub(crate) last_page: PageId,
    pub(crate) first_lsn: Lsn,
    pub(crate) last_lsn: Lsn,
    /// The total bytes of the uncompressed records, or of the images.
    pub(crate) weight: u64,
    /// The GC horizon when the layer was written. No read at or above it needs the data that was dropped.
    pub(crate) floor: Lsn,
    pub(crate) meta_offset: u64,
    pub(crate) meta_len: u32,
    pub(crate) replaced: Vec<u64>,
}

impl Footer {
    fn encode(&self) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        out.extend_from_slice(&FORMAT.to_le_bytes());
        out.push(match self.kind {
            LayerKind::Delta => 1,
            LayerKind::Image => 2,
        });
        let numbers = [
            self.entries,
            self.first_page.0,
            self.last_page.0.wrapping_sub(self.first_page.0),
            self.first_lsn.0,
            self.last_lsn.0.wrapping_sub(self.first_lsn.0),
            self.weight,
            self.floor.0,
            self.meta_offset,
            u64::from(self.meta_len),
            self.replaced.len() as u64,
        ];
        numbers
            .into_iter()
            .chain(self.replaced.iter().copied())
            .for_each(|n| put_u64(&mut out, n));
        out
    }

    pub(crate) fn encode_front(&self) -> Vec<u8> {
        let content = self.encode();
        let mut out = (content.len() as u32).to_le_bytes().to_vec();
        out.extend_from_slice(&crc32c(&content).to_le_bytes());
        out.extend_from_slice(&content);
        assert!(
            out.len() <= FRONT_BYTES,
            "a footer replaces at most {REPLACED_MAX} layers"
        );
        out.resize(FRONT_BYTES, 0);
        out
    }

    pub(crate) fn encode_back(&self) -> Vec<u8> {
        let mut out = self.encode();
        let (len, crc) = (out.len() as u32, crc32c(&out));
        out.extend_from_slice(&crc.to_le_bytes());
        out.extend_from_slice(&len.to_le_bytes());
        out
    }

    /// Reads the back footer, or the front footer if the back one is corrupt.
    pub(crate) fn read(file: &dyn DiskFile, path: &Path) -> Result<Footer, StoreError> {
        let len = file.len().map_err(StoreError::io(path))?;
        if len < FRONT_BYTES as u64 {
            let fault = format!(
                "the layer file is truncated: expected at least {FRONT_BYTES} bytes, got {len}"
            );
            return Err(StoreError::corrupt(path, 0, fault));
        }
        let mut back = vec![0; FRONT_BYTES];
        let at = len - FRONT_BYTES as u64;
        file.read_exact_at(&mut back, at)
            .map_err(StoreError::io(path))?;

        let content_len = u32_at(&back, FRONT_BYTES - 4) as usize;
        if content_len <= FRONT_BYTES - 8 {
            let content = &back[FRONT_BYTES - 8 - content_len..FRONT_BYTES - 8];
            if crc32c(content) == u32_at(&back, FRONT_BYTES - 8) {
                return Footer::decode(content, path, at, len);
            }
        }
        let mut front = vec![0; FRONT_BYTES];
        file.read_exact_at(&mut front, 0)
            .map_err(StoreError::io(path))?;
        let content_len = u32_at(&front, 0) as usize;
        if content_len <= FRONT_BYTES - 8 {
            let content = &front[8..8 + content_len];
            if crc32c(content) == u32_at(&front, 4) {
                return Footer::decode(content, path, 0, len);
            }
        }
        Err(StoreError::corrupt(
            path,
            at,
            "both copies of the footer are damaged",
        ))
    }

    /// Reads the footer at the front of a file of `file_len` bytes.
    pub(crate) fn at_front(front: &[u8], path: &Path, file_len: u64) -> Result<Footer, StoreError> {
        let number = |at: usize| u32_at(front, at);
        let content = front.get(8..8_usize.saturating_add(number(0) as usize));
        match content.filter(|content| crc32c(content) == number(4)) {
            Some(content) => Footer::decode(content, path, 0, file_len),
            None => Err(StoreError::corrupt(
                path,
                0,
                "the footer fails its checksum",
            )),
        }
    }

    /// The file offset at which the last block ends.
    pub(crate) fn blocks_end(&self) -> u64 {
        self.meta_offset.saturating_add(u64::from(self.meta_len))
    }

    fn decode(content: &[u8], path: &Path, at: u64, file_len: u64) -> Result<Footer, StoreError> {
        if content.len() < 7 || content[0..4] != *MAGIC {
            return Err(StoreError::corrupt(
                path,
                at,
                "the file is not a layer file",
            ));
        }
        let format = u16::from_le_bytes([content[4], content[5]]);
        StoreError::check_format(path, FORMAT..=FORMAT, format)?;
        let kind = match content[6] {
            1 => LayerKind::Delta,
            2 => LayerKind::Image,
            got => {
                return Err(StoreError::corrupt(
                    path,
                    at,
                    format!("unknown layer type {got}"),
                ));
            }
        };
        let footer = Footer::numbers(kind, &content[7..]).map_err(|e| {
            StoreError::corrupt(path, at, format!("the footer cannot be decoded: {e}"))
        })?;
        if footer.blocks_end() > file_len {
            let fault = format!(
                "the layer file is truncated: expected at least {} bytes, got {file_len}",
                footer.blocks_end()
            );
            return Err(StoreError::corrupt(path, at, fault));
        }
        Ok(footer)
    }

    fn numbers(kind: LayerKind, bytes: &[u8]) -> Result<Footer, RedoError> {
        let mut r = Reader::new("layer footer", bytes);
        let entries = r.u64()?;
        let first_page = r.u64()?;
        let last_page = first_page.wrapping_add(r.u64()?);
        let first_lsn = r.u64()?;
        let last_lsn = first_lsn.wrapping_add(r.u64()?);
        let weight = r.u64()?;
        let floor = Lsn(r.u64()?);
        let (meta_offset, meta_len) = (r.u64()?, r.narrow("meta length")?);
        let count: usize = r.narrow("replaced layers")?;
        let replaced = (0..count.min(REPLACED_MAX))
            .map(|_| r.u64())
            .collect::<Result<_, _>>()?;
        r.finish()?;
        Ok(Footer {
            kind,
            entries,
            first_page: PageId(first_page),
            last_page: PageId(last_page),
            first_lsn: Lsn(first_lsn),
            last_lsn: Lsn(last_lsn),
            weight,
            floor,
            meta_offset,
            meta_len,
            replaced,
        })
    }
}

/// The index entry of a listing block: a block of records or of image locations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BlockEntry {
    pub(crate) first_page: u64,
    pub(crate) last_page: u64,
    pub(crate) first_lsn: u64,
    pub(crate) last_lsn: u64,
    pub(crate) offset: u64,
    pub(crate) len: u32,
}

/// The index entry of a block of commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CommitBlock {
    pub(crate) first_lsn: u64,
    pub(crate) last_lsn: u64,
    pub(crate) first_time: i64,
    pub(crate) last_time: i64,
    pub(crate) offset: u64,
    pub(crate) len: u32,
}

/// A candidate for an image: a page that has many bytes of records in this layer, or that is freed in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ImageCandidate {
    pub(crate) page: PageId,
    pub(crate) bytes: u64,
    pub(crate) first_lsn: Lsn,
    pub(crate) last_lsn: Lsn,
    /// Whether the last record frees the page. An image of a freed page is small, and makes all earlier data obsolete.
    pub(crate) is_freed: bool,
}

/// A flag in the stored byte count that marks a freed page. No real count is this large.
const FREED: u64 = 1 << 40;

/// The bytes of records in one layer that make a page a candidate for an image.
const CANDIDATE_BYTES_MIN: u64 = 1024;

impl ImageCandidate {
    /// Whether the page should be listed as an image candidate in the layer's index.
    pub(crate) fn is_worth_listing(&self) -> bool {
        self.is_freed || self.bytes >= CANDIDATE_BYTES_MIN
    }

    /// Estimates the bytes of the page's records at or below `lsn`, by linear interpolation.
    pub(crate) fn bytes_upto(&self, lsn: Lsn) -> u64 {
        if lsn >= self.last_lsn {
            return self.bytes;
        }
        let (below, all) = (
            lsn.0.saturating_sub(self.first_lsn.0),
            self.last_lsn.0 - self.first_lsn.0,
        );
        (u128::from(self.bytes) * u128::from(below) / u128::from(all.max(1))) as u64
    }
}

/// A layer's index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Meta {
    pub(crate) blocks: Vec<BlockEntry>,
    pub(crate) commits: Vec<CommitBlock>,
    pub(crate) image_candidates: Vec<ImageCandidate>,
    pub(crate) blobs: Vec<BlobId>,
    pub(crate) bloom: Bloom,
    /// A hash of the checksums of all blocks, which is equal for layers with equal content. It is not stored, so only
    /// a layer that this process has written has one.
    pub(crate) digest: Option<u64>,
}

impl Meta {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put_u64(&mut out, self.blocks.len() as u64);
        for b in &self.blocks {
            let numbers = [
                b.first_page,
                b.last_page - b.first_page,
                b.first_lsn,
                b.last_lsn - b.first_lsn,
                b.offset,
            ];
            numbers
                .into_iter()
                .chain([u64::from(b.len)])
                .for_each(|n| put_u64(&mut out, n));
        }
        put_u64(&mut out, self.commits.len() as u64);
        for c in &self.commits {
            put_u64(&mut out, c.first_lsn);
            put_u64(&mut out, c.last_lsn - c.first_lsn);
            put_i64(&mut out, c.first_time);
            put_i64(&mut out, c.last_time.wrapping_sub(c.first_time));
            put_u64(&mut out, c.offset);
            put_u64(&mut out, u64::from(c.len));
        }
        put_u64(&mut out, self.image_candidates.len() as u64);
        for h in &self.image_candidates {
            [
                h.page.0,
                h.bytes | if h.is_freed { FREED } else { 0 },
                h.first_lsn.0,
                h.last_lsn.0.wrapping_sub(h.first_lsn.0),
            ]
            .into_iter()
            .for_each(|n| put_u64(&mut out, n));
        }
        put_u64(&mut out, self.blobs.len() as u64);
        self.blobs
            .iter()
            .for_each(|b| out.extend_from_slice(&b.0.to_le_bytes()));
        put_u64(&mut out, self.bloom.bytes().len() as u64);
        out.extend_from_slice(self.bloom.bytes());
        out
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Meta, RedoError> {
        let mut r = Reader::new("layer meta", bytes);
        let mut meta = Meta::default();
        for _ in 0..r.u64()? {
            let (first_page, pages, first_lsn, lsns) = (r.u64()?, r.u64()?, r.u64()?, r.u64()?);
            meta.blocks.push(BlockEntry {
                first_page,
                last_page: first_page.wrapping_add(pages),
                first_lsn,
                last_lsn: first_lsn.wrapping_add(lsns),
                offset: r.u64()?,
                len: r.narrow("block length")?,
            });
        }
        for _ in 0..r.u64()? {
            let (first_lsn, lsns, first_time, times) = (r.u64()?, r.u64()?, r.i64()?, r.i64()?);
            meta.commits.push(CommitBlock {
                first_lsn,
                last_lsn: first_lsn.wrapping_add(lsns),
                first_time,
                last_time: first_time.wrapping_add(times),
                offset: r.u64()?,
                len: r.narrow("block length")?,
            });
        }
        for _ in 0..r.u64()? {
            let (page, bytes, first) = (PageId(r.u64()?), r.u64()?, r.u64()?);
            let last_lsn = Lsn(first.saturating_add(r.u64()?));
            meta.image_candidates.push(ImageCandidate {
                page,
                bytes: bytes & !FREED,
                first_lsn: Lsn(first),
                last_lsn,
                is_freed: bytes & FREED != 0,
            });
        }
        for _ in 0..r.u64()? {
            let mut id = [0; 16];
            id.copy_from_slice(r.bytes(16)?);
            meta.blobs.push(BlobId(u128::from_le_bytes(id)));
        }
        let len = r.length()?;
        meta.bloom = Bloom::from_bytes(r.bytes(len)?);
        r.finish()?;
        Ok(meta)
    }
}
