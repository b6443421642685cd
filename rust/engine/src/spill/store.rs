//! The driver's interface for temporary files. The engine does no I/O of its own.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use aurora_page::{put_varint, read_varint};

use crate::error::EngineError;
use crate::sync::Mutex;

/// Creates the temporary files of large transactions.
pub trait SpillStore: Send + Sync {
    /// Creates an empty file. Dropping it must free its space, and so must a crash.
    fn create(&self) -> Result<Box<dyn SpillFile>, EngineError>;

    /// Whether memory is so short that a buffer of this size should spill before it reaches its threshold.
    fn is_crowded_by(&self, bytes: usize) -> bool;

    /// Whether the files take memory themselves.
    fn is_in_memory(&self) -> bool;
}

/// An append-only temporary file of blocks.
pub trait SpillFile: Send + Sync {
    /// Writes a block.
    fn append(&self, block: &[u8]) -> Result<SpillBlock, EngineError>;

    /// Replaces the contents of `out` with a block. Fails unless the bytes are those that were written.
    fn read(&self, block: SpillBlock, out: &mut Vec<u8>) -> Result<(), EngineError>;

    /// Frees the space of the blocks from `first` to `last`, which were appended one after the other.
    fn free(&self, first: SpillBlock, last: SpillBlock);
}

/// Identifies a block in its file.
#[derive(Clone, Copy, Debug)]
pub struct SpillBlock {
    /// The offset in a file, or the block's index in memory.
    pub position: u64,
    /// The block's size.
    pub bytes: usize,
    /// The block's checksum, if the file needs one.
    pub crc: u32,
}

impl SpillBlock {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        for number in [self.position, self.bytes as u64, self.crc.into()] {
            put_varint(out, number);
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<SpillBlock, EngineError> {
        let mut at = 0;
        let mut next = || read_varint(bytes, &mut at).map_err(|_| damaged());
        Ok(SpillBlock {
            position: next()?,
            bytes: next()? as usize,
            crc: next()? as u32,
        })
    }
}

/// The error for a record that cannot be decoded.
#[cold]
pub(crate) fn damaged() -> EngineError {
    EngineError::TemporaryFile {
        fault: "a temporary file is damaged; check the disk".to_owned(),
        is_full: false,
    }
}

/// A store whose files are in memory, for the simulator and for tests.
#[derive(Clone)]
pub struct MemorySpillStore {
    bytes: Arc<AtomicU64>,
    capacity: Arc<AtomicU64>,
}

impl Default for MemorySpillStore {
    fn default() -> MemorySpillStore {
        MemorySpillStore {
            bytes: Arc::default(),
            capacity: Arc::new(AtomicU64::new(u64::MAX)),
        }
    }
}

impl MemorySpillStore {
    /// The size of all its files.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Makes writes beyond this total size fail, as on a full disk.
    pub fn set_capacity(&self, bytes: u64) {
        self.capacity.store(bytes, Relaxed);
    }
}

impl SpillStore for MemorySpillStore {
    fn create(&self) -> Result<Box<dyn SpillFile>, EngineError> {
        let (store, blocks) = (self.clone(), Mutex::default());
        Ok(Box::new(MemoryFile { store, blocks }))
    }

    fn is_in_memory(&self) -> bool {
        true
    }

    fn is_crowded_by(&self, _bytes: usize) -> bool {
        false
    }
}

struct MemoryFile {
    store: MemorySpillStore,
    blocks: Mutex<Vec<Option<Vec<u8>>>>,
}

impl MemoryFile {
    fn release(&self, blocks: &mut [Option<Vec<u8>>]) {
        for block in blocks.iter_mut().filter_map(Option::take) {
            self.store.bytes.fetch_sub(block.len() as u64, Relaxed);
        }
    }
}

impl SpillFile for MemoryFile {
    fn append(&self, block: &[u8]) -> Result<SpillBlock, EngineError> {
        if self.store.bytes() + block.len() as u64 > self.store.capacity.load(Relaxed) {
            return Err(EngineError::TemporaryFile {
                fault: "the store is full".to_owned(),
                is_full: true,
            });
        }
        self.store.bytes.fetch_add(block.len() as u64, Relaxed);
        let mut blocks = self.blocks.lock();
        blocks.push(Some(block.to_vec()));
        Ok(SpillBlock {
            position: blocks.len() as u64 - 1,
            bytes: block.len(),
            crc: 0,
        })
    }

    fn read(&self, block: SpillBlock, out: &mut Vec<u8>) -> Result<(), EngineError> {
        let blocks = self.blocks.lock();
        out.clone_from(
            blocks[block.position as usize]
                .as_ref()
                .ok_or_else(damaged)?,
        );
        Ok(())
    }

    fn free(&self, first: SpillBlock, last: SpillBlock) {
        self.release(&mut self.blocks.lock()[first.position as usize..=last.position as usize]);
    }
}

impl Drop for MemoryFile {
    fn drop(&mut self) {
        self.release(&mut self.blocks.lock());
    }
}
