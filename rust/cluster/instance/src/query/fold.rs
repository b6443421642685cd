//! Runs a query plan over a cached extent and accumulates (*folds*) the rows into a partial result. Both embedded
//! clusters and storage servers use this.

use std::sync::Arc;

use aurora_os::error::{Error, Result};
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_page::{LeafRef, ObjectId, Page};
use aurora_scan::{Job, OverflowFetcher, Partial, ScanError, prefetch_value};
use aurora_store::ScanPage;

use crate::scan_cache::ScanCache;
use crate::scan_cache::extent::CachedExtent;
use crate::scan_cache::runs::CachedRun;

/// A query failure: either a cluster error, or an error in evaluating the plan.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The cluster's error, such as a failed read or an interrupt.
    #[error(transparent)]
    Cluster(#[from] Error),
    /// An error of the scan kernel.
    #[error(transparent)]
    Scan(#[from] ScanError),
}

impl QueryError {
    /// Splits a result: cluster errors go in the outer `Result`, and row evaluation errors in the inner one.
    pub fn split<T>(result: Result<T, QueryError>) -> Result<Result<T, ScanError>> {
        match result {
            Ok(done) => Ok(Ok(done)),
            Err(QueryError::Scan(error)) => Ok(Err(error)),
            Err(QueryError::Cluster(error)) => Err(error),
        }
    }
}

/// Runs a query's plan over cached extents.
pub struct ExtentEvaluator<'f> {
    /// The cache of scanned leaves.
    pub cache: &'f ScanCache,
    /// The query plan.
    pub job: &'f Job,
    /// The table that is scanned.
    pub table: ObjectId,
    /// Cancels the scan.
    pub interrupt: Interrupt<'f>,
}

fn plain_leaf(page: &Page) -> Result<LeafRef<'_>> {
    LeafRef::new(page).map_err(Error::corrupt)
}

impl ExtentEvaluator<'_> {
    /// Adds an extent's rows to `partial`, and returns the bytes scanned.
    pub fn fold(
        &self,
        (extent_index, extent): (u64, &Arc<CachedExtent>),
        partial: &mut Partial,
        long: OverflowFetcher<'_>,
    ) -> Result<u64, QueryError> {
        let mut bytes = 0;
        for columns in (extent.column_runs.iter()).filter(|run| run.head.object() == self.table) {
            self.pause()?;
            match columns.excluding_zone_map(self.job) {
                Some(zones) => partial.skip(zones),
                None => {
                    bytes += columns.run.bytes() as u64;
                    partial.fold_run(&columns.run, &mut *long)?;
                }
            }
        }
        let skipped = extent
            .zones
            .as_ref()
            .filter(|zones| !self.job.may_pass(zones));
        if let Some(zones) = skipped {
            partial.skip(zones);
        }
        if skipped.is_none() {
            self.cache.extract_columns(extent_index, extent, self.job);
            let belongs_to_table = |run: &&Arc<CachedRun>| run.table == self.table;
            for run in extent.runs().iter().filter(belongs_to_table) {
                self.pause()?;
                bytes += run.bytes as u64;
                match run.serving(self.job) {
                    Some(run) => partial.fold_run(run, &mut *long)?,
                    None => self.fold_leaves(&run.leaves, partial, &mut *long)?,
                }
            }
        }
        Ok(bytes)
    }

    fn pause(&self) -> Result<()> {
        yield_cpu();
        check_interrupt(self.interrupt)
    }

    fn fold_leaves(
        &self,
        leaves: &[Arc<ScanPage>],
        partial: &mut Partial,
        long: OverflowFetcher<'_>,
    ) -> Result<(), QueryError> {
        for (at, leaf) in leaves.iter().enumerate() {
            self.prefetch(&leaves[at + 1..]);
            match &**leaf {
                ScanPage::Sealed { leaf, .. } => partial.fold_sealed(leaf, &mut *long)?,
                ScanPage::Patched(leaf) => {
                    let patches = plain_leaf(leaf.patches())?;
                    partial.fold_patched(leaf, &patches, &mut *long)?;
                }
                ScanPage::Plain(page) => {
                    partial.fold_leaf(&plain_leaf(page)?, None, &mut *long)?;
                }
            }
        }
        Ok(())
    }

    /// Prefetches the next pages into the CPU cache.
    fn prefetch(&self, next: &[Arc<ScanPage>]) {
        if let Some(leaf) = next.get(3) {
            prefetch_value(&**leaf);
        }
        let leaf = |at: usize| match next.get(at).map(|leaf| &**leaf) {
            Some(ScanPage::Sealed { leaf, .. }) => Some(leaf),
            Some(ScanPage::Patched(leaf)) => Some(leaf.sealed()),
            _ => None,
        };
        if let Some(leaf) = leaf(1) {
            self.job.prefetch_heads(leaf);
        }
        if let Some(leaf) = leaf(0) {
            self.job.prefetch_columns(leaf);
        }
    }
}
