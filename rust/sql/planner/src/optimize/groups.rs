//! Aggregates and DISTINCT. On an ordered input they can give their first rows early, and `min` or `max` is one row.

use aurora_datum::{Datum, Result, Type};
use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{
    Aggregate, AggregateCall, Comparison, Expr, ExprKind, JoinKind, Plan, SMALL_TABLE_ROWS, Slot,
    SlotSet, SortKey,
};

use crate::optimize::conditions::{take_independent, take_on_collation_keys, take_through};
use crate::optimize::cost::{COSTLY, Estimate, Goal, Planned, ROW_COST, batched_cost};
use crate::optimize::scans::bounds::has_fixed_offset;
use crate::optimize::stages::may_have_stages;
use crate::optimize::{Optimizer, Source, take};

/// The storage nodes compute the groups of a scan in batches.
const BATCH_ROW_COST: f64 = 0.1;
const GROUPED_ROW_COST: f64 = 1.0;
const GROUP_COST: f64 = 3.0;
/// The same in the executor's batches.
const BATCH_GROUPED_ROW_COST: f64 = 0.2;
const BATCH_GROUP_COST: f64 = 1.0;
/// Without an order to give, so many keys are tried as the order of the input.
const TRIED_KEYS: usize = 3;

fn limited_to_one(input: Plan) -> Plan {
    input.limited(Expr::constant(Datum::Int(1), Type::Int8))
}

fn is_plain(aggregate: &Aggregate) -> bool {
    matches!(&aggregate.sets[..], [set] if set.len() == aggregate.keys.len())
}

/// Tells the sort of a `DISTINCT ON` that only the first row of each key is read.
fn drop_repeats_in_sort(plan: &mut Plan, own: &SlotSet) {
    if let Plan::Sort {
        keys,
        presorted: 0,
        distinct,
        ..
    } = plan
    {
        let first = keys.iter().take(own.len()).map(|key| key.value.as_slot());
        if first.collect::<Option<SlotSet>>().as_ref() == Some(own) {
            *distinct = own.len();
        }
    }
}

/// The order in which the first row decides a call of `min` or `max`.
fn extreme_order(call: &AggregateCall) -> Option<SortKey> {
    let (descending, value) = match (call.function.name, &call.arguments[..]) {
        ("min" | "bool_and" | "every", [value]) | ("mysql__min_by", [_, value]) => (false, value),
        ("max" | "bool_or", [value]) | ("mysql__max_by", [_, value]) => (true, value),
        _ => return None,
    };
    let is_plain = call.filter.is_none() && call.order.is_empty() && !value.is_volatile();
    is_plain.then(|| SortKey {
        value: value.clone(),
        descending,
        nulls_first: !descending,
    })
}

/// The position of the key that orders the groups as an expression over them does.
fn key_position(aggregate: &Aggregate, value: &Expr) -> Option<usize> {
    let mut keys = aggregate.keys.iter();
    match value.collated() {
        // MySQL's groups show the first text that has their collation key.
        Some(text) => {
            let is_shown = |call: &&AggregateCall| {
                Some(call.slot) == text.as_slot() && call.function.name == "mysql__first"
            };
            let shown = aggregate.calls.iter().find(is_shown)?.arguments.first()?;
            keys.position(|(_, key)| {
                key.collated().is_some_and(|text| text.kind == shown.kind)
                    && key.order_argument() == value.order_argument()
            })
        }
        None => keys.position(|(slot, _)| Some(*slot) == value.as_slot()),
    }
}

/// Replaces the collation key of the text that a group shows by the group's own key.
fn use_collation_keys(expr: &mut Expr, aggregate: &Aggregate) {
    match expr.collated().and_then(|_| key_position(aggregate, expr)) {
        Some(position) => expr.kind = ExprKind::Slot(aggregate.keys[position].0),
        None => expr.each_operand_mut(&mut |operand| use_collation_keys(operand, aggregate)),
    }
}

