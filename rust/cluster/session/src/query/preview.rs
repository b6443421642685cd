//! A query for display: a summary of its steps, and its first rows where reading them takes little work.

use aurora_page::Value;
use aurora_runtime::PqMode;
use aurora_scan::expr::Expr;

use crate::error::{Result, comma_separated};
use crate::query::plan::{Query, names};
use crate::query::scan::Scan;
use crate::step::Waiter;

/// The most rows that a preview filters, groups or sorts.
const INPUT_ROWS_MAX: usize = 50_000;
/// The most characters of one step in a summary.
const STEP_CHARS_MAX: usize = 80;

impl Scan {
    /// Its steps on one short line. Reads nothing.
    pub fn summary(&self) -> String {
        let query = &self.query;
        let groups = query.groups.as_ref();
        let joins = (!self.joins.is_empty()).then(|| self.joins.len().to_string());
        let sort = query
            .sort
            .iter()
            .map(|(name, descending)| match descending {
                true => format!("{name} desc"),
                false => name.clone(),
            });
        let steps = [
            ("filter", Some(comma_separated(&query.filter))),
            ("joins", joins),
            ("group by", groups.map(|groups| names(&groups.keys))),
            ("having", Some(comma_separated(&query.having))),
            ("columns", query.projection().map(names)),
            ("sort", Some(comma_separated(sort))),
            ("limit", query.limit.map(|limit| limit.to_string())),
        ];
        let shown = steps.into_iter().filter_map(|(step, text)| {
            let text = text.filter(|text| !text.is_empty())?;
            Some(match text.char_indices().nth(STEP_CHARS_MAX) {
                Some((end, _)) => format!("{step} {}...", &text[..end]),
                None => format!("{step} {text}"),
            })
        });
        shown.collect::<Vec<_>>().join("; ")
    }

    /// Up to `rows` rows of the result.
    ///
    /// Returns `None` if the query has a join or may have to read many rows. It also does so in a read-write
    /// transaction, where a read affects the snapshot and what the commit conflicts with.
    pub fn preview(&self, waiter: impl Waiter, rows: usize) -> Result<Option<Vec<Vec<Value>>>> {
        if !self.txn.options.read_only || !self.joins.is_empty() {
            return Ok(None);
        }
        let mut scan = self.clone().parallel_query(Some(PqMode::Off));
        scan.progress = None;
        let reads_all = scan.query.is_collected() || !scan.query.filter.is_empty();
        if reads_all && !scan.has_small_input(waiter)? {
            return Ok(None);
        }
        let (mut answer, mut found) = (scan.limit(rows).run(waiter)?, Vec::new());
        while let Some(more) = answer.next_rows(waiter)? {
            found.extend(more);
        }
        Ok(Some(found))
    }

    fn has_small_input(&self, waiter: impl Waiter) -> Result<bool> {
        let mut probe = self.clone();
        probe.range = self.range_for(&self.prepare()?.job);
        probe.query = Query {
            columns: Some(vec![("row".into(), Expr::int(1))]),
            limit: Some(INPUT_ROWS_MAX + 1),
            ..Query::default()
        };
        Ok(probe.run(waiter)?.count_rows(waiter)? <= INPUT_ROWS_MAX as u64)
    }
}
