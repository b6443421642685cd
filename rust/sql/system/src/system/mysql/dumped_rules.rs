//! The keys and checks on a `numeric` of unlimited digits, and the keys on an enum, in MySQL's terms.
//!
//! A replica lacks them, because it rounds such a number. A dump stops at a value that it would round, so it can have them.

use aurora_datum::Type;
use aurora_engine::{IndexSource, Subject, Table};
use aurora_sql_catalog::mysql::{KeyKind, KeySource, MySqlTable, PRIMARY, RowText};
use aurora_sql_catalog::{SqlColumn, note, position_of_id, primary_index};
use aurora_sql_syntax::{parse_expr, recurse};
use sqlparser::ast::{BinaryOperator, Expr, UnaryOperator};

use crate::system::directory::named_text;

/// MySQL's `decimal` holds any number of this length.
const LITERAL_CHARS_MAX: usize = 30;

pub(super) fn with_dumped_rules(table: &Table, mut shape: MySqlTable) -> MySqlTable {
    for key in shape.keys.iter_mut().filter(|of| of.is_adopted) {
        let Some(index) = key.member.as_deref().and_then(|name| table.index(name)) else {
            continue;
        };
        for (part, (source, _)) in key.parts.iter_mut().zip(index.parts()) {
            if let IndexSource::Expr(value) = source
                && let Some(id) = value.expr().keyed_column()
                && matches!(type_of(table, id), Some(Type::Numeric | Type::Enum(_)))
            {
                part.source = KeySource::Column(id);
            }
        }
        if primary_index(table).is_some_and(|of| of.name() == index.name())
            && key.parts.iter().all(|part| part.column().is_some())
        {
            (key.name, key.kind) = (PRIMARY.to_owned(), KeyKind::Primary);
        }
    }
    for check in &mut shape.checks {
        if !check.condition.is_translated()
            && let Some(member) = check.member.clone().map(Subject::Member)
            && let Some(text) = table.definition.annotation(member, note::CONDITION)
            && let Ok(tree) = parse_expr(&named_text(table, text))
            && let Some(text) = condition(table, &tree)
        {
            check.condition = RowText(text);
        }
    }
    shape
}

fn type_of(table: &Table, id: u16) -> Option<Type> {
    Some(SqlColumn::of(table, position_of_id(table, id)?).ok()?.ty)
}

/// A condition that only compares exact numbers. Arithmetic would round in MySQL.
fn condition(table: &Table, tree: &Expr) -> Option<String> {
    use BinaryOperator as Op;
    let inner = |tree: &Expr| recurse(|| condition(table, tree));
    let value = |tree: &Expr| number(table, tree);
    let not = |negated: &bool| if *negated { "not " } else { "" };
    Some(match tree {
        Expr::Nested(of) => inner(of)?,
        Expr::UnaryOp {
            op: UnaryOperator::Not,
            expr,
        } => format!("(not({}))", inner(expr)?),
        Expr::IsNull(of) => format!("({} is null)", value(of)?),
        Expr::IsNotNull(of) => format!("({} is not null)", value(of)?),
        Expr::BinaryOp { left, op, right } => match op {
            Op::And | Op::Or => format!("({} {op} {})", inner(left)?, inner(right)?),
            Op::Eq | Op::NotEq | Op::Lt | Op::LtEq | Op::Gt | Op::GtEq => {
                format!("({} {op} {})", value(left)?, value(right)?)
            }
            _ => return None,
        },
        Expr::Between {
            expr,
            negated,
            low,
            high,
        } => {
            let (of, low, high) = (value(expr)?, value(low)?, value(high)?);
            format!("({of} {}between {low} and {high})", not(negated))
        }
        _ => return None,
    })
}

/// A column or a literal of an exact type.
fn number(table: &Table, tree: &Expr) -> Option<String> {
    match tree {
        Expr::Nested(of) => recurse(|| number(table, of)),
        Expr::Cast {
            expr, data_type, ..
        } if data_type.to_string().eq_ignore_ascii_case("numeric") => {
            recurse(|| number(table, expr))
        }
        Expr::Identifier(name) => {
            let mut columns = table.schema.columns().iter();
            let id = columns.find(|of| of.name == name.value)?.id;
            let ty = type_of(table, id)?;
            matches!(ty, Type::Numeric | Type::Int2 | Type::Int4 | Type::Int8)
                .then(|| RowText::column(id))
        }
        Expr::Value(_) | Expr::UnaryOp { .. } => {
            let text = tree.to_string().replace('\'', "");
            let digits = (text.strip_prefix('-').unwrap_or(&text)).replacen('.', "", 1);
            let is_number = (1..=LITERAL_CHARS_MAX).contains(&digits.len())
                && digits.bytes().all(|byte| byte.is_ascii_digit());
            is_number.then_some(text)
        }
        _ => None,
    }
}
