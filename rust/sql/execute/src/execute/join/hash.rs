//! A join that keeps its right side in a hash table.
//!
//! The keys of the side that is read first filter the scans of the other. That is the right side, unless the optimizer
//! expects the left one to be much smaller: then the left rows are read ahead and wait in memory.
//!
//! If either side comes in batches, the table is kept by column, and the join is a stage of the batch pipeline.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Expr, Join, JoinKind};

use super::columns::{ColumnMatches, RightSide, by_column, read_right};
use super::left::LeftSide;
use super::probe::{Probe, needs_match};
use super::spilled::{RightPartitions, SpilledJoin};
use super::table::{JoinTable, Matches, join_hash};
use crate::execute::batch::{BatchRows, Input, Morsel, Supply};
use crate::execute::chunks::{ValuesAndSlots, read_chunks};
use crate::execute::env::{Env, Run, internal};
use crate::execute::operator::{Node, Operator, is_constant};
use crate::execute::parallel_query::key_filter::KeyFilter;

pub(in crate::execute) struct HashJoin<'p> {
    join: &'p Join,
    left: LeftSide<'p>,
    right: Node<'p>,
    probe: Probe<'p>,
    state: State<'p>,
    /// How this run can give its rows.
    supply: Supply,
    /// Set once a reader takes the batches of this run row by row.
    stream: Option<Box<BatchRows<'p>>>,
    /// What the right keys say about the left side.
    filters: Vec<KeyFilter>,
    has_run: bool,
    /// Set after the barrier behind its last morsel. Its memory thus goes at the same row for any number of threads.
    is_ending: bool,
    /// Whether the table has the right rows of every run.
    is_reusable: Option<bool>,
}

enum State<'p> {
    /// The join has no rows.
    Empty,
    Rows(Matches<'p>),
    Columns(ColumnMatches<'p>),
    Spilled(Box<SpilledJoin<'p>>),
}

impl<'p> State<'p> {
    fn next_morsel(
        &mut self,
        env: &mut Env<'_, 'p>,
        left: &mut LeftSide<'p>,
    ) -> Result<Option<Morsel<'p>>> {
        match self {
            State::Columns(matches) => Ok(matches.next_morsel(env.run, left.next_morsel(env)?)),
            State::Spilled(join) => join.next_morsel(env),
            State::Empty | State::Rows(_) => Err(internal("a join of rows is read in batches")),
        }
    }
}

impl<'p> HashJoin<'p> {
    pub fn new(run: &'p Run, join: &'p Join) -> HashJoin<'p> {
        HashJoin {
            join,
            left: LeftSide::new(Node::new(run, &join.left)),
            right: Node::new(run, &join.right),
            probe: Probe::new(join),
            state: State::Empty,
            supply: Supply::Rows,
            stream: None,
            filters: Vec::new(),
            has_run: false,
            is_ending: false,
            is_reusable: None,
        }
    }

    fn has_constant_right_side(&self) -> bool {
        let (join, own) = (self.join, self.join.right.slots());
        let is_own = |key: &Expr| key.slots().is_subset(&own) && !key.is_volatile();
        is_constant(&join.right) && join.keys.iter().all(|(_, key)| is_own(key))
    }

    /// What the filters on the join's rows say about its right side.
    fn right_filters(&self, filters: &[KeyFilter]) -> Vec<KeyFilter> {
        let join = self.join;
        KeyFilter::renamed(filters, |slot| {
            match join
                .keys
                .iter()
                .find(|(left, _)| left.as_slot() == Some(slot))
            {
                Some((_, right)) => right.as_slot(),
                None => (join.kind == JoinKind::Inner && join.keep.contains(&slot)).then_some(slot),
            }
        })
    }

    /// Reads the right side. Returns its partitions if it did not fit.
    fn build(
        &mut self,
        env: &mut Env<'_, 'p>,
        filters: &[KeyFilter],
    ) -> Result<Option<RightPartitions<'p>>> {
        let join = self.join;
        self.right.open_filtered(env, filters)?;
        let keys = join.keys.iter().map(|(_, right)| right);
        if join.keys.is_empty() || !self.right.is_batched(env.run, keys) {
            return self.build_from_rows(env);
        }
        let table = match read_right(env, join, &mut self.right)? {
            RightSide::Table(table) => table,
            RightSide::Files(files) => return Ok(Some(files)),
        };
        if !join.filters.from_left {
            self.filters = KeyFilter::of_columns(env.run, join, &table.keys);
        }
        self.state = State::Columns(ColumnMatches::new(table));
        Ok(None)
    }

    fn build_from_rows(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<RightPartitions<'p>>> {
        let join = self.join;
        let shape = ValuesAndSlots {
            values: join.keys.iter().map(|(_, right)| right).collect(),
            slots: &join.keep,
            hash: Some(join_hash),
        };
        let (mut table, mut spilled) = (JoinTable::new(env.run, join), None::<RightPartitions>);
        read_chunks(env, &mut self.right, &shape, |env, chunk| {
            chunk.drain(|row: &mut [Datum], hash| {
                if join.kind != JoinKind::Full && row[..join.keys.len()].iter().any(Datum::is_null)
                {
                    return Ok(());
                }
                if let Some(spilled) = &mut spilled {
                    return spilled.push(row, hash);
                }
                table.push(row, hash)?;
                if table.is_full() {
                    let _spilling = aurora_memory::Spilling::begin();
                    let full = std::mem::replace(&mut table, JoinTable::new(env.run, join));
                    spilled = Some(RightPartitions::new(env, join, &full)?);
                }
                Ok(())
            })
        })?;
        if spilled.is_none() {
            if !join.filters.from_left {
                self.filters = KeyFilter::of_rows(env.run, join, &table.rows);
            }
            self.state = State::Rows(Matches::new(table));
        }
        Ok(spilled)
    }

    /// Decides whether this run probes with batches, once both sides are open.
    fn choose_supply(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let join = self.join;
        if join.keys.is_empty() || self.has_no_rows() {
            return Ok(());
        }
        let exprs = join
            .keys
            .iter()
            .map(|(left, _)| left)
            .chain(&join.conditions);
        let supply = self.left.supply(env).through(exprs);
        if let State::Rows(matches) = &self.state
            && supply != Supply::Rows
            && let Some(table) = by_column(env, &matches.table)?
        {
            self.state = State::Columns(ColumnMatches::new(table));
        }
        if matches!(self.state, State::Columns(_)) {
            self.supply = supply;
        }
        Ok(())
    }

    fn has_no_rows(&self) -> bool {
        let is_empty = match &self.state {
            State::Rows(matches) => matches.table.rows.len() == 0,
            State::Columns(matches) => matches.table.len == 0,
            State::Empty | State::Spilled(_) => false,
        };
        is_empty && needs_match(self.join.kind)
    }

    /// Frees what the next run does not need.
    fn end_run(&mut self) {
        self.left.discard_ahead();
        if self.is_reusable != Some(true) {
            self.state = State::Empty;
        }
    }
}

