//! Splits, rewrites and classifies conditions.

use aurora_datum::{Datum, Type, Volatility};
use aurora_page::TIME_US_END;
use aurora_sql_plan::{Comparison, Expr, ExprKind, Plan, Slot, SlotSet, substitute};
use aurora_sql_syntax::recurse;

use crate::optimize::scans::facts::is_indexed;
pub(super) use aurora_sql_plan::equality;

/// An OR of more equalities is tested through a hash table.
const EQUALITIES_MAX: usize = 8;

/// Adds the parts of a condition that must all be true.
pub(super) fn split(condition: Expr, parts: &mut Vec<Expr>) {
    match condition.kind {
        ExprKind::And(operands) => operands
            .into_iter()
            .for_each(|operand| recurse(|| split(operand, parts))),
        ExprKind::Or(branches) => split_branches(branches, parts),
        ExprKind::Constant(Datum::Bool(true)) => {}
        _ => parts.push(on_dates(&condition).unwrap_or(condition)),
    }
}

pub(super) fn split_all(conditions: Vec<Expr>) -> Vec<Expr> {
    let mut parts = Vec::new();
    conditions
        .into_iter()
        .for_each(|condition| split(condition, &mut parts));
    parts
}

/// `a AND b OR a AND c` is `a AND (b OR c)`. The common part is often the condition of a join.
fn split_branches(branches: Vec<Expr>, parts: &mut Vec<Expr>) {
    let mut branches: Vec<Vec<Expr>> = branches
        .into_iter()
        .map(|branch| recurse(|| split_all(vec![branch])))
        .collect();
    let is_common =
        |part: &&Expr| branches.iter().all(|branch| branch.contains(part)) && !part.is_volatile();
    let common: Vec<Expr> = branches
        .first()
        .into_iter()
        .flatten()
        .filter(is_common)
        .cloned()
        .collect();
    branches
        .iter_mut()
        .for_each(|branch| branch.retain(|part| !common.contains(part)));
    parts.extend(common);
    if let Some(lists) = as_lists(&branches) {
        parts.extend(lists);
    } else if branches.iter().all(|branch| !branch.is_empty()) {
        parts.push(Expr::any(branches.into_iter().map(Expr::all).collect()));
    }
}

/// Writes a long `a = 1 AND b = 2 OR a = 3 AND b = 4 OR ...` as a list of rows for `(a, b)`. The fields of rows are equal if
/// both are null, so a list for each field comes first. The storage nodes can test those.
fn as_lists(branches: &[Vec<Expr>]) -> Option<Vec<Expr>> {
    let first = branches
        .first()
        .filter(|_| branches.len() > EQUALITIES_MAX)?;
    let fields = first
        .iter()
        .map(|part| Some(equal_to_value(part)?.0.clone()));
    let fields: Vec<Expr> = fields.collect::<Option<_>>()?;
    if (1..fields.len()).any(|place| fields[..place].contains(&fields[place])) {
        return None;
    }
    let row_of = |branch: &Vec<Expr>| {
        let value = |field: &Expr| {
            let value = value_in(branch, field)?;
            field.ty.element().is_none().then(|| value.clone())
        };
        let row = fields.iter().map(value).collect::<Option<Vec<_>>>();
        row.filter(|row| branch.len() == fields.len() && !row.is_empty())
    };
    let rows: Vec<Vec<Expr>> = branches.iter().map(row_of).collect::<Option<_>>()?;
    let column = |(place, field): (usize, &Expr)| {
        among(
            field.clone(),
            rows.iter().map(|row| row[place].clone()).collect(),
        )
    };
    let mut lists: Vec<Expr> = fields
        .iter()
        .enumerate()
        .map(column)
        .collect::<Option<_>>()?;
    if fields.len() > 1 {
        let names: std::sync::Arc<[String]> = (1..=fields.len())
            .map(|number| format!("f{number}"))
            .collect();
        let record = |values| Expr::new(ExprKind::Record(names.clone(), values), Type::Record);
        lists.push(among(
            record(fields),
            rows.into_iter().map(record).collect(),
        )?);
    }
    Some(lists)
}

fn among(value: Expr, items: Vec<Expr>) -> Option<Expr> {
    let list = Expr::new(ExprKind::Array(items), value.ty.array()?);
    Some(value.equal_to_any(list))
}

