//! Computes the offsets of a leaf's regions, and formats new leaves.
//!
//! A *layout* is the encoded description from which a leaf is formatted: schema version, capacity, columns and key.

use crate::bytes_at::{array_at, bit_at, put, put_u16, put_u32, put_u64, u16_at, u32_at};
use crate::cell::{code, width_of};
use crate::error::{PageError, RowTooWide};
use crate::header::HEADER_BYTES;
use crate::ids::{ObjectId, PageId};
use crate::page::{Page, PageKind};
use crate::schema::Schema;
use crate::types::DataType;
use crate::zone::ZONE_EMPTY;

const COLUMNS_AT: usize = HEADER_BYTES;
const CAPACITY_AT: usize = COLUMNS_AT + 2;
pub(super) const LEN_AT: usize = CAPACITY_AT + 2;
const KEY_PARTS_AT: usize = LEN_AT + 2;
pub(super) const HEAP_LOW_AT: usize = KEY_PARTS_AT + 2;
pub(super) const HEAP_LIVE_AT: usize = HEAP_LOW_AT + 4;
const HEAP_START_AT: usize = HEAP_LIVE_AT + 4;
const DESCRIPTORS_AT: usize = HEAP_START_AT + 8;
const DESCRIPTOR_BYTES: usize = 12;
const ZONE_BYTES: usize = 16;
const FLAG_NULLABLE: u8 = 1;
const DESCENDING: u16 = 0x8000;

/// The size of a heap pointer: offset and length.
pub(super) const POINTER_BYTES: usize = 4;
/// Set in a pointer's length if the heap holds a reference to overflow pages instead of the value.
pub(super) const OVERFLOW_FLAG: u16 = 0x8000;
/// The maximum length of a value in the heap.
pub(crate) const VALUE_BYTES_MAX: usize = OVERFLOW_FLAG as usize - 1;

// Layout bytes: schema version u32, capacity u16, columns u16, key parts u16, then per column id u16, type code u8,
// flags u8 (1 = nullable), type parameter u16, then per key part its column index u16 (+ 0x8000 if descending).
const LAYOUT_CAPACITY_AT: usize = 4;
const LAYOUT_HEADER_BYTES: usize = 10;
const LAYOUT_COLUMN_BYTES: usize = 6;

/// The counts and region offsets of one leaf, computed from its leaf header.
#[derive(Clone, Copy, Debug)]
pub(super) struct LeafRegions {
    pub(super) columns: usize,
    pub(super) capacity: usize,
    pub(super) len: usize,
    pub(super) key_parts: usize,
    pub(super) zones_at: usize,
    pub(super) live_at: usize,
    pub(super) slots_at: usize,
    pub(super) heap_start: usize,
}

/// One column's descriptor.
#[derive(Clone, Copy, Debug)]
pub(super) struct Descriptor {
    pub(super) id: u16,
    pub(super) code: u8,
    pub(super) nullable: bool,
    pub(super) param: u16,
    /// The offset of the null bitmap, or 0 if the column is not nullable.
    pub(super) nulls_at: usize,
    pub(super) values_at: usize,
}

impl Descriptor {
    #[inline(always)]
    pub(super) fn is_var(&self) -> bool {
        matches!(self.code, code::TEXT | code::BYTES | code::JSON)
    }

    pub(super) fn data_type(&self) -> DataType {
        DataType::from_code(self.code, self.param).unwrap_or_else(|| fallback_type(self.code))
    }

    /// The width of a value in bytes, or `None` if it is variable.
    #[inline(always)]
    pub(super) fn width(&self) -> Option<usize> {
        width_of(self.code)
    }

    /// Bytes per slot in the column's values.
    #[inline(always)]
    pub(super) fn slot_bytes(&self) -> usize {
        self.width().unwrap_or(POINTER_BYTES)
    }

    #[inline(always)]
    pub(super) fn is_null(&self, bytes: &[u8], slot: usize) -> bool {
        self.nullable && bit_at(bytes, self.nulls_at, slot)
    }
}

/// The type to use when a descriptor's parameter is invalid, so that the stored values stay readable.
#[cold]
fn fallback_type(code: u8) -> DataType {
    let param = u16::from(code == code::DECIMAL);
    DataType::from_code(code, param).unwrap_or(DataType::Bytes)
}

