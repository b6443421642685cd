//! Row changes to the leaves of a column run, collected once and then applied to each column that a scan reads.
//!
//! Every row has a number. An existing row's number is its index in the column, and inserted rows get the next ones:
//!
//! ```text
//!                               leaf 0    leaf 1
//!   start                       0 1 2     3 4
//!   insert at rank 1 of leaf 0  0 5 1 2   3 4
//!   delete rank 0 of leaf 1     0 5 1 2   4        new order of each column: 0 5 1 2 4
//! ```

use super::head::RunHeader;
use crate::cell::Cell;
use crate::error::{PageError, RowError};
use crate::row::{RowCursor, read_changes};

/// What a redo record does to the rows of a leaf.
#[derive(Clone, Copy, Debug)]
pub enum RowChange<'a> {
    /// Inserts an encoded row at a rank.
    Insert(usize, &'a [u8]),
    /// Adds an encoded row after all others.
    Append(&'a [u8]),
    /// Applies encoded changes to the row at a rank.
    Update(usize, &'a [u8]),
    /// Deletes the row at a rank.
    Delete(usize),
    /// Deletes all rows from a rank on.
    Truncate(usize),
}

/// The changes that lead from one version of a run to a later one.
#[derive(Debug)]
pub struct RunEdits<'a> {
    head: &'a RunHeader,
    /// Each leaf's first row number before the edits, followed by the total row count.
    starts: Vec<usize>,
    /// Each leaf's row numbers in key order. `None` until the leaf has an insert or delete.
    rows: Vec<Option<Vec<u32>>>,
    next_row: u32,
    /// The inserted and updated values as (column index, row number, value), in the order of the changes.
    cells: Vec<(usize, u32, Cell<'a>)>,
}

impl<'a> RunEdits<'a> {
    /// An empty set of edits, for a run whose leaves have the row counts `lens`.
    pub fn new(head: &'a RunHeader, lens: impl Iterator<Item = usize>) -> RunEdits<'a> {
        let mut starts = vec![0];
        lens.for_each(|len| starts.push(starts[starts.len() - 1] + len));
        RunEdits {
            head,
            rows: vec![None; starts.len() - 1],
            next_row: starts[starts.len() - 1] as u32,
            starts,
            cells: Vec::new(),
        }
    }

    /// A leaf's row count after the changes.
    pub fn len_of(&self, leaf: usize) -> usize {
        let before = self.starts[leaf + 1] - self.starts[leaf];
        self.rows[leaf].as_ref().map_or(before, Vec::len)
    }

    /// Whether the changes affect a column.
    pub fn touches(&self, column: usize) -> bool {
        self.moves_rows() || self.cells_of(column).next().is_some()
    }

    /// Adds a change. After an error, the edits must be discarded.
    pub fn add(&mut self, leaf: usize, change: RowChange<'a>) -> Result<(), PageError> {
        let (stored, len) = (self.head.leaves[leaf], self.len_of(leaf));
        let page = stored.id;
        let (rank, end) = match change {
            RowChange::Insert(rank, _) | RowChange::Truncate(rank) => (rank, len + 1),
            RowChange::Update(rank, _) | RowChange::Delete(rank) => (rank, len),
            RowChange::Append(_) => (len, len + 1),
        };
        if rank >= end {
            return Err(PageError::out_of_range(page, "a rank", len, rank));
        }
        match change {
            RowChange::Insert(_, row) | RowChange::Append(row) => {
                if len >= stored.capacity.into() {
                    return Err(PageError::full(page, "rows", 1, 0));
                }
                let number = self.add_row(row);
                let number = number.map_err(|source| PageError::Row { page, source })?;
                self.rows_of(leaf).insert(rank, number);
            }
            RowChange::Update(_, changes) => self.update(leaf, rank, changes)?,
            RowChange::Delete(_) => drop(self.rows_of(leaf).remove(rank)),
            RowChange::Truncate(_) if rank == len => {}
            RowChange::Truncate(_) => self.rows_of(leaf).truncate(rank),
        }
        Ok(())
    }

    fn add_row(&mut self, row: &'a [u8]) -> Result<u32, RowError> {
        let mut cursor = RowCursor::new(self.head.columns.len(), row);
        for (index, column) in self.head.columns.iter().enumerate() {
            let cell = cursor.next(column.data_type.fixed_width())?;
            self.cells.push((index, self.next_row, cell));
        }
        cursor.finish()?;
        self.next_row += 1;
        Ok(self.next_row - 1)
    }

    fn update(&mut self, leaf: usize, rank: usize, changes: &'a [u8]) -> Result<(), PageError> {
        let page = self.head.leaves[leaf].id;
        let row = match &self.rows[leaf] {
            Some(rows) => rows[rank],
            None => (self.starts[leaf] + rank) as u32,
        };
        for change in read_changes(changes) {
            let change = change.map_err(|source| PageError::Row { page, source })?;
            let column = self.head.columns.get(change.column);
            let code = column.map_or(0, |column| column.data_type.code());
            if column.is_none() || code != change.code {
                let what = "type code of a changed column";
                return Err(PageError::corrupt(
                    page,
                    what,
                    code.into(),
                    change.code.into(),
                ));
            }
            self.cells.push((change.column, row, change.cell));
        }
        Ok(())
    }

    fn unchanged_rows(&self, leaf: usize) -> std::ops::Range<u32> {
        self.starts[leaf] as u32..self.starts[leaf + 1] as u32
    }

    fn rows_of(&mut self, leaf: usize) -> &mut Vec<u32> {
        let before = self.unchanged_rows(leaf);
        self.rows[leaf].get_or_insert_with(|| before.collect())
    }

    fn moves_rows(&self) -> bool {
        self.rows.iter().any(Option::is_some)
    }

    /// All row numbers in their new order. `None` if no row was inserted or deleted.
    pub(super) fn order(&self) -> Option<Vec<u32>> {
        let mut order = self.moves_rows().then(Vec::new)?;
        for (leaf, rows) in self.rows.iter().enumerate() {
            match rows {
                Some(rows) => order.extend_from_slice(rows),
                None => order.extend(self.unchanged_rows(leaf)),
            }
        }
        Some(order)
    }

    /// The new values of a column by row number, oldest first.
    pub(super) fn cells_of(&self, column: usize) -> impl Iterator<Item = (usize, Cell<'a>)> + '_ {
        let own = self.cells.iter().filter(move |(of, ..)| *of == column);
        own.map(|(_, row, cell)| (*row as usize, *cell))
    }

    /// Applies the edits to one column's `values`, and returns them in the new row order. `order` is the result of
    /// [`RunEdits::order`].
    pub(super) fn apply_to<T: Copy>(
        &self,
        mut values: Vec<T>,
        column: usize,
        order: Option<&[u32]>,
        value_of: impl Fn(Cell<'a>) -> T,
    ) -> Vec<T> {
        values.resize(self.next_row as usize, value_of(Cell::Null));
        for (row, cell) in self.cells_of(column) {
            values[row] = value_of(cell);
        }
        match order {
            Some(order) => order.iter().map(|row| values[*row as usize]).collect(),
            None => values,
        }
    }
}
