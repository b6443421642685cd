//! A job: a scan plan that is prepared for execution. It filters and projects rows, and holds no results.

use std::borrow::Cow;
use std::ops::Range;

use aurora_page::{DataType, Schema, Value, ValueRef};

use crate::aggregate::group::value_of;
use crate::aggregate::state::StateKind;
use crate::cpu::kernels;
use crate::error::{OverflowFetcher, ScanError};
use crate::eval::arrow_kernels::KernelResults;
use crate::eval::conditions::{Test, tests};
use crate::eval::row::on_values;
use crate::eval::vector::Rows;
use crate::execute::order::RowOrder;
use crate::expr::{BoundExpr, Datum, Kind, PrecomputedLookup};
use crate::plan::BoundPlan;
use crate::view::PageView;
use crate::view::run::LeafRun;

/// A plan ready to be run.
#[derive(Clone, Debug)]
pub struct Job {
    pub(super) plan: BoundPlan,
    pub(crate) tests: Vec<Test>,
    /// The types of the result's columns.
    types: Vec<DataType>,
    /// The types of the group keys. Empty if the plan does not group.
    pub(super) key_types: Vec<DataType>,
    /// One state per distinct (input, kind) pair. For example, `sum(a)` and `mean(a)` share a state.
    pub(super) states: Vec<(Option<usize>, StateKind)>,
    pub(super) state_of: Vec<usize>,
    pub(super) order: Option<RowOrder>,
    pub(super) memory_max: usize,
    /// The fingerprint of the columns in the plan's schema.
    pub(crate) shape: u64,
    /// The identity column mapping, for pages that have the plan's schema.
    identity_columns: Vec<Option<usize>>,
}