/// The lists that an OR implies for the columns that each branch fixes. `a = 1 AND b > 2 OR a = 3` implies `a IN (1, 3)`.
pub(super) fn implied_lists(condition: &Expr) -> Vec<Expr> {
    let ExprKind::Or(branches) = &condition.kind else {
        return Vec::new();
    };
    let branches = Vec::from_iter(
        branches
            .iter()
            .map(|branch| split_all(vec![branch.clone()])),
    );
    let list_for = |(field, _): (&Expr, &Expr)| {
        let values = branches.iter().map(|branch| {
            let value = value_in(branch, field)?;
            Some(value.clone()).filter(|value| is_plain(value) && value.ty == field.ty)
        });
        among(field.clone(), values.collect::<Option<_>>()?)
    };
    let first = branches
        .first()
        .into_iter()
        .flatten()
        .filter_map(equal_to_value);
    first
        .filter(|(field, _)| is_plain(field))
        .filter_map(list_for)
        .collect()
}

/// Adds the bounds that several ORs imply. The ranges of a key come from only one OR, so a stretch of a composite key that
/// is written with one for each end would otherwise be read from the key's start.
pub(super) fn add_implied_bounds(conditions: &mut Vec<Expr>) {
    let is_choice = |of: &&Expr| matches!(of.kind, ExprKind::Or(_));
    if conditions.iter().filter(is_choice).count() < 2 {
        return;
    }
    for bound in Vec::from_iter(conditions.iter().filter_map(implied_bound)) {
        if !conditions.contains(&bound) {
            conditions.push(bound);
        }
    }
}

/// `a > 1 OR a = 1 AND b > 2` implies `a >= 1`.
fn implied_bound(condition: &Expr) -> Option<Expr> {
    let ExprKind::Or(branches) = &condition.kind else {
        return None;
    };
    let (strict, field, value) = branches.iter().find_map(|branch| match &branch.kind {
        ExprKind::Compare(strict @ (Comparison::Gt | Comparison::Lt), field, value) => {
            Some((*strict, field, value))
        }
        _ => None,
    })?;
    let loose = match strict {
        Comparison::Gt => Comparison::Ge,
        _ => Comparison::Le,
    };
    let implies = |part: &Expr| {
        matches!(&part.kind, ExprKind::Compare(own, left, right)
            if [strict, loose, Comparison::Eq].contains(own) && left == field && right == value)
    };
    let holds = field.collated().unwrap_or(field).as_slot().is_some()
        && value.is_standalone()
        && !can_fail(value.collated().unwrap_or(value))
        && (branches.iter()).all(|branch| split_all(vec![branch.clone()]).iter().any(implies));
    holds.then(|| Expr::compare(loose, (**field).clone(), (**value).clone()))
}

/// Whether it is a scalar that is safe to compute without the conditions that precede it.
fn is_plain(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Cast(operand) if matches!(expr.ty, Type::Text | Type::Name) => !can_fail(operand),
        _ => !can_fail(expr) && expr.ty.element().is_none(),
    }
}

/// The two sides of an equality between what a row has and a standalone value.
fn equal_to_value(condition: &Expr) -> Option<(&Expr, &Expr)> {
    let ExprKind::Compare(Comparison::Eq, left, right) = &condition.kind else {
        return None;
    };
    let (field, value) = if right.is_standalone() {
        (left, right)
    } else {
        (right, left)
    };
    let is_plain = !field.is_standalone() && !field.is_volatile() && !field.has_subquery();
    (is_plain && value.is_standalone()).then_some((field, value))
}

/// The value that a branch of an OR requires of a field.
fn value_in<'e>(branch: &'e [Expr], field: &Expr) -> Option<&'e Expr> {
    let mut equalities = branch.iter().filter_map(equal_to_value);
    equalities.find_map(|(own, value)| (own == field).then_some(value))
}

/// Compares a date column with a constant midnight as dates, so that an index on it applies.
fn on_dates(condition: &Expr) -> Option<Expr> {
    let ExprKind::Compare(comparison, left, right) = &condition.kind else {
        return None;
    };
    match (&left.kind, &right.kind) {
        (ExprKind::Cast(date), ExprKind::Constant(Datum::Timestamp(us)))
            if date.ty == Type::Date && us % TIME_US_END == 0 =>
        {
            let day = Datum::Date(i32::try_from(us / TIME_US_END).ok()?);
            Some(Expr::compare(
                *comparison,
                (**date).clone(),
                Expr::constant(day, Type::Date),
            ))
        }
        _ => None,
    }
}

