//! GROUP BY and aggregates.
//!
//! A large input comes in batches, whose keys and arguments all cores compute. One thread adds them to the groups, so each
//! group gets its rows in the input's order, and no two states of one group have to be combined.
//!
//! An input that is ordered by some of the keys is read in runs with equal values of those keys. The groups of a run are
//! given before the next is read, so a limit ends the input early.

mod batch_call;
mod batch_groups;
mod call;
mod groups;
mod layout;
mod running;
mod sums;

use aurora_datum::Result;
use aurora_sql_plan::{Aggregate, Expr};

pub(super) use call::{accumulator, skips};
pub(super) use running::Running;
pub(super) use sums::{Sums, Total};

use super::batch::{Morsel, Output, Supply};
use super::chunks::{Chunk, Shape, read_chunks};
use super::env::{Env, Run};
use super::operator::{Node, Operator};
use super::parallel_query::key_filter::KeyFilter;
use super::parallel_query::pushed::PushedGroups;
use super::rescan::{PUSHED_RUNS, Search};
use super::rows::hash_of;
use batch_call::BatchCall;
use batch_groups::{BatchGroups, SETS_MAX};
use groups::{Groups, Postponed};
use layout::Layout;

pub(super) struct HashAggregate<'p> {
    layout: Layout<'p>,
    /// The conditions that the operator above tests.
    having: &'p [Expr],
    address: usize,
    input: Node<'p>,
    pushed: Option<PushedGroups<'p>>,
    /// How many runs parallel query has computed.
    pushed_runs: u32,
    /// Cleared after many runs, if the scan can switch to a hash table once it runs by itself.
    may_push: bool,
    /// The tables whose groups are complete, one for each grouping set. The last is being written.
    batch_tables: Vec<BatchGroups<'p>>,
    /// Set after the barrier behind the morsels of a table, which frees it at the same row for any number of threads.
    has_sent_barrier: bool,
    /// A table whose groups are complete, and which took its input by rows.
    table: Option<Groups<'p>>,
    postponed: Vec<Postponed<'p>>,
    /// The first row of the next run, if there is one.
    ahead: Chunk,
}

impl<'p> HashAggregate<'p> {
    pub fn new(
        run: &'p Run,
        plan: &'p Aggregate,
        having: &'p [Expr],
        address: usize,
    ) -> HashAggregate<'p> {
        HashAggregate {
            layout: Layout::new(plan),
            having,
            address,
            input: Node::new(run, &plan.input),
            pushed: None,
            pushed_runs: 0,
            may_push: true,
            batch_tables: Vec::new(),
            has_sent_barrier: false,
            table: None,
            postponed: Vec::new(),
            ahead: Chunk::default(),
        }
    }

    fn read_ahead(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.ahead.clear();
        match self.input.next(env)? {
            true => self.layout.write(env, &mut self.ahead),
            false => Ok(()),
        }
    }

    fn read_run(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let presorted = &self.layout.plan.presorted;
        let (mut table, mut keys) = (Groups::new(env.run, self.layout, 0), Vec::new());
        loop {
            let Some((row, hash)) = self.ahead.rows().next() else {
                break;
            };
            let own = presorted.iter().map(|position| &row[*position]);
            if keys.is_empty() {
                keys.extend(own.cloned());
            } else if !own.eq(&keys) {
                break;
            }
            table.add(env.waiter, row, hash)?;
            self.read_ahead(env)?;
        }
        self.complete(env, table)
    }

    fn complete(&mut self, env: &Env<'_, 'p>, mut table: Groups<'p>) -> Result<()> {
        self.postponed.extend(table.finish(env.waiter)?);
        self.table = Some(table);
        Ok(())
    }

    fn read(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let layout = self.layout;
        // The list is made only if the input is large.
        let exprs = std::iter::once(())
            .flat_map(|()| Vec::from_iter(layout.outputs().iter().flat_map(Output::exprs)));
        if layout.plan.sets.len() <= SETS_MAX && self.input.is_batched(env.run, exprs) {
            (self.batch_tables, self.postponed) = BatchGroups::read(env, layout, &mut self.input)?;
            self.batch_tables.reverse();
            return Ok(());
        }
        let (mut table, sets) = (Groups::new(env.run, layout, 0), &layout.plan.sets);
        // An empty grouping set gives a row even without input.
        for set in (0..sets.len()).filter(|set| sets[*set].is_empty()) {
            let mut key = Vec::new();
            layout.push_key(set, &[], &mut key);
            table.start_group(&key, hash_of(&key))?;
        }
        read_chunks(env, &mut self.input, &layout, |env, chunk| {
            let mut rows = chunk.rows();
            rows.try_for_each(|(row, hash)| table.add(env.waiter, row, hash))
        })?;
        self.complete(env, table)
    }
}

impl<'p> Operator<'p> for HashAggregate<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        let plan = self.layout.plan;
        self.pushed = None;
        self.table = None;
        self.batch_tables.clear();
        self.has_sent_barrier = false;
        self.postponed.clear();
        // A filter on a key removes whole groups.
        let filters = KeyFilter::renamed(filters, |slot| {
            let (_, key) = plan.keys.iter().find(|(own, _)| *own == slot)?;
            key.as_slot().filter(|_| self.layout.is_plain)
        });
        if self.may_push {
            self.pushed = PushedGroups::start(env, plan, self.having, &filters)?;
        }
        if self.pushed.is_some() {
            self.pushed_runs = self.pushed_runs.saturating_add(1);
            self.may_push =
                self.pushed_runs != PUSHED_RUNS || Search::of(env.run, &plan.input).is_none();
            env.caches.counts.entry(self.address).or_default().is_pushed = true;
            return Ok(());
        }
        self.input.open_filtered(env, &filters)?;
        match plan.presorted.is_empty() {
            true => self.read(env),
            false => self.read_ahead(env),
        }
    }

    fn supply(&mut self, run: &Run) -> Supply {
        let groups: usize = self.batch_tables.iter().map(BatchGroups::len).sum();
        let has_morsels = !self.batch_tables.is_empty()
            && self.postponed.is_empty()
            && run.is_worth_batches(groups as f64)
            && self
                .layout
                .plan
                .calls
                .iter()
                .all(BatchCall::has_plain_result);
        match has_morsels {
            true => Supply::Streamed,
            false => Supply::Rows,
        }
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        if std::mem::take(&mut self.has_sent_barrier) {
            self.batch_tables.pop();
        }
        let Some(table) = self.batch_tables.last_mut() else {
            return Ok(None);
        };
        let groups = table.next_batch(env)?;
        self.has_sent_barrier = groups.is_none();
        Ok(Some(groups.map_or_else(Morsel::barrier, Morsel::of_batch)))
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if let Some(groups) = &mut self.pushed {
            return groups.next(env);
        }
        loop {
            if let Some(table) = self.batch_tables.last_mut() {
                if table.write_next(env)? {
                    return Ok(true);
                }
                self.batch_tables.pop();
            } else if let Some(table) = &mut self.table {
                if table.write_next(env)? {
                    return Ok(true);
                }
                self.table = None;
            } else if let Some(rows) = self.postponed.pop() {
                let table = Groups::of_postponed(env, self.layout, rows)?;
                self.complete(env, table)?;
            } else if self.ahead.len() > 0 {
                self.read_run(env)?;
            } else {
                return Ok(false);
            }
        }
    }
}
