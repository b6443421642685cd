//! Expressions in the form that the storage nodes evaluate.
//!
//! The storage layer has its own rules: 128-bit integers and decimals, floor division, and no padding of `character`.
//! An expression is lowered only where the result is SQL's. One difference remains: a decimal of more than 38 digits is
//! an error there. So a condition is not lowered if its types allow one; the argument of an aggregate is.

mod build;
mod calls;
mod comparisons;
mod digits;
mod json;

use std::sync::Arc;

use aurora_datum::{Datum, Type};
use aurora_page::{DECIMAL_PRECISION_MAX, DataType};
use aurora_scan::expr::{Comparison, DEPTH_MAX, Expr, Function, Literal};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_syntax::recurse;

use crate::plan::{self, ExprKind, Quantifier, Slot};
use build::{call, cast, either, in_range, is_null, literal, not};
use digits::{Lowered, Scale, integer_digits};

/// The most parts of a lowered expression. An operand that is used twice counts twice.
const PARTS_MAX: usize = 10_000;
/// A query computes a text for thousands of rows at once, and cannot stop meanwhile. The executor computes longer ones.
const TEXT_BYTES_MAX: usize = 2048;
/// What a column counts towards that.
const COLUMN_BYTES: usize = 32;

/// The same expression for the storage layer, or `None` unless it has SQL's meaning there.
///
/// `column` gives the column of a slot of the scanned table. `constant` computes a part that reads none of those slots.
pub fn lower(
    expr: &plan::Expr,
    column: &dyn Fn(Slot) -> Option<SqlColumn>,
    constant: &mut dyn FnMut(&plan::Expr) -> Option<Datum>,
) -> Option<Expr> {
    lower_with(Purpose::Definition, expr, column, &mut |need| {
        need.value().and_then(&mut *constant)
    })
}

/// Whether the storage layer can evaluate an expression of a query.
pub fn can_push_down(
    expr: &plan::Expr,
    column: &dyn Fn(Slot) -> Option<SqlColumn>,
    constant: &mut dyn FnMut(&plan::Expr) -> Option<Datum>,
) -> bool {
    lower_with(Purpose::Query, expr, column, &mut |need| {
        need.value().and_then(&mut *constant)
    })
    .is_some()
}

