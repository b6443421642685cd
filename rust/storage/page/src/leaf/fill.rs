//! Filling an empty leaf column by column, where all rows are known at once.

use super::layout::{
    Descriptor, HEAP_LIVE_AT, HEAP_LOW_AT, LEN_AT, LeafRegions, OVERFLOW_FLAG, POINTER_BYTES,
};
use super::write::check_cell;
use crate::bytes_at::{put, put_bit, put_u16, put_u32, put_u64};
use crate::cell::{Cell, code, width_of};
use crate::error::{PageError, RowError};
use crate::ids::PageId;
use crate::page::Page;
use crate::row::RowCursor;
use crate::zone::{ZONE_EMPTY, cell_zone};

/// A source of cells by column and rank (row index in key order). `fixed` is a buffer that a fixed-width cell may
/// borrow.
pub(crate) trait Cells {
    fn cell<'c>(&'c self, column: usize, rank: usize, fixed: &'c mut [u8; 16]) -> Cell<'c>;
}

/// Fills a newly formatted leaf with rows in key order. The result equals appending them one by one, except for the
/// order in the heap. After an error, the page must be discarded.
pub(crate) fn fill_leaf(page: &mut Page, len: usize, cells: &impl Cells) -> Result<(), PageError> {
    let mut filler = LeafFiller::new(page, len)?;
    for column in 0..filler.shape.columns {
        filler.cells(column, cells)?;
    }
    filler.finish();
    Ok(())
}

/// Fills a newly formatted leaf. Fill each column exactly once, then call [`LeafFiller::finish`].
pub(crate) struct LeafFiller<'p> {
    page: &'p mut Page,
    shape: LeafRegions,
    len: usize,
    heap_low: usize,
}

/// The regions of the page that receive one column's values, in key order.
pub(crate) struct ColumnBuffers<'p> {
    /// The null bitmap, with one bit per row. Empty if the column is not nullable.
    pub(crate) nulls: &'p mut [u8],
    /// A value of fixed width, or a [`pointer`] into the heap, for each row.
    pub(crate) values: &'p mut [u8],
    /// The free part of the heap, which is filled from its end.
    pub(crate) heap: &'p mut [u8],
    /// Where the heap begins in the page.
    pub(crate) heap_at: usize,
}

/// Encodes a heap pointer. An empty value gets offset 0.
#[inline(always)]
pub(crate) fn pointer(offset: usize, len: usize) -> [u8; POINTER_BYTES] {
    let offset = if len == 0 { 0 } else { offset as u16 };
    let ([a, b], [c, d]) = (offset.to_le_bytes(), (len as u16).to_le_bytes());
    [a, b, c, d]
}

