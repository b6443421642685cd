//! Streams a scan's rows as record batches, from the storage nodes or block by block at this instance.

use std::sync::Arc;

use arrow_array::RecordBatch;
use aurora_engine::{Block, LeafWalk};
use aurora_memory::Share;
use aurora_page::{LeafRef, OverflowRef, Schema, Value};
use aurora_runtime::Error::{Closed, Interrupted};
use aurora_runtime::{BatchSize, LongReads, OrderedError, OrderedScan, ScanReport};
use aurora_scan::{AppendError, BatchBuilder, Job, PageView};

use crate::backend::Backend;
use crate::error::{Error, Result};
use crate::fork::ForkSafe;
use crate::query::blocks::BlockSource;
use crate::query::scan::ScanProgress;
use crate::step::Waiter;
use crate::transaction::Transaction;

/// The reader may still work on some batches while the next is made.
const BATCHES_AT_ONCE: usize = 4;

/// A block of which some rows are already in a batch.
struct Part {
    block: Block,
    /// The ranks of a leaf that pass the filter, if there is one.
    passing: Option<Vec<usize>>,
    taken: usize,
}

/// Reads record batches on demand.
pub(super) struct BatchReader {
    txn: Arc<Transaction>,
    source: BlockSource,
    builder: BatchBuilder,
    /// The columns of `builder`.
    output: Schema,
    /// Its part of the memory budget, while this instance makes the batches.
    share: Option<Share>,
    /// The filter and projection, if there are any.
    job: Option<Arc<Job>>,
    /// Rows that the limit still allows.
    left: usize,
    part: Option<Part>,
    /// The scan on the storage nodes, if they produce the batches.
    pushed: Option<ForkSafe<Option<OrderedScan>>>,
    progress: Option<ScanProgress>,
    done: bool,
    /// The work done, complete at the end.
    pub report: ScanReport,
}

impl BatchReader {
    /// A reader of at most `limit` rows of `source`, filtered and projected by `job`.
    pub fn new(
        txn: Arc<Transaction>,
        (source, pushed): (BlockSource, Option<OrderedScan>),
        output: Schema,
        (job, limit): (Option<Arc<Job>>, Option<usize>),
        progress: ScanProgress,
    ) -> Result<BatchReader> {
        Ok(BatchReader {
            txn,
            source,
            builder: BatchBuilder::new(&output, None, 1).map_err(Error::internal)?,
            output,
            share: pushed.is_none().then(Share::join),
            job,
            left: limit.unwrap_or(usize::MAX),
            part: None,
            pushed: pushed.map(|scan| ForkSafe::new(Some(scan))),
            progress: Some(progress),
            done: false,
            report: ScanReport::default(),
        })
    }

