//! Builds the columns that a query needs in a run: a group of adjacent leaves that is scanned as one page.

use aurora_page::RunHeader;

use crate::execute::job::Job;
use crate::view::LeafView;
use crate::view::run::{LeafRun, RunColumn, TEXT_BYTES_MAX, TEXTS_MAX};

impl LeafRun {
    /// Whether [`make`](Self::make) has no more columns to build for this job.
    pub fn is_prepared_for(&self, job: &Job) -> bool {
        let mut read = job.plan().columns.iter();
        !self.is_of(job) || read.all(|column| self.columns[*column].get().is_some())
    }

    /// Builds the missing columns that the job reads, from the run's original `leaves`. Returns the bytes allocated.
    pub fn make(&self, job: &Job, leaves: &[LeafView<'_>]) -> usize {
        if !self.is_of(job) {
            return 0;
        }
        let mut bytes = 0;
        for column in &job.plan().columns {
            self.columns[*column].get_or_init(|| {
                let id = self.stored()[*column].0;
                let made = RunColumn::new(leaves, (*column, id), self.rows());
                bytes += made.as_ref().map_or(0, RunColumn::bytes);
                made
            });
        }
        bytes
    }

    /// Returns an upper bound on the bytes that [`make`](Self::make) would allocate for this job.
    pub fn build_bytes_max(&self, job: &Job) -> usize {
        let is_new = |column: &&usize| self.columns[**column].get().is_none();
        let columns = job.plan().columns.iter().filter(is_new).count();
        let texts = TEXT_BYTES_MAX + 4 * (TEXTS_MAX + 1);
        // Each row takes at most a 64-bit value and a null bit.
        columns * (size_of::<RunColumn>() + 16 * self.leaves() + 9 * self.rows() + texts)
    }

    /// Whether the job can scan this run instead of the individual leaves.
    pub fn serves(&self, job: &Job) -> bool {
        let mut read = job.plan().columns.iter();
        self.is_of(job) && read.all(|column| matches!(self.columns[*column].get(), Some(Some(_))))
    }

    /// Returns the indexes of the columns that the job needs from a column run (leaves stored on disk column by
    /// column). If the run has a different schema, the job's column indexes do not apply to it, so all columns are
    /// returned.
    pub fn columns_for(head: &RunHeader, job: &Job) -> Vec<usize> {
        let mut columns =
            match (head.schema_version(), head.shape()) == (job.plan().schema.version, job.shape) {
                true => job.plan().columns.to_vec(),
                false => (0..head.columns().len()).collect(),
            };
        columns.sort_unstable();
        columns.dedup();
        columns
    }

    /// Whether the run has every column, so that a plan with any schema version can scan it.
    pub fn is_whole(&self) -> bool {
        (self.columns.iter()).all(|column| matches!(column.get(), Some(Some(_))))
    }

    pub(crate) fn is_of(&self, job: &Job) -> bool {
        (self.schema_version, self.shape) == (job.plan().schema.version, job.shape)
    }
}
