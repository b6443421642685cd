//! Stores the records of vector indexes. `docs/design/search-indexes.md` has the design.
//!
//! A commit only queues the nodes that it adds and removes. The driver's linker works off the queue in MTRs of its own,
//! and a search reads both the queue and the linked nodes. So at every LSN, each row is in at least one of the two.
//!
//! A record that is too long for a leaf is cut into parts. Every part but the last has the greatest size.

mod read;
mod write;

pub use read::{Queued, VectorReader, VectorStep};
pub use write::{LinkerVersion, RecordChange};
