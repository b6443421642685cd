//! Ordered scans: streams of record batches in key order, built in parallel ahead of the reader.
//!
//! ```text
//!   inner pages ──walk──> leaves in order ──split──> parts ──threads, in any order──> batches ──> reader, in order
//! ```
//! Only the walk over the inner pages is sequential. An idle stream has no threads, and holds only the batches that
//! were built ahead (see `util::pipeline`).

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use arrow_array::RecordBatch;
use aurora_engine::{LeafInRange, LeafWalk};
use aurora_os::error::Result;
use aurora_os::util::clock::micros;
use aurora_os::util::cores::cores;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_os::util::pipeline::Parts;
use aurora_page::{Lsn, ObjectId};
use aurora_scan::Job;

use crate::query::Query;
use crate::query::leaf_batches::{BatchMaker, Leaves, OrderedError, Part, PartOutput};
use crate::query::ordered_pages::LeafPages;
use crate::query::rows_on_servers::{ReachesServers, ServerRows};
use crate::query::stats::{PqRequest, ScanReport};

/// The first parts (units of work) have `LEAVES_FIRST` leaves. Later parts are sized from the output so far, up to
/// `LEAVES_MAX` leaves.
const LEAVES_FIRST: usize = 16;
const LEAVES_MAX: usize = 2048;
/// The thread count for a scan on storage servers: one for each of the six copies, plus the consumer. These threads
/// mostly wait, so they may outnumber the cores.
const THREADS_FOR_SERVERS: usize = 7;

/// A callback that returns the next leaves of a B-tree traversal. The caller supplies it, because the traversal may
/// need pages fetched.
pub type Walk<'w> = &'w mut dyn FnMut(&mut LeafWalk) -> Result<Option<Vec<LeafInRange>>>;

/// The instance at which an ordered scan runs.
pub trait ScanHead: Leaves + ReachesServers {
    /// Adds the pages that this instance has read from storage to a report.
    fn report(&self, _: &mut ScanReport) {}

    /// Whether the owner, in another process on this machine, builds the batches for this instance.
    fn delegates(&self) -> bool {
        false
    }

    /// Asks the owner's process to build the batches of a part. Returns `None` if the caller must build them itself.
    fn delegate(
        &self,
        _: &BatchMaker,
        _: &Part,
        _: Interrupt<'_>,
    ) -> Result<Option<PartOutput>, OrderedError> {
        Ok(None)
    }
}

/// The state shared by a stream's threads.
struct Work {
    head: Box<dyn ScanHead>,
    maker: BatchMaker,
    /// Set if storage servers can run the scan's plan.
    servers: Option<ServerRows>,
}

/// A stream of record batches in key order. Dropping it cancels the helper threads and waits for them. They check for
/// cancellation after each leaf.
pub struct OrderedScan {
    parts: Parts<Part, Result<PartOutput, OrderedError>>,
    walk: LeafWalk,
    /// Leaves that the traversal has found, and that are not assigned to a part yet.
    leaves: VecDeque<LeafInRange>,
    walked: bool,
    part_leaves: usize,
    threads: usize,
    work: Arc<Work>,
    /// Finished batches that are returned next.
    ready: VecDeque<RecordBatch>,
    /// Counts this scan in the parallel query statistics. Set only in the writer's process.
    request: Option<PqRequest>,
    /// The statistics of the parts returned so far.
    report: ScanReport,
    began: Instant,
}

impl OrderedScan {
    /// Creates a scan of the leaves that `walk` visits, filtered and projected by `job` if there is one.
    pub fn new(
        head: Box<dyn ScanHead>,
        (walk, job): (LeafWalk, Option<Arc<Job>>),
        request: Option<PqRequest>,
    ) -> OrderedScan {
        let (table, (low, high)) = (walk.table(), walk.range());
        let pushed = job.as_deref().filter(|_| head.has_servers());
        let servers = pushed.and_then(ServerRows::new);
        // If another process builds the batches, the consumer's thread only waits, so add a thread in its place.
        let threads = cores() + usize::from(head.delegates());
        let threads = threads.max(servers.as_ref().map_or(1, |_| THREADS_FOR_SERVERS));
        let bounds = (low.cloned(), high.cloned());
        let work = Arc::new(Work {
            maker: BatchMaker::new((table.id, &table.schema), job, bounds, walk.at()),
            head,
            servers,
        });
        let shared = work.clone();
        let parts = Parts::new(move |part, is_cancelled| shared.make(part, is_cancelled));
        if work.servers.is_some() || work.head.delegates() {
            parts.only_wait();
        }
        OrderedScan {
            work,
            request,
            report: ScanReport::default(),
            began: Instant::now(),
            parts,
            walk,
            leaves: VecDeque::new(),
            walked: false,
            part_leaves: LEAVES_FIRST,
            ready: VecDeque::new(),
            threads,
        }
    }

