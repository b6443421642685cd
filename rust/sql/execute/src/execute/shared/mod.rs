//! The readers of a query that runs once in a statement, such as a WITH query that is named several times.
//!
//! The query goes on when a reader needs more rows. Its first reader decides whether they are kept as rows or by column.

mod columns;

use aurora_datum::Result;
use aurora_sql_catalog::error::is_data_exception;
use aurora_sql_plan::{Query, Slot};

use super::batch::{Morsel, Packer, Step, Supply, is_worth_packing};
use super::env::{Env, Run};
use super::operator::{Node, Operator};
use super::spool::Spool;
use columns::ColumnSpool;

pub(super) struct SharedRows<'p>(Stored<'p>);

enum Stored<'p> {
    Rows(Spool<'p>),
    Columns(ColumnSpool<'p>),
}

impl<'p> Stored<'p> {
    fn unread(run: &'p Run, query: &'p Query) -> Stored<'p> {
        Stored::Rows(Spool::new(run, Node::new(run, &query.plan), &query.slots))
    }
}

pub(super) struct SharedScan<'p> {
    index: usize,
    slots: &'p [Slot],
    next: usize,
    /// Whether all rows were in columns when this run began.
    has_all_columns: bool,
}

impl<'p> SharedScan<'p> {
    pub fn new(index: usize, slots: &'p [Slot]) -> SharedScan<'p> {
        SharedScan {
            index,
            slots,
            next: 0,
            has_all_columns: false,
        }
    }

    /// Calls `read` with the rows so far, and starts the query if this is its first reader.
    #[inline]
    fn with_rows<T>(
        &self,
        env: &mut Env<'_, 'p>,
        reads_all: bool,
        read: impl FnOnce(&mut Env<'_, 'p>, &mut Stored<'p>) -> Result<T>,
    ) -> Result<T> {
        let (run, query) = (env.run, &env.run.statement.shared[self.index]);
        let (mut rows, started) = match env.caches.shared.remove(&self.index) {
            Some(rows) => (rows, Ok(())),
            None => start(env, query, reads_all),
        };
        let result = started.and_then(|()| read(env, &mut rows.0));
        // A reader may ignore an error. The next one must then get every row before it, which a batch does not give.
        if result.is_err() && matches!(rows.0, Stored::Columns(_)) {
            rows.0 = Stored::unread(run, query);
        }
        env.caches.shared.insert(self.index, rows);
        result
    }
}

/// Opens the query. Its state outlives an error, because later readers must meet that too.
fn start<'p>(
    env: &mut Env<'_, 'p>,
    query: &'p Query,
    reads_all: bool,
) -> (Box<SharedRows<'p>>, Result<()>) {
    let run = env.run;
    let mut spool = Spool::new(run, Node::new(run, &query.plan), &query.slots);
    let has_batches = spool.begin(env).map(|input| match reads_all {
        true => input.is_batched(run, []),
        false => input.supply(run) == Supply::Streamed,
    });
    let stored = match has_batches {
        Ok(true) if !query.plan.is_volatile() => {
            Stored::Columns(ColumnSpool::new(run, spool.into_input(), &query.slots))
        }
        _ => Stored::Rows(spool),
    };
    (Box::new(SharedRows(stored)), has_batches.map(drop))
}

impl<'p> Operator<'p> for SharedScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let stored = env.caches.shared.get(&self.index).map(|rows| &rows.0);
        self.has_all_columns = matches!(stored, Some(Stored::Columns(spool)) if spool.has_all());
        self.next = 0;
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let (row, slots) = (self.next, self.slots);
        self.next += 1;
        if env.run.statement.changes.contains_key(&self.index) {
            return env.read_returned(self.index, row, slots);
        }
        let mut read = || {
            self.with_rows(env, false, |env, stored| match stored {
                Stored::Rows(spool) => spool.read(env, row, slots),
                Stored::Columns(spool) => spool.read(env, row, slots),
            })
        };
        match read() {
            // A later row of the batch may have failed. The query now runs by rows, which decides that.
            Err(error) if is_data_exception(&error) => read(),
            found => found,
        }
    }

    fn supply(&mut self, run: &Run) -> Supply {
        let is_large = || {
            !run.statement.changes.contains_key(&self.index)
                && is_worth_packing(run, &run.statement.shared[self.index].plan)
        };
        match self.has_all_columns {
            true => Supply::Streamed,
            false if is_large() => Supply::Drained,
            false => Supply::Rows,
        }
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let (mut next, slots) = (self.next, self.slots);
        let morsel = self.with_rows(env, true, |env, stored| {
            let Stored::Columns(spool) = stored else {
                return Ok(None);
            };
            if spool.needs_step(next) {
                if let Some(barrier) = spool.barrier() {
                    return Ok(Some(barrier));
                }
                spool.read_more(env, Step::Full)?;
            }
            let batch = spool.batch_from(next, slots);
            next += batch.as_ref().map_or(0, |batch| batch.len);
            Ok(batch.map(Morsel::of_batch))
        })?;
        self.next = next;
        match morsel {
            None => Packer::new(slots.to_vec()).next_morsel(env, |env| self.next(env)),
            morsel => Ok(morsel),
        }
    }
}
