//! Reads runs: one key, or a range of several runs in either direction.

use std::cmp::Ordering;
use std::sync::Arc;

use aurora_page::KeyBuf;

use crate::error::EngineError;
use crate::spill::block::{Block, Record};
use crate::spill::run::{Run, RunWriter};
use crate::spill::run_merge::{RunMerge, SortedRun};
use crate::spill::store::SpillBlock;

/// The keys with `low <= key < high`, and the direction in which to read them. `None` is unbounded.
#[derive(Clone, Copy, Default)]
pub(crate) struct KeyRange<'k> {
    pub low: Option<&'k KeyBuf>,
    pub high: Option<&'k KeyBuf>,
    pub reverse: bool,
}

/// The first 16 bytes of a key, padded with zeros. If two prefixes differ, they have the order of their keys.
#[inline]
pub(crate) fn sort_prefix(key: &[u8]) -> u128 {
    let (mut prefix, len) = ([0; 16], key.len().min(16));
    prefix[..len].copy_from_slice(&key[..len]);
    u128::from_be_bytes(prefix)
}

/// A record of a block.
struct Position {
    block: Arc<Block>,
    at: usize,
}

impl Position {
    /// Finds the first record at or above `key`, or else the last one.
    fn near(block: Arc<Block>, key: Option<&[u8]>) -> Position {
        let last = block.count() - 1;
        let at = key.map_or(last, |key| block.lower_bound(key).min(last));
        Position { block, at }
    }

    /// Finds the record at which a scan enters a block.
    fn entering(bytes: Vec<u8>, reverse: bool) -> Position {
        let block = Arc::new(Block::new(bytes));
        let at = if reverse { block.count() - 1 } else { 0 };
        Position { block, at }
    }

    #[inline]
    fn record(&self) -> Record<'_> {
        self.block.record(self.at)
    }
}

/// Moves an index by one within `0..count`. Returns false at the end.
#[inline]
fn step(at: &mut usize, count: usize, reverse: bool) -> bool {
    let next = if reverse { at.wrapping_sub(1) } else { *at + 1 };
    if next < count {
        *at = next;
    }
    next < count
}

impl Run {
    /// Applies [`Position::near`] to a chunk's index block, and then to the data block found there.
    fn seek(&self, chunk: usize, key: Option<&[u8]>) -> Result<(Position, Position), EngineError> {
        let chunk = &self.chunks[chunk];
        let index = Position::near(chunk.space().read_cached(chunk.index)?, key);
        let address = SpillBlock::decode(index.record().value)?;
        Ok((
            index,
            Position::near(chunk.space().read_cached(address)?, key),
        ))
    }

    /// Finds the record with this key, and decodes its value.
    pub fn get<T>(
        &self,
        key: &[u8],
        decode: impl FnOnce(&[u8]) -> Result<T, EngineError>,
    ) -> Result<Option<T>, EngineError> {
        let Some(chunk) = self.chunk_for(key) else {
            return Ok(None);
        };
        let (_, data) = self.seek(chunk, Some(key))?;
        let record = data.record();
        (record.key == key)
            .then(|| decode(record.value))
            .transpose()
    }
}

struct RunCursor {
    run: Arc<Run>,
    chunk: usize,
    index: Position,
    data: Position,
    /// The [`sort_prefix`] of the current key, which decides most comparisons of a merge.
    prefix: u128,
    reverse: bool,
    /// Whether the next `advance` stays at the record that the seek has found.
    stays: bool,
}

impl RunCursor {
    /// Seeks the start of the range. Returns `None` if the chunks' bounds show that the range is empty.
    fn open(run: &Arc<Run>, range: KeyRange<'_>) -> Result<Option<RunCursor>, EngineError> {
        let KeyRange { low, high, reverse } = range;
        let (low, high) = (
            low.map_or(&[][..], |low| &low[..]),
            high.map(|high| &high[..]),
        );
        let is_below_high = |key: &[u8]| high.is_none_or(|high| key < high);
        let lowest = run.chunk_for(low);
        let Some(lowest) = lowest.filter(|at| is_below_high(&run.chunks[*at].first)) else {
            return Ok(None);
        };
        let (chunk, key) = match reverse {
            true => (
                run.chunks.partition_point(|it| is_below_high(&it.first)) - 1,
                high,
            ),
            false => (lowest, Some(low)),
        };
        let (index, data) = run.seek(chunk, key)?;
        Ok(Some(RunCursor {
            run: run.clone(),
            stays: !reverse || is_below_high(data.record().key),
            chunk,
            index,
            data,
            prefix: 0,
            reverse,
        }))
    }

