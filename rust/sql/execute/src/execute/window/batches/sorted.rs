//! The input of a window by column. The values stay where they arrive, and only the row numbers are sorted.

use std::ops::Range;
use std::sync::Arc;

use aurora_datum::{Datum, Result, Type};
use aurora_sql_plan::{Expr, Window};

use crate::execute::batch::{Batch, Collected, Column, Data, KeyedLayout, Vector, keep_equal};
use crate::execute::env::Env;
use crate::execute::operator::Node;
use crate::execute::rows::Reservation;
use crate::execute::sort::columns::{
    SORT_BYTES_PER_ROW, SortInput, collect_for_sort, sort_columns,
};
use crate::execute::sort::sorter::Sorter;
use crate::execute::threads::in_parallel;
use crate::execute::window::sort_keys;

/// About the most that the result of a call takes. Its arguments reuse the memory of the sort.
const RESULT_BYTES: usize = size_of::<Datum>() + size_of::<u32>();
/// The rows whose keys one thread compares at a time.
const PIECE_ROWS: usize = 1 << 14;

/// Its methods take the positions of rows in the sorted order.
pub(crate) struct SortedColumns<'p> {
    plan: &'p Window,
    /// The partition keys, then the sort keys.
    keys: Vec<Arc<Column>>,
    kept: Vec<Arc<Column>>,
    /// The row of the columns at each position.
    order: Vec<u32>,
    /// Whether each position is in the partition of the one before it.
    pub(super) same_partition: Vec<bool>,
    _reserved: Reservation<'p>,
}

impl<'p> SortedColumns<'p> {
    /// Reads an open input in batches.
    pub fn read(
        env: &mut Env<'_, 'p>,
        plan: &'p Window,
        input: &mut Node<'p>,
    ) -> Result<SortInput<'p, Arc<SortedColumns<'p>>>> {
        let layout = KeyedLayout::new(sort_keys(plan).map(|(key, _)| key), &plan.keep);
        let (run, order) = (env.run, sort_keys(plan).map(|(_, direction)| direction));
        let sorter = Sorter::new(run, order.collect(), layout.keys.len() + plan.keep.len());
        let row_bytes = SORT_BYTES_PER_ROW + plan.calls.len() * RESULT_BYTES;
        let append = |rows: &mut Collected<'p>, batch: &Batch| rows.append(run, batch);
        collect_for_sort(env, input, (&layout, row_bytes), sorter, append)?
            .and_then(|rows| SortedColumns::new(env, plan, &layout, rows).map(Arc::new))
    }

    fn new(
        env: &Env<'_, 'p>,
        plan: &'p Window,
        layout: &KeyedLayout<'p>,
        rows: Collected<'p>,
    ) -> Result<SortedColumns<'p>> {
        let (keys, kept) = layout.keys_and_kept(rows.columns);
        let directions = sort_keys(plan).map(|(_, direction)| direction);
        let order = sort_columns(
            env,
            &Vec::from_iter(keys.iter().cloned().zip(directions)),
            rows.len,
        )?;
        let mut same_partition = vec![true; rows.len];
        if let [first, others @ ..] = &mut same_partition[..] {
            *first = false;
            let pieces = others.chunks_mut(PIECE_ROWS).enumerate().collect();
            in_parallel(env.run, env.waiter, pieces, |(piece, same), waiter| {
                keep_repeats(
                    &keys[..plan.partition.len()],
                    &order[piece * PIECE_ROWS..],
                    same,
                );
                waiter.check()
            })?;
        }
        Ok(SortedColumns {
            plan,
            keys,
            kept,
            order,
            same_partition,
            _reserved: rows.reserved,
        })
    }

    /// Replaces `values` with the keys and the kept slots at a position. Returns false beyond the last.
    pub fn read_row(&self, position: usize, values: &mut Vec<Datum>) -> bool {
        let Some(row) = self.order.get(position) else {
            return false;
        };
        values.clear();
        values.extend(
            self.keys
                .iter()
                .chain(&self.kept)
                .map(|column| column.datum(*row as usize)),
        );
        true
    }

    /// Whether a number is computed from one with very many digits. Each of its sums would be as large, and could overflow.
    pub fn has_long_numbers(&self, value: &Expr) -> bool {
        let is_long = |value: Datum| matches!(value, Datum::Numeric(_)) && value.heap_bytes() > 0;
        let slots = value.slots();
        value.ty == Type::Numeric
            && self.plan.keep.iter().zip(&self.kept).any(|(slot, column)| {
                slots.contains(slot)
                    && !matches!(column.data, Data::Numbers(..))
                    && (0..self.order.len()).any(|row| is_long(column.datum(row)))
            })
    }

    /// The kept slots at some positions.
    pub(super) fn batch(&self, positions: impl Iterator<Item = usize>) -> Batch {
        let rows = Arc::new(Vec::from_iter(positions.map(|at| self.order[at])));
        let mut batch = Batch::new(rows.len());
        for (slot, column) in self.plan.keep.iter().zip(&self.kept) {
            batch.push(Some(*slot), Vector::listed(column.clone(), rows.clone()));
        }
        batch
    }

    /// As many whole partitions as fit in `rows_max`, and at least one. `None` at the end.
    pub(super) fn partitions_from(&self, start: usize, rows_max: usize) -> Option<Range<usize>> {
        let len = self.order.len();
        let limit = len.min(start + rows_max);
        let mut ends = (start + 1..=limit).rev().chain(limit + 1..=len);
        Some(start..ends.find(|end| self.same_partition.get(*end) != Some(&true))?)
    }

    /// Whether each position of some whole partitions is a peer of the one before it.
    pub(super) fn same_peers(
        &self,
        env: &Env<'_, 'p>,
        positions: Range<usize>,
    ) -> Result<Vec<bool>> {
        let (mut same, order) = (
            self.same_partition[positions.clone()].to_vec(),
            &self.order[positions],
        );
        for (piece, same) in same[1..].chunks_mut(PIECE_ROWS).enumerate() {
            env.check_interrupt()?;
            keep_repeats(
                &self.keys[self.plan.partition.len()..],
                &order[piece * PIECE_ROWS..],
                same,
            );
        }
        Ok(same)
    }
}

/// Clears `same[i]` unless `rows[i]` and `rows[i + 1]` have equal keys.
fn keep_repeats(keys: &[Arc<Column>], rows: &[u32], same: &mut [bool]) {
    let later = Arc::new(rows[1..=same.len()].to_vec());
    for key in keys {
        keep_equal(&Vector::listed(key.clone(), later.clone()), key, rows, same);
    }
}
