//! Configurations, which say what dictionaries read each kind of token.

use std::borrow::Cow;
use std::sync::LazyLock;

use super::dictionary::{Dictionary, Language};
use super::tokens::{Kind, TOKEN_KINDS, Tokens};
use super::vector::LEXEME_BYTES_MAX;
use crate::comparison::{equal_by, ordered_by};
use crate::error::{Error, Result};
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::custom::CustomValue;

/// A configuration with the definitions of its dictionaries.
///
/// A `regconfig` has only an OID, and functions cannot read the catalog. So for a configuration that a user has created,
/// the binder passes a value of this type in its place.
#[derive(Clone, Debug)]
pub struct Configuration {
    /// Its name, which is only shown.
    pub name: String,
    /// For each of [`TOKEN_KINDS`], the dictionaries in the order in which they are asked.
    pub mapping: Vec<Vec<Dictionary>>,
}

/// A configuration in `pg_catalog`, and the dictionary that comes with it. Both have PostgreSQL's OIDs.
pub struct BuiltIn {
    /// The OID of the configuration.
    pub oid: u32,
    /// The configuration.
    pub configuration: Configuration,
    /// The OID of the dictionary.
    pub dictionary_oid: u32,
    /// The dictionary.
    pub dictionary: Dictionary,
}

const SIMPLE: Dictionary = Dictionary::Simple {
    stop_words: None,
    accepts: true,
};

impl BuiltIn {
    /// `simple` and the languages, in the order of their OIDs.
    pub fn all() -> &'static [BuiltIn] {
        static ALL: LazyLock<Vec<BuiltIn>> = LazyLock::new(|| {
            let stemmer = |language: Language| Dictionary::Snowball {
                language,
                stop_words: language.stop_list().map(|_| language),
            };
            let languages = Language::all().map(|of| {
                let oid = 13_152 + 2 * u32::from(of.0);
                let for_ascii = if matches!(of.name(), "hindi" | "russian") {
                    Language::ENGLISH
                } else {
                    of
                };
                BuiltIn::new(of.name(), [oid, oid - 1], stemmer(of), stemmer(for_ascii))
            });
            std::iter::once(BuiltIn::new("simple", [3748, 3765], SIMPLE, SIMPLE))
                .chain(languages)
                .collect()
        });
        &ALL
    }

    fn new(
        name: &str,
        [oid, dictionary_oid]: [u32; 2],
        dictionary: Dictionary,
        for_ascii: Dictionary,
    ) -> BuiltIn {
        let mapping = TOKEN_KINDS.iter().map(|(alias, _)| match *alias {
            "blank" | "tag" | "protocol" | "entity" => Vec::new(),
            "asciiword" | "asciihword" | "hword_asciipart" => vec![for_ascii],
            "word" | "hword" | "hword_part" => vec![dictionary],
            _ => vec![SIMPLE],
        });
        let configuration = Configuration {
            name: name.to_owned(),
            mapping: mapping.collect(),
        };
        BuiltIn {
            oid,
            configuration,
            dictionary_oid,
            dictionary,
        }
    }

    /// The one with a name like `english` or `pg_catalog.english`.
    pub fn named(name: &str) -> Option<&'static BuiltIn> {
        let name = name.strip_prefix("pg_catalog.").unwrap_or(name);
        BuiltIn::all()
            .iter()
            .find(|of| of.configuration.name.eq_ignore_ascii_case(name))
    }

    /// Its `regconfig`.
    pub fn value(&self) -> Datum {
        Datum::label(self.oid.into(), self.configuration.name.clone())
    }
}

impl Configuration {
    /// The configuration that a `regconfig` argument stands for. `None` for a value of another type.
    pub(super) fn of(value: &Datum) -> Option<Result<&Configuration>> {
        let Datum::Label(label) = value else {
            return value.downcast().map(Ok);
        };
        let found = BuiltIn::all()
            .iter()
            .find(|of| i64::from(of.oid) == label.number);
        Some(found.map(|of| &of.configuration).ok_or_else(|| {
            Error::unsupported(format_args!("choosing the text search configuration {} by a column's value here", label.text))
                .with_hint("in an index or a generated column, name a configuration that is not built in with a constant")
        }))
    }

    /// The mapping as an index or a generated column stores it.
    pub fn stored(&self) -> Vec<Vec<String>> {
        self.mapping
            .iter()
            .map(|list| list.iter().map(Dictionary::to_string).collect())
            .collect()
    }

    /// The reverse of [`Configuration::stored`].
    pub fn from_stored(stored: &[Vec<String>]) -> Option<Configuration> {
        let lists = stored
            .iter()
            .map(|list| list.iter().map(|text| Dictionary::parse(text)).collect());
        Some(Configuration {
            name: String::new(),
            mapping: lists.collect::<Option<_>>()?,
        })
    }

    /// `None` if the token is ignored. A stop word has an empty lexeme, and takes up a position.
    pub(super) fn lexeme<'a>(&self, kind: Kind, token: &'a str) -> Result<Option<Cow<'a, str>>> {
        match self.mapping.get(kind as usize) {
            Some(dictionaries) if token.len() <= LEXEME_BYTES_MAX => ask(dictionaries, token),
            _ => Ok(None),
        }
    }

    /// Visits the lexeme at each position of a document.
    pub(super) fn each_lexeme<'a>(
        &self,
        text: &'a str,
        visit: &mut dyn FnMut(Cow<'a, str>) -> Result<()>,
    ) -> Result<()> {
        for token in Tokens::new(text) {
            let (kind, token) = token?;
            if let Some(lexeme) = self.lexeme(kind, token)? {
                visit(lexeme)?;
            }
        }
        Ok(())
    }
}

fn ask<'a>(dictionaries: &[Dictionary], token: &'a str) -> Result<Option<Cow<'a, str>>> {
    for (at, dictionary) in dictionaries.iter().enumerate() {
        match dictionary.lexeme(token)? {
            Some(bare) if *dictionary == Dictionary::Unaccent => {
                return Ok(ask(&dictionaries[at + 1..], &bare)?
                    .map(|lexeme| Cow::Owned(lexeme.into_owned())));
            }
            Some(lexeme) => return Ok(Some(lexeme)),
            None => {}
        }
    }
    Ok(None)
}

impl CustomValue for Configuration {
    fn ty(&self) -> Type {
        Type::RegConfig
    }

    fn text(&self, _: &Context) -> Result<String> {
        Ok(self.name.clone())
    }

    fn sort_key(&self, _: &mut Vec<u8>) -> Result<()> {
        Err(Error::unsupported(
            "a key on the definition of a text search configuration",
        ))
    }
}

equal_by!(Configuration, mapping);
ordered_by!(Configuration, mapping);
