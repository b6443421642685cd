//! Expressions in the target of ON CONFLICT.
//!
//! The parser takes only names there. So `(a, lower(b)) WHERE c` is parsed as `("") WHERE (a, lower(b), c)`. No statement
//! can have the empty name itself.

use sqlparser::ast;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use crate::syntax::tokens::{begins_with, is_word};

/// The elements of a target and its predicate, given what the parser has read.
pub fn conflict_elements<'t>(
    columns: &[ast::Ident],
    predicate: Option<&'t ast::Expr>,
) -> (Vec<ast::Expr>, Option<&'t ast::Expr>) {
    if let ([mark], Some(ast::Expr::Tuple(all))) = (columns, predicate)
        && mark.value.is_empty()
        && let [elements @ .., predicate] = &all[..]
    {
        return (elements.to_vec(), Some(predicate));
    }
    (
        columns.iter().cloned().map(ast::Expr::Identifier).collect(),
        predicate,
    )
}

pub(in crate::syntax) fn respell_conflict_targets(tokens: &mut Vec<TokenWithSpan>) {
    for open in (2..tokens.len()).rev() {
        if tokens[open].token == Token::LParen
            && is_word(&tokens[open - 1], "conflict")
            && is_word(&tokens[open - 2], "on")
            && let Some((count, new)) = respelled(&tokens[open..])
        {
            tokens.splice(open..open + count, new);
        }
    }
}

/// The number of tokens of a target and their replacement, unless it lists only names.
fn respelled(tokens: &[TokenWithSpan]) -> Option<(usize, Vec<TokenWithSpan>)> {
    let mut depth = 0;
    let close = tokens.iter().position(|next| {
        depth += i32::from(next.token == Token::LParen) - i32::from(next.token == Token::RParen);
        depth == 0
    })?;
    if tokens[1..close]
        .split(|next| next.token == Token::Comma)
        .all(|element| element.len() <= 1)
    {
        return None;
    }
    let end = (close..tokens.len()).find(|at| {
        begins_with(&tokens[*at..], "do nothing") || begins_with(&tokens[*at..], "do update")
    })?;
    let made = |token| TokenWithSpan::new(token, tokens[0].span);
    let head = [
        Token::LParen,
        Token::make_word("", Some('"')),
        Token::RParen,
        Token::make_keyword("WHERE"),
    ];
    let mut new = Vec::from(head.map(made));
    new.extend(
        (0..close)
            .filter(|at| !is_operator_class(tokens, *at))
            .map(|at| tokens[at].clone()),
    );
    new.push(made(Token::Comma));
    match &tokens[close + 1..end] {
        [] => new.push(made(Token::make_keyword("TRUE"))),
        [word, predicate @ ..] if is_word(word, "where") => new.extend_from_slice(predicate),
        _ => return None,
    }
    new.push(made(Token::RParen));
    Some((end, new))
}

/// All operator classes of a type agree on which values are equal, so a class selects no index.
fn is_operator_class(tokens: &[TokenWithSpan], at: usize) -> bool {
    let count = |wanted: Token| tokens[..at].iter().filter(|of| of.token == wanted).count();
    matches!(&tokens[at].token, Token::Word(word) if word.value.ends_with("_ops"))
        && matches!(tokens[at - 1].token, Token::Word(_) | Token::RParen)
        && count(Token::LParen) == count(Token::RParen) + 1
}
