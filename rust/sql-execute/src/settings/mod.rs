//! Session variables: what `SET` changes and `SHOW` reports.

mod monitoring;
mod mysql;
mod names;
mod values;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use aurora_datum::{Error, Result, SqlState, Styles, Zone};
use aurora_engine::Isolation;
use aurora_runtime::PqMode;

pub use mysql::{
    LoggedSettings, MYSQL_VERSION, MySqlSettings, SystemVariable, TableLock, unsigned,
};
pub use names::{IDENTITY, canonical_name};
pub use values::in_unit;

use crate::catalog::{AccessPaths, Identity, SearchPath};
use crate::client::{Activities, Notice, SessionState};
use names::{FIXED, SEVERITIES, WITHOUT_EFFECT, check_fixed, names, severity_rank};
use values::{BYTES, MILLISECONDS, format_quantity, parse_boolean, parse_quantity};

/// The most bytes of the names and values of an application's own settings.
const CUSTOM_BYTES_MAX: usize = 1 << 20;

/// The variables of a session.
#[derive(Clone, Debug)]
pub struct Settings {
    pub zone: Zone,
    pub styles: Styles,
    pub statement_timeout: Option<Duration>,
    pub lock_timeout: Option<Duration>,
    /// `None` uses the cluster's mode.
    pub parallel_query: Option<PqMode>,
    /// The memory limit of one statement.
    pub memory_bytes: usize,
    /// Whether it was set beyond the budget of the process, and so replaces that.
    pub exceeds_budget: bool,
    /// Whether `COPY FROM` holds its table from the start, and may rewrite an empty one.
    pub bulk_copy: bool,
    /// Whether a statement of many rows reserves long ranges of serial values.
    pub bulk_numbers: bool,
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
    /// The connections to the database.
    pub activities: Option<Arc<Activities>>,
    pub idle_in_transaction_timeout: Option<Duration>,
    /// Whether the session is at a replica.
    pub is_standby: bool,
    /// The index of `client_min_messages` among the severities.
    pub least_severity: usize,
    /// The settings without effect that were set, and those of the application, whose names have a dot.
    pub others: Arc<BTreeMap<String, String>>,
    pub mysql: MySqlSettings,
}

/// The isolation level and access mode of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Modes {
    pub isolation: Isolation,
    /// The level was asked for as READ UNCOMMITTED. As in PostgreSQL, that changes only its name.
    pub is_uncommitted: bool,
    /// MySQL's REPEATABLE READ: writes are at READ COMMITTED, and plain reads keep one snapshot.
    pub keeps_snapshot: bool,
    pub read_only: bool,
}

static DEFAULT_PATH: LazyLock<Arc<SearchPath>> = LazyLock::new(Arc::default);
static NO_OTHERS: LazyLock<Arc<BTreeMap<String, String>>> = LazyLock::new(Arc::default);

