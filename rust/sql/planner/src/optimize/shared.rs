//! WITH queries. One that is read once moves to its reader, so that conditions and limits reach it. One that is read
//! several times computes only the rows and the columns that some reader wants.

use std::collections::{BTreeMap, BTreeSet};

use aurora_datum::{Result, Type};
use aurora_sql_plan::{
    Action, Change, Expr, ExprKind, JoinKind, Plan, Query, Slot, SlotSet, Statement, substitute,
};
use aurora_sql_syntax::recurse;

use crate::optimize::assumptions::Values;
use crate::optimize::conditions::{implied_for, split_all};
use crate::optimize::estimates::estimate::LIST_LENGTH;
use crate::optimize::risk::Risk;
use crate::optimize::{Optimizer, take};

/// How a shared query is narrowed for its readers.
#[derive(Clone, Default)]
pub(super) struct Narrowing {
    /// Whether no error or effect is lost with the rows and columns that it leaves out.
    is_allowed: bool,
    /// The condition that was added to it.
    filter: Option<Expr>,
}

/// What the readers of a shared query know about it.
pub(super) struct SharedQuery {
    rows: f64,
    slots: Vec<Slot>,
    /// The positions of the columns that are read. `None` if it keeps them all.
    read: Option<BTreeSet<usize>>,
}

pub(super) fn inline(statement: &mut Statement) {
    let Statement {
        action,
        shared,
        changes,
        ..
    } = statement;
    // A query reads only earlier ones, so all readers of the last one are known.
    for index in (0..shared.len()).rev() {
        if changes.contains_key(&index) {
            continue;
        }
        let (earlier, later) = shared.split_at_mut(index + 1);
        let query = &mut earlier[index];
        let mut readers = 0;
        each_reader(action, changes, later, index, &mut |_| readers += 1);
        // A second run with SKIP LOCKED could take other rows.
        let is_lock = |plan: &Plan| matches!(plan, Plan::Lock { .. });
        if readers > 1
            || readers == 1 && (query.plan.is_volatile() || query.plan.has_operator(&is_lock))
        {
            continue;
        }
        let (mut plan, own) = (take(&mut query.plan), std::mem::take(&mut query.slots));
        each_reader(action, changes, later, index, &mut |reader| {
            *reader = take(&mut plan).computing(copies(&reader.own_slots(), &own));
        });
    }
}

/// Adds the OR of its readers' conditions to each shared query. The readers still test their own.
pub(super) fn filter_for_readers(statement: &mut Statement, values: Values<'_>) -> Vec<Narrowing> {
    let Statement {
        action,
        shared,
        changes,
        ..
    } = statement;
    let mut all = vec![Narrowing::default(); shared.len()];
    for index in (0..shared.len()).rev() {
        let (earlier, later) = shared.split_at_mut(index + 1);
        let query = &mut earlier[index];
        if query.slots.is_empty()
            || changes.contains_key(&index)
            || Risk::of_plan(&query.plan, values) == Risk::Any
        {
            continue;
        }
        let (mut readers, mut wanted) = (0, Vec::new());
        each_reader(action, changes, later, index, &mut |_| readers += 1);
        let main = match &*action {
            Action::Query(query) => query,
            Action::Change(change) => &change.source,
        };
        let mut failing = SlotSet::new();
        add_failing(&query.plan, values, &mut failing);
        let sources = changes.values().map(|change| &change.source);
        for reader in later.iter().chain(sources).chain([main]) {
            each_filtered(&reader.plan, index, &[], &mut |slots, conditions| {
                wanted.extend(wanted_rows(
                    (slots, conditions),
                    (&query.slots, &failing),
                    values,
                ));
            });
        }
        let filter = (wanted.len() == readers).then(|| Expr::any(wanted));
        query.plan = take(&mut query.plan).filtered(Vec::from_iter(filter.clone()));
        all[index] = Narrowing {
            is_allowed: true,
            filter,
        };
    }
    all
}

