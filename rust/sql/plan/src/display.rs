//! Expressions as text, for EXPLAIN and for stored calls.

use aurora_datum::{Context, Datum, Function, format_type};
use aurora_sql_syntax::recurse;

use crate::plan::{Expr, ExprKind, Quantifier, Slot, SortKey, Subquery, SubqueryKind};

pub struct Printer<'p> {
    pub slot_names: &'p [String],
    pub context: &'p Context,
    /// The subqueries that the text has named so far, numbered from 1.
    pub subqueries: Vec<&'p Subquery>,
}

/// An expression as EXPLAIN shows it.
pub(crate) fn display_alone(expr: &Expr, slot_names: &[String]) -> String {
    Printer {
        slot_names,
        context: &Context::default(),
        subqueries: Vec::new(),
    }
    .expr(expr)
}

fn word(quantifier: Quantifier) -> &'static str {
    match quantifier {
        Quantifier::Any => "ANY",
        Quantifier::All => "ALL",
    }
}

impl<'p> Printer<'p> {
    pub fn slot(&self, slot: Slot) -> &'p str {
        self.slot_names.get(slot).map_or("?", String::as_str)
    }

    pub fn join(&mut self, exprs: impl IntoIterator<Item = &'p Expr>, separator: &str) -> String {
        exprs
            .into_iter()
            .map(|expr| self.expr(expr))
            .collect::<Vec<_>>()
            .join(separator)
    }

    pub fn sort_keys(&mut self, keys: &'p [SortKey]) -> String {
        let show = |key: &'p SortKey| {
            let direction = SortKey::order_words(key.descending, key.nulls_first);
            self.expr(&key.value) + direction
        };
        keys.iter().map(show).collect::<Vec<_>>().join(", ")
    }

    pub fn call(&mut self, function: &Function, arguments: &'p [Expr]) -> String {
        let name = function.name;
        match arguments {
            _ if name.starts_with(|first: char| first.is_alphabetic() || first == '_') => {
                format!("{name}({})", self.join(arguments, ", "))
            }
            [operand] => format!("({name} {})", self.expr(operand)),
            _ => format!("({})", self.join(arguments, &format!(" {name} "))),
        }
    }

    pub fn expr(&mut self, expr: &'p Expr) -> String {
        recurse(|| match &expr.kind {
            ExprKind::Constant(value) => self.constant(value),
            ExprKind::Slot(slot) => self.slot(*slot).to_owned(),
            ExprKind::Parameter(index) => format!("${}", index + 1),
            ExprKind::Call(function, arguments) => self.call(function, arguments),
            ExprKind::Routine(call, arguments) => {
                format!("{}({})", call.object.name.name, self.join(arguments, ", "))
            }
            ExprKind::Cast(operand) => format!("{}::{}", self.expr(operand), expr.ty),
            ExprKind::Modify(operand, modifier, _) => format!(
                "{}::{}",
                self.expr(operand),
                format_type(expr.ty, *modifier)
            ),
            ExprKind::Compare(comparison, left, right) => {
                format!("({} {} {})", self.expr(left), comparison, self.expr(right))
            }
            ExprKind::Same(left, right) => format!(
                "({} IS NOT DISTINCT FROM {})",
                self.expr(left),
                self.expr(right)
            ),
            ExprKind::IsNull(operand) => format!("({} IS NULL)", self.expr(operand)),
            ExprKind::Not(operand) => format!("(NOT {})", self.expr(operand)),
            ExprKind::And(operands) => format!("({})", self.join(operands, " AND ")),
            ExprKind::Or(operands) => format!("({})", self.join(operands, " OR ")),
            ExprKind::Case(parts) => self.case(parts),
            ExprKind::Coalesce(operands) => format!("COALESCE({})", self.join(operands, ", ")),
            ExprKind::Extreme(wanted, operands) => format!(
                "{}({})",
                if wanted.is_gt() { "GREATEST" } else { "LEAST" },
                self.join(operands, ", ")
            ),
            ExprKind::Let(slot, value, body) => format!(
                "({} WITH {} = {})",
                self.expr(body),
                self.slot(*slot),
                self.expr(value)
            ),
            ExprKind::CompareArray(comparison, quantifier, value, array) => {
                format!(
                    "({} {} {} ({}))",
                    self.expr(value),
                    comparison,
                    word(*quantifier),
                    self.expr(array)
                )
            }
            ExprKind::TestArray(slot, quantifier, array, condition) => {
                format!(
                    "({} FOR {} {} IN {})",
                    self.expr(condition),
                    word(*quantifier),
                    self.slot(*slot),
                    self.expr(array)
                )
            }
            ExprKind::Array(items) => format!("ARRAY[{}]", self.join(items, ", ")),
            ExprKind::Element(operands) => format!(
                "{}[{}]",
                self.join(operands.first(), ""),
                self.join(operands.iter().skip(1), "][")
            ),
            ExprKind::Slice(operands, given) => self.slice(operands, given),
            ExprKind::Record(_, fields) => format!("ROW({})", self.join(fields, ", ")),
            ExprKind::Field(record, position) => {
                format!("({}).f{}", self.expr(record), position + 1)
            }
            ExprKind::Setting(name) => format!("current_setting({})", self.expr(name)),
            ExprKind::Subquery(subquery) => self.subquery(subquery),
            ExprKind::Once(operand) => self.expr(operand),
            ExprKind::Switch(after, first, second) => format!(
                "({}, or after {after} rows {})",
                self.expr(first),
                self.expr(second)
            ),
        })
    }

    fn constant(&self, value: &Datum) -> String {
        match (value, value.to_text(self.context)) {
            (Datum::Bool(value), _) => value.to_string(),
            (_, None) => "NULL".to_owned(),
            (
                Datum::Int(_) | Datum::Numeric(_) | Datum::Float4(_) | Datum::Float8(_),
                Some(text),
            ) => text,
            (_, Some(text)) => format!("'{}'", text.replace('\'', "''")),
        }
    }

    fn case(&mut self, parts: &'p [Expr]) -> String {
        let (branches, otherwise) = parts.as_chunks();
        let branch = |[condition, result]: &'p [Expr; 2]| {
            format!("WHEN {} THEN {}", self.expr(condition), self.expr(result))
        };
        let branches: Vec<_> = branches.iter().map(branch).collect();
        format!(
            "CASE {} ELSE {} END",
            branches.join(" "),
            self.join(otherwise, "")
        )
    }

    fn slice(&mut self, operands: &'p [Expr], given: &[(bool, bool)]) -> String {
        let mut operands = operands.iter();
        let mut take =
            |is_given: bool| self.join(operands.by_ref().take(usize::from(is_given)), "");
        let array = take(true);
        given.iter().fold(array, |text, (low, high)| {
            format!("{text}[{}:{}]", take(*low), take(*high))
        })
    }

    fn subquery(&mut self, subquery: &'p Subquery) -> String {
        self.subqueries.push(subquery);
        let name = format!("SubPlan {}", self.subqueries.len());
        match &subquery.kind {
            SubqueryKind::Scalar => format!("({name})"),
            SubqueryKind::Exists => format!("EXISTS({name})"),
            SubqueryKind::Array => format!("ARRAY({name})"),
            SubqueryKind::Test(quantifier, condition) => format!(
                "({} FOR {} IN {name})",
                self.expr(condition),
                word(*quantifier)
            ),
        }
    }
}
