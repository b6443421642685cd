//! Rows that do not fit in `aurora_query_memory`, in temporary files.

mod codec;
mod file;

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};

pub(super) use file::TempFile;

/// Where a block of whole rows lies in its file.
#[derive(Clone, Copy)]
struct Block {
    offset: u64,
    bytes: usize,
    rows: usize,
}

/// A sequence of rows. Many can share a file, and each can be read many times.
pub(super) struct SpilledRows<'p> {
    file: Arc<TempFile<'p>>,
    width: usize,
    blocks: Vec<Block>,
    /// The rows that follow the last block.
    buffer: Vec<u8>,
    buffered_rows: usize,
}

impl<'p> SpilledRows<'p> {
    pub fn new(file: &Arc<TempFile<'p>>, width: usize) -> SpilledRows<'p> {
        SpilledRows {
            file: file.clone(),
            width,
            blocks: Vec::new(),
            buffer: Vec::new(),
            buffered_rows: 0,
        }
    }

    pub fn push<'v>(&mut self, row: impl IntoIterator<Item = &'v Datum>) -> Result<()> {
        for value in row {
            codec::encode(value, &mut self.buffer);
        }
        self.buffered_rows += 1;
        if self.buffer.len() >= self.file.block_bytes() {
            self.write_block()?;
        }
        Ok(())
    }

    fn write_block(&mut self) -> Result<()> {
        self.blocks.push(Block {
            offset: self.file.append(&self.buffer)?,
            bytes: self.buffer.len(),
            rows: std::mem::take(&mut self.buffered_rows),
        });
        self.buffer.clear();
        Ok(())
    }

    /// Writes the last rows, and goes before the first.
    pub fn finish(mut self) -> Result<RowReader<'p>> {
        if self.buffered_rows > 0 {
            self.write_block()?;
        }
        self.buffer = Vec::new();
        Ok(RowReader {
            rows: self,
            next_block: 0,
            position: 0,
        })
    }
}

pub(super) struct RowReader<'p> {
    /// Its buffer has the current block, and counts the unread rows of it.
    rows: SpilledRows<'p>,
    next_block: usize,
    position: usize,
}

impl RowReader<'_> {
    /// Replaces `row` with the next one.
    pub fn read(&mut self, row: &mut Vec<Datum>) -> Result<bool> {
        let rows = &mut self.rows;
        if rows.buffered_rows == 0 {
            let Some(block) = rows.blocks.get(self.next_block) else {
                return Ok(false);
            };
            rows.buffer.resize(block.bytes, 0);
            rows.file.read(block.offset, &mut rows.buffer)?;
            (rows.buffered_rows, self.position) = (block.rows, 0);
            self.next_block += 1;
        }
        let mut rest = &rows.buffer[self.position..];
        row.clear();
        for _ in 0..rows.width {
            row.push(codec::decode(&mut rest).ok_or_else(damaged)?);
        }
        self.position = rows.buffer.len() - rest.len();
        rows.buffered_rows -= 1;
        Ok(true)
    }

    pub fn is_empty(&self) -> bool {
        self.rows.blocks.is_empty()
    }

    pub fn rewind(&mut self) {
        (self.next_block, self.rows.buffered_rows) = (0, 0);
    }
}

#[cold]
fn damaged() -> Error {
    let message = "a temporary file of the statement is damaged; check the disk";
    Error::new(SqlState::DATA_CORRUPTED, message)
}

/// Rows that are split by the hash of their keys.
pub(super) struct Partitions<'p> {
    parts: Vec<SpilledRows<'p>>,
    /// How often the rows were split before. Each level splits them in another way.
    level: u32,
}

impl<'p> Partitions<'p> {
    pub fn new(file: &Arc<TempFile<'p>>, width: usize, count: usize, level: u32) -> Partitions<'p> {
        Partitions {
            parts: (0..count).map(|_| SpilledRows::new(file, width)).collect(),
            level,
        }
    }

    pub fn push<'v>(&mut self, hash: u32, row: impl IntoIterator<Item = &'v Datum>) -> Result<()> {
        let mixed = (0..=self.level).fold(hash, |hash, _| {
            (hash ^ hash >> 15).wrapping_mul(0x9E37_79B1)
        });
        let part = share_of(mixed, self.parts.len());
        self.parts[part].push(row)
    }

    pub fn finish(self) -> Result<Vec<RowReader<'p>>> {
        self.parts.into_iter().map(SpilledRows::finish).collect()
    }
}

/// Which of `count` equal ranges a hash is in. Hash tables use its low bits, so they are unaffected.
#[inline]
pub(super) fn share_of(hash: u32, count: usize) -> usize {
    ((u64::from(hash) * count as u64) >> 32) as usize
}
