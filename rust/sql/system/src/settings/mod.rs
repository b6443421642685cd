//! Session variables: what `SET` changes and `SHOW` reports.

mod assign;
mod audit;
mod definitions;
mod monitoring;
mod mysql;
mod values;

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use aurora_datum::text_search::SearchSettings;
use aurora_datum::{Error, Result, SqlState, Styles, Zone};
use aurora_engine::Isolation;
use aurora_runtime::PqMode;
use aurora_sql_catalog::{Identity, SearchPath};

pub use audit::refusal_reason;
pub use definitions::{Definition, IDENTITY, canonical_name};
pub(crate) use mysql::MySqlSettings;
pub use mysql::{
    AURORA_VERSION, LoggedSettings, MYSQL_VERSION, SystemVariable, TableLock, unsigned,
};
pub use values::parse_number;

use crate::client::{Activities, Notice, SessionState};

/// The values of `client_min_messages`, least severe first.
const SEVERITIES: [&str; 10] = [
    "debug5", "debug4", "debug3", "debug2", "debug1", "log", "info", "notice", "warning", "error",
];

fn severity_rank(severity: &str) -> Option<usize> {
    SEVERITIES
        .iter()
        .position(|known| known.eq_ignore_ascii_case(severity))
}

/// The most bytes of the names and values of an application's own settings.
const CUSTOM_BYTES_MAX: usize = 1 << 20;

/// When operators work on batches of rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchMode {
    Off,
    /// For large inputs.
    On,
    /// Wherever they can.
    Force,
}

/// What a subscription does with the settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Applying {
    /// They are not a subscription's.
    Nothing,
    /// It runs whole statements, such as the `COPY` of a table.
    Statements,
    /// It changes single rows, which fires no statement triggers.
    Rows,
    /// It keeps a whole database equal to its source's. The cluster may be read-only, and no trigger fires.
    Mirror,
}

/// The variables of a session.
#[derive(Clone, Debug)]
pub struct Settings {
    pub zone: Zone,
    pub styles: Styles,
    pub statement_timeout: Option<Duration>,
    pub transaction_timeout: Option<Duration>,
    pub lock_timeout: Option<Duration>,
    /// `None` uses the cluster's mode.
    pub parallel_query: Option<PqMode>,
    pub batch_mode: BatchMode,
    /// The threads that run the operators of one statement; zero for one for each core.
    pub query_threads: usize,
    /// The memory limit of one statement.
    pub memory_bytes: usize,
    /// Whether it was set beyond the budget of the process, and so replaces that.
    pub exceeds_budget: bool,
    pub application_name: String,
    /// The modes of the current transaction.
    pub modes: Modes,
    /// The modes with which a transaction begins.
    pub default_modes: Modes,
    pub path: Arc<SearchPath>,
    /// Change it with [`Settings::set_identity`].
    pub identity: Identity,
    /// The past state that transactions read: an LSN, a time or a snapshot's name. Empty for the present.
    pub read_at: String,
    /// Only a session has it. Its copies of the settings share it, so no rollback takes it back.
    pub session: Option<Arc<SessionState>>,
    /// The settings with which the session began, to which `RESET` returns.
    pub initial: Option<Arc<Settings>>,
    /// The connections to the database.
    pub activities: Option<Arc<Activities>>,
    pub idle_in_transaction_timeout: Option<Duration>,
    pub idle_session_timeout: Option<Duration>,
    /// Whether `session_replication_role` is `replica`.
    pub has_replica_role: bool,
    pub applying: Applying,
    /// Whether `restrict_nonsystem_relation_kind` includes `view`.
    pub restricts_views: bool,
    /// Whether the current user was a superuser when the session became it. It is only shown, and permits nothing.
    pub shows_superuser: bool,
    /// Whether the session is at a replica.
    pub is_standby: bool,
    /// The index of `client_min_messages` among the severities.
    pub least_severity: usize,
    /// The text of each setting that was set and that no other field shows. An application's own have a dot in their names.
    pub others: Arc<BTreeMap<String, String>>,
    /// `None` until one of them is set.
    pub search: Option<Arc<SearchSettings>>,
    pub mysql: MySqlSettings,
    /// What runs the bodies of routines. It is a `Box<dyn RoutineRunner>` of the executor, which lies above the settings.
    pub runner: Option<Arc<dyn Any + Send + Sync>>,
}

