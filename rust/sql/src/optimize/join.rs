//! Join order.

use aurora_datum::{Error, Result, SqlState};

use crate::optimize::conditions::{implied_for, rejects_nulls, split, split_all, take_independent};
use crate::optimize::equivalence::Equivalences;
use crate::optimize::{Optimizer, Planned};
use crate::plan::{Expr, Join, JoinKind, Plan, SlotSet};
use crate::recurse;

/// One input of a group of inner joins, or several that are already joined.
struct Part {
    planned: Planned,
    slots: SlotSet,
    /// The slots of other parts that it reads, through LATERAL.
    needs: SlotSet,
}

/// Collects the inputs and conditions of adjacent inner joins.
fn flatten(plan: Plan, inputs: &mut Vec<Plan>, conditions: &mut Vec<Expr>) {
    match plan {
        Plan::Join(join) if join.kind == JoinKind::Inner => {
            let Join {
                left,
                right,
                conditions: own,
                ..
            } = *join;
            recurse(|| flatten(left, inputs, conditions));
            recurse(|| flatten(right, inputs, conditions));
            own.into_iter()
                .for_each(|condition| split(condition, conditions));
        }
        Plan::Filter {
            input,
            conditions: own,
        } if !own.iter().any(Expr::is_volatile) => {
            recurse(|| flatten(*input, inputs, conditions));
            own.into_iter()
                .for_each(|condition| split(condition, conditions));
        }
        input => inputs.push(input),
    }
}

impl Optimizer<'_> {
    /// Plans inner joins, or a single input, with the conditions on their rows.
    pub(super) fn inner_joins(&mut self, plan: Plan, above: Vec<Expr>) -> Result<Planned> {
        let (mut all, mut inputs, mut conditions) = (plan.slots(), Vec::new(), Vec::new());
        flatten(plan, &mut inputs, &mut conditions);
        // The conditions of a subquery come first, because they may guard a cast or a division in those above.
        conditions.extend(above);
        let mut last: Vec<Expr> = conditions
            .extract_if(.., |condition| condition.is_volatile())
            .collect();
        let later_joins = self.unnest(&mut conditions, &mut inputs, &mut all, &mut last);
        let mut parts = Vec::new();
        for input in inputs {
            let (slots, needs) = (input.slots(), &input.outer_slots() & &all);
            let mut own = take_independent(&mut conditions, &(&all - &slots));
            own.extend(
                conditions
                    .iter()
                    .filter_map(|condition| implied_for(condition, &slots)),
            );
            parts.push(Part {
                planned: self.input(input, own)?,
                slots,
                needs,
            });
        }
        let equal = Equivalences::of(&conditions, &all);
        while let Some((left, right)) = self.best_pair(&parts, &conditions, &equal, &all) {
            let second = parts.remove(left.max(right));
            let first = parts.remove(left.min(right));
            let (left, right) = if left < right {
                (first, second)
            } else {
                (second, first)
            };
            let slots = &left.slots | &right.slots;
            let mut own = take_independent(&mut conditions, &(&all - &slots));
            own.extend(equal.between(&left.slots, &right.slots, &Vec::from_iter(&own)));
            let mut cost = |left: &Part, right: &Part| {
                let chosen =
                    self.cheapest_method(JoinKind::Inner, &left.planned, &right.planned, &own);
                chosen.map(|(cost, _)| cost)
            };
            let swaps = right.needs.is_empty() && cost(&right, &left)? < cost(&left, &right)?;
            let (left, right) = if swaps { (right, left) } else { (left, right) };
            parts.push(Part {
                planned: self.join(JoinKind::Inner, left.planned, right.planned, own)?,
                slots,
                needs: SlotSet::new(),
            });
        }
        let Ok([Part { mut planned, .. }]) = <[Part; 1]>::try_from(parts) else {
            return Err(Error::new(
                SqlState::INTERNAL_ERROR,
                "no join order satisfies the LATERAL references",
            ));
        };
        for (kind, right, conditions) in later_joins {
            planned = self.join_unplanned(kind, planned, right, conditions)?;
        }
        Ok(self.filter(planned, [conditions, last].concat()))
    }

    /// The two parts whose join has the fewest rows. Those that no condition connects come last.
    fn best_pair(
        &self,
        parts: &[Part],
        conditions: &[Expr],
        equal: &Equivalences,
        all: &SlotSet,
    ) -> Option<(usize, usize)> {
        let read: Vec<SlotSet> = conditions
            .iter()
            .map(|condition| &condition.slots() & all)
            .collect();
        let mut best: Option<((bool, f64), (usize, usize))> = None;
        for (l, left) in parts
            .iter()
            .enumerate()
            .filter(|(_, left)| left.needs.is_empty())
        {
            let fits = |(r, right): &(usize, &Part)| {
                if right.needs.is_empty() {
                    *r > l
                } else {
                    right.needs.is_subset(&left.slots)
                }
            };
            for (r, right) in parts.iter().enumerate().filter(fits) {
                let is_within = |read: &SlotSet| {
                    read.iter()
                        .all(|slot| left.slots.contains(slot) || right.slots.contains(slot))
                };
                let mut own: Vec<&Expr> = conditions
                    .iter()
                    .zip(&read)
                    .filter(|(_, read)| is_within(read))
                    .map(|(condition, _)| condition)
                    .collect();
                let implied = equal.between(&left.slots, &right.slots, &own);
                own.extend(&implied);
                let rows = self.matches(
                    (&left.slots, left.planned.rows),
                    (&right.slots, right.planned.rows),
                    &own,
                );
                let rank = (own.is_empty() && right.needs.is_empty(), rows);
                if best.is_none_or(|(known, _)| rank < known) {
                    best = Some((rank, (l, r)));
                }
            }
        }
        best.map(|(_, pair)| pair)
    }

    /// A left, semi or anti join. A condition that reads no left slot filters the right side first.
    fn join_unplanned(
        &mut self,
        kind: JoinKind,
        left: Planned,
        right: Plan,
        conditions: Vec<Expr>,
    ) -> Result<Planned> {
        let mut conditions = split_all(conditions);
        let own = take_independent(&mut conditions, &left.plan.slots());
        let right = self.plan(right, own)?;
        self.join(kind, left, right, conditions)
    }

    pub(super) fn outer_join(&mut self, join: Join, mut above: Vec<Expr>) -> Result<Planned> {
        let Join {
            kind,
            left,
            right,
            conditions,
            ..
        } = join;
        let (left_slots, right_slots) = (left.slots(), right.slots());
        let is_required = |slots| {
            above
                .iter()
                .any(|condition| rejects_nulls(condition, slots))
        };
        let planned = match kind {
            JoinKind::Left if is_required(&right_slots) => {
                return self.plan(left.joined(JoinKind::Inner, right, conditions), above);
            }
            JoinKind::Full if is_required(&left_slots) => {
                return self.plan(left.joined(JoinKind::Left, right, conditions), above);
            }
            JoinKind::Full if is_required(&right_slots) => {
                return self.plan(right.joined(JoinKind::Left, left, conditions), above);
            }
            JoinKind::Full => {
                let (left, right) = (self.plan(left, Vec::new())?, self.plan(right, Vec::new())?);
                self.join(kind, left, right, split_all(conditions))?
            }
            _ => {
                let left = self.plan(left, take_independent(&mut above, &right_slots))?;
                self.join_unplanned(kind, left, right, conditions)?
            }
        };
        Ok(self.filter(planned, above))
    }
}
