//! `JSON_TABLE`. The parser of queries sees a function whose second argument is the text of the path and the columns.

use aurora_datum::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::ddl::{ColumnDefinition, Words};
use super::session_reader::{count_until, text_of};
use crate::syntax::reader::Reader;
use crate::syntax::tokens::is_word;
use crate::syntax::{refuse, unexpected};

pub const FUNCTION: &str = "json table";

/// As in MySQL.
const DEPTH_MAX: usize = 16;

/// A definition is a flat list of these.
pub enum Part {
    /// Begins the columns for each value at a path.
    Nested(String),
    End,
    Ordinality(String),
    Exists(ColumnDefinition, String),
    Value {
        column: ColumnDefinition,
        path: String,
        on_empty: Fallback,
        on_error: Fallback,
    },
}

pub enum Fallback {
    Null,
    Error,
    /// A text of JSON.
    Default(String),
}

pub(super) fn respell(text: &str, tokens: &mut Vec<TokenWithSpan>) -> Result<()> {
    for at in (0..tokens.len()).rev() {
        if !is_word(&tokens[at], "json_table")
            || tokens
                .get(at + 1)
                .is_none_or(|next| next.token != Token::LParen)
        {
            continue;
        }
        let close = at + 1 + count_until(&tokens[at + 1..], |_| true);
        let start = at + 3 + count_until(&tokens[at + 2..close], |next| next.token == Token::Comma);
        if start >= close {
            return Err(unexpected(text, tokens.get(close)));
        }
        tokens[at].token = Token::make_word(FUNCTION, Some('`'));
        tokens[start].token = Token::SingleQuotedString(text_of(text, &tokens[start..close]));
        tokens.drain(start + 1..close);
    }
    Ok(())
}

pub fn parse_definition(text: &str) -> Result<Vec<Part>> {
    let (tokens, mut parts) = (super::tokens(text)?, Vec::new());
    let mut words = Words(Reader::new(text, &tokens));
    nested(&mut words, &mut parts, 0)?;
    words.check_finished().map(|()| parts)
}

fn string(words: &mut Words<'_>) -> Result<String> {
    words.take_any(&["_utf8mb4", "_utf8mb3"]);
    words.string()
}

fn nested(words: &mut Words<'_>, parts: &mut Vec<Part>, depth: usize) -> Result<()> {
    refuse(&[(
        depth > DEPTH_MAX,
        "JSON_TABLE with more than 16 levels of NESTED PATH",
    )])?;
    parts.push(Part::Nested(string(words)?));
    words.expect_word("columns")?;
    words.enclosed(|words| {
        let has_path = words
            .rest
            .get(1)
            .is_some_and(|next| matches!(next.token, Token::SingleQuotedString(_)));
        match words.take("nested path") || has_path && words.take("nested") {
            true => nested(words, parts, depth + 1),
            false => column(words).map(|part| parts.push(part)),
        }
    })?;
    parts.push(Part::End);
    Ok(())
}

fn column(words: &mut Words<'_>) -> Result<Part> {
    let name = words.identifier()?;
    if words.take("for ordinality") {
        return Ok(Part::Ordinality(name));
    }
    let column = words.data_type(name)?;
    if words.expect_any(&["exists path", "path"])? != "path" {
        return Ok(Part::Exists(column, string(words)?));
    }
    let (path, mut on_empty, mut on_error) = (string(words)?, Fallback::Null, Fallback::Null);
    while let Some(word) = words.take_any(&["null", "error", "default"]) {
        let fallback = match word {
            "null" => Fallback::Null,
            "error" => Fallback::Error,
            _ => Fallback::Default(string(words)?),
        };
        *words.expect_choice([("on empty", &mut on_empty), ("on error", &mut on_error)])? =
            fallback;
    }
    Ok(Part::Value {
        column,
        path,
        on_empty,
        on_error,
    })
}
