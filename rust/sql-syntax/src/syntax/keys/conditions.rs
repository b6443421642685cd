//! The condition of a check or of a partial index, in the form in which PostgreSQL shows it.
//!
//! Migration tools compare these texts. `state IN ('a', 'b') AND n > 0` is shown as
//! `((state = ANY (ARRAY['a'::text, 'b'::text])) AND (n > 0))`. Other parts stay as they were written.

use aurora_datum::Type;
use sqlparser::ast::{self, BinaryOperator as Binary, Expr as Tree, UnaryOperator as Unary};

use crate::syntax::stored::{type_spellings, with_types};
use crate::syntax::{
    name_of, parenthesized, parse_expr, query_text, unparenthesized, with_large_stack,
};

/// Gives the type of a column, and the name of that type.
type ColumnType<'a> = dyn Fn(&str) -> Option<(Type, String)> + 'a;

/// How tightly a part holds its operands.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Strength {
    /// PostgreSQL always encloses a comparison with ANY or ALL.
    Quantified,
    Or,
    And,
    Not,
    Test,
}

/// A pretty text has only the parentheses that it needs.
pub fn shown_condition(text: &str, is_pretty: bool, column_type: &ColumnType<'_>) -> String {
    let printer = Printer {
        is_pretty,
        column_type,
    };
    let shown = with_large_stack(|| printer.known(bare(&parse_expr(text).ok()?)));
    // The parser prints the names of types in capitals, so they get their spellings back.
    let spellings = type_spellings(text);
    let spelling = |ty: &ast::DataType, _: Option<&str>| spellings.get(&ty.to_string()).cloned();
    match (
        shown.map(|(text, _)| with_types(&text, &spelling)),
        is_pretty,
    ) {
        (Some(text), true) => text,
        (Some(text), false) => format!("({text})"),
        (None, true) => unparenthesized(text),
        (None, false) => parenthesized(text),
    }
}

fn bare(mut tree: &Tree) -> &Tree {
    while let Tree::Nested(inner) = tree {
        tree = inner;
    }
    tree
}

/// The type of a plain string or of a small integer.
fn literal_type(tree: &Tree) -> Option<Type> {
    let Tree::Value(literal) = tree else {
        return None;
    };
    match &literal.value {
        ast::Value::SingleQuotedString(_) => Some(Type::Unknown),
        ast::Value::Number(digits, _) => digits.parse::<i32>().ok().map(|_| Type::Int4),
        _ => None,
    }
}

struct Printer<'a> {
    is_pretty: bool,
    column_type: &'a ColumnType<'a>,
}

