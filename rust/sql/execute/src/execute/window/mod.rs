//! Window functions.
//!
//! | module | contents |
//! |---|---|
//! | `frame`, `positions` | one partition by rows, which can spill, and its frames |
//! | `calculation` | any call on such a partition |
//! | `batches` | a large input by column, and the common calls in loops on all cores |

mod batches;
mod calculation;
mod frame;
mod frame_aggregate;
mod positions;

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Expr, Plan, Window};

use super::batch::{BatchRows, Morsel, Supply};
use super::env::{Env, Run, internal};
use super::operator::{Node, Operator};
use super::rows::restore;
use super::sort::SortedRuns;
use super::sort::columns::SortInput;
use super::sort::sorter::{Direction, Sorted};
use super::spill::RowQueue;
use batches::{Loop, Morsels, SortedColumns};
use calculation::Calculation;
use frame::{Offsets, Partition, offsets};

/// The partition keys, then the sort keys.
fn sort_keys(plan: &Window) -> impl Iterator<Item = (&Expr, Direction)> {
    let partition = plan.partition.iter().map(|key| (key, Direction::default()));
    partition.chain(
        plan.order
            .iter()
            .map(|key| (&key.value, Direction::of(key))),
    )
}

/// The sorted rows after the current partition.
enum Unread<'p> {
    Nothing,
    /// The rest of one run. A row has the keys, then the kept slots.
    Run(Sorted<'p>),
    /// With the next position, and a buffer for its row.
    Columns(Arc<SortedColumns<'p>>, usize, Vec<Datum>),
    /// All calls have loops. The second part is for a reader of rows.
    Morsels(Morsels<'p>, Box<BatchRows<'p>>),
}

/// Unless it gives morsels, it computes one partition at a time. The sort, the partition and the results can then spill.
pub(super) struct WindowScan<'p> {
    plan: &'p Window,
    runs: SortedRuns<'p>,
    unread: Unread<'p>,
    supply: Supply,
    offsets: Vec<Offsets>,
    partition: Partition<'p>,
    /// The results of each call on the partition. If there are fewer results than rows, the last one repeats.
    results: Vec<RowQueue<'p>>,
    next: usize,
}

impl<'p> WindowScan<'p> {
    pub fn new(run: &'p Run, plan: &'p Window) -> WindowScan<'p> {
        let (input, keys) = (Node::new(run, &plan.input), sort_keys(plan));
        WindowScan {
            plan,
            runs: SortedRuns::new(input, keys, plan.presorted, &plan.keep),
            unread: Unread::Nothing,
            supply: Supply::Rows,
            offsets: Vec::new(),
            partition: Partition::new(run, plan),
            results: Vec::new(),
            next: 0,
        }
    }

    fn discard_partition(&mut self) {
        self.partition.clear();
        self.results.clear();
        self.next = 0;
    }

    fn takes_batches(&mut self, run: &Run) -> bool {
        let plan = self.plan;
        // Partitions that arrive in order are streamed, so that a limit can end the input early.
        let reads_all = plan.presorted == 0
            || plan.partition.is_empty()
            || matches!(plan.input, Plan::Window(_))
                && self
                    .runs
                    .input
                    .supply(run)
                    .through(sort_keys(plan).map(|(key, _)| key))
                    == Supply::Streamed;
        reads_all
            && self
                .runs
                .input
                .is_batched(run, sort_keys(plan).map(|(key, _)| key))
    }

    fn read_batches(&mut self, env: &mut Env<'_, 'p>) -> Result<Unread<'p>> {
        let columns = match SortedColumns::read(env, self.plan, self.runs.bypass())? {
            SortInput::Columns(columns) => columns,
            SortInput::Rows(rows) => return Ok(Unread::Run(rows)),
        };
        let calls = self.plan.calls.iter().zip(&self.offsets);
        let loops: Option<Vec<_>> = calls
            .map(|(call, offsets)| Loop::of(env, call, offsets))
            .collect();
        let mut arguments = self.plan.calls.iter().flat_map(|call| &call.arguments);
        let Some(loops) = loops.filter(|_| !arguments.any(|of| columns.has_long_numbers(of)))
        else {
            return Ok(Unread::Columns(columns, 0, Vec::new()));
        };
        self.supply = loops
            .iter()
            .map(|call| call.supply)
            .fold(Supply::Streamed, Supply::min);
        Ok(Unread::Morsels(
            Morsels::new(columns, loops),
            Box::default(),
        ))
    }

    fn next_run(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.unread = Unread::Nothing;
        self.unread = self
            .runs
            .next(env, usize::MAX)?
            .map_or(Unread::Nothing, Unread::Run);
        Ok(())
    }

    fn fill_partition(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        loop {
            env.tick()?;
            match &mut self.unread {
                Unread::Nothing => return Ok(()),
                Unread::Run(sorted) => match sorted.peek() {
                    Some(row) if self.partition.add(env, row)? => sorted.advance()?,
                    Some(_) => return Ok(()),
                    None => self.next_run(env)?,
                },
                Unread::Columns(columns, position, row) => match columns.read_row(*position, row) {
                    true if self.partition.add(env, row)? => *position += 1,
                    true => return Ok(()),
                    false => self.unread = Unread::Nothing,
                },
                // The loops could raise an error in a partition that the reader does not reach.
                Unread::Morsels(morsels, _) => {
                    self.unread = Unread::Columns(morsels.input.clone(), 0, Vec::new())
                }
            }
        }
    }

    fn next_partition(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.discard_partition();
        self.fill_partition(env)?;
        if self.partition.len() == 0 {
            return Ok(false);
        }
        for (call, offsets) in self.plan.calls.iter().zip(&self.offsets) {
            let mut calculation = Calculation {
                call,
                offsets,
                partition: &mut self.partition,
            };
            self.results.push(calculation.results(env)?);
        }
        Ok(true)
    }
}

impl<'p> Operator<'p> for WindowScan<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let plan = self.plan;
        self.offsets = plan
            .calls
            .iter()
            .map(|call| offsets(env, &call.frame))
            .collect::<Result<_>>()?;
        self.discard_partition();
        (self.unread, self.supply) = (Unread::Nothing, Supply::Rows);
        self.runs.open(env)?;
        if !self.takes_batches(env.run) {
            return self.next_run(env);
        }
        self.unread = self.read_batches(env)?;
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if let (Unread::Morsels(morsels, rows), Supply::Streamed) = (&mut self.unread, self.supply)
        {
            let has_row = rows.next(env, |env| Ok(morsels.next(env.run)))?;
            if !has_row {
                self.unread = Unread::Nothing;
            }
            return Ok(has_row);
        }
        if self.next == self.partition.len() && !self.next_partition(env)? {
            return Ok(false);
        }
        self.partition.restore(env, self.next)?;
        for (call, results) in self.plan.calls.iter().zip(&mut self.results) {
            let index = self.next.min(results.len() - 1);
            restore(env.slots, &[call.slot], results.row(index)?);
        }
        self.next += 1;
        Ok(true)
    }

    fn supply(&mut self, _: &Run) -> Supply {
        self.supply
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let Unread::Morsels(morsels, _) = &mut self.unread else {
            return Err(internal("a window of rows is read in batches"));
        };
        let morsel = morsels.next(env.run);
        if morsel.is_none() {
            self.unread = Unread::Nothing;
        }
        Ok(morsel)
    }
}
