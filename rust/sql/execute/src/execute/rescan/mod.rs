//! Spares a correlated subquery from reading the same rows again for each outer row.
//!
//! In `(SELECT max(day) FROM visits v WHERE v.patient = p.id AND v.day < p.born)`, no index may serve `v.patient`. The scan
//! then reads all visits for each patient. Once those runs have cost about as much as a hash table would, it collects the
//! visits by patient. Each later run finds its rows there, in their former order, and tests the other conditions on them.
//!
//! The same holds for a filter whose input is the same in every run, such as a `WITH` query.

mod table;

use aurora_datum::Result;
use aurora_sql_plan::{Expr, KeySearch, Plan, Rescan, Slot};
use aurora_sql_system::settings::BatchMode;

pub(super) use table::{Loader, Table, unless_failed};

use super::batch::{Morsel, Supply, drain_while};
use super::env::{Env, Run};
use super::operator::{Node, Operator, is_constant, output_slots};
use super::parallel_query::key_filter::KeyFilter;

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
    keys: Vec<KeySearch<'p>>,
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
        let keys = KeySearch::covering(conditions.iter().copied(), &own);
        (!keys.is_empty()).then_some(Search {
            plan,
            rows,
            slots,
            conditions,
            keys,
            scan,
        })
    }

    /// `None` if the rows do not fit in memory.
    fn build(&self, env: &mut Env<'_, 'p>) -> Result<Option<Table<'p>>> {
        let run = env.run;
        let mut loader = Loader::new(run, &self.keys, &self.slots);
        let (mut input, mut fits) = (Node::new(run, self.rows), true);
        input.open(env)?;
        drain_while(env, &mut input, loader.outputs().to_vec(), |_, batch| {
            fits = loader.append(run, batch)?;
            Ok(fits)
        })?;
        match fits {
            true => loader.finish(env, &self.keys, self.plan),
            false => Ok(None),
        }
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
    /// Whether this run reads the table.
    is_hashed: bool,
}

impl<'p> HashedRuns<'p> {
    pub fn new(plain: Box<dyn Operator<'p> + 'p>, search: Search<'p>) -> HashedRuns<'p> {
        HashedRuns {
            plain,
            search,
            state: State::Counting,
            spent: Spent::default(),
            is_pushed: false,
            is_hashed: false,
        }
    }

    fn build_if_due(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (State::Counting, spent) = (&self.state, &mut self.spent) else {
            return Ok(());
        };
        // A filter counts only whole runs, because the size of its input is unknown.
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
            let table = unless_failed(self.search.build(env))?;
            self.state = table.map_or(State::Plain, State::Hashed);
        }
        Ok(())
    }

    /// Searches the table for the outer row's matches. Returns false if the run has to be a plain one.
    fn find(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let State::Hashed(table) = &mut self.state else {
            return Ok(false);
        };
        let count = unless_failed(table.find(env, &self.search.keys))?;
        Ok(count.is_some_and(|count| count as f64 <= self.matches_max()))
    }

    /// With more rows to try, a plain run is expected to be faster.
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
        self.is_hashed = self.find(env)?;
        if self.is_hashed {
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
        let (true, State::Hashed(table)) = (self.is_hashed, &mut self.state) else {
            let removed_before = env.caches.removed;
            let has_row = self.plain.next(env)?;
            self.count(env.caches.removed - removed_before, !has_row);
            return Ok(has_row);
        };
        while table.next(env, &self.search.slots)? {
            if env.passes(self.search.conditions.iter().copied())? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn supply(&mut self, run: &Run) -> Supply {
        match self.is_hashed {
            true => Supply::Rows,
            false => self.plain.supply(run),
        }
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let morsel = self.plain.next_morsel(env)?;
        // Other threads reject the rows of a morsel, and only a large input has morsels.
        self.count(REJECTED_ROWS_MIN, morsel.is_none());
        Ok(morsel)
    }
}
