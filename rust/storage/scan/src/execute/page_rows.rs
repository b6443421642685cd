//! Filters and projects the pages of a table into record batches.
//!
//! If no output column is computed, the values are copied a column at a time: as ranges of consecutive passing rows, or
//! by their positions. Computed columns, and pages with an older schema, are processed row by row.

use std::fmt::Display;
use std::ops::Range;
use std::sync::Arc;

use aurora_page::{OverflowRef, Schema, SealedRef, Value};

use crate::arrow::export::{AppendError, BatchBuilder, ToArrowError};
use crate::error::ScanError;
use crate::eval::arrow_kernels::KernelResults;
use crate::execute::job::{Job, page_row};
use crate::execute::partial::Counters;
use crate::view::PageView;
use crate::view::run::LeafRun;

/// Below this average run length, gathering single rows is faster than copying runs.
const RUN_ROWS_MIN: usize = 16;

/// Reads the pages of a table, with an optional filter and projection.
pub struct PageReader {
    schema: Schema,
    shape: u64,
    /// The filter and projection, or `None` to return all rows unchanged.
    job: Option<Arc<Job>>,
    /// The table column behind each output column, if none is computed.
    columns: Option<Vec<u16>>,
}

/// The passing rows of a page that have not been output yet.
#[derive(Default)]
pub struct PageRows {
    /// Runs of consecutive ranks (row indexes in key order), in reverse order so that the next run can be popped.
    runs: Vec<Range<usize>>,
    /// In place of `runs`, the scattered rows of a sealed leaf or a column run whose values are copied.
    scattered: Vec<u16>,
    /// Whether the page has the current schema.
    has_current_schema: bool,
    /// Precomputed kernel results for the computed columns.
    results: KernelResults,
}

impl PageRows {
    /// Whether all rows have been output.
    pub fn is_done(&self) -> bool {
        self.runs.is_empty() && self.scattered.is_empty()
    }

    fn len(&self) -> usize {
        self.runs.iter().map(Range::len).sum::<usize>() + self.scattered.len()
    }

    /// Returns the positions of the remaining rows, if the runs are too short to copy efficiently.
    fn positions_if_scattered(&self, page: &PageView<'_>) -> Option<Vec<u16>> {
        let ranks = self.runs.iter().rev().cloned().flatten();
        (self.len() < self.runs.len() * RUN_ROWS_MIN)
            .then(|| ranks.map(|rank| page.position(rank) as u16).collect())
    }

    /// Removes the first `taken` rows.
    fn advance(&mut self, mut taken: usize) {
        while let Some(run) = self.runs.pop_if(|run| run.len() <= taken) {
            taken -= run.len();
        }
        if let Some(run) = self.runs.last_mut() {
            run.start += taken;
        }
    }
}

/// An error in reading the rows of a page.
#[derive(Debug)]
pub enum PageRowsError<E> {
    /// The filter or projection failed on a row, or the page does not belong to the table.
    Scan(ScanError),
    /// The rows do not match the table's schema.
    Rows(ToArrowError),
    /// A value could not be read from its overflow pages.
    Overflow(E),
}

impl<E> From<ScanError> for PageRowsError<E> {
    fn from(error: ScanError) -> PageRowsError<E> {
        PageRowsError::Scan(error)
    }
}

impl<E> From<AppendError<E>> for PageRowsError<E> {
    fn from(error: AppendError<E>) -> PageRowsError<E> {
        match error {
            AppendError::Rows(error) => PageRowsError::Rows(error),
            AppendError::Overflow(error) => PageRowsError::Overflow(error),
        }
    }
}

/// A callback that reads a value from its overflow pages.
type Fetch<'f, E> = &'f mut dyn FnMut(OverflowRef) -> Result<Vec<u8>, E>;

impl PageReader {
    /// Creates a reader that applies an ungrouped `job`, or returns all rows and columns if there is none.
    pub fn new(schema: &Schema, job: Option<Arc<Job>>) -> PageReader {
        let columns = match &job {
            None => Some((0..schema.columns().len() as u16).collect()),
            Some(job) => job.plan().copied_columns(),
        };
        PageReader {
            schema: schema.clone(),
            shape: schema.shape(),
            job,
            columns,
        }
    }

