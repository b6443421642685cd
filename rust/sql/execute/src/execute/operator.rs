//! The interface of operators, and the tree of them that mirrors a plan.

use aurora_datum::Result;
use aurora_sql_plan::{Expr, JoinKind, Plan, Scan, SetKind, Slot};
use aurora_sql_syntax::recurse;
use aurora_sql_system::settings::BatchMode;

use super::aggregate::HashAggregate;
use super::batch::{Morsel, Packer, Stage, Supply, is_worth_packing};
use super::distinct::Distinct;
use super::env::{Env, Run, address, internal};
use super::expression::host_calls::BatchCompute;
use super::host_scan::HostTableScan;
use super::join::{HashJoin, NestedLoop};
use super::lock::LockRows;
use super::parallel_query::key_filter::KeyFilter;
use super::rescan::{HashedRuns, Search};
use super::rows::Rows;
use super::scan::TableScan;
use super::scan::key_lookup::KeyLookup;
use super::scan::nearest::NearestScan;
use super::scan::probe_scan::ProbeScan;
use super::set::{Append, MergeAppend, Recursion, SetOperation};
use super::shared::SharedScan;
use super::sort::Sort;
use super::sources::{FunctionScan, ValuesScan, WorkTableScan};
use super::streaming::{Compute, CountingLimit, Filter, Limit};
use super::window::WindowScan;
use super::with::{With, WithScan};
use super::work::Call;

pub(super) trait Operator<'p>: Send {
    /// Goes before the first row. It may be called again at any time, and then sees the new outer slots.
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()>;

    /// Writes the next row to the slots. After false it is not called before the next `open`.
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool>;

    /// As `next`, but nobody reads the row.
    fn skip(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.next(env)
    }

    /// As `open`, but the run may omit the rows that a filter rejects.
    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, _filters: &[KeyFilter]) -> Result<()> {
        self.open(env)
    }

    /// Whether the run that it has just opened has one row for each key of the `DISTINCT ON` above it.
    fn has_dropped_repeats(&self) -> bool {
        false
    }

    /// How it can give the rows of the run that it has just opened.
    fn supply(&mut self, _run: &Run) -> Supply {
        Supply::Rows
    }

    /// Its next rows, unless its supply is [`Supply::Rows`]. A run is read either by this method or by `next`.
    fn next_morsel(&mut self, _env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        Err(internal("an operator of rows is read in batches"))
    }
}

/// An operator, and what is done around every call of one.
pub(super) struct Node<'p> {
    operator: Box<dyn Operator<'p> + 'p>,
    plan: Option<&'p Plan>,
    /// The address of its plan, if its rows are counted.
    counted: Option<usize>,
    is_open: bool,
    /// How often it has been opened, up to 255.
    runs: u8,
    /// Set once a reader has asked how this run gives its rows.
    supply: Option<Supply>,
    /// Set once the rows of this run are put into batches.
    packer: Option<Box<Packer>>,
}

