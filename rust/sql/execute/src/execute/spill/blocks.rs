//! Spilled rows a block at a time, so that any thread can encode or decode them.

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_runtime::TempBlock;

use super::{Partitions, RowReader, SpillFile, codec, damaged, partition_of};
use crate::execute::batch::{Batch, Column};

/// Rows for [`Partitions`] of the first level.
pub(in crate::execute) struct EncodedRows {
    /// The bytes of each partition, with their number of rows.
    parts: Vec<(Vec<u8>, usize)>,
    pub len: usize,
    pub bytes: usize,
}

impl EncodedRows {
    pub fn new(partitions: usize) -> EncodedRows {
        EncodedRows {
            parts: vec![(Vec::new(), 0); partitions],
            len: 0,
            bytes: 0,
        }
    }

    #[inline]
    pub fn push(&mut self, hash: u32, row: impl Iterator<Item = Datum>) {
        let part = partition_of(hash, 0, self.parts.len());
        let (bytes, rows) = &mut self.parts[part];
        let before = bytes.len();
        row.for_each(|value| codec::encode(&value, bytes));
        *rows += 1;
        self.len += 1;
        self.bytes += bytes.len() - before;
    }
}

impl Partitions<'_> {
    pub fn append(&mut self, encoded: EncodedRows) -> Result<()> {
        debug_assert!(self.level == 0 && self.parts.len() == encoded.parts.len());
        for (part, (bytes, rows)) in self.parts.iter_mut().zip(encoded.parts) {
            part.buffer.extend_from_slice(&bytes);
            part.end_rows(rows)?;
        }
        Ok(())
    }
}

/// Some rows in a file.
pub(in crate::execute) struct Block<'p> {
    file: Arc<SpillFile<'p>>,
    location: TempBlock,
    len: usize,
    width: usize,
}

impl<'p> RowReader<'p> {
    /// All its rows, wherever the reader is.
    pub fn blocks(&self) -> Vec<Block<'p>> {
        let block = |&(location, len)| Block {
            file: self.rows.file.clone(),
            location,
            len,
            width: self.rows.width,
        };
        self.rows.blocks.iter().map(block).collect()
    }
}

impl Block<'_> {
    pub fn bytes(&self) -> usize {
        self.location.bytes
    }

    /// Its rows as a batch without slots.
    pub fn read(&self) -> Result<Batch> {
        let mut bytes = Vec::new();
        self.file.read(self.location, &mut bytes)?;
        let mut rest = &bytes[..];
        let mut columns: Vec<_> = (0..self.width).map(|_| Column::default()).collect();
        for _ in 0..self.len {
            for column in &mut columns {
                column.push(&codec::decode(&mut rest).ok_or_else(damaged)?);
            }
        }
        Ok(Batch::of_columns(self.len, columns))
    }
}
