//! The values of an expression for all rows of a batch.
//!
//! Each operand is computed for exactly the rows for which [`Env::value`] computes it. So a row that an earlier
//! condition or branch has settled raises no error.

use std::sync::Arc;

use aurora_datum::{Datum, Result, Type};
use aurora_sql_plan::{Comparison, Expr, ExprKind, Quantifier, Subquery};

use super::by_operands::{by_operands, has_loop};
use super::by_rows::{by_rows, repeats_results};
use super::column::{Column, Kind};
use super::compare::compare;
use super::hash::ABSENT;
use super::vector::{Batch, Vector, rows_where};
use crate::execute::env::Env;
use crate::execute::expression::{Truth, Verdict};

/// The values of the first rows: of all, unless those would take much more than `bytes_max`.
pub(super) fn evaluate_within<'p>(
    env: &mut Env<'_, 'p>,
    expr: &'p Expr,
    batch: &Batch,
    bytes_max: usize,
) -> Result<Vector> {
    if batch.len == 0 {
        return Ok(Column::default().into());
    }
    env.deeper(|env| match &expr.kind {
        ExprKind::Slot(slot) => Ok(match batch.vector(*slot) {
            Some(vector) => vector.clone(),
            None => Vector::repeated(&env.slots[*slot], batch.len),
        }),
        ExprKind::Constant(_) | ExprKind::Parameter(_) | ExprKind::Once(_) => {
            Ok(Vector::repeated(&env.value(expr)?, batch.len))
        }
        ExprKind::Cast(operand) if keeps_values(operand.ty, expr.ty) => {
            evaluate_within(env, operand, batch, bytes_max)
        }
        ExprKind::Case(parts) if has_small_type(expr) => case(env, parts, batch),
        ExprKind::Coalesce(operands) if has_small_type(expr) => coalesce(env, operands, batch),
        ExprKind::Subquery(subquery) if has_small_keys(subquery) => {
            match env.test_members(subquery, batch)? {
                Some(truths) => Ok(booleans(&truths)),
                None => by_rows(env, expr, batch, bytes_max),
            }
        }
        ExprKind::Switch(after, first, second) if env.caches.has_switched(*after, first) => {
            evaluate_within(env, second, batch, bytes_max).or_else(|error| {
                env.switch_back(first, error)?;
                by_rows(env, expr, batch, bytes_max)
            })
        }
        _ if is_test(expr) => Ok(booleans(&test(env, expr, batch)?)),
        _ if !has_loop(expr) && repeats_results(env, expr, batch) => {
            by_rows(env, expr, batch, bytes_max)
        }
        // Merging texts copies them, so these come after the memo.
        ExprKind::Case(parts) if is_small(expr) => case(env, parts, batch),
        ExprKind::Coalesce(operands) if is_small(expr) => coalesce(env, operands, batch),
        _ => match by_operands(env, expr, batch, bytes_max)? {
            Some(values) => Ok(values),
            None => by_rows(env, expr, batch, bytes_max),
        },
    })
}

pub(super) fn booleans(truths: &[Truth]) -> Vector {
    let numbers = truths.iter().map(|truth| i64::from(*truth == Some(true)));
    let nulls = truths.iter().map(Option::is_none);
    Column::of_numbers(Kind::Bool, numbers.collect(), nulls.collect()).into()
}

/// Whether it is an uncorrelated IN, and each value that it looks for [`is_small`].
fn has_small_keys(subquery: &Subquery) -> bool {
    subquery
        .equalities()
        .is_some_and(|pairs| pairs.iter().all(|(outer, _)| is_small(outer)))
}

/// The values of an expression that [`is_small`].
pub(crate) fn evaluate<'p>(env: &mut Env<'_, 'p>, expr: &'p Expr, batch: &Batch) -> Result<Vector> {
    evaluate_within(env, expr, batch, usize::MAX)
}

