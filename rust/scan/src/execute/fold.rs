//! Folds pages and rows into partial results, merges those, and produces the final rows.
//!
//! A partial result is the same whatever the order of what was folded into it, so that parts of a table can be scanned by any
//! node, in any order, on any number of threads.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use aurora_page::{DataType, LeafRef, PatchedLeaf, Schema, SealedRef, Value, ValueRef};
use serde::{Deserialize, Serialize};

use crate::aggregate::group::{Groups, value_of};
use crate::aggregate::having::{CountRange, holds};
use crate::aggregate::state::{PageGroups, State, StateKind};
use crate::cpu::kernels;
use crate::error::{ReadLong, ScanError};
use crate::eval::arrow_kernels::KernelResults;
use crate::eval::conditions::{Test, tests};
use crate::eval::long_results::LongResults;
use crate::eval::row::{datum_of, on_values};
use crate::eval::semi_join::number_of;
use crate::eval::vector::{Rows, Values, Vector, compare_constant};
use crate::execute::zone_map::ZoneMap;
use crate::expr::{BoundExpr, Comparison, Datum, Kind, Known, Typed};
use crate::plan::BoundPlan;
use crate::view::PageView;
use crate::view::run::LeafRun;

/// Rows that are made between two looks for a bar.
const ROWS_FOR_BAR: usize = 256;

/// In what order the rows of a result are wanted, and how many of them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RowOrder {
    /// Indexes of the result's columns, and whether the largest come first.
    pub by: Vec<(usize, bool)>,
    /// The first so many rows; all of them if nothing is said.
    pub limit: Option<usize>,
}

/// A plan ready to be run.
#[derive(Clone, Debug)]
pub struct Job {
    plan: BoundPlan,
    pub(crate) tests: Vec<Test>,
    /// Of the result's columns.
    types: Vec<DataType>,
    /// Of the keys of groups; none where none are made.
    key_types: Vec<DataType>,
    /// A state per pair of input and kind; aggregates that need the same share it.
    states: Vec<(Option<usize>, StateKind)>,
    state_of: Vec<usize>,
    order: Option<RowOrder>,
    memory_max: usize,
    /// Of the plan's schema.
    pub(crate) shape: u64,
    /// Every column in its own place, as in a page of the plan's schema.
    own_places: Vec<Option<usize>>,
}

/// What was done to get a result.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Counters {
    /// Pages looked at.
    pub pages: u64,
    /// Of these, pages whose zone maps said that no row passes.
    pub pages_skipped: u64,
    /// Of these, pages in sealed form that nothing has changed since.
    pub pages_sealed: u64,
    /// Of these, pages in sealed form with patches.
    pub pages_patched: u64,
    /// Rows of the pages that were not skipped.
    pub rows_scanned: u64,
    /// Rows that passed the filter.
    pub rows_passed: u64,
}

impl Counters {
    /// Adds others.
    pub fn add(&mut self, other: &Counters) {
        self.pages += other.pages;
        self.pages_skipped += other.pages_skipped;
        self.pages_sealed += other.pages_sealed;
        self.pages_patched += other.pages_patched;
        self.rows_scanned += other.rows_scanned;
        self.rows_passed += other.rows_passed;
    }
}

/// The result of a part of the rows.
#[derive(Debug)]
pub struct Partial {
    pub(crate) job: Arc<Job>,
    pub(crate) groups: Groups,
    pub(crate) states: Vec<State>,
    pub(crate) rows: Vec<Vec<Value>>,
    row_bytes: usize,
    /// Of the rows that are wanted, what the last has in the column that they are sorted by first: no row behind it counts.
    pub(crate) bar: Option<Value>,
    /// Something is computed that needs the positions of rows.
    pub(crate) picks_rows: bool,
    /// What was done for it.
    pub counters: Counters,
}

