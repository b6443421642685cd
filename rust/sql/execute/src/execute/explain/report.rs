//! A described plan, and its text in PostgreSQL's manner.

use std::fmt::Write;
use std::time::Duration;

use aurora_runtime::{ScanReport, plural};
use aurora_sql_syntax::recurse;

use super::{Details, Explain, Serialized};
use crate::execute::work::Cost;

/// A statement's plan.
pub(super) struct Report {
    pub root: Entry,
    /// The WITH queries that several operators read, each with its name.
    pub shared: Vec<(String, Entry)>,
    pub threads: usize,
    pub spilled_bytes: u64,
    pub settings: Option<Details>,
    pub planning: Duration,
    pub planning_kilobytes: Option<usize>,
    pub serialized: Option<Serialized>,
    pub execution: Option<Duration>,
}

/// An operator.
#[derive(Default)]
pub(super) struct Entry {
    pub title: String,
    /// What the title says, under PostgreSQL's names in JSON.
    pub identity: Details,
    pub lists: Vec<(&'static str, Vec<String>)>,
    pub details: Details,
    pub estimated_rows: f64,
    pub actual: Option<Actual>,
    pub subplans: Vec<Subplan>,
    pub inputs: Vec<Entry>,
}

pub(super) struct Subplan {
    pub name: String,
    pub runs_once: bool,
    pub root: Entry,
}

/// What an operator has done in all its runs.
#[derive(Default)]
pub(super) struct Actual {
    pub rows: u64,
    pub loops: u64,
    pub startup: Duration,
    pub cost: Cost,
    /// The rows that its conditions have removed, with the label of that number.
    pub removed: Option<(&'static str, u64)>,
    /// The rows of the hash table that has answered its later runs.
    pub hashed: Option<usize>,
    /// The sum of the runs of a scan in batches.
    pub scanned: Option<ScanReport>,
}

impl Actual {
    pub fn per_loop(&self, total: u64) -> u64 {
        (total + self.loops / 2) / self.loops.max(1)
    }

    /// The milliseconds until the first row and until the last, in one run.
    pub fn times(&self) -> [f64; 2] {
        [self.startup, self.cost.time].map(|time| milliseconds(time) / self.loops.max(1) as f64)
    }
}

pub(super) fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

impl Entry {
    /// As in PostgreSQL, at least one row is expected.
    pub fn expected(&self) -> u64 {
        self.estimated_rows.round().max(1.0) as u64
    }
}

struct Text {
    options: Explain,
    lines: Vec<String>,
}

impl Report {
    pub fn lines(&self, options: Explain) -> Vec<String> {
        let mut text = Text {
            options,
            lines: Vec::new(),
        };
        text.entry(&self.root, 0);
        for (name, root) in &self.shared {
            text.line(0, name);
            text.entry(root, 2);
        }
        if self.threads > 1 {
            text.line(0, &format!("Threads: {}", self.threads));
        }
        if self.spilled_bytes > 0 {
            let size = self.spilled_bytes.div_ceil(1024);
            text.line(0, &format!("Temporary files: {size} kB"));
        }
        if let Some(settings) = self.settings.as_ref().filter(|all| !all.is_empty()) {
            let pairs = settings
                .iter()
                .map(|(name, value)| format!("{name} = '{value}'"));
            text.detail(0, "Settings", &Vec::from_iter(pairs).join(", "));
        }
        if let Some(size) = self.planning_kilobytes {
            text.line(0, "Planning:");
            text.detail(2, "Memory", &format!("used={size}kB  allocated={size}kB"));
        }
        let [planning, execution] = (self.times(options))
            .map(|of| of.map(|(label, time)| format!("{label}: {time:.3} ms")));
        text.lines.extend(planning);
        if let Some(of) = &self.serialized {
            let time = options
                .timing
                .then(|| format!("time={:.3} ms  ", milliseconds(of.time)));
            let (time, size, format) = (time.unwrap_or_default(), of.kilobytes(), of.format_name());
            text.detail(
                0,
                "Serialization",
                &format!("{time}output={size}kB  format={format}"),
            );
        }
        text.lines.extend(execution);
        text.lines
    }

