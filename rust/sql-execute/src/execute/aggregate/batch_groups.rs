//! The groups of one grouping set, found a batch at a time.
//!
//! As in [`super::groups`], the rows of further groups go to files once the table is full. Tables of rows take them later.

use aurora_datum::{Datum, Result};

use super::batch_call::BatchCall;
use super::groups::{Postponed, overflow_files};
use super::layout::{Layout, call_width};
use crate::execute::batch::{ABSENT, Batch, KeyTable, Vector, drain, hash_rows};
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;
use crate::execute::rows::{Reservation, hash_of};
use crate::execute::spill::Partitions;

/// Helper threads hash the keys of only so many sets, because a cube can have thousands.
const HASHED_SETS_MAX: usize = 8;

pub(super) struct BatchGroups<'p> {
    layout: Layout<'p>,
    set: usize,
    keys: KeyTable,
    calls: Vec<BatchCall<'p>>,
    reserved: Reservation<'p>,
    overflow: Option<Partitions<'p>>,
    next: usize,
}

impl<'p> BatchGroups<'p> {
    /// Reads all rows of an open input into a table for each grouping set.
    pub fn read(
        env: &mut Env<'_, 'p>,
        layout: Layout<'p>,
        input: &mut Node<'p>,
    ) -> Result<Vec<BatchGroups<'p>>> {
        let sets = &layout.plan.sets;
        let tables = (0..sets.len()).map(|set| BatchGroups::new(env.run, layout, set));
        let mut tables = tables.collect::<Result<Vec<_>>>()?;
        let prepare = |batch: Batch| {
            let of_set =
                |set: &Vec<usize>| hash_rows(set.iter().map(|at| &batch.vectors[*at]), batch.len);
            let hashes: Vec<_> = sets.iter().take(HASHED_SETS_MAX).map(of_set).collect();
            (batch, hashes)
        };
        drain(
            env,
            input,
            layout.outputs(),
            prepare,
            |env, (batch, hashes)| {
                let mut hashes = hashes.into_iter();
                tables
                    .iter_mut()
                    .try_for_each(|table| table.add(env, &batch, hashes.next()))
            },
        )?;
        Ok(tables)
    }

    fn new(run: &'p Run, layout: Layout<'p>, set: usize) -> Result<BatchGroups<'p>> {
        let (calls, width) = (layout.plan.calls.iter(), layout.plan.sets[set].len());
        let mut groups = BatchGroups {
            layout,
            set,
            keys: KeyTable::new(width),
            calls: calls
                .map(|call| BatchCall::new(run, call))
                .collect::<Result<_>>()?,
            reserved: Reservation::new(&run.memory),
            overflow: None,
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

    fn add(
        &mut self,
        env: &mut Env<'_, 'p>,
        batch: &Batch,
        hashes: Option<Vec<u64>>,
    ) -> Result<()> {
        let (run, plan) = (env.run, self.layout.plan);
        let keys: Vec<Vector> = plan.sets[self.set]
            .iter()
            .map(|at| batch.vectors[*at].clone())
            .collect();
        let hashes = match hashes {
            Some(hashes) => hashes,
            None => env
                .check_interrupt()
                .map(|()| hash_rows(&keys, batch.len))?,
        };
        let group_bytes = self.calls.iter().map(BatchCall::group_bytes).sum();
        if self.overflow.is_none()
            && !keys.is_empty()
            && !self
                .keys
                .has_room(run, self.reserved.bytes(), &keys, group_bytes)
        {
            self.overflow = Some(overflow_files(run, self.layout, 0)?);
        }
        let mut groups = self.keys.number(&keys, &hashes, self.overflow.is_none());
        let known = self.postpone(env, batch, &mut groups)?;
        let mut rest = &known.as_ref().unwrap_or(batch).vectors[plan.keys.len()..];
        let mut bytes = self.keys.bytes();
        for (state, call) in self.calls.iter_mut().zip(&plan.calls) {
            let own;
            (own, rest) = rest.split_at(call_width(call));
            state.resize(self.keys.len())?;
            state.add(env, &groups, own)?;
            bytes += state.bytes(self.keys.len());
        }
        self.reserved.grow_to(bytes)
    }

    /// If the table is full, writes the rows without a group to the files, and returns the others.
    fn postpone(
        &mut self,
        env: &mut Env<'_, 'p>,
        batch: &Batch,
        groups: &mut Vec<u32>,
    ) -> Result<Option<Batch>> {
        let Some(overflow) = &mut self.overflow else {
            return Ok(None);
        };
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
        Ok(Some(batch.take(known)))
    }

    /// Ends the input. Returns the rows of the groups that it had no room for.
    pub fn finish(&mut self, env: &Env<'_, 'p>) -> Result<Vec<Postponed<'p>>> {
        self.calls
            .iter_mut()
            .try_for_each(|call| call.finish(env))?;
        Postponed::all_of(self.overflow.take(), 0)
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
