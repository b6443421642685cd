//! The loops of aggregates over frames.
//!
//! A count or an exact sum is the difference of two running totals, so the width of its frame costs nothing.

use std::ops::Range;
use std::sync::Arc;

use aurora_datum::{Datum, Function, Result, Type};
use aurora_sql_plan::{Expr, WindowCall};

use super::span::{CountedFrame, Span};
use crate::execute::aggregate::{Sums, Total};
use crate::execute::batch::{Column, Data, Kind, Supply, Vector, evaluate, select, spread};
use crate::execute::env::Env;
use crate::execute::window::frame_aggregate::{FrameAggregate, Inputs};

/// The results of a loop cannot spill, so only aggregates with small results have one.
pub(super) fn aggregate_supply(function: &Function, arguments: &[Expr]) -> Supply {
    let ty = match arguments {
        [] | [_] if function.name == "count" => return Supply::Streamed,
        [Expr { ty, .. }] if function.strict && (*ty == Type::Numeric || ty.length() > 0) => *ty,
        _ => return Supply::Rows,
    };
    match function.name {
        "min" | "max" | "bool_and" | "bool_or" => Supply::Streamed,
        "sum" | "avg" if ty.is_integer() || ty == Type::Numeric => Supply::Streamed,
        // These can overflow.
        "sum" | "avg" | "stddev" | "stddev_pop" | "stddev_samp" => Supply::Drained,
        "variance" | "var_pop" | "var_samp" => Supply::Drained,
        _ => Supply::Rows,
    }
}

pub(super) fn aggregate<'p>(
    env: &mut Env<'_, 'p>,
    span: &Span<'p>,
    call: &'p WindowCall,
    function: &'p Function,
    frame: CountedFrame,
) -> Result<Vector> {
    let is_count = function.name == "count";
    let values = arguments(env, span, call, is_count)?;
    let (mut before, mut through) = (RunningTotal::default(), RunningTotal::default());
    let mut total = |numbers: &[i64], rows: Range<usize>, scale| {
        before.advance(&values, numbers, rows.start);
        through.advance(&values, numbers, rows.end);
        Total {
            digits: through.digits - before.digits,
            count: through.count - before.count,
            scale,
        }
    };
    match (&values.data, Sums::of(function, &call.arguments)?) {
        (Data::Numbers(_, numbers), _) if is_count => each_frame(env, span, frame, |_, rows| {
            Ok(Some(Datum::Int(total(numbers, rows, 0).count)))
        }),
        (Data::Numbers(kind, numbers), Some(sums)) => {
            let scale = if let Kind::Decimal(scale) = kind {
                *scale
            } else {
                0
            };
            each_frame(env, span, frame, |env, rows| {
                sums.result_of(&env.run.context, total(numbers, rows, scale), None)
                    .map(Some)
            })
        }
        _ => {
            let mut aggregate = FrameAggregate::new(function, &call.arguments);
            // A frame that moves may start again, so it must not visit the nulls of a sparse column each time.
            let taken =
                Vec::from_iter((0..span.len() as u32).filter(|row| !values.is_null(*row as usize)));
            let mut inputs = ColumnInputs {
                values: &values,
                rows: &taken,
                current: [Datum::Null],
            };
            let (mut start, mut end) = (0, 0);
            each_frame(env, span, frame, |env, rows| {
                for (count, bound) in [(&mut start, rows.start), (&mut end, rows.end)] {
                    *count += taken[*count..]
                        .iter()
                        .take_while(|row| (**row as usize) < bound)
                        .count();
                }
                aggregate.advance(env, [start..end, 0..0, 0..0], &mut inputs)
            })
        }
    }
}

/// Some rows of a column.
struct ColumnInputs<'c> {
    values: &'c Column,
    rows: &'c [u32],
    current: [Datum; 1],
}

impl Inputs for ColumnInputs<'_> {
    fn arguments(&mut self, number: usize) -> Result<&[Datum]> {
        self.current = [self.values.datum(self.rows[number] as usize)];
        Ok(&self.current)
    }
}

/// The argument in each row, which is null where the aggregate skips the row. A count gets zeros for its values.
fn arguments<'p>(
    env: &mut Env<'_, 'p>,
    span: &Span<'p>,
    call: &'p WindowCall,
    is_count: bool,
) -> Result<Column> {
    let mut all = Column::default();
    for rows in env.run.batch_ranges(0..span.len()) {
        env.check_interrupt()?;
        let (batch, passing) = select(env, &call.filter, span.batch(rows.clone()))?;
        let mut values = match call
            .arguments
            .first()
            .map(|argument| evaluate(env, argument, &batch))
            .transpose()?
        {
            Some(values) if !is_count => values,
            counted => {
                Column::of_numbers(Kind::Int, vec![0; batch.len], Vector::any_nulls(&counted))
                    .into()
            }
        };
        if batch.len < rows.len() {
            values = spread(&values, &passing, rows.len());
        }
        values.append_to(&mut all);
    }
    Ok(all)
}

/// The result for the frame of each row. `result` gives `None` if that of the last frame still holds.
fn each_frame<'p>(
    env: &mut Env<'_, 'p>,
    span: &Span<'p>,
    frame: CountedFrame,
    mut result: impl FnMut(&mut Env<'_, 'p>, Range<usize>) -> Result<Option<Datum>>,
) -> Result<Vector> {
    let (mut results, mut last) = (Column::default(), None);
    let picks = span.map(env, frame.counts_groups, |env, at| {
        let rows = frame.rows(at);
        if last.replace(rows.clone()).as_ref() != Some(&rows)
            && let Some(value) = result(env, rows)?
        {
            results.push(&value);
        }
        Ok(results.len() as u32 - 1)
    })?;
    Ok(Vector::listed(Arc::new(results), Arc::new(picks)))
}

/// The sum and the count of the values before a row.
#[derive(Default)]
struct RunningTotal {
    row: usize,
    digits: i128,
    count: i64,
}

impl RunningTotal {
    #[inline]
    fn advance(&mut self, values: &Column, numbers: &[i64], end: usize) {
        debug_assert!(end >= self.row);
        for row in (self.row..end).filter(|row| !values.is_null(*row)) {
            self.digits += i128::from(numbers[row]);
            self.count += 1;
        }
        self.row = end;
    }
}
