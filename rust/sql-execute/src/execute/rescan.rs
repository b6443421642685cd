//! Spares a correlated subquery from reading the same rows again for each outer row.
//!
//! In `(SELECT max(day) FROM visits v WHERE v.patient = p.id AND v.day < p.born)`, no index may serve `v.patient`. The scan
//! then reads all visits for each patient. Once those runs have cost about as much as a hash table would, it collects the
//! visits by patient. Each later run finds its rows there, in their former order, and tests the other conditions on them.
//!
//! The same holds for a filter whose input is the same in every run, such as a `WITH` query.

use std::ops::Range;
use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};

use super::batch::{
    Collected, Column, INDEX_BYTES_PER_ROW, JoinIndex, KeyedLayout, Morsel, Supply, drain_while,
};
use super::env::{Env, Run, address};
use super::operator::{Node, Operator, is_constant, output_slots};
use super::parallel_query::key_filter::KeyFilter;
use super::rows::Reservation;
use crate::error::is_data_exception;
use crate::plan::{Expr, Plan, Rescan, Slot};
use crate::settings::BatchMode;

/// Building the table costs about as much as so many runs by rows.
const BUILD_RUNS: f64 = 2.0;
/// So many runs through parallel query cost about as much as one by rows.
pub(super) const PUSHED_RUNS: u32 = 16;
/// Rejecting fewer rows takes less time than starting to build.
const REJECTED_ROWS_MIN: u64 = 256;

/// How an operator's rows follow from those that are the same in every run.
pub(super) struct Search<'p> {
    plan: &'p Plan,
    rows: &'p Plan,
    slots: Vec<Slot>,
    /// They include the equalities of the keys, because two keys can have the same hash.
    conditions: Vec<&'p Expr>,
    /// Each pair has a value of the outer row, and the key that must equal it.
    keys: Vec<(&'p Expr, &'p Expr)>,
    /// `None` for a filter.
    scan: Option<&'p Rescan>,
}

impl<'p> Search<'p> {
    /// `None` if a hash table cannot serve the operator.
    pub fn of(run: &Run, plan: &'p Plan) -> Option<Search<'p>> {
        let (rows, conditions, scan): (_, Vec<_>, _) = match plan {
            _ if run.settings.batch_mode == BatchMode::Off => return None,
            Plan::Scan(scan) if run.read_locks_of(scan).is_none() => {
                let rescan = scan.rescan.as_deref()?;
                let tested = rescan.tested.iter().map(|at| &scan.conditions[*at]);
                (&rescan.rows, tested.collect(), Some(rescan))
            }
            Plan::Filter { input, conditions } if is_repeatable(run, input, conditions) => {
                (&**input, conditions.iter().collect(), None)
            }
            _ => return None,
        };
        let (own, mut slots) = (rows.slots(), output_slots(rows));
        if let Plan::Scan(scan) = rows {
            slots.retain(|slot| !scan.tested_only.contains(slot));
        }
        let keys = Vec::from_iter(conditions.iter().filter_map(|of| of.as_outer_key(&own)));
        (!keys.is_empty()).then_some(Search {
            plan,
            rows,
            slots,
            conditions,
            keys,
            scan,
        })
    }
}

/// Whether a filter's input gives the same rows in every run, and nothing observes how many of them are read.
fn is_repeatable(run: &Run, input: &Plan, conditions: &[Expr]) -> bool {
    let takes_locks = |plan: &Plan| match plan {
        Plan::Lock { .. } => true,
        Plan::Scan(scan) => run.read_locks_of(scan).is_some(),
        _ => false,
    };
    is_constant(input)
        && !input.reads_user_variable()
        && !input.contains(&Expr::is_xmin)
        && !input.has_operator(&takes_locks)
        && conditions.iter().all(Expr::depends_only_on_slots)
}

/// Whether the plain runs might avoid this error, because they compute values only for the rows that reach them.
fn is_avoidable(error: &Error) -> bool {
    is_data_exception(error)
        || [SqlState::CARDINALITY_VIOLATION, SqlState::OUT_OF_MEMORY].contains(&error.state())
}

struct Table<'p> {
    index: JoinIndex,
    /// For each slot of the search.
    columns: Vec<Arc<Column>>,
    _reserved: Reservation<'p>,
}

