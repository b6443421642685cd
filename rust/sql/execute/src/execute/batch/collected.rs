//! Collects the batches of an input in one column for each value, within the memory limit.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_plan::{Expr, Slot};

use super::column::Column;
use super::join_index::{INDEX_BYTES_PER_ROW, JoinIndex};
use super::morsel::Output;
use super::vector::{Batch, Vector};
use crate::execute::env::{Env, Run};
use crate::execute::rows::Reservation;

/// Row numbers have 32 bits.
pub(crate) const ROWS_MAX: usize = 1 << 31;

/// Rows in memory.
pub(crate) struct Collected<'p> {
    pub columns: Vec<Column>,
    pub len: usize,
    pub reserved: Reservation<'p>,
    /// What the owner needs for each row besides its values, such as its part of an index.
    row_bytes: usize,
}

impl<'p> Collected<'p> {
    pub fn new(run: &'p Run, width: usize, row_bytes: usize) -> Collected<'p> {
        Collected {
            columns: (0..width).map(|_| Column::default()).collect(),
            len: 0,
            reserved: Reservation::new(&run.memory),
            row_bytes,
        }
    }

    /// Adds the rows if they fit. Returns whether they do.
    pub fn append(&mut self, run: &Run, batch: &Batch) -> Result<bool> {
        let len = self.len + batch.len;
        if len >= ROWS_MAX || run.memory.is_crowded_by(self.bytes_with(batch)) {
            return Ok(false);
        }
        for (vector, column) in batch.vectors.iter().zip(&mut self.columns) {
            vector.append_to(column);
        }
        self.len = len;
        self.reserved.grow_to(self.bytes()).map(|()| true)
    }

    /// Keeps the listed rows, in the order of the list.
    pub fn retain(&mut self, rows: Vec<u32>) -> Result<()> {
        let rows = Arc::new(rows);
        for column in &mut self.columns {
            Vector::listed(Arc::new(std::mem::take(column)), rows.clone()).append_to(column);
        }
        self.len = rows.len();
        self.reserved.clear();
        self.reserved.grow(self.bytes())
    }

    /// Indexes the rows by the columns at `keys`; see [`JoinIndex::new`]. Of the [`INDEX_BYTES_PER_ROW`] that were
    /// reserved for this, it frees what neither the index nor `other_bytes` need.
    pub fn index(
        &mut self,
        env: &Env<'_, '_>,
        keys: &[usize],
        first_decides: bool,
        other_bytes: usize,
    ) -> Result<JoinIndex> {
        let keys = Vec::from_iter(keys.iter().map(|at| &self.columns[*at]));
        let index = JoinIndex::new(env, &keys, first_decides)?;
        let unused = (self.len * INDEX_BYTES_PER_ROW).saturating_sub(index.bytes() + other_bytes);
        self.reserved.shrink(unused);
        Ok(index)
    }

    /// The most that it takes once it has these rows too.
    pub fn bytes_with(&self, batch: &Batch) -> usize {
        let pairs = batch.vectors.iter().zip(&self.columns);
        let more: usize = pairs.map(|(vector, column)| vector.bytes_for(column)).sum();
        self.bytes() + batch.len * self.row_bytes + more
    }

    fn bytes(&self) -> usize {
        self.columns.iter().map(Column::bytes).sum::<usize>() + self.len * self.row_bytes
    }

    /// The rows as a batch without slots, and their memory.
    pub fn into_batch(self) -> (Batch, Reservation<'p>) {
        (Batch::of_columns(self.len, self.columns), self.reserved)
    }
}

/// The columns of rows with a key: the kept slots, then the keys that are not among those.
pub(crate) struct KeyedLayout<'p> {
    pub outputs: Vec<Output<'p>>,
    /// The column of each key.
    pub keys: Vec<usize>,
    kept: usize,
}

impl<'p> KeyedLayout<'p> {
    pub fn new(keys: impl Iterator<Item = &'p Expr>, keep: &[Slot]) -> KeyedLayout<'p> {
        let mut layout = KeyedLayout {
            outputs: keep.iter().map(Output::kept).collect(),
            keys: Vec::new(),
            kept: keep.len(),
        };
        for key in keys {
            let kept = keep.iter().position(|slot| key.as_slot() == Some(*slot));
            layout.keys.push(kept.unwrap_or(layout.outputs.len()));
            layout
                .outputs
                .extend(kept.is_none().then_some(Output::Value(key)));
        }
        layout
    }

    /// The column of each value in the rows of the row operators, which have all keys and then the kept slots.
    pub fn row_columns(&self) -> Vec<usize> {
        self.keys.iter().copied().chain(0..self.kept).collect()
    }

    /// Where each column is in such a row.
    pub fn row_positions(&self) -> Vec<usize> {
        let count = self.keys.len();
        (count..count + self.kept)
            .chain((0..count).filter(|key| self.keys[*key] >= self.kept))
            .collect()
    }

    pub fn keys_and_kept(&self, columns: Vec<Column>) -> (Vec<Arc<Column>>, Vec<Arc<Column>>) {
        let mut kept: Vec<_> = columns.into_iter().map(Column::shared).collect();
        let keys = self.keys.iter().map(|at| kept[*at].clone()).collect();
        kept.truncate(self.kept);
        (keys, kept)
    }
}
