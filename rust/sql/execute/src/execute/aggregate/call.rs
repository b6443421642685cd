//! The state of one aggregate call in all groups of a table.
//!
//! Most rows go straight to the accumulator of their group. The others are sorted by group, which can spill, and are added
//! when the group is written: those of a call with ORDER BY or one that collects its arguments, and for DISTINCT those
//! that its hash table has no room for.

use aurora_datum::{Accumulator, Body, Datum, Function, Result};
use aurora_sql_plan::AggregateCall;

use super::running::Running;
use crate::execute::env::{Env, Run, internal};
use crate::execute::host::Timed;
use crate::execute::rows::{KeySet, Reservation, bytes_of};
use crate::execute::sort::sorter::{Direction, Sorted, Sorter};

pub(in crate::execute) fn accumulator(function: &Function) -> Result<Box<dyn Accumulator>> {
    match function.body {
        Body::Aggregate(start) => Ok(start()),
        _ => Err(internal("a function that is no aggregate is used as one")),
    }
}

/// Whether an aggregate ignores a row with these arguments.
#[inline]
pub(in crate::execute) fn skips(function: &Function, arguments: &[Datum]) -> bool {
    function.strict && arguments.iter().any(Datum::is_null)
}

pub(super) struct CallState<'p> {
    run: &'p Run,
    pub call: &'p AggregateCall,
    /// `None` for a group that was written.
    accumulators: Vec<Option<Box<dyn Accumulator>>>,
    /// Whether the accumulators keep their arguments.
    collects: bool,
    /// For DISTINCT: the group's number, then the arguments.
    seen: Option<(KeySet<'p>, Vec<Datum>)>,
    /// The group's number, the sort keys, then the arguments.
    unsorted: Option<Box<Sorter<'p>>>,
    sorted: Option<Sorted<'p>>,
}

impl<'p> CallState<'p> {
    pub fn new(run: &'p Run, call: &'p AggregateCall) -> CallState<'p> {
        let name = call.function.name;
        let collects = name.ends_with("_agg") || name.starts_with("percentile") || name == "mode";
        let mut state = CallState {
            run,
            call,
            accumulators: Vec::new(),
            collects,
            seen: None,
            unsorted: None,
            sorted: None,
        };
        if collects || !call.order.is_empty() {
            state.start_sorting();
        } else if call.distinct {
            let seen = KeySet::new(&run.memory, 1 + call.arguments.len());
            state.seen = Some((seen, Vec::new()));
        }
        state
    }

    /// Returns whether it needs a hash table for DISTINCT, which the caller then keeps. The caller adds only the rows that
    /// its table lacks, and calls [`CallState::start_sorting`] once that is full.
    pub fn leave_distinct_to_caller(&mut self) -> bool {
        self.seen.take().is_some()
    }

    pub fn start_sorting(&mut self) {
        let call = self.call;
        let width = 1 + call.order.len() + call.arguments.len();
        let mut order = vec![Direction::default()];
        order.extend(call.order.iter().map(Direction::of));
        // PostgreSQL also finds distinct values by sorting, and a collected result shows that order.
        if call.distinct {
            order.resize(width, Direction::default());
        }
        self.unsorted = Some(Box::new(Sorter::new(self.run, order, width)));
    }

    pub fn groups(&self) -> usize {
        self.accumulators.len()
    }

    pub fn start_group(&mut self) -> Result<()> {
        self.accumulators
            .push(Some(accumulator(self.call.function)?));
        Ok(())
    }

    /// Takes its part of a row: see [`super::layout`].
    #[inline]
    pub fn add(&mut self, waiter: Timed<'_>, group: usize, values: &[Datum]) -> Result<()> {
        let call = self.call;
        let (filter, values) = values.split_at(usize::from(call.filter.is_some()));
        let arguments = &values[call.order.len()..];
        if filter.iter().any(Datum::is_null) || skips(call.function, arguments) {
            return Ok(());
        }
        let numbered = || std::iter::once(Datum::Int(group as i64)).chain(values.iter().cloned());
        if let Some((seen, key)) = &mut self.seen {
            key.clear();
            key.extend(numbered());
            if self.unsorted.is_none() && !seen.keys().is_full() {
                if !seen.insert(key)?.1 {
                    return Ok(());
                }
            } else if seen.find(key).is_some() {
                return Ok(());
            } else if self.unsorted.is_none() {
                self.start_sorting();
            }
        }
        match (&mut self.unsorted, &mut self.accumulators[group]) {
            (Some(sorter), _) => sorter.push(waiter, numbered()),
            (None, Some(state)) => state.add(&self.run.context, arguments),
            (None, None) => Err(already_written()),
        }
    }

    /// Ends the input.
    pub fn finish(&mut self, waiter: Timed<'_>) -> Result<()> {
        self.seen = None;
        if let Some(sorter) = self.unsorted.take() {
            self.sorted = Some(sorter.finish(waiter)?);
        }
        Ok(())
    }

    /// The groups must be asked for in their order, once each.
    pub fn result(&mut self, env: &mut Env<'_, 'p>, group: usize) -> Result<Datum> {
        let call = self.call;
        let state = self.accumulators[group]
            .take()
            .ok_or_else(already_written)?;
        let mut state = Running::new(env, state, &call.arguments)?;
        let (mut collected, mut last) = (Reservation::new(&self.run.memory), Vec::new());
        while let Some(rows) = &mut self.sorted
            && let Some(row) = rows.peek().filter(|row| row[0] == Datum::Int(group as i64))
        {
            env.tick()?;
            let arguments = &row[1 + call.order.len()..];
            if !call.distinct || last != arguments {
                if call.distinct {
                    arguments.clone_into(&mut last);
                }
                if self.collects && matches!(state, Running::BuiltIn(_)) {
                    collected.grow(bytes_of(arguments))?;
                }
                state.add(env, arguments)?;
            }
            rows.advance()?;
        }
        state.result(env)
    }
}

#[cold]
fn already_written() -> aurora_datum::Error {
    internal("a group is used after it was written")
}
