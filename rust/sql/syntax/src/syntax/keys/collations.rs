//! CREATE COLLATION.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::tokenizer::Token;

use crate::error::{fail, repeated_option, syntax_error};
use crate::syntax::ObjectKind;
use crate::syntax::reader::Reader;
use crate::syntax::stored::{edited, is_at, path_at, pieces};

/// What a new collation is made from.
#[derive(Debug)]
pub enum CollationSource {
    Copy(Vec<String>),
    Locale {
        name: String,
        is_icu: bool,
        is_deterministic: bool,
    },
}

/// Whether a stored text has COLLATE with this name, in this schema or without one.
pub fn names_collation(text: &str, schema: &str, name: &str) -> bool {
    let pieces = pieces(text);
    let mut paths = (1..pieces.len())
        .filter(|at| is_at(&pieces, Some(at - 1), &["collate"]))
        .map(|at| path_at(&pieces, at));
    paths.any(|path| path == [name] || path == [schema, name])
}

/// Replaces the names after COLLATE in a stored text.
pub fn with_collations(text: &str, replace: &dyn Fn(&[String]) -> Option<String>) -> String {
    edited(text, |pieces, at| {
        let path = is_at(pieces, at.checked_sub(1), &["collate"]).then(|| path_at(pieces, at))?;
        Some(((2 * path.len()).checked_sub(1)?, replace(&path)?))
    })
}

impl Reader<'_> {
    pub(in crate::syntax) fn collation_source(&mut self) -> Result<CollationSource> {
        const OPTIONS: [&str; 6] = [
            "locale",
            "lc_collate",
            "lc_ctype",
            "provider",
            "deterministic",
            "version",
        ];
        if self.take("from") {
            return self
                .name_of(ObjectKind::Collation)
                .map(CollationSource::Copy);
        }
        let invalid = |message: String| fail(SqlState::INVALID_OBJECT_DEFINITION, message);
        let mut values: [Option<String>; 6] = Default::default();
        self.expect(&Token::LParen)?;
        loop {
            let option = self.name()?;
            if option == "rules" {
                return Err(Error::unsupported("a collation with RULES"));
            }
            let Some(at) = OPTIONS.iter().position(|known| *known == option) else {
                return syntax_error(format!("collation attribute \"{option}\" not recognized"));
            };
            let value = if self.take_token(&Token::Eq) {
                self.value()?
            } else {
                "true".to_owned()
            };
            if values[at].replace(value).is_some() {
                return repeated_option();
            }
            if !self.take_token(&Token::Comma) {
                break;
            }
        }
        self.expect(&Token::RParen)?;
        let [locale, order, classes, provider, deterministic, _] = values;
        let is_icu = match provider.map(|name| name.to_ascii_lowercase()).as_deref() {
            None | Some("libc") => false,
            Some("icu") => true,
            Some("builtin") => return Err(Error::unsupported("the collation provider builtin")),
            Some(other) => return invalid(format!("unrecognized collation provider: {other}")),
        };
        let is_deterministic = match deterministic
            .map(|word| word.to_ascii_lowercase())
            .as_deref()
        {
            None | Some("true" | "on" | "1") => true,
            Some("false" | "off" | "0") => false,
            Some(_) => {
                return syntax_error("deterministic requires a Boolean value");
            }
        };
        let name = match (locale, order, classes) {
            (Some(name), None, None) => name,
            (Some(_), ..) => return repeated_option(),
            (None, Some(order), Some(classes)) if !is_icu => {
                let differs = order.replace("POSIX", "C") != classes.replace("POSIX", "C");
                crate::syntax::refuse(&[(
                    differs,
                    "a collation whose LC_COLLATE and LC_CTYPE differ",
                )])?;
                order
            }
            _ => return invalid("parameter \"locale\" must be specified".to_owned()),
        };
        Ok(CollationSource::Locale {
            name,
            is_icu,
            is_deterministic,
        })
    }
}
