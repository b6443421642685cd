//! Join order.
//!
//! The first plan joins the two sides with the fewest matches, again and again. If it is costly, `search` replaces
//! it. Then a chain is tried from each promising input, in which the others are joined one by one. A chain keeps the order
//! of its first input, and can end after a few rows.

mod graph;
pub(super) mod method;
pub(super) mod search;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_plan::{
    Expr, Join, JoinKind, Plan, SlotSet, is_null_with, rejects_nulls, substitute,
};
use aurora_sql_syntax::recurse;

use crate::optimize::Optimizer;
use crate::optimize::conditions::{implied_for, split_all, take_independent, varies_by_row};
use crate::optimize::cost::{Estimate, Goal, Planned, SEEK_COST};
use crate::optimize::equivalence::{Equivalences, spread_values};
use crate::optimize::joins::method::Side;

/// The most inputs from which a chain is tried.
const CHAINS_MAX: usize = 4;

/// Adjacent inner joins, and the joins that stand for the subqueries of their conditions.
#[derive(Clone)]
pub(super) struct Joins {
    pub sides: Vec<Side>,
    pub conditions: Vec<Expr>,
    /// The slots of all sides.
    pub all: SlotSet,
    pub later: Vec<(JoinKind, Side, Vec<Expr>)>,
}

/// Collects the inputs and conditions of adjacent inner joins.
fn flatten(plan: Plan, inputs: &mut Vec<Plan>, conditions: &mut Vec<Expr>) {
    match plan {
        Plan::Join(join) if join.kind == JoinKind::Inner && !join.is_fixed => {
            let join = *join;
            recurse(|| flatten(join.left, inputs, conditions));
            recurse(|| flatten(join.right, inputs, conditions));
            conditions.extend(split_all(join.conditions));
        }
        Plan::Filter {
            input,
            conditions: own,
        } if !own.iter().any(varies_by_row) => {
            recurse(|| flatten(*input, inputs, conditions));
            conditions.extend(split_all(own));
        }
        input => inputs.push(input),
    }
}

/// Removes the inputs like `(SELECT @rank := 0)`, which MySQL runs before it reads any table. One input always stays.
fn take_initializers(inputs: &mut Vec<Plan>, all: &mut SlotSet) -> Vec<Plan> {
    let mut taken = Vec::new();
    while inputs.len() > 1
        && let Some(at) = inputs.iter().position(Plan::initializes_user_variables)
    {
        *all = &*all - &inputs[at].slots();
        taken.push(inputs.remove(at));
    }
    taken
}

