//! Chooses between lookups and a hash table for one join, and which side's keys filter the other.

use aurora_datum::Result;

use crate::optimize::conditions::equality;
use crate::optimize::{Optimizer, Planned};
use crate::plan::{Comparison, Expr, Join, JoinFilters, JoinKind, Plan, SlotSet};

// Costs of a hash join, in the unit of those of a scan.
const BUILD_ROW_COST: f64 = 2.0;
const PROBE_ROW_COST: f64 = 0.5;
/// The keys of a join filter a scan if they are at most this share of its column's values.
const FILTER_SHARE_MAX: f64 = 0.5;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Method {
    /// A lookup in the right table for each left row.
    Lookup,
    /// A hash join, if there are keys.
    RightFirst,
    /// A hash join whose left keys filter the right side.
    LeftFirst,
}

impl Optimizer<'_> {
    /// The expected number of pairs of rows that meet the conditions.
    pub(super) fn matches(
        &self,
        left: (&SlotSet, f64),
        right: (&SlotSet, f64),
        conditions: &[&Expr],
    ) -> f64 {
        let keys: Vec<_> = conditions
            .iter()
            .filter_map(|condition| equality(condition, left.0, right.0))
            .collect();
        let others = conditions
            .iter()
            .copied()
            .filter(|condition| equality(condition, left.0, right.0).is_none());
        (left.1 * right.1 * self.share(others) / self.join_values(&keys, (left.1, right.1)))
            .clamp(1.0, 1e30)
    }

    /// The share of one side's rows that the keys of the other let through. Each pair has the other side's key first.
    fn filtered_share<'e>(
        &self,
        keys: impl Iterator<Item = (&'e Expr, &'e Expr)>,
        other_rows: f64,
    ) -> f64 {
        let share = |(source, target): (&Expr, &Expr)| {
            let keys = self
                .column_distinct(source)
                .map_or(other_rows, |all| all.min(other_rows));
            Some(keys / self.column_distinct(target)?).filter(|share| *share <= FILTER_SHARE_MAX)
        };
        keys.filter_map(share).fold(1.0, f64::min)
    }

    /// The cost leaves out reading both sides as they are planned.
    pub(super) fn cheapest_method(
        &mut self,
        kind: JoinKind,
        left: &Planned,
        right: &Planned,
        conditions: &[Expr],
    ) -> Result<(f64, Method)> {
        let (left_slots, right_slots) = (left.plan.slots(), right.plan.slots());
        let keys = || {
            conditions
                .iter()
                .filter_map(|condition| equality(condition, &left_slots, &right_slots))
        };
        let probed = match kind {
            JoinKind::Inner | JoinKind::Semi => {
                self.filtered_share(keys().map(|(left, right)| (right, left)), right.rows)
            }
            _ => 1.0,
        };
        let cost = right.rows * BUILD_ROW_COST + left.rows * probed * PROBE_ROW_COST;
        let mut best = (cost, Method::RightFirst);
        if kind == JoinKind::Full {
            return Ok(best);
        }
        let built = self.filtered_share(keys(), left.rows);
        let cost = (left.rows + right.rows * built) * BUILD_ROW_COST + left.rows * PROBE_ROW_COST;
        if cost < best.0 {
            best = (cost, Method::LeftFirst);
        }
        if let Plan::Scan(scan) = &right.plan {
            let table_rows = self.table_rows(scan)?;
            let once = self.choose_access(scan, table_rows, &[]).cost;
            let each = self.choose_access(scan, table_rows, conditions).cost;
            // Lookups take the place of the right side as it is planned.
            let cost = left.rows * each - once;
            if each < once && cost < best.0 {
                best = (cost, Method::Lookup);
            }
        }
        Ok(best)
    }

    pub(super) fn join(
        &mut self,
        kind: JoinKind,
        left: Planned,
        mut right: Planned,
        mut conditions: Vec<Expr>,
    ) -> Result<Planned> {
        let (left_slots, right_slots) = (left.plan.slots(), right.plan.slots());
        let matches = self.matches(
            (&left_slots, left.rows),
            (&right_slots, right.rows),
            &Vec::from_iter(&conditions),
        );
        let rows = match kind {
            JoinKind::Inner => matches,
            JoinKind::Left => matches.max(left.rows),
            JoinKind::Full => matches.max(left.rows + right.rows),
            JoinKind::Semi => matches.min(left.rows),
            JoinKind::Anti => (left.rows / 2.0).max(1.0),
        };
        let mut keys = Vec::new();
        let (_, method) = self.cheapest_method(kind, &left, &right, &conditions)?;
        if let (Method::Lookup, Plan::Scan(scan)) = (method, &mut right.plan) {
            scan.conditions.append(&mut conditions);
            let table_rows = self.table_rows(scan)?;
            (scan.access, scan.reads_few) =
                (self.choose_access(scan, table_rows, &[]).access, true);
        } else if right.plan.outer_slots().is_disjoint(&left_slots) {
            conditions.retain(|condition| {
                let pair = equality(condition, &left_slots, &right_slots);
                keys.extend(pair.map(|(left, right)| (left.clone(), right.clone())));
                pair.is_none()
            });
        }
        let join = Join {
            filters: self.join_filters(kind, method, &keys),
            kind,
            left: left.plan,
            right: right.plan,
            keys,
            conditions,
            keep: Vec::new(),
        };
        Ok(Planned {
            plan: Plan::Join(Box::new(join)),
            rows,
        })
    }

    /// Turns hash joins into lookups where those are cheaper, because only a `share` of an ordered plan's rows is read.
    pub(super) fn look_up_for_first_rows(&mut self, plan: &mut Plan, share: f64) -> Result<()> {
        let mut next = Some(plan);
        let mut joins = Vec::new();
        let left_rows = loop {
            next = match next {
                Some(Plan::Compute { input, .. } | Plan::Filter { input, .. }) => Some(input),
                Some(Plan::Join(join)) => {
                    let Join {
                        left,
                        right,
                        keys,
                        conditions,
                        filters,
                        ..
                    } = &mut **join;
                    joins.push((right, keys, conditions, filters));
                    Some(left)
                }
                Some(Plan::Scan(scan)) => break self.table_rows(scan)? * share,
                _ => return Ok(()),
            };
        };
        for (right, keys, conditions, filters) in joins {
            let Plan::Scan(scan) = right else { continue };
            let equal = |(left, right): &(Expr, Expr)| {
                Expr::compare(Comparison::Eq, left.clone(), right.clone())
            };
            let own: Vec<Expr> = keys
                .iter()
                .map(equal)
                .chain(conditions.iter().cloned())
                .collect();
            let table_rows = self.table_rows(scan)?;
            let once = self.choose_access(scan, table_rows, &[]).cost;
            let each = self.choose_access(scan, table_rows, &own);
            if !keys.is_empty() && left_rows.max(1.0) * each.cost < once {
                scan.conditions.extend(own);
                (scan.access, scan.reads_few) = (each.access, true);
                (*keys, *conditions, *filters) = Default::default();
            }
        }
        Ok(())
    }

    /// The executor counts the keys, so a wrong estimate of a side's rows does not cost or force a filter.
    fn join_filters(&self, kind: JoinKind, method: Method, keys: &[(Expr, Expr)]) -> JoinFilters {
        let from_left = method == Method::LeftFirst;
        if !from_left && !matches!(kind, JoinKind::Inner | JoinKind::Semi) {
            return JoinFilters::default();
        }
        let keys_max = keys.iter().map(|(left, right)| {
            let values = self.column_distinct(if from_left { right } else { left });
            (values.unwrap_or(0.0) * FILTER_SHARE_MAX) as usize
        });
        JoinFilters {
            from_left,
            keys_max: keys_max.collect(),
        }
    }
}
