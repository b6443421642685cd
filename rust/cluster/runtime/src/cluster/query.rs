//! Parallel query and ordered scans.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_engine::{LeafWalk, OverflowReader, Table};
use aurora_instance::instance::Instance;
use aurora_instance::query::gather::Gather;
use aurora_instance::query::ordered::{OrderedScan, Walk};
use aurora_instance::query::pushdown::{Estimate, ResultKind};
use aurora_instance::query::spill::Scanned;
use aurora_instance::query::stats::{PqStatus, ScanReport};
use aurora_os::error::Result;
use aurora_page::{KeyBuf, Lsn, OverflowRef};
use aurora_scan::{Job, ScanError};

use crate::cluster::Cluster;

impl Cluster {
    /// Runs a plan on the storage nodes over a table, or over the given extents of it, once `at` is durable. An open
    /// transaction or view must keep `at` readable.
    ///
    /// `caller` holds the interrupt callback and a progress callback. The latter runs on the calling thread, and
    /// receives how many parts of the scan have started and how many there are. The scan is abandoned and returns
    /// `None` if its result is too large for the [`Gather`] mode in `job`. That never happens with [`Gather::All`].
    ///
    /// # Errors
    /// The outer `Result` has cluster errors, including [`Error::Interrupted`](crate::Error::Interrupted). The inner
    /// one has errors from evaluating rows.
    pub fn scan(
        &self,
        source: (&Arc<Table>, Option<&BTreeSet<u64>>),
        job: (&Arc<Job>, Gather),
        at: Lsn,
        caller: (&dyn Fn() -> bool, &(dyn Fn(u64, u64) + Sync)),
    ) -> Result<Result<Option<(Scanned, ScanReport)>, ScanError>> {
        self.check_open()?;
        self.parts().query.scan(source, job, at, caller)
    }

    /// Fetches a value from overflow pages.
    ///
    /// # Errors
    /// As [`Cluster::run`].
    pub fn read_long(
        &self,
        reference: OverflowRef,
        at: Lsn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Vec<u8>> {
        let mut reader = OverflowReader::new(reference, at);
        self.run(interrupt, |engine| engine.resume_overflow_read(&mut reader))
    }

    /// Counters of parallel query.
    pub fn pq_status(&self) -> PqStatus {
        self.parts().query.pq_status()
    }

    /// Estimates the size of a query over the B+tree leaves that `walk` selects. Reads only inner pages: those that
    /// cover the key range, or the first ones if the whole table is scanned.
    ///
    /// # Errors
    /// As [`Cluster::run`].
    pub fn estimate(
        &self,
        instance: &Instance,
        walk: (LeafWalk, Walk<'_>),
        returns: ResultKind,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Estimate> {
        Estimate::of(&*self.parts().query, instance, walk, returns, interrupt)
    }

    /// At most `parts - 1` ascending keys that split a table at `at` into roughly equal ranges. An open transaction or
    /// view must keep `at` readable. The keys are sampled from leaves, so a small table yields fewer.
    ///
    /// # Errors
    /// As [`Cluster::run`].
    pub fn split_keys(
        &self,
        table: &Arc<Table>,
        at: Lsn,
        parts: usize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Vec<KeyBuf>> {
        self.check_open()?;
        self.parts().query.split_keys(table, at, parts, interrupt)
    }

    /// Starts a key-ordered scan of the leaves that `walk` selects. `job` optionally filters and projects the rows.
    ///
    /// # Errors
    /// As [`Cluster::run`].
    pub fn ordered_scan(
        &self,
        walk: LeafWalk,
        job: Option<Arc<Job>>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<OrderedScan> {
        self.check_open()?;
        self.parts().query.ordered_scan(walk, job, interrupt)
    }
}
