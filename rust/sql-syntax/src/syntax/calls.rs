//! The forms of calls that the parser lacks.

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
    let (prefix, precedence) = match (
        &parser.get_current_token().token,
        &parser.peek_token_ref().token,
    ) {
        (Token::LParen | Token::Comma, Token::Word(word)) if word.keyword == Keyword::VARIADIC => {
            ("VARIADIC", 0)
        }
        (_, Token::CustomBinaryOperator(symbol)) if symbol == "%%" || symbol == "%#" => {
            (symbol.as_str(), operator_precedence)
        }
        _ => return None,
    };
    let prefix = Ident::new(prefix);
    parser.advance_token();
    let value = crate::recurse(|| parser.parse_subexpr(precedence));
    Some(value.map(|value| Expr::Prefixed {
        prefix,
        value: Box::new(value),
    }))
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
            Keyword::TRIM => respell_trim(tokens, open),
            // In quotes, it is a plain function.
            Keyword::OVERLAY
                if find(&tokens[open..], |rest| begins_with(rest, "placing")).is_none() =>
            {
                tokens[open - 1].token = Token::make_word("overlay", Some('"'));
            }
            _ if name
                .value
                .get(..4)
                .is_some_and(|start| start.eq_ignore_ascii_case("json")) =>
            {
                name_record_columns(tokens, open)
            }
            _ => {}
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

/// Drops the FROM of `(FROM a)` and `(LEADING FROM a)`.
fn respell_trim(tokens: &mut Vec<TokenWithSpan>, open: usize) {
    let has_side = ["both", "leading", "trailing"]
        .iter()
        .any(|side| begins_with(&tokens[open + 1..], side));
    let at = open + 1 + usize::from(has_side);
    if begins_with(&tokens[at..], "from") {
        tokens.remove(at);
    }
}

/// `f(x) AS (a int)` becomes `f(x) AS f (a int)`.
fn name_record_columns(tokens: &mut Vec<TokenWithSpan>, open: usize) {
    if tokens[open - 1].token.to_string().to_ascii_lowercase().contains("_record")
        && let Some(close) = closing(&tokens[open..])
        && let [word, list, first, ..] = &tokens[open + close + 1..]
        && is_word(word, "as")
        && list.token == Token::LParen
        // A WITH query or a view can look the same up to here.
        && !["select", "values", "with", "table", "insert", "update", "delete"].iter().any(|verb| is_word(first, verb))
        && first.token != Token::LParen
    {
        tokens.insert(open + close + 2, tokens[open - 1].clone());
    }
}
