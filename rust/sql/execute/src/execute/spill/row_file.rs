//! Rows that are written to a temporary file a block at a time, and that can outlive a statement.

use std::collections::VecDeque;

use aurora_datum::{Datum, Result};
use aurora_runtime::{TempBlock, TempFile, TempLocation};
use aurora_session::{Database, Transaction};

use super::{BLOCK_BYTES_MAX, block_bytes, codec, damaged, failed, location_for};
use crate::execute::env::Run;
use crate::execute::rows::bytes_of;

/// So many blocks stay decoded, because several readers may be at different places.
const DECODED_BLOCKS_MAX: usize = 4;
/// A value in memory is about this many times as large as in a block.
const DECODED_GROWTH: usize = 4;

/// Rows of one width that are appended, and read by their index. Reading them in order is fast. Rows that fit in one block
/// need no file.
pub struct RowFile {
    location: TempLocation,
    file: Option<TempFile>,
    width: usize,
    len: usize,
    pub(super) block_bytes: usize,
    /// Each block with the index of its first row.
    blocks: Vec<(usize, TempBlock)>,
    /// The values of the rows that follow the last block, from the row `unwritten_from` on.
    unwritten: Vec<Datum>,
    unwritten_from: usize,
    unwritten_bytes: usize,
    /// The index of a block's first row and the block's values, the latest first.
    decoded: VecDeque<(usize, Vec<Datum>)>,
}

impl RowFile {
    /// The transaction's cluster decides where the file goes.
    pub fn new(txn: Option<&Transaction>, width: usize) -> RowFile {
        RowFile::beside(txn.map(Transaction::database), width)
    }

    /// The same without a transaction.
    pub fn beside(database: Option<&Database>, width: usize) -> RowFile {
        RowFile {
            location: location_for(database),
            file: None,
            width,
            len: 0,
            block_bytes: BLOCK_BYTES_MAX,
            blocks: Vec::new(),
            unwritten: Vec::new(),
            unwritten_from: 0,
            unwritten_bytes: 0,
            decoded: VecDeque::new(),
        }
    }

    /// A file whose blocks are sized for the statement's memory.
    pub(in crate::execute) fn of_statement(run: &Run, width: usize) -> RowFile {
        RowFile {
            block_bytes: block_bytes(run),
            ..RowFile::new(run.txn.as_deref(), width)
        }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[inline]
    pub fn push(&mut self, row: impl IntoIterator<Item = Datum>) -> Result<()> {
        let start = self.unwritten.len();
        self.unwritten.extend(row);
        self.unwritten_bytes += bytes_of(&self.unwritten[start..]);
        self.len += 1;
        match self.unwritten_bytes >= DECODED_GROWTH * self.block_bytes {
            true => self.write_block(),
            false => Ok(()),
        }
    }

    fn write_block(&mut self) -> Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(TempFile::new(&self.location).map_err(failed)?),
        };
        let mut bytes = Vec::new();
        self.unwritten
            .iter()
            .for_each(|value| codec::encode(value, &mut bytes));
        self.blocks
            .push((self.unwritten_from, file.append(&bytes).map_err(failed)?));
        self.unwritten.clear();
        (self.unwritten_from, self.unwritten_bytes) = (self.len, 0);
        Ok(())
    }

    pub fn row(&mut self, index: usize) -> Result<&[Datum]> {
        let width = self.width;
        if let Some(offset) = index.checked_sub(self.unwritten_from) {
            return Ok(&self.unwritten[offset * width..][..width]);
        }
        let has_row = |(first, values): &(usize, Vec<Datum>)| {
            *first <= index && (index - first) * width < values.len()
        };
        let place = self.decoded.iter().position(has_row);
        if place.is_none() {
            self.decode_block_of(index)?;
        }
        let (first, values) = &self.decoded[place.unwrap_or(0)];
        Ok(&values[(index - first) * width..][..width])
    }

    fn decode_block_of(&mut self, index: usize) -> Result<()> {
        let (first, block) =
            self.blocks[self.blocks.partition_point(|(first, _)| *first <= index) - 1];
        self.decoded.truncate(DECODED_BLOCKS_MAX - 1);
        aurora_memory::reserve(block.bytes)?;
        let (mut bytes, mut values) = (Vec::new(), Vec::new());
        let file = self.file.as_ref().ok_or_else(damaged)?;
        file.read(block, &mut bytes).map_err(failed)?;
        let mut unread = &bytes[..];
        while !unread.is_empty() {
            values.push(codec::decode(&mut unread).ok_or_else(damaged)?);
        }
        self.decoded.push_front((first, values));
        Ok(())
    }
}