impl LeafRegions {
    /// Reads and validates the leaf header.
    #[inline]
    pub(super) fn of(page: &Page) -> Result<LeafRegions, PageError> {
        page.expect_kind(PageKind::Leaf)?;
        let bytes = page.bytes();
        let columns = usize::from(u16_at(bytes, COLUMNS_AT));
        let capacity = usize::from(u16_at(bytes, CAPACITY_AT));
        let len = usize::from(u16_at(bytes, LEN_AT));
        let key_parts = usize::from(u16_at(bytes, KEY_PARTS_AT));
        let heap_start = u32_at(bytes, HEAP_START_AT) as usize;
        let shape = LeafRegions {
            len,
            heap_start,
            ..LeafRegions::plan(columns, key_parts, capacity)
        };
        let is_possible = columns > 0 && len <= capacity && heap_start <= bytes.len();
        if !is_possible || shape.columns_at() > heap_start {
            return Err(shape.corruption_error(page.id(), bytes.len()));
        }
        Ok(shape)
    }

    #[cold]
    fn corruption_error(&self, page: PageId, page_bytes: usize) -> PageError {
        let wrong = |what, expected, got| PageError::corrupt(page, what, expected, got);
        if self.columns == 0 {
            return wrong("columns of a leaf, at least", 1, 0);
        }
        if self.len > self.capacity {
            return wrong(
                "rows of a leaf, at most its capacity",
                self.capacity,
                self.len,
            );
        }
        if self.heap_start > page_bytes {
            return wrong(
                "start of a leaf's heap, at most the page's end",
                page_bytes,
                self.heap_start,
            );
        }
        wrong(
            "end of a leaf's slot directory, at most the heap's start",
            self.heap_start,
            self.columns_at(),
        )
    }

    /// Computes the offsets of the regions that precede the columns.
    #[inline(always)]
    fn plan(columns: usize, key_parts: usize, capacity: usize) -> LeafRegions {
        let zones_at = align8(key_parts_at(columns) + key_parts * 2);
        let live_at = zones_at + columns * ZONE_BYTES;
        let slots_at = live_at + align8(capacity.div_ceil(8));
        LeafRegions {
            columns,
            capacity,
            len: 0,
            key_parts,
            zones_at,
            live_at,
            slots_at,
            heap_start: 0,
        }
    }

    /// Where the slot directory ends and the columns begin.
    #[inline(always)]
    pub(super) fn columns_at(&self) -> usize {
        self.slots_at + align8(self.capacity * 2)
    }

    #[inline(always)]
    pub(super) fn descriptor(&self, bytes: &[u8], column: usize) -> Descriptor {
        let raw: [u8; DESCRIPTOR_BYTES] =
            array_at(bytes, DESCRIPTORS_AT + column * DESCRIPTOR_BYTES);
        Descriptor {
            id: u16::from_le_bytes([raw[0], raw[1]]),
            code: raw[2],
            nullable: raw[3] & FLAG_NULLABLE != 0,
            param: u16::from_le_bytes([raw[4], raw[5]]),
            nulls_at: usize::from(u16::from_le_bytes([raw[8], raw[9]])),
            values_at: usize::from(u16::from_le_bytes([raw[10], raw[11]])),
        }
    }

    /// Returns a key part as (column index, is descending), without validation.
    #[inline(always)]
    pub(super) fn stored_key_part(&self, bytes: &[u8], part: usize) -> (usize, bool) {
        let raw = u16_at(bytes, key_parts_at(self.columns) + part * 2);
        (usize::from(raw & !DESCENDING), raw & DESCENDING != 0)
    }

    /// Returns a key part as (column index, is descending). The index is clamped to the valid range.
    #[inline(always)]
    pub(super) fn key_part(&self, bytes: &[u8], part: usize) -> (usize, bool) {
        let (column, descending) = self.stored_key_part(bytes, part);
        (column.min(self.columns - 1), descending)
    }

    #[inline(always)]
    pub(super) fn zone_at(&self, column: usize) -> usize {
        self.zones_at + column * ZONE_BYTES
    }

