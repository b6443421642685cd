//! A position in the rows of a result.

use std::sync::Arc;

use aurora_datum::{Datum, Result, SqlState};
use aurora_session::Host;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{CursorOptions, Direction};
use aurora_sql_system::client::CurrentRows;

use super::outcome::{Outcome, bytes_of};

pub(super) struct Cursor {
    pub outcome: Outcome,
    /// The number of the current row, counted from 1. It is one more than the last after the end.
    position: usize,
    /// Whether it keeps all rows, and so can move backwards.
    scrolls: bool,
    /// The size of the rows that it has fetched one by one, and kept for that.
    kept_bytes: usize,
    pub options: CursorOptions,
    /// Set for a cursor that DECLARE has made.
    pub current: Option<Arc<CurrentRows>>,
}

impl Cursor {
    pub fn new(outcome: Outcome) -> Cursor {
        Cursor {
            outcome,
            position: 0,
            scrolls: false,
            kept_bytes: 0,
            options: CursorOptions::default(),
            current: None,
        }
    }

    pub fn declared(
        mut outcome: Outcome,
        options: CursorOptions,
        host: &dyn Host,
    ) -> Result<Cursor> {
        let scrolls = options.scrolls == Some(true);
        if scrolls && !outcome.is_on_demand {
            outcome.fetch_all(host)?;
        }
        let cursor = Cursor {
            scrolls,
            options,
            current: Some(Arc::default()),
            ..Cursor::new(outcome)
        };
        cursor.publish_position();
        Ok(cursor)
    }

    /// Tells WHERE CURRENT OF which row it is on.
    #[inline]
    pub fn publish_position(&self) {
        if let (Some(current), Some(locked)) = (&self.current, &self.outcome.locked) {
            *current.lock() = locked.ids_of(self.position.checked_sub(1));
        }
    }

    /// Moves to the next row. Returns false after the last.
    #[inline]
    pub fn advance(&mut self, host: &dyn Host) -> Result<bool> {
        if self.position == self.outcome.fetched() {
            if self.scrolls {
                self.kept_bytes += self.outcome.extend(host)?;
                self.outcome.check_size(self.kept_bytes)?;
            } else {
                self.outcome.advance(host)?;
            }
        }
        self.position = self.position.min(self.outcome.fetched()) + 1;
        Ok(self.position <= self.outcome.fetched())
    }

    /// Whether the next row is yet to be computed.
    pub fn is_at_last_fetched(&self) -> bool {
        self.position >= self.outcome.fetched()
    }

    /// The current row, if there is one.
    #[inline]
    pub fn row(&self) -> Result<Option<&[Datum]>> {
        self.position
            .checked_sub(1)
            .map_or(Ok(None), |index| self.outcome.row(index))
    }

    fn step(&mut self, is_forward: bool, host: &dyn Host) -> Result<bool> {
        if is_forward {
            return self.advance(host);
        }
        self.check_scrolls()?;
        self.position = self.position.saturating_sub(1);
        Ok(self.position > 0)
    }

    fn check_scrolls(&self) -> Result<()> {
        match self.scrolls {
            true => Ok(()),
            false => fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "the cursor can only move forward; declare it with SCROLL",
            ),
        }
    }

    /// Moves, and returns the number of rows that a FETCH gives. Their values go to `out`.
    pub fn fetch(
        &mut self,
        direction: Direction,
        mut out: Option<&mut Vec<Datum>>,
        host: &dyn Host,
    ) -> Result<usize> {
        let steps = match direction {
            Direction::Count(steps) | Direction::Relative(steps) => steps,
            Direction::Absolute(to @ 0..) => to - self.position as i64,
            Direction::Absolute(from_end) => {
                self.check_scrolls()?;
                self.outcome.fetch_all(host)?;
                self.position = self.outcome.fetched() + 1;
                from_end
            }
        };
        // Reading the current row again is a step back.
        if steps == 0
            && out.is_some()
            && self.options.scrolls == Some(false)
            && self.row()?.is_some()
        {
            self.check_scrolls()?;
        }
        let (gives_all, mut count, mut bytes) = (matches!(direction, Direction::Count(_)), 0, 0);
        let mut give = |cursor: &Cursor| {
            let Some(row) = cursor.row()? else {
                return Ok(());
            };
            count += 1;
            if let Some(out) = &mut out {
                out.extend_from_slice(row);
                bytes += bytes_of(row);
            }
            cursor.outcome.check_size(bytes)
        };
        for _ in 0..steps.unsigned_abs() {
            if !self.step(steps > 0, host)? {
                break;
            }
            if gives_all {
                give(self)?;
            }
        }
        if !gives_all {
            give(self)?;
        }
        Ok(count)
    }
}
