//! A page in memory, in its plain (fixed-size, updatable) form, and accessors for its header fields.

use std::fmt;

use crate::bytes_at::{array_at, put, put_u16, put_u32, put_u64, u16_at, u32_at, u64_at};
use crate::error::PageError;
use crate::header::{
    CRC_AT, FORMAT_AT, FORMAT_VERSION, KIND_AT, LSN_AT, MAGIC, OBJECT_AT, ORIGIN_AT, PAGE_BYTES_AT,
    PAGE_ID_AT, PREV_LSN_AT, SCHEMA_VERSION_AT, page_crc, stored_crc,
};
use crate::ids::{Lsn, ObjectId, PageId, VolumeId};
use crate::spare;

/// What a page holds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[repr(u8)]
pub enum PageKind {
    /// Never written, or freed.
    Free = 0,
    /// Rows of a B+tree.
    Leaf = 1,
    /// Separators and children of a B+tree.
    Inner = 2,
    /// A piece of a value too large for a leaf.
    Overflow = 3,
    /// Which extents belong to which object.
    ExtentMap = 4,
}

impl PageKind {
    /// The kind with this code.
    pub const fn from_code(code: u8) -> Option<PageKind> {
        match code {
            0 => Some(PageKind::Free),
            1 => Some(PageKind::Leaf),
            2 => Some(PageKind::Inner),
            3 => Some(PageKind::Overflow),
            4 => Some(PageKind::ExtentMap),
            _ => None,
        }
    }
}

impl fmt::Display for PageKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PageKind::Free => "free",
            PageKind::Leaf => "leaf",
            PageKind::Inner => "inner",
            PageKind::Overflow => "overflow",
            PageKind::ExtentMap => "extent map",
        })
    }
}

/// Whether this is a valid page size. Volumes use 16, 32 or 64 KiB. The format allows sizes down to 1 KiB, so that
/// tests and simulations can fill pages quickly.
pub const fn is_page_bytes(page_bytes: usize) -> bool {
    page_bytes.is_power_of_two() && page_bytes >= 1024 && page_bytes <= 64 * 1024
}

/// A page in plain form. Cloning copies it.
#[derive(PartialEq, Eq)]
pub struct Page {
    bytes: Box<[u8]>,
}

impl Clone for Page {
    fn clone(&self) -> Page {
        let mut bytes = spare::page_buffer(self.bytes.len());
        bytes.extend_from_slice(&self.bytes);
        let bytes = bytes.into_boxed_slice();
        Page { bytes }
    }
}

impl Drop for Page {
    #[inline]
    fn drop(&mut self) {
        spare::recycle(&mut self.bytes);
    }
}

impl Page {
    /// A page that was never written: kind free, no LSN.
    ///
    /// # Panics
    /// If `page_bytes` is not a valid page size ([`is_page_bytes`]).
    pub fn empty(id: PageId, page_bytes: usize) -> Page {
        Page::new(id, page_bytes, PageKind::Free, ObjectId(0), 0)
    }

    /// A newly initialized page, with an empty body and no LSN.
    ///
    /// # Panics
    /// As [`Page::empty`].
    pub(crate) fn new(
        id: PageId,
        page_bytes: usize,
        kind: PageKind,
        object: ObjectId,
        schema_version: u32,
    ) -> Page {
        assert!(
            is_page_bytes(page_bytes),
            "pages of {page_bytes} bytes do not exist"
        );
        let mut bytes = spare::page_buffer(page_bytes);
        bytes.resize(page_bytes, 0);
        let bytes = bytes.into_boxed_slice();
        let mut page = Page { bytes };
        page.write_header(id, kind, object, schema_version);
        page
    }

    /// Writes the header of a page that is all zeros.
    fn write_header(&mut self, id: PageId, kind: PageKind, object: ObjectId, schema_version: u32) {
        let page_bytes = self.bytes.len() as u32;
        put(&mut self.bytes, 0, &MAGIC);
        put_u16(&mut self.bytes, FORMAT_AT, FORMAT_VERSION);
        self.bytes[KIND_AT] = kind as u8;
        put_u64(&mut self.bytes, PAGE_ID_AT, id.0);
        put_u64(&mut self.bytes, OBJECT_AT, object.0);
        put_u32(&mut self.bytes, SCHEMA_VERSION_AT, schema_version);
        put_u32(&mut self.bytes, PAGE_BYTES_AT, page_bytes);
    }

    /// Reads a page from disk or network bytes, checking magic, format, id, length and CRC \[7\].
    pub fn from_disk(bytes: Box<[u8]>, id: PageId) -> Result<Page, PageError> {
        check_length(&bytes, id)?;
        check_stored(&bytes, id, (MAGIC, FORMAT_VERSION), page_crc)?;
        let page = Page { bytes };
        page.check_header(id)?;
        Ok(page)
    }

