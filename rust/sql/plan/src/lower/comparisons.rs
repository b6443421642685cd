//! Lowers comparisons and IN lists.

use std::sync::Arc;

use aurora_datum::{Datum, Type};
use aurora_page::TIME_US_END;
use aurora_scan::expr::{Comparison, Expr, Function, Literal};
use aurora_sql_catalog::SqlColumn;

use super::Lowering;
use super::build::{call, is_null, literal, not};
use crate::plan::{self, ExprKind};

const DAY_US: i64 = TIME_US_END;

impl Lowering<'_> {
    pub(super) fn compare(
        &mut self,
        comparison: Comparison,
        left: &plan::Expr,
        right: &plan::Expr,
    ) -> Option<Expr> {
        if self.is_constant(left) && !self.is_constant(right) {
            return self.compare(comparison.mirrored(), right, left);
        }
        if let (Comparison::Eq | Comparison::Ne, Some(labels)) = (comparison, self.labels(left)) {
            return Some(labels.compare(comparison, Expr::Literal(label(&self.value_of(right)?)?)));
        }
        let right = self.comparand(right)?;
        match (&left.kind, &right) {
            // Without the cast, zone maps and key ranges apply.
            (ExprKind::Cast(date), Expr::Literal(Literal::Timestamp { us, zoned: false }))
                if date.ty == Type::Date =>
            {
                let by_day = match comparison {
                    _ if us % DAY_US == 0 => Some(comparison),
                    Comparison::Lt | Comparison::Le => Some(Comparison::Le),
                    Comparison::Gt | Comparison::Ge => Some(Comparison::Gt),
                    Comparison::Eq | Comparison::Ne => None,
                };
                if let Some(comparison) = by_day {
                    let day = Literal::Date(us.div_euclid(DAY_US).try_into().ok()?);
                    return Some(self.expr(date)?.compare(comparison, Expr::Literal(day)));
                }
            }
            (
                ExprKind::Call(function, arguments),
                Expr::Literal(Literal::Exact {
                    unscaled: year @ 1..9999,
                    scale: 0,
                }),
            ) if function.name == "extract"
                && self.value_of(&arguments[0]) == Some(Datum::text("year")) =>
            {
                return self.compare_year(comparison, &arguments[1], *year);
            }
            (ExprKind::Slot(slot), Expr::Literal(Literal::Exact { unscaled: 0, .. })) => {
                if let Some(column) = (self.column)(*slot).filter(|column| !column.is_native()) {
                    return Some(sign_of_text(&column).compare(comparison, Expr::int(0)));
                }
            }
            _ => {}
        }
        Some(self.comparand(left)?.compare(comparison, right))
    }

    /// Compares a date with the ends of a year, which also holds for infinity.
    fn compare_year(
        &mut self,
        comparison: Comparison,
        date: &plan::Expr,
        year: i128,
    ) -> Option<Expr> {
        let value = self
            .expr(date)
            .filter(|_| matches!(date.ty, Type::Date | Type::Timestamp))?;
        let start = |comparison, year: i128| {
            let start = Datum::parse(
                &aurora_datum::Context::default(),
                &format!("{year:04}-01-01"),
                date.ty,
            )
            .ok()?;
            Some(
                value
                    .clone()
                    .compare(comparison, Expr::Literal(literal(&start)?)),
            )
        };
        match comparison {
            Comparison::Lt | Comparison::Ge => start(comparison, year),
            Comparison::Le => start(Comparison::Lt, year + 1),
            Comparison::Gt => start(Comparison::Ge, year + 1),
            Comparison::Eq => {
                Some(start(Comparison::Ge, year)?.and(start(Comparison::Lt, year + 1)?))
            }
            Comparison::Ne => {
                Some(start(Comparison::Lt, year)?.or(start(Comparison::Ge, year + 1)?))
            }
        }
    }

    /// A column of an enum type. It is stored as its labels, which can be compared only for equality.
    fn labels(&self, expr: &plan::Expr) -> Option<Expr> {
        let slot = expr
            .as_slot()
            .filter(|_| matches!(expr.ty, Type::Enum(_)))?;
        Some(Expr::column((self.column)(slot)?.name))
    }

    /// An operand of a comparison, where the padding of a cast to `character` does not count.
    fn comparand(&mut self, expr: &plan::Expr) -> Option<Expr> {
        match &expr.kind {
            ExprKind::Cast(text)
                if expr.ty == Type::Char
                    && matches!(text.ty, Type::Text | Type::Varchar)
                    && !self.is_constant(text) =>
            {
                Some(call(Function::TrimEnd, [self.expr(text)?, Expr::text(" ")]))
            }
            _ => self.expr(expr),
        }
    }

    pub(super) fn is_in(&mut self, value: &plan::Expr, list: &Datum) -> Option<Expr> {
        let Datum::Array(list) = list else {
            return None;
        };
        if let Some(labels) = self.labels(value) {
            return Some(Expr::In(
                Arc::new(labels),
                list.items().iter().map(label).collect::<Option<_>>()?,
            ));
        }
        let list = list.items().iter().map(literal).collect::<Option<_>>()?;
        Some(Expr::In(Arc::new(self.comparand(value)?), list))
    }
}

fn label(value: &Datum) -> Option<Literal> {
    match value {
        Datum::Label(label) => Some(Literal::Text(label.text.clone())),
        _ => None,
    }
}

/// The sign of a `numeric` that is stored as text. NaN counts as positive, because it sorts above all numbers.
fn sign_of_text(column: &SqlColumn) -> Expr {
    let text = || Expr::column(&column.name);
    let branches = [
        (
            call(Function::StartsWith, [text(), Expr::text("-")]),
            Expr::int(-1),
        ),
        (
            call(Function::Matches, [text(), Expr::text("^[0.]*$")]),
            Expr::int(0),
        ),
        (not(is_null(text())), Expr::int(1)),
    ];
    Expr::Case(branches.into(), None)
}