impl Job {
    /// The plan, with the order of its result if there is one. Rows in no order, or the values of one group without keys, may
    /// take `memory_max` bytes, roughly; groups by keys and rows in an order too, and whoever folds gives them away by then.
    pub fn new(plan: BoundPlan, order: Option<RowOrder>, memory_max: usize) -> Job {
        let tests = tests(
            plan.filter.iter().map(|bound| bound.root().clone()),
            &plan.semi,
        );
        let types = plan
            .output()
            .columns()
            .iter()
            .map(|column| column.data_type)
            .collect();
        let keys = plan.keys.iter().filter(|_| plan.groups);
        let key_types = keys.filter_map(BoundExpr::data_type).collect();
        let (mut states, mut state_of) = (Vec::new(), Vec::new());
        for aggregate in &plan.aggregates {
            let wanted = (aggregate.input, StateKind::of(aggregate.function));
            let known = states.iter().position(|state| *state == wanted);
            if known.is_none() {
                states.push(wanted);
            }
            state_of.push(known.unwrap_or(states.len() - 1));
        }
        let shape = plan.schema.shape();
        let own_places = (0..plan.schema.columns().len()).map(Some).collect();
        Job {
            plan,
            tests,
            types,
            key_types,
            states,
            state_of,
            order,
            memory_max,
            shape,
            own_places,
        }
    }

    /// The plan.
    pub fn plan(&self) -> &BoundPlan {
        &self.plan
    }

    /// Whether the result can be given away while it is made: groups by keys, and rows that have an order in the end.
    pub(crate) fn can_spill(&self) -> bool {
        !self.plan.groups || !self.plan.keys.is_empty()
    }

    /// The order of the result, if one is wanted.
    pub fn order(&self) -> Option<&RowOrder> {
        self.order.as_ref()
    }

    /// Types of the result's columns.
    pub fn types(&self) -> &[DataType] {
        &self.types
    }

    /// The order and the number of rows where only the first are wanted. Of groups, which are first is known in the end.
    pub(crate) fn first_rows(&self) -> Option<(&[(usize, bool)], usize)> {
        let order = self.order.as_ref().filter(|_| !self.plan.groups)?;
        Some((&order.by, order.limit?))
    }

    /// Bytes that groups, or rows that are kept, may take.
    pub fn memory_max(&self) -> usize {
        self.memory_max
    }

    /// The types of the keys of groups, and the states that each has.
    pub(crate) fn group_shape(
        &self,
    ) -> (&[DataType], impl Iterator<Item = (StateKind, Kind)> + '_) {
        let states = self.states.iter();
        let states = states.map(|(input, kind)| (*kind, self.kind_of(*input)));
        (self.key_types.as_slice(), states)
    }

    pub(crate) fn key_types(&self) -> &[DataType] {
        &self.key_types
    }

    /// The input and the kind of each state.
    pub(crate) fn states(&self) -> &[(Option<usize>, StateKind)] {
        &self.states
    }

    fn kind_of(&self, input: Option<usize>) -> Kind {
        input.map_or(Kind::Int, |input| self.plan.inputs[input].kind())
    }

    /// The rows of a page that pass, of these ranks or of all, as ascending ranks.
    ///
    /// # Errors
    /// Rows that the filter has no value for.
    pub fn passing_ranks(
        &self,
        page: &PageView<'_>,
        ranks: Range<usize>,
        long: ReadLong<'_>,
    ) -> Result<Vec<usize>, ScanError> {
        let Some(places) = self.places(page)? else {
            let mut passing = Vec::new();
            for rank in ranks {
                let row = page_row(&self.plan.schema, page, page.position(rank))?;
                if self.passes(&row, &mut *long)? {
                    passing.push(rank);
                }
            }
            return Ok(passing);
        };
        let mask = self.mask(page, &places, Some(std::slice::from_ref(&ranks)), long)?;
        let Some(mask) = mask else {
            return Ok(Vec::new());
        };
        if let PageView::Leaf(_) = page {
            return Ok(ranks
                .filter(|rank| mask[page.position(*rank)] != 0)
                .collect());
        }
        let mut positions = Vec::new();
        kernels::positions_of(&mask, &mut positions);
        Ok(positions.into_iter().map(usize::from).collect())
    }

