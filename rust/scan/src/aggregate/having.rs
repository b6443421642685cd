//! Filters result rows. Conditions on groups are tested before their rows are built.

use aurora_page::Value;

use crate::error::ScanError;
use crate::eval::conditions::{Test, range};
use crate::expr::BoundExpr;

/// A condition on how many rows or values a group has, asked of the counts as they lie. There may be a group for each few rows
/// of the table, of which few are wanted.
pub(crate) struct CountRange<'a> {
    counts: &'a [u64],
    low: i128,
    high: i128,
    negated: bool,
}

impl<'a> CountRange<'a> {
    /// A comparison of a column with a constant, if the column has counts.
    pub(crate) fn of(
        condition: &BoundExpr,
        counts: impl Fn(usize) -> Option<&'a [u64]>,
    ) -> Option<CountRange<'a>> {
        let Test::Range {
            column,
            low,
            high,
            negated,
        } = range(condition.root())?
        else {
            return None;
        };
        Some(CountRange {
            counts: counts(column)?,
            low,
            high,
            negated,
        })
    }

    /// Whether it is true of a group.
    pub(crate) fn has(&self, group: usize) -> bool {
        let count = i128::from(self.counts[group]);
        (self.low <= count && count <= self.high) != self.negated
    }
}

/// Whether conditions on a row of the result are true. One that has no value for it is an error only where all others are true.
pub(crate) fn holds<'a>(
    conditions: impl IntoIterator<Item = &'a BoundExpr>,
    row: &[Value],
) -> Result<bool, ScanError> {
    let mut failed = None;
    for condition in conditions {
        match condition.test(&|column| row[column].as_ref()) {
            Ok(Some(true)) => {}
            Ok(_) => return Ok(false),
            Err(source) => {
                let expression = condition.expr().to_string();
                failed.get_or_insert(ScanError::Eval { expression, source });
            }
        }
    }
    failed.map_or(Ok(true), Err)
}
