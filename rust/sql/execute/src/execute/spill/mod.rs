//! Rows that do not fit in `aurora_query_memory`, in temporary files.

mod blocks;
mod codec;
mod key_file;
mod queue;
mod row_file;
mod row_keys;

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_runtime::{TempBlock, TempFile, TempFileError, TempLocation};
use aurora_session::{Database, Transaction};
use aurora_sql_system::client::{Event, ListedFile};

pub(super) use blocks::{Block, EncodedRows};
pub(super) use key_file::{KeyFile, KeyFileWriter};
pub(super) use queue::RowQueue;
pub use row_file::RowFile;
pub(super) use row_keys::RowKeys;

use crate::execute::env::Run;

/// The memory limit divided by the block size. An operator buffers one block for each of its partitions or runs.
const BLOCK_SHARE: usize = 1024;
const BLOCK_BYTES_MIN: usize = 256;
const BLOCK_BYTES_MAX: usize = 64 << 10;

fn location_for(database: Option<&Database>) -> TempLocation {
    let cluster = database.and_then(|database| database.cluster().ok());
    match cluster.map(|cluster| cluster.temp_location()) {
        // A statement can produce far more rows than a cluster in memory holds.
        Some(location) => location.on_disk(),
        // The rows may come from an encrypted cluster.
        None => TempLocation::System.encrypted_if(true),
    }
}

fn block_bytes(run: &Run) -> usize {
    (run.memory.for_buffers() / BLOCK_SHARE).clamp(BLOCK_BYTES_MIN, BLOCK_BYTES_MAX)
}

/// A temporary file, and the statement that it is charged to.
pub(super) struct SpillFile<'p> {
    run: &'p Run,
    temp: TempFile,
    listed: Option<Arc<ListedFile>>,
}

impl<'p> SpillFile<'p> {
    pub fn new(run: &'p Run) -> Result<Arc<SpillFile<'p>>> {
        let temp = TempFile::new(&location_for(run.txn.as_deref().map(Transaction::database)))
            .map_err(failed)?;
        run.settings.count_in_database(Event::TempFile);
        let pid = run.settings.activity().map_or(0, |of| of.id);
        let listed = (run.settings.activities.as_ref()).map(|all| all.temp_files.add(pid));
        Ok(Arc::new(SpillFile { run, temp, listed }))
    }

    fn read(&self, block: TempBlock, bytes: &mut Vec<u8>) -> Result<()> {
        // A merge decodes a block of each run, and a block has at least one row, however large.
        aurora_memory::reserve(block.bytes)?;
        self.temp.read(block, bytes).map_err(failed)
    }

    fn append(&self, bytes: &[u8]) -> Result<TempBlock> {
        let spilled = &self.run.usage.spilled_bytes;
        spilled.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        (self.run.settings).add_to_database(&[(Event::TempByte, bytes.len() as u64)]);
        if let Some(listed) = &self.listed {
            listed.add_bytes(bytes.len() as u64);
        }
        self.temp.append(bytes).map_err(failed)
    }
}

/// A sequence of rows. Many can share a file, and each can be read many times.
pub(super) struct SpilledRows<'p> {
    file: Arc<SpillFile<'p>>,
    width: usize,
    /// Each block with its number of rows.
    blocks: Vec<(TempBlock, usize)>,
    /// The rows that follow the last block.
    buffer: Vec<u8>,
    buffered_rows: usize,
}

impl<'p> SpilledRows<'p> {
    pub fn new(file: &Arc<SpillFile<'p>>, width: usize) -> SpilledRows<'p> {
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
        self.end_rows(1)
    }

    /// Counts the rows that were added to the buffer.
    #[inline]
    fn end_rows(&mut self, count: usize) -> Result<()> {
        self.buffered_rows += count;
        if self.buffer.len() >= block_bytes(self.file.run) {
            self.write_block()?;
        }
        Ok(())
    }

    fn write_block(&mut self) -> Result<()> {
        let block = self.file.append(&self.buffer)?;
        self.blocks.push((block, self.buffered_rows));
        self.buffered_rows = 0;
        self.buffer.clear();
        Ok(())
    }

    /// Writes the last rows, and returns a reader that starts at the first.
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
    /// Here `buffer` holds the current block, and `buffered_rows` counts that block's unread rows.
    rows: SpilledRows<'p>,
    next_block: usize,
    position: usize,
}

impl RowReader<'_> {
    /// Replaces `row` with the next one.
    pub fn read(&mut self, row: &mut Vec<Datum>) -> Result<bool> {
        let rows = &mut self.rows;
        if rows.buffered_rows == 0 {
            let Some(&(block, count)) = rows.blocks.get(self.next_block) else {
                return Ok(false);
            };
            rows.file.read(block, &mut rows.buffer)?;
            (rows.buffered_rows, self.position) = (count, 0);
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
fn failed(error: TempFileError) -> Error {
    let (dir, source) = (error.dir.display(), &error.source);
    let (state, message) = match source.kind() {
        ErrorKind::InvalidData => return damaged(),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => (
            SqlState::DISK_FULL,
            format!(
                "no space for the statement's temporary files in {dir}: {source}; free some space"
            ),
        ),
        _ => (SqlState::IO_ERROR, error.to_string()),
    };
    Error::new(state, format!("{message}, or raise aurora_query_memory"))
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
    pub fn new(
        file: &Arc<SpillFile<'p>>,
        width: usize,
        count: usize,
        level: u32,
    ) -> Partitions<'p> {
        Partitions {
            parts: (0..count).map(|_| SpilledRows::new(file, width)).collect(),
            level,
        }
    }

    pub fn push<'v>(&mut self, hash: u32, row: impl IntoIterator<Item = &'v Datum>) -> Result<()> {
        let part = partition_of(hash, self.level, self.parts.len());
        self.parts[part].push(row)
    }

    pub fn finish(self) -> Result<Vec<RowReader<'p>>> {
        self.parts.into_iter().map(SpilledRows::finish).collect()
    }
}

#[inline]
fn partition_of(hash: u32, level: u32, count: usize) -> usize {
    let mixed = (0..=level).fold(hash, |hash, _| {
        (hash ^ hash >> 15).wrapping_mul(0x9E37_79B1)
    });
    share_of(mixed, count)
}

/// Which of `count` equal ranges a hash is in. Hash tables use its low bits, so they are unaffected.
#[inline]
fn share_of(hash: u32, count: usize) -> usize {
    ((u64::from(hash) * count as u64) >> 32) as usize
}
