//! Computes any expression for a batch, one row at a time.
//!
//! Reports apply most functions to a column with few values, such as a date or a name. So the results of an expression
//! that reads one column are remembered, unless its values turn out to repeat too seldom.

use aurora_datum::{Body, Datum, Result};
use aurora_sql_plan::{Expr, ExprKind, Slot};

use super::column::{Column, Data, Kind, Texts};
use super::hash::text_word;
use super::vector::{Batch, Vector};
use crate::execute::env::{Env, address};

/// A memo has an entry for each day of eleven years, if the memory limit allows.
const MEMO_ENTRIES_MAX: usize = 4096;
const MEMO_TEXT_BYTES_MAX: usize = 128;
/// The most expressions of a statement that have a memo on one thread.
const MEMOS_MAX: usize = 16;
const MISSES_PER_HIT_MAX: usize = 3;

/// Arguments and their results. An argument has one place, and replaces the one before it there.
pub(crate) struct Memo {
    /// Empty once it has proved useless.
    entries: Vec<(Datum, Datum)>,
    hits: usize,
    misses: usize,
}

impl Memo {
    fn new(entries: usize) -> Memo {
        Memo {
            entries: vec![(Datum::Null, Datum::Null); entries],
            hits: 0,
            misses: 0,
        }
    }

    /// Frees the entries if it has had the time to fill them twice, and still misses far more often than not.
    fn give_up_if_useless(&mut self) {
        if self.misses > (2 * self.entries.len()).max(MISSES_PER_HIT_MAX * self.hits) {
            self.entries = Vec::new();
        }
    }

    /// The place of the value in a row, and whether that has its result. `None` if the value is not worth keeping.
    #[inline]
    fn find(&self, column: &Column, row: usize) -> Option<(usize, bool)> {
        let place = |word: u64| word as usize & (self.entries.len() - 1);
        match &column.data {
            _ if column.is_null(row) || self.entries.is_empty() => None,
            Data::Numbers(kind, numbers) => {
                let word = numbers[row].cast_unsigned();
                let place = place(word ^ word >> 20 ^ word >> 40);
                Some((
                    place,
                    Kind::of(&self.entries[place].0) == Some((*kind, numbers[row])),
                ))
            }
            Data::Texts(texts) if texts.bytes(row).len() <= MEMO_TEXT_BYTES_MAX => {
                let place = place(text_word(texts.bytes(row)));
                Some((
                    place,
                    Texts::of(&self.entries[place].0) == Some((texts.get(row), texts.padding)),
                ))
            }
            _ => None,
        }
    }
}

/// Whether [`by_rows`] can give the result of one row for others too. It starts a memo if that may pay.
pub(super) fn repeats_results(env: &mut Env<'_, '_>, expr: &Expr, batch: &Batch) -> bool {
    // Each evaluation may add a warning.
    if env.run.context.warnings.is_some() {
        return false;
    }
    let slots = expr.slots();
    if slots.iter().all(|slot| batch.vector(*slot).is_none()) {
        return true;
    }
    if let Some(memo) = env.caches.memos.get(&address(expr)) {
        return !memo.entries.is_empty();
    }
    let entries = env
        .run
        .batch_rows()
        .min(MEMO_ENTRIES_MAX)
        .next_power_of_two();
    let pays = slots.len() == 1
        && batch.len >= entries / 64
        && env.caches.memos.len() < MEMOS_MAX
        && !needs_statement(expr);
    if pays {
        env.caches.memos.insert(address(expr), Memo::new(entries));
    }
    pays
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
    if inputs.is_empty() && env.run.context.warnings.is_none() {
        return Ok(Vector::repeated(&env.value(expr)?, batch.len));
    }
    let mut memo = env.caches.memos.remove(&address(expr));
    let mut column = Column::default();
    for index in 0..batch.len {
        let found = memo
            .as_ref()
            .and_then(|memo| memo.find(&inputs[0].1.column, inputs[0].1.row(index)));
        if let (Some(memo), Some((place, true))) = (&mut memo, found) {
            column.push(&memo.entries[place].1);
            memo.hits += 1;
            continue;
        }
        if column.bytes() > bytes_max && index > 0 {
            break;
        }
        env.tick()?;
        for (slot, vector) in &inputs {
            vector.read(index, &mut env.slots[*slot]);
        }
        let value = env.value(expr)?;
        column.push(&value);
        if let Some(memo) = &mut memo {
            memo.misses += 1;
            if let Some((place, _)) = found.filter(|_| value.heap_bytes() <= MEMO_TEXT_BYTES_MAX) {
                memo.entries[place] = (env.slots[inputs[0].0].clone(), value);
            }
        }
    }
    if let Some(mut memo) = memo {
        memo.give_up_if_useless();
        env.caches.memos.insert(address(expr), memo);
    }
    Ok(column.into())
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
