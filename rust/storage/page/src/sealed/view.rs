//! Reads a sealed (packed, read-only) leaf in place. Rows are addressed by *rank*, their index in key order.

use std::borrow::Cow;

use super::entry::{ENTRY_BYTES, Encoding, Entry};
use super::frame::{self, SealedHeader};
use super::{CAPACITY_AT, COLUMNS_AT, ENTRIES_AT, LAYOUT_BYTES_AT, ROWS_AT};
use crate::bytes_at::{array_at, bit_at, slice_at, u16_at, u32_at};
use crate::cell::{Cell, fixed_value};
use crate::error::PageError;
use crate::ids::PageId;
use crate::leaf::VarCell;
use crate::page::PageKind;
use crate::row::Columns;
use crate::shape::Shape;
use crate::types::DataType;
use crate::value::{OverflowRef, ValueRef};

/// An array of unsigned little-endian numbers of 0, 1, 2, 4, 8 or 16 bytes each. With width 0, all numbers are 0.
///
/// Within a sealed leaf's body, the array is 8-byte aligned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PackedArray<'a> {
    width: usize,
    bytes: &'a [u8],
}

impl<'a> PackedArray<'a> {
    /// Wraps bytes from outside a page. `width` must be 0, 1, 2, 4, 8 or 16.
    pub fn new(width: usize, bytes: &'a [u8]) -> PackedArray<'a> {
        debug_assert!(matches!(width, 0 | 1 | 2 | 4 | 8 | 16), "width {width}");
        PackedArray { width, bytes }
    }

    /// The width of each number in bytes.
    #[inline]
    pub fn width(&self) -> usize {
        self.width
    }

    /// The raw bytes of the array.
    #[inline]
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// Returns the number at `index`, or 0 if the index is out of range.
    #[inline(always)]
    pub fn get(&self, index: usize) -> u128 {
        match self.width {
            0 => 0,
            1 => array_at::<1>(self.bytes, index)[0].into(),
            2 => u16_at(self.bytes, index * 2).into(),
            4 => u32_at(self.bytes, index * 4).into(),
            8 => u64::from_le_bytes(array_at(self.bytes, index * 8)).into(),
            _ => u128::from_le_bytes(array_at(self.bytes, index * 16)),
        }
    }

    /// Calls `take` with each of the first `count` numbers, in a loop specialized for the width.
    #[inline]
    pub fn each(&self, count: usize, mut take: impl FnMut(u128)) {
        fn raw<const WIDTH: usize>(
            bytes: &[u8],
            count: usize,
        ) -> impl Iterator<Item = [u8; WIDTH]> {
            bytes.as_chunks().0.iter().take(count).copied()
        }
        let bytes = self.bytes;
        match self.width {
            0 => (0..count).for_each(|_| take(0)),
            1 => raw(bytes, count).for_each(|raw| take(u8::from_le_bytes(raw).into())),
            2 => raw(bytes, count).for_each(|raw| take(u16::from_le_bytes(raw).into())),
            4 => raw(bytes, count).for_each(|raw| take(u32::from_le_bytes(raw).into())),
            8 => raw(bytes, count).for_each(|raw| take(u64::from_le_bytes(raw).into())),
            _ => raw(bytes, count).for_each(|raw| take(u128::from_le_bytes(raw))),
        }
    }

    #[inline]
    fn index(&self, index: usize) -> usize {
        self.get(index) as usize
    }
}

/// The encoded values of a column, by rank. A null row holds an arbitrary value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SealedData<'a> {
    /// Frame of reference: the value is `base + offsets[rank]`, truncated to the type's width.
    ///
    /// For integers, dates, times and decimals, `base` is the minimum. If the offsets are as wide as the type, `base`
    /// is 0 and they are the values themselves. If their width is 0, the column is constant.
    Packed {
        /// Added to every offset, wrapping.
        base: i128,
        /// Each row's difference from `base`.
        offsets: PackedArray<'a>,
    },
    /// Dictionary-encoded fixed-width values: a row's value is `values[codes[rank]]`.
    Dictionary {
        /// Each row's index into `values`.
        codes: PackedArray<'a>,
        /// The distinct values at the type's full width, in ascending order as signed integers.
        values: PackedArray<'a>,
        /// Number of values.
        len: usize,
    },
    /// Variable-length values: a row's value is `bytes[offsets[rank]..offsets[rank + 1]]`.
    Var {
        /// Each row's start offset in `bytes`, followed by the end offset of the last row.
        offsets: PackedArray<'a>,
        /// The values one after the other.
        bytes: &'a [u8],
    },
    /// Dictionary-encoded variable-length values: a row's value is `bytes[offsets[code]..offsets[code + 1]]`, where
    /// `code = codes[rank]`.
    VarDictionary {
        /// Each row's index into the dictionary.
        codes: PackedArray<'a>,
        /// Each distinct value's start offset in `bytes`, followed by the end offset of the last one.
        offsets: PackedArray<'a>,
        /// The distinct values one after the other, in ascending order.
        bytes: &'a [u8],
        /// Number of distinct values.
        len: usize,
    },
}