    /// Whether a row passes.
    ///
    /// # Errors
    /// As [`passing_ranks`](Self::passing_ranks).
    pub fn passes(&self, row: &[Value], long: ReadLong<'_>) -> Result<bool, ScanError> {
        for condition in &self.plan.filter {
            let test = on_values(
                condition.root(),
                &|column| row[column].as_ref(),
                &mut *long,
                |typed, row| typed.test(row),
            )
            .map_err(|error| error.of(condition.expr()))?;
            if test != Some(true) {
                return Ok(false);
            }
        }
        for semi in &self.plan.semi {
            if !semi.passes(&|column| row[column].as_ref(), &mut *long)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// What a row gives, for plans that make no groups.
    ///
    /// # Errors
    /// Rows that an expression has no value for.
    pub fn project<'r>(
        &self,
        row: &dyn Fn(usize) -> ValueRef<'r>,
        long: ReadLong<'_>,
    ) -> Result<Vec<Value>, ScanError> {
        self.project_with(row, &|_| None, long)
    }

    /// Runs the kernels of what rows give, on some ranks of a page of the plan's schema.
    pub(crate) fn run_kernels(&self, page: &PageView<'_>, ranks: &[Range<usize>]) -> KernelResults {
        let mut positions = Vec::new();
        kernels::positions_of(&live(page, Some(ranks)), &mut positions);
        let keys = self.plan.keys.iter().map(BoundExpr::root);
        Rows::new(page, &self.own_places, &positions).run_kernels(keys)
    }

    /// What a row gives on whose page the kernels have run.
    pub(crate) fn project_with<'r>(
        &self,
        row: &dyn Fn(usize) -> ValueRef<'r>,
        known: &Known<'_>,
        long: ReadLong<'_>,
    ) -> Result<Vec<Value>, ScanError> {
        let keys = self.plan.keys.iter().zip(&self.types);
        keys.map(|(key, data_type)| {
            let datum = on_values(key.root(), row, &mut *long, |typed, row| {
                typed.evaluate_with(row, known).map(Datum::into_owned)
            });
            let value = datum.and_then(|datum| value_of(datum, *data_type));
            value.map_err(|error| error.of(key.expr()))
        })
        .collect()
    }

    /// The row of the result whose columns are computed from a group's keys and aggregates.
    fn compute(&self, group: &[Value]) -> Result<Vec<Value>, ScanError> {
        let columns = self.plan.computed.iter().zip(&self.types);
        columns
            .map(|(column, data_type)| {
                let value = column
                    .evaluate(&|of| group[of].as_ref())
                    .and_then(|value| value.into_value(*data_type));
                value.map_err(|source| ScanError::Eval {
                    expression: column.expr().to_string(),
                    source,
                })
            })
            .collect()
    }

