//! The rows of a DISTINCT whose keys came after its hash table was full.
//!
//! They are sorted by key to find the first of each, and those are sorted back into the input's order.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::Slot;

use crate::execute::env::{Env, Run};
use crate::execute::rows::restore;
use crate::execute::sort::sorter::{Direction, Sorted, Sorter};

pub(super) struct Rest<'p> {
    /// The key, the row's number, then the slots.
    by_key: Sorter<'p>,
    key_width: usize,
    slots: Vec<Slot>,
    count: i64,
}

/// The first row with each key: a number, then the slots.
pub(super) struct SortedRest<'p>(Sorted<'p>, Vec<Slot>);

fn ascending(columns: usize) -> Vec<Direction> {
    vec![Direction::default(); columns]
}

impl<'p> Rest<'p> {
    pub fn new(run: &'p Run, key_width: usize, slots: Vec<Slot>) -> Rest<'p> {
        Rest {
            by_key: Sorter::new(run, ascending(key_width), key_width + 1 + slots.len()),
            key_width,
            slots,
            count: 0,
        }
    }

    /// `value` gives the value of a slot in this row.
    pub fn push(
        &mut self,
        env: &Env<'_, 'p>,
        keys: &[Slot],
        value: impl Fn(&Slot) -> Datum,
    ) -> Result<()> {
        self.count += 1;
        let numbered = keys.iter().map(&value).chain([Datum::Int(self.count)]);
        (self.by_key).push(env.waiter, numbered.chain(self.slots.iter().map(&value)))
    }

    pub fn finish(self, env: &mut Env<'_, 'p>) -> Result<SortedRest<'p>> {
        let mut by_key = self.by_key.finish(env.waiter)?;
        let mut by_number = Sorter::new(env.run, ascending(1), 1 + self.slots.len());
        let mut last: Option<Vec<Datum>> = None;
        while let Some(row) = by_key.peek() {
            env.tick()?;
            let (key, rest) = row.split_at(self.key_width);
            if last.as_deref() != Some(key) {
                key.clone_into(last.get_or_insert_default());
                by_number.push(env.waiter, rest.iter().cloned())?;
            }
            by_key.advance()?;
        }
        Ok(SortedRest(by_number.finish(env.waiter)?, self.slots))
    }
}

impl<'p> SortedRest<'p> {
    /// Writes the next row to the slots.
    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let SortedRest(rows, slots) = self;
        let Some(row) = rows.peek() else {
            return Ok(false);
        };
        restore(env.slots, slots, &row[1..]);
        rows.advance().map(|_| true)
    }
}
