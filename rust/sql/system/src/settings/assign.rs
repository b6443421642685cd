//! Shows and changes settings by name.

use std::sync::Arc;
use std::time::Duration;

use aurora_datum::text_search::{BuiltIn, DEFAULT_SETTINGS, SearchSettings};
use aurora_datum::{Encoding, Error, IntervalStyle, Result, SqlState, Zone};
use aurora_runtime::PqMode;
use aurora_sql_catalog::AccessPaths;
use aurora_sql_syntax::error::fail;

use super::definitions::{Definition, IDENTITY, is_restricted};
use super::values::{format_date_style, format_number, on_or_off, parse_number, with_date_style};
use super::{BatchMode, SEVERITIES, Settings, severity_rank};

impl Settings {
    /// The value of a setting as text.
    pub fn show(&self, name: &str) -> Result<String> {
        match Definition::named(name) {
            Ok(definition) => Ok(self.value_of(definition)),
            Err(unknown) => self.other(name).ok_or(unknown),
        }
    }

    /// The value that an assignment gives a setting. Without one, it is the value that the session began with.
    pub fn or_initial(&self, name: &str, value: Option<String>) -> Option<String> {
        let initial = || self.initial.as_ref()?.show(name).ok();
        value.or_else(|| initial().filter(|_| name != "session_authorization"))
    }

    /// As [`Settings::show`], after the calls of `set_config` that the running statement has made.
    pub fn show_latest(&self, name: &str) -> Result<String> {
        let assigned = self.session.as_ref().and_then(|session| {
            let calls = session.assignments.lock();
            calls
                .iter()
                .rfind(|call| call.name.eq_ignore_ascii_case(name))
                .map(|call| call.shown.clone())
        });
        assigned.map_or_else(|| self.show(name), Ok)
    }

    /// The settings for planning and running queries that differ from their defaults, with their values.
    pub fn changed_for_queries(&self) -> Vec<(&'static str, String)> {
        let defaults = Settings::default();
        let is_for_queries = |of: &&Definition| {
            of.category.starts_with("Query Tuning")
                || ["aurora_query_memory", "search_path", "work_mem"].contains(&of.name)
        };
        Definition::listed()
            .filter(is_for_queries)
            .filter(|of| self.value_of(of) != defaults.value_of(of))
            .map(|of| (of.name, self.value_of(of)))
            .collect()
    }

    /// Refuses to show a restricted setting, unless `reads_all` finds that the user may read every one.
    pub fn check_shown(&self, name: &str, reads_all: impl FnOnce() -> Result<bool>) -> Result<()> {
        if self.identity.is_admin() || !is_restricted(name) || reads_all()? {
            return Ok(());
        }
        fail(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!(
                "must be superuser or have privileges of pg_read_all_settings to examine \"{name}\""
            ),
        )
    }

    fn other(&self, name: &str) -> Option<String> {
        self.others.get(&name.to_ascii_lowercase()).cloned()
    }

    pub fn value_of(&self, definition: &Definition) -> String {
        let timeout = |limit: Option<Duration>| {
            format_number(limit.unwrap_or_default().as_millis() as f64, "ms")
        };
        let text: &str = match definition.name {
            "statement_timeout" => &timeout(self.statement_timeout),
            "transaction_timeout" => &timeout(self.transaction_timeout),
            "lock_timeout" => &timeout(self.lock_timeout),
            "idle_in_transaction_session_timeout" => &timeout(self.idle_in_transaction_timeout),
            "idle_session_timeout" => &timeout(self.idle_session_timeout),
            "client_min_messages" => SEVERITIES[self.least_severity],
            "client_encoding" => self.styles.encoding.name(),
            "data_directory" => (self.activities.as_ref())
                .and_then(|all| all.data_directory.get())
                .map_or("", String::as_str),
            "DateStyle" => &format_date_style(self.styles),
            "TimeZone" => self.zone.name(),
            "in_hot_standby" => on_or_off(self.is_standby),
            "is_superuser" => on_or_off(self.shows_superuser),
            "search_path" => &self.path.text,
            "role" => self
                .identity
                .role
                .as_ref()
                .map_or("none", |role| &role.name),
            "session_authorization" => self.identity.session_user(),
            "application_name" => &self.application_name,
            "aurora_query_memory" => &format_number(self.memory_bytes as f64, "B"),
            "aurora_read_at" => &self.read_at,
            "aurora_access_paths" => match self.path.access_paths {
                AccessPaths::Off => "off",
                AccessPaths::On => "on",
                AccessPaths::Force => "force",
            },
            "aurora_batch_execution" => match self.batch_mode {
                BatchMode::Off => "off",
                BatchMode::On => "on",
                BatchMode::Force => "force",
            },
            "aurora_query_threads" => &self.query_threads.to_string(),
            "aurora_parallel_query" => match self.parallel_query {
                None => "default",
                Some(PqMode::Off) => "off",
                Some(PqMode::Auto) => "on",
                Some(PqMode::Force) => "force",
            },
            "default_transaction_deferrable" => on_or_off(self.default_modes.is_deferrable),
            "default_transaction_isolation" => self.default_modes.level(),
            "default_transaction_read_only" => on_or_off(self.default_modes.read_only),
            "transaction_deferrable" => on_or_off(self.modes.is_deferrable),
            "transaction_isolation" => self.modes.level(),
            "transaction_read_only" => on_or_off(self.modes.read_only || self.is_standby),
            name => {
                return self
                    .other(name)
                    .unwrap_or_else(|| definition.default_text());
            }
        };
        text.to_owned()
    }

