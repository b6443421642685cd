//! Replaces `(SELECT sum(v) FROM t WHERE t.k = outer.k)` by a left join with the sums of all `k`, unless an index finds
//! the rows of one `k`.

use aurora_datum::{Datum, Result, Type};
use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{
    Expr, ExprKind, JoinKind, Plan, Slot, SlotSet, Subquery, SubqueryKind, is_null_with, substitute,
};

use crate::optimize::conditions::equality;
use crate::optimize::cost::{Estimate, Goal, Planned};
use crate::optimize::joins::method::Side;
use crate::optimize::risk::Risk;
use crate::optimize::scans::access::indexed_by;
use crate::optimize::system_lookup::reads_only_catalog;
use crate::optimize::unnest::{LaterJoin, decorrelated};
use crate::optimize::{Optimizer, take};

/// With fewer outer rows, a join saves nothing.
const RUNS_MIN: f64 = 2.0;

/// Whether the value is null without a group.
fn needs_group((value, (_, groups, _)): &(Expr, LaterJoin)) -> bool {
    is_null_with(value, &groups.own_slots().into_iter().collect())
}

impl Optimizer<'_> {
    fn is_safe(&self, (_, groups, on): &LaterJoin) -> bool {
        Risk::of_plan(groups, self.values) == Risk::None
            && on.iter().all(|of| Risk::of(of, self.values) == Risk::None)
            && !reads_only_catalog(groups)
    }

    /// Replaces the subqueries of an expression, and adds their joins to `later`.
    ///
    /// `is_required` says that no row passes if the value is null, as for a comparison in WHERE. Unless a row then needs
    /// its group, a subquery is replaced only if it cannot fail, because the join computes groups that no row asks for.
    pub(super) fn group_aggregates(
        &mut self,
        expr: &mut Expr,
        (outer, is_required): (&SlotSet, bool),
        later: &mut Vec<LaterJoin>,
    ) {
        use ExprKind as E;
        let is_required = match &expr.kind {
            E::Subquery(subquery) if subquery.kind == SubqueryKind::Scalar => {
                if let Some(found) = self.grouped(subquery, expr.ty, outer)
                    && (is_required && needs_group(&found) || self.is_safe(&found.1))
                {
                    *expr = found.0;
                    later.push(found.1);
                }
                return;
            }
            E::Compare(..) | E::Call(..) | E::Cast(_) => is_required,
            E::And(_) | E::Or(_) | E::Not(_) | E::IsNull(_) => false,
            E::Case(_) | E::Coalesce(_) | E::Modify(..) => false,
            _ => return,
        };
        expr.each_operand_mut(&mut |part| self.group_aggregates(part, (outer, is_required), later));
    }

    /// Joins a planned input with the subqueries of the columns that are computed from it.
    pub(super) fn join_aggregates(
        &mut self,
        (input, mut estimate): (&mut Plan, Estimate),
        columns: &mut [(Slot, Expr)],
        goal: &Goal,
    ) -> Result<Estimate> {
        let share = self.share_read(goal, &estimate);
        let runs = estimate.rows * share;
        // A join may read its left side ahead.
        if runs < RUNS_MIN
            || self.access_paths == AccessPaths::Off
            || !columns.iter().any(|(_, value)| value.has_subquery())
            || input.is_volatile()
            || input.has_operator(&|plan| matches!(plan, Plan::Lock { .. }))
        {
            return Ok(estimate);
        }
        let computed: SlotSet = columns.iter().map(|(slot, _)| *slot).collect();
        for (_, value) in columns {
            if value.is_volatile() || !value.slots().is_disjoint(&computed) {
                continue;
            }
            let (outer, mut replaced, mut later) = (input.slots(), value.clone(), Vec::new());
            self.group_aggregates(&mut replaced, (&outer, false), &mut later);
            let mut sides = Vec::new();
            for (_, right, on) in later {
                sides.push(self.right_side(right, on, &outer)?);
            }
            let each = sides.iter().map(|(side, _)| side.planned.estimate.total);
            if self.is_cheap(runs * each.sum::<f64>()) {
                continue;
            }
            let plan = take(input);
            let mut left = Side::of(Planned { plan, estimate }, outer);
            for (right, on) in sides {
                left = self.join(JoinKind::Left, (left, right), on, share)?;
            }
            (*input, *value) = (left.planned.plan, replaced);
            estimate = Estimate {
                rows: estimate.rows,
                ..left.planned.estimate
            };
        }
        Ok(estimate)
    }

    fn grouped(
        &mut self,
        subquery: &Subquery,
        ty: Type,
        outer: &SlotSet,
    ) -> Option<(Expr, LaterJoin)> {
        let (mut value, mut plan) = (
            Expr::slot(*subquery.query.slots.first()?, ty),
            &subquery.query.plan,
        );
        if let Plan::Compute { input, columns } = plan {
            substitute(&mut value, columns);
            plan = input;
        }
        let Plan::Aggregate(aggregate) = plan else {
            return None;
        };
        // Without a group the join gives null, as all but `count` do without rows.
        let is_known = aggregate
            .calls
            .iter()
            .all(|call| ["count", "sum", "avg", "min", "max"].contains(&call.function.name));
        let reads_outer = plan
            .exprs()
            .iter()
            .any(|expr| !expr.slots().is_disjoint(outer));
        if !is_known
            || reads_outer
            || !aggregate.keys.is_empty()
            || aggregate.sets.len() != 1
            || !plan.slots().is_disjoint(outer)
        {
            return None;
        }
        let mut aggregate = aggregate.clone();
        let (computed, input, correlated) = decorrelated(take(&mut aggregate.input), outer)?;
        let (own, mut conditions) = (input.slots(), Vec::new());
        for condition in &correlated {
            let (ours, theirs) = equality(condition, outer, &own)?;
            let column = theirs.collated().unwrap_or(theirs).as_slot();
            if column.is_some_and(|slot| indexed_by(&input, slot).is_some()) {
                return None;
            }
            let slot = self.new_slot("key");
            aggregate.keys.push((slot, theirs.clone()));
            conditions.push(Expr::equal(ours.clone(), Expr::slot(slot, theirs.ty)));
        }
        let counts = (aggregate.calls.iter()).filter(|call| call.function.name == "count");
        let counts = counts.map(|call| {
            let zero = Expr::constant(Datum::Int(0), Type::Int8);
            let count = Expr::slot(call.slot, Type::Int8);
            (call.slot, Expr::coalesce(vec![count, zero], Type::Int8))
        });
        substitute(&mut value, &counts.collect::<Vec<_>>());
        (aggregate.input, aggregate.sets) = (input, vec![(0..conditions.len()).collect()]);
        (computed.is_empty() && !conditions.is_empty()).then(|| {
            (
                value,
                (JoinKind::Left, Plan::Aggregate(aggregate), conditions),
            )
        })
    }
}
