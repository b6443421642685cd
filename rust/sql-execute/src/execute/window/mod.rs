//! Window functions.

pub(super) mod frame;

use std::array::IntoIter;
use std::iter::Flatten;
use std::ops::Range;

use aurora_datum::{Datum, Error, Function, Result, SqlState};

use super::aggregate::{Running, accumulator, skips};
use super::env::{Env, Run};
use super::expression::integer_of;
use super::operator::{Node, Operator};
use super::rows::{Rows, restore};
use super::sort::SortedRuns;
use super::sort::sorter::{Direction, Sorted};
use super::window::frame::{Offsets, Partition, offsets};
use crate::plan::{Window, WindowCall, WindowFunction};

/// The sort can spill, but each partition must fit in memory.
pub(super) struct WindowScan<'p> {
    plan: &'p Window,
    runs: SortedRuns<'p>,
    /// The rows of the run after the current partition: the partition keys, the sort keys, then the kept slots.
    sorted: Option<Sorted<'p>>,
    offsets: Vec<Offsets>,
    /// The current partition, and the results of each call on it.
    rows: Rows<'p>,
    results: Vec<Rows<'p>>,
    next: usize,
}

impl<'p> WindowScan<'p> {
    pub fn new(run: &'p Run, plan: &'p Window) -> WindowScan<'p> {
        let partition = plan.partition.iter().map(|key| (key, Direction::default()));
        let order = plan
            .order
            .iter()
            .map(|key| (&key.value, Direction::of(key)));
        let (input, keys) = (Node::new(run, &plan.input), partition.chain(order));
        WindowScan {
            plan,
            runs: SortedRuns::new(input, keys, plan.presorted, &plan.keep),
            sorted: None,
            offsets: Vec::new(),
            rows: Rows::new(
                &run.memory,
                plan.partition.len() + plan.order.len() + plan.keep.len(),
            ),
            results: Vec::new(),
            next: 0,
        }
    }

    fn discard_partition(&mut self) {
        self.rows.clear();
        self.results.clear();
        self.next = 0;
    }

    fn next_partition(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.discard_partition();
        let key = ..self.plan.partition.len();
        while let Some(sorted) = &mut self.sorted {
            match sorted.peek() {
                Some(row) if self.rows.len() > 0 && row[key] != self.rows.row(0)[key] => break,
                Some(row) => {
                    env.tick()?;
                    self.rows.push(row.iter().cloned())?;
                    sorted.advance()?;
                }
                None => {
                    self.sorted = None;
                    self.sorted = self.runs.next(env, usize::MAX)?;
                }
            }
        }
        if self.rows.len() == 0 {
            return Ok(false);
        }
        let partition = &Partition::new(self.plan, &self.rows);
        for (call, offsets) in self.plan.calls.iter().zip(&self.offsets) {
            let calculation = Calculation {
                call,
                offsets,
                partition,
            };
            self.results.push(calculation.results(env)?);
        }
        Ok(true)
    }
}

impl<'p> Operator<'p> for WindowScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let plan = self.plan;
        self.offsets = plan
            .calls
            .iter()
            .map(|call| offsets(env, &call.frame))
            .collect::<Result<_>>()?;
        self.discard_partition();
        self.sorted = None;
        self.sorted = self.runs.open(env, usize::MAX)?;
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.next == self.rows.len() && !self.next_partition(env)? {
            return Ok(false);
        }
        let plan = self.plan;
        restore(
            env.slots,
            &plan.keep,
            &self.rows.row(self.next)[plan.partition.len() + plan.order.len()..],
        );
        for (call, results) in plan.calls.iter().zip(&self.results) {
            restore(env.slots, &[call.slot], results.row(self.next));
        }
        self.next += 1;
        Ok(true)
    }
}

/// One call on one partition.
struct Calculation<'w, 'p> {
    call: &'p WindowCall,
    offsets: &'w Offsets,
    partition: &'w Partition<'w, 'p>,
}