    /// Changes a setting. `None` restores its default.
    pub fn set(&mut self, name: &str, value: Option<&str>) -> Result<()> {
        if name.contains('.') && Definition::named(name).is_err() {
            check_custom_name(name)?;
            return self.set_other(&name.to_ascii_lowercase(), value.unwrap_or_default());
        }
        let definition = Definition::named(name)?;
        let value = match value {
            Some(value) => definition.checked(value),
            None => definition.checked(&Settings::default().value_of(definition)),
        }?;
        self.apply(definition, &value)?;
        if self.path.styles != self.styles.for_input() {
            Arc::make_mut(&mut self.path).styles = self.styles.for_input();
        }
        if self.path.zone != self.zone {
            Arc::make_mut(&mut self.path).zone = self.zone.clone();
        }
        Ok(())
    }

    /// `value` has passed [`Definition::checked`].
    fn apply(&mut self, definition: &Definition, value: &str) -> Result<()> {
        let count = |unit| parse_number(value, unit).unwrap_or_default() as u64;
        let timeout = || Some(Duration::from_millis(count("ms"))).filter(|limit| !limit.is_zero());
        let invalid = |expected| definition.invalid(value, expected);
        let is_on = value == "on";
        match definition.name {
            "TimeZone" => self.zone = Zone::named(value)?,
            "DateStyle" => {
                let styles = with_date_style(self.styles, value);
                self.styles = styles
                    .ok_or_else(|| invalid("ISO, SQL, Postgres or German, and MDY, DMY or YMD"))?;
            }
            "client_encoding" => self.styles.encoding = Encoding::named(value)?,
            "search_path" => {
                let path = self.path.with_text(value);
                self.path =
                    Arc::new(path.ok_or_else(|| invalid("names of schemas, separated by commas"))?);
            }
            "application_name" => value.clone_into(&mut self.application_name),
            "statement_timeout" => self.statement_timeout = timeout(),
            "transaction_timeout" => self.transaction_timeout = timeout(),
            "lock_timeout" => self.lock_timeout = timeout(),
            "idle_in_transaction_session_timeout" => self.idle_in_transaction_timeout = timeout(),
            "idle_session_timeout" => self.idle_session_timeout = timeout(),
            "client_min_messages" => self.least_severity = severity_rank(value).unwrap_or(0),
            "aurora_read_at" => self.set_read_at(value.trim()),
            "aurora_query_memory" => {
                self.memory_bytes = usize::try_from(count("B")).unwrap_or(usize::MAX);
                self.exceeds_budget = self.memory_bytes > aurora_memory::limit();
            }
            "aurora_access_paths" => {
                Arc::make_mut(&mut self.path).access_paths = match value {
                    "off" => AccessPaths::Off,
                    "force" => AccessPaths::Force,
                    _ => AccessPaths::On,
                };
            }
            "aurora_batch_execution" => {
                self.batch_mode = match value {
                    "off" => BatchMode::Off,
                    "force" => BatchMode::Force,
                    _ => BatchMode::On,
                };
            }
            "aurora_query_threads" => self.query_threads = value.parse().unwrap_or(0),
            "aurora_parallel_query" => {
                self.parallel_query = match value {
                    "off" => Some(PqMode::Off),
                    "on" => Some(PqMode::Auto),
                    "force" => Some(PqMode::Force),
                    _ => None,
                };
            }
            "default_transaction_deferrable" => self.default_modes.is_deferrable = is_on,
            "default_transaction_isolation" => _ = self.default_modes.set_level(value),
            "default_transaction_read_only" => self.default_modes.read_only = is_on,
            "transaction_deferrable" => self.modes.is_deferrable = is_on,
            "transaction_isolation" => _ = self.modes.set_level(value),
            "transaction_read_only" => self.modes.read_only = is_on,
            name @ ("in_hot_standby" | "is_superuser") => {
                return fail(
                    SqlState::CANT_CHANGE_RUNTIME_PARAM,
                    format!("parameter \"{name}\" cannot be changed"),
                );
            }
            name if IDENTITY.contains(&name) => {
                return Err(Error::unsupported(format!("changing {name} here")));
            }
            name @ "default_text_search_config" => {
                let qualified =
                    BuiltIn::named(value).map(|of| format!("pg_catalog.{}", of.configuration.name));
                let value = qualified.unwrap_or_else(|| value.to_owned());
                self.set_other(name, &value)?;
                self.search_mut().configuration = value.into();
            }
            name => self.apply_other(name, value)?,
        }
        Ok(())
    }

