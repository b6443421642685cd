//! A sealed leaf with few changes since it was sealed, for scans: its columns stay as they are packed, and the rows that came or
//! changed lie in a small plain leaf beside it.
//!
//! ```text
//!   rows in the order of the key:   0 .. 42 | 1 patch | 43 .. 99 | 2 patches | 100 .. 170
//!                                   of the sealed leaf: 42 is gone, as its row has changed
//! ```
//! Changes name ranks of the whole, as they do in a [`LeafMut`], and are checked as there. One that fails leaves a leaf that is good
//! for nothing: what the plain page says of it counts.

use std::ops::Range;

use super::frame::SealedHeader;
use super::view::{SealedColumn, SealedData, SealedRef};
use crate::error::PageError;
use crate::ids::{Lsn, VolumeId};
use crate::leaf::{LeafMut, LeafRef, fill_rows, heap_start, layout_for, new_leaf};
use crate::page::Page;
use crate::row::{encode_row_from, row_heap_bytes};

/// The smallest page that there is.
const PATCHES_BYTES_MIN: usize = 1024;

/// See the module.
#[derive(Clone, Debug)]
pub struct PatchedLeaf {
    /// As it was sealed, but for the LSNs in its header, which are those of the newest change.
    sealed: SealedRef<'static>,
    patches: Page,
    order: Vec<Run>,
}

/// Rows that follow each other in the order of the key.
#[derive(Clone, Debug)]
enum Run {
    /// Ranks of the sealed leaf.
    Sealed(Range<usize>),
    /// As many patches, after those of earlier runs.
    Patches(usize),
}

impl Run {
    fn len(&self) -> usize {
        match self {
            Run::Sealed(ranks) => ranks.len(),
            Run::Patches(count) => *count,
        }
    }

    /// Takes off all but the first rows.
    fn split_off(&mut self, len: usize) -> Run {
        match self {
            Run::Sealed(ranks) => {
                let rest = ranks.start + len..ranks.end;
                ranks.end = rest.start;
                Run::Sealed(rest)
            }
            Run::Patches(count) => {
                let rest = *count - len;
                *count = len;
                Run::Patches(rest)
            }
        }
    }
}

impl PatchedLeaf {
    /// A leaf without changes yet; about as many rows are expected to come or change.
    pub fn new(sealed: SealedRef<'static>, rows: usize) -> Result<PatchedLeaf, PageError> {
        let patches = leaf_for(&sealed, rows, 0)?;
        sealed.check_capacity()?;
        sealed.check_columns(&LeafRef::new(&patches)?)?;
        let order = vec![Run::Sealed(0..sealed.len())];
        Ok(PatchedLeaf {
            sealed,
            patches,
            order,
        })
    }

