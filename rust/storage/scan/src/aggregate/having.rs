//! Evaluates `HAVING` conditions. A group is tested before its result row is built.

use aurora_page::Value;

use crate::error::ScanError;
use crate::eval::conditions::{Test, range};
use crate::expr::BoundExpr;

/// A fast path for conditions such as `count(*) > 5`, which reads the array of counts directly. It matters when there
/// are nearly as many groups as rows, and few of them pass.
pub(crate) struct CountRange<'a> {
    counts: &'a [u64],
    low: i128,
    high: i128,
    negated: bool,
}

impl<'a> CountRange<'a> {
    /// Recognises a comparison of a count column with a constant.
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

    /// Whether the group satisfies the condition.
    pub(crate) fn has(&self, group: usize) -> bool {
        let count = i128::from(self.counts[group]);
        (self.low <= count && count <= self.high) != self.negated
    }
}

/// Whether a result row satisfies all conditions. An evaluation error is reported only if no other condition rejects
/// the row.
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
