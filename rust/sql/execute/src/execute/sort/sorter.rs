//! A stable sort of rows, on all cores, that spills sorted runs and merges them.

use std::cmp::Ordering;
use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_engine::{MERGED_RUNS_MAX, RunMerge, SortedRun};
use aurora_memory::Spilling;
use aurora_page::prefetch;
use aurora_sql_plan::SortKey;

use super::packed::{PackedKeys, Place};
use super::places::sort_places;
use crate::execute::env::Run;
use crate::execute::host::Timed;
use crate::execute::rows::{KeySet, Rows};
use crate::execute::spill::{RowReader, SpillFile, SpilledRows};

/// Rows that are written between two checks for an interrupt.
const CHECK_ROWS: usize = 1024;
/// Sorted rows lie anywhere in memory, so each is fetched this many rows before it is read.
const ROWS_AHEAD: usize = 8;

/// The order of one column.
#[derive(Clone, Copy, Default)]
pub(crate) struct Direction {
    pub(super) descending: bool,
    pub(super) nulls_first: bool,
}

impl Direction {
    pub fn of(key: &SortKey) -> Direction {
        Direction {
            descending: key.descending,
            nulls_first: key.nulls_first,
        }
    }

    #[inline]
    pub fn compare(self, a: &Datum, b: &Datum) -> Ordering {
        self.apply(a.cmp(b), a.is_null() || b.is_null())
    }

    /// Converts the ordering of two values from that of [`Datum`].
    #[inline]
    pub(super) fn apply(self, ordering: Ordering, has_null: bool) -> Ordering {
        let is_reversed = if has_null {
            self.nulls_first
        } else {
            self.descending
        };
        if is_reversed {
            ordering.reverse()
        } else {
            ordering
        }
    }
}

/// Compares rows by their first columns.
#[inline]
pub(crate) fn compare_rows(order: &[Direction], a: &[Datum], b: &[Datum]) -> Ordering {
    let mut orderings = order
        .iter()
        .zip(a.iter().zip(b))
        .map(|(direction, (a, b))| direction.compare(a, b));
    orderings
        .find(|ordering| ordering.is_ne())
        .unwrap_or(Ordering::Equal)
}

pub(crate) struct Sorter<'p> {
    run: &'p Run,
    order: Vec<Direction>,
    width: usize,
    rows: Rows<'p>,
    file: Option<Arc<SpillFile<'p>>>,
    runs: Vec<RowReader<'p>>,
    distinct: Option<Box<Distinct<'p>>>,
}

/// Finds the one row in memory that has some first keys.
struct Distinct<'p> {
    width: usize,
    /// Numbered like the rows.
    keys: KeySet<'p>,
    row: Vec<Datum>,
}

impl<'p> Sorter<'p> {
    /// It sorts rows of `width` values by as many of them as `order` has directions.
    pub fn new(run: &'p Run, order: Vec<Direction>, width: usize) -> Sorter<'p> {
        Sorter {
            run,
            order,
            width,
            rows: Rows::new(&run.memory, width),
            file: None,
            runs: Vec::new(),
            distinct: None,
        }
    }

    /// Lets it drop each row that follows another with the same first `keys`, if that is not zero.
    pub fn distinct_on(mut self, keys: usize) -> Sorter<'p> {
        self.distinct = (keys > 0).then(|| {
            Box::new(Distinct {
                width: keys,
                keys: KeySet::new(&self.run.memory, keys),
                row: Vec::new(),
            })
        });
        self
    }

    #[inline]
    pub fn push(&mut self, waiter: Timed<'_>, row: impl IntoIterator<Item = Datum>) -> Result<()> {
        match self.distinct.as_deref_mut() {
            None => self.rows.push(row)?,
            Some(Distinct {
                width,
                keys,
                row: new,
            }) => {
                new.clear();
                new.extend(row);
                let (number, is_new) = keys.insert(&new[..*width])?;
                if is_new {
                    self.rows.push_taken(new)?;
                } else if compare_rows(&self.order, new, self.rows.row(number)).is_lt() {
                    self.rows.replace(number, new)?;
                }
            }
        }
        if self.rows.is_full() {
            self.spill(waiter)?;
        }
        Ok(())
    }

    /// The number of rows in memory.
    pub fn held(&self) -> usize {
        self.rows.len()
    }

    /// Discards all but the first `count` of the rows in memory, of which there are more. Returns the last that remains.
    pub fn keep_first(&mut self, waiter: Timed<'_>, count: usize) -> Result<Vec<Datum>> {
        let places = self.sort(waiter)?;
        self.rows
            .retain(places[..count].iter().map(|(_, row)| *row))?;
        Ok(self.rows.row(count - 1).to_vec())
    }