    /// Where the columns that are read lie in the page; `None` if one of them is not there as the schema has it, because the
    /// page is older than a change of it.
    fn places(&self, page: &PageView<'_>) -> Result<Option<Cow<'_, [Option<usize>]>>, ScanError> {
        if page.is_as(&self.plan.schema, self.shape) {
            return Ok(Some(Cow::Borrowed(&self.own_places)));
        }
        let Some(map) = page.map(&self.plan.schema)? else {
            return Ok(Some(Cow::Borrowed(&self.own_places)));
        };
        let mut places = vec![None; self.own_places.len()];
        for column in &self.plan.columns {
            let Some(place) = map.same(*column) else {
                return Ok(None);
            };
            places[*column] = Some(place);
        }
        Ok(Some(Cow::Owned(places)))
    }

    /// The leaves of a run that serves the plan, from the first to the last whose zones do not say that no row passes.
    fn leaves_of(&self, run: &LeafRun) -> Range<usize> {
        let may_pass = |leaf: &usize| {
            let mut tests = self.tests.iter();
            tests.all(|test| match test.column() {
                Some(column) => test.may_pass(&run.column_of(column, *leaf)),
                None => true,
            })
        };
        let mut leaves = 0..run.leaves();
        if !run.is_of(self) {
            return leaves;
        }
        let Some(first) = leaves.find(may_pass) else {
            return 0..0;
        };
        first..leaves.rfind(may_pass).unwrap_or(first) + 1
    }

    /// Whether the zones of a page say that none of its rows passes.
    pub fn skips(&self, page: &PageView<'_>) -> bool {
        matches!(self.places(page), Ok(Some(places)) if self.zones_refuse(page, &places))
    }

    fn zones_refuse(&self, page: &PageView<'_>, places: &[Option<usize>]) -> bool {
        self.tests.iter().any(|test| {
            let place = test.column().and_then(|column| places[column]);
            place.is_some_and(|place| !test.may_pass(&page.column(place)))
        })
    }

    /// One byte per position, 1 where a row passes; `None` if the zones say that none does.
    fn mask(
        &self,
        page: &PageView<'_>,
        places: &[Option<usize>],
        ranks: Option<&[Range<usize>]>,
        long: ReadLong<'_>,
    ) -> Result<Option<Vec<u8>>, ScanError> {
        if self.zones_refuse(page, places) {
            return Ok(None);
        }
        let mut mask = live(page, ranks);
        for test in &self.tests {
            test.apply(page, places, &mut mask, &mut *long)?;
        }
        Ok(Some(mask))
    }
}

/// The row at a position of a page, of an earlier schema maybe, as this one has it.
pub(crate) fn page_row(
    schema: &Schema,
    page: &PageView<'_>,
    position: usize,
) -> Result<Vec<Value>, ScanError> {
    let map = page.map(schema)?;
    let value = |column: usize| page.value(position, Some(column));
    let columns = 0..schema.columns().len();
    Ok(match &map {
        None => columns.map(|column| value(column).to_owned()).collect(),
        Some(map) => columns
            .map(|column| map.value(column, value).to_owned())
            .collect(),
    })
}

/// One byte per position, 1 where there is a row, of these ranks if they are given.
fn live(page: &PageView<'_>, ranks: Option<&[Range<usize>]>) -> Vec<u8> {
    match (page, ranks) {
        (PageView::Sealed(_) | PageView::Run(_), None) => vec![1; page.rows()],
        (PageView::Sealed(_) | PageView::Run(_), Some(ranks)) => {
            let mut mask = vec![0; page.rows()];
            let ranks = ranks.iter().cloned();
            ranks.for_each(|ranks| mask[ranks].fill(1));
            mask
        }
        (PageView::Leaf(leaf), None) => {
            let bits = leaf.live_bitmap();
            let bit = |at: usize| bits.get(at / 8).map_or(0, |byte| byte >> (at % 8) & 1);
            (0..leaf.capacity()).map(bit).collect()
        }
        (PageView::Leaf(leaf), Some(ranks)) => {
            let mut mask = vec![0; leaf.capacity()];
            for rank in ranks.iter().cloned().flatten() {
                if let Some(place) = mask.get_mut(usize::from(leaf.slot(rank))) {
                    *place = 1;
                }
            }
            mask
        }
    }
}

/// Positions of a plain leaf are places, which its rows take as they come; those of a sealed one are ranks.
fn in_key_order(page: &PageView<'_>, positions: &mut Vec<u16>) {
    if let PageView::Leaf(leaf) = page
        && positions.len() > 1
    {
        let mut wanted = vec![false; leaf.capacity()];
        positions
            .iter()
            .for_each(|at| wanted[usize::from(*at)] = true);
        positions.clear();
        positions.extend(leaf.slots().filter(|slot| wanted[usize::from(*slot)]));
    }
}

impl Partial {
    /// The result of no rows.
    pub fn new(job: Arc<Job>) -> Partial {
        let mut states: Vec<State> = job
            .states
            .iter()
            .map(|(input, kind)| State::new(*kind, job.kind_of(*input)))
            .collect();
        let mut groups = Groups::default();
        if job.plan.groups && job.plan.keys.is_empty() {
            // Without keys there is one group, even of no rows.
            groups.of(&[], Vec::new());
            states.iter_mut().for_each(|state| state.grow(1));
        }
        Partial {
            job,
            groups,
            states,
            rows: Vec::new(),
            row_bytes: 0,
            bar: None,
            picks_rows: false,
            counters: Counters::default(),
        }
    }

    /// Counts leaves that [`Job::may_pass`] says need not be folded.
    pub fn skip(&mut self, zones: &ZoneMap) {
        self.counters.pages += zones.pages;
        self.counters.pages_sealed += zones.pages;
        self.counters.pages_skipped += zones.pages;
    }

    /// Folds a sealed leaf.
    ///
    /// # Errors
    /// Rows without a value, values in overflow pages that cannot be had, too much memory.
    pub fn fold_sealed(
        &mut self,
        sealed: &SealedRef<'_>,
        long: ReadLong<'_>,
    ) -> Result<(), ScanError> {
        self.counters.pages += 1;
        self.counters.pages_sealed += 1;
        self.fold_page(&PageView::Sealed(sealed), None, long)
    }

