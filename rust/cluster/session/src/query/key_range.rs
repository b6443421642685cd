//! Derives bounds on the first key column from a condition.
//!
//! The bounds are half-open and are values, so a front end can pass them to any range read.
//! `Job::key_bounds` differs: it yields encoded, inclusive bounds, and none for text inequalities.

use aurora_page::DataType;
use aurora_scan::expr::{ColumnName, Comparison, Expr, Literal};

use crate::typing::Typing;

/// Longer strings yield no bound, because keys have a size limit.
const TEXT_BYTES_MAX: usize = 256;

/// The range `lo..hi` of the first key column, outside of which no row meets a condition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    /// The inclusive lower bound.
    pub lo: Option<KeyBound>,
    /// The exclusive upper bound.
    pub hi: Option<KeyBound>,
}

/// A value of the first column of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyBound {
    /// An integer.
    Int(i64),
    /// A string.
    Text(String),
}

impl KeyRange {
    /// The range that a condition implies, from its conjuncts that compare the column with a constant.
    pub fn of(condition: &Expr, typing: Typing<'_>) -> KeyRange {
        let (schema, mut range) = (typing.schema(), KeyRange::default());
        let first = schema.key().first().filter(|part| !part.descending);
        let column = first.and_then(|part| schema.columns().get(usize::from(part.column)));
        if let Some(column) = column
            && let Ok(condition) = typing.compared(condition)
        {
            range.narrow(&condition, &column.name, column.data_type);
        }
        range
    }

    fn narrow(&mut self, condition: &Expr, name: &str, data_type: DataType) {
        let is_it = |expr: &Expr| matches!(expr, Expr::Column(ColumnName::Name(n)) if n == name);
        match condition {
            Expr::And(left, right) => {
                self.narrow(left, name, data_type);
                self.narrow(right, name, data_type);
            }
            Expr::Compare(comparison, left, right) => {
                let (comparison, literal) = match (&**left, &**right) {
                    (column, Expr::Literal(literal)) if is_it(column) => (*comparison, literal),
                    (Expr::Literal(literal), column) if is_it(column) => {
                        (comparison.mirrored(), literal)
                    }
                    _ => return,
                };
                self.compare(comparison, literal, data_type);
            }
            _ => {}
        }
    }

    fn compare(&mut self, comparison: Comparison, literal: &Literal, data_type: DataType) {
        let (at, after) = (bound(literal, data_type), after(literal, data_type));
        let (lo, hi) = match comparison {
            Comparison::Eq => (at, after),
            Comparison::Lt => (None, at),
            Comparison::Le => (None, after),
            // Without a successor, the range includes the constant itself.
            Comparison::Gt => (after.or(at), None),
            Comparison::Ge => (at, None),
            Comparison::Ne => (None, None),
        };
        self.lo = self.lo.take().max(lo);
        self.hi = match (self.hi.take(), hi) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        };
    }
}

/// A constant as a value of the column; `None` if the column cannot store it.
fn bound(literal: &Literal, data_type: DataType) -> Option<KeyBound> {
    match literal {
        Literal::Exact { unscaled, scale: 0 } => integer(*unscaled, data_type),
        Literal::Text(text) => short(text.clone(), data_type),
        _ => None,
    }
}

/// The successor of a constant.
fn after(literal: &Literal, data_type: DataType) -> Option<KeyBound> {
    match literal {
        Literal::Exact { unscaled, scale: 0 } => integer(unscaled.checked_add(1)?, data_type),
        Literal::Text(text) => short(format!("{text}\0"), data_type),
        _ => None,
    }
}

fn integer(value: i128, data_type: DataType) -> Option<KeyBound> {
    let bits = match data_type {
        DataType::Int8 => 8,
        DataType::Int16 => 16,
        DataType::Int32 => 32,
        DataType::Int64 => 64,
        _ => return None,
    };
    let end = 1_i128 << (bits - 1);
    let value = (-end..end).contains(&value).then_some(value)?;
    i64::try_from(value).ok().map(KeyBound::Int)
}

fn short(text: String, data_type: DataType) -> Option<KeyBound> {
    (data_type == DataType::Text && text.len() <= TEXT_BYTES_MAX).then_some(KeyBound::Text(text))
}
