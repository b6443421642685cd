//! Spills groups and sorted rows to files when a query exceeds its memory budget.
//!
//! ```text
//!   a thread's partial result over its share ── given away ──> Sorter           (files in the cluster's directory)
//!       groups by the hash of the key ──> those of one hash together ──> a small hash table at a time ──> its groups, complete
//!       rows by what they are sorted by ──> merged ──> rows in their order
//! ```
//! Nothing is lost or counted twice: what was given away is empty, and the state of a group is the same however it is cut.

use std::sync::Arc;

use aurora_page::KeyBuf;
use aurora_scan::{Job, Partial, ScanError};

use crate::error::Error;
use crate::io::external_sort::{Merge, SortedRow, Sorter};
use crate::query::Query;
use crate::storage::Storage;

/// Rows between two looks at how much memory is taken, and at signals.
const ROWS_UNSEEN: u32 = 64;
/// A group of so many bytes is looked at at once.
const GROUP_LARGE: usize = 4096;

/// What a query has found.
pub enum Scanned {
    /// All of it, in memory.
    Whole(Box<Partial>),
    /// More groups than fit there, some at a time.
    Groups(Box<SpilledGroups>),
    /// More rows than fit there, in their order.
    Rows(RowsInOrder),
}

/// Where partial results that are full are given to.
pub struct Spill {
    job: Arc<Job>,
    sorter: Sorter,
}

/// Complete groups, as many at a time as fit.
pub struct SpilledGroups {
    job: Arc<Job>,
    merge: Merge<'static>,
    ahead: Option<SortedRow>,
}

/// Rows that are sorted by keys, in files beyond a share of a query's memory.
pub struct RowSort(Sorter);

/// The same in their order.
pub struct RowsInOrder(Merge<'static>);

/// Bytes that one of so many partial results may take before it is given away.
pub fn spill_share(job: &Job, partials: usize) -> usize {
    job.memory_max() / 2 / partials.max(1)
}

fn sorter(storage: &Storage, memory_max: usize) -> Sorter {
    let memory = memory_max / 4;
    if storage.read_only.is_some() {
        // Nothing is written to a directory that is open for reading.
        return Sorter::temporary(memory);
    }
    Sorter::new(storage.disk.clone(), &storage.dir, memory)
}

impl Spill {
    pub(crate) fn new(storage: &Storage, job: &Arc<Job>) -> Spill {
        Spill {
            job: job.clone(),
            sorter: sorter(storage, job.memory_max()),
        }
    }

    /// Spills to the system's temporary directory.
    pub fn temporary(job: &Arc<Job>) -> Spill {
        Spill {
            job: job.clone(),
            sorter: Sorter::temporary(job.memory_max() / 4),
        }
    }

    /// Takes everything out of a partial result.
    ///
    /// # Errors
    /// Of the files.
    pub fn take(&mut self, partial: &mut Partial) -> Result<(), Error> {
        partial.give_away(|key, part| self.sorter.push(key, part))
    }

    /// What was taken, complete.
    ///
    /// # Errors
    /// Of the files.
    pub fn finish(self) -> Result<Scanned, Error> {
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
    /// Some more groups; `None` when there are no more.
    ///
    /// # Errors
    /// Of the files outside, [`Error::Interrupted`] among them; inside, sums that are too large, and a single group whose
    /// values take more than the query may.
    pub fn next_groups(
        &mut self,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Result<Option<Partial>, ScanError>, Error> {
        let limit = self.job.memory_max();
        let mut partial = Partial::new(self.job.clone());
        let mut last: Option<KeyBuf> = None;
        let (mut unseen, mut is_full) = (0, false);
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
            if let Err(error) = partial.take_back(&row.row) {
                return Ok(Err(error));
            }
            last = Some(row.key);
            unseen += 1;
            if unseen >= ROWS_UNSEEN || row.row.len() > GROUP_LARGE {
                unseen = 0;
                if interrupt() {
                    return Err(Error::Interrupted);
                }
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
    /// Spills to the system's temporary directory.
    pub fn temporary(memory_max: usize) -> RowSort {
        RowSort(Sorter::temporary(memory_max / 4))
    }

    /// Adds a row; rows of one key stay in the order in which they come.
    ///
    /// # Errors
    /// Of the files.
    pub fn push(&mut self, key: &[u8], row: &[u8]) -> Result<(), Error> {
        self.0.push(key, row)
    }

    /// The rows in the order of their keys.
    ///
    /// # Errors
    /// Of the files.
    pub fn finish(self) -> Result<RowsInOrder, Error> {
        Ok(RowsInOrder(self.0.into_sorted()?))
    }
}

impl RowsInOrder {
    /// The next row.
    ///
    /// # Errors
    /// Of the files.
    pub fn next_row(&mut self) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.0.next()?.map(|row| row.row))
    }
}

impl Query {
    pub(crate) fn row_sort(&self, memory_max: usize) -> RowSort {
        RowSort(sorter(&self.storage, memory_max))
    }
}