    /// Creates a builder for the batches.
    ///
    /// # Errors
    /// Never fails if the plan was bound to the table's schema.
    pub fn builder(&self, rows_max: usize) -> Result<BatchBuilder, ToArrowError> {
        match (&self.job, &self.columns) {
            (None, _) => BatchBuilder::new(&self.schema, None, rows_max),
            (Some(job), Some(columns)) => {
                BatchBuilder::of_columns(job.plan().output(), columns, rows_max)
            }
            (Some(job), None) => BatchBuilder::new(job.plan().output(), None, rows_max),
        }
    }

    /// Filters the rows of a page within `ranks`, and returns those that pass.
    ///
    /// # Errors
    /// The filter fails on a row, or the page belongs to another table.
    pub fn begin<E: Display>(
        &self,
        page: &PageView<'_>,
        ranks: Range<usize>,
        fetch: Fetch<'_, E>,
    ) -> Result<PageRows, ScanError> {
        let has_current_schema = page.has_schema(&self.schema, self.shape);
        let drops = self.job.as_ref().filter(|job| job.plan().drops_rows());
        let is_packed = !matches!(page, PageView::Leaf(_));
        let mut long = |reference| fetch(reference).map_err(|error| error.to_string());
        let runs = match drops {
            None => vec![ranks],
            Some(job) if is_packed && has_current_schema && self.columns.is_some() => {
                let scattered = job.passing_positions(page, ranks, &mut long)?;
                let start = scattered.first().map_or(0, |first| usize::from(*first));
                let span = start..scattered.last().map_or(0, |last| usize::from(*last) + 1);
                if span.len() > scattered.len() {
                    return Ok(PageRows {
                        scattered,
                        has_current_schema,
                        ..PageRows::default()
                    });
                }
                vec![span]
            }
            Some(job) => {
                let mut runs = runs_of(&job.passing_ranks(page, ranks, &mut long)?);
                runs.reverse();
                runs
            }
        };
        let runs: Vec<_> = runs.into_iter().filter(|run| !run.is_empty()).collect();
        let results = match &self.job {
            Some(job) if has_current_schema && self.columns.is_none() => {
                job.run_kernels(page, &runs)
            }
            _ => KernelResults::default(),
        };
        Ok(PageRows {
            runs,
            scattered: Vec::new(),
            has_current_schema,
            results,
        })
    }

    /// The job, if it only filters and selects columns. Such a job can read column runs.
    pub fn copying_job(&self) -> Option<&Arc<Job>> {
        self.job.as_ref().filter(|_| self.columns.is_some())
    }

    /// As [`begin`](Self::begin) and [`count`](Self::count), for some leaves of a run that [serves](LeafRun::serves)
    /// the job.
    ///
    /// # Errors
    /// The filter fails on a row.
    pub fn begin_run<E: Display>(
        &self,
        run: &LeafRun,
        leaves: Range<usize>,
        counters: &mut Counters,
        fetch: Fetch<'_, E>,
    ) -> Result<PageRows, ScanError> {
        let wanted = (self.job.as_ref()).map_or(0..run.leaves(), |job| job.leaves_of(run));
        let wanted = wanted.start.max(leaves.start)..wanted.end.min(leaves.end);
        // A run does not record which of its leaves are patched, so they count as its first ones.
        let patched = (leaves.start..leaves.end.min(run.patched as usize)).len();
        counters.pages += leaves.len() as u64;
        counters.pages_patched += patched as u64;
        counters.pages_sealed += (leaves.len() - patched) as u64;
        counters.pages_skipped += (leaves.len() - wanted.len()) as u64;
        if wanted.is_empty() {
            return Ok(PageRows::default());
        }
        let ranks = run.rows_of(wanted);
        counters.rows_scanned += ranks.len() as u64;
        let rows = self.begin(&PageView::Run(run), ranks, fetch)?;
        counters.rows_passed += rows.len() as u64;
        Ok(rows)
    }

    /// Prefetches the column headers of a leaf that will be read soon.
    pub fn prefetch(&self, leaf: &SealedRef<'_>) {
        self.job.iter().for_each(|job| job.prefetch_heads(leaf));
    }