    /// Checks the page id, size and kind. A valid CRC does not prove that this is the requested page.
    fn check_header(&self, id: PageId) -> Result<(), PageError> {
        if self.id() != id {
            return Err(PageError::Id {
                page: id,
                got: self.id(),
            });
        }
        let claimed = u32_at(&self.bytes, PAGE_BYTES_AT) as usize;
        if claimed != self.bytes.len() {
            return Err(PageError::length(id, claimed, self.bytes.len()));
        }
        let code = self.bytes[KIND_AT];
        if PageKind::from_code(code).is_none() {
            let max = PageKind::ExtentMap as usize;
            return Err(PageError::corrupt(id, "kind", max, code.into()));
        }
        Ok(())
    }

    /// Returns a copy of the page's bytes with an up-to-date CRC, for writing to disk.
    pub fn to_disk(&self) -> Box<[u8]> {
        let mut bytes = self.bytes.clone();
        let crc = page_crc(&bytes);
        put_u32(&mut bytes, CRC_AT, crc);
        bytes
    }

    /// The page's raw bytes. The CRC field is stale, because it is not maintained in memory.
    #[inline]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    #[inline]
    pub(crate) fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.bytes
    }

    /// The number of the page in its volume.
    #[inline]
    pub fn id(&self) -> PageId {
        PageId(u64_at(&self.bytes, PAGE_ID_AT))
    }

    /// The table or index that the page belongs to.
    #[inline]
    pub fn object(&self) -> ObjectId {
        ObjectId(u64_at(&self.bytes, OBJECT_AT))
    }

    /// What the page holds.
    #[inline]
    pub fn kind(&self) -> PageKind {
        PageKind::from_code(self.bytes[KIND_AT]).unwrap_or(PageKind::Free)
    }

    /// Version of the schema that the rows were written with.
    #[inline]
    pub fn schema_version(&self) -> u32 {
        u32_at(&self.bytes, SCHEMA_VERSION_AT)
    }

    /// The volume that wrote the page's newest redo record. In a clone, that may be the source volume.
    #[inline]
    pub fn origin(&self) -> VolumeId {
        VolumeId(u64_at(&self.bytes, ORIGIN_AT))
    }

    /// The LSN of the newest record applied to the page.
    #[inline]
    pub fn lsn(&self) -> Lsn {
        Lsn(u64_at(&self.bytes, LSN_AT))
    }

    /// The page's LSN before the newest record was applied.
    #[inline]
    pub fn prev_lsn(&self) -> Lsn {
        Lsn(u64_at(&self.bytes, PREV_LSN_AT))
    }

    /// Records the LSN of the record just applied. The current LSN becomes the previous one \[5\].
    pub fn stamp(&mut self, origin: VolumeId, lsn: Lsn) {
        let prev = self.lsn();
        put_u64(&mut self.bytes, PREV_LSN_AT, prev.0);
        put_u64(&mut self.bytes, LSN_AT, lsn.0);
        put_u64(&mut self.bytes, ORIGIN_AT, origin.0);
    }

    /// Reinitializes the page with an empty body and no LSN. Its id and size are unchanged.
    pub fn reset(&mut self, kind: PageKind, object: ObjectId, schema_version: u32) {
        let id = self.id();
        self.bytes.fill(0);
        self.write_header(id, kind, object, schema_version);
    }

    #[inline]
    pub(crate) fn expect_kind(&self, expected: PageKind) -> Result<(), PageError> {
        let got = self.kind();
        if got == expected {
            return Ok(());
        }
        Err(PageError::Kind {
            page: self.id(),
            expected,
            got,
        })
    }
}

fn check_length(bytes: &[u8], id: PageId) -> Result<(), PageError> {
    if is_page_bytes(bytes.len()) {
        return Ok(());
    }
    let claimed = u32_at(bytes, PAGE_BYTES_AT) as usize;
    let expected = if is_page_bytes(claimed) {
        claimed
    } else {
        32 * 1024
    };
    Err(PageError::length(id, expected, bytes.len()))
}

/// Checks the magic number, the format and the CRC of a stored page, plain or sealed. `bytes` must be at least as long
/// as a header.
pub(crate) fn check_stored(
    bytes: &[u8],
    id: PageId,
    (known_magic, known_format): ([u8; 4], u16),
    crc: impl Fn(&[u8]) -> u32,
) -> Result<(), PageError> {
    let magic = array_at(bytes, 0);
    if magic != known_magic {
        return Err(PageError::Magic {
            page: id,
            expected: known_magic,
            got: magic,
        });
    }
    let format = u16_at(bytes, FORMAT_AT);
    if format != known_format {
        return Err(PageError::Format {
            page: id,
            expected: known_format,
            got: format,
        });
    }
    let (expected, got) = (crc(bytes), stored_crc(bytes));
    if expected != got {
        return Err(PageError::Crc {
            page: id,
            expected,
            got,
        });
    }
    Ok(())
}

impl fmt::Debug for Page {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Page")
            .field("id", &self.id().0)
            .field("kind", &self.kind())
            .field("object", &self.object().0)
            .field("origin", &self.origin().0)
            .field("lsn", &self.lsn().0)
            .field("bytes", &self.bytes.len())
            .finish()
    }
}