    /// The leaf as it was sealed, with rows that are gone.
    pub fn sealed(&self) -> &SealedRef<'static> {
        &self.sealed
    }

    /// The ranks of the sealed leaf whose rows are not gone, ascending.
    pub fn kept(&self) -> Vec<Range<usize>> {
        let runs = self.order.iter().filter_map(|run| match run {
            Run::Sealed(ranks) => Some(ranks.clone()),
            Run::Patches(_) => None,
        });
        runs.filter(|ranks| !ranks.is_empty()).collect()
    }

    /// A plain leaf with the rows that came or changed, in the order of the key.
    pub fn patches(&self) -> &Page {
        &self.patches
    }

    /// What page it is, with its newest change.
    pub fn header(&self) -> &SealedHeader {
        self.sealed.header()
    }

    /// Rows.
    pub fn len(&self) -> usize {
        self.order.iter().map(Run::len).sum()
    }

    /// Whether there are no rows.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Memory that it takes, roughly.
    pub fn bytes(&self) -> usize {
        let order = self.order.capacity() * size_of::<Run>();
        self.sealed.body_bytes() + self.patches.bytes().len() + order
    }

    /// The plain page.
    pub fn unseal(&self) -> Result<Page, PageError> {
        let mut page = self.sealed.unseal()?;
        let mut leaf = LeafMut::new(&mut page)?;
        // From the end on, so that ranks are those of the sealed leaf still.
        let mut end = self.sealed.len();
        for ranks in self.kept().iter().rev() {
            (ranks.end..end)
                .rev()
                .try_for_each(|rank| leaf.delete(rank))?;
            end = ranks.start;
        }
        (0..end).rev().try_for_each(|rank| leaf.delete(rank))?;
        let patches = LeafRef::new(&self.patches)?;
        let (mut rank, mut patch) = (0, 0);
        for run in &self.order {
            if let Run::Patches(count) = run {
                for at in 0..*count {
                    leaf.insert(rank + at, &patches.row_bytes(patch + at))?;
                }
                patch += count;
            }
            rank += run.len();
        }
        Ok(page)
    }

    /// As [`Page::stamp`].
    pub fn stamp(&mut self, origin: VolumeId, lsn: Lsn) {
        let header = &mut self.sealed.header;
        header.prev_lsn = header.lsn;
        (header.origin, header.lsn) = (origin, lsn);
    }

    /// Inserts encoded rows that follow each other, the first at a rank.
    pub fn insert<'r>(
        &mut self,
        rank: usize,
        rows: impl IntoIterator<Item = &'r [u8]>,
    ) -> Result<(), PageError> {
        let at = self.cut(rank)?;
        let first = self.patches_before(at);
        let mut count = 0;
        for row in rows {
            self.put(first + count, row)?;
            count += 1;
        }
        self.order.insert(at, Run::Patches(count));
        let (rows, capacity) = (self.len(), usize::from(self.sealed.capacity()));
        if rows > capacity {
            return Err(self.full("rows", count, capacity.saturating_sub(rows - count)));
        }
        self.check_heap()
    }

    /// Changes columns of the row at a rank.
    pub fn update(&mut self, rank: usize, changes: &[u8]) -> Result<(), PageError> {
        let at = self.cut(rank)?;
        self.cut(rank + 1)?;
        let patch = self.patches_before(at);
        if let Run::Sealed(ranks) = &self.order[at] {
            let sealed = &self.sealed;
            let values = (0..sealed.column_count()).map(|column| sealed.value(ranks.start, column));
            // The plain leaf tells the types of columns much sooner than the sealed one.
            let row = encode_row_from(&LeafRef::new(&self.patches)?, values);
            self.put(patch, &row)?;
            self.order[at] = Run::Patches(1);
        }
        self.make_room(0, changes.len())?;
        let mut patches = LeafMut::new(&mut self.patches)?;
        let before = patches.view().heap_live();
        patches.update(patch, changes)?;
        match patches.view().heap_live() > before {
            true => self.check_heap(),
            false => Ok(()),
        }
    }

    /// Deletes the row at a rank.
    pub fn delete(&mut self, rank: usize) -> Result<(), PageError> {
        let at = self.cut(rank)?;
        self.cut(rank + 1)?;
        match self.order.remove(at) {
            Run::Sealed(_) => Ok(()),
            Run::Patches(_) => {
                let patch = self.patches_before(at);
                LeafMut::new(&mut self.patches)?.delete(patch)
            }
        }
    }

    /// Deletes all rows from a rank on.
    pub fn truncate(&mut self, rank: usize) -> Result<(), PageError> {
        let at = self.cut(rank)?;
        let patches = self.patches_before(at);
        self.order.truncate(at);
        LeafMut::new(&mut self.patches)?.truncate(patches)
    }

    /// Sees to it that a run begins with the row at a rank, and says which.
    fn cut(&mut self, rank: usize) -> Result<usize, PageError> {
        let mut before = 0;
        for at in 0..self.order.len() {
            let len = self.order[at].len();
            if rank == before && len > 0 {
                return Ok(at);
            }
            if rank < before + len {
                let rest = self.order[at].split_off(rank - before);
                self.order.insert(at + 1, rest);
                return Ok(at + 1);
            }
            before += len;
        }
        if rank == before {
            return Ok(self.order.len());
        }
        Err(PageError::out_of_range(
            self.header().id,
            "a rank",
            before,
            rank,
        ))
    }

    fn patches_before(&self, run: usize) -> usize {
        let runs = self.order[..run].iter();
        let counts = runs.map(|run| match run {
            Run::Sealed(_) => 0,
            Run::Patches(count) => *count,
        });
        counts.sum()
    }

    fn put(&mut self, patch: usize, row: &[u8]) -> Result<(), PageError> {
        let heap_bytes = row_heap_bytes(&LeafRef::new(&self.patches)?, row);
        let heap_bytes = heap_bytes.map_err(|source| PageError::Row {
            page: self.header().id,
            source,
        })?;
        self.make_room(1, heap_bytes)?;
        LeafMut::new(&mut self.patches)?.insert(patch, row)
    }

    /// Sees to it that so many more rows and bytes of texts fit the patches: in a leaf twice as large if need be.
    fn make_room(&mut self, rows: usize, heap_bytes: usize) -> Result<(), PageError> {
        let patches = LeafRef::new(&self.patches)?;
        if patches.has_room(rows, heap_bytes) {
            return Ok(());
        }
        let known: Vec<Vec<u8>> = (0..patches.len())
            .map(|rank| patches.row_bytes(rank))
            .collect();
        let rows = (patches.len() + rows) * 2;
        let heap_bytes = (patches.heap_live() + heap_bytes) * 2;
        self.patches = leaf_for(&self.sealed, rows, heap_bytes)?;
        fill_rows(&mut self.patches, known.iter().map(Vec::as_slice))
    }

    /// Whether all texts, bytes and json fit the plain page.
    fn check_heap(&self) -> Result<(), PageError> {
        let header = self.header();
        let start = heap_start(header.id, self.sealed.layout())?;
        let capacity = header.page_bytes.saturating_sub(start);
        let patches = LeafRef::new(&self.patches)?.heap_live();
        if patches + self.texts().map(heap_bytes_max).sum::<usize>() <= capacity {
            return Ok(());
        }
        let kept = self.kept();
        let of = |column| {
            let ranks = kept.iter().cloned();
            ranks.map(|ranks| heap_bytes(&column, ranks)).sum::<usize>()
        };
        let live = patches + self.texts().map(|(column, _)| of(column)).sum::<usize>();
        match live <= capacity {
            true => Ok(()),
            false => Err(self.full("bytes", patches, capacity.saturating_sub(live - patches))),
        }
    }

    /// Columns of varying length, with the number of rows that they have.
    fn texts(&self) -> impl Iterator<Item = (SealedColumn<'_>, usize)> {
        let columns = (0..self.sealed.column_count()).map(|column| self.sealed.column(column));
        let texts = columns.filter(|column| column.data_type.fixed_width().is_none());
        texts.map(|column| (column, self.sealed.len()))
    }

    fn full(&self, what: &'static str, needed: usize, free: usize) -> PageError {
        PageError::full(self.header().id, what, needed, free)
    }
}

