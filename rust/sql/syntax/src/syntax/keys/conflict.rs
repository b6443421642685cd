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
    let (mut out, mut next) = (Vec::new(), 0);
    for open in 2..tokens.len() {
        if open >= next
            && begins_target(&tokens[open - 2..])
            && let Some((count, new)) = respelled(&tokens[open..])
        {
            out.extend_from_slice(&tokens[next..open]);
            out.extend(new);
            next = open + count;
        }
    }
    if next > 0 {
        tokens.splice(..next, out);
    }
}

fn begins_target(tokens: &[TokenWithSpan]) -> bool {
    matches!(tokens, [on, conflict, open, ..]
        if open.token == Token::LParen && is_word(conflict, "conflict") && is_word(on, "on"))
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
    let end = (close..tokens.len())
        .take_while(|at| !begins_target(&tokens[*at..]))
        .find(|at| {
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
    for (at, next) in tokens[..close].iter().enumerate() {
        if depth != 1 || !is_operator_class(tokens, at) {
            new.push(next.clone());
        }
        depth += i32::from(next.token == Token::LParen) - i32::from(next.token == Token::RParen);
    }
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
    matches!(&tokens[at].token, Token::Word(word) if word.value.ends_with("_ops"))
        && matches!(tokens[at - 1].token, Token::Word(_) | Token::RParen)
}
