//! Chooses between lookups and a hash table for one join, and which side's keys filter the other.

use std::rc::Rc;

use aurora_datum::Result;
use aurora_sql_plan::{Expr, Join, JoinFilters, JoinKind, Plan, SlotSet};

use crate::optimize::conditions::{equality, implied_for};
use crate::optimize::cost::{
    BUILD_COST, Estimate, Goal, PROBE_COST, Planned, ROW_COST, SEEK_COST, batched_cost,
};
use crate::optimize::groups::is_repeatable;
use crate::optimize::{Optimizer, Source};

const BUILD_ROW_COST: f64 = 2.0;
/// The larger a side, the likelier a lookup in it has to fetch its page. That adds this share of the cost of all its rows.
const MISS_SHARE: f64 = 1.0 / 4000.0;
const MISS_COST_MAX: f64 = 300.0;
/// The keys of a join filter a scan if they are at most this share of its column's values.
pub(in crate::optimize) const FILTER_SHARE_MAX: f64 = 0.5;

/// One input of a join, or several that are already joined.
#[derive(Clone)]
pub(in crate::optimize) struct Side {
    pub planned: Planned,
    pub slots: SlotSet,
    /// The slots of other inputs that it reads, through LATERAL.
    pub needs: SlotSet,
    /// Set if it is one input.
    pub source: Option<Rc<Source>>,
}

impl Side {
    /// A side that reads no other input and is not planned again.
    pub fn of(planned: Planned, slots: SlotSet) -> Side {
        Side {
            planned,
            slots,
            needs: SlotSet::new(),
            source: None,
        }
    }
}

pub(in crate::optimize) enum Method {
    /// The right side with the join's conditions in it, which runs for each left row.
    Lookup(Box<Plan>),
    /// A hash join, if there are keys.
    RightFirst,
    /// A hash join whose left keys filter the right side.
    LeftFirst,
}

/// The cheapest way to run a join.
pub(in crate::optimize) struct Chosen {
    pub method: Method,
    pub estimate: Estimate,
}