/// An empty plain leaf with the columns of a sealed one, as small as so many rows with so many bytes of texts allow.
fn leaf_for(sealed: &SealedRef<'_>, rows: usize, heap_bytes: usize) -> Result<Page, PageError> {
    let header = sealed.header();
    let capacity = u16::try_from(rows.max(1)).unwrap_or(u16::MAX);
    let layout = layout_for(sealed.layout(), capacity);
    let bytes = heap_start(header.id, &layout)? + heap_bytes;
    if bytes > header.page_bytes {
        return Err(PageError::full(
            header.id,
            "bytes",
            bytes,
            header.page_bytes,
        ));
    }
    let page_bytes = bytes.next_power_of_two().max(PATCHES_BYTES_MIN);
    new_leaf(header.id, page_bytes, header.object, &layout)
}

/// What a column takes of a plain leaf's heap, for these ranks.
fn heap_bytes(column: &SealedColumn<'_>, ranks: Range<usize>) -> usize {
    match column.data {
        SealedData::Var { offsets, .. } => {
            (offsets.get(ranks.end) as usize).saturating_sub(offsets.get(ranks.start) as usize)
        }
        _ => {
            let ranks = ranks.filter(|rank| !column.is_null(*rank));
            ranks.map(|rank| column.var_bytes(rank).len()).sum()
        }
    }
}

/// What a column with so many rows takes of it at most.
fn heap_bytes_max((column, rows): (SealedColumn<'_>, usize)) -> usize {
    match column.data {
        SealedData::Var { bytes, .. } => bytes.len(),
        SealedData::VarDictionary { offsets, len, .. } => {
            let ends = |code: usize| (offsets.get(code) as usize, offsets.get(code + 1) as usize);
            let lens = (0..len).map(ends).map(|(from, to)| to.saturating_sub(from));
            lens.max().unwrap_or(0) * rows
        }
        SealedData::Packed { .. } | SealedData::Dictionary { .. } => 0,
    }
}
