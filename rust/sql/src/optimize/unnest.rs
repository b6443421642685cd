//! Turns the subqueries of conditions into joins. A subquery that does not fit runs once for each outer row.

use crate::optimize::access::is_indexed;
use crate::optimize::conditions::{
    equality, is_null_with, split_all, substitute, take_independent,
};
use crate::optimize::{Optimizer, take};
use crate::plan::{
    Comparison, Expr, ExprKind, JoinKind, Plan, Quantifier, Slot, SlotSet, Subquery, SubqueryKind,
};

/// A join that follows the inner joins: its kind, its right side and its conditions.
pub(super) type LaterJoin = (JoinKind, Plan, Vec<Expr>);

/// The computed columns of a subquery, its FROM clause, and those conditions of its WHERE clause that read the outer row.
type Decorrelated = (Vec<(Slot, Expr)>, Plan, Vec<Expr>);

/// Takes a subquery apart. Gives `None` if more than its conditions read `outer`.
fn decorrelated(mut plan: Plan, outer: &SlotSet) -> Option<Decorrelated> {
    let (mut computed, mut conditions) = (Vec::new(), Vec::new());
    if let Plan::Compute { input, columns } = plan {
        (plan, computed) = (*input, columns);
    }
    if let Plan::Filter {
        input,
        conditions: own,
    } = plan
    {
        (plan, conditions) = (*input, split_all(own));
    }
    let own = take_independent(&mut conditions, outer);
    plan.outer_slots()
        .is_disjoint(outer)
        .then(|| (computed, plan.filtered(own), conditions))
}