/// What an OR of conditions on several tables implies for the one with these slots.
pub(super) fn implied_for(condition: &Expr, slots: &SlotSet) -> Option<Expr> {
    let ExprKind::Or(branches) = &condition.kind else {
        return None;
    };
    let own_part = |branch: &Expr| {
        let mut parts = split_all(vec![branch.clone()]);
        parts.retain(|part| {
            part.slots().is_subset(slots) && !part.has_subquery() && !can_fail(part)
        });
        (!parts.is_empty()).then(|| Expr::all(parts))
    };
    branches
        .iter()
        .map(own_part)
        .collect::<Option<_>>()
        .map(Expr::any)
}

pub(super) fn can_fail(expr: &Expr) -> bool {
    expr.contains(&|part| {
        matches!(
            part.kind,
            ExprKind::Call(..) | ExprKind::Routine(..) | ExprKind::Cast(_) | ExprKind::Modify(..)
        )
    })
}

/// Removes the conditions that may be tested before the operator that writes `above` has run.
pub(super) fn take_independent(conditions: &mut Vec<Expr>, above: &SlotSet) -> Vec<Expr> {
    conditions
        .extract_if(.., |condition| {
            condition.slots().is_disjoint(above) && !condition.is_volatile()
        })
        .collect()
}

/// Removes the conditions that read the slots `own` only through those of `keys` that are collation keys. Each has one
/// result for all rows that are equal in the keys.
pub(super) fn take_on_collation_keys(
    conditions: &mut Vec<Expr>,
    keys: &[&Expr],
    own: &SlotSet,
) -> Vec<Expr> {
    fn is_decided(expr: &Expr, keys: &[&Expr], own: &SlotSet) -> bool {
        if expr.collated().is_some() && keys.contains(&expr) {
            return true;
        }
        let mut all = expr.as_slot().is_none_or(|slot| !own.contains(&slot));
        expr.each_operand(&mut |operand| all = all && is_decided(operand, keys, own));
        all
    }
    conditions
        .extract_if(.., |condition| {
            is_decided(condition, keys, own)
                && !condition.has_subquery()
                && !condition.is_volatile()
        })
        .collect()
}

/// Conditions do not grow beyond the size of one computed column each time they pass an operator.
fn is_cheap_to_repeat(value: &Expr) -> bool {
    let mut operands_are_leaves = true;
    value.each_operand(&mut |operand| operand.each_operand(&mut |_| operands_are_leaves = false));
    let mut slots_read = 0;
    value.each_operand(&mut |operand| slots_read += usize::from(operand.as_slot().is_some()));
    operands_are_leaves
        && slots_read <= 1
        && !value.has_routine()
        && !value.has_subquery()
        && !value.is_volatile()
}

/// Removes the conditions that can be tested before `columns` are computed, and rewrites them for that.
pub(super) fn take_through(
    conditions: &mut Vec<Expr>,
    columns: &[(Slot, Expr)],
    input: &Plan,
    mut blocked: SlotSet,
) -> Vec<Expr> {
    if conditions.is_empty() {
        return Vec::new();
    }
    blocked.extend(
        columns
            .iter()
            .filter(|(_, value)| !is_cheap_to_repeat(value) && !is_indexed(input, value))
            .map(|(slot, _)| *slot),
    );
    let mut moved = take_independent(conditions, &blocked);
    // An OR that has to stay may still imply something about the other columns.
    let has_effects = columns.iter().any(|(_, value)| value.is_volatile());
    let ors = (conditions.iter()).filter(|of| matches!(of.kind, ExprKind::Or(_)) && !has_effects);
    moved.extend(ors.filter_map(|of| implied_for(of, &(&of.slots() - &blocked))));
    moved
        .iter_mut()
        .for_each(|condition| substitute(condition, columns));
    moved
}

/// Whether a condition may give another result each time that it is tested on a row. A subquery that reads no outer row
/// runs once, so it does not count.
pub(super) fn varies_by_row(condition: &Expr) -> bool {
    let mut varies = match &condition.kind {
        ExprKind::Subquery(of) => {
            of.query.plan.is_volatile()
                && (!of.query.plan.outer_slots().is_empty() || of.query.plan.reads_user_variable())
        }
        _ => condition.own_volatility() == Volatility::Volatile,
    };
    condition.each_operand(&mut |operand| varies = varies || varies_by_row(operand));
    varies
}