    fn search_mut(&mut self) -> &mut SearchSettings {
        Arc::make_mut(
            self.search
                .get_or_insert_with(|| Arc::new(DEFAULT_SETTINGS.clone())),
        )
    }

    /// Changes a setting that is shown from its text.
    fn apply_other(&mut self, name: &str, value: &str) -> Result<()> {
        match name {
            "IntervalStyle" => {
                self.styles.interval = match value {
                    "postgres_verbose" => IntervalStyle::Verbose,
                    "sql_standard" => IntervalStyle::SqlStandard,
                    "iso_8601" => IntervalStyle::Iso8601,
                    _ => IntervalStyle::Postgres,
                };
            }
            "lc_monetary" => {
                self.styles.has_dollar = value.to_ascii_lowercase().starts_with("en_us")
            }
            "pg_trgm.similarity_threshold" => {
                self.search_mut().thresholds[0] = value.parse().unwrap_or_default()
            }
            "pg_trgm.word_similarity_threshold" => {
                self.search_mut().thresholds[1] = value.parse().unwrap_or_default()
            }
            "pg_trgm.strict_word_similarity_threshold" => {
                self.search_mut().thresholds[2] = value.parse().unwrap_or_default()
            }
            "bytea_output" => self.styles.escapes_bytes = value == "escape",
            "extra_float_digits" => {
                let extra = value.parse::<i8>().ok();
                self.styles.float_digits_dropped =
                    extra.filter(|extra| *extra <= 0).map(i8::unsigned_abs);
            }
            "session_replication_role" => self.has_replica_role = value == "replica",
            "restrict_nonsystem_relation_kind" => {
                self.restricts_views = listed(name, value, ["view", "foreign-table"])?[0]
            }
            SELF_GRANT => _ = listed(name, value, SELF_GRANT_OPTIONS)?,
            _ => {}
        }
        self.set_other(&name.to_ascii_lowercase(), value)
    }

    /// Whether a role that is created is granted to its creator with INHERIT, and with SET.
    pub fn self_grant(&self) -> Result<[bool; 2]> {
        listed(
            SELF_GRANT,
            &self.show_latest(SELF_GRANT)?,
            SELF_GRANT_OPTIONS,
        )
    }
}

const SELF_GRANT: &str = "createrole_self_grant";
const SELF_GRANT_OPTIONS: [&str; 2] = ["inherit", "set"];

/// Checks a setting's list, which may have two words, and returns whether it has each.
fn listed(name: &str, value: &str, words: [&str; 2]) -> Result<[bool; 2]> {
    let list = value.trim().to_ascii_lowercase();
    let given: Vec<&str> = list.split(',').map(str::trim).collect();
    match list.is_empty() || given.iter().all(|word| words.contains(word)) {
        true => Ok(words.map(|word| given.contains(&word))),
        false => {
            Err(Definition::named(name)?.invalid(value, &format!("{} or both", words.join(", "))))
        }
    }
}

fn check_custom_name(name: &str) -> Result<()> {
    match name.split('.').any(str::is_empty) {
        true => fail(
            SqlState::INVALID_NAME,
            format!("invalid configuration parameter name \"{name}\""),
        ),
        false => Ok(()),
    }
}
