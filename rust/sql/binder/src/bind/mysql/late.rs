//! Finds the expressions of a change that must see its earlier rows, as in `INSERT INTO t VALUES (next_no()), (next_no())`.
//!
//! A change reads and locks its whole source before its first write. So such expressions move from the source into its
//! [`LateWork`], unless MySQL would collect the rows first too: for a sort, for groups, or because they come from the target.

use aurora_datum::{Type, Volatility};
use aurora_engine::ReferenceAction;
use aurora_sql_catalog::{FullName, Routine, SqlTable, Trigger};
use aurora_sql_plan::{
    Change, ChangeKind, Comparison, Expr, ExprKind, JoinKind, LateWork, Plan, Slot, SlotSet,
    rejects_nulls,
};
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::recurse;

use super::types::integer;
use crate::bind::Binder;

/// Tells whether an expression can see what the statement has written, or be seen by its triggers.
pub(super) type Test<'a> = &'a dyn Fn(&Expr) -> bool;

/// The value at a position, found by bisection. The first value has the position `first`.
fn chosen(position: &Expr, first: i64, mut values: Vec<Expr>, ty: Type) -> Expr {
    if values.len() == 1 {
        return values.remove(0);
    }
    let later = values.split_off(values.len() / 2);
    let middle = first + values.len() as i64;
    let is_early = Expr::compare(Comparison::Lt, position.clone(), integer(middle));
    Expr::case(
        vec![
            is_early,
            chosen(position, first, values, ty),
            chosen(position, middle, later, ty),
        ],
        ty,
    )
}

fn uses_variable(expr: &Expr) -> bool {
    let is_of_system = |of: &Expr| matches!(&of.kind, ExprKind::Call(function, _) if function.name == "current_system_variable");
    expr.reads_user_variable() || expr.assigns_user_variable() || expr.contains(&is_of_system)
}

pub(super) fn add_parts(condition: Expr, parts: &mut Vec<Expr>) {
    match condition.kind {
        ExprKind::And(all) => all
            .into_iter()
            .for_each(|part| recurse(|| add_parts(part, parts))),
        _ => parts.push(condition),
    }
}

/// Whether it is an `=` by which a join may look rows up.
pub(super) fn may_be_key(condition: &Expr) -> bool {
    matches!(&condition.kind, ExprKind::Compare(Comparison::Eq, left, right)
        if !left.slots().is_empty() && !right.slots().is_empty())
}

/// Removes the parts of the conditions that are late. MySQL calls a deterministic function only once if its arguments are
/// constant. In a join, any function stays in a comparison with a column, which may be searched for its result.
fn take_conditions(conditions: &mut Vec<Expr>, is_late: Test<'_>, is_join: bool) -> Vec<Expr> {
    for condition in std::mem::take(conditions) {
        add_parts(condition, conditions);
    }
    let varies = |of: &Expr| matches!(of.kind, ExprKind::Routine(..)) && !of.slots().is_empty();
    conditions
        .extract_if(.., |of| {
            is_late(of)
                && (of.contains(&Expr::is_volatile_routine) || of.contains(&varies))
                && !(is_join && may_be_key(of))
        })
        .collect()
}

/// The same for the conditions at the top of a plan, and for those of its inner joins.
fn take_from_joins(plan: &mut Plan, is_late: Test<'_>) -> Vec<Expr> {
    let mut late = Vec::new();
    match plan {
        Plan::Filter { input, conditions } => {
            let is_join = matches!(**input, Plan::Join(_));
            if is_join {
                late = recurse(|| take_from_joins(input, is_late));
            }
            late.extend(take_conditions(conditions, is_late, is_join));
        }
        Plan::Join(join) if matches!(join.kind, JoinKind::Inner | JoinKind::Left) => {
            if matches!(join.left, Plan::Join(_)) {
                late = recurse(|| take_from_joins(&mut join.left, is_late));
            }
            if join.kind == JoinKind::Inner {
                late.extend(take_conditions(&mut join.conditions, is_late, true));
            }
        }
        _ => {}
    }
    late
}