impl Optimizer<'_> {
    /// Removes the conditions that become joins. A join that can take part in the join order is added to `inputs`, and
    /// its slots to `all`. A condition that must follow the later joins goes to `last`.
    pub(super) fn unnest(
        &mut self,
        conditions: &mut Vec<Expr>,
        inputs: &mut Vec<Plan>,
        all: &mut SlotSet,
        last: &mut Vec<Expr>,
    ) -> Vec<LaterJoin> {
        let mut later = Vec::new();
        for mut condition in std::mem::take(conditions) {
            if !condition.has_subquery() {
                conditions.push(condition);
            } else if let Some((input, equality)) = self
                .distinct_values(&condition, all)
                .or_else(|| self.lookup_value(&condition, inputs, all))
            {
                all.extend(input.slots());
                inputs.push(input);
                conditions.push(equality);
            } else if let Some(join) = semi_join(&condition, all) {
                later.push(join);
            } else {
                let before = later.len();
                self.group_aggregates(&mut condition, all, &mut later);
                if later.len() > before {
                    &mut *last
                } else {
                    &mut *conditions
                }
                .push(condition);
            }
        }
        later
    }

    /// `x IN (SELECT y ...)` is an inner join with the distinct values of `y`, which may then drive lookups of `x`.
    fn distinct_values(&mut self, condition: &Expr, outer: &SlotSet) -> Option<(Plan, Expr)> {
        let ExprKind::Subquery(subquery) = &condition.kind else {
            return None;
        };
        let Subquery {
            kind: SubqueryKind::Test(Quantifier::Any, test),
            query,
            ..
        } = &**subquery
        else {
            return None;
        };
        let own = query.plan.slots();
        // A copy of a subquery has the same slots, so only one of them can join.
        let is_free = query.plan.outer_slots().is_disjoint(outer) && own.is_disjoint(outer);
        let (ours, theirs) = equality(test, outer, &own).filter(|_| is_free)?;
        let slot = self.new_slot("value");
        let values = query.plan.clone().computing(vec![(slot, theirs.clone())]);
        let distinct = Plan::Distinct {
            input: Box::new(values),
            keys: vec![slot],
        };
        Some((
            distinct,
            Expr::compare(Comparison::Eq, ours.clone(), Expr::slot(slot, theirs.ty)),
        ))
    }

    /// `x = (SELECT ...)` on an indexed column is a join with one row, so that the subquery runs once and drives a lookup.
    fn lookup_value(
        &mut self,
        condition: &Expr,
        inputs: &[Plan],
        outer: &SlotSet,
    ) -> Option<(Plan, Expr)> {
        let ExprKind::Compare(Comparison::Eq, left, right) = &condition.kind else {
            return None;
        };
        let (column, value) = if left.has_subquery() {
            (right, left)
        } else {
            (left, right)
        };
        let indexed = column.as_slot()?;
        if !value.slots().is_disjoint(outer)
            || !inputs.iter().any(|input| is_indexed(input, indexed))
        {
            return None;
        }
        let slot = self.new_slot("value");
        let row = Plan::Values {
            rows: vec![vec![(**value).clone()]],
            slots: vec![slot],
        };
        Some((
            row,
            Expr::compare(
                Comparison::Eq,
                (**column).clone(),
                Expr::slot(slot, value.ty),
            ),
        ))
    }

    /// Replaces `(SELECT sum(v) FROM t WHERE t.k = outer.k)` by a left join with the sums of all `k`, unless an index
    /// finds the rows of one `k`.
    fn group_aggregates(&mut self, expr: &mut Expr, outer: &SlotSet, later: &mut Vec<LaterJoin>) {
        match &expr.kind {
            ExprKind::Subquery(subquery) if subquery.kind == SubqueryKind::Scalar => {
                if let Some((value, join)) = self.grouped(subquery, expr, outer) {
                    *expr = value;
                    later.push(join);
                }
            }
            // These evaluate all their operands, so nothing is computed that the condition would have skipped.
            ExprKind::Compare(..) | ExprKind::Call(..) | ExprKind::Cast(_) => {
                expr.each_operand_mut(&mut |operand| self.group_aggregates(operand, outer, later));
            }
            _ => {}
        }
    }

    fn grouped(
        &mut self,
        subquery: &Subquery,
        whole: &Expr,
        outer: &SlotSet,
    ) -> Option<(Expr, LaterJoin)> {
        let (mut value, mut plan) = (
            Expr::slot(*subquery.query.slots.first()?, whole.ty),
            &subquery.query.plan,
        );
        if let Plan::Compute { input, columns } = plan {
            substitute(&mut value, columns);
            plan = input;
        }
        let Plan::Aggregate(aggregate) = plan else {
            return None;
        };
        // Without a group the join gives null, which must be what the subquery gives without rows.
        let is_null_without_rows = aggregate
            .calls
            .iter()
            .all(|call| ["sum", "avg", "min", "max"].contains(&call.function.name))
            && is_null_with(&value, &plan.own_slots().into_iter().collect());
        let reads_outer = plan
            .exprs()
            .iter()
            .any(|expr| !expr.slots().is_disjoint(outer));
        if !is_null_without_rows
            || reads_outer
            || !aggregate.keys.is_empty()
            || aggregate.sets.len() != 1
        {
            return None;
        }
        let mut aggregate = aggregate.clone();
        let (computed, input, correlated) = decorrelated(take(&mut aggregate.input), outer)?;
        let (own, mut conditions) = (input.slots(), Vec::new());
        for condition in &correlated {
            let (ours, theirs) = equality(condition, outer, &own)?;
            if theirs
                .as_slot()
                .is_some_and(|slot| is_indexed(&input, slot))
            {
                return None;
            }
            let slot = self.new_slot("key");
            aggregate.keys.push((slot, theirs.clone()));
            conditions.push(Expr::compare(
                Comparison::Eq,
                ours.clone(),
                Expr::slot(slot, theirs.ty),
            ));
        }
        (aggregate.input, aggregate.sets) = (input, vec![(0..conditions.len()).collect()]);
        (computed.is_empty() && !conditions.is_empty()).then(|| {
            (
                value,
                (JoinKind::Left, Plan::Aggregate(aggregate), conditions),
            )
        })
    }
}

/// A correlated EXISTS, NOT EXISTS or IN as a semi or anti join.
fn semi_join(condition: &Expr, outer: &SlotSet) -> Option<LaterJoin> {
    let (kind, tested) = match &condition.kind {
        ExprKind::Not(operand) => (JoinKind::Anti, &**operand),
        _ => (JoinKind::Semi, condition),
    };
    let ExprKind::Subquery(subquery) = &tested.kind else {
        return None;
    };
    let (computed, plan, mut conditions) = decorrelated(subquery.query.plan.clone(), outer)?;
    match (&subquery.kind, kind) {
        (SubqueryKind::Exists, _) => {}
        (SubqueryKind::Test(Quantifier::Any, test), JoinKind::Semi) => {
            let mut test = test.clone();
            substitute(&mut test, &computed);
            conditions = split_all([conditions, vec![test]].concat());
        }
        _ => return None,
    }
    let own = plan.slots();
    let has_key = conditions
        .iter()
        .any(|condition| equality(condition, outer, &own).is_some());
    (has_key && own.is_disjoint(outer)).then_some((kind, plan, conditions))
}