impl Job {
    /// Prepares a plan for execution. `memory_max` is an approximate limit in bytes. An aggregate without group keys
    /// fails when it exceeds the limit. Other queries do not: the caller must spill or consume their results to stay
    /// within it.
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
        let identity_columns = (0..plan.schema.columns().len()).map(Some).collect();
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
            identity_columns,
        }
    }

    /// Returns the plan.
    pub fn plan(&self) -> &BoundPlan {
        &self.plan
    }

    /// Whether the result can be spilled. Only the single group of an aggregate without keys cannot.
    pub(crate) fn can_spill(&self) -> bool {
        !self.plan.groups || !self.plan.keys.is_empty()
    }

    /// Returns the order of the result, if one is wanted.
    pub fn order(&self) -> Option<&RowOrder> {
        self.order.as_ref()
    }

    /// Returns the types of the result's columns.
    pub fn types(&self) -> &[DataType] {
        &self.types
    }

    /// Returns the sort columns and limit of a top-N query. `None` for a grouped query, whose order is known only at
    /// the end.
    pub(crate) fn top_n(&self) -> Option<(&[(usize, bool)], usize)> {
        let order = self.order.as_ref().filter(|_| !self.plan.groups)?;
        Some((&order.by, order.limit?))
    }

    /// Returns the memory limit for groups or buffered rows, in bytes.
    pub fn memory_max(&self) -> usize {
        self.memory_max
    }

    /// Returns the types of the group keys, and the state kind and input kind of each aggregate state.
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

    /// Returns, for each aggregate state, the index of its input expression (`None` for a row count) and its kind.
    pub(crate) fn states(&self) -> &[(Option<usize>, StateKind)] {
        &self.states
    }

    pub(super) fn kind_of(&self, input: Option<usize>) -> Kind {
        input.map_or(Kind::Int, |input| self.plan.inputs[input].kind())
    }

    /// Filters the rows in `ranks` (row indexes in key order), and returns the ranks of those that pass, sorted.
    ///
    /// # Errors
    /// The filter fails on a row.
    pub fn passing_ranks(
        &self,
        page: &PageView<'_>,
        ranks: Range<usize>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Vec<usize>, ScanError> {
        let Some(column_map) = self.column_map(page)? else {
            let mut passing = Vec::new();
            for rank in ranks {
                let row = page_row(&self.plan.schema, page, page.position(rank))?;
                if self.passes(&row, &mut *fetch)? {
                    passing.push(rank);
                }
            }
            return Ok(passing);
        };
        let mask = self.mask(page, &column_map, Some(std::slice::from_ref(&ranks)), fetch)?;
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

    /// As [`passing_ranks`](Self::passing_ranks), for a sealed leaf or a run that has the plan's schema.
    pub(super) fn passing_positions(
        &self,
        page: &PageView<'_>,
        ranks: Range<usize>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Vec<u16>, ScanError> {
        let mut positions = Vec::new();
        if let Some(mask) = self.mask(page, &self.identity_columns, Some(&[ranks]), fetch)? {
            kernels::positions_of(&mask, &mut positions);
        }
        Ok(positions)
    }

    /// Whether a row passes.
    ///
    /// # Errors
    /// As [`passing_ranks`](Self::passing_ranks).
    pub fn passes(&self, row: &[Value], fetch: OverflowFetcher<'_>) -> Result<bool, ScanError> {
        for condition in &self.plan.filter {
            let test = on_values(
                condition.root(),
                &|column| row[column].as_ref(),
                &mut *fetch,
                |typed, row| typed.test(row),
            )
            .map_err(|error| error.of(condition.expr()))?;
            if test != Some(true) {
                return Ok(false);
            }
        }
        for semi in &self.plan.semi {
            if !semi.passes(&|column| row[column].as_ref(), &mut *fetch)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Computes the output columns for one row of an ungrouped plan.
    ///
    /// # Errors
    /// An expression fails on the row.
    pub fn project<'r>(
        &self,
        row: &dyn Fn(usize) -> ValueRef<'r>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Vec<Value>, ScanError> {
        self.project_with(row, &|_| None, fetch)
    }

    /// Runs the Arrow kernels of the output expressions on some rows of a page, which must have the plan's schema.
    pub(crate) fn run_kernels(&self, page: &PageView<'_>, ranks: &[Range<usize>]) -> KernelResults {
        let mut positions = Vec::new();
        kernels::positions_of(&live_mask(page, Some(ranks)), &mut positions);
        let keys = self.plan.keys.iter().map(BoundExpr::root);
        Rows::new(page, &self.identity_columns, &positions).run_kernels(keys)
    }

    /// Like [`project`](Self::project), but uses precomputed kernel results.
    pub(crate) fn project_with<'r>(
        &self,
        row: &dyn Fn(usize) -> ValueRef<'r>,
        known: &PrecomputedLookup<'_>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Vec<Value>, ScanError> {
        let keys = self.plan.keys.iter().zip(&self.types);
        keys.map(|(key, data_type)| {
            let datum = on_values(key.root(), row, &mut *fetch, |typed, row| {
                typed.evaluate_with(row, known).map(Datum::into_owned)
            });
            let value = datum.and_then(|datum| value_of(datum, *data_type));
            value.map_err(|error| error.of(key.expr()))
        })
        .collect()
    }

    /// Computes a result row from a group's keys and aggregates.
    pub(super) fn compute(&self, group: &[Value]) -> Result<Vec<Value>, ScanError> {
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

    /// Maps each column that the plan reads to its index in the page. Returns `None` if the page predates a schema
    /// change that added or altered one of them.
    pub(super) fn column_map(
        &self,
        page: &PageView<'_>,
    ) -> Result<Option<Cow<'_, [Option<usize>]>>, ScanError> {
        if page.has_schema(&self.plan.schema, self.shape) {
            return Ok(Some(Cow::Borrowed(&self.identity_columns)));
        }
        let Some(map) = page.map(&self.plan.schema)? else {
            return Ok(Some(Cow::Borrowed(&self.identity_columns)));
        };
        let mut column_map = vec![None; self.identity_columns.len()];
        for column in &self.plan.columns {
            let Some(page_column) = map.same(*column) else {
                return Ok(None);
            };
            column_map[*column] = Some(page_column);
        }
        Ok(Some(Cow::Owned(column_map)))
    }

    /// Returns the range of a run's leaves to scan. Leaves at either end are left out if their zone maps prove that no
    /// row passes.
    pub(super) fn leaves_of(&self, run: &LeafRun) -> Range<usize> {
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

    /// Whether zone maps prove that no row of the page passes the filter.
    pub fn skips(&self, page: &PageView<'_>) -> bool {
        matches!(self.column_map(page), Ok(Some(column_map)) if self.zones_exclude(page, &column_map))
    }

    fn zones_exclude(&self, page: &PageView<'_>, column_map: &[Option<usize>]) -> bool {
        self.tests.iter().any(|test| {
            let page_column = test.column().and_then(|column| column_map[column]);
            page_column.is_some_and(|page_column| !test.may_pass(&page.column(page_column)))
        })
    }

    /// Returns one byte per position: 1 if the row passes the filter. `None` if zone maps rule out the page.
    pub(super) fn mask(
        &self,
        page: &PageView<'_>,
        column_map: &[Option<usize>],
        ranks: Option<&[Range<usize>]>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<Option<Vec<u8>>, ScanError> {
        if self.zones_exclude(page, column_map) {
            return Ok(None);
        }
        let mut mask = live_mask(page, ranks);
        for test in &self.tests {
            test.apply(page, column_map, &mut mask, &mut *fetch)?;
        }
        Ok(Some(mask))
    }
}

/// Reads one row of a page, converting it to `schema` if the page has an older one.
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

/// Returns one byte per position: 1 if it holds a live row that is within `ranks`, if given.
pub(super) fn live_mask(page: &PageView<'_>, ranks: Option<&[Range<usize>]>) -> Vec<u8> {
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
                if let Some(selected) = mask.get_mut(usize::from(leaf.slot(rank))) {
                    *selected = 1;
                }
            }
            mask
        }
    }
}
