//! Lowers functions and arithmetic.

use std::sync::Arc;

use aurora_datum::custom::Embedding;
use aurora_datum::{Datum, Type};
use aurora_scan::expr::{Arithmetic, Comparison, Expr, Function, Literal};

use super::build::{call, in_range, negate, not};
use super::digits::Lowered;
use super::{Lowering, Purpose};
use crate::plan;

const PATTERN_BYTES_MAX: usize = 4096;
/// A pattern with wildcards inside becomes a regular expression, whose search in one value cannot be interrupted.
const WILD_PATTERN_BYTES_MAX: usize = 128;

impl Lowering<'_> {
    pub(super) fn call(
        &mut self,
        name: &str,
        arguments: &[plan::Expr],
        ty: Type,
    ) -> Option<Lowered> {
        let is_text = arguments.iter().all(|argument| argument.ty == Type::Text);
        let expr = match (name, arguments) {
            ("+", [left, right]) => return self.arithmetic(Arithmetic::Add, left, right, ty),
            ("-", [left, right]) => return self.arithmetic(Arithmetic::Sub, left, right, ty),
            ("*", [left, right]) => return self.arithmetic(Arithmetic::Mul, left, right, ty),
            ("-" | "@" | "abs", [operand]) => {
                let Lowered { expr, scale, whole } = self.lower(operand)?;
                let expr = if name == "-" {
                    negate(expr)
                } else {
                    call(Function::Abs, [expr])
                };
                return Some(Lowered {
                    expr: in_range(expr, ty),
                    scale,
                    whole,
                });
            }
            ("/", [left, right]) if ty.is_integer() => {
                self.divide(Arithmetic::FloorDiv, left, right)?
            }
            ("%" | "mod" | "mysql__mod_integer", [left, right]) if ty.is_integer() => {
                self.divide(Arithmetic::Mod, left, right)?
            }
            ("~~" | "like" | "mysql__like", [text, pattern]) => self.like(text, pattern, false)?,
            ("!~~", [text, pattern]) => not(self.like(text, pattern, false)?),
            ("~~*", [text, pattern]) => self.like(text, pattern, true)?,
            ("!~~*", [text, pattern]) => not(self.like(text, pattern, true)?),
            ("length" | "char_length" | "character_length", [text]) => {
                call(Function::Length, [self.expr(text)?])
            }
            ("mysql_year", [date]) => self.date_field(Function::Year, date)?,
            ("mysql_month", [date]) => self.date_field(Function::Month, date)?,
            ("mysql_day", [date]) => self.date_field(Function::Day, date)?,
            ("mysql_trim", [text]) => call(Function::Trim, [self.expr(text)?, Expr::text(" ")]),
            ("collation_key", [text, order]) => order.as_order()?.key_of(self.expr(text)?),
            ("collated_like", [text, pattern, order]) => match self.value_of(pattern)? {
                Datum::Text(pattern) if pattern.len() <= WILD_PATTERN_BYTES_MAX => call(
                    Function::CollatedLike,
                    [self.expr(text)?, Expr::text(&*pattern), self.expr(order)?],
                ),
                _ => return None,
            },
            ("octet_length", [text]) if is_text => call(Function::LengthBytes, [self.expr(text)?]),
            ("lower", [text]) if is_text => call(Function::LowerChars, [self.expr(text)?]),
            ("upper", [text]) if is_text => call(Function::UpperChars, [self.expr(text)?]),
            ("btrim", [text]) if is_text => {
                call(Function::Trim, [self.expr(text)?, Expr::text(" ")])
            }
            ("starts_with", [text, start]) if is_text => {
                call(Function::StartsWith, [self.expr(text)?, self.expr(start)?])
            }
            ("||", [left, right]) if is_text => self
                .expr(left)?
                .arithmetic(Arithmetic::Add, self.expr(right)?),
            ("substr" | "substring", [text, first, length]) if text.ty == Type::Text => {
                match (self.value_of(first)?, self.value_of(length)?) {
                    (Datum::Int(first @ 1..), Datum::Int(length @ 0..)) => call(
                        Function::Slice,
                        [self.expr(text)?, Expr::int(first - 1), Expr::int(length)],
                    ),
                    _ => return None,
                }
            }
            ("extract", [field, date]) if matches!(date.ty, Type::Date | Type::Timestamp) => {
                let Datum::Text(field) = self.value_of(field)? else {
                    return None;
                };
                // The storage layer has no infinite year. After its error, groups are computed from the rows instead.
                self.may_overflow |= field.eq_ignore_ascii_case("year");
                let fields = [
                    Function::Year,
                    Function::Quarter,
                    Function::Month,
                    Function::Day,
                ];
                call(
                    fields
                        .into_iter()
                        .find(|of| of.name().eq_ignore_ascii_case(&field))?,
                    [self.expr(date)?],
                )
            }
            _ => return None,
        };
        Some(expr.into())
    }

    /// The distance of a column's vector from a constant one.
    pub(super) fn distance(&mut self, expr: &plan::Expr) -> Option<Expr> {
        let (space, operands) = expr
            .as_distance()
            .filter(|_| self.purpose == super::Purpose::Query)?;
        let own = usize::from(self.is_constant(&operands[0]));
        let column = (self.column)(operands[own].as_slot()?)?;
        let query = self.value_of(&operands[1 - own])?;
        let query = Literal::Bytes(query.downcast::<Embedding>()?.bytes().to_vec());
        Some(call(
            Function::VectorDistance,
            [
                Expr::column(column.name),
                Expr::Literal(query),
                Expr::int(space.code().into()),
            ],
        ))
    }

    /// Floats are left out: in SQL their overflow is an error, not infinity.
    fn arithmetic(
        &mut self,
        operator: Arithmetic,
        left: &plan::Expr,
        right: &plan::Expr,
        ty: Type,
    ) -> Option<Lowered> {
        if !ty.is_integer() && ty != Type::Numeric {
            return None;
        }
        let (left, right) = (self.lower(left)?, self.lower(right)?);
        if left.is_null() || right.is_null() {
            return Some(Expr::Literal(Literal::Null).into());
        }
        let scale = left.scale.combined(right.scale, operator)?;
        let whole = match operator {
            Arithmetic::Mul => left.whole.saturating_add(right.whole),
            _ => left.whole.max(right.whole).saturating_add(1),
        };
        Some(Lowered {
            expr: in_range(left.expr.arithmetic(operator, right.expr), ty),
            scale,
            whole,
        })
    }

    /// SQL rounds a quotient towards zero, and the storage layer rounds it down. They agree on positive numbers.
    fn divide(
        &mut self,
        operator: Arithmetic,
        left: &plan::Expr,
        right: &plan::Expr,
    ) -> Option<Expr> {
        let Datum::Int(divisor @ 1..) = self.value_of(right)? else {
            return None;
        };
        let dividend = self.expr(left)?;
        let divided = |dividend: Expr| dividend.arithmetic(operator, Expr::int(divisor));
        let is_negative = dividend.clone().compare(Comparison::Lt, Expr::int(0));
        let mirrored = negate(divided(negate(dividend.clone())));
        Some(Expr::Case(
            [(is_negative, mirrored)].into(),
            Some(Arc::new(divided(dividend))),
        ))
    }

    /// The year, the month or the day in MySQL's dialect, where those of the zero date are 0.
    fn date_field(&mut self, field: Function, date: &plan::Expr) -> Option<Expr> {
        // A definition calls the SQL function, because its column may get partial dates later.
        let date = self.expr(date).filter(|_| self.purpose == Purpose::Query)?;
        let first = Expr::Literal(Literal::Date(*aurora_page::DATE_DAYS.start()));
        let is_zero = date.clone().compare(Comparison::Lt, first);
        let plain = call(field, [date]);
        Some(Expr::Case(
            [(is_zero, Expr::int(0))].into(),
            Some(Arc::new(plain)),
        ))
    }

    fn like(
        &mut self,
        text: &plan::Expr,
        pattern: &plan::Expr,
        ignores_case: bool,
    ) -> Option<Expr> {
        let Datum::Text(pattern) = self.value_of(pattern)? else {
            return None;
        };
        // The padding of `character` takes part in a match, unless only a final `%` can match it.
        let ignores_padding = pattern.ends_with('%') && !pattern.contains([' ', '_', '\\']);
        let escapes_only_wildcards = pattern
            .replace("\\\\", "")
            .split('\\')
            .skip(1)
            .all(|rest| rest.starts_with(['%', '_']));
        let bytes_max = match pattern.trim_matches('%').contains(['%', '_', '\\']) {
            true => WILD_PATTERN_BYTES_MAX,
            false => PATTERN_BYTES_MAX,
        };
        let is_exact = (text.ty == Type::Text || text.ty == Type::Char && ignores_padding)
            && escapes_only_wildcards
            && pattern.len() <= bytes_max
            && (!ignores_case || pattern.is_ascii());
        let text = self.expr(text).filter(|_| is_exact)?;
        Some(match ignores_case {
            true => call(
                Function::Like,
                [
                    call(Function::LowerChars, [text]),
                    Expr::text(pattern.to_ascii_lowercase()),
                ],
            ),
            false => call(Function::Like, [text, Expr::text(&*pattern)]),
        })
    }
}
