//! The values of MySQL's system variables.

use std::sync::LazyLock;

use aurora_datum::Result;
use aurora_runtime::{host_name, wall_us};
use aurora_session::{Database, Host};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::Collation;

use super::MYSQL_VERSION;
use super::variables::SystemVariable;
use crate::client::MySqlState;
use crate::settings::Settings;

/// What Aurora's functions and variables give as its version.
pub const AURORA_VERSION: &str = env!("CARGO_PKG_VERSION");

const OF_BINARY_LOG: [&str; 6] = [
    "log_bin",
    "server_id",
    "server_uuid",
    "gtid_mode",
    "gtid_executed",
    "gtid_purged",
];

static HOSTNAME: LazyLock<String> = LazyLock::new(host_name);

fn flag(is_on: bool) -> String {
    if is_on { "ON" } else { "OFF" }.to_owned()
}

impl Settings {
    /// The text of a variable that depends only on the settings.
    pub fn show_mysql(&self, variable: &SystemVariable) -> Result<String> {
        Ok(match variable.name {
            "aurora_replica_seed" => flag(self.mysql.is_replica_seed),
            "aurora_version" => AURORA_VERSION.to_owned(),
            name if name.starts_with("aurora_") => self.show(name)?,
            "version" => MYSQL_VERSION.to_owned(),
            "version_compile_machine" => std::env::consts::ARCH.to_owned(),
            "hostname" => HOSTNAME.to_string(),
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

    /// The value of any variable as `SHOW VARIABLES` gives it. `collation` finds that of the current database.
    pub fn mysql_value(
        &self,
        variable: &SystemVariable,
        is_global: bool,
        (db, host): (&Database, &dyn Host),
        collation: &dyn Fn() -> Result<Collation>,
    ) -> Result<String> {
        let remembered = |read: fn(&MySqlState) -> u64| {
            (self.session.as_ref()).map_or(0, |of| read(&of.mysql.lock()))
        };
        let engine = || db.cluster().or_sql().map(|of| of.engine());
        Ok(match (variable.name, self.server()) {
            (name, Some(server)) if OF_BINARY_LOG.contains(&name) => {
                server.log_variable(name, host)?
            }
            // The server has told the session its limit.
            ("max_allowed_packet", _) => self.show_mysql(variable)?,
            _ if is_global && !variable.is_global() => variable.default.to_owned(),
            ("aurora_server_id", _) => db.cluster().or_sql()?.instance().name().to_owned(),
            ("autocommit", _) => flag(remembered(|state| state.commits_by_hand.into()) == 0),
            ("bind_address", _) => {
                let transport = self.activity().and_then(|of| of.transport.get());
                transport.map_or_else(String::new, |of| of.server.ip().to_canonical().to_string())
            }
            ("collation_database", _) => collation()?.name().to_owned(),
            ("character_set_database", _) if self.mysql.file_charset.is_none() => {
                collation()?.charset().name().to_owned()
            }
            ("identity" | "last_insert_id", _) => {
                remembered(|state| state.last_insert_id).to_string()
            }
            ("warning_count", _) => remembered(|state| state.previous.warning_count).to_string(),
            ("error_count", _) => remembered(|state| state.previous.error_count()).to_string(),
            ("innodb_buffer_pool_size", _) => engine()?.cache_stats().bytes_max.to_string(),
            ("innodb_page_size", _) => engine()?.geometry().page_bytes.to_string(),
            ("pseudo_thread_id", _) => self.activity().map_or(0, |of| of.id).to_string(),
            ("timestamp", _) => {
                let us = wall_us();
                format!("{}.{:06}", us / 1_000_000, us % 1_000_000)
            }
            _ => self.show_mysql(variable)?,
        })
    }
}
