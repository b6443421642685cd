//! ORDER BY, of all rows or of the first ones only.

pub(super) mod columns;
mod distinct_on;
mod packed;
mod places;
pub(super) mod sorter;

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Expr, Slot, SortKey};

use super::batch::{Batch, Morsel, Output, Supply, drain};
use super::chunks::{ValuesAndSlots, read_chunks};
use super::env::{Env, Run};
use super::expression::integer_of;
use super::operator::{Node, Operator};
use super::rows::restore;
use super::sort::sorter::{Direction, Sorted, Sorter, compare_rows};
use columns::SortInput;
use distinct_on::DistinctRows;

/// A sort for the first rows collects at least this many before it discards the others.
const TOP_ROWS_MIN: usize = 64;
/// A run has at least so many rows, so that small groups share the cost of starting a sort.
const RUN_ROWS_MIN: usize = 32;

/// Sorts an input whose first keys may be in order already. It then sorts one run at a time, and a run ends where one of
/// those keys changes. Its rows have the values of the keys and then the kept slots.
pub(super) struct SortedRuns<'p> {
    pub input: Node<'p>,
    shape: ValuesAndSlots<'p, 'p>,
    order: Vec<Direction>,
    presorted: usize,
    /// See [`Sorter::distinct_on`].
    distinct: usize,
    /// The first row of the next run, if it was read.
    ahead: Option<Vec<Datum>>,
    has_ended: bool,
}

/// Sorts rows of which only the `first` are wanted.
struct FirstRows<'o, 'p> {
    sorter: Sorter<'p>,
    order: &'o [Direction],
    first: usize,
    last_wanted: Option<Vec<Datum>>,
}

impl<'p> FirstRows<'_, 'p> {
    #[inline]
    fn add(&mut self, env: &Env<'_, 'p>, row: &mut [Datum]) -> Result<()> {
        if let Some(last) = &self.last_wanted
            && compare_rows(self.order, row, last).is_ge()
        {
            return Ok(());
        }
        self.sorter
            .push(env.waiter, row.iter_mut().map(std::mem::take))?;
        if self.sorter.held() >= self.first.saturating_mul(2).max(TOP_ROWS_MIN) {
            self.last_wanted = Some(self.sorter.keep_first(env.waiter, self.first)?);
        }
        Ok(())
    }

    fn add_batch(&mut self, env: &mut Env<'_, 'p>, batch: &Batch) -> Result<()> {
        let mut row = Vec::new();
        for index in 0..batch.len {
            // The first key alone rejects most of the rows that are not wanted.
            if let (Some(last), [direction, ..]) = (&self.last_wanted, self.order)
                && direction
                    .compare(&batch.vectors[0].datum(index), &last[0])
                    .is_gt()
            {
                continue;
            }
            env.tick()?;
            row.clear();
            row.extend(batch.vectors.iter().map(|vector| vector.datum(index)));
            self.add(env, &mut row)?;
        }
        Ok(())
    }
}

impl<'p> SortedRuns<'p> {
    pub fn new(
        input: Node<'p>,
        keys: impl Iterator<Item = (&'p Expr, Direction)>,
        presorted: usize,
        keep: &'p [Slot],
    ) -> SortedRuns<'p> {
        let (values, order) = keys.unzip();
        SortedRuns {
            input,
            shape: ValuesAndSlots {
                values,
                slots: keep,
                hash: None,
            },
            order,
            presorted,
            distinct: 0,
            ahead: None,
            has_ended: true,
        }
    }