/// The rows for which all conditions are true, as a batch and by their numbers.
pub(crate) fn select<'p>(
    env: &mut Env<'_, 'p>,
    conditions: impl IntoIterator<Item = &'p Expr>,
    batch: Batch,
) -> Result<(Batch, Vec<u32>)> {
    let mut rest = Rest::new(batch);
    for condition in conditions {
        let truths = test(env, condition, &rest.batch)?;
        rest.keep(rows_where(&truths, |truth| truth == Some(true)));
    }
    Ok((rest.batch, rest.rows))
}

/// Whether a cast gives the value that it gets.
pub(super) fn keeps_values(from: Type, to: Type) -> bool {
    use Type::{Int2, Int4, Int8, Text, Varchar};
    matches!(
        (from, to),
        (Int2, Int4 | Int8) | (Int4, Int8) | (Text | Varchar, Text | Varchar)
    )
}

pub(super) fn is_number(ty: Type) -> bool {
    matches!(
        ty,
        Type::Int2 | Type::Int4 | Type::Int8 | Type::Numeric | Type::Float8
    )
}

/// Whether its values for a whole batch take little memory.
pub(crate) fn is_small(expr: &Expr) -> bool {
    has_small_type(expr)
        || match &expr.kind {
            ExprKind::Case(parts) => {
                let (branches, otherwise) = parts.as_chunks();
                let results = branches.iter().map(|[_, result]| result);
                results.chain(otherwise).all(is_given)
            }
            ExprKind::Coalesce(operands) => operands.iter().all(is_given),
            _ => is_given(expr),
        }
}

pub(super) fn has_small_type(expr: &Expr) -> bool {
    expr.ty == Type::Numeric || expr.ty.length() > 0
}

/// Whether its values exist already.
fn is_given(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Slot(_) | ExprKind::Constant(_) | ExprKind::Parameter(_) | ExprKind::Once(_) => {
            true
        }
        ExprKind::Cast(operand) => operand.as_slot().is_some() && keeps_values(operand.ty, expr.ty),
        _ => false,
    }
}

/// Whether [`test`] has a loop for it.
fn is_test(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Compare(_, left, right) | ExprKind::Same(left, right) => {
            is_small(left) && is_small(right)
        }
        ExprKind::IsNull(operand) => is_small(operand),
        ExprKind::Not(_) | ExprKind::And(_) | ExprKind::Or(_) => true,
        _ => false,
    }
}

fn test<'p>(env: &mut Env<'_, 'p>, expr: &'p Expr, batch: &Batch) -> Result<Vec<Truth>> {
    env.deeper(|env| match &expr.kind {
        ExprKind::Compare(comparison, left, right) if is_test(expr) => {
            let (left, right) = (evaluate(env, left, batch)?, evaluate(env, right, batch)?);
            Ok(compare(*comparison, &left, &right))
        }
        ExprKind::Same(left, right) if is_test(expr) => {
            let (left, right) = (evaluate(env, left, batch)?, evaluate(env, right, batch)?);
            let mut truths = compare(Comparison::Eq, &left, &right);
            for (index, truth) in truths.iter_mut().enumerate() {
                truth.get_or_insert_with(|| left.is_null(index) && right.is_null(index));
            }
            Ok(truths)
        }
        ExprKind::IsNull(operand) if is_test(expr) => {
            let values = evaluate(env, operand, batch)?;
            Ok((0..batch.len)
                .map(|index| Some(values.is_null(index)))
                .collect())
        }
        ExprKind::Not(operand) => {
            let truths = test(env, operand, batch)?.into_iter();
            Ok(truths.map(|truth| truth.map(|truth| !truth)).collect())
        }
        ExprKind::And(operands) => connect(env, Quantifier::All, operands, batch),
        ExprKind::Or(operands) => connect(env, Quantifier::Any, operands, batch),
        _ => {
            let truth = |value| match value {
                Datum::Bool(truth) => Some(truth),
                _ => None,
            };
            Ok(evaluate(env, expr, batch)?.datums().map(truth).collect())
        }
    })
}

