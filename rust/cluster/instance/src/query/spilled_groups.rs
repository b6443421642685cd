//! Combines the partitions of spilled groups into rows, on several threads and within the query's memory.
//!
//! A thread merges one partition at a time in a hash table. For example, the counts `a: 2, b: 1` of one spill and
//! `a: 3` of the next combine to `a: 5, b: 1`. Only the order of the rows depends on the spills and the threads.
//!
//! A partition that outgrows the thread's memory is divided by further bits of its hashes. If all its hashes are
//! equal, it is nearly always one large group. That is combined later, on its own and with all the memory.

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_os::error::{Error, Result};
use aurora_os::util::cores::cores;
use aurora_os::util::helpers::with_helpers;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_page::Value;
use aurora_scan::{Job, Partial, ScanError};
use parking_lot::Mutex;

use crate::query::fold::QueryError;
use crate::query::group_partitions::{Partition, Partitioner, entries_of};
use crate::query::scan::threads_within;
use crate::query::spill_blocks::BlockStore;

/// A batch ends after groups of so many bytes, so that a reader with a `LIMIT` does not wait for all of them.
const BATCH_BYTES_MAX: usize = 64 << 20;

type Rows = Vec<Vec<Value>>;

/// Reads spilled groups in batches that fit in memory.
pub struct SpilledGroups {
    job: Arc<Job>,
    blocks: BlockStore,
    /// Used as a stack, so that a divided partition is finished soon and few files are open.
    pending: Vec<Partition>,
    /// Partitions of one hash each, which exceed the memory of a thread.
    large: Vec<Partition>,
}

/// What the threads of one batch share.
#[derive(Default)]
struct Batch {
    pending: Vec<Partition>,
    large: Vec<Partition>,
    rows: Rows,
    /// The size of the groups from which the rows were made.
    bytes: usize,
    failed: Option<QueryError>,
}

enum Combined {
    Groups(Box<Partial>),
    /// The groups had reached this many bytes when they were given up.
    TooLarge(usize),
}

impl SpilledGroups {
    pub(super) fn new(job: Arc<Job>, blocks: &BlockStore, mut pending: Vec<Partition>) -> Self {
        pending.retain(|partition| !partition.is_empty());
        SpilledGroups {
            job,
            blocks: blocks.with_new_file(),
            pending,
            large: Vec::new(),
        }
    }

    /// Returns the rows of the next groups that satisfy the plan's `HAVING`, or `None` at the end.
    ///
    /// # Errors
    /// The outer error is a failed temporary file or an interrupt. The inner one is an overflowing sum, a failed
    /// condition, or a single group that exceeds the query's memory.
    pub fn next_rows(
        &mut self,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Result<Option<Rows>, ScanError>> {
        loop {
            let rows = match self.large.pop() {
                Some(partition) => self.large_group(&partition, interrupt),
                None if self.pending.is_empty() => return Ok(Ok(None)),
                None => self.next_batch(interrupt),
            };
            if !rows.as_ref().is_ok_and(Vec::is_empty) {
                return QueryError::split(rows.map(Some));
            }
        }
    }

    fn large_group(&self, group: &Partition, interrupt: Interrupt<'_>) -> Result<Rows, QueryError> {
        let limit = self.job.memory_max();
        match self.combine(group, limit.saturating_mul(2), interrupt)? {
            Combined::Groups(groups) => Ok(groups.finish_where(&self.job.plan().having)?),
            Combined::TooLarge(got) => Err(ScanError::Memory { limit, got }.into()),
        }
    }

    fn next_batch(&mut self, interrupt: Interrupt<'_>) -> Result<Rows, QueryError> {
        // The hash tables take a quarter of the memory. Rows are larger than their groups, so a batch ends much earlier.
        let (tables, batch_bytes) = (self.job.memory_max() / 4, self.job.memory_max() / 16);
        let threads = threads_within(tables, cores().min(self.pending.len()));
        let limits = (tables / threads, batch_bytes.min(BATCH_BYTES_MAX));
        let batch = Mutex::new(Batch {
            pending: std::mem::take(&mut self.pending),
            ..Batch::default()
        });
        let stop = AtomicBool::new(false);
        let is_stopped = || stop.load(Ordering::Acquire);
        let fail = |error| {
            // Record the error first, because the threads that `stop` interrupts fail too.
            batch.lock().failed.get_or_insert(error);
            stop.store(true, Ordering::Release);
        };
        let work = |interrupt: Interrupt<'_>| {
            let filled = self.fill(&batch, limits, &|| is_stopped() || interrupt());
            filled.unwrap_or_else(fail);
        };
        let poll = || {
            if !is_stopped() && interrupt() {
                fail(Error::Interrupted.into());
            }
        };
        with_helpers(threads - 1, || work(&|| false), || work(interrupt), poll);
        let batch = batch.into_inner();
        (self.pending, self.large) = (batch.pending, batch.large);
        batch.failed.map_or(Ok(batch.rows), Err)
    }