impl<'p> Calculation<'_, 'p> {
    fn results(&self, env: &mut Env<'_, 'p>) -> Result<Rows<'p>> {
        if let WindowFunction::Aggregate(function) = self.call.function {
            return self.aggregate(env, function);
        }
        let mut results = Rows::new(&env.run.memory, 1);
        for row in 0..self.partition.len() {
            env.tick()?;
            results.push([self.result(env, row)?])?;
        }
        Ok(results)
    }

    fn result(&self, env: &mut Env<'_, 'p>, row: usize) -> Result<Datum> {
        let Partition {
            groups,
            group_starts,
            ..
        } = self.partition;
        let (group, count) = (groups[row], self.partition.len());
        let target = match self.call.function {
            WindowFunction::RowNumber => return Ok(Datum::Int(row as i64 + 1)),
            WindowFunction::Rank => return Ok(Datum::Int(group_starts[group] as i64 + 1)),
            WindowFunction::DenseRank => return Ok(Datum::Int(group as i64 + 1)),
            WindowFunction::PercentRank => {
                return Ok(Datum::Float8(
                    group_starts[group] as f64 / (count - 1).max(1) as f64,
                ));
            }
            WindowFunction::CumeDist => {
                return Ok(Datum::Float8(group_starts[group + 1] as f64 / count as f64));
            }
            WindowFunction::Ntile => {
                let buckets = self.positive(
                    env,
                    0,
                    0,
                    ("ntile", SqlState::INVALID_ARGUMENT_FOR_NTILE_FUNCTION),
                )?;
                return Ok(buckets.map_or(Datum::Null, |buckets| {
                    Datum::Int(bucket_of(row, count, buckets) as i64)
                }));
            }
            WindowFunction::Lag => return self.neighbour(env, row, -1),
            WindowFunction::Lead => return self.neighbour(env, row, 1),
            WindowFunction::FirstValue => self.frame_rows(env, row)?.next(),
            WindowFunction::LastValue => self.frame_rows(env, row)?.next_back(),
            WindowFunction::NthValue => {
                let place = self.positive(
                    env,
                    1,
                    row,
                    (
                        "nth_value",
                        SqlState::INVALID_ARGUMENT_FOR_NTH_VALUE_FUNCTION,
                    ),
                )?;
                let mut frame = self.frame_rows(env, row)?;
                place.and_then(|place| frame.nth(place - 1))
            }
            WindowFunction::Aggregate(_) => None,
        };
        target.map_or(Ok(Datum::Null), |target| self.argument(env, 0, target))
    }

    fn frame(&self, env: &mut Env<'_, 'p>, row: usize) -> Result<[Range<usize>; 3]> {
        let (partition, frame) = (self.partition, &self.call.frame);
        let bounded = partition.frame(env, frame, self.offsets, row)?;
        Ok(partition.without(frame.exclusion, bounded, row))
    }

    fn frame_rows(
        &self,
        env: &mut Env<'_, 'p>,
        row: usize,
    ) -> Result<Flatten<IntoIter<Range<usize>, 3>>> {
        Ok(self.frame(env, row)?.into_iter().flatten())
    }

    fn argument(&self, env: &mut Env<'_, 'p>, position: usize, row: usize) -> Result<Datum> {
        self.partition.restore(env, row);
        self.call
            .arguments
            .get(position)
            .map_or(Ok(Datum::Null), |argument| env.value(argument))
    }

    fn positive(
        &self,
        env: &mut Env<'_, 'p>,
        position: usize,
        row: usize,
        (name, state): (&str, SqlState),
    ) -> Result<Option<usize>> {
        match integer_of(&self.argument(env, position, row)?) {
            Some(..=0) => Err(Error::new(
                state,
                format!("argument of {name} must be greater than zero"),
            )),
            value => Ok(value.map(|value| value as usize)),
        }
    }

    fn neighbour(&self, env: &mut Env<'_, 'p>, row: usize, direction: i64) -> Result<Datum> {
        let Some(distance) = integer_of(&self.argument(env, 1, row)?) else {
            return Ok(Datum::Null);
        };
        match usize::try_from(
            distance
                .saturating_mul(direction)
                .saturating_add(row as i64),
        ) {
            Ok(target) if target < self.partition.len() => self.argument(env, 0, target),
            _ => self.argument(env, 2, row),
        }
    }

    /// The accumulator is carried over from row to row while the frame only grows at its end.
    fn aggregate(&self, env: &mut Env<'_, 'p>, function: &Function) -> Result<Rows<'p>> {
        let (arguments, counted) = self.aggregate_inputs(env, function)?;
        let (call, mut results) = (self.call, Rows::new(&env.run.memory, 1));
        let start =
            |env: &mut Env<'_, 'p>| Running::new(env, accumulator(function)?, &call.arguments);
        let (mut state, mut added, mut result) = (start(env)?, 0..0, None);
        let mut has_gap = false;
        for row in 0..self.partition.len() {
            env.tick()?;
            let [frame, own, after] = self.frame(env, row)?;
            let had_gap = std::mem::replace(&mut has_gap, !(own.is_empty() && after.is_empty()));
            if had_gap || frame.start != added.start || frame.end < added.end {
                (state, added, result) = (start(env)?, frame.start..frame.start, None);
            }
            for part in [added.end..frame.end, own, after] {
                for number in counted[part.start]..counted[part.end] {
                    env.tick()?;
                    state.add(env, arguments.row(number))?;
                    result = None;
                }
            }
            added = frame;
            let value = result.map_or_else(|| state.result(env), Ok)?;
            results.push([value.clone()])?;
            result = Some(value);
        }
        Ok(results)
    }

    /// The arguments of the rows that the aggregate takes, and how many of those come before each row and the end.
    fn aggregate_inputs(
        &self,
        env: &mut Env<'_, 'p>,
        function: &Function,
    ) -> Result<(Rows<'p>, Vec<usize>)> {
        let mut arguments = Rows::new(&env.run.memory, self.call.arguments.len());
        let (mut counted, mut values) = (vec![0], Vec::new());
        for row in 0..self.partition.len() {
            env.tick()?;
            self.partition.restore(env, row);
            if env.passes(&self.call.filter)? {
                env.values(&self.call.arguments, &mut values)?;
                if !skips(function, &values) {
                    arguments.push(values.drain(..))?;
                }
            }
            counted.push(arguments.len());
        }
        Ok((arguments, counted))
    }
}

/// Counted from 1. The first `count % buckets` buckets have one row more than the others.
fn bucket_of(row: usize, count: usize, buckets: usize) -> usize {
    let (size, large) = (count / buckets, count % buckets);
    match row.checked_sub(large * (size + 1)) {
        None => row / (size + 1) + 1,
        Some(rest) => large + rest / size + 1,
    }
}
