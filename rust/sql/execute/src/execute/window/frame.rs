//! The partitions of a window, and the frame of each row.

use std::ops::Range;

use aurora_datum::{Datum, Error, Interval, Numeric, Result, SqlState};
use aurora_sql_plan::{Expr, Frame, FrameBound, FrameExclusion, FrameUnit, Window};

use super::positions::Positions;
use crate::execute::env::{Env, Run, internal};
use crate::execute::expression::integer_of;
use crate::execute::rows::restore;
use crate::execute::sort::sorter::Direction;
use crate::execute::spill::RowQueue;

/// The sorted rows of one partition. They may be in a file, so each reader should move through them in order.
pub(super) struct Partition<'p> {
    window: &'p Window,
    /// The partition keys, the sort keys, then the kept slots.
    rows: RowQueue<'p>,
    /// The peer group of each row.
    groups: Positions,
    /// The first row of each peer group.
    group_starts: Positions,
    /// For each side of a frame, where the last search by value ended.
    last_found: [usize; 2],
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Side {
    Start,
    End,
}

impl Side {
    /// This bound of a frame, at a [`distance`] from one of `count` rows or peer groups.
    #[inline]
    pub fn moved(self, from: usize, distance: i64, count: usize) -> usize {
        let from = (from + usize::from(self == Side::End)) as i64;
        from.saturating_add(distance).clamp(0, count as i64) as usize
    }
}

/// How many rows or peer groups a bound is ahead of the current one.
pub(super) fn distance(bound: &FrameBound, offset: &Datum, side: Side) -> i64 {
    match bound {
        FrameBound::Unbounded if side == Side::Start => i64::MIN,
        FrameBound::Unbounded => i64::MAX,
        FrameBound::CurrentRow => 0,
        FrameBound::Offset { preceding, .. } => {
            integer_of(offset).unwrap_or(0) * if *preceding { -1 } else { 1 }
        }
    }
}

/// The offsets of a frame's start and end; null for a bound that has none.
pub(crate) type Offsets = [Datum; 2];

pub(crate) fn offsets<'p>(env: &mut Env<'_, 'p>, frame: &'p Frame) -> Result<Offsets> {
    let mut offset_of = |bound: &'p FrameBound, side: &str| {
        let FrameBound::Offset { offset, .. } = bound else {
            return Ok(Datum::Null);
        };
        let value = env.value(offset)?;
        if value.is_null() {
            return Err(Error::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                format!("frame {side} offset must not be null"),
            ));
        }
        if is_invalid_offset(&value) {
            let message = format!("frame {side} offset must not be negative");
            return Err(Error::new(
                SqlState::INVALID_PRECEDING_OR_FOLLOWING_SIZE,
                message,
            ));
        }
        Ok(value)
    };
    Ok([
        offset_of(&frame.start, "starting")?,
        offset_of(&frame.end, "ending")?,
    ])
}

fn is_nan(value: &Datum) -> bool {
    match value {
        Datum::Float4(value) => value.is_nan(),
        Datum::Float8(value) => value.is_nan(),
        Datum::Numeric(value) => value.is_nan(),
        _ => false,
    }
}

fn is_infinite_time(value: &Datum) -> bool {
    match value {
        Datum::Date(days) => matches!(*days, i32::MIN | i32::MAX),
        Datum::Timestamp(us) | Datum::TimestampTz(us) => matches!(*us, i64::MIN | i64::MAX),
        Datum::Interval(value) => !value.is_finite(),
        _ => false,
    }
}

fn is_invalid_offset(offset: &Datum) -> bool {
    match offset {
        Datum::Int(value) => *value < 0,
        Datum::Float4(value) => *value < 0.0 || value.is_nan(),
        Datum::Float8(value) => *value < 0.0 || value.is_nan(),
        Datum::Numeric(value) => *value < Numeric::new(0, 0) || is_nan(offset),
        Datum::Interval(value) => *value < Interval::default(),
        _ => false,
    }
}

