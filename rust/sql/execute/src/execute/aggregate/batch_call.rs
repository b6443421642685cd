//! The state of one aggregate call in all groups of a table that takes batches.

use std::ops::Range;
use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_sql_plan::AggregateCall;

use super::call::CallState;
use super::groups::ACCUMULATOR_BYTES;
use super::layout::call_width;
use super::sums::Sums;
use crate::execute::batch::{Column, KeyTable, Kind, Vector, hash_rows};
use crate::execute::env::{Env, Run};
use crate::execute::rows::Reservation;

pub(super) enum BatchCall<'p> {
    Count(Vec<i64>),
    Sum(Sums),
    /// Any other call takes its rows one by one.
    Rows(Box<CallState<'p>>, Sieve<'p>),
}

/// Drops rows that cannot change the result of a call.
pub(super) enum Sieve<'p> {
    None,
    Distinct(Box<Seen<'p>>),
    Extreme(Records),
}

/// For `min` or `max`, the best number of each group so far.
pub(super) struct Records {
    is_min: bool,
    /// The kind of the numbers. They start again when a vector has another.
    kind: Kind,
    /// For `min` their bits are inverted, so the best is always the greatest.
    best: Vec<i64>,
}

impl Records {
    /// The rows that are as good as all before them in their groups. `None` if the values are not such numbers.
    fn new_rows(&mut self, groups: &[u32], values: &Vector) -> Option<Vec<u32>> {
        let (kind, numbers) = values
            .numbers()
            .filter(|(kind, numbers)| kind.sorts_like(numbers))?;
        if std::mem::replace(&mut self.kind, kind) != kind {
            self.best.fill(i64::MIN);
        }
        let (nulls, inversion, mut rows) = (values.nulls(), -i64::from(self.is_min), Vec::new());
        for (row, (group, number)) in groups.iter().zip(&*numbers).enumerate() {
            let best = &mut self.best[*group as usize];
            if (number ^ inversion) >= *best && nulls.get(row) != Some(&true) {
                *best = number ^ inversion;
                rows.push(row as u32);
            }
        }
        Some(rows)
    }
}

/// The distinct pairs of a group and its arguments.
pub(super) struct Seen<'p> {
    keys: KeyTable,
    reserved: Reservation<'p>,
    /// Whether it has stopped growing. The call then sorts the rows that it lacks.
    is_full: bool,
}

