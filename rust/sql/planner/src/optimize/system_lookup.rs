//! Plans the queries that read only the catalog.
//!
//! Tools name one table, and join from it to its columns, indexes and constraints. So the joins begin at a relation whose
//! key is given, and follow keys from there, also into subqueries and past left joins. No statistics are needed: the
//! executor changes from lookups to a hash table once there have been many.

use aurora_datum::{Error, Result, SqlState, Type};
use aurora_sql_plan::{
    Comparison, Expr, ExprKind, Join, JoinKind, Lookup, LookupTest, Plan, Quantifier, SetCall,
    SetKind, Slot, SlotSet, rejects_nulls,
};
use aurora_sql_syntax::recurse;
use aurora_sql_system::{KeyKind, key_kind, relation_number, rows_per_table};

use crate::optimize::Optimizer;
use crate::optimize::conditions::{implied_lists, split, split_all, take_independent};
use crate::optimize::cost::{Estimate, Goal, Planned, ROW_COST};
use crate::optimize::estimates::estimate::{LIST_LENGTH, written_length};
use crate::optimize::joins::method::Side;

/// Plans outlive schema changes, so they assume this many tables.
const TABLES: f64 = 1000.0;
/// A subquery runs again for each of at most this many rows.
const RERUNS_MAX: f64 = 200.0;

/// A condition that compares a column with a value.
struct Search<'e> {
    slot: Slot,
    test: LookupTest,
    value: &'e Expr,
}

/// One input of a group of joins.
struct Input {
    plan: Plan,
    slots: SlotSet,
    kind: JoinKind,
    /// The conditions of a join other than an inner one.
    on: Vec<Expr>,
}

/// How well an input continues a join, the best first.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Fit {
    /// The rows so far have its key, or it reads them.
    Follows,
    /// It has few rows of its own accord.
    Small,
    Connected,
    /// Its join is not an inner one, so it can wait.
    Optional,
    Unconnected,
}

/// The call of a plan that only reads a relation of the catalog.
fn relation_of(plan: &Plan) -> Option<&SetCall> {
    match plan {
        Plan::Functions { calls, .. } => calls.first().filter(|call| {
            calls.len() == 1
                && call.arguments.is_empty()
                && relation_number(call.function).is_some()
        }),
        _ => None,
    }
}

pub(super) fn reads_only_catalog(plan: &Plan) -> bool {
    let (mut has_relation, mut has_table) = (false, false);
    plan.walk(&mut |part| {
        has_relation |= relation_of(part).is_some();
        has_table |= matches!(part, Plan::Scan(_));
    });
    has_relation && !has_table
}

/// The column whose OID or name an expression has, in whichever type.
fn column_of(expr: &Expr) -> Option<Slot> {
    let is_number = |ty| matches!(ty, Type::Oid | Type::RegClass | Type::Int4 | Type::Int8);
    let is_text = |ty| matches!(ty, Type::Name | Type::Text | Type::Varchar);
    let operand = match &expr.kind {
        ExprKind::Cast(operand) => &**operand,
        ExprKind::Call(function, operands) if function.name == "regclass" => operands.first()?,
        _ => return expr.as_slot(),
    };
    // A cast to `name` may shorten a text.
    let keeps_text = is_text(operand.ty) && is_text(expr.ty) && expr.ty != Type::Name;
    (keeps_text || is_number(operand.ty) && is_number(expr.ty))
        .then(|| recurse(|| column_of(operand)))?
}

/// The searches among the conditions for columns in `own`, whose values read nothing in `unknown`.
fn searches<'e>(conditions: &[&'e Expr], own: &SlotSet, unknown: &SlotSet) -> Vec<Search<'e>> {
    let mut found = Vec::new();
    let mut add = |column: &Expr, test, value: &'e Expr| {
        if let Some(slot) = column_of(column).filter(|slot| own.contains(slot))
            && value.slots().is_disjoint(unknown)
            && !value.is_volatile()
        {
            found.push(Search { slot, test, value });
        }
    };
    for &condition in conditions {
        match &condition.kind {
            ExprKind::Compare(Comparison::Eq, left, right) => {
                add(left, LookupTest::Equal, right);
                add(right, LookupTest::Equal, left);
            }
            ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, column, array) => {
                add(column, LookupTest::Any, array);
            }
            ExprKind::Call(function, operands) => match (function.name, &operands[..]) {
                ("~~", [column, pattern]) => add(column, LookupTest::Like, pattern),
                ("~", [column, pattern]) => add(column, LookupTest::Regex, pattern),
                _ => {}
            },
            _ => {}
        }
    }
    found
}

