//! Which window calls have a loop, and the loops of those that rank rows or read another row.

use std::ops::Range;

use aurora_datum::Result;
use aurora_sql_plan::{Expr, WindowCall, WindowFunction};

use super::aggregates::{aggregate, aggregate_supply};
use super::span::{CountedFrame, Position, Span};
use crate::execute::batch::{
    ABSENT, Column, Kind, Merged, Supply, Vector, evaluate, is_small, needs_statement, rows_where,
};
use crate::execute::env::Env;
use crate::execute::expression::integer_of;
use crate::execute::window::calculation::bucket_of;
use crate::execute::window::frame::Offsets;

/// A call that is computed for many rows at a time.
pub(crate) struct Loop<'p> {
    pub call: &'p WindowCall,
    pub supply: Supply,
    frame: CountedFrame,
    /// The buckets of `ntile`, the place of `nth_value`, or how many rows ahead `lag` or `lead` reads.
    number: i64,
}

/// The results of a call for all rows of a span.
pub(super) enum Results {
    Values(Vector),
    /// The row whose first argument is the result, or [`ABSENT`].
    Targets(Vec<u32>),
}

impl<'p> Loop<'p> {
    /// `None` if the call must be computed by rows. That path also reports an invalid argument.
    pub fn of(env: &mut Env<'_, 'p>, call: &'p WindowCall, offsets: &Offsets) -> Option<Loop<'p>> {
        let exprs = || call.arguments.iter().chain(&call.filter);
        let supply = match call.function {
            WindowFunction::Aggregate(function) => aggregate_supply(function, &call.arguments),
            _ => Supply::Streamed,
        };
        let supply = supply.through(exprs());
        if supply == Supply::Rows || exprs().any(|expr| needs_statement(expr) || !is_small(expr)) {
            return None;
        }
        let mut constant = |position: usize| {
            let is_constant = |expr: &&Expr| expr.slots().is_empty();
            integer_of(
                &env.value(call.arguments.get(position).filter(is_constant)?)
                    .ok()?,
            )
        };
        let number = match call.function {
            WindowFunction::Ntile => constant(0).filter(|buckets| *buckets > 0)?,
            WindowFunction::NthValue => constant(1).filter(|place| *place > 0)?,
            WindowFunction::Lag => constant(1)?.saturating_neg(),
            WindowFunction::Lead => constant(1)?,
            _ => 1,
        };
        let frame = CountedFrame::of(&call.frame, offsets)?;
        Some(Loop {
            call,
            supply,
            frame,
            number,
        })
    }

    pub(super) fn results(&self, env: &mut Env<'_, 'p>, span: &Span<'p>) -> Result<Results> {
        let Loop {
            call,
            frame,
            number,
            ..
        } = *self;
        let share =
            |part: usize, whole: usize| (part as f64 / whole as f64).to_bits().cast_signed();
        match call.function {
            WindowFunction::RowNumber => numbers(env, span, Kind::Int, false, |at| {
                (at.row - at.partition.start) as i64 + 1
            }),
            WindowFunction::Rank => {
                numbers(env, span, Kind::Int, true, |at| at.peers().start as i64 + 1)
            }
            WindowFunction::DenseRank => {
                numbers(env, span, Kind::Int, true, |at| at.group as i64 + 1)
            }
            WindowFunction::PercentRank => numbers(env, span, Kind::Float, true, |at| {
                share(at.peers().start, (at.partition.len() - 1).max(1))
            }),
            WindowFunction::CumeDist => numbers(env, span, Kind::Float, true, |at| {
                share(at.peers().end, at.partition.len())
            }),
            WindowFunction::Ntile => numbers(env, span, Kind::Int, false, |at| {
                bucket_of(
                    at.row - at.partition.start,
                    at.partition.len(),
                    number as usize,
                ) as i64
            }),
            WindowFunction::Lag | WindowFunction::Lead => targets(env, span, false, |at| {
                at.row
                    .checked_add_signed(number as isize)
                    .filter(|row| at.partition.contains(row))
            }),
            WindowFunction::FirstValue | WindowFunction::NthValue => {
                targets(env, span, frame.counts_groups, |at| {
                    frame.rows(at).nth(number as usize - 1)
                })
            }
            WindowFunction::LastValue => targets(env, span, frame.counts_groups, |at| {
                frame.rows(at).next_back()
            }),
            WindowFunction::Aggregate(function) => {
                aggregate(env, span, call, function, frame).map(Results::Values)
            }
        }
    }
}

fn numbers<'p>(
    env: &mut Env<'_, 'p>,
    span: &Span<'p>,
    kind: Kind,
    needs_peers: bool,
    number: impl Fn(&Position<'_>) -> i64,
) -> Result<Results> {
    let numbers = span.map(env, needs_peers, |_, at| Ok(number(at)))?;
    Ok(Results::Values(
        Column::of_numbers(kind, numbers, Vec::new()).into(),
    ))
}

fn targets<'p>(
    env: &mut Env<'_, 'p>,
    span: &Span<'p>,
    needs_peers: bool,
    target: impl Fn(&Position<'_>) -> Option<usize>,
) -> Result<Results> {
    let targets = span.map(env, needs_peers, |_, at| {
        Ok(target(at).map_or(ABSENT, |row| row as u32))
    })?;
    Ok(Results::Targets(targets))
}

impl Results {
    /// The results of some rows. As on the row path, an argument is computed only where it becomes a result.
    pub fn vector<'p>(
        &self,
        env: &mut Env<'_, 'p>,
        call: &'p WindowCall,
        span: &Span<'p>,
        rows: Range<usize>,
    ) -> Result<Vector> {
        let targets = match self {
            Results::Values(values) => return Ok(values.slice(rows)),
            Results::Targets(targets) => &targets[rows.clone()],
        };
        let (mut merged, found) = (
            Merged::new(rows.len()),
            rows_where(targets, |row| row != ABSENT),
        );
        let others = span.batch(found.iter().map(|at| targets[*at as usize] as usize));
        merged.add(&found, &evaluate(env, &call.arguments[0], &others)?);
        if let Some(default) = call.arguments.get(2) {
            let missing = rows_where(targets, |row| row == ABSENT);
            let own = span.batch(missing.iter().map(|at| rows.start + *at as usize));
            merged.add(&missing, &evaluate(env, default, &own)?);
        }
        Ok(merged.finish())
    }
}
