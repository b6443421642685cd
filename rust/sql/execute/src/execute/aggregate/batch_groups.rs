//! The groups of one grouping set, found a batch at a time.
//!
//! As in [`super::groups`], the rows of further groups go to files once the table is full. Tables of rows take them later.

use aurora_datum::{Datum, Result};

use super::batch_call::BatchCall;
use super::groups::{Postponed, overflow_files};
use super::layout::{Layout, call_width};
use crate::execute::batch::{ABSENT, Batch, KeyTable, LocalGroups, Vector, drain, hash_rows};
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;
use crate::execute::rows::{Reservation, hash_of};
use crate::execute::spill::Partitions;

/// Each grouping set has its own table, and may need files of its own. More sets share one table of rows.
pub(super) const SETS_MAX: usize = 16;

pub(super) struct BatchGroups<'p> {
    layout: Layout<'p>,
    set: usize,
    keys: KeyTable,
    /// The columns of `keys`, once batches of groups share them.
    key_vectors: Vec<Vector>,
    calls: Vec<BatchCall<'p>>,
    reserved: Reservation<'p>,
    is_full: bool,
    next: usize,
}

impl<'p> BatchGroups<'p> {
    /// Reads all rows of an open input into a table for each grouping set. Also returns the rows of the groups that
    /// those had no room for.
    pub fn read(
        env: &mut Env<'_, 'p>,
        layout: Layout<'p>,
        input: &mut Node<'p>,
    ) -> Result<(Vec<BatchGroups<'p>>, Vec<Postponed<'p>>)> {
        let sets = &layout.plan.sets;
        let tables = (0..sets.len()).map(|set| BatchGroups::new(env.run, layout, set));
        let (mut tables, mut overflow) = (tables.collect::<Result<Vec<_>>>()?, None);
        let prepare = |batch: Batch| {
            let keys_of = |set: &[usize]| set.iter().map(|at| batch.vectors[*at].clone()).collect();
            let groups = sets
                .iter()
                .map(|set| LocalGroups::new(keys_of(set), batch.len));
            let groups: Vec<_> = groups.collect();
            (batch, groups)
        };
        drain(
            env,
            input,
            layout.outputs(),
            prepare,
            |env, (batch, groups)| {
                for (set, groups) in groups.into_iter().enumerate() {
                    let held = tables.iter().map(BatchGroups::bytes).sum();
                    tables[set].add(env, (&batch, groups), held, &mut overflow)?;
                }
                Ok(())
            },
        )?;
        let mut calls = tables.iter_mut().flat_map(|table| &mut table.calls);
        calls.try_for_each(|call| call.finish(env))?;
        Ok((tables, Postponed::all_of(overflow, 0)?))
    }

