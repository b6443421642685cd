//! DISTINCT: the first row with each key, in the input's order.
//!
//! Rows stream through a hash table of their keys. Once that is full, the rows with other keys wait until the input ends.

mod batches;
mod rest;

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Plan, Slot};

use super::batch::{BatchRows, Morsel, Stage, Supply};
use super::env::{Env, Run};
use super::operator::{Node, Operator, output_slots};
use super::parallel_query::key_filter::KeyFilter;
use super::rows::{KeySet, gather};
use batches::DistinctBatches;
use rest::{Rest, SortedRest};

pub(super) struct Distinct<'p> {
    plan: &'p Plan,
    input: Input<'p>,
    keys: &'p [Slot],
    /// Whether the sort below has done all the work in this run.
    passes_all: bool,
    seen: KeySet<'p>,
    key: Vec<Datum>,
    rest: Option<SortedRest<'p>>,
    /// Set once a reader takes the morsels of this run. `seen` and `rest` are then unused.
    morsels: Option<Box<DistinctBatches<'p>>>,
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
            morsels: None,
        }
    }

    fn sort_rest(&mut self, env: &mut Env<'_, 'p>) -> Result<SortedRest<'p>> {
        let mut rest = Rest::new(env.run, self.keys.len(), output_slots(self.plan));
        while self.input.next(env)? {
            gather(env.slots, self.keys, &mut self.key);
            if self.seen.find(&self.key).is_none() {
                rest.push(env, self.keys, |slot| env.slots[*slot].clone())?;
            }
        }
        self.seen = KeySet::new(&env.run.memory, self.keys.len());
        rest.finish(env)
    }
}

impl<'p> Operator<'p> for Distinct<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        self.seen.clear();
        (self.rest, self.morsels) = (None, None);
        let is_key = |slot| self.keys.contains(&slot).then_some(slot);
        let input = &mut self.input.node;
        input.open_filtered(env, &KeyFilter::renamed(filters, is_key))?;
        self.passes_all = input.has_dropped_repeats();
        self.input.batches = (input.supply(env.run) == Supply::Streamed).then(Box::default);
        Ok(())
    }

    fn supply(&mut self, run: &Run) -> Supply {
        let input = &mut self.input.node;
        match self.passes_all {
            true => input.supply(run),
            false if input.is_batched(run, []) => Supply::Drained,
            false => Supply::Rows,
        }
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        if self.passes_all {
            return self.input.node.next_morsel(env);
        }
        let start = || {
            Box::new(DistinctBatches::new(
                env.run,
                self.keys,
                output_slots(self.plan),
            ))
        };
        (self.morsels.get_or_insert_with(start)).next_morsel(env, &mut self.input.node)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.passes_all {
            return self.input.node.next(env);
        }
        if self.rest.is_none() && self.seen.keys().is_full() {
            self.rest = Some(self.sort_rest(env)?);
        }
        if let Some(rows) = &mut self.rest {
            let has_row = rows.next(env)?;
            self.rest.take_if(|_| !has_row);
            return Ok(has_row);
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
