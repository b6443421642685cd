//! Turns a fully merged result into its final rows, applying `HAVING`, `ORDER BY` and `LIMIT`.

use aurora_page::Value;

use crate::aggregate::having::{CountRange, holds};
use crate::aggregate::state::State;
use crate::error::ScanError;
use crate::execute::order::sort_rows;
use crate::execute::partial::Partial;
use crate::expr::BoundExpr;

impl Partial {
    /// Returns the rows of the result, in no particular order if none was asked for.
    ///
    /// # Errors
    /// A sum does not fit its result type.
    pub fn finish(self) -> Result<Vec<Vec<Value>>, ScanError> {
        self.finish_where(&[])
    }

    /// Like [`finish`](Self::finish), but returns only the rows that satisfy `having`. For a grouped plan, the
    /// conditions refer to keys and aggregates ([`crate::BoundPlan::on_groups`]), and rejected groups are never built
    /// into rows.
    ///
    /// # Errors
    /// As for [`finish`](Self::finish), or a condition fails on a row.
    pub fn finish_where(self, having: &[BoundExpr]) -> Result<Vec<Vec<Value>>, ScanError> {
        let job = self.job.clone();
        let mut rows = if job.plan.groups {
            self.group_rows(having)?
        } else {
            let mut kept = Vec::new();
            for row in self.rows {
                if holds(having, &row)? {
                    kept.push(row);
                }
            }
            kept
        };
        if let Some(order) = &job.order {
            sort_rows(&mut rows, &order.by);
            rows.truncate(order.limit.unwrap_or(usize::MAX));
        }
        Ok(rows)
    }

    fn group_rows(&self, having: &[BoundExpr]) -> Result<Vec<Vec<Value>>, ScanError> {
        let plan = &self.job.plan;
        let columns = plan.keys.len() + plan.aggregates.len();
        let (ranges, having) = self.count_ranges(having);
        let having_columns = columns_of(having.iter().copied());
        let mut remaining_columns = columns_of(&plan.computed);
        remaining_columns.retain(|column| having_columns.binary_search(column).is_err());
        let mut rows = Vec::new();
        // For each group, first compute only the columns that `HAVING` reads. Compute the rest only if the group
        // passes.
        let mut part = vec![Value::Null; columns];
        for group in 0..self.groups.len() {
            if !ranges.iter().all(|range| range.has(group)) {
                continue;
            }
            for column in &having_columns {
                part[*column] = self.group_value(group, *column)?;
            }
            if !having.is_empty() && !holds(having.iter().copied(), &part)? {
                continue;
            }
            if !plan.computed.is_empty() {
                for column in &remaining_columns {
                    part[*column] = self.group_value(group, *column)?;
                }
                rows.push(self.job.compute(&part)?);
                continue;
            }
            let mut row = Vec::with_capacity(columns);
            row.extend(self.groups.keys[group].values());
            for column in row.len()..columns {
                row.push(self.group_value(group, column)?);
            }
            rows.push(row);
        }
        Ok(rows)
    }

    /// Splits the conditions into range tests on counts and all others.
    fn count_ranges<'a>(
        &'a self,
        having: &'a [BoundExpr],
    ) -> (Vec<CountRange<'a>>, Vec<&'a BoundExpr>) {
        let keys = self.job.plan.keys.len();
        let counts = |column: usize| {
            let index = column.checked_sub(keys)?;
            match &self.states[self.job.state_of[index]] {
                State::Count(counts) => Some(counts.as_slice()),
                _ => None,
            }
        };
        let (mut ranges, mut others) = (Vec::new(), Vec::new());
        for condition in having {
            match CountRange::of(condition, counts) {
                Some(range) => ranges.push(range),
                None => others.push(condition),
            }
        }
        (ranges, others)
    }

    /// Returns one column of a group. The group keys come first, followed by the aggregates.
    pub(super) fn group_value(&self, group: usize, column: usize) -> Result<Value, ScanError> {
        let job = &self.job;
        let keys = job.plan.keys.len();
        let Some(index) = column.checked_sub(keys) else {
            return Ok(self.groups.keys[group].value(column));
        };
        let aggregate = &job.plan.aggregates[index];
        let kind = job.kind_of(aggregate.input);
        let state = &self.states[job.state_of[index]];
        state.value(group, aggregate.function, kind, aggregate.data_type)
    }
}

/// Returns the columns that expressions read, ascending.
pub(super) fn columns_of<'a>(exprs: impl IntoIterator<Item = &'a BoundExpr>) -> Vec<usize> {
    let columns = exprs.into_iter().flat_map(BoundExpr::columns);
    let mut columns: Vec<usize> = columns.copied().collect();
    columns.sort_unstable();
    columns.dedup();
    columns
}
