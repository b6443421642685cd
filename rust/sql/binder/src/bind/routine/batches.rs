//! Gives each call of a function that takes batches an operator of its own, which collects rows for it.
//!
//! `SELECT sum(f(a))` becomes the sum of a column that is computed as `f(a)`. A call that only some rows reach, as in a branch
//! of CASE, stays where it is and gets one row at a time.

use aurora_sql_plan::{Action, ChangeKind, Expr, ExprKind, Plan, Slot, SlotSet};
use aurora_sql_syntax::recurse;

use crate::bind::Binder;

fn has_batch_call(expr: &Expr) -> bool {
    expr.contains(&|part| part.as_batch_call().is_some())
}

fn take(plan: &mut Plan) -> Plan {
    std::mem::replace(plan, Plan::one_row())
}

impl Binder<'_> {
    pub(in crate::bind) fn separate_batch_calls(&mut self, action: &mut Action) {
        if !self.routines.calls_host {
            return;
        }
        let mut shared = std::mem::take(&mut self.shared);
        shared
            .iter_mut()
            .for_each(|query| self.separate_in(&mut query.plan));
        self.shared = shared;
        match action {
            Action::Query(query) => self.separate_in(&mut query.plan),
            Action::Change(change) if matches!(change.kind, ChangeKind::Insert { .. }) => {
                self.separate_in(&mut change.source.plan)
            }
            Action::Change(_) => {}
        }
    }

    fn separate_in(&mut self, plan: &mut Plan) {
        for input in plan.inputs_mut() {
            recurse(|| self.separate_in(input));
        }
        let own = SlotSet::from_iter(plan.own_slots());
        let (input, exprs): (&mut Plan, Vec<&mut Expr>) = match plan {
            Plan::Compute { input, columns } => {
                (input, columns.iter_mut().map(|(_, value)| value).collect())
            }
            Plan::Filter { input, conditions } if conditions.iter().any(has_batch_call) => {
                // The other conditions come first, because they may guard the call.
                let parts = conditions.drain(..).flat_map(|of| match of.kind {
                    ExprKind::And(parts) => parts,
                    _ => vec![of],
                });
                let (calling, others) = parts.partition(has_batch_call);
                (**input, *conditions) = (take(input).filtered(others), calling);
                (input, conditions.iter_mut().take(1).collect())
            }
            Plan::Aggregate(of) => {
                let arguments = of
                    .calls
                    .iter_mut()
                    .filter(|call| call.filter.is_none())
                    .flat_map(|call| &mut call.arguments);
                (
                    &mut of.input,
                    of.keys
                        .iter_mut()
                        .map(|(_, key)| key)
                        .chain(arguments)
                        .collect(),
                )
            }
            _ => return,
        };
        let mut calls = Vec::new();
        exprs
            .into_iter()
            .for_each(|expr| self.take_batch_calls(expr, &own, &mut calls));
        for call in calls {
            *input = take(input).computing(vec![call]);
        }
    }

    /// Replaces the calls that every row reaches by slots, innermost first.
    fn take_batch_calls(
        &mut self,
        expr: &mut Expr,
        later: &SlotSet,
        calls: &mut Vec<(Slot, Expr)>,
    ) {
        use ExprKind as E;
        if matches!(
            expr.kind,
            E::Call(..)
                | E::Routine(..)
                | E::Cast(_)
                | E::Modify(..)
                | E::Compare(..)
                | E::CompareArray(..)
                | E::IsNull(_)
                | E::Not(_)
        ) {
            expr.each_operand_mut(&mut |operand| self.take_batch_calls(operand, later, calls));
        }
        if let Some((call, _)) = expr.as_batch_call()
            && expr.slots().is_disjoint(later)
        {
            let (slot, ty) = (self.new_slot(&call.object.name.name), expr.ty);
            calls.push((slot, std::mem::replace(expr, Expr::slot(slot, ty))));
        }
    }
}
