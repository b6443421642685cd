//! Spills groups and sorted rows to files when a query exceeds its memory budget.
//!
//! A partial result that outgrows its share of memory is drained, and starts again empty.
//!
//! - Rows go to an external sort by their sort keys, so the merge yields the final order.
//! - Groups go to partitions by the hash of their keys, which [`SpilledGroups`] combines.

use std::sync::Arc;

use aurora_os::error::Result;
use aurora_os::io::external_sort::{Merge, Sorter};
use aurora_os::io::temp_file::TempLocation;
use aurora_scan::{Job, Partial};
use parking_lot::Mutex;

use crate::query::group_partitions::{Partition, Partitioner};
use crate::query::spill_blocks::BlockStore;
use crate::query::spilled_groups::SpilledGroups;

/// The result of a query.
pub enum Scanned {
    /// A result that fits in memory.
    Whole(Box<Partial>),
    /// Spilled groups, which are read in batches.
    Groups(Box<SpilledGroups>),
    /// Spilled rows, which are read in sorted order.
    Rows(RowsInOrder),
}

/// Collects the partial results that outgrow their memory. Threads can share it.
pub struct Spill {
    job: Arc<Job>,
    sink: Sink,
}

enum Sink {
    Rows(Mutex<Sorter>),
    Groups(BlockStore, Mutex<Vec<Partition>>),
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
    pub fn of(mut rest: Partial, spill: Option<Spill>) -> Result<Scanned> {
        match spill {
            Some(spill) => spill.take(&mut rest).and_then(|()| spill.finish()),
            None => Ok(Scanned::Whole(Box::new(rest))),
        }
    }
}

impl Spill {
    /// Creates an empty spill. Its temporary file is created only when needed.
    pub fn new(location: TempLocation, job: &Arc<Job>) -> Spill {
        let sink = match job.plan().is_grouped() {
            true => Sink::Groups(
                BlockStore::new(location, job.memory_max() / 4),
                Mutex::default(),
            ),
            false => Sink::Rows(RowSort::new(location, job.memory_max()).0.into()),
        };
        Spill {
            job: job.clone(),
            sink,
        }
    }

    /// Moves all groups or rows out of a partial result. Several threads can move groups at once.
    ///
    /// # Errors
    /// A temporary file failed.
    pub fn take(&self, partial: &mut Partial) -> Result<()> {
        match &self.sink {
            Sink::Rows(sorter) => {
                let mut sorter = sorter.lock();
                partial.drain_encoded(|key, row| sorter.push(key, row))
            }
            Sink::Groups(store, partitions) => {
                let mut partitioner = Partitioner::new(store, &self.job, 0);
                partitioner.take(partial)?;
                let (written, mut all) = (partitioner.finish()?, partitions.lock());
                if all.is_empty() {
                    *all = written;
                } else {
                    (all.iter_mut().zip(written)).for_each(|(to, more)| to.append(more));
                }
                Ok(())
            }
        }
    }

    /// Starts to merge everything that was spilled.
    ///
    /// # Errors
    /// A temporary file failed.
    pub fn finish(self) -> Result<Scanned> {
        Ok(match self.sink {
            Sink::Rows(sorter) => Scanned::Rows(RowsInOrder(sorter.into_inner().into_sorted()?)),
            Sink::Groups(store, partitions) => {
                let groups = SpilledGroups::new(self.job, &store, partitions.into_inner());
                Scanned::Groups(Box::new(groups))
            }
        })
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
        Ok(self.0.next_row()?.map(|row| row.row))
    }
}
