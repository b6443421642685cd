//! What the storage nodes did for one query, and for all of them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::Lsn;
use aurora_scan::Counters;

use crate::cluster::{Cluster, Shared};

/// What one storage node did for a scan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeReport {
    /// Its place, such as `az1/node1`.
    pub node: String,
    /// Pages that it scanned.
    pub pages: u64,
    /// Time that it took, all threads together.
    pub took_us: u64,
}

/// How a scan went.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct ScanReport {
    /// The read point.
    pub at: Lsn,
    /// Parts that the work was cut into: extents, or runs of leaves in the order of the key.
    pub parts: u64,
    /// Pages that were kept from an earlier scan.
    pub pages_cached: u64,
    /// Pages that came from another copy, because the node whose turn it was could not give them.
    pub pages_elsewhere: u64,
    /// Bytes of the pages that were scanned, as they lie in memory.
    pub bytes_scanned: u64,
    /// Bytes that went to the head: partial results, or rows.
    pub bytes_returned: u64,
    /// Threads that worked.
    pub threads: u64,
    /// What was done to the pages.
    pub counters: Counters,
    /// Whether there were more groups, or rows to be sorted, than fit in memory.
    pub spilled: bool,
    /// What each node did.
    pub nodes: Vec<NodeReport>,
    /// Time from the first page to the merged result.
    pub took_us: u64,
}

/// How often scans were pushed down, under the names that Aurora gives its counters.
#[derive(Default)]
pub(crate) struct PqCounters {
    attempted: AtomicU64,
    executed: AtomicU64,
    failed: AtomicU64,
    in_progress: AtomicU64,
    pages: AtomicU64,
    bytes_returned: AtomicU64,
}

/// Counters of parallel query since the cluster was opened.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct PqStatus {
    /// Scans that were begun on the storage nodes.
    pub attempted: u64,
    /// Those that gave a result.
    pub executed: u64,
    /// Those that failed or were cancelled.
    pub failed: u64,
    /// Those at work now.
    pub in_progress: u64,
    /// Pages scanned there.
    pub pages_pushed_down: u64,
    /// Bytes that came back from there.
    pub bytes_returned: u64,
    /// Bytes of leaves kept for the next scan.
    pub cache_bytes: u64,
}

/// A query at the storage nodes. It is in progress as long as this lives, and has failed unless it was [executed](Self::executed).
pub(crate) struct PqRequest {
    shared: Arc<Shared>,
    is_executed: bool,
}

impl PqRequest {
    pub(crate) fn begin(shared: &Arc<Shared>) -> PqRequest {
        shared.pq.attempted.fetch_add(1, Ordering::Relaxed);
        shared.pq.in_progress.fetch_add(1, Ordering::Relaxed);
        PqRequest {
            shared: shared.clone(),
            is_executed: false,
        }
    }

    pub(crate) fn executed(mut self, report: &ScanReport) {
        let pq = &self.shared.pq;
        pq.pages.fetch_add(report.counters.pages, Ordering::Relaxed);
        pq.bytes_returned
            .fetch_add(report.bytes_returned, Ordering::Relaxed);
        self.is_executed = true;
    }
}

impl Drop for PqRequest {
    fn drop(&mut self) {
        let pq = &self.shared.pq;
        let outcome = if self.is_executed {
            &pq.executed
        } else {
            &pq.failed
        };
        outcome.fetch_add(1, Ordering::Relaxed);
        pq.in_progress.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Cluster {
    /// Counters of parallel query.
    pub fn pq_status(&self) -> PqStatus {
        let shared = self.shared();
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        PqStatus {
            attempted: count(&shared.pq.attempted),
            executed: count(&shared.pq.executed),
            failed: count(&shared.pq.failed),
            in_progress: count(&shared.pq.in_progress),
            pages_pushed_down: count(&shared.pq.pages),
            bytes_returned: count(&shared.pq.bytes_returned),
            cache_bytes: shared.scans.bytes() as u64,
        }
    }
}
