//! SQL text that is stored. It names columns and sequences by number, so that they can be renamed.

use aurora_datum::Result;
use sqlparser::ast;
use sqlparser::tokenizer::{Location, Token, Tokenizer};

use super::dialect::Postgres;

/// A token with its text and the white space after it.
struct Piece<'t> {
    token: Token,
    text: &'t str,
}

impl Piece<'_> {
    fn is(&self, wanted: &str) -> bool {
        self.text.trim_end().eq_ignore_ascii_case(wanted)
    }
}

fn pieces(text: &str) -> Vec<Piece<'_>> {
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
fn edited(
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

fn is_at(pieces: &[Piece<'_>], at: Option<usize>, words: &[&str]) -> bool {
    at.and_then(|at| pieces.get(at))
        .is_some_and(|piece| words.iter().any(|word| piece.is(word)))
}

/// The text of an expression on a row, in which `$n` stands for the column with id n.
pub fn with_column_ids(mut expr: &ast::Expr, id_of: &dyn Fn(&str) -> Option<u16>) -> String {
    while let ast::Expr::Nested(inner) = expr {
        expr = inner;
    }
    edited(&expr.to_string(), |pieces, at| {
        let count = if is_at(pieces, Some(at + 1), &["."]) {
            3
        } else {
            1
        };
        let Token::Word(word) = &pieces.get(at + count - 1)?.token else {
            return None;
        };
        let name = if word.quote_style.is_some() {
            word.value.clone()
        } else {
            word.value.to_ascii_lowercase()
        };
        // The name of a function or of a type may also be that of a column.
        let is_other = is_at(pieces, at.checked_sub(1), &["::", "as"])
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
        is_at(pieces, Some(at + schema), &["regclass"]).then_some(schema + 1)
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