/// What the caller computes, for a part of the expression.
pub enum Need<'e> {
    Value(&'e plan::Expr),
    /// The values of an uncorrelated subquery after IN, as an array.
    Members(&'e plan::Expr),
    /// Any value, if this switch takes its second way for all rows.
    Switch(&'e plan::Expr),
}

impl<'e> Need<'e> {
    fn value(self) -> Option<&'e plan::Expr> {
        match self {
            Need::Value(part) => Some(part),
            Need::Members(_) | Need::Switch(_) => None,
        }
    }
}

/// As [`lower`], for a caller that can run hashed subqueries.
pub fn lower_with_subqueries(
    expr: &plan::Expr,
    column: &dyn Fn(Slot) -> Option<SqlColumn>,
    compute: &mut dyn FnMut(Need<'_>) -> Option<Datum>,
) -> Option<Expr> {
    lower_with(Purpose::Query, expr, column, compute)
}

#[derive(Clone, Copy, PartialEq)]
enum Purpose {
    /// Stored definitions are compared with this form, so it stays as it is written.
    Definition,
    Query,
}

fn lower_with(
    purpose: Purpose,
    expr: &plan::Expr,
    column: &dyn Fn(Slot) -> Option<SqlColumn>,
    compute: &mut dyn FnMut(Need<'_>) -> Option<Datum>,
) -> Option<Expr> {
    let mut lowering = Lowering {
        purpose,
        column,
        compute,
        bound: Vec::new(),
        depth: 0,
        may_overflow: false,
    };
    let Lowered {
        expr: lowered,
        scale,
        ..
    } = lowering.lower(expr)?;
    let lowered = match (expr.ty, lowered) {
        (Type::Bool, _) if lowering.may_overflow => return None,
        (Type::Bool, lowered) => lowered,
        (_, Expr::Literal(Literal::Null)) => return None,
        (_, column) if expr.as_slot().is_some() => column,
        // The result would lack its padding.
        (Type::Char, _) => return None,
        (Type::Numeric, lowered) => match scale {
            Scale::Fixed(0) => cast(
                lowered,
                DataType::Decimal {
                    precision: DECIMAL_PRECISION_MAX,
                    scale: 0,
                },
            ),
            Scale::Fixed(_) => lowered,
            Scale::Varies(_) => return None,
        },
        (Type::Float4, lowered) => cast(lowered, DataType::Float32),
        (_, lowered) => lowered,
    };
    // The margin is for what the caller puts around it.
    (lowered.parts(PARTS_MAX) <= PARTS_MAX && lowered.depth() <= DEPTH_MAX * 3 / 4)
        .then_some(lowered)
}

struct Lowering<'a> {
    purpose: Purpose,
    column: &'a dyn Fn(Slot) -> Option<SqlColumn>,
    compute: &'a mut dyn FnMut(Need<'_>) -> Option<Datum>,
    /// The values of the enclosing `Let`s.
    bound: Vec<(Slot, Lowered)>,
    depth: usize,
    /// Whether a decimal on the way could have more than 38 digits, or a year could be infinite.
    may_overflow: bool,
}

impl Lowering<'_> {
    fn lower(&mut self, expr: &plan::Expr) -> Option<Lowered> {
        let is_text = matches!(
            expr.ty,
            Type::Text | Type::Varchar | Type::Char | Type::Bytea
        );
        let must_be_short = is_text && self.purpose == Purpose::Query;
        self.lower_any(expr)
            .filter(|it| !must_be_short || is_short(&it.expr))
    }

    fn lower_any(&mut self, expr: &plan::Expr) -> Option<Lowered> {
        if self.is_constant(expr) {
            return Some(Expr::Literal(literal(&(self.compute)(Need::Value(expr))?)?).into());
        }
        if self.depth >= DEPTH_MAX {
            return None;
        }
        self.depth += 1;
        let lowered = recurse(|| self.operation(expr));
        self.depth -= 1;
        let mut lowered = lowered?;
        if expr.ty.is_integer() {
            lowered.whole = integer_digits(expr.ty);
        }
        self.may_overflow |=
            lowered.whole.saturating_add(lowered.scale.digits()) > DECIMAL_PRECISION_MAX;
        Some(lowered)
    }

    fn is_constant(&self, expr: &plan::Expr) -> bool {
        let is_bound = |slot: Slot| self.bound.iter().any(|(own, _)| *own == slot);
        !expr
            .slots()
            .into_iter()
            .any(|slot| is_bound(slot) || (self.column)(slot).is_some())
    }

    fn value_of(&mut self, expr: &plan::Expr) -> Option<Datum> {
        self.is_constant(expr)
            .then(|| (self.compute)(Need::Value(expr)))?
    }

    fn expr(&mut self, expr: &plan::Expr) -> Option<Expr> {
        Some(self.lower(expr)?.expr)
    }

    fn each<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e plan::Expr>,
    ) -> Option<Vec<Lowered>> {
        exprs.into_iter().map(|expr| self.lower(expr)).collect()
    }

    /// A test such as `home IN (7, 8)`, or `7 IN (home, away)`.
    fn equals_any(&mut self, value: &plan::Expr, list: &plan::Expr) -> Option<Expr> {
        if let Some(list) = self.value_of(list) {
            return self.is_in(value, &list);
        }
        // These cost nothing to repeat, and cannot fail in a branch that an OR would skip.
        let is_plain = |expr: &plan::Expr| match &expr.kind {
            ExprKind::Slot(_) | ExprKind::Constant(_) | ExprKind::Parameter(_) => true,
            ExprKind::Cast(of) => {
                of.as_slot().is_some() && of.ty.is_integer() && expr.ty == Type::Int8
            }
            _ => false,
        };
        let items = list.as_list().filter(|items| {
            self.purpose == Purpose::Query && is_plain(value) && items.iter().all(is_plain)
        })?;
        let tests =
            (items.iter()).map(|item| self.compare(Comparison::Eq, value, item).map(Lowered::from));
        balanced(&tests.collect::<Option<Vec<_>>>()?, either)
    }

    fn operation(&mut self, expr: &plan::Expr) -> Option<Lowered> {
        if self.purpose == Purpose::Query
            && let Some(query) = self.json(expr)
        {
            return Some(query.into());
        }
        let condition = match &expr.kind {
            ExprKind::Slot(slot) => return self.slot(*slot),
            ExprKind::Cast(operand) => return self.cast(operand, expr.ty),
            ExprKind::Call(..) if expr.as_distance().is_some() => self.distance(expr)?,
            ExprKind::Call(function, arguments) => {
                return self.call(function.name, arguments, expr.ty);
            }
            ExprKind::Case(parts) => return self.case(parts),
            ExprKind::Coalesce(values) => {
                let values = self.each(values)?;
                let expr = Expr::Coalesce(exprs(&values).collect());
                return Some(Lowered::one_of(&values, expr));
            }
            ExprKind::Let(slot, value, body) => {
                let value = self.lower(value)?;
                self.bound.push((*slot, value));
                let body = self.lower(body);
                self.bound.pop();
                return body;
            }
            ExprKind::Compare(comparison, left, right) => self.compare(*comparison, left, right)?,
            ExprKind::Same(left, right) => {
                let (left, right) = (self.expr(left)?, self.expr(right)?);
                let both_null = is_null(left.clone()).and(is_null(right.clone()));
                Expr::Coalesce([left.compare(Comparison::Eq, right), both_null].into())
            }
            ExprKind::IsNull(operand) => match operand.as_slot().and_then(self.column) {
                Some(column) => is_null(Expr::column(column.name)),
                None => is_null(self.expr(operand)?),
            },
            ExprKind::Not(operand) => not(self.expr(operand)?),
            ExprKind::And(operands) => balanced(&self.each(operands)?, Expr::and)?,
            ExprKind::Or(operands) => match self.purpose {
                Purpose::Definition => balanced(&self.each(operands)?, Expr::or)?,
                Purpose::Query => balanced(&self.each(operands)?, either)?,
            },
            ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, list) => {
                self.equals_any(value, list)?
            }
            ExprKind::CompareArray(Comparison::Ne, Quantifier::All, value, list) => {
                not(self.equals_any(value, list)?)
            }
            ExprKind::Switch(_, _, hashed) => {
                (self.compute)(Need::Switch(expr))?;
                return self.lower(hashed);
            }
            ExprKind::Subquery(subquery) => {
                let [(value, _)] = subquery.equalities()?[..] else {
                    return None;
                };
                // A computed value could fail on a row for which the executor skips it.
                (self.column)(value.as_slot()?)?;
                let list = (self.compute)(Need::Members(expr))?;
                self.is_in(value, &list)?
            }
            _ => return None,
        };
        Some(condition.into())
    }

    fn slot(&self, slot: Slot) -> Option<Lowered> {
        if let Some((_, value)) = self.bound.iter().rfind(|(own, _)| *own == slot) {
            return Some(value.clone());
        }
        let column = (self.column)(slot).filter(SqlColumn::is_native)?;
        let (scale, whole) = match column.stored {
            DataType::Decimal { precision, scale } => (scale, precision - scale),
            _ => (0, 0),
        };
        Some(Lowered {
            expr: Expr::column(column.name),
            scale: Scale::Fixed(scale),
            whole,
        })
    }

    fn case(&mut self, parts: &[plan::Expr]) -> Option<Lowered> {
        let (otherwise, branches) = parts.split_last()?;
        let conditions = self.each(branches.iter().step_by(2))?;
        let results = self.each(branches.iter().skip(1).step_by(2).chain([otherwise]))?;
        let otherwise = results.last().map(|last| Arc::new(last.expr.clone()));
        let expr = Expr::Case(exprs(&conditions).zip(exprs(&results)).collect(), otherwise);
        Some(Lowered::one_of(&results, expr))
    }

    fn cast(&mut self, operand: &plan::Expr, to: Type) -> Option<Lowered> {
        use Type::{
            Char, Date, Float4, Float8, Int2, Int4, Int8, Numeric, Text, Timestamp, Varchar,
        };
        let lowered = self.lower(operand)?;
        let expr = match (operand.ty, to) {
            (from, to) if from == to => return Some(lowered),
            (Int2, Int4 | Int8 | Numeric)
            | (Int4, Int8 | Numeric)
            | (Int8, Numeric)
            | (Text | Varchar | Char, Text | Varchar) => return Some(lowered),
            (Int4 | Int8, Int2 | Int4) => in_range(lowered.expr, to),
            (Int2 | Int4 | Int8 | Float4 | Numeric, Float8) => {
                cast(lowered.expr, DataType::Float64)
            }
            (Date, Timestamp) => cast(lowered.expr, DataType::Timestamp { zoned: false }),
            (Timestamp, Date) => call(Function::Date, [lowered.expr]),
            _ => return None,
        };
        Some(expr.into())
    }
}

/// Whether the constants and columns of a text are short, even if it is the concatenation of them all.
fn is_short(text: &Expr) -> bool {
    if text.parts(PARTS_MAX) > PARTS_MAX {
        return false;
    }
    let mut bytes = 0;
    text.walk(&mut |part| {
        bytes += match part {
            Expr::Column(_) => COLUMN_BYTES,
            Expr::Literal(Literal::Text(text)) => text.len(),
            Expr::Literal(Literal::Bytes(bytes)) => bytes.len(),
            _ => 0,
        };
    });
    bytes <= TEXT_BYTES_MAX
}

/// Joins the operands in their order, as a tree of the least depth.
fn balanced(operands: &[Lowered], join: fn(Expr, Expr) -> Expr) -> Option<Expr> {
    if operands.len() < 2 {
        return operands.first().map(|only| only.expr.clone());
    }
    let (left, right) = operands.split_at(operands.len().div_ceil(2));
    Some(join(balanced(left, join)?, balanced(right, join)?))
}

fn exprs(lowered: &[Lowered]) -> impl Iterator<Item = Expr> {
    lowered.iter().map(|one| one.expr.clone())
}
