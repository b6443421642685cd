//! Statements with data changes within WITH.
//!
//! No part of such a statement sees what another part writes, so all run in one view. A change within WITH runs when its
//! rows are first read. As in PostgreSQL, those that nothing reads run after the main statement, the last one first.

use aurora_datum::Result;
use rustc_hash::FxHashMap;

use super::{Changer, end_statement};
use crate::execute::env::{Env, Run};
use crate::execute::rows::restore;
use crate::execute::spill::{RowKeys, RowQueue};
use crate::plan::{Action, Change, Plan, Slot};

/// The progress of such a statement.
#[derive(Default)]
pub(in crate::execute) struct Compound<'p> {
    /// The rows of RETURNING, by the index of the change.
    returned: FxHashMap<usize, RowQueue<'p>>,
    /// The rows that its parts have changed, in the tables that several of them change.
    touched: RowKeys<'p>,
    finished: Vec<Changer<'p>>,
}

impl Run {
    /// The changes within WITH, and the main statement if it is a change.
    pub(in crate::execute) fn changes(&self) -> impl Iterator<Item = &Change> {
        let main = match &self.statement.action {
            Action::Change(change) => Some(&**change),
            Action::Query(_) => None,
        };
        self.statement.changes.values().chain(main)
    }
}

/// Returns the number of rows that the main statement has changed, and its result.
pub(in crate::execute) fn run_compound<'p>(env: &mut Env<'_, 'p>) -> Result<(u64, RowQueue<'p>)> {
    let run = env.run;
    // After a schema change the statement is planned again, which is possible only before its first write.
    for part in run
        .changes()
        .filter(|part| part.target.table.view.is_none())
    {
        env.step(|engine, txn| engine.begin_writing(txn, part.target.table.table()))?;
        if let Some(routes) = &part.target.routes {
            super::partitions::hold_levels(env, &routes.tree.root)?;
        }
    }

    let outcome = env.holding_view(run_parts)?;
    let mut finished = std::mem::take(&mut env.caches.compound).finished;
    env.caches.release();
    end_statement(env, &mut finished).map(|()| outcome)
}

fn run_parts<'p>(env: &mut Env<'_, 'p>) -> Result<(u64, RowQueue<'p>)> {
    let run = env.run;
    let outcome = match &run.statement.action {
        Action::Query(query) => (0, RowQueue::of_query(env, query)?),
        Action::Change(change) => run_part(env, change, usize::MAX)?,
    };
    for index in run.statement.changes.keys().rev() {
        // A part that another has read ends only with its reader.
        let mut finished = std::mem::take(&mut env.caches.compound.finished);
        finished
            .iter_mut()
            .try_for_each(|changer| changer.queue_after_statement(env))?;
        env.caches.compound.finished = finished;
        env.run_once(*index)?;
    }
    Ok(outcome)
}

/// Runs a change, which can read the WITH queries before `index`.
fn run_part<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    index: usize,
) -> Result<(u64, RowQueue<'p>)> {
    let (run, table) = (env.run, &*change.target.table);
    let mut changer = Changer::new(run, change, &change.target);
    changer.is_part = true;
    // This also returns to the statement's snapshot, which a function that takes a lock may have left.
    env.at_newest(|env| changer.before_statement(env, &change.kind))?;
    let first = env.step(|_, txn| Ok(txn.hold_snapshot()))?;
    let mut rows = RowQueue::of_query(env, &change.source)?;
    // No other change may start in the middle of this one.
    let is_shared = |plan: &Plan| matches!(plan, Plan::Shared { .. });
    if change
        .exprs()
        .iter()
        .any(|expr| expr.has_operator(&is_shared))
    {
        for (earlier, _) in run.statement.changes.range(..index) {
            env.run_once(*earlier)?;
        }
    }
    // A part may name a partition of another part's table.
    let shares_table = !run.statement.partitions.is_empty()
        || run
            .changes()
            .filter(|part| *part.target.table == *table)
            .count()
            > 1;
    if shares_table {
        changer.touched = Some(std::mem::take(&mut env.caches.compound.touched));
    }
    changer.change_all(env, &mut rows, &first)?;

    if let Some(touched) = changer.touched.take().filter(|_| shares_table) {
        env.caches.compound.touched = touched;
    }
    let returned = std::mem::replace(&mut changer.returned, RowQueue::new(run, 0));
    let outcome = (changer.count, returned);
    env.caches.compound.finished.push(changer);
    Ok(outcome)
}

impl Env<'_, '_> {
    fn run_once(&mut self, index: usize) -> Result<()> {
        if !self.caches.compound.returned.contains_key(&index) {
            let run = self.run;
            let (_, rows) =
                crate::recurse(|| run_part(self, &run.statement.changes[&index], index))?;
            self.caches.compound.returned.insert(index, rows);
        }
        Ok(())
    }

    /// Writes a row that the change with this index has returned to `slots`, if there are so many rows.
    pub fn read_returned(&mut self, index: usize, row: usize, slots: &[Slot]) -> Result<bool> {
        self.run_once(index)?;
        let rows = self.caches.compound.returned.get_mut(&index);
        let Some(rows) = rows.filter(|rows| row < rows.len()) else {
            return Ok(false);
        };
        restore(self.slots, slots, rows.row(row)?);
        Ok(true)
    }
}
