//! The dispatch over the syntax of expressions, and literals.

use aurora_datum::{Context, Datum, Result, SqlMode, SqlState, Type};
use aurora_sql_plan::{Comparison, Expr, ExprKind, Firmness, Shape};
use aurora_sql_syntax::name_parts;
use sqlparser::ast::{self, BinaryOperator as Binary, Expr as Tree, UnaryOperator as Unary};

use super::convert::{call, plain};
use super::names::path_of;
use super::types::{INTEGER_DIGITS, SCALE_MAX, integer, null, wide};
use super::{arithmetic, cast, fault};
use crate::bind::expr::compare::comparison_of;
use crate::bind::expr::literal::text_constant;
use crate::bind::expr::negated_if;
use crate::bind::{Binder, syntax_error};

fn number(digits: &str) -> Result<Expr> {
    const DECIMAL_DIGITS_MAX: usize = 81;
    if let Ok(value) = digits.parse::<i64>() {
        return Ok(integer(value));
    }
    if digits.contains(['e', 'E']) || digits.len() > DECIMAL_DIGITS_MAX + 1 {
        return match digits.parse::<f64>() {
            Ok(value) if value.is_finite() => {
                Ok(Expr::constant(Datum::Float8(value), Type::Float8))
            }
            _ => fault(
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                1367,
                format!("Illegal double '{digits:.128}' value"),
            ),
        };
    }
    let value = Expr::constant(
        Datum::parse(&Context::default(), digits, Type::Numeric)?,
        Type::Numeric,
    );
    let scale = digits
        .split_once('.')
        .map_or(0, |(_, fraction)| fraction.len() as u8);
    Ok(match digits.parse::<u64>() {
        Ok(_) => wide(value),
        Err(_) => value.with_shape(Shape {
            scale: Some(scale).filter(|scale| *scale <= SCALE_MAX),
            is_long: digits.len() - usize::from(scale) > INTEGER_DIGITS.into(),
            ..Shape::default()
        }),
    })
}

/// A hexadecimal or bit literal. `per_byte` digits make a byte, and the first byte may have fewer.
fn bits(digits: &str, radix: u32, per_byte: usize) -> Expr {
    let byte = |digits: &[u8]| {
        let digits = digits
            .iter()
            .filter_map(|digit| char::from(*digit).to_digit(radix));
        digits.fold(0, |byte, digit| byte * radix + digit) as u8
    };
    let bytes = digits
        .as_bytes()
        .rchunks(per_byte)
        .rev()
        .map(byte)
        .collect();
    Expr::constant(Datum::Bytes(bytes), Type::Bytea).with_shape(Shape {
        is_bits: true,
        ..Shape::default()
    })
}

