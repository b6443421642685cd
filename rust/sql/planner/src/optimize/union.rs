//! Set operations. The inputs of a union take its conditions, and are merged if that gives an order cheaply.

use aurora_datum::{Result, Type};
use aurora_sql_plan::{Expr, Plan, Query, SetKind, Slot, SlotSet, substitute};

use crate::optimize::Optimizer;
use crate::optimize::cost::{Estimate, Goal, Planned, ROW_COST};
use crate::optimize::take;

/// An expression over the columns of a set operation, as one over those of an input.
fn in_input(expr: &Expr, slots: &[Slot], input: &Query) -> Expr {
    let pairs = slots.iter().zip(&input.slots);
    let renamed: Vec<_> = pairs
        .map(|(slot, own)| (*slot, Expr::slot(*own, Type::Unknown)))
        .collect();
    let mut expr = expr.clone();
    substitute(&mut expr, &renamed);
    expr
}

impl Optimizer<'_> {
    /// Plans a `Set`.
    pub(super) fn set(
        &mut self,
        plan: Plan,
        conditions: &mut Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        let is_union = matches!(
            plan,
            Plan::Set {
                kind: SetKind::Union,
                ..
            }
        );
        let moved: Vec<Expr> = conditions
            .extract_if(.., |condition| is_union && !condition.has_subquery())
            .collect();
        let goal = &self.goal_below(goal, conditions);
        let own = SlotSet::from_iter(plan.own_slots());
        let merged = goal.translated(|value| {
            let is_plain =
                value.slots().is_subset(&own) && !value.has_subquery() && !value.is_volatile();
            is_plain.then(|| value.clone())
        });
        let merged = match is_union && !merged.order.is_empty() && self.may_plan_again(&plan) {
            true => Some(self.inputs_of_set(plan.clone(), &moved, &merged)?),
            false => None,
        };
        let in_turn = match is_union && goal.order.is_empty() {
            true => self.inputs_of_set(plan, &moved, goal)?,
            false => self.inputs_of_set(plan, &moved, &Goal::ALL)?,
        };
        Ok(self.cheaper(goal, in_turn, merged))
    }

    /// With an order in the goal, each input is sorted and they are merged.
    fn inputs_of_set(
        &mut self,
        mut plan: Plan,
        conditions: &[Expr],
        goal: &Goal,
    ) -> Result<Planned> {
        let Plan::Set {
            kind,
            inputs,
            slots,
            order,
            ..
        } = &mut plan
        else {
            unreachable!("the caller has matched it")
        };
        order.clone_from(&goal.order);
        let mut all = Estimate {
            sorted: order.len(),
            ..Estimate::of(0.0, 0.0)
        };
        for (position, input) in inputs.iter_mut().enumerate() {
            let own = conditions
                .iter()
                .map(|condition| in_input(condition, slots, input))
                .collect();
            let keys = goal
                .translated(|value| Some(in_input(value, slots, input)))
                .order;
            input.plan = take(&mut input.plan).sorted(keys);
            let estimate = self.below(&mut input.plan, own, &Goal::first(goal.rows))?;
            (all.rows, all.total) = (
                all.rows + estimate.rows,
                all.total + estimate.streamed(ROW_COST).total,
            );
            all.startup += match kind {
                SetKind::Union if position > 0 && order.is_empty() => 0.0,
                SetKind::Union => estimate.startup,
                _ => estimate.total,
            };
        }
        Ok(Planned {
            plan,
            estimate: all,
        })
    }
}