/// Leaves the number of each row in a new column of a list, and returns its late columns.
fn take_values(
    rows: &mut [Vec<Expr>],
    slots: &mut Vec<Slot>,
    position: Slot,
    is_late: Test<'_>,
) -> Vec<(Slot, Expr)> {
    let (number, mut late, mut at) = (Expr::slot(position, Type::Int8), Vec::new(), 0);
    while at < slots.len() {
        if rows
            .iter()
            .any(|row| row[at].has_routine() || uses_variable(&row[at]) || is_late(&row[at]))
        {
            let values = Vec::from_iter(rows.iter_mut().map(|row| row.remove(at)));
            let ty = values[0].ty;
            late.push((slots.remove(at), chosen(&number, 0, values, ty)));
        } else {
            at += 1;
        }
    }
    slots.push(position);
    for (number, row) in (0..).zip(rows) {
        row.push(integer(number));
    }
    late
}

/// Takes the last steps out of a query. `kept` has the slots that the remaining operators above it read, and `None` stands
/// for no such operator.
fn take_steps(plan: &mut Plan, mut kept: Option<SlotSet>, is_late: Test<'_>, late: &mut LateWork) {
    match plan {
        Plan::Sort { input, keys, .. } => {
            let read = keys.iter().flat_map(|key| key.value.slots());
            kept.get_or_insert_default().extend(read);
            recurse(|| take_steps(input, kept, is_late, late));
        }
        Plan::Compute { input, columns } => {
            let mut own = Vec::new();
            for at in (0..columns.len()).rev() {
                match kept.as_mut().filter(|kept| kept.contains(&columns[at].0)) {
                    Some(kept) => columns[at].1.add_slots(kept),
                    None => own.push(columns.remove(at)),
                }
            }
            recurse(|| take_steps(input, kept, is_late, late));
            late.columns.extend(own.into_iter().rev());
        }
        _ if kept.is_none() => late.conditions = take_from_joins(plan, is_late),
        _ => {}
    }
}

/// Removes the operators at the top that have nothing left to do.
fn drop_empty_steps(plan: &mut Plan) {
    match plan {
        Plan::Compute { input, columns } if columns.is_empty() => {
            *plan = std::mem::replace(&mut **input, Plan::one_row());
            recurse(|| drop_empty_steps(plan));
        }
        Plan::Filter { input, conditions } if conditions.is_empty() => {
            *plan = std::mem::replace(&mut **input, Plan::one_row());
        }
        Plan::Limit { input, .. } | Plan::Sort { input, .. } | Plan::Compute { input, .. } => {
            recurse(|| drop_empty_steps(input));
        }
        _ => {}
    }
}

/// Calls `take` with the plan below a limit. If conditions have become late, the limit follows them.
fn below_limit(plan: &mut Plan, take: impl FnOnce(&mut Plan, bool) -> LateWork) -> LateWork {
    let Plan::Limit {
        input,
        offset,
        count,
        ..
    } = plan
    else {
        return take(plan, false);
    };
    let mut late = take(input, offset.is_some());
    if !late.conditions.is_empty() {
        late.limit = count.take();
        *plan = std::mem::replace(&mut **input, Plan::one_row());
    }
    late
}

pub(super) fn has_groups(plan: &Plan) -> bool {
    let mut found = false;
    plan.walk(&mut |part| {
        found |= matches!(part, Plan::Window(_))
            || matches!(part, Plan::Aggregate(of) if !of.keys.is_empty());
    });
    found
}

fn of_query(source: &mut Plan, is_late: Test<'_>) -> Option<LateWork> {
    let mut plan = source.clone();
    let late = below_limit(&mut plan, |plan, has_offset| {
        let mut late = LateWork::default();
        take_steps(plan, has_offset.then(SlotSet::new), is_late, &mut late);
        late
    });
    // `@n := 0` in a derived table runs once, so it does not matter when the others do.
    let follows_rows = |of: &Expr| {
        of.user_variable().is_some() || of.assigns_user_variable() && !of.slots().is_empty()
    };
    let is_needed = !late.conditions.is_empty() || late.columns.iter().any(|(_, of)| is_late(of));
    if !is_needed || has_groups(&plan) || plan.contains(&follows_rows) {
        return None;
    }
    *source = plan;
    Some(late)
}

