//! Measures the work of a statement and of its operators, for EXPLAIN ANALYZE and `pg_stat_statements`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::{Duration, Instant};

use aurora_engine::PageReads;
use aurora_runtime::ScanReport;
use aurora_sql_plan::{Action, Scan};
use parking_lot::Mutex;

use super::env::{Env, Run, address};
use super::parallel_query::key_filter::KeyFilter;

/// What some work on one thread has taken.
#[derive(Clone, Copy, Default)]
pub struct Cost {
    pub time: Duration,
    /// The pages that were found in this instance's cache, and those that storage had to send.
    pub pages_hit: u64,
    pub pages_read: u64,
}

impl Cost {
    pub fn add(&mut self, other: Cost) {
        self.time += other.time;
        self.pages_hit += other.pages_hit;
        self.pages_read += other.pages_read;
    }
}

/// The start of some work on this thread.
pub struct Meter(Option<Instant>, PageReads);

impl Meter {
    pub fn start(is_timed: bool) -> Meter {
        Meter(is_timed.then(Instant::now), PageReads::of_this_thread())
    }

    /// When it was started, if it is timed.
    pub fn began(&self) -> Option<Instant> {
        self.0
    }

    pub fn stop(self) -> Cost {
        let now = PageReads::of_this_thread();
        let pages_read = now.misses - self.1.misses;
        Cost {
            time: self.0.map(|start| start.elapsed()).unwrap_or_default(),
            // A page that was missed is asked for again.
            pages_hit: (now.hits - self.1.hits).saturating_sub(pages_read),
            pages_read,
        }
    }
}

/// The work of an operator in all its runs.
#[derive(Clone, Default)]
pub(super) struct Counts {
    pub rows: u64,
    pub loops: u64,
    /// The rows that have failed its own conditions.
    pub removed: u64,
    /// It includes the cost of its inputs.
    pub cost: Cost,
    /// The time until the first row of each run.
    pub startup: Duration,
    /// Whether the present run has not been asked for a row yet.
    is_starting: bool,
    /// Whether parallel query computed its groups.
    pub is_pushed: bool,
    /// The rows of the hash table to which its runs have switched.
    pub hashed: Option<usize>,
    /// The keys of joins that have filtered a scan.
    pub key_filters: Vec<KeyFilter>,
}

impl Counts {
    /// Adds the work of a helper thread. The statement's own thread has worked meanwhile, and has counted that time.
    pub fn add_share(&mut self, share: &Counts) {
        self.rows += share.rows;
        self.removed += share.removed;
        self.cost.add(Cost {
            time: Duration::ZERO,
            ..share.cost
        });
    }
}

/// The latest account of one run of a parallel query.
pub(super) type Report = Arc<Mutex<ScanReport>>;

/// The work of a statement.
#[derive(Default)]
pub(super) struct Usage {
    /// The most threads that ran operators at a time; zero if there were no helpers.
    pub threads: AtomicUsize,
    pub spilled_bytes: AtomicU64,
    /// By the address of the scan.
    reports: Mutex<Vec<(usize, Report)>>,
    /// What kept each scan from parallel query when it started, by its address. See [`Run::notes_choices`].
    pub obstacles: Mutex<BTreeMap<usize, Option<&'static str>>>,
    /// The session layer's account of each scan that had no obstacle.
    pub choices: Mutex<BTreeMap<usize, String>>,
}

impl Run {
    /// Whether scans record how they run. After a change EXPLAIN cannot work that out, because it would see the
    /// statement's own rows.
    pub fn notes_choices(&self) -> bool {
        self.analyze
            && (matches!(self.statement.action, Action::Change(_))
                || !self.statement.changes.is_empty())
    }

    /// Where a run of a scan through parallel query keeps its account, if one is wanted.
    pub fn new_report(&self, scan: &Scan) -> Option<Report> {
        let report = self.analyze.then(Report::default)?;
        self.usage
            .reports
            .lock()
            .push((address(scan), report.clone()));
        Some(report)
    }

    pub fn reports_of(&self, scan: &Scan) -> Vec<ScanReport> {
        let all = self.usage.reports.lock();
        let own = all.iter().filter(|(of, _)| *of == address(scan));
        own.map(|(_, report)| report.lock().clone()).collect()
    }
}

/// What an operator is called for.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Call {
    Open,
    Next,
}

impl Env<'_, '_> {
    /// Counts a call of the operator with this address. The call returns whether it has given a row.
    #[cold]
    pub fn counting(
        &mut self,
        plan: usize,
        kind: Call,
        call: impl FnOnce(&mut Self) -> aurora_datum::Result<bool>,
    ) -> aurora_datum::Result<bool> {
        let removed_above = std::mem::take(&mut self.caches.removed);
        let meter = Meter::start(self.run.is_timed);
        let has_row = call(self)?;
        let cost = meter.stop();
        let counts = self.caches.counts.entry(plan).or_default();
        counts.rows += u64::from(has_row);
        counts.loops += u64::from(kind == Call::Open);
        counts.removed += std::mem::replace(&mut self.caches.removed, removed_above);
        counts.cost.add(cost);
        if std::mem::replace(&mut counts.is_starting, kind == Call::Open) || kind == Call::Open {
            counts.startup += cost.time;
        }
        Ok(has_row)
    }
}