/// One column of a sealed leaf.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SealedColumn<'a> {
    /// The id of the column in the schema.
    pub id: u16,
    /// Its type.
    pub data_type: DataType,
    /// The bounds of the values, like [`crate::LeafRef::zone`] but exact.
    pub zone: (u64, u64),
    /// A bit per row, set where the value is null; `None` if none is.
    pub nulls: Option<&'a [u8]>,
    /// A bit per row, set where the bytes are those of an [`OverflowRef`]; `None` if none are.
    pub overflow: Option<&'a [u8]>,
    /// The values.
    pub data: SealedData<'a>,
}

impl<'a> SealedColumn<'a> {
    /// Whether the value at a rank is null.
    #[inline]
    pub fn is_null(&self, rank: usize) -> bool {
        self.nulls.is_some_and(|nulls| bit_at(nulls, 0, rank))
    }

    /// Whether the bytes at a rank are an overflow reference.
    #[inline]
    pub fn is_overflow(&self, rank: usize) -> bool {
        self.overflow
            .is_some_and(|overflow| bit_at(overflow, 0, rank))
    }

    /// The fixed-width value at a rank, in the low bytes of the result. Arbitrary for a null.
    #[inline(always)]
    pub fn fixed_bits(&self, rank: usize) -> u128 {
        match self.data {
            SealedData::Packed { base, offsets } => (base as u128).wrapping_add(offsets.get(rank)),
            SealedData::Dictionary { codes, values, .. } => values.get(codes.index(rank)),
            SealedData::Var { .. } | SealedData::VarDictionary { .. } => 0,
        }
    }

    /// The variable-length value at a rank. Arbitrary for a null.
    #[inline]
    pub fn var_bytes(&self, rank: usize) -> &'a [u8] {
        let (offsets, index, bytes) = match self.data {
            SealedData::Var { offsets, bytes } => (offsets, rank, bytes),
            SealedData::VarDictionary {
                codes,
                offsets,
                bytes,
                ..
            } => (offsets, codes.index(rank), bytes),
            SealedData::Packed { .. } | SealedData::Dictionary { .. } => return &[],
        };
        bytes
            .get(offsets.index(index)..offsets.index(index + 1))
            .unwrap_or(&[])
    }

    /// The value at a rank.
    pub fn value(&self, rank: usize) -> ValueRef<'a> {
        if self.is_null(rank) {
            return ValueRef::Null;
        }
        let code = self.data_type.code();
        if self.data_type.fixed_width().is_some() {
            return fixed_value(code, &self.fixed_bits(rank).to_le_bytes(), 0);
        }
        match (self.var_cell(rank), self.data_type) {
            // Substitute U+FFFD for invalid UTF-8, which only a corrupt page can hold. `unseal` rejects such a page.
            (cell, DataType::Json) => cell.value(0, code).unwrap_or(ValueRef::Json("\u{FFFD}")),
            (cell, _) => cell.value(0, code).unwrap_or(ValueRef::Text("\u{FFFD}")),
        }
    }

    /// The cell at a rank. `fixed` is the buffer for a fixed-width value.
    pub(super) fn cell<'c>(&self, rank: usize, fixed: &'c mut [u8; 16]) -> Cell<'c>
    where
        'a: 'c,
    {
        if self.is_null(rank) {
            return Cell::Null;
        }
        match self.data_type.fixed_width() {
            Some(width) => {
                *fixed = self.fixed_bits(rank).to_le_bytes();
                Cell::Fixed(&fixed[..width])
            }
            None => self.var_cell(rank),
        }
    }

    /// The variable-length value at a rank, without UTF-8 validation.
    #[inline]
    pub fn var_value(&self, rank: usize) -> VarCell<'a> {
        if self.is_null(rank) {
            VarCell::Null
        } else {
            VarCell::of(self.var_cell(rank))
        }
    }

    #[inline]
    pub(super) fn var_cell(&self, rank: usize) -> Cell<'a> {
        let bytes = self.var_bytes(rank);
        match bytes.first_chunk::<{ OverflowRef::BYTES }>() {
            Some(reference) if self.is_overflow(rank) => Cell::Overflow(reference),
            _ => Cell::Var(bytes),
        }
    }
}