    fn new(run: &'p Run, layout: Layout<'p>, set: usize) -> Result<BatchGroups<'p>> {
        let (calls, width) = (layout.plan.calls.iter(), layout.plan.sets[set].len());
        let mut groups = BatchGroups {
            layout,
            set,
            keys: KeyTable::new(width),
            key_vectors: Vec::new(),
            calls: calls
                .map(|call| BatchCall::new(run, call))
                .collect::<Result<_>>()?,
            reserved: Reservation::new(&run.memory),
            is_full: false,
            next: 0,
        };
        // An empty set gives a row even without input.
        if width == 0 {
            groups.keys.number(&[], &hash_rows([], 1), true);
            groups
                .calls
                .iter_mut()
                .try_for_each(|call| call.resize(1))?;
        }
        Ok(groups)
    }

    fn bytes(&self) -> usize {
        self.reserved.bytes()
            + self
                .calls
                .iter()
                .map(BatchCall::distinct_bytes)
                .sum::<usize>()
    }

    /// `held` is the size of all tables. Together they must leave room for the postponed groups.
    fn add(
        &mut self,
        env: &mut Env<'_, 'p>,
        (batch, local): (&Batch, LocalGroups),
        held: usize,
        overflow: &mut Option<Partitions<'p>>,
    ) -> Result<()> {
        let (run, plan, keys) = (env.run, self.layout.plan, &local.keys);
        let group_bytes = self.calls.iter().map(BatchCall::group_bytes).sum();
        self.is_full =
            self.is_full || !keys.is_empty() && !self.keys.has_room(run, held, keys, group_bytes);
        let numbers = self.keys.number(keys, &local.hashes, !self.is_full);
        let (mut groups, mut known) = (local.spread(numbers), None);
        if self.is_full {
            let files = match overflow {
                Some(files) => files,
                None => overflow.insert(overflow_files(run, self.layout, 0)?),
            };
            known = Some(self.postpone(env, batch, &mut groups, files)?);
        }
        let mut rest = &known.as_ref().unwrap_or(batch).vectors[plan.keys.len()..];
        let mut bytes = self.keys.bytes();
        for (state, call) in self.calls.iter_mut().zip(&plan.calls) {
            let own;
            (own, rest) = rest.split_at(call_width(call));
            state.resize(self.keys.len())?;
            state.add(env, &groups, own, held)?;
            bytes += state.bytes(self.keys.len());
        }
        self.reserved.grow_to(bytes)
    }

    /// Writes the rows without a group to the files, and returns the others.
    fn postpone(
        &self,
        env: &mut Env<'_, 'p>,
        batch: &Batch,
        groups: &mut Vec<u32>,
        overflow: &mut Partitions<'p>,
    ) -> Result<Batch> {
        let (mut values, mut row, mut known) = (Vec::<Datum>::new(), Vec::new(), Vec::new());
        for (index, group) in groups.iter().enumerate() {
            if *group != ABSENT {
                known.push(index as u32);
                continue;
            }
            env.tick()?;
            values.extend(batch.vectors.iter().map(|vector| vector.datum(index)));
            row.clear();
            self.layout.push_key(self.set, &values, &mut row);
            let hash = hash_of(&row);
            row.extend(values.drain(..).skip(self.layout.plan.keys.len()));
            overflow.push(hash, &row)?;
        }
        groups.retain(|group| *group != ABSENT);
        Ok(batch.take(known))
    }

    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// The next groups; `None` after the last. It cannot be mixed with [`BatchGroups::write_next`].
    pub fn next_batch(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Batch>> {
        let Some(groups) = env.run.batch_ranges(self.next..self.len()).next() else {
            return Ok(None);
        };
        self.key_vectors
            .extend(self.keys.columns.drain(..).map(Vector::from));
        let (plan, mut batch) = (self.layout.plan, Batch::new(groups.len()));
        let set = &plan.sets[self.set];
        for (position, (slot, _)) in plan.keys.iter().enumerate() {
            let values = match set.iter().position(|own| *own == position) {
                Some(at) => self.key_vectors[at].slice(groups.clone()),
                None => Vector::repeated(&Datum::Null, batch.len),
            };
            batch.push(Some(*slot), values);
        }
        for (state, call) in self.calls.iter_mut().zip(&plan.calls) {
            batch.push(Some(call.slot), state.results(env, groups.clone())?.into());
        }
        for (slot, bits) in self.layout.groupings(self.set) {
            batch.push(Some(slot), Vector::repeated(&bits, batch.len));
        }
        self.next = groups.end;
        Ok(Some(batch))
    }

    /// Writes the next group to the slots.
    pub fn write_next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.next == self.keys.len() {
            return Ok(false);
        }
        let plan = self.layout.plan;
        for (state, call) in self.calls.iter_mut().zip(&plan.calls) {
            env.slots[call.slot] = state.result(env, self.next)?;
        }
        if !self.layout.is_plain {
            plan.keys
                .iter()
                .for_each(|(slot, _)| env.slots[*slot] = Datum::Null);
        }
        for (at, column) in plan.sets[self.set].iter().zip(&self.keys.columns) {
            env.slots[plan.keys[*at].0] = column.datum(self.next);
        }
        self.layout.write_groupings(env, self.set);
        self.next += 1;
        Ok(true)
    }
}
