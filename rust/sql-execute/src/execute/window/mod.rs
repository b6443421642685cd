//! Window functions.

mod frame;
mod positions;

use std::array::IntoIter;
use std::iter::Flatten;
use std::ops::Range;

use aurora_datum::{Datum, Error, Function, Result, SqlState};

use super::aggregate::{Running, accumulator, skips};
use super::env::{Env, Run};
use super::expression::integer_of;
use super::operator::{Node, Operator};
use super::rows::restore;
use super::sort::SortedRuns;
use super::sort::sorter::{Direction, Sorted};
use super::spill::RowQueue;
use super::window::frame::{Offsets, Partition, offsets};
use super::window::positions::Positions;
use crate::plan::{Window, WindowCall, WindowFunction};

/// It computes one partition at a time. The sort, the partition and the results can all spill.
pub(super) struct WindowScan<'p> {
    plan: &'p Window,
    runs: SortedRuns<'p>,
    /// The rows of the run after the current partition: the partition keys, the sort keys, then the kept slots.
    sorted: Option<Sorted<'p>>,
    offsets: Vec<Offsets>,
    partition: Partition<'p>,
    /// The results of each call on the partition. If there are fewer results than rows, the last one repeats.
    results: Vec<RowQueue<'p>>,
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
            partition: Partition::new(run, plan),
            results: Vec::new(),
            next: 0,
        }
    }

    fn discard_partition(&mut self) {
        self.partition.clear();
        self.results.clear();
        self.next = 0;
    }

    fn next_partition(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.discard_partition();
        while let Some(sorted) = &mut self.sorted {
            match sorted.peek() {
                Some(row) => {
                    env.tick()?;
                    if !self.partition.add(env, row)? {
                        break;
                    }
                    sorted.advance()?;
                }
                None => {
                    self.sorted = None;
                    self.sorted = self.runs.next(env, usize::MAX)?;
                }
            }
        }
        if self.partition.len() == 0 {
            return Ok(false);
        }
        for (call, offsets) in self.plan.calls.iter().zip(&self.offsets) {
            let mut calculation = Calculation {
                call,
                offsets,
                partition: &mut self.partition,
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
        if self.next == self.partition.len() && !self.next_partition(env)? {
            return Ok(false);
        }
        self.partition.restore(env, self.next)?;
        for (call, results) in self.plan.calls.iter().zip(&mut self.results) {
            let index = self.next.min(results.len() - 1);
            restore(env.slots, &[call.slot], results.row(index)?);
        }
        self.next += 1;
        Ok(true)
    }
}

/// One call on one partition.
struct Calculation<'w, 'p> {
    call: &'p WindowCall,
    offsets: &'w Offsets,
    partition: &'w mut Partition<'p>,
}

impl<'p> Calculation<'_, 'p> {
    fn results(&mut self, env: &mut Env<'_, 'p>) -> Result<RowQueue<'p>> {
        if let WindowFunction::Aggregate(function) = self.call.function {
            return self.aggregate(env, function);
        }
        let mut results = RowQueue::new(env.run, 1);
        for row in 0..self.partition.len() {
            env.tick()?;
            let result = self.result(env, row)?;
            results.hold(env, [result])?;
        }
        Ok(results)
    }

    fn result(&mut self, env: &mut Env<'_, 'p>, row: usize) -> Result<Datum> {
        let count = self.partition.len();
        let target = match self.call.function {
            WindowFunction::RowNumber => return Ok(Datum::Int(row as i64 + 1)),
            WindowFunction::Rank => {
                return Ok(Datum::Int(self.partition.peers(row)?.start as i64 + 1));
            }
            WindowFunction::DenseRank => {
                return Ok(Datum::Int(self.partition.group(row)? as i64 + 1));
            }
            WindowFunction::PercentRank => {
                return Ok(Datum::Float8(
                    self.partition.peers(row)?.start as f64 / (count - 1).max(1) as f64,
                ));
            }
            WindowFunction::CumeDist => {
                return Ok(Datum::Float8(
                    self.partition.peers(row)?.end as f64 / count as f64,
                ));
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

    fn frame(&mut self, env: &mut Env<'_, 'p>, row: usize) -> Result<[Range<usize>; 3]> {
        let (partition, frame) = (&mut *self.partition, &self.call.frame);
        let bounded = partition.frame(env, frame, self.offsets, row)?;
        partition.without(frame.exclusion, bounded, row)
    }

    fn frame_rows(
        &mut self,
        env: &mut Env<'_, 'p>,
        row: usize,
    ) -> Result<Flatten<IntoIter<Range<usize>, 3>>> {
        Ok(self.frame(env, row)?.into_iter().flatten())
    }

    fn argument(&mut self, env: &mut Env<'_, 'p>, position: usize, row: usize) -> Result<Datum> {
        self.partition.restore(env, row)?;
        self.call
            .arguments
            .get(position)
            .map_or(Ok(Datum::Null), |argument| env.value(argument))
    }

    fn positive(
        &mut self,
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

    fn neighbour(&mut self, env: &mut Env<'_, 'p>, row: usize, direction: i64) -> Result<Datum> {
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
    fn aggregate(&mut self, env: &mut Env<'_, 'p>, function: &Function) -> Result<RowQueue<'p>> {
        let (mut arguments, mut counted) = self.aggregate_inputs(env, function)?;
        let (call, mut results) = (self.call, RowQueue::new(env.run, 1));
        let start =
            |env: &mut Env<'_, 'p>| Running::new(env, accumulator(function)?, &call.arguments);
        let (mut state, mut added, mut result) = (start(env)?, 0..0, Datum::Null);
        let mut has_gap = false;
        for row in 0..self.partition.len() {
            env.tick()?;
            let [frame, own, after] = self.frame(env, row)?;
            let had_gap = std::mem::replace(&mut has_gap, !(own.is_empty() && after.is_empty()));
            let mut has_changed = row == 0;
            if had_gap || frame.start != added.start || frame.end < added.end {
                (state, added, has_changed) = (start(env)?, frame.start..frame.start, true);
            }
            for part in [added.end..frame.end, own, after] {
                if part.is_empty() {
                    continue;
                }
                for number in counted.get(part.start)?..counted.get(part.end)? {
                    env.tick()?;
                    state.add(env, arguments.row(number)?)?;
                    has_changed = true;
                }
            }
            added = frame;
            if has_changed {
                // Repeats are stored only now, so an aggregate of the whole partition is stored once.
                while results.len() < row {
                    env.tick()?;
                    results.hold(env, [result.clone()])?;
                }
                result = state.result(env)?;
                results.hold(env, [result.clone()])?;
            }
        }
        Ok(results)
    }

    /// The arguments of the rows that the aggregate takes, and how many of those come before each row and the end.
    fn aggregate_inputs(
        &mut self,
        env: &mut Env<'_, 'p>,
        function: &Function,
    ) -> Result<(RowQueue<'p>, Positions)> {
        let mut arguments = RowQueue::new(env.run, self.call.arguments.len());
        let (mut counted, mut values) = (Positions::default(), Vec::new());
        if self.partition.is_spilled() {
            counted.spill(env.run);
        }
        counted.push(0)?;
        for row in 0..self.partition.len() {
            env.tick()?;
            self.partition.restore(env, row)?;
            if env.passes(&self.call.filter)? {
                env.values(&self.call.arguments, &mut values)?;
                if !skips(function, &values) {
                    arguments.hold(env, values.drain(..))?;
                }
            }
            counted.push(arguments.len())?;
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
