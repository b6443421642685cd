//! Sealed pages: the compact, read-only form used by the storage nodes' page image files, bulk loads and scan caches.
//!
//! A sealed leaf holds the rows of the plain leaf in key order, with every column packed:
//!
//! - Integers, dates, times and decimals become offsets of 0, 1, 2, 4, 8 or 16 bytes from the minimum.
//! - Columns with few distinct values become dictionary codes.
//! - Strings become offsets into one byte array.
//!
//! Scans read these arrays in place ([`SealedRef`]). Sealing drops heap holes and free slots, and makes the zone maps
//! exact. Other kinds of page keep their body, minus trailing zeros. For disk and network, the whole body may be
//! compressed with LZ4.
//!
//! ```text
//! frame     see frame.rs                                                     64 bytes
//! body of a leaf, before compression:
//!   rows u32, columns u16, capacity u16, layout bytes u32, zero u32          16
//!   per column: its entry, see entry.rs                                      72 each
//!   layout: what the plain leaf was formatted with
//!   per column: nulls, overflow flags, values or codes, dictionary; each at a multiple of 8
//! ```
//!
//! [`unseal`] returns a plain page with the original capacity, so a redo record has the same effect on it as on the
//! original. [`canonical`] tests whether two pages are equivalent in this sense.

mod canonical;
mod entry;
mod frame;
mod pack;
mod patched;
mod run;
mod unpack;
mod view;

pub use canonical::canonical;
pub use frame::{Compression, SEALED_HEADER_BYTES, SealedHeader};
pub use patched::PatchedLeaf;
pub use run::{
    PackedColumn, RowChange, RunEdits, RunHeader, RunLeaf, plan_blocks, run_header_bytes,
    seal_block,
};
pub use view::{PackedArray, SealedColumn, SealedData, SealedRef};

use std::convert::Infallible;

use crate::bytes_at::{put_u16, put_u32};
use crate::cell::Cell;
use crate::error::PageError;
use crate::header::HEADER_BYTES;
use crate::ids::PageId;
use crate::leaf::{Cells, ColumnBuffers, LeafFiller, LeafRef, layout_capacity, new_leaf};
use crate::page::{Page, PageKind};
use entry::Entry;
use pack::{Body, pack};
use unpack::unpack;
use view::entry_at;

const ROWS_AT: usize = 0;
const COLUMNS_AT: usize = ROWS_AT + 4;
const CAPACITY_AT: usize = COLUMNS_AT + 2;
const LAYOUT_BYTES_AT: usize = CAPACITY_AT + 2;
const ENTRIES_AT: usize = LAYOUT_BYTES_AT + 8;

/// Encodes a page in sealed form for disk or network, with LZ4 compression if that saves enough space.
pub fn seal(page: &Page) -> Vec<u8> {
    seal_with(page, Compression::Lz4)
}

/// Encodes a page in sealed form, with the given compression setting.
pub fn seal_with(page: &Page, compression: Compression) -> Vec<u8> {
    let header = SealedHeader::of(page);
    match LeafRef::new(page) {
        Ok(leaf) => frame::write(&header, &body_of(&leaf), compression),
        Err(_) => frame::write(&header, page_body(page), compression),
    }
}

/// A stored page that was checked and decoded, but not unsealed.
#[derive(Debug)]
pub enum Opened<'a> {
    /// A leaf, which scans can read without unsealing it.
    Leaf(SealedRef<'a>),
    /// Any other page.
    Other(Page),
}

impl<'a> Opened<'a> {
    /// Opens a sealed page, or finds it in a column run. Checks all that [`Page::from_disk`] checks.
    pub fn new(bytes: &'a [u8], id: PageId) -> Result<Opened<'a>, PageError> {
        if run_header_bytes(bytes).is_some() {
            return RunHeader::parse(bytes, id)?
                .leaf_in(bytes, id)
                .map(Opened::Leaf);
        }
        let (header, body) = frame::read(bytes, id)?;
        if header.kind == PageKind::Leaf {
            return SealedRef::of_body(header, body).map(Opened::Leaf);
        }
        let mut page = header.page();
        let room = &mut page.bytes_mut()[HEADER_BYTES..];
        let Some(target) = room.get_mut(..body.len()) else {
            let what = "body bytes, at most";
            return Err(PageError::corrupt(id, what, room.len(), body.len()));
        };
        target.copy_from_slice(&body);
        Ok(Opened::Other(page))
    }

    /// Copies any borrowed bytes, so that the page can outlive its input.
    pub fn into_owned(self) -> Opened<'static> {
        match self {
            Opened::Leaf(leaf) => Opened::Leaf(leaf.into_owned()),
            Opened::Other(page) => Opened::Other(page),
        }
    }

    /// The page's header fields.
    pub fn header(&self) -> SealedHeader {
        match self {
            Opened::Leaf(leaf) => *leaf.header(),
            Opened::Other(page) => SealedHeader::of(page),
        }
    }