impl<'p> Table<'p> {
    /// `None` if the rows do not fit in memory.
    fn build(env: &mut Env<'_, 'p>, search: &Search<'p>) -> Result<Option<Table<'p>>> {
        let run = env.run;
        let layout = KeyedLayout::new(search.keys.iter().map(|(_, key)| *key), &search.slots);
        let mut rows = Collected::new(run, layout.outputs.len(), INDEX_BYTES_PER_ROW);
        let (mut input, mut fits) = (Node::new(run, search.rows), true);
        input.open(env)?;
        drain_while(env, &mut input, layout.outputs.clone(), |_, batch| {
            fits = rows.append(run, &batch.without_nulls(&layout.keys))?;
            Ok(fits)
        })?;
        if !fits {
            return Ok(None);
        }
        let keys: Vec<_> = layout.keys.iter().map(|at| &rows.columns[*at]).collect();
        let index = JoinIndex::new(env, &keys, false)?;
        (rows.reserved).shrink((rows.len * INDEX_BYTES_PER_ROW).saturating_sub(index.bytes()));
        if run.analyze {
            let counts = env.caches.counts.entry(address(search.plan)).or_default();
            counts.hashed = Some(rows.len);
        }
        Ok(Some(Table {
            index,
            columns: layout.keys_and_kept(rows.columns).1,
            _reserved: rows.reserved,
        }))
    }
}

/// The work of the plain runs so far.
#[derive(Default)]
struct Spent {
    /// In whole runs by rows.
    runs: f64,
    rejected: u64,
    /// The part of `rejected` from a run that has read only some of the rows.
    unfinished: u64,
    opened: u64,
}

enum State<'p> {
    Counting,
    Hashed(Table<'p>),
    /// The table could not be built.
    Plain,
}

/// Runs an operator as planned at first, and then through a hash table.
pub(super) struct HashedRuns<'p> {
    plain: Box<dyn Operator<'p> + 'p>,
    search: Search<'p>,
    state: State<'p>,
    spent: Spent,
    /// Whether the last plain run was a parallel query.
    is_pushed: bool,
    /// The positions in the table that this run has still to try. `None` in a plain run.
    positions: Option<Range<u32>>,
    key: Vec<Datum>,
}

impl<'p> HashedRuns<'p> {
    pub fn new(plain: Box<dyn Operator<'p> + 'p>, search: Search<'p>) -> HashedRuns<'p> {
        HashedRuns {
            plain,
            search,
            state: State::Counting,
            spent: Spent::default(),
            is_pushed: false,
            positions: None,
            key: Vec::new(),
        }
    }

    fn build_if_due(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (State::Counting, spent) = (&self.state, &mut self.spent) else {
            return Ok(());
        };
        // A filter counts only whole runs. Its input has then raised no error, and a `WITH` query could not raise one twice.
        if let Some(scan) = self.search.scan {
            spent.runs += std::mem::take(&mut spent.unfinished) as f64 / scan.table_rows.max(1.0);
        }
        let is_due = match env.run.settings.batch_mode {
            BatchMode::Force => spent.runs > 0.0,
            _ => {
                spent.runs >= BUILD_RUNS && (self.is_pushed || spent.rejected >= REJECTED_ROWS_MIN)
            }
        };
        if is_due {
            self.state = match Table::build(env, &self.search) {
                Err(error) if is_avoidable(&error) => State::Plain,
                built => built?.map_or(State::Plain, State::Hashed),
            };
        }
        Ok(())
    }

    /// The positions of the outer row's matches, unless the run has to be a plain one.
    fn find(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Range<u32>>> {
        let State::Hashed(table) = &self.state else {
            return Ok(None);
        };
        let values = self.search.keys.iter().map(|(value, _)| *value);
        match env.values(values, &mut self.key) {
            Err(error) if is_avoidable(&error) => return Ok(None),
            computed => computed?,
        }
        let positions = table.index.positions(table.index.number(&self.key));
        Ok((positions.len() as f64 <= self.matches_max()).then_some(positions))
    }

    /// With more rows of its key to try, a plain run is expected to be faster.
    fn matches_max(&self) -> f64 {
        match self.search.scan {
            Some(scan) if self.is_pushed => scan.table_rows / f64::from(PUSHED_RUNS),
            Some(scan) if !scan.has_fixed_ranges => {
                self.spent.rejected as f64 / self.spent.opened as f64
            }
            _ => f64::INFINITY,
        }
    }

    /// Counts a step of a plain run, which has rejected so many rows.
    fn count(&mut self, rejected: u64, has_ended: bool) {
        if let (State::Counting, false, spent) = (&self.state, self.is_pushed, &mut self.spent) {
            spent.rejected += rejected;
            spent.unfinished += rejected;
            if has_ended && self.search.scan.is_none_or(|scan| scan.has_fixed_ranges) {
                (spent.runs, spent.unfinished) = (spent.runs + 1.0, 0);
            }
        }
    }
}

impl<'p> Operator<'p> for HashedRuns<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        self.build_if_due(env)?;
        self.positions = self.find(env)?;
        if self.positions.is_some() {
            return Ok(());
        }
        self.plain.open_filtered(env, filters)?;
        self.is_pushed = self.search.scan.is_some() && self.plain.supply(env.run) != Supply::Rows;
        if let State::Counting = self.state {
            self.spent.opened += 1;
            self.spent.runs += f64::from(self.is_pushed) / f64::from(PUSHED_RUNS);
        }
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let (Some(positions), State::Hashed(table)) = (&mut self.positions, &self.state) else {
            let removed_before = env.caches.removed;
            let has_row = self.plain.next(env)?;
            self.count(env.caches.removed - removed_before, !has_row);
            return Ok(has_row);
        };
        for position in positions {
            env.tick()?;
            let row = table.index.row(position) as usize;
            for (slot, column) in self.search.slots.iter().zip(&table.columns) {
                env.slots[*slot] = column.datum(row);
            }
            if env.passes(self.search.conditions.iter().copied())? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn supply(&mut self, run: &Run) -> Supply {
        match self.positions {
            Some(_) => Supply::Rows,
            None => self.plain.supply(run),
        }
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let morsel = self.plain.next_morsel(env)?;
        // Other threads reject the rows of a morsel, and only a large input has morsels.
        self.count(REJECTED_ROWS_MIN, morsel.is_none());
        Ok(morsel)
    }
}