/// Collects the computed slots that can fail. A condition on one could move below the join that removes its bad rows.
fn add_failing(plan: &Plan, values: Values<'_>, failing: &mut SlotSet) {
    for input in plan.inputs() {
        recurse(|| add_failing(input, values, failing));
    }
    let computed = match plan {
        Plan::Compute { columns, .. } => columns,
        Plan::Aggregate(aggregate) => &aggregate.keys,
        Plan::Set { inputs, slots, .. } => {
            for (slot, own) in inputs
                .iter()
                .flat_map(|input| slots.iter().zip(&input.slots))
            {
                if failing.contains(own) {
                    failing.insert(*slot);
                }
            }
            return;
        }
        _ => return,
    };
    for (slot, value) in computed {
        if Risk::of(value, values) > Risk::None || !value.slots().is_disjoint(failing) {
            failing.insert(*slot);
        }
    }
}

/// What the conditions above a reader require of its `slots`, in terms of the query's `own` slots.
fn wanted_rows(
    (slots, conditions): (&[Slot], &[&Expr]),
    (own, failing): (&[Slot], &SlotSet),
    values: Values<'_>,
) -> Option<Expr> {
    let usable = slots
        .iter()
        .zip(own)
        .filter(|(_, own)| !failing.contains(own));
    let read: SlotSet = usable.map(|(slot, _)| *slot).collect();
    let parts = split_all(conditions.iter().copied().cloned().collect());
    let parts = parts.into_iter().filter_map(|part| {
        let part = match part.slots().is_subset(&read) {
            true => part,
            false => implied_for(&part, &read)?,
        };
        let is_usable = !part.slots().is_empty()
            && !part.has_subquery()
            && Risk::of(&part, values) == Risk::None;
        is_usable.then_some(part)
    });
    let parts: Vec<Expr> = parts.collect();
    let mut wanted = (!parts.is_empty()).then(|| Expr::all(parts))?;
    substitute(&mut wanted, &copies(slots, own));
    Some(wanted)
}

/// A reader's slots as copies of its query's. Nothing asks for the type of a value that is only copied.
fn copies(slots: &[Slot], own: &[Slot]) -> Vec<(Slot, Expr)> {
    let own = own.iter().map(|slot| Expr::slot(*slot, Type::Unknown));
    slots.iter().copied().zip(own).collect()
}

/// Visits the slots of each reader in an unoptimized plan, with the conditions without which its rows have no effect.
fn each_filtered(
    plan: &Plan,
    index: usize,
    above: &[&Expr],
    visit: &mut dyn FnMut(&[Slot], &[&Expr]),
) {
    for expr in plan.exprs() {
        each_subquery(expr, &mut |plan| each_filtered(plan, index, &[], visit));
    }
    let (own, passes): (&[Expr], bool) = match plan {
        Plan::Shared { index: read, slots } if *read == index => return visit(slots, above),
        Plan::Filter { conditions, .. } => (conditions, true),
        Plan::Join(join) => (&join.conditions, join.kind != JoinKind::Full),
        Plan::Compute { .. } => (&[], true),
        _ => (&[], false),
    };
    let passes = passes && !plan.exprs().into_iter().any(Expr::is_volatile);
    for (position, input) in plan.inputs().into_iter().enumerate() {
        let conditions: Vec<&Expr> = match plan {
            _ if !passes => Vec::new(),
            Plan::Join(join) if join.kind != JoinKind::Inner && position == 0 => above.to_vec(),
            Plan::Join(join) if join.kind != JoinKind::Inner => own.iter().collect(),
            _ => own.iter().chain(above.iter().copied()).collect(),
        };
        recurse(|| each_filtered(input, index, &conditions, visit));
    }
}

fn each_subquery(expr: &Expr, visit: &mut dyn FnMut(&Plan)) {
    expr.each_operand(&mut |operand| each_subquery(operand, visit));
    if let ExprKind::Subquery(subquery) = &expr.kind {
        visit(&subquery.query.plan);
    }
}

