//! Lowers the operators of `json` and `jsonb` whose other operands are constants.

use aurora_datum::{Context, Datum, Type};
use aurora_scan::expr::{Comparison, Expr, JsonOperation, JsonQuery, JsonStep};

use super::Lowering;
use super::build::{is_null, literal, not};
use crate::plan::{self, ExprKind, Quantifier};

/// A test takes time in proportion to its constant and to the document, and cannot be interrupted.
const CONSTANT_BYTES_MAX: usize = 1024;
/// Each item of a list is a pass over the document.
const LIST_ITEMS_MAX: usize = 32;

fn is_json(expr: &plan::Expr) -> bool {
    matches!(expr.ty, Type::Json | Type::Jsonb)
}

fn text_of(value: &Datum) -> Option<String> {
    let text = value.to_text(&Context::default()).unwrap_or_default();
    (!value.is_null() && text.len() <= CONSTANT_BYTES_MAX).then_some(text)
}

/// The elements of an array, or any other value by itself.
fn items_of(value: &Datum) -> Option<&[Datum]> {
    match value {
        Datum::Array(array) => Some(array.items()).filter(|items| items.len() <= LIST_ITEMS_MAX),
        _ => Some(std::slice::from_ref(value)),
    }
}

fn texts_of(value: &Datum) -> Option<Vec<String>> {
    items_of(value)?.iter().map(text_of).collect()
}

/// Recognises `->>` and its relatives, which ORMs often wrap in a cast to `varchar`.
fn extracted_text(mut expr: &plan::Expr) -> Option<&plan::Expr> {
    while let (ExprKind::Cast(operand), Type::Text | Type::Varchar) = (&expr.kind, expr.ty) {
        expr = operand;
    }
    let ExprKind::Call(function, arguments) = &expr.kind else {
        return None;
    };
    let extracts = matches!(
        function.name,
        "->>" | "#>>" | "json_extract_path_text" | "jsonb_extract_path_text"
    );
    (extracts && is_json(arguments.first()?)).then_some(expr)
}

impl Lowering<'_> {
    /// `None` unless the expression is such an operator, or a cast or a comparison of its result.
    pub(super) fn json(&mut self, expr: &plan::Expr) -> Option<Expr> {
        match &expr.kind {
            ExprKind::Call(function, arguments) if is_json(arguments.first()?) => {
                let (value, operation) = match (function.name, &arguments[..]) {
                    ("@>" | "jsonb_contains", [value, part]) | ("<@", [part, value]) => (
                        value,
                        JsonOperation::Contains(text_of(&self.value_of(part)?)?),
                    ),
                    ("?" | "?|" | "jsonb_exists" | "jsonb_exists_any", [value, keys]) => (
                        value,
                        JsonOperation::HasAny(texts_of(&self.value_of(keys)?)?),
                    ),
                    ("?&" | "jsonb_exists_all", [value, keys]) => (
                        value,
                        JsonOperation::HasAll(texts_of(&self.value_of(keys)?)?),
                    ),
                    ("json_typeof" | "jsonb_typeof", [value]) => (value, JsonOperation::TypeName),
                    _ => (extracted_text(expr)?, JsonOperation::Text),
                };
                self.json_query(value, operation)
            }
            ExprKind::Cast(text) => {
                let operation = match expr.ty {
                    Type::Int2 => JsonOperation::Integer(16),
                    Type::Int4 => JsonOperation::Integer(32),
                    Type::Int8 => JsonOperation::Integer(64),
                    Type::Float8 => JsonOperation::Float,
                    Type::Bool => JsonOperation::Boolean,
                    _ => return None,
                };
                self.json_query(extracted_text(text)?, operation)
            }
            ExprKind::IsNull(value) if is_json(value) && value.as_slot().is_none() => {
                self.json_query(value, JsonOperation::TypeName).map(is_null)
            }
            ExprKind::Compare(comparison, left, right) => {
                (self.compare_json(*comparison, left, right))
                    .or_else(|| self.compare_json(comparison.mirrored(), right, left))
            }
            ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, list)
                if is_json(value) =>
            {
                let scalars = texts_of(&self.value_of(list)?)?.into_iter();
                let tests =
                    scalars.map(|scalar| self.compare_with_scalar(Comparison::Eq, value, scalar));
                tests.reduce(|left, right| Some(left?.or(right?)))?
            }
            _ => None,
        }
    }

    fn compare_json(
        &mut self,
        comparison: Comparison,
        value: &plan::Expr,
        constant: &plan::Expr,
    ) -> Option<Expr> {
        match (&value.kind, value.ty, comparison) {
            (_, Type::Jsonb, _) => {
                let scalar = text_of(&self.value_of(constant)?)?;
                self.compare_with_scalar(comparison, value, scalar)
            }
            (ExprKind::Cast(text), Type::Numeric, _) => {
                let text = extracted_text(text)?;
                let finite = self
                    .value_of(constant)
                    .filter(|number| literal(number).is_some())?;
                let order =
                    self.json_query(text, JsonOperation::CompareNumeric(text_of(&finite)?))?;
                Some(order.compare(comparison, Expr::int(0)))
            }
            (_, _, Comparison::Eq | Comparison::Ne) => {
                let (text, wanted) = (extracted_text(value)?, text_of(&self.value_of(constant)?)?);
                let equals = self.json_query(text, JsonOperation::TextEquals(wanted))?;
                Some(if comparison == Comparison::Eq {
                    equals
                } else {
                    not(equals)
                })
            }
            _ => None,
        }
    }

    fn compare_with_scalar(
        &mut self,
        comparison: Comparison,
        value: &plan::Expr,
        scalar: String,
    ) -> Option<Expr> {
        if scalar.starts_with(['{', '[']) {
            return None;
        }
        let order = self.json_query(value, JsonOperation::Compare(scalar))?;
        Some(order.compare(comparison, Expr::int(0)))
    }

    /// Applies an operation to the value that a chain of operators extracts from a column.
    fn json_query(&mut self, mut value: &plan::Expr, operation: JsonOperation) -> Option<Expr> {
        let mut path = Vec::new();
        while let ExprKind::Call(function, arguments) = &value.kind {
            let is_path = match function.name.trim_end_matches("_text") {
                "->" | "->>" => false,
                "#>" | "#>>" | "json_extract_path" | "jsonb_extract_path" => true,
                _ => return None,
            };
            value = arguments.first().filter(|of| is_json(of))?;
            for step in arguments[1..].iter().rev() {
                match self.value_of(step)? {
                    steps if is_path => {
                        path.extend(texts_of(&steps)?.into_iter().rev().map(JsonStep::Either))
                    }
                    Datum::Int(subscript) => {
                        path.push(JsonStep::Subscript(subscript.try_into().ok()?))
                    }
                    key => path.push(JsonStep::Key(text_of(&key)?)),
                }
            }
        }
        path.reverse();
        // MySQL has its own rules for JSON.
        let column = (self.column)(value.as_slot()?).filter(|column| column.mysql.is_none())?;
        let is_jsonb = column.ty == Type::Jsonb;
        Some(
            JsonQuery {
                path,
                operation,
                is_jsonb,
            }
            .on(Expr::column(column.name)),
        )
    }
}
