//! A stable external sort of encoded rows by binary keys, for loads and parallel queries.
//!
//! Rows collect in an arena. Whenever it is full, they are sorted and written to a temporary file as one run. Reading
//! merges the runs with the rest of the arena, and can be repeated.
//!
//! ```text
//!   block    rows, until they reach the block size
//!   row      key length u32 | row length u32 | input position u64 | key | row
//! ```

use std::cmp::Ordering;
use std::sync::Arc;

use aurora_engine::{MERGED_RUNS_MAX, RunMerge, SortedRun};
use aurora_page::KeyBuf;

use crate::error::{Error, Result};
use crate::io::temp_file::{TempBlock, TempFile, TempLocation};

const BLOCK_BYTES_MIN: usize = 4 << 10;
const BLOCK_BYTES_MAX: usize = 64 << 10;
const ROW_HEADER_BYTES: usize = 16;

/// A row of the sort's output.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SortedRow {
    /// The sort key.
    pub key: KeyBuf,
    /// The encoded row.
    pub row: Vec<u8>,
    /// The row's position in the input.
    pub input_index: u64,
}

/// Locates a key, and the row that follows it, in the arena or in a block.
#[derive(Clone, Copy, Default)]
struct Entry {
    /// The first 16 bytes of the key, which decide most comparisons.
    prefix: u128,
    at: usize,
    row_len: u32,
    key_len: u32,
    input_index: u64,
}

impl Entry {
    fn key<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        &bytes[self.at..self.at + self.key_len as usize]
    }

    fn row<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        &bytes[self.at + self.key_len as usize..self.end()]
    }

    fn end(&self) -> usize {
        self.at + self.key_len as usize + self.row_len as usize
    }
}

/// Sorts rows by key. Rows with equal keys keep their input order.
pub struct Sorter {
    location: TempLocation,
    memory_bytes: usize,
    arena: Vec<u8>,
    entries: Vec<Entry>,
    in_order: bool,
    runs: Vec<Arc<Run>>,
    rows: u64,
    bytes: u64,
}

impl Sorter {
    /// Creates a sorter that spills a run whenever it holds about `memory_bytes`.
    pub fn new(location: TempLocation, memory_bytes: usize) -> Sorter {
        Sorter {
            location,
            memory_bytes,
            arena: Vec::new(),
            entries: Vec::new(),
            in_order: true,
            runs: Vec::new(),
            rows: 0,
            bytes: 0,
        }
    }

    /// Returns the number of rows pushed.
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// Returns the total size of the keys and rows pushed.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Whether nothing was written to a file.
    pub fn is_in_memory(&self) -> bool {
        self.runs.is_empty()
    }

    /// Whether the keys arrived in strictly ascending order. Always false after a spill.
    pub fn is_in_order(&self) -> bool {
        self.in_order && self.is_in_memory()
    }

    /// Adds a row. If the memory is full, the earlier rows are spilled first.
    pub fn push(&mut self, key: &[u8], row: &[u8]) -> Result<()> {
        let needed = self.arena.len() + key.len() + row.len();
        if !self.entries.is_empty()
            && needed + (self.entries.len() + 1) * size_of::<Entry>() > self.memory_bytes
        {
            self.spill()?;
        }
        let entry = Entry {
            prefix: prefix(key),
            at: self.arena.len(),
            row_len: row.len() as u32,
            key_len: key.len() as u32,
            input_index: self.rows,
        };
        if let Some(last) = self.entries.last() {
            self.in_order &= last.key(&self.arena) < key;
        }
        self.arena.extend_from_slice(key);
        self.arena.extend_from_slice(row);
        self.entries.push(entry);
        self.rows += 1;
        self.bytes += (key.len() + row.len()) as u64;
        Ok(())
    }

    fn sort(&mut self) {
        if self.in_order {
            return;
        }
        self.entries.sort_unstable_by(|a, b| {
            let by_key = || a.key(&self.arena).cmp(b.key(&self.arena));
            a.prefix
                .cmp(&b.prefix)
                .then_with(by_key)
                .then(a.input_index.cmp(&b.input_index))
        });
        self.in_order = true;
    }

    /// Moves the rows of the arena to a new run.
    fn spill(&mut self) -> Result<()> {
        if self.runs.len() == MERGED_RUNS_MAX {
            self.merge_runs()?;
        }
        self.sort();
        let mut run = RunWriter::create(self)?;
        for entry in &self.entries {
            run.push(entry, &self.arena)?;
        }
        self.runs.push(Arc::new(run.finish()?));
        self.arena.clear();
        self.entries.clear();
        Ok(())
    }

