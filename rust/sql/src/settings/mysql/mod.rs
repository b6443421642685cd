//! The settings that only a session of MySQL has, and what its statements report to it.

use std::sync::Arc;
use std::time::Duration;

use aurora_engine::Isolation;

use super::{Modes, Settings};
use crate::catalog::{PUBLIC, SearchPath};
use crate::syntax::Dialect;

/// The version that the server announces.
pub const MYSQL_VERSION: &str = "8.4.2-aurora-engine";

/// The default of `innodb_lock_wait_timeout`.
const LOCK_TIMEOUT: Duration = Duration::from_secs(50);

#[derive(Clone, Debug)]
pub struct MySqlSettings {
    /// Whether an UPDATE counts the rows that it has found, and not only those that it has changed.
    pub counts_found_rows: bool,
    /// Whether 0 is stored in an auto-increment column, and does not ask for the next value.
    pub no_auto_value_on_zero: bool,
    pub foreign_key_checks: bool,
}

impl Default for MySqlSettings {
    fn default() -> MySqlSettings {
        MySqlSettings {
            counts_found_rows: false,
            no_auto_value_on_zero: false,
            foreign_key_checks: true,
        }
    }
}

impl Settings {
    /// The same with MySQL's dialect and defaults. An empty name selects no database.
    pub fn for_mysql(&self, database: &str) -> Settings {
        let modes = Modes {
            isolation: Isolation::Snapshot,
            ..self.default_modes
        };
        Settings {
            path: Arc::new(SearchPath {
                dialect: Dialect::MySql,
                user: self.path.user.clone(),
                database: database.to_owned(),
                text: PUBLIC.to_owned(),
                schemas: vec![PUBLIC.to_owned()],
            }),
            modes,
            default_modes: modes,
            lock_timeout: Some(LOCK_TIMEOUT),
            ..self.clone()
        }
    }

    #[inline]
    pub fn is_mysql(&self) -> bool {
        self.path.dialect == Dialect::MySql
    }

    /// Adds a warning to those of `SHOW WARNINGS`.
    pub fn warn(&self, number: u16, message: impl Into<String>) {
        self.diagnose("Warning", number, message.into());
    }

    /// The same at the level `Note`, as for `IF EXISTS`.
    pub fn note(&self, number: u16, message: impl Into<String>) {
        self.diagnose("Note", number, message.into());
    }

    fn diagnose(&self, level: &'static str, number: u16, message: String) {
        if let Some(session) = &self.session {
            session.mysql.lock().current.add(level, number, message);
        }
    }

    /// Records the value of the auto-increment column in a row that was inserted.
    pub fn note_insert_id(&self, id: u64, is_generated: bool) {
        if let Some(session) = &self.session {
            let current = &mut session.mysql.lock().current;
            match is_generated {
                true => current.generated_id = current.generated_id.or(Some(id)),
                false => current.given_id = Some(id),
            }
        }
    }
}
