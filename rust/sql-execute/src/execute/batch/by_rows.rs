//! Computes any expression for a batch, one row at a time.
//!
//! Reports apply most functions to a column with few values, such as a date or a name. So the results of an expression
//! that reads one column are remembered.

use aurora_datum::{Body, Datum, Result};

use super::column::{Column, Data, Kind, Texts};
use super::hash::text_word;
use super::vector::{Batch, Vector};
use crate::execute::env::{Env, address};
use crate::plan::{Expr, ExprKind, Slot};

/// A memo has an entry for each day of eleven years, if the memory limit allows.
const MEMO_ENTRIES_MAX: usize = 4096;
const MEMO_TEXT_BYTES_MAX: usize = 128;
/// The most expressions of a statement that have a memo on one thread.
const MEMOS_MAX: usize = 16;

/// Arguments and their results. An argument has one place, and replaces the one before it there.
pub(crate) struct Memo(Vec<(Datum, Datum)>);

impl Memo {
    /// The place of the value in a row, and whether that has its result. `None` if the value is not worth keeping.
    #[inline]
    fn find(&self, column: &Column, row: usize) -> Option<(usize, bool)> {
        let place = |word: u64| word as usize & (self.0.len() - 1);
        match &column.data {
            _ if column.is_null(row) => None,
            Data::Numbers(kind, numbers) => {
                let word = numbers[row].cast_unsigned();
                let place = place(word ^ word >> 20 ^ word >> 40);
                Some((
                    place,
                    Kind::of(&self.0[place].0) == Some((*kind, numbers[row])),
                ))
            }
            Data::Texts(texts) if texts.bytes(row).len() <= MEMO_TEXT_BYTES_MAX => {
                let place = place(text_word(texts.bytes(row)));
                Some((
                    place,
                    Texts::of(&self.0[place].0) == Some((texts.get(row), texts.padding)),
                ))
            }
            _ => None,
        }
    }
}

/// The values of the first rows. It stops early once they take more than `bytes_max`.
pub(super) fn by_rows<'p>(
    env: &mut Env<'_, 'p>,
    expr: &'p Expr,
    batch: &Batch,
    bytes_max: usize,
) -> Result<Vector> {
    let slots = expr.slots();
    let inputs: Vec<(Slot, &Vector)> = (slots.iter())
        .filter_map(|slot| Some((*slot, batch.vector(*slot)?)))
        .collect();
    // Each evaluation may add a warning.
    let may_skip = env.run.context.warnings.is_none();
    if inputs.is_empty() && may_skip {
        return Ok(Vector::repeated(&env.value(expr)?, batch.len));
    }
    let mut memo = match slots.len() == 1 && may_skip {
        true => take_memo(env, expr, batch.len),
        false => None,
    };
    let mut column = Column::default();
    for index in 0..batch.len {
        let found = memo
            .as_ref()
            .and_then(|memo| memo.find(&inputs[0].1.column, inputs[0].1.row(index)));
        if let (Some(memo), Some((place, true))) = (&memo, found) {
            column.push(&memo.0[place].1);
            continue;
        }
        if column.bytes() > bytes_max && index > 0 {
            break;
        }
        env.tick()?;
        for (slot, vector) in &inputs {
            env.slots[*slot] = vector.datum(index);
        }
        let value = env.value(expr)?;
        column.push(&value);
        if let (Some(memo), Some((place, _))) = (&mut memo, found)
            && value.heap_bytes() <= MEMO_TEXT_BYTES_MAX
        {
            memo.0[place] = (env.slots[inputs[0].0].clone(), value);
        }
    }
    env.caches
        .memos
        .extend(memo.map(|memo| (address(expr), memo)));
    Ok(column.into())
}

fn take_memo(env: &mut Env<'_, '_>, expr: &Expr, rows: usize) -> Option<Memo> {
    if let Some(memo) = env.caches.memos.remove(&address(expr)) {
        return Some(memo);
    }
    let entries = env
        .run
        .batch_rows()
        .min(MEMO_ENTRIES_MAX)
        .next_power_of_two();
    let pays = rows >= entries / 64 && env.caches.memos.len() < MEMOS_MAX;
    (pays && !needs_statement(expr)).then(|| Memo(vec![(Datum::Null, Datum::Null); entries]))
}

/// Whether it runs a subquery, or reads the session or the database.
pub(crate) fn needs_statement(expr: &Expr) -> bool {
    expr.contains(&part_needs_statement)
}

/// As [`needs_statement`], without regard to the operands.
pub(crate) fn part_needs_statement(part: &Expr) -> bool {
    match &part.kind {
        ExprKind::Subquery(_) | ExprKind::Setting(_) => true,
        ExprKind::Call(function, _) => !matches!(function.body, Body::Scalar(_)),
        _ => false,
    }
}
