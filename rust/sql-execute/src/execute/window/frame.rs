//! The partitions of a window, and the frame of each row.

use std::ops::Range;

use aurora_datum::{Datum, Error, Interval, Numeric, Result, SqlState};

use crate::execute::env::{Env, internal};
use crate::execute::expression::integer_of;
use crate::execute::rows::{Rows, restore};
use crate::execute::sort::sorter::Direction;
use crate::plan::{Expr, Frame, FrameBound, FrameExclusion, FrameUnit, Window};

/// The sorted rows of one partition.
pub(crate) struct Partition<'w, 'p> {
    window: &'p Window,
    /// The partition keys, the sort keys, then the kept slots.
    rows: &'w Rows<'p>,
    /// The peer group of each row.
    pub groups: Vec<usize>,
    /// The first row of each peer group, then the number of rows.
    pub group_starts: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq)]
enum Side {
    Start,
    End,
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

impl<'w, 'p> Partition<'w, 'p> {
    pub fn new(window: &'p Window, rows: &'w Rows<'p>) -> Partition<'w, 'p> {
        let keys = |row: usize| &rows.row(row)[window.partition.len()..][..window.order.len()];
        let (mut groups, mut group_starts) = (Vec::with_capacity(rows.len()), Vec::new());
        for row in 0..rows.len() {
            if row == 0 || keys(row) != keys(row - 1) {
                group_starts.push(row);
            }
            groups.push(group_starts.len() - 1);
        }
        group_starts.push(rows.len());
        Partition {
            window,
            rows,
            groups,
            group_starts,
        }
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Writes a row to the slots.
    pub fn restore(&self, env: &mut Env<'_, 'p>, row: usize) {
        let keys = self.window.partition.len() + self.window.order.len();
        restore(env.slots, &self.window.keep, &self.rows.row(row)[keys..]);
    }

    pub fn frame(
        &self,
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
        &self,
        exclusion: FrameExclusion,
        frame: Range<usize>,
        row: usize,
    ) -> [Range<usize>; 3] {
        let group = self.groups[row];
        let peers = self.group_starts[group]..self.group_starts[group + 1];
        let (gap, own) = match exclusion {
            FrameExclusion::NoOthers => return [frame, 0..0, 0..0],
            FrameExclusion::CurrentRow => (row..row + 1, 0..0),
            FrameExclusion::Group => (peers, 0..0),
            FrameExclusion::Ties => (peers, row..row + 1),
        };
        let within = |at: usize| at.clamp(frame.start, frame.end);
        [0..gap.start, own, gap.end..self.len()].map(|part| within(part.start)..within(part.end))
    }

    /// The first row of a frame, or the one after its last.
    fn bound(
        &self,
        env: &mut Env<'_, 'p>,
        unit: FrameUnit,
        (bound, offset, side): (&'p FrameBound, &Datum, Side),
        row: usize,
    ) -> Result<usize> {
        let distance = match bound {
            FrameBound::Unbounded => return Ok(if side == Side::Start { 0 } else { self.len() }),
            FrameBound::CurrentRow => 0,
            FrameBound::Offset {
                edge: Some(edge),
                preceding,
                ..
            } if unit == FrameUnit::Range => {
                return self.bound_by_value(env, (edge, *preceding, side), row);
            }
            FrameBound::Offset { preceding, .. } => {
                integer_of(offset).unwrap_or(0) * if *preceding { -1 } else { 1 }
            }
        };
        let moved = |from: usize, limit: usize| {
            let from = (from + usize::from(side == Side::End)) as i64;
            from.saturating_add(distance).clamp(0, limit as i64) as usize
        };
        Ok(match unit {
            FrameUnit::Rows => moved(row, self.len()),
            FrameUnit::Range | FrameUnit::Groups => {
                self.group_starts[moved(self.groups[row], self.group_starts.len() - 1)]
            }
        })
    }

    /// The first row for which `is_before` is false. It must be true for all rows before that one.
    fn first_row_not(&self, is_before: impl Fn(usize) -> bool) -> usize {
        let starts = &self.group_starts[..self.group_starts.len() - 1];
        self.group_starts[starts.partition_point(|row| is_before(*row))]
    }

    fn bound_by_value(
        &self,
        env: &mut Env<'_, 'p>,
        (edge, preceding, side): (&'p Expr, bool, Side),
        row: usize,
    ) -> Result<usize> {
        let [key] = &self.window.order[..] else {
            return Err(internal("RANGE with an offset takes one sort key"));
        };
        let value = |number: usize| &self.rows.row(number)[self.window.partition.len()];
        self.restore(env, row);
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
        let current = value(row);
        let has_wrapped = |edge: &Datum| {
            let ordering = Direction::of(key).compare(edge, current);
            matches!(edge, Datum::Time(_))
                && if preceding {
                    ordering.is_gt()
                } else {
                    ordering.is_lt()
                }
        };
        Ok(match edge.filter(|edge| !has_wrapped(edge)) {
            // Infinity less an infinite offset is no limit for any number.
            Some(edge) if is_nan(&edge) && !is_nan(current) => {
                self.first_row_not(|number| match value(number) {
                    Datum::Null => key.nulls_first,
                    other if is_nan(other) => key.descending,
                    _ => side == Side::End,
                })
            }
            Some(edge) => self.first_row_not(|number| {
                let ordering = Direction::of(key).compare(value(number), &edge);
                ordering.is_lt() || ordering.is_eq() && side == Side::End
            }),
            // The edge lies beyond all values, but not beyond the nulls.
            None => self.first_row_not(|number| {
                if value(number).is_null() {
                    key.nulls_first
                } else {
                    !preceding
                }
            }),
        })
    }
}
