//! Drops the columns and the joins that nothing reads, and tells operators which columns to keep.

use aurora_datum::Result;
use aurora_engine::Timing;
use aurora_sql_catalog::AccessPaths;
use aurora_sql_catalog::partitions::parent_id;
use aurora_sql_plan::{
    Action, Aggregate, Comparison, Expr, ExprKind, Join, JoinKind, Plan, Quantifier, Scan, SetKind,
    Slot, SlotSet, Statement,
};
use aurora_sql_syntax::recurse;

use crate::optimize::conditions::can_fail;
use crate::optimize::scans::access::{entry_columns, only_index};
use crate::optimize::scans::facts::{collated_equality, settled_columns};
use crate::optimize::scans::paths::key_columns;
use crate::optimize::{Optimizer, take};

/// The slots that a statement's result and its expressions read. Only the choice of an index needs them.
pub(super) fn read_slots(statement: &Statement) -> SlotSet {
    fn add(plan: &Plan, read: &mut SlotSet) {
        plan.walk(&mut |part| {
            read.extend(passed_slots(part));
            part.exprs()
                .into_iter()
                .for_each(|expr| add_expr(expr, read));
        });
    }
    fn add_expr(expr: &Expr, read: &mut SlotSet) {
        // An index may settle such a condition without the column.
        if collated_equality(expr).is_some() {
            return;
        }
        read.extend(expr.as_slot());
        expr.each_operand(&mut |operand| add_expr(operand, read));
        if let ExprKind::Subquery(subquery) = &expr.kind {
            read.extend(&subquery.query.slots);
            add(&subquery.query.plan, read);
        }
    }
    let mut read = SlotSet::new();
    if statement
        .tables
        .iter()
        .any(|table| !table.table().indexes.is_empty())
    {
        let main = match &statement.action {
            Action::Query(query) => query,
            Action::Change(change) => &change.source,
        };
        let sources = statement.changes.values().map(|change| &change.source);
        for query in statement.shared.iter().chain(sources).chain([main]) {
            read.extend(&query.slots);
            add(&query.plan, &mut read);
        }
    }
    read
}

/// The slots of its inputs that an operator reads without an expression.
fn passed_slots(plan: &Plan) -> Vec<Slot> {
    match plan {
        Plan::Distinct { keys: slots, .. } | Plan::Limit { ties: slots, .. } => slots.clone(),
        Plan::Set { inputs, .. } => inputs
            .iter()
            .flat_map(|input| input.slots.clone())
            .collect(),
        Plan::With { query, .. } => query.slots.clone(),
        Plan::Recursive { first, step, .. } => [&first.slots[..], &step.slots].concat(),
        Plan::Lock { locks, .. } => {
            let keys = locks.iter().flat_map(|lock| {
                lock.table
                    .key()
                    .into_iter()
                    .map(|column| lock.slots[column])
            });
            keys.collect()
        }
        _ => Vec::new(),
    }
}

/// The expressions that the equalities among some conditions tie to a value from outside `own`.
pub(super) fn fixed_by<'p>(conditions: &'p [Expr], own: &SlotSet) -> Vec<&'p Expr> {
    let mut fixed = Vec::new();
    for condition in conditions {
        match &condition.kind {
            ExprKind::And(parts) => fixed.extend(recurse(|| fixed_by(parts, own))),
            ExprKind::Compare(Comparison::Eq, a, b) if b.slots().is_disjoint(own) => {
                fixed.push(&**a)
            }
            ExprKind::Compare(Comparison::Eq, a, b) if a.slots().is_disjoint(own) => {
                fixed.push(&**b)
            }
            _ => {}
        }
    }
    fixed
}

/// Whether a join finds at most one right row for each left row, because its equalities fix a unique key or a group.
fn has_one_match(join: &Join) -> bool {
    let fixed_with = |conditions| {
        let mut fixed = fixed_by(conditions, &join.right.slots());
        fixed.extend(join.keys.iter().map(|(_, right)| right));
        fixed
    };
    let mut right = &join.right;
    while let Plan::Compute { input, .. } = right {
        right = input;
    }
    let scan = match right {
        Plan::Scan(scan) => scan,
        Plan::Aggregate(aggregate) if aggregate.sets.len() == 1 => {
            // A lookup has the join's equalities in the scan below the groups.
            let fixed = match &aggregate.input {
                Plan::Scan(scan) => fixed_with(&scan.conditions),
                _ => fixed_with(&[]),
            };
            let is_fixed = |(slot, key): &(Slot, Expr)| {
                (fixed.iter()).any(|fixed| fixed.as_slot() == Some(*slot) || *fixed == key)
            };
            return aggregate.keys.iter().all(is_fixed);
        }
        _ => return false,
    };
    has_unique_key(scan, &fixed_with(&scan.conditions))
}

