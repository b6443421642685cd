//! Folds (accumulates) pages and single rows into a partial result: filters them, then aggregates or buffers them.

use std::ops::Range;

use aurora_page::{LeafRef, PatchedLeaf, SealedRef, Value};

use crate::aggregate::group::value_of;
use crate::aggregate::state::PageGroups;
use crate::cpu::kernels;
use crate::error::{OverflowFetcher, ScanError};
use crate::eval::long_results::LongResults;
use crate::eval::row::datum_of;
use crate::eval::vector::{Rows, Vector};
use crate::execute::job::{Job, live_mask, page_row};
use crate::execute::partial::{Partial, value_bytes};
use crate::expr::{BoundExpr, Typed};
use crate::view::PageView;
use crate::view::run::LeafRun;

/// A top-N query (`ORDER BY` with `LIMIT`) skips rows that sort after its *cutoff*, the Nth row so far. Until a cutoff
/// exists, rows are built in batches of this size, so that the cutoff applies as soon as it is set.
const CUTOFF_BATCH_ROWS: usize = 256;

impl Partial {
    /// Folds a sealed leaf.
    ///
    /// # Errors
    /// An expression fails, an overflow value cannot be read, or the memory limit is exceeded.
    pub fn fold_sealed(
        &mut self,
        sealed: &SealedRef<'_>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        self.counters.pages += 1;
        self.counters.pages_sealed += 1;
        self.fold_page(&PageView::Sealed(sealed), None, fetch)
    }

    /// Folds a sealed leaf with later changes: first its unchanged rows, then the new rows in the plain leaf `patches`.
    ///
    /// # Errors
    /// As [`fold_sealed`](Self::fold_sealed).
    pub fn fold_patched(
        &mut self,
        leaf: &PatchedLeaf,
        patches: &LeafRef<'_>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        self.counters.pages += 1;
        self.counters.pages_patched += 1;
        let before = self.counters.pages_skipped;
        let kept = leaf.kept();
        // The sealed rows and the patches have separate zone maps. Count the page as skipped only if all of its
        // non-empty parts were skipped.
        let parts = u64::from(!kept.is_empty()) + u64::from(!patches.is_empty());
        if !kept.is_empty() {
            self.fold_page(&PageView::Sealed(leaf.sealed()), Some(&kept), &mut *fetch)?;
        }
        self.fold_page(&PageView::Leaf(patches), None, fetch)?;
        let skipped = self.counters.pages_skipped - before;
        self.counters.pages_skipped = before + skipped / parts.max(1);
        Ok(())
    }

