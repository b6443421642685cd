//! Finds `@name` and `@@name` in a query, a data change or `CREATE TABLE ... SELECT`.
//!
//! They become parameters after those of the statement itself, so a cached plan holds neither their values nor their types.

use std::ops::Range;

use aurora_datum::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::PARSED;
use super::lexer::{Kind, Lexer, unescaped};
use crate::syntax::unexpected;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scope {
    /// `@name`
    User,
    /// `@@name`
    Unspecified,
    Session,
    Global,
}

#[derive(Clone, Debug)]
pub struct Variable {
    pub scope: Scope,
    /// It is in lower case.
    pub name: String,
}

impl Scope {
    pub(super) fn named(word: &str) -> Option<Scope> {
        match &*word.to_ascii_lowercase() {
            "session" | "local" => Some(Scope::Session),
            "global" | "persist" | "persist_only" => Some(Scope::Global),
            _ => None,
        }
    }
}

/// The variable at the start of a text, and its length.
pub(super) fn variable_at(text: &str) -> Option<(Variable, usize)> {
    let rest = text.strip_prefix('@')?;
    let (mut scope, rest) = match rest.strip_prefix('@') {
        Some(rest) => (Scope::Unspecified, rest),
        None => (Scope::User, rest),
    };
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || "_$.".contains(c) || !c.is_ascii();
    let (name, length) = match Lexer::new(rest.as_bytes()).next()? {
        (Kind::String | Kind::QuotedName, Range { start: 0, end }) => (
            String::from_utf8(unescaped(&rest.as_bytes()[..end])).ok()?,
            end,
        ),
        _ => {
            let written = &rest[..rest.find(|c| !is_in_name(c)).unwrap_or(rest.len())];
            let qualified = written.split_once('.').filter(|_| scope != Scope::User);
            let mut name = written;
            if let Some((given, last)) =
                qualified.and_then(|(first, last)| Some((Scope::named(first)?, last)))
            {
                (scope, name) = (given, last);
            }
            (name.to_owned(), written.len())
        }
    };
    let name = name.to_lowercase();
    (length > 0).then(|| (Variable { scope, name }, text.len() - rest.len() + length))
}

/// The variables of a statement that takes them as parameters, with their places.
#[inline]
pub fn variables_in(text: &str) -> Vec<(Variable, Range<usize>)> {
    match memchr::memchr(b'@', text.as_bytes()) {
        Some(_) => find_all(text),
        None => Vec::new(),
    }
}

fn find_all(text: &str) -> Vec<(Variable, Range<usize>)> {
    let (mut tokens, mut found) = (Lexer::new(text.as_bytes()), Vec::new());
    if takes_parameters(tokens.by_ref().map(|(_, place)| &text[place])) {
        for (_, Range { start, .. }) in tokens {
            let variable = text.get(start..).and_then(variable_at);
            found.extend(variable.map(|(variable, length)| (variable, start..start + length)));
        }
    }
    found
}

/// Decides by a statement's first words. In other statements, `@` may be part of an account or of a program's body.
fn takes_parameters<'t>(mut words: impl Iterator<Item = &'t str>) -> bool {
    match words.next().unwrap_or_default() {
        "(" => true,
        first if first.eq_ignore_ascii_case("create") => words
            .find(|word| !word.eq_ignore_ascii_case("temporary"))
            .is_some_and(|word| word.eq_ignore_ascii_case("table")),
        first => PARSED
            .split(' ')
            .any(|word| word.eq_ignore_ascii_case(first)),
    }
}

/// Whether the text after a variable begins with `:=`.
pub fn is_assignment(rest: &str) -> bool {
    let next = Lexer::new(rest.as_bytes()).next();
    next.is_some_and(|(_, place)| rest.as_bytes()[place.start..].starts_with(b":="))
}

/// The offset of a token's first byte.
pub(super) fn start_of(token: &TokenWithSpan) -> usize {
    token.span.start.column as usize - 1
}

/// Replaces the tokens of each variable by a placeholder.
pub(super) fn as_parameters(text: &str, tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>> {
    let variables = variables_in(text);
    if variables.is_empty() {
        return Ok(tokens);
    }
    let (mut tokens, mut replaced) = (tokens.into_iter().peekable(), Vec::new());
    for (number, (variable, place)) in (super::placeholder_count(text) + 1..).zip(variables) {
        replaced.extend(std::iter::from_fn(|| {
            tokens.next_if(|next| start_of(next) < place.start)
        }));
        let own = std::iter::from_fn(|| tokens.next_if(|next| start_of(next) < place.end));
        let span = own
            .map(|token| token.span)
            .reduce(|first, next| first.union(&next));
        if variable.scope != Scope::User && is_assignment(&text[place.end..]) {
            return Err(unexpected(text, tokens.peek()));
        }
        replaced.extend(
            span.map(|span| TokenWithSpan::new(Token::Placeholder(format!("${number}")), span)),
        );
    }
    replaced.extend(tokens);
    Ok(replaced)
}

/// Ends a query whose result is assigned to variables.
const FOR_VARIABLES: &str = "\n/* INTO variables */";

/// Ends the query that computes the expressions of `SET` or `DO`.
const OF_EXPRESSIONS: &str = "\n/* of expressions */\n/* INTO variables */";

/// Marks the query of `SET` or `DO`. It is also one [`for_variables`].
pub fn of_expressions(query: &str) -> String {
    [query, OF_EXPRESSIONS].concat()
}

/// Whether [`of_expressions`] has marked a query.
pub fn is_of_expressions(query: &str) -> bool {
    query.ends_with(OF_EXPRESSIONS)
}

/// Marks the query of `SELECT ... INTO`. Its numbers keep the digits that a result does not show.
pub fn for_variables(query: &str) -> String {
    [query, FOR_VARIABLES].concat()
}

/// Whether [`for_variables`] has marked a query.
pub fn is_for_variables(query: &str) -> bool {
    query.ends_with(FOR_VARIABLES)
}