    /// Folds a sealed leaf that was changed since: its rows that are left, and its patches. `patches` are those, as a leaf.
    ///
    /// # Errors
    /// As [`fold_sealed`](Self::fold_sealed).
    pub fn fold_patched(
        &mut self,
        leaf: &PatchedLeaf,
        patches: &LeafRef<'_>,
        long: ReadLong<'_>,
    ) -> Result<(), ScanError> {
        self.counters.pages += 1;
        self.counters.pages_patched += 1;
        let before = self.counters.pages_skipped;
        let kept = leaf.kept();
        // A zone is that of its own part, so one may be skipped without the other.
        let parts = u64::from(!kept.is_empty()) + u64::from(!patches.is_empty());
        if !kept.is_empty() {
            self.fold_page(&PageView::Sealed(leaf.sealed()), Some(&kept), &mut *long)?;
        }
        self.fold_page(&PageView::Leaf(patches), None, long)?;
        let skipped = self.counters.pages_skipped - before;
        self.counters.pages_skipped = before + skipped / parts.max(1);
        Ok(())
    }

    /// Folds the leaves of a run, which [serves](LeafRun::serves) the plan or [is whole](LeafRun::is_whole).
    ///
    /// # Errors
    /// As [`fold_sealed`](Self::fold_sealed).
    pub fn fold_run(&mut self, run: &LeafRun, long: ReadLong<'_>) -> Result<(), ScanError> {
        let leaves = self.job.leaves_of(run);
        self.counters.pages += run.leaves() as u64;
        self.counters.pages_sealed += run.sealed;
        self.counters.pages_patched += run.patched;
        self.counters.pages_skipped += (run.leaves() - leaves.len()) as u64;
        let rows = run.rows_of(leaves);
        if rows.is_empty() {
            return Ok(());
        }
        let ranks = (rows.len() < run.rows()).then_some(rows);
        self.fold_page(
            &PageView::Run(run),
            ranks.as_ref().map(std::slice::from_ref),
            long,
        )
    }

    /// Folds a plain leaf, or some ranks of it.
    ///
    /// # Errors
    /// As [`fold_sealed`](Self::fold_sealed).
    pub fn fold_leaf(
        &mut self,
        leaf: &LeafRef<'_>,
        ranks: Option<Range<usize>>,
        long: ReadLong<'_>,
    ) -> Result<(), ScanError> {
        self.counters.pages += 1;
        self.fold_page(
            &PageView::Leaf(leaf),
            ranks.as_ref().map(std::slice::from_ref),
            long,
        )
    }

    /// `ranks` ascend.
    fn fold_page(
        &mut self,
        page: &PageView<'_>,
        ranks: Option<&[Range<usize>]>,
        long: ReadLong<'_>,
    ) -> Result<(), ScanError> {
        let job = self.job.clone();
        if page.rows() == 0 {
            return Ok(());
        }
        let Some(places) = job.places(page)? else {
            let mut positions = Vec::new();
            kernels::positions_of(&live(page, ranks), &mut positions);
            in_key_order(page, &mut positions);
            for at in positions {
                let row = page_row(&job.plan.schema, page, usize::from(at))?;
                self.fold_row(&row, &mut *long)?;
            }
            return Ok(());
        };
        let scanned = match (page, ranks) {
            (PageView::Run(_) | PageView::Sealed(_), Some(ranks)) => {
                ranks.iter().map(Range::len).sum()
            }
            _ => page.rows(),
        };
        let Some(mask) = job.mask(page, &places, ranks, &mut *long)? else {
            self.counters.pages_skipped += 1;
            return Ok(());
        };
        self.counters.rows_scanned += scanned as u64;
        let passed = kernels::count_ones(&mask);
        if passed == 0 {
            return Ok(());
        }
        self.counters.rows_passed += passed as u64;
        if job.plan.groups && self.fold_most(&job, (page, &places), (&mask, passed), &mut *long)? {
            return self.check_memory(&job);
        }
        let mut positions = Vec::new();
        kernels::positions_of(&mask, &mut positions);
        if job.plan.groups {
            self.fold_groups(&job, &Rows::new(page, &places, &positions), long)?;
            return self.check_memory(&job);
        }
        // Until there is a bar, every row is made: the first few set one for the rest. Positions of a plain leaf are in no order.
        let sets_bar =
            job.first_rows().is_some() && self.bar.is_none() && !matches!(page, PageView::Leaf(_));
        for some in positions.chunks(if sets_bar { ROWS_FOR_BAR } else { usize::MAX }) {
            self.fold_rows(&job, &Rows::new(page, &places, some), &mut *long)?;
        }
        self.check_memory(&job)
    }

