//! Finds the conditions that a scan need not test, because every row in its range meets them.
//!
//! In `SELECT name FROM t WHERE id BETWEEN 5 AND 104`, no row is tested and `id` is not even decoded.

use aurora_sql_plan::{Comparison, Expr, ExprKind, Range, Restriction, Scan, Slot, SlotSet};
use smallvec::SmallVec;

/// What remains to be done for each row.
pub(super) struct RowTests<'p> {
    pub conditions: Vec<&'p Expr>,
    /// The slots that only the other conditions read.
    pub unread: SmallVec<[Slot; 4]>,
}

/// The conditions that an index's entries must pass, if their range has settled the others.
#[inline]
pub(super) fn entry_tests(scan: &Scan) -> Option<RowTests<'_>> {
    let places = scan
        .access
        .entry_columns
        .as_ref()
        .filter(|all| all.contains(&None))?;
    let absent = scan
        .columns
        .iter()
        .zip(places)
        .filter(|(_, place)| place.is_none());
    let absent = SlotSet::from_iter(absent.map(|((_, slot), _)| *slot));
    let conditions = scan.conditions.iter();
    Some(RowTests {
        conditions: Vec::from_iter(conditions.filter(|of| of.slots().is_disjoint(&absent))),
        unread: SmallVec::new(),
    })
}

/// The conditions that the rows of one range of the primary key must pass, if that range has settled the others.
///
/// A range may cover more than its restrictions allow: it rounds a decimal, and ignores a value that fails to compute
/// together with all later parts. So only integers that need no computing count.
pub(super) fn key_tests(scan: &Scan) -> Option<RowTests<'_>> {
    let range = scan.access.key_range().filter(|range| range.depth() > 0)?;
    let is_given = |restriction: &Restriction| match restriction {
        Restriction::Compare(_, value) => matches!(
            value.kind,
            ExprKind::Constant(_) | ExprKind::Parameter(_) | ExprKind::Slot(_)
        ),
        _ => false,
    };
    if !range.points.iter().chain(&range.bounds).all(is_given) {
        return None;
    }
    let conditions = scan.conditions.iter();
    let conditions = Vec::from_iter(conditions.filter(|of| !is_settled(scan, range, of)));
    if conditions.len() == scan.conditions.len() {
        return None;
    }
    let mut tested = SlotSet::new();
    conditions.iter().for_each(|of| of.add_slots(&mut tested));
    let unread = scan.tested_only.iter().copied();
    Some(RowTests {
        conditions,
        unread: unread.filter(|slot| !tested.contains(slot)).collect(),
    })
}

/// Whether a condition is one of the range's comparisons of integers.
fn is_settled(scan: &Scan, range: &Range, condition: &Expr) -> bool {
    let ExprKind::Compare(comparison, left, right) = &condition.kind else {
        return false;
    };
    let schema = &scan.table.table().schema;
    let restrictions_of = |column: &Expr| {
        let position = scan.position_of(column.as_slot()?)?;
        let mut parts = schema.key().iter();
        let place = parts.position(|part| usize::from(part.column) == position)?;
        scan.table.columns[position].stored.int_range()?;
        match place == range.points.len() {
            true => Some(&range.bounds[..]),
            false => range.points.get(place..=place),
        }
    };
    let is_in_range = |comparison: Comparison, column: &Expr, value: &Expr| {
        let is_same = |own: &Restriction| matches!(own, Restriction::Compare(how, own) if *how == comparison && own == value);
        restrictions_of(column).is_some_and(|all| all.iter().any(is_same))
    };
    left.ty.is_integer()
        && right.ty.is_integer()
        && (is_in_range(*comparison, left, right)
            || is_in_range(comparison.mirrored(), right, left))
}
