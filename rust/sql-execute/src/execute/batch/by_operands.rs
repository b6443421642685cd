//! Computes a function, a cast or a comparison with a list from the vectors of its operands.
//!
//! The operands thus use their own loops, even if the function has none and is called for each row.

use aurora_datum::{Body, Context, Datum, Function, Result, Type, apply_modifier, cast};

use super::arithmetic::{calculate, convert_numbers};
use super::column::{Column, Data, TEXT_BYTES_MAX, Texts};
use super::compare::compare;
use super::evaluate::{booleans, evaluate, evaluate_within, is_number, is_small};
use super::vector::{Batch, Vector};
use crate::execute::env::Env;
use crate::execute::expression::{Verdict, call_scalar, keep_extreme};
use crate::plan::{Comparison, Expr, ExprKind, Quantifier};

/// The vectors of all operands are in memory at once.
const OPERANDS_MAX: usize = 8;

/// Whether [`by_operands`] has a loop for it that calls no function, at least for the usual values.
pub(super) fn has_loop(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Cast(operand) if operand.ty.is_integer() => is_number(expr.ty),
        ExprKind::Cast(operand) => operand.ty == Type::Numeric && expr.ty == Type::Float8,
        ExprKind::Call(function, operands) => is_arithmetic(function, operands, expr.ty),
        _ => false,
    }
}

fn is_arithmetic(function: &Function, operands: &[Expr], ty: Type) -> bool {
    (matches!(function.name, "+" | "-" | "*" | "/") || function.name == "%" && ty.is_integer())
        && matches!(function.body, Body::Scalar(_))
        && function.strict
        && is_number(ty)
        && matches!(operands, [left, right] if is_number(left.ty) && is_number(right.ty))
}

fn are_few_and_small(operands: &[Expr]) -> bool {
    operands.len() <= OPERANDS_MAX && operands.iter().all(is_small)
}

fn evaluate_all<'p>(
    env: &mut Env<'_, 'p>,
    operands: &'p [Expr],
    batch: &Batch,
) -> Result<Vec<Vector>> {
    operands.iter().map(|of| evaluate(env, of, batch)).collect()
}

/// As [`evaluate_within`]. `None` if the expression has another form, or its operands could take much memory.
pub(super) fn by_operands<'p>(
    env: &mut Env<'_, 'p>,
    expr: &'p Expr,
    batch: &Batch,
    bytes_max: usize,
) -> Result<Option<Vector>> {
    let (ty, bytes_max) = (
        expr.ty,
        if is_small(expr) {
            usize::MAX
        } else {
            bytes_max
        },
    );
    let size = (batch.len, bytes_max);
    if let Some(parts) = joined_texts(expr) {
        let parts = parts.into_iter().map(|part| evaluate(env, part, batch));
        return Ok(concatenate(&parts.collect::<Result<Vec<_>>>()?, size));
    }
    Ok(Some(match &expr.kind {
        // The text of a number or a time is short, but that of a large value needs room in the budget.
        ExprKind::Cast(operand) if operand.ty.length() > 0 || operand.ty == Type::Numeric => {
            let values = evaluate(env, operand, batch)?;
            match convert_numbers(&values, operand.ty, ty) {
                Some(numbers) => numbers,
                None => each_row(env, &[values], size, |context, values| {
                    cast(context, values[0].clone(), operand.ty, ty)
                })?,
            }
        }
        ExprKind::Modify(operand, modifier, coercion) if is_small(operand) => {
            let values = evaluate(env, operand, batch)?;
            each_row(env, &[values], size, |_, values| {
                apply_modifier(values[0].clone(), *modifier, *coercion)
            })?
        }
        ExprKind::Call(function, operands) if are_few_and_small(operands) => {
            let Body::Scalar(body) = function.body else {
                return Ok(None);
            };
            let values = evaluate_all(env, operands, batch)?;
            if is_arithmetic(function, operands, ty)
                && let Some(results) = calculate(function.name, ty, &values[0], &values[1])
            {
                return Ok(Some(results));
            }
            each_row(env, &values, size, |context, values| {
                call_scalar(context, (function, body), values, ty)
            })?
        }
        ExprKind::Extreme(wanted, operands) if are_few_and_small(operands) => {
            let values = evaluate_all(env, operands, batch)?;
            each_row(env, &values, size, |_, values| {
                let keep = |best, value: &Datum| keep_extreme(*wanted, best, value.clone());
                Ok(values.iter().fold(Datum::Null, keep))
            })?
        }
        ExprKind::Let(slot, value, body) if is_small(value) => {
            let mut rows = batch.clone();
            rows.push(Some(*slot), evaluate(env, value, batch)?);
            evaluate_within(env, body, &rows, bytes_max)?
        }
        ExprKind::CompareArray(comparison, quantifier, value, list) if is_small(value) => {
            return compare_list(env, (*comparison, *quantifier), (value, list), batch);
        }
        _ => return Ok(None),
    }))
}