    /// The milliseconds of the summary.
    pub fn times(&self, options: Explain) -> [Option<(&'static str, f64)>; 2] {
        let all = [
            ("Planning Time", Some(self.planning)),
            ("Execution Time", self.execution),
        ];
        all.map(|(label, time)| Some((label, milliseconds(time.filter(|_| options.summary)?))))
    }
}

impl Text {
    fn line(&mut self, indent: usize, text: &str) {
        self.lines.push(format!("{:indent$}{text}", ""));
    }

    fn entry(&mut self, entry: &Entry, indent: usize) {
        let arrow = if indent == 0 { "" } else { "->  " };
        self.line(
            indent,
            &format!("{arrow}{}{}", entry.title, self.figures(entry)),
        );
        let inner = indent + arrow.len() + 2;
        for (label, items) in entry.lists.iter().filter(|(_, items)| !items.is_empty()) {
            self.detail(inner, label, &items.join(", "));
        }
        for (label, text) in entry.details.iter().filter(|(_, text)| !text.is_empty()) {
            self.detail(inner, label, text);
        }
        if let Some(actual) = &entry.actual {
            self.work(inner, actual);
        }
        for Subplan {
            name,
            runs_once,
            root,
        } in &entry.subplans
        {
            let once = if *runs_once { " (runs once)" } else { "" };
            self.line(inner, &format!("{name}{once}"));
            recurse(|| self.entry(root, inner + 2));
        }
        for input in &entry.inputs {
            recurse(|| self.entry(input, inner));
        }
    }

    fn detail(&mut self, indent: usize, label: &str, text: &str) {
        let mut lines = text.lines();
        self.line(
            indent,
            &format!("{label}: {}", lines.next().unwrap_or_default()),
        );
        lines.for_each(|line| self.line(indent, line));
    }

    fn figures(&self, entry: &Entry) -> String {
        let mut text = String::new();
        if self.options.costs {
            let _ = write!(text, "  (estimated rows={})", entry.expected());
        }
        match &entry.actual {
            None => {}
            Some(Actual { loops: 0, .. }) => text += " (never executed)",
            Some(actual) => {
                text += " (actual ";
                if self.options.timing {
                    let [first, last] = actual.times();
                    let _ = write!(text, "time={first:.3}..{last:.3} ");
                }
                let _ = write!(
                    text,
                    "rows={} loops={})",
                    actual.per_loop(actual.rows),
                    actual.loops
                );
            }
        }
        text
    }

    fn work(&mut self, indent: usize, actual: &Actual) {
        if let Some((label, rows @ 1..)) = actual.removed {
            self.detail(indent, label, &actual.per_loop(rows).to_string());
        }
        if let Some(rows) = actual.hashed {
            self.detail(indent, "Rows Hashed", &rows.to_string());
        }
        if let Some(report) = &actual.scanned {
            let counters = &report.counters;
            let pages = format!(
                "{} ({} skipped by zone maps, {} from the scan cache)",
                counters.pages, counters.pages_skipped, report.pages_cached
            );
            self.detail(indent, "Pages Scanned", &pages);
            for (kind, nodes) in [
                ("Storage Node", &report.nodes),
                ("Replica", &report.replicas),
            ] {
                for node in nodes {
                    let mut text = plural(node.pages, "page");
                    if self.options.timing {
                        let _ = write!(text, " in {:.3} ms", node.took_us as f64 / 1e3);
                    }
                    self.detail(indent, &format!("{kind} {}", node.node), &text);
                }
            }
            if !report.nodes.is_empty() {
                let bytes = format!(
                    "{} scanned, {} returned",
                    report.bytes_scanned, report.bytes_returned
                );
                self.detail(indent, "Storage Bytes", &bytes);
            }
        }
        let pages = [
            ("hit", actual.cost.pages_hit),
            ("read", actual.cost.pages_read),
        ];
        let pages = pages.iter().filter(|(_, count)| *count > 0);
        let pages = String::from_iter(pages.map(|(kind, count)| format!(" {kind}={count}")));
        if self.options.buffers && !pages.is_empty() {
            self.detail(indent, "Buffers", &format!("shared{pages}"));
        }
    }
}
