//! A hash table of groups. Once it is full, the rows of further groups go to files, and get tables of their own later.

use aurora_datum::{Datum, Result};

use super::call::CallState;
use super::layout::{Layout, call_width};
use crate::execute::env::{Env, Run};
use crate::execute::expression::integer_of;
use crate::execute::host::Timed;
use crate::execute::rows::{KeySet, Reservation, hash_of};
use crate::execute::spill::{Partitions, RowReader, SpillFile};

/// An estimate of the size of one accumulator.
pub(super) const ACCUMULATOR_BYTES: usize = 80;
const PARTITIONS: usize = 16;

pub(super) struct Groups<'p> {
    run: &'p Run,
    layout: Layout<'p>,
    keys: KeySet<'p>,
    calls: Vec<CallState<'p>>,
    accumulators: Reservation<'p>,
    /// How often its rows were postponed.
    level: u32,
    overflow: Option<Partitions<'p>>,
    next: usize,
}

/// All rows of some groups.
pub(super) struct Postponed<'p> {
    rows: RowReader<'p>,
    level: u32,
}

impl<'p> Postponed<'p> {
    /// The rows that a table of this level has written.
    pub fn all_of(overflow: Option<Partitions<'p>>, level: u32) -> Result<Vec<Postponed<'p>>> {
        let parts = overflow.map(Partitions::finish).transpose()?;
        let parts = parts.into_iter().flatten().filter(|rows| !rows.is_empty());
        let level = level + 1;
        Ok(parts.map(|rows| Postponed { rows, level }).collect())
    }
}

/// The files for the rows that a table of this level has no room for.
pub(super) fn overflow_files<'p>(
    run: &'p Run,
    layout: Layout<'p>,
    level: u32,
) -> Result<Partitions<'p>> {
    Ok(Partitions::new(
        &SpillFile::new(run)?,
        layout.width,
        PARTITIONS,
        level,
    ))
}

impl<'p> Groups<'p> {
    pub fn new(run: &'p Run, layout: Layout<'p>, level: u32) -> Groups<'p> {
        let calls = layout.plan.calls.iter();
        Groups {
            run,
            layout,
            keys: KeySet::new(&run.memory, layout.key_width),
            calls: calls.map(|call| CallState::new(run, call)).collect(),
            accumulators: Reservation::new(&run.memory),
            level,
            overflow: None,
            next: 0,
        }
    }

    pub fn of_postponed(
        env: &mut Env<'_, 'p>,
        layout: Layout<'p>,
        Postponed { mut rows, level }: Postponed<'p>,
    ) -> Result<Groups<'p>> {
        let (mut groups, mut row) = (Groups::new(env.run, layout, level), Vec::new());
        while rows.read(&mut row)? {
            env.tick()?;
            groups.add(env.waiter, &row, hash_of(&row[..layout.key_width]))?;
        }
        Ok(groups)
    }

    #[inline]
    pub fn add(&mut self, waiter: Timed<'_>, row: &[Datum], hash: u32) -> Result<()> {
        let (key, mut rest) = row.split_at(self.layout.key_width);
        let group = match self.keys.find_hashed(key, hash) {
            Some(group) => group,
            None => match self.overflow()? {
                Some(overflow) => return overflow.push(hash, row),
                None => self.start_group(key, hash)?,
            },
        };
        for state in &mut self.calls {
            let own;
            (own, rest) = rest.split_at(call_width(state.call));
            state.add(waiter, group, own)?;
        }
        Ok(())
    }

    /// Where the rows of new groups go, if the table is full.
    fn overflow(&mut self) -> Result<Option<&mut Partitions<'p>>> {
        let bytes = self.keys.bytes() + self.accumulators.bytes();
        if self.overflow.is_none() && self.run.memory.is_crowded_by(bytes) {
            self.overflow = Some(overflow_files(self.run, self.layout, self.level)?);
        }
        Ok(self.overflow.as_mut())
    }

    /// Returns the number of the group, which must be new.
    pub fn start_group(&mut self, key: &[Datum], hash: u32) -> Result<usize> {
        self.accumulators
            .grow(ACCUMULATOR_BYTES * self.calls.len())?;
        self.calls.iter_mut().try_for_each(CallState::start_group)?;
        Ok(self.keys.insert_hashed(key, hash)?.0)
    }

    /// Ends the input. Returns the rows of the groups that it had no room for.
    pub fn finish(&mut self, waiter: Timed<'_>) -> Result<Vec<Postponed<'p>>> {
        for state in &mut self.calls {
            state.finish(waiter)?;
        }
        Postponed::all_of(self.overflow.take(), self.level)
    }

    /// Writes the next group to the slots.
    pub fn write_next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.next == self.keys.len() {
            return Ok(false);
        }
        let (plan, key) = (self.layout.plan, self.keys.keys().row(self.next));
        for state in &mut self.calls {
            env.slots[state.call.slot] = state.result(env, self.next)?;
        }
        for ((slot, _), value) in plan.keys.iter().zip(key) {
            env.slots[*slot] = value.clone();
        }
        let set = key.get(plan.keys.len()).and_then(integer_of).unwrap_or(0);
        self.layout.write_groupings(env, set as usize);
        self.next += 1;
        Ok(true)
    }
}
