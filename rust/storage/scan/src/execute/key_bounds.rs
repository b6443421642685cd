//! Derives a key range from a filter, so that the scan skips the rest of the table.

use std::ops::Bound;

use aurora_page::{DataType, KeyBuf, Value, encode_part};

use crate::aggregate::group::value_of;
use crate::eval::conditions::Test;
use crate::execute::job::Job;
use crate::expr::{Comparison, Node, Typed};

impl Job {
    /// Returns the range of primary keys that may pass the filter, as encoded key prefixes. Uses the leading key
    /// columns that must equal a constant, and the range of the next one. The range may be too wide, so the filter
    /// still applies.
    ///
    /// With the key `(a, b, c)`, the filter `a = 1 AND b >= 5 AND c = 2` gives the lower bound `(1, 5)` and the upper
    /// bound `(1)`, which includes every key that starts with 1.
    pub fn key_bounds(&self) -> (Bound<KeyBuf>, Bound<KeyBuf>) {
        let schema = &self.plan().schema;
        let mut keys = [KeyBuf::new(), KeyBuf::new()];
        for part in schema.key() {
            let column = schema.key_column(*part);
            let mut ends = self.column_bounds(usize::from(part.column), column.data_type);
            if part.descending {
                ends.reverse();
            }
            for (key, end) in keys.iter_mut().zip(&ends) {
                if let Some(end) = end {
                    encode_part(
                        key,
                        column.data_type,
                        end.as_ref(),
                        column.nullable,
                        part.descending,
                    );
                }
            }
            if ends[0].is_none() || ends[0] != ends[1] {
                break;
            }
        }
        let bound = |key: KeyBuf| match key.is_empty() {
            true => Bound::Unbounded,
            false => Bound::Included(key),
        };
        keys.map(bound).into()
    }

    /// Returns the lower and upper bound that the filter places on a column, if any.
    fn column_bounds(&self, column: usize, data_type: DataType) -> [Option<Value>; 2] {
        let mut own = self
            .tests
            .iter()
            .filter(|test| test.column() == Some(column));
        let ends = own.find_map(|test| match test {
            Test::Range {
                low,
                high,
                negated: false,
                ..
            } => Some([number(*low, data_type), number(*high, data_type)]),
            Test::Single { condition, .. } => {
                let only = equal_to(condition, data_type)?;
                Some([Some(only.clone()), Some(only)])
            }
            _ => None,
        });
        ends.unwrap_or_default()
    }
}

/// Converts an integer representation to a value of the type. Returns `None`, meaning unbounded, if it does not fit.
fn number(number: i128, data_type: DataType) -> Option<Value> {
    Some(match data_type {
        DataType::Int8 => Value::Int(i8::try_from(number).ok()?.into()),
        DataType::Int16 => Value::Int(i16::try_from(number).ok()?.into()),
        DataType::Int32 => Value::Int(i32::try_from(number).ok()?.into()),
        DataType::Int64 => Value::Int(number.try_into().ok()?),
        DataType::Date => Value::Date(number.try_into().ok()?),
        DataType::Time => Value::Time(number.try_into().ok()?),
        DataType::Timestamp { .. } => Value::Timestamp(number.try_into().ok()?),
        DataType::Decimal { .. } => Value::Decimal(number),
        _ => return None,
    })
}

/// Returns the constant in an equality test on a string, bytes or UUID column.
fn equal_to(condition: &Typed, data_type: DataType) -> Option<Value> {
    let Node::Compare(Comparison::Eq, left, right) = &condition.node else {
        return None;
    };
    let ((Node::Column(_), Node::Literal(constant)) | (Node::Literal(constant), Node::Column(_))) =
        (&left.node, &right.node)
    else {
        return None;
    };
    let value = value_of(constant.clone(), data_type).ok()?;
    matches!(value, Value::Text(_) | Value::Bytes(_) | Value::Uuid(_)).then_some(value)
}
