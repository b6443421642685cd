//! Parallel query: each storage node runs the plan over its pages at one LSN, and the partial results are merged here.
//!
//! ```text
//!   the table's extents at the LSN --> parts of one extent each --> threads take parts, and pick nodes round-robin
//!       each part: read all pages (from another copy on failure) --> fold into the thread's partial result --> merge
//! ```
//! To *fold* is to run the plan over rows and accumulate the result. Threads check for cancellation between parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use aurora_engine::Table;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::micros;
use aurora_os::util::cores::cores;
use aurora_os::util::helpers::with_helpers;
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::{Lsn, ObjectId, PageId};
use aurora_proto::Volume;
use aurora_redo::History;
use aurora_scan::{Job, Partial, ScanError};
use aurora_volume::link::pace::RoundRobin;
use aurora_volume::link::scan::ScanReads;
use aurora_volume::volume::group_of;
use parking_lot::Mutex;

use crate::query::Query;
use crate::query::fold::{Caller, ExtentEvaluator, Folds, QueryError};
use crate::query::gather::{Gather, Gathering, Outcome};
use crate::query::head::Head;
use crate::query::link::Reach;
use crate::query::message::ScanPlan;
use crate::query::spill::{Scanned, Spill, spill_share};
use crate::query::stats::{NodeReport, PqRequest, ScanReport};
use crate::scan_cache::extent::{ScanPoint, UsedPages};

/// The maximum number of threads for one scan.
const THREADS_MAX: usize = 16;
/// The least memory that a query needs for each thread, which folds a whole extent before it can spill.
const THREAD_BYTES: usize = 2 << 20;
/// A scan counts as cold if more than half of its extents, and more than this many, are not cached.
const COLD_PARTS_MIN: usize = 64;
/// The maximum stride: the number of adjacent extents that go to the same node, so that it keeps reading the same files
/// and index blocks.
const STRIDE_MAX: usize = 16;
/// A small scan shortens its stride, so that the round-robin over the nodes still advances this many times.
const TURNS_MIN: usize = 48;

/// What a scan does when a thread's partial result exceeds its memory budget.
#[derive(Clone, Copy)]
pub(super) enum WhenFull {
    /// Spill the result and continue.
    Spill,
    /// Start no further part. The value also limits the total bytes of all threads' results.
    Stop(usize),
}

/// One extent to be scanned.
struct Part {
    used: UsedPages,
    /// The indexes of the nodes that store its pages.
    nodes: Arc<[usize]>,
}

/// One thread's partial result and statistics.
struct Worker {
    partial: Partial,
    folds: Folds,
    /// The bytes of partial results that were spilled.
    spilled_bytes: u64,
    /// For each node, the pages scanned and the time taken in microseconds.
    nodes: Vec<(u64, u64)>,
    has_column_runs: bool,
}

struct Scan<'s> {
    query: &'s Query,
    job: &'s Arc<Job>,
    table: ObjectId,
    reads: ScanReads,
    parts: Vec<Part>,
    next: AtomicUsize,
    stop: AtomicBool,
    when_full: WhenFull,
    /// Stops new parts from starting. Unlike `stop`, it lets running parts finish.
    is_full: AtomicBool,
    failed: Mutex<Option<QueryError>>,
    scan_id: u64,
    /// Bytes that the partial result of a thread may take.
    share: usize,
    /// Receives the partial results that exceed their memory budget.
    spill: OnceLock<Spill>,
    on_progress: &'s (dyn Fn(u64, u64) + Sync),
}

fn threads_for(parts: usize, uncached: usize) -> usize {
    // Use more threads than cores for a cold scan, because they mostly wait for the disk.
    let per_core = if uncached > COLD_PARTS_MIN.max(parts / 2) {
        3
    } else {
        1
    };
    // Give each thread at least two extents. With fewer, starting it takes longer than it saves.
    (cores() * per_core).min(parts / 2)
}

