//! SQL text that is stored. It names columns and sequences by number, so that they can be renamed.

use aurora_datum::{Result, Type, quoted};
use sqlparser::ast;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Location, Token, Tokenizer};

use super::dialect::Postgres;
use crate::recurse;

/// A token with its text and the white space after it.
pub(super) struct Piece<'t> {
    pub token: Token,
    pub text: &'t str,
}

impl Piece<'_> {
    fn is(&self, wanted: &str) -> bool {
        match &self.token {
            // A comment may follow it.
            Token::Word(word) if word.quote_style.is_none() => {
                word.value.eq_ignore_ascii_case(wanted)
            }
            _ => self.text.trim_end().eq_ignore_ascii_case(wanted),
        }
    }

    /// The name that it stands for, if it is a word.
    pub fn name(&self) -> Option<String> {
        match &self.token {
            Token::Word(word) if word.quote_style.is_some() => Some(word.value.clone()),
            Token::Word(word) => Some(word.value.to_ascii_lowercase()),
            _ => None,
        }
    }
}

pub(super) fn pieces(text: &str) -> Vec<Piece<'_>> {
    let mut tokens = Tokenizer::new(&Postgres, text)
        .tokenize_with_location()
        .unwrap_or_default();
    tokens.retain(|token| !matches!(token.token, Token::Whitespace(_)));
    let (mut starts, mut at) = (Vec::new(), Location::new(1, 1));
    for (offset, char) in text.char_indices() {
        if tokens
            .get(starts.len())
            .is_some_and(|next| next.span.start == at)
        {
            starts.push(offset);
        }
        at = if char == '\n' {
            Location::new(at.line + 1, 1)
        } else {
            Location::new(at.line, at.column + 1)
        };
    }
    starts.push(text.len());
    let piece = |(token, ends): (sqlparser::tokenizer::TokenWithSpan, &[usize])| Piece {
        token: token.token,
        text: &text[ends[0]..ends[1]],
    };
    tokens
        .into_iter()
        .zip(starts.windows(2))
        .map(piece)
        .collect()
}

