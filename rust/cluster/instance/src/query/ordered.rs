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
use aurora_page::PageId;
use aurora_scan::Job;

use crate::query::Query;
use crate::query::leaf_batches::{BatchMaker, Leaves, OrderedError, Part, PartOutput};
use crate::query::link::{Reach, ScanLink};
use crate::query::ordered_pages::LeafPages;
use crate::query::remote_rows::RemoteRows;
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

/// The batches of a part from another process, or `None` if the instance must build them itself.
pub type Asked = Result<Option<PartOutput>, OrderedError>;
/// Asks for the batches of a part over a link.
pub type OverLink<'a> = &'a dyn Fn(&mut dyn ScanLink) -> Asked;

/// The instance at which an ordered scan runs.
pub trait ScanHead: Leaves {
    /// Where the storage nodes are, unless they are in this process.
    fn reach(&self) -> Option<Reach>;

    /// Calls `ask` with a link to them, if they can serve pages up to page id `last` at the scan's read point.
    fn with_link(&self, last: PageId, is_cancelled: Interrupt<'_>, ask: OverLink<'_>) -> Asked;

    /// Ends a scan that has returned all the rows that were wanted.
    fn end(&self, _: &ScanReport) {}
}

/// The state shared by a stream's threads.
struct Work {
    head: Box<dyn ScanHead>,
    maker: BatchMaker,
    /// Set if another process can run the scan's plan.
    remote: Option<RemoteRows>,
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
        let remote = (head.reach()).and_then(|reach| RemoteRows::new(reach, &walk, job.as_deref()));
        let threads = match remote.as_ref().map(|it| it.reach) {
            None => cores(),
            // The consumer's thread only waits, so add a thread in its place.
            Some(Reach::Owner) => cores() + 1,
            Some(Reach::Servers) => cores().max(THREADS_FOR_SERVERS),
        };
        let bounds = (low.cloned(), high.cloned());
        let work = Arc::new(Work {
            maker: BatchMaker::new((table.id, &table.schema), job, bounds, walk.at()),
            head,
            remote,
        });
        let shared = work.clone();
        let parts = Parts::new(move |part, is_cancelled| shared.make(part, is_cancelled));
        if work.remote.is_some() {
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
        if let Some(remote) = &self.work.remote {
            let reads = std::mem::take(&mut *remote.reads.lock());
            report.nodes.extend(reads.nodes);
            report.fallback_pages += reads.fallback_pages;
        }
        let read = report.fallback_pages + report.nodes.iter().map(|it| it.pages).sum::<u64>();
        report.pages_cached = report.counters.pages.saturating_sub(read);
        self.work.head.end(&report);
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
        if let Some(remote) = self.remote.as_ref().filter(|it| it.wants(&part))
            && let Some(last) = part.leaves.iter().map(|leaf| leaf.page).max()
            && let Some(made) = self.head.with_link(last, is_cancelled, &|link| {
                remote.make(link, (&self.maker, &part), is_cancelled)
            })?
        {
            return Ok(made);
        }
        self.maker.make(&*self.head, part, is_cancelled)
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
        let request = self.begin_ordered();
        let pages = LeafPages::open(self, (walk.table().id, walk.at()), interrupt)?;
        Ok(OrderedScan::new(
            Box::new(pages),
            (walk, job),
            Some(request),
        ))
    }

    /// Counts an ordered scan in the query statistics, and gives it a new scan id, the sequence number by which the scan
    /// cache tracks recent use.
    pub fn begin_ordered(self: &Arc<Self>) -> PqRequest {
        self.instances.begin_scan();
        PqRequest::begin(self)
    }
}
