//! The redo log: its records and their encodings, timelines, and the function that applies a record to a page.
//!
//! The crate has no I/O, clock, threads or randomness. All input bytes are validated, and a [`RedoError`] reports the
//! expected and the actual value. Numbers in brackets refer to `docs/design/invariants.md`.
//!
//! # Terms
//!
//! - An *op* is a change to one page. A *record* is an op with an LSN.
//! - A record's *origin* is the volume that wrote it. A clone shares its parent's records, so only the pair (origin,
//!   LSN) is unique.
//! - A record's *back links* are the LSNs of the previous records for its page and for its protection group.
//! - An *MTR* (mini-transaction) is an atomic run of records. Its last record is a *CPL* (consistency point).
//! - A *timeline* ([`History`]) lists the records that are valid for a volume.
//! - An *initializing* op (`initializes_page`) replaces a page's whole content, so no earlier record is needed.
//! - A *protection group* is the set of storage copies that hold one fixed-size range of the volume's pages.
//! - The *VDL* (volume durable LSN) is the last CPL up to which every record is durable.
//! - A *backtrack* rewinds a volume in place to an earlier commit.
//! - A *blob* is an immutable file of pages, stored outside the log. A *reference* record initializes a page from one.
//! - A row's *rank* is its index in key order within a leaf.
//!
//! # Modules
//!
//! | Module | Subject |
//! |---|---|
//! | [`history`] | timelines, and the branching used by recovery, backtrack, clone and restore [3] |
//! | [`op`], `list` | page changes and their encoding |
//! | [`record`] | an op with its LSN, origin and back links |
//! | [`mtr`] | a mini-transaction before it has LSNs [6] |
//! | [`batch`] | the compact encoding of the records sent to one protection group |
//! | [`apply`] | applying records to pages, for the writer, storage nodes, replicas and restore [5] |
//! | [`varint`] | variable-length integers and a bounds-checked reader |

#![forbid(unsafe_code)]

pub mod apply;
pub mod batch;
mod error;
pub mod history;
mod list;
pub mod mtr;
pub mod op;
pub mod record;
pub mod varint;

pub use apply::{
    apply, apply_in_place, apply_op, apply_op_in_place, apply_reference, edit_run, patch_leaf,
};
pub use batch::PgBatch;
pub use error::RedoError;
pub use history::{CommitPoint, History, Interval};
pub use list::{EntriesRef, RowsRef};
pub use mtr::{Mtr, MtrRecord, Prev};
pub use op::{BlobId, Op};
pub use record::{PgId, Record};
