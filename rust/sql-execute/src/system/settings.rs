//! The rows of `pg_settings`.

use aurora_datum::{Array, Datum};

use super::directory::Directory;
use super::rows::{Rows, row};
use crate::settings::{Settings, in_unit};

enum Kind {
    Bool,
    Text,
    /// With its values, separated by commas.
    Enum(&'static str),
    /// With its unit, which may be empty, and its bounds.
    Integer(&'static str, i64, i64),
}

const BEHAVIOR: &str = "Client Connection Defaults / Statement Behavior";
const FORMATTING: &str = "Client Connection Defaults / Locale and Formatting";
const COMPATIBILITY: &str = "Version and Platform Compatibility / Previous PostgreSQL Versions";
const PLANNER: &str = "Query Tuning / Other Planner Options";
/// No session can change these.
const PRESET: &str = "Preset Options";

const TIMEOUT: Kind = Kind::Integer("ms", 0, i32::MAX as i64);
const LEVEL: Kind = Kind::Enum("serializable,repeatable read,read committed,read uncommitted");

/// Each setting with its kind, its category and its description.
#[rustfmt::skip]
const DESCRIPTIONS: &[(&str, Kind, &str, &str)] = &[
    ("application_name", Kind::Text, "Reporting and Logging / What to Log", "The name of the client in pg_stat_activity and in the log."),
    ("aurora_access_paths", Kind::Enum("off,on,force"), PLANNER, "Whether plans use keys and indexes."),
    ("aurora_bulk_copy", Kind::Bool, BEHAVIOR, "Whether COPY FROM holds its table from the start, and may rewrite an empty one."),
    ("aurora_bulk_numbers", Kind::Bool, BEHAVIOR, "Whether a statement of many rows reserves more than 1,000 serial values at a time."),
    ("aurora_parallel_query", Kind::Enum("default,off,on,force"), PLANNER, "Whether queries are pushed down to the storage nodes."),
    ("aurora_query_memory", Kind::Integer("kB", 64, i64::MAX >> 10), "Resource Usage / Memory", "The memory that one statement may use."),
    ("aurora_read_at", Kind::Text, BEHAVIOR, "The snapshot, LSN or time that the session reads."),
    ("bytea_output", Kind::Enum("hex"), BEHAVIOR, "The text format of bytea values."),
    ("check_function_bodies", Kind::Bool, BEHAVIOR, WITHOUT_EFFECT),
    ("client_encoding", Kind::Text, FORMATTING, "The encoding of the text that the client sends and receives."),
    ("client_min_messages", Kind::Enum("debug5,debug4,debug3,debug2,debug1,log,notice,warning,error"), BEHAVIOR, "The least severe message that the client gets."),
    ("DateStyle", Kind::Text, FORMATTING, "The text format of dates and times."),
    ("default_table_access_method", Kind::Text, BEHAVIOR, "The access method of new tables."),
    ("default_tablespace", Kind::Text, BEHAVIOR, "The tablespace of new tables and indexes."),
    ("default_transaction_deferrable", Kind::Bool, BEHAVIOR, "Whether a new transaction is deferrable."),
    ("default_transaction_isolation", LEVEL, BEHAVIOR, "The isolation level of a new transaction."),
    ("default_transaction_read_only", Kind::Bool, BEHAVIOR, "Whether a new transaction is read-only."),
    ("default_with_oids", Kind::Bool, COMPATIBILITY, "Whether new tables have OIDs."),
    ("extra_float_digits", Kind::Integer("", 1, 3), FORMATTING, "Above 0, floats are shown with the fewest digits that are exact."),
    ("idle_in_transaction_session_timeout", TIMEOUT, BEHAVIOR, "How long a session may be idle within a transaction."),
    ("in_hot_standby", Kind::Bool, PRESET, "Whether the session is at a replica."),
    ("integer_datetimes", Kind::Bool, PRESET, "Whether times are stored as integers."),
    ("IntervalStyle", Kind::Enum("postgres"), FORMATTING, "The text format of intervals."),
    ("jit", Kind::Bool, PLANNER, WITHOUT_EFFECT),
    ("lc_collate", Kind::Text, PRESET, "The locale by which text is sorted."),
    ("lc_ctype", Kind::Text, PRESET, "The locale by which characters are classified."),
    ("lc_messages", Kind::Text, FORMATTING, "The language of messages."),
    ("lock_timeout", TIMEOUT, BEHAVIOR, "How long a statement may wait for a lock."),
    ("max_identifier_length", Kind::Integer("", 63, 63), PRESET, "The length of a name that clients can rely on."),
    ("max_index_keys", Kind::Integer("", 32, 32), PRESET, "The most columns of an index."),
    ("password_encryption", Kind::Enum("scram-sha-256"), "Connections and Authentication / Authentication", "How passwords are stored."),
    ("row_security", Kind::Bool, BEHAVIOR, WITHOUT_EFFECT),
    ("search_path", Kind::Text, BEHAVIOR, "The schemas in which a name without one is looked up."),
    ("server_encoding", Kind::Text, PRESET, "The encoding of stored text."),
    ("server_version", Kind::Text, PRESET, "The version of PostgreSQL whose dialect the server has."),
    ("server_version_num", Kind::Integer("", 150_000, 150_000), PRESET, "That version as a number."),
    ("standard_conforming_strings", Kind::Bool, COMPATIBILITY, "Whether a backslash in a string is an ordinary character."),
    ("statement_timeout", TIMEOUT, BEHAVIOR, "How long a statement may run."),
    ("synchronize_seqscans", Kind::Bool, COMPATIBILITY, WITHOUT_EFFECT),
    ("synchronous_commit", Kind::Enum("local,remote_write,remote_apply,on,off"), "Write-Ahead Log / Settings", WITHOUT_EFFECT),
    ("TimeZone", Kind::Text, FORMATTING, "The zone in which times are shown and read."),
    ("transaction_isolation", LEVEL, BEHAVIOR, "The isolation level of the current transaction."),
    ("transaction_read_only", Kind::Bool, BEHAVIOR, "Whether the current transaction is read-only."),
    ("transaction_timeout", Kind::Integer("ms", 0, 0), BEHAVIOR, "How long a transaction may last; 0 stands for no limit."),
    ("xmloption", Kind::Enum("content,document"), BEHAVIOR, WITHOUT_EFFECT),
];
const WITHOUT_EFFECT: &str = "It is accepted, and has no effect.";

#[rustfmt::skip]
pub(super) fn settings(d: &Directory) -> Rows {
    let defaults = Settings::default();
    let entry = |(name, value): (&str, String)| {
        let described = DESCRIPTIONS.iter().find(|of| of.0 == name);
        let (kind, category) = described.map_or((&Kind::Text, BEHAVIOR), |of| (&of.1, of.2));
        let (ty, unit, bounds, values) = match *kind {
            Kind::Bool => ("bool", "", None, None),
            Kind::Text => ("string", "", None, None),
            Kind::Enum(values) => ("enum", "", None, Some(Datum::from(Array::new(values.split(',').map(Datum::text).collect())))),
            Kind::Integer(unit, min, max) => ("integer", unit, Some((min, max)), None),
        };
        let (value, default) = (in_unit(value, unit), in_unit(defaults.show(name).unwrap_or_default(), unit));
        row![
            name, value, Some(unit).filter(|unit| !unit.is_empty()), category, described.map(|of| of.3), (),
            if category == PRESET { "internal" } else { "user" }, ty, if value == default || category == PRESET { "default" } else { "session" },
            bounds.map(|of| of.0.to_string()), bounds.map(|of| of.1.to_string()), values, default, default, (), (), false,
        ]
    };
    d.settings.show_all().unwrap_or_default().into_iter().map(entry).collect()
}