impl<'p> Node<'p> {
    pub fn new(run: &'p Run, plan: &'p Plan) -> Node<'p> {
        Node::below_filter(run, plan, &[])
    }

    /// The rows of a nearest scan in any order. That scan counts them itself.
    pub fn unordered(scan: &'p Scan) -> Node<'p> {
        Node {
            operator: plain_scan(scan),
            plan: None,
            counted: None,
            is_open: false,
            runs: 0,
            supply: None,
            packer: None,
        }
    }

    /// An operator that may omit the rows which fail a condition.
    fn below_filter(run: &'p Run, plan: &'p Plan, conditions: &'p [Expr]) -> Node<'p> {
        Node {
            operator: recurse(|| build(run, plan, conditions)),
            plan: Some(plan),
            counted: run.analyze.then(|| address(plan)),
            is_open: false,
            runs: 0,
            supply: None,
            packer: None,
        }
    }

    pub fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    pub fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        (self.is_open, self.supply, self.packer) = (true, None, None);
        self.runs = self.runs.saturating_add(1);
        // Most operators run once, and need not pay for this search.
        if self.runs == 2
            && let Some(plan) = self.plan
            && let Some(search) = Search::of(env.run, plan)
        {
            let plain = recurse(|| build(env.run, plan, &[]));
            self.operator = Box::new(HashedRuns::new(plain, search));
        }
        let mut open =
            |env: &mut Env<'_, 'p>| env.deeper(|env| self.operator.open_filtered(env, filters));
        match self.counted {
            None => open(env),
            Some(plan) => env
                .counting(plan, Call::Open, |env| open(env).map(|()| false))
                .map(drop),
        }
    }

    /// Whether this run may have more rows.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Writes the next row to the slots. At the end it stays false.
    #[inline]
    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.advance(env, |operator, env| operator.next(env))
    }

    /// See [`Operator::skip`].
    pub fn skip(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.advance(env, |operator, env| operator.skip(env))
    }

    #[inline]
    fn advance(
        &mut self,
        env: &mut Env<'_, 'p>,
        call: impl Fn(&mut (dyn Operator<'p> + 'p), &mut Env<'_, 'p>) -> Result<bool>,
    ) -> Result<bool> {
        env.tick()?;
        let mut next = |env: &mut Env<'_, 'p>| env.deeper(|env| call(&mut *self.operator, env));
        self.is_open = self.is_open
            && match self.counted {
                None => next(env)?,
                Some(plan) => env.counting(plan, Call::Next, next)?,
            };
        Ok(self.is_open)
    }

    /// See [`Operator::has_dropped_repeats`].
    pub fn has_dropped_repeats(&self) -> bool {
        self.operator.has_dropped_repeats()
    }

    /// See [`Operator::supply`].
    pub fn supply(&mut self, run: &Run) -> Supply {
        *self
            .supply
            .get_or_insert_with(|| match run.settings.batch_mode {
                BatchMode::Off => Supply::Rows,
                BatchMode::On | BatchMode::Force => recurse(|| self.operator.supply(run)),
            })
    }

    /// Whether a reader that computes these expressions for all rows should take morsels.
    pub fn is_batched<'e>(&mut self, run: &Run, exprs: impl IntoIterator<Item = &'e Expr>) -> bool {
        let has_morsels = self.supply(run) != Supply::Rows
            || self.plan.is_some_and(|plan| is_worth_packing(run, plan));
        has_morsels && Supply::of(exprs) != Supply::Rows
    }

    /// Its next rows, whatever its supply. At the end it stays `None`.
    pub fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        if !self.is_open {
            return Ok(None);
        }
        if let (Supply::Rows, Some(plan)) = (self.supply(env.run), self.plan) {
            let mut packer = self
                .packer
                .take()
                .unwrap_or_else(|| Box::new(Packer::new(output_slots(plan))));
            let morsel = packer.next_morsel(env, |env| self.next(env));
            self.packer = Some(packer);
            return morsel;
        }
        let mut morsel = None;
        let mut fetch = |env: &mut Env<'_, 'p>| {
            morsel = env.deeper(|env| self.operator.next_morsel(env))?;
            Ok(false)
        };
        match self.counted {
            None => fetch(env)?,
            Some(plan) => env.counting(plan, Call::Next, fetch)?,
        };
        self.is_open = morsel.is_some();
        let counts = self.counted.map(Stage::Count).into_iter();
        Ok(morsel.map(|morsel| counts.fold(morsel, Morsel::then)))
    }

    /// Runs it from the start, and keeps some slots of each row.
    pub fn read_all(&mut self, env: &mut Env<'_, 'p>, slots: &[Slot]) -> Result<Rows<'p>> {
        let mut rows = Rows::new(&env.run.memory, slots.len());
        self.open(env)?;
        while self.next(env)? {
            rows.push_slots(env.slots, slots)?;
        }
        Ok(rows)
    }
}

fn plain_scan(scan: &Scan) -> Box<dyn Operator<'_> + '_> {
    match &scan.access.probes {
        Some(probes) => Box::new(ProbeScan::new(scan, probes)),
        None => match KeyLookup::of(scan) {
            Some(lookup) => Box::new(lookup),
            None => Box::new(TableScan::new(scan)),
        },
    }
}