    fn fold_rows(
        &mut self,
        job: &Job,
        rows: &Rows<'_, '_>,
        long: ReadLong<'_>,
    ) -> Result<(), ScanError> {
        let Rows { page, places, .. } = *rows;
        let mut wanted = self
            .before_bar(job, rows)?
            .unwrap_or_else(|| rows.positions.to_vec());
        let keys = job.plan.keys.iter().map(BoundExpr::root);
        let results = Rows::new(page, places, &wanted).run_kernels(keys);
        in_key_order(page, &mut wanted);
        let mut long_results = LongResults::default();
        for at in &wanted {
            let row = |column: usize| page.value(usize::from(*at), places[column]);
            let row = job.project_with(&row, &results.at(usize::from(*at)), &mut *long)?;
            let longest = row.iter().map(value_bytes).max().unwrap_or(0);
            self.keep(job, row);
            long_results.add(longest, self.row_bytes)?;
        }
        Ok(())
    }

    fn fold_groups(
        &mut self,
        job: &Job,
        rows: &Rows<'_, '_>,
        long: ReadLong<'_>,
    ) -> Result<(), ScanError> {
        let count = rows.positions.len();
        let groups = if job.plan.keys.is_empty() {
            None
        } else {
            let types = &job.key_types;
            let groups = self.groups.of_page(&job.plan, types, rows, &mut *long)?;
            let len = self.groups.len();
            self.states.iter_mut().for_each(|state| state.grow(len));
            Some(groups)
        };
        let groups = groups
            .as_deref()
            .map(|of| PageGroups::new(of, self.groups.len()));
        let groups = groups.as_ref();
        let mut known: Vec<(&Typed, Vector)> = Vec::with_capacity(job.plan.inputs.len());
        for ((input, _), state) in job.states.iter().zip(&mut self.states) {
            let Some(input) = *input else {
                state.add_rows(groups, count);
                continue;
            };
            let bound = &job.plan.inputs[input];
            if let (None, Some(largest)) = (groups, state.looks_for())
                && let Some(end) = rows.zone_end(bound.root(), largest)
            {
                state.add(&end, bound, None, 1)?;
                continue;
            }
            let is_own = |(typed, _): &(&Typed, Vector)| std::ptr::eq(*typed, bound.root());
            let place = match known.iter().position(is_own) {
                Some(place) => place,
                None => {
                    let known_rows = Rows {
                        known: &known,
                        ..*rows
                    };
                    let vector = known_rows.evaluate(bound.root(), &mut *long);
                    let vector = vector.map_err(|error| error.of(bound.expr()))?;
                    known.push((bound.root(), vector));
                    known.len() - 1
                }
            };

            state.add(&known[place].1, bound, groups, count)?;
        }
        Ok(())
    }

    /// Folds a row that lies in no page: one that its transaction has changed.
    ///
    /// # Errors
    /// As [`fold_sealed`](Self::fold_sealed).
    pub fn fold_row(&mut self, row: &[Value], long: ReadLong<'_>) -> Result<(), ScanError> {
        let job = self.job.clone();
        self.counters.rows_scanned += 1;
        if !job.passes(row, &mut *long)? {
            return Ok(());
        }
        self.counters.rows_passed += 1;
        let lookup = |column: usize| row[column].as_ref();
        if !job.plan.groups {
            let row = job.project(&lookup, long)?;
            self.keep(&job, row);
            return self.check_memory(&job);
        }
        let mut value = |typed: &Typed| datum_of(typed, &lookup, &mut *long);
        let mut keys = Vec::with_capacity(job.plan.keys.len());
        for (key, data_type) in job.plan.keys.iter().zip(&job.key_types) {
            keys.push(value_of(value(key.root())?, *data_type)?);
        }
        let group = self.groups.of(&job.key_types, keys);
        let len = self.groups.len();
        let own = [group];
        let own = PageGroups::new(&own, len);
        for ((input, _), state) in job.states.iter().zip(&mut self.states) {
            state.grow(len);
            let Some(input) = *input else {
                state.add_rows(Some(&own), 1);
                continue;
            };
            let bound = &job.plan.inputs[input];
            let vector = Vector::of(bound.kind(), vec![value(bound.root())?]);

            state.add(&vector, bound, Some(&own), 1)?;
        }
        self.check_memory(&job)
    }

    pub(crate) fn keep(&mut self, job: &Job, row: Vec<Value>) {
        self.row_bytes += row.iter().map(value_bytes).sum::<usize>();
        self.rows.push(row);
        if let Some((by, limit)) = job.first_rows()
            && self.rows.len() > limit.saturating_mul(2).saturating_add(64)
        {
            self.cut(by, limit);
        }
    }