    #[inline(always)]
    pub(super) fn slot_at(&self, rank: usize) -> usize {
        self.slots_at + rank * 2
    }
}

const fn align8(bytes: usize) -> usize {
    bytes.next_multiple_of(8)
}

const fn key_parts_at(columns: usize) -> usize {
    DESCRIPTORS_AT + columns * DESCRIPTOR_BYTES
}

/// Lays out the column arrays and returns their end. Calls `on_column` with each column's index, null bitmap offset (0
/// if none) and values offset.
fn plan_columns(
    shape: &LeafRegions,
    columns: impl Iterator<Item = (DataType, bool)>,
    mut on_column: impl FnMut(usize, usize, usize),
) -> usize {
    let mut at = shape.columns_at();
    for (index, (data_type, nullable)) in columns.enumerate() {
        let nulls_at = if nullable { at } else { 0 };
        at += if nullable {
            align8(shape.capacity.div_ceil(8))
        } else {
            0
        };
        on_column(index, nulls_at, at);
        at += align8(shape.capacity * data_type.fixed_width().unwrap_or(POINTER_BYTES));
    }
    at
}

fn heap_start_of(schema: &Schema, capacity: usize) -> usize {
    let shape = LeafRegions::plan(schema.columns().len(), schema.key().len(), capacity);
    plan_columns(
        &shape,
        schema
            .columns()
            .iter()
            .map(|column| (column.data_type, column.nullable)),
        |_, _, _| {},
    )
}

/// The maximum heap bytes of one row. Values move to overflow pages until the row is within this limit. Two such rows
/// fit into any leaf whose capacity comes from [`leaf_capacity`].
pub const fn row_heap_max(page_bytes: usize) -> usize {
    page_bytes / 8
}

/// The number of slots for a leaf, given the mean size of a row's variable-length values. It is at least 2. If the
/// schema has variable-length columns, at least a quarter of the page is reserved for the heap.
pub fn leaf_capacity(
    schema: &Schema,
    page_bytes: usize,
    mean_var_bytes_per_row: usize,
) -> Result<u16, RowTooWide> {
    let has_var = schema
        .columns()
        .iter()
        .any(|column| column.data_type.fixed_width().is_none());
    let heap_min = if has_var {
        row_heap_max(page_bytes) * 2
    } else {
        0
    };
    let needed = |capacity: usize| {
        let mean = if has_var {
            mean_var_bytes_per_row.saturating_mul(capacity)
        } else {
            0
        };
        heap_start_of(schema, capacity).saturating_add(heap_min.max(mean))
    };
    // The minimum heap holds any two rows, so only the fixed-width parts decide whether a layout exists.
    let least = heap_start_of(schema, 2) + heap_min;
    if least > page_bytes {
        return Err(RowTooWide {
            expected: least,
            got: page_bytes,
        });
    }
    let (mut fits, mut too_many) = (2, page_bytes.min(usize::from(u16::MAX)) + 1);
    while fits + 1 < too_many {
        let middle = fits.midpoint(too_many);
        if needed(middle) <= page_bytes {
            fits = middle
        } else {
            too_many = middle
        }
    }
    Ok(fits as u16)
}

/// The heap size of a leaf with this capacity.
pub fn leaf_heap_bytes(schema: &Schema, capacity: u16, page_bytes: usize) -> usize {
    page_bytes.saturating_sub(heap_start_of(schema, usize::from(capacity)))
}

/// Encodes the layout for a record that formats a leaf: schema version, capacity, columns and key.
pub fn leaf_layout(schema: &Schema, capacity: u16) -> Vec<u8> {
    let columns = schema.columns();
    let mut layout = Vec::with_capacity(
        LAYOUT_HEADER_BYTES + columns.len() * LAYOUT_COLUMN_BYTES + schema.key().len() * 2,
    );
    layout.extend_from_slice(&schema.version.to_le_bytes());
    layout.extend_from_slice(&capacity.to_le_bytes());
    layout.extend_from_slice(&(columns.len() as u16).to_le_bytes());
    layout.extend_from_slice(&(schema.key().len() as u16).to_le_bytes());
    for column in columns {
        layout.extend_from_slice(&column.id.to_le_bytes());
        layout.push(column.data_type.code());
        layout.push(u8::from(column.nullable) * FLAG_NULLABLE);
        layout.extend_from_slice(&column.data_type.param().to_le_bytes());
    }
    for part in schema.key() {
        let flag = if part.descending { DESCENDING } else { 0 };
        layout.extend_from_slice(&(part.column | flag).to_le_bytes());
    }
    layout
}

