//! Prepares a change whose joins call a function that must see the earlier rows, as in
//! `INSERT INTO t SELECT u.name FROM s LEFT JOIN u ON u.id = count_of_t(s.kind)`.
//!
//! Such a call decides which rows the source has, so it cannot become late work. The source is read in step with the
//! writes instead. If the call gives a key, MySQL computes that for one row, looks it up, and writes the matches before it
//! computes the next. A hash join might compute all keys first, so that join becomes a loop.

use aurora_page::ObjectId;
use aurora_sql_plan::{
    Change, ChangeKind, Comparison, Expr, ExprKind, Join, JoinKind, Plan, Slot, SlotSet, SortKey,
};
use aurora_sql_syntax::recurse;

use super::late::{Test, add_parts, has_groups, may_be_key};
use crate::bind::Binder;

/// The joins of a query, with the conditions on their rows.
fn joins_of(plan: &mut Plan) -> Option<&mut Plan> {
    match plan {
        Plan::Compute { input, .. } | Plan::Limit { input, .. } | Plan::Sort { input, .. } => {
            recurse(|| joins_of(input))
        }
        Plan::Filter { .. } | Plan::Join(_) => Some(plan),
        _ => None,
    }
}

/// The table that the outermost loop reads.
fn first_table(plan: &Plan) -> Option<ObjectId> {
    match plan {
        Plan::Scan(scan) => Some(scan.table.table().id),
        Plan::Join(join) => recurse(|| first_table(&join.left)),
        Plan::Filter { input, .. } | Plan::Compute { input, .. } | Plan::Limit { input, .. } => {
            recurse(|| first_table(input))
        }
        _ => None,
    }
}

/// The side of an `=` that computes a key from the `outer` slots with a call, for a lookup among the `inner` ones.
fn computed_key<'e>(
    condition: &'e mut Expr,
    (outer, inner): (&SlotSet, &SlotSet),
    sees_writes: Test<'_>,
) -> Option<&'e mut Expr> {
    let ExprKind::Compare(Comparison::Eq, left, right) = &mut condition.kind else {
        return None;
    };
    let is_inner = |value: &Expr| {
        let read = value.slots();
        !read.is_empty() && read.is_subset(inner) && !value.is_volatile() && !sees_writes(value)
    };
    let is_key = |key: &Expr, column: &Expr| {
        sees_writes(key) && key.slots().is_subset(outer) && is_inner(column)
    };
    match (is_key(left, right), is_key(right, left)) {
        (true, _) => Some(&mut **left),
        (_, true) => Some(&mut **right),
        _ => None,
    }
}

/// Removes the conditions that can be tested as soon as these slots are filled.
fn take_within(conditions: &mut Vec<Expr>, slots: &SlotSet) -> Vec<Expr> {
    let is_within =
        |of: &mut Expr| of.slots().is_subset(slots) && (!of.is_volatile() || may_be_key(of));
    conditions.extract_if(.., is_within).collect()
}

fn split(conditions: &mut Vec<Expr>) {
    for condition in std::mem::take(conditions) {
        add_parts(condition, conditions);
    }
}

/// Makes it a loop over its left rows, for each of which it first computes `keys`.
fn make_loop(join: &mut Join, keys: Vec<(Slot, Expr)>) {
    // The optimizer does not move the conditions of such a join.
    let early = match join.kind {
        JoinKind::Inner => take_within(&mut join.conditions, &join.left.slots()),
        _ => Vec::new(),
    };
    let (left, right) = (take(&mut join.left), take(&mut join.right));
    join.left = left.filtered(early).computing(keys);
    join.right = right.filtered(std::mem::take(&mut join.conditions));
    join.is_fixed = true;
}

fn take(plan: &mut Plan) -> Plan {
    std::mem::replace(plan, Plan::one_row())
}

fn inline(value: &mut Expr, columns: &[(Slot, Expr)]) {
    let computed = columns.iter().find(|of| value.as_slot() == Some(of.0));
    match computed {
        Some((_, computed)) => *value = computed.clone(),
        None => value.each_operand_mut(&mut |part| recurse(|| inline(part, columns))),
    }
}

/// Sorts the table of the outermost loop instead of the plan's rows, as MySQL does. Returns false if that is impossible.
fn sort_first_table(plan: &mut Plan, mut keys: Vec<SortKey>) -> bool {
    match plan {
        Plan::Compute { input, columns } => {
            for key in &mut keys {
                inline(&mut key.value, columns);
            }
            recurse(|| sort_first_table(input, keys))
        }
        Plan::Filter { input, .. } => recurse(|| sort_first_table(input, keys)),
        Plan::Join(join)
            if matches!(join.kind, JoinKind::Inner | JoinKind::Left)
                && (join.is_fixed || matches!(join.right, Plan::Scan(_))) =>
        {
            make_loop(join, Vec::new());
            recurse(|| sort_first_table(&mut join.left, keys))
        }
        Plan::Scan(_) => {
            let slots = plan.slots();
            let is_own =
                |of: &Expr| of.slots().is_subset(&slots) && !of.has_routine() && !of.is_volatile();
            let is_possible = keys.iter().all(|key| is_own(&key.value));
            *plan = take(plan).sorted(keys);
            is_possible
        }
        _ => false,
    }
}