/// The key that a condition on a slot of a plan reaches once it is moved down, and the rows that each value has.
fn key_at(plan: &Plan, slot: Slot) -> Option<(KeyKind, f64)> {
    if let Some(call) = relation_of(plan) {
        let column = call.slots.iter().position(|own| *own == slot)?;
        let rows =
            rows_per_table(call.function).filter(|_| call.function.columns[column].0 != "oid");
        let rows = rows.filter(|_| call.function.name != "pg_class");
        return Some((key_kind(call.function, column)?, rows.unwrap_or(1.0)));
    }
    let copied = |columns: &[(Slot, Expr)]| match columns.iter().find(|(own, _)| *own == slot) {
        Some((_, value)) => column_of(value),
        None => Some(slot),
    };
    recurse(|| match plan {
        Plan::Compute { input, columns } => key_at(input, copied(columns)?),
        Plan::Filter { input, .. } | Plan::Sort { input, .. } => key_at(input, slot),
        Plan::Distinct { input, keys } if keys.contains(&slot) => key_at(input, slot),
        Plan::Window(window) if window.partition.iter().any(|of| of.as_slot() == Some(slot)) => {
            key_at(&window.input, slot)
        }
        Plan::Aggregate(aggregate) if aggregate.sets.len() == 1 => {
            key_at(&aggregate.input, copied(&aggregate.keys)?)
        }
        Plan::Join(join) => key_at(&join.left, slot).or_else(|| key_at(&join.right, slot)),
        Plan::Set {
            kind: SetKind::Union,
            inputs,
            slots,
            ..
        } => {
            let at = slots.iter().position(|own| *own == slot)?;
            let keys = inputs.iter().map(|of| key_at(&of.plan, of.slots[at]));
            keys.collect::<Option<Vec<_>>>()?.pop()
        }
        _ => None,
    })
}

/// The search that leaves the fewest rows of a plan, with its kind of key and those rows.
fn best<'e>(plan: &Plan, searches: Vec<Search<'e>>) -> Option<(Search<'e>, KeyKind, f64)> {
    let rated = searches.into_iter().filter_map(|search| {
        let (kind, rows) = key_at(plan, search.slot)?;
        let values = match (search.test, &search.value.kind) {
            (LookupTest::Equal, _) => 1.0,
            (LookupTest::Any, ExprKind::Cast(array)) => written_length(array),
            (LookupTest::Any, _) => written_length(search.value),
            (LookupTest::Like | LookupTest::Regex, _) => 2.0,
        };
        Some((search, kind, (values * rows).max(1.0)))
    });
    // A join's key has one value at a time, and a list or a pattern would be searched again for each row.
    let rank = |(search, kind, rows): &(Search<'_>, KeyKind, f64)| {
        (search.value.slots().is_empty(), *kind, *rows)
    };
    rated.reduce(|best, next| {
        if rank(&next) < rank(&best) {
            next
        } else {
            best
        }
    })
}

/// The rows of a plan without conditions from outside, and whether they grow with the number of tables.
fn size_of(plan: &Plan, slots: &SlotSet) -> (f64, bool) {
    let (mut most, mut conditions) = (None::<f64>, Vec::<&Expr>::new());
    plan.walk(&mut |part| match part {
        Plan::Filter {
            conditions: own, ..
        } => conditions.extend(own),
        Plan::Join(join) if join.kind == JoinKind::Inner => conditions.extend(&join.conditions),
        _ => {
            let rows = relation_of(part).and_then(|call| rows_per_table(call.function));
            most = most.into_iter().chain(rows).reduce(f64::max);
        }
    });
    let Some(most) = most else {
        return (LIST_LENGTH, false);
    };
    let conditions = split_all(conditions.into_iter().cloned().collect());
    let (conditions, mut fewest) = (Vec::from_iter(&conditions), None::<f64>);
    plan.walk(&mut |part| {
        if relation_of(part).is_some()
            && let Some((_, KeyKind::Own | KeyKind::Referred, rows)) =
                best(part, searches(&conditions, &part.slots(), slots))
        {
            fewest = Some(fewest.map_or(rows, |known| known.min(rows)));
        }
    });
    fewest.map_or((most * TABLES, true), |rows| (rows, false))
}