    /// Adds a page to the counters, given the rows that [`begin`](Self::begin) returned for it.
    pub fn count(&self, page: &PageView<'_>, rows: &PageRows, counters: &mut Counters) {
        counters.pages += 1;
        counters.pages_sealed += u64::from(matches!(page, PageView::Sealed(_)));
        if rows.is_done() && self.job.as_ref().is_some_and(|job| job.skips(page)) {
            counters.pages_skipped += 1;
            return;
        }
        counters.rows_scanned += page.rows() as u64;
        counters.rows_passed += rows.len() as u64;
    }

    /// Appends as many of the remaining rows as fit in the batch.
    ///
    /// # Errors
    /// A row cannot be converted or computed, or an overflow value cannot be read.
    pub fn append<E: Display>(
        &self,
        builder: &mut BatchBuilder,
        page: &PageView<'_>,
        rows: &mut PageRows,
        fetch: Fetch<'_, E>,
    ) -> Result<(), PageRowsError<E>> {
        let is_copied = rows.has_current_schema && self.columns.is_some();
        while !rows.scattered.is_empty() {
            let taken = match page {
                PageView::Sealed(leaf) => {
                    builder.append_scattered(leaf, &rows.scattered, &mut *fetch)?
                }
                PageView::Run(run) => {
                    builder.append_from_run(|at| run.column(at), &rows.scattered, &mut *fetch)?
                }
                PageView::Leaf(_) => unreachable!("the rows of a plain leaf are ranges"),
            };
            if taken == 0 {
                return Ok(());
            }
            rows.scattered.drain(..taken);
        }
        while let Some(run) = rows.runs.last() {
            let taken = match (is_copied, page) {
                (true, PageView::Sealed(leaf)) => {
                    builder.append_sealed(leaf, run.clone(), &mut *fetch)?
                }
                (true, PageView::Run(columns)) => {
                    builder.append_run(|at| columns.column(at), run.clone(), &mut *fetch)?
                }
                (true, PageView::Leaf(leaf)) => match rows.positions_if_scattered(page) {
                    Some(slots) => builder.append_slots(leaf, &slots, &mut *fetch)?,
                    None => builder.append_leaf(leaf, run.clone(), &mut *fetch)?,
                },
                (false, _) => {
                    let row = self.row(
                        page,
                        (run.start, rows.has_current_schema),
                        &rows.results,
                        &mut *fetch,
                    )?;
                    let row: Vec<_> = row.iter().map(Value::as_ref).collect();
                    usize::from(builder.append_row(&row, &mut *fetch)?)
                }
            };
            if taken == 0 {
                return Ok(());
            }
            rows.advance(taken);
        }
        Ok(())
    }

    /// Returns the projected row at `rank`. If no output column is computed, returns the full row for the builder to
    /// project.
    fn row<E: Display>(
        &self,
        page: &PageView<'_>,
        (rank, has_current_schema): (usize, bool),
        results: &KernelResults,
        fetch: Fetch<'_, E>,
    ) -> Result<Vec<Value>, ScanError> {
        let position = page.position(rank);
        let mut long = |reference| fetch(reference).map_err(|error| error.to_string());
        if has_current_schema && let Some(job) = &self.job {
            let row = |column| page.value(position, Some(column));
            return job.project_with(&row, &results.at(position), &mut long);
        }
        let values = page_row(&self.schema, page, position)?;
        match (&self.columns, &self.job) {
            (None, Some(job)) => job.project(&|column| values[column].as_ref(), &mut long),
            // The builder selects the output columns.
            _ => Ok(values),
        }
    }
}

/// Groups sorted ranks into runs: `[1, 2, 3, 7]` becomes `[1..4, 7..8]`.
fn runs_of(ranks: &[usize]) -> Vec<Range<usize>> {
    let mut runs: Vec<Range<usize>> = Vec::new();
    for rank in ranks {
        match runs.last_mut() {
            Some(run) if run.end == *rank => run.end += 1,
            _ => runs.push(*rank..*rank + 1),
        }
    }
    runs
}