    /// Converts to a plain page. Fails unless its size is `page_bytes`.
    pub fn unseal(self, page_bytes: usize) -> Result<Page, PageError> {
        let header = self.header();
        match self {
            _ if header.page_bytes != page_bytes => {
                Err(PageError::length(header.id, page_bytes, header.page_bytes))
            }
            Opened::Leaf(leaf) => leaf.unseal(),
            Opened::Other(page) => Ok(page),
        }
    }
}

/// Decodes page `id` into its plain form. `bytes` is either that sealed page, or a column run that contains it.
pub fn unseal(bytes: &[u8], id: PageId, page_bytes: usize) -> Result<Page, PageError> {
    Opened::new(bytes, id)?.unseal(page_bytes)
}

/// Validates a sealed page's frame [7] and returns its header.
pub fn sealed_header(bytes: &[u8], id: PageId) -> Result<SealedHeader, PageError> {
    frame::read(bytes, id).map(|(header, _)| header)
}

impl SealedRef<'_> {
    /// Converts the leaf to a plain page.
    pub fn unseal(&self) -> Result<Page, PageError> {
        let header = self.header();
        let mut page = new_leaf(header.id, header.page_bytes, header.object, self.layout())?;
        self.check_capacity()?;
        self.check_columns(&LeafRef::new(&page)?)?;
        let mut filler = LeafFiller::new(&mut page, self.len())?;
        for index in 0..self.column_count() {
            let column = self.column(index);
            let whole = |buffers: ColumnBuffers<'_>| unpack(&column, self.len(), buffers);
            if !filler.fill_in_bulk(index, column.zone, whole) {
                filler.cells(index, &SealedCells(column))?;
            }
        }
        filler.finish();
        header.copy_origin_and_lsns_to(&mut page);
        Ok(page)
    }

    /// Checks that the layout's capacity matches the one in the body's header.
    fn check_capacity(&self) -> Result<(), PageError> {
        let (expected, got) = (layout_capacity(self.layout()), self.capacity());
        if expected == got {
            return Ok(());
        }
        let (page, what) = (self.header().id, "capacity of a sealed leaf");
        Err(PageError::corrupt(page, what, expected.into(), got.into()))
    }

    /// Checks that the packed columns match those of `leaf`, which was formatted from the layout.
    fn check_columns(&self, leaf: &LeafRef<'_>) -> Result<(), PageError> {
        let page = self.header().id;
        let corrupt = |what, expected, got| PageError::corrupt(page, what, expected, got);
        if leaf.column_count() != self.column_count() {
            let (expected, got) = (leaf.column_count(), self.column_count());
            return Err(corrupt("columns of a sealed leaf", expected, got));
        }
        for column in 0..self.column_count() {
            let (expected, got) = (leaf.column_type(column), self.column(column).data_type);
            if expected != got {
                return Err(corrupt(
                    "type code of a sealed column",
                    expected.code().into(),
                    got.code().into(),
                ));
            }
        }
        Ok(())
    }
}

/// A column of a sealed leaf as raw cells.
struct SealedCells<'b>(SealedColumn<'b>);

impl Cells for SealedCells<'_> {
    fn cell<'c>(&'c self, _: usize, rank: usize, fixed: &'c mut [u8; 16]) -> Cell<'c> {
        self.0.cell(rank, fixed)
    }
}

fn body_of(leaf: &LeafRef<'_>) -> Vec<u8> {
    let slots: Vec<u16> = leaf.slots().collect();
    let column = |body: &mut Body, column| {
        // Reserve as much as the rows occupy in the plain leaf, because the packed form is rarely larger.
        body.bytes
            .reserve(leaf.live_bytes().saturating_sub(body.bytes.len()));
        Ok::<_, Infallible>(Entry {
            id: leaf.column_id(column),
            ..pack(body, leaf, column, &slots)
        })
    };
    let Ok(body) = leaf_body(&leaf.layout(), leaf.len(), leaf.column_count(), column);
    body
}

/// Builds the body of a sealed leaf. `put_column` appends the arrays of one column.
fn leaf_body<E>(
    layout: &[u8],
    rows: usize,
    columns: usize,
    mut put_column: impl FnMut(&mut Body, usize) -> Result<Entry, E>,
) -> Result<Vec<u8>, E> {
    let mut body = Body {
        bytes: vec![0; entry_at(columns)],
    };
    put_u32(&mut body.bytes, ROWS_AT, rows as u32);
    put_u16(&mut body.bytes, COLUMNS_AT, columns as u16);
    put_u16(&mut body.bytes, CAPACITY_AT, layout_capacity(layout));
    put_u32(&mut body.bytes, LAYOUT_BYTES_AT, layout.len() as u32);
    body.bytes.extend_from_slice(layout);
    for column in 0..columns {
        let entry = put_column(&mut body, column)?;
        entry.write(&mut body.bytes, entry_at(column));
    }
    Ok(body.bytes)
}

fn page_body(page: &Page) -> &[u8] {
    let body = &page.bytes()[HEADER_BYTES..];
    let end = body
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1);
    &body[..end]
}