/// Skips a sort by the primary key. Under a limit, MySQL reads in that order instead.
fn below_key_order<'p>(plan: &'p mut Plan, key: &[usize], slots: &[Slot]) -> &'p mut Plan {
    let is_in_key_order = match &*plan {
        Plan::Sort { keys, .. } => {
            let sorted = keys
                .iter()
                .map(|of| of.value.collated().unwrap_or(&of.value));
            let mut pairs = sorted.zip(key);
            pairs.all(|(value, at)| value.as_slot() == Some(slots[*at]))
        }
        _ => false,
    };
    if !is_in_key_order {
        return plan;
    }
    match plan {
        Plan::Sort { input, .. } => input,
        _ => unreachable!("only a sort has an order"),
    }
}

/// Whether a condition may become true when these slots become null.
fn may_pass_with_nulls(condition: &Expr, nulls: &SlotSet) -> bool {
    match &condition.kind {
        ExprKind::And(parts) | ExprKind::Or(parts) => {
            recurse(|| parts.iter().any(|part| may_pass_with_nulls(part, nulls)))
        }
        _ => !condition.slots().is_disjoint(nulls) && !rejects_nulls(condition, nulls),
    }
}

/// Whether an index on one of these slots can serve a condition.
fn searches(condition: &Expr, key: &SlotSet) -> bool {
    let is_key = |of: &Expr| of.as_slot().is_some_and(|slot| key.contains(&slot));
    match &condition.kind {
        ExprKind::And(parts) => recurse(|| parts.iter().any(|part| searches(part, key))),
        ExprKind::IsNull(value) => is_key(value),
        ExprKind::Compare(_, left, right) => is_key(left) && right.slots().is_empty(),
        _ => false,
    }
}

/// Makes a delete test each row after the `ON DELETE SET NULL` of the rows before it. A condition that no further row can
/// come to pass also stays in the source, where an index may serve it.
fn follow_own_actions(change: &mut Change, can_be_late: Test<'_>) {
    let (table, slots) = (&change.target.table, &change.target.slots);
    let (ChangeKind::Delete { recheck }, Some(rules)) = (&mut change.kind, &mut change.in_turn)
    else {
        return;
    };
    let actions = table.own_delete_actions();
    let nulled = Vec::from_iter(
        actions
            .filter(|of| of.def.on_delete == ReferenceAction::SetNull)
            .map(|of| SlotSet::from_iter(of.columns.iter().map(|at| slots[usize::from(*at)]))),
    );
    if nulled.is_empty() {
        return;
    }
    let is_affected =
        |of: &Expr| nulled.iter().any(|nulls| !of.slots().is_disjoint(nulls)) && can_be_late(of);
    let take = |conditions: &mut Vec<Expr>| {
        for condition in std::mem::take(conditions) {
            add_parts(condition, conditions);
        }
        Vec::from_iter(conditions.extract_if(.., |of| {
            is_affected(of) && nulled.iter().any(|nulls| may_pass_with_nulls(of, nulls))
        }))
    };
    let (is_limited, mut repeated) = (matches!(change.source.plan, Plan::Limit { .. }), Vec::new());
    let taken = below_limit(&mut change.source.plan, |plan, _| {
        // MySQL searches the foreign key's index if it can, and must then sort.
        let plan = match is_limited
            && !recheck
                .iter()
                .any(|of| nulled.iter().any(|key| searches(of, key)))
        {
            true => below_key_order(plan, &table.key(), slots),
            false => plan,
        };
        let mut late = LateWork::default();
        if let Plan::Filter { input, conditions } = plan
            && matches!(**input, Plan::Scan(_))
        {
            late.conditions = take(conditions);
            repeated.extend(conditions.iter().filter(|of| is_affected(of)).cloned());
        }
        late
    });
    if taken.conditions.is_empty() && repeated.is_empty() {
        return;
    }
    take(recheck);
    let late = rules.late.get_or_insert_default();
    late.conditions
        .splice(..0, taken.conditions.into_iter().chain(repeated));
    late.limit = late.limit.take().or(taken.limit);
    drop_empty_steps(&mut change.source.plan);
}

