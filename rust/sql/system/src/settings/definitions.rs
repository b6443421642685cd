//! Which settings there are, and which values they take. `definitions.txt` lists them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_syntax::error::fail;

use super::values::{format_number, on_or_off, parse_boolean, parse_number};

/// The settings that say who a session is. Changing them needs the catalog, and RESET ALL leaves them alone.
pub const IDENTITY: [&str; 2] = ["role", "session_authorization"];

/// The settings that only the members of `pg_read_all_settings` may read.
const RESTRICTED: &[&str] = &[
    "config_file",
    "data_directory",
    "dynamic_library_path",
    "extension_control_path",
    "external_pid_file",
    "hba_file",
    "ident_file",
    "jit_provider",
    "krb_server_keyfile",
    "log_directory",
    "log_filename",
    "oauth_validator_libraries",
    "primary_conninfo",
    "session_preload_libraries",
    "shared_preload_libraries",
    "ssl_ciphers",
    "ssl_dh_params_file",
    "ssl_groups",
    "ssl_max_protocol_version",
    "ssl_min_protocol_version",
    "ssl_passphrase_command",
    "ssl_tls13_ciphers",
    "unix_socket_directories",
];

pub(super) fn is_restricted(name: &str) -> bool {
    RESTRICTED.iter().any(|of| of.eq_ignore_ascii_case(name))
}

/// A setting. The texts are those of `pg_settings`.
pub struct Definition {
    pub name: &'static str,
    pub category: &'static str,
    pub context: &'static str,
    pub ty: &'static str,
    /// Empty if it has none.
    pub unit: &'static str,
    pub description: &'static str,
    default: &'static str,
    /// The two bounds of a number or the values of an enum, separated by commas.
    allowed: &'static str,
    /// Whether only the default is implemented.
    is_fixed: bool,
}

/// By name in lower case.
static ALL: LazyLock<BTreeMap<String, Definition>> = LazyLock::new(|| {
    let (mut all, mut category) = (BTreeMap::new(), "");
    for line in include_str!("definitions.txt").lines() {
        if let Some(heading) = line.strip_prefix('[') {
            category = heading.trim_end_matches(']');
        } else if !line.is_empty() && !line.starts_with('#') {
            let definition = Definition::parse(line, category);
            all.insert(definition.name.to_ascii_lowercase(), definition);
        }
    }
    all
});

/// The name of a setting as PostgreSQL spells it.
pub fn canonical_name(name: &str) -> Result<&'static str> {
    Definition::named(name).map(|definition| definition.name)
}

impl Definition {
    fn parse(line: &'static str, category: &'static str) -> Definition {
        let mut cells = line.split('|').map(str::trim);
        let [name, context, ty, default, allowed, description] =
            std::array::from_fn(|_| cells.next().unwrap_or_default());
        let (ty, unit) = ty.split_once(' ').unwrap_or((ty, ""));
        let is_fixed = context.ends_with(" fixed");
        Definition {
            name,
            category,
            context: context.trim_end_matches(" fixed"),
            ty,
            unit,
            description: match description {
                "" if is_fixed => "Only its default is supported.",
                "" => "It has no effect.",
                written => written,
            },
            default,
            allowed,
            is_fixed,
        }
    }

