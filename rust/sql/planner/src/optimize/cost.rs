//! What plans cost, and what their readers want of them.
//!
//! The unit of cost is the time to read one row from a range of the primary key.

use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{Expr, ExprKind, Plan, SMALL_TABLE_ROWS, SortKey};

use crate::optimize::Optimizer;

/// Finding a key in a tree.
pub(super) const SEEK_COST: f64 = 12.0;
/// Passing a row through an operator that does little with it.
pub(super) const ROW_COST: f64 = 0.5;
/// Adding a row of a batch to the hash table of a join.
pub(super) const BUILD_COST: f64 = 0.2;
/// Searching that table for a row of a batch.
pub(super) const PROBE_COST: f64 = 0.06;
/// One run of a subquery, whose own plan is made last.
const SUBQUERY_COST: f64 = 30.0;
/// Another plan for the same rows is not worth the time to make it if the first costs less than this.
const CHEAP: f64 = 1500.0;
/// A plan that costs more is worth a wider search.
pub(super) const COSTLY: f64 = 8000.0;
/// What `aurora_access_paths = force` adds to the work that a key or an index can avoid.
const FORCE_FACTOR: f64 = 1000.0;

/// What is expected of one run of a plan.
#[derive(Clone, Copy, Debug)]
pub(super) struct Estimate {
    pub rows: f64,
    /// The cost before the first row.
    pub startup: f64,
    /// The cost of all rows, with the startup.
    pub total: f64,
    /// The number of its goal's keys by which the rows are ordered.
    pub sorted: usize,
}

impl Estimate {
    /// Rows that cost the same each, in no order.
    pub fn of(rows: f64, total: f64) -> Estimate {
        Estimate {
            rows,
            startup: 0.0,
            total,
            sorted: 0,
        }
    }

    /// The cost of a share of the rows.
    pub fn cost_of(&self, share: f64) -> f64 {
        self.startup + (self.total - self.startup).max(0.0) * share
    }

    /// After an operator that works on each row as it comes.
    pub fn streamed(self, row_cost: f64) -> Estimate {
        Estimate {
            total: self.total + self.rows * row_cost,
            ..self
        }
    }

    /// After an operator that reads all rows before it gives the first.
    pub fn collected(self, cost: f64) -> Estimate {
        let total = self.total + cost;
        Estimate {
            startup: total,
            ..Estimate::of(self.rows, total)
        }
    }
}

#[derive(Clone)]
pub(super) struct Planned {
    pub plan: Plan,
    pub estimate: Estimate,
}

/// What the reader of a plan wants. It only guides the choices: a plan gives all its rows, and the reader sorts them by
/// the keys that the plan leaves unsorted.
#[derive(Clone)]
pub(super) struct Goal {
    pub order: Vec<SortKey>,
    /// The first rows in that order that it will read.
    pub rows: f64,
    /// What it pays for each row that it takes.
    pub row_cost: f64,
}

impl Goal {
    /// All rows, in any order.
    pub const ALL: Goal = Goal::first(f64::INFINITY);

    pub const fn first(rows: f64) -> Goal {
        Goal {
            order: Vec::new(),
            rows,
            row_cost: 0.0,
        }
    }

    pub fn is_limited(&self) -> bool {
        self.rows.is_finite()
    }

    pub fn asks_for_all(&self) -> bool {
        self.order.is_empty() && !self.is_limited()
    }

    /// The goal for the input of an operator that keeps the order, and gives a row for so many that it reads.
    pub fn for_input(&self, rows_each: f64, row_cost: f64) -> Goal {
        Goal {
            order: self.order.clone(),
            rows: self.rows * rows_each,
            row_cost: self.row_cost / rows_each + row_cost,
        }
    }

    /// The goal for an input whose rows keep their order as far as `translate` finds the keys in it.
    pub fn translated(&self, translate: impl Fn(&Expr) -> Option<Expr>) -> Goal {
        let key = |key: &SortKey| {
            let value = translate(&key.value)?;
            Some(SortKey { value, ..*key })
        };
        let order: Vec<_> = self.order.iter().map_while(key).collect();
        match order.is_empty() && !self.order.is_empty() {
            true => Goal::ALL,
            false => Goal { order, ..*self },
        }
    }
}

/// The cost of an operator that takes few rows one by one, and many in batches.
pub(super) fn batched_cost(rows: f64, row_cost: f64, batch_row_cost: f64) -> f64 {
    rows.min(SMALL_TABLE_ROWS) * row_cost + (rows - SMALL_TABLE_ROWS).max(0.0) * batch_row_cost
}

/// The cost of the subqueries in some expressions, for one row. One that reads no outer row runs only once.
pub(super) fn subquery_cost<'e>(exprs: impl IntoIterator<Item = &'e Expr>) -> f64 {
    let is_correlated = |part: &Expr| matches!(&part.kind, ExprKind::Subquery(of) if !of.query.plan.outer_slots().is_empty());
    let count = exprs
        .into_iter()
        .filter(|expr| expr.contains(&is_correlated))
        .count();
    count as f64 * SUBQUERY_COST
}

impl Optimizer<'_> {
    /// The cost of scanning, hashing or sorting rows that a key or an index might have spared.
    pub(super) fn avoidable(&self, cost: f64) -> f64 {
        match self.access_paths {
            AccessPaths::Force => cost * FORCE_FACTOR,
            _ => cost,
        }
    }

    pub(super) fn is_cheap(&self, cost: f64) -> bool {
        cost < CHEAP && self.access_paths != AccessPaths::Force
    }

    /// The cost of sorting rows, of which only the `first` are kept.
    pub(super) fn sort_cost(&self, rows: f64, first: f64) -> f64 {
        self.avoidable(rows * ROW_COST + rows.min(first) * rows.min(first).max(2.0).log2() / 4.0)
    }

    /// The rows that are equal in the keys by which they are sorted.
    pub(super) fn tied_rows(&self, goal: &Goal, estimate: &Estimate) -> f64 {
        match goal.order[..estimate.sorted].last() {
            _ if estimate.sorted == goal.order.len() => 0.0,
            Some(key) => (estimate.rows / self.distinct(&key.value)).max(1.0),
            None => estimate.rows,
        }
    }

    /// The share of a plan's rows that a reader with this goal takes.
    pub(super) fn share_read(&self, goal: &Goal, estimate: &Estimate) -> f64 {
        ((goal.rows + self.tied_rows(goal, estimate)) / estimate.rows.max(1.0)).min(1.0)
    }

    /// What it costs a reader to reach its goal with a plan.
    pub(super) fn cost_for(&self, goal: &Goal, estimate: &Estimate) -> f64 {
        let share = self.share_read(goal, estimate);
        let rows = estimate.rows * share;
        let sort = match estimate.sorted {
            sorted if sorted == goal.order.len() => 0.0,
            0 => self.sort_cost(rows, goal.rows),
            _ => rows * ROW_COST * 3.0,
        };
        estimate.cost_of(share) + rows * goal.row_cost + sort
    }

    /// The plan that reaches a goal at less cost. The first wins unless the second is clearly better.
    pub(super) fn cheaper(&self, goal: &Goal, first: Planned, second: Option<Planned>) -> Planned {
        const MARGIN: f64 = 0.75;
        let cost = |planned: &Planned| self.cost_for(goal, &planned.estimate);
        second
            .filter(|second| cost(second) < cost(&first) * MARGIN)
            .unwrap_or(first)
    }
}
