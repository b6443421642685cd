//! A sealed (compressed, read-only) leaf with a few later changes, which scans read without converting it to a plain
//! page.
//!
//! The packed columns are left alone. Inserted and updated rows (*patches*) go into a small plain leaf, and a list of
//! runs interleaves the two in key order:
//!
//! ```text
//!   start                 sealed 0..170
//!   update rank 42        sealed 0..42 | 1 patch | sealed 43..170
//!   insert 2 at rank 100  sealed 0..42 | 1 patch | sealed 43..100 | 2 patches | sealed 100..170
//! ```
//!
//! A change addresses a row by its rank among all current rows, sealed and patched, and is validated as in [`LeafMut`].
//! After an error, discard the patched leaf and apply the changes to the plain page, whose result is authoritative.

use std::ops::Range;

use super::frame::SealedHeader;
use super::view::{SealedColumn, SealedData, SealedRef};
use crate::error::PageError;
use crate::ids::{Lsn, VolumeId};
use crate::leaf::{LeafMut, LeafRef, fill_rows, heap_start, layout_for, new_leaf};
use crate::page::Page;
use crate::row::{encode_row_from, row_heap_bytes};

/// The smallest valid page size.
const PATCHES_BYTES_MIN: usize = 1024;

/// A sealed leaf with an overlay of inserted, updated and deleted rows.
#[derive(Clone, Debug)]
pub struct PatchedLeaf {
    /// The original leaf. Only the origin and the LSNs in its header are updated as changes are applied.
    sealed: SealedRef<'static>,
    patches: Page,
    order: Vec<Run>,
}

/// Rows that are consecutive in key order and have the same source.
#[derive(Clone, Debug)]
enum Run {
    /// The rows of the sealed leaf with these ranks (indexes in key order).
    Sealed(Range<usize>),
    /// The next n rows of the patch leaf.
    Patches(usize),
}

impl Run {
    fn len(&self) -> usize {
        match self {
            Run::Sealed(ranks) => ranks.len(),
            Run::Patches(count) => *count,
        }
    }

    /// Keeps the first `len` rows and returns the rest.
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
    /// Wraps a sealed leaf. `rows` estimates how many rows will be inserted or updated.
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

    /// The original leaf, including rows that have since been deleted or replaced.
    pub fn sealed(&self) -> &SealedRef<'static> {
        &self.sealed
    }

    /// The ranks of the sealed leaf's rows that are still current, ascending.
    pub fn kept(&self) -> Vec<Range<usize>> {
        let runs = self.order.iter().filter_map(|run| match run {
            Run::Sealed(ranks) => Some(ranks.clone()),
            Run::Patches(_) => None,
        });
        runs.filter(|ranks| !ranks.is_empty()).collect()
    }

    /// A plain leaf with the inserted and updated rows, in key order.
    pub fn patches(&self) -> &Page {
        &self.patches
    }

    /// The page's header, with the LSN of the newest change.
    pub fn header(&self) -> &SealedHeader {
        self.sealed.header()
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.order.iter().map(Run::len).sum()
    }

    /// Whether there are no rows.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        let order = self.order.capacity() * size_of::<Run>();
        self.sealed.body_bytes() + self.patches.bytes().len() + order
    }

    /// Builds the plain page with all changes applied.
    pub fn unseal(&self) -> Result<Page, PageError> {
        let mut page = self.sealed.unseal()?;
        let mut leaf = LeafMut::new(&mut page)?;
        // Delete from the end, so that the remaining ranks still match the sealed leaf's.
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

    /// Records the origin and LSN of the record just applied. The current LSN becomes the previous one.
    pub fn stamp(&mut self, origin: VolumeId, lsn: Lsn) {
        let header = &mut self.sealed.header;
        header.prev_lsn = header.lsn;
        (header.origin, header.lsn) = (origin, lsn);
    }

    /// Inserts consecutive encoded rows, starting at `rank`.
    pub fn insert<'r>(
        &mut self,
        rank: usize,
        rows: impl IntoIterator<Item = &'r [u8]>,
    ) -> Result<(), PageError> {
        let at = self.split_run_at(rank)?;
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
        let at = self.split_run_at(rank)?;
        self.split_run_at(rank + 1)?;
        let patch = self.patches_before(at);
        if let Run::Sealed(ranks) = &self.order[at] {
            let sealed = &self.sealed;
            let values = (0..sealed.column_count()).map(|column| sealed.value(ranks.start, column));
            // Take the column types from the patch leaf, because looking them up there is much faster than in the
            // sealed leaf.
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
        let at = self.split_run_at(rank)?;
        self.split_run_at(rank + 1)?;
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
        let at = self.split_run_at(rank)?;
        let patches = self.patches_before(at);
        self.order.truncate(at);
        LeafMut::new(&mut self.patches)?.truncate(patches)
    }

    /// Splits a run if necessary, so that one starts at `rank`. Returns that run's index.
    fn split_run_at(&mut self, rank: usize) -> Result<usize, PageError> {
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
        let heap_bytes = heap_bytes.map_err(PageError::row(self.header().id))?;
        self.make_room(1, heap_bytes)?;
        LeafMut::new(&mut self.patches)?.insert(patch, row)
    }

    /// Ensures that the patch leaf has space for more rows and heap bytes, by rebuilding it at twice the needed size.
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

    /// Checks that all variable-length values would fit the heap of the plain page.
    fn check_heap(&self) -> Result<(), PageError> {
        let header = self.header();
        let start = heap_start(header.id, self.sealed.layout())?;
        let capacity = header.page_bytes.saturating_sub(start);
        let patches = LeafRef::new(&self.patches)?.heap_live();
        if patches + self.var_columns().map(heap_bytes_max).sum::<usize>() <= capacity {
            return Ok(());
        }
        let kept = self.kept();
        let of = |column| {
            let ranks = kept.iter().cloned();
            ranks.map(|ranks| heap_bytes(&column, ranks)).sum::<usize>()
        };
        let live = patches
            + self
                .var_columns()
                .map(|(column, _)| of(column))
                .sum::<usize>();
        match live <= capacity {
            true => Ok(()),
            false => Err(self.full("bytes", patches, capacity.saturating_sub(live - patches))),
        }
    }

    /// The variable-length columns, each with the sealed leaf's row count.
    fn var_columns(&self) -> impl Iterator<Item = (SealedColumn<'_>, usize)> {
        let columns = (0..self.sealed.column_count()).map(|column| self.sealed.column(column));
        let var_columns = columns.filter(|column| column.data_type.fixed_width().is_none());
        var_columns.map(|column| (column, self.sealed.len()))
    }

    fn full(&self, what: &'static str, needed: usize, free: usize) -> PageError {
        PageError::full(self.header().id, what, needed, free)
    }
}

/// Creates the smallest empty plain leaf that has the columns of `sealed`, and space for `rows` and `heap_bytes`.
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

/// The heap bytes that these ranks of a column would use in a plain leaf.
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

/// A cheap upper bound on the heap bytes of a whole column.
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
