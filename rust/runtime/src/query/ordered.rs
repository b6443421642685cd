//! Rows in the order of the key, as record batches that are made some parts ahead.
//!
//! ```text
//!   inner pages ──walk──> leaves in order ──cut into parts──> the reader and helper threads make a batch of each, in any order
//!                                                             the reader gives them out in theirs
//! ```
//! Only the order of the leaves is found one after the other. A stream that nobody reads on has no threads and holds no more than the
//! parts that were made ahead (`util::pipeline`).

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use arrow_array::RecordBatch;
use aurora_engine::{LeafPlace, LeafWalk};
use aurora_page::{KeyBuf, LeafRef, Lsn, OverflowRef, Page, PageKind};
use aurora_redo::History;
use aurora_scan::{
    BatchBuilder, Counters, Job, PageReader, PageRows, PageRowsError, PageView, ScanError,
    ToArrowError,
};
use aurora_store::ScanPage;
use parking_lot::Mutex;

use crate::error::Error;
use crate::query::Query;
use crate::query::ordered_pages::LeafPages;
use crate::query::pace::micros;
use crate::query::stats::{PqRequest, ScanReport};
use crate::scan_cache::runs::leaf_bytes;
use crate::util::cores::cores;
use crate::util::cpu_yield::yield_cpu;
use crate::util::pipeline::Parts;

/// Rows of a batch: enough for the consumer's loops to run hot.
const BATCH_ROWS: usize = 64 << 10;
/// Rows that a part should give: one batch, if leaves hold about as many rows as those before.
const PART_ROWS: usize = 48 << 10;
/// Bytes that a column of varying length has in one batch: what lies in overflow pages may be long.
const VAR_BYTES_MAX: usize = 32 << 20;
/// Leaves of the first parts, of which nothing is known, and of any.
const LEAVES_FIRST: usize = 16;
const LEAVES_MAX: usize = 2048;
/// Most threads of one stream.
const THREADS_MAX: usize = 16;

