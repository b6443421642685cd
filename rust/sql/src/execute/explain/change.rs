//! Describes INSERT, UPDATE and DELETE.

use aurora_datum::Result;

use super::{Details, Tree};
use crate::plan::{Change, ChangeKind, ConflictAction, Expr};

impl<'p> Tree<'_, '_, 'p> {
    pub(super) fn change(&mut self, change: &'p Change) -> Result<()> {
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
}