/// A validated view of a sealed leaf. It reads single values by rank, or whole columns in their packed form.
#[derive(Clone, Debug)]
pub struct SealedRef<'a> {
    pub(super) header: SealedHeader,
    body: Cow<'a, [u8]>,
    rows: usize,
    capacity: u16,
    columns: usize,
    shape: u64,
}

impl<'a> SealedRef<'a> {
    /// Checks a sealed leaf [7] and prepares it for reading. A compressed body is decompressed here, any other is read
    /// in place.
    pub fn new(bytes: &'a [u8], id: PageId) -> Result<SealedRef<'a>, PageError> {
        let (header, body) = frame::read(bytes, id)?;
        SealedRef::of_body(header, body)
    }

    pub(super) fn of_body(
        header: SealedHeader,
        body: Cow<'a, [u8]>,
    ) -> Result<SealedRef<'a>, PageError> {
        if header.kind != PageKind::Leaf {
            return Err(PageError::Kind {
                page: header.id,
                expected: PageKind::Leaf,
                got: header.kind,
            });
        }
        let rows = u32_at(&body, ROWS_AT) as usize;
        let columns = usize::from(u16_at(&body, COLUMNS_AT));
        let mut sealed = SealedRef {
            header,
            rows,
            capacity: u16_at(&body, CAPACITY_AT),
            columns,
            shape: 0,
            body,
        };
        sealed.shape = sealed.check()?;
        Ok(sealed)
    }

    /// Validates the counts and the column directory, so that every column can be read. Returns the shape hash.
    fn check(&self) -> Result<u64, PageError> {
        let corrupt = |what, expected, got| PageError::corrupt(self.header.id, what, expected, got);
        let capacity = usize::from(self.capacity);
        if self.rows > capacity {
            return Err(corrupt(
                "rows of a sealed leaf, at most its capacity",
                capacity,
                self.rows,
            ));
        }
        let layout_end = self.layout_at() + u32_at(&self.body, LAYOUT_BYTES_AT) as usize;
        if layout_end > self.body.len() {
            return Err(corrupt(
                "end of a sealed leaf's layout, at most the body's",
                self.body.len(),
                layout_end,
            ));
        }
        let mut shape = Shape::default();
        for column in 0..self.columns {
            match Entry::read(&self.body, entry_at(column)) {
                Some(entry) if entry.is_in_bounds(self.body.len(), self.rows) => {
                    shape.add(entry.id, entry.data_type);
                }
                _ => {
                    return Err(corrupt(
                        "readable columns of a sealed leaf",
                        self.columns,
                        column,
                    ));
                }
            }
        }
        Ok(shape.finish())
    }

    /// A hash of the column ids and types. It equals [`crate::Schema::shape`] for a schema with the same columns. It is
    /// computed during validation, so this call does not touch the columns.
    #[inline]
    pub fn shape(&self) -> u64 {
        self.shape
    }

