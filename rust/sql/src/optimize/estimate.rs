//! Estimates of row counts, from table sizes and, after ANALYZE, from the number of distinct values.

use aurora_datum::{Datum, Result};

use crate::optimize::Optimizer;
use crate::plan::{Comparison, Expr, ExprKind, Scan};

/// A small table is planned as if it had this many rows, because a cached plan outlives its first inserts.
const TABLE_ROWS_MIN: f64 = 100.0;
/// The assumed number of distinct values of a column without statistics.
const DISTINCT_DEFAULT: f64 = 50.0;
/// The assumed share of rows that pass a condition about which nothing is known.
pub(super) const UNKNOWN_SHARE: f64 = 0.25;
/// The assumed length of an array that is not a constant, and of a function's result.
pub(super) const LIST_LENGTH: f64 = 10.0;

#[derive(Clone, Copy)]
pub(super) struct ColumnEstimate {
    table_rows: f64,
    distinct: Option<f64>,
    /// Whether it is one of several columns of the primary key.
    is_key_part: bool,
}

pub(super) fn list_length(array: &Expr) -> f64 {
    match &array.kind {
        ExprKind::Constant(Datum::Array(array)) => array.items().len() as f64,
        ExprKind::Array(items) => items.len() as f64,
        _ => LIST_LENGTH,
    }
}

impl Optimizer<'_> {
    /// Notes what is known about the columns of a scan. Returns the rows of its table.
    pub(super) fn table_rows(&mut self, scan: &Scan) -> Result<f64> {
        if let Some(known) = scan
            .columns
            .first()
            .and_then(|(_, slot)| self.columns.get(slot))
        {
            return Ok(known.table_rows);
        }
        let table_rows = self.catalog.rows(&scan.table)?.max(TABLE_ROWS_MIN);
        let (table, key) = (scan.table.table(), scan.table.key());
        for (position, slot) in &scan.columns {
            let id = table.schema.columns()[*position].id;
            let is_unique = key == [*position]
                || table.indexes.iter().any(|index| {
                    index.def.unique && matches!(&index.def.parts[..], [part] if part.is_column(id))
                });
            let mut counted = table
                .definition
                .statistics
                .iter()
                .flat_map(|statistics| &statistics.columns);
            let counted = counted
                .find(|column| column.column == id)
                .map(|column| column.distinct.max(1) as f64);
            let distinct = if is_unique { Some(table_rows) } else { counted };
            self.columns.insert(
                *slot,
                ColumnEstimate {
                    table_rows,
                    distinct,
                    is_key_part: key.contains(position),
                },
            );
        }
        Ok(table_rows)
    }

    fn column(&self, expr: &Expr) -> Option<ColumnEstimate> {
        self.columns.get(&expr.as_slot()?).copied()
    }

    pub(super) fn distinct(&self, expr: &Expr) -> f64 {
        match self.column(expr) {
            Some(ColumnEstimate {
                distinct: Some(distinct),
                ..
            }) => distinct,
            Some(ColumnEstimate {
                table_rows,
                is_key_part: true,
                ..
            }) => table_rows / LIST_LENGTH,
            _ => DISTINCT_DEFAULT,
        }
    }

    /// The share of rows for which all conditions are true.
    pub(super) fn share<'e>(&self, conditions: impl IntoIterator<Item = &'e Expr>) -> f64 {
        conditions
            .into_iter()
            .map(|condition| crate::recurse(|| self.share_of(condition)))
            .product()
    }

    fn share_of(&self, condition: &Expr) -> f64 {
        match &condition.kind {
            ExprKind::Compare(Comparison::Eq, left, right) => {
                let (left, right) = (
                    self.column(left).map(|_| self.distinct(left)),
                    self.column(right).map(|_| self.distinct(right)),
                );
                1.0 / left
                    .into_iter()
                    .chain(right)
                    .reduce(f64::max)
                    .unwrap_or(DISTINCT_DEFAULT)
            }
            ExprKind::CompareArray(Comparison::Eq, _, value, array) => {
                (list_length(array) / self.distinct(value)).min(1.0)
            }
            ExprKind::Compare(Comparison::Ne, ..) | ExprKind::Not(_) => 1.0 - UNKNOWN_SHARE,
            ExprKind::And(operands) => self.share(operands),
            ExprKind::Or(operands) => operands
                .iter()
                .map(|operand| self.share([operand]))
                .sum::<f64>()
                .min(1.0),
            _ => UNKNOWN_SHARE,
        }
    }

    /// The number of distinct values that the keys of a join have, of which each pair of rows matches one.
    pub(super) fn join_values(&self, keys: &[(&Expr, &Expr)], rows: (f64, f64)) -> f64 {
        let (mut values, mut most) = (1.0, 1.0_f64);
        for (left, right) in keys {
            let sides = [(self.column(left), rows.0), (self.column(right), rows.1)];
            let table_rows =
                sides.map(|(column, rows)| column.map_or(rows, |column| column.table_rows));
            let smaller = table_rows[0].min(table_rows[1]);
            let known = sides
                .iter()
                .filter_map(|(column, _)| column.as_ref()?.distinct)
                .reduce(f64::max);
            let is_key = sides
                .iter()
                .any(|(column, _)| column.is_none_or(|column| column.is_key_part));
            // A key is usually that of the smaller table, and the other side refers to it.
            let own = known.unwrap_or(if is_key {
                smaller
            } else {
                smaller.min(DISTINCT_DEFAULT)
            });
            values *= own;
            most = most.max(own).max(smaller);
        }
        values.clamp(1.0, most)
    }
}
