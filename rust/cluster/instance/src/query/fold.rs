//! Runs a query plan over extents, and accumulates (*folds*) their rows into a partial result. Both embedded clusters
//! and storage servers use this.

use std::sync::Arc;

use aurora_os::error::{Error, Result};
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_page::{LeafRef, ObjectId, OverflowRef, Page, PageId};
use aurora_scan::{Job, OverflowFetcher, Partial, ScanError, prefetch_value};
use aurora_store::{ColumnChoice, ScanPage, Scanned};

use crate::query::long_reads::LongReads;
use crate::query::stats::ScanReport;
use crate::scan_cache::ScanCache;
use crate::scan_cache::extent::{CachedExtent, ScanPoint, UsedPages};
use crate::scan_cache::runs::CachedRun;

/// A caller's two callbacks: its interrupt, and the one that receives the progress.
pub type Caller<'c> = (&'c dyn Fn() -> bool, &'c (dyn Fn(u64, u64) + Sync));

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

/// The results of the first `report.parts` extents of a scan.
#[derive(Default)]
pub struct Folds {
    /// The partial results that are in memory.
    pub partials: Vec<Partial>,
    /// The leaves that are candidates for repacking.
    pub loose: Vec<UsedPages>,
    /// The scan's statistics.
    pub report: ScanReport,
}

/// Runs a query's plan over extents, through the scan cache.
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
    /// Adds an extent's rows to `partial`, and its statistics to `folds`. Returns the extent as it was scanned.
    ///
    /// `read` supplies the pages that the cache lacks, all before any is folded. So no row counts twice if a node fails
    /// midway. `read_long` supplies overflow values.
    pub fn fold(
        &self,
        (used, point): (UsedPages, &ScanPoint<'_>),
        read: impl FnOnce(&[PageId], Option<Arc<dyn ColumnChoice>>) -> Result<Vec<Scanned>>,
        read_long: impl Fn(OverflowRef) -> Result<Vec<u8>>,
        (partial, folds): (&mut Partial, &mut Folds),
    ) -> Result<Arc<CachedExtent>, QueryError> {
        let mut cached = u64::from(used.bits.count_ones());
        let extent = match self.cache.get(used.extent, point.scan) {
            Some(kept) if kept.serves(used, point) => kept,
            kept => (self.cache).renew(used, kept.as_ref(), point, |missing, choice| {
                cached -= missing.len() as u64;
                read(missing, choice)
            })?,
        };
        let loose = extent.loose_leaves(self.table);
        folds.loose.extend((loose.bits != 0).then_some(loose));
        let long_reads = LongReads::new(self.interrupt);
        let mut long = |reference| long_reads.read(reference, || read_long(reference));
        let bytes = self.fold_cached((used.extent, &extent), partial, &mut long);
        long_reads.finish()??;
        folds.report.bytes_scanned += bytes?;
        folds.report.pages_cached += cached;
        folds.report.parts += 1;
        Ok(extent)
    }

    /// Returns the bytes scanned.
    fn fold_cached(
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