impl Default for Settings {
    fn default() -> Settings {
        let modes = Modes {
            isolation: Isolation::ReadCommitted,
            is_uncommitted: false,
            keeps_snapshot: false,
            read_only: false,
        };
        Settings {
            zone: Zone::utc(),
            styles: Styles::default(),
            statement_timeout: None,
            lock_timeout: None,
            parallel_query: None,
            memory_bytes: (aurora_memory::limit() >> 20 << 20).min(2 << 30),
            exceeds_budget: false,
            bulk_copy: true,
            bulk_numbers: true,
            application_name: String::new(),
            modes,
            default_modes: modes,
            path: DEFAULT_PATH.clone(),
            identity: Identity::default(),
            read_at: String::new(),
            session: None,
            activities: None,
            idle_in_transaction_timeout: None,
            is_standby: false,
            least_severity: severity_rank("notice").unwrap_or(0),
            others: NO_OTHERS.clone(),
            mysql: MySqlSettings::default(),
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
        self.path = Arc::new(self.path.for_user(identity.current()));
        self.identity = identity;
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
        if let Some(session) = &self.session
            && !self.is_mysql()
            && severity_rank(severity) >= Some(self.least_severity)
        {
            session.notify(Notice {
                severity,
                state,
                message: message.into(),
            });
        }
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

    /// The value of a setting as text.
    pub fn show(&self, name: &str) -> Result<String> {
        if !self.others.is_empty()
            && let Some(value) = self.others.get(&name.to_ascii_lowercase())
        {
            return Ok(value.clone());
        }
        let on_or_off = |is_on| if is_on { "on" } else { "off" };
        let timeout = |limit: Option<Duration>| {
            format_quantity(
                limit.map_or(0, |limit| limit.as_millis() as u64),
                MILLISECONDS,
            )
        };
        let text = match canonical_name(name)? {
            "statement_timeout" => return Ok(timeout(self.statement_timeout)),
            "idle_in_transaction_session_timeout" => {
                return Ok(timeout(self.idle_in_transaction_timeout));
            }
            "client_min_messages" => SEVERITIES[self.least_severity],
            "in_hot_standby" => on_or_off(self.is_standby),
            "lock_timeout" => return Ok(timeout(self.lock_timeout)),
            "aurora_query_memory" => return Ok(format_quantity(self.memory_bytes as u64, BYTES)),
            "TimeZone" => self.zone.name(),
            "search_path" => &self.path.text,
            "role" => self
                .identity
                .role
                .as_ref()
                .map_or("none", |role| &role.name),
            "session_authorization" => self.identity.session_user(),
            "aurora_read_at" => &self.read_at,
            "application_name" => &self.application_name,
            "aurora_bulk_copy" if self.bulk_copy => "on",
            "aurora_bulk_copy" => "off",
            "aurora_bulk_numbers" => on_or_off(self.bulk_numbers),
            "aurora_access_paths" => match self.path.access_paths {
                AccessPaths::Off => "off",
                AccessPaths::On => "on",
                AccessPaths::Force => "force",
            },
            "aurora_parallel_query" => match self.parallel_query {
                None => "default",
                Some(PqMode::Off) => "off",
                Some(PqMode::Auto) => "on",
                Some(PqMode::Force) => "force",
            },
            "default_transaction_isolation" => self.default_modes.level(),
            "default_transaction_read_only" => on_or_off(self.default_modes.read_only),
            "transaction_isolation" => self.modes.level(),
            "transaction_read_only" => on_or_off(self.modes.read_only || self.is_standby),
            name => {
                let fixed = FIXED.map(|(name, only, _)| (name, only)).into_iter();
                let mut defaults =
                    fixed.chain(WITHOUT_EFFECT.map(|(name, values)| (name, values[0])));
                defaults
                    .find(|known| known.0 == name)
                    .map_or("", |known| known.1)
            }
        };
        Ok(text.to_owned())
    }

    /// Every setting with its value, by name.
    pub fn show_all(&self) -> Result<Vec<(&'static str, String)>> {
        let mut names: Vec<_> = names().filter(|name| !IDENTITY.contains(name)).collect();
        names.sort_by_key(|name| name.to_ascii_lowercase());
        names
            .into_iter()
            .map(|name| Ok((name, self.show(name)?)))
            .collect()
    }

    /// Changes a setting. `None` restores its default.
    pub fn set(&mut self, name: &str, value: Option<&str>) -> Result<()> {
        if name.contains('.') {
            return self.set_other(&name.to_ascii_lowercase(), value.unwrap_or_default());
        }
        let name = canonical_name(name)?;
        let Some(value) = value else {
            return self.set(name, Some(&Settings::default().show(name)?));
        };
        let invalid = |expected: &str| {
            let message =
                format!("invalid value for parameter \"{name}\": \"{value}\"; expected {expected}");
            Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
        };
        let lower = value.to_ascii_lowercase();
        let boolean = || parse_boolean(&lower).ok_or_else(|| invalid("on or off"));
        let set_level = |modes: &mut Modes| {
            modes
                .set_level(&lower)
                .ok_or_else(|| invalid("read committed, repeatable read or serializable"))
        };
        let timeout = || match parse_quantity(value, MILLISECONDS, 1) {
            Some(ms) if ms <= i32::MAX as u64 => Ok((ms > 0).then(|| Duration::from_millis(ms))),
            _ => Err(invalid(
                "milliseconds or a duration such as '5s', up to 24 days",
            )),
        };
        match name {
            "TimeZone" => self.zone = Zone::named(value)?,
            "search_path" => {
                self.path = Arc::new(
                    self.path
                        .with_text(value)
                        .ok_or_else(|| invalid("names of schemas, separated by commas"))?,
                )
            }
            "aurora_read_at" => value.trim().clone_into(&mut self.read_at),
            "application_name" => value.clone_into(&mut self.application_name),
            "statement_timeout" => self.statement_timeout = timeout()?,
            "lock_timeout" => self.lock_timeout = timeout()?,
            "idle_in_transaction_session_timeout" => self.idle_in_transaction_timeout = timeout()?,
            "client_min_messages" => {
                self.least_severity =
                    severity_rank(value).ok_or_else(|| invalid("log, notice, warning or error"))?;
            }
            "in_hot_standby" => {
                let message = "parameter \"in_hot_standby\" cannot be changed";
                return Err(Error::new(SqlState::CANT_CHANGE_RUNTIME_PARAM, message));
            }
            "aurora_query_memory" => {
                let bytes =
                    parse_quantity(value, BYTES, 1 << 10).filter(|bytes| *bytes >= 64 << 10);
                let bytes =
                    bytes.ok_or_else(|| invalid("a size such as '512MB', of at least 64kB"))?;
                self.memory_bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
                self.exceeds_budget = self.memory_bytes > aurora_memory::limit();
            }
            "aurora_bulk_copy" => {
                self.bulk_copy = boolean()?;
            }
            "aurora_bulk_numbers" => self.bulk_numbers = boolean()?,
            "aurora_access_paths" => {
                Arc::make_mut(&mut self.path).access_paths = match parse_boolean(&lower) {
                    Some(true) => AccessPaths::On,
                    Some(false) => AccessPaths::Off,
                    None if lower == "force" => AccessPaths::Force,
                    None => return Err(invalid("off, on or force")),
                };
            }
            "aurora_parallel_query" => {
                self.parallel_query = match (lower.as_str(), parse_boolean(&lower)) {
                    ("default", _) => None,
                    ("force", _) => Some(PqMode::Force),
                    ("auto", _) | (_, Some(true)) => Some(PqMode::Auto),
                    (_, Some(false)) => Some(PqMode::Off),
                    _ => return Err(invalid("off, on or force")),
                };
            }
            "default_transaction_isolation" => set_level(&mut self.default_modes)?,
            "default_transaction_read_only" => self.default_modes.read_only = boolean()?,
            "transaction_isolation" => set_level(&mut self.modes)?,
            "transaction_read_only" => self.modes.read_only = boolean()?,
            _ if IDENTITY.contains(&name) => {
                return Err(Error::unsupported(format!(
                    "changing {name} other than with SET"
                )));
            }
            _ => match WITHOUT_EFFECT.iter().find(|known| known.0 == name) {
                Some((_, values)) => {
                    let value = parse_boolean(&lower)
                        .map_or(&*lower, |is_on| if is_on { "on" } else { "off" });
                    let value = values.iter().find(|known| **known == value);
                    self.set_other(name, value.ok_or_else(|| invalid(&values.join(" or ")))?)?;
                }
                None => check_fixed(name, value)?,
            },
        }
        Ok(())
    }

    fn set_other(&mut self, name: &str, value: &str) -> Result<()> {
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
            Isolation::ReadCommitted if self.keeps_snapshot => "repeatable read",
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
