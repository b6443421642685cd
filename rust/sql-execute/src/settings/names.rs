//! Which settings there are, and the values of those that the engine does not act on.

use aurora_datum::{Error, Result, SqlState};

/// The settings that `SET` can change.
const VARIABLE: [&str; 18] = [
    "TimeZone",
    "application_name",
    "aurora_access_paths",
    "aurora_bulk_copy",
    "aurora_bulk_numbers",
    "aurora_parallel_query",
    "aurora_query_memory",
    "aurora_read_at",
    "client_min_messages",
    "default_transaction_isolation",
    "default_transaction_read_only",
    "idle_in_transaction_session_timeout",
    "in_hot_standby",
    "lock_timeout",
    "search_path",
    "statement_timeout",
    "transaction_isolation",
    "transaction_read_only",
];

/// The settings that say who a session is. Changing them needs the catalog, and RESET ALL leaves them alone.
pub const IDENTITY: [&str; 2] = ["role", "session_authorization"];

/// The settings that have one value, with other spellings of it. Clients set them when they connect.
pub(super) const FIXED: [(&str, &str, &[&str]); 21] = [
    ("DateStyle", "ISO, MDY", &["iso"]),
    ("IntervalStyle", "postgres", &[]),
    ("bytea_output", "hex", &[]),
    (
        "client_encoding",
        "UTF8",
        &["utf-8", "'utf-8'", "utf_8", "unicode", "sql_ascii"],
    ),
    ("default_table_access_method", "heap", &[]),
    ("default_tablespace", "", &[]),
    ("default_transaction_deferrable", "off", &["false"]),
    ("default_with_oids", "off", &["false"]),
    ("extra_float_digits", "1", &["2", "3"]),
    ("integer_datetimes", "on", &["true"]),
    ("lc_collate", "C", &[]),
    ("lc_ctype", "C", &[]),
    ("lc_messages", "C", &[]),
    ("max_identifier_length", "63", &[]),
    ("max_index_keys", "32", &[]),
    ("password_encryption", "scram-sha-256", &[]),
    ("server_encoding", "UTF8", &[]),
    ("server_version", "15.0", &[]),
    ("server_version_num", "150000", &[]),
    ("standard_conforming_strings", "on", &["true"]),
    ("transaction_timeout", "0", &[]),
];

/// Settings that no result depends on, with their defaults and their other values. They are about features that do not
/// exist here, or allow the server to promise less than it does.
pub(super) const WITHOUT_EFFECT: [(&str, &[&str]); 6] = [
    ("check_function_bodies", &["on", "off"]),
    ("jit", &["off", "on"]),
    ("row_security", &["on", "off"]),
    ("synchronize_seqscans", &["on", "off"]),
    (
        "synchronous_commit",
        &["on", "off", "local", "remote_write", "remote_apply"],
    ),
    ("xmloption", &["content", "document"]),
];

/// The values of `client_min_messages`, least severe first.
pub(super) const SEVERITIES: [&str; 9] = [
    "debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error",
];

pub(super) fn severity_rank(severity: &str) -> Option<usize> {
    SEVERITIES
        .iter()
        .position(|known| known.eq_ignore_ascii_case(severity))
}

pub(super) fn names() -> impl Iterator<Item = &'static str> {
    let others = FIXED
        .map(|(name, ..)| name)
        .into_iter()
        .chain(WITHOUT_EFFECT.map(|(name, _)| name));
    VARIABLE.into_iter().chain(IDENTITY).chain(others)
}

/// The name of a setting as PostgreSQL spells it.
pub fn canonical_name(name: &str) -> Result<&'static str> {
    names()
        .find(|known| known.eq_ignore_ascii_case(name))
        .ok_or_else(|| {
            let message = format!(
                "unrecognized configuration parameter \"{name}\"; SHOW ALL lists the parameters"
            );
            Error::new(SqlState::UNDEFINED_OBJECT, message)
        })
}

pub(super) fn check_fixed(name: &str, value: &str) -> Result<()> {
    let is_given = |known: &&str| {
        known
            .replace(' ', "")
            .eq_ignore_ascii_case(&value.replace(' ', ""))
    };
    match FIXED.iter().find(|fixed| fixed.0 == name) {
        Some((_, only, spellings)) if !is_given(only) && !spellings.iter().any(is_given) => {
            let is_constant = name.starts_with("server_") || name == "integer_datetimes";
            let state = if is_constant {
                SqlState::CANT_CHANGE_RUNTIME_PARAM
            } else {
                SqlState::FEATURE_NOT_SUPPORTED
            };
            Err(Error::new(
                state,
                format!("parameter \"{name}\" cannot be changed; its value is {only}"),
            ))
        }
        _ => Ok(()),
    }
}
