//! Computes groups in two stages, of which the first leaves far fewer rows.
//!
//! - The table that the aggregates read is grouped before it is joined, by the columns that the rest of the query needs.
//! - Grouping sets are computed from the groups of all their keys.
//!
//! The second stage combines the results of the first: for example, it sums the counts.

use aurora_datum::{Datum, Numeric, Result, Type, resolve_function, resolve_operator};
use aurora_sql_plan::{
    Aggregate, AggregateCall, Expr, ExprKind, JoinKind, Plan, Scan, Slot, SlotSet, is_null_with,
    substitute,
};
use aurora_sql_syntax::recurse;

use crate::optimize::conditions::{split_all, take_independent};
use crate::optimize::cost::{Goal, Planned};
use crate::optimize::groups::is_repeatable;
use crate::optimize::risk::Risk;
use crate::optimize::{Optimizer, take};

/// A table is grouped before a join only if each group has so many rows.
const GROUP_ROWS_MIN: f64 = 8.0;

/// The calls of the two stages, and what computes the results of the original calls from the second.
#[derive(Default)]
struct Stages {
    first: Vec<AggregateCall>,
    second: Vec<AggregateCall>,
    results: Vec<(Slot, Expr)>,
}

fn plain(input: Plan, keys: Vec<(Slot, Expr)>, calls: Vec<AggregateCall>) -> Plan {
    Plan::Aggregate(Box::new(Aggregate {
        input,
        sets: vec![(0..keys.len()).collect()],
        keys,
        calls,
        groupings: Vec::new(),
        presorted: Vec::new(),
        rows: 0.0,
    }))
}

/// Whether the result of a call follows exactly from its results for parts of the rows.
fn is_combinable(call: &AggregateCall) -> bool {
    let types: Vec<Type> = call.arguments.iter().map(|of| of.ty).collect();
    let fits = match (call.function.name, &types[..]) {
        ("count", _) | ("min" | "max" | "bool_and" | "bool_or", [_]) => true,
        ("sum" | "avg", [ty]) => ty.is_integer() || *ty == Type::Numeric,
        _ => false,
    };
    fits && !call.distinct
        && call.order.is_empty()
        && resolve_function(call.function.name, &types).is_ok_and(|of| of.function == call.function)
}

/// A quick test that spares most aggregates the copy that a second plan needs.
pub(super) fn may_have_stages(aggregate: &Aggregate) -> bool {
    let mut input = &aggregate.input;
    while let Plan::Filter { input: below, .. } = input {
        input = below;
    }
    aggregate.sets.len() > 1 || matches!(input, Plan::Join(_))
}

/// Whether equal values of a type are the same in every way, unlike `1.0` and `1.00`.
fn has_one_form(ty: Type) -> bool {
    use Type::{Bool, Date, Text, Timestamp, TimestampTz, Uuid, Varchar};
    ty.is_integer()
        || matches!(
            ty,
            Bool | Date | Text | Timestamp | TimestampTz | Uuid | Varchar
        )
}

/// Moves the conditions that read no slot of `others` from the joins above the scan of `own` to `taken`. Returns whether
/// an outer join adds nulls for the scan, or `None` if anything but joins and filters is above it.
fn take_conditions(
    mut plan: &mut Plan,
    (own, others): (&SlotSet, &SlotSet),
    taken: &mut Vec<Expr>,
) -> Option<bool> {
    let mut is_nullable = false;
    loop {
        let (conditions, below) = match plan {
            Plan::Scan(_) => return Some(is_nullable),
            Plan::Filter { input, conditions } => (Some(conditions), &mut **input),
            Plan::Join(join) if !join.is_fixed => {
                let join = &mut **join;
                match (join.kind, join.left.slots().is_disjoint(own)) {
                    (JoinKind::Inner, false) => (Some(&mut join.conditions), &mut join.left),
                    (JoinKind::Inner, true) => (Some(&mut join.conditions), &mut join.right),
                    (JoinKind::Left, false) => (None, &mut join.left),
                    // A condition from above would also have to be tested on the nulls.
                    (JoinKind::Left, true) if taken.is_empty() => {
                        is_nullable = true;
                        (Some(&mut join.conditions), &mut join.right)
                    }
                    _ => return None,
                }
            }
            _ => return None,
        };
        if let Some(conditions) = conditions {
            *conditions = split_all(std::mem::take(conditions));
            taken.splice(..0, take_independent(conditions, others));
        }
        plan = below;
    }
}

