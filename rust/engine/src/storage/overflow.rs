//! Values too large for a leaf: chains of overflow pages.
//!
//! A chain is written with its row, in one MTR, never changed, and freed when its row drops it.

use std::sync::Arc;

use aurora_page::{
    DataType, LeafRef, Lsn, ObjectId, OverflowRef, OverflowView, Page, PageId, Value, ValueRef,
    chunk_capacity, inline_limit, row_heap_max,
};
use aurora_redo::Op;
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::error::{Attempt, EngineError};
use crate::pool::Pool;
use crate::schema::table::Table;
use crate::storage::btree::{Found, Pages};
use crate::storage::edit::{Edit, View};

/// The size limit of one value, in bytes.
pub const VALUE_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Columns whose values go to overflow pages.
pub(crate) type Spill = SmallVec<[u16; 4]>;

/// The bytes of a text, bytes or json value.
pub(crate) fn var_bytes<'v>(value: ValueRef<'v>) -> Option<&'v [u8]> {
    match value {
        ValueRef::Text(text) | ValueRef::Json(text) => Some(text.as_bytes()),
        ValueRef::Bytes(bytes) => Some(bytes),
        _ => None,
    }
}

/// The overflow reference of a value that is stored outside its leaf.
pub(crate) fn overflow_ref(value: ValueRef<'_>) -> Option<OverflowRef> {
    match value {
        ValueRef::Overflow(reference) => Some(reference),
        _ => None,
    }
}

/// Chooses the columns whose values move to overflow pages: all above the inline limit, then the longest until two such
/// rows fit in any leaf. Key columns never move. Fails if the row is still too large.
pub(crate) fn spill(
    table: &Table,
    key: &[u8],
    values: &[Value],
    page_bytes: usize,
) -> Result<Spill, EngineError> {
    let mut total = 0;
    let mut movable: SmallVec<[(usize, u16); 8]> = SmallVec::new();
    for (column, value) in values.iter().enumerate() {
        if let Value::Overflow(_) = value {
            total += OverflowRef::BYTES;
        }
        let Some(bytes) = var_bytes(value.as_ref()) else {
            continue;
        };
        total += bytes.len();
        let is_key = |part| usize::from(part) == column;
        if bytes.len() > OverflowRef::BYTES && !table.key_columns().any(is_key) {
            movable.push((bytes.len(), column as u16));
        }
    }
    if total <= row_heap_max(page_bytes) {
        return Ok(Spill::new());
    }
    movable.sort_unstable_by(|a, b| b.cmp(a));
    let mut columns = Spill::new();
    for (len, column) in movable {
        if total <= row_heap_max(page_bytes) && len <= inline_limit(page_bytes) {
            break;
        }
        total -= len - OverflowRef::BYTES;
        columns.push(column);
    }
    if total <= row_heap_max(page_bytes) {
        return Ok(columns);
    }
    Err(EngineError::RowTooLarge {
        table: table.name.clone(),
        key: table.show_key(key),
        limit: row_heap_max(page_bytes),
        got: total,
    })
}

/// The page ids of overflow chains walked so far. They survive retries, so a long chain is not rewalked for each page
/// that must be fetched.
#[derive(Default)]
pub(crate) struct Chains(FxHashMap<PageId, Vec<PageId>>);

