//! A run: records in key order, with an index of two levels.
//!
//! ```text
//!   in memory    chunk: first key, last key, filter    chunk ...
//!                  |
//!   in the file  index block: the last key and the address of each data block
//!                  |
//!                data block, data block ...
//! ```
//!
//! A chunk covers about 2 MiB, so the chunks of 100 GiB need about 10 MiB of memory, apart from their filters.

use std::sync::Arc;

use aurora_page::KeyBuf;

use crate::error::EngineError;
use crate::spill::block::{Block, BlockBuilder, Record};
use crate::spill::filter::{self, Filter};
use crate::spill::space::SpillSpace;
use crate::spill::store::SpillBlock;

/// The estimated size of an index entry. A chunk has about `block_bytes / INDEX_ENTRY_BYTES` data blocks, so its index
/// is about one block long.
const INDEX_ENTRY_BYTES: usize = 32;

/// Consecutive blocks of a file, which are freed when this is dropped.
struct Extent {
    space: Arc<SpillSpace>,
    ends: Option<(SpillBlock, SpillBlock)>,
    bytes: u64,
}

impl Extent {
    fn new(space: &Arc<SpillSpace>) -> Extent {
        Extent {
            space: space.clone(),
            ends: None,
            bytes: 0,
        }
    }

    fn append(&mut self, block: &Block) -> Result<SpillBlock, EngineError> {
        let last = self.space.append(&block.bytes)?;
        self.ends = Some((self.ends.map_or(last, |(first, _)| first), last));
        self.bytes += last.bytes as u64;
        Ok(last)
    }
}

impl Drop for Extent {
    fn drop(&mut self) {
        if let Some((first, last)) = self.ends {
            self.space.free(first, last, self.bytes);
        }
    }
}

pub(super) struct Chunk {
    pub first: KeyBuf,
    pub last: KeyBuf,
    pub index: SpillBlock,
    filter: Option<Filter>,
    extent: Extent,
}

impl Chunk {
    pub fn space(&self) -> &SpillSpace {
        &self.extent.space
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        if let Some(filter) = self.filter.take() {
            self.space().drop_filter(filter);
        }
    }
}

/// A run. Its copies share the chunks, and the last owner of a chunk frees its space.
#[derive(Clone, Default)]
pub(crate) struct Run {
    pub(super) chunks: Vec<Arc<Chunk>>,
    pub records: u64,
}

impl Run {
    /// The first and the last key.
    pub fn bounds(&self) -> Option<(&KeyBuf, &KeyBuf)> {
        Some((&self.chunks.first()?.first, &self.chunks.last()?.last))
    }

    /// Whether all keys of `next` are above those of this run.
    pub(super) fn precedes(&self, next: &Run) -> bool {
        (self.bounds().zip(next.bounds())).is_none_or(|((_, last), (first, _))| last < first)
    }

    /// Appends a run whose keys follow, without reading it.
    pub(super) fn extend(&mut self, next: &Run) {
        self.chunks.extend_from_slice(&next.chunks);
        self.records += next.records;
    }

    /// The index of the chunk that has the first key at or above `key`.
    pub(super) fn chunk_for(&self, key: &[u8]) -> Option<usize> {
        // A statement that writes in key order only looks up keys beyond the end, so test that first.
        (key <= &self.chunks.last()?.last[..])
            .then(|| self.chunks.partition_point(|chunk| &chunk.last[..] < key))
    }

    /// Whether the run may have a record with this filtered key prefix ([`RunWriter::push`]). Reads no block.
    pub fn may_contain(&self, prefix: &[u8]) -> bool {
        self.chunk_for(prefix).is_some_and(|index| {
            let Chunk { first, filter, .. } = &*self.chunks[index];
            (&first[..] <= prefix || first.starts_with(prefix))
                && (filter.as_ref()).is_none_or(|it| it.may_contain(filter::hash(prefix)))
        })
    }
}

/// Writes a run. Nothing else may write to the file between a `push` and the next `flush` or `finish`, because a chunk
/// is freed as one range.
pub(crate) struct RunWriter {
    run: Run,
    block: BlockBuilder,
    block_bytes: usize,
    /// The remaining fields describe the chunk that is being written.
    index: BlockBuilder,
    extent: Extent,
    first: Option<KeyBuf>,
    hashes: Vec<u64>,
    is_filtered: bool,
}

impl RunWriter {
    pub fn new(space: &Arc<SpillSpace>) -> RunWriter {
        RunWriter {
            run: Run::default(),
            block: BlockBuilder::default(),
            block_bytes: space.block_bytes(),
            index: BlockBuilder::default(),
            extent: Extent::new(space),
            first: None,
            hashes: Vec::new(),
            is_filtered: true,
        }
    }

    /// Appends a record. The first `filtered_len` bytes of its key go into the filter. If that is zero, the chunk gets
    /// no filter.
    pub fn push(
        &mut self,
        key: &[u8],
        filtered_len: usize,
        value: &[u8],
    ) -> Result<(), EngineError> {
        self.first.get_or_insert_with(|| KeyBuf::from_slice(key));
        self.is_filtered &= filtered_len > 0;
        if self.is_filtered {
            self.hashes.push(filter::hash(&key[..filtered_len]));
        }
        self.block.push(Record {
            key,
            filtered_len,
            value,
        });
        self.run.records += 1;
        if self.block.bytes() >= self.block_bytes {
            self.write_block()?;
            if self.extent.bytes as usize
                >= self.block_bytes * (self.block_bytes / INDEX_ENTRY_BYTES)
            {
                self.flush()?;
            }
        }
        Ok(())
    }

    fn write_block(&mut self) -> Result<(), EngineError> {
        let (block, mut address) = (self.block.finish(), Vec::new());
        self.extent.append(&block)?.encode(&mut address);
        self.index.push(Record {
            key: block.last_key(),
            filtered_len: 0,
            value: &address,
        });
        Ok(())
    }

    /// Ends the current chunk.
    pub(super) fn flush(&mut self) -> Result<(), EngineError> {
        let Some(first) = self.first.take() else {
            return Ok(());
        };
        if self.block.bytes() > 0 {
            self.write_block()?;
        }
        let (index, next) = (self.index.finish(), Extent::new(&self.extent.space));
        self.run.chunks.push(Arc::new(Chunk {
            first,
            last: KeyBuf::from_slice(index.last_key()),
            index: self.extent.append(&index)?,
            filter: (self
                .is_filtered
                .then(|| next.space.new_filter(&self.hashes)))
            .flatten(),
            extent: std::mem::replace(&mut self.extent, next),
        }));
        self.hashes.clear();
        self.is_filtered = true;
        Ok(())
    }

    pub fn finish(mut self) -> Result<Arc<Run>, EngineError> {
        self.flush()?;
        Ok(Arc::new(self.run))
    }
}