/// Returns how many of the wanted threads may work in so much memory. That is at least one.
pub(super) fn threads_within(bytes: usize, wanted: usize) -> usize {
    wanted.min(bytes / THREAD_BYTES).clamp(1, THREADS_MAX)
}

impl Scan<'_> {
    fn run(&self, threads: usize, interrupt: &dyn Fn() -> bool) -> Vec<Worker> {
        let workers = Mutex::new(Vec::with_capacity(threads));
        let hand_in = |worker| workers.lock().push(worker);
        let help = || hand_in(self.work(&|| false, &|_, _| ()));
        let own = || hand_in(self.work(interrupt, self.on_progress));
        with_helpers(threads - 1, help, own, || {
            if !self.stop.load(Ordering::Acquire) && interrupt() {
                self.fail(Error::Interrupted.into());
            }
        });
        workers.into_inner()
    }

    fn fail(&self, failed: QueryError) {
        // Record the error first, because the threads that `stop` interrupts fail too.
        self.failed.lock().get_or_insert(failed);
        self.stop.store(true, Ordering::Release);
    }

    fn work(&self, interrupt: &dyn Fn() -> bool, on_progress: &dyn Fn(u64, u64)) -> Worker {
        let mut worker = Worker {
            // Clone the plan per thread. Each fold updates its reference count, which would otherwise bounce between
            // cores.
            partial: Partial::new(Arc::new(Job::clone(self.job))),
            folds: Folds::default(),
            spilled_bytes: 0,
            has_column_runs: false,
            // A distributed cluster has no nodes in this process, so all of its work is counted at index 0.
            nodes: vec![(0, 0); self.reads.names().len().max(1)],
        };
        while !self.stop.load(Ordering::Acquire) && !self.is_full.load(Ordering::Acquire) {
            let index = self.next.fetch_add(1, Ordering::Relaxed);
            let Some(part) = self.parts.get(index) else {
                break;
            };
            on_progress(index as u64, self.parts.len() as u64);
            let done = if interrupt() {
                Err(QueryError::Cluster(Error::Interrupted))
            } else if self.query.storage.is_closed() {
                Err(QueryError::Cluster(Error::Closed))
            } else {
                self.part(index, part, &mut worker, interrupt)
            };
            if let Err(failed) = done {
                self.fail(failed);
            }
        }
        // After one spill all results must spill, so each thread spills its remainder here, in parallel.
        if self.spill.get().is_some()
            && !self.stop.load(Ordering::Acquire)
            && let Err(error) = self.spill_or_stop(&mut worker)
        {
            self.fail(error.into());
        }
        worker
    }

    fn part(
        &self,
        index: usize,
        part: &Part,
        worker: &mut Worker,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), QueryError> {
        let began = Instant::now();
        let turn = RoundRobin {
            holders: &part.nodes,
            position: index / (self.parts.len() / TURNS_MIN).clamp(1, STRIDE_MAX),
        };
        let node = self.reads.choose_node(turn);
        let point = ScanPoint {
            volume: &*self.query.volume,
            history: &self.reads.history,
            at: self.reads.at,
            scan: self.scan_id,
            job: Some(self.job),
        };
        let interrupt = &|| self.stop.load(Ordering::Acquire) || interrupt();
        let evaluator = ExtentEvaluator {
            cache: &self.query.instances.scans,
            job: self.job,
            table: self.table,
            interrupt,
        };
        let read = |missing: &[PageId], choice| {
            let pages =
                (self.reads).pages(missing, choice, turn, &|| check_interrupt(interrupt))?;
            for page in &pages {
                if let Some(node) = page.from {
                    worker.nodes[node].0 += page.found.pages().len() as u64;
                }
            }
            Ok(pages.into_iter().map(|page| page.found).collect())
        };
        let read_long = |reference| self.query.instances.read_long(reference, self.reads.at);
        let cached_before = worker.folds.report.pages_cached;
        let into = (&mut worker.partial, &mut worker.folds);
        let extent = evaluator.fold((part.used, &point), read, read_long, into)?;
        worker.has_column_runs |= !extent.column_runs.is_empty();
        worker.nodes[node].0 += worker.folds.report.pages_cached - cached_before;
        if worker.partial.is_over(self.share) {
            self.spill_or_stop(worker)?;
        }
        worker.nodes[node].1 += micros(began.elapsed());
        Ok(())
    }

    /// Spills a partial result that exceeds its memory budget, or stops the scan early, as `when_full` specifies.
    fn spill_or_stop(&self, worker: &mut Worker) -> Result<()> {
        if let WhenFull::Stop(_) = self.when_full {
            self.is_full.store(true, Ordering::Release);
            return Ok(());
        }
        worker.spilled_bytes += worker.partial.bytes() as u64;
        let create = || Spill::new(self.query.storage.temp_location(), self.job);
        self.spill.get_or_init(create).take(&mut worker.partial)
    }
}