/// The length of the layout at the start of `bytes`, according to its counts.
pub(super) fn layout_bytes(bytes: &[u8]) -> usize {
    let count = |at| usize::from(u16_at(bytes, at));
    LAYOUT_HEADER_BYTES + count(6) * LAYOUT_COLUMN_BYTES + count(8) * 2
}

/// The layout bytes that this leaf was formatted with.
pub(super) fn layout_of(page: &Page, shape: &LeafRegions) -> Vec<u8> {
    let bytes = page.bytes();
    let mut layout = Vec::new();
    layout.extend_from_slice(&page.schema_version().to_le_bytes());
    for count in [shape.capacity, shape.columns, shape.key_parts] {
        layout.extend_from_slice(&(count as u16).to_le_bytes());
    }
    for column in 0..shape.columns {
        let at = DESCRIPTORS_AT + column * DESCRIPTOR_BYTES;
        layout.extend_from_slice(&array_at::<LAYOUT_COLUMN_BYTES>(bytes, at));
    }
    for part in 0..shape.key_parts {
        let at = key_parts_at(shape.columns) + part * 2;
        layout.extend_from_slice(&array_at::<2>(bytes, at));
    }
    layout
}

/// Initializes `page` as an empty leaf with this layout. An invalid layout leaves the page unchanged.
pub fn format_leaf(page: &mut Page, object: ObjectId, layout: &[u8]) -> Result<(), PageError> {
    *page = new_leaf(page.id(), page.bytes().len(), object, layout)?;
    Ok(())
}

/// Creates an empty leaf with this layout.
pub(crate) fn new_leaf(
    id: PageId,
    page_bytes: usize,
    object: ObjectId,
    layout: &[u8],
) -> Result<Page, PageError> {
    let (layout, shape) = Layout::plan(id, layout)?;
    let heap_start = shape.heap_start;
    if heap_start > page_bytes {
        return Err(PageError::corrupt(
            id,
            "end of a layout's columns, at most the page's end",
            page_bytes,
            heap_start,
        ));
    }
    let mut page = Page::new(
        id,
        page_bytes,
        PageKind::Leaf,
        object,
        layout.schema_version,
    );
    let bytes = page.bytes_mut();
    put_u16(bytes, COLUMNS_AT, layout.columns as u16);
    put_u16(bytes, CAPACITY_AT, layout.capacity as u16);
    put_u16(bytes, KEY_PARTS_AT, layout.key_parts as u16);
    put_u32(bytes, HEAP_LOW_AT, page_bytes as u32);
    put_u32(bytes, HEAP_START_AT, heap_start as u32);
    put(bytes, key_parts_at(layout.columns), layout.raw_key_parts());
    plan_columns(&shape, layout.types(), |column, nulls_at, values_at| {
        let at = DESCRIPTORS_AT + column * DESCRIPTOR_BYTES;
        put(bytes, at, layout.raw_column(column));
        put_u16(bytes, at + 8, nulls_at as u16);
        put_u16(bytes, at + 10, values_at as u16);
    });
    for column in 0..layout.columns {
        reset_zone(bytes, &shape, column);
    }
    Ok(page)
}

/// Computes the offset at which the heap begins in a leaf with this layout.
pub(crate) fn heap_start(id: PageId, layout: &[u8]) -> Result<usize, PageError> {
    Layout::plan(id, layout).map(|(_, shape)| shape.heap_start)
}

/// The id, type and nullability of each column of a layout.
pub(crate) fn layout_columns(
    id: PageId,
    raw: &[u8],
) -> Result<Vec<(u16, DataType, bool)>, PageError> {
    let layout = Layout::parse(id, raw)?;
    let column =
        |(index, (data_type, nullable))| (u16_at(layout.raw_column(index), 0), data_type, nullable);
    Ok(layout.types().enumerate().map(column).collect())
}

