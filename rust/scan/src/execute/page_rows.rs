//! Filters and projects the pages of a table into record batches.
//!
//! Columns that are wanted as they lie are copied as a whole, in runs of rows that pass; what is computed, and rows of pages
//! older than a change of the schema, go row by row.

use std::fmt::Display;
use std::ops::Range;
use std::sync::Arc;

use aurora_page::{OverflowRef, Schema, SealedRef, Value};

use crate::arrow::export::{AppendError, BatchBuilder, ToArrowError};
use crate::error::ScanError;
use crate::eval::arrow_kernels::KernelResults;
use crate::execute::fold::{Counters, Job, page_row};
use crate::view::PageView;

/// Fewer rows are not worth setting up the copy of a column for.
const RUN_ROWS_MIN: usize = 16;

/// What is read of the pages of a table.
pub struct PageReader {
    schema: Schema,
    shape: u64,
    /// Filter and projection, if the rows are not wanted as they are.
    job: Option<Arc<Job>>,
    /// The table's columns that the result's are, if none is computed.
    columns: Option<Vec<u16>>,
}

/// The rows of a page that are still to come.
pub struct PageRows {
    /// Ranks that follow each other, the first run last.
    runs: Vec<Range<usize>>,
    /// The page is of the present schema.
    is_present: bool,
    /// Of the columns that are computed.
    results: KernelResults,
}

impl PageRows {
    /// Whether all were taken.
    pub fn is_done(&self) -> bool {
        self.runs.is_empty()
    }

    fn len(&self) -> usize {
        self.runs.iter().map(Range::len).sum()
    }

    /// The positions of the rows, where there are so few in a row that they are better picked one by one.
    fn scattered(&self, page: &PageView<'_>) -> Option<Vec<u16>> {
        let ranks = self.runs.iter().rev().cloned().flatten();
        (self.len() < self.runs.len() * RUN_ROWS_MIN)
            .then(|| ranks.map(|rank| page.position(rank) as u16).collect())
    }

    /// So many were taken.
    fn advance(&mut self, mut taken: usize) {
        while let Some(run) = self.runs.pop_if(|run| run.len() <= taken) {
            taken -= run.len();
        }
        if let Some(run) = self.runs.last_mut() {
            run.start += taken;
        }
    }
}

/// Why rows of a page were not read.
#[derive(Debug)]
pub enum PageRowsError<E> {
    /// Filter or projection have no result for a row, or the page is not one of the table.
    Scan(ScanError),
    /// They are not rows of the table.
    Rows(ToArrowError),
    /// A value in overflow pages could not be had.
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

/// Fetches the value that a reference stands for.
type Fetch<'f, E> = &'f mut dyn FnMut(OverflowRef) -> Result<Vec<u8>, E>;

impl PageReader {
    /// All rows of a table as they are, or what a plan that makes no groups gives for each.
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

    /// A builder for the batches.
    ///
    /// # Errors
    /// None that a plan of the table's own schema gives.
    pub fn builder(&self, rows_max: usize) -> Result<BatchBuilder, ToArrowError> {
        match (&self.job, &self.columns) {
            (None, _) => BatchBuilder::new(&self.schema, None, rows_max),
            (Some(job), Some(columns)) => {
                BatchBuilder::of_columns(job.plan().output(), columns, rows_max)
            }
            (Some(job), None) => BatchBuilder::new(job.plan().output(), None, rows_max),
        }
    }

    /// The rows of a page that pass, of these ranks: all of a sealed leaf.
    ///
    /// # Errors
    /// Rows that the filter has no value for, pages of another table.
    pub fn begin<E: Display>(
        &self,
        page: &PageView<'_>,
        ranks: Range<usize>,
        fetch: Fetch<'_, E>,
    ) -> Result<PageRows, ScanError> {
        let is_present = page.is_as(&self.schema, self.shape);
        let drops = self.job.as_ref().filter(|job| job.plan().drops_rows());
        let runs = match drops {
            None => vec![ranks],
            Some(job) => {
                let mut long = |reference| fetch(reference).map_err(|error| error.to_string());
                let mut runs = runs_of(&job.passing_ranks(page, ranks, &mut long)?);
                runs.reverse();
                runs
            }
        };
        let runs: Vec<_> = runs.into_iter().filter(|run| !run.is_empty()).collect();
        let results = match &self.job {
            Some(job) if is_present && self.columns.is_none() => job.run_kernels(page, &runs),
            _ => KernelResults::default(),
        };
        Ok(PageRows {
            runs,
            is_present,
            results,
        })
    }

    /// Asks for the memory of a leaf that is read soon.
    pub fn prefetch(&self, leaf: &SealedRef<'_>) {
        self.job.iter().for_each(|job| job.prefetch_heads(leaf));
    }

    /// Counts a page of which [`begin`](Self::begin) has given these rows.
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

    /// Appends what fits of the rows that are still to come.
    ///
    /// # Errors
    /// Of the rows, and of what lies in overflow pages.
    pub fn append<E: Display>(
        &self,
        builder: &mut BatchBuilder,
        page: &PageView<'_>,
        rows: &mut PageRows,
        fetch: Fetch<'_, E>,
    ) -> Result<(), PageRowsError<E>> {
        let is_copied = rows.is_present && self.columns.is_some();
        while let Some(run) = rows.runs.last() {
            let taken = match (is_copied, page) {
                (true, PageView::Sealed(leaf)) => match rows.scattered(page) {
                    Some(ranks) => builder.append_picked(leaf, &ranks, &mut *fetch)?,
                    None => builder.append_sealed(leaf, run.clone(), &mut *fetch)?,
                },
                (true, PageView::Leaf(leaf)) => match rows.scattered(page) {
                    Some(slots) => builder.append_slots(leaf, &slots, &mut *fetch)?,
                    None => builder.append_leaf(leaf, run.clone(), &mut *fetch)?,
                },
                (false, _) | (true, PageView::Run(_)) => {
                    let row = self.row(
                        page,
                        (run.start, rows.is_present),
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

    /// What the row at a rank gives, or all of its columns if some of these are wanted as they are.
    fn row<E: Display>(
        &self,
        page: &PageView<'_>,
        (rank, is_present): (usize, bool),
        results: &KernelResults,
        fetch: Fetch<'_, E>,
    ) -> Result<Vec<Value>, ScanError> {
        let position = page.position(rank);
        let mut long = |reference| fetch(reference).map_err(|error| error.to_string());
        if is_present && let Some(job) = &self.job {
            let row = |column| page.value(position, Some(column));
            return job.project_with(&row, &results.at(position), &mut long);
        }
        let values = page_row(&self.schema, page, position)?;
        match (&self.columns, &self.job) {
            (None, Some(job)) => job.project(&|column| values[column].as_ref(), &mut long),
            // The builder takes the columns that it wants.
            _ => Ok(values),
        }
    }
}

/// Ascending numbers as runs of those that follow each other.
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