    /// Replaces all runs with one.
    fn merge_runs(&mut self) -> Result<()> {
        let mut merged = RunWriter::create(self)?;
        let mut rows = RunMerge::new(self.run_cursors())?;
        while let Some(cursor) = rows.peek() {
            merged.push(&cursor.entry, cursor.bytes())?;
            rows.advance()?;
        }
        self.runs = vec![Arc::new(merged.finish()?)];
        Ok(())
    }

    fn run_cursors<'s>(&self) -> Vec<Cursor<'s>> {
        let cursor = |run| Cursor::new(Source::File(run, Vec::new()));
        self.runs.iter().cloned().map(cursor).collect()
    }

    /// Reads all rows in order.
    pub fn sorted(&mut self) -> Result<Merge<'_>> {
        self.sort();
        let mut cursors = self.run_cursors();
        cursors.push(Cursor::new(Source::Arena(self)));
        RunMerge::new(cursors).map(Merge)
    }

    /// Reads all rows in order, after spilling the arena to free its memory.
    pub fn into_sorted(mut self) -> Result<Merge<'static>> {
        if !self.entries.is_empty() {
            self.spill()?;
        }
        RunMerge::new(self.run_cursors()).map(Merge)
    }
}

fn prefix(key: &[u8]) -> u128 {
    let mut bytes = [0; 16];
    let len = key.len().min(16);
    bytes[..len].copy_from_slice(&key[..len]);
    u128::from_be_bytes(bytes)
}

struct Run {
    file: TempFile,
    blocks: Vec<TempBlock>,
}

struct RunWriter {
    run: Run,
    block: Vec<u8>,
    block_bytes: usize,
}

impl RunWriter {
    fn create(sorter: &Sorter) -> Result<RunWriter> {
        let (file, blocks) = (TempFile::new(&sorter.location)?, Vec::new());
        Ok(RunWriter {
            run: Run { file, blocks },
            block: Vec::new(),
            // Size the blocks so that a merge, which holds one block of each run, fits in the memory budget.
            block_bytes: (sorter.memory_bytes / MERGED_RUNS_MAX)
                .clamp(BLOCK_BYTES_MIN, BLOCK_BYTES_MAX),
        })
    }

    fn push(&mut self, entry: &Entry, bytes: &[u8]) -> Result<()> {
        let block = &mut self.block;
        block.extend_from_slice(&entry.key_len.to_le_bytes());
        block.extend_from_slice(&entry.row_len.to_le_bytes());
        block.extend_from_slice(&entry.input_index.to_le_bytes());
        block.extend_from_slice(&bytes[entry.at..entry.end()]);
        if block.len() >= self.block_bytes {
            self.write()?;
        }
        Ok(())
    }

    fn write(&mut self) -> Result<()> {
        self.run.blocks.push(self.run.file.append(&self.block)?);
        self.block.clear();
        Ok(())
    }

    fn finish(mut self) -> Result<Run> {
        if !self.block.is_empty() {
            self.write()?;
        }
        Ok(self.run)
    }
}

/// Parses the row that starts at `offset` in a block.
fn parse_row(block: &[u8], offset: usize) -> Option<Entry> {
    let (key_len, rest) = block[offset..].split_first_chunk::<4>()?;
    let (row_len, rest) = rest.split_first_chunk::<4>()?;
    let (input_index, rest) = rest.split_first_chunk::<8>()?;
    let key_len = u32::from_le_bytes(*key_len);
    let entry = Entry {
        prefix: prefix(rest.get(..key_len as usize)?),
        at: offset + ROW_HEADER_BYTES,
        row_len: u32::from_le_bytes(*row_len),
        key_len,
        input_index: u64::from_le_bytes(*input_index),
    };
    (entry.end() <= block.len()).then_some(entry)
}

enum Source<'s> {
    /// A run and its current block.
    File(Arc<Run>, Vec<u8>),
    Arena(&'s Sorter),
}

/// One input of the merge.
pub(crate) struct Cursor<'s> {
    source: Source<'s>,
    /// The index of the file's next block, or of the arena's next row.
    next: usize,
    /// The current row.
    entry: Entry,
}

