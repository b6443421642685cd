//! Stable sorts, whole or of the first rows only.

use std::cmp::Ordering;

use aurora_datum::{Datum, Result};

use super::env::{Env, Run};
use super::expression::integer_of;
use super::operator::{Node, Operator};
use super::rows::{Rows, restore};
use crate::plan::{Expr, Slot, SortKey};

/// Rows that are sorted between two checks for an interrupt.
const RUN_ROWS: usize = 1 << 15;
/// A sort for the first rows collects at least this many before it discards the others.
const TOP_ROWS_MIN: usize = 256;

#[inline]
pub(super) fn compare_by(key: &SortKey, a: &Datum, b: &Datum) -> Ordering {
    let is_reversed = if a.is_null() || b.is_null() {
        key.nulls_first
    } else {
        key.descending
    };
    if is_reversed { b.cmp(a) } else { a.cmp(b) }
}

/// Compares rows that begin with the values of the keys.
#[inline]
pub(super) fn compare_rows(keys: &[SortKey], a: &[Datum], b: &[Datum]) -> Ordering {
    let mut orderings = keys
        .iter()
        .zip(a.iter().zip(b))
        .map(|(key, (a, b))| compare_by(key, a, b));
    orderings
        .find(|ordering| ordering.is_ne())
        .unwrap_or(Ordering::Equal)
}

/// The numbers of the rows, in order.
pub(super) fn sorted(
    env: &Env<'_, '_>,
    rows: &Rows<'_>,
    compare: impl Fn(&[Datum], &[Datum]) -> Ordering,
) -> Result<Vec<usize>> {
    let mut order: Vec<usize> = (0..rows.len()).collect();
    let mut run_rows = RUN_ROWS;
    // The standard sort finds the runs of the pass before, and only merges them.
    loop {
        for run in order.chunks_mut(run_rows) {
            run.sort_by(|a, b| compare(rows.row(*a), rows.row(*b)));
            if run.len() >= RUN_ROWS {
                env.check_interrupt()?;
            }
        }
        if run_rows >= order.len() {
            return Ok(order);
        }
        run_rows *= 8;
    }
}

pub(super) struct Sort<'p> {
    input: Node<'p>,
    keys: &'p [SortKey],
    keep: &'p [Slot],
    first: Option<&'p Expr>,
    /// The keys, then the kept slots.
    rows: Rows<'p>,
    order: std::vec::IntoIter<usize>,
}

impl<'p> Sort<'p> {
    pub fn new(
        run: &'p Run,
        input: Node<'p>,
        keys: &'p [SortKey],
        keep: &'p [Slot],
        first: Option<&'p Expr>,
    ) -> Sort<'p> {
        let rows = Rows::new(&run.memory, keys.len() + keep.len());
        Sort {
            input,
            keys,
            keep,
            first,
            rows,
            order: Default::default(),
        }
    }

    fn sorted(&self, env: &Env<'_, 'p>, first: usize) -> Result<Vec<usize>> {
        let mut order = sorted(env, &self.rows, |a, b| compare_rows(self.keys, a, b))?;
        order.truncate(first);
        Ok(order)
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
        let (mut key, mut is_cut) = (Vec::new(), false);
        self.rows.clear();
        self.input.open(env)?;
        while self.input.next(env)? {
            env.values(self.keys.iter().map(|key| &key.value), &mut key)?;
            if is_cut && compare_rows(self.keys, &key, self.rows.row(first - 1)).is_ge() {
                continue;
            }
            self.rows.push(
                key.drain(..)
                    .chain(self.keep.iter().map(|slot| env.slots[*slot].clone())),
            )?;
            if self.rows.len() >= first.saturating_mul(2).max(TOP_ROWS_MIN) {
                let best = self.sorted(env, first)?;
                self.rows.retain(&best)?;
                is_cut = true;
            }
        }
        self.order = self.sorted(env, first)?.into_iter();
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(row) = self.order.next() else {
            self.rows.clear();
            return Ok(false);
        };
        restore(env.slots, self.keep, &self.rows.row(row)[self.keys.len()..]);
        Ok(true)
    }
}
