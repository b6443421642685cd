//! Chooses the key or index range that a scan reads, and lets an index stand in for a sort.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Index, IndexSource};

use crate::bind::covers;
use crate::catalog::collated_column;
use crate::execute::SMALL_TABLE_ROWS;
use crate::optimize::Optimizer;
use crate::optimize::estimate::{UNKNOWN_SHARE, is_quick, list_length};
use crate::plan::{
    Access, Bound, Comparison, Expr, ExprKind, JoinKind, Plan, Quantifier, Scan, Slot, SlotSet,
    SortKey,
};

// Costs, in rows of a range of the primary key.
const SEEK_COST: f64 = 12.0;
const INDEX_ROW_COST: f64 = 4.0;
/// A large table is read in batches, and filtered where it is stored.
const BATCH_ROW_COST: f64 = 0.05;

fn whole_table_cost(rows: f64) -> f64 {
    rows.min(SMALL_TABLE_ROWS) + rows * BATCH_ROW_COST
}

/// A column, or its collation key.
#[derive(Clone, Copy, PartialEq)]
struct Part {
    column: usize,
    is_collated: bool,
}

impl Part {
    fn plain(column: u16) -> Part {
        Part {
            column: column.into(),
            is_collated: false,
        }
    }

    fn is(self, scan: &Scan, expr: &Expr) -> bool {
        let column = if self.is_collated {
            expr.collated()
        } else {
            Some(expr)
        };
        let slot = column.and_then(Expr::as_slot);
        slot.is_some_and(|slot| scan.columns.contains(&(self.column, slot)))
    }
}

/// The primary key or an index.
struct Path {
    index: Option<Arc<Index>>,
    /// The columns by which it is ordered, and whether each descends.
    parts: Vec<(Part, bool)>,
    /// How many of them are its own. The primary key follows those of an index.
    own: usize,
    is_unique: bool,
}

fn paths(scan: &Scan) -> Vec<Path> {
    let table = scan.table.table();
    let key: Vec<_> = table
        .schema
        .key()
        .iter()
        .map(|part| (Part::plain(part.column), part.descending))
        .collect();
    let mut paths = vec![Path {
        index: None,
        parts: key.clone(),
        own: key.len(),
        is_unique: true,
    }];
    let column = |slot: Slot| {
        scan.columns
            .iter()
            .find(|(_, own)| *own == slot)
            .map(|(position, _)| *position)
    };
    let has_all_rows = |index: &Index| covers(&scan.table, index, &scan.conditions, &column);
    for index in table
        .indexes
        .iter()
        .filter(|index| index.is_ready() && has_all_rows(index))
    {
        let plain = index
            .parts()
            .map_while(|(source, descending)| match source {
                IndexSource::Column(position) => Some((Part::plain(*position), descending)),
                IndexSource::Expr(_) => {
                    let column = collated_column(source)?;
                    Some((
                        Part {
                            column,
                            is_collated: true,
                        },
                        descending,
                    ))
                }
            });
        let mut parts: Vec<_> = plain.collect();
        let (own, is_whole) = (parts.len(), parts.len() == index.def.parts.len());
        let rest: Vec<_> = key
            .iter()
            .filter(|(column, _)| is_whole && parts.iter().all(|(known, _)| known != column))
            .copied()
            .collect();
        parts.extend(rest);
        paths.push(Path {
            index: Some(index.clone()),
            parts,
            own,
            is_unique: is_whole && index.def.unique,
        });
    }
    for path in &mut paths {
        let native = path
            .parts
            .iter()
            .take_while(|(part, _)| scan.table.columns[part.column].is_searchable())
            .count();
        path.is_unique &= native >= path.own;
        path.own = path.own.min(native);
        path.parts.truncate(native);
    }
    paths
}

/// What a condition says about one column, in values that are known before the scan starts.
enum Restriction<'e> {
    Compare(Comparison, &'e Expr),
    Any(&'e Expr),
}

/// The value is computed for the range and again for the condition, so it must be repeatable and cheap.
fn restriction<'e>(condition: &'e Expr, own: &SlotSet) -> Option<(&'e Expr, Restriction<'e>)> {
    let is_column = |expr: &Expr| {
        let slot = expr.collated().unwrap_or(expr).as_slot();
        slot.is_some_and(|slot| own.contains(&slot))
    };
    let is_known =
        |expr: &Expr| expr.slots().is_disjoint(own) && !expr.is_volatile() && !expr.has_subquery();
    match &condition.kind {
        ExprKind::Compare(comparison, left, right) if is_column(left) && is_known(right) => {
            Some((left, Restriction::Compare(*comparison, right)))
        }
        ExprKind::Compare(comparison, left, right) if is_column(right) && is_known(left) => {
            Some((right, Restriction::Compare(comparison.mirrored(), left)))
        }
        ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, array)
            if is_column(value) && is_known(array) =>
        {
            Some((value, Restriction::Any(array)))
        }
        _ => None,
    }
}

