//! Moves conditions and goals towards the scans, and estimates each operator.

use aurora_datum::Result;
use aurora_sql_plan::{Expr, ExprKind, PartitionTree, Plan, SlotSet, SubqueryKind, substitute};
use aurora_sql_syntax::recurse;

use crate::optimize::conditions::{
    split_all, take_independent, take_on_collation_keys, take_through, varies_by_row,
};
use crate::optimize::cost::{Estimate, Goal, Planned, ROW_COST, SEEK_COST, subquery_cost};
use crate::optimize::estimates::estimate::LIST_LENGTH;
use crate::optimize::order::compute_after_sort;
use crate::optimize::scans::nearest::constant_columns;
use crate::optimize::system_lookup::reads_only_catalog;
use crate::optimize::{Optimizer, take};

/// PostgreSQL moves no condition with such a subquery into another query.
fn is_subquery_for_each_row(expr: &Expr) -> bool {
    matches!(&expr.kind, ExprKind::Subquery(of)
        if matches!(of.kind, SubqueryKind::Test(..)) || !of.query.plan.outer_slots().is_empty())
}

/// Whether a condition tells equal values apart, such as 1.0 and 1.00. Below a grouping it would split the groups.
fn compares_images(condition: &Expr) -> bool {
    condition.contains(&|part| {
        matches!(&part.kind, ExprKind::Call(function, _) if matches!(function.name, "*=" | "*<>"))
    })
}

/// If the plan filters a subquery with FOR UPDATE, makes its volatile conditions and those with subqueries a part of that
/// subquery. So a row that they reject is not locked. Other conditions are copied there later.
fn test_before_locks(plan: &mut Plan) {
    let Plan::Filter { input, conditions } = plan else {
        return;
    };
    let (mut below, mut layers) = (&mut **input, Vec::new());
    while let Plan::Compute { input, columns } = below {
        layers.push(&*columns);
        below = input;
    }
    let Plan::Lock {
        input: rows,
        locks,
        recheck,
        ..
    } = below
    else {
        return;
    };
    let locked = SlotSet::from_iter(locks.iter().flat_map(|lock| lock.slots.iter().copied()));
    let copies = layers
        .into_iter()
        .flatten()
        .filter(|(_, value)| value.as_slot().is_some());
    let (copies, mut moved) = (Vec::from_iter(copies), Vec::new());
    for condition in split_all(std::mem::take(conditions)) {
        let mut own = condition.clone();
        for copy in &copies {
            substitute(&mut own, std::slice::from_ref(*copy));
        }
        let is_movable = (own.is_volatile() || own.has_subquery())
            && own.slots().is_subset(&locked)
            && !own.contains(&is_subquery_for_each_row);
        match is_movable {
            true => moved.push(own),
            false => conditions.push(condition),
        }
    }
    recheck.extend_from_slice(&moved);
    **rows = take(rows).filtered(moved);
    if conditions.is_empty() {
        *plan = take(input);
    }
}