    /// The page's header fields.
    pub fn header(&self) -> &SealedHeader {
        &self.header
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.rows
    }

    /// Whether there are no rows.
    pub fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// The most rows that the plain leaf can have.
    pub fn capacity(&self) -> u16 {
        self.capacity
    }

    /// The number of columns.
    pub fn column_count(&self) -> usize {
        self.columns
    }

    /// A column by its index.
    ///
    /// # Panics
    /// If there is no such column.
    pub fn column(&self, column: usize) -> SealedColumn<'_> {
        assert!(column < self.columns, "column {column} of {}", self.columns);
        match Entry::read(&self.body, entry_at(column)) {
            Some(entry) => view(&entry, &self.body, self.rows),
            // This cannot fail, because `check` has already validated every directory entry.
            None => unreachable!("column {column} was readable when the page was checked"),
        }
    }

    /// The directory entry that [`SealedRef::column`] will read, for prefetching. Empty if there is no such column.
    #[inline]
    pub fn column_entry_bytes(&self, column: usize) -> &[u8] {
        let at = entry_at(column);
        self.body
            .get(at..at + ENTRY_BYTES)
            .filter(|_| column < self.columns)
            .unwrap_or(&[])
    }

    /// The value of a column at a rank.
    pub fn value(&self, rank: usize, column: usize) -> ValueRef<'_> {
        self.column(column).value(rank)
    }

    /// The layout that the plain leaf was formatted with.
    pub fn layout(&self) -> &[u8] {
        slice_at(
            &self.body,
            self.layout_at(),
            u32_at(&self.body, LAYOUT_BYTES_AT) as usize,
        )
    }

    /// The body, uncompressed.
    pub fn body(&self) -> &[u8] {
        &self.body
    }

    /// The size of the uncompressed body in bytes.
    pub fn body_bytes(&self) -> usize {
        self.body.len()
    }

    /// Copies a borrowed body, so that the leaf can outlive its input.
    pub fn into_owned(self) -> SealedRef<'static> {
        SealedRef {
            header: self.header,
            body: Cow::Owned(self.body.into_owned()),
            rows: self.rows,
            capacity: self.capacity,
            columns: self.columns,
            shape: self.shape,
        }
    }

    fn layout_at(&self) -> usize {
        entry_at(self.columns)
    }
}

impl Columns for SealedRef<'_> {
    fn column_count(&self) -> usize {
        self.columns
    }

    fn column_type(&self, column: usize) -> DataType {
        self.column(column).data_type
    }
}

pub(super) fn entry_at(column: usize) -> usize {
    ENTRIES_AT + column * ENTRY_BYTES
}

pub(super) fn view<'b>(entry: &Entry, body: &'b [u8], rows: usize) -> SealedColumn<'b> {
    let array = |at: u32, count: usize, width: usize| PackedArray {
        width,
        bytes: slice_at(body, at as usize, count * width),
    };
    let data = |count| array(entry.data_at, count, entry.width.into());
    let len = entry.dictionary_len as usize;
    let bytes = || slice_at(body, entry.bytes_at as usize, entry.bytes_len as usize);
    let data = match entry.encoding {
        Encoding::Packed => SealedData::Packed {
            base: entry.base,
            offsets: data(rows),
        },
        Encoding::Dictionary => {
            let native = entry.data_type.fixed_width().unwrap_or(0);
            SealedData::Dictionary {
                codes: data(rows),
                values: array(entry.dictionary_at, len, native),
                len,
            }
        }
        Encoding::Var => SealedData::Var {
            offsets: data(rows + 1),
            bytes: bytes(),
        },
        Encoding::VarDictionary => {
            let offsets = array(entry.dictionary_at, len + 1, entry.offset_width.into());
            SealedData::VarDictionary {
                codes: data(rows),
                offsets,
                bytes: bytes(),
                len,
            }
        }
    };
    SealedColumn {
        id: entry.id,
        data_type: entry.data_type,
        zone: entry.zone,
        nulls: Entry::bitmap(body, entry.nulls_at, rows),
        overflow: Entry::bitmap(body, entry.overflow_at, rows),
        data,
    }
}
