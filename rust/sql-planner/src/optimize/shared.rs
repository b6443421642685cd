//! Moves a WITH query that is read once to its reader, so that conditions and limits reach it.

use std::collections::BTreeMap;

use aurora_datum::Type;

use crate::optimize::take;
use crate::plan::{Action, Change, Expr, ExprKind, Plan, Query, Statement};
use crate::recurse;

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
            // Nothing asks for the type of a value that is only copied.
            let copies = reader
                .own_slots()
                .into_iter()
                .zip(own.iter().map(|slot| Expr::slot(*slot, Type::Unknown)));
            *reader = take(&mut plan).computing(copies.collect());
        });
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