    /// The positions of rows that are not behind the bar; `None` where that is not known before a row is made.
    fn before_bar(&self, job: &Job, rows: &Rows<'_, '_>) -> Result<Option<Vec<u16>>, ScanError> {
        let (Some(bar), Some((by, _))) = (&self.bar, job.first_rows()) else {
            return Ok(None);
        };
        let Some((first, descending)) = by.first() else {
            return Ok(None);
        };
        let key = &job.plan.keys[*first];
        let (Some(vector), Ok(bar)) = (rows.fast(key.root())?, Datum::load(bar.as_ref(), 0)) else {
            return Ok(None);
        };
        if let (Values::Small { values, .. }, None, Some(bar)) =
            (&vector.values, &vector.nulls, number_of(&bar))
        {
            let (mut mask, mut kept) = (vec![1; values.len()], Vec::new());
            let reaches = if *descending {
                Comparison::Ge
            } else {
                Comparison::Le
            };
            compare_constant(reaches, values, bar, &mut mask);
            kernels::positions_of(&mask, &mut kept);
            kept.iter_mut()
                .for_each(|at| *at = rows.positions[usize::from(*at)]);
            return Ok(Some(kept));
        }
        let behind = if *descending {
            Ordering::Less
        } else {
            Ordering::Greater
        };
        let places = rows.positions.iter().enumerate();
        let kept =
            places.filter(|(index, _)| vector.datum(*index, key.kind()).order(&bar) != behind);
        Ok(Some(kept.map(|(_, at)| *at).collect()))
    }

    /// Keeps the first rows only.
    pub(crate) fn cut(&mut self, by: &[(usize, bool)], limit: usize) {
        sort_rows(&mut self.rows, by);
        self.rows.truncate(limit);
        if let Some((first, _)) = by.first()
            && self.rows.len() == limit
        {
            self.bar = self.rows.last().map(|row| row[*first].clone());
        }
        self.row_bytes = self.rows.iter().flatten().map(value_bytes).sum();
    }

    /// Rows that are kept, of a plan that makes no groups.
    pub fn rows_kept(&self) -> usize {
        self.rows.len()
    }

    /// Memory that it takes, roughly.
    pub fn bytes(&self) -> usize {
        let states: usize = self.states.iter().map(State::bytes).sum();
        self.row_bytes + self.groups.bytes() + states
    }

    /// What can be given away is bounded by who does so.
    pub(crate) fn check_memory(&self, job: &Job) -> Result<(), ScanError> {
        if job.can_spill() {
            return Ok(());
        }
        let got = self.bytes();
        if got > job.memory_max {
            return Err(ScanError::Memory {
                limit: job.memory_max,
                got,
            });
        }
        Ok(())
    }

    /// Adds the result of another part of the rows.
    ///
    /// # Errors
    /// Sums and groups that are too large together.
    pub fn merge(&mut self, other: Partial) -> Result<(), ScanError> {
        let job = self.job.clone();
        if self.groups.is_empty() && self.rows.is_empty() {
            // Nothing is here yet: what the other has need not be looked up again.
            let counters = self.counters;
            *self = other;
            self.counters.add(&counters);
            return self.check_memory(&job);
        }
        self.groups.expect_all(&other.groups);
        let keys = other.groups.keys.into_iter();
        let to: Vec<u32> = keys
            .map(|key| self.groups.of_key(&job.key_types, key))
            .collect();
        let len = self.groups.len();
        for (state, more) in self.states.iter_mut().zip(other.states) {
            state.grow(len);
            state.merge(more, &to)?;
        }
        self.rows.extend(other.rows);
        self.row_bytes += other.row_bytes;
        if let Some((by, limit)) = job.first_rows() {
            self.cut(by, limit);
        }
        self.counters.add(&other.counters);
        self.check_memory(&job)
    }

    /// The rows of the result, in no particular order if none was asked for.
    ///
    /// # Errors
    /// Sums that their type does not hold.
    pub fn finish(self) -> Result<Vec<Vec<Value>>, ScanError> {
        self.finish_where(&[])
    }