/// The isolation level and access mode of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Modes {
    pub isolation: Isolation,
    /// The level was asked for as READ UNCOMMITTED. As in PostgreSQL, that changes only its name.
    pub is_uncommitted: bool,
    /// MySQL's REPEATABLE READ: writes are at READ COMMITTED, and plain reads keep one snapshot.
    pub keeps_snapshot: bool,
    /// MySQL's REPEATABLE READ and SERIALIZABLE: changes and locking reads lock the ranges that they search.
    pub locks_ranges: bool,
    /// MySQL's SERIALIZABLE: in a transaction that may write, every read is a locking read.
    pub locks_all_reads: bool,
    pub read_only: bool,
    /// It changes nothing: a read-only transaction never has a serialization failure.
    pub is_deferrable: bool,
}

static DEFAULT_PATH: LazyLock<Arc<SearchPath>> = LazyLock::new(Arc::default);
static NO_OTHERS: LazyLock<Arc<BTreeMap<String, String>>> = LazyLock::new(Arc::default);

impl Default for Settings {
    fn default() -> Settings {
        let modes = Modes {
            isolation: Isolation::ReadCommitted,
            is_uncommitted: false,
            keeps_snapshot: false,
            locks_ranges: false,
            locks_all_reads: false,
            read_only: false,
            is_deferrable: false,
        };
        Settings {
            zone: Zone::utc(),
            styles: Styles::default(),
            statement_timeout: None,
            transaction_timeout: None,
            lock_timeout: None,
            parallel_query: None,
            batch_mode: BatchMode::On,
            query_threads: 0,
            memory_bytes: (aurora_memory::limit() >> 20 << 20).min(2 << 30),
            exceeds_budget: false,
            application_name: String::new(),
            modes,
            default_modes: modes,
            path: DEFAULT_PATH.clone(),
            identity: Identity::default(),
            read_at: String::new(),
            session: None,
            initial: None,
            activities: None,
            idle_in_transaction_timeout: None,
            idle_session_timeout: None,
            has_replica_role: false,
            applying: Applying::Nothing,
            restricts_views: false,
            shows_superuser: true,
            is_standby: false,
            least_severity: severity_rank("notice").unwrap_or(0),
            others: NO_OTHERS.clone(),
            search: None,
            mysql: MySqlSettings::default(),
            runner: None,
        }
    }
}

impl Settings {
    /// The defaults of a session in a database.
    pub fn in_database(database: &str) -> Settings {
        let path = SearchPath {
            database: database.to_owned(),
            ..SearchPath::default()
        };
        Settings {
            path: Arc::new(path),
            ..Settings::default()
        }
    }

    /// The search path follows the current user.
    pub fn set_identity(&mut self, identity: Identity) {
        let mut path = self.path.for_user(identity.current());
        path.is_remote.0 = identity.is_remote();
        self.path = Arc::new(path);
        self.identity = identity;
    }

    pub fn set_read_at(&mut self, point: &str) {
        point.clone_into(&mut self.read_at);
        if self.path.is_past == point.is_empty() {
            Arc::make_mut(&mut self.path).is_past = !point.is_empty();
        }
    }

    /// Records the value that a sequence has given or was set to.
    pub fn note_value(&self, counter: u64, value: i64, is_next: bool) {
        if let Some(session) = &self.session {
            let mut values = session.last_values.lock();
            values.by_counter.insert(counter, value);
            values.last_counter = is_next.then_some(counter).or(values.last_counter);
        }
    }

