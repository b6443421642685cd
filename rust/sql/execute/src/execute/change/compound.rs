//! Statements with data changes within WITH.
//!
//! No part of such a statement sees what another part writes, so all run in one view. A change within WITH runs when its
//! rows are first read. As in PostgreSQL, those that nothing reads run after the main statement, the last one first.
//! If a function or a trigger could tell, a change goes only as far as its rows have been read.

use aurora_datum::Result;
use aurora_sql_plan::{Action, Change, Expr, Plan, Slot};
use rustc_hash::FxHashMap;

use super::source::{Source, is_read_in_step};
use super::{Changer, end_statement};
use crate::execute::env::{Env, Run};
use crate::execute::rows::restore;
use crate::execute::spill::{RowKeys, RowQueue};

/// The progress of such a statement.
#[derive(Default)]
pub(in crate::execute) struct Compound<'p> {
    /// Whether its parts take turns, row by row.
    is_in_step: bool,
    /// The changes that wait for their reader, by their index.
    paused: FxHashMap<usize, Box<Part<'p>>>,
    /// The rows of RETURNING of those that have ended.
    returned: FxHashMap<usize, RowQueue<'p>>,
    /// The rows that its parts have changed, in the tables that several of them change.
    touched: RowKeys<'p>,
    finished: Vec<Changer<'p>>,
}

/// A change that has begun.
struct Part<'p> {
    changer: Changer<'p>,
    source: Source<'p>,
    /// Whether another part may meet the same rows.
    shares_table: bool,
}

impl Run {
    /// Whether a function or a trigger could see a change before all its rows have been read, or the other way round.
    fn has_parts_in_step(&self) -> bool {
        let (statement, calls) = (&self.statement, |plan: &Plan| {
            plan.contains(&Expr::is_volatile_routine)
        });
        statement.calls_volatile_routine()
            && (self.changes().count() > 1
                || statement.shared.iter().any(|query| calls(&query.plan))
                || matches!(&statement.action, Action::Query(query) if calls(&query.plan)))
    }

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

    env.caches.compound.is_in_step = run.has_parts_in_step();
    let outcome = env.holding_view(run_parts)?;
    let mut finished = std::mem::take(&mut env.caches.compound).finished;
    env.caches.release();
    end_statement(env, &mut finished).map(|()| outcome)
}

fn run_parts<'p>(env: &mut Env<'_, 'p>) -> Result<(u64, RowQueue<'p>)> {
    let run = env.run;
    let outcome = match &run.statement.action {
        Action::Query(query) => (0, RowQueue::of_query(env, query)?),
        Action::Change(change) => {
            let mut part = Part::begin(env, change, usize::MAX)?;
            part.advance(env, usize::MAX)?;
            part.end(env)
        }
    };
    for index in run.statement.changes.keys().rev() {
        // A part that another has read ends only with its reader.
        let mut finished = std::mem::take(&mut env.caches.compound.finished);
        finished
            .iter_mut()
            .try_for_each(|changer| changer.queue_after_statement(env))?;
        env.caches.compound.finished = finished;
        env.advance_part(*index, usize::MAX)?;
    }
    Ok(outcome)
}

impl<'p> Part<'p> {
    /// Begins a change, which can read the WITH queries before `index`.
    fn begin(env: &mut Env<'_, 'p>, change: &'p Change, index: usize) -> Result<Part<'p>> {
        let (run, table) = (env.run, &*change.target.table);
        let mut changer = Changer::new(run, change, &change.target);
        changer.is_part = true;
        // This also returns to the statement's snapshot, which a function that takes a lock may have left.
        env.at_newest(|env| changer.before_statement(env, &change.kind))?;
        let is_in_step = env.caches.compound.is_in_step || is_read_in_step(&run.statement, change);
        let source = Source::open(env, change, is_in_step)?;
        // No other change may go on in the middle of one of its rows.
        let is_shared = |plan: &Plan| matches!(plan, Plan::Shared { .. });
        if change
            .exprs()
            .iter()
            .any(|expr| expr.has_operator(&is_shared))
        {
            for (earlier, _) in run.statement.changes.range(..index) {
                env.advance_part(*earlier, usize::MAX)?;
            }
        }
        // A part may name a partition of another part's table.
        let shares_table = !run.statement.partitions.is_empty()
            || run
                .changes()
                .filter(|part| *part.target.table == *table)
                .count()
                > 1;
        Ok(Part {
            changer,
            source,
            shares_table,
        })
    }

    /// Goes on until it has returned so many rows. Returns whether it has ended.
    fn advance(&mut self, env: &mut Env<'_, 'p>, rows_min: usize) -> Result<bool> {
        let mut has_more = true;
        while has_more && self.changer.returned.len() < rows_min {
            has_more = self.step(env)?;
        }
        Ok(!has_more)
    }

    /// Returns whether more rows may follow.
    fn step(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let (has_more, changer) = (self.source.read_row(env)?, &mut self.changer);
        if self.shares_table {
            changer.touched = Some(std::mem::take(&mut env.caches.compound.touched));
        }
        changer.change_read(env, &mut self.source, has_more)?;
        if let Some(touched) = changer.touched.take_if(|_| self.shares_table) {
            env.caches.compound.touched = touched;
        }
        Ok(has_more)
    }

    /// Returns the number of changed rows, and the rows of RETURNING.
    fn end(self, env: &mut Env<'_, 'p>) -> (u64, RowQueue<'p>) {
        let mut changer = self.changer;
        let returned = std::mem::replace(&mut changer.returned, RowQueue::new(env.run, 0));
        let outcome = (changer.count, returned);
        changer.touched = None;
        env.caches.compound.finished.push(changer);
        outcome
    }
}

impl Env<'_, '_> {
    /// Runs the change with this index until it has returned so many rows, or has ended.
    fn advance_part(&mut self, index: usize, rows_min: usize) -> Result<()> {
        if self.caches.compound.returned.contains_key(&index) {
            return Ok(());
        }
        let run = self.run;
        aurora_sql_syntax::recurse(|| {
            let mut part = match self.caches.compound.paused.remove(&index) {
                Some(part) => part,
                None => Box::new(Part::begin(self, &run.statement.changes[&index], index)?),
            };
            if part.advance(self, rows_min)? {
                let (_, rows) = part.end(self);
                self.caches.compound.returned.insert(index, rows);
            } else {
                self.caches.compound.paused.insert(index, part);
            }
            Ok(())
        })
    }

    /// Writes a row that the change with this index has returned to `slots`, if there are so many rows.
    pub fn read_returned(&mut self, index: usize, row: usize, slots: &[Slot]) -> Result<bool> {
        let rows_min = match self.caches.compound.is_in_step {
            true => row + 1,
            false => usize::MAX,
        };
        self.advance_part(index, rows_min)?;
        let compound = &mut self.caches.compound;
        let rows = match compound.paused.get_mut(&index) {
            Some(part) => Some(&mut part.changer.returned),
            None => compound.returned.get_mut(&index),
        };
        let Some(rows) = rows.filter(|rows| row < rows.len()) else {
            return Ok(false);
        };
        restore(self.slots, slots, rows.row(row)?);
        Ok(true)
    }
}
