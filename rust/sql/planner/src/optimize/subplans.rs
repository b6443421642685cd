//! Plans the subqueries that have not become joins.

use aurora_datum::{Result, Type};
use aurora_sql_plan::{Expr, ExprKind, Quantifier, Query, Subquery, SubqueryKind};

use crate::optimize::Optimizer;
use crate::optimize::conditions::equality;
use crate::optimize::cost::{Estimate, Goal};
use crate::optimize::groups::is_repeatable;
use crate::optimize::unnest::{decorrelated, existence};

/// Putting a row of a subquery into a hash table.
const HASHED_ROW_COST: f64 = 2.0;
/// Starting a subquery again.
const RUN_COST: f64 = 6.0;

fn is_not_null(value: &Expr) -> Expr {
    value.clone().tested_for_null().negated()
}

impl Optimizer<'_> {
    pub(super) fn plan_subqueries(&mut self, expr: &mut Expr) -> Result<()> {
        let mut outcome = Ok(());
        expr.each_operand_mut(&mut |operand| {
            if outcome.is_ok() {
                outcome = self.plan_subqueries(operand);
            }
        });
        let ExprKind::Subquery(subquery) = &mut expr.kind else {
            return outcome;
        };
        outcome?;
        let hashed = self.as_membership(subquery);
        let goal = match subquery.kind {
            SubqueryKind::Exists => {
                subquery.query.plan = existence(&subquery.query.plan).clone();
                Goal::first(1.0)
            }
            _ => Goal::ALL,
        };
        let each = self.subplan(subquery, &goal)?;
        let Some((mut hashed, mut conditions)) = hashed else {
            return Ok(());
        };
        // The hash table is built once the runs so far have cost as much. That at most doubles the best possible cost.
        let all = self
            .subplan(&mut hashed, &Goal::ALL)?
            .streamed(HASHED_ROW_COST);
        let runs = all.total / self.avoidable(self.cost_for(&goal, &each) + RUN_COST);
        conditions.push(Expr::new(ExprKind::Subquery(Box::new(hashed)), Type::Bool));
        let first = std::mem::replace(expr, Expr::boolean(false));
        expr.kind = ExprKind::Switch(
            runs as u64,
            Box::new(first),
            Box::new(Expr::all(conditions)),
        );
        Ok(())
    }

    fn subplan(&mut self, subquery: &mut Subquery, goal: &Goal) -> Result<Estimate> {
        let estimate = self.query(&mut subquery.query, goal)?;
        subquery.outer = subquery.query.plan.outer_slots().into_iter().collect();
        Ok(estimate)
    }

    /// `EXISTS (SELECT FROM t WHERE t.k = x)` as `x IN (SELECT k FROM t)`, and the conditions that keep that from being null.
    fn as_membership(&mut self, subquery: &Subquery) -> Option<(Subquery, Vec<Expr>)> {
        if subquery.kind != SubqueryKind::Exists {
            return None;
        }
        let plan = existence(&subquery.query.plan);
        let outer = plan.outer_slots();
        if outer.is_empty() || !is_repeatable(plan) || !self.may_plan_again(plan) {
            return None;
        }
        let (_, plan, correlated) = decorrelated(plan.clone(), &outer)?;
        let own = plan.slots();
        let (mut columns, mut tests, mut outside) = (Vec::new(), Vec::new(), Vec::new());
        for condition in &correlated {
            let (ours, theirs) =
                equality(condition, &outer, &own).filter(|_| !condition.has_subquery())?;
            let slot = self.new_slot("key");
            tests.push(Expr::equal(ours.clone(), Expr::slot(slot, theirs.ty)));
            outside.push(is_not_null(ours));
            columns.push((slot, theirs.clone()));
        }
        let inside = columns
            .iter()
            .map(|(_, value)| is_not_null(value))
            .collect();
        let slots = columns.iter().map(|(slot, _)| *slot).collect();
        let plan = plan.filtered(inside).computing(columns);
        let membership = Subquery {
            kind: SubqueryKind::Test(Quantifier::Any, Expr::all(tests)),
            query: Query { plan, slots },
            outer: Vec::new(),
        };
        Some((membership, outside))
    }
}
