//! What a query does, where and why there, and what that took, as a text.

use std::fmt::Write as _;

use aurora_page::Schema;
use aurora_runtime::{PqMode, ScanReport};
use aurora_scan::expr::Expr as Tree;
use pyo3::prelude::*;

use crate::query::answer::Pending;
use crate::query::choice::Choice;
use crate::query::plan::{Prepared, Query};
use crate::query::scan::Scan;
use crate::table::index::Order;

impl Scan {
    /// With `analyze` the query is run as it would be for its rows, which are dropped.
    pub fn explanation(&self, py: Python<'_>, analyze: bool) -> PyResult<String> {
        let query = self.query();
        let prepared = match analyze {
            true => self.ready(py)?,
            false => query.prepare(py, self.schema())?,
        };
        let choice = self.choose(py, &prepared)?;
        let by = match &self.order {
            Order::Key => String::new(),
            Order::Index(index) => format!(", by index {:?}", index.name()),
        };
        let mut out = format!(
            "scan of table {:?}{by} at LSN {}\n",
            self.table_name(),
            choice.source.at().0
        );
        query.describe_choice(&prepared, &choice, &mut out);
        query.describe((&prepared, analyze), self.schema(), &mut out);
        if analyze {
            let is_pushed = choice.not_chosen.is_none();
            let mut answer = self.run(py, &prepared, choice, Pending::default())?;
            let returned = answer.count_rows(py)?;
            query.describe_work(answer.report(), returned, &mut out);
            if is_pushed {
                describe_nodes(answer.report(), &mut out);
            }
        }
        Ok(out)
    }
}

fn describe_nodes(report: &ScanReport, out: &mut String) {
    let _ = writeln!(
        out,
        "  storage: {} parts on {} threads in {} us; {} bytes scanned, {} bytes returned",
        report.parts, report.threads, report.took_us, report.bytes_scanned, report.bytes_returned
    );
    let _ = writeln!(
        out,
        "    {} pages from the scan cache, {} from another copy",
        report.pages_cached, report.pages_elsewhere
    );
    for node in &report.nodes {
        let _ = writeln!(
            out,
            "    node {}: {} pages in {} us",
            node.node, node.pages, node.took_us
        );
    }
}

impl Query {
    fn describe_choice(&self, prepared: &Prepared, choice: &Choice, out: &mut String) {
        let _ = match &choice.not_chosen {
            Some(why) => writeln!(out, "  Not using parallel query: {why}"),
            None => writeln!(
                out,
                "  Using parallel query ({} columns, {} filters, {} exprs; {} extra): {}",
                prepared.job.plan().columns().len(),
                self.filter.len() + self.joins.len(),
                self.expressions(),
                self.extra(),
                match choice.mode {
                    PqMode::Force => "parallel_query is \"force\"",
                    _ => "by the estimate",
                }
            ),
        };
        if let Some(estimate) = &choice.estimate {
            let _ = writeln!(out, "    estimate: {estimate}");
        }
    }

    fn describe_work(&self, report: &ScanReport, returned: u64, out: &mut String) {
        let counters = &report.counters;
        let _ = writeln!(
            out,
            "  pages: {} scanned ({} sealed, {} sealed with patches, {} plain), {} skipped by zone maps",
            counters.pages,
            counters.pages_sealed,
            counters.pages_patched,
            counters.pages - counters.pages_sealed - counters.pages_patched,
            counters.pages_skipped
        );
        let _ = writeln!(
            out,
            "  rows: {} scanned, {} passed the filter, {returned} returned",
            counters.rows_scanned, counters.rows_passed
        );
        if report.spilled {
            let (what, done) = match self.groups {
                Some(_) => ("groups", "merged"),
                None => ("rows", "sorted"),
            };
            let _ = writeln!(
                out,
                "  {what}: more than fit in {} bytes, {done} through files at the head",
                self.memory_bytes()
            );
        }
    }

    /// What the query is, as lines of text; `read` is whether its joins were read.
    fn describe(&self, (prepared, read): (&Prepared, bool), schema: &Schema, out: &mut String) {
        let plan = prepared.job.plan();
        let names: Vec<&str> = plan
            .columns()
            .iter()
            .map(|column| schema.columns()[*column].name.as_str())
            .collect();
        let _ = writeln!(
            out,
            "  columns: {} of {}: {}",
            names.len(),
            schema.columns().len(),
            if names.is_empty() {
                "none".into()
            } else {
                names.join(", ")
            }
        );
        for condition in &self.filter {
            let _ = writeln!(out, "  filter: {condition}");
        }
        for (index, join) in self.joins.iter().enumerate() {
            let read = prepared.joins.get(index).filter(|_| read);
            let _ = writeln!(out, "  {}", join.describe(read));
        }
        match &self.groups {
            Some(groups) => {
                if !groups.keys.is_empty() {
                    let _ = writeln!(out, "  group by: {}", named(&groups.keys));
                }
                let aggregates = self.aggregates();
                if !aggregates.is_empty() {
                    let aggregates: Vec<String> =
                        aggregates.iter().map(ToString::to_string).collect();
                    let _ = writeln!(out, "  aggregates: {}", aggregates.join(", "));
                }
                let _ = writeln!(
                    out,
                    "  select (at the head, once groups are complete): {}",
                    named(&groups.columns)
                );
            }
            None => {
                if let Some(columns) = &self.columns {
                    let _ = writeln!(out, "  select: {}", named(columns));
                }
            }
        }
        for condition in &self.having {
            let _ = writeln!(
                out,
                "  having (at the head, once groups are complete): {condition}"
            );
        }
        if !self.sort.is_empty() {
            let by: Vec<String> = self
                .sort
                .iter()
                .map(|(name, down)| format!("{name}{}", if *down { " descending" } else { "" }))
                .collect();
            let _ = writeln!(out, "  sort: {}", by.join(", "));
        }
        if let Some(limit) = self.limit {
            let _ = writeln!(out, "  limit: {limit}");
        }
    }

    /// Expressions that are left to the head: they need complete groups, and a node has a part of each.
    fn extra(&self) -> usize {
        let columns = self.groups.iter().flat_map(|groups| &groups.columns);
        let computed =
            columns.filter(|(_, expr)| !matches!(expr, Tree::Column(_) | Tree::Aggregate(_)));
        computed.count() + self.having.len()
    }

    /// Expressions on rows that are more than a column.
    fn expressions(&self) -> usize {
        let computed = |expr: &Tree| !matches!(expr, Tree::Column(_));
        let columns = self
            .columns
            .iter()
            .flatten()
            .filter(|(_, expr)| computed(expr));
        let keys = self.groups.iter().flat_map(|groups| &groups.keys);
        let keys = keys.filter(|(_, expr)| computed(expr));
        let aggregates = self.aggregates();
        let aggregates = aggregates.iter();
        let aggregates = aggregates.filter(|one| one.of.as_ref().is_some_and(computed));
        columns.count() + keys.count() + aggregates.count()
    }
}

fn named<T: std::fmt::Display>(of: &[(String, T)]) -> String {
    let one = |(name, expr): &(String, T)| {
        let text = expr.to_string();
        if text == *name {
            text
        } else {
            format!("{name} = {text}")
        }
    };
    of.iter().map(one).collect::<Vec<_>>().join(", ")
}
