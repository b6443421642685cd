//! Checks the new value of a system variable, and acts on it.

use std::time::Duration;

use aurora_datum::{Datum, Error, Result, SqlMode, SqlState, Zone};
use aurora_engine::Isolation;
use aurora_sql_catalog::mysql::{Charset, Collation};

use super::variables::{Access, Kind, SystemVariable};
use crate::settings::{Modes, Settings};

fn refusal(number: u16, message: String) -> Error {
    Error::new(SqlState::INVALID_PARAMETER_VALUE, message).mysql(number)
}

fn wrong_value(name: &str, value: &str) -> Error {
    refusal(
        1231,
        format!("Variable '{name}' can't be set to the value of '{value}'"),
    )
}

impl SystemVariable {
    /// The text that `SHOW VARIABLES` gives after `SET` has assigned a value. Without one, it is the default.
    pub fn checked(&self, value: Option<&Datum>) -> Result<String> {
        let name = self.name;
        if self.access == Access::Global {
            let message =
                format!("Variable '{name}' is a GLOBAL variable, and a session cannot set it");
            return Err(refusal(1229, message));
        } else if matches!(self.access, Access::Constant | Access::GlobalConstant) {
            let message = format!("Variable '{name}' is a read only variable");
            return Err(refusal(1238, message));
        }
        let Some(value) = value else {
            return Ok(self.default.to_owned());
        };
        let shown = value.to_text(&aurora_datum::Context::default());
        let wrong = || wrong_value(name, shown.as_deref().unwrap_or("NULL"));
        let text = match (self.kind, value, shown.clone().unwrap_or_default()) {
            (Kind::OptionalText, Datum::Null, _) => String::new(),
            (Kind::Flag | Kind::Text, Datum::Null, _) => return Err(wrong()),
            (Kind::Flag, Datum::Int(_) | Datum::Text(_), text) => match &*text.to_ascii_uppercase()
            {
                "1" | "ON" | "TRUE" => "ON".to_owned(),
                "0" | "OFF" | "FALSE" => "OFF".to_owned(),
                _ => return Err(wrong()),
            },
            (Kind::Number(least, most), Datum::Int(_) | Datum::Numeric(_), text) => {
                let number = text
                    .parse::<i128>()
                    .ok()
                    .filter(|number| (i128::from(least)..=i128::from(most)).contains(number));
                number.ok_or_else(wrong)?.to_string()
            }
            (Kind::Real, Datum::Int(_) | Datum::Numeric(_) | Datum::Float8(_), text) => {
                let number = text.parse::<f64>().ok().filter(|number| *number >= 0.0);
                format!("{:.6}", number.ok_or_else(wrong)?)
            }
            (_, Datum::Int(bits @ 0..), _) if name == "sql_mode" => {
                SqlMode(bits.cast_unsigned()).to_string()
            }
            (Kind::Text | Kind::OptionalText, _, text) => text,
            _ => {
                let message = format!("Incorrect argument type to variable '{name}'");
                return Err(refusal(1232, message));
            }
        };
        match self.access {
            Access::Fixed if text.eq_ignore_ascii_case(self.default) => Ok(self.default.to_owned()),
            Access::Fixed => Err(Error::unsupported(format!(
                "a value of {name} other than {}",
                self.default
            ))),
            _ => Ok(text),
        }
    }
}

impl Modes {
    /// Returns `None` if no isolation level has this name.
    pub fn set_mysql_level(&mut self, name: &str) -> Option<()> {
        self.set_level(&name.to_ascii_lowercase().replace('-', " "))?;
        let level = std::mem::replace(&mut self.isolation, Isolation::ReadCommitted);
        self.locks_ranges = level != Isolation::ReadCommitted;
        self.keeps_snapshot = self.locks_ranges;
        self.locks_all_reads = level == Isolation::Serializable;
        Some(())
    }

    /// Assigns a checked value to `transaction_isolation` or `transaction_read_only`.
    pub fn set_mysql(&mut self, name: &str, text: &str) -> Result<()> {
        match name {
            "transaction_isolation" => self
                .set_mysql_level(text)
                .ok_or_else(|| wrong_value(name, text))?,
            _ => self.read_only = text == "ON",
        }
        Ok(())
    }
}

