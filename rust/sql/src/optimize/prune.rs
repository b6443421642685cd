//! Drops the columns that nothing reads, tells operators which ones to keep, and plans subqueries.

use aurora_datum::Result;

use crate::optimize::Optimizer;
use crate::plan::{Expr, ExprKind, Plan, Slot, SlotSet};
use crate::recurse;

fn written_by(plan: &Plan, needed: &SlotSet) -> Vec<Slot> {
    (needed & &plan.slots()).into_iter().collect()
}

impl Optimizer<'_> {
    /// `needed` has the slots that operators above this one read.
    pub(super) fn prune(&mut self, plan: &mut Plan, mut needed: SlotSet) -> Result<()> {
        match plan {
            Plan::Compute { columns, .. } => columns.retain(|(slot, _)| needed.contains(slot)),
            Plan::Aggregate(aggregate) => {
                aggregate.calls.retain(|call| needed.contains(&call.slot))
            }
            _ => {}
        }
        for expr in plan.exprs_mut() {
            self.plan_subqueries(expr)?;
            expr.add_slots(&mut needed);
        }
        match plan {
            Plan::Scan(scan) => scan.columns.retain(|(_, slot)| needed.contains(slot)),
            Plan::Sort { input, keep, .. } => *keep = written_by(input, &needed),
            Plan::Window(window) => window.keep = written_by(&window.input, &needed),
            Plan::Distinct { keys: slots, .. } | Plan::Limit { ties: slots, .. } => {
                needed.extend(slots.iter())
            }
            Plan::Set { inputs, .. } => needed.extend(inputs.iter().flat_map(|input| &input.slots)),
            Plan::Recursive { first, step, .. } => {
                needed.extend(first.slots.iter().chain(&step.slots))
            }
            Plan::Lock { locks, .. } => {
                needed.extend(locks.iter().flat_map(|lock| {
                    lock.table
                        .key()
                        .into_iter()
                        .map(|column| lock.slots[column])
                }));
            }
            Plan::Join(join) => {
                join.keep = written_by(&join.right, &needed);
                recurse(|| self.prune(&mut join.right, needed.clone()))?;
                needed.extend(join.right.outer_slots());
                return recurse(|| self.prune(&mut join.left, needed));
            }
            _ => {}
        }
        plan.inputs_mut()
            .into_iter()
            .try_for_each(|input| recurse(|| self.prune(input, needed.clone())))
    }

    pub(super) fn plan_subqueries(&mut self, expr: &mut Expr) -> Result<()> {
        let mut outcome = Ok(());
        expr.each_operand_mut(&mut |operand| {
            if outcome.is_ok() {
                outcome = self.plan_subqueries(operand);
            }
        });
        if let ExprKind::Subquery(subquery) = &mut expr.kind {
            self.query(&mut subquery.query)?;
            subquery.outer = subquery.query.plan.outer_slots().into_iter().collect();
        }
        outcome
    }
}
