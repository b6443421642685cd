//! Checks the new value of a system variable, and acts on it.

use std::time::Duration;

use aurora_datum::{Datum, Error, Result, SqlMode, SqlState, Zone};
use aurora_engine::Isolation;

use super::variables::{Access, Kind, SystemVariable};
use crate::settings::{Modes, Settings};

/// The character sets of connections, with their default collations.
const CHARSETS: [(&str, &str); 4] = [
    ("utf8mb4", "utf8mb4_0900_ai_ci"),
    ("utf8mb3", "utf8mb3_general_ci"),
    ("latin1", "latin1_swedish_ci"),
    ("ascii", "ascii_general_ci"),
];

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
        if self.is_global() {
            let message = format!("Variable '{name}' is a read only variable");
            return Err(refusal(1238, message));
        }
        let Some(value) = value else {
            return Ok(self.default.to_owned());
        };
        let shown = value.to_text(&aurora_datum::Context::default());
        let wrong = || wrong_value(name, shown.as_deref().unwrap_or("NULL"));
        let text = match (self.kind, value, shown.clone().unwrap_or_default()) {
            (_, Datum::Null, _) if name == "character_set_results" => String::new(),
            (Kind::Flag | Kind::Text, Datum::Null, _) => return Err(wrong()),
            (Kind::Flag, Datum::Int(_) | Datum::Text(_), text) => match &*text.to_ascii_uppercase()
            {
                "1" | "ON" | "TRUE" => "ON".to_owned(),
                "0" | "OFF" | "FALSE" => "OFF".to_owned(),
                _ => return Err(wrong()),
            },
            (Kind::Number(least, most), Datum::Int(_) | Datum::Numeric(_), text) => {
                let number = text
                    .parse()
                    .ok()
                    .filter(|number| (least..=most).contains(number));
                number.ok_or_else(wrong)?.to_string()
            }
            (Kind::Text, _, text) => text,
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
        self.keeps_snapshot = self.isolation == Isolation::Snapshot;
        if self.keeps_snapshot {
            self.isolation = Isolation::ReadCommitted;
        }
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
            _ if name.starts_with("aurora_") => return self.set(name, Some(&text)),
            "transaction_isolation" | "transaction_read_only" => {
                return self.default_modes.set_mysql(name, &text);
            }
            "foreign_key_checks" => self.mysql.foreign_key_checks = is_on,
            "sql_select_limit" => {
                self.mysql.select_limit = (number < u64::MAX).then_some(number as usize)
            }
            "character_set_database" => {
                self.mysql.file_charset = Some(text.to_ascii_lowercase().into())
            }
            "sql_notes" => self.mysql.keeps_notes = is_on,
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
                text = charset(&text)?.0.to_owned();
                self.mysql.reads_latin1 = text == "latin1";
            }
            "character_set_results" => {
                text.make_ascii_lowercase();
                if !["", "binary"].contains(&&*text) {
                    text = charset(&text)?.0.to_owned();
                }
                self.mysql.writes_latin1 = text == "latin1";
            }
            "character_set_connection" => {
                return self.set_mysql("collation_connection", charset(&text)?.1.to_owned());
            }
            "collation_connection" => {
                text = text.to_ascii_lowercase().replace("utf8_", "utf8mb3_");
                self.set_other("character_set_connection", charset_of(&text)?)?;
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

fn charset(name: &str) -> Result<(&'static str, &'static str)> {
    let name = if name.eq_ignore_ascii_case("utf8") {
        "utf8mb3"
    } else {
        name
    };
    let found = CHARSETS
        .into_iter()
        .find(|(known, _)| known.eq_ignore_ascii_case(name));
    found.ok_or_else(|| {
        refusal(
            1115,
            format!("Unknown or unsupported character set: '{name}'; use utf8mb4"),
        )
    })
}

/// The character set of a collation. Literals always compare without regard to case, so no other kind is accepted.
fn charset_of(collation: &str) -> Result<&'static str> {
    let parts = collation.split_once('_');
    match parts.and_then(|(prefix, rest)| Some((charset(prefix).ok()?.0, rest))) {
        Some((
            name,
            "0900_ai_ci" | "general_ci" | "unicode_ci" | "unicode_520_ci" | "swedish_ci",
        )) => Ok(name),
        Some(_) => Err(Error::unsupported(format!(
            "the collation {collation} for a connection"
        ))),
        None => Err(refusal(1273, format!("Unknown collation: '{collation}'"))),
    }
}
