//! The statements on text search configurations and dictionaries, and their names in stored text.

use aurora_datum::Result;
use sqlparser::tokenizer::Token;

use crate::syntax::ObjectKind;
use crate::syntax::object_tree::Path;
use crate::syntax::reader::Reader;
use crate::syntax::stored::{edited, is_at};
use crate::syntax::type_marks::{mark_of, marked};

/// The functions whose first argument may be a configuration.
pub const CONFIGURED_FUNCTIONS: [&str; 8] = [
    "json_to_tsvector",
    "jsonb_to_tsvector",
    "phraseto_tsquery",
    "plainto_tsquery",
    "to_tsquery",
    "to_tsvector",
    "ts_headline",
    "websearch_to_tsquery",
];

/// An option and its value, which may be a qualified name or be missing.
pub type SearchOption = (String, Path);

#[derive(Debug)]
pub enum SearchAction {
    /// Changes the options of a dictionary.
    Options(Vec<SearchOption>),
    /// Changes the dictionaries of these kinds of tokens, or of all if none is named.
    Mapping(Vec<String>, MappingChange),
}

#[derive(Debug)]
pub enum MappingChange {
    Add(Vec<Path>),
    Set(Vec<Path>),
    Replace(Path, Path),
    Drop { is_optional: bool },
}

/// Replaces the literals that name configurations. `replace` gets and gives a name, and the OID in the literal's mark.
pub fn with_configurations(
    text: &str,
    replace: &dyn Fn(MarkedName) -> Option<MarkedName>,
) -> String {
    edited(text, |pieces, at| {
        let Token::SingleQuotedString(name) = &pieces[at].token else {
            return None;
        };
        let has =
            |offset: isize, words: &[&str]| is_at(pieces, at.checked_add_signed(offset), words);
        let is_argument = has(-2, &CONFIGURED_FUNCTIONS) && has(-1, &["("]) && has(1, &[","]);
        let is_cast =
            has(1, &["::", "as"]) && has(if has(3, &["."]) { 4 } else { 2 }, &["regconfig"]);
        let (name, oid) = (is_argument || is_cast)
            .then(|| replace((name.clone(), mark_of(&pieces[at]).map(|of| of.1))))??;
        let literal = format!("'{}'", name.replace('\'', "''"));
        Some((1, oid.map(|oid| marked(&literal, oid)).unwrap_or(literal)))
    })
}

type MarkedName = (String, Option<u32>);

impl Reader<'_> {
    pub(in crate::syntax) fn search_options(&mut self) -> Result<Vec<SearchOption>> {
        self.bracketed(|reader| {
            let (name, mut value) = (reader.name()?, Vec::new());
            while reader.take_token(if value.is_empty() {
                &Token::Eq
            } else {
                &Token::Period
            }) {
                value.push(reader.value()?);
            }
            Ok((name, value))
        })
    }

    pub(in crate::syntax) fn search_action(&mut self, kind: ObjectKind) -> Result<SearchAction> {
        if kind == ObjectKind::SearchDictionary {
            return self.search_options().map(SearchAction::Options);
        }
        let verb = self.expect_any(&["add", "alter", "drop"])?;
        self.expect_word("mapping")?;
        let is_optional = verb == "drop" && self.take("if exists");
        let kinds = self
            .read_after("for", |reader| reader.comma_separated(Self::name))?
            .unwrap_or_default();
        let replaced = if verb == "alter" {
            self.read_after("replace", Self::path)?
        } else {
            None
        };
        self.require(replaced.is_some() || !kinds.is_empty())?;
        if verb != "drop" {
            self.expect_word("with")?;
        }
        let change = match (verb, replaced) {
            (_, Some(old)) => MappingChange::Replace(old, self.path()?),
            ("add", _) => MappingChange::Add(self.comma_separated(Self::path)?),
            ("alter", _) => MappingChange::Set(self.comma_separated(Self::path)?),
            _ => MappingChange::Drop { is_optional },
        };
        Ok(SearchAction::Mapping(kinds, change))
    }
}