impl Optimizer<'_> {
    /// Plans inner joins, or a single input, with the conditions on their rows.
    pub(super) fn inner_joins(
        &mut self,
        plan: Plan,
        above: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        let (mut all, mut inputs, mut conditions) = (plan.slots(), Vec::new(), Vec::new());
        flatten(plan, &mut inputs, &mut conditions);
        // The conditions of a subquery come first, because they may guard a cast or a division in those above.
        conditions.extend(above);
        dissolve_barriers(&mut inputs, &mut conditions);
        let initializers = take_initializers(&mut inputs, &mut all);
        let mut conditions = self.settled(conditions);
        let insert_id = self.hoist_insert_id(&mut conditions);
        let mut last: Vec<Expr> = conditions
            .extract_if(.., |condition| varies_by_row(condition))
            .collect();
        let unnested = self.unnest(&mut conditions, &mut inputs, &mut all, &mut last)?;
        last.splice(
            ..0,
            conditions.extract_if(.., |condition| condition.is_volatile()),
        );
        let goal = &self.goal_below(goal, &last);
        let planned = match inputs.len() == 1 && unnested.later.is_empty() {
            true => self.input(inputs.remove(0), conditions, goal)?,
            false => {
                spread_values(&mut conditions, &all);
                let (mut sides, mut later) = (Vec::new(), Vec::new());
                for input in inputs {
                    let slots = input.slots();
                    let mut own = take_independent(&mut conditions, &(&all - &slots));
                    own.extend(
                        conditions
                            .iter()
                            .filter_map(|condition| implied_for(condition, &slots)),
                    );
                    sides.push(self.side(input, own, &all)?);
                }
                for (kind, right, conditions) in unnested.later {
                    let (right, conditions) = self.right_side(right, conditions, &all)?;
                    later.push((kind, right, conditions));
                }
                self.best_order(
                    Joins {
                        sides,
                        conditions,
                        all,
                        later,
                    },
                    goal,
                )?
            }
        };
        let Planned { mut plan, estimate } = self.filter(planned, last);
        for row in initializers
            .into_iter()
            .chain(unnested.first)
            .rev()
            .chain(insert_id)
        {
            plan = row.joined(JoinKind::Inner, plan, Vec::new());
            if let Plan::Join(join) = &mut plan {
                join.rows = estimate.rows;
            }
        }
        Ok(Planned { plan, estimate })
    }

    fn best_order(&mut self, joins: Joins, goal: &Goal) -> Result<Planned> {
        let mut best = self.joined(joins.clone(), None)?;
        if let Some(searched) = self.searched_order(&joins, self.cost_for(goal, &best.estimate))? {
            // The search has tried all chains that read every row.
            if goal.asks_for_all() {
                return Ok(searched);
            }
            best = searched;
        }
        let rows = best.estimate.rows;
        let has_order = |side: &Side| {
            let first = goal
                .order
                .iter()
                .map(|key| key.value.slots())
                .find(|slots| !slots.is_empty());
            first.is_some_and(|slots| slots.is_subset(&side.slots))
        };
        let mut starts: Vec<_> = joins
            .sides
            .iter()
            .enumerate()
            .filter(|(_, side)| side.needs.is_empty())
            .collect();
        starts.sort_by_key(|(_, side)| (!has_order(side), side.planned.estimate.total as u64));
        for (position, side) in starts.into_iter().take(CHAINS_MAX) {
            if self.is_cheap(self.cost_for(goal, &best.estimate))
                || !self.may_plan_again(&best.plan)
            {
                break;
            }
            let mut chain = joins.clone();
            let may_end_early = has_order(side) || goal.order.is_empty() && goal.is_limited();
            if let Some(source) = side.source.as_ref().filter(|_| may_end_early) {
                let lookups = (joins.sides.len() + joins.later.len() - 1) as f64 * SEEK_COST;
                let own = goal.for_input(side.planned.estimate.rows / rows, lookups);
                if let Some(planned) = self.plan_again(source, &[], &own)? {
                    chain.sides[position].planned = planned;
                }
            }
            let first = chain.sides[position].planned.estimate;
            let share = self.share_read(goal, &Estimate { rows, ..first });
            let mut planned = self.joined(chain, Some((position, share)))?;
            planned.estimate.rows = rows;
            best = self.cheaper(goal, best, Some(planned));
        }
        Ok(best)
    }

    /// Joins all sides. A `chain` names its first side, and the share of its rows that is read.
    fn joined(&mut self, joins: Joins, chain: Option<(usize, f64)>) -> Result<Planned> {
        let Joins {
            mut sides,
            mut conditions,
            all,
            later,
        } = joins;
        let share = chain.map_or(1.0, |(_, share)| share);
        if let Some((first, _)) = chain {
            sides[..=first].rotate_right(1);
        }
        let equal = Equivalences::of(&conditions, &all);
        let lefts = if chain.is_some() { 1 } else { usize::MAX };
        while let Some((left, right)) = self.best_pair((&sides, lefts), &conditions, &equal, &all) {
            let second = sides.remove(left.max(right));
            let first = sides.remove(left.min(right));
            let (mut left, mut right) = if left < right {
                (first, second)
            } else {
                (second, first)
            };
            let mut own =
                take_independent(&mut conditions, &(&all - &(&left.slots | &right.slots)));
            own.extend(equal.between(&left.slots, &right.slots, &Vec::from_iter(&own)));
            let mut chosen = self.choose_method(JoinKind::Inner, (&left, &right), &own, share)?;
            if chain.is_none() && right.needs.is_empty() {
                let swapped = self.choose_method(JoinKind::Inner, (&right, &left), &own, share)?;
                if swapped.estimate.total < chosen.estimate.total {
                    (chosen, left, right) = (swapped, right, left);
                }
            }
            let joined = self.join_by(chosen, JoinKind::Inner, (left, right), own);
            sides.insert(if chain.is_some() { 0 } else { sides.len() }, joined);
        }
        let Ok([mut left]) = <[Side; 1]>::try_from(sides) else {
            return Err(Error::new(
                SqlState::INTERNAL_ERROR,
                "no join order satisfies the LATERAL references",
            ));
        };
        for (kind, right, conditions) in later {
            left = self.join(kind, (left, right), conditions, share)?;
        }
        Ok(self.filter(left.planned, conditions))
    }

    /// The two sides whose join has the fewest rows. Those that no condition connects come last. The left one is among
    /// the first `lefts`.
    fn best_pair(
        &self,
        (sides, lefts): (&[Side], usize),
        conditions: &[Expr],
        equal: &Equivalences,
        all: &SlotSet,
    ) -> Option<(usize, usize)> {
        let read: Vec<SlotSet> = conditions
            .iter()
            .map(|condition| &condition.slots() & all)
            .collect();
        let mut best: Option<((bool, f64), (usize, usize))> = None;
        for (l, left) in sides
            .iter()
            .enumerate()
            .take(lefts)
            .filter(|(_, left)| left.needs.is_empty())
        {
            let fits = |(r, right): &(usize, &Side)| {
                if right.needs.is_empty() {
                    *r > l
                } else {
                    right.needs.is_subset(&left.slots)
                }
            };
            for (r, right) in sides.iter().enumerate().filter(fits) {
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
                let rows = self.matches(left, right, &own);
                let rank = (own.is_empty() && right.needs.is_empty(), rows);
                if best.is_none_or(|(known, _)| rank < known) {
                    best = Some((rank, (l, r)));
                }
            }
        }
        best.map(|(_, pair)| pair)
    }

    /// The right side of a left, semi or anti join, and the conditions that remain for the join. A condition that reads no
    /// left slot filters the right side first.
    pub(super) fn right_side(
        &mut self,
        right: Plan,
        conditions: Vec<Expr>,
        left: &SlotSet,
    ) -> Result<(Side, Vec<Expr>)> {
        let mut conditions = split_all(conditions);
        let own = take_independent(&mut conditions, left);
        Ok((self.side(right, own, left)?, conditions))
    }

    pub(super) fn outer_join(
        &mut self,
        join: Join,
        mut above: Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        let Join {
            kind,
            left,
            right,
            mut conditions,
            ..
        } = join;
        let is_needlessly_lateral = kind == JoinKind::Left && computes_from(&right, &left.slots());
        let right = match right {
            Plan::Compute { input, columns } if is_needlessly_lateral => {
                conditions
                    .iter_mut()
                    .for_each(|of| substitute(of, &columns));
                let join = left.joined(kind, *input, conditions);
                return self.plan(join.computing(columns), above, goal);
            }
            other => other,
        };
        let (left_slots, right_slots) = (left.slots(), right.slots());
        let is_required = |slots| {
            above
                .iter()
                .any(|condition| rejects_nulls(condition, slots))
        };
        let joined = match kind {
            JoinKind::Left if is_required(&right_slots) => {
                return self.plan(left.joined(JoinKind::Inner, right, conditions), above, goal);
            }
            JoinKind::Full if is_required(&left_slots) => {
                return self.plan(left.joined(JoinKind::Left, right, conditions), above, goal);
            }
            JoinKind::Full if is_required(&right_slots) => {
                return self.plan(right.joined(JoinKind::Left, left, conditions), above, goal);
            }
            JoinKind::Full => {
                let left = Side::of(self.plan(left, Vec::new(), &Goal::ALL)?, left_slots);
                let right = Side::of(self.plan(right, Vec::new(), &Goal::ALL)?, right_slots);
                self.join(kind, (left, right), split_all(conditions), 1.0)?
            }
            _ => {
                let moved = take_independent(&mut above, &right_slots);
                let goal = self.goal_below(goal, &above);
                let own = goal
                    .translated(|key| key.slots().is_disjoint(&right_slots).then(|| key.clone()));
                let lookup = if own.is_limited() { SEEK_COST } else { 0.0 };
                let left = self.plan(left, moved, &own.for_input(1.0, lookup))?;
                let share = self.share_read(&goal, &left.estimate);
                let (right, conditions) = self.right_side(right, conditions, &left_slots)?;
                self.join(kind, (Side::of(left, left_slots), right), conditions, share)?
            }
        };
        Ok(self.filter(joined.planned, above))
    }
}

