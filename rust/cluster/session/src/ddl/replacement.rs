//! Tells the consumers of replication slots why a table has got a new tree.
//!
//! The change log has only the differences of two trees with one definition, and all rows of any other. PostgreSQL's
//! consumers expect a truncation to stay one, and nothing for a rewrite. So each leaves a note in the definition.

use aurora_engine::{LOG_SLOTS, Subject, Table, TableSpec};

use crate::ddl::editor::SchemaEditor;
use crate::error::Result;
use crate::step::Waiter;

/// The label of the note. Its text is a word for the cause, and the id of the old tree.
const REPLACED: &str = "replaced";
const REWRITE: &str = "rewrite";

#[derive(Clone, Copy)]
pub(super) enum Replacement {
    Truncation,
    /// By a schema change that has its transaction to itself.
    Rewrite,
}

/// Whether a commit has copied the rows of a table for a schema change, and has changed none of them otherwise.
pub fn is_only_rewritten(before: &Table, after: &Table) -> bool {
    let [old, new] = [before, after].map(|of| of.definition.annotation(Subject::Table, REPLACED));
    old != new && new.is_some_and(|text| text.starts_with(REWRITE))
}

impl<W: Waiter> SchemaEditor<'_, W> {
    /// Adds the note to the spec of the table that replaces `old`, if the cluster has ever had a slot.
    pub(super) fn marked(
        self,
        mut spec: TableSpec,
        old: &Table,
        cause: Replacement,
    ) -> Result<TableSpec> {
        if (self.step(|engine, _| engine.table(LOG_SLOTS, engine.readable()))?).is_some() {
            let cause = match cause {
                Replacement::Truncation => "truncation",
                Replacement::Rewrite => REWRITE,
            };
            let text = format!("{cause} {}", old.id.0);
            (spec.annotations).insert((Subject::Table, REPLACED.to_owned()), text);
        }
        Ok(spec)
    }
}
