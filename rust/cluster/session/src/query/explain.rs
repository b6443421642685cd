//! Describes a query's plan, where it runs and why, and optionally the work that it did.

use std::fmt::Write as _;

use aurora_runtime::{PqMode, ScanReport, plural};
use aurora_scan::expr::Expr;

use crate::error::{Result, comma_separated};
use crate::query::choice::Choice;
use crate::query::plan::{Named, Prepared, Query};
use crate::query::scan::{Order, Scan};
use crate::step::Waiter;

impl Scan {
    /// The plan as text. With `analyze` the query also runs, and its rows are discarded.
    pub fn explain(&self, waiter: impl Waiter, analyze: bool) -> Result<String> {
        let prepared = if analyze {
            self.begin_statement(waiter)?;
            self.prepare_to_run(waiter)?
        } else {
            self.prepare()?
        };
        let choice = self.choose(waiter, &prepared)?;
        let by = match &self.order {
            Order::Key => String::new(),
            Order::Index(index) => format!(", by index {:?}", index.name()),
        };
        let mut out = format!(
            "scan of table {:?}{by} at LSN {}\n",
            self.table_name(),
            choice.source.at().0
        );
        self.query.describe_choice(&prepared, &choice, &mut out);
        self.describe_input(&prepared, analyze, &mut out);
        self.query.describe_output(&mut out);
        if analyze {
            let is_pushed = choice.not_chosen.is_none();
            let mut answer = self.start(waiter, &prepared, choice)?;
            let returned = answer.count_rows(waiter)?;
            self.query
                .describe_work(answer.report(), returned, &mut out);
            if is_pushed {
                describe_nodes(answer.report(), &mut out);
            }
        }
        Ok(out)
    }

    /// The columns, filters and joins. `read` is whether the joins have been read.
    fn describe_input(&self, prepared: &Prepared, read: bool, out: &mut String) {
        let schema = self.schema();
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
        for condition in &self.query.filter {
            let _ = writeln!(out, "  filter: {condition}");
        }
        for (index, join) in self.joins.iter().enumerate() {
            let read = prepared.joins.get(index).filter(|_| read);
            let _ = writeln!(out, "  {}", join.describe(read));
        }
    }
}

fn describe_nodes(report: &ScanReport, out: &mut String) {
    let _ = writeln!(
        out,
        "  storage: {} on {} in {} us; {} bytes scanned, {} bytes returned",
        plural(report.parts, "part"),
        plural(report.threads, "thread"),
        report.took_us,
        report.bytes_scanned,
        report.bytes_returned
    );
    let _ = writeln!(
        out,
        "    {} from the scan cache, {} from another copy",
        plural(report.pages_cached, "page"),
        report.fallback_pages
    );
    for (kind, reports) in [("node", &report.nodes), ("replica", &report.replicas)] {
        for it in reports {
            let pages = plural(it.pages, "page");
            let _ = writeln!(out, "    {kind} {}: {pages} in {} us", it.node, it.took_us);
        }
    }
}

impl Query {
    fn describe_choice(&self, prepared: &Prepared, choice: &Choice, out: &mut String) {
        let _ = match &choice.not_chosen {
            Some(why) => writeln!(out, "  Not using parallel query: {why}"),
            None => writeln!(
                out,
                "  Using parallel query ({}, {}, {}; {} extra): {}",
                plural(prepared.job.plan().columns().len(), "column"),
                plural(self.filter.len() + prepared.joins.len(), "filter"),
                plural(self.expressions(), "expr"),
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
                "  {what}: more than fit in {} bytes, {done} through files on the compute node",
                self.memory_bytes()
            );
        }
    }

    /// The steps after the filters and joins.
    fn describe_output(&self, out: &mut String) {
        match &self.groups {
            Some(groups) => {
                if !groups.keys.is_empty() {
                    let _ = writeln!(out, "  group by: {}", named(&groups.keys));
                }
                let aggregates = self.aggregates();
                if !aggregates.is_empty() {
                    let _ = writeln!(out, "  aggregates: {}", comma_separated(&aggregates));
                }
                let _ = writeln!(
                    out,
                    "  select (on the compute node, once groups are complete): {}",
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
                "  having (on the compute node, once groups are complete): {condition}"
            );
        }
        if !self.sort.is_empty() {
            let by = self
                .sort
                .iter()
                .map(|(name, down)| format!("{name}{}", if *down { " descending" } else { "" }));
            let _ = writeln!(out, "  sort: {}", comma_separated(by));
        }
        if let Some(limit) = self.limit {
            let _ = writeln!(out, "  limit: {limit}");
        }
    }

    /// Expressions that the instance evaluates, because they need complete groups.
    fn extra(&self) -> usize {
        let columns = self.groups.iter().flat_map(|groups| &groups.columns);
        let computed =
            columns.filter(|(_, expr)| !matches!(expr, Expr::Column(_) | Expr::Aggregate(_)));
        computed.count() + self.having.len()
    }

    /// Per-row expressions other than plain columns.
    fn expressions(&self) -> usize {
        let columns = self.columns.iter().flatten();
        let keys = self.groups.iter().flat_map(|groups| &groups.keys);
        let aggregates = self.aggregates();
        let inputs = aggregates.iter().filter_map(|one| one.of.as_ref());
        let all = columns.chain(keys).map(|(_, expr)| expr).chain(inputs);
        all.filter(|expr| !matches!(expr, Expr::Column(_))).count()
    }
}

fn named(of: &[Named]) -> String {
    let one = |(name, expr): &Named| {
        let text = expr.to_string();
        if text == *name {
            text
        } else {
            format!("{name} = {text}")
        }
    };
    comma_separated(of.iter().map(one))
}
