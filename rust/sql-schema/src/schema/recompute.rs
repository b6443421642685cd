//! Checks and indexes that compute something from a column. They are bound for its type, so a new type replaces them.

use aurora_datum::{Error, Result, SqlState, quoted};
use aurora_engine::{SchemaChange, Subject};

use super::alter::Alteration;
use crate::catalog::{FullName, note};
use crate::system::{constraint_definition, index_definition};

impl Alteration<'_> {
    /// Drops the checks and the indexes that SQL has declared on the values of a column, runs `change`, and declares them again.
    pub fn recomputing(
        &mut self,
        position: usize,
        change: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let (table, directory) = (self.table.table().clone(), self.ddl.directory()?);
        let name = FullName::of_stored(&table.name);
        let annotations = &table.definition.annotations;
        let has_text = |member: &str| {
            let mut notes = annotations
                .keys()
                .filter(|(subject, _)| *subject == Subject::Member(member.to_owned()));
            notes.any(|(_, label)| label == note::CONDITION || label.starts_with(note::EXPRESSION))
        };
        let unknown = || {
            Error::new(
                SqlState::INTERNAL_ERROR,
                "the catalog lacks a check or an index of this column",
            )
        };
        let mut statements = Vec::new();
        for check in table
            .checks
            .iter()
            .filter(|check| check.condition.columns().contains(&position) && has_text(&check.name))
        {
            let text = directory
                .constraint_oid(&table, &check.name)
                .and_then(|oid| constraint_definition(&directory, oid, true));
            let (schema, own, member) = (
                quoted(&name.schema),
                quoted(&name.name),
                quoted(&check.name),
            );
            statements.push((
                check.name.as_str(),
                format!(
                    "ALTER TABLE {schema}.{own} ADD CONSTRAINT {member} {}",
                    text.ok_or_else(unknown)?
                ),
            ));
            self.apply(SchemaChange::DropConstraint(check.name.clone()))?;
        }
        for index in table
            .indexes
            .iter()
            .filter(|index| index.computes_from(position) && has_text(index.name()))
        {
            let text = directory
                .index_oid(&table, index.name())
                .and_then(|oid| index_definition(&directory, oid, 0, false));
            statements.push((index.name(), text.ok_or_else(unknown)?));
            self.apply(SchemaChange::DropIndex(index.name().to_owned()))?;
        }
        change(self)?;
        for (member, text) in statements {
            // A position would refer to this text, and not to the caller's.
            let about = |error: Error| {
                if error.position().is_some() {
                    Error::new(error.state(), format!("in \"{member}\": {error}"))
                } else {
                    error
                }
            };
            self.ddl.run_generated(&text).map_err(about)?;
            for label in [note::COMMENT, note::INDEX_COMMENT] {
                let subject = Subject::Member(member.to_owned());
                self.ddl.annotate(
                    &table.name,
                    subject.clone(),
                    label,
                    table
                        .definition
                        .annotation(subject, label)
                        .map(str::to_owned),
                )?;
            }
        }
        self.reload()
    }
}