impl Query {
    /// Runs a parallel query on the storage servers, or else in this process. Implements `Cluster::scan`.
    pub fn scan(
        self: &Arc<Self>,
        source: (&Arc<Table>, Option<&BTreeSet<u64>>),
        (job, gather): (&Arc<Job>, Gather),
        at: Lsn,
        caller: Caller<'_>,
    ) -> Result<Result<Option<(Scanned, ScanReport)>, ScanError>> {
        // Count the request up front only for `Gather::All`. The other modes may fall back on an ordered scan, which
        // would count it a second time.
        let request = (gather == Gather::All).then(|| PqRequest::begin(self));
        let result = self.scan_uncounted(source, (job, gather), at, caller);
        if let Ok(Some((_, report))) = &result {
            request
                .unwrap_or_else(|| PqRequest::begin(self))
                .executed(report);
        }
        QueryError::split(result)
    }

    fn scan_uncounted(
        &self,
        source: (&Arc<Table>, Option<&BTreeSet<u64>>),
        (job, gather): (&Arc<Job>, Gather),
        at: Lsn,
        caller: Caller<'_>,
    ) -> Outcome {
        if gather != Gather::All && self.reach().is_none() {
            return Ok(None);
        }
        self.volume.wait(at, caller.0)?;
        let (began, history) = (Instant::now(), self.volume.history());
        let (table, extents) = (source.0.id, self.used_pages(source, at, caller.0)?);
        let plan_for = |reach| {
            ScanPlan::of_extents((table, at), (self.volume.geometry(), &extents), job, reach)
        };
        if let Some(plan) = self.reach().and_then(plan_for) {
            let (work, location) = ((&plan, extents.clone()), self.storage.temp_location());
            let mut gathering = Gathering::new(work, (job, gather), location);
            self.on_servers((at, &history), |it| it.gather(&mut gathering, caller))?;
            if let Some(done) = gathering.finish()? {
                return Ok(Some(done));
            }
        }
        if gather != Gather::All {
            return Ok(None);
        }
        let (folds, spill) = self.fold_parts(
            (table, extents),
            (job, WhenFull::Spill),
            (at, history),
            caller,
        )?;
        let (partials, mut report) = (folds.partials, folds.report);
        let scanned = match spill {
            Some(spill) => {
                // A thread may have ended before another one spilled.
                for mut partial in partials {
                    spill.take(&mut partial)?;
                }
                spill.finish()?
            }
            None => {
                let mut total = Partial::new(job.clone());
                for partial in partials {
                    total.merge(partial)?;
                }
                Scanned::Whole(Box::new(total))
            }
        };
        report.took_us = micros(began.elapsed());
        Ok(Some((scanned, report)))
    }

    /// Where the storage nodes are, unless they are in this process.
    pub(super) fn reach(&self) -> Option<Reach> {
        self.storage.link.servers().map(|_| Reach::Servers)
    }