impl Optimizer<'_> {
    /// Plans the rows of `plan` that meet the conditions.
    pub(super) fn plan(
        &mut self,
        mut plan: Plan,
        conditions: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        test_before_locks(&mut plan);
        if reads_only_catalog(&plan) {
            return recurse(|| self.catalog_joins(plan, conditions, goal));
        }
        recurse(|| self.inner_joins(plan, conditions, goal))
    }

    pub(super) fn filter(&self, planned: Planned, conditions: Vec<Expr>) -> Planned {
        let cost = conditions.len() as f64 * ROW_COST + subquery_cost(&conditions);
        self.note_rows(&planned);
        let filtered = Planned {
            estimate: Estimate {
                rows: (planned.estimate.rows * self.share(&conditions)).max(1.0),
                ..planned.estimate.streamed(cost)
            },
            plan: planned.plan.filtered(conditions),
        };
        self.note_rows(&filtered);
        filtered
    }

    /// The goal for the input of a filter.
    pub(super) fn goal_below(&self, goal: &Goal, conditions: &[Expr]) -> Goal {
        goal.for_input(
            1.0 / self.share(conditions).max(1e-9),
            subquery_cost(conditions),
        )
    }

    /// Plans an operator other than an inner join.
    pub(super) fn input(
        &mut self,
        mut plan: Plan,
        mut conditions: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        if let Some(planned) = self.catalog_relation(&mut plan, &mut conditions) {
            return Ok(planned);
        }
        if goal.is_limited() {
            compute_after_sort(&mut plan);
        }
        let tree = match &plan {
            Plan::Scan(scan) => PartitionTree::of(self.partitions, &scan.table),
            _ => None,
        };
        if let Some(tree) = tree
            && let Plan::Scan(scan) = take(&mut plan)
        {
            let planned = self.partitioned(tree, scan, &mut conditions, goal)?;
            return Ok(self.filter(planned, conditions));
        }
        let has_groups = matches!(
            plan,
            Plan::Aggregate(_) | Plan::Distinct { .. } | Plan::Set { .. } | Plan::Window(_)
        );
        let kept =
            Vec::from_iter(conditions.extract_if(.., |of| has_groups && compares_images(of)));
        let planned = match plan {
            Plan::Join(join) if !join.is_fixed => return self.outer_join(*join, conditions, goal),
            // Only a filter with a volatile condition is not merged into the joins.
            Plan::Filter {
                input,
                conditions: own,
            } => {
                let mut own = split_all(own);
                conditions.splice(
                    ..0,
                    own.extract_if(.., |condition| {
                        varies_by_row(condition) && !self.reads_fixed_insert_id(condition)
                    }),
                );
                self.plan(*input, own, &self.goal_below(goal, &conditions))?
            }
            Plan::Aggregate(aggregate) => self.aggregate(aggregate, &mut conditions, goal)?,
            Plan::Distinct { input, keys } => {
                self.distinct_rows((*input, keys), &mut conditions, goal)?
            }
            Plan::Set { .. } => self.set(plan, &mut conditions, goal)?,
            _ => Planned {
                estimate: self.in_place(&mut plan, &mut conditions, goal)?,
                plan,
            },
        };
        conditions.extend(kept);
        Ok(self.filter(planned, conditions))
    }

    /// Plans an operator that has one way to run. It removes the conditions that it passes down.
    fn in_place(
        &mut self,
        plan: &mut Plan,
        conditions: &mut Vec<Expr>,
        goal: &Goal,
    ) -> Result<Estimate> {
        let streamed = |rows: f64| Estimate::of(rows.max(1.0), rows * ROW_COST);
        Ok(match plan {
            Plan::Scan(scan) => self.scan(scan, std::mem::take(conditions), goal)?,
            Plan::Host(scan) => streamed(scan.rows()),
            Plan::Values { rows, .. } => streamed(rows.len() as f64),
            Plan::Functions { calls, .. } => {
                let rows = calls.iter().map(|call| self.function_rows(call));
                streamed(rows.fold(1.0, f64::max))
            }
            Plan::WorkTable { .. } | Plan::WithScan { .. } => streamed(LIST_LENGTH),
            Plan::With { query, input, .. } => {
                let moved = take_independent(conditions, &SlotSet::new());
                let query = self.below(&mut query.plan, Vec::new(), &Goal::ALL)?;
                let goal = self.goal_below(goal, conditions).translated(|_| None);
                let input = self.below(input, moved, &goal)?;
                Estimate::of(input.rows, query.total + input.total)
            }
            Plan::Shared { index, slots } => streamed(self.shared_rows(*index, slots)),
            Plan::Compute { input, columns }
                if columns
                    .iter()
                    .any(|(_, value)| value.assigns_user_variable()) =>
            {
                let goal = self.goal_below(goal, conditions).translated(|_| None);
                self.below(input, Vec::new(), &goal)?.streamed(ROW_COST)
            }
            Plan::Compute { input, columns } => {
                let moved = take_through(conditions, columns, input, SlotSet::new());
                let cost = subquery_cost(columns.iter().map(|(_, value)| value));
                let mut goal = self.goal_below(goal, conditions).translated(|key| {
                    let mut key = key.clone();
                    substitute(&mut key, columns);
                    if key.as_distance().is_some() {
                        substitute(&mut key, &constant_columns(input));
                    }
                    // A nearest scan runs the subquery that gives its vector only once.
                    let is_cheap = !key.has_subquery() || key.as_distance().is_some();
                    (!key.is_volatile() && is_cheap).then_some(key)
                });
                goal.row_cost += cost;
                let estimate = self.below(input, moved, &goal)?;
                let estimate = self.join_aggregates((input, estimate), columns, &goal)?;
                self.note_copies(columns);
                estimate.streamed(subquery_cost(columns.iter().map(|(_, value)| value)))
            }
            Plan::Window(window) => {
                // A condition on the partition removes whole partitions.
                let mut blocked = &window.input.slots()
                    - &window.partition.iter().filter_map(Expr::as_slot).collect();
                blocked.extend(window.calls.iter().map(|call| call.slot));
                let mut moved = take_independent(conditions, &blocked);
                moved.extend(take_on_collation_keys(
                    conditions,
                    &Vec::from_iter(&window.partition),
                    &blocked,
                ));
                self.window(
                    window,
                    (moved, conditions),
                    &self.goal_below(goal, conditions),
                )?
            }
            Plan::Sort { .. } => self.sort(plan, conditions, goal)?,
            // A security barrier.
            Plan::Limit {
                input,
                offset: None,
                count: None,
                ..
            } => {
                let hidden = input.slots();
                let mut moved = conditions
                    .extract_if(.., |of| of.is_leakproof(&hidden) && !of.is_volatile())
                    .collect();
                // Above a filter that calls a volatile function, they could not search an index.
                if let Plan::Filter {
                    conditions: own, ..
                } = &mut **input
                {
                    own.append(&mut moved);
                }
                let goal = self
                    .goal_below(goal, conditions)
                    .translated(|key| key.is_leakproof(&hidden).then(|| key.clone()));
                self.below(input, moved, &goal)?
            }
            Plan::Limit { .. } => self.limit(plan, &self.goal_below(goal, conditions))?,
            Plan::Recursive { first, step, .. } => {
                let first = self.below(&mut first.plan, Vec::new(), &Goal::ALL)?;
                let step = self.below(&mut step.plan, Vec::new(), &Goal::ALL)?;
                Estimate::of(
                    (first.rows + step.rows) * LIST_LENGTH,
                    first.total + step.total * LIST_LENGTH,
                )
            }
            // A row may change before it is locked, so the rows have no order.
            Plan::Lock { input, locks, .. } => {
                // A row that a condition rejects is not locked. The condition stays above too, for a row that changes.
                let locked =
                    SlotSet::from_iter(locks.iter().flat_map(|lock| lock.slots.iter().copied()));
                let is_on_locked = |of: &&Expr| {
                    !of.is_volatile() && !of.has_subquery() && of.slots().is_subset(&locked)
                };
                let copied = conditions.iter().filter(is_on_locked).cloned().collect();
                let goal = self.goal_below(goal, conditions).translated(|_| None);
                self.below(input, copied, &goal)?.streamed(SEEK_COST)
            }
            Plan::Join(join) => {
                let moved = take_independent(conditions, &join.right.slots());
                let goal = self.goal_below(goal, conditions).translated(|_| None);
                let left = self.below(&mut join.left, moved, &goal)?;
                let each = self.below(&mut join.right, Vec::new(), &Goal::ALL)?;
                join.rows = left.rows * each.rows;
                Estimate {
                    rows: join.rows,
                    ..left.streamed(each.total)
                }
            }
            Plan::Filter { .. } | Plan::Aggregate(_) | Plan::Distinct { .. } | Plan::Set { .. } => {
                unreachable!("`input` plans these")
            }
        })
    }

    /// Plans an input in place.
    pub(super) fn below(
        &mut self,
        input: &mut Plan,
        conditions: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Estimate> {
        let Planned { plan, estimate } = self.plan(take(input), conditions, goal)?;
        *input = plan;
        Ok(estimate)
    }
}
