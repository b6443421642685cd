//! The `ORDER BY` and `LIMIT` of a scan, and the sorting of result rows.

use std::cmp::Ordering;

use aurora_page::Value;
use serde::{Deserialize, Serialize};

use crate::expr::Datum;

/// The `ORDER BY` and `LIMIT` of a result.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RowOrder {
    /// The sort columns, as `(result column index, is descending)`.
    pub by: Vec<(usize, bool)>,
    /// The maximum number of rows, or `None` for all.
    pub limit: Option<usize>,
}

/// Sorts rows by the given columns. Nulls come first in ascending order and last in descending order. The sort is
/// stable.
pub fn sort_rows(rows: &mut [Vec<Value>], by: &[(usize, bool)]) {
    rows.sort_by(|a, b| {
        by.iter()
            .map(|(column, descending)| {
                let order = order(&a[*column], &b[*column]);
                if *descending { order.reverse() } else { order }
            })
            .find(|order| order.is_ne())
            .unwrap_or(Ordering::Equal)
    });
}

fn order(a: &Value, b: &Value) -> Ordering {
    match (Datum::load(a.as_ref(), 0), Datum::load(b.as_ref(), 0)) {
        (Ok(a), Ok(b)) => a.order(&b),
        _ => Ordering::Equal,
    }
}
