//! MySQL's operators and their precedence. The parser hands over each whole expression.

use std::any::TypeId;

use sqlparser::ast::{self, BinaryOperator as Binary, Expr, Ident, UnaryOperator as Unary};
use sqlparser::dialect::{Dialect, MySqlDialect};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Span, Token};

use super::concat::note_concat;
use super::operand::{call, cast, is_subquery, name, operand, take, text_literal};
use super::words::{is_reserved, is_word};
use crate::syntax::queries::operands::{quantified_test, subquery};

pub(super) type Parse<T> = Result<T, ParserError>;

/// From the loosest to the tightest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Any,
    Or,
    Xor,
    And,
    Not,
    Comparison,
    /// IN, BETWEEN, LIKE and REGEXP.
    Predicate,
    BitOr,
    BitAnd,
    Shift,
    Sum,
    Product,
    BitXor,
    Concat,
    Sign,
    Collate,
}

#[derive(Debug)]
pub(super) struct MySql;

macro_rules! answer {
    ($value:literal: $($name:ident)*) => { $(fn $name(&self) -> bool { $value })* };
}

impl Dialect for MySql {
    answer! {
        true: supports_singular_value_keyword supports_limit_comma supports_insert_set supports_update_order_by
        supports_cross_join_constraint supports_table_partitions supports_table_hints supports_group_by_with_modifier supports_left_associative_joins_without_parens
    }

    fn dialect(&self) -> TypeId {
        TypeId::of::<MySqlDialect>()
    }

    fn is_identifier_start(&self, first: char) -> bool {
        MySqlDialect {}.is_identifier_start(first)
    }

    fn is_identifier_part(&self, part: char) -> bool {
        MySqlDialect {}.is_identifier_part(part)
    }

    fn supports_string_literal_column_alias(&self, _: bool) -> bool {
        true
    }

    fn is_select_item_alias(&self, explicit: bool, _: &Keyword, parser: &mut Parser<'_>) -> bool {
        let is_free =
            |word: &_| !is_reserved(word) && (explicit || word.keyword != Keyword::OFFSET);
        matches!(&parser.get_current_token().token, Token::Word(word) if is_free(word))
    }

    fn is_table_factor_alias(
        &self,
        explicit: bool,
        word: &Keyword,
        parser: &mut Parser<'_>,
    ) -> bool {
        self.is_select_item_alias(explicit, word, parser)
    }

    fn get_next_precedence(&self, _: &Parser<'_>) -> Option<Parse<u8>> {
        Some(Ok(self.prec_unknown()))
    }

    /// A select item comes as `Expr::Named`, with its text.
    fn parse_prefix(&self, parser: &mut Parser<'_>) -> Option<Parse<Expr>> {
        let Token::CopyData { data, .. } = &parser.peek_token_ref().token else {
            return Some(expression(parser, Level::Any));
        };
        let name = Ident::with_span(parser.peek_token_ref().span, data);
        parser.advance_token();
        let item = expression(parser, Level::Any).map(Box::new);
        Some(item.map(|expr| Expr::Named { expr, name }))
    }
}

