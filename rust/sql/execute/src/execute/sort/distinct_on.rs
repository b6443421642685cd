//! The sort of a `DISTINCT ON` in batches. A hash table finds the first row of each key, and only those are sorted.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_plan::{Expr, Slot};

use super::columns::{
    SORT_BYTES_PER_ROW, SortInput, collect_for_sort, compare_in_columns, sort_columns,
};
use super::sorter::{Direction, Sorter};
use crate::execute::batch::{
    ABSENT, Batch, Collected, KeyTable, KeyedLayout, Morsel, Vector, hash_rows,
};
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;
use crate::execute::rows::Reservation;

/// The row of each key that comes first so far.
struct Winners<'p> {
    keys: KeyTable,
    /// For each key's number, a position among the collected rows.
    rows: Vec<u32>,
    reserved: Reservation<'p>,
}

/// The columns of the sort keys.
struct Order<'o> {
    distinct: &'o [(usize, Direction)],
    /// These decide between the rows of one key.
    others: &'o [(usize, Direction)],
}

impl<'p> Winners<'p> {
    fn new(run: &'p Run, width: usize) -> Winners<'p> {
        Winners {
            keys: KeyTable::new(width),
            rows: Vec::new(),
            reserved: Reservation::new(&run.memory),
        }
    }

    /// Adds the rows if they fit. Returns whether they do.
    fn append(
        &mut self,
        run: &'p Run,
        order: &Order<'_>,
        all: &mut Collected<'p>,
        batch: &Batch,
    ) -> Result<bool> {
        let keys: Vec<_> = order
            .distinct
            .iter()
            .map(|(at, _)| batch.vectors[*at].clone())
            .collect();
        let (start, bytes) = (all.len as u32, self.keys.bytes() + all.bytes_with(batch));
        if !self.keys.has_room(run, bytes, &keys, 0) || !all.append(run, batch)? {
            *self = Winners::new(run, 0);
            return Ok(false);
        }
        let numbers = self.keys.number(&keys, &hash_rows(&keys, batch.len), true);
        self.reserved.grow_to(self.keys.bytes())?;
        self.rows.resize(self.keys.len(), ABSENT);
        let others = || {
            order
                .others
                .iter()
                .map(|(at, direction)| (&all.columns[*at], *direction))
        };
        for (number, row) in numbers.into_iter().zip(start..) {
            let winner = &mut self.rows[number as usize];
            if *winner == ABSENT
                || compare_in_columns(others(), row as usize, *winner as usize).is_lt()
            {
                *winner = row;
            }
        }
        // A column cannot replace a text in place. So the losers stay until they are the majority.
        if all.len > 2 * self.rows.len() {
            self.drop_losers(all)?;
        }
        Ok(true)
    }

    fn drop_losers(&mut self, all: &mut Collected<'p>) -> Result<()> {
        let positions = (0..self.rows.len() as u32).collect();
        all.retain(std::mem::replace(&mut self.rows, positions))
    }
}

/// One row for each key, in the order of the keys.
pub(super) struct DistinctRows<'p> {
    /// The kept slots, unsorted.
    rows: Batch,
    order: std::vec::IntoIter<u32>,
    has_sent_barrier: bool,
    _reserved: Reservation<'p>,
}

impl<'p> DistinctRows<'p> {
    /// Reads an open input. The first `distinct` of the sort keys tell its rows apart.
    pub fn read(
        env: &mut Env<'_, 'p>,
        input: &mut Node<'p>,
        (keys, directions, distinct): (&[&'p Expr], &[Direction], usize),
        keep: &[Slot],
    ) -> Result<SortInput<'p, DistinctRows<'p>>> {
        let (run, layout) = (env.run, KeyedLayout::new(keys.iter().copied(), keep));
        let columns: Vec<_> = layout
            .keys
            .iter()
            .copied()
            .zip(directions.iter().copied())
            .collect();
        let order = Order {
            distinct: &columns[..distinct],
            others: &columns[distinct..],
        };
        let sorter =
            Sorter::new(run, directions.to_vec(), keys.len() + keep.len()).distinct_on(distinct);
        let mut winners = Winners::new(run, distinct);
        let append =
            |all: &mut Collected<'p>, batch: &Batch| winners.append(run, &order, all, batch);
        collect_for_sort(env, input, (&layout, SORT_BYTES_PER_ROW), sorter, append)?.and_then(
            |mut all| {
                winners.drop_losers(&mut all)?;
                drop(winners);
                let columns: Vec<_> = all.columns.into_iter().map(Arc::new).collect();
                let keys: Vec<_> = order
                    .distinct
                    .iter()
                    .map(|(at, direction)| (columns[*at].clone(), *direction))
                    .collect();
                let mut rows = Batch::new(all.len);
                for (slot, column) in keep.iter().zip(columns) {
                    rows.push(Some(*slot), Vector::whole(column));
                }
                Ok(DistinctRows {
                    rows,
                    order: sort_columns(env, &keys, all.len)?.into_iter(),
                    has_sent_barrier: false,
                    _reserved: all.reserved,
                })
            },
        )
    }

    /// Writes the next row to the slots.
    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> bool {
        self.order
            .next()
            .inspect(|row| self.rows.write_row(*row as usize, env.slots))
            .is_some()
    }

    pub fn next_morsel(&mut self, run: &Run) -> Option<Morsel<'p>> {
        let rows: Vec<_> = self.order.by_ref().take(run.batch_rows()).collect();
        if rows.is_empty() {
            // The reader's spills depend on the free memory, so the rows must go at one point for any number of threads.
            return (!std::mem::replace(&mut self.has_sent_barrier, true)).then(Morsel::barrier);
        }
        Some(Morsel::of_batch(self.rows.take(rows)))
    }
}
