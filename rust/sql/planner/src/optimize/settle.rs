//! Decides the parts of conditions that read no row. `$1 IS NULL OR email = $1` then becomes `email = $1`, or nothing.

use aurora_datum::Datum;
use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::recurse;

use crate::optimize::Optimizer;
use crate::optimize::assumptions::{Assumption, is_immutable};
use crate::optimize::conditions::split;

fn is_constant(condition: &Expr, truth: bool) -> bool {
    matches!(condition.kind, ExprKind::Constant(Datum::Bool(value)) if value == truth)
}

impl Optimizer<'_> {
    pub(super) fn settled(&mut self, conditions: Vec<Expr>) -> Vec<Expr> {
        let mut parts = Vec::with_capacity(conditions.len());
        for mut condition in conditions {
            match self.access_paths != AccessPaths::Off && self.settle(&mut condition) {
                true => split(condition, &mut parts),
                false => parts.push(condition),
            }
        }
        parts
    }

    /// Only true lets a row pass, so null may become false. Returns whether the condition has changed.
    fn settle(&mut self, condition: &mut Expr) -> bool {
        if self.can_compute(condition) {
            let Some(truth) = self.values.is_true(condition) else {
                return false;
            };
            let decided = std::mem::replace(condition, Expr::boolean(truth));
            if !is_immutable(&decided) {
                self.assumptions
                    .list
                    .push(Assumption::Truth(decided, truth));
            }
            return true;
        }
        if let ExprKind::Case(parts) = &mut condition.kind
            && parts.len() == 3
            && self.can_compute(&parts[0])
            && self.settle(&mut parts[0])
        {
            *condition = parts.swap_remove(if is_constant(&parts[0], true) { 1 } else { 2 });
            recurse(|| self.settle(condition));
            return true;
        }
        // In `a = coalesce($1, a)`, one of the two is never used.
        if let ExprKind::Compare(_, _, value) = &mut condition.kind
            && let ExprKind::Coalesce(values) = &mut value.kind
            && let [given, otherwise] = &values[..]
            && !otherwise.is_standalone()
            && self.can_compute(given)
        {
            let mut is_null = given.clone().tested_for_null();
            if self.settle(&mut is_null) {
                **value = values.swap_remove(usize::from(is_constant(&is_null, true)));
                return true;
            }
        }
        let is_or = matches!(condition.kind, ExprKind::Or(_));
        let (ExprKind::And(operands) | ExprKind::Or(operands)) = &mut condition.kind else {
            return false;
        };
        let mut has_changed = false;
        for operand in operands.iter_mut() {
            has_changed |= recurse(|| self.settle(operand));
        }
        if has_changed {
            operands.retain(|operand| !is_constant(operand, !is_or));
            *condition = match std::mem::take(operands) {
                rest if rest.iter().any(|operand| is_constant(operand, is_or)) => {
                    Expr::boolean(is_or)
                }
                rest if is_or => Expr::any(rest),
                rest => Expr::all(rest),
            };
        }
        has_changed
    }
}