/// `replace` gets the pieces and a position, and may give the number of pieces that a new text replaces there.
pub(super) fn edited(
    text: &str,
    mut replace: impl FnMut(&[Piece<'_>], usize) -> Option<(usize, String)>,
) -> String {
    let (pieces, mut out, mut at) = (pieces(text), String::new(), 0);
    while at < pieces.len() {
        match replace(&pieces, at) {
            Some((count, new)) => {
                at += count;
                let last = pieces[at - 1].text;
                out.extend([&new, &last[last.trim_end().len()..]]);
            }
            None => {
                out.push_str(pieces[at].text);
                at += 1;
            }
        }
    }
    out
}

pub(super) fn is_at(pieces: &[Piece<'_>], at: Option<usize>, words: &[&str]) -> bool {
    at.and_then(|at| pieces.get(at))
        .is_some_and(|piece| words.iter().any(|word| piece.is(word)))
}

pub(super) fn joined(pieces: &[Piece<'_>]) -> String {
    let text: String = pieces.iter().map(|piece| piece.text).collect();
    text.trim_end().to_owned()
}

/// The position of the parenthesis that is open at a position.
pub(super) fn opening(pieces: &[Piece<'_>], at: usize) -> Option<usize> {
    let mut depth = 0;
    pieces[..at].iter().rposition(|piece| {
        depth += i32::from(piece.token == Token::RParen) - i32::from(piece.token == Token::LParen);
        depth < 0
    })
}

/// The type of a cast, if its name begins at a position, and the number of its pieces.
pub(super) fn cast_type(pieces: &[Piece<'_>], at: usize) -> Option<(usize, ast::DataType)> {
    const PIECES_MAX: usize = 32;
    let before = at.checked_sub(1);
    let is_in_cast =
        || opening(pieces, at).is_some_and(|open| is_at(pieces, open.checked_sub(1), &["cast"]));
    let is_type = is_at(pieces, before, &["::"])
        || is_at(pieces, before, &["as"]) && is_in_cast()
        || super::json_text::begins_type(pieces, at);
    if !is_type {
        return None;
    }
    let tokens = pieces[at..]
        .iter()
        .take(PIECES_MAX)
        .map(|piece| piece.token.clone());
    let mut parser = Parser::new(&Postgres).with_tokens(tokens.collect());
    let data_type = recurse(|| parser.parse_data_type()).ok()?;
    Some((parser.index().clamp(1, pieces.len() - at), data_type))
}

/// Replaces the names of types in casts and before literals. `replace` also gets the literal that is cast, if any.
pub fn with_types(
    text: &str,
    replace: &dyn Fn(&ast::DataType, Option<&str>) -> Option<String>,
) -> String {
    edited(text, |pieces, at| {
        let literal = |at: usize| match &pieces.get(at)?.token {
            Token::SingleQuotedString(text) => Some(text.as_str()),
            _ => None,
        };
        if let Some((count, data_type)) = cast_type(pieces, at) {
            return Some((
                count,
                replace(&data_type, at.checked_sub(2).and_then(literal))?,
            ));
        }
        let path = path_at(pieces, at);
        let count = (2 * path.len()).checked_sub(1)?;
        literal(at + count)
            .filter(|_| Type::named(&path[0]).is_none() && !is_at(pieces, Some(at), &["zone"]))?;
        let path: Vec<_> = path
            .into_iter()
            .map(|part| ast::Ident::with_quote('"', part))
            .collect();
        Some((
            count,
            replace(&ast::DataType::Custom(path.into(), Vec::new()), None)?,
        ))
    })
}

/// Spells the names of functions as PostgreSQL shows them: `now()`, but `CURRENT_DATE` and `COALESCE(a, b)`.
pub fn with_usual_case(text: &str) -> String {
    const VALUES: &str = "current_catalog current_date current_role current_time current_timestamp current_user localtime \
        localtimestamp session_user";
    edited(text, |pieces, at| {
        let is_bare = matches!(&pieces[at].token, Token::Word(word) if word.quote_style.is_none());
        let name = pieces[at].name().filter(|_| is_bare)?;
        let is_call = pieces[at].text.len() == name.len() && is_at(pieces, Some(at + 1), &["("]);
        if VALUES.split(' ').any(|word| word == name)
            || is_call
                && is_at(
                    pieces,
                    Some(at),
                    &["coalesce", "greatest", "least", "nullif"],
                )
        {
            return Some((1, name.to_ascii_uppercase()));
        }
        (is_call && quoted(&name) == name).then_some((1, name))
    })
}

/// The parts of the name that begins at a position.
pub(super) fn path_at(pieces: &[Piece<'_>], at: usize) -> Vec<String> {
    let mut path = Vec::new();
    for pair in pieces[at..].chunks(2) {
        path.extend(pair[0].name());
        if pair[0].name().is_none() || !is_at(pair, Some(1), &["."]) {
            break;
        }
    }
    path
}

/// Whether the last piece closes a parenthesis at this position.
fn closes_at_end(pieces: &[Piece<'_>], open: usize) -> bool {
    pieces
        .last()
        .is_some_and(|last| last.token == Token::RParen)
        && opening(pieces, pieces.len() - 1) == Some(open)
}

/// The name of the function, if an expression is one call.
pub fn called_function(text: &str) -> Option<String> {
    let pieces = pieces(text);
    let mut path = path_at(&pieces, 0);
    let open = (2 * path.len()).checked_sub(1)?;
    path.pop()
        .filter(|name| name != "not" && closes_at_end(&pieces, open))
}

/// An expression in parentheses, unless it is a column or a call.
pub fn parenthesized(text: &str) -> String {
    match pieces(text).len() == 1 || called_function(text).is_some() {
        true => text.to_owned(),
        false => format!("({text})"),
    }
}

/// An expression without a pair of parentheses around all of it.
pub fn unparenthesized(text: &str) -> String {
    let pieces = pieces(text);
    match closes_at_end(&pieces, 0) {
        true => joined(&pieces[1..pieces.len() - 1]),
        false => text.to_owned(),
    }
}

/// The text of an expression on a row, in which `$n` stands for the column with id n.
pub fn with_column_ids(mut expr: &ast::Expr, id_of: &dyn Fn(&str) -> Option<u16>) -> String {
    while let ast::Expr::Nested(inner) = expr {
        expr = inner;
    }
    edited(&expr.to_string(), |pieces, at| {
        if let Some((count, _)) = cast_type(pieces, at) {
            return Some((count, joined(&pieces[at..at + count])));
        }
        if let Some(count) = super::json_text::keyword_count(pieces, at) {
            return Some((count, joined(&pieces[at..at + count])));
        }
        let mut path = path_at(pieces, at);
        let (count, name) = ((2 * path.len()).checked_sub(1)?, path.pop()?);
        // The name of a function, a type, a collation or a field may also be that of a column.
        let is_other = is_at(pieces, at.checked_sub(1), &["collate", "."])
            || pieces.get(at + count).is_some_and(|next| {
                matches!(next.token, Token::LParen | Token::SingleQuotedString(_))
            });
        Some((count, format!("${}", id_of(&name).filter(|_| !is_other)?)))
    })
}

/// The reverse of [`with_column_ids`].
pub fn with_column_names(text: &str, name_of: &dyn Fn(u16) -> Option<String>) -> String {
    edited(text, |pieces, at| match &pieces[at].token {
        Token::Placeholder(id) => Some((1, name_of(id.strip_prefix('$')?.parse().ok()?)?)),
        _ => None,
    })
}

/// The literal at a position if it is a `regclass`, and the number of its pieces.
fn relation_literal<'p>(pieces: &'p [Piece<'_>], at: usize) -> Option<(usize, &'p str)> {
    let Token::SingleQuotedString(name) = &pieces[at].token else {
        return None;
    };
    // The number of pieces of the type's name at a position.
    let type_at = |at: usize| {
        let schema =
            if is_at(pieces, Some(at), &["pg_catalog"]) && is_at(pieces, Some(at + 1), &["."]) {
                2
            } else {
                0
            };
        let is_array = is_at(pieces, Some(at + schema + 1), &["["]);
        (is_at(pieces, Some(at + schema), &["regclass"]) && !is_array).then_some(schema + 1)
    };
    if let Some(count) = type_at(at + 2) {
        if is_at(pieces, Some(at + 1), &["::"]) {
            return Some((count + 2, name));
        }
        if is_at(pieces, Some(at + 1), &["as"]) {
            return Some((1, name));
        }
    }
    let is_argument = is_at(pieces, at.checked_sub(2), &["nextval", "currval", "setval"])
        && is_at(pieces, at.checked_sub(1), &["("])
        && is_at(pieces, Some(at + 1), &[")", ","]);
    is_argument.then_some((1, name))
}

/// Replaces the text of each `regclass` literal.
pub fn with_relations(
    text: &str,
    mut replace: impl FnMut(&str) -> Result<String>,
) -> Result<String> {
    let mut failure = None;
    let text = edited(text, |pieces, at| {
        let (count, name) = relation_literal(pieces, at)?;
        let new = replace(name).map_err(|error| failure = Some(error)).ok()?;
        Some((count, format!("'{}'::regclass", new.replace('\'', "''"))))
    });
    failure.map_or(Ok(text), Err)
}

/// The OIDs in the `regclass` literals of a stored text.
pub fn relation_oids(text: &str) -> Vec<u32> {
    if !text.contains("::regclass") {
        return Vec::new();
    }
    let pieces = pieces(text);
    (0..pieces.len())
        .filter_map(|at| relation_literal(&pieces, at)?.1.parse().ok())
        .collect()
}
