//! What conditions say about the nulls that outer joins add.

use aurora_sql_syntax::recurse;

use super::{Expr, ExprKind, Join, JoinKind, Plan, Quantifier, SlotSet};

/// Whether the value is null when these slots are.
pub fn is_null_with(expr: &Expr, nulls: &SlotSet) -> bool {
    let is_strict = match &expr.kind {
        ExprKind::Slot(slot) => return nulls.contains(slot),
        ExprKind::Call(function, _) => function.strict,
        ExprKind::Cast(_) | ExprKind::Modify(..) | ExprKind::Compare(..) | ExprKind::Not(_) => true,
        _ => false,
    };
    let mut is_null = false;
    expr.each_operand(&mut |operand| {
        is_null = is_null || is_strict && is_null_with(operand, nulls)
    });
    is_null
}

/// Whether the condition cannot be true when these slots are null.
pub fn rejects_nulls(condition: &Expr, nulls: &SlotSet) -> bool {
    match &condition.kind {
        ExprKind::Not(operand) if matches!(&operand.kind, ExprKind::IsNull(value) if is_null_with(value, nulls)) => {
            true
        }
        ExprKind::CompareArray(_, Quantifier::Any, value, _) => is_null_with(value, nulls),
        ExprKind::And(parts) => recurse(|| parts.iter().any(|part| rejects_nulls(part, nulls))),
        ExprKind::Or(parts) => recurse(|| parts.iter().all(|part| rejects_nulls(part, nulls))),
        ExprKind::Same(value, other) => other.is_non_null_constant() && is_null_with(value, nulls),
        _ => is_null_with(condition, nulls),
    }
}

impl Plan {
    /// Makes inner joins of the outer joins in an unoptimized plan whose added rows would fail a condition above them.
    pub fn reduce_outer_joins(&mut self, above: &[&Expr]) {
        recurse(|| match self {
            Plan::Filter { input, conditions } => input.reduce_outer_joins(&Vec::from_iter(
                conditions.iter().chain(above.iter().copied()),
            )),
            Plan::Compute { input, .. } | Plan::Sort { input, .. } => {
                input.reduce_outer_joins(above)
            }
            Plan::Join(join) => join.reduce(above),
            _ => {}
        })
    }

    /// The slots that an outer join can fill with nulls.
    pub fn nullable_slots(&self) -> SlotSet {
        let mut slots = SlotSet::new();
        self.walk(&mut |plan| match plan {
            Plan::Join(join) if join.kind == JoinKind::Left => slots.extend(join.right.slots()),
            Plan::Join(join) if join.kind == JoinKind::Full => slots.extend(plan.slots()),
            _ => {}
        });
        slots
    }
}

impl Join {
    fn reduce(&mut self, above: &[&Expr]) {
        let is_required = |side: &Plan| {
            let slots = side.slots();
            above
                .iter()
                .any(|condition| rejects_nulls(condition, &slots))
        };
        if self.kind == JoinKind::Full && is_required(&self.right) {
            std::mem::swap(&mut self.left, &mut self.right);
        }
        if self.kind == JoinKind::Full && is_required(&self.left) {
            self.kind = JoinKind::Left;
        }
        if self.kind == JoinKind::Left && is_required(&self.right) {
            self.kind = JoinKind::Inner;
        }
        let own = Vec::from_iter(&self.conditions);
        let both = [&own[..], above].concat();
        let (left, right): (&[&Expr], &[&Expr]) = match self.kind {
            JoinKind::Inner => (&both, &both),
            JoinKind::Left => (above, &own),
            _ => return,
        };
        self.left.reduce_outer_joins(left);
        self.right.reduce_outer_joins(right);
    }
}