impl Edit<'_> {
    /// Writes a value to pages of its own.
    pub fn store_value(
        &mut self,
        object: ObjectId,
        near: PageId,
        bytes: &[u8],
    ) -> Attempt<OverflowRef> {
        let chunks: Vec<&[u8]> = bytes
            .chunks(chunk_capacity(self.geometry.page_bytes))
            .collect();
        let mut pages = Vec::with_capacity(chunks.len());
        let mut near = near;
        for _ in &chunks {
            near = self.allocate(object, near)?;
            pages.push(near);
        }
        for (at, chunk) in chunks.iter().enumerate() {
            let next = pages.get(at + 1).copied().unwrap_or_default();
            self.start(
                pages[at],
                &Op::FormatOverflow {
                    object,
                    next,
                    bytes: chunk,
                },
            )?;
        }
        Ok(OverflowRef {
            first: pages.first().copied().unwrap_or_default(),
            len: bytes.len() as u64,
        })
    }

    /// Writes the values of the `spill` columns to pages of their own, and puts references in their places.
    pub fn spill_values(
        &mut self,
        table: &Table,
        values: &mut [Value],
        spill: &[u16],
    ) -> Attempt<()> {
        for &column in spill {
            let value = &mut values[usize::from(column)];
            if let Some(bytes) = var_bytes(value.as_ref()) {
                *value = Value::Overflow(self.store_value(table.id, table.root, bytes)?);
            }
        }
        Ok(())
    }

    /// Frees the pages of a value.
    pub fn free_value(&mut self, reference: OverflowRef, chains: &mut Chains) -> Attempt<()> {
        let pages = self.pages_of(reference, chains)?;
        pages.iter().try_for_each(|page| self.free_page(*page))
    }

    /// Whether a stored value consists of these bytes.
    pub fn holds(
        &self,
        reference: OverflowRef,
        bytes: &[u8],
        chains: &mut Chains,
    ) -> Attempt<bool> {
        if reference.len != bytes.len() as u64 {
            return Ok(false);
        }
        let chunks = bytes.chunks(chunk_capacity(self.geometry.page_bytes));
        for (page, chunk) in self.pages_of(reference, chains)?.iter().zip(chunks) {
            if OverflowView::new(&*self.work.page(*page)?)?.chunk() != chunk {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the page ids of a value's overflow chain. After a cache miss, the retry resumes from the progress in
    /// `chains`.
    pub fn pages_of<'c>(
        &self,
        reference: OverflowRef,
        chains: &'c mut Chains,
    ) -> Attempt<&'c [PageId]> {
        let walked = chains.0.entry(reference.first).or_default();
        let count = reference
            .len
            .div_ceil(chunk_capacity(self.geometry.page_bytes) as u64);
        while (walked.len() as u64) < count {
            let next = match walked.last() {
                None => reference.first,
                Some(&last) => OverflowView::new(&*self.work.page(last)?)?.next(),
            };
            if next == PageId::default() {
                let expected = format!(
                    "a chain of {count} pages for a value of {} bytes",
                    reference.len
                );
                let got = format!("only {}", walked.len());
                return Err(EngineError::corrupt(reference.first, self.at, expected, got).into());
            }
            // Fetch the page before recording it, so that a retry resumes here.
            self.work.page(next)?;
            walked.push(next);
        }
        Ok(walked)
    }

    /// [`Edit::free_value`] for each of `values`.
    pub fn free_values(&mut self, values: Vec<OverflowRef>, chains: &mut Chains) -> Attempt<()> {
        let mut values = values.into_iter();
        values.try_for_each(|value| self.free_value(value, chains))
    }

    /// The overflow references among `columns` of a row.
    pub fn overflows(
        &self,
        found: &Found,
        rank: usize,
        columns: impl IntoIterator<Item = usize>,
    ) -> Attempt<Vec<OverflowRef>> {
        let page = self.page(found.leaf)?;
        let leaf = LeafRef::new(&page)?;
        let of = |column| overflow_ref(leaf.value_at(rank, column));
        Ok(columns.into_iter().filter_map(of).collect())
    }
}

/// Reads an overflow value that is small compared with the cache. A retry starts over.
#[inline(never)]
pub(crate) fn read_chain(pages: &impl Pages, reference: OverflowRef) -> Attempt<Vec<u8>> {
    let (mut bytes, mut next) = (Vec::new(), reference.first);
    while (bytes.len() as u64) < reference.len {
        let page = pages.page(next)?;
        let piece = OverflowView::new(&page)?;
        if piece.chunk().is_empty() {
            let expected = format!("a value of {} bytes", reference.len);
            let got = format!("only {}", bytes.len());
            return Err(EngineError::corrupt(next, pages.at(), expected, got).into());
        }
        bytes.extend_from_slice(piece.chunk());
        next = piece.next();
    }
    Ok(bytes)
}

/// Reads an overflow value, keeping its progress across retries.
pub struct OverflowReader {
    reference: OverflowRef,
    at: Lsn,
    next: PageId,
    bytes: Vec<u8>,
}

impl OverflowReader {
    /// Creates a reader. `at` must be a read point at which a row references the value.
    pub fn new(reference: OverflowRef, at: Lsn) -> OverflowReader {
        OverflowReader {
            reference,
            at,
            next: reference.first,
            bytes: Vec::new(),
        }
    }

    pub(crate) fn read(&mut self, pool: &Pool, vdl: Lsn) -> Attempt<Vec<u8>> {
        let view = View {
            pool,
            at: self.at,
            vdl,
        };
        self.read_from(|page| view.page(page))
    }

    /// Continues reading, with pages supplied by `page_of`. After an error, the next call resumes at the same page.
    pub fn read_from(
        &mut self,
        mut page_of: impl FnMut(PageId) -> Attempt<Arc<Page>>,
    ) -> Attempt<Vec<u8>> {
        while (self.bytes.len() as u64) < self.reference.len {
            let page = page_of(self.next)?;
            let piece = OverflowView::new(&page)?;
            let left = self.reference.len - self.bytes.len() as u64;
            if piece.chunk().is_empty() || piece.chunk().len() as u64 > left {
                let expected = format!(
                    "1 to {left} more bytes of a value of {}",
                    self.reference.len
                );
                let got = format!("{}", piece.chunk().len());
                return Err(EngineError::corrupt(self.next, self.at, expected, got).into());
            }
            self.bytes.extend_from_slice(piece.chunk());
            self.next = piece.next();
        }
        Ok(std::mem::take(&mut self.bytes))
    }
}

/// Reads a value from its overflow pages.
pub(crate) fn long_value(
    pages: &impl Pages,
    table: &Table,
    column: u16,
    reference: OverflowRef,
) -> Attempt<Value> {
    let bytes = read_chain(pages, reference)?;
    let data_type = table.schema.columns()[usize::from(column)].data_type;
    let text = |bytes: Vec<u8>| {
        String::from_utf8(bytes).map_err(|error| {
            let got = error.utf8_error().to_string();
            EngineError::corrupt(reference.first, pages.at(), "UTF-8", got)
        })
    };
    Ok(match data_type {
        DataType::Text => Value::Text(text(bytes)?),
        DataType::Json => Value::Json(text(bytes)?),
        _ => Value::Bytes(bytes),
    })
}
