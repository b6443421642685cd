//! Turns a bound plan into one that is fast to run, with the same rows.
//!
//! 1. `shared` moves each WITH query that is read once to its reader.
//! 2. `pushdown` moves conditions towards the scans. On the way `unnest` turns subqueries into joins, `join` orders the
//!    joins and picks their methods, and `access` picks indexes.
//! 3. `prune` drops the columns that nothing reads, and plans the remaining subqueries.
//!
//! The choices rest on `estimate`, which gets a `sample` of each table from `statistics`.

mod access;
mod conditions;
mod equivalence;
mod estimate;
mod join;
mod join_method;
mod prune;
mod pushdown;
mod sample;
mod shared;
mod statistics;
mod unnest;

use std::sync::Arc;

use aurora_datum::Result;
use rustc_hash::FxHashMap;

pub use statistics::{SampleCache, Statistics};

use crate::catalog::SqlTable;
use crate::optimize::estimate::ColumnEstimate;
use crate::plan::{Action, Change, ExprKind, Plan, Query, Slot, SlotSet, Statement};

/// The tables whose sizes a plan rests on, each with its rows.
pub type Sizes = Vec<(Arc<SqlTable>, f64)>;

/// A plan and the number of rows that it is expected to give.
struct Planned {
    plan: Plan,
    rows: f64,
}

struct Optimizer<'a> {
    statistics: Statistics<'a>,
    sizes: Sizes,
    /// Whether the statement has no join and no subquery.
    is_simple: bool,
    slot_names: &'a mut Vec<String>,
    /// What is known about the slots of stored columns.
    columns: FxHashMap<Slot, ColumnEstimate>,
    shared_rows: Vec<f64>,
}

pub fn optimize(statement: &mut Statement, statistics: Statistics<'_>) -> Result<Sizes> {
    shared::inline(statement);
    let is_simple = is_simple(statement);
    let Statement {
        action,
        slot_names,
        shared,
        ..
    } = statement;
    let mut optimizer = Optimizer {
        statistics,
        sizes: Sizes::new(),
        is_simple,
        slot_names,
        columns: FxHashMap::default(),
        shared_rows: Vec::new(),
    };
    for query in shared {
        let rows = optimizer.query(query)?;
        optimizer.shared_rows.push(rows);
    }
    match action {
        Action::Query(query) => optimizer.query(query).map(drop)?,
        Action::Change(change) => optimizer.change(change)?,
    }
    Ok(optimizer.sizes)
}

fn is_simple(statement: &Statement) -> bool {
    let plan = match &statement.action {
        Action::Query(query) => &query.plan,
        Action::Change(change) => &change.source.plan,
    };
    let mut has_join = false;
    plan.walk(&mut |plan| has_join |= matches!(plan, Plan::Join(_)));
    !has_join && !plan.contains(&|expr| matches!(expr.kind, ExprKind::Subquery(_)))
}

fn take(plan: &mut Plan) -> Plan {
    std::mem::replace(plan, Plan::one_row())
}

impl Optimizer<'_> {
    /// Returns the expected number of rows.
    fn query(&mut self, query: &mut Query) -> Result<f64> {
        let Planned { mut plan, rows } = self.plan(take(&mut query.plan), Vec::new())?;
        self.prune(&mut plan, query.slots.iter().copied().collect())?;
        query.plan = plan;
        Ok(rows)
    }

    fn change(&mut self, change: &mut Change) -> Result<()> {
        let mut read = SlotSet::new();
        for (target, _) in change.targets() {
            read.extend(
                target
                    .table
                    .key()
                    .into_iter()
                    .map(|column| target.slots[column]),
            );
        }
        for expr in change.exprs_mut() {
            self.plan_subqueries(expr)?;
            expr.add_slots(&mut read);
        }
        change.source.slots = (&read & &change.source.plan.slots()).into_iter().collect();
        self.query(&mut change.source).map(drop)
    }

    fn new_slot(&mut self, name: &str) -> Slot {
        self.slot_names.push(name.to_owned());
        self.slot_names.len() - 1
    }
}