    /// Runs the input from its start.
    pub fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        (self.ahead, self.has_ended) = (None, false);
        self.input.open(env)
    }

    /// Leaves the open input to the caller. There are no more runs.
    pub fn bypass(&mut self) -> &mut Node<'p> {
        self.has_ended = true;
        &mut self.input
    }

    /// Reads the whole input of a `DISTINCT ON`, if that is large enough for batches.
    fn distinct_in_batches(
        &mut self,
        env: &mut Env<'_, 'p>,
    ) -> Result<Option<SortInput<'p, DistinctRows<'p>>>> {
        let keys = &self.shape.values;
        if self.distinct == 0
            || self.presorted > 0
            || !self.input.is_batched(env.run, keys.iter().copied())
        {
            return Ok(None);
        }
        self.has_ended = true;
        let order = (&keys[..], &self.order[..], self.distinct);
        DistinctRows::read(env, &mut self.input, order, self.shape.slots).map(Some)
    }

    /// The next run. Only its `first` rows are certain to be there.
    pub fn next(&mut self, env: &mut Env<'_, 'p>, first: usize) -> Result<Option<Sorted<'p>>> {
        if std::mem::replace(&mut self.has_ended, true) {
            return Ok(None);
        }
        let (shape, presorted) = (&self.shape, self.presorted);
        let width = shape.values.len() + shape.slots.len();
        let mut rows = FirstRows {
            sorter: Sorter::new(env.run, self.order.clone(), width).distinct_on(self.distinct),
            order: &self.order,
            first: first.max(1),
            last_wanted: None,
        };
        if presorted == 0 {
            if self
                .input
                .supply(env.run)
                .through(shape.values.iter().copied())
                == Supply::Rows
            {
                read_chunks(env, &mut self.input, shape, |env, chunk| {
                    chunk.drain(|row, _| rows.add(env, row))
                })?;
            } else {
                let values = shape.values.iter().copied().map(Output::Value);
                let outputs = values.chain(shape.slots.iter().map(Output::kept)).collect();
                drain(
                    env,
                    &mut self.input,
                    outputs,
                    |batch| batch,
                    |env, batch| rows.add_batch(env, &batch),
                )?;
            }
            return rows.sorter.finish(env.waiter).map(Some);
        }
        let (mut row, mut group, mut count) = (Vec::new(), Vec::new(), 0);
        loop {
            if let Some(ahead) = self.ahead.take() {
                // The input may rely on its slots, which the rows of the last run have overwritten.
                restore(env.slots, shape.slots, &ahead[shape.values.len()..]);
                row = ahead;
            } else if self.input.next(env)? {
                env.values(shape.values.iter().copied(), &mut row)?;
                row.extend(shape.slots.iter().map(|slot| env.slots[*slot].clone()));
            } else {
                break;
            }
            count += 1;
            if count == rows.first.min(RUN_ROWS_MIN) {
                group = row[..presorted].to_vec();
            } else if !group.is_empty() && row[..presorted] != group[..] {
                (self.ahead, self.has_ended) = (Some(row), false);
                break;
            }
            rows.add(env, &mut row)?;
        }
        rows.sorter.finish(env.waiter).map(Some)
    }
}

pub(super) struct Sort<'p> {
    runs: SortedRuns<'p>,
    keep: &'p [Slot],
    first: Option<&'p Expr>,
    /// How many more rows the reader may ask for.
    wanted: usize,
    rows: Option<Sorted<'p>>,
    /// Set in place of `rows` if a `DISTINCT ON` was computed in batches.
    distinct_rows: Option<Box<DistinctRows<'p>>>,
}

impl<'p> Sort<'p> {
    pub fn new(
        input: Node<'p>,
        (keys, presorted, distinct): (&'p [SortKey], usize, usize),
        keep: &'p [Slot],
        first: Option<&'p Expr>,
    ) -> Sort<'p> {
        let keys = keys.iter().map(|key| (&key.value, Direction::of(key)));
        Sort {
            runs: SortedRuns {
                distinct: if first.is_none() { distinct } else { 0 },
                ..SortedRuns::new(input, keys, presorted, keep)
            },
            keep,
            first,
            wanted: 0,
            rows: None,
            distinct_rows: None,
        }
    }
}

impl<'p> Operator<'p> for Sort<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        // If offset plus count overflows, there is no limit. The `Limit` above has reported any other error.
        let first = self
            .first
            .and_then(|first| integer_of(&env.value(first).ok()?));
        self.wanted = first
            .and_then(|first| usize::try_from(first).ok())
            .unwrap_or(usize::MAX);
        (self.rows, self.distinct_rows) = (None, None);
        self.runs.open(env)?;
        match self.runs.distinct_in_batches(env)? {
            Some(SortInput::Columns(rows)) => self.distinct_rows = Some(Box::new(rows)),
            Some(SortInput::Rows(rows)) => self.rows = Some(rows),
            None => self.rows = self.runs.next(env, self.wanted)?,
        }
        Ok(())
    }

    fn has_dropped_repeats(&self) -> bool {
        self.distinct_rows.is_some()
    }

    fn supply(&mut self, _: &Run) -> Supply {
        match self.distinct_rows {
            Some(_) => Supply::Streamed,
            None => Supply::Rows,
        }
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let Some(mut rows) = self.distinct_rows.take() else {
            return Ok(None);
        };
        let morsel = rows.next_morsel(env.run);
        self.distinct_rows = morsel.is_some().then_some(rows);
        Ok(morsel)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if let Some(rows) = &mut self.distinct_rows {
            if rows.next(env) {
                return Ok(true);
            }
            self.distinct_rows = None;
        }
        while let Some(rows) = &mut self.rows {
            if let Some(row) = rows.peek() {
                restore(env.slots, self.keep, &row[row.len() - self.keep.len()..]);
                rows.advance()?;
                self.wanted = self.wanted.saturating_sub(1);
                return Ok(true);
            }
            self.rows = None;
            self.rows = self.runs.next(env, self.wanted)?;
        }
        Ok(false)
    }
}
