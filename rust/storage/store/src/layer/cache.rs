//! A cache of decompressed layer blocks, with a byte budget and second-chance (CLOCK) eviction.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use super::entry::Block;

/// Identifies a block by its layer number and its offset in the layer file.
type Key = (u64, u64);

#[derive(Debug)]
struct Slot {
    block: Arc<Block>,
    used: bool,
}

#[derive(Debug, Default)]
struct Slots {
    by_key: FxHashMap<Key, Slot>,
    queue: VecDeque<Key>,
    bytes: usize,
}

/// The block cache that all layers of a node share.
#[derive(Debug)]
pub(crate) struct BlockCache {
    bytes_max: usize,
    slots: Mutex<Slots>,
}

impl BlockCache {
    pub(crate) fn new(bytes_max: usize) -> BlockCache {
        BlockCache {
            bytes_max,
            slots: Mutex::default(),
        }
    }

    pub(crate) fn get(&self, key: Key) -> Option<Arc<Block>> {
        let mut slots = self.slots.lock();
        let slot = slots.by_key.get_mut(&key)?;
        slot.used = true;
        Some(slot.block.clone())
    }

    pub(crate) fn put(&self, key: Key, block: Arc<Block>) {
        if block.bytes.len() > self.bytes_max / 4 {
            return;
        }
        let mut guard = self.slots.lock();
        let slots = &mut *guard;
        slots.bytes += block.bytes.len();
        if let Some(old) = slots.by_key.insert(key, Slot { block, used: false }) {
            slots.bytes -= old.block.bytes.len();
        } else {
            slots.queue.push_back(key);
        }
        while slots.bytes > self.bytes_max {
            let Some(oldest) = slots.queue.pop_front() else {
                break;
            };
            match slots.by_key.get_mut(&oldest) {
                Some(slot) if slot.used => {
                    slot.used = false;
                    slots.queue.push_back(oldest);
                }
                Some(_) => {
                    if let Some(gone) = slots.by_key.remove(&oldest) {
                        slots.bytes -= gone.block.bytes.len();
                    }
                }
                None => {}
            }
        }
    }

    /// Evicts the blocks of a removed layer.
    pub(crate) fn forget(&self, layer: u64) {
        let mut guard = self.slots.lock();
        let slots = &mut *guard;
        let bytes = &mut slots.bytes;
        slots.by_key.retain(|key, slot| {
            if key.0 == layer {
                *bytes -= slot.block.bytes.len();
            }
            key.0 != layer
        });
        slots.queue.retain(|key| key.0 != layer);
    }

    #[cfg(test)]
    fn bytes(&self) -> usize {
        self.slots.lock().bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stays_within_budget_and_keeps_used_blocks() {
        let cache = BlockCache::new(1000);
        for i in 0..100 {
            cache.put((1, i), Arc::new(Block::new(vec![0; 100].into())));
            assert!(cache.bytes() <= 1000);
            assert!(
                i == 0 || cache.get((1, 0)).is_some(),
                "used at every step, {i}"
            );
        }
        cache.forget(1);
        assert_eq!(cache.bytes(), 0);
        assert!(cache.get((1, 99)).is_none());
    }
}