/// The number of slots in a layout.
pub(crate) fn layout_capacity(layout: &[u8]) -> u16 {
    u16_at(layout, LAYOUT_CAPACITY_AT)
}

/// A copy of `layout` with a different capacity.
pub(crate) fn layout_for(layout: &[u8], capacity: u16) -> Vec<u8> {
    let mut layout = layout.to_vec();
    put_u16(&mut layout, LAYOUT_CAPACITY_AT, capacity);
    layout
}

pub(super) fn reset_zone(bytes: &mut [u8], shape: &LeafRegions, column: usize) {
    put_u64(bytes, shape.zone_at(column), ZONE_EMPTY.0);
    put_u64(bytes, shape.zone_at(column) + 8, ZONE_EMPTY.1);
}

/// A validated layout.
struct Layout<'a> {
    raw: &'a [u8],
    schema_version: u32,
    capacity: usize,
    columns: usize,
    key_parts: usize,
}

impl<'a> Layout<'a> {
    /// Parses a layout, and computes the regions of an empty leaf with it.
    fn plan(page: PageId, raw: &'a [u8]) -> Result<(Layout<'a>, LeafRegions), PageError> {
        let layout = Layout::parse(page, raw)?;
        let mut shape = LeafRegions::plan(layout.columns, layout.key_parts, layout.capacity);
        shape.heap_start = plan_columns(&shape, layout.types(), |_, _, _| {});
        Ok((layout, shape))
    }

    fn parse(page: PageId, raw: &'a [u8]) -> Result<Layout<'a>, PageError> {
        let count = |at| usize::from(u16_at(raw, at));
        let (capacity, columns, key_parts) = (count(LAYOUT_CAPACITY_AT), count(6), count(8));
        let layout = Layout {
            raw,
            schema_version: u32_at(raw, 0),
            capacity,
            columns,
            key_parts,
        };
        let expected = layout.key_parts_at() + key_parts * 2;
        if raw.len() != expected {
            return Err(PageError::corrupt(
                page,
                "bytes of a leaf's layout",
                expected,
                raw.len(),
            ));
        }
        if capacity == 0 || columns == 0 {
            return Err(PageError::corrupt(
                page,
                "capacity and columns of a leaf, at least",
                1,
                0,
            ));
        }
        layout.check_columns(page)?;
        Ok(layout)
    }

    fn check_columns(&self, page: PageId) -> Result<(), PageError> {
        for column in 0..self.columns {
            let raw = self.raw_column(column);
            let (code, param) = (raw[2], u16_at(raw, 4));
            if DataType::from_code(code, param).is_none() {
                return Err(PageError::corrupt(
                    page,
                    "type code of a column, at most",
                    usize::from(code::JSON),
                    usize::from(code),
                ));
            }
        }
        for part in 0..self.key_parts {
            let column = usize::from(u16_at(self.raw_key_parts(), part * 2) & !DESCENDING);
            if column >= self.columns {
                return Err(PageError::corrupt(
                    page,
                    "column of a key part, at most",
                    self.columns - 1,
                    column,
                ));
            }
        }
        Ok(())
    }

    fn key_parts_at(&self) -> usize {
        LAYOUT_HEADER_BYTES + self.columns * LAYOUT_COLUMN_BYTES
    }

    fn raw_column(&self, column: usize) -> &'a [u8] {
        let at = LAYOUT_HEADER_BYTES + column * LAYOUT_COLUMN_BYTES;
        &self.raw[at..at + LAYOUT_COLUMN_BYTES]
    }

    fn raw_key_parts(&self) -> &'a [u8] {
        &self.raw[self.key_parts_at()..]
    }

    /// Yields (type, nullable) for each column. Parsing has already validated the type codes.
    fn types(&self) -> impl Iterator<Item = (DataType, bool)> + '_ {
        (0..self.columns).map(|column| {
            let raw = self.raw_column(column);
            let data_type = DataType::from_code(raw[2], u16_at(raw, 4)).unwrap_or(DataType::Bytes);
            (data_type, raw[3] & FLAG_NULLABLE != 0)
        })
    }
}