impl<'p> BatchCall<'p> {
    pub fn new(run: &'p Run, call: &'p AggregateCall) -> Result<BatchCall<'p>> {
        if !call.distinct && call.order.is_empty() {
            if call.function.name == "count" {
                return Ok(BatchCall::Count(Vec::new()));
            }
            if let Some(sums) = Sums::of(call.function, &call.arguments)? {
                return Ok(BatchCall::Sum(sums));
            }
        }
        let mut state = Box::new(CallState::new(run, call));
        let sieve = match call.function.name {
            _ if state.leave_distinct_to_caller() => Sieve::Distinct(Box::new(Seen {
                keys: KeyTable::new(1 + call_width(call)),
                reserved: Reservation::new(&run.memory),
                is_full: false,
            })),
            name @ ("min" | "max") if call.order.is_empty() => Sieve::Extreme(Records {
                is_min: name == "min",
                kind: Kind::Int,
                best: Vec::new(),
            }),
            _ => Sieve::None,
        };
        Ok(BatchCall::Rows(state, sieve))
    }

    /// What one more group adds to its size.
    pub fn group_bytes(&self) -> usize {
        match self {
            BatchCall::Count(_) => size_of::<i64>(),
            BatchCall::Sum(_) => Sums::GROUP_BYTES,
            BatchCall::Rows(..) => ACCUMULATOR_BYTES,
        }
    }

    pub fn bytes(&self, groups: usize) -> usize {
        match self {
            BatchCall::Sum(sums) => sums.bytes(),
            _ => groups * self.group_bytes(),
        }
    }

    /// The size of its table for DISTINCT, which [`BatchCall::bytes`] leaves out.
    pub fn distinct_bytes(&self) -> usize {
        match self {
            BatchCall::Rows(_, Sieve::Distinct(seen)) => seen.reserved.bytes(),
            _ => 0,
        }
    }

    /// Starts the groups that it does not have yet.
    pub fn resize(&mut self, groups: usize) -> Result<()> {
        match self {
            BatchCall::Count(counts) => counts.resize(groups, 0),
            BatchCall::Sum(sums) => sums.resize(groups),
            BatchCall::Rows(state, sieve) => {
                (state.groups()..groups).try_for_each(|_| state.start_group())?;
                if let Sieve::Extreme(records) = sieve {
                    records.best.resize(groups, i64::MIN);
                }
            }
        }
        Ok(())
    }

    /// Takes the group of each row, and its own vectors: see [`super::layout`]. The aggregate has `held` bytes.
    pub fn add(
        &mut self,
        env: &mut Env<'_, 'p>,
        groups: &[u32],
        vectors: &[Vector],
        held: usize,
    ) -> Result<()> {
        match (self, vectors) {
            (BatchCall::Count(counts), _) => {
                let nulls = Vector::any_nulls(vectors);
                for (index, group) in groups.iter().enumerate() {
                    counts[*group as usize] += i64::from(nulls.get(index) != Some(&true));
                }
                Ok(())
            }
            // The argument is null in the rows that a FILTER rejects.
            (BatchCall::Sum(sums), [.., values]) => sums.add(&env.run.context, groups, values),
            (BatchCall::Sum(_), []) => Ok(()),
            (BatchCall::Rows(state, sieve), _) => {
                let rows = match (sieve, vectors) {
                    (Sieve::Distinct(seen), _) => {
                        Some(seen.new_rows((env.run, held), state, groups, vectors)?)
                    }
                    (Sieve::Extreme(records), [.., values]) => records.new_rows(groups, values),
                    _ => None,
                };
                let Some(rows) = rows.map(Arc::new) else {
                    return add_rows(env, state, groups, vectors);
                };
                let groups: Vec<_> = rows.iter().map(|row| groups[*row as usize]).collect();
                let vectors: Vec<_> = vectors.iter().map(|vector| vector.take(&rows)).collect();
                add_rows(env, state, &groups, &vectors)
            }
        }
    }

    /// Ends the input.
    pub fn finish(&mut self, env: &Env<'_, 'p>) -> Result<()> {
        let BatchCall::Rows(state, sieve) = self else {
            return Ok(());
        };
        *sieve = Sieve::None;
        state.finish(env.waiter)
    }

    /// Whether its result is small, and known without an error once the input has ended.
    pub fn has_plain_result(call: &AggregateCall) -> bool {
        match call.function.name {
            "count" => true,
            // A call that has sorted its rows adds them only now.
            _ if call.distinct || !call.order.is_empty() => false,
            name => matches!(name, "sum" | "avg" | "min" | "max" | "bool_and" | "bool_or"),
        }
    }

    /// As [`BatchCall::result`], for adjacent groups.
    pub fn results(&mut self, env: &mut Env<'_, 'p>, groups: Range<usize>) -> Result<Column> {
        let numbers = match self {
            BatchCall::Count(counts) => {
                let counts = counts[groups.clone()].to_vec();
                Some(Column::of_numbers(Kind::Int, counts, Vec::new()))
            }
            BatchCall::Sum(sums) => sums.as_numbers(groups.clone()),
            BatchCall::Rows(..) => None,
        };
        if let Some(numbers) = numbers {
            return Ok(numbers);
        }
        let mut column = Column::default();
        for group in groups {
            env.tick()?;
            column.push(&self.result(env, group)?);
        }
        Ok(column)
    }

    /// The groups must be asked for in their order, once each.
    pub fn result(&mut self, env: &mut Env<'_, 'p>, group: usize) -> Result<Datum> {
        match self {
            BatchCall::Count(counts) => Ok(Datum::Int(counts[group])),
            BatchCall::Sum(sums) => sums.result(&env.run.context, group),
            BatchCall::Rows(state, _) => state.result(env, group),
        }
    }
}

fn add_rows<'p>(
    env: &mut Env<'_, 'p>,
    state: &mut CallState<'p>,
    groups: &[u32],
    vectors: &[Vector],
) -> Result<()> {
    let mut values = vec![Datum::Null; vectors.len()];
    for (index, group) in groups.iter().enumerate() {
        env.tick()?;
        for (value, vector) in values.iter_mut().zip(vectors) {
            vector.read(index, value);
            value.spend_if_large()?;
        }
        state.add(env.waiter, *group as usize, &values)?;
    }
    Ok(())
}

impl<'p> Seen<'p> {
    /// The rows that the call must get.
    fn new_rows(
        &mut self,
        (run, held): (&Run, usize),
        state: &mut CallState<'p>,
        groups: &[u32],
        vectors: &[Vector],
    ) -> Result<Vec<u32>> {
        let numbers = groups.iter().map(|group| i64::from(*group)).collect();
        let mut keys = vec![Column::of_numbers(Kind::Int, numbers, Vec::new()).into()];
        keys.extend_from_slice(vectors);
        if !self.is_full && !self.keys.has_room(run, held, &keys, 0) {
            self.is_full = true;
            state.start_sorting();
        }
        let hashes = hash_rows(&keys, groups.len());
        if self.is_full {
            return Ok(self.keys.unknown_rows(&keys, &hashes));
        }
        let firsts = self.keys.add_new(&keys, &hashes);
        self.reserved.grow_to(self.keys.bytes()).map(|()| firsts)
    }
}
