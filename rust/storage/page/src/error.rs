//! Errors in a page or in the bytes of a row.

use crate::ids::PageId;
use crate::page::PageKind;

/// A page cannot be read, or cannot be changed as asked. A failed change leaves the page as it was.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PageError {
    /// The input has the wrong length for a page.
    #[error("page {page}: expected {expected} bytes, got {got}")]
    Length {
        /// The page that was to be read.
        page: PageId,
        /// The page size in bytes.
        expected: usize,
        /// Bytes given.
        got: usize,
    },
    /// The magic number is wrong.
    #[error("page {page}: bad magic number: expected {expected:02x?}, got {got:02x?}")]
    Magic {
        /// The page that was to be read.
        page: PageId,
        /// The expected magic number.
        expected: [u8; 4],
        /// The bytes found.
        got: [u8; 4],
    },
    /// The page is of a format that this version does not read.
    #[error("page {page}: unsupported format version: expected {expected}, got {got}")]
    Format {
        /// The page that was to be read.
        page: PageId,
        /// The supported version.
        expected: u16,
        /// The version of the page.
        got: u16,
    },
    /// The bytes belong to a different page.
    #[error("page {page}: the stored bytes belong to page {got}")]
    Id {
        /// The page that was to be read.
        page: PageId,
        /// The page that was found.
        got: PageId,
    },
    /// The checksum does not match \[7\].
    #[error(
        "page {page}: checksum mismatch: expected CRC-32C {expected:08x} (computed), got {got:08x} (stored)"
    )]
    Crc {
        /// The corrupt page.
        page: PageId,
        /// Computed from the bytes.
        expected: u32,
        /// Stored in the page.
        got: u32,
    },
    /// The page is not of the kind that the operation is for.
    #[error("page {page}: expected a page of kind {expected}, got {got}")]
    Kind {
        /// The page.
        page: PageId,
        /// The kind needed.
        expected: PageKind,
        /// The page's actual kind.
        got: PageKind,
    },
    /// A field of the page has an invalid value.
    #[error("page {page}: {what}: expected {expected}, got {got}")]
    Corrupt {
        /// The page.
        page: PageId,
        /// A description of the field.
        what: &'static str,
        /// The value, or the bound, that it should have.
        expected: u64,
        /// The value it has.
        got: u64,
    },
    /// An index is out of range for the page.
    #[error("page {page}: out of range: expected {what} up to {max}, got {got}")]
    OutOfRange {
        /// The page.
        page: PageId,
        /// The kind of index: a rank, a position or an entry.
        what: &'static str,
        /// The largest valid index.
        max: usize,
        /// The requested index.
        got: usize,
    },
    /// The change does not fit.
    #[error("page {page} is full: {needed} {what} needed, {free} free")]
    Full {
        /// The page.
        page: PageId,
        /// The exhausted resource, such as rows or bytes.
        what: &'static str,
        /// The amount that the change needs.
        needed: usize,
        /// The amount available.
        free: usize,
    },
    /// The bytes of a row or of changes do not fit the page's columns.
    #[error("page {page}: {source}")]
    Row {
        /// The page.
        page: PageId,
        /// What is wrong with the bytes.
        source: RowError,
    },
}

impl PageError {
    /// Returns a function that attributes a [`RowError`] to `page`.
    #[inline]
    pub fn row(page: PageId) -> impl Fn(RowError) -> Self + Copy {
        move |source| PageError::Row { page, source }
    }

    /// Builds a [`PageError::Corrupt`].
    pub(crate) fn corrupt(page: PageId, what: &'static str, expected: usize, got: usize) -> Self {
        let (expected, got) = (expected as u64, got as u64);
        PageError::Corrupt {
            page,
            what,
            expected,
            got,
        }
    }

    /// Builds a [`PageError::Full`].
    pub(crate) fn full(page: PageId, what: &'static str, needed: usize, free: usize) -> Self {
        PageError::Full {
            page,
            what,
            needed,
            free,
        }
    }

    /// Builds a [`PageError::OutOfRange`].
    pub(crate) fn out_of_range(page: PageId, what: &'static str, max: usize, got: usize) -> Self {
        PageError::OutOfRange {
            page,
            what,
            max,
            got,
        }
    }

    /// Builds a [`PageError::Length`].
    pub(crate) fn length(page: PageId, expected: usize, got: usize) -> Self {
        PageError::Length {
            page,
            expected,
            got,
        }
    }
}

/// An encoded row or update is malformed, or does not match the columns.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RowError {
    /// The bytes end too early.
    #[error("row is truncated at byte {at}: expected {expected} more bytes, got {got}")]
    Truncated {
        /// The byte offset.
        at: usize,
        /// Bytes needed there.
        expected: usize,
        /// Bytes left there.
        got: usize,
    },
    /// A varint is too large, or not in its shortest form.
    #[error("row has a malformed varint at byte {at}")]
    Varint {
        /// The byte offset.
        at: usize,
    },
    /// Bytes are left over.
    #[error("row has trailing bytes: expected {expected} bytes, got {got}")]
    Trailing {
        /// The length that the row's values take.
        expected: usize,
        /// The length of the input.
        got: usize,
    },
    /// A non-nullable column is null.
    #[error("column {column} cannot be null")]
    Null {
        /// Index of the column.
        column: usize,
    },
    /// An update's new value has a different type than its column.
    #[error("column {column}: expected type code {expected}, got {got}")]
    Type {
        /// Index of the column.
        column: usize,
        /// The column's type code.
        expected: u8,
        /// The change's type code.
        got: u8,
    },
    /// A type code that does not exist.
    #[error("column {column}: unknown type code {got}")]
    TypeCode {
        /// Index of the column.
        column: usize,
        /// The code.
        got: u8,
    },
    /// A column index is out of range, or the indexes in an update do not ascend.
    #[error("column index {got} is out of range {min}..{end}")]
    Column {
        /// The smallest index that may come here.
        min: usize,
        /// Number of columns.
        end: usize,
        /// The index.
        got: usize,
    },
    /// A value has an invalid length.
    #[error("column {column}: expected a value of at most {max} bytes, got {got}")]
    ValueLength {
        /// Index of the column.
        column: usize,
        /// The maximum length in bytes.
        max: usize,
        /// The length found.
        got: u64,
    },
    /// A text or json value that is not UTF-8.
    #[error("column {column}: invalid UTF-8 at byte {at}")]
    Utf8 {
        /// Index of the column.
        column: usize,
        /// The byte offset in the value.
        at: usize,
    },
    /// A byte for a bool that is neither 0 nor 1.
    #[error("column {column}: expected 0 or 1 for a bool, got {got}")]
    Bool {
        /// Index of the column.
        column: usize,
        /// The byte.
        got: u8,
    },
    /// A key value is in overflow pages, where it could not be compared.
    #[error("primary key column {column} cannot be stored in overflow pages")]
    KeyOverflow {
        /// Index of the column.
        column: usize,
    },
    /// An update would change the row's key, which requires a delete and an insert instead.
    #[error("cannot update primary key column {column}")]
    KeyChanged {
        /// Index of the column.
        column: usize,
    },
}

/// A schema's rows cannot be laid out in pages of this size.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "rows are too wide: two rows and their column descriptors take {expected} bytes, but a page has {got}"
)]
pub struct RowTooWide {
    /// The page size that would be needed.
    pub expected: usize,
    /// The actual page size.
    pub got: usize,
}
