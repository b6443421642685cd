//! Builds record batches from leaves in key order, at an instance or on a storage server.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use arrow_array::RecordBatch;
use aurora_engine::LeafInRange;
use aurora_memory::Share;
use aurora_os::error::{Error, Result};
use aurora_os::util::cores::cores;
use aurora_os::util::cpu_yield::yield_cpu;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{KeyBuf, LeafRef, Lsn, ObjectId, OverflowRef, Page, PageId, PageKind, Schema};
use aurora_scan::{
    BatchBuilder, Counters, Job, PageReader, PageRows, PageRowsError, PageView, ScanError,
    ToArrowError,
};
use aurora_store::ScanPage;
use parking_lot::Mutex;

use crate::query::batch_size::BatchSize;
use crate::query::ordered_pages::LastExtent;
use crate::query::stats::ScanReport;
use crate::scan_cache::columns::ColumnRun;
use crate::scan_cache::runs::leaf_bytes;

/// The maximum number of threads for one scan.
const THREADS_MAX: usize = 16;
/// The number of batches in memory per thread: two that the thread builds in advance, and about two more that the
/// consumer holds.
const BATCHES_PER_THREAD: usize = 4;
/// A smaller batch is not worth handing to another thread.
const THREAD_BATCH_BYTES_MIN: usize = 128 << 10;

/// Reads a value from its overflow pages.
type LongReader<'a> = &'a dyn Fn(OverflowRef) -> Result<Vec<u8>>;