impl Optimizer<'_> {
    /// Plans an input of a join for all its rows. `others` has the slots of the other inputs.
    pub(in crate::optimize) fn side(
        &mut self,
        plan: Plan,
        conditions: Vec<Expr>,
        others: &SlotSet,
    ) -> Result<Side> {
        let (slots, needs) = (plan.slots(), &plan.outer_slots() & others);
        Ok(Side {
            planned: self.plan(plan.clone(), conditions.clone(), &Goal::ALL)?,
            slots,
            needs,
            source: Some(Rc::new(Source { plan, conditions })),
        })
    }

    /// The expected number of pairs of rows that meet the conditions.
    pub(in crate::optimize) fn matches(
        &self,
        left: &Side,
        right: &Side,
        conditions: &[&Expr],
    ) -> f64 {
        let rows = (left.planned.estimate.rows, right.planned.estimate.rows);
        let keys: Vec<_> = conditions
            .iter()
            .filter_map(|condition| equality(condition, &left.slots, &right.slots))
            .collect();
        let others = conditions
            .iter()
            .copied()
            .filter(|condition| equality(condition, &left.slots, &right.slots).is_none());
        let share = |condition: &Expr| self.share_between(condition, [left, right]);
        (rows.0 * rows.1 * others.map(share).product::<f64>() / self.join_values(&keys, rows))
            .clamp(1.0, 1e30)
    }

    /// The share of the combinations of some sides' rows that meet a condition.
    pub(in crate::optimize) fn share_between<'s>(
        &self,
        condition: &Expr,
        sides: impl IntoIterator<Item = &'s Side>,
    ) -> f64 {
        // The sides have been filtered by what an OR implies for each, which must not count twice.
        let sides = sides.into_iter();
        let implied = Vec::from_iter(sides.filter_map(|side| implied_for(condition, &side.slots)));
        (self.share([condition]) / self.share(&implied).max(f64::MIN_POSITIVE)).min(1.0)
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

    /// The cheapest method for a reader who takes a `share` of the rows.
    pub(in crate::optimize) fn choose_method(
        &mut self,
        kind: JoinKind,
        (left, right): (&Side, &Side),
        conditions: &[Expr],
        share: f64,
    ) -> Result<Chosen> {
        let (ours, theirs) = (left.planned.estimate, right.planned.estimate);
        let matches = self.matches(left, right, &Vec::from_iter(conditions));
        let estimate = |startup: f64, cost: f64| Estimate {
            rows: match kind {
                JoinKind::Inner => matches,
                JoinKind::Left => matches.max(ours.rows),
                JoinKind::Full => matches.max(ours.rows + theirs.rows),
                JoinKind::Semi => matches.min(ours.rows),
                JoinKind::Anti => (ours.rows / 2.0).max(1.0),
            },
            startup: ours.startup + startup,
            total: ours.total + startup + cost,
            sorted: if kind == JoinKind::Full {
                0
            } else {
                ours.sorted
            },
        };
        let keys = || {
            let all = conditions.iter();
            all.filter_map(|condition| equality(condition, &left.slots, &right.slots))
        };
        let mut best = Chosen {
            method: Method::RightFirst,
            estimate: estimate(theirs.total, ours.rows * theirs.rows * ROW_COST),
        };
        if !right.needs.is_empty() {
            best.estimate = estimate(0.0, ours.rows * theirs.streamed(ROW_COST).total);
        } else if keys().next().is_some() {
            let probed = match kind {
                JoinKind::Inner | JoinKind::Semi => {
                    self.filtered_share(keys().map(|(left, right)| (right, left)), theirs.rows)
                }
                _ => 1.0,
            };
            let hashed = |rows| self.avoidable(batched_cost(rows, BUILD_ROW_COST, BUILD_COST));
            let probes = |rows| batched_cost(rows, ROW_COST, PROBE_COST);
            best.estimate = estimate(
                theirs.total + hashed(theirs.rows),
                probes(ours.rows * probed),
            );
            let built = ours.rows + theirs.rows * self.filtered_share(keys(), ours.rows);
            let build = theirs.total + hashed(built);
            let mut left_first = estimate(build, probes(ours.rows));
            left_first.startup = ours.total + build;
            if kind != JoinKind::Full && left_first.cost_of(share) < best.estimate.cost_of(share) {
                (best.method, best.estimate) = (Method::LeftFirst, left_first);
            }
        }
        let to_beat = best.estimate.cost_of(share);
        let may_win = estimate(0.0, ours.rows * SEEK_COST).cost_of(share) < to_beat;
        if may_win
            && let Some((Planned { plan, .. }, cost)) = self.lookup(kind, right, conditions)?
        {
            // The first lookup is made whatever the share.
            let lookups = estimate(cost, (ours.rows - 1.0).max(0.0) * cost);
            if lookups.cost_of(share) < to_beat {
                (best.method, best.estimate) = (Method::Lookup(Box::new(plan)), lookups);
            }
        }
        Ok(best)
    }

    /// The plan that finds the matches of one left row, and its cost. `None` unless that is less than the whole side's.
    pub(in crate::optimize) fn lookup(
        &mut self,
        kind: JoinKind,
        right: &Side,
        conditions: &[Expr],
    ) -> Result<Option<(Planned, f64)>> {
        let source = right.source.as_ref().filter(|source| {
            kind != JoinKind::Full && !conditions.is_empty() && is_repeatable(&source.plan)
        });
        let goal = match kind {
            JoinKind::Semi | JoinKind::Anti => Goal::first(1.0),
            _ => Goal::ALL,
        };
        let Some(source) = source else {
            return Ok(None);
        };
        let whole = right.planned.estimate.total;
        Ok(self
            .plan_again(source, conditions, &goal)?
            .and_then(|each| {
                let misses = (whole * MISS_SHARE).min(MISS_COST_MAX);
                let cost = self.cost_for(&goal, &each.estimate) + misses;
                (cost < whole).then_some((each, cost))
            }))
    }

    pub(in crate::optimize) fn join(
        &mut self,
        kind: JoinKind,
        (left, right): (Side, Side),
        conditions: Vec<Expr>,
        share: f64,
    ) -> Result<Side> {
        let chosen = self.choose_method(kind, (&left, &right), &conditions, share)?;
        Ok(self.join_by(chosen, kind, (left, right), conditions))
    }

    pub(in crate::optimize) fn join_by(
        &self,
        Chosen { method, estimate }: Chosen,
        kind: JoinKind,
        (left, right): (Side, Side),
        mut conditions: Vec<Expr>,
    ) -> Side {
        let (mut keys, from_left) = (Vec::new(), matches!(method, Method::LeftFirst));
        let mut right_plan = right.planned.plan;
        if let Method::Lookup(plan) = method {
            (right_plan, conditions) = (*plan, Vec::new());
        } else if right_plan.outer_slots().is_disjoint(&left.slots) {
            conditions.retain(|condition| {
                let pair = equality(condition, &left.slots, &right.slots);
                keys.extend(pair.map(|(left, right)| (left.clone(), right.clone())));
                pair.is_none()
            });
        }
        let join = Join {
            filters: self.join_filters(kind, from_left, &keys),
            kind,
            left: left.planned.plan,
            right: right_plan,
            keys,
            conditions,
            keep: Vec::new(),
            is_fixed: false,
            rows: estimate.rows,
        };
        Side {
            planned: Planned {
                plan: Plan::Join(Box::new(join)),
                estimate,
            },
            slots: &left.slots | &right.slots,
            needs: SlotSet::new(),
            source: None,
        }
    }

    /// The executor counts the keys, so a wrong estimate of a side's rows does not cost or force a filter.
    fn join_filters(&self, kind: JoinKind, from_left: bool, keys: &[(Expr, Expr)]) -> JoinFilters {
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
