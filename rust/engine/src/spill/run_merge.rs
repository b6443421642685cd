//! The k-way merge of an external sort. A *run* is a sorted sequence of rows.
//!
//! The merge keeps the runs ordered by their current rows, smallest last. A step pops the last run, advances it, and
//! inserts it again by binary search. With the runs A = 1 5, B = 2 and C = 4:
//!
//! ```text
//!   C:4 B:2 A:1    yields 1, and A advances to 5
//!   A:5 C:4 B:2    yields 2, and B ends
//!   A:5 C:4        yields 4, then 5
//! ```
//!
//! This needs fewer comparisons than a heap, and the list is so short that shifting it costs little.

use std::cmp::Ordering;

/// The most runs that a sort merges at once, because each holds a block in memory.
pub const MERGED_RUNS_MAX: usize = 64;

/// A cursor over a run. It starts before the first row.
pub trait SortedRun {
    /// The error from reading a row.
    type Error;

    /// Moves to the next row. Returns false at the end.
    fn advance(&mut self) -> Result<bool, Self::Error>;

    /// Compares the current rows of two runs.
    fn compare(&self, other: &Self) -> Ordering;
}

/// A stable merge: of two equal rows, that of the earlier run comes first.
pub struct RunMerge<R> {
    runs: Vec<R>,
    /// The indexes of the runs that have not ended, in descending order of their current rows.
    queue: Vec<usize>,
}

impl<R: SortedRun> RunMerge<R> {
    /// Reads the first row of each run.
    pub fn new(runs: Vec<R>) -> Result<RunMerge<R>, R::Error> {
        let queue = Vec::with_capacity(runs.len());
        let mut merge = RunMerge { runs, queue };
        (0..merge.runs.len()).try_for_each(|run| merge.enqueue(run))?;
        Ok(merge)
    }

    /// Returns the run that has the smallest row, or `None` at the end.
    pub fn peek(&self) -> Option<&R> {
        Some(&self.runs[*self.queue.last()?])
    }

    /// Moves past the smallest row.
    pub fn advance(&mut self) -> Result<(), R::Error> {
        self.queue.pop().map_or(Ok(()), |run| self.enqueue(run))
    }

    fn enqueue(&mut self, run: usize) -> Result<(), R::Error> {
        if self.runs[run].advance()? {
            let position = self.queue.partition_point(|other| {
                let by_row = self.runs[*other].compare(&self.runs[run]);
                by_row.then(other.cmp(&run)).is_gt()
            });
            self.queue.insert(position, run);
        }
        Ok(())
    }
}
