//! Errors from decoding or applying records, batches and timelines.

use aurora_page::{Lsn, PageError, PageId};

use crate::BlobId;

/// Bytes that do not parse, or a record that does not fit the page it is applied to.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RedoError {
    /// The bytes end too early.
    #[error("{what} is truncated at byte {at}: expected {needed} more bytes, got {got}")]
    Truncated {
        /// What was being read.
        what: &'static str,
        /// The byte offset.
        at: usize,
        /// How many bytes the next field needs.
        needed: usize,
        /// How many bytes remain.
        got: usize,
    },
    /// An integer that is too long, or not in its shortest form.
    #[error("{what} has a malformed integer at byte {at}")]
    BadVarint {
        /// What was being read.
        what: &'static str,
        /// Where the integer begins.
        at: usize,
    },
    /// Extra bytes follow the encoded value.
    #[error("{what} has {got} trailing bytes")]
    TrailingBytes {
        /// What was being read.
        what: &'static str,
        /// How many bytes are left over.
        got: usize,
    },
    /// A tag, flag or format number that this version does not know.
    #[error("{what} has an unknown {field}: expected {expected}, got {got}")]
    Unknown {
        /// What was being read.
        what: &'static str,
        /// The field.
        field: &'static str,
        /// The supported values.
        expected: &'static str,
        /// What was found.
        got: u64,
    },
    /// A number that its field cannot hold.
    #[error("{what} has {field} = {got}, which is out of range")]
    OutOfRange {
        /// What was being read.
        what: &'static str,
        /// The field.
        field: &'static str,
        /// What was found.
        got: u64,
    },
    /// Numbers that contradict each other (an LSN not above its predecessor, intervals that overlap).
    #[error("{what}: {field} must be {expected}, got {got}")]
    Order {
        /// What was being read.
        what: &'static str,
        /// The field.
        field: &'static str,
        /// The relation that should hold.
        expected: &'static str,
        /// What was found.
        got: u64,
    },
    /// The record is for another page.
    #[error("record {lsn} is for page {expected}, but was applied to page {got}")]
    WrongPage {
        /// The record.
        lsn: Lsn,
        /// The page that the record is for.
        expected: PageId,
        /// The page that the record was applied to.
        got: PageId,
    },
    /// The record does not follow the page's newest change [5].
    #[error(
        "record {lsn} of page {page} follows page LSN {expected}, but the page is at LSN {got}"
    )]
    WrongPrev {
        /// The page.
        page: PageId,
        /// The record.
        lsn: Lsn,
        /// The page LSN that the record follows.
        expected: Lsn,
        /// The LSN that the page has.
        got: Lsn,
    },
    /// An initializing record has a back link to an earlier record of its page.
    #[error(
        "record {lsn} initializes page {page}, so it cannot have a predecessor, but it links to LSN {got}"
    )]
    InitHasBackLink {
        /// The page.
        page: PageId,
        /// The record.
        lsn: Lsn,
        /// The LSN in the record's back link.
        got: Lsn,
    },
    /// The page's content is page `index` of a blob, which only the caller can fetch.
    #[error("the page is stored as page {index} of blob {blob}, which must be fetched first")]
    NeedsBlob {
        /// The blob.
        blob: BlobId,
        /// The page's index in the blob.
        index: u32,
    },
    /// The page is corrupt, or the change is invalid for it.
    #[error(transparent)]
    Page(#[from] PageError),
}
