//! The parser's PostgreSQL dialect, corrected where it reads a statement differently from PostgreSQL 18.

use std::any::TypeId;

use sqlparser::ast::{BinaryOperator, ColumnOption, Expr, Ident, ObjectNamePart, UnaryOperator};
use sqlparser::dialect::{BindPlaceholderStyle, Dialect, PostgreSqlDialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;

use super::queries::{PART_OF, is_marker, operands};

const BASE: PostgreSqlDialect = PostgreSqlDialect {};

/// A sign binds more tightly than `^`, AT TIME ZONE and COLLATE, and less so than a subscript.
const SIGN_PRECEDENCE: u8 = 125;

#[derive(Debug)]
pub(super) struct Postgres;

/// Takes these answers from the base dialect.
macro_rules! inherit {
    ($($name:ident)*) => {
        $(fn $name(&self) -> bool { BASE.$name() })*
    };
    ($($name:ident($($argument:ident: $ty:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $ty),*) -> $result { BASE.$name($($argument),*) })*
    };
}

impl Dialect for Postgres {
    inherit! {
        supports_cte_materialization supports_unicode_string_literal supports_filter_during_aggregation
        supports_group_by_expr supports_drop_group supports_alter_user_as_alter_role supports_create_group
        supports_create_role_if_not_exists allow_extract_custom allow_extract_single_quotes
        supports_create_index_with_clause supports_sql_option_without_value supports_explain_with_utility_options
        supports_listen_notify supports_exclude_constraint supports_bitwise_shift_operators
        supports_tilde_like_match_operator supports_comparison_in_between_low_bound supports_comment_on
        supports_load_extension supports_named_fn_args_with_colon_operator supports_named_fn_args_with_expr_name
        supports_named_fn_args_with_assignment_operator supports_empty_projections supports_nested_comments
        supports_string_escape_constant supports_array_typedef_with_brackets supports_geometric_types
        supports_order_by_using_operator supports_set_names supports_alter_column_type_using
        supports_left_associative_joins_without_parens supports_notnull_operator supports_interval_options
        supports_insert_table_alias supports_create_table_like_parenthesized supports_select_wildcard_with_alias
        supports_comma_separated_trim supports_xml_expressions supports_aliased_function_args
        supports_add_column_if_not_exists supports_attach_partition_of supports_detach_partition_of
        supports_table_inheritance_markers supports_column_generic_options
    }

    inherit! {
        identifier_quote_style(identifier: &str) -> Option<char>;
        ordered_bind_placeholder_style() -> Option<BindPlaceholderStyle>;
        is_delimited_identifier_start(ch: char) -> bool;
        is_identifier_start(ch: char) -> bool;
        is_identifier_part(ch: char) -> bool;
        is_custom_operator_part(ch: char) -> bool;
        is_reserved_for_identifier(keyword: Keyword) -> bool;
        is_interval_qualifier(keyword: Keyword) -> bool;
        is_custom_type_typed_string(keyword: Keyword, qualified: bool) -> bool;
        supports_string_literal_column_alias(explicit: bool) -> bool;
        supports_string_literal_table_alias(explicit: bool) -> bool;
    }

    fn prec_value(&self, precedence: Precedence) -> u8 {
        match precedence {
            // A subscript ends at this precedence, and may have any operator.
            Precedence::Colon => self.prec_unknown(),
            other => BASE.prec_value(other),
        }
    }

    fn dialect(&self) -> TypeId {
        BASE.dialect()
    }

    fn supports_numeric_literal_underscores(&self) -> bool {
        true
    }

    fn supports_non_decimal_integer_literals(&self) -> bool {
        true
    }

    /// ON may follow a select list, in `INSERT ... SELECT 1 ON CONFLICT`.
    fn is_column_alias(&self, keyword: &Keyword, parser: &mut Parser<'_>) -> bool {
        !matches!(keyword, Keyword::ON | Keyword::FOR | Keyword::WINDOW)
            && (BASE.is_column_alias(keyword, parser) || operands::is_free_alias(*keyword))
    }

    fn is_table_alias(&self, keyword: &Keyword, parser: &mut Parser<'_>) -> bool {
        BASE.is_table_alias(keyword, parser) || operands::is_free_alias(*keyword)
    }

    /// Lets a name follow a WITH query, where the marker of SEARCH and CYCLE goes.
    fn supports_from_first_insert(&self) -> bool {
        true
    }

    fn is_identifier_generating_function_name(&self, name: &Ident, _: &[ObjectNamePart]) -> bool {
        is_marker(name, PART_OF)
    }

    fn get_next_precedence(&self, parser: &Parser<'_>) -> Option<Result<u8, ParserError>> {
        match &parser.peek_token_ref().token {
            Token::Tilde
            | Token::TildeAsterisk
            | Token::ExclamationMarkTilde
            | Token::ExclamationMarkTildeAsterisk
            | Token::DoubleTilde
            | Token::DoubleTildeAsterisk
            | Token::ExclamationMarkDoubleTilde
            | Token::Spaceship
            | Token::TwoWayArrow
            | Token::ExclamationMarkDoubleTildeAsterisk => Some(Ok(other_precedence())),
            Token::Word(word) if word.keyword == Keyword::OPERATOR => {
                Some(Ok(match parser.peek_nth_token_ref(1).token {
                    Token::LParen => other_precedence(),
                    _ => self.prec_unknown(),
                }))
            }
            Token::Word(_) if operands::sees_at_local(parser) => {
                Some(Ok(BASE.prec_value(Precedence::AtTz)))
            }
            // These are operators of other dialects, and names here.
            Token::Word(word)
                if matches!(
                    word.keyword,
                    Keyword::XOR
                        | Keyword::DIV
                        | Keyword::GLOB
                        | Keyword::MATCH
                        | Keyword::MEMBER
                        | Keyword::REGEXP
                        | Keyword::RLIKE
                ) =>
            {
                Some(Ok(self.prec_unknown()))
            }
            _ => BASE.get_next_precedence(parser),
        }
    }

    fn parse_prefix(&self, parser: &mut Parser<'_>) -> Option<Result<Expr, ParserError>> {
        if let Some(prefixed) = super::calls::prefixed(parser, other_precedence()) {
            return Some(prefixed);
        }
        let next = parser.peek_token_ref();
        let (op, precedence) = match &next.token {
            Token::Minus => (UnaryOperator::Minus, SIGN_PRECEDENCE),
            Token::Plus => (UnaryOperator::Plus, SIGN_PRECEDENCE),
            Token::Tilde => (UnaryOperator::BitwiseNot, other_precedence()),
            Token::Sharp => (UnaryOperator::Hash, other_precedence()),
            Token::AtSign => (UnaryOperator::PGAbs, other_precedence()),
            Token::PGSquareRoot => (UnaryOperator::PGSquareRoot, other_precedence()),
            Token::PGCubeRoot => (UnaryOperator::PGCubeRoot, other_precedence()),
            Token::Word(word) if never_starts_operand(word.keyword) => {
                return Some(parser.expected_ref("an expression", next));
            }
            _ => return operands::operand(parser, BASE.prec_value(Precedence::Between)),
        };
        parser.advance_token();
        let operand = parser.parse_subexpr(precedence);
        Some(operand.map(|operand| Expr::UnaryOp {
            op,
            expr: Box::new(operand),
        }))
    }

    /// The parser would skip these options of other dialects without an error.
    fn parse_column_option(
        &self,
        parser: &mut Parser<'_>,
    ) -> Result<Option<Result<Option<ColumnOption>, ParserError>>, ParserError> {
        use Keyword as K;
        if let Some(identity) = super::identity::parse(parser)? {
            return Ok(Some(Ok(Some(identity))));
        }
        let next = parser.peek_token_ref();
        match &next.token {
            Token::Word(word)
                if matches!(
                    word.keyword,
                    K::AS
                        | K::ASC
                        | K::AUTO_INCREMENT
                        | K::AUTOINCREMENT
                        | K::DESC
                        | K::IDENTITY
                        | K::ON
                        | K::SRID
                ) =>
            {
                parser.expected_ref("a column constraint", next)
            }
            _ => Ok(None),
        }
    }

    /// Comparisons do not associate: `a < b < c` is an error.
    fn parse_infix(
        &self,
        parser: &mut Parser<'_>,
        left: &Expr,
        _: u8,
    ) -> Option<Result<Expr, ParserError>> {
        use BinaryOperator::{Eq, Gt, GtEq, Lt, LtEq, NotEq};
        if operands::sees_at_local(parser) {
            return Some(Ok(operands::local_time(parser, left)));
        } else if let Some(test) = operands::quantified(parser, left) {
            return Some(test);
        }
        let next = parser.peek_token_ref();
        let is_chained = matches!(
            left,
            Expr::BinaryOp {
                op: Eq | NotEq | Lt | LtEq | Gt | GtEq,
                ..
            }
        ) && matches!(
            next.token,
            Token::Eq | Token::Neq | Token::Lt | Token::LtEq | Token::Gt | Token::GtEq
        );
        is_chained.then(|| parser.expected_ref("parentheses around the first comparison", next))
    }
}

/// The base dialect would read these reserved words as names of columns. The depth limit relies on their refusal.
fn never_starts_operand(keyword: Keyword) -> bool {
    use Keyword as K;
    matches!(
        keyword,
        K::AND
            | K::AS
            | K::ASC
            | K::DESC
            | K::ELSE
            | K::END
            | K::EXCEPT
            | K::FROM
            | K::GROUP
            | K::HAVING
            | K::IN
            | K::INTERSECT
            | K::INTO
            | K::LIMIT
            | K::OFFSET
            | K::ON
            | K::OR
            | K::ORDER
            | K::SELECT
            | K::THEN
            | K::UNION
            | K::WHEN
            | K::WHERE
    )
}

/// The precedence of the operators that have none of their own.
fn other_precedence() -> u8 {
    BASE.prec_value(Precedence::PgOther)
}