/// Why there is no next batch.
#[derive(Debug, thiserror::Error)]
pub enum OrderedError {
    /// Of the cluster.
    #[error(transparent)]
    Cluster(#[from] Error),
    /// A row that the filter or an expression has no result for.
    #[error(transparent)]
    Scan(#[from] ScanError),
    /// Rows that are not the table's, or no Arrow arrays.
    #[error(transparent)]
    Rows(#[from] ToArrowError),
}

impl From<PageRowsError<Error>> for OrderedError {
    fn from(error: PageRowsError<Error>) -> OrderedError {
        match error {
            PageRowsError::Scan(error) => OrderedError::Scan(error),
            PageRowsError::Rows(error) => OrderedError::Rows(error),
            PageRowsError::Overflow(error) => OrderedError::Cluster(error),
        }
    }
}

/// Walks on: the step of an engine's that the caller knows how to run.
pub type Walk<'w> = &'w mut dyn FnMut(&mut LeafWalk) -> Result<Option<Vec<LeafPlace>>, Error>;

/// A page that is being read.
pub(crate) enum Held {
    Scanned(Arc<ScanPage>),
    Pooled(Arc<Page>),
    /// Made of a sealed leaf and its patches.
    Unsealed(Arc<Page>),
}

impl Held {
    fn bytes(&self) -> usize {
        match self {
            Held::Scanned(page) => leaf_bytes(page),
            Held::Pooled(page) | Held::Unsealed(page) => page.bytes().len(),
        }
    }
}

/// Leaves of which a batch is made, and how far that has come.
struct Part {
    leaves: VecDeque<LeafPlace>,
    open: Option<(Held, PageRows)>,
    /// Leaves that it began with.
    len: usize,
}

/// What was made of a part.
struct Made {
    batch: Option<RecordBatch>,
    /// What did not fit into the batch.
    rest: Option<Part>,
    leaves: usize,
    counters: Counters,
    bytes_scanned: u64,
}

/// What a batch is made with.
struct Work {
    query: Arc<Query>,
    reader: PageReader,
    pages: LeafPages,
    table: aurora_page::ObjectId,
    low: Option<KeyBuf>,
    high: Option<KeyBuf>,
    at: Lsn,
    builders: Mutex<Vec<BatchBuilder>>,
}

/// A stream of record batches. Whoever drops it waits for its helpers, which look up after each leaf.
pub struct OrderedScan {
    parts: Parts<Part, Result<Made, OrderedError>>,
    walk: LeafWalk,
    /// Leaves that are in no part yet.
    leaves: VecDeque<LeafPlace>,
    walked: bool,
    part_leaves: usize,
    /// Of the part that comes next: what did not fit into its batch.
    rest: Option<Part>,
    threads: usize,
    work: Arc<Work>,
    request: PqRequest,
    /// Of the parts that were given out.
    report: ScanReport,
    began: Instant,
}

impl OrderedScan {
    /// The next rows; `None` at the end. `tell` hears how many rows were scanned so far.
    ///
    /// # Errors
    /// Of the cluster, [`Error::Interrupted`] among them; of rows.
    pub fn next_batch(
        &mut self,
        step: Walk<'_>,
        (interrupt, tell): (&dyn Fn() -> bool, &dyn Fn(u64)),
    ) -> Result<Option<RecordBatch>, OrderedError> {
        loop {
            tell(self.report.counters.rows_scanned);
            if interrupt() {
                return Err(Error::Interrupted.into());
            }
            let made = match self.rest.take() {
                Some(rest) => self.parts.make(rest)?,
                None => {
                    self.plan(step)?;
                    self.parts.help(self.threads - 1);
                    match self.parts.next(interrupt)? {
                        None => return Ok(None),
                        Some(made) => made?,
                    }
                }
            };
            self.learn(&made);
            self.count(&made);
            self.rest = made.rest;
            if made.batch.is_some() {
                return Ok(made.batch);
            }
        }
    }

    /// Ends it, once all rows that are wanted have come; how it went.
    pub fn finish(self) -> ScanReport {
        drop(self.parts);
        let reads = &self.work.pages.reads;
        let (nodes, pages_elsewhere) = (reads.by_node(), reads.pages_elsewhere());
        let read = pages_elsewhere + nodes.iter().map(|node| node.pages).sum::<u64>();
        let report = ScanReport {
            at: reads.at,
            pages_cached: self.report.counters.pages.saturating_sub(read),
            pages_elsewhere,
            threads: self.threads as u64,
            nodes,
            took_us: micros(self.began.elapsed()),
            ..self.report
        };
        self.request.executed(&report);
        report
    }

    fn count(&mut self, made: &Made) {
        let columns = made.batch.iter().flat_map(RecordBatch::columns);
        let bytes = columns.filter_map(|column| column.to_data().get_slice_memory_size().ok());
        self.report.parts += 1;
        self.report.counters.add(&made.counters);
        self.report.bytes_scanned += made.bytes_scanned;
        self.report.bytes_returned += bytes.sum::<usize>() as u64;
    }

    /// Sees to it that there are parts for everybody.
    fn plan(&mut self, step: Walk<'_>) -> Result<(), Error> {
        let ahead = 2 * self.threads;
        while self.parts.len() < ahead {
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
            self.parts.push(Part {
                leaves: self.leaves.drain(..len).collect(),
                open: None,
                len,
            });
        }
        Ok(())
    }

    /// Parts to come are cut by what this one gave.
    fn learn(&mut self, made: &Made) {
        let rows = made.batch.as_ref().map_or(0, RecordBatch::num_rows);
        let wanted = match made.rest {
            Some(_) => made.leaves / 2,
            None => PART_ROWS * made.leaves / rows.max(1),
        };
        let most = self.part_leaves.saturating_mul(4).min(LEAVES_MAX);
        self.part_leaves = wanted.clamp(1, most);
    }
}

impl Work {
    /// A batch of a part, as much as fits. It ends early when the reader has gone.
    fn make(&self, mut part: Part, gone: &AtomicBool) -> Result<Made, OrderedError> {
        let known = self.builders.lock().pop();
        let mut builder = match known {
            Some(builder) => builder,
            None => self
                .reader
                .builder(BATCH_ROWS)?
                .with_var_bytes_max(VAR_BYTES_MAX),
        };
        let (mut extent, mut counters, mut bytes_scanned) = (None, Counters::default(), 0);
        while !builder.is_full() {
            let (held, mut rows) = match part.open.take() {
                Some(open) => open,
                None => {
                    let Some(place) = part.leaves.pop_front() else {
                        break;
                    };
                    self.query.storage.check_open()?;
                    if gone.load(Ordering::Acquire) {
                        return Err(Error::Interrupted.into());
                    }
                    let held = self.pages.get(place, &part.leaves, &mut extent)?;
                    extent
                        .iter()
                        .for_each(|last| last.look_ahead(place.page, &self.reader));
                    let rows = self.with_page(&held, |page| {
                        let rows = self.begin_page(page, place)?;
                        self.reader.count(page, &rows, &mut counters);
                        Ok(rows)
                    })?;
                    counters.pages_patched += u64::from(matches!(held, Held::Unsealed(_)));
                    bytes_scanned += held.bytes() as u64;
                    yield_cpu();
                    (held, rows)
                }
            };
            self.with_page(&held, |page| {
                let mut fetch = |reference| self.long(reference);
                Ok(self
                    .reader
                    .append(&mut builder, page, &mut rows, &mut fetch)?)
            })?;
            if !rows.is_done() {
                part.open = Some((held, rows));
                break;
            }
        }
        let batch = match builder.is_empty() {
            true => None,
            false => Some(builder.finish()?),
        };
        self.builders.lock().push(builder);
        let left = part.leaves.len() + usize::from(part.open.is_some());
        let leaves = part.len - left.min(part.len);
        part.len = left;
        Ok(Made {
            batch,
            rest: (left > 0).then_some(part),
            leaves,
            counters,
            bytes_scanned,
        })
    }

    /// The rows of a leaf that are of the range and pass.
    fn begin_page(&self, page: &PageView<'_>, place: LeafPlace) -> Result<PageRows, ScanError> {
        let ranks = match page {
            PageView::Leaf(leaf) if place.is_cut => {
                let bound = |key: &KeyBuf| leaf.lower_bound(key);
                let start = self.low.as_ref().map_or(0, bound);
                let end = self.high.as_ref().map_or(leaf.len(), bound);
                start..end.max(start)
            }
            _ => 0..page.rows(),
        };
        let mut fetch = |reference| self.long(reference);
        self.reader.begin(page, ranks, &mut fetch)
    }

    fn with_page<T>(
        &self,
        held: &Held,
        work: impl FnOnce(&PageView<'_>) -> Result<T, OrderedError>,
    ) -> Result<T, OrderedError> {
        let page = match held {
            Held::Pooled(page) | Held::Unsealed(page) => page,
            Held::Scanned(scanned) => match &**scanned {
                ScanPage::Sealed { leaf, .. } if leaf.header().object == self.table => {
                    return work(&PageView::Sealed(leaf));
                }
                ScanPage::Sealed { leaf, .. } => {
                    let header = leaf.header();
                    return Err(self.wrong(header.id, header.kind, header.object).into());
                }
                ScanPage::Plain(page) => page,
                ScanPage::Patched(_) => unreachable!("a leaf is unsealed before it is held"),
            },
        };
        if page.kind() != PageKind::Leaf || page.object() != self.table {
            return Err(self.wrong(page.id(), page.kind(), page.object()).into());
        }
        let leaf = LeafRef::new(page).map_err(Error::corrupt)?;
        work(&PageView::Leaf(&leaf))
    }

    #[cold]
    fn wrong(
        &self,
        page: aurora_page::PageId,
        kind: PageKind,
        object: aurora_page::ObjectId,
    ) -> Error {
        let detail = format!(
            "page {page} at {}: expected a leaf of object {}, got {kind:?} of {object}",
            self.at, self.table
        );
        Error::Corrupt { detail }
    }

    fn long(&self, reference: OverflowRef) -> Result<Vec<u8>, Error> {
        self.query.instances.read_long(reference, self.at)
    }
}

impl Query {
    pub(crate) fn ordered_scan(
        self: &Arc<Self>,
        walk: LeafWalk,
        job: Option<Arc<Job>>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<OrderedScan, Error> {
        let request = PqRequest::begin(self);

        let at = walk.at();
        self.volume.wait(at, interrupt)?;
        let history: Arc<History> = self.volume.history();
        let (low, high) = walk.range();
        let (low, high) = (low.cloned(), high.cloned());
        let table = walk.table().clone();
        let work = Arc::new(Work {
            pages: LeafPages::new(self.clone(), table.clone(), history, at),
            reader: PageReader::new(&table.schema, job),
            query: self.clone(),
            table: table.id,
            low,
            high,
            at,
            builders: Mutex::default(),
        });
        Ok(OrderedScan {
            work: work.clone(),
            request,
            report: ScanReport::default(),
            began: Instant::now(),
            parts: Parts::new(move |part, gone| work.make(part, gone)),
            walk,
            leaves: VecDeque::new(),
            walked: false,
            part_leaves: LEAVES_FIRST,
            rest: None,
            threads: cores().min(THREADS_MAX),
        })
    }
}
