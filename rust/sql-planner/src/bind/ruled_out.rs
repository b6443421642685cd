//! Drops the calls that a constant rules out, as in `send() AND false` or `nextval('s') + NULL`.
//!
//! PostgreSQL simplifies such expressions when it plans a statement, so the functions never run.

use aurora_datum::{Body, Context, Datum, Type, Volatility};

use super::Binder;
use crate::execute::evaluate_constant;
use crate::plan::{Action, Change, Expr, ExprKind, Plan};
use crate::recurse;

fn constant(expr: &Expr) -> Option<&Datum> {
    match &expr.kind {
        ExprKind::Constant(value) => Some(value),
        _ => None,
    }
}

fn is_null(expr: &Expr) -> bool {
    constant(expr).is_some_and(Datum::is_null)
}

fn is_truth(expr: &Expr, truth: bool) -> bool {
    constant(expr) == Some(&Datum::Bool(truth))
}

/// Whether anybody could tell that it was computed.
fn is_observable(expr: &Expr) -> bool {
    expr.is_volatile() || expr.has_routine()
}

/// The value of an operation, if its constant operands decide it.
fn decided(expr: &Expr) -> Option<Datum> {
    let any_is = |operands: &[Expr], truth| operands.iter().any(|of| is_truth(of, truth));
    match &expr.kind {
        ExprKind::And(operands) if any_is(operands, false) => Some(Datum::Bool(false)),
        ExprKind::Or(operands) if any_is(operands, true) => Some(Datum::Bool(true)),
        ExprKind::Compare(_, left, right) if is_null(left) || is_null(right) => Some(Datum::Null),
        ExprKind::Call(function, arguments) if function.strict && arguments.iter().any(is_null) => {
            Some(Datum::Null)
        }
        ExprKind::Routine(call, arguments) => {
            let is_plain = call.fold.is_none() && !call.routine().returns_set;
            (is_plain && call.routine().is_strict && arguments.iter().any(is_null))
                .then_some(Datum::Null)
        }
        ExprKind::Case(parts) => {
            let may_apply =
                |arm: &&[Expr]| arm.len() == 1 || !is_null(&arm[0]) && !is_truth(&arm[0], false);
            match parts.chunks(2).find(may_apply)? {
                [otherwise] => constant(otherwise).cloned(),
                [condition, result] if is_truth(condition, true) => constant(result).cloned(),
                _ => None,
            }
        }
        ExprKind::Coalesce(values) if !values.iter().all(is_null) => {
            constant(values.iter().find(|value| !is_null(value))?).cloned()
        }
        ExprKind::Call(function, _) if !matches!(function.body, Body::Scalar(_)) => None,
        ExprKind::Constant(_)
        | ExprKind::Slot(_)
        | ExprKind::Array(_)
        | ExprKind::Record(..)
        | ExprKind::Let(..)
        | ExprKind::TestArray(..) => None,
        _ => {
            let mut is_known = expr.own_volatility() == Volatility::Immutable;
            let mut may_decide = expr.ty == Type::Bool;
            expr.each_operand(&mut |operand| {
                is_known &= constant(operand).is_some();
                may_decide |= is_null(operand);
            });
            // An operation that fails stays, because the statement may never reach it.
            (is_known && may_decide)
                .then(|| evaluate_constant(expr, 0, &Context::default()).ok())?
        }
    }
}

fn simplify(expr: &mut Expr) {
    expr.each_operand_mut(&mut |operand| recurse(|| simplify(operand)));
    if let ExprKind::Subquery(subquery) = &mut expr.kind {
        simplify_plan(&mut subquery.query.plan);
    } else if let Some(value) = decided(expr) {
        expr.kind = ExprKind::Constant(value);
    }
}

fn simplify_if_observable(expr: &mut Expr) {
    if is_observable(expr) {
        simplify(expr);
    }
}

fn simplify_plan(plan: &mut Plan) {
    plan.each_expr_mut(&mut simplify_if_observable);
}

fn simplify_change(change: &mut Change) {
    simplify_plan(&mut change.source.plan);
    change
        .exprs_mut()
        .into_iter()
        .for_each(simplify_if_observable);
}

impl Binder<'_> {
    pub(super) fn drop_ruled_out_calls(&mut self, action: &mut Action) {
        if self.is_mysql() {
            return;
        }
        for query in &mut self.shared {
            simplify_plan(&mut query.plan);
        }
        self.changes.values_mut().for_each(simplify_change);
        match action {
            Action::Query(query) => simplify_plan(&mut query.plan),
            Action::Change(change) => simplify_change(change),
        }
    }
}
