//! The checks and index expressions of the Python API as SQL text.
//!
//! A part without an equivalent is shown as the argument of `aurora_expression`. No database has that function, so a
//! restore fails there, and does not go on with another meaning.

use aurora_datum::{Context, Datum, quoted};
use aurora_page::{DataType, Schema};
use aurora_scan::expr::{
    Arithmetic, BoundExpr, ColumnName, Expr, Function, Kind, Literal, format_timestamp,
};
use aurora_sql_syntax::{recurse, unparenthesized};

pub(super) fn sql_text(expr: &BoundExpr, schema: &Schema) -> String {
    unparenthesized(&Printer(schema).text(&expr.expr().with_names(schema)))
}

fn string(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

fn literal(value: &Literal) -> String {
    let typed = |value: Datum, ty: &str| {
        format!(
            "'{}'::{ty}",
            value.to_text(&Context::default()).unwrap_or_default()
        )
    };
    match value {
        Literal::Float(number) => typed(Datum::Float8(*number), "double precision"),
        Literal::Bytes(bytes) => typed(Datum::Bytes(bytes[..].into()), "bytea"),
        Literal::Timestamp { us, zoned: true } => {
            format!("'{}+00'::timestamp with time zone", format_timestamp(*us))
        }
        _ => value.to_string(),
    }
}

struct Printer<'s>(&'s Schema);

impl Printer<'_> {
    fn text(&self, expr: &Expr) -> String {
        recurse(|| self.translated(expr))
            .unwrap_or_else(|| format!("aurora_expression({})", string(&expr.to_string())))
    }

    fn list(&self, exprs: &[Expr]) -> String {
        exprs
            .iter()
            .map(|expr| self.text(expr))
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn infix(&self, left: &Expr, operator: impl std::fmt::Display, right: &Expr) -> String {
        format!("({} {operator} {})", self.text(left), self.text(right))
    }

    fn kind(&self, expr: &Expr) -> Option<Kind> {
        expr.bind(self.0).ok().map(|bound| bound.kind())
    }

    fn is_number(&self, expr: &Expr) -> bool {
        matches!(
            self.kind(expr),
            Some(Kind::Int | Kind::Decimal { .. } | Kind::Float)
        )
    }

    fn translated(&self, expr: &Expr) -> Option<String> {
        Some(match expr {
            Expr::Column(ColumnName::Name(name)) => quoted(name),
            Expr::Literal(value) => literal(value),
            Expr::Not(of) => format!("(NOT {})", self.text(of)),
            Expr::Negate(of) => format!("(- {})", self.text(of)),
            Expr::IsNull(of) => format!("({} IS NULL)", self.text(of)),
            Expr::Compare(comparison, left, right) => self.infix(left, comparison, right),
            Expr::And(left, right) => self.infix(left, "AND", right),
            Expr::Or(left, right) => self.infix(left, "OR", right),
            Expr::Arithmetic(operator, left, right) => self.arithmetic(*operator, left, right)?,
            Expr::In(of, list) if !list.is_empty() => {
                format!(
                    "({} IN ({}))",
                    self.text(of),
                    list.iter().map(literal).collect::<Vec<_>>().join(", ")
                )
            }
            Expr::Case(branches, otherwise) => {
                let branch = |(test, value): &(Expr, Expr)| {
                    format!("WHEN {} THEN {}", self.text(test), self.text(value))
                };
                let otherwise = otherwise
                    .as_ref()
                    .map_or("NULL".to_owned(), |value| self.text(value));
                format!(
                    "CASE {} ELSE {otherwise} END",
                    branches.iter().map(branch).collect::<Vec<_>>().join(" ")
                )
            }
            Expr::Coalesce(values) => format!("COALESCE({})", self.list(values)),
            Expr::Cast(of, DataType::Float64) if self.is_number(of) => {
                format!("({})::double precision", self.text(of))
            }
            Expr::Call(function, arguments) => self.call(*function, arguments)?,
            _ => return None,
        })
    }

    fn arithmetic(&self, operator: Arithmetic, left: &Expr, right: &Expr) -> Option<String> {
        Some(match (operator, right) {
            (Arithmetic::Add, _) if self.kind(left) == Some(Kind::Text) => {
                self.infix(left, "||", right)
            }
            _ if !self.is_number(left) || !self.is_number(right) => return None,
            (Arithmetic::Add | Arithmetic::Sub | Arithmetic::Mul, _) => {
                self.infix(left, operator, right)
            }
            (Arithmetic::Div, _) => format!(
                "(({})::double precision / {})",
                self.text(left),
                self.text(right)
            ),
            // SQL's remainder has the sign of the dividend.
            (Arithmetic::Mod, Expr::Literal(divisor)) if self.kind(left) == Some(Kind::Int) => {
                format!(
                    "(({} % {divisor} + {divisor}) % {divisor})",
                    self.text(left)
                )
            }
            _ => return None,
        })
    }

    fn call(&self, function: Function, arguments: &[Expr]) -> Option<String> {
        use Function as F;
        let named = |name: &str| format!("{name}({})", self.list(arguments));
        Some(match (function, arguments) {
            (F::Abs | F::Lower | F::Upper | F::Length | F::StartsWith, _) => named(function.name()),
            (F::LengthBytes, _) => named("octet_length"),
            (F::Trim, [_, _]) => named("btrim"),
            (F::Like, [text, pattern]) => self.infix(text, "LIKE", pattern),
            (F::Ilike, [text, pattern]) => self.infix(text, "ILIKE", pattern),
            (F::Contains, _) => format!("({} > 0)", named("strpos")),
            (F::EndsWith, [text, end]) => format!(
                "starts_with(reverse({}), reverse({}))",
                self.text(text),
                self.text(end)
            ),
            // SQL would take the fields of an instant in the session's time zone.
            (F::Year | F::Quarter | F::Month | F::Day | F::Hour | F::Minute, [of])
                if self.kind(of) != Some(Kind::Timestamp { zoned: true }) =>
            {
                format!("EXTRACT({} FROM {})", function.name(), self.text(of))
            }
            _ => return None,
        })
    }
}
