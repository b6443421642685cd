//! Estimates of row counts, from the sizes and the samples of tables.

use aurora_datum::{Context, Datum, Result, Type, Volatility};

use crate::execute::evaluating;
use crate::optimize::Optimizer;
use crate::optimize::conditions::substitute;
use crate::plan::{Comparison, Expr, ExprKind, Scan, Slot};

/// A small table is planned as if it had this many rows, because a cached plan outlives its first inserts.
pub(super) const TABLE_ROWS_MIN: f64 = 100.0;
/// The assumed number of distinct values of a column without statistics.
const DISTINCT_DEFAULT: f64 = 50.0;
/// The assumed share of rows that pass a condition about which nothing is known.
pub(super) const UNKNOWN_SHARE: f64 = 0.25;
/// The assumed length of an array that is not a constant, and of a function's result.
pub(super) const LIST_LENGTH: f64 = 10.0;
/// The counts of ANALYZE are used until the table has grown or shrunk by this factor.
const ANALYZED_FACTOR_MAX: f64 = 1.5;
/// With fewer matches in a sample, the share is only known to be small.
const MATCHES_MIN: usize = 3;
/// The functions that are tried on a sample. They are quick on any arguments, and planning has no time limit.
const QUICK_FUNCTIONS: [&str; 17] = [
    "collation_key",
    "+",
    "-",
    "*",
    "/",
    "%",
    "~~",
    "!~~",
    "~~*",
    "!~~*",
    "extract",
    "length",
    "lower",
    "upper",
    "starts_with",
    "substr",
    "substring",
];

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

/// Whether a condition can be tried on rows before the statement runs.
pub(super) fn is_quick(condition: &Expr) -> bool {
    !condition.contains(&|part| {
        part.own_volatility() != Volatility::Immutable
            || match part.kind {
                ExprKind::Call(function, _) => !QUICK_FUNCTIONS.contains(&function.name),
                ExprKind::Let(..) | ExprKind::TestArray(..) | ExprKind::Modify(..) => true,
                _ => false,
            }
    })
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
        let rows = self.statistics.rows(&scan.table)?;
        self.sizes.push((scan.table.clone(), rows));
        let table_rows = rows.max(TABLE_ROWS_MIN);
        let sample = match rows > TABLE_ROWS_MIN {
            true => self.statistics.sample(&scan.table)?,
            false => None,
        };
        let (table, key) = (scan.table.table(), scan.table.key());
        for (position, slot) in &scan.columns {
            let id = table.schema.columns()[*position].id;
            let is_unique = key == [*position]
                || table.indexes.iter().any(|index| {
                    index.def.unique && matches!(&index.def.parts[..], [part] if part.is_column(id))
                });
            let analyzed = table.definition.statistics.iter().filter(|analyzed| {
                let factor = rows / analyzed.rows as f64;
                factor.max(factor.recip()) <= ANALYZED_FACTOR_MAX
            });
            let counted = analyzed
                .flat_map(|analyzed| &analyzed.columns)
                .find(|column| column.column == id)
                .map(|column| column.distinct.max(1) as f64)
                .or_else(|| Some(sample.as_ref()?.columns[*position].distinct.min(rows)));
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

    /// The share of a table's rows that meet the conditions. Those with constants are tried on its sample.
    pub(super) fn scan_share(&self, scan: &Scan, conditions: &[&Expr]) -> Result<f64> {
        let guessed = self.share(conditions.iter().copied());
        if !conditions.iter().any(|condition| is_quick(condition)) {
            return Ok(guessed);
        }
        let sample = self.statistics.sample(&scan.table)?;
        let Some(sample) = sample.filter(|sample| sample.kept_rows > 0) else {
            return Ok(guessed);
        };
        let values_of = |slot: Slot| {
            let (position, _) = scan.columns.iter().find(|(_, own)| *own == slot)?;
            sample.columns[*position].values.as_ref()
        };
        let (tried, others): (Vec<&Expr>, Vec<&Expr>) = conditions.iter().partition(|condition| {
            is_quick(condition)
                && condition
                    .slots()
                    .into_iter()
                    .all(|slot| values_of(slot).is_some())
        });
        let mut all = Expr::all(tried.iter().copied().cloned().collect());
        let slots = all.slots();
        let renumbered = slots
            .iter()
            .zip(0..)
            .map(|(slot, place)| (*slot, Expr::slot(place, Type::Unknown)));
        substitute(&mut all, &renumbered.collect::<Vec<_>>());
        let columns: Vec<_> = slots.into_iter().filter_map(values_of).collect();
        let matches = evaluating(columns.len(), &Context::default(), None, |evaluate| {
            let mut row = Vec::new();
            let passes = |index: &usize| {
                row.clear();
                row.extend(columns.iter().map(|values| values[*index].clone()));
                matches!(evaluate(&all, &row), Ok(Datum::Bool(true)))
            };
            Ok((0..sample.kept_rows).filter(passes).count())
        })?;
        let share = (matches as f64).max(0.5) / sample.kept_rows as f64;
        Ok(
            match matches < MATCHES_MIN && sample.rows > sample.kept_rows as f64 {
                true => guessed.min(share * self.share(others)),
                false => share * self.share(others),
            },
        )
    }

    /// Notes that slots are copies of the columns that they are computed from, where that is so.
    pub(super) fn note_copies(&mut self, columns: &[(Slot, Expr)]) {
        for (slot, value) in columns {
            if let Some(column) = self.column(value) {
                self.columns.insert(*slot, column);
            }
        }
    }

    /// The distinct values of an expression that is a stored column.
    pub(super) fn column_distinct(&self, expr: &Expr) -> Option<f64> {
        self.column(expr).map(|_| self.distinct(expr))
    }

    fn column(&self, expr: &Expr) -> Option<ColumnEstimate> {
        self.columns.get(&expr.as_slot()?).copied()
    }

    pub(super) fn distinct(&self, expr: &Expr) -> f64 {
        match self.column(expr.collated().unwrap_or(expr)) {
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
                let (left, right) = (self.column_distinct(left), self.column_distinct(right));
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
        for (position, (left, right)) in keys.iter().enumerate() {
            // Two keys with a common side are, as a rule, one key that is stated twice.
            if keys[..position]
                .iter()
                .any(|(a, b)| a == left || b == right)
            {
                continue;
            }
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
