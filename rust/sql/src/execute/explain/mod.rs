//! Plans as indented trees, in PostgreSQL's manner.

mod change;
mod operators;
mod scan;

use std::sync::atomic::Ordering;

use aurora_datum::Result;

use super::display::Printer;
use super::env::{Env, address};
use super::operator::Counts;
use crate::plan::{Action, Expr, Plan, Slot};
use crate::recurse;

/// The lines of the running statement's plan.
pub(super) fn statement(env: &mut Env<'_, '_>) -> Result<Vec<String>> {
    let run = env.run;
    let mut tree = Tree {
        env,
        printer: Printer {
            run,
            subqueries: Vec::new(),
        },
        lines: Vec::new(),
        having: &[],
    };
    match &run.statement.action {
        Action::Query(query) => tree.plan(&query.plan, 0, None)?,
        Action::Change(change) => tree.change(change)?,
    }
    for (index, query) in run.statement.shared.iter().enumerate() {
        // The optimizer leaves this in place of a query that it has moved into its only reader.
        if query.plan == Plan::one_row() {
            continue;
        }
        tree.line(0, &format!("CTE {}", index + 1));
        tree.plan(&query.plan, 2, None)?;
    }
    if let threads @ 2.. = run.usage.threads.load(Ordering::Relaxed) {
        tree.line(0, &format!("Threads: {threads}"));
    }
    if let bytes @ 1.. = run.usage.spilled_bytes.load(Ordering::Relaxed) {
        tree.line(0, &format!("Temporary files: {} kB", bytes.div_ceil(1024)));
    }
    Ok(tree.lines)
}

struct Tree<'e, 'a, 'p> {
    env: &'e mut Env<'a, 'p>,
    printer: Printer<'p>,
    lines: Vec<String>,
    /// The conditions of the filter directly above the next operator.
    having: &'p [Expr],
}

/// The properties of an operator. Those without text are not shown.
type Details = Vec<(&'static str, String)>;

impl<'p> Tree<'_, '_, 'p> {
    fn line(&mut self, indent: usize, text: &str) {
        self.lines.push(format!("{:indent$}{text}", ""));
    }

    /// Writes an operator, and the subqueries that were named since there were `known`. Returns the indent of its inputs.
    fn entry(
        &mut self,
        indent: usize,
        title: &str,
        details: Details,
        known: usize,
    ) -> Result<usize> {
        let arrow = if indent == 0 { "" } else { "->  " };
        self.line(indent, &format!("{arrow}{title}"));
        let inner = indent + arrow.len() + 2;
        for (label, text) in details.iter().filter(|(_, text)| !text.is_empty()) {
            let mut lines = text.lines();
            self.line(
                inner,
                &format!("{label}: {}", lines.next().unwrap_or_default()),
            );
            lines.for_each(|line| self.line(inner, line));
        }
        for index in known..self.printer.subqueries.len() {
            let subquery = self.printer.subqueries[index];
            let once = if subquery.outer.is_empty() {
                " (runs once)"
            } else {
                ""
            };
            self.line(inner, &format!("SubPlan {}{once}", index + 1));
            self.plan(&subquery.query.plan, inner + 2, None)?;
        }
        Ok(inner)
    }

    fn conditions(&mut self, conditions: impl IntoIterator<Item = &'p Expr>) -> String {
        self.printer.join(conditions, " AND ")
    }

    fn slots(&self, slots: &[Slot]) -> String {
        slots
            .iter()
            .map(|slot| self.printer.slot(*slot))
            .collect::<Vec<_>>()
            .join(", ")
    }

    fn counts(&self, address: usize) -> Counts {
        let counts = self.env.caches.counts.get(&address);
        counts.cloned().unwrap_or_default()
    }

    /// `grouped` describes the parallel query of a scan that also computes the aggregate above it.
    fn plan(&mut self, plan: &'p Plan, indent: usize, grouped: Option<String>) -> Result<()> {
        let (known, is_grouped) = (self.printer.subqueries.len(), grouped.is_some());
        let (counts, having) = (self.counts(address(plan)), std::mem::take(&mut self.having));
        let (mut title, details) = match plan {
            Plan::Scan(scan) => self.scan(scan, grouped)?,
            _ => self.describe(plan),
        };
        if self.env.run.analyze && !is_grouped {
            title += &match counts {
                Counts { loops: 0, .. } => " (never executed)".to_owned(),
                Counts { rows, loops, .. } => format!(
                    " (actual rows={} loops={loops})",
                    (rows + loops / 2) / loops
                ),
            };
        }
        let inner = self.entry(indent, &title, details, known)?;
        let mut grouped = match plan {
            Plan::Aggregate(aggregate) if counts.is_pushed || counts.loops == 0 => {
                self.pushed_groups(aggregate, having)?
            }
            _ => None,
        };
        if let Plan::Filter { conditions, .. } = plan {
            self.having = conditions;
        }
        plan.inputs()
            .into_iter()
            .try_for_each(|input| recurse(|| self.plan(input, inner, grouped.take())))
    }
}
