//! Reads the query of a `FOR` loop or of a set-returning SQL function in parts, so that a reader which ends early computes
//! and locks no further rows.

use aurora_datum::{Result, SqlState};
use aurora_sql_execute::RowFile;
use aurora_sql_syntax::error::fail;

use super::backend::InSession;
use crate::interpreter::{Answer, Origin, Wanted};
use crate::session::cursor::Cursor;
use crate::session::outcome::Outcome;

/// PostgreSQL reads so many rows ahead: first a few, and then more. Their locks and effects show it.
const FIRST_ROWS: usize = 10;
const LATER_ROWS: usize = 50;

impl InSession<'_> {
    /// Gives all rows if they are known, and otherwise leaves them to [`InSession::read_part`].
    pub(super) fn begin_loop(&mut self, outcome: Outcome) -> Result<Answer> {
        let number = self.session.portals.number_loop();
        let statement = outcome.statement().filter(|_| !outcome.is_complete());
        let Some(statement) = statement.cloned() else {
            return self.answer(outcome, Wanted::All);
        };
        self.session.portals.put_loop(number, Cursor::new(outcome));
        Ok(Answer {
            origin: Origin::Plan(statement),
            rows: RowFile::new(None, 0),
            count: 0,
            rest: Some(number),
        })
    }

    /// Replaces the rows of an answer with the next ones.
    pub(super) fn read_part(&mut self, answer: &mut Answer, number: u64) -> Result<()> {
        let Some(mut cursor) = self.session.portals.take_loop(number) else {
            return fail(
                SqlState("34000"),
                "the cursor of a FOR loop has been closed",
            );
        };
        let rows_max = match cursor.outcome.fetched() {
            _ if !cursor.outcome.is_on_demand => None,
            // It reads nothing ahead in a routine that may end its transaction.
            _ if self.caller.may_commit => Some(1),
            0 => Some(FIRST_ROWS),
            _ => Some(LATER_ROWS),
        };
        let has_more;
        (answer.rows, has_more) = self.read_rows(&mut cursor, rows_max)?;
        match has_more {
            true => self.session.portals.put_loop(number, cursor),
            false => answer.rest = None,
        }
        Ok(())
    }

    /// Gives the first rows of a function's last statement, and leaves the others to a later run.
    pub(super) fn begin_lazy_set(&mut self, outcome: Outcome) -> Result<Answer> {
        match outcome.is_complete() || outcome.statement().is_none() {
            true => self.answer(outcome, Wanted::All),
            false => self.read_lazy_set(Box::new(Cursor::new(outcome))),
        }
    }

    pub(super) fn read_lazy_set(&mut self, mut cursor: Box<Cursor>) -> Result<Answer> {
        let rows_max = cursor.outcome.is_on_demand.then_some(1);
        let (rows, has_more) = self.read_rows(&mut cursor, rows_max)?;
        let statement = cursor.outcome.statement().cloned();
        self.unread = has_more.then_some(cursor);
        Ok(Answer {
            origin: statement.map_or(Origin::Command(None), Origin::Plan),
            count: rows.len() as u64,
            rows,
            rest: None,
        })
    }

    /// Reads so many rows, or else a batch. Also returns whether more may follow.
    fn read_rows(
        &mut self,
        cursor: &mut Cursor,
        rows_max: Option<usize>,
    ) -> Result<(RowFile, bool)> {
        let (width, host) = (
            cursor.outcome.columns().map_or(0, <[_]>::len),
            self.caller.host,
        );
        let mut rows = RowFile::beside(Some(&self.session.database.db), width);
        let has_more = self.session.read_cursor(cursor, |cursor| {
            while cursor.advance(host)? {
                rows.push(cursor.row()?.unwrap_or_default().iter().cloned())?;
                if rows_max.map_or(cursor.is_at_last_fetched(), |most| rows.len() == most) {
                    return Ok(true);
                }
            }
            Ok(false)
        })?;
        Ok((rows, has_more))
    }
}
