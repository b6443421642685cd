//! Reads the parts of the statements that control a session: names, variables, and the text of expressions.

use aurora_datum::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::lexer::source;
use super::variables::{Scope, Variable, start_of, variable_at};
use crate::syntax::reader::Reader;

/// A word or a string, as it was written.
pub(super) fn name(r: &mut Reader<'_>) -> Result<String> {
    let name = match r.peek() {
        Some(Token::Word(word)) => word.value.clone(),
        Some(Token::SingleQuotedString(text)) => text.clone(),
        _ => return Err(r.unexpected()),
    };
    r.skip(1);
    Ok(name)
}

pub(super) fn folded_name(r: &mut Reader<'_>) -> Result<String> {
    Ok(name(r)?.to_lowercase())
}

pub(super) fn number(r: &mut Reader<'_>) -> Result<u64> {
    let number = r
        .rest
        .first()
        .and_then(|next| source(r.text, next.span).parse().ok());
    let number = number.ok_or_else(|| r.unexpected())?;
    r.skip(1);
    Ok(number)
}

/// The text of tokens. It has no comments, since one with code may begin or end among them.
pub(crate) fn text_of(text: &str, tokens: &[TokenWithSpan]) -> String {
    let (mut joined, mut end) = (String::new(), None);
    for token in tokens {
        let gap = if end.is_some_and(|end| end != token.span.start) {
            " "
        } else {
            ""
        };
        joined.extend([gap, source(text, token.span)]);
        end = Some(token.span.end);
    }
    joined
}

/// The text up to the end of the statement. It is not empty.
pub(super) fn rest(r: &mut Reader<'_>) -> Result<String> {
    match r.rest {
        [] => Err(r.unexpected()),
        _ => Ok(text_of(r.text, std::mem::take(&mut r.rest))),
    }
}

/// The number of tokens before the first one outside parentheses that passes a test.
pub(crate) fn count_until(
    tokens: &[TokenWithSpan],
    is_end: impl Fn(&TokenWithSpan) -> bool,
) -> usize {
    let mut depth = 0_isize;
    let end = tokens.iter().position(|next| {
        depth +=
            isize::from(next.token == Token::LParen) - isize::from(next.token == Token::RParen);
        depth == 0 && is_end(next)
    });
    end.unwrap_or(tokens.len())
}

pub(super) fn variable(r: &mut Reader<'_>) -> Option<Variable> {
    let start = start_of(r.rest.first()?);
    let (variable, length) = variable_at(r.text.get(start..)?)?;
    r.rest = &r.rest[r
        .rest
        .partition_point(|token| start_of(token) < start + length)..];
    Some(variable)
}

pub(crate) fn user_variable(r: &mut Reader<'_>) -> Result<String> {
    let found = variable(r).filter(|variable| variable.scope == Scope::User);
    Ok(found.ok_or_else(|| r.unexpected())?.name)
}
