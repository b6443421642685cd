//! One temporary file, with its size limit and the memory that speeds up its lookups.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use rustc_hash::FxHashMap;

use crate::error::EngineError;
use crate::spill::block::Block;
use crate::spill::filter::Filter;
use crate::spill::store::{SpillBlock, SpillFile, SpillStore};
use crate::sync::Mutex;

const BLOCK_BYTES_MIN: usize = 128;
const BLOCK_BYTES_MAX: usize = 8 << 10;
const CACHE_BYTES_MIN: usize = 64 << 10;

/// The file that holds the runs of one write buffer or one sort. Only one thread at a time may write to it.
pub(crate) struct SpillSpace {
    pub file: Box<dyn SpillFile>,
    store: Arc<dyn SpillStore>,
    /// The size at which the owner's buffer spills. Blocks, the cache and the filters are sized by it, so a test with a
    /// tiny threshold crosses all their boundaries.
    threshold: usize,
    bytes: AtomicU64,
    bytes_max: u64,
    filter_bytes: AtomicUsize,
    cache: Mutex<Cache>,
}

/// Recently searched blocks, by position. The cache is emptied when it is full, because the operating system caches the
/// file too.
#[derive(Default)]
struct Cache {
    blocks: FxHashMap<u64, Arc<Block>>,
    bytes: usize,
}

impl SpillSpace {
    pub fn create(
        store: &Arc<dyn SpillStore>,
        threshold: u64,
        bytes_max: u64,
    ) -> Result<Arc<SpillSpace>, EngineError> {
        Ok(Arc::new(SpillSpace {
            file: store.create()?,
            store: store.clone(),
            threshold: threshold as usize,
            bytes: AtomicU64::new(0),
            bytes_max,
            filter_bytes: AtomicUsize::new(0),
            cache: Mutex::default(),
        }))
    }

    /// Creates another file with the same settings.
    pub fn sibling(&self) -> Result<Arc<SpillSpace>, EngineError> {
        SpillSpace::create(&self.store, self.threshold as u64, self.bytes_max)
    }

    /// The size of the blocks that have not been freed.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    pub fn block_bytes(&self) -> usize {
        (self.threshold / 16).clamp(BLOCK_BYTES_MIN, BLOCK_BYTES_MAX)
    }

    /// Whether a buffer of this size must spill.
    pub fn is_full(&self, bytes: usize) -> bool {
        bytes >= self.threshold || self.store.is_crowded_by(bytes)
    }

    /// Writes a block, within the size limit.
    pub fn append(&self, block: &[u8]) -> Result<SpillBlock, EngineError> {
        let (limit, got) = (self.bytes_max, self.bytes() + block.len() as u64);
        if got > limit {
            let what = "bytes in a temporary file";
            return Err(EngineError::TransactionTooLarge { what, limit, got });
        }
        let written = self.file.append(block)?;
        self.bytes.fetch_add(block.len() as u64, Relaxed);
        Ok(written)
    }

    /// Frees consecutive blocks, which have `bytes` in total.
    pub fn free(&self, first: SpillBlock, last: SpillBlock, bytes: u64) {
        self.file.free(first, last);
        self.bytes.fetch_sub(bytes, Relaxed);
    }

    pub fn read(&self, block: SpillBlock) -> Result<Vec<u8>, EngineError> {
        let mut bytes = Vec::new();
        self.file.read(block, &mut bytes)?;
        Ok(bytes)
    }

    pub(super) fn read_cached(&self, address: SpillBlock) -> Result<Arc<Block>, EngineError> {
        if let Some(block) = self.cache.lock().blocks.get(&address.position) {
            return Ok(block.clone());
        }
        let block = Arc::new(Block::new(self.read(address)?));
        let mut cache = self.cache.lock();
        if cache.bytes > CACHE_BYTES_MIN && self.is_full(4 * cache.bytes) {
            *cache = Cache::default();
        }
        cache.bytes += address.bytes;
        cache.blocks.insert(address.position, block.clone());
        Ok(block)
    }

    /// Builds a filter, unless the file's filters have used up their memory.
    pub(super) fn new_filter(&self, hashes: &[u64]) -> Option<Filter> {
        let used = self.filter_bytes.load(Relaxed);
        // A filter cannot spill later, so stop well before memory is short.
        if used >= 2 * self.threshold || self.store.is_crowded_by(4 * used) {
            return None;
        }
        let filter = Filter::of(hashes);
        self.filter_bytes.fetch_add(filter.bytes(), Relaxed);
        Some(filter)
    }

    pub(super) fn drop_filter(&self, filter: Filter) {
        self.filter_bytes.fetch_sub(filter.bytes(), Relaxed);
    }
}
