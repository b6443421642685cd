//! The expressions that hooks of the dialect read.

use sqlparser::ast::{BinaryOperator, Expr, Ident, Query};
use sqlparser::keywords::Keyword as K;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;

use super::GROUPING_SETS;
use super::edits::keyword_of;
use super::json_parser::json_operand;
use crate::syntax::calls::is_symbol;
use crate::syntax::names::RESERVED;
use crate::syntax::tokens::nesting;

type Parsed = Result<Expr, ParserError>;

/// The token at a distance from the next one.
fn token<'p>(parser: &'p Parser<'_>, distance: isize) -> &'p Token {
    &parser
        .token_at(parser.index().wrapping_add_signed(distance))
        .token
}

fn keyword(parser: &Parser<'_>, distance: isize) -> K {
    keyword_of(token(parser, distance))
}

fn is_quantifier(word: K) -> bool {
    matches!(word, K::ANY | K::ALL | K::SOME)
}

/// Whether a query begins here that the parser would take for an expression: VALUES, TABLE, or `(...) UNION ...`.
fn begins_query(parser: &Parser<'_>, start: isize) -> bool {
    if *token(parser, start) != Token::LParen {
        let word = keyword(parser, start);
        return word == K::TABLE || word == K::VALUES && *token(parser, start + 1) == Token::LParen;
    }
    let mut at = start;
    while *token(parser, at) == Token::LParen {
        at += 1;
    }
    if !matches!(
        keyword(parser, at),
        K::SELECT | K::WITH | K::VALUES | K::TABLE
    ) {
        return false;
    }
    let mut depth = (at - start) as i32;
    while depth > 0 && *token(parser, at) != Token::EOF {
        depth += nesting(token(parser, at));
        at += 1;
    }
    matches!(
        keyword(parser, at),
        K::UNION | K::INTERSECT | K::EXCEPT | K::ORDER | K::LIMIT | K::OFFSET | K::FETCH
    )
}

pub(in crate::syntax) fn subquery(parser: &mut Parser<'_>) -> Result<Box<Query>, ParserError> {
    parser.expect_token(&Token::LParen)?;
    let query = parser.parse_query()?;
    parser.expect_token(&Token::RParen)?;
    Ok(query)
}

fn prefixed(parser: &mut Parser<'_>, precedence: u8) -> Parsed {
    let prefix = parser.parse_identifier()?;
    let value = Box::new(parser.parse_subexpr(precedence)?);
    Ok(Expr::Prefixed { prefix, value })
}

/// Before a colon, the parser would take the name of a type for the start of a literal, as in `JSON_OBJECT(date: total)`.
fn is_column_name(token: &Token) -> bool {
    matches!(token, Token::Word(word) if !RESERVED.iter()
        .chain(&["current_schema"])
        .any(|of| of.eq_ignore_ascii_case(&word.value)))
}

/// Reads an operand, if one of these forms comes next. `between` is the precedence of BETWEEN.
pub(in crate::syntax) fn operand(parser: &mut Parser<'_>, between: u8) -> Option<Parsed> {
    let is_open = |distance| *token(parser, distance) == Token::LParen;
    Some(match keyword(parser, 0) {
        _ if is_open(-1) && is_quantifier(keyword(parser, -2)) && begins_query(parser, 0) => {
            parser.parse_query().map(Expr::Subquery)
        }
        _ if is_open(0) && begins_query(parser, 1) => subquery(parser).map(Expr::Subquery),
        // The empty grouping set.
        _ if is_open(0) && *token(parser, 1) == Token::RParen => {
            parser.advance_token();
            parser.advance_token();
            Ok(Expr::Tuple(Vec::new()))
        }
        K::SYMMETRIC | K::ASYMMETRIC if keyword(parser, -1) == K::BETWEEN => {
            prefixed(parser, between)
        }
        K::DISTINCT if (keyword(parser, -2), keyword(parser, -1)) == (K::GROUP, K::BY) => {
            prefixed(parser, 0)
        }
        K::GROUPING if keyword(parser, 1) == K::SETS && is_open(2) => {
            let name = Ident::with_span(parser.next_token().span, GROUPING_SETS);
            parser.advance_token();
            parser.parse_function(vec![name].into())
        }
        K::INTERVAL
            if matches!(
                token(parser, 1),
                Token::Word(_) | Token::Plus | Token::Minus | Token::Mul | Token::Tilde
            ) =>
        {
            parser.parse_identifier().map(Expr::Identifier)
        }
        // The parser would take `path @ words` for a type's name and the placeholder `@words`.
        K::PATH | K::LINE | K::TEXT if *token(parser, 1) == Token::AtSign => {
            parser.parse_identifier().map(Expr::Identifier)
        }
        K::EXISTS | K::TRIM if !is_open(1) => parser.parse_identifier().map(Expr::Identifier),
        _ if *token(parser, 1) == Token::Colon && is_column_name(token(parser, 0)) => {
            parser.parse_identifier().map(Expr::Identifier)
        }
        _ => return json_operand(parser),
    })
}