    /// Runs a job in this process over some pages of a table, as of the durable LSN `at` of the timeline `history`.
    pub(super) fn fold_parts(
        &self,
        (table, parts): (ObjectId, Vec<UsedPages>),
        (job, when_full): (&Arc<Job>, WhenFull),
        (at, history): (Lsn, Arc<History>),
        (interrupt, on_progress): Caller<'_>,
    ) -> Result<(Folds, Option<Spill>), QueryError> {
        self.instances.scans.redo.collect(&self.volume);
        let mut scan = Scan {
            query: self,
            job,
            table,
            reads: ScanReads::new(self.storage.link.clone(), history, at),
            parts: Vec::new(),
            next: AtomicUsize::new(0),
            stop: AtomicBool::new(false),
            when_full,
            is_full: AtomicBool::new(false),
            failed: Mutex::new(None),
            scan_id: self.instances.begin_scan(),
            share: 0,
            spill: OnceLock::new(),
            on_progress,
        };
        let mut holders = BTreeMap::new();
        scan.parts = parts
            .into_iter()
            .map(|used| {
                let pg = group_of(self.volume.geometry(), used.first);
                let holders = holders.entry(pg);
                let nodes = holders.or_insert_with(|| scan.reads.holders(pg));
                Part {
                    used,
                    nodes: nodes.clone(),
                }
            })
            .collect();
        let uncached = self
            .instances
            .scans
            .lacks(scan.parts.iter().map(|part| part.used.extent));
        let share = aurora_memory::Share::join();
        let threads = threads_within(share.bytes(), threads_for(scan.parts.len(), uncached));
        scan.share = match when_full {
            WhenFull::Spill => spill_share(job, threads),
            WhenFull::Stop(bytes) => spill_share(job, threads).min(bytes / threads),
        };
        let workers = scan.run(threads, interrupt);
        if let Some(failed) = scan.failed.lock().take() {
            return Err(failed);
        }
        self.prepare_next_scan(&workers, at);
        let mut report = ScanReport {
            at,
            threads: workers.len() as u64,
            fallback_pages: scan.reads.take_fallback_pages(),
            ..ScanReport::default()
        };
        let (spill, mut partials) = (scan.spill.into_inner(), Vec::new());
        report.spilled = spill.is_some();
        let mut nodes = vec![(0, 0); scan.reads.names().len()];
        for worker in workers {
            report.counters.add(&worker.partial.counters);
            report.bytes_returned += worker.spilled_bytes + worker.partial.bytes() as u64;
            partials.push(worker.partial);
            report.add(worker.folds.report);
            for ((pages, took), (more, us)) in nodes.iter_mut().zip(worker.nodes) {
                *pages += more;
                *took += us;
            }
        }
        report.nodes = NodeReport::of_all(scan.reads.names().zip(nodes));
        let folds = Folds {
            partials,
            loose: Vec::new(),
            report,
        };
        Ok((folds, spill))
    }

    /// Starts the background work that makes the next query of the table cheaper.
    fn prepare_next_scan(&self, workers: &[Worker], at: Lsn) {
        if workers.iter().any(|worker| worker.has_column_runs) {
            let open_link = || self.instances.writer().open_link();
            self.instances.scans.redo.follow(&self.volume, open_link);
        }
        let loose = workers.iter().flat_map(|worker| &worker.folds.loose);
        self.offer_for_repack(loose.copied().collect(), at);
    }

    /// Queues leaves to be repacked into column runs, because a query at LSN `at` had to read all of their columns.
    pub fn offer_for_repack(&self, loose: Vec<UsedPages>, at: Lsn) {
        let storage = &self.storage;
        if storage.options.repack && !storage.in_memory && storage.read_only.is_none() {
            (self.instances.scans.loose).offer(loose, at, Instant::now());
        }
    }
}