/// The operator that comes next. Those that are not plain binary ones have no `Binary`.
fn next_operator(parser: &Parser<'_>) -> Option<(Level, Option<Binary>)> {
    use Keyword as K;
    let next = parser.peek_token_ref();
    let (level, operator) = match &next.token {
        Token::StringConcat => (Level::Or, Binary::Or),
        Token::PGCubeRoot => (Level::Concat, Binary::StringConcat),
        Token::Overlap => (Level::And, Binary::And),
        Token::Eq => (Level::Comparison, Binary::Eq),
        Token::Neq => (Level::Comparison, Binary::NotEq),
        Token::Lt => (Level::Comparison, Binary::Lt),
        Token::LtEq => (Level::Comparison, Binary::LtEq),
        Token::Gt => (Level::Comparison, Binary::Gt),
        Token::GtEq => (Level::Comparison, Binary::GtEq),
        Token::Spaceship => (Level::Comparison, Binary::Spaceship),
        Token::Pipe => (Level::BitOr, Binary::BitwiseOr),
        Token::Ampersand => (Level::BitAnd, Binary::BitwiseAnd),
        Token::ShiftLeft => (Level::Shift, Binary::PGBitwiseShiftLeft),
        Token::ShiftRight => (Level::Shift, Binary::PGBitwiseShiftRight),
        Token::Plus => (Level::Sum, Binary::Plus),
        Token::Minus => (Level::Sum, Binary::Minus),
        Token::Mul => (Level::Product, Binary::Multiply),
        Token::Div => (Level::Product, Binary::Divide),
        Token::Mod => (Level::Product, Binary::Modulo),
        Token::Caret => (Level::BitXor, Binary::BitwiseXor),
        Token::Arrow => (Level::Collate, Binary::Arrow),
        Token::LongArrow => (Level::Collate, Binary::LongArrow),
        Token::Word(word) => match word.keyword {
            K::OR => (Level::Or, Binary::Or),
            K::XOR => (Level::Xor, Binary::Xor),
            K::AND => (Level::And, Binary::And),
            K::DIV => (Level::Product, Binary::MyIntegerDivide),
            K::MOD => (Level::Product, Binary::Modulo),
            K::IS => return Some((Level::Comparison, None)),
            K::COLLATE => return Some((Level::Collate, None)),
            _ => {
                let word = parser.peek_nth_token_ref(usize::from(word.keyword == K::NOT));
                let mut predicates = ["in", "between", "like", "regexp", "rlike"].into_iter();
                let is_pair = |first, second| {
                    is_word(next, first) && is_word(parser.peek_nth_token_ref(1), second)
                };
                let is_predicate = is_pair("member", "of")
                    || is_pair("sounds", "like")
                    || predicates.any(|known| is_word(word, known));
                return is_predicate.then_some((Level::Predicate, None));
            }
        },
        _ => return None,
    };
    Some((level, Some(operator)))
}

/// An expression whose operators bind more tightly than `above`.
pub(super) fn expression(parser: &mut Parser<'_>, above: Level) -> Parse<Expr> {
    let start = parser.peek_token_ref().span.start;
    let mut tree = prefixed(parser)?;
    while let Some((level, operator)) = next_operator(parser).filter(|(level, _)| *level > above) {
        let left = Box::new(tree);
        tree = match (operator, level) {
            (Some(op), Level::Concat) => {
                let sign = parser.peek_token_ref().span;
                let tree = binary(parser, left, op, level)?;
                note_concat(Span::new(start, parser.get_current_token().span.end), sign);
                tree
            }
            (Some(op), _) => binary(parser, left, op, level)?,
            (None, Level::Comparison) => truth_test(parser, left)?,
            (None, Level::Collate) => {
                parser.advance_token();
                let collation = vec![name(parser)?].into();
                Expr::Collate {
                    expr: left,
                    collation,
                }
            }
            (None, _) => predicate(parser, left)?,
        };
    }
    Ok(tree)
}

fn prefixed(parser: &mut Parser<'_>) -> Parse<Expr> {
    let (op, level) = match &parser.peek_token_ref().token {
        Token::Minus => (Some(Unary::Minus), Level::Sign),
        Token::Plus => (Some(Unary::Plus), Level::Sign),
        Token::Tilde => (Some(Unary::BitwiseNot), Level::Sign),
        Token::ExclamationMark => (Some(Unary::Not), Level::Sign),
        Token::Word(word) if word.keyword == Keyword::NOT => (Some(Unary::Not), Level::Not),
        Token::Word(word) if word.keyword == Keyword::BINARY => (None, Level::Sign),
        _ => return operand(parser),
    };
    parser.advance_token();
    let tree = expression(parser, level)?;
    Ok(match op {
        Some(op) => Expr::UnaryOp {
            op,
            expr: Box::new(tree),
        },
        None => cast(tree, "BINARY", Vec::new()),
    })
}

fn binary(parser: &mut Parser<'_>, left: Box<Expr>, op: Binary, level: Level) -> Parse<Expr> {
    parser.advance_token();
    let is_quantified =
        level == Level::Comparison && parser.peek_nth_token_ref(1).token == Token::LParen;
    let is_all = is_quantified && take(parser, "all");
    if is_all || is_quantified && (take(parser, "any") || take(parser, "some")) {
        let right = Box::new(Expr::Subquery(subquery(parser)?));
        return Ok(quantified_test(left, op, is_all, right));
    }
    let right = Box::new(expression(parser, level)?);
    Ok(Expr::BinaryOp { left, op, right })
}