    /// Returns the next batch, or `None` at the end. `on_progress` receives the number of rows scanned so far.
    ///
    /// # Errors
    /// A cluster error, including [`Error::Interrupted`](aurora_os::error::Error::Interrupted), or an error in a row.
    pub fn next_batch(
        &mut self,
        step: Walk<'_>,
        (interrupt, on_progress): (&dyn Fn() -> bool, &dyn Fn(u64)),
    ) -> Result<Option<RecordBatch>, OrderedError> {
        loop {
            on_progress(self.report.counters.rows_scanned);
            check_interrupt(interrupt)?;
            if let Some(batch) = self.ready.pop_front() {
                return Ok(Some(batch));
            }
            let threads = self.work.maker.threads(self.threads);
            self.plan(step, self.work.maker.parts_ahead(threads))?;
            self.parts.help(threads - 1);
            let Some(made) = self.parts.next(interrupt)?.transpose()? else {
                return Ok(None);
            };
            self.adapt_part_size(&made);
            self.count(&made);
            made.rest
                .into_iter()
                .for_each(|it| self.parts.push_rest(it));
            self.ready.extend(made.batches);
        }
    }

    /// Ends the scan once the caller has all the rows that it wants, and returns its statistics.
    pub fn finish(self) -> ScanReport {
        drop(self.parts);
        let mut report = ScanReport {
            at: self.work.maker.at,
            threads: self.work.maker.threads(self.threads) as u64,
            took_us: micros(self.began.elapsed()),
            ..self.report
        };
        self.work.head.report(&mut report);
        (report.nodes).extend(self.work.servers.iter().flat_map(ServerRows::by_node));
        let read = report.fallback_pages + report.nodes.iter().map(|it| it.pages).sum::<u64>();
        report.pages_cached = report.counters.pages.saturating_sub(read);
        if let Some(request) = self.request {
            request.executed(&report);
        }
        report
    }

    fn count(&mut self, made: &PartOutput) {
        let columns = made.batches.iter().flat_map(RecordBatch::columns);
        let bytes = columns.filter_map(|column| column.to_data().get_slice_memory_size().ok());
        self.report.parts += 1;
        self.report.counters.add(&made.counters);
        self.report.bytes_scanned += made.bytes_scanned;
        self.report.bytes_returned += bytes.sum::<usize>() as u64;
    }

    /// Continues the B-tree traversal until `ahead` parts are queued, or there are no more leaves.
    fn plan(&mut self, step: Walk<'_>, ahead: usize) -> Result<()> {
        while self.parts.pending() < ahead {
            while self.leaves.len() < self.part_leaves && !self.walked {
                match step(&mut self.walk)? {
                    Some(leaves) => self.leaves.extend(leaves),
                    None => self.walked = true,
                }
            }
            let len = self.part_leaves.min(self.leaves.len());
            if len == 0 {
                return Ok(());
            }
            (self.parts).push(Part::new(self.leaves.drain(..len).collect()));
        }
        Ok(())
    }

    /// Adapts the size of later parts to this part's output.
    fn adapt_part_size(&mut self, made: &PartOutput) {
        let wanted = match made.rest {
            Some(_) => made.leaves / 2,
            None => self
                .work
                .maker
                .size()
                .leaves_like(made.leaves, &made.batches),
        };
        let most = self.part_leaves.saturating_mul(4).min(LEAVES_MAX);
        self.part_leaves = wanted.clamp(1, most);
    }
}

impl Work {
    /// Builds the batches of a part: on a storage server or in the owner's process if possible, and otherwise locally.
    /// Stops early if the scan is cancelled.
    fn make(&self, part: Part, is_cancelled: Interrupt<'_>) -> Result<PartOutput, OrderedError> {
        let head = &*self.head;
        if let Some(servers) = &self.servers
            && let Some(made) = servers.make(head, &self.maker, &part, is_cancelled)?
        {
            return Ok(made);
        }
        match head.delegate(&self.maker, &part, is_cancelled)? {
            Some(made) => Ok(made),
            None => self.maker.make(head, part, is_cancelled),
        }
    }
}

impl Query {
    /// Starts a scan that yields the rows of `walk` as record batches, in key order.
    pub fn ordered_scan(
        self: &Arc<Self>,
        walk: LeafWalk,
        job: Option<Arc<Job>>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<OrderedScan> {
        let (pages, request) = self.open_leaves((walk.table().id, walk.at()), true, interrupt)?;
        Ok(OrderedScan::new(Box::new(pages), (walk, job), request))
    }

    /// Opens a table's leaves for an ordered scan. A scan from another process calls this once per connection. Only the
    /// call with `is_first` counts in the query statistics and gets a new scan id, the sequence number by which the
    /// scan cache tracks recent use.
    pub fn open_leaves(
        self: &Arc<Self>,
        (table, at): (ObjectId, Lsn),
        is_first: bool,
        interrupt: Interrupt<'_>,
    ) -> Result<(LeafPages, Option<PqRequest>)> {
        let request = is_first.then(|| PqRequest::begin(self));
        self.volume.wait(at, interrupt)?;
        let scan_id = match is_first {
            true => self.instances.begin_scan(),
            false => self.instances.scans.newest(),
        };
        let pages = LeafPages::new(self.clone(), table, (at, self.volume.history()), scan_id);
        Ok((pages, request))
    }
}