fn replace_scan(plan: &mut Plan, scan: &Scan, by: &mut Plan) {
    if matches!(plan, Plan::Scan(own) if own.columns == scan.columns) {
        *plan = take(by);
        return;
    }
    for input in plan.inputs_mut() {
        recurse(|| replace_scan(input, scan, by));
    }
}

fn inputs_of(call: &AggregateCall) -> impl Iterator<Item = &Expr> {
    call.arguments.iter().chain(&call.filter)
}

impl Optimizer<'_> {
    /// A plan in two stages for the groups of the rows that meet the conditions, if there is one.
    pub(super) fn in_stages(
        &mut self,
        mut aggregate: Box<Aggregate>,
        conditions: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Option<Planned>> {
        aggregate.input = take(&mut aggregate.input).filtered(conditions);
        let whole = Plan::Aggregate(aggregate.clone());
        if !aggregate.calls.iter().all(is_combinable)
            || !is_repeatable(&whole)
            || whole.contains(&Expr::is_xmin)
            || !self.may_plan_again(&whole)
        {
            return Ok(None);
        }
        let stages = match aggregate.sets.len() {
            1 => self.group_before_joins(&mut aggregate)?,
            _ => self.group_before_sets(&mut aggregate),
        };
        let Some(stages) = stages else {
            return Ok(None);
        };
        aggregate.calls = stages.second;
        let Planned { plan, estimate } = self.in_one_stage(aggregate, Vec::new(), goal)?;
        let plan = plan.computing(stages.results);
        Ok(Some(Planned { plan, estimate }))
    }

    fn group_before_sets(&mut self, aggregate: &mut Aggregate) -> Option<Stages> {
        if aggregate.keys.is_empty() {
            return None;
        }
        let mut stages = self.stages(&aggregate.calls, false)?;
        let mut keys = Vec::new();
        for (own, key) in &mut aggregate.keys {
            let slot = self.new_slot(&self.slot_names[*own].clone());
            let grouped = Expr::slot(slot, key.ty);
            keys.push((slot, std::mem::replace(key, grouped)));
        }
        let calls = std::mem::take(&mut stages.first);
        aggregate.input = plain(take(&mut aggregate.input), keys, calls);
        Some(stages)
    }

    /// The largest table that has all columns that the calls read.
    fn aggregated_scan(&mut self, aggregate: &Aggregate) -> Result<Option<Scan>> {
        let (mut read, mut scans) = (SlotSet::new(), Vec::new());
        for input in aggregate.calls.iter().flat_map(inputs_of) {
            input.add_slots(&mut read);
        }
        aggregate.input.walk(&mut |part| {
            if let Plan::Scan(scan) = part
                && read.iter().all(|slot| scan.position_of(*slot).is_some())
            {
                scans.push(&**scan);
            }
        });
        let mut largest: Option<(f64, &Scan)> = None;
        for scan in scans {
            let rows = self.table_size(scan)?;
            if largest.is_none_or(|(most, _)| rows > most) {
                largest = Some((rows, scan));
            }
        }
        Ok(largest.map(|(_, scan)| scan.clone()))
    }

    fn group_before_joins(&mut self, aggregate: &mut Aggregate) -> Result<Option<Stages>> {
        // The first stage also computes the arguments of rows that the joins drop.
        let is_safe = (aggregate.calls.iter().flat_map(inputs_of))
            .all(|input| Risk::of(input, self.values) == Risk::None);
        let scan = self.aggregated_scan(aggregate)?;
        let Some(scan) = scan.filter(|scan| is_safe && scan.conditions.is_empty()) else {
            return Ok(None);
        };
        let own: SlotSet = scan.columns.iter().map(|(_, slot)| *slot).collect();
        let (others, mut conditions) = (&aggregate.input.slots() - &own, Vec::new());
        let Some(is_nullable) =
            take_conditions(&mut aggregate.input, (&own, &others), &mut conditions)
        else {
            return Ok(None);
        };
        let skips_nulls = |call: &AggregateCall| {
            call.filter.is_none() && call.arguments.iter().all(|of| is_null_with(of, &own))
        };
        let mut read = SlotSet::new();
        aggregate
            .input
            .each_expr_mut(&mut |expr| expr.add_slots(&mut read));
        aggregate
            .keys
            .iter()
            .for_each(|(_, key)| key.add_slots(&mut read));
        let columns = scan.columns.iter().filter(|(_, slot)| read.contains(slot));
        let columns: Vec<(Slot, Expr)> = columns
            .map(|(at, slot)| (*slot, Expr::slot(*slot, scan.table.columns[*at].ty)))
            .collect();
        if columns.is_empty()
            || !columns.iter().all(|(_, column)| has_one_form(column.ty))
            || is_nullable && !aggregate.calls.iter().all(skips_nulls)
        {
            return Ok(None);
        }
        let input = Plan::Scan(Box::new(scan.clone())).filtered(conditions);
        let rows = self
            .plan(input.clone(), Vec::new(), &Goal::ALL)?
            .estimate
            .rows;
        if self.groups(rows, columns.iter().map(|(_, column)| column)) * GROUP_ROWS_MIN > rows {
            return Ok(None);
        }
        let Some(mut stages) = self.stages(&aggregate.calls, is_nullable) else {
            return Ok(None);
        };
        let (mut keys, mut renamed) = (Vec::new(), Vec::new());
        for (own, column) in columns {
            let slot = self.new_slot(&self.slot_names[own].clone());
            renamed.push((own, Expr::slot(slot, column.ty)));
            keys.push((slot, column));
        }
        aggregate
            .input
            .each_expr_mut(&mut |expr| substitute(expr, &renamed));
        aggregate
            .keys
            .iter_mut()
            .for_each(|(_, key)| substitute(key, &renamed));
        let mut first = plain(input, keys, std::mem::take(&mut stages.first));
        replace_scan(&mut aggregate.input, &scan, &mut first);
        Ok(Some(stages))
    }

    /// With `is_nullable`, an outer join between the stages adds rows in which the results of the first are null.
    fn stages(&mut self, calls: &[AggregateCall], is_nullable: bool) -> Option<Stages> {
        let mut stages = Stages::default();
        let cast = |value: Expr| Expr::new(ExprKind::Cast(Box::new(value)), Type::Int8);
        for call in calls {
            let mut both = |name| self.add_stages(&mut stages, name, call, is_nullable);
            let result = match call.function.name {
                "count" => {
                    let zero = Expr::constant(Datum::Numeric(Numeric::new(0, 0)), Type::Numeric);
                    cast(Expr::coalesce(vec![both("count")?, zero], Type::Numeric))
                }
                "sum" if matches!(call.arguments[0].ty, Type::Int2 | Type::Int4) => {
                    cast(both("sum")?)
                }
                // Without a value the sum is null, so nothing is divided by zero.
                "avg" => {
                    let divide = resolve_operator("/", &[Type::Numeric; 2]).ok()?.function;
                    Expr::call(divide, vec![both("sum")?, both("count")?], Type::Numeric)
                }
                name => both(name)?,
            };
            stages.results.push((call.slot, result));
        }
        Some(stages)
    }

    /// Adds a function of a call's arguments to the first stage, and what combines it to the second. Returns that result.
    fn add_stages(
        &mut self,
        stages: &mut Stages,
        name: &str,
        call: &AggregateCall,
        is_nullable: bool,
    ) -> Option<Expr> {
        let (arguments, filter) = (call.arguments.clone(), call.filter.clone());
        let mut part = self.add_call(&mut stages.first, name, arguments, filter)?;
        // `count(*)` counts a row of nulls too.
        if is_nullable && call.arguments.is_empty() {
            let one = Expr::constant(Datum::Int(1), Type::Int8);
            part = Expr::coalesce(vec![part, one], Type::Int8);
        }
        let name = if name == "count" { "sum" } else { name };
        self.add_call(&mut stages.second, name, vec![part], None)
    }

    fn add_call(
        &mut self,
        calls: &mut Vec<AggregateCall>,
        name: &str,
        arguments: Vec<Expr>,
        filter: Option<Expr>,
    ) -> Option<Expr> {
        let types: Vec<Type> = arguments.iter().map(|of| of.ty).collect();
        let (resolved, slot) = (resolve_function(name, &types).ok()?, self.new_slot(name));
        calls.push(AggregateCall {
            slot,
            function: resolved.function,
            arguments,
            distinct: false,
            filter,
            order: Vec::new(),
        });
        Some(Expr::slot(slot, resolved.result))
    }
}