/// Whether the primary key or an index of a scan in the plan begins with the column of this slot.
pub(super) fn is_indexed(plan: &Plan, slot: Slot) -> bool {
    let mut found = false;
    plan.walk(&mut |plan| {
        if let Plan::Scan(scan) = plan {
            found |= paths(scan).iter().any(|path| {
                path.parts.first().is_some_and(|(part, _)| {
                    !part.is_collated && scan.columns.contains(&(part.column, slot))
                })
            });
        }
    });
    found
}

/// The cheapest way to read a scan.
pub(super) struct Choice {
    pub access: Access,
    pub cost: f64,
    /// The rows in the range.
    pub rows: f64,
    /// Whether it has at most one.
    pub is_unique: bool,
}

impl Optimizer<'_> {
    /// `more` are conditions that hold besides those of the scan.
    pub(super) fn choose_access(&self, scan: &Scan, table_rows: f64, more: &[Expr]) -> Choice {
        let whole = Choice {
            access: Access::default(),
            cost: whole_table_cost(table_rows),
            rows: table_rows,
            is_unique: false,
        };
        // A range of the primary key never loses: it may be far shorter than its estimate.
        self.best_range(scan, table_rows, more)
            .filter(|best| best.access.index.is_none() || best.cost < table_rows * 1.5)
            .unwrap_or(whole)
    }

    fn best_range(&self, scan: &Scan, table_rows: f64, more: &[Expr]) -> Option<Choice> {
        let ranges = paths(scan)
            .into_iter()
            .map(|path| self.range_of(scan, &path, table_rows, more));
        let ranges = ranges.filter(|choice| choice.access.is_restricted());
        ranges.min_by(|a, b| a.cost.total_cmp(&b.cost))
    }

    /// Chooses between an index and the whole table by the sample, if the range of the index is constant.
    pub(super) fn access_by_sample(&self, scan: &Scan, table_rows: f64) -> Result<Option<Access>> {
        let Some(Choice { access, .. }) = self.best_range(scan, table_rows, &[]) else {
            return Ok(None);
        };
        let ends = access.low.iter().chain(&access.high).map(|end| &end.value);
        let values: Vec<&Expr> = access.equal.iter().chain(&access.any).chain(ends).collect();
        let is_constant = |value: &&Expr| is_quick(value) && value.slots().is_empty();
        if access.index.is_none() || !values.iter().all(is_constant) {
            return Ok(None);
        }
        let own = scan.columns.iter().map(|(_, slot)| *slot).collect();
        let is_bound = |condition: &&Expr| match restriction(condition, &own) {
            Some((_, Restriction::Compare(_, value) | Restriction::Any(value))) => {
                values.contains(&value)
            }
            None => false,
        };
        let bounds: Vec<_> = scan.conditions.iter().filter(is_bound).collect();
        // The cost of the index is left out, because a scan must give these rows too, and the sample is coarse.
        let is_narrow = table_rows * self.scan_share(scan, &bounds)? < whole_table_cost(table_rows);
        Ok(Some(if is_narrow { access } else { Access::default() }))
    }

    fn range_of(&self, scan: &Scan, path: &Path, table_rows: f64, more: &[Expr]) -> Choice {
        let own = scan.columns.iter().map(|(_, slot)| *slot).collect();
        let restrictions: Vec<_> = scan
            .conditions
            .iter()
            .chain(more)
            .filter_map(|condition| restriction(condition, &own))
            .collect();
        let (mut access, mut rows, mut seeks) = (
            Access {
                index: path.index.clone(),
                ..Access::default()
            },
            table_rows,
            1.0,
        );
        for (part, _) in &path.parts[..path.own] {
            let on_column = || {
                restrictions
                    .iter()
                    .filter(|(column, _)| part.is(scan, column))
            };
            let equal = on_column().find_map(|(column, restriction)| match restriction {
                Restriction::Compare(Comparison::Eq, value) => Some((column, value)),
                _ => None,
            });
            if let Some((column, value)) = equal {
                access.equal.push((*value).clone());
                rows /= self.distinct(column);
                continue;
            }
            if let Some((column, Restriction::Any(array))) =
                on_column().find(|(_, restriction)| matches!(restriction, Restriction::Any(_)))
            {
                (access.any, seeks) = (Some((*array).clone()), list_length(array));
                rows *= seeks / self.distinct(column);
                break;
            }
            for (_, restriction) in
                on_column().filter(|_| scan.table.columns[part.column].is_native())
            {
                let (side, value, inclusive) = match restriction {
                    Restriction::Compare(is @ (Comparison::Gt | Comparison::Ge), value) => {
                        (&mut access.low, value, *is == Comparison::Ge)
                    }
                    Restriction::Compare(is @ (Comparison::Lt | Comparison::Le), value) => {
                        (&mut access.high, value, *is == Comparison::Le)
                    }
                    _ => continue,
                };
                if side.is_none() {
                    *side = Some(Bound {
                        value: (*value).clone(),
                        inclusive,
                    });
                    rows *= UNKNOWN_SHARE;
                }
            }
            break;
        }
        let is_unique = path.is_unique && access.equal.len() == path.own;
        rows = if is_unique { 1.0 } else { rows.max(1.5) };
        let row_cost = if path.index.is_some() {
            INDEX_ROW_COST
        } else {
            1.0
        };
        Choice {
            access,
            cost: seeks * SEEK_COST + rows * row_cost,
            rows,
            is_unique,
        }
    }

    /// Makes a plan give its rows in an order, if an index has them so. With a limit, that is worth a full index scan.
    pub(super) fn provide_order(
        &self,
        plan: &mut Plan,
        keys: &[SortKey],
        is_limited: bool,
    ) -> bool {
        let scan = match plan {
            Plan::Compute { input, .. } | Plan::Filter { input, .. } => {
                return crate::recurse(|| self.provide_order(input, keys, is_limited));
            }
            Plan::Join(join) if join.kind != JoinKind::Full => {
                return crate::recurse(|| self.provide_order(&mut join.left, keys, is_limited));
            }
            Plan::Scan(scan) => scan,
            _ => return false,
        };
        let may_switch = is_limited && scan.access.equal.is_empty() && scan.access.any.is_none();
        for path in paths(scan) {
            let is_current = path.index == scan.access.index && scan.access.is_restricted();
            let access = self.range_of(scan, &path, 1.0, &[]).access;
            let is_as_narrow = is_limited
                && !access.equal.is_empty()
                && access.equal.len() >= scan.access.equal.len();
            if (is_current || may_switch || is_as_narrow)
                && access.any.is_none()
                && let Some((reverse, moves_nulls)) =
                    direction(scan, &path, access.equal.len(), keys)
            {
                scan.access = Access {
                    ordered: true,
                    reverse,
                    moves_nulls,
                    ..access
                };
                return true;
            }
        }
        false
    }
}

/// Whether a path must be read backwards to give an order, and whether its nulls must be moved; `None` if it cannot give
/// it. Its first `fixed` columns are constant.
fn direction(scan: &Scan, path: &Path, fixed: usize, keys: &[SortKey]) -> Option<(bool, bool)> {
    let (constant, varying) = path.parts.split_at(fixed);
    let (mut parts, mut reverse, mut moves_nulls) = (varying.iter(), None, false);
    for key in keys {
        if constant.iter().any(|(part, _)| part.is(scan, &key.value)) {
            continue;
        }
        let (part, descending) = parts.next()?;
        let column = &scan.table.columns[part.column];
        if !part.is(scan, &key.value) || !column.is_native() {
            return None;
        }
        // The engine sorts null as the smallest value.
        let nulls_agree = !column.nullable || key.nulls_first != key.descending;
        let backwards = key.descending != *descending;
        // Only the nulls of the first column lie together.
        let is_first = reverse.is_none() && fixed < path.own;
        moves_nulls |= !nulls_agree;
        if !(nulls_agree || is_first) || *reverse.get_or_insert(backwards) != backwards {
            return None;
        }
    }
    Some((reverse.unwrap_or(false), moves_nulls))
}