/// An error of an ordered scan.
#[derive(Debug, thiserror::Error)]
pub enum OrderedError {
    /// An error of the cluster.
    #[error(transparent)]
    Cluster(#[from] Error),
    /// The filter or an expression failed on a row.
    #[error(transparent)]
    Scan(#[from] ScanError),
    /// The rows do not match the table's schema, or cannot be converted to Arrow.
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

/// A leaf that the scan is reading, which comes from the scan cache, storage or the buffer pool.
pub enum LoadedLeaf {
    /// A leaf that a scan has read from storage.
    Scanned(Arc<ScanPage>),
    /// A leaf from the buffer pool.
    Pooled(Arc<Page>),
    /// A plain leaf, rebuilt by decompressing a sealed leaf and applying its later row changes (patches).
    Unsealed(Arc<Page>),
    /// Several leaves, of which only the columns that the plan reads are in memory.
    Run(Arc<ColumnRun>),
}

/// A column run, and a range of its leaves.
pub type RunLeaves = (Arc<ColumnRun>, Range<usize>);

impl LoadedLeaf {
    /// Wraps a page so that its rows can be read in key order. A compressed leaf with later changes (a patched leaf)
    /// stores those separately, so it is first rebuilt as a plain leaf.
    pub fn of(page: Arc<ScanPage>) -> Result<LoadedLeaf> {
        match &*page {
            ScanPage::Patched(leaf) => {
                let plain = leaf.unseal().map_err(Error::corrupt)?;
                Ok(LoadedLeaf::Unsealed(Arc::new(plain)))
            }
            ScanPage::Sealed { .. } | ScanPage::Plain(_) => Ok(LoadedLeaf::Scanned(page)),
        }
    }

    fn bytes(&self) -> usize {
        match self {
            LoadedLeaf::Scanned(page) => leaf_bytes(page),
            LoadedLeaf::Pooled(page) | LoadedLeaf::Unsealed(page) => page.bytes().len(),
            LoadedLeaf::Run(columns) => columns.run.bytes(),
        }
    }
}

/// Where the leaves of a scan come from.
pub trait Leaves: Send + Sync {
    /// Finds the first leaves of `next` in a column run that has the plan's columns, or whose zone map excludes all rows.
    fn run(
        &self,
        _job: &Arc<Job>,
        _next: &VecDeque<LeafInRange>,
        _last: &mut Option<LastExtent>,
    ) -> Result<Option<RunLeaves>> {
        Ok(None)
    }

    /// Reads a leaf. `next` lists the leaves that follow it. A leaf that contains a bound of the key range must be
    /// returned uncompressed, because its rows are searched by key.
    fn get(
        &self,
        leaf_ref: LeafInRange,
        next: &VecDeque<LeafInRange>,
        last: &mut Option<LastExtent>,
        is_cancelled: Interrupt<'_>,
    ) -> Result<LoadedLeaf>;

    /// Reads a value from overflow pages.
    fn read_overflow(&self, reference: OverflowRef, is_cancelled: Interrupt<'_>)
    -> Result<Vec<u8>>;

    /// Adds the reads of the storage nodes since the last call to a report.
    fn report(&self, _: &mut ScanReport) {}
}

/// A unit of work: consecutive leaves that should fill about one batch, and the progress through them.
pub struct Part {
    /// The leaves that have not been opened yet.
    pub leaves: VecDeque<LeafInRange>,
    open_leaf: Option<(LoadedLeaf, PageRows)>,
    /// The initial number of leaves.
    len: usize,
}

impl Part {
    /// A part of which nothing has been read.
    pub fn new(leaves: VecDeque<LeafInRange>) -> Part {
        let (open_leaf, len) = (None, leaves.len());
        Part {
            leaves,
            open_leaf,
            len,
        }
    }

    /// Whether some rows of a leaf are in a batch already, and others are not.
    pub fn has_partly_read_leaf(&self) -> bool {
        self.open_leaf.is_some()
    }

    /// Returns the rest of the partly read leaf, as a separate part.
    pub fn into_open_leaf(self) -> Option<Part> {
        self.open_leaf.map(|open_leaf| Part {
            leaves: VecDeque::new(),
            open_leaf: Some(open_leaf),
            len: 1,
        })
    }
}

/// The result of processing a part.
pub struct PartOutput {
    /// The rows that passed the filter.
    pub batches: Vec<RecordBatch>,
    /// The rest of the part, which did not fit in the batches.
    pub rest: Option<Part>,
    /// The number of leaves processed.
    pub leaves: usize,
    /// The scan kernel's counters.
    pub counters: Counters,
    /// The bytes that were scanned.
    pub bytes_scanned: u64,
}

/// Builds the record batches of one ordered scan.
pub struct BatchMaker {
    /// Reads the leaves.
    pub reader: PageReader,
    table: ObjectId,
    low: Option<KeyBuf>,
    high: Option<KeyBuf>,
    pub(crate) at: Lsn,
    output: Schema,
    memory_share: Share,
    /// The number of CPU cores. It is cached here, because each new helper thread would otherwise read the container's
    /// CPU quota from files.
    cores: usize,
    builders: Mutex<Vec<BatchBuilder>>,
}

impl BatchMaker {
    /// Makes batches of the rows of a table within `bounds`, filtered and projected by `job` if there is one.
    pub fn new(
        (table, schema): (ObjectId, &Schema),
        job: Option<Arc<Job>>,
        (low, high): (Option<KeyBuf>, Option<KeyBuf>),
        at: Lsn,
    ) -> BatchMaker {
        BatchMaker {
            output: job
                .as_ref()
                .map_or(schema, |job| job.plan().output())
                .clone(),
            memory_share: Share::join(),
            cores: cores(),
            reader: PageReader::new(schema, job),
            table,
            low,
            high,
            at,
            builders: Mutex::default(),
        }
    }

    /// Returns how many of the `wanted` threads fit in the scan's current share of the memory budget.
    pub(crate) fn threads(&self, wanted: usize) -> usize {
        let fitting = self.memory_share.bytes() / BATCHES_PER_THREAD / THREAD_BATCH_BYTES_MIN;
        // Allow at least two threads, so that the consumer can notice an interrupt while a helper thread waits for
        // another process.
        wanted.min(fitting.clamp(2, THREADS_MAX))
    }

    /// Returns how many parts may be built ahead of the consumer by so many threads. With hundreds of scans it is one.
    pub(crate) fn parts_ahead(&self, threads: usize) -> usize {
        (self.memory_share.bytes() / THREAD_BATCH_BYTES_MIN).clamp(1, 2 * threads)
    }

    /// Returns the limits of the next batch.
    pub(crate) fn size(&self) -> BatchSize {
        let batches = self.threads(self.cores) * BATCHES_PER_THREAD;
        BatchSize::within(&self.output, self.memory_share.bytes() / batches)
    }

    /// Builds one batch from as much of a part as fits. Stops early if the consumer has cancelled the scan.
    pub fn make(
        &self,
        source: &dyn Leaves,
        mut part: Part,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<PartOutput, OrderedError> {
        let (size, known) = (self.size(), self.builders.lock().pop());
        let mut builder = known.map_or_else(|| self.reader.builder(size.rows), Ok)?;
        builder.set_limits(size.rows, size.var_bytes);
        let (mut extent, mut counters, mut bytes_scanned) = (None, Counters::default(), 0);
        let long = |reference| match is_cancelled() {
            true => Err(Error::Interrupted),
            false => source.read_overflow(reference, is_cancelled),
        };
        while !builder.is_full() {
            let (held, mut rows) = match part.open_leaf.take() {
                Some(open_leaf) => open_leaf,
                None if part.leaves.is_empty() => break,
                None if is_cancelled() => return Err(Error::Interrupted.into()),
                None => {
                    let (leaves, done) = (&mut part.leaves, (&mut counters, &mut bytes_scanned));
                    let opened =
                        self.open(source, (leaves, &mut extent), done, (&long, is_cancelled))?;
                    yield_cpu();
                    opened
                }
            };
            self.with_page(&held, |page| {
                Ok((self.reader).append(&mut builder, page, &mut rows, &mut &long)?)
            })?;
            if !rows.is_done() {
                part.open_leaf = Some((held, rows));
                break;
            }
        }
        let batches = match builder.is_empty() {
            true => Vec::new(),
            false => vec![builder.finish()?],
        };
        self.builders.lock().push(builder);
        let left = part.leaves.len() + usize::from(part.open_leaf.is_some());
        let leaves = part.len - left.min(part.len);
        part.len = left;
        Ok(PartOutput {
            batches,
            rest: (left > 0).then_some(part),
            leaves,
            counters,
            bytes_scanned,
        })
    }

    /// Reads and filters the first of some leaves, or as many of the first ones as are in one column run.
    fn open(
        &self,
        source: &dyn Leaves,
        (leaves, extent): (&mut VecDeque<LeafInRange>, &mut Option<LastExtent>),
        (counters, bytes_scanned): (&mut Counters, &mut u64),
        (mut long, is_cancelled): (LongReader<'_>, Interrupt<'_>),
    ) -> Result<(LoadedLeaf, PageRows), OrderedError> {
        if let Some(job) = self.reader.copying_job()
            && let Some((columns, range)) = source.run(job, leaves, extent)?
        {
            let count = range.len() as u64;
            leaves.drain(..range.len());
            if columns.excluding_zone_map(job).is_some() {
                counters.pages += count;
                counters.pages_sealed += count;
                counters.pages_skipped += count;
                return Ok((LoadedLeaf::Run(columns), PageRows::default()));
            }
            let rows = (self.reader).begin_run(&columns.run, range, counters, &mut long)?;
            let all = columns.head.leaves().len() as u64;
            let held = LoadedLeaf::Run(columns);
            *bytes_scanned += held.bytes() as u64 * count / all;
            return Ok((held, rows));
        }
        let Some(leaf_ref) = leaves.pop_front() else {
            unreachable!("the caller has checked that there is a leaf");
        };
        let held = source.get(leaf_ref, leaves, extent, is_cancelled)?;
        extent
            .iter()
            .for_each(|last| last.look_ahead(leaf_ref.page, &self.reader));
        let rows = self.with_page(&held, |page| {
            let rows = self.begin_page(page, leaf_ref, long)?;
            self.reader.count(page, &rows, counters);
            Ok(rows)
        })?;
        counters.pages_patched += u64::from(matches!(held, LoadedLeaf::Unsealed(_)));
        *bytes_scanned += held.bytes() as u64;
        Ok((held, rows))
    }

    /// Selects the rows of a leaf that are in the key range and pass the filter.
    fn begin_page(
        &self,
        page: &PageView<'_>,
        leaf_ref: LeafInRange,
        mut long: LongReader<'_>,
    ) -> Result<PageRows, ScanError> {
        let ranks = match page {
            PageView::Leaf(leaf) if leaf_ref.is_cut => {
                let bound = |key: &KeyBuf| leaf.lower_bound(key);
                let start = self.low.as_ref().map_or(0, bound);
                let end = self.high.as_ref().map_or(leaf.len(), bound);
                start..end.max(start)
            }
            _ => 0..page.rows(),
        };
        self.reader.begin(page, ranks, &mut long)
    }

    fn with_page<T>(
        &self,
        held: &LoadedLeaf,
        work: impl FnOnce(&PageView<'_>) -> Result<T, OrderedError>,
    ) -> Result<T, OrderedError> {
        let page = match held {
            LoadedLeaf::Pooled(page) | LoadedLeaf::Unsealed(page) => page,
            LoadedLeaf::Run(columns) => return work(&PageView::Run(&columns.run)),
            LoadedLeaf::Scanned(scanned) => match &**scanned {
                ScanPage::Sealed { leaf, .. } if leaf.header().object == self.table => {
                    return work(&PageView::Sealed(leaf));
                }
                ScanPage::Sealed { leaf, .. } => {
                    let header = leaf.header();
                    return Err(self
                        .wrong_page_error(header.id, header.kind, header.object)
                        .into());
                }
                ScanPage::Plain(page) => page,
                ScanPage::Patched(_) => unreachable!("a leaf is unsealed before it is held"),
            },
        };
        if page.kind() != PageKind::Leaf || page.object() != self.table {
            return Err(self
                .wrong_page_error(page.id(), page.kind(), page.object())
                .into());
        }
        let leaf = LeafRef::new(page).map_err(Error::corrupt)?;
        work(&PageView::Leaf(&leaf))
    }

    #[cold]
    fn wrong_page_error(&self, page: PageId, kind: PageKind, object: ObjectId) -> Error {
        let detail = format!(
            "page {page} at {}: expected a leaf of object {}, got {kind:?} of {object}",
            self.at, self.table
        );
        Error::Corrupt { detail }
    }
}
