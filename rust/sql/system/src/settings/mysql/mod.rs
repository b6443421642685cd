//! The settings that only a session of MySQL has, and what its statements report to it.

mod assign;
mod logged;
mod values;
mod variables;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use aurora_datum::SqlMode;
use aurora_engine::LockMode;
use aurora_sql_catalog::mysql::{Charset, Collation};
use aurora_sql_catalog::{PUBLIC, SearchPath};
use aurora_sql_syntax::Dialect;

pub use logged::LoggedSettings;
pub use values::AURORA_VERSION;
pub use variables::{SystemVariable, unsigned};

use super::{Modes, Settings};
use crate::client::{Checkpoint, ServerView, Tally};

/// The version that the server announces.
pub const MYSQL_VERSION: &str = "8.4.2-aurora-engine";

/// The default of `innodb_lock_wait_timeout`.
const LOCK_TIMEOUT: Duration = Duration::from_secs(50);

#[derive(Clone, Debug)]
pub struct MySqlSettings {
    /// Whether an UPDATE counts the rows that it has found, and not only those that it has changed.
    pub counts_found_rows: bool,
    /// Set if its statement comes from another server's binary log.
    pub logged: Option<Arc<LoggedSettings>>,
    /// Whether 0 is stored in an auto-increment column, and does not ask for the next value.
    pub no_auto_value_on_zero: bool,
    /// Whether an invalid value fails a data change. Otherwise it is adjusted, with a warning.
    pub is_strict: bool,
    pub foreign_key_checks: bool,
    pub keeps_notes: bool,
    /// Whether the session has asked for the position of the binary log, as one does that seeds a replica.
    pub has_read_log_position: bool,
    /// Whether its dump may lack what a replica does not need.
    pub is_replica_seed: bool,
    /// Whether it has set `information_schema_stats_expiry` to 0, as a dump does.
    pub wants_exact_copy: bool,
    /// Whether it has since got the statements that create the accounts.
    pub has_copied_accounts: Arc<AtomicBool>,
    /// What a new table without a primary key gets: an invisible one, or else an error.
    pub generates_primary_key: bool,
    pub requires_primary_key: bool,
    pub client_charset: Charset,
    /// `None` if each column is sent in its own character set.
    pub results_charset: Option<Charset>,
    /// Whether that has been `binary`. A dump asks for it only while it reads a definition.
    pub has_wanted_exact_text: bool,
    /// The time limit of a statement that only reads.
    pub query_timeout: Option<Duration>,
    /// `lock_wait_timeout`, the limit of a wait for a table.
    pub table_lock_timeout: Duration,
    /// `sql_select_limit`, unless it has its default.
    pub select_limit: Option<usize>,
    /// `group_concat_max_len`.
    pub concatenation_bytes_max: usize,
    /// `cte_max_recursion_depth`.
    pub recursion_rounds_max: u64,
    /// `character_set_database`, if the session has set it since `USE`. `LOAD DATA` reads files in it.
    pub file_charset: Option<Arc<str>>,
    /// How long the client may stay silent.
    pub idle_timeout: Option<Duration>,
    /// What `LOCK TABLES` or `FLUSH TABLES WITH READ LOCK` has locked, in the order of the names.
    pub locked_tables: Option<Arc<[TableLock]>>,
}

#[derive(Clone, Debug)]
pub struct TableLock {
    /// The table's name in the engine.
    pub table: String,
    pub allows_writes: bool,
}

impl Default for MySqlSettings {
    fn default() -> MySqlSettings {
        MySqlSettings {
            counts_found_rows: false,
            logged: None,
            no_auto_value_on_zero: false,
            is_strict: true,
            foreign_key_checks: true,
            keeps_notes: true,
            has_read_log_position: false,
            is_replica_seed: false,
            wants_exact_copy: false,
            has_copied_accounts: Arc::default(),
            generates_primary_key: false,
            requires_primary_key: false,
            client_charset: Charset::Utf8mb4,
            results_charset: Some(Charset::Utf8mb4),
            has_wanted_exact_text: false,
            query_timeout: None,
            table_lock_timeout: Duration::from_secs(365 * 24 * 3600),
            select_limit: None,
            concatenation_bytes_max: 1024,
            recursion_rounds_max: u32::MAX.into(),
            file_charset: None,
            idle_timeout: None,
            locked_tables: None,
        }
    }
}

impl Settings {
    /// The limit of a wait for a table. In MySQL's dialect, `lock_timeout` is that for rows and gaps.
    #[inline]
    pub fn table_lock_timeout(&self) -> Option<Duration> {
        match self.is_mysql() && self.mysql.logged.is_none() {
            true => Some(self.mysql.table_lock_timeout),
            false => self.lock_timeout,
        }
    }

    /// The same with MySQL's dialect and defaults. An empty name selects no database.
    pub fn for_mysql(&self, database: &str) -> Settings {
        let modes = Modes {
            keeps_snapshot: true,
            locks_ranges: true,
            ..self.default_modes
        };
        Settings {
            path: Arc::new(SearchPath {
                temporary: None,
                is_past: self.path.is_past,
                is_remote: self.path.is_remote,
                dialect: Dialect::MySql,
                sql_mode: SqlMode::default(),
                collation: Collation::DEFAULT,
                variable_collations: Vec::new(),
                styles: self.path.styles,
                zone: self.path.zone.clone(),
                access_paths: self.path.access_paths,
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

    /// The server, if the session has a client of MySQL's protocol.
    pub fn server(&self) -> Option<&dyn ServerView> {
        self.session.as_ref()?.server.get().map(|of| &**of)
    }

    /// What a row's own value in an auto-increment column does to the counter.
    #[inline]
    pub fn explicit_values(&self) -> aurora_session::ExplicitValues {
        match self.is_mysql() {
            true => aurora_session::ExplicitValues::Advance,
            false => aurora_session::ExplicitValues::Ignore,
        }
    }

    /// Adds a warning to those of `SHOW WARNINGS`.
    pub fn warn(&self, number: u16, message: impl Into<String>) {
        self.diagnose("Warning", number, message.into());
    }

    /// The same at the level `Note`, as for `IF EXISTS`.
    pub fn note(&self, number: u16, message: impl Into<String>) {
        if self.mysql.keeps_notes {
            self.diagnose("Note", number, message.into());
        }
    }

    fn diagnose(&self, level: &'static str, number: u16, message: String) {
        if let Some(session) = &self.session {
            session.mysql.lock().current.add(level, number, message);
        }
    }

    /// Saves the user variables, warnings and insert ids before work that may run again. No rollback restores them.
    #[inline]
    pub fn checkpoint(&self) -> Option<Checkpoint> {
        let session = self.session.as_ref().filter(|_| self.is_mysql())?;
        Some(session.mysql.lock().checkpoint())
    }

    /// Returns to a [`Settings::checkpoint`].
    pub fn return_to(&self, checkpoint: Option<&Checkpoint>) {
        if let (Some(session), Some(checkpoint)) = (&self.session, checkpoint) {
            let taken = session.mysql.lock().restore(checkpoint);
            for (_, name) in taken {
                (session.advisory_locks.lock()).unlock(&name, LockMode::Exclusive);
            }
        }
    }

    /// Records the counts of a data change that has ended.
    pub fn note_tally(&self, tally: Option<Tally>) {
        if let Some(session) = &self.session {
            session.mysql.lock().current.tally = tally;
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
