//! Describes INSERT, UPDATE and DELETE.

use aurora_datum::Result;
use aurora_sql_plan::{Change, ChangeKind, ConflictAction, Expr};

use super::report::{Actual, Entry};
use super::{Details, Tree, identity};
use crate::execute::work::Cost;

impl<'p> Tree<'_, '_, 'p> {
    /// `ran` has the cost of the whole statement, and the rows that it has changed.
    pub(super) fn change(&mut self, change: &'p Change, ran: Option<(Cost, u64)>) -> Result<Entry> {
        let known = self.printer.subqueries.len();
        let (verb, mut details) = match &change.kind {
            ChangeKind::Merge(_) => ("Merge", Details::new()),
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
                    Some(ConflictAction::Replace) => {
                        vec![("Conflict Resolution", "REPLACE".to_owned())]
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
        let table = change.target.table.name();
        let title = identity::table_title(table, None, self.explained.options.verbose);
        let mut entry = self.entry(format!("{verb} on {title}"), details, known)?;
        entry.identity = vec![
            ("Node Type", "ModifyTable".to_owned()),
            ("Operation", verb.to_owned()),
        ];
        entry
            .identity
            .extend(identity::of_table(table, self.explained.options.verbose));
        entry.estimated_rows = self.explained.estimates.of(&change.source.plan);
        entry.actual = ran.map(|(cost, rows)| Actual {
            rows,
            loops: 1,
            startup: cost.time,
            cost,
            ..Actual::default()
        });
        entry.inputs.push(self.plan(&change.source.plan, None)?);
        Ok(entry)
    }

    fn assignments(&mut self, change: &Change, assignments: &'p [(usize, Expr)]) -> String {
        let columns = &change.target.table.columns;
        let show = |(position, value): &'p (usize, Expr)| {
            format!("{} = {}", columns[*position].name, self.printer.expr(value))
        };
        assignments.iter().map(show).collect::<Vec<_>>().join(", ")
    }
}
