//! Cuts a leaf into *excerpts*: small leaves that each hold a few adjacent rows of it.
//!
//! A row is spread over its whole leaf, one piece for each column. An excerpt has it in a few KiB, which a lookup can
//! read and verify on their own.

use std::ops::Range;

use super::fill::{Cells, fill_leaf};
use super::layout::{heap_start, layout_for, new_leaf};
use super::read::LeafRef;
use crate::cell::Cell;
use crate::page::{Page, is_page_bytes};

/// The rows of a leaf from the rank `first` on.
struct RowsFrom<'a> {
    leaf: LeafRef<'a>,
    first: usize,
}

impl Cells for RowsFrom<'_> {
    fn cell<'c>(&'c self, column: usize, rank: usize, _: &'c mut [u8; 16]) -> Cell<'c> {
        let slot = self.leaf.slot(self.first + rank);
        self.leaf.cell(usize::from(slot), column)
    }
}

impl LeafRef<'_> {
    /// Divides the rows, in key order, among leaves of `excerpt_bytes`. Each has the id, owner, schema version and LSNs
    /// of this leaf. Returns `None` if a row does not fit in that size, or if more than `most` leaves are needed.
    pub fn excerpts(&self, excerpt_bytes: usize, most: usize) -> Option<Vec<Page>> {
        let (page, layout) = (self.page, self.layout());
        let fixed_bytes = heap_start(page.id(), &layout_for(&layout, 1)).ok()?;
        let room = excerpt_bytes.checked_sub(fixed_bytes)?;
        let cuts = self.cut(room)?;
        if !is_page_bytes(excerpt_bytes) || cuts.len() > most {
            return None;
        }
        let build = |ranks: Range<usize>| {
            let layout = layout_for(&layout, ranks.len() as u16);
            let mut excerpt = new_leaf(page.id(), excerpt_bytes, page.object(), &layout).ok()?;
            let (leaf, first) = (*self, ranks.start);
            fill_leaf(&mut excerpt, ranks.len(), &RowsFrom { leaf, first }).ok()?;
            excerpt.stamp(page.origin(), page.prev_lsn());
            excerpt.stamp(page.origin(), page.lsn());
            Some(excerpt)
        };
        cuts.into_iter().map(build).collect()
    }

    /// Groups the ranks, so that the rows of each group take at most `room` bytes.
    fn cut(&self, room: usize) -> Option<Vec<Range<usize>>> {
        // A row has an entry in the slot directory and a bit in the live bitmap, besides its columns.
        let (mut slot_bits, mut var_columns) = (16 + 1, Vec::new());
        for descriptor in (0..self.shape.columns).map(|column| self.descriptor(column)) {
            slot_bits += 8 * descriptor.slot_bytes() + usize::from(descriptor.nullable);
            var_columns.extend(descriptor.is_var().then_some(descriptor));
        }
        let (mut cuts, mut first, mut used_bits) = (Vec::new(), 0, 0);
        for (rank, slot) in self.slots().enumerate() {
            let lengths = (var_columns.iter()).map(|it| self.pointer(*it, usize::from(slot)).1);
            let row_bits = slot_bits + 8 * lengths.sum::<usize>();
            if row_bits > 8 * room {
                return None;
            }
            if used_bits + row_bits > 8 * room {
                cuts.push(first..rank);
                (first, used_bits) = (rank, 0);
            }
            used_bits += row_bits;
        }
        cuts.extend((first < self.len()).then_some(first..self.len()));
        Some(cuts)
    }
}