impl Printer<'_> {
    /// A part without parentheses around it, unless it stays as it was written.
    fn known(&self, tree: &Tree) -> Option<(String, Strength)> {
        let test = match tree {
            Tree::BinaryOp {
                op: op @ (Binary::And | Binary::Or),
                ..
            } => return Some(self.chain(op, tree)),
            Tree::UnaryOp {
                op: Unary::Not,
                expr,
            } => {
                return Some((
                    format!("NOT {}", self.part(expr, Strength::Test)),
                    Strength::Not,
                ));
            }
            Tree::BinaryOp {
                left,
                op:
                    op @ (Binary::Eq
                    | Binary::NotEq
                    | Binary::Lt
                    | Binary::LtEq
                    | Binary::Gt
                    | Binary::GtEq),
                right,
            } => self.comparison(left, op, right),
            Tree::AnyOp { right, .. } | Tree::AllOp { right, .. }
                if matches!(**right, Tree::Subquery(_)) =>
            {
                return None;
            }
            Tree::AnyOp {
                left,
                compare_op,
                right,
                ..
            } => format!(
                "{} {compare_op} ANY ({})",
                self.value(left),
                query_text(right)
            ),
            Tree::AllOp {
                left,
                compare_op,
                right,
            } => format!(
                "{} {compare_op} ALL ({})",
                self.value(left),
                query_text(right)
            ),
            Tree::In {
                expr,
                target: ast::InTarget::List(items),
                negated,
                ..
            } => self
                .list(expr, items, *negated)
                .unwrap_or_else(|| query_text(tree)),
            Tree::IsNull(_) | Tree::IsNotNull(_) => query_text(tree),
            _ => return None,
        };
        let strength = match tree {
            Tree::AnyOp { .. } | Tree::AllOp { .. } => Strength::Quantified,
            Tree::In {
                target: ast::InTarget::List(items),
                ..
            } if items.len() > 1 => Strength::Quantified,
            _ => Strength::Test,
        };
        Some((test, strength))
    }

    /// An operand of AND, OR or NOT. These bind more weakly than any other operator.
    fn part(&self, tree: &Tree, needed: Strength) -> String {
        let tree = bare(tree);
        match self.known(tree) {
            Some((text, own)) if self.is_pretty && own >= needed => text,
            Some((text, _)) => format!("({text})"),
            None if self.is_pretty => query_text(tree),
            None => parenthesized(&query_text(tree)),
        }
    }

    fn chain(&self, operator: &Binary, mut tree: &Tree) -> (String, Strength) {
        let strength = if *operator == Binary::And {
            Strength::And
        } else {
            Strength::Or
        };
        let mut parts = Vec::new();
        while let Tree::BinaryOp { left, op, right } = bare(tree)
            && op == operator
        {
            parts.push(self.part(right, strength));
            tree = left;
        }
        parts.push(self.part(tree, strength));
        parts.reverse();
        (parts.join(&format!(" {operator} ")), strength)
    }

    fn column(&self, tree: &Tree) -> Option<(Type, String)> {
        let Tree::Identifier(name) = tree else {
            return None;
        };
        (self.column_type)(&name_of(name))
    }

    fn cast(&self, value: &dyn std::fmt::Display, ty: &str) -> String {
        match self.is_pretty {
            true => format!("{value}::{ty}"),
            false => format!("({value})::{ty}"),
        }
    }

    fn value(&self, tree: &Tree) -> String {
        match tree {
            Tree::Cast {
                expr,
                data_type: ast::DataType::Text,
                ..
            } if matches!(bare(expr), Tree::Identifier(_)) => self.cast(bare(expr), "text"),
            _ => query_text(tree),
        }
    }

    /// A column and a literal, with the casts that their comparison implies.
    fn with_casts(&self, column: &Tree, literal: &Tree) -> Option<(String, String)> {
        let (ty, name) = self.column(column)?;
        match (ty, literal_type(literal)?) {
            (Type::Text | Type::Enum(_) | Type::Uuid | Type::Date | Type::Jsonb, Type::Unknown) => {
                Some((column.to_string(), format!("{literal}::{name}")))
            }
            (Type::Varchar, Type::Unknown) => {
                Some((self.cast(column, "text"), format!("{literal}::text")))
            }
            (Type::Int4, Type::Int4) => Some((column.to_string(), literal.to_string())),
            _ => None,
        }
    }

    fn comparison(&self, left: &Tree, operator: &Binary, right: &Tree) -> String {
        let (left, right) = self
            .with_casts(left, right)
            .or_else(|| {
                self.with_casts(right, left)
                    .map(|(right, left)| (left, right))
            })
            .unwrap_or_else(|| (self.value(left), self.value(right)));
        format!("{left} {operator} {right}")
    }

    fn list(&self, column: &Tree, items: &[Tree], is_negated: bool) -> Option<String> {
        let pairs: Vec<_> = items
            .iter()
            .map(|item| self.with_casts(column, item))
            .collect::<Option<_>>()?;
        let (operator, word) = if is_negated {
            ("<>", "ALL")
        } else {
            ("=", "ANY")
        };
        let (value, first) = pairs.first()?;
        if pairs.len() == 1 {
            return Some(format!("{value} {operator} {first}"));
        }
        let array = match self.column(column)? {
            (Type::Varchar, name) => {
                let items = Vec::from_iter(items.iter().map(|item| format!("{item}::{name}")));
                self.cast(&format!("ARRAY[{}]", items.join(", ")), "text[]")
            }
            _ => format!(
                "ARRAY[{}]",
                Vec::from_iter(pairs.iter().map(|pair| pair.1.as_str())).join(", ")
            ),
        };
        Some(format!("{value} {operator} {word} ({array})"))
    }
}
