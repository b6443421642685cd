//! Compacts a leaf's heap by removing its holes.

use super::layout::{HEAP_LOW_AT, POINTER_BYTES};
use super::write::LeafMut;
use crate::bytes_at::{put, put_u16, put_u32};
use crate::error::PageError;

/// The live values of a heap, one after the other.
struct Compacted {
    heap: Vec<u8>,
    /// For each value, the page offset of its pointer and its offset in `heap`.
    relocations: Vec<(usize, usize)>,
}

impl LeafMut<'_> {
    /// Rewrites the heap without holes: column after column, each in key order.
    pub(super) fn compact(&mut self) -> Result<(), PageError> {
        let Compacted { heap, relocations } = self.compacted()?;
        let bytes = self.page.bytes_mut();
        let low = bytes.len() - heap.len();
        put(bytes, low, &heap);
        for (pointer_at, heap_offset) in relocations {
            put_u16(bytes, pointer_at, (low + heap_offset) as u16);
        }
        put_u32(bytes, HEAP_LOW_AT, low as u32);
        Ok(())
    }

    fn compacted(&self) -> Result<Compacted, PageError> {
        let leaf = self.view();
        let (mut heap, mut relocations) = (Vec::with_capacity(leaf.heap_live()), Vec::new());
        for column in 0..leaf.column_count() {
            let descriptor = leaf.descriptor(column);
            if !descriptor.is_var() {
                continue;
            }
            for slot in leaf.slots().map(usize::from) {
                let (offset, len, _) = leaf.pointer(descriptor, slot);
                if len > 0 {
                    relocations.push((descriptor.values_at + slot * POINTER_BYTES, heap.len()));
                    heap.extend_from_slice(leaf.bytes.get(offset..offset + len).unwrap_or(&[]));
                }
            }
        }
        if heap.len() > leaf.heap_capacity() {
            let (what, max) = ("live bytes of the heap, at most", leaf.heap_capacity());
            return Err(PageError::corrupt(self.page.id(), what, max, heap.len()));
        }
        Ok(Compacted { heap, relocations })
    }
}