    pub fn finish(mut self, waiter: Timed<'_>) -> Result<Sorted<'p>> {
        if self.runs.is_empty() {
            let places = self.sort(waiter)?;
            return Ok(Sorted::Held(self.rows, places, 0));
        }
        self.spill(waiter)?;
        while self.runs.len() > MERGED_RUNS_MAX {
            self.merge_runs(waiter)?;
        }
        Ok(Sorted::Merged(merge_of(&self.order, self.runs)?))
    }

    fn sort(&self, waiter: Timed<'_>) -> Result<Vec<Place>> {
        let (order, rows) = (&self.order, &self.rows);
        let mut keys = PackedKeys::new(rows.len());
        for (column, direction) in order.iter().enumerate() {
            keys.add_values(|row| &rows.row(row)[column], *direction);
        }
        sort_places(self.run, waiter, keys, |a, b| {
            compare_rows(order, rows.row(a), rows.row(b))
        })
    }

    fn new_run(&mut self) -> Result<SpilledRows<'p>> {
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(SpillFile::new(self.run)?),
        };
        Ok(SpilledRows::new(file, self.width))
    }

    fn spill(&mut self, waiter: Timed<'_>) -> Result<()> {
        let _spilling = Spilling::begin();
        let mut run = self.new_run()?;
        for places in self.sort(waiter)?.chunks(CHECK_ROWS) {
            waiter.check()?;
            for (_, row) in places {
                run.push(self.rows.row(*row))?;
            }
        }
        self.runs.push(run.finish()?);
        self.rows = Rows::new(&self.run.memory, self.width);
        if let Some(distinct) = &mut self.distinct {
            distinct.keys.clear();
        }
        Ok(())
    }

    /// Merges neighbouring runs into a new file, which frees the old one.
    fn merge_runs(&mut self, waiter: Timed<'_>) -> Result<()> {
        let mut runs = std::mem::take(&mut self.runs).into_iter();
        self.file = None;
        while runs.len() > 0 {
            let group = runs.by_ref().take(MERGED_RUNS_MAX).collect();
            let (mut merge, mut run) = (merge_of(&self.order, group)?, self.new_run()?);
            for count in 0.. {
                let Some(next) = merge.peek() else { break };
                run.push(&next.row)?;
                merge.advance()?;
                if count % CHECK_ROWS == 0 {
                    waiter.check()?;
                }
            }
            self.runs.push(run.finish()?);
        }
        Ok(())
    }
}

/// Rows in their order.
pub(crate) enum Sorted<'p> {
    /// The rows, their order, and the position in it.
    Held(Rows<'p>, Vec<Place>, usize),
    Merged(RunMerge<RunCursor<'p>>),
}

impl Sorted<'_> {
    /// The current row; `None` at the end.
    #[inline]
    pub fn peek(&self) -> Option<&[Datum]> {
        match self {
            Sorted::Held(rows, places, position) => Some(rows.row(places.get(*position)?.1)),
            Sorted::Merged(merge) => Some(&merge.peek()?.row),
        }
    }

    #[inline]
    pub fn advance(&mut self) -> Result<()> {
        match self {
            Sorted::Held(rows, places, position) => {
                *position += 1;
                if let Some((_, ahead)) = places.get(*position + ROWS_AHEAD) {
                    let values = rows.row(*ahead).as_ptr_range();
                    prefetch(values.start);
                    prefetch(values.end.wrapping_byte_sub(1));
                }
            }
            Sorted::Merged(merge) => merge.advance()?,
        }
        Ok(())
    }
}

/// A spilled run and its current row.
pub(crate) struct RunCursor<'p> {
    order: Vec<Direction>,
    reader: RowReader<'p>,
    row: Vec<Datum>,
}

impl SortedRun for RunCursor<'_> {
    type Error = aurora_datum::Error;

    fn advance(&mut self) -> Result<bool> {
        self.reader.read(&mut self.row)
    }

    #[inline]
    fn compare(&self, other: &Self) -> Ordering {
        compare_rows(&self.order, &self.row, &other.row)
    }
}

fn merge_of<'p>(order: &[Direction], runs: Vec<RowReader<'p>>) -> Result<RunMerge<RunCursor<'p>>> {
    let cursor = |reader| RunCursor {
        order: order.to_vec(),
        reader,
        row: Vec::new(),
    };
    RunMerge::new(runs.into_iter().map(cursor).collect())
}