    /// Folds a run of adjacent leaves. The run must have [the plan's columns](LeafRun::serves) or [all
    /// columns](LeafRun::is_whole).
    ///
    /// # Errors
    /// As [`fold_sealed`](Self::fold_sealed).
    pub fn fold_run(&mut self, run: &LeafRun, fetch: OverflowFetcher<'_>) -> Result<(), ScanError> {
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
            fetch,
        )
    }

    /// Folds an uncompressed leaf, or only its rows in `ranks` (row indexes in key order).
    ///
    /// # Errors
    /// As [`fold_sealed`](Self::fold_sealed).
    pub fn fold_leaf(
        &mut self,
        leaf: &LeafRef<'_>,
        ranks: Option<Range<usize>>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        self.counters.pages += 1;
        self.fold_page(
            &PageView::Leaf(leaf),
            ranks.as_ref().map(std::slice::from_ref),
            fetch,
        )
    }

    /// Folds a page, or only the rows in `ranks`, which must be sorted.
    fn fold_page(
        &mut self,
        page: &PageView<'_>,
        ranks: Option<&[Range<usize>]>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        let job = self.job.clone();
        if page.rows() == 0 {
            return Ok(());
        }
        let Some(column_map) = job.column_map(page)? else {
            let mut positions = Vec::new();
            kernels::positions_of(&live_mask(page, ranks), &mut positions);
            in_key_order(page, &mut positions);
            for at in positions {
                let row = page_row(&job.plan.schema, page, usize::from(at))?;
                self.fold_row(&row, &mut *fetch)?;
            }
            return Ok(());
        };
        let scanned = match (page, ranks) {
            (PageView::Run(_) | PageView::Sealed(_), Some(ranks)) => {
                ranks.iter().map(Range::len).sum()
            }
            _ => page.rows(),
        };
        let Some(mask) = job.mask(page, &column_map, ranks, &mut *fetch)? else {
            self.counters.pages_skipped += 1;
            return Ok(());
        };
        self.counters.rows_scanned += scanned as u64;
        let passed = kernels::count_ones(&mask);
        if passed == 0 {
            return Ok(());
        }
        self.counters.rows_passed += passed as u64;
        if job.plan.groups
            && self.fold_dense(&job, (page, &column_map), (&mask, passed), &mut *fetch)?
        {
            return self.check_memory(&job);
        }
        let mut positions = Vec::new();
        kernels::positions_of(&mask, &mut positions);
        if job.plan.groups {
            self.fold_groups(&job, &Rows::new(page, &column_map, &positions), fetch)?;
            return self.check_memory(&job);
        }
        // Until a top-N query has a cutoff, every row must be built, so use small batches to establish the cutoff
        // early. Plain leaves are not split, because their positions are not in key order.
        let sets_cutoff =
            job.top_n().is_some() && self.cutoff.is_none() && !matches!(page, PageView::Leaf(_));
        for batch in positions.chunks(if sets_cutoff {
            CUTOFF_BATCH_ROWS
        } else {
            usize::MAX
        }) {
            self.fold_rows(&job, &Rows::new(page, &column_map, batch), &mut *fetch)?;
        }
        self.check_memory(&job)
    }

    fn fold_rows(
        &mut self,
        job: &Job,
        rows: &Rows<'_, '_>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        let Rows {
            page, column_map, ..
        } = *rows;
        let mut wanted = self
            .within_cutoff(job, rows)?
            .unwrap_or_else(|| rows.positions.to_vec());
        let keys = job.plan.keys.iter().map(BoundExpr::root);
        let results = Rows::new(page, column_map, &wanted).run_kernels(keys);
        in_key_order(page, &mut wanted);
        let mut long_results = LongResults::default();
        for at in &wanted {
            let row = |column: usize| page.value(usize::from(*at), column_map[column]);
            let row = job.project_with(&row, &results.at(usize::from(*at)), &mut *fetch)?;
            let longest = row.iter().map(value_bytes).max().unwrap_or(0);
            self.buffer_row(job, row);
            long_results.add(longest, self.row_bytes)?;
        }
        Ok(())
    }

    fn fold_groups(
        &mut self,
        job: &Job,
        rows: &Rows<'_, '_>,
        fetch: OverflowFetcher<'_>,
    ) -> Result<(), ScanError> {
        let count = rows.positions.len();
        let groups = if job.plan.keys.is_empty() {
            None
        } else {
            let types = &job.key_types;
            let groups = self.groups.of_page(&job.plan, types, rows, &mut *fetch)?;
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
            if let (None, Some(largest)) = (groups, state.is_maximum())
                && let Some(extreme) = rows.min_or_max_from_zone_map(bound.root(), largest)
            {
                state.add(&extreme, bound, None, 1)?;
                continue;
            }
            let is_same_input = |(typed, _): &(&Typed, Vector)| std::ptr::eq(*typed, bound.root());
            let index = match known.iter().position(is_same_input) {
                Some(index) => index,
                None => {
                    let known_rows = Rows {
                        known: &known,
                        ..*rows
                    };
                    let vector = known_rows.evaluate(bound.root(), &mut *fetch);
                    let vector = vector.map_err(|error| error.of(bound.expr()))?;
                    known.push((bound.root(), vector));
                    known.len() - 1
                }
            };

            state.add(&known[index].1, bound, groups, count)?;
        }
        Ok(())
    }

    /// Folds a single row that is not read from a page, such as one that the current transaction has changed.
    ///
    /// # Errors
    /// As [`fold_sealed`](Self::fold_sealed).
    pub fn fold_row(&mut self, row: &[Value], fetch: OverflowFetcher<'_>) -> Result<(), ScanError> {
        let job = self.job.clone();
        self.counters.rows_scanned += 1;
        if !job.passes(row, &mut *fetch)? {
            return Ok(());
        }
        self.counters.rows_passed += 1;
        let lookup = |column: usize| row[column].as_ref();
        if !job.plan.groups {
            let row = job.project(&lookup, fetch)?;
            self.buffer_row(&job, row);
            return self.check_memory(&job);
        }
        let mut value = |typed: &Typed| datum_of(typed, &lookup, &mut *fetch);
        let mut keys = Vec::with_capacity(job.plan.keys.len());
        for (key, data_type) in job.plan.keys.iter().zip(&job.key_types) {
            keys.push(value_of(value(key.root())?, *data_type)?);
        }
        let group = self.groups.of(&job.key_types, keys);
        let len = self.groups.len();
        let row_group = [group];
        let row_group = PageGroups::new(&row_group, len);
        for ((input, _), state) in job.states.iter().zip(&mut self.states) {
            state.grow(len);
            let Some(input) = *input else {
                state.add_rows(Some(&row_group), 1);
                continue;
            };
            let bound = &job.plan.inputs[input];
            let vector = Vector::of(bound.kind(), vec![value(bound.root())?]);

            state.add(&vector, bound, Some(&row_group), 1)?;
        }
        self.check_memory(&job)
    }
}

/// Sorts positions into key order. Only a plain leaf needs this, because its slots are assigned as rows arrive.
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