    pub fn named(name: &str) -> Result<&'static Definition> {
        ALL.get(&name.to_ascii_lowercase()).ok_or_else(|| {
            let message = format!("unrecognized configuration parameter \"{name}\"");
            Error::new(SqlState::UNDEFINED_OBJECT, message)
                .with_hint("SHOW ALL lists the parameters")
        })
    }

    /// Those that `SHOW ALL` lists, by name.
    pub fn listed() -> impl Iterator<Item = &'static Definition> {
        ALL.values().filter(|of| of.category != "Unlisted")
    }

    /// The same for a user who may read every setting, or who may not.
    pub fn listed_for(reads_all: bool) -> impl Iterator<Item = &'static Definition> {
        Definition::listed().filter(move |of| reads_all || !is_restricted(of.name))
    }

    pub fn needs_superuser(&self) -> bool {
        self.context.starts_with("superuser")
    }

    /// The least and the greatest value of a number.
    pub fn bounds(&self) -> Option<(&'static str, &'static str)> {
        self.allowed.split_once(',').filter(|_| self.ty != "enum")
    }

    /// The values of an enum.
    pub fn choices(&self) -> Option<std::str::Split<'static, char>> {
        (self.ty == "enum").then(|| self.allowed.split(','))
    }

    /// The default as `SHOW` gives it.
    pub(super) fn default_text(&self) -> String {
        self.normalized(self.default)
            .unwrap_or_else(|_| self.default.to_owned())
    }

    /// A duration or a size as a bare number of the setting's unit. Any other text stays as it is.
    pub fn in_unit(&self, text: String) -> String {
        let number = parse_number(&text, self.unit).filter(|_| !self.unit.is_empty());
        number.map_or(text, |number| number.to_string())
    }

    /// Checks that a session can give it this value. Returns the value as `SHOW` gives it.
    pub(super) fn checked(&self, value: &str) -> Result<String> {
        let name = self.name;
        let obstacle = match self.context {
            "user" | "superuser" => None,
            "postmaster" => Some("changed without restarting the server"),
            "sighup" => Some("changed now"),
            "internal" => Some("changed"),
            _ => Some("set after connection start"),
        };
        // Some clients state the presets that they expect.
        let is_default = || {
            self.normalized(value)
                .is_ok_and(|value| value.eq_ignore_ascii_case(&self.default_text()))
        };
        match obstacle {
            Some(_) if self.context == "internal" && is_default() => Ok(self.default_text()),
            Some(obstacle) => fail(
                SqlState::CANT_CHANGE_RUNTIME_PARAM,
                format!("parameter \"{name}\" cannot be {obstacle}"),
            ),
            None if self.is_fixed && !is_default() && !self.is_implemented(value) => {
                self.normalized(value)?;
                let error =
                    Error::unsupported(format!("the value \"{value}\" of parameter \"{name}\""));
                Err(match name.starts_with("lc_") {
                    true => error.with_hint("use C, C.UTF-8 or en_US.UTF-8"),
                    false => error.with_hint(format!("its only value is \"{}\"", self.default)),
                })
            }
            None => self.normalized(value),
        }
    }

    /// Whether a fixed setting takes this value besides its default.
    fn is_implemented(&self, value: &str) -> bool {
        match (self.name, &*value.to_ascii_lowercase()) {
            ("default_tablespace", "pg_default") | ("backslash_quote", "on") => true,
            (
                name,
                "" | "posix" | "c.utf8" | "c.utf-8" | "en_us" | "en_us.utf8" | "en_us.utf-8",
            ) => name.starts_with("lc_"),
            _ => false,
        }
    }

    fn normalized(&self, value: &str) -> Result<String> {
        let lower = value.to_ascii_lowercase();
        let switch = parse_boolean(&lower).map(on_or_off);
        let word = match (self.ty, self.name, &*lower) {
            ("string", ..) => return Ok(value.to_owned()),
            ("integer" | "real", ..) => return self.number(value),
            ("bool", ..) => switch.ok_or_else(|| self.invalid(value, "on or off"))?,
            (_, "aurora_parallel_query", "auto") => "on",
            (_, "client_min_messages", "info") => "info",
            (_, "client_min_messages", "fatal" | "panic") => "error",
            (.., "debug") if self.allowed.contains("debug2") => "debug2",
            _ => (self.allowed.split(','))
                .find(|known| *known == lower || Some(*known) == switch)
                .ok_or_else(|| self.invalid(value, &self.allowed.replace(',', " or ")))?,
        };
        Ok(word.to_owned())
    }

    fn number(&self, text: &str) -> Result<String> {
        let (name, unit) = (self.name, self.unit);
        let expected = match unit {
            "" => "a number",
            "ms" | "s" | "min" => "a duration such as '5s'",
            _ => "a size such as '512MB'",
        };
        let exact = parse_number(text, unit).ok_or_else(|| self.invalid(text, expected))?;
        let number = if self.ty == "real" {
            exact
        } else {
            exact.round_ties_even()
        };
        let (min, max) = self.bounds().unwrap_or_default();
        if (min.parse().unwrap_or(f64::MIN)..=max.parse().unwrap_or(f64::MAX)).contains(&number) {
            return Ok(format_number(number, unit));
        }
        let given = format!("{number} {unit}");
        let message = format!(
            "{} is outside the valid range for parameter \"{name}\" ({min} .. {max})",
            given.trim_end()
        );
        fail(SqlState::INVALID_PARAMETER_VALUE, message)
    }

    pub(super) fn invalid(&self, value: &str, expected: &str) -> Error {
        let message = format!("invalid value for parameter \"{}\": \"{value}\"", self.name);
        Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
            .with_hint(format!("expected {expected}"))
    }
}