impl Binder<'_> {
    /// `None` for the expressions that PostgreSQL's rules serve too.
    pub(in crate::bind) fn mysql_value(&mut self, tree: &Tree) -> Result<Option<Expr>> {
        Ok(Some(match tree {
            Tree::Named { expr, .. } => self.expr(expr)?,
            Tree::Identifier(word)
                if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("default") =>
            {
                return syntax_error("DEFAULT is not allowed in this context");
            }
            Tree::Identifier(_) | Tree::CompoundIdentifier(_) => {
                let path = path_of(tree)?;
                let value = self
                    .program_variable(&path)
                    .unwrap_or_else(|| self.mysql_column(&path))?;
                let value = self.in_session_zone(value)?;
                self.with_padding(value)
            }
            Tree::Value(value) => {
                let literal = self.mysql_literal(&value.value)?;
                self.in_own_collation(&value.value, literal)
            }
            Tree::Interval(_) => {
                return syntax_error("an INTERVAL must be added to a date or subtracted from one");
            }
            Tree::Cast {
                expr, data_type, ..
            } => {
                let value = cast::written_cast(
                    self.expr(expr)?,
                    data_type,
                    self.has_mode(SqlMode::TIME_TRUNCATE_FRACTIONAL),
                )?;
                self.of_connection(value, Firmness::Column)
            }
            Tree::Collate { expr, collation } => {
                cast::collate(self.expr(expr)?, &name_parts(collation)?.join("."))?
            }
            Tree::Function(function) => self.mysql_function(function)?,
            Tree::UnaryOp {
                op: Unary::Plus,
                expr,
            } => self.expr(expr)?,
            Tree::UnaryOp {
                op: Unary::Minus,
                expr,
            } => arithmetic::negated(self.expr(expr)?)?,
            Tree::UnaryOp {
                op: Unary::BitwiseNot,
                expr,
            } => wide(call("_not", [arithmetic::bits(self.expr(expr)?)?])?),
            Tree::BinaryOp {
                op: Binary::And | Binary::Or,
                ..
            } => return Ok(None),
            Tree::BinaryOp { left, op, right } => self.mysql_binary(left, op, right)?,
            Tree::IsNull(operand) | Tree::IsNotNull(operand) => {
                let value = self.expr(operand)?;
                let value = if value.ty == Type::Record {
                    plain(value)?
                } else {
                    value
                };
                match tree {
                    Tree::IsNull(_) => self.null_or_zero_date(value),
                    _ => negated_if(true, value.tested_for_null()),
                }
            }
            Tree::In {
                expr,
                target: ast::InTarget::List(list),
                negated,
                ..
            } => negated_if(*negated, self.mysql_in(expr, list)?),
            Tree::Like {
                negated,
                expr,
                pattern,
                escape_char,
                ..
            } => negated_if(
                *negated,
                self.mysql_like(expr, pattern, escape_char.as_deref())?,
            ),
            _ => return Ok(None),
        }))
    }

    fn mysql_literal(&mut self, value: &ast::Value) -> Result<Expr> {
        Ok(match value {
            ast::Value::Number(digits, _) => number(digits)?,
            ast::Value::SingleQuotedString(text) => text_constant(text),
            ast::Value::HexStringLiteral(digits) => bits(digits, 16, 2),
            ast::Value::SingleQuotedByteStringLiteral(digits) => bits(digits, 2, 8),
            ast::Value::Null => null(),
            other => {
                let shifted = self.after_variables(other);
                let value = self.literal(shifted.as_ref().unwrap_or(other))?;
                let value = self.typed(value)?;
                self.with_current_value(other, value)?
            }
        })
    }

    fn mysql_binary(&mut self, left: &Tree, operator: &Binary, right: &Tree) -> Result<Expr> {
        match (left, operator, right) {
            (start, Binary::Plus, Tree::Interval(interval))
            | (Tree::Interval(interval), Binary::Plus, start) => {
                return self.with_interval(start, interval, 1);
            }
            (start, Binary::Minus, Tree::Interval(interval)) => {
                return self.with_interval(start, interval, -1);
            }
            (_, Binary::Xor, _) => {
                let (left, right) = (self.boolean(left, "XOR")?, self.boolean(right, "XOR")?);
                return Ok(Expr::compare(Comparison::Ne, left, right));
            }
            _ => {}
        }
        let (left, symbol) = (self.expr(left)?, operator.to_string());
        let comparison = comparison_of(&symbol);
        if let (ExprKind::Record(..), Some(_), Tree::Subquery(query)) =
            (&left.kind, comparison, right)
        {
            return self.compare_with_row_of(left, &symbol, query);
        }
        let right = self.expr(right)?;
        match (comparison, operator) {
            (Some(comparison), _) => {
                let search = super::fulltext::implied_search(&left, comparison, &right);
                let compared = self.compare(comparison, left, right)?;
                Ok(match search {
                    Some(search) => Expr::new(ExprKind::And(vec![search, compared]), Type::Bool),
                    None => compared,
                })
            }
            (_, Binary::Spaceship) => self.same(left, right),
            (_, Binary::Arrow) => self.scalar_call("json_extract", vec![left, right]),
            (_, Binary::LongArrow) => {
                let found = self.scalar_call("json_extract", vec![left, right])?;
                self.scalar_call("json_unquote", vec![found])
            }
            (_, Binary::Minus) if self.has_mode(SqlMode::NO_UNSIGNED_SUBTRACTION) => {
                arithmetic::signed_difference(left, right)
            }
            (_, Binary::StringConcat) => self.scalar_call("concat", vec![left, right]),
            _ => arithmetic::binary(operator, left, right),
        }
    }
}