    /// Turns partitions into rows, until the batch is full or no partition is left.
    fn fill(
        &self,
        batch: &Mutex<Batch>,
        (table_bytes, batch_bytes): (usize, usize),
        interrupt: Interrupt<'_>,
    ) -> Result<(), QueryError> {
        let next = || {
            let mut batch = batch.lock();
            // Each large group that waits keeps a file open.
            let has_room = batch.bytes <= batch_bytes && batch.large.is_empty();
            has_room.then(|| batch.pending.pop())?
        };
        while let Some(partition) = next() {
            let combined = self.combine(&partition, table_bytes, interrupt)?;
            match (combined, partition.prefix_bits()) {
                (Combined::Groups(groups), _) => {
                    let bytes = groups.bytes();
                    let rows = groups.finish_where(&self.job.plan().having)?;
                    let mut batch = batch.lock();
                    batch.bytes += bytes;
                    batch.rows.extend(rows);
                }
                (Combined::TooLarge(_), Some(prefix_bits)) => {
                    let parts = self.divide(&partition, prefix_bits, interrupt)?;
                    batch.lock().pending.extend(parts);
                }
                (Combined::TooLarge(_), None) => batch.lock().large.push(partition),
            }
        }
        Ok(())
    }

    fn combine(
        &self,
        partition: &Partition,
        bytes_max: usize,
        interrupt: Interrupt<'_>,
    ) -> Result<Combined, QueryError> {
        let (mut partial, mut buffer) = (Partial::new(self.job.clone()), Vec::new());
        for block in partition.blocks() {
            check_interrupt(interrupt)?;
            let entries = entries_of(block, &mut buffer)?;
            partial.merge_encoded_groups(entries.iter().map(|entry| entry.group))?;
            let bytes = partial.bytes();
            if bytes > bytes_max {
                return Ok(Combined::TooLarge(bytes));
            }
        }
        Ok(Combined::Groups(Box::new(partial)))
    }

    /// The parts get a file of their own, whose space is freed with the last of them. The largest comes first, and is
    /// taken from the stack last. So the other parts do not keep this copy of a large group alive while it is divided.
    fn divide(
        &self,
        partition: &Partition,
        prefix_bits: u32,
        interrupt: Interrupt<'_>,
    ) -> Result<Vec<Partition>> {
        let (blocks, mut buffer) = (self.blocks.with_new_file(), Vec::new());
        let mut parts = Partitioner::new(&blocks, &self.job, prefix_bits);
        for block in partition.blocks() {
            check_interrupt(interrupt)?;
            for entry in entries_of(block, &mut buffer)? {
                parts.push(&entry)?;
            }
        }
        let mut parts = parts.finish()?;
        parts.retain(|part| !part.is_empty());
        parts.sort_by_key(|part| Reverse(part.bytes()));
        Ok(parts)
    }
}