fn build<'p>(run: &'p Run, plan: &'p Plan, above: &'p [Expr]) -> Box<dyn Operator<'p> + 'p> {
    let node = |plan| Node::new(run, plan);
    match plan {
        Plan::Scan(scan) => match &scan.access.nearest {
            Some(nearest) => Box::new(NearestScan::new(scan, nearest)),
            None => plain_scan(scan),
        },
        Plan::Host(scan) => Box::new(HostTableScan::new(scan)),
        Plan::Values { rows, slots } => Box::new(ValuesScan::new(rows, slots)),
        Plan::Functions { calls, ordinality } => Box::new(FunctionScan::new(calls, *ordinality)),
        Plan::Shared { index, slots } => Box::new(SharedScan::new(*index, slots)),
        Plan::With { id, query, input } => Box::new(With::new(*id, query, node(input))),
        Plan::WithScan { id, slots, .. } => Box::new(WithScan::new(*id, slots)),
        Plan::WorkTable { id, slots } => Box::new(WorkTableScan::new(*id, slots)),
        Plan::Filter { input, conditions } => Box::new(Filter {
            input: Node::below_filter(run, input, conditions),
            conditions,
        }),
        Plan::Compute { input, columns }
            if columns.len() == 1 && columns[0].1.as_batch_call().is_some() =>
        {
            Box::new(BatchCompute::new(run, input, &columns[0]))
        }
        Plan::Compute { input, columns } => Box::new(Compute {
            input: node(input),
            columns,
        }),
        Plan::Join(join) if join.keys.is_empty() && join.kind != JoinKind::Full => {
            Box::new(NestedLoop::new(run, join))
        }
        Plan::Join(join) => Box::new(HashJoin::new(run, join)),
        Plan::Aggregate(aggregate) => {
            Box::new(HashAggregate::new(run, aggregate, above, address(plan)))
        }
        Plan::Window(window) => Box::new(WindowScan::new(run, window)),
        Plan::Sort {
            input,
            keys,
            keep,
            first,
            presorted,
            distinct,
        } => Box::new(Sort::new(
            node(input),
            (keys, *presorted, *distinct),
            keep,
            first.as_ref(),
        )),
        Plan::Distinct { input, keys } => Box::new(Distinct::new(run, input, keys)),
        Plan::Limit {
            input,
            offset,
            count,
            counts_all: true,
            ..
        } => Box::new(CountingLimit::new(
            node(input),
            offset.as_ref(),
            count.as_ref(),
        )),
        Plan::Limit {
            input,
            offset,
            count,
            ties,
            ..
        } => Box::new(Limit::new(
            node(input),
            offset.as_ref(),
            count.as_ref(),
            ties,
        )),
        Plan::Set {
            inputs,
            slots,
            order,
            ..
        } if !order.is_empty() => Box::new(MergeAppend::new(run, inputs, slots, order)),
        Plan::Set {
            kind: SetKind::Union,
            inputs,
            slots,
            ..
        } => Box::new(Append::new(run, inputs, slots)),
        Plan::Set {
            kind,
            all,
            inputs,
            slots,
            ..
        } => Box::new(SetOperation::new(run, (*kind, *all), inputs, slots)),
        Plan::Recursive {
            id,
            first,
            step,
            all,
            collated,
            slots,
        } => Box::new(Recursion::new(
            run,
            *id,
            [first, step],
            *all,
            collated,
            slots,
        )),
        Plan::Lock {
            input,
            locks,
            outer_joins,
            recheck,
        } => Box::new(LockRows::new(run, input, locks, outer_joins, recheck)),
    }
}

/// Whether every run within the statement gives the same rows.
pub(super) fn is_constant(plan: &Plan) -> bool {
    plan.outer_slots().is_empty() && !plan.reads_work_table() && !plan.is_volatile()
}

/// The slots in which an operator gives its rows.
pub(super) fn output_slots(plan: &Plan) -> Vec<Slot> {
    let (mut slots, mut next) = (Vec::new(), Some(plan));
    while let Some(plan) = next.take() {
        slots.extend(plan.own_slots());
        match plan {
            Plan::Sort { keep, .. } => slots.extend(keep),
            Plan::Window(window) => slots.extend(&window.keep),
            Plan::Lock { input, .. } => slots.extend(input.slots()),
            Plan::Join(join) => {
                slots.extend(&join.keep);
                next = Some(&join.left);
            }
            Plan::Filter { input, .. }
            | Plan::Compute { input, .. }
            | Plan::Distinct { input, .. }
            | Plan::With { input, .. }
            | Plan::Limit { input, .. } => next = Some(input),
            _ => {}
        }
    }
    slots
}
