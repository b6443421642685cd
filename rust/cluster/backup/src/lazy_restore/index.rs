//! The chunk index of an object, built from its header, chunk table and trailer. An object is stored as chunks that can
//! each be unpacked (verified, decrypted and decompressed) on their own.

use std::ops::Range;

use crate::format::pack::{Damaged, HEAD_BYTES, Key, Table, Tail, Unpacker};

/// The target size of one ranged request. A fetching thread holds the chunks twice: packed and unpacked.
pub(super) const PART_BYTES: u64 = 4 << 20;

/// Pieces of unpacked content, each with its offset.
pub(super) type Pieces = Vec<(u64, Vec<u8>)>;

/// Locates and decodes the chunks of one object.
pub(super) struct Index {
    pub(super) head: Vec<u8>,
    pub(super) table: Table,
    pub(super) table_bytes: Vec<u8>,
    pub(super) sha256: String,
    unpacker: Unpacker,
    /// Where each chunk begins in the content, and where the last one ends.
    raw_offsets: Vec<u64>,
}

impl Index {
    /// Builds the index of an object of `size` bytes from its first bytes, its chunk table and its trailer.
    pub(super) fn read(
        name: &str,
        key: Option<&Key>,
        (front, table_bytes, tail): (&[u8], Vec<u8>, &Tail),
        size: u64,
    ) -> Result<Index, Damaged> {
        let table = Table::read(&table_bytes, tail, size)?;
        let head = front[..HEAD_BYTES.min(front.len())].to_vec();
        let unpacker = Unpacker::read(&head, name, key)?;
        let mut raw_offsets = vec![0];
        for chunk in &table.0 {
            raw_offsets.push(raw_offsets[raw_offsets.len() - 1] + u64::from(chunk.raw));
        }
        Ok(Index {
            head,
            table,
            table_bytes,
            sha256: tail.sha256.clone(),
            unpacker,
            raw_offsets,
        })
    }

    /// Unpacks every chunk that is entirely within `bytes`, a slice of the object from offset `begins`.
    pub(super) fn pieces(&self, begins: u64, bytes: &[u8]) -> Result<Pieces, Damaged> {
        let ends = begins + bytes.len() as u64;
        let mut pieces = Pieces::new();
        for chunk in 0..self.table.0.len() {
            let one = chunk..chunk + 1;
            let at = self.stored(&one);
            if at.start >= begins && at.end <= ends {
                let stored = &bytes[(at.start - begins) as usize..(at.end - begins) as usize];
                pieces.push((self.raw(&one).start, self.unpack(&one, stored)?));
            }
        }
        Ok(pieces)
    }

    /// The chunks that overlap a byte range of the unpacked content.
    pub(super) fn chunks(&self, wanted: &Range<u64>) -> Range<usize> {
        let first = self.raw_offsets.partition_point(|at| *at <= wanted.start);
        let last = self.raw_offsets.partition_point(|at| *at < wanted.end);
        first.saturating_sub(1)..last.min(self.table.0.len())
    }

    /// The byte range of these chunks in the unpacked content.
    pub(super) fn raw(&self, chunks: &Range<usize>) -> Range<u64> {
        self.raw_offsets[chunks.start]..self.raw_offsets[chunks.end]
    }

    /// The byte range of these chunks in the stored object.
    pub(super) fn stored(&self, chunks: &Range<usize>) -> Range<u64> {
        let end = |index: usize| {
            let chunk = self.table.0[index];
            chunk.at + u64::from(chunk.stored)
        };
        match chunks.is_empty() {
            true => 0..0,
            false => self.table.0[chunks.start].at..end(chunks.end - 1),
        }
    }

    /// Unpacks consecutive chunks from their stored bytes.
    pub(super) fn unpack(&self, chunks: &Range<usize>, stored: &[u8]) -> Result<Vec<u8>, Damaged> {
        let begins = self.stored(chunks).start;
        let mut raw = Vec::new();
        for index in chunks.clone() {
            let chunk = self.table.0[index];
            let from = (chunk.at - begins) as usize;
            let bytes = stored[from..from + chunk.stored as usize].to_vec();
            raw.extend_from_slice(&self.unpacker.chunk(index as u32, &chunk, bytes)?);
        }
        Ok(raw)
    }

    /// The longest prefix of the chunks `first..end` that fits one request. The first chunk is always included.
    pub(super) fn part(&self, first: usize, end: usize) -> Range<usize> {
        let (mut last, mut bytes) = (first, 0);
        while last < end {
            bytes += u64::from(self.table.0[last].stored);
            if last > first && bytes > PART_BYTES {
                break;
            }
            last += 1;
        }
        first..last
    }
}
