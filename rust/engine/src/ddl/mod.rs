//! Schema changes within a transaction. Nobody else sees them before the commit, and a rollback leaves nothing.
//!
//! ```text
//!   draft            locks a table against writers; the transaction gets a private copy of its definition
//!   change_schema    replaces that copy, and converts the rows in the write buffer
//!   scratch table    a new tree under a hidden name, committed at once and filled by a bulk load if it is large
//!   adopt_table      a draft takes over a scratch table's trees, for a new, truncated or rewritten table
//!   adopt_index      a draft takes a scratch table's tree as an index
//!   commit           one MTR rewrites the catalog and applies the rows (`write::publish`)
//! ```
//! A lock keeps each scratch table alive. `Engine::sweep` drops those whose lock is gone, as after a rollback or a
//! crash.
//!
//! The engine does not check stored rows against a new constraint by itself: the caller runs a [`RowScan`] for that. A
//! step that fails may leave some drafts changed, so the caller also sets a savepoint first.

mod annotate;
mod change;
mod draft;
mod encoded_rows;
mod level_10;
mod mirror;
mod posting_sorter;
mod scan;
mod scratch;
mod settle;

pub use annotate::AnnotationChange;
pub use change::SchemaChange;
pub use encoded_rows::EncodedRows;
pub use posting_sorter::{PostingSorter, SortedPostings};
pub use scan::RowScan;
pub use settle::UncheckedWrites;
