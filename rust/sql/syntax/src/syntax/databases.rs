//! The options of CREATE DATABASE.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::tokenizer::Token;

use super::reader::Reader;
use super::roles::{DatabaseLimits, RoleName};
use crate::error::{fail, repeated_option, syntax_error};

#[derive(Debug, Default)]
pub struct DatabaseOptions {
    pub owner: Option<RoleName>,
    pub template: Option<String>,
    pub icu_locale: Option<String>,
    /// The locales of the operating system for the order and for the case of letters.
    pub collate: Option<String>,
    pub ctype: Option<String>,
    pub limits: DatabaseLimits,
}

impl Reader<'_> {
    /// An option that describes what every database is has no place in the result.
    pub(super) fn database_options(&mut self) -> Result<DatabaseOptions> {
        let (mut options, mut seen) = (DatabaseOptions::default(), Vec::new());
        let (mut is_icu, mut locale) = (false, None);
        self.take("with");
        while !self.rest.is_empty() {
            if self.database_limit(&mut options.limits)? {
                continue;
            }
            let option = self.name()?;
            if seen.contains(&option) {
                return repeated_option();
            }
            seen.push(option.clone());
            self.take_token(&Token::Eq);
            if self.take("default") {
                continue;
            } else if option == "tablespace" {
                self.tablespace()?;
                continue;
            }
            let value = self.value()?;
            match (
                option.as_str(),
                value.to_ascii_lowercase().replace('-', "").as_str(),
            ) {
                ("owner", _) => options.owner = Some(RoleName::Named(value)),
                ("template", _) => options.template = Some(value),
                ("icu_locale", _) => options.icu_locale = Some(value),
                ("locale_provider", "icu") => is_icu = true,
                ("encoding", "utf8" | "unicode" | "6")
                | ("locale_provider", "libc")
                | ("strategy", "wal_log" | "file_copy")
                | ("collation_version", _) => {}
                ("locale", _) => locale = Some(value),
                ("lc_collate", _) => options.collate = Some(value),
                ("lc_ctype", _) => options.ctype = Some(value),
                ("icu_rules" | "builtin_locale", _) => {
                    return Err(Error::unsupported(format!("CREATE DATABASE with {option}")));
                }
                ("encoding" | "locale_provider" | "strategy" | "oid", _) => {
                    return Err(Error::unsupported(format!(
                        "CREATE DATABASE with {option} {value}"
                    )));
                }
                _ => {
                    return syntax_error(format!("option \"{option}\" not recognized"));
                }
            }
        }
        options.collate = options.collate.or(locale.clone());
        options.ctype = options.ctype.or(locale.clone());
        options.icu_locale = options.icu_locale.or(locale.filter(|_| is_icu));
        match (is_icu, options.icu_locale.is_some()) {
            (true, false) => fail(
                SqlState::INVALID_PARAMETER_VALUE,
                "ICU locale must be specified",
            ),
            (false, true) => fail(
                SqlState::INVALID_OBJECT_DEFINITION,
                "ICU locale cannot be specified unless locale provider is ICU",
            ),
            _ => Ok(options),
        }
    }
}
