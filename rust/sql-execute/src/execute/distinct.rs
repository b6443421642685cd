//! DISTINCT: the first row with each key, in the input's order.
//!
//! Rows stream through a hash table of their keys. Once that is full, the rows with other keys are sorted by key to find
//! the first of each, and those are sorted back into the input's order.

use aurora_datum::{Datum, Result};

use super::batch::{BatchRows, Morsel, Stage, Supply};
use super::env::{Env, Run};
use super::operator::{Node, Operator, output_slots};
use super::parallel_query::key_filter::KeyFilter;
use super::rows::{KeySet, gather, restore};
use super::sort::sorter::{Direction, Sorted, Sorter};
use crate::plan::{Plan, Slot};

pub(super) struct Distinct<'p> {
    plan: &'p Plan,
    input: Input<'p>,
    keys: &'p [Slot],
    /// Whether the sort below has done all the work in this run.
    passes_all: bool,
    seen: KeySet<'p>,
    key: Vec<Datum>,
    /// The rows that came after the table was full: a number, then these slots.
    rest: Option<(Sorted<'p>, Vec<Slot>)>,
}

struct Input<'p> {
    node: Node<'p>,
    keys: &'p [Slot],
    /// Set if it comes in batches, from which most repeated keys are dropped before they become rows.
    batches: Option<Box<BatchRows<'p>>>,
}

impl<'p> Input<'p> {
    #[inline]
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(batches) = &mut self.batches else {
            return self.node.next(env);
        };
        batches.next(env, |env| {
            let morsel = self.node.next_morsel(env)?;
            Ok(morsel.map(|morsel| morsel.then(Stage::DropRepeats(self.keys))))
        })
    }
}

impl<'p> Distinct<'p> {
    pub fn new(run: &'p Run, input: &'p Plan, keys: &'p [Slot]) -> Distinct<'p> {
        Distinct {
            plan: input,
            input: Input {
                node: Node::new(run, input),
                keys,
                batches: None,
            },
            keys,
            passes_all: false,
            seen: KeySet::new(&run.memory, keys.len()),
            key: Vec::new(),
            rest: None,
        }
    }

    fn sort_rest(&mut self, env: &mut Env<'_, 'p>) -> Result<(Sorted<'p>, Vec<Slot>)> {
        let (slots, key_width) = (output_slots(self.plan), self.keys.len());
        let ascending = |columns| vec![Direction::default(); columns];
        let mut by_key = Sorter::new(env.run, ascending(key_width), key_width + 1 + slots.len());
        let mut number = 0;
        while self.input.next(env)? {
            gather(env.slots, self.keys, &mut self.key);
            if self.seen.find(&self.key).is_none() {
                number += 1;
                let values = slots.iter().map(|slot| env.slots[*slot].clone());
                let row = self.key.drain(..).chain([Datum::Int(number)]).chain(values);
                by_key.push(env.waiter, row)?;
            }
        }
        self.seen = KeySet::new(&env.run.memory, key_width);
        let mut by_key = by_key.finish(env.waiter)?;
        let mut by_number = Sorter::new(env.run, ascending(1), 1 + slots.len());
        let mut last: Option<Vec<Datum>> = None;
        while let Some(row) = by_key.peek() {
            env.tick()?;
            let (key, rest) = row.split_at(key_width);
            if last.as_deref() != Some(key) {
                key.clone_into(last.get_or_insert_default());
                by_number.push(env.waiter, rest.iter().cloned())?;
            }
            by_key.advance()?;
        }
        Ok((by_number.finish(env.waiter)?, slots))
    }
}

impl<'p> Operator<'p> for Distinct<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        self.seen.clear();
        self.rest = None;
        let is_key = |slot| self.keys.contains(&slot).then_some(slot);
        let input = &mut self.input.node;
        input.open_filtered(env, &KeyFilter::renamed(filters, is_key))?;
        self.passes_all = input.has_dropped_repeats();
        self.input.batches = (input.supply(env.run) == Supply::Streamed).then(Box::default);
        Ok(())
    }

    fn supply(&mut self, run: &Run) -> Supply {
        match self.passes_all {
            true => self.input.node.supply(run),
            false => Supply::Rows,
        }
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        self.input.node.next_morsel(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.passes_all {
            return self.input.node.next(env);
        }
        if self.rest.is_none() && self.seen.keys().is_full() {
            self.rest = Some(self.sort_rest(env)?);
        }
        if let Some((rows, slots)) = &mut self.rest {
            let Some(row) = rows.peek() else {
                self.rest = None;
                return Ok(false);
            };
            restore(env.slots, slots, &row[1..]);
            rows.advance()?;
            return Ok(true);
        }
        while self.input.next(env)? {
            gather(env.slots, self.keys, &mut self.key);
            if self.seen.insert(&self.key)?.1 {
                return Ok(true);
            }
        }
        self.seen.clear();
        Ok(false)
    }
}