impl Optimizer<'_> {
    /// Notes the next shared query, once it is planned.
    pub(super) fn note_shared(&mut self, query: &Query, rows: f64, narrowing: Option<&Narrowing>) {
        // Each reader counts its own conditions, which must not count twice.
        let share = self.share(narrowing.and_then(|of| of.filter.as_ref()));
        self.shared.push(SharedQuery {
            rows: rows / share.max(1e-6),
            slots: query.slots.clone(),
            read: narrowing
                .is_some_and(|of| of.is_allowed)
                .then(BTreeSet::new),
        });
    }

    /// Notes what is known about the slots of a reader, and returns its rows.
    pub(super) fn shared_rows(&mut self, index: usize, slots: &[Slot]) -> f64 {
        let Some(query) = self.shared.get(index) else {
            return LIST_LENGTH;
        };
        let (rows, copies) = (query.rows, copies(slots, &query.slots));
        self.note_copies(&copies);
        rows
    }

    /// Notes which of a reader's slots are `needed`.
    pub(super) fn note_read(&mut self, index: usize, slots: &[Slot], needed: &SlotSet) {
        if let Some(read) = self.shared.get_mut(index).and_then(|of| of.read.as_mut()) {
            read.extend((0..slots.len()).filter(|at| needed.contains(&slots[*at])));
        }
    }

    /// Prunes each shared query after all its readers, to the columns that those need.
    pub(super) fn prune_shared(
        &mut self,
        action: &mut Action,
        changes: &mut BTreeMap<usize, Change>,
        shared: &mut [Query],
    ) -> Result<()> {
        for index in (0..shared.len()).rev() {
            if changes.contains_key(&index) {
                continue;
            }
            let (earlier, later) = shared.split_at_mut(index + 1);
            let query = &mut earlier[index];
            if let Some(mut read) = self.shared[index].read.take() {
                if read.is_empty() {
                    read.insert(0);
                }
                let narrow =
                    |slots: &mut Vec<Slot>| *slots = read.iter().map(|at| slots[*at]).collect();
                narrow(&mut query.slots);
                each_reader(action, changes, later, index, &mut |reader| {
                    if let Plan::Shared { slots, .. } = reader {
                        narrow(slots);
                    }
                });
            }
            self.prune(&mut query.plan, query.slots.iter().copied().collect())?;
        }
        Ok(())
    }
}

fn each_reader(
    action: &mut Action,
    changes: &mut BTreeMap<usize, Change>,
    queries: &mut [Query],
    index: usize,
    visit: &mut dyn FnMut(&mut Plan),
) {
    queries
        .iter_mut()
        .for_each(|query| in_plan(&mut query.plan, index, visit));
    changes
        .values_mut()
        .for_each(|change| in_change(change, index, visit));
    match action {
        Action::Query(query) => in_plan(&mut query.plan, index, visit),
        Action::Change(change) => in_change(change, index, visit),
    }
}

fn in_change(change: &mut Change, index: usize, visit: &mut dyn FnMut(&mut Plan)) {
    in_plan(&mut change.source.plan, index, visit);
    change
        .exprs_mut()
        .into_iter()
        .for_each(|expr| in_expr(expr, index, visit));
}

fn in_plan(plan: &mut Plan, index: usize, visit: &mut dyn FnMut(&mut Plan)) {
    if matches!(plan, Plan::Shared { index: read, .. } if *read == index) {
        return visit(plan);
    }
    plan.exprs_mut()
        .into_iter()
        .for_each(|expr| in_expr(expr, index, visit));
    plan.inputs_mut()
        .into_iter()
        .for_each(|input| recurse(|| in_plan(input, index, visit)));
}

fn in_expr(expr: &mut Expr, index: usize, visit: &mut dyn FnMut(&mut Plan)) {
    expr.each_operand_mut(&mut |operand| in_expr(operand, index, visit));
    if let ExprKind::Subquery(subquery) = &mut expr.kind {
        in_plan(&mut subquery.query.plan, index, visit);
    }
}
