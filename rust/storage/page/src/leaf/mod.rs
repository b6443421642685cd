//! Leaves: the rows of a B+tree, stored column by column within the page (PAX).
//!
//! ```text
//! header                                                                      64 bytes
//! leaf header     columns u16, capacity u16, rows u16, key parts u16,
//!                 heap low u32, heap live u32, heap start u32, zero u32       24
//! descriptors     per column: id u16, type code u8, flags u8 (1 nullable),
//!                 type parameter u16, zero u16, nulls at u16, values at u16   12 each
//! key parts       per part: column u16, + 0x8000 descending                    2 each
//! zone maps       per column: minimum and maximum, as ordered 8-byte prefixes 16 each
//! live bitmap     a bit per slot: holds a row
//! slot directory  per rank (key order): slot u16
//! per column      null bitmap (if nullable): a bit per slot, set = null
//!                 values by slot: fixed width, or heap offset u16, length u16
//!                 (bit 0x8000 of the length is set if the heap holds a reference to overflow pages)
//! --- heap start
//! free
//! --- heap low
//! heap            texts, bytes, json, references to overflow pages; grows down from the page's end
//! ```
//!
//! Regions after the key parts are 8-byte aligned. A row keeps its slot until it is deleted, so column data never
//! moves. An insert writes one slot of every column, and shifts only the end of the slot directory:
//!
//! ```text
//!                  key column, by slot   slot directory, by rank
//!   before         30 10                 1 0
//!   insert 20      30 10 20              1 2 0
//! ```
//!
//! The heap may have holes, which count as free space ([`LeafRef::fits`]). If a change fits but the contiguous free
//! space is too small, the heap is first compacted in key order. In the leaf header, `capacity` is the number of slots,
//! `heap start` and `heap low` are the page offsets marked above, and `heap live` is the total size of the values in
//! use. In a descriptor, `nulls at` and `values at` are the page offsets of the column's two arrays.

mod compact;
mod excerpt;
mod fill;
mod find_rows;
mod layout;
mod leading_numbers;
mod read;
mod search;
mod upgrade;
mod var_column;
mod verify;
mod write;

pub use fill::fill_rows;
pub(crate) use fill::{Cells, ColumnBuffers, LeafFiller, pointer};
pub use find_rows::find_rows;
pub(crate) use layout::{
    VALUE_BYTES_MAX, heap_start, layout_capacity, layout_columns, layout_for, new_leaf,
};
pub use layout::{format_leaf, leaf_capacity, leaf_heap_bytes, leaf_layout, row_heap_max};
pub use read::LeafRef;
pub use upgrade::{leaf_upgrade, upgrade_leaf};
pub use var_column::{VarCell, VarColumn};
pub use write::LeafMut;
