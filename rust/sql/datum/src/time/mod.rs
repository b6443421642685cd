//! The calendar, time zones, intervals, and their text.
//!
//! Dates count days and timestamps count microseconds since 1970-01-01, in the proleptic Gregorian
//! calendar. The smallest and the largest integer stand for `-infinity` and `infinity`. A timestamp
//! without a time zone is handled as one in UTC.

mod abbreviations;
pub(crate) mod arithmetic;
pub(crate) mod calendar;
pub(crate) mod fields;
pub(crate) mod input;
pub(crate) mod interval;
mod interval_input;
mod interval_output;
pub mod mysql_dates;
pub(crate) mod output;
pub(crate) mod unit;
pub(crate) mod zone;

use std::fmt;
use std::sync::Arc;

use crate::error::{Error, Result};
use crate::search_settings::SearchSettings;
use crate::seeded::SeededRandom;
use crate::sql_mode::SqlMode;
use crate::style::Styles;
use crate::tid::TidAliases;
use zone::Zone;

/// What the value of a stable expression may depend on.
#[derive(Clone, Debug, Default)]
pub struct Context {
    /// The session's time zone.
    pub zone: Zone,
    /// How the session reads and writes values as text.
    pub styles: Styles,
    /// When the transaction began, in microseconds since 1970.
    pub transaction_us: i64,
    /// When the statement began, in microseconds since 1970.
    pub statement_us: i64,
    /// Where the faults go that MySQL forgives in a query. Without it, they are errors.
    pub warnings: Option<Warnings>,
    /// Decides which values are faults in MySQL's dialect.
    pub sql_mode: SqlMode,
    /// The session's generator for `setseed`.
    pub random: Option<Arc<SeededRandom>>,
    /// What the session has sent for a `ctid` that the binary form cannot hold.
    pub tid_aliases: Option<Arc<TidAliases>>,
    /// The settings of text search, unless they are the defaults.
    pub search: Option<Arc<SearchSettings>>,
    /// Whether the texts that it reads and writes are those of a table, and not of a user.
    pub is_stored: bool,
}

/// Takes the warnings of a statement.
#[derive(Clone)]
pub struct Warnings(pub Arc<dyn Fn(Error) + Send + Sync>);

impl fmt::Debug for Warnings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Warnings")
    }
}

impl Context {
    /// Reports a fault as a warning, or fails with it if the statement forgives nothing.
    pub fn warn(&self, fault: Error) -> Result<()> {
        let Some(Warnings(report)) = &self.warnings else {
            return Err(fault);
        };
        report(fault);
        Ok(())
    }
}
