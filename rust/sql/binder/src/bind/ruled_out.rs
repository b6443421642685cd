//! Drops the calls that a constant rules out, as in `send() AND false` or `nextval('s') + NULL`.
//!
//! PostgreSQL simplifies such expressions when it plans a statement, so the functions never run.

use aurora_datum::{Body, Context, Datum, Type, Volatility};
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::{Action, Change, Expr, ExprKind, Plan};
use aurora_sql_syntax::recurse;

use super::Binder;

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

struct Simplifier {
    /// Whether PostgreSQL plans the statement with the values of its parameters. It does not for a routine's expressions.
    knows_parameters: bool,
}

impl Simplifier {
    /// Whether PostgreSQL's planner would know its value.
    fn is_known(&self, expr: &Expr) -> bool {
        !expr.contains(&|part| match part.kind {
            ExprKind::Parameter(_) => !self.knows_parameters,
            ExprKind::Slot(_) => true,
            _ => part.own_volatility() != Volatility::Immutable,
        })
    }

    fn simplify(&self, expr: &mut Expr) {
        expr.each_operand_mut(&mut |operand| recurse(|| self.simplify(operand)));
        if let ExprKind::Subquery(subquery) = &mut expr.kind {
            self.plan(&mut subquery.query.plan);
        } else if let Some(value) = decided(expr) {
            expr.kind = ExprKind::Constant(value);
        } else if let ExprKind::And(operands) | ExprKind::Or(operands) = &mut expr.kind {
            // A value that is known only at run time can still spare the other operands.
            operands.sort_by_cached_key(|operand| !self.is_known(operand));
        }
    }

    fn expr(&self, expr: &mut Expr) {
        if is_observable(expr) {
            self.simplify(expr);
        }
    }

    fn plan(&self, plan: &mut Plan) {
        plan.each_expr_mut(&mut |expr| self.expr(expr));
    }

    fn change(&self, change: &mut Change) {
        self.plan(&mut change.source.plan);
        for expr in change.exprs_mut() {
            self.expr(expr);
        }
    }
}

impl Binder<'_> {
    pub(super) fn drop_ruled_out_calls(&mut self, action: &mut Action) {
        if self.is_mysql() {
            return;
        }
        let simplifier = Simplifier {
            knows_parameters: self.variables.is_none(),
        };
        for query in &mut self.shared {
            simplifier.plan(&mut query.plan);
        }
        for change in self.changes.values_mut() {
            simplifier.change(change);
        }
        match action {
            Action::Query(query) => simplifier.plan(&mut query.plan),
            Action::Change(change) => simplifier.change(change),
        }
    }
}