pub(in crate::syntax) fn sees_at_local(parser: &Parser<'_>) -> bool {
    (keyword(parser, 0), keyword(parser, 1)) == (K::AT, K::LOCAL)
}

/// Reads `AT LOCAL` as an operator `AT` before the name `LOCAL`.
pub(in crate::syntax) fn local_time(parser: &mut Parser<'_>, left: &Expr) -> Expr {
    parser.advance_token();
    parser.advance_token();
    Expr::BinaryOp {
        left: Box::new(left.clone()),
        op: BinaryOperator::Custom("AT".to_owned()),
        right: Box::new(Expr::Identifier(Ident::new("LOCAL"))),
    }
}

/// What stands before `AT LOCAL`, if an expression has that form.
pub fn at_local(tree: &Expr) -> Option<&Expr> {
    match tree {
        Expr::BinaryOp {
            left,
            op: BinaryOperator::Custom(word),
            ..
        } if word == "AT" => Some(left),
        _ => None,
    }
}

/// The operator that comes next, and the number of its tokens, unless the parser accepts it before ANY.
fn refused_operator(parser: &Parser<'_>) -> Option<(BinaryOperator, isize)> {
    const KNOWN: &str = "= <> < <= > >= ~ ~* !~ !~* ~~ ~~* !~~ !~~* [ :: :";
    let is_quantified =
        |at| is_quantifier(keyword(parser, at)) && *token(parser, at + 1) == Token::LParen;
    if keyword(parser, 0) == K::OPERATOR && *token(parser, 1) == Token::LParen {
        let close = if *token(parser, 3) == Token::Period {
            5
        } else {
            3
        };
        if *token(parser, close) != Token::RParen
            || !is_quantified(close + 1)
            || !is_symbol(token(parser, close - 1))
        {
            return None;
        }
        let path = (2..close)
            .step_by(2)
            .map(|at| token(parser, at).to_string());
        return Some((
            BinaryOperator::PGCustomBinaryOperator(path.collect()),
            close + 1,
        ));
    }
    if !is_quantified(1) || matches!(token(parser, 0), Token::Word(_)) {
        return None;
    }
    let symbol = token(parser, 0).to_string();
    let is_known = KNOWN.split(' ').any(|known| known == symbol);
    (!is_known).then_some((BinaryOperator::Custom(symbol), 1))
}

/// Reads `operator ANY (...)` for the operators that the parser refuses there, such as `@>` and `OPERATOR(public.=)`.
pub(in crate::syntax) fn quantified(parser: &mut Parser<'_>, left: &Expr) -> Option<Parsed> {
    let (compare_op, length) = refused_operator(parser)?;
    let quantifier = keyword(parser, length);
    (0..=length).for_each(|_| parser.advance_token());
    Some(parser.parse_prefix().map(|right| {
        let right = match right {
            Expr::Nested(inner) => inner,
            other => Box::new(other),
        };
        let left = Box::new(left.clone());
        quantified_test(left, compare_op, quantifier == K::ALL, right)
    }))
}

/// A comparison with ALL, or else with ANY.
pub(in crate::syntax) fn quantified_test(
    left: Box<Expr>,
    compare_op: BinaryOperator,
    is_all: bool,
    right: Box<Expr>,
) -> Expr {
    match is_all {
        true => Expr::AllOp {
            left,
            compare_op,
            right,
        },
        false => Expr::AnyOp {
            left,
            compare_op,
            right,
            is_some: false,
        },
    }
}

/// Whether a word that the parser reserves for other dialects can be an alias without AS.
pub(in crate::syntax) fn is_free_alias(word: K) -> bool {
    const FREE: [K; 17] = [
        K::CLUSTER,
        K::CONNECT,
        K::DISTRIBUTE,
        K::EXCLUDE,
        K::EXPLAIN,
        K::FORMAT,
        K::GLOBAL,
        K::MATCH_CONDITION,
        K::MATCH_RECOGNIZE,
        K::OPEN,
        K::OUTPUT,
        K::PARTITION,
        K::PREWHERE,
        K::SETTINGS,
        K::SORT,
        K::START,
        K::VIEW,
    ];
    FREE.contains(&word)
}
