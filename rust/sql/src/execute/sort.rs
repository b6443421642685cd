//! ORDER BY, of all rows or of the first ones only.

use aurora_datum::{Datum, Result};

use super::chunks::{ValuesAndSlots, read_chunks};
use super::env::Env;
use super::expression::integer_of;
use super::operator::{Node, Operator};
use super::rows::restore;
use super::sorter::{Direction, Sorted, Sorter, compare_rows};
use crate::plan::{Expr, Slot, SortKey};

/// A sort for the first rows collects at least this many before it discards the others.
const TOP_ROWS_MIN: usize = 64;

/// Runs an input, and sorts rows that have the values of the keys and then the kept slots. Only the `first` are certain
/// to be there.
pub(super) fn sort_input<'p>(
    env: &mut Env<'_, 'p>,
    input: &mut Node<'p>,
    keys: impl Iterator<Item = (&'p Expr, Direction)>,
    keep: &[Slot],
    first: usize,
) -> Result<Sorted<'p>> {
    let (values, order): (Vec<_>, Vec<_>) = keys.unzip();
    let mut sorter = Sorter::new(env.run, order.clone(), values.len() + keep.len());
    let shape = ValuesAndSlots {
        values,
        slots: keep,
        hash: None,
    };
    let mut last_wanted: Option<Vec<Datum>> = None;
    input.open(env)?;
    read_chunks(env, input, &shape, |env, chunks| {
        let mut add = |row: &mut [Datum], _| {
            if let Some(last) = &last_wanted
                && compare_rows(&order, row, last).is_ge()
            {
                return Ok(());
            }
            sorter.push(env.waiter, row.iter_mut().map(std::mem::take))?;
            if sorter.held() >= first.saturating_mul(2).max(TOP_ROWS_MIN) {
                last_wanted = Some(sorter.keep_first(env.waiter, first)?);
            }
            Ok(())
        };
        chunks
            .iter_mut()
            .try_for_each(|chunk| chunk.drain(&mut add))
    })?;
    sorter.finish(env.waiter)
}

pub(super) struct Sort<'p> {
    input: Node<'p>,
    keys: &'p [SortKey],
    keep: &'p [Slot],
    first: Option<&'p Expr>,
    rows: Option<Sorted<'p>>,
}

impl<'p> Sort<'p> {
    pub fn new(
        input: Node<'p>,
        keys: &'p [SortKey],
        keep: &'p [Slot],
        first: Option<&'p Expr>,
    ) -> Sort<'p> {
        Sort {
            input,
            keys,
            keep,
            first,
            rows: None,
        }
    }
}

impl<'p> Operator<'p> for Sort<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        // If offset plus count overflows, there is no limit. The `Limit` above has reported any other error.
        let first = self
            .first
            .and_then(|first| integer_of(&env.value(first).ok()?));
        let first = first
            .and_then(|first| usize::try_from(first).ok())
            .unwrap_or(usize::MAX)
            .max(1);
        let keys = self.keys.iter().map(|key| (&key.value, Direction::of(key)));
        self.rows = None;
        self.rows = Some(sort_input(env, &mut self.input, keys, self.keep, first)?);
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if let Some(rows) = &mut self.rows
            && let Some(row) = rows.peek()
        {
            restore(env.slots, self.keep, &row[self.keys.len()..]);
            rows.advance()?;
            return Ok(true);
        }
        self.rows = None;
        Ok(false)
    }
}