impl<'p> LeafFiller<'p> {
    pub(crate) fn new(page: &'p mut Page, len: usize) -> Result<LeafFiller<'p>, PageError> {
        let shape = LeafRegions::of(page)?;
        if shape.len != 0 || len > shape.capacity {
            let free = shape.capacity - shape.len;
            return Err(PageError::full(page.id(), "rows", len, free));
        }
        let heap_low = page.bytes().len();
        Ok(LeafFiller {
            page,
            shape,
            len,
            heap_low,
        })
    }

    /// Fills a column cell by cell.
    pub(crate) fn cells(&mut self, column: usize, cells: &impl Cells) -> Result<(), PageError> {
        let len = self.len;
        self.column(column, |filler| {
            let code = filler.descriptor.code;
            (0..len)
                .try_for_each(|rank| filler.put(code, rank, cells.cell(column, rank, &mut [0; 16])))
        })
    }

    fn column(
        &mut self,
        column: usize,
        fill: impl FnOnce(&mut ColumnFiller<'_>) -> Result<(), PageError>,
    ) -> Result<(), PageError> {
        let mut filler = ColumnFiller {
            page: self.page.id(),
            descriptor: self.shape.descriptor(self.page.bytes(), column),
            bytes: self.page.bytes_mut(),
            heap_start: self.shape.heap_start,
            column,
            heap_low: self.heap_low,
            zone: ZONE_EMPTY,
        };
        fill(&mut filler)?;
        let (heap_low, zone) = (filler.heap_low, filler.zone);
        self.end_column(column, heap_low, zone);
        Ok(())
    }

    /// Fills a column in bulk, and returns whether that succeeded. `fill` returns the number of bytes that it used at
    /// the heap's end, or `None` if it declined and changed nothing.
    pub(crate) fn fill_in_bulk(
        &mut self,
        column: usize,
        zone: (u64, u64),
        fill: impl FnOnce(ColumnBuffers<'_>) -> Option<usize>,
    ) -> bool {
        let (shape, len) = (self.shape, self.len);
        let descriptor = shape.descriptor(self.page.bytes(), column);
        let (fixed, heap) = self.page.bytes_mut().split_at_mut(shape.heap_start);
        let (before, values) = fixed.split_at_mut(descriptor.values_at);
        let nulls = match descriptor.nullable {
            true => &mut before[descriptor.nulls_at..][..len.div_ceil(8)],
            false => &mut [],
        };
        let buffers = ColumnBuffers {
            nulls,
            values: &mut values[..len * descriptor.slot_bytes()],
            heap: &mut heap[..self.heap_low - shape.heap_start],
            heap_at: shape.heap_start,
        };
        let taken = fill(buffers);
        if let Some(taken) = taken {
            self.end_column(column, self.heap_low - taken, zone);
        }
        taken.is_some()
    }

    fn end_column(&mut self, column: usize, heap_low: usize, zone: (u64, u64)) {
        self.heap_low = heap_low;
        let at = self.shape.zone_at(column);
        put_u64(self.page.bytes_mut(), at, zone.0);
        put_u64(self.page.bytes_mut(), at + 8, zone.1);
    }

    /// Writes the slot directory, the live bitmap and the counts.
    pub(crate) fn finish(self) {
        let LeafFiller {
            page,
            shape,
            len,
            heap_low,
        } = self;
        let bytes = page.bytes_mut();
        let heap_live = bytes.len() - heap_low;
        let slots = &mut bytes[shape.slots_at..][..len * 2];
        for (slot, rank) in slots.as_chunks_mut().0.iter_mut().zip(0u16..) {
            *slot = rank.to_le_bytes();
        }
        let live = &mut bytes[shape.live_at..][..len.div_ceil(8)];
        live.fill(u8::MAX);
        if let Some(last) = live.last_mut().filter(|_| !len.is_multiple_of(8)) {
            *last = (1 << (len % 8)) - 1;
        }
        put_u16(bytes, LEN_AT, len as u16);
        put_u32(bytes, HEAP_LOW_AT, heap_low as u32);
        put_u32(bytes, HEAP_LIVE_AT, heap_live as u32);
    }
}

/// Fills a newly formatted leaf with encoded rows in key order. After an error, the page must be discarded.
pub fn fill_rows<'r>(
    page: &mut Page,
    rows: impl ExactSizeIterator<Item = &'r [u8]>,
) -> Result<(), PageError> {
    let id = page.id();
    let mut filler = LeafFiller::new(page, rows.len())?;
    let columns = filler.shape.columns;
    let mut rows: Vec<RowCursor<'_>> = rows.map(|row| RowCursor::new(columns, row)).collect();
    for column in 0..columns {
        // A constant type code specializes the inlined loop, so the common types need no dispatch per cell.
        filler.column(column, |filler| match filler.descriptor.code {
            code::INT64 | code::TIME | code::TIMESTAMP => filler.take(code::INT64, &mut rows),
            code::INT32 | code::DATE => filler.take(code::INT32, &mut rows),
            code::FLOAT64 => filler.take(code::FLOAT64, &mut rows),
            code::DECIMAL => filler.take(code::DECIMAL, &mut rows),
            code::TEXT | code::JSON => filler.take(code::TEXT, &mut rows),
            other => filler.take(other, &mut rows),
        })?;
    }
    let ended = rows.iter().try_for_each(RowCursor::finish);
    ended.map_err(|source| PageError::Row { page: id, source })?;
    filler.finish();
    Ok(())
}

struct ColumnFiller<'p> {
    page: PageId,
    bytes: &'p mut [u8],
    heap_start: usize,
    descriptor: Descriptor,
    column: usize,
    heap_low: usize,
    zone: (u64, u64),
}

impl ColumnFiller<'_> {
    /// Fills the column with the next value of each encoded row.
    #[inline(always)]
    fn take(&mut self, code: u8, rows: &mut [RowCursor<'_>]) -> Result<(), PageError> {
        for (slot, row) in rows.iter_mut().enumerate() {
            let cell = row.next(width_of(code));
            self.put(code, slot, cell.map_err(|source| self.row_error(source))?)?;
        }
        Ok(())
    }

    #[inline(always)]
    fn put(&mut self, code: u8, slot: usize, cell: Cell<'_>) -> Result<(), PageError> {
        let Descriptor {
            nullable,
            values_at,
            nulls_at,
            ..
        } = self.descriptor;
        check_cell(cell, self.column, code, nullable).map_err(|source| self.row_error(source))?;
        match cell {
            Cell::Null => put_bit(self.bytes, nulls_at, slot, true),
            Cell::Fixed(value) => put(self.bytes, values_at + slot * value.len(), value),
            Cell::Var(value) => self.put_var(slot, value, 0)?,
            Cell::Overflow(reference) => self.put_var(slot, reference, OVERFLOW_FLAG)?,
        }
        if let Some((low, high)) = cell_zone(code, cell) {
            self.zone = (self.zone.0.min(low), self.zone.1.max(high));
        }
        Ok(())
    }

    #[inline(always)]
    fn put_var(&mut self, slot: usize, value: &[u8], flag: u16) -> Result<(), PageError> {
        if value.is_empty() {
            return Ok(());
        }
        let free = self.heap_low - self.heap_start;
        if value.len() > free {
            return Err(PageError::full(self.page, "bytes", value.len(), free));
        }
        self.heap_low -= value.len();
        let (offset, at) = (
            self.heap_low,
            self.descriptor.values_at + slot * POINTER_BYTES,
        );
        put(self.bytes, offset, value);
        put_u16(self.bytes, at, offset as u16);
        put_u16(self.bytes, at + 2, value.len() as u16 | flag);
        Ok(())
    }

    fn row_error(&self, source: RowError) -> PageError {
        PageError::Row {
            page: self.page,
            source,
        }
    }
}