/// Collects the inputs of adjacent inner and left joins, and the conditions on their rows.
fn flatten(plan: Plan, inputs: &mut Vec<Input>, conditions: &mut Vec<Expr>) {
    match plan {
        Plan::Join(join)
            if matches!(join.kind, JoinKind::Inner | JoinKind::Left) && !join.is_fixed =>
        {
            let Join {
                kind,
                left,
                right,
                conditions: on,
                ..
            } = *join;
            recurse(|| flatten(left, inputs, conditions));
            if kind == JoinKind::Left {
                return inputs.push(Input::new(right, kind, on));
            }
            recurse(|| flatten(right, inputs, conditions));
            on.into_iter().for_each(|of| split(of, conditions));
        }
        Plan::Filter {
            input,
            conditions: own,
        } if !own.iter().any(Expr::is_volatile) => {
            recurse(|| flatten(*input, inputs, conditions));
            own.into_iter().for_each(|of| split(of, conditions));
        }
        input => inputs.push(Input::new(input, JoinKind::Inner, Vec::new())),
    }
}

/// Turns the left joins whose null rows cannot pass the conditions into inner ones.
fn tighten(inputs: &mut Vec<Input>, conditions: &mut Vec<Expr>) {
    while let Some(at) = inputs.iter().position(|input| {
        input.kind == JoinKind::Left
            && conditions.iter().any(|of| rejects_nulls(of, &input.slots))
            && !input.on.iter().any(Expr::is_volatile)
    }) {
        let mut later = inputs.split_off(at);
        let Input { plan, on, .. } = later.remove(0);
        flatten(plan, inputs, conditions);
        inputs.extend(later);
        conditions.extend(on);
    }
}

impl Input {
    fn new(plan: Plan, kind: JoinKind, on: Vec<Expr>) -> Input {
        Input {
            slots: plan.slots(),
            plan,
            kind,
            on: split_all(on),
        }
    }

    /// How it would continue a join that has `left` rows so far, and its rows for each of them or in all. `None` if it
    /// must wait. `waiting` has the slots of all inputs that are not joined yet.
    fn fit(
        &self,
        conditions: &[Expr],
        left: Option<f64>,
        joined: &SlotSet,
        waiting: &SlotSet,
    ) -> Option<(Fit, f64)> {
        let (others, outer) = (waiting - &self.slots, self.plan.outer_slots());
        let is_ready = |condition: &&Expr| condition.slots().is_disjoint(&others);
        let is_inner = self.kind == JoinKind::Inner;
        if !outer.is_disjoint(&others)
            || !is_inner && (left.is_none() || !self.on.iter().all(|of| is_ready(&of)))
        {
            return None;
        }
        let conditions = if is_inner { conditions } else { &self.on[..] };
        let conditions: Vec<&Expr> = conditions.iter().filter(is_ready).collect();
        let (mut rows, mut grows) = size_of(&self.plan, &self.slots);
        let may_rerun =
            relation_of(&self.plan).is_some() || left.is_none_or(|rows| rows <= RERUNS_MAX);
        let unknown = if may_rerun {
            waiting.clone()
        } else {
            waiting | joined
        };
        let mut follows = !outer.is_disjoint(joined);
        if let Some((search, kind, found)) =
            best(&self.plan, searches(&conditions, &self.slots, &unknown))
        {
            follows |= !search.value.slots().is_disjoint(joined);
            (rows, grows) = (found.min(rows), grows && kind == KeyKind::Plain);
        }
        let is_connected = conditions.iter().any(|condition| {
            let read = condition.slots();
            !read.is_disjoint(joined) && !read.is_disjoint(&self.slots)
        });
        // A schema or a type leads to no few tables, so it is no better a start than any other relation.
        let is_plain =
            relation_of(&self.plan).is_some_and(|of| rows_per_table(of.function).is_none());
        let is_small =
            !grows && !is_plain && (is_connected || rows * left.unwrap_or(0.0) <= RERUNS_MAX);
        let fit = match () {
            () if follows => Fit::Follows,
            () if is_small => Fit::Small,
            () if is_connected => Fit::Connected,
            () => Fit::Unconnected,
        };
        Some((fit, rows))
    }
}

fn streamed(plan: Plan, rows: f64) -> Planned {
    let estimate = Estimate::of(rows, rows * ROW_COST);
    Planned { plan, estimate }
}

