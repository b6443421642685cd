//! The SQL modes that change the syntax.
//!
//! A client's statement is rewritten to the default syntax before anything else reads it. So the parsers know no modes, and
//! the stored text of a view, a check or a program means the same in every session.

use std::borrow::Cow;

use aurora_datum::SqlMode;

use super::lexer::{CONCAT, Kind, Lexer};

const SYNTAX_MODES: SqlMode = SqlMode::ANSI_QUOTES
    .with(SqlMode::NO_BACKSLASH_ESCAPES)
    .with(SqlMode::PIPES_AS_CONCAT)
    .with(SqlMode::HIGH_NOT_PRECEDENCE)
    .with(SqlMode::REAL_AS_FLOAT);

/// Before these words, `NOT` is part of a phrase.
const AFTER_NOT: &str = "between deterministic enforced exists found in like null regexp rlike";

fn is_among(token: &str, words: &str) -> bool {
    words
        .split(' ')
        .any(|word| token.eq_ignore_ascii_case(word))
}

/// A quoted name in other quotes.
fn requoted(name: &str, new: &str) -> String {
    let old = &name[..1];
    let bare = name[1..name.len() - 1].replace(&old.repeat(2), old);
    [new, &bare.replace(new, &new.repeat(2)), new].concat()
}

/// Gives the replacement of a token, from its kind and the texts of the previous token, itself and the next one.
type Rule<'r> = dyn Fn(Kind, [&str; 3]) -> Option<String> + 'r;

fn rewritten(text: &str, mode: SqlMode, rule: &Rule<'_>) -> String {
    let mut tokens = Lexer::in_mode(text.as_bytes(), mode).peekable();
    let (mut out, mut copied, mut before) = (String::with_capacity(text.len()), 0, "");
    while let Some((kind, place)) = tokens.next() {
        let (token, after) = (
            &text[place.clone()],
            tokens.peek().map_or("", |(_, next)| &text[next.clone()]),
        );
        if let Some(replacement) = rule(kind, [before, token, after]) {
            out.extend([&text[copied..place.start], &replacement]);
            copied = place.end;
        }
        before = token;
    }
    out + &text[copied..]
}

/// The text that means in the default mode what this one means in another. Apply it only once, because it may double
/// backslashes.
#[inline]
pub fn in_default_syntax(text: &str, mode: SqlMode) -> Cow<'_, str> {
    match mode.has(SYNTAX_MODES) {
        true => Cow::Owned(rewritten(text, mode, &|kind, texts| {
            default_token(mode, kind, texts)
        })),
        false => Cow::Borrowed(text),
    }
}

fn default_token(mode: SqlMode, kind: Kind, [before, token, after]: [&str; 3]) -> Option<String> {
    Some(match kind {
        Kind::String if mode.has(SqlMode::ANSI_QUOTES) && token.starts_with('"') => {
            requoted(token, "`")
        }
        Kind::String if mode.has(SqlMode::NO_BACKSLASH_ESCAPES) => token.replace('\\', r"\\"),
        Kind::Symbol(_) if mode.has(SqlMode::PIPES_AS_CONCAT) && token == "||" => CONCAT.to_owned(),
        Kind::Word if is_among(before, ". @ is") => return None,
        Kind::Word if mode.has(SqlMode::REAL_AS_FLOAT) && is_among(token, "real") => {
            "FLOAT".to_owned()
        }
        Kind::Word
            if mode.has(SqlMode::HIGH_NOT_PRECEDENCE)
                && is_among(token, "not")
                && !is_among(after, AFTER_NOT) =>
        {
            "!".to_owned()
        }
        _ => return None,
    })
}

/// Undoes [`in_default_syntax`] as far as the text would otherwise mean something else in that mode.
pub fn in_syntax_of(text: &str, mode: SqlMode) -> String {
    rewritten(text, SqlMode(0), &|kind, [_, token, _]| match kind {
        Kind::String if mode.has(SqlMode::NO_BACKSLASH_ESCAPES) => Some(token.replace(r"\\", r"\")),
        _ if mode.has(SqlMode::PIPES_AS_CONCAT) && token == CONCAT => Some("||".to_owned()),
        _ => None,
    })
}

/// A definition as a session with `ANSI_QUOTES` shows it.
pub fn with_ansi_quotes(text: &str) -> String {
    rewritten(text, SqlMode(0), &|kind, [_, token, _]| {
        (kind == Kind::QuotedName).then(|| requoted(token, "\""))
    })
}

/// Whether a query has the option `SQL_CALC_FOUND_ROWS`.
pub fn asks_for_found_rows(text: &str) -> bool {
    Lexer::new(text.as_bytes())
        .any(|(_, place)| text[place].eq_ignore_ascii_case("sql_calc_found_rows"))
}

/// Whether a `DELETE` has the option `IGNORE`, for which the parser's tree has no place.
pub fn is_delete_ignore(text: &str) -> bool {
    let words = Lexer::new(text.as_bytes()).map(|(_, place)| &text[place]);
    let mut options = words.skip_while(|word| !is_among(word, "delete")).skip(1);
    options
        .find(|word| !is_among(word, "low_priority quick"))
        .is_some_and(|word| is_among(word, "ignore"))
}
