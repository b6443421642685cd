//! The stretch of keys outside of which no row meets a condition: what need not be read.

use aurora_page::{DataType, Schema};
use aurora_scan::expr::{ColumnName, Comparison, Expr, Literal};

/// Longer texts bound nothing: a key has its limit.
const TEXT_BYTES_MAX: usize = 256;

/// Bounds of the first column of a key: from the first up to, and without, the second.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    /// Rows below it do not meet the condition.
    pub lo: Option<Bound>,
    /// Nor do rows from here on.
    pub hi: Option<Bound>,
}

/// A value of the first column of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bound {
    Int(i64),
    Text(String),
}

impl KeyRange {
    /// What a condition says about the first column of the key: comparisons with constants that must be true.
    pub fn of(condition: &Expr, schema: &Schema) -> KeyRange {
        let mut range = KeyRange::default();
        let first = schema.key().first().filter(|part| !part.descending);
        let column = first.and_then(|part| schema.columns().get(usize::from(part.column)));
        if let Some(column) = column {
            range.narrow(condition, &column.name, column.data_type);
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
                        (turned(*comparison), literal)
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
            // One more than there has to be, where there is none behind it.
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

/// The comparison with its sides exchanged.
fn turned(comparison: Comparison) -> Comparison {
    match comparison {
        Comparison::Lt => Comparison::Gt,
        Comparison::Le => Comparison::Ge,
        Comparison::Gt => Comparison::Lt,
        Comparison::Ge => Comparison::Le,
        same => same,
    }
}

/// A constant as a value of the column; none where it is not one, and then it bounds nothing.
fn bound(literal: &Literal, data_type: DataType) -> Option<Bound> {
    match literal {
        Literal::Exact { unscaled, scale: 0 } => integer(*unscaled, data_type),
        Literal::Text(text) => short(text.clone(), data_type),
        _ => None,
    }
}

/// The value next to it.
fn after(literal: &Literal, data_type: DataType) -> Option<Bound> {
    match literal {
        Literal::Exact { unscaled, scale: 0 } => integer(unscaled.checked_add(1)?, data_type),
        Literal::Text(text) => short(format!("{text}\0"), data_type),
        _ => None,
    }
}

fn integer(value: i128, data_type: DataType) -> Option<Bound> {
    let bits = match data_type {
        DataType::Int8 => 8,
        DataType::Int16 => 16,
        DataType::Int32 => 32,
        DataType::Int64 => 64,
        _ => return None,
    };
    let end = 1_i128 << (bits - 1);
    let value = (-end..end).contains(&value).then_some(value)?;
    i64::try_from(value).ok().map(Bound::Int)
}

fn short(text: String, data_type: DataType) -> Option<Bound> {
    (data_type == DataType::Text && text.len() <= TEXT_BYTES_MAX).then_some(Bound::Text(text))
}
