//! MySQL's system variables, with their defaults.

use aurora_datum::{Datum, Error, Result, SqlState, Type};

use super::MYSQL_VERSION;
use crate::settings::Settings;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// `ON` or `OFF`.
    Flag,
    /// From the first number to the second.
    Number(u64, u64),
    Text,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// A session can change it.
    Free,
    /// A session can change it, and no result depends on it.
    WithoutEffect,
    /// A session can only set the value that it has.
    Fixed,
    /// It describes the server.
    Global,
}

pub struct SystemVariable {
    pub name: &'static str,
    pub(super) kind: Kind,
    pub(super) access: Access,
    pub default: &'static str,
}

const fn of(
    name: &'static str,
    kind: Kind,
    access: Access,
    default: &'static str,
) -> SystemVariable {
    SystemVariable {
        name,
        kind,
        access,
        default,
    }
}

const YEAR_S: u64 = 31_536_000;
const ANY: Kind = Kind::Number(0, u64::MAX);
const SECONDS: Kind = Kind::Number(1, YEAR_S);
const CHARSET: &str = "utf8mb4";
const COLLATION: &str = "utf8mb4_0900_ai_ci";
const SQL_MODE: &str = "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION";

/// Sorted by name.
#[rustfmt::skip]
static ALL: &[SystemVariable] = {
    use Access::{Fixed, Free, Global, WithoutEffect};
    use Kind::{Flag, Number, Text};
    &[
        of("aurora_access_paths", Text, Free, "on"),
        of("aurora_batch_execution", Text, Free, "on"),
        of("aurora_parallel_query", Text, Free, "default"),
        of("aurora_query_memory", Text, Free, "2GB"),
        of("aurora_query_threads", Text, Free, "0"),
        of("aurora_read_at", Text, Free, ""),
        of("aurora_replica_seed", Flag, Free, "OFF"),
        of("auto_increment_increment", ANY, Fixed, "1"),
        of("auto_increment_offset", ANY, Fixed, "1"),
        of("autocommit", Flag, Free, "ON"),
        of("big_tables", Flag, WithoutEffect, "OFF"),
        of("binlog_checksum", Text, Global, "CRC32"),
        of("binlog_format", Text, Fixed, "ROW"),
        of("binlog_row_image", Text, Fixed, "FULL"),
        of("binlog_row_metadata", Text, Global, "FULL"),
        of("bulk_insert_buffer_size", ANY, WithoutEffect, "8388608"),
        of("character_set_client", Text, Free, CHARSET),
        of("character_set_connection", Text, Free, CHARSET),
        of("character_set_database", Text, Free, CHARSET),
        of("character_set_filesystem", Text, Fixed, "binary"),
        of("character_set_results", Text, Free, CHARSET),
        of("character_set_server", Text, Free, CHARSET),
        of("character_set_system", Text, Global, "utf8mb3"),
        of("collation_connection", Text, Free, COLLATION),
        of("collation_database", Text, Fixed, COLLATION),
        of("collation_server", Text, Free, COLLATION),
        of("completion_type", Text, Fixed, "NO_CHAIN"),
        of("cte_max_recursion_depth", ANY, Free, "4294967295"),
        of("default_collation_for_utf8mb4", Text, Fixed, COLLATION),
        of("default_storage_engine", Text, Free, "InnoDB"),
        of("default_tmp_storage_engine", Text, WithoutEffect, "InnoDB"),
        of("div_precision_increment", ANY, Fixed, "4"),
        of("enforce_gtid_consistency", Text, Global, "ON"),
        of("error_count", ANY, Fixed, "0"),
        of("event_scheduler", Text, Global, "DISABLED"),
        of("explicit_defaults_for_timestamp", Flag, Fixed, "ON"),
        of("foreign_key_checks", Flag, Free, "ON"),
        of("ft_max_word_len", Number(10, 84), Global, "84"),
        of("ft_min_word_len", Number(1, 84), Global, "4"),
        of("general_log", Flag, Global, "OFF"),
        of("group_concat_max_len", ANY, Free, "1024"),
        of("gtid_executed", Text, Global, ""),
        of("gtid_mode", Text, Global, "OFF"),
        of("gtid_next", Text, Fixed, "AUTOMATIC"),
        of("gtid_purged", Text, Global, ""),
        of("identity", ANY, Free, "0"),
        of("information_schema_stats_expiry", ANY, WithoutEffect, "0"),
        of("init_connect", Text, Global, ""),
        of("innodb_autoinc_lock_mode", ANY, Global, "2"),
        of("innodb_default_row_format", Text, Global, "dynamic"),
        of("innodb_file_per_table", Flag, Global, "ON"),
        of("innodb_flush_log_at_trx_commit", ANY, Global, "1"),
        of("innodb_ft_enable_stopword", Flag, Fixed, "ON"),
        of("innodb_ft_max_token_size", Number(10, 84), Global, "84"),
        of("innodb_ft_min_token_size", Number(0, 16), Global, "3"),
        of("innodb_lock_wait_timeout", Number(1, 1 << 30), Free, "50"),
        of("innodb_read_only", Flag, Global, "OFF"),
        of("innodb_rollback_on_timeout", Flag, Global, "OFF"),
        of("innodb_stats_auto_recalc", Flag, WithoutEffect, "ON"),
        of("innodb_strict_mode", Flag, WithoutEffect, "ON"),
        of("interactive_timeout", SECONDS, WithoutEffect, "31536000"),
        of("join_buffer_size", ANY, WithoutEffect, "262144"),
        of("last_insert_id", ANY, Free, "0"),
        of("lc_messages", Text, Fixed, "en_US"),
        of("lc_time_names", Text, Fixed, "en_US"),
        of("license", Text, Global, "MIT OR Apache-2.0"),
        of("local_infile", Flag, Global, "ON"),
        of("lock_wait_timeout", SECONDS, Free, "31536000"),
        of("log_bin", Flag, Global, "OFF"),
        of("log_bin_trust_function_creators", Flag, Global, "ON"),
        of("long_query_time", Text, WithoutEffect, "10.000000"),
        of("lower_case_file_system", Flag, Global, "OFF"),
        of("lower_case_table_names", ANY, Global, "0"),
        of("max_allowed_packet", ANY, Global, "268435456"),
        of("max_connections", ANY, Global, "5000"),
        of("max_error_count", ANY, Fixed, "1024"),
        of("max_execution_time", Number(0, u32::MAX as u64), Free, "0"),
        of("max_heap_table_size", ANY, WithoutEffect, "16777216"),
        of("max_join_size", ANY, WithoutEffect, "18446744073709551615"),
        of("max_sort_length", ANY, WithoutEffect, "8388608"),
        of("max_sp_recursion_depth", Number(0, 255), Free, "0"),
        of("myisam_sort_buffer_size", ANY, WithoutEffect, "8388608"),
        of("net_buffer_length", ANY, Global, "16384"),
        of("net_read_timeout", SECONDS, WithoutEffect, "31536000"),
        of("net_write_timeout", SECONDS, WithoutEffect, "31536000"),
        of("ngram_token_size", ANY, Global, "2"),
        of("optimizer_search_depth", ANY, WithoutEffect, "62"),
        of("optimizer_switch", Text, WithoutEffect, ""),
        of("performance_schema", Flag, Global, "OFF"),
        of("port", ANY, Global, "0"),
        of("profiling", Flag, Fixed, "OFF"),
        of("protocol_version", ANY, Global, "10"),
        of("read_buffer_size", ANY, WithoutEffect, "131072"),
        of("read_only", Flag, Global, "OFF"),
        of("read_rnd_buffer_size", ANY, WithoutEffect, "262144"),
        of("server_id", ANY, Global, "0"),
        of("server_uuid", Text, Global, ""),
        of("show_gipk_in_create_table_and_information_schema", Flag, Fixed, "ON"),
        of("slow_query_log", Flag, Global, "OFF"),
        of("sort_buffer_size", ANY, WithoutEffect, "262144"),
        of("sql_auto_is_null", Flag, Fixed, "OFF"),
        of("sql_big_selects", Flag, WithoutEffect, "ON"),
        of("sql_generate_invisible_primary_key", Flag, Free, "OFF"),
        of("sql_log_bin", Flag, Fixed, "ON"),
        of("sql_mode", Text, Free, SQL_MODE),
        of("sql_notes", Flag, Free, "ON"),
        of("sql_quote_show_create", Flag, Fixed, "ON"),
        of("sql_require_primary_key", Flag, Free, "OFF"),
        of("sql_safe_updates", Flag, Fixed, "OFF"),
        of("sql_select_limit", ANY, Free, "18446744073709551615"),
        of("sql_warnings", Flag, WithoutEffect, "OFF"),
        of("super_read_only", Flag, Global, "OFF"),
        of("system_time_zone", Text, Global, "UTC"),
        of("terminology_use_previous", Text, WithoutEffect, "NONE"),
        of("time_zone", Text, Free, "SYSTEM"),
        of("tmp_table_size", ANY, WithoutEffect, "16777216"),
        of("transaction_isolation", Text, Free, "REPEATABLE-READ"),
        of("transaction_read_only", Flag, Free, "OFF"),
        of("unique_checks", Flag, WithoutEffect, "ON"),
        of("version", Text, Global, MYSQL_VERSION),
        of("version_comment", Text, Global, "aurora-engine"),
        of("version_compile_machine", Text, Global, std::env::consts::ARCH),
        of("version_compile_os", Text, Global, "Linux"),
        of("wait_timeout", SECONDS, Free, "31536000"),
        of("warning_count", ANY, Fixed, "0"),
    ]
};