impl Optimizer<'_> {
    pub(super) fn aggregate(
        &mut self,
        aggregate: Box<Aggregate>,
        conditions: &mut Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        // An empty grouping set gives a row even if its input has none.
        let moved = match aggregate.sets.len() == 1 && !aggregate.keys.is_empty() {
            true => {
                let calls = aggregate.calls.iter().map(|call| call.slot);
                let groupings = aggregate.groupings.iter().map(|(slot, _)| *slot);
                let blocked: SlotSet = calls.chain(groupings).collect();
                for condition in conditions.iter_mut().filter(|_| is_plain(&aggregate)) {
                    let mut on_keys = condition.clone();
                    use_collation_keys(&mut on_keys, &aggregate);
                    if on_keys.slots().is_disjoint(&blocked) {
                        *condition = on_keys;
                    }
                }
                take_through(conditions, &aggregate.keys, &aggregate.input, blocked)
            }
            false => Vec::new(),
        };
        let goal = &self.goal_below(goal, conditions);
        let copy = (self.access_paths != AccessPaths::Off && may_have_stages(&aggregate))
            .then(|| (aggregate.clone(), moved.clone()));
        let planned = self.in_one_stage(aggregate, moved, goal)?;
        let staged = match copy {
            Some((aggregate, moved)) if self.cost_for(goal, &planned.estimate) > COSTLY => {
                self.in_stages(aggregate, moved, goal)?
            }
            _ => None,
        };
        Ok(self.cheaper(goal, planned, staged))
    }

    /// Plans the groups of the rows that meet the conditions `moved`.
    pub(super) fn in_one_stage(
        &mut self,
        mut aggregate: Box<Aggregate>,
        moved: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        let has_other_plan = match aggregate.keys.is_empty() {
            true => aggregate
                .calls
                .iter()
                .all(|call| extreme_order(call).is_some()),
            false => !goal.asks_for_all(),
        };
        let source = (is_plain(&aggregate) && has_other_plan).then(|| Source {
            plan: aggregate.input.clone(),
            conditions: moved.clone(),
        });
        let below = self.below(&mut aggregate.input, moved, &Goal::ALL)?;
        self.note_copies(&aggregate.keys);
        self.note_grouped(aggregate.keys.iter().map(|(slot, _)| *slot));
        let groups = aggregate
            .sets
            .iter()
            .map(|set| self.groups(below.rows, set.iter().map(|at| &aggregate.keys[*at].1)));
        aggregate.rows = groups.sum();
        let in_batches = is_plain(&aggregate)
            && matches!(&aggregate.input, Plan::Scan(scan) if scan.access.key_range().is_some());
        let rows_cost = if in_batches && below.rows > SMALL_TABLE_ROWS {
            below.rows * BATCH_ROW_COST
        } else {
            let rows = below.rows * aggregate.sets.len() as f64;
            batched_cost(rows, GROUPED_ROW_COST, BATCH_GROUPED_ROW_COST)
        };
        let cost =
            self.avoidable(rows_cost + batched_cost(aggregate.rows, GROUP_COST, BATCH_GROUP_COST));
        let estimate = Estimate {
            rows: aggregate.rows,
            ..below.collected(cost)
        };
        let other = match source {
            Some(source) if aggregate.keys.is_empty() => self.extremes(&aggregate, &source)?,
            Some(source) if !self.is_cheap(estimate.total) => {
                self.ordered_groups(&aggregate, &source, below.rows, goal)?
            }
            _ => None,
        };
        let plan = Plan::Aggregate(aggregate);
        Ok(self.cheaper(goal, Planned { plan, estimate }, other))
    }

    /// Computes each `min` and `max` from the first row in its order. The results have one row each, and are joined.
    fn extremes(&mut self, aggregate: &Aggregate, source: &Source) -> Result<Option<Planned>> {
        let mut all: Option<Planned> = None;
        for call in &aggregate.calls {
            let Some(mut key) = extreme_order(call) else {
                return Ok(None);
            };
            // MySQL reads a TIMESTAMP as a local time, which sorts as the instant does unless the clocks go back.
            if let ExprKind::Cast(instant) = &key.value.kind
                && (instant.ty, key.value.ty) == (Type::TimestampTz, Type::Timestamp)
                && self.settled(vec![has_fixed_offset()]).is_empty()
            {
                key.value = (**instant).clone();
            }
            let has_value = key.value.clone().tested_for_null().negated();
            let goal = Goal {
                order: vec![key],
                ..Goal::first(1.0)
            };
            let first = match is_repeatable(&source.plan) {
                true => self.plan_again(source, &[has_value], &goal)?,
                false => None,
            };
            let Some(first) = first.filter(|first| first.estimate.sorted > 0) else {
                return Ok(None);
            };
            let mut cost = self.cost_for(&goal, &first.estimate);
            let mut plan = Plan::Aggregate(Box::new(Aggregate {
                calls: vec![call.clone()],
                ..over(aggregate, limited_to_one(first.plan))
            }));
            if let Some(before) = all {
                (plan, cost) = (
                    before.plan.joined(JoinKind::Inner, plan, Vec::new()),
                    cost + before.estimate.total,
                );
            }
            let estimate = Estimate::of(1.0, 0.0).collected(cost);
            all = Some(Planned { plan, estimate });
        }
        Ok(all)
    }

    /// The best plan whose input is ordered by some of the keys.
    fn ordered_groups(
        &mut self,
        aggregate: &Aggregate,
        source: &Source,
        input_rows: f64,
        goal: &Goal,
    ) -> Result<Option<Planned>> {
        let ascending = |(slot, key): &(Slot, Expr)| Goal {
            order: vec![SortKey::ascending_from_null(Expr::slot(*slot, key.ty))],
            ..*goal
        };
        let tried: Vec<Goal> = match goal.order.is_empty() {
            true => aggregate
                .keys
                .iter()
                .take(TRIED_KEYS)
                .map(ascending)
                .collect(),
            false => vec![goal.clone()],
        };
        let mut best = None;
        for ordered in tried {
            let positions = ordered
                .order
                .iter()
                .map_while(|key| key_position(aggregate, &key.value));
            let mut presorted: Vec<usize> = positions.collect();
            let below = ordered
                .translated(|value| Some(aggregate.keys[key_position(aggregate, value)?].1.clone()))
                .for_input(input_rows / aggregate.rows, GROUPED_ROW_COST);
            let input = match presorted.is_empty() {
                true => None,
                false => self.plan_again(source, &[], &below)?,
            };
            let Some(input) = input.filter(|input| input.estimate.sorted > 0) else {
                continue;
            };
            presorted.truncate(input.estimate.sorted);
            let read = input.estimate.streamed(GROUPED_ROW_COST);
            let runs = self.groups(
                read.rows,
                presorted
                    .iter()
                    .map(|position| &aggregate.keys[*position].1),
            );
            let estimate = Estimate {
                rows: aggregate.rows,
                startup: read.cost_of(1.0 / runs),
                total: read.total + aggregate.rows * GROUP_COST + runs * GROUP_COST,
                sorted: presorted.len().min(goal.order.len()),
            };
            let plan = Plan::Aggregate(Box::new(Aggregate {
                presorted,
                ..over(aggregate, input.plan)
            }));
            best = Some(self.cheaper(goal, Planned { plan, estimate }, best));
        }
        Ok(best)
    }

    pub(super) fn distinct_rows(
        &mut self,
        (mut input, keys): (Plan, Vec<Slot>),
        conditions: &mut Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        let (own, key_set) = (input.slots(), SlotSet::from_iter(keys.iter().copied()));
        let distinct = |input: Plan| Plan::Distinct {
            input: Box::new(input),
            keys: keys.clone(),
        };
        // Fewer rows are sorted once the duplicates are gone.
        if let Plan::Sort {
            input: unsorted,
            keys: order,
            ..
        } = &mut input
            && order
                .iter()
                .all(|key| key.value.slots().is_subset(&key_set))
        {
            **unsorted = distinct(take(unsorted));
            return self.input(input, std::mem::take(conditions), goal);
        }
        let blocked = &own - &key_set;
        let mut moved = take_independent(conditions, &blocked);
        if let Plan::Compute { columns, .. } = &input {
            let computed = columns.iter().filter(|(slot, _)| key_set.contains(slot));
            let computed = Vec::from_iter(computed.map(|(_, key)| key));
            moved.extend(take_on_collation_keys(conditions, &computed, &blocked));
        }
        let is_fixed = |key: &Slot| {
            moved.iter().any(|condition| match &condition.kind {
                ExprKind::Compare(Comparison::Eq, a, b) => [(a, b), (b, a)]
                    .iter()
                    .any(|(a, b)| a.as_slot() == Some(*key) && b.slots().is_disjoint(&own)),
                _ => false,
            })
        };
        if keys.iter().all(is_fixed) {
            return self.input(
                limited_to_one(input.filtered(moved)),
                Vec::new(),
                &Goal::ALL,
            );
        }
        let goal = &self.goal_below(goal, conditions);
        let source = Source {
            plan: input,
            conditions: moved,
        };
        let (again, mut all) = match goal.asks_for_all() {
            true => (None, self.plan(source.plan, source.conditions, goal)?),
            false => {
                let all = self.plan(source.plan.clone(), source.conditions.clone(), &Goal::ALL)?;
                (Some(source), all)
            }
        };
        let values: Vec<Expr> = keys
            .iter()
            .map(|key| Expr::slot(*key, Type::Unknown))
            .collect();
        let rows = match values
            .iter()
            .all(|value| self.column_distinct(value).is_some())
        {
            true => self.groups(all.estimate.rows, &values),
            false => all.estimate.rows,
        };
        self.note_grouped(keys.iter().copied());
        if self.access_paths != AccessPaths::Off {
            drop_repeats_in_sort(&mut all.plan, &key_set);
        }
        let first = match again {
            Some(source) => self.plan_again(
                &source,
                &[],
                &goal.for_input(all.estimate.rows / rows, ROW_COST),
            )?,
            None => None,
        };
        let without_duplicates = |Planned { plan, estimate }| Planned {
            plan: distinct(plan),
            estimate: Estimate {
                rows,
                ..estimate.streamed(ROW_COST)
            },
        };
        Ok(self.cheaper(goal, without_duplicates(all), first.map(without_duplicates)))
    }
}

/// The same aggregate of another input.
fn over(aggregate: &Aggregate, input: Plan) -> Aggregate {
    Aggregate {
        input,
        keys: aggregate.keys.clone(),
        sets: aggregate.sets.clone(),
        calls: aggregate.calls.clone(),
        groupings: aggregate.groupings.clone(),
        presorted: Vec::new(),
        rows: aggregate.rows,
    }
}

/// Whether running a plan again, or only a part of it, changes nothing. A limit may keep other rows in each run.
pub(super) fn is_repeatable(plan: &Plan) -> bool {
    let mut found = plan.is_volatile();
    plan.walk(&mut |part| {
        found |= !part.is_barrier()
            && matches!(
                part,
                Plan::Limit { .. }
                    | Plan::Lock { .. }
                    | Plan::Recursive { .. }
                    | Plan::WithScan { .. }
                    | Plan::WorkTable { .. }
            );
    });
    !found
}