    /// Moves to the next data block. Bypasses the cache, so that a scan does not evict the blocks of lookups.
    fn next_block(&mut self) -> Result<bool, EngineError> {
        let (chunks, reverse) = (&self.run.chunks, self.reverse);
        let space = chunks[self.chunk].space();
        if !step(&mut self.index.at, self.index.block.count(), reverse) {
            if !step(&mut self.chunk, chunks.len(), reverse) {
                return Ok(false);
            }
            self.index = Position::entering(space.read(chunks[self.chunk].index)?, reverse);
        }
        let address = SpillBlock::decode(self.index.record().value)?;
        self.data = Position::entering(space.read(address)?, reverse);
        Ok(true)
    }
}

impl SortedRun for RunCursor {
    type Error = EngineError;

    #[inline]
    fn advance(&mut self) -> Result<bool, EngineError> {
        let has_record = std::mem::take(&mut self.stays)
            || step(&mut self.data.at, self.data.block.count(), self.reverse)
            || self.next_block()?;
        self.prefix = sort_prefix(self.data.record().key);
        Ok(has_record)
    }

    #[inline]
    fn compare(&self, other: &RunCursor) -> Ordering {
        let by_key = || self.data.record().key.cmp(other.data.record().key);
        let order = self.prefix.cmp(&other.prefix).then_with(by_key);
        if self.reverse { order.reverse() } else { order }
    }
}

/// The records of several runs in key order. Records with equal keys come in the order of their runs. The cursor must
/// not be used after an error.
pub(crate) struct RecordCursor {
    merge: RunMerge<RunCursor>,
    /// The bound toward which the cursor moves.
    end: Option<KeyBuf>,
    reverse: bool,
}

impl RecordCursor {
    pub fn open<'r>(
        runs: impl IntoIterator<Item = &'r Arc<Run>>,
        range: KeyRange<'_>,
    ) -> Result<RecordCursor, EngineError> {
        let mut cursors = Vec::new();
        for run in runs {
            cursors.extend(RunCursor::open(run, range)?);
        }
        let end = if range.reverse { range.low } else { range.high };
        Ok(RecordCursor {
            merge: RunMerge::new(cursors)?,
            end: end.cloned(),
            reverse: range.reverse,
        })
    }

    #[inline]
    fn record(&self) -> Option<Record<'_>> {
        let record = self.merge.peek()?.data.record();
        let is_within = |end: &KeyBuf| (record.key < &end[..]) != self.reverse;
        self.end.as_ref().is_none_or(is_within).then_some(record)
    }

    /// The current key and value; `None` at the end.
    #[inline]
    pub fn peek(&self) -> Option<(&[u8], &[u8])> {
        self.record().map(|record| (record.key, record.value))
    }

    pub fn advance(&mut self) -> Result<(), EngineError> {
        self.merge.advance()
    }

    /// Advances while the current record has this key.
    pub fn skip(&mut self, key: &[u8]) -> Result<(), EngineError> {
        while self.peek().is_some_and(|(next, _)| next == key) {
            self.advance()?;
        }
        Ok(())
    }

    /// Copies the current record to `output`, and skips the others with its key. Returns false at the end.
    pub(super) fn copy_distinct(&mut self, output: &mut RunWriter) -> Result<bool, EngineError> {
        let Some(record) = self.record() else {
            return Ok(false);
        };
        output.push(record.key, record.filtered_len, record.value)?;
        let key = KeyBuf::from_slice(record.key);
        self.skip(&key).map(|()| true)
    }
}