impl<'s> Cursor<'s> {
    fn new(source: Source<'s>) -> Cursor<'s> {
        Cursor {
            source,
            next: 0,
            entry: Entry::default(),
        }
    }

    fn bytes(&self) -> &[u8] {
        match &self.source {
            Source::File(_, block) => block,
            Source::Arena(sorter) => &sorter.arena,
        }
    }
}

impl SortedRun for Cursor<'_> {
    type Error = Error;

    #[inline]
    fn advance(&mut self) -> Result<bool> {
        match &mut self.source {
            Source::Arena(sorter) => {
                let Some(entry) = sorter.entries.get(self.next) else {
                    return Ok(false);
                };
                (self.entry, self.next) = (*entry, self.next + 1);
            }
            Source::File(run, block) => {
                let mut offset = self.entry.end();
                if offset == block.len() {
                    let Some(next) = run.blocks.get(self.next) else {
                        return Ok(false);
                    };
                    run.file.read(*next, block)?;
                    (offset, self.next) = (0, self.next + 1);
                }
                self.entry = parse_row(block, offset)
                    .ok_or_else(|| Error::corrupt("a block of a sort run ends within a row"))?;
            }
        }
        Ok(true)
    }

    #[inline]
    fn compare(&self, other: &Self) -> Ordering {
        let (a, b) = (&self.entry, &other.entry);
        let by_key = || a.key(self.bytes()).cmp(b.key(other.bytes()));
        a.prefix.cmp(&b.prefix).then_with(by_key)
    }
}

/// The output of a [`Sorter`].
pub struct Merge<'s>(RunMerge<Cursor<'s>>);

impl Merge<'_> {
    /// The next row in key order, or `None` at the end.
    pub fn next_row(&mut self) -> Result<Option<SortedRow>> {
        let row = self.0.peek().map(|cursor| SortedRow {
            key: KeyBuf::from_slice(cursor.entry.key(cursor.bytes())),
            row: cursor.entry.row(cursor.bytes()).to_vec(),
            input_index: cursor.entry.input_index,
        });
        self.0.advance()?;
        Ok(row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shuffled(count: u64, keys: u64) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut seed = 7u64;
        let mut next = || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            seed >> 33
        };
        (0..count)
            .map(|input_index| {
                let key = (next() % keys).to_be_bytes()[3..].to_vec();
                (key, vec![input_index as u8; (next() % 200) as usize])
            })
            .collect()
    }

    /// The output equals that of a stable sort at each reading, even with more runs than one merge takes.
    #[test]
    fn rows_come_out_by_key_and_then_as_they_came_in() {
        for (rows, keys, memory_bytes) in [
            (0, 1, 1 << 20),
            (1, 1, 1 << 20),
            (3_000, 1_000_000, 1 << 20),
            (3_000, 40, 10_000),
            (6_000, 1_000_000, 4_000),
        ] {
            let mut sorter = Sorter::new(TempLocation::Memory, memory_bytes);
            let input = shuffled(rows, keys);
            for (key, row) in &input {
                sorter.push(key, row).unwrap();
            }
            assert_eq!(sorter.is_in_memory(), memory_bytes == 1 << 20);
            assert!(sorter.runs.len() <= MERGED_RUNS_MAX);
            let mut model: Vec<(Vec<u8>, u64)> = input
                .iter()
                .zip(0..)
                .map(|((key, _), input_index)| (key.clone(), input_index))
                .collect();
            model.sort();
            for _ in 0..2 {
                let mut merge = sorter.sorted().unwrap();
                for (key, input_index) in &model {
                    let row = merge.next_row().unwrap().unwrap();
                    assert_eq!((&row.key[..], row.input_index), (&key[..], *input_index));
                    assert_eq!(row.row, input[*input_index as usize].1);
                }
                assert_eq!(merge.next_row().unwrap(), None);
            }
            let mut merge = sorter.into_sorted().unwrap();
            for (key, input_index) in &model {
                let row = merge.next_row().unwrap().unwrap();
                assert_eq!((&row.key[..], row.input_index), (&key[..], *input_index));
            }
            assert_eq!(merge.next_row().unwrap(), None);
        }
    }

    #[test]
    fn order_is_noticed() {
        let mut sorter = Sorter::new(TempLocation::Memory, 1 << 20);
        sorter.push(b"a", b"").unwrap();
        sorter.push(b"b", b"").unwrap();
        assert!(sorter.is_in_order());
        sorter.push(b"b", b"").unwrap();
        assert!(!sorter.is_in_order(), "equal keys do not ascend");
    }
}