/// Whether the columns among these expressions include a unique key of the table.
pub(super) fn has_unique_key(scan: &Scan, fixed: &[&Expr]) -> bool {
    let fixed: Vec<_> = fixed
        .iter()
        .filter_map(|column| scan.position_of(column.as_slot()?))
        .collect();
    let is_fixed = |column: &Option<usize>| column.is_some_and(|column| fixed.contains(&column));
    let indexes = scan.table.table().indexes.iter();
    let mut unique = indexes.filter(|index| {
        index.def.unique
            && index.def.timing == Timing::Immediate
            && index.is_usable()
            && index.filter().is_none()
    });
    key_columns(&scan.table, None).iter().all(is_fixed)
        || unique.any(|index| {
            key_columns(&scan.table, Some(index))[..index.def.parts.len()]
                .iter()
                .all(is_fixed)
        })
}

/// DISTINCT of a table's columns as their groups, which the storage nodes can compute.
fn as_groups(input: &mut Plan, keys: &[Slot], needed: &SlotSet) -> Option<Plan> {
    let Plan::Scan(scan) = &*input else {
        return None;
    };
    let is_in_batches = scan.access.key_range().is_some()
        && !scan.access.ordered
        && scan.reads_first.is_none()
        && scan.access.nearest.is_none();
    let needs_more = scan
        .columns
        .iter()
        .any(|(_, slot)| needed.contains(slot) && !keys.contains(slot));
    let key = |slot: &Slot| {
        Some((
            *slot,
            Expr::slot(*slot, scan.table.columns[scan.position_of(*slot)?].ty),
        ))
    };
    let keys: Vec<_> = keys.iter().map(key).collect::<Option<_>>()?;
    let rows = scan.rows;
    (is_in_batches && !needs_more && !keys.is_empty()).then(|| {
        Plan::Aggregate(Box::new(Aggregate {
            input: take(input),
            sets: vec![(0..keys.len()).collect()],
            keys,
            calls: Vec::new(),
            groupings: Vec::new(),
            presorted: Vec::new(),
            rows,
        }))
    })
}

/// Has the parts of a condition that are the same for all rows computed once.
fn compute_once(expr: &mut Expr) {
    match &mut expr.kind {
        ExprKind::Constant(_) | ExprKind::Parameter(_) | ExprKind::Once(_) => {}
        // The executor keeps such a list in a hash table, and reads the equalities of a subquery's test.
        ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, _) => compute_once(value),
        ExprKind::Subquery(_) => {}
        _ => match expr.is_standalone() {
            true => expr.kind = ExprKind::Once(Box::new(expr.clone())),
            false => expr.each_operand_mut(&mut compute_once),
        },
    }
}

fn written_by(plan: &Plan, needed: &SlotSet) -> Vec<Slot> {
    (needed & &plan.slots()).into_iter().collect()
}

/// A cheaper operator that gives the same values in the needed slots.
fn simplified(plan: &mut Plan, needed: &SlotSet) -> Option<Plan> {
    match plan {
        Plan::Join(join) if join.kind == JoinKind::Left => {
            let is_idle = needed.is_disjoint(&join.right.slots())
                && has_one_match(join)
                && !join.right.is_volatile();
            is_idle.then(|| take(&mut join.left))
        }
        // It only fills the hidden key for a partition without one.
        Plan::Compute { input, columns } if matches!(&**input, Plan::Scan(scan) if parent_id(scan.table.table()).is_some()) =>
        {
            let is_idle = |(slot, value): &(Slot, Expr)| {
                !needed.contains(slot) && value.is_non_null_constant()
            };
            columns.iter().all(is_idle).then(|| take(input))
        }
        Plan::Distinct { input, keys } => as_groups(input, keys, needed),
        _ => None,
    }
}