    /// The next rows; `None` at the end. Do not call it again after an error.
    pub fn next_batch(
        &mut self,
        waiter: impl Waiter,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<RecordBatch>> {
        let next = match self.pushed {
            Some(_) => self.next_pushed(interrupt),
            None => self.next_here(waiter, interrupt),
        };
        if self.done || next.is_err() {
            (self.pushed, self.progress, self.share) = (None, None, None);
        }
        next
    }

    fn next_pushed(&mut self, interrupt: &dyn Fn() -> bool) -> Result<Option<RecordBatch>> {
        // A fork has none of the helper threads.
        cluster_of(&self.txn)?;
        let Some(place) = self.pushed.as_mut().map(ForkSafe::get_mut) else {
            return Ok(None);
        };
        let (txn, progress) = (&self.txn, &self.progress);
        let mut step =
            |walk: &mut LeafWalk| txn.scan_step(interrupt, |engine| walk.next_leaves(engine));
        let tell = |rows| progress.iter().for_each(|report| report(rows, 0));
        let next = place.as_mut().map_or(Ok(None), |scan| {
            scan.next_batch(&mut step, (interrupt, &tell))
        });
        let batch = next.map_err(|error| match error {
            OrderedError::Cluster(error) => error.into(),
            OrderedError::Scan(error) => error.into(),
            OrderedError::Rows(error) => Error::internal(error),
        })?;
        let batch = batch.map(|batch| batch.slice(0, batch.num_rows().min(self.left)));
        self.left -= batch.as_ref().map_or(0, RecordBatch::num_rows);
        self.done = batch.is_none() || self.left == 0;
        if let Some(scan) = place.take_if(|_| self.done) {
            self.report = scan.finish();
        }
        Ok(batch)
    }

    fn next_block(
        &mut self,
        waiter: impl Waiter,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<Block>> {
        let counters = &mut self.report.counters;
        if let Some(report) = &self.progress {
            report(counters.rows_scanned, 0);
        }
        if interrupt() {
            return Err(Interrupted.into());
        }
        Ok(self
            .source
            .next(waiter, &self.txn, interrupt)?
            .inspect(|block| {
                counters.pages += 1;
                counters.rows_scanned += block.len() as u64;
            }))
    }

    fn next_here(
        &mut self,
        waiter: impl Waiter,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<RecordBatch>> {
        if let Some(share) = &self.share {
            let size = BatchSize::within(&self.output, share.bytes() / BATCHES_AT_ONCE);
            self.builder.set_limits(size.rows, size.var_bytes);
        }
        // A row that does not fit leaves the rest of its block in `part`.
        let mut is_cut = false;
        while !self.done && !is_cut && !self.builder.is_full() {
            let part = match self.part.take() {
                Some(part) => part,
                None => match self.next_block(waiter, interrupt)? {
                    Some(block) => Part {
                        block,
                        passing: None,
                        taken: 0,
                    },
                    None => {
                        self.done = true;
                        break;
                    }
                },
            };
            self.part = if let Some(job) = self.job.clone() {
                let long_reads = LongReads::new(interrupt);
                let rest = self.append_query(part, &job, &long_reads, interrupt);
                long_reads.finish()??;
                rest?
            } else {
                self.append(part, interrupt)?
            };
            is_cut = self.part.is_some();
            if self.left == 0 {
                self.done = true;
            }
        }
        if self.builder.is_empty() {
            return Ok(None);
        }
        self.report.counters.rows_passed += self.builder.len() as u64;
        self.builder.finish().map(Some).map_err(Error::internal)
    }

    /// Appends as many filtered and projected rows of a block as fit. Returns the rest.
    fn append_query(
        &mut self,
        mut part: Part,
        job: &Job,
        long_reads: &LongReads<'_>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<Part>> {
        let cluster = cluster_of(&self.txn)?;
        let at = self.source.at();
        let mut long = |reference: OverflowRef| {
            long_reads.read(reference, || cluster.read_long(reference, at, interrupt))
        };
        let mut fetch = |reference: OverflowRef| cluster.read_long(reference, at, interrupt);
        if let Some((page, ranks)) = part.block.leaf() {
            let leaf = LeafRef::new(page).map_err(Error::internal)?;
            if part.passing.is_none() {
                let mut passing = job.passing_ranks(&PageView::Leaf(&leaf), ranks, &mut long)?;
                if part.block.is_reverse() {
                    passing.reverse();
                }
                part.passing = Some(passing);
            }
            let passing = part.passing.as_deref().unwrap_or_default();
            for rank in &passing[part.taken..] {
                if self.left == 0 {
                    return Ok(None);
                }
                let slot = leaf.slot(*rank);
                let row = job.project(&|column| leaf.value(slot, column), &mut long)?;
                if !append_values(&mut self.builder, &row, &mut fetch)? {
                    break;
                }
                part.taken += 1;
                self.left -= 1;
            }
            return Ok((part.taken < passing.len()).then_some(part));
        }
        let rows = part.block.rows().map_err(unreadable)?;
        for row in &rows[part.taken..] {
            if self.left == 0 {
                return Ok(None);
            }
            let values = row.values().map_err(unreadable)?;
            if job.passes(&values, &mut long)? {
                let row = job.project(&|column| values[column].as_ref(), &mut long)?;
                if !append_values(&mut self.builder, &row, &mut fetch)? {
                    break;
                }
                self.left -= 1;
            }
            part.taken += 1;
        }
        Ok((part.taken < rows.len()).then_some(part))
    }

    /// Appends as many rows of a block as fit. Returns the rest.
    fn append(&mut self, mut part: Part, interrupt: &dyn Fn() -> bool) -> Result<Option<Part>> {
        let cluster = cluster_of(&self.txn)?;
        let at = self.source.at();
        let mut overflow = |reference| cluster.read_long(reference, at, interrupt);
        let taken = if let Some((page, ranks)) = part.block.leaf() {
            let leaf = LeafRef::new(page).map_err(Error::internal)?;
            if part.block.is_reverse() {
                let rest = ranks.start..ranks.end - part.taken;
                let slots: Vec<u16> = rest.rev().map(|rank| leaf.slot(rank)).collect();
                self.builder.append_slots(&leaf, &slots, &mut overflow)
            } else {
                let rest = ranks.start + part.taken..ranks.end;
                self.builder.append_leaf(&leaf, rest, &mut overflow)
            }
            .map_err(append_error)?
        } else {
            let rows = part.block.rows().map_err(unreadable)?;
            let mut taken = 0;
            for row in &rows[part.taken..] {
                let values = row.values().map_err(unreadable)?;
                if !append_values(&mut self.builder, &values, &mut overflow)? {
                    break;
                }
                taken += 1;
            }
            taken
        };
        part.taken += taken;
        Ok((part.taken < part.block.len()).then_some(part))
    }
}

/// The cluster. A stream in a fork reports it as closed.
fn cluster_of(txn: &Transaction) -> Result<&Backend> {
    txn.database().cluster().or(Err(Closed.into()))
}

fn append_values(
    builder: &mut BatchBuilder,
    values: &[Value],
    fetch: &mut dyn FnMut(OverflowRef) -> Result<Vec<u8>, aurora_runtime::Error>,
) -> Result<bool> {
    let values: Vec<_> = values.iter().map(Value::as_ref).collect();
    builder.append_row(&values, fetch).map_err(append_error)
}

fn unreadable(stop: aurora_engine::Stop) -> Error {
    Error::Internal(format!("a row could not be read: {stop:?}"))
}

fn append_error(error: AppendError<aurora_runtime::Error>) -> Error {
    match error {
        AppendError::Rows(error) => Error::internal(error),
        AppendError::Overflow(error) => error.into(),
    }
}