impl<'p> Partition<'p> {
    pub fn new(run: &'p Run, window: &'p Window) -> Partition<'p> {
        let width = window.partition.len() + window.order.len() + window.keep.len();
        Partition {
            window,
            rows: RowQueue::new(run, width),
            groups: Positions::default(),
            group_starts: Positions::default(),
            last_found: [0; 2],
        }
    }

    pub fn clear(&mut self) {
        self.rows.clear();
        self.groups.clear();
        self.group_starts.clear();
        self.last_found = [0; 2];
    }

    /// Appends a row, or returns false if the row belongs to the next partition.
    pub fn add(&mut self, env: &mut Env<'_, 'p>, row: &[Datum]) -> Result<bool> {
        let (number, split) = (self.len(), self.window.partition.len());
        let mut is_peer = false;
        if number > 0 {
            let (last, end) = (self.rows.row(number - 1)?, split + self.window.order.len());
            if row[..split] != last[..split] {
                return Ok(false);
            }
            is_peer = row[split..end] == last[split..end];
        }
        self.rows.hold(env, row.iter().cloned())?;
        if self.is_spilled() {
            self.groups.spill(env.run);
            self.group_starts.spill(env.run);
        }
        if !is_peer {
            self.group_starts.push(number)?;
        }
        self.groups.push(self.group_starts.len() - 1)?;
        Ok(true)
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn is_spilled(&self) -> bool {
        self.rows.is_spilled()
    }

    /// The number of a row's peer group.
    #[inline]
    pub fn group(&mut self, row: usize) -> Result<usize> {
        self.groups.get(row)
    }

    /// The first row of a peer group. After the last group, it is the number of rows.
    #[inline]
    fn group_start(&mut self, group: usize) -> Result<usize> {
        match group < self.group_starts.len() {
            true => self.group_starts.get(group),
            false => Ok(self.len()),
        }
    }

    #[inline]
    pub fn peers(&mut self, row: usize) -> Result<Range<usize>> {
        let group = self.group(row)?;
        Ok(self.group_start(group)?..self.group_start(group + 1)?)
    }

    /// Writes a row to the slots.
    #[inline]
    pub fn restore(&mut self, env: &mut Env<'_, 'p>, row: usize) -> Result<()> {
        let keys = self.window.partition.len() + self.window.order.len();
        restore(env.slots, &self.window.keep, &self.rows.row(row)?[keys..]);
        Ok(())
    }

    pub fn frame(
        &mut self,
        env: &mut Env<'_, 'p>,
        frame: &'p Frame,
        offsets: &Offsets,
        row: usize,
    ) -> Result<Range<usize>> {
        let start = self.bound(
            env,
            frame.unit,
            (&frame.start, &offsets[0], Side::Start),
            row,
        )?;
        let end = self.bound(env, frame.unit, (&frame.end, &offsets[1], Side::End), row)?;
        Ok(start..end.max(start))
    }

    /// The parts of a row's frame that remain: before the excluded rows, the row itself, and after them.
    pub fn without(
        &mut self,
        exclusion: FrameExclusion,
        frame: Range<usize>,
        row: usize,
    ) -> Result<[Range<usize>; 3]> {
        let (gap, own) = match exclusion {
            FrameExclusion::NoOthers => return Ok([frame, 0..0, 0..0]),
            FrameExclusion::CurrentRow => (row..row + 1, 0..0),
            FrameExclusion::Group => (self.peers(row)?, 0..0),
            FrameExclusion::Ties => (self.peers(row)?, row..row + 1),
        };
        let within = |at: usize| at.clamp(frame.start, frame.end);
        Ok([0..gap.start, own, gap.end..self.len()]
            .map(|part| within(part.start)..within(part.end)))
    }

    /// The first row of a frame, or the one after its last.
    fn bound(
        &mut self,
        env: &mut Env<'_, 'p>,
        unit: FrameUnit,
        (bound, offset, side): (&'p FrameBound, &Datum, Side),
        row: usize,
    ) -> Result<usize> {
        let distance = match bound {
            FrameBound::Unbounded => return Ok(if side == Side::Start { 0 } else { self.len() }),
            FrameBound::Offset {
                edge: Some(edge),
                preceding,
                ..
            } if unit == FrameUnit::Range => {
                return self.bound_by_value(env, (edge, *preceding, side), row);
            }
            _ => distance(bound, offset, side),
        };
        Ok(match unit {
            FrameUnit::Rows => side.moved(row, distance, self.len()),
            FrameUnit::Range | FrameUnit::Groups => {
                let group = side.moved(self.group(row)?, distance, self.group_starts.len());
                self.group_start(group)?
            }
        })
    }

    #[inline]
    fn sort_key(&mut self, row: usize) -> Result<&Datum> {
        Ok(&self.rows.row(row)?[self.window.partition.len()])
    }

    /// The first row for whose sort key `is_before` is false. It must be true for all rows before that one.
    ///
    /// A frame moves little from row to row, so the search walks from its last result. A binary search would read blocks
    /// from all over a spilled partition.
    fn first_row_not(
        &mut self,
        env: &mut Env<'_, 'p>,
        side: Side,
        is_before: impl Fn(&Datum) -> bool,
    ) -> Result<usize> {
        let mut row = self.last_found[side as usize];
        while row > 0 && !is_before(self.sort_key(row - 1)?) {
            env.tick()?;
            row -= 1;
        }
        while row < self.len() && is_before(self.sort_key(row)?) {
            env.tick()?;
            row += 1;
        }
        self.last_found[side as usize] = row;
        Ok(row)
    }

    fn bound_by_value(
        &mut self,
        env: &mut Env<'_, 'p>,
        (edge, preceding, side): (&'p Expr, bool, Side),
        row: usize,
    ) -> Result<usize> {
        let [key] = &self.window.order[..] else {
            return Err(internal("RANGE with an offset takes one sort key"));
        };
        self.restore(env, row)?;
        let edge = match env.value(edge) {
            Ok(edge) => Some(edge),
            Err(error)
                if matches!(
                    error.state(),
                    SqlState::NUMERIC_VALUE_OUT_OF_RANGE | SqlState::DATETIME_FIELD_OVERFLOW
                ) =>
            {
                None
            }
            Err(error) => return Err(error),
        };
        // A time of day wraps around at midnight, where other types overflow.
        let current = self.sort_key(row)?;
        let has_wrapped = |edge: &Datum| {
            let ordering = Direction::of(key).compare(edge, current);
            matches!(edge, Datum::Time(_))
                && if preceding {
                    ordering.is_gt()
                } else {
                    ordering.is_lt()
                }
        };
        match edge.filter(|edge| !has_wrapped(edge)) {
            // Infinity less an infinite offset is no limit for any number.
            Some(edge) if is_nan(&edge) && !is_nan(current) => {
                self.first_row_not(env, side, |value| match value {
                    Datum::Null => key.nulls_first,
                    other if is_nan(other) => key.descending,
                    _ => side == Side::End,
                })
            }
            // The same for a time, where that difference is an error.
            None if is_infinite_time(current) => {
                self.first_row_not(env, side, |value| match value {
                    Datum::Null => key.nulls_first,
                    _ => side == Side::End,
                })
            }
            Some(edge) => self.first_row_not(env, side, |value| {
                let ordering = Direction::of(key).compare(value, &edge);
                ordering.is_lt() || ordering.is_eq() && side == Side::End
            }),
            // The edge lies beyond all values, but not beyond the nulls.
            None => self.first_row_not(env, side, |value| {
                if value.is_null() {
                    key.nulls_first
                } else {
                    !preceding
                }
            }),
        }
    }
}