impl Settings {
    /// Assigns a value that [`SystemVariable::checked`] has given.
    pub fn set_mysql(&mut self, name: &str, mut text: String) -> Result<()> {
        let (is_on, number) = (text == "ON", text.parse().unwrap_or(0));
        match name {
            "aurora_replica_seed" => self.mysql.is_replica_seed = is_on,
            _ if name.starts_with("aurora_") => return self.set(name, Some(&text)),
            "transaction_isolation" | "transaction_read_only" => {
                return self.default_modes.set_mysql(name, &text);
            }
            "information_schema_stats_expiry" => {
                self.mysql.wants_exact_copy = number == 0;
                self.mysql.has_copied_accounts = std::sync::Arc::default();
            }
            "foreign_key_checks" => self.mysql.foreign_key_checks = is_on,
            "sql_select_limit" => {
                self.mysql.select_limit = (number < u64::MAX).then_some(number as usize)
            }
            "group_concat_max_len" => {
                self.mysql.concatenation_bytes_max = number.max(4) as usize;
                text = number.max(4).to_string();
            }
            "cte_max_recursion_depth" => self.mysql.recursion_rounds_max = number,
            "character_set_database" => {
                self.mysql.file_charset = Some(text.to_ascii_lowercase().into())
            }
            "sql_generate_invisible_primary_key" => self.mysql.generates_primary_key = is_on,
            "sql_require_primary_key" => self.mysql.requires_primary_key = is_on,
            "sql_notes" => self.mysql.keeps_notes = is_on,
            "lock_wait_timeout" => self.mysql.table_lock_timeout = Duration::from_secs(number),
            "innodb_lock_wait_timeout" => self.lock_timeout = Some(Duration::from_secs(number)),
            "wait_timeout" => self.mysql.idle_timeout = Some(Duration::from_secs(number)),
            "max_execution_time" => {
                self.mysql.query_timeout = (number > 0).then(|| Duration::from_millis(number));
            }
            "time_zone" => (self.zone, text) = zone(&text)?,
            "sql_mode" => {
                let mode = SqlMode::parse(&text).map_err(|unknown| wrong_value(name, unknown))?;
                text = mode.to_string();
                self.mysql.no_auto_value_on_zero = mode.has(SqlMode::NO_AUTO_VALUE_ON_ZERO);
                self.mysql.is_strict = mode.has(SqlMode::STRICT);
                std::sync::Arc::make_mut(&mut self.path).sql_mode = mode;
            }
            "character_set_client" => {
                self.mysql.client_charset = charset(&text)?;
                text = self.mysql.client_charset.name().to_owned();
            }
            "character_set_results" => {
                self.mysql.results_charset =
                    (!text.is_empty()).then(|| charset(&text)).transpose()?;
                self.mysql.has_wanted_exact_text |=
                    self.mysql.results_charset == Some(Charset::Binary);
                text = self
                    .mysql
                    .results_charset
                    .map_or("", Charset::name)
                    .to_owned();
            }
            "character_set_connection" => {
                return self.set_mysql(
                    "collation_connection",
                    charset(&text)?.default_collation().into(),
                );
            }
            "character_set_server" => {
                return self.set_mysql(
                    "collation_server",
                    charset(&text)?.default_collation().into(),
                );
            }
            "collation_server" => {
                let collation = collation(&text)?;
                text = collation.into();
                self.set_other("character_set_server", collation.charset().name())?;
            }
            "collation_connection" => {
                let collation = collation(&text)?;
                std::sync::Arc::make_mut(&mut self.path).collation = collation;
                text = collation.into();
                self.set_other("character_set_connection", collation.charset().name())?;
            }
            _ => {}
        }
        self.set_other(name, &text)
    }
}

/// The zone, and its name as MySQL shows it.
fn zone(text: &str) -> Result<(Zone, String)> {
    const MINUTES_MAX: u32 = 14 * 60;
    let offset = || {
        let (sign, rest) = text.split_at_checked(1)?;
        let (hours, minutes) = rest.split_once(':')?;
        let (hours, minutes) = (hours.parse::<u8>().ok()?, minutes.parse::<u8>().ok()?);
        let (total, is_east) = (u32::from(hours) * 60 + u32::from(minutes), sign == "+");
        let is_valid = minutes < 60 && total < MINUTES_MAX + u32::from(is_east);
        // A POSIX rule counts the hours west of UTC.
        let rule = format!(
            "<{sign}{hours:02}{minutes:02}>{}{hours}:{minutes:02}",
            if is_east { '-' } else { '+' }
        );
        let zone = Zone::named(&rule).ok().filter(|_| is_valid)?;
        Some((zone, format!("{sign}{hours:02}:{minutes:02}")))
    };
    // Digits would be read as hours or as a POSIX rule.
    let is_name = text.contains('/') || !text.contains(|c: char| c.is_ascii_digit());
    let found = match text {
        _ if text.eq_ignore_ascii_case("system") => Some((Zone::utc(), "SYSTEM".to_owned())),
        _ if text.starts_with(['+', '-']) => offset(),
        _ => Zone::named(text)
            .ok()
            .filter(|_| is_name)
            .map(|zone| (zone, text.to_owned())),
    };
    found.ok_or_else(|| refusal(1298, format!("Unknown or incorrect time zone: '{text}'")))
}

fn collation(text: &str) -> Result<Collation> {
    let found = Collation::named(text).or_else(|| Collation::with_id(text.parse().ok()?));
    found.ok_or_else(|| {
        refusal(
            1273,
            format!("Unknown collation: '{text}'; SHOW COLLATION lists the known ones"),
        )
    })
}

fn charset(name: &str) -> Result<Charset> {
    let numbered = || Collation::with_id(name.parse().ok()?).map(Collation::charset);
    Charset::named(name).or_else(numbered).ok_or_else(|| {
        refusal(
            1115,
            format!("Unknown or unsupported character set: '{name}'; use utf8mb4"),
        )
    })
}
