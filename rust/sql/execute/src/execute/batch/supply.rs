//! Which operators give morsels, and the conversions between rows and batches where the two paths meet.

use std::ops::Range;

use aurora_datum::{Datum, Result, Type};
use aurora_sql_plan::{Expr, ExprKind, Plan, Slot};
use aurora_sql_syntax::recurse;
use aurora_sql_system::settings::BatchMode;

use super::column::Column;
use super::evaluate::keeps_values;
use super::morsel::Morsel;
use super::vector::Batch;
use crate::execute::env::{Env, Run};
use crate::execute::rows::{gather, restore};

/// The vectors of a batch stay in the CPU cache.
const BATCH_ROWS_MAX: usize = 4096;
const BATCH_ROWS_MIN: usize = 16;
/// Batches cannot spill. So a batch has one row for so many bytes of the memory for buffers.
const BUFFER_BYTES_PER_ROW: usize = 4096;
/// The computed values of a vector take at most this share of that memory.
const VECTOR_SHARE: usize = 256;
/// Fewer rows are not worth putting into batches.
const PACKED_ROWS_MIN: f64 = 2048.0;

impl Run {
    /// The usual number of rows in a batch.
    pub(in crate::execute) fn batch_rows(&self) -> usize {
        (self.memory.for_buffers() / BUFFER_BYTES_PER_ROW).clamp(BATCH_ROWS_MIN, BATCH_ROWS_MAX)
    }

    /// Whether so many rows should go in batches.
    pub(in crate::execute) fn is_worth_batches(&self, rows: f64) -> bool {
        match self.settings.batch_mode {
            BatchMode::Off => false,
            BatchMode::On => rows >= PACKED_ROWS_MIN,
            BatchMode::Force => true,
        }
    }

    /// Cuts rows into batches.
    pub(in crate::execute) fn batch_ranges(
        &self,
        rows: Range<usize>,
    ) -> impl Iterator<Item = Range<usize>> {
        let (step, end) = (self.batch_rows(), rows.end);
        rows.step_by(step)
            .map(move |start| start..end.min(start + step))
    }

    /// The size at which a batch of large values ends early.
    pub(in crate::execute) fn batch_bytes(&self) -> usize {
        (self.memory.for_buffers() / VECTOR_SHARE).max(self.batch_rows() * 64)
    }
}

/// How an open operator can give its rows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Supply {
    Rows,
    /// As morsels, to a reader of all rows. A row beyond a limit could raise an error in them.
    Drained,
    /// As morsels, to any reader.
    Streamed,
}

impl Supply {
    /// The best that an operator with these expressions can do.
    pub fn of<'e>(exprs: impl IntoIterator<Item = &'e Expr>) -> Supply {
        let of_one = |expr: &Expr| {
            if !expr.contains(&may_fail) {
                return Supply::Streamed;
            }
            // The effects of these must come in the order of the rows.
            let has_effects = expr.is_volatile()
                || expr.has_routine()
                || expr.contains(&Expr::is_xmin)
                || expr.has_operator(&|plan| matches!(plan, Plan::Lock { .. }));
            if has_effects {
                Supply::Rows
            } else {
                Supply::Drained
            }
        };
        exprs
            .into_iter()
            .map(of_one)
            .min()
            .unwrap_or(Supply::Streamed)
    }

    /// The supply of an operator that applies these expressions to an input with this one.
    pub fn through<'e>(self, exprs: impl IntoIterator<Item = &'e Expr>) -> Supply {
        match self {
            Supply::Rows => self,
            _ => self.min(Supply::of(exprs)),
        }
    }
}

/// Whether this operation alone could raise an error, or take long.
fn may_fail(part: &Expr) -> bool {
    match &part.kind {
        ExprKind::Slot(_) | ExprKind::Constant(_) | ExprKind::Parameter(_) => false,
        ExprKind::Compare(..)
        | ExprKind::Same(..)
        | ExprKind::CompareArray(..)
        | ExprKind::IsNull(_) => false,
        ExprKind::Not(_) | ExprKind::And(_) | ExprKind::Or(_) | ExprKind::Once(_) => false,
        ExprKind::Case(_) | ExprKind::Coalesce(_) => false,
        ExprKind::Cast(operand) => {
            !(keeps_values(operand.ty, part.ty)
                || operand.ty.is_integer() && part.ty == Type::Numeric)
        }
        _ => true,
    }
}

