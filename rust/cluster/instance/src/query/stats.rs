//! Statistics of parallel query, per scan and in total.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aurora_os::util::clock::micros;
use aurora_page::Lsn;
use aurora_scan::Counters;
use serde::{Deserialize, Serialize};

use crate::query::Query;

/// One storage node's work for a scan.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NodeReport {
    /// The node's directory or address, such as `az1/node1`.
    pub node: String,
    /// The number of pages that the node scanned.
    pub pages: u64,
    /// The node's scan time, summed over all threads.
    pub took_us: u64,
}

impl NodeReport {
    /// Builds reports from `(node name, (pages, microseconds))` pairs. Omits nodes that scanned no pages.
    pub(crate) fn of_all<'n>(
        nodes: impl Iterator<Item = (&'n str, (u64, u64))>,
    ) -> Vec<NodeReport> {
        let report = |(node, (pages, took_us)): (&str, _)| NodeReport {
            node: node.into(),
            pages,
            took_us,
        };
        nodes.map(report).filter(|it| it.pages > 0).collect()
    }
}

/// The statistics of one scan.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct ScanReport {
    /// The read point.
    pub at: Lsn,
    /// The number of work units: extents, or runs of leaves in key order.
    pub parts: u64,
    /// The number of pages that came from the scan cache.
    pub pages_cached: u64,
    /// Pages that were read from another copy because the chosen node failed.
    pub fallback_pages: u64,
    /// The in-memory size of the scanned pages.
    pub bytes_scanned: u64,
    /// The bytes of partial results or rows returned to the instance.
    pub bytes_returned: u64,
    /// The number of threads used.
    pub threads: u64,
    /// The scan's page and row counters.
    pub counters: Counters,
    /// Whether there were more groups, or rows to be sorted, than fit in memory.
    pub spilled: bool,
    /// The work of each node.
    pub nodes: Vec<NodeReport>,
    /// The work of each replica that ran a share of the query.
    pub replicas: Vec<NodeReport>,
    /// Time from the first page to the merged result.
    pub took_us: u64,
}

impl ScanReport {
    /// Adds the work of another part of the same scan.
    pub fn add(&mut self, other: ScanReport) {
        self.parts += other.parts;
        self.pages_cached += other.pages_cached;
        self.fallback_pages += other.fallback_pages;
        self.bytes_scanned += other.bytes_scanned;
        self.bytes_returned += other.bytes_returned;
        self.threads = self.threads.max(other.threads);
        self.counters.add(&other.counters);
        add_by_name(&mut self.nodes, other.nodes);
        add_by_name(&mut self.replicas, other.replicas);
    }

    /// Attributes all of the scanned pages to one node or replica.
    pub fn as_work_of(&self, name: &str, took: Duration) -> Vec<NodeReport> {
        NodeReport::of_all([(name, (self.counters.pages, micros(took)))].into_iter())
    }
}

/// Adds to a list that is sorted by name.
fn add_by_name(all: &mut Vec<NodeReport>, more: Vec<NodeReport>) {
    for more in more {
        match all.binary_search_by(|it| it.node.cmp(&more.node)) {
            Ok(at) => {
                all[at].pages += more.pages;
                all[at].took_us += more.took_us;
            }
            Err(at) => all.insert(at, more),
        }
    }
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
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct PqStatus {
    /// Scans that were begun on the storage nodes.
    pub attempted: u64,
    /// Scans that returned a result.
    pub executed: u64,
    /// Scans that failed or were cancelled.
    pub failed: u64,
    /// Scans that are running.
    pub in_progress: u64,
    /// Pages scanned on the storage nodes.
    pub pages_pushed_down: u64,
    /// Bytes returned by the storage nodes.
    pub bytes_returned: u64,
    /// The size of the scan cache in bytes.
    pub cache_bytes: u64,
}

/// A guard that counts a pushed-down query as in progress. On drop it counts as failed, unless it was
/// [executed](Self::executed).
pub struct PqRequest {
    query: Arc<Query>,
    is_executed: bool,
}

impl PqRequest {
    /// Counts a request as attempted and in progress.
    pub fn begin(query: &Arc<Query>) -> PqRequest {
        query.pq.attempted.fetch_add(1, Ordering::Relaxed);
        query.pq.in_progress.fetch_add(1, Ordering::Relaxed);
        PqRequest {
            query: query.clone(),
            is_executed: false,
        }
    }

    /// Counts the request as executed.
    pub fn executed(mut self, report: &ScanReport) {
        let pq = &self.query.pq;
        pq.pages.fetch_add(report.counters.pages, Ordering::Relaxed);
        pq.bytes_returned
            .fetch_add(report.bytes_returned, Ordering::Relaxed);
        self.is_executed = true;
    }
}

impl Drop for PqRequest {
    fn drop(&mut self) {
        let pq = &self.query.pq;
        let outcome = if self.is_executed {
            &pq.executed
        } else {
            &pq.failed
        };
        outcome.fetch_add(1, Ordering::Relaxed);
        pq.in_progress.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Query {
    /// The counters of parallel query.
    pub fn pq_status(&self) -> PqStatus {
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        PqStatus {
            attempted: count(&self.pq.attempted),
            executed: count(&self.pq.executed),
            failed: count(&self.pq.failed),
            in_progress: count(&self.pq.in_progress),
            pages_pushed_down: count(&self.pq.pages),
            bytes_returned: count(&self.pq.bytes_returned),
            cache_bytes: self.instances.scans.bytes() as u64,
        }
    }
}