impl<'p> Operator<'p> for HashJoin<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        self.is_ending = false;
        let join = self.join;
        let filters = if join.kind == JoinKind::Full {
            &[]
        } else {
            filters
        };
        // A join that runs again keeps its table, so only the first run may filter the right side.
        let is_first = !std::mem::replace(&mut self.has_run, true);
        let reads_ahead = is_first && join.filters.from_left;
        let mut right_filters = self.right_filters(if is_first { filters } else { &[] });
        self.probe.restart();
        self.left.discard_ahead();
        (self.supply, self.stream) = (Supply::Rows, None);
        if reads_ahead {
            self.left.input.open_filtered(env, filters)?;
            let Some(filters) = self.left.read_ahead(env, join)? else {
                return Ok(());
            };
            right_filters.extend(filters);
        }
        let mut spilled = None;
        match &mut self.state {
            State::Rows(matches) if self.is_reusable == Some(true) => matches.restart(),
            State::Columns(matches) if self.is_reusable == Some(true) => matches.restart(),
            _ => {
                (self.state, self.filters) = (State::Empty, Vec::new());
                spilled = self.build(env, &right_filters)?;
                if right_filters.is_empty() && self.is_reusable.is_none() {
                    self.is_reusable = Some(self.has_constant_right_side());
                }
            }
        }
        if !reads_ahead && !self.has_no_rows() {
            let filters = [&self.filters, filters].concat();
            self.left.input.open_filtered(env, &filters)?;
        }
        let Some(right) = spilled else {
            return self.choose_supply(env);
        };
        let join = SpilledJoin::new(env, right, &mut self.left)?;
        self.supply = join.supply(env);
        self.left.discard_ahead();
        self.state = State::Spilled(Box::new(join));
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.has_no_rows() {
            return Ok(false);
        }
        let has_row = match &mut self.state {
            State::Empty => false,
            state if self.supply == Supply::Streamed => self
                .stream
                .get_or_insert_default()
                .next(env, |env| state.next_morsel(env, &mut self.left))?,
            State::Rows(matches) => {
                self.probe.next(env, |env| self.left.next(env), matches)?
                    || matches.next_unmatched(env)
            }
            State::Columns(matches) => {
                self.probe.next(env, |env| self.left.next(env), matches)?
                    || self.join.kind == JoinKind::Full
                        && self
                            .stream
                            .get_or_insert_default()
                            .next(env, |env| Ok(matches.next_morsel(env.run, None)))?
            }
            State::Spilled(join) => join.next(env)?,
        };
        if !has_row {
            self.end_run();
        }
        Ok(has_row)
    }

    fn supply(&mut self, _: &Run) -> Supply {
        self.supply
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        if std::mem::take(&mut self.is_ending) {
            self.end_run();
            return Ok(None);
        }
        let morsel = self.state.next_morsel(env, &mut self.left)?;
        self.is_ending = morsel.is_none();
        Ok(Some(morsel.unwrap_or_else(Morsel::barrier)))
    }
}