impl SystemVariable {
    pub fn all() -> &'static [SystemVariable] {
        ALL
    }

    /// The name is in lower case.
    pub fn named(name: &str) -> Result<&'static SystemVariable> {
        let found = ALL.binary_search_by_key(&name, |variable| variable.name);
        found.map(|at| &ALL[at]).map_err(|_| {
            let message =
                format!("Unknown system variable '{name}'; SHOW VARIABLES lists the variables");
            Error::new(SqlState::UNDEFINED_OBJECT, message).mysql(1193)
        })
    }

    pub fn is_global(&self) -> bool {
        self.access == Access::Global
    }

    /// What `@@name` gives for the text of `SHOW VARIABLES`.
    pub fn typed(&self, text: String) -> (Datum, Type) {
        match (self.kind, text.parse::<u64>()) {
            (Kind::Flag, _) => (Datum::Int((text == "ON").into()), Type::Int8),
            (Kind::Number(..), Ok(number)) => unsigned(number),
            _ if self.name == "character_set_results" && text.is_empty() => {
                (Datum::Null, Type::Text)
            }
            _ => (Datum::text(text), Type::Text),
        }
    }
}

/// A `BIGINT UNSIGNED` as a parameter.
pub fn unsigned(number: u64) -> (Datum, Type) {
    match i64::try_from(number) {
        Ok(small) => (Datum::Int(small), Type::Int8),
        Err(_) => (
            Datum::Numeric(aurora_datum::Numeric::new(number.into(), 0)),
            Type::Numeric,
        ),
    }
}

impl Settings {
    /// The text of a variable in this session.
    pub fn show_mysql(&self, variable: &SystemVariable) -> Result<String> {
        let flag = |is_on| if is_on { "ON" } else { "OFF" }.to_owned();
        Ok(match variable.name {
            "aurora_replica_seed" => flag(self.mysql.is_replica_seed),
            name if name.starts_with("aurora_") => self.show(name)?,
            "transaction_isolation" => self
                .default_modes
                .level()
                .to_ascii_uppercase()
                .replace(' ', "-"),
            "transaction_read_only" => flag(self.default_modes.read_only),
            "innodb_read_only" | "read_only" | "super_read_only" => flag(self.is_standby),
            name => self
                .others
                .get(name)
                .map_or(variable.default, |value| value)
                .to_owned(),
        })
    }
}