/// Whether the right side of a left join reads the left one only in a select list that could follow the join. It then need
/// not run again for each row.
fn computes_from(right: &Plan, left: &SlotSet) -> bool {
    let Plan::Compute { input, columns } = right else {
        return false;
    };
    if columns
        .iter()
        .all(|(_, value)| value.slots().is_disjoint(left))
    {
        return false;
    }
    let own = input.slots();
    input.outer_slots().is_disjoint(left)
        && !input.is_volatile()
        && columns.iter().all(|(_, value)| {
            is_null_with(value, &own) && !value.is_volatile() && !value.has_subquery()
        })
}

/// Removes each security barrier whose rows only leakproof conditions read. Its tables then join like any others.
fn dissolve_barriers(inputs: &mut Vec<Plan>, conditions: &mut Vec<Expr>) {
    let mut at = 0;
    while let Some(input) = inputs.get(at) {
        let is_needless = input.is_barrier() && !input.is_volatile() && {
            let hidden = input.slots();
            conditions.iter().all(|of| of.is_leakproof(&hidden))
                && inputs
                    .iter()
                    .all(|other| other.outer_slots().is_disjoint(&hidden))
        };
        if is_needless && let Plan::Limit { input, .. } = inputs.remove(at) {
            let (mut parts, mut own) = (Vec::new(), Vec::new());
            flatten(*input, &mut parts, &mut own);
            inputs.splice(at..at, parts);
            conditions.splice(..0, own);
        } else {
            at += 1;
        }
    }
}
