//! Computes a function, a cast or a comparison with a list from the vectors of its operands.
//!
//! The operands thus use their own loops, even if the function has none and is called for each row.

use aurora_datum::{Body, Context, Datum, Function, Result, Type, apply_modifier, cast};
use aurora_sql_plan::{Comparison, Expr, ExprKind, Quantifier};

use super::arithmetic::{calculate, convert_numbers};
use super::column::{Column, Data, TEXT_BYTES_MAX, Texts};
use super::compare::compare;
use super::evaluate::{booleans, evaluate_within, has_small_type, is_number, is_small};
use super::vector::{Batch, Vector};
use crate::execute::env::Env;
use crate::execute::expression::{Verdict, call_scalar, keep_extreme};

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

/// `None` if a vector would be too large, as one of numbers with thousands of digits is.
fn evaluate_all<'p>(
    env: &mut Env<'_, 'p>,
    operands: impl IntoIterator<Item = &'p Expr>,
    batch: &Batch,
) -> Result<Option<Vec<Vector>>> {
    let (bytes_max, mut vectors) = (bytes_to_repeat(env, env.run.batch_bytes()), Vec::new());
    for operand in operands {
        let vector = evaluate_within(env, operand, batch, bytes_max)?;
        if vector.len() < batch.len {
            return Ok(None);
        }
        vectors.push(vector);
    }
    Ok(Some(vectors))
}

/// A vector that ends early is computed again. That would repeat its warnings, so there is then no limit.
fn bytes_to_repeat(env: &Env<'_, '_>, bytes_max: usize) -> usize {
    match env.run.context.warnings {
        Some(_) => usize::MAX,
        None => bytes_max,
    }
}

/// The operands, if the expression has a form that is computed from their vectors.
fn operands_of(expr: &Expr) -> Option<Vec<&Expr>> {
    let is_scalar = |item: &Expr| item.ty.element().is_none();
    let operands: Vec<&Expr> = match &expr.kind {
        // The text of a number or a time is short, but that of another value may need room in the budget.
        ExprKind::Cast(operand) if has_small_type(operand) => vec![operand],
        ExprKind::Modify(operand, ..) | ExprKind::Let(_, operand, _) => vec![operand],
        ExprKind::Call(function, operands) if matches!(function.body, Body::Scalar(_)) => {
            joined_texts(expr).unwrap_or_else(|| operands.iter().collect())
        }
        ExprKind::Extreme(_, operands) => operands.iter().collect(),
        ExprKind::CompareArray(_, _, value, list) => match &list.kind {
            ExprKind::Array(items) if items.iter().all(is_scalar) => {
                [&**value].into_iter().chain(items).collect()
            }
            ExprKind::Constant(Datum::Array(array)) if array.items().len() <= OPERANDS_MAX => {
                vec![value]
            }
            _ => return None,
        },
        _ => return None,
    };
    (operands.len() <= OPERANDS_MAX && operands.iter().all(|of| is_small(of))).then_some(operands)
}

/// As [`evaluate_within`]. `None` if the expression has another form, or its operands take much memory.
pub(super) fn by_operands<'p>(
    env: &mut Env<'_, 'p>,
    expr: &'p Expr,
    batch: &Batch,
    bytes_max: usize,
) -> Result<Option<Vector>> {
    // A statement keeps only its first warnings, so they should come in the order of the rows.
    let may_reorder = env.run.context.warnings.is_none() || has_loop(expr);
    let Some(operands) = operands_of(expr).filter(|_| may_reorder) else {
        return Ok(None);
    };
    let Some(mut values) = evaluate_all(env, operands, batch)? else {
        return Ok(None);
    };
    let (ty, size) = (expr.ty, (batch.len, bytes_to_repeat(env, bytes_max)));
    Ok(Some(match &expr.kind {
        ExprKind::Cast(operand) => match convert_numbers(&values[0], operand.ty, ty) {
            Some(numbers) => numbers,
            None => each_row(env, &values, size, |context, values| {
                cast(context, values[0].clone(), operand.ty, ty)
            })?,
        },
        ExprKind::Modify(_, modifier, coercion) => each_row(env, &values, size, |_, values| {
            apply_modifier(values[0].clone(), *modifier, *coercion)
        })?,
        ExprKind::Call(..) if joined_texts(expr).is_some() => {
            return Ok(concatenate(&values, size));
        }
        ExprKind::Call(
            function @ Function {
                body: Body::Scalar(body),
                ..
            },
            operands,
        ) => {
            if is_arithmetic(function, operands, ty)
                && let Some(results) = calculate(function.name, ty, &values[0], &values[1])
            {
                return Ok(Some(results));
            }
            each_row(env, &values, size, |context, values| {
                call_scalar(context, (function, body), values, ty)
            })?
        }
        ExprKind::Extreme(wanted, _) => each_row(env, &values, size, |_, values| {
            let keep = |best, value: &Datum| keep_extreme(*wanted, best, value.clone());
            Ok(values.iter().fold(Datum::Null, keep))
        })?,
        ExprKind::Let(slot, _, body) => {
            let mut rows = batch.clone();
            rows.push(Some(*slot), values.remove(0));
            evaluate_within(env, body, &rows, bytes_max)?
        }
        ExprKind::CompareArray(comparison, quantifier, _, list) => {
            if let ExprKind::Constant(Datum::Array(array)) = &list.kind {
                let items = array.items().iter();
                values.extend(items.map(|item| Vector::repeated(item, batch.len)));
            }
            compare_list(*comparison, *quantifier, &values[0], &values[1..])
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
                operand.read(index, value);
            }
            value.spend_if_large()?;
        }
        match apply(&env.run.context, &values) {
            // The value is read in place, because moving it would wait for the stores that have just written it.
            Ok(ref result) => result.spend_if_large().map(|()| column.push(result))?,
            Err(error) => return Err(error),
        }
    }
    Ok(column.into())
}

/// ANY or ALL over a short list, as in `a IN (b, c)`.
fn compare_list(
    comparison: Comparison,
    quantifier: Quantifier,
    values: &Vector,
    items: &[Vector],
) -> Vector {
    let mut verdicts = vec![Verdict::new(quantifier); values.len()];
    for item in items {
        for (verdict, truth) in verdicts.iter_mut().zip(compare(comparison, values, item)) {
            verdict.add(truth);
        }
    }
    booleans(&Vec::from_iter(
        verdicts.iter().map(|verdict| verdict.truth),
    ))
}

/// The operands of a chain of texts, such as `a || '/' || b`.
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
    (parts.len() > 1).then_some(parts)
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