/// Whether a reader of all rows gains by having those of a row operator put into batches.
pub(crate) fn is_worth_packing(run: &Run, plan: &Plan) -> bool {
    run.is_worth_batches(expected_rows(run, plan)) && !plan.is_volatile()
}

fn expected_rows(run: &Run, plan: &Plan) -> f64 {
    let rows_of = |input: &Plan| recurse(|| expected_rows(run, input));
    match plan {
        Plan::Scan(scan) => scan.rows,
        Plan::Host(scan) => scan.rows(),
        Plan::Join(join) => join.rows,
        Plan::Aggregate(aggregate) => aggregate.rows,
        Plan::Window(window) => rows_of(&window.input),
        Plan::Filter { input, .. } | Plan::Compute { input, .. } | Plan::Distinct { input, .. } => {
            rows_of(input)
        }
        Plan::Sort {
            input, first: None, ..
        } => rows_of(input),
        Plan::Set { inputs, .. } => inputs.iter().map(|input| rows_of(&input.plan)).sum(),
        Plan::Shared { index, .. } => {
            (run.statement.shared.get(*index)).map_or(0.0, |query| rows_of(&query.plan))
        }
        _ => 0.0,
    }
}

/// Puts the rows of a row operator into batches.
pub(crate) struct Packer {
    slots: Vec<Slot>,
    /// The last row. The operator may rely on its slots, which stages overwrite.
    last: Vec<Datum>,
}

impl Packer {
    pub fn new(mut slots: Vec<Slot>) -> Packer {
        slots.sort_unstable();
        slots.dedup();
        let last = Vec::new();
        Packer { slots, last }
    }

    /// `next` writes the operator's next row.
    pub fn next_morsel<'p>(
        &mut self,
        env: &mut Env<'_, 'p>,
        mut next: impl FnMut(&mut Env<'_, 'p>) -> Result<bool>,
    ) -> Result<Option<Morsel<'p>>> {
        restore(env.slots, &self.slots, &self.last);
        let mut columns: Vec<_> = self.slots.iter().map(|_| Column::default()).collect();
        let (rows_max, bytes_max) = (env.run.batch_rows(), env.run.batch_bytes());
        let (mut batch, mut bytes) = (Batch::default(), 0);
        while batch.len < rows_max && bytes <= bytes_max && next(env)? {
            (batch.len, bytes) = (batch.len + 1, 0);
            for (slot, column) in self.slots.iter().zip(&mut columns) {
                column.push(&env.slots[*slot]);
                bytes += column.bytes();
            }
        }
        gather(env.slots, &self.slots, &mut self.last);
        batch.slots = self.slots.iter().copied().map(Some).collect();
        batch.vectors = columns.into_iter().map(Into::into).collect();
        Ok((batch.len > 0).then(|| Morsel::of_batch(batch)))
    }
}

/// Reads morsels row by row, on the statement's own thread.
#[derive(Default)]
pub(crate) struct BatchRows<'p> {
    morsel: Option<Morsel<'p>>,
    batch: Batch,
    next: usize,
}

impl<'p> BatchRows<'p> {
    /// Writes the next row to the slots.
    #[inline]
    pub fn next(
        &mut self,
        env: &mut Env<'_, 'p>,
        mut next_morsel: impl FnMut(&mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>>,
    ) -> Result<bool> {
        while self.next == self.batch.len {
            let batch = self.morsel.as_mut().map(|morsel| morsel.next(env));
            if let Some(batch) = batch.transpose()?.flatten() {
                (self.batch, self.next) = (batch, 0);
                break;
            }
            *self = BatchRows::default();
            self.morsel = next_morsel(env)?;
            if self.morsel.is_none() {
                return Ok(false);
            }
        }
        self.batch.write_row(self.next, env.slots);
        self.next += 1;
        Ok(true)
    }
}
