//! An aggregate over one frame after another, for both the row path and the batch path.
//!
//! The aggregate adds the rows that enter the frame, and takes back those that leave. It reads the whole frame again if
//! it cannot take a row back: for the minimum or the maximum, for a sum of floats, and for a frame with `EXCLUDE`.

use std::ops::Range;

use aurora_datum::{Datum, Function, Result};
use aurora_sql_plan::Expr;

use crate::execute::aggregate::{Running, accumulator};
use crate::execute::env::Env;
use crate::execute::spill::RowQueue;

/// The rows that an aggregate does not skip, numbered from 0.
pub(super) trait Inputs {
    fn arguments(&mut self, number: usize) -> Result<&[Datum]>;
}

impl Inputs for RowQueue<'_> {
    fn arguments(&mut self, number: usize) -> Result<&[Datum]> {
        self.row(number)
    }
}

/// Its accumulator follows the frame. It starts again if it cannot take back a row, or if more rows leave than stay.
pub(super) struct FrameAggregate<'p> {
    function: &'p Function,
    arguments: &'p [Expr],
    /// The accumulator and the inputs that it has, unless those have a gap.
    last: Option<(Running<'p>, Range<usize>)>,
}

impl<'p> FrameAggregate<'p> {
    pub fn new(function: &'p Function, arguments: &'p [Expr]) -> FrameAggregate<'p> {
        FrameAggregate {
            function,
            arguments,
            last: None,
        }
    }

    /// The result for the inputs in the parts of the next frame, or `None` if the last result still holds.
    #[inline]
    pub fn advance(
        &mut self,
        env: &mut Env<'_, 'p>,
        [frame, own, after]: [Range<usize>; 3],
        inputs: &mut impl Inputs,
    ) -> Result<Option<Datum>> {
        let has_gap = !(own.is_empty() && after.is_empty());
        if !has_gap && self.last.as_ref().is_some_and(|(_, held)| *held == frame) {
            return Ok(None);
        }
        let (mut state, next) = match self.carry_over(env, &frame, inputs)? {
            Some(carried) => carried,
            None => (
                Running::new(env, accumulator(self.function)?, self.arguments)?,
                frame.start,
            ),
        };
        for number in (next..frame.end).chain(own).chain(after) {
            env.tick()?;
            state.add(env, inputs.arguments(number)?)?;
        }
        let result = state.result(env).map(Some);
        self.last = (!has_gap).then_some((state, frame));
        result
    }

    /// The last accumulator without the inputs before this frame, and the first input that it lacks.
    fn carry_over(
        &mut self,
        env: &mut Env<'_, 'p>,
        frame: &Range<usize>,
        inputs: &mut impl Inputs,
    ) -> Result<Option<(Running<'p>, usize)>> {
        let Some((mut state, held)) = self.last.take() else {
            return Ok(None);
        };
        // If more inputs leave than stay, a new accumulator is less work.
        let first_half = held.start..=held.start + held.len() / 2;
        if !first_half.contains(&frame.start) || frame.end < held.end {
            return Ok(None);
        }
        for number in held.start..frame.start {
            env.tick()?;
            if !state.remove_oldest(inputs.arguments(number)?) {
                return Ok(None);
            }
        }
        Ok(Some((state, held.end)))
    }
}