/// Applies a function to the values in each of `len` rows. It stops early once the results exceed `bytes_max`.
#[inline]
fn each_row(
    env: &mut Env<'_, '_>,
    operands: &[Vector],
    (len, bytes_max): (usize, usize),
    apply: impl Fn(&Context, &[Datum]) -> Result<Datum>,
) -> Result<Vector> {
    let mut values: Vec<_> = operands.iter().map(|operand| operand.datum(0)).collect();
    let mut column = Column::default();
    for index in 0..len {
        if column.bytes() > bytes_max && index > 0 {
            break;
        }
        env.tick()?;
        for (value, operand) in values.iter_mut().zip(operands) {
            if !operand.is_repeated() {
                *value = operand.datum(index);
            }
            value.spend_if_large()?;
        }
        let result = apply(&env.run.context, &values)?;
        result.spend_if_large()?;
        column.push(&result);
    }
    Ok(column.into())
}

/// ANY or ALL over a short list, as in `a IN (b, c)`. `None` for any other array.
fn compare_list<'p>(
    env: &mut Env<'_, 'p>,
    (comparison, quantifier): (Comparison, Quantifier),
    (value, list): (&'p Expr, &'p Expr),
    batch: &Batch,
) -> Result<Option<Vector>> {
    let is_scalar = |item: &Expr| item.ty.element().is_none();
    let (values, items) = match &list.kind {
        ExprKind::Array(items) if are_few_and_small(items) && items.iter().all(is_scalar) => (
            evaluate(env, value, batch)?,
            evaluate_all(env, items, batch)?,
        ),
        ExprKind::Constant(Datum::Array(array)) if array.items().len() <= OPERANDS_MAX => {
            let items = array.items().iter();
            let items = items.map(|item| Vector::repeated(item, batch.len));
            (evaluate(env, value, batch)?, items.collect())
        }
        _ => return Ok(None),
    };
    let mut all = vec![Verdict::new(quantifier).truth; batch.len];
    for item in &items {
        for (so_far, truth) in all.iter_mut().zip(compare(comparison, &values, item)) {
            *so_far = Verdict::combined(quantifier, *so_far, truth);
        }
    }
    Ok(Some(booleans(&all)))
}

/// The operands of a chain such as `a || '/' || b`, if they are few small texts.
fn joined_texts(expr: &Expr) -> Option<Vec<&Expr>> {
    let (mut parts, mut first) = (Vec::new(), expr);
    while let ExprKind::Call(function, operands) = &first.kind
        && let ("||", [left, right]) = (function.name, &operands[..])
        && (left.ty, right.ty) == (Type::Text, Type::Text)
        && parts.len() < OPERANDS_MAX
    {
        parts.push(right);
        first = left;
    }
    parts.push(first);
    parts.reverse();
    (parts.len() > 1 && parts.iter().all(|part| is_small(part))).then_some(parts)
}

/// `None` unless the parts and the results are short texts.
fn concatenate(parts: &[Vector], (len, bytes_max): (usize, usize)) -> Option<Vector> {
    let texts = parts.iter().map(|part| match &part.column.data {
        Data::Texts(texts) if texts.padding.is_none() => Some((part, texts)),
        _ => None,
    });
    let texts: Vec<_> = texts.collect::<Option<_>>()?;
    let mut all = Texts::new(None, 0);
    for index in 0..len {
        let start = all.text.len();
        if start > bytes_max {
            break;
        }
        for (part, texts) in &texts {
            all.text.push_str(texts.get(part.row(index)));
        }
        if all.text.len() - start > TEXT_BYTES_MAX {
            return None;
        }
        all.bounds.push(all.text.len());
    }
    let mut nulls = Vector::any_nulls(parts);
    nulls.truncate(all.bounds.len() - 1);
    Some(Column::new(Data::Texts(all), nulls).into())
}
