//! What a schema change from another server's binary log depends on.

use aurora_sql_catalog::mysql::Collation;

/// The settings that a statement had at its source, and that no session can have here.
#[derive(Clone, Debug)]
pub struct LoggedSettings {
    /// Whether the source is MariaDB, and not MySQL.
    pub is_mariadb: bool,
    /// Whether the source has written a table's definition itself, and left out its options.
    pub omits_table_options: bool,
    /// The name of `collation_server`, which a new database gets.
    pub server_collation: String,
    /// `default_collation_for_utf8mb4`
    pub utf8mb4_collation: Collation,
    /// Whether `explicit_defaults_for_timestamp` was off.
    pub has_implicit_timestamps: bool,
    /// Whether `auto_increment_increment` or `auto_increment_offset` was not 1.
    pub skips_numbers: bool,
    /// Whether it used the time zone of the source's machine, and that is not UTC.
    pub has_unknown_zone: bool,
    /// Whether it has used an offset or a named zone other than UTC.
    pub has_other_zone: bool,
    /// Whether `lc_time_names` was not `en_US`.
    pub has_other_time_names: bool,
}