/// MySQL tests each row just before it changes it, unless it sorts the rows or changes the key by which it reads them.
fn of_search(change: &mut Change, is_late: Test<'_>) -> LateWork {
    let (key, slots) = (change.target.table.key(), &change.target.slots);
    let (is_update, recheck) = match &mut change.kind {
        ChangeKind::Update {
            assignments,
            recheck,
        } if assignments.iter().all(|(at, _)| !key.contains(at)) => (true, recheck),
        ChangeKind::Delete { recheck } => (false, recheck),
        _ => return LateWork::default(),
    };
    // A row that a join gives twice is tested once, so a late condition may read only that row.
    let has_join = (change.source.plan).has_operator(&|of| matches!(of, Plan::Join(_)));
    let is_of_target = |of: &Expr| of.slots().iter().all(|slot| slots.contains(slot));
    let is_late = &|of: &Expr| is_late(of) && (!has_join || is_of_target(of));
    let is_limited = matches!(change.source.plan, Plan::Limit { .. });
    let late = below_limit(&mut change.source.plan, |plan, _| {
        let plan = match is_limited && !is_update {
            true => below_key_order(plan, &key, slots),
            false => plan,
        };
        LateWork {
            conditions: take_from_joins(plan, is_late),
            ..LateWork::default()
        }
    });
    if !late.conditions.is_empty() {
        take_conditions(recheck, is_late, has_join);
    }
    late
}