    /// Tells the client something, unless `client_min_messages` is above the severity.
    pub fn notify(&self, severity: &'static str, state: SqlState, message: impl Into<String>) {
        if let Some(session) = self.session.as_ref().filter(|_| self.reports(severity)) {
            session.notify(Notice {
                severity,
                report: Error::new(state, message),
            });
        }
    }

    /// Reports a doubtful use of PL/pgSQL, if `plpgsql.extra_errors` or `plpgsql.extra_warnings` lists this check.
    pub fn extra_check(&self, check: &str, state: SqlState, message: &str) -> Result<()> {
        if self.lists_check("plpgsql.extra_errors", check) {
            return Err(Error::new(state, message));
        }
        if self.lists_check("plpgsql.extra_warnings", check) {
            self.notify("WARNING", state, message);
        }
        Ok(())
    }

    /// Whether either of those settings lists a check.
    pub fn has_extra_check(&self, check: &str) -> bool {
        self.lists_check("plpgsql.extra_errors", check)
            || self.lists_check("plpgsql.extra_warnings", check)
    }

    fn lists_check(&self, setting: &str, check: &str) -> bool {
        let mut listed = self
            .others
            .get(setting)
            .into_iter()
            .flat_map(|list| list.split(','))
            .map(str::trim);
        listed.any(|own| own.eq_ignore_ascii_case(check) || own.eq_ignore_ascii_case("all"))
    }

    /// Whether the client gets notices of a severity.
    pub fn reports(&self, severity: &str) -> bool {
        let rank = severity_rank(if severity == "DEBUG" {
            "debug1"
        } else {
            severity
        });
        !self.is_mysql() && (severity == "INFO" || rank >= Some(self.least_severity))
    }

    /// Tells the client that `IF EXISTS` or `IF NOT EXISTS` has taken effect.
    pub fn notify_skipped(&self, reason: impl std::fmt::Display) {
        self.notify("NOTICE", SqlState("00000"), format!("{reason}, skipping"));
    }

    /// Lets this thread's statement go beyond the memory budget, if a superuser has asked for that.
    #[inline]
    pub fn apply_memory_limit(&self) {
        if self.exceeds_budget {
            aurora_memory::raise_limit(self.memory_bytes);
        }
    }

    /// Whether its statements repeat what a source has done, in a cluster that is read-only to all others.
    #[inline]
    pub fn mirrors_source(&self) -> bool {
        self.mysql.logged.is_some() || self.applying == Applying::Mirror
    }

    /// Whether changes check foreign keys and run their actions.
    #[inline]
    pub fn checks_foreign_keys(&self) -> bool {
        self.mysql.foreign_key_checks && !self.has_replica_role
    }

    /// Keeps the text of a setting, without a check and without acting on it.
    pub fn set_other(&mut self, name: &str, value: &str) -> Result<()> {
        let kept = self.others.iter().filter(|(known, _)| *known != name);
        let bytes: usize = kept.map(|(name, value)| name.len() + value.len()).sum();
        if bytes + name.len() + value.len() > CUSTOM_BYTES_MAX {
            let message = "the application's settings exceed 1 MiB; keep large values in a table";
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        Arc::make_mut(&mut self.others).insert(name.to_owned(), value.to_owned());
        Ok(())
    }
}

impl Modes {
    fn level(self) -> &'static str {
        match self.isolation {
            Isolation::ReadCommitted if self.is_uncommitted => "read uncommitted",
            Isolation::ReadCommitted if self.locks_all_reads => "serializable",
            Isolation::ReadCommitted if self.locks_ranges => "repeatable read",
            Isolation::ReadCommitted => "read committed",
            Isolation::Snapshot => "repeatable read",
            Isolation::Serializable => "serializable",
        }
    }

    /// Returns `None` if no isolation level has this name.
    pub fn set_level(&mut self, name: &str) -> Option<()> {
        self.isolation = match name {
            "read uncommitted" | "read committed" => Isolation::ReadCommitted,
            "repeatable read" => Isolation::Snapshot,
            "serializable" => Isolation::Serializable,
            _ => return None,
        };
        self.is_uncommitted = name == "read uncommitted";
        Some(())
    }
}