impl Optimizer<'_> {
    /// Plans a relation of the catalog with the conditions on its rows. `None` for any other plan.
    pub(super) fn catalog_relation(
        &self,
        plan: &mut Plan,
        conditions: &mut Vec<Expr>,
    ) -> Option<Planned> {
        let call = relation_of(plan)?;
        let slots = plan.slots();
        let found = best(
            plan,
            searches(&Vec::from_iter(&*conditions), &slots, &slots),
        );
        let found = found.and_then(|(search, _, rows)| {
            let column = call.slots.iter().position(|own| *own == search.slot)?;
            let test = search.test;
            Some((Lookup { column, test }, search.value.clone(), rows))
        });
        let mut plan = super::take(plan);
        let (rows, _) = size_of(&plan, &slots);
        let (Some((lookup, value, rows)), Plan::Functions { calls, .. }) = (found, &mut plan)
        else {
            return Some(self.filter(streamed(plan, rows), std::mem::take(conditions)));
        };
        (calls[0].lookup, calls[0].arguments) = (Some(lookup), vec![value]);
        let mut planned = streamed(plan, rows);
        self.note_rows(&planned);
        planned.plan = planned.plan.filtered(std::mem::take(conditions));
        self.note_rows(&planned);
        Some(planned)
    }

    /// Plans inner and left joins, or a single input, with the conditions on their rows.
    pub(super) fn catalog_joins(
        &mut self,
        plan: Plan,
        above: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        let (mut waiting, mut inputs, mut conditions) = (plan.slots(), Vec::new(), Vec::new());
        flatten(plan, &mut inputs, &mut conditions);
        conditions.extend(above);
        let mut conditions = self.settled(conditions);
        for list in Vec::from_iter(conditions.iter().flat_map(implied_lists)) {
            if !conditions.contains(&list) {
                conditions.push(list);
            }
        }
        tighten(&mut inputs, &mut conditions);
        let mut last: Vec<Expr> = conditions.extract_if(.., |of| of.is_volatile()).collect();
        let mut added = Vec::new();
        let unnested = self.unnest(&mut conditions, &mut added, &mut waiting, &mut last)?;
        added.extend(unnested.first);
        let added = added
            .into_iter()
            .map(|plan| (JoinKind::Inner, plan, Vec::new()));
        for (kind, plan, on) in added.chain(unnested.later) {
            waiting.extend(plan.slots());
            inputs.push(Input::new(plan, kind, on));
        }
        let (mut left, mut joined) = (None::<Planned>, SlotSet::new());
        while !inputs.is_empty() {
            let rows = left.as_ref().map(|left| left.estimate.rows);
            let fits = inputs.iter().enumerate().filter_map(|(at, input)| {
                let (fit, rows) = input.fit(&conditions, rows, &joined, &waiting)?;
                let turn = if input.kind == JoinKind::Inner {
                    fit
                } else {
                    Fit::Optional
                };
                Some(((turn, rows), at, fit))
            });
            let Some((_, at, fit)) =
                fits.reduce(|best, next| if next.0 < best.0 { next } else { best })
            else {
                let fault = "no join order satisfies the LATERAL references";
                return Err(Error::new(SqlState::INTERNAL_ERROR, fault));
            };
            let mut input = inputs.remove(at);
            waiting = &waiting - &input.slots;
            let mut ready = take_independent(&mut conditions, &waiting);
            if input.kind == JoinKind::Inner {
                input.on = std::mem::take(&mut ready);
            }
            let slots = input.slots.clone();
            let planned = match left {
                None if inputs.is_empty() && last.is_empty() => {
                    self.input(input.plan, input.on, goal)?
                }
                None => self.input(input.plan, input.on, &Goal::ALL)?,
                Some(left) => self.join_catalog_input(left, &joined, input, fit)?,
            };
            left = Some(self.filter(planned, ready));
            joined.extend(slots);
        }
        let none = || streamed(Plan::one_row(), 1.0);
        Ok(self.filter(left.unwrap_or_else(none), last))
    }

    fn join_catalog_input(
        &mut self,
        left: Planned,
        joined: &SlotSet,
        input: Input,
        fit: Fit,
    ) -> Result<Planned> {
        let Input {
            plan, kind, mut on, ..
        } = input;
        let is_relation = relation_of(&plan).is_some();
        // A function in a select list is called for each row, but only if it stands alone in its loop.
        let is_looked_up =
            fit == Fit::Follows && (is_relation || !matches!(plan, Plan::Functions { .. }));
        let blocked = if is_looked_up {
            &SlotSet::new()
        } else {
            joined
        };
        let own = take_independent(&mut on, blocked);
        let (slots, needs) = (plan.slots(), &plan.outer_slots() & joined);
        let right = self.plan(plan, own, &Goal::ALL)?;
        if !is_looked_up {
            let right = Side {
                needs,
                ..Side::of(right, slots)
            };
            let sides = (Side::of(left, joined.clone()), right);
            return Ok(self.join(kind, sides, on, 1.0)?.planned);
        }
        let (outer, each) = (left.estimate, right.estimate);
        let rows = match kind {
            JoinKind::Inner | JoinKind::Left => (outer.rows * each.rows).min(1e30),
            _ => outer.rows,
        };
        let mut plan = left.plan.joined(kind, right.plan, on);
        if let Plan::Join(join) = &mut plan {
            join.rows = rows;
        }
        let estimate = Estimate::of(rows, outer.total + outer.rows * each.total);
        Ok(Planned { plan, estimate })
    }
}
