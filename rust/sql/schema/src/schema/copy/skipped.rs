//! The rows that `ON_ERROR ignore` leaves out, because a field is no value of its column's type.

use aurora_datum::{Error, Result, SqlState, truncated};
use aurora_sql_system::client::Notice;

use super::faults::{self, SHOWN_BYTES_MAX};
use super::options::{Skipping, Verbosity};
use crate::schema::Ddl;

const SUCCESS: SqlState = SqlState("00000");
const REASON: &str = "due to data type incompatibility";

/// A field that its column's type rejects.
pub(super) struct BadField<'r> {
    pub column: &'r str,
    /// `None` for a null.
    pub text: Option<&'r str>,
}

/// Whether an error of reading a value blames that value, and not the session or the data's encoding.
pub(super) fn blames_value(error: &Error) -> bool {
    let state = error.state();
    matches!(&state.0[..2], "22" | "23" | "3F" | "42")
        && ![
            SqlState::CHARACTER_NOT_IN_REPERTOIRE,
            SqlState::INSUFFICIENT_PRIVILEGE,
        ]
        .contains(&state)
}

pub(super) struct Skipped<'a> {
    ddl: &'a Ddl<'a>,
    rules: Skipping,
    count: u64,
}

impl<'a> Skipped<'a> {
    pub fn new(ddl: &'a Ddl<'a>, rules: Skipping) -> Skipped<'a> {
        Skipped {
            ddl,
            rules,
            count: 0,
        }
    }

    /// Counts a row, and fails if that exceeds the limit.
    pub fn add(&mut self, line: u64, BadField { column, text }: &BadField<'_>) -> Result<()> {
        self.count += 1;
        if self.rules.verbosity == Verbosity::Verbose {
            let value = match text {
                None => "null input".to_owned(),
                Some(text) if text.len() <= SHOWN_BYTES_MAX => format!("\"{text}\""),
                Some(text) => format!("\"{}...\"", truncated(text, SHOWN_BYTES_MAX)),
            };
            self.notify(format!(
                "skipping row {REASON} at line {line} for column \"{column}\": {value}"
            ))?;
        }
        match self.rules.limit.filter(|limit| self.count > *limit) {
            None => Ok(()),
            Some(limit) => {
                let message = format!("skipped more than REJECT_LIMIT ({limit}) rows {REASON}");
                let error = Error::new(SqlState::INVALID_TEXT_REPRESENTATION, message);
                Err(faults::in_field(error, column, *text))
            }
        }
    }

    /// Tells the client how many there were.
    pub fn report(&self) -> Result<()> {
        match self.count {
            _ if self.rules.verbosity == Verbosity::Silent => Ok(()),
            0 => Ok(()),
            1 => self.notify(format!("1 row was skipped {REASON}")),
            count => self.notify(format!("{count} rows were skipped {REASON}")),
        }
    }

    /// It sends the notice at once, because a session keeps only so many.
    fn notify(&self, message: String) -> Result<()> {
        match self
            .ddl
            .client
            .filter(|_| self.ddl.settings.reports("NOTICE"))
        {
            Some(client) => client.notice(&Notice {
                severity: "NOTICE",
                report: Error::new(SUCCESS, message),
            }),
            None => Ok(()),
        }
    }
}
