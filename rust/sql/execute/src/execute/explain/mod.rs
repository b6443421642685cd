//! EXPLAIN.
//!
//! | module | contents |
//! |---|---|
//! | `scan`, `operators`, `change`, `identity` | what each operator does |
//! | `report`, `document` | the described plan, as text and as JSON, YAML or XML |
//! | `table` | the plan as MySQL's table |
//! | `serialize` | the cost of sending the rows |

mod change;
mod document;
mod identity;
mod operators;
mod report;
mod scan;
mod serialize;
mod table;

use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_datum::Result;
use aurora_runtime::{NodeReport, ScanReport};
use aurora_sql_plan::display::Printer;
use aurora_sql_plan::{Action, Estimates, Expr, Plan, Slot};
use aurora_sql_syntax::recurse;

use super::env::{Env, address};
use super::operator::output_slots;
use super::work::{Cost, Counts};
use report::{Actual, Entry, Report, Subplan};
pub use serialize::RowFormat;
pub(super) use serialize::Serialized;
pub use table::table_columns;
pub(super) use table::table_values;

/// The options of `EXPLAIN`.
#[derive(Clone, Copy, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is an option of its own"
)]
pub struct Explain {
    pub analyze: bool,
    pub verbose: bool,
    /// Whether estimates are shown.
    pub costs: bool,
    pub timing: bool,
    pub summary: bool,
    pub buffers: bool,
    pub settings: bool,
    /// Whether the memory of planning is shown.
    pub memory: bool,
    /// Whether the plan is for any values of the parameters, which then need none.
    pub is_generic: bool,
    pub serialize: Option<RowFormat>,
    pub format: ExplainFormat,
    /// Whether the result is MySQL's table, for which no other option counts.
    pub is_table: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum ExplainFormat {
    #[default]
    Text,
    Json,
    Yaml,
    Xml,
}

/// What is known about a statement that is to be explained, before it runs.
pub struct Explained {
    pub options: Explain,
    pub estimates: Estimates,
    pub planning: Duration,
    /// The memory that planning has kept.
    pub planning_bytes: usize,
}

/// The rows that describe the running statement. `ran` has the cost of its execution and the rows that it has changed.
pub(super) fn statement(
    env: &mut Env<'_, '_>,
    explained: &Explained,
    ran: Option<(Cost, u64)>,
    serialized: Option<Serialized>,
) -> Result<Vec<String>> {
    let (run, options) = (env.run, explained.options);
    let mut tree = Tree {
        env,
        explained,
        printer: Printer {
            slot_names: &run.statement.slot_names,
            context: &run.context,
            subqueries: Vec::new(),
        },
        lists: Vec::new(),
        having: &[],
    };
    let root = match &run.statement.action {
        Action::Query(query) => tree.plan(&query.plan, None)?,
        Action::Change(change) => tree.change(change, ran)?,
    };
    let mut shared = Vec::new();
    for (index, query) in run.statement.shared.iter().enumerate() {
        if let Some(change) = run.statement.changes.get(&index) {
            shared.push((format!("CTE {}", index + 1), tree.change(change, None)?));
        }
        // The optimizer leaves this in place of a query that it has moved into its only reader.
        if query.plan != Plan::one_row() {
            shared.push((format!("CTE {}", index + 1), tree.plan(&query.plan, None)?));
        }
    }
    let report = Report {
        root,
        shared,
        threads: run.usage.threads.load(Ordering::Relaxed),
        spilled_bytes: run.usage.spilled_bytes.load(Ordering::Relaxed),
        settings: options.settings.then(|| run.settings.changed_for_queries()),
        planning: explained.planning,
        planning_kilobytes: options
            .memory
            .then_some(explained.planning_bytes.div_ceil(1024)),
        serialized,
        execution: ran.map(|(cost, _)| cost.time),
    };
    Ok(match options.format {
        ExplainFormat::Text => report.lines(options),
        _ => vec![report.document(options)],
    })
}

struct Tree<'e, 'a, 'p> {
    env: &'e mut Env<'a, 'p>,
    explained: &'e Explained,
    printer: Printer<'p>,
    /// The properties of the operator that is being described which have several items.
    lists: Vec<(&'static str, Vec<String>)>,
    /// The conditions of the filter directly above the next operator.
    having: &'p [Expr],
}

/// The properties of an operator. Those without text are not shown.
type Details = Vec<(&'static str, String)>;

impl<'p> Tree<'_, '_, 'p> {
    /// An operator without its inputs, with the subqueries that were named since there were `known`.
    fn entry(&mut self, title: String, details: Details, known: usize) -> Result<Entry> {
        let mut entry = Entry::default();
        (entry.title, entry.details) = (title, details);
        entry.lists = std::mem::take(&mut self.lists);
        for index in known..self.printer.subqueries.len() {
            let subquery = self.printer.subqueries[index];
            entry.subplans.push(Subplan {
                name: format!("SubPlan {}", index + 1),
                runs_once: subquery.outer.is_empty(),
                root: recurse(|| self.plan(&subquery.query.plan, None))?,
            });
        }
        Ok(entry)
    }

    fn conditions(&mut self, conditions: impl IntoIterator<Item = &'p Expr>) -> String {
        self.printer.join(conditions, " AND ")
    }

    fn slot_names(&self, slots: &[Slot]) -> Vec<String> {
        let names = slots.iter().map(|slot| self.printer.slot(*slot).to_owned());
        names.collect()
    }

    fn slots(&self, slots: &[Slot]) -> String {
        self.slot_names(slots).join(", ")
    }

    fn counts(&self, address: usize) -> Counts {
        let counts = self.env.caches.counts.get(&address);
        counts.cloned().unwrap_or_default()
    }

    /// `grouped` describes the parallel query of a scan that also computes the aggregate above it.
    fn plan(&mut self, plan: &'p Plan, grouped: Option<String>) -> Result<Entry> {
        let (known, is_grouped) = (self.printer.subqueries.len(), grouped.is_some());
        let (counts, having) = (self.counts(address(plan)), std::mem::take(&mut self.having));
        let options = self.explained.options;
        if options.verbose && !matches!(plan, Plan::Compute { .. }) {
            self.lists
                .push(("Output", self.slot_names(&output_slots(plan))));
        }
        let (title, details) = match plan {
            Plan::Scan(scan) => self.scan(scan, grouped)?,
            _ => self.describe(plan),
        };
        let mut entry = self.entry(title, details, known)?;
        entry.identity = identity::of_operator(plan, &entry.title, options.verbose);
        entry.estimated_rows = self.explained.estimates.of(plan);
        entry.actual = options
            .analyze
            .then(|| self.actual(plan, &counts, is_grouped));
        let mut grouped = match plan {
            Plan::Aggregate(aggregate) if counts.is_pushed || counts.loops == 0 => {
                self.pushed_groups(aggregate, having)?
            }
            _ => None,
        };
        if let Plan::Filter { conditions, .. } = plan {
            self.having = conditions;
        }
        for input in plan.inputs() {
            entry
                .inputs
                .push(recurse(|| self.plan(input, grouped.take()))?);
        }
        // The scan and the groups were one query.
        if let [
            Entry {
                actual: Some(scan), ..
            },
        ] = &mut entry.inputs[..]
            && counts.is_pushed
        {
            (scan.startup, scan.cost) = (counts.startup, counts.cost);
        }
        Ok(entry)
    }

    fn actual(&self, plan: &Plan, counts: &Counts, is_grouped: bool) -> Actual {
        let label = match plan {
            Plan::Join(join) if !join.conditions.is_empty() => Some("Rows Removed by Join Filter"),
            Plan::Scan(scan) if !scan.conditions.is_empty() => Some("Rows Removed by Filter"),
            Plan::Filter { .. } => Some("Rows Removed by Filter"),
            _ => None,
        };
        let (mut actual, mut removed) = (Actual::default(), counts.removed);
        (actual.rows, actual.loops) = (counts.rows, counts.loops);
        (actual.startup, actual.cost) = (counts.startup, counts.cost);
        if let Plan::Scan(scan) = plan
            && let reports = self.env.run.reports_of(scan)
            && !reports.is_empty()
        {
            let sum = sum_of(&reports);
            removed += sum
                .counters
                .rows_scanned
                .saturating_sub(sum.counters.rows_passed);
            // Its rows went into the groups without passing an operator.
            if is_grouped {
                (actual.rows, actual.loops) = (sum.counters.rows_passed, reports.len() as u64);
            }
            actual.scanned = Some(sum);
        }
        actual.hashed = counts.hashed;
        actual.removed = label.map(|label| (label, removed));
        actual
    }
}

fn sum_of(reports: &[ScanReport]) -> ScanReport {
    let add_nodes = |sum: &mut Vec<NodeReport>, nodes: &[NodeReport]| {
        for node in nodes {
            match sum.iter_mut().find(|known| known.node == node.node) {
                Some(known) => {
                    known.pages += node.pages;
                    known.took_us += node.took_us;
                }
                None => sum.push(node.clone()),
            }
        }
    };
    let mut sum = ScanReport::default();
    for report in reports {
        sum.counters.add(&report.counters);
        sum.pages_cached += report.pages_cached;
        sum.bytes_scanned += report.bytes_scanned;
        sum.bytes_returned += report.bytes_returned;
        sum.took_us += report.took_us;
        add_nodes(&mut sum.nodes, &report.nodes);
        add_nodes(&mut sum.replicas, &report.replicas);
    }
    sum
}
