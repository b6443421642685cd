//! Spills groups and sorted rows to files when a query exceeds its memory budget.
//!
//! A partial result that outgrows its share of memory is drained into an external sort, and starts again empty.
//!
//! - Rows are sorted by their sort keys, so the merge yields the final order.
//! - Groups are sorted by the hash of their keys, which brings all partial states of a group together. They are then
//!   combined in one small hash table at a time. A new table starts only between hashes, so no group is split.
//!
//! For example, one spill has the counts `a: 2, b: 1` and the next `a: 3`. The sort yields `a: 2, a: 3, b: 1`, which
//! combine to `a: 5, b: 1`. The result does not depend on when the spills happen.

use std::sync::Arc;

use aurora_page::KeyBuf;
use aurora_scan::{Job, Partial, ScanError};

use crate::error::Result;
use crate::io::external_sort::{Merge, SortedRow, Sorter};
use crate::io::temp_file::TempLocation;
use crate::util::interrupt::check_interrupt;

/// Rows between two checks of memory use and interrupts.
const CHECK_ROWS: u32 = 64;
/// A group of more bytes than this triggers a check at once.
const LARGE_GROUP_BYTES: usize = 4096;

/// The result of a query.
pub enum Scanned {
    /// A result that fits in memory.
    Whole(Box<Partial>),
    /// Spilled groups, which are read in batches.
    Groups(Box<SpilledGroups>),
    /// Spilled rows, which are read in sorted order.
    Rows(RowsInOrder),
}

/// Collects the partial results that outgrow their memory.
pub struct Spill {
    job: Arc<Job>,
    sorter: Sorter,
}

/// Reads spilled groups in batches that fit in memory.
pub struct SpilledGroups {
    job: Arc<Job>,
    merge: Merge<'static>,
    /// The first row of the next batch.
    ahead: Option<SortedRow>,
}

/// Sorts encoded rows by key, and spills beyond a quarter of the query's memory.
pub struct RowSort(Sorter);

/// Reads sorted rows.
pub struct RowsInOrder(Merge<'static>);

/// Returns the size in bytes at which a partial result spills, if the query has `partials` of them.
pub fn spill_share(job: &Job, partials: usize) -> usize {
    job.memory_max() / 2 / partials.max(1)
}

impl Scanned {
    /// Combines `rest`, the part of a result that is still in memory, with the spilled part, if any.
    pub(crate) fn of(mut rest: Partial, spill: Option<Spill>) -> Result<Scanned> {
        match spill {
            Some(mut spill) => spill.take(&mut rest).and_then(|()| spill.finish()),
            None => Ok(Scanned::Whole(Box::new(rest))),
        }
    }
}

impl Spill {
    /// Creates an empty spill. Its temporary file is created only when needed.
    pub fn new(location: TempLocation, job: &Arc<Job>) -> Spill {
        Spill {
            job: job.clone(),
            sorter: RowSort::new(location, job.memory_max()).0,
        }
    }

    /// Moves all groups or rows out of a partial result.
    ///
    /// # Errors
    /// A temporary file failed.
    pub fn take(&mut self, partial: &mut Partial) -> Result<()> {
        partial.drain_encoded(|key, part| self.sorter.push(key, part))
    }

    /// Starts to merge everything that was spilled.
    ///
    /// # Errors
    /// A temporary file failed.
    pub fn finish(self) -> Result<Scanned> {
        let merge = self.sorter.into_sorted()?;
        if !self.job.plan().is_grouped() {
            return Ok(Scanned::Rows(RowsInOrder(merge)));
        }
        Ok(Scanned::Groups(Box::new(SpilledGroups {
            job: self.job,
            merge,
            ahead: None,
        })))
    }
}

impl SpilledGroups {
    /// Returns the next batch of complete groups, or `None` at the end.
    ///
    /// # Errors
    /// The outer error is a failed temporary file or an interrupt. The inner one is an overflowing sum, or a single
    /// group that exceeds the query's memory.
    pub fn next_groups(
        &mut self,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Result<Option<Partial>, ScanError>> {
        let limit = self.job.memory_max();
        let mut partial = Partial::new(self.job.clone());
        let mut last: Option<KeyBuf> = None;
        let (mut unchecked, mut is_full) = (0, false);
        loop {
            let next = match self.ahead.take() {
                Some(row) => Some(row),
                None => self.merge.next()?,
            };
            let Some(row) = next else { break };
            if is_full && last.as_ref() != Some(&row.key) {
                self.ahead = Some(row);
                break;
            }
            if let Err(error) = partial.merge_encoded_group(&row.row) {
                return Ok(Err(error));
            }
            last = Some(row.key);
            unchecked += 1;
            if unchecked >= CHECK_ROWS || row.row.len() > LARGE_GROUP_BYTES {
                unchecked = 0;
                check_interrupt(interrupt)?;
                let got = partial.bytes();
                is_full = got > limit / 4;
                if got > limit.saturating_mul(2) {
                    return Ok(Err(ScanError::Memory { limit, got }));
                }
            }
        }
        Ok(Ok(last.map(|_| partial)))
    }
}

impl RowSort {
    /// Creates a sort for a query that may use `memory_max` bytes.
    pub fn new(location: TempLocation, memory_max: usize) -> RowSort {
        RowSort(Sorter::new(location, memory_max / 4))
    }

    /// Adds a row. Rows with equal keys keep their input order.
    ///
    /// # Errors
    /// A temporary file failed.
    pub fn push(&mut self, key: &[u8], row: &[u8]) -> Result<()> {
        self.0.push(key, row)
    }

    /// Finishes the sort, and returns a reader of the rows in key order.
    ///
    /// # Errors
    /// A temporary file failed.
    pub fn finish(self) -> Result<RowsInOrder> {
        Ok(RowsInOrder(self.0.into_sorted()?))
    }
}

impl RowsInOrder {
    /// Returns the next row.
    ///
    /// # Errors
    /// A temporary file failed.
    pub fn next_row(&mut self) -> Result<Option<Vec<u8>>> {
        Ok(self.0.next()?.map(|row| row.row))
    }
}
