//! The forms of calls that the parser lacks.

use std::cmp::Reverse;

use sqlparser::ast::{Expr, Ident};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tokens::{begins_with, is_word};

/// Reads `VARIADIC value`, or a prefix operator that the parser does not know, as [`Expr::Prefixed`].
pub(super) fn prefixed(
    parser: &mut Parser<'_>,
    operator_precedence: u8,
) -> Option<Result<Expr, ParserError>> {
    let (prefix, count, precedence) = match (
        &parser.get_current_token().token,
        &parser.peek_token_ref().token,
    ) {
        (Token::LParen | Token::Comma, Token::Word(word)) if word.keyword == Keyword::VARIADIC => {
            ("VARIADIC".to_owned(), 1, 0)
        }
        (_, Token::CustomBinaryOperator(symbol)) => (symbol.clone(), 1, operator_precedence),
        (_, Token::Word(word)) if word.keyword == Keyword::OPERATOR => {
            let (text, count) = spelled_operator(parser)?;
            (text, count, operator_precedence)
        }
        _ => return None,
    };
    let prefix = Ident::new(prefix);
    (0..count).for_each(|_| parser.advance_token());
    let value = crate::recurse(|| parser.parse_subexpr(precedence));
    Some(value.map(|value| Expr::Prefixed {
        prefix,
        value: Box::new(value),
    }))
}

/// Whether a token can be the name of an operator.
pub(super) fn is_symbol(token: &Token) -> bool {
    token
        .to_string()
        .chars()
        .all(|c| "+-*/<>=~!@#%^&|`?".contains(c))
}

/// The text of `OPERATOR(schema.symbol)`, if that comes next, and the number of its tokens.
fn spelled_operator(parser: &Parser<'_>) -> Option<(String, usize)> {
    match [1, 2, 3, 4, 5].map(|at| &parser.peek_nth_token_ref(at).token) {
        [
            Token::LParen,
            Token::Word(schema),
            Token::Period,
            symbol,
            Token::RParen,
        ] if is_symbol(symbol) => Some((format!("OPERATOR({schema}.{symbol})"), 6)),
        [Token::LParen, symbol, Token::RParen, ..] if is_symbol(symbol) => {
            Some((format!("OPERATOR({symbol})"), 4))
        }
        _ => None,
    }
}

/// Gives calls with keywords the spelling that the parser reads.
pub(super) fn respell(tokens: &mut Vec<TokenWithSpan>) {
    for open in (1..tokens.len()).rev() {
        let (Token::Word(name), Token::LParen) = (&tokens[open - 1].token, &tokens[open].token)
        else {
            continue;
        };
        match name.keyword {
            Keyword::SUBSTRING => respell_substring(&mut tokens[open..]),
            // In quotes, it is a plain function.
            Keyword::OVERLAY
                if find(&tokens[open..], |rest| begins_with(rest, "placing")).is_none() =>
            {
                tokens[open - 1].token = Token::make_word("overlay", Some('"'));
            }
            _ => {}
        }
    }
    add_and_drop_words(tokens);
}

/// Applies the changes together, because each one alone would move all later tokens.
fn add_and_drop_words(tokens: &mut Vec<TokenWithSpan>) {
    let mut changes = Vec::new();
    for open in 1..tokens.len() {
        let (Token::Word(name), Token::LParen) = (&tokens[open - 1].token, &tokens[open].token)
        else {
            continue;
        };
        if name.keyword == Keyword::TRIM {
            changes.extend(needless_from(tokens, open).map(|at| (at, None)));
        } else if let Some(at) = missing_alias(&name.value, &tokens[open..]) {
            changes.push((open + at, Some(tokens[open - 1].clone())));
        }
    }
    if changes.is_empty() {
        return;
    }
    changes.sort_by_key(|change| Reverse(change.0));
    for (at, token) in std::mem::take(tokens).into_iter().enumerate() {
        match changes.pop_if(|change| change.0 == at) {
            Some((_, Some(added))) => tokens.extend([added, token]),
            Some((_, None)) => {}
            None => tokens.push(token),
        }
    }
}

/// The first position that passes a test, directly within the parentheses that the tokens start with.
fn find(tokens: &[TokenWithSpan], test: impl Fn(&[TokenWithSpan]) -> bool) -> Option<usize> {
    let mut depth = 0;
    for (at, next) in tokens.iter().enumerate() {
        if depth == 1 && test(&tokens[at..]) {
            return Some(at);
        }
        depth += i32::from(next.token == Token::LParen) - i32::from(next.token == Token::RParen);
        if depth == 0 {
            break;
        }
    }
    None
}

fn closing(tokens: &[TokenWithSpan]) -> Option<usize> {
    find(tokens, |rest| rest[0].token == Token::RParen)
}

/// `(a SIMILAR b ESCAPE c)` and `(a FOR c FROM b)` become `(a FROM b FOR c)`.
fn respell_substring(tokens: &mut [TokenWithSpan]) {
    let positions = ["similar", "escape", "for", "from"]
        .map(|word| find(tokens, |rest| begins_with(rest, word)));
    match (positions, closing(tokens)) {
        ([Some(similar), Some(escape), None, None], _)
            if !begins_with(&tokens[similar..], "similar to") =>
        {
            tokens[similar].token = Token::make_keyword("FROM");
            tokens[escape].token = Token::make_keyword("FOR");
        }
        ([.., Some(count), Some(start)], Some(close)) if count < start => {
            tokens[count..close].rotate_left(start - count)
        }
        _ => {}
    }
}

/// The position of FROM in `(FROM a)` and `(LEADING FROM a)`.
fn needless_from(tokens: &[TokenWithSpan], open: usize) -> Option<usize> {
    let has_side = ["both", "leading", "trailing"]
        .iter()
        .any(|side| begins_with(&tokens[open + 1..], side));
    let at = open + 1 + usize::from(has_side);
    begins_with(&tokens[at..], "from").then_some(at)
}

/// Where `f(x) AS (a int)` lacks the alias of `f(x) AS f (a int)`. The tokens start after the function's name.
fn missing_alias(name: &str, tokens: &[TokenWithSpan]) -> Option<usize> {
    if name.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("json"))
        && name.to_ascii_lowercase().contains("_record")
        && let Some(close) = closing(tokens)
        && let [word, list, first, ..] = &tokens[close + 1..]
        && is_word(word, "as")
        && list.token == Token::LParen
        // A WITH query or a view can look the same up to here.
        && !["select", "values", "with", "table", "insert", "update", "delete"].iter().any(|verb| is_word(first, verb))
        && first.token != Token::LParen
    {
        return Some(close + 2);
    }
    None
}