fn truth_test(parser: &mut Parser<'_>, value: Box<Expr>) -> Parse<Expr> {
    parser.advance_token();
    let negated = take(parser, "not");
    let word = ["null", "unknown", "true", "false"]
        .into_iter()
        .find(|word| take(parser, word));
    Ok(match (word, negated) {
        (None, _) => return parser.expected_ref("NULL, TRUE or FALSE", parser.peek_token_ref()),
        (Some("true"), false) => Expr::IsTrue(value),
        (Some("true"), true) => Expr::IsNotTrue(value),
        (Some("false"), false) => Expr::IsFalse(value),
        (Some("false"), true) => Expr::IsNotFalse(value),
        (_, false) => Expr::IsNull(value),
        (_, true) => Expr::IsNotNull(value),
    })
}

fn predicate(parser: &mut Parser<'_>, expr: Box<Expr>) -> Parse<Expr> {
    let negated = take(parser, "not");
    let side = |parser: &mut Parser<'_>| expression(parser, Level::Predicate).map(Box::new);
    if take(parser, "in") {
        let target = match is_subquery(parser) {
            true => ast::InTarget::Subquery(subquery(parser)?),
            false => {
                parser.expect_token(&Token::LParen)?;
                let list = parser.parse_comma_separated(Parser::parse_expr)?;
                parser.expect_token(&Token::RParen)?;
                ast::InTarget::List(list)
            }
        };
        return Ok(Expr::In {
            expr,
            target,
            negated,
            global: false,
        });
    }
    if take(parser, "between") {
        let low = side(parser)?;
        parser.expect_keyword_is(Keyword::AND)?;
        return Ok(Expr::Between {
            expr,
            negated,
            low,
            high: side(parser)?,
        });
    }
    if take(parser, "like") {
        let pattern = side(parser)?;
        let escape_char = take(parser, "escape").then(|| side(parser)).transpose()?;
        return Ok(Expr::Like {
            negated,
            any: false,
            expr,
            pattern,
            escape_char,
        });
    }
    let span = parser.peek_token_ref().span;
    let test = if take(parser, "member") {
        parser.advance_token();
        call("member of", span, vec![*expr, *side(parser)?])
    } else if take(parser, "sounds") {
        parser.advance_token();
        let [left, right] =
            [expr, side(parser)?].map(|text| Box::new(call("soundex", span, vec![*text])));
        Expr::BinaryOp {
            left,
            op: Binary::Eq,
            right,
        }
    } else {
        parser.advance_token();
        call("regexp_like", span, vec![*expr, *side(parser)?])
    };
    Ok(match negated {
        true => Expr::UnaryOp {
            op: Unary::Not,
            expr: Box::new(test),
        },
        false => test,
    })
}

/// `INTERVAL value unit`, after its first word.
pub(super) fn interval(parser: &mut Parser<'_>) -> Parse<Expr> {
    let value = Box::new(parser.parse_expr()?);
    Ok(Expr::Interval(ast::Interval {
        value,
        leading_field: Some(ast::DateTimeField::Custom(unit(parser)?)),
        leading_precision: None,
        last_field: None,
        fractional_seconds_precision: None,
    }))
}

/// A unit of time, in lower case.
fn unit(parser: &mut Parser<'_>) -> Parse<Ident> {
    const UNITS: &str = "microsecond second minute hour day week month quarter year second_microsecond \
        minute_microsecond minute_second hour_microsecond hour_second hour_minute day_microsecond day_second day_minute \
        day_hour year_month";
    let found = UNITS
        .split(' ')
        .find(|unit| take(parser, unit) || take(parser, &format!("sql_tsi_{unit}")));
    match found {
        Some(unit) => Ok(Ident::with_span(parser.get_current_token().span, unit)),
        None => parser.expected_ref("a unit of time", parser.peek_token_ref()),
    }
}

/// A unit of time as the argument of a function.
pub(super) fn unit_argument(parser: &mut Parser<'_>) -> Parse<Expr> {
    unit(parser).map(|unit| text_literal(unit.value, unit.span))
}
