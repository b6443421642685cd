//! Makes vectors and headlines from documents, which are text or JSON.

use std::borrow::Cow;

use super::configuration::Configuration;
use super::vector::{POSITION_MAX, POSITIONS_MAX, Position, VectorBuilder};
use crate::error::{Error, Result, check_size};
use crate::interrupt::paced;
use crate::json::jsonb::{Jsonb, Node};
use crate::json::{reader, write_string};
use crate::value::Datum;

/// Numbers the words of one or more texts.
#[derive(Default)]
pub(super) struct Indexer<'a> {
    pub builder: VectorBuilder<'a>,
    position: u32,
}

impl<'a> Indexer<'a> {
    fn add(&mut self, lexeme: Cow<'a, str>) -> Result<()> {
        self.position = POSITION_MAX.min(self.position + 1);
        if lexeme.is_empty() {
            return Ok(());
        }
        let (new, known) = (
            Position {
                at: self.position,
                weight: 0,
            },
            self.builder.entry(lexeme)?,
        );
        // PostgreSQL keeps one position less than a vector can hold.
        if known.len() < POSITIONS_MAX - 1 && known.last() != Some(&new) {
            known.push(new);
        }
        Ok(())
    }

    pub fn read(&mut self, configuration: &Configuration, text: &'a str) -> Result<()> {
        configuration.each_lexeme(text, &mut |lexeme| self.add(lexeme))
    }
}

/// The tokens of valid JSON, each with the word by which a filter selects it. That is empty for punctuation and `null`.
fn json_tokens(mut rest: &str) -> impl Iterator<Item = Result<(&'static str, &str)>> {
    paced(std::iter::from_fn(move || {
        rest = rest.trim_ascii_start();
        let first = rest.bytes().next()?;
        let length = match first {
            b'{' | b'}' | b'[' | b']' | b',' | b':' => 1,
            b'"' => {
                let mut end = 1;
                while *rest.as_bytes().get(end)? != b'"' {
                    end += 1 + usize::from(rest.as_bytes()[end] == b'\\');
                }
                end + 1
            }
            _ => rest.find([',', '}', ']']).unwrap_or(rest.len()),
        };
        let token;
        (token, rest) = rest.split_at(length);
        let kind = match first {
            b'"' if rest.trim_ascii_start().starts_with(':') => "key",
            b'"' => "string",
            b't' | b'f' => "boolean",
            b'-' | b'0'..=b'9' => "numeric",
            _ => "",
        };
        Some((kind, token.trim_ascii_end()))
    }))
}

fn json_text(document: &Datum) -> Result<Cow<'_, str>> {
    match document {
        Datum::Jsonb(value) => value.text().map(Cow::Owned),
        _ => Ok(Cow::Borrowed(document.str())),
    }
}

/// The kinds of JSON tokens that a filter like `["key", "string"]` selects.
fn selected_kinds(filter: &Jsonb) -> Result<Vec<&'static str>> {
    const KINDS: [&str; 4] = ["string", "numeric", "boolean", "key"];
    let mut selected = Vec::new();
    for item in filter.as_items() {
        let name = match item.node() {
            Node::String(name) => name.to_ascii_lowercase(),
            _ => String::new(),
        };
        if name != "all" && !KINDS.contains(&name.as_str()) {
            return Err(Error::invalid_parameter("wrong flag in flag array")
                .with_hint("use \"string\", \"numeric\", \"boolean\", \"key\" or \"all\""));
        }
        selected = Vec::from_iter(
            KINDS
                .into_iter()
                .filter(|kind| name == "all" || name == *kind || selected.contains(kind)),
        );
    }
    Ok(selected)
}

/// `to_tsvector`. Without a filter, only the strings of a JSON document count.
pub(super) fn to_vector(
    configuration: &Configuration,
    document: &Datum,
    filter: Option<&Jsonb>,
) -> Result<Datum> {
    let mut indexer = Indexer::default();
    if let Datum::Text(text) = document {
        indexer.read(configuration, text)?;
        return indexer.builder.finish();
    }
    let kinds = filter.map_or(Ok(vec!["string"]), selected_kinds)?;
    for token in json_tokens(&json_text(document)?) {
        let (kind, token) = token?;
        if kinds.contains(&kind) {
            let text = if token.starts_with('"') {
                reader::unquote(token)?
            } else {
                Cow::Borrowed(token)
            };
            let mut has_lexeme = false;
            configuration.each_lexeme(&text, &mut |lexeme| {
                has_lexeme |= !lexeme.is_empty();
                indexer.add(Cow::Owned(lexeme.into_owned()))
            })?;
            // The gap keeps a phrase from matching across two values.
            indexer.position += u32::from(has_lexeme);
        }
    }
    indexer.builder.finish()
}

/// Replaces a text, or each string of a JSON document.
pub(super) fn map_strings(document: &Datum, map: &dyn Fn(&str) -> Result<String>) -> Result<Datum> {
    if let Datum::Text(text) = document {
        return map(text).map(Datum::text);
    }
    let mut out = String::new();
    for token in json_tokens(&json_text(document)?) {
        match token? {
            ("string", token) => write_string(&mut out, &map(&reader::unquote(token)?)?)?,
            (_, token) => out.push_str(token),
        }
        check_size(out.len())?;
    }
    match document {
        Datum::Jsonb(_) => reader::parse(&out).map(Datum::Jsonb),
        _ => Ok(Datum::Json(out.into())),
    }
}
