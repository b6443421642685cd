//! Batched key lookups in many leaves, with software prefetching.
//!
//! Reaching a row takes a chain of dependent cache misses: the slot directory, then the columns, then the heap. Each
//! stage is prefetched in all leaves before the next stage starts, so that the misses overlap.

use super::read::LeafRef;
use crate::key::KeyBuf;
use crate::prefetch::prefetch;

/// Looks up `keys[i]` in `leaves[i]`, and returns each row's slot, or `None` if the key is absent. The values of the
/// rows are prefetched.
pub fn find_rows(leaves: &[LeafRef<'_>], keys: &[KeyBuf]) -> Vec<Option<u16>> {
    let pairs = || leaves.iter().zip(keys);
    let likely: Vec<_> = pairs().map(|(leaf, key)| leaf.prefetch_slot(key)).collect();
    for (leaf, rank) in leaves.iter().zip(&likely) {
        if let Some(rank) = rank {
            leaf.prefetch_columns(leaf.slot(*rank));
        }
    }
    let searches = pairs().zip(likely).map(|((leaf, key), likely)| {
        let rank = leaf.search(key).ok()?;
        if likely != Some(rank) {
            leaf.prefetch_columns(leaf.slot(rank));
        }
        Some(leaf.slot(rank))
    });
    let slots: Vec<_> = searches.collect();
    for (leaf, slot) in leaves.iter().zip(&slots) {
        if let Some(slot) = slot {
            leaf.prefetch_heap(*slot);
        }
    }
    slots
}

impl LeafRef<'_> {
    /// Prefetches the slot directory at the key's estimated rank (index in key order), and returns that rank.
    fn prefetch_slot(&self, key: &[u8]) -> Option<usize> {
        let rank = self.likely_rank(key)?;
        self.prefetch_at(self.shape.slot_at(rank));
        Some(rank)
    }

    /// Starts to load a row's entry in each column into the CPU's cache, so that those misses overlap.
    #[inline]
    pub fn prefetch_columns(&self, slot: u16) {
        for column in 0..self.shape.columns {
            let descriptor = self.descriptor(column);
            self.prefetch_at(descriptor.values_at + usize::from(slot) * descriptor.slot_bytes());
        }
    }

    fn prefetch_heap(&self, slot: u16) {
        let descriptors = (0..self.shape.columns).map(|column| self.descriptor(column));
        for descriptor in descriptors.filter(|descriptor| descriptor.is_var()) {
            self.prefetch_at(self.pointer(descriptor, usize::from(slot)).0);
        }
    }

    #[inline]
    fn prefetch_at(&self, offset: usize) {
        prefetch(self.bytes.as_ptr().wrapping_add(offset));
    }
}
