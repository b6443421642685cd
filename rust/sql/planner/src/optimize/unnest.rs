//! Turns the subqueries of conditions into joins. A subquery that does not fit runs once for each outer row.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{
    Expr, ExprKind, JoinKind, Plan, Quantifier, Scan, Slot, SlotSet, Subquery, SubqueryKind,
    substitute,
};

use crate::optimize::Optimizer;
use crate::optimize::conditions::{equality, split, split_all, take_independent};
use crate::optimize::cost::{Goal, SEEK_COST};
use crate::optimize::scans::access::indexed_by;

/// A join that follows the inner joins: its kind, its right side and its conditions.
pub(super) type LaterJoin = (JoinKind, Plan, Vec<Expr>);

/// The joins that stand for subqueries, apart from those that take part in the join order.
#[derive(Default)]
pub(super) struct Unnested {
    /// Single rows that are computed first, so that scans can search for their values.
    pub first: Vec<Plan>,
    pub later: Vec<LaterJoin>,
}

/// The part of a query that decides whether it has a row.
pub(super) fn existence(mut plan: &Plan) -> &Plan {
    loop {
        plan = match plan {
            Plan::Compute { input, .. }
            | Plan::Sort { input, .. }
            | Plan::Distinct { input, .. } => input,
            Plan::Limit {
                input,
                offset: None,
                count: Some(count),
                ..
            } if matches!(count.kind, ExprKind::Constant(Datum::Int(1..))) => input,
            _ => return plan,
        };
    }
}

/// The scan among some inputs that has an index for an expression of one column.
pub(super) fn searchable_in<'p>(inputs: &'p [Plan], column: &Expr) -> Option<&'p Scan> {
    let slot = column.slots().first().copied()?;
    inputs.iter().find_map(|input| indexed_by(input, slot))
}

/// The computed columns of a subquery, its FROM clause, and those conditions of its WHERE clause that read the outer row.
type Decorrelated = (Vec<(Slot, Expr)>, Plan, Vec<Expr>);

/// Takes a subquery apart. Gives `None` if more than its conditions read `outer`.
pub(super) fn decorrelated(mut plan: Plan, outer: &SlotSet) -> Option<Decorrelated> {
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
    ) -> Result<Unnested> {
        let mut joins = Unnested::default();
        for mut condition in std::mem::take(conditions) {
            if !condition.has_subquery() {
                conditions.push(condition);
                continue;
            }
            let rows = self.hoist_subqueries(&mut condition, inputs, all);
            if !rows.is_empty() {
                joins.first.extend(rows);
                split(condition, conditions);
                continue;
            }
            let mut values = self.distinct_values(&condition, all);
            let mut semi = None;
            if values.is_none() && !condition.is_volatile() {
                semi = semi_join(&condition, all);
            }
            if let Some(join) = &semi {
                values = self.few_values(join, inputs, all)?;
            }
            if let Some((input, equalities)) = values {
                all.extend(input.slots());
                inputs.push(input);
                conditions.extend(equalities);
            } else if let Some(join) = semi {
                push_with_nested(join, all, &mut joins.later);
            } else {
                let before = joins.later.len();
                if !condition.is_volatile() {
                    self.group_aggregates(&mut condition, (all, true), &mut joins.later);
                }
                match joins.later.len() > before {
                    true => last.push(condition),
                    false => conditions.push(condition),
                }
            }
        }
        Ok(joins)
    }

    /// `x IN (SELECT y ...)` is an inner join with the distinct values of `y`, which may then drive lookups of `x`.
    fn distinct_values(&mut self, condition: &Expr, outer: &SlotSet) -> Option<(Plan, Vec<Expr>)> {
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
        // A copy of a subquery has the same slots, so only one of them can join.
        let is_free =
            query.plan.outer_slots().is_disjoint(outer) && query.plan.slots().is_disjoint(outer);
        is_free.then(|| self.joined_values(&query.plan, &split_all(vec![test.clone()]), outer))?
    }

    /// The distinct values that some equalities compare with the outer row, and the equalities with those.
    fn joined_values(
        &mut self,
        plan: &Plan,
        equalities: &[Expr],
        outer: &SlotSet,
    ) -> Option<(Plan, Vec<Expr>)> {
        let own = plan.slots();
        let pairs = equalities
            .iter()
            .map(|condition| equality(condition, outer, &own));
        let pairs = pairs
            .collect::<Option<Vec<_>>>()
            .filter(|pairs| !pairs.is_empty())?;
        let (mut columns, mut conditions) = (Vec::new(), Vec::new());
        for (ours, theirs) in pairs {
            let slot = self.new_slot("value");
            columns.push((slot, theirs.clone()));
            conditions.push(Expr::equal(ours.clone(), Expr::slot(slot, theirs.ty)));
        }
        let distinct = Plan::Distinct {
            keys: columns.iter().map(|(slot, _)| *slot).collect(),
            input: Box::new(plan.clone().computing(columns)),
        };
        Some((distinct, conditions))
    }

    /// A semi join as an inner join with distinct values, if those are so few that they may drive lookups.
    fn few_values(
        &mut self,
        (kind, plan, conditions): &LaterJoin,
        inputs: &[Plan],
        outer: &SlotSet,
    ) -> Result<Option<(Plan, Vec<Expr>)>> {
        let own = plan.slots();
        let searched = conditions
            .iter()
            .find_map(|condition| searchable_in(inputs, equality(condition, outer, &own)?.0));
        let Some(scan) = searched.filter(|_| *kind == JoinKind::Semi && self.may_plan_again(plan))
        else {
            return Ok(None);
        };
        let rows = self
            .plan(plan.clone(), Vec::new(), &Goal::ALL)?
            .estimate
            .rows;
        let table_rows = self.table_rows(scan)?;
        let are_few = rows * SEEK_COST < self.avoidable(table_rows);
        Ok(are_few
            .then(|| self.joined_values(plan, conditions, outer))
            .flatten())
    }
}

/// Adds a semi or anti join. A subquery within a semi join that reads only the outer row becomes a join of its own, or it
/// would run for each pair of rows.
fn push_with_nested(
    (kind, plan, mut conditions): LaterJoin,
    outer: &SlotSet,
    later: &mut Vec<LaterJoin>,
) {
    let mut nested = Vec::new();
    if kind == JoinKind::Semi {
        let own = plan.slots();
        conditions.retain(|condition| {
            if condition.slots().is_disjoint(&own)
                && let Some(join) = semi_join(condition, outer)
            {
                nested.push(join);
                return false;
            }
            true
        });
    }
    later.push((kind, plan, conditions));
    later.extend(nested);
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
    let plan = match subquery.kind {
        SubqueryKind::Exists => existence(&subquery.query.plan),
        _ => &subquery.query.plan,
    };
    let (computed, plan, mut conditions) = decorrelated(plan.clone(), outer)?;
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