impl Binder<'_> {
    /// Whether a function may behave differently once a row of the table has been written. Its body is not bound yet, so
    /// the words in it decide.
    fn may_see_writes(&self, routine: &Routine, table: &SqlTable) -> bool {
        if routine.mysql.is_none() {
            return routine.code.is_none() && routine.volatility == Volatility::Volatile;
        }
        let text = routine.source.to_lowercase();
        if routine.volatility != Volatility::Volatile {
            return text.contains("select")
                && (table.has_triggers() || text.contains(&table.short_name().to_lowercase()))
                || self.calls_function(routine, table);
        }
        table.has_triggers()
            || text.contains("select")
            || self.may_run_programs(routine, &text, table)
    }

    /// Whether a body may call a stored program, or write a table and so fire a trigger. `text` is in lower case.
    fn may_run_programs(&self, routine: &Routine, text: &str, table: &SqlTable) -> bool {
        ["call", "insert", "update", "delete", "replace"]
            .iter()
            .any(|word| text.contains(word))
            || self.calls_function(routine, table)
    }

    /// Whether a body of MySQL's dialect may call a stored function.
    fn calls_function(&self, routine: &Routine, table: &SqlTable) -> bool {
        let Some(stored) = routine
            .mysql
            .as_ref()
            .filter(|_| routine.source.contains('('))
        else {
            return false;
        };
        let is_stored = |name: FullName| {
            let objects = self.names.map(|names| &names.objects);
            objects.is_some_and(|of| of.stored_program(ProgramKind::Function, &name).is_some())
        };
        let is_program = |path: &Vec<String>| match &path[..] {
            [name] => {
                is_stored(FullName::of_stored(table.name()).sibling(name))
                    || self.program_name(path).is_ok_and(is_stored)
            }
            _ => true,
        };
        // Only a function without effects is stored with its calls.
        if routine.volatility != Volatility::Volatile {
            return stored.calls.iter().any(is_program);
        }
        match routine.program(&stored.name, None) {
            Ok(program) => (program.mysql.iter().flat_map(|of| &of.calls)).any(is_program),
            Err(_) => true,
        }
    }

    /// Whether a trigger of the table may set the time zone, itself or through another program.
    fn may_set_zone(&self, table: &SqlTable) -> bool {
        let triggers = Trigger::of_table(table.table()).unwrap_or_default();
        let mut bodies = triggers.iter().filter_map(|of| of.body.as_deref());
        bodies.any(|body| {
            let text = body.routine.source.to_lowercase();
            text.contains("time_zone") || self.may_run_programs(&body.routine, &text, table)
        })
    }

    /// The routines in the conditions of a change's source that may see its writes.
    fn routines_that_see(&self, change: &Change) -> Vec<u32> {
        let found = std::cell::RefCell::new(Vec::new());
        change.source.plan.contains(&|part| {
            if let ExprKind::Routine(call, _) = &part.kind
                && self.may_see_writes(call.routine(), &change.target.table)
            {
                found.borrow_mut().push(call.object.oid);
            }
            false
        });
        found.into_inner()
    }

    /// Moves the subqueries of a value into `computed`.
    fn take_subqueries(&mut self, value: &mut Expr, computed: &mut Vec<(Slot, Expr)>) {
        match value.kind {
            ExprKind::Subquery(_) => {
                let slot = self.new_slot("subquery");
                let result = Expr::slot(slot, value.ty).with_shape(value.shape);
                computed.push((slot, std::mem::replace(value, result)));
            }
            _ => {
                value.each_operand_mut(&mut |part| recurse(|| self.take_subqueries(part, computed)))
            }
        }
    }

    pub(super) fn separate_late_work(&mut self, change: &mut Change) {
        if self.needs.routines.is_some() {
            self.separate_late_calls(change);
        }
        let id = change.target.table.table().id;
        let is_target = |plan: &Plan| match plan {
            Plan::Scan(scan) => scan.table.table().id == id,
            _ => matches!(plan, Plan::Shared { .. }),
        };
        follow_own_actions(change, &|of| {
            !of.has_operator(&is_target) && !of.is_volatile()
        });
    }

    fn separate_late_calls(&mut self, change: &mut Change) {
        let tables = Vec::from_iter(change.targets().map(|(target, _)| target.table.clone()));
        let position = self.new_slot("row");
        let sets_zone = tables.iter().any(|table| self.may_set_zone(table));
        let may_read_zone = |of: &Expr| matches!(&of.kind, ExprKind::Call(function, _) if function.volatility != Volatility::Immutable);
        let is_late = |expr: &Expr| {
            sets_zone && expr.contains(&may_read_zone) || tables.iter().any(|table| {
                table.has_triggers() && uses_variable(expr)
                    || expr.contains(&|part| {
                        matches!(&part.kind, ExprKind::Routine(call, _) if self.may_see_writes(call.routine(), table))
                    })
            })
        };
        let is_target = |plan: &Plan| matches!(plan, Plan::Scan(scan) if tables.iter().any(|of| scan.table.table().id == of.table().id));
        // A subquery must not see the statement's writes.
        let shares_target = self
            .shared
            .iter()
            .any(|of| of.plan.has_operator(&is_target));
        let reads_target =
            |expr: &Expr| expr.has_operator(&is_target) || shares_target && expr.has_subquery();
        let assigned = |test: Test<'_>| {
            change.targets().any(|(_, kind)| {
                matches!(kind, ChangeKind::Update { assignments, .. } if assignments.iter().any(|(_, value)| test(value)))
            })
        };
        let (assigns_late, assigns_from_target) = (assigned(&is_late), assigned(&reads_target));
        let rereads_target = shares_target || change.source.plan.contains(&reads_target);
        let mut late = match (&change.kind, &mut change.source.plan) {
            _ if tables.len() > 1 => assigns_late.then(LateWork::default),
            (ChangeKind::Insert { .. }, plan) if shares_target || plan.has_operator(&is_target) => {
                None
            }
            (ChangeKind::Insert { .. }, Plan::Values { rows, slots }) => {
                (rows.len() > 1 && rows.iter().flatten().any(is_late)).then(|| LateWork {
                    columns: take_values(rows, slots, position, &is_late),
                    ..LateWork::default()
                })
            }
            (ChangeKind::Insert { .. }, plan) => of_query(plan, &is_late),
            _ => Some(of_search(change, &|of| is_late(of) && !reads_target(of)))
                .filter(|late| assigns_late || !late.conditions.is_empty()),
        };
        if late.is_some() {
            drop_empty_steps(&mut change.source.plan);
        }
        let routines = self.routines_that_see(change);
        if tables.len() == 1
            && !(routines.is_empty() || rereads_target || assigns_from_target)
            && self.prepare_in_step(change, &routines)
        {
            late.get_or_insert_default().is_in_step = true;
        }
        let (Some(rules), true) = (&mut change.in_turn, late.is_some()) else {
            return;
        };
        rules.late = late;
        if assigns_from_target {
            let mut computed = Vec::new();
            let others = rules.others.iter_mut().map(|(_, kind)| kind);
            for kind in others.chain([&mut change.kind]) {
                if let ChangeKind::Update { assignments, .. } = kind {
                    for (_, value) in assignments {
                        self.take_subqueries(value, &mut computed);
                    }
                }
            }
            let plan = std::mem::replace(&mut change.source.plan, Plan::one_row());
            change.source.plan = plan.computing(computed);
        }
    }
}