impl Optimizer<'_> {
    /// `needed` has the slots that operators above this one read.
    pub(super) fn prune(&mut self, plan: &mut Plan, mut needed: SlotSet) -> Result<()> {
        while self.access_paths != AccessPaths::Off
            && let Some(simpler) = simplified(plan, &needed)
        {
            *plan = simpler;
        }
        self.keep_rows(plan);
        let mut settled = Vec::new();
        match plan {
            // A volatile function may be called only for its effect.
            Plan::Compute { input, columns }
                if columns.iter().any(|(_, value)| value.is_volatile()) =>
            {
                // A column that reads the outer row makes a lateral subquery run again for each.
                let own = input.slots();
                let is_outer = |value: &Expr| {
                    !can_fail(value) && !value.has_subquery() && !value.slots().is_subset(&own)
                };
                columns.retain(|(slot, value)| {
                    needed.contains(slot) || value.is_volatile() || is_outer(value)
                });
            }
            Plan::Compute { columns, .. } => columns.retain(|(slot, _)| needed.contains(slot)),
            Plan::Aggregate(aggregate) => aggregate.calls.retain(|call| {
                needed.contains(&call.slot) || call.arguments.iter().any(Expr::is_volatile)
            }),
            Plan::Set {
                kind: SetKind::Union,
                inputs,
                slots,
                order,
                ..
            } if order.is_empty() => {
                for input in inputs {
                    let mut columns = slots.iter();
                    input
                        .slots
                        .retain(|_| columns.next().is_some_and(|slot| needed.contains(slot)));
                }
                slots.retain(|slot| needed.contains(slot));
            }
            Plan::Scan(scan) if scan.access.is_key_lookup(&scan.table) => {}
            Plan::Scan(scan) => {
                scan.rescan = self.rescan_of(scan, &needed)?;
                settled = settled_columns(scan, &scan.access);
                settled.retain(|slot| !needed.contains(slot));
                if scan.access.nearest.is_none() && scan.access.probes.is_none() {
                    let slots = scan.columns.iter().map(|(_, slot)| *slot);
                    scan.tested_only = slots.filter(|slot| !needed.contains(slot)).collect();
                }
                scan.conditions.iter_mut().for_each(compute_once);
            }
            Plan::Filter { conditions, .. } => conditions.iter_mut().for_each(compute_once),
            Plan::Join(join) => join.conditions.iter_mut().for_each(compute_once),
            _ => {}
        }
        if let Plan::Scan(scan) = plan
            && let Some(probes) = &mut scan.access.probes
        {
            probes.output = Some(needed.clone());
        }
        for expr in plan.exprs_mut() {
            self.plan_subqueries(expr)?;
            expr.add_slots(&mut needed);
        }
        needed.extend(passed_slots(plan));
        if let Plan::Lock { locks, .. } = plan {
            needed.extend(
                locks
                    .iter()
                    .flat_map(|lock| self.identity_slots(&lock.table, &lock.slots)),
            );
        }
        match plan {
            Plan::Scan(scan) => {
                scan.columns.retain(|(_, slot)| needed.contains(slot));
                if let Some(nearest) = &mut scan.access.nearest {
                    nearest.slots = scan.columns.iter().map(|(_, slot)| *slot).collect();
                    compute_once(&mut nearest.distance);
                }
                if let Some(index) = only_index(&scan.access) {
                    let columns = scan
                        .columns
                        .iter()
                        .map(|(position, slot)| (!settled.contains(slot)).then_some(*position));
                    scan.access.entry_columns = entry_columns(&scan.table, index, columns);
                }
            }
            Plan::Host(scan) => scan.columns.retain(|(_, slot)| needed.contains(slot)),
            Plan::Shared { index, slots } => self.note_read(*index, slots, &needed),
            Plan::Sort { input, keep, .. } => *keep = written_by(input, &needed),
            Plan::Window(window) => window.keep = written_by(&window.input, &needed),
            Plan::Join(join) => {
                join.keep = written_by(&join.right, &needed);
                recurse(|| self.prune(&mut join.right, needed.clone()))?;
                needed.extend(join.right.outer_slots());
                return recurse(|| self.prune(&mut join.left, needed));
            }
            _ => {}
        }
        plan.inputs_mut()
            .into_iter()
            .try_for_each(|input| recurse(|| self.prune(input, needed.clone())))
    }
}
