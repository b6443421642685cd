//! Spares a nested loop from testing every kept right row, if its conditions compare keys.
//!
//! A join such as `ON g.home = t.id OR g.away = t.id` has no plain equality. Once its runs have read the kept rows a few
//! times, it copies them into a hash table. Each later run tries only the rows that it finds there.

use aurora_datum::Result;
use aurora_sql_plan::{Expr, Join, KeySearch};
use aurora_sql_system::settings::BatchMode;

use crate::execute::batch::{Batch, Column, Output};
use crate::execute::env::{Env, Run, internal};
use crate::execute::rescan::{Loader, Table, unless_failed};
use crate::execute::spool::Spool;

/// Building the table costs about as much as so many runs.
const BUILD_RUNS: usize = 3;
/// Testing fewer rows takes less time than searching them.
const ROWS_MIN: usize = 16;
/// Testing fewer pairs of rows takes less time than starting to build.
const PAIRS_MIN: usize = 256;
/// A batch is small, because its values could be large.
const BATCH_ROWS: usize = 64;

pub(super) struct KeptIndex<'p> {
    join: &'p Join,
    searches: Vec<KeySearch<'p>>,
    table: Option<Table<'p>>,
    /// The runs that have read the present kept rows.
    runs: usize,
    has_failed: bool,
    /// Whether this run reads the table.
    is_hashed: bool,
}

impl<'p> KeptIndex<'p> {
    /// `None` if a hash table cannot serve the join.
    pub fn new(run: &Run, join: &'p Join) -> Option<Box<KeptIndex<'p>>> {
        let searches = KeySearch::covering(&join.conditions, &join.right.slots());
        let can_serve = !searches.is_empty()
            && run.settings.batch_mode != BatchMode::Off
            && join.conditions.iter().all(Expr::depends_only_on_slots);
        can_serve.then(|| {
            Box::new(KeptIndex {
                join,
                searches,
                table: None,
                runs: 0,
                has_failed: false,
                is_hashed: false,
            })
        })
    }

    /// Begins a run.
    pub fn begin(&mut self, env: &mut Env<'_, 'p>, kept: &mut Spool<'p>) -> Result<()> {
        // The kept rows are discarded only between runs, so there are none then.
        if kept.len() == 0 {
            (self.table, self.runs) = (None, 0);
        } else if self.table.is_none() && !self.has_failed && self.is_due(env.run, kept) {
            self.table = unless_failed(self.build(env, kept))?;
            self.has_failed = self.table.is_none();
        }
        self.runs += 1;
        self.is_hashed = match &mut self.table {
            Some(table) => unless_failed(table.find(env, &self.searches))?.is_some(),
            None => false,
        };
        Ok(())
    }

    fn is_due(&self, run: &Run, kept: &Spool<'p>) -> bool {
        let (rows, runs) = (kept.len(), self.runs);
        let has_paid = runs >= BUILD_RUNS && rows >= ROWS_MIN && runs * rows >= PAIRS_MIN;
        !kept.is_partial() && (has_paid || run.settings.batch_mode == BatchMode::Force)
    }

    /// `None` if the rows do not fit in memory.
    fn build(&self, env: &mut Env<'_, 'p>, kept: &mut Spool<'p>) -> Result<Option<Table<'p>>> {
        let mut loader = Loader::new(env.run, &self.searches, &self.join.keep);
        for start in (0..kept.len()).step_by(BATCH_ROWS) {
            let rows = start..kept.len().min(start + BATCH_ROWS);
            let mut columns = Vec::from_iter(loader.outputs().iter().map(|_| Column::default()));
            for row in rows.clone() {
                kept.read(env, row, &self.join.keep)?;
                for (output, column) in loader.outputs().iter().zip(&mut columns) {
                    match output {
                        Output::Slot(slot, _) => column.push(&env.slots[*slot]),
                        Output::Value(key) => column.push(&env.value(key)?),
                        Output::Filtered(..) => return Err(internal("a key has a filter")),
                    }
                }
            }
            if !loader.append(env.run, Batch::of_columns(rows.len(), columns))? {
                return Ok(None);
            }
        }
        loader.finish(env, &self.searches, &self.join.right)
    }

    /// The table, if this run reads it.
    pub fn table(&mut self) -> Option<&mut Table<'p>> {
        self.table.as_mut().filter(|_| self.is_hashed)
    }
}
