//! Adjacent partitions that are computed together, so that small ones share the cost of a loop.

use std::cell::OnceCell;
use std::ops::Range;
use std::sync::Arc;

use aurora_datum::Result;
use aurora_sql_plan::{Frame, FrameBound, FrameExclusion, FrameUnit};

use super::sorted::SortedColumns;
use crate::execute::batch::{Batch, rows_where};
use crate::execute::env::Env;
use crate::execute::window::frame::{Offsets, Side, distance};

/// Rows that a loop visits between two checks for an interrupt.
const CHECK_ROWS: usize = 1 << 14;

/// Its rows are numbered from zero.
pub(super) struct Span<'p> {
    input: Arc<SortedColumns<'p>>,
    positions: Range<usize>,
    /// The first row of each peer group, then the number of rows. Many functions do not need them.
    group_starts: OnceCell<Vec<u32>>,
}

/// Where a row is in its partition.
pub(super) struct Position<'s> {
    pub row: usize,
    pub partition: Range<usize>,
    /// The number of its peer group within the partition.
    pub group: usize,
    /// The first row of each peer group of the partition, then the partition's end.
    group_starts: &'s [u32],
}

impl Position<'_> {
    /// Its peers, counted from the start of the partition.
    #[inline]
    pub fn peers(&self) -> Range<usize> {
        let start = |group: usize| self.group_starts[group] as usize - self.partition.start;
        start(self.group)..start(self.group + 1)
    }
}

/// A frame whose bounds are a fixed number of rows or peer groups away. Neither bound ever moves backwards.
#[derive(Clone, Copy)]
pub(super) struct CountedFrame {
    pub counts_groups: bool,
    start: i64,
    end: i64,
}

impl CountedFrame {
    pub fn of(frame: &Frame, offsets: &Offsets) -> Option<CountedFrame> {
        let is_by_value = frame.unit == FrameUnit::Range
            && [&frame.start, &frame.end]
                .iter()
                .any(|bound| matches!(bound, FrameBound::Offset { .. }));
        (frame.exclusion == FrameExclusion::NoOthers && !is_by_value).then(|| CountedFrame {
            counts_groups: frame.unit != FrameUnit::Rows,
            start: distance(&frame.start, &offsets[0], Side::Start),
            end: distance(&frame.end, &offsets[1], Side::End),
        })
    }

    #[inline]
    pub fn rows(self, at: &Position<'_>) -> Range<usize> {
        let first = at.partition.start;
        let bound = |side: Side, distance| match self.counts_groups {
            true => {
                at.group_starts[side.moved(at.group, distance, at.group_starts.len() - 1)] as usize
            }
            false => first + side.moved(at.row - first, distance, at.partition.len()),
        };
        let start = bound(Side::Start, self.start);
        start..bound(Side::End, self.end).max(start)
    }
}

impl<'p> Span<'p> {
    pub fn new(input: Arc<SortedColumns<'p>>, positions: Range<usize>) -> Span<'p> {
        Span {
            input,
            positions,
            group_starts: OnceCell::new(),
        }
    }

    pub fn len(&self) -> usize {
        self.positions.len()
    }

    /// The kept slots of some rows.
    pub fn batch(&self, rows: impl Iterator<Item = usize>) -> Batch {
        self.input.batch(rows.map(|row| self.positions.start + row))
    }

    /// A value for each row, in their order. Unless it `needs_peers`, each partition is taken as one peer group.
    #[inline]
    pub fn map<T>(
        &self,
        env: &mut Env<'_, 'p>,
        needs_peers: bool,
        mut value: impl FnMut(&mut Env<'_, 'p>, &Position<'_>) -> Result<T>,
    ) -> Result<Vec<T>> {
        let partition_starts = starts(&self.input.same_partition[self.positions.clone()]);
        let mut groups = match needs_peers {
            true => self.group_starts(env)?,
            false => &partition_starts,
        };
        let mut values = Vec::with_capacity(self.len());
        for bounds in partition_starts.windows(2) {
            let count = groups
                .iter()
                .take_while(|start| **start < bounds[1])
                .count();
            let mut at = Position {
                row: bounds[0] as usize,
                partition: bounds[0] as usize..bounds[1] as usize,
                group: 0,
                group_starts: &groups[..=count],
            };
            while at.row < at.partition.end {
                if at.row.is_multiple_of(CHECK_ROWS) {
                    env.check_interrupt()?;
                }
                values.push(value(env, &at)?);
                at.row += 1;
                at.group += usize::from(at.row == groups[at.group + 1] as usize);
            }
            groups = &groups[count..];
        }
        Ok(values)
    }

    fn group_starts(&self, env: &Env<'_, 'p>) -> Result<&[u32]> {
        if let Some(known) = self.group_starts.get() {
            return Ok(known);
        }
        let same = self.input.same_peers(env, self.positions.clone())?;
        Ok(self.group_starts.get_or_init(|| starts(&same)))
    }
}

/// The rows that differ from the one before them, then the number of rows.
fn starts(same: &[bool]) -> Vec<u32> {
    let mut starts = rows_where(same, |same| !same);
    starts.push(same.len() as u32);
    starts
}