/// Moves the sort above the joins, if there is one, to their first table. Returns false if that is impossible.
fn move_sort(plan: &mut Plan) -> bool {
    match plan {
        Plan::Compute { input, .. } | Plan::Limit { input, .. } => recurse(|| move_sort(input)),
        Plan::Sort { input, keys, .. } => {
            let keys = std::mem::take(keys);
            *plan = take(input);
            sort_first_table(plan, keys)
        }
        _ => true,
    }
}

impl Binder<'_> {
    /// Turns the joins with computed keys into loops. An inner join takes its conditions from those `above` it.
    fn fix_lookups(&mut self, plan: &mut Plan, above: &mut Vec<Expr>, sees_writes: Test<'_>) {
        match plan {
            Plan::Filter { input, conditions } => {
                split(conditions);
                recurse(|| self.fix_lookups(input, conditions, sees_writes));
            }
            Plan::Join(join) if matches!(join.kind, JoinKind::Inner | JoinKind::Left) => {
                split(&mut join.conditions);
                let mut outside = above;
                if join.kind == JoinKind::Inner {
                    let all = &join.left.slots() | &join.right.slots();
                    join.conditions.extend(take_within(outside, &all));
                    outside = &mut join.conditions;
                }
                recurse(|| self.fix_lookups(&mut join.left, outside, sees_writes));
                self.fix_lookup(join, sees_writes);
            }
            _ => {}
        }
    }

    /// Computes the keys of a join once for each outer row, if it looks them up in a table.
    fn fix_lookup(&mut self, join: &mut Join, sees_writes: Test<'_>) {
        let mut looks_up = |outer: &Plan, inner: &Plan| {
            let slots = (outer.slots(), inner.slots());
            let mut all = join.conditions.iter_mut();
            matches!(inner, Plan::Scan(_))
                && outer.outer_slots().is_empty()
                && all.any(|of| computed_key(of, (&slots.0, &slots.1), sees_writes).is_some())
        };
        if !looks_up(&join.left, &join.right) {
            if join.kind != JoinKind::Inner || !looks_up(&join.right, &join.left) {
                return;
            }
            std::mem::swap(&mut join.left, &mut join.right);
        }
        let (outer, inner, mut keys) = (join.left.slots(), join.right.slots(), Vec::new());
        for condition in &mut join.conditions {
            if let Some(key) = computed_key(condition, (&outer, &inner), sees_writes) {
                let slot = self.new_slot("key");
                let result = Expr::slot(slot, key.ty).with_shape(key.shape);
                keys.push((slot, std::mem::replace(key, result)));
            }
        }
        make_loop(join, keys);
    }

    /// Returns whether the source of a change with one target must be read in step, and prepares it for that. MySQL
    /// collects the rows first if they come from the target, unless it changes the rows of its outermost loop in place.
    /// `routines` are those that may see its writes.
    pub(super) fn prepare_in_step(&mut self, change: &mut Change, routines: &[u32]) -> bool {
        // MySQL calls a deterministic function only once if its arguments are constant.
        let is_call = |part: &Expr| {
            matches!(&part.kind, ExprKind::Routine(call, _) if routines.contains(&call.object.oid))
                && (part.is_volatile_routine() || !part.slots().is_empty())
        };
        let sees_writes = &|expr: &Expr| expr.contains(&is_call);
        let (table, mut source) = (&change.target.table, change.source.plan.clone());
        let Some(joins) = joins_of(&mut source) else {
            return false;
        };
        let (mut has_join, mut has_call, mut target_scans) = (false, false, 0);
        joins.walk(&mut |plan| match plan {
            Plan::Join(join) => {
                has_join = true;
                has_call |= join.conditions.iter().any(sees_writes);
            }
            Plan::Filter { conditions, .. } => has_call |= conditions.iter().any(sees_writes),
            Plan::Scan(scan) => {
                target_scans += usize::from(scan.table.table().id == table.table().id)
            }
            _ => {}
        });
        if !has_join || !has_call || has_groups(joins) {
            return false;
        }
        self.fix_lookups(joins, &mut Vec::new(), sees_writes);
        let is_in_place = target_scans == 1 && first_table(joins) == Some(table.table().id);
        let is_in_step = match &change.kind {
            ChangeKind::Insert { .. } => target_scans == 0,
            ChangeKind::Update { assignments, .. } => {
                is_in_place && assignments.iter().all(|(at, _)| !table.key().contains(at))
            }
            ChangeKind::Delete { .. } => is_in_place,
            _ => false,
        };
        if !is_in_step || !move_sort(&mut source) {
            return false;
        }
        change.source.plan = source;
        true
    }
}
