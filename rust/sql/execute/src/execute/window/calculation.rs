//! Computes any window call on one partition, a row at a time.

use std::array::IntoIter;
use std::iter::Flatten;
use std::ops::Range;

use aurora_datum::{Datum, Error, Function, Result, SqlState};
use aurora_sql_plan::{WindowCall, WindowFunction};

use super::frame::{Offsets, Partition};
use super::frame_aggregate::FrameAggregate;
use super::positions::Positions;
use crate::execute::aggregate::skips;
use crate::execute::env::Env;
use crate::execute::expression::integer_of;
use crate::execute::spill::RowQueue;

/// One call on one partition.
pub(super) struct Calculation<'w, 'p> {
    pub call: &'p WindowCall,
    pub offsets: &'w Offsets,
    pub partition: &'w mut Partition<'p>,
}

impl<'p> Calculation<'_, 'p> {
    pub fn results(&mut self, env: &mut Env<'_, 'p>) -> Result<RowQueue<'p>> {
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

    fn aggregate(&mut self, env: &mut Env<'_, 'p>, function: &'p Function) -> Result<RowQueue<'p>> {
        let (mut arguments, mut counted) = self.aggregate_inputs(env, function)?;
        let mut aggregate = FrameAggregate::new(function, &self.call.arguments);
        let (mut results, mut result) = (RowQueue::new(env.run, 1), Datum::Null);
        for row in 0..self.partition.len() {
            env.tick()?;
            let mut frame = self.frame(env, row)?;
            for part in &mut frame {
                *part = match part.start < part.end {
                    true => counted.get(part.start)?..counted.get(part.end)?,
                    false => 0..0,
                };
            }
            if let Some(changed) = aggregate.advance(env, frame, &mut arguments)? {
                // Repeats are stored only now, so an aggregate of the whole partition is stored once.
                while results.len() < row {
                    env.tick()?;
                    results.hold(env, [result.clone()])?;
                }
                result = changed;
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
pub(super) fn bucket_of(row: usize, count: usize, buckets: usize) -> usize {
    let (size, large) = (count / buckets, count % buckets);
    match row.checked_sub(large * (size + 1)) {
        None => row / (size + 1) + 1,
        Some(rest) => large + rest / size + 1,
    }
}
