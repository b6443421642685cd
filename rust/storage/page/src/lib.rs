//! The data formats of the database: types, values, keys, rows and pages. The crate has no I/O, clock or threads.
//!
//! `docs/reference/formats/page.md` draws the layouts, and `docs/design/encodings.md` explains them. Numbers in
//! brackets refer to `docs/design/invariants.md`.
//!
//! # Terms
//!
//! | Term | Meaning |
//! |---|---|
//! | Plain page | The fixed-size, updatable form of a page: a [`Page`]. |
//! | Sealed page | The compact, read-only form, with packed columns. |
//! | Column run | Several leaves of a bulk load, stored together column by column. |
//! | Excerpt | A small leaf that holds a few adjacent rows of another leaf. |
//! | Rank | A row's index in key order within its leaf. |
//! | Slot | A row's physical index in each column array of a plain leaf. |
//! | Cell | One value in its stored form. |
//! | Heap | The part of a page that holds variable-length values. |
//! | Layout | The encoded description of a leaf: schema version, capacity, columns and key. |
//! | Zone | A zone map entry: the bounds of a column's values. It is unrelated to availability zones. |
//! | Shape | A hash of column ids and types. |
//! | Extent | A run of consecutive pages, the unit in which a table or an index gets space. |
//! | Object | A table or an index. |
//!
//! # Guarantees
//!
//! - Stored bytes are validated. [`Page::from_disk`] checks magic, format, page id, length and CRC \[7\], and
//!   [`Page::to_disk`] sets the CRC. [`unseal`] and [`seal`] do the same for sealed pages.
//! - Views read a page without copying, and take a few nanoseconds to create: [`LeafRef`], [`InnerRef`],
//!   [`OverflowView`], [`ExtentRef`]. An inconsistent page yields wrong values, never a panic. `verify` detects it.
//! - Writers change a page in place: [`LeafMut`], [`InnerMut`], [`ExtentMut`]. They take ranks and positions, never
//!   byte offsets. The same calls on pages with equal content give equal content. Whether a change fits depends only on
//!   live data, not on holes in the heap. A failed change leaves the page unchanged.
//! - A leaf stores its column types and key order, so redo records can be applied without the catalog.
//! - Redo records carry rows and updates in their own encoding: [`encode_row`], [`encode_changes`].
//! - Encoded keys sort bytewise in the order of their rows: [`encode_key`].
//!
//! # Modules
//!
//! | Modules | Subject |
//! |---|---|
//! | `types`, `value`, `cell`, `ids` | column types, values and identifiers |
//! | `schema`, `evolve`, `shape` | table schemas and schema changes |
//! | `key`, `row`, `row_batch` | key and row encodings |
//! | `page`, `header`, `spare` | the page buffer, its header, and buffer reuse |
//! | `leaf`, `inner`, `overflow`, `extent` | the kinds of page |
//! | `sealed`, `zone` | sealed pages, column runs and zone maps |
//! | `bytes_at`, `crc`, `varint`, `splitmix`, `prefetch`, `wire`, `error` | low-level helpers and errors |
//! | `injected_bug` | bugs that the simulator injects to test its checkers |
//! | `mark`, `invariant` | situations that the simulator's scripts wait for; assertions of the numbered invariants |

mod bytes_at;
mod cell;
mod crc;
mod error;
mod evolve;
mod extent;
mod header;
mod ids;
pub mod injected_bug;
mod inner;
mod invariant;
mod key;
mod leaf;
pub mod mark;
mod overflow;
mod page;

mod prefetch;
mod row;
mod row_batch;
mod schema;
mod sealed;
mod shape;
mod spare;
mod splitmix;
mod types;
mod value;
mod varint;
pub mod wire;
mod zone;

pub use bytes_at::{array_at, u16_at, u32_at, u64_at};
pub use crc::{crc32c, crc32c_append};
pub use error::{PageError, RowError, RowTooWide};
pub use evolve::{ColumnMap, EvolveError, MapError, decode_value, encode_value, widen, widens};
pub use extent::{
    EXTENT_PAGES_MAX, ExtentEntry, ExtentMut, ExtentRef, ExtentState, Geometry, format_extent_map,
};
pub use header::{HEADER_BYTES, MAGIC};
pub use ids::{Lsn, ObjectId, PageId, VolumeId};
pub use inner::{InnerMut, InnerRef, format_inner};
pub use key::{
    KEY_BYTES_MAX, KeyBound, KeyBuf, KeyError, decode_bound, decode_key, encode_key,
    encode_key_from, encode_key_values, encode_part, prefix_end,
};
pub use leaf::{
    LeafMut, LeafRef, VarCell, VarColumn, fill_rows, find_rows, format_leaf, leaf_capacity,
    leaf_heap_bytes, leaf_layout, leaf_upgrade, row_heap_max, upgrade_leaf,
};
pub use overflow::{OverflowView, chunk_capacity, format_overflow, inline_limit};
pub use page::{Page, PageKind, is_page_bytes};
pub use prefetch::prefetch;
pub use row::{
    Change, Changes, Columns, RowValues, decode_row, encode_changes, encode_row, encode_row_from,
    encode_row_into, read_changes, read_row, row_heap_bytes,
};
pub use row_batch::RowBatch;
pub use schema::{Column, KeyPart, Schema, SchemaError, ValueError};
pub use sealed::{
    Compression, Opened, PackedArray, PackedColumn, PatchedLeaf, RowChange, RunEdits, RunHeader,
    RunLeaf, SEALED_HEADER_BYTES, SealedColumn, SealedData, SealedHeader, SealedRef, canonical,
    plan_blocks, run_header_bytes, seal, seal_block, seal_with, sealed_header, unseal,
};
pub use spare::{BufferReuseGuard, page_buffer};
pub use splitmix::SplitMix;
pub use types::{
    DATE_DAYS, DECIMAL_PRECISION_MAX, DataType, TIME_US_END, TIME_US_MAX, TIMESTAMP_US, decimal_max,
};
pub use value::{OverflowRef, Value, ValueRef};
pub use varint::{put_length_prefixed, put_varint, read_varint};
pub use zone::zone_prefix;
