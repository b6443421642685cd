//! GROUP BY and aggregates.
//!
//! The groups of a large input are split among the threads by the hash of their keys. So each group still gets its rows in
//! the input's order, and no two states of one group have to be combined.
//!
//! An input that is ordered by some of the keys is read in runs with equal values of those keys. The groups of a run are
//! given before the next is read, so a limit ends the input early.

mod call;
mod groups;
mod layout;
mod running;

use aurora_datum::Result;

pub(super) use call::{accumulator, skips};
pub(super) use running::Running;

use super::chunks::{Chunk, Shape, read_chunks};
use super::env::{Env, Run};
use super::host::Timed;
use super::operator::{Node, Operator};
use super::parallel_query::key_filter::KeyFilter;
use super::parallel_query::pushed::PushedGroups;
use super::rows::hash_of;
use super::spill::share_of;
use super::threads::{in_parallel, threads};
use crate::plan::{Aggregate, Expr};
use groups::{Groups, Postponed};
use layout::Layout;

/// Fewer rows at a time are not worth starting threads for.
const PARALLEL_ROWS_MIN: usize = 4096;

pub(super) struct HashAggregate<'p> {
    layout: Layout<'p>,
    /// The conditions that the operator above tests.
    having: &'p [Expr],
    address: usize,
    input: Node<'p>,
    pushed: Option<PushedGroups<'p>>,
    /// The tables whose groups are complete. The last is being written.
    tables: Vec<Groups<'p>>,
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
            tables: Vec::new(),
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
        self.postponed.extend(table.finish(env.waiter)?);
        self.tables.push(table);
        Ok(())
    }

    fn read(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (run, layout, tables) = (env.run, self.layout, &mut self.tables);
        read_chunks(env, &mut self.input, &layout, |env, chunks| {
            let chunks = &*chunks;
            let is_large =
                chunks.iter().map(|chunk| chunk.len()).sum::<usize>() >= PARALLEL_ROWS_MIN;
            if tables.is_empty() {
                let count = if is_large && layout.key_width > 0 {
                    threads()
                } else {
                    1
                };
                *tables = start_tables(run, layout, count)?;
            }
            let count = tables.len();
            let add = |(share, table): (usize, &mut Groups<'p>), waiter: Timed<'_>| {
                let mut rows = chunks.iter().flat_map(|chunk| chunk.rows());
                rows.try_for_each(|(row, hash)| match share_of(hash, count) == share {
                    true => table.add(waiter, row, hash),
                    false => Ok(()),
                })
            };
            let mut shares = tables.iter_mut().enumerate();
            match is_large {
                true => in_parallel(run, env.waiter, shares.collect(), add),
                false => shares.try_for_each(|share| add(share, env.waiter)),
            }
        })?;
        if tables.is_empty() {
            *tables = start_tables(run, layout, 1)?;
        }
        for table in tables {
            self.postponed.extend(table.finish(env.waiter)?);
        }
        Ok(())
    }
}

/// Tables that have only the groups of the empty grouping sets, which give a row even without input.
fn start_tables<'p>(run: &'p Run, layout: Layout<'p>, count: usize) -> Result<Vec<Groups<'p>>> {
    let mut tables: Vec<_> = (0..count).map(|_| Groups::new(run, layout, 0)).collect();
    let sets = &layout.plan.sets;
    for set in (0..sets.len()).filter(|set| sets[*set].is_empty()) {
        let mut key = Vec::new();
        layout.push_key(set, &[], &mut key);
        let hash = hash_of(&key);
        tables[share_of(hash, count)].start_group(&key, hash)?;
    }
    Ok(tables)
}

impl<'p> Operator<'p> for HashAggregate<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        let plan = self.layout.plan;
        self.pushed = None;
        self.tables.clear();
        self.postponed.clear();
        // A filter on a key removes whole groups.
        let filters = KeyFilter::renamed(filters, |slot| {
            let (_, key) = plan.keys.iter().find(|(own, _)| *own == slot)?;
            key.as_slot().filter(|_| self.layout.is_plain)
        });
        self.pushed = PushedGroups::start(env, plan, self.having, &filters)?;
        if self.pushed.is_some() {
            env.caches.counts.entry(self.address).or_default().is_pushed = true;
            return Ok(());
        }
        self.input.open_filtered(env, &filters)?;
        match plan.presorted.is_empty() {
            true => self.read(env),
            false => self.read_ahead(env),
        }
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if let Some(groups) = &mut self.pushed {
            return groups.next(env);
        }
        loop {
            if let Some(table) = self.tables.last_mut() {
                if table.write_next(env)? {
                    return Ok(true);
                }
                self.tables.pop();
            } else if let Some(rows) = self.postponed.pop() {
                let mut table = Groups::of_postponed(env, self.layout, rows)?;
                self.postponed.extend(table.finish(env.waiter)?);
                self.tables.push(table);
            } else if self.ahead.len() > 0 {
                self.read_run(env)?;
            } else {
                return Ok(false);
            }
        }
    }
}
