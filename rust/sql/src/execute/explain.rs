//! Plans as indented trees, in PostgreSQL's manner.

use aurora_datum::Result;
use aurora_engine::IndexSource;

use super::display::Printer;
use super::env::{Env, address};
use super::operator::Counts;
use super::push_down::{Lowering, grouped_table, obstacle, project};
use crate::plan::{
    Action, Aggregate, Change, ChangeKind, ConflictAction, Expr, Join, JoinKind, Plan, Scan,
    SetKind, Slot,
};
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
    Ok(tree.lines)
}

struct Tree<'e, 'a, 'p> {
    env: &'e mut Env<'a, 'p>,
    printer: Printer<'p>,
    lines: Vec<String>,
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

    fn change(&mut self, change: &'p Change) -> Result<()> {
        let (verb, mut details) = match &change.kind {
            ChangeKind::Delete { .. } => ("Delete", Details::new()),
            ChangeKind::Update { assignments, .. } => (
                "Update",
                vec![("Set", self.assignments(change, assignments))],
            ),
            ChangeKind::Insert { on_conflict, .. } => (
                "Insert",
                match on_conflict.as_ref().map(|conflict| &conflict.action) {
                    None => Details::new(),
                    Some(ConflictAction::Nothing) => {
                        vec![("Conflict Resolution", "NOTHING".to_owned())]
                    }
                    Some(ConflictAction::Update {
                        assignments,
                        condition,
                        ..
                    }) => vec![
                        ("Conflict Resolution", "UPDATE".to_owned()),
                        ("Set", self.assignments(change, assignments)),
                        ("Conflict Filter", self.conditions(condition)),
                    ],
                },
            ),
        };
        details.push(("Returning", self.printer.join(&change.returning, ", ")));
        let inner = self.entry(
            0,
            &format!("{verb} on {}", change.target.table.name()),
            details,
            0,
        )?;
        self.plan(&change.source.plan, inner, None)
    }

    fn assignments(&mut self, change: &Change, assignments: &'p [(usize, Expr)]) -> String {
        let columns = &change.target.table.columns;
        let show = |(position, value): &'p (usize, Expr)| {
            format!("{} = {}", columns[*position].name, self.printer.expr(value))
        };
        assignments.iter().map(show).collect::<Vec<_>>().join(", ")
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

    /// `grouped` describes the parallel query of a scan that also computes the aggregate above it.
    fn plan(&mut self, plan: &'p Plan, indent: usize, grouped: Option<String>) -> Result<()> {
        let (known, is_grouped) = (self.printer.subqueries.len(), grouped.is_some());
        let counts = self
            .env
            .caches
            .counts
            .get(&address(plan))
            .copied()
            .unwrap_or_default();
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
                self.pushed_groups(aggregate)?
            }
            _ => None,
        };
        plan.inputs()
            .into_iter()
            .try_for_each(|input| recurse(|| self.plan(input, inner, grouped.take())))
    }

    fn describe(&mut self, plan: &'p Plan) -> (String, Details) {
        let (title, details) = match plan {
            Plan::Join(join) => return self.join(join),
            Plan::Shared { index, .. } => {
                return (format!("CTE Scan on CTE {}", index + 1), Details::new());
            }
            Plan::Aggregate(aggregate) => self.aggregate(aggregate),
            Plan::Values { rows, .. } => {
                let subqueries = self.printer.join(
                    rows.iter().flatten().filter(|value| value.has_subquery()),
                    ", ",
                );
                (
                    if rows.len() > 1 {
                        "Values Scan"
                    } else {
                        "Result"
                    },
                    vec![("Subqueries", subqueries)],
                )
            }
            Plan::Functions { calls, .. } => {
                let calls: Vec<_> = calls
                    .iter()
                    .map(|call| self.printer.call(call.function, &call.arguments))
                    .collect();
                ("Function Scan", vec![("Function Call", calls.join(", "))])
            }
            Plan::Filter { conditions, .. } => {
                ("Filter", vec![("Condition", self.conditions(conditions))])
            }
            Plan::Compute { columns, .. } => (
                "Compute",
                vec![(
                    "Output",
                    self.printer
                        .join(columns.iter().map(|(_, value)| value), ", "),
                )],
            ),
            Plan::Window(window) => {
                let partition = self.printer.join(&window.partition, ", ");
                (
                    "WindowAgg",
                    vec![
                        ("Partition Key", partition),
                        ("Sort Key", self.printer.sort_keys(&window.order)),
                    ],
                )
            }
            Plan::Sort { keys, first, .. } => (
                "Sort",
                vec![
                    ("Sort Key", self.printer.sort_keys(keys)),
                    ("First Rows", self.printer.join(first, "")),
                ],
            ),
            Plan::Distinct { keys, .. } => ("Unique", vec![("Key", self.slots(keys))]),
            Plan::Limit {
                offset,
                count,
                ties,
                ..
            } => {
                let (offset, count) = (self.printer.join(offset, ""), self.printer.join(count, ""));
                (
                    "Limit",
                    vec![
                        ("Offset", offset),
                        ("Count", count),
                        ("With Ties", self.slots(ties)),
                    ],
                )
            }
            Plan::Set { kind, all, .. } => {
                let title = match (kind, all) {
                    (SetKind::Union, _) => "Append",
                    (SetKind::Intersect, false) => "HashSetOp Intersect",
                    (SetKind::Intersect, true) => "HashSetOp Intersect All",
                    (SetKind::Except, false) => "HashSetOp Except",
                    (SetKind::Except, true) => "HashSetOp Except All",
                };
                (title, Details::new())
            }
            Plan::Recursive { .. } => ("Recursive Union", Details::new()),
            Plan::WorkTable { .. } => ("WorkTable Scan", Details::new()),
            Plan::Lock { .. } => ("LockRows", Details::new()),
            Plan::Scan(_) => ("Scan", Details::new()),
        };
        (title.to_owned(), details)
    }

    fn join(&mut self, join: &'p Join) -> (String, Details) {
        let kind = match join.kind {
            JoinKind::Inner => "",
            JoinKind::Left => " Left",
            JoinKind::Full => " Full",
            JoinKind::Semi => " Semi",
            JoinKind::Anti => " Anti",
        };
        let title = match (join.keys.is_empty(), join.kind) {
            (true, JoinKind::Inner) => "Nested Loop".to_owned(),
            (false, _) | (_, JoinKind::Full) => format!("Hash{kind} Join"),
            (true, _) => format!("Nested Loop{kind} Join"),
        };
        let keys: Vec<_> = join
            .keys
            .iter()
            .map(|(left, right)| format!("({})", self.printer.join([left, right], " = ")))
            .collect();
        (
            title,
            vec![
                ("Hash Cond", keys.join(" AND ")),
                ("Join Filter", self.conditions(&join.conditions)),
            ],
        )
    }

    fn aggregate(&mut self, plan: &'p Aggregate) -> (&'static str, Details) {
        let keys: Vec<_> = plan
            .keys
            .iter()
            .map(|(_, key)| self.printer.expr(key))
            .collect();
        let mut details = Details::new();
        for set in plan.sets.iter().filter(|_| !keys.is_empty()) {
            let names: Vec<_> = set
                .iter()
                .map(|position| keys[*position].as_str())
                .collect();
            details.push((
                "Group Key",
                if names.is_empty() {
                    "()".to_owned()
                } else {
                    names.join(", ")
                },
            ));
        }
        let mut calls = Vec::new();
        for call in &plan.calls {
            let distinct = if call.distinct { "DISTINCT " } else { "" };
            let arguments = if call.arguments.is_empty() {
                "*".to_owned()
            } else {
                self.printer.join(&call.arguments, ", ")
            };
            let order = if call.order.is_empty() {
                String::new()
            } else {
                format!(" ORDER BY {}", self.printer.sort_keys(&call.order))
            };
            let filter = call
                .filter
                .as_ref()
                .map(|filter| format!(" FILTER (WHERE {})", self.printer.expr(filter)));
            calls.push(format!(
                "{}({distinct}{arguments}{order}){}",
                call.function.name,
                filter.unwrap_or_default()
            ));
        }
        details.push(("Aggregates", calls.join(", ")));
        (
            if keys.is_empty() {
                "Aggregate"
            } else {
                "HashAggregate"
            },
            details,
        )
    }

    fn scan(&mut self, scan: &'p Scan, grouped: Option<String>) -> Result<(String, Details)> {
        let (access, table) = (&scan.access, scan.table.name());
        let key_parts = access.equal.len() + usize::from(access.any.is_some());
        let bounded_parts = key_parts + usize::from(access.low.is_some() || access.high.is_some());
        let backward = if access.reverse { " Backward" } else { "" };
        let method = match &access.index {
            Some(index) => format!("Index Scan{backward} using {}", index.name()),
            None if key_parts == scan.table.key().len() => "Key Lookup".to_owned(),
            None if bounded_parts > 0 || access.ordered => {
                format!("Index Scan{backward} using {}", scan.table.key_name)
            }
            None => "Seq Scan".to_owned(),
        };
        let alias = if scan.alias == table {
            String::new()
        } else {
            format!(" {}", scan.alias)
        };
        let (bounds, filters): (Vec<_>, Vec<_>) = scan
            .conditions
            .iter()
            .partition(|condition| is_bound(scan, condition));
        let mut details = vec![
            ("Index Cond", self.conditions(bounds)),
            ("Filter", self.conditions(filters)),
        ];
        match grouped {
            Some(text) => details.push(("Parallel query", text)),
            None if bounded_parts == 0 => details.push(("Parallel query", self.pushed_rows(scan)?)),
            None => {}
        }
        Ok((format!("{method} on {table}{alias}"), details))
    }

    fn pushed_rows(&mut self, scan: &'p Scan) -> Result<String> {
        if let Some(obstacle) = obstacle(self.env, scan)? {
            return Ok(format!("not used, because {obstacle}"));
        }
        let may_run = self.env.run.analyze;
        let (pushed, remaining) =
            self.uncounted(|env| Lowering { env, scan, may_run }.filtered())?;
        let what = match (scan.conditions.len(), remaining.len()) {
            (all, remaining) if all == remaining => "scan".to_owned(),
            (_, 0) => "scan and filter".to_owned(),
            (all, remaining) => format!("scan and {} of {all} conditions", all - remaining),
        };
        match project(pushed, scan) {
            Some((pushed, _)) => self.parallel_query(&what, &pushed),
            None => Ok("not used, because the columns cannot be read in batches".to_owned()),
        }
    }

    fn pushed_groups(&mut self, plan: &'p Aggregate) -> Result<Option<String>> {
        let Some(scan) = grouped_table(self.env, plan)? else {
            return Ok(None);
        };
        let may_run = self.env.run.analyze;
        let what = if scan.conditions.is_empty() {
            "scan and aggregate"
        } else {
            "scan, filter and aggregate"
        };
        let groups = self.uncounted(|env| Lowering { env, scan, may_run }.grouped(plan))?;
        groups
            .map(|groups| self.parallel_query(what, &groups.scan))
            .transpose()
    }

    /// Keeps the subqueries that lowering runs out of the counts.
    fn uncounted<T>(&mut self, work: impl FnOnce(&mut Env<'_, 'p>) -> T) -> T {
        let counts = std::mem::take(&mut self.env.caches.counts);
        let result = work(self.env);
        self.env.caches.counts = counts;
        result
    }

    /// What is pushed down, then the session layer's account of where it runs.
    fn parallel_query(&self, what: &str, scan: &aurora_session::Scan) -> Result<String> {
        let text = self
            .env
            .waiter
            .finish(scan.explain(self.env.waiter, false))?;
        let lines = text
            .lines()
            .skip(1)
            .filter(|line| !line.starts_with("  select"));
        Ok(lines.fold(what.to_owned(), |all, line| all + "\n" + line))
    }
}

/// Whether a condition is one of those from which the scan's key range comes.
fn is_bound(scan: &Scan, condition: &Expr) -> bool {
    let access = &scan.access;
    let (mut has_column, mut has_bound) = (false, false);
    condition.each_operand(&mut |operand| {
        let ends = access
            .low
            .iter()
            .chain(&access.high)
            .map(|bound| &bound.value);
        has_bound |= access
            .equal
            .iter()
            .chain(&access.any)
            .chain(ends)
            .any(|bound| bound == operand);
        has_column |= operand
            .slots()
            .iter()
            .any(|slot| is_key_column(scan, *slot));
    });
    has_column && has_bound
}

fn is_key_column(scan: &Scan, slot: Slot) -> bool {
    let Some((position, _)) = scan.columns.iter().find(|(_, own)| *own == slot) else {
        return false;
    };
    match &scan.access.index {
        None => scan.table.key().contains(position),
        Some(index) => index.parts().any(|(source, _)| matches!(source, IndexSource::Column(column) if usize::from(*column) == *position)),
    }
}
