//! Reads the query of a `FOR` loop in parts, so that a loop which ends early computes and locks no further rows.

use aurora_datum::{Result, SqlState};

use super::backend::InSession;
use crate::error::fail;
use crate::execute::RowFile;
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
        let width = answer.columns().map_or(0, <[_]>::len);
        answer.rows = RowFile::beside(Some(&self.session.database.db), width);
        let (rows, host) = (&mut answer.rows, self.caller.host);
        let has_more = self.session.read_cursor(&mut cursor, |cursor| {
            while cursor.advance(host)? {
                rows.push(cursor.row()?.unwrap_or_default().iter().cloned())?;
                if rows_max.map_or(cursor.is_at_last_fetched(), |most| rows.len() == most) {
                    return Ok(true);
                }
            }
            Ok(false)
        })?;
        match has_more {
            true => self.session.portals.put_loop(number, cursor),
            false => answer.rest = None,
        }
        Ok(())
    }
}