/// OR, which is ANY of its operands, or AND, which is ALL of them.
fn connect<'p>(
    env: &mut Env<'_, 'p>,
    quantifier: Quantifier,
    operands: &'p [Expr],
    batch: &Batch,
) -> Result<Vec<Truth>> {
    let mut verdicts = vec![Verdict::new(quantifier); batch.len];
    let mut rest = Rest::new(batch.clone());
    for operand in operands {
        let truths = test(env, operand, &rest.batch)?;
        let is_settled: Vec<_> = (rest.rows.iter().zip(truths))
            .map(|(row, truth)| verdicts[*row as usize].settles(truth))
            .collect();
        rest.keep(rows_where(&is_settled, |is_settled| !is_settled));
    }
    Ok(verdicts.iter().map(|verdict| verdict.truth).collect())
}

fn case<'p>(env: &mut Env<'_, 'p>, parts: &'p [Expr], batch: &Batch) -> Result<Vector> {
    let (branches, otherwise) = parts.as_chunks();
    let (mut merged, mut rest) = (Merged::new(batch.len), Rest::new(batch.clone()));
    for [condition, result] in branches {
        let truths = test(env, condition, &rest.batch)?;
        let mut chosen = rest.clone();
        chosen.keep(rows_where(&truths, |truth| truth == Some(true)));
        merged.add(&chosen.rows, &evaluate(env, result, &chosen.batch)?);
        rest.keep(rows_where(&truths, |truth| truth != Some(true)));
    }
    let others = match otherwise.first() {
        Some(result) => evaluate(env, result, &rest.batch)?,
        None => Vector::repeated(&Datum::Null, rest.batch.len),
    };
    merged.add(&rest.rows, &others);
    Ok(merged.finish())
}

fn coalesce<'p>(env: &mut Env<'_, 'p>, operands: &'p [Expr], batch: &Batch) -> Result<Vector> {
    let (mut merged, mut rest) = (Merged::new(batch.len), Rest::new(batch.clone()));
    for operand in operands {
        let values = evaluate(env, operand, &rest.batch)?;
        merged.add(&rest.rows, &values);
        rest.keep(rows_where(&values.nulls(), |is_null| is_null));
    }
    Ok(merged.finish())
}

/// A vector of `len` values that has the given ones in some rows, and nulls in the others.
pub(crate) fn spread(values: &Vector, rows: &[u32], len: usize) -> Vector {
    let mut merged = Merged::new(len);
    merged.add(rows, values);
    merged.finish()
}

/// The rows of a batch that are not settled yet, and their numbers in it.
#[derive(Clone)]
struct Rest {
    batch: Batch,
    rows: Vec<u32>,
}

impl Rest {
    fn new(batch: Batch) -> Rest {
        let rows = (0..batch.len as u32).collect();
        Rest { batch, rows }
    }

    fn keep(&mut self, kept: Vec<u32>) {
        if kept.len() < self.rows.len() {
            self.rows = kept.iter().map(|at| self.rows[*at as usize]).collect();
            self.batch = self.batch.take(kept);
        }
    }
}

/// A vector that is put together from parts. A row has the value of the last part that lists it, or else null.
pub(crate) struct Merged {
    /// The values of all parts.
    values: Column,
    places: Vec<u32>,
}

impl Merged {
    pub fn new(len: usize) -> Merged {
        let (values, places) = (Column::default(), vec![ABSENT; len]);
        Merged { values, places }
    }

    pub fn add(&mut self, rows: &[u32], values: &Vector) {
        // A constant is stored once.
        let (first, step) = (self.values.len() as u32, u32::from(!values.is_repeated()));
        for (row, index) in rows.iter().zip(0..) {
            self.places[*row as usize] = first + index * step;
        }
        match values.is_repeated() {
            true => values
                .slice(0..values.len().min(1))
                .append_to(&mut self.values),
            false => values.append_to(&mut self.values),
        }
    }

    pub fn finish(mut self) -> Vector {
        if self.places.contains(&ABSENT) {
            let null = self.values.len() as u32;
            self.values.push(&Datum::Null);
            self.places
                .iter_mut()
                .for_each(|place| *place = null.min(*place));
        }
        Vector::listed(Arc::new(self.values), Arc::new(self.places))
    }
}
