//! Column runs: adjacent leaves of a bulk load, stored column by column.
//!
//! ```text
//!   header     the leaves, each column's encoding, and the offsets of its slices
//!   column 0   | slice of leaf 0 | slice of leaf 1 | ... |      a chunk, with its own CRC
//!   column 1   | slice of leaf 0 | slice of leaf 1 | ... |
//! ```
//!
//! A scan reads the header and the chunks that it needs. A point read needs one slice of every chunk, so each leaf has
//! a CRC over its slices too. `docs/reference/formats/page.md` specifies the format.

mod bits;
mod column;
mod edits;
mod head;
mod read;
mod write;

pub use column::PackedColumn;
pub use edits::{RowChange, RunEdits};
pub use head::{RunHeader, RunLeaf, run_header_bytes};
pub use write::{plan_blocks, seal_block};
