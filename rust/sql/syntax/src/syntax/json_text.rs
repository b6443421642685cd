//! Finds the types and the keywords of SQL/JSON in a stored text, so that none is taken for a column.

use sqlparser::tokenizer::Token;

use super::queries::JsonKind;
use super::stored::{Piece, is_at, opening};

/// Pairs of words of which neither can be a column.
#[rustfmt::skip]
const PHRASES: [[&str; 2]; 16] = [
    ["absent", "on"], ["at", "local"], ["empty", "array"], ["empty", "object"], ["error", "on"], ["format", "json"],
    ["is", "json"], ["keep", "quotes"], ["omit", "quotes"], ["on", "empty"], ["on", "error"], ["unknown", "on"],
    ["with", "conditional"], ["with", "unconditional"], ["with", "unique"], ["without", "wrapper"],
];

/// The keywords that can continue a phrase. No operand can follow one directly.
#[rustfmt::skip]
const LATER_WORDS: [&str; 16] = [
    "array", "conditional", "empty", "encoding", "error", "keys", "object", "on", "scalar", "unconditional", "unique",
    "utf8", "value", "with", "without", "wrapper",
];

/// The position of the word before the parentheses around a piece.
fn enclosing_word(pieces: &[Piece<'_>], at: usize) -> Option<usize> {
    opening(pieces, at)?.checked_sub(1)
}

fn is_in_call(pieces: &[Piece<'_>], at: usize) -> bool {
    let name = enclosing_word(pieces, at).and_then(|at| pieces[at].name());
    name.is_some_and(|name| JsonKind::named(&name).is_some())
}

/// Whether the type of RETURNING, or that of a column of JSON_TABLE, begins at a position.
pub(super) fn begins_type(pieces: &[Piece<'_>], at: usize) -> bool {
    let is_word = |at: usize| {
        matches!(
            pieces.get(at),
            Some(Piece {
                token: Token::Word(_),
                ..
            })
        )
    };
    if at < 2 || !is_word(at) || !is_word(at - 1) {
        return false;
    }
    if is_at(pieces, Some(at - 1), &["returning"]) {
        return is_in_call(pieces, at);
    }
    matches!(pieces[at - 2].token, Token::LParen | Token::Comma)
        && !is_at(pieces, Some(at), &["as", "for", "path"])
        && is_at(pieces, enclosing_word(pieces, at), &["columns"])
}

/// The number of keywords that begin at a position. The name of a variable counts as one.
pub(super) fn keyword_count(pieces: &[Piece<'_>], at: usize) -> Option<usize> {
    let has = |words: &[&str]| {
        (at..)
            .zip(words)
            .all(|(at, word)| is_at(pieces, Some(at), &[*word]))
    };
    let count = if has(&["is", "not", "json"]) {
        3
    } else if PHRASES.iter().any(|phrase| has(phrase)) {
        2
    } else if has(&["as"]) && is_in_call(pieces, at) {
        return Some(2).filter(|_| at + 1 < pieces.len());
    } else {
        let follows_path = at > 0 && !matches!(pieces[at - 1].token, Token::LParen | Token::Comma);
        return (pieces[at].text.trim_end() == "PASSING" && follows_path && is_in_call(pieces, at))
            .then_some(1);
    };
    let later = (at + count..).take_while(|at| is_at(pieces, Some(*at), &LATER_WORDS));
    Some(count + later.count())
}