    /// The same rows for which conditions on them are true; on groups, where columns are computed from these
    /// ([`BoundPlan::on_groups`]). Of groups for which they are not, no rows are made.
    ///
    /// # Errors
    /// As [`finish`](Self::finish), and rows that a condition has no value for.
    pub fn finish_where(self, having: &[BoundExpr]) -> Result<Vec<Vec<Value>>, ScanError> {
        let job = self.job.clone();
        let mut rows = if job.plan.groups {
            self.group_rows(having)?
        } else {
            let mut kept = Vec::new();
            for row in self.rows {
                if holds(having, &row)? {
                    kept.push(row);
                }
            }
            kept
        };
        if let Some(order) = &job.order {
            sort_rows(&mut rows, &order.by);
            rows.truncate(order.limit.unwrap_or(usize::MAX));
        }
        Ok(rows)
    }

    fn group_rows(&self, having: &[BoundExpr]) -> Result<Vec<Vec<Value>>, ScanError> {
        let plan = &self.job.plan;
        let columns = plan.keys.len() + plan.aggregates.len();
        let (ranges, having) = self.count_ranges(having);
        let asked = columns_of(having.iter().copied());
        let mut wanted = columns_of(&plan.computed);
        wanted.retain(|column| asked.binary_search(column).is_err());
        let mut rows = Vec::new();
        // Only what the conditions ask for is filled in before it is known that they are true.
        let mut part = vec![Value::Null; columns];
        for group in 0..self.groups.len() {
            if !ranges.iter().all(|range| range.has(group)) {
                continue;
            }
            for column in &asked {
                part[*column] = self.group_value(group, *column)?;
            }
            if !having.is_empty() && !holds(having.iter().copied(), &part)? {
                continue;
            }
            if !plan.computed.is_empty() {
                for column in &wanted {
                    part[*column] = self.group_value(group, *column)?;
                }
                rows.push(self.job.compute(&part)?);
                continue;
            }
            let mut row = Vec::with_capacity(columns);
            row.extend(self.groups.keys[group].values());
            for column in row.len()..columns {
                row.push(self.group_value(group, column)?);
            }
            rows.push(row);
        }
        Ok(rows)
    }

    /// Conditions that say between which numbers a count lies, and the others.
    fn count_ranges<'a>(
        &'a self,
        having: &'a [BoundExpr],
    ) -> (Vec<CountRange<'a>>, Vec<&'a BoundExpr>) {
        let keys = self.job.plan.keys.len();
        let counts = |column: usize| {
            let index = column.checked_sub(keys)?;
            match &self.states[self.job.state_of[index]] {
                State::Count(counts) => Some(counts.as_slice()),
                _ => None,
            }
        };
        let (mut ranges, mut others) = (Vec::new(), Vec::new());
        for condition in having {
            match CountRange::of(condition, counts) {
                Some(range) => ranges.push(range),
                None => others.push(condition),
            }
        }
        (ranges, others)
    }

    /// A key or an aggregate of a group.
    pub(super) fn group_value(&self, group: usize, column: usize) -> Result<Value, ScanError> {
        let job = &self.job;
        let keys = job.plan.keys.len();
        let Some(index) = column.checked_sub(keys) else {
            return Ok(self.groups.keys[group].value(column));
        };
        let aggregate = &job.plan.aggregates[index];
        let kind = job.kind_of(aggregate.input);
        let state = &self.states[job.state_of[index]];
        state.value(group, aggregate.function, kind, aggregate.data_type)
    }
}

/// The columns that expressions read, ascending.
pub(super) fn columns_of<'a>(exprs: impl IntoIterator<Item = &'a BoundExpr>) -> Vec<usize> {
    let columns = exprs.into_iter().flat_map(BoundExpr::columns);
    let mut columns: Vec<usize> = columns.copied().collect();
    columns.sort_unstable();
    columns.dedup();
    columns
}

/// Sorts rows by columns; nulls come first, and last where the order descends. Rows that are equal stay in their order.
pub fn sort_rows(rows: &mut [Vec<Value>], by: &[(usize, bool)]) {
    rows.sort_by(|a, b| {
        by.iter()
            .map(|(column, descending)| {
                let order = order(&a[*column], &b[*column]);
                if *descending { order.reverse() } else { order }
            })
            .find(|order| order.is_ne())
            .unwrap_or(Ordering::Equal)
    });
}

fn order(a: &Value, b: &Value) -> Ordering {
    match (Datum::load(a.as_ref(), 0), Datum::load(b.as_ref(), 0)) {
        (Ok(a), Ok(b)) => a.order(&b),
        _ => Ordering::Equal,
    }
}

fn value_bytes(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::Text(text) | Value::Json(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            _ => 0,
        }
}
