//! Checks, indexes and keys that compute something from a column. They are bound for its type, so a new type replaces them.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState, quoted};
use aurora_engine::{Index, IndexSource, Subject, Table};
use aurora_sql_catalog::{
    FullName, SqlColumn, has_foreign_key, has_key, is_unique_constraint, key_name, note,
    visible_indexes,
};
use aurora_sql_system::{Directory, Style, constraint_definition, index_definition};

use super::Ddl;
use super::alter::Alteration;
use super::keys::needs_key;

/// A constraint or an index, with its table as that was before the change.
pub(super) struct Member {
    pub table: Arc<Table>,
    pub name: String,
    is_constraint: bool,
}

/// The subject and the label of the comment on a constraint, and of that on an index.
fn comment_notes(table: &Table, name: &str) -> [(Subject, &'static str); 2] {
    match has_key(table) && key_name(table) == name {
        true => [note::KEY_COMMENT, note::INDEX_COMMENT].map(|label| (Subject::Table, label)),
        false => [note::COMMENT, note::INDEX_COMMENT]
            .map(|label| (Subject::Member(name.to_owned()), label)),
    }
}

/// Whether an expression of an index reads a column. The engine does not see a cast to a domain without constraints.
pub(super) fn has_expression_on(table: &Table, index: &Index, position: usize) -> bool {
    index.computes_from(position)
        || index.parts().enumerate().any(|(at, (source, _))| {
            let subject = Subject::Member(index.name().to_owned());
            source.column() == Some(position as u16)
                && table
                    .definition
                    .annotation(subject, &note::expression(at))
                    .is_some()
        })
}

impl Member {
    /// A check, or an index that has an expression or a condition.
    pub fn computing(table: &Arc<Table>, name: &str) -> Member {
        Member {
            table: table.clone(),
            name: name.to_owned(),
            is_constraint: table.index(name).is_none(),
        }
    }

    pub fn is_valid_check(&self) -> bool {
        self.table
            .checks
            .iter()
            .any(|check| check.name == self.name)
            && self.table.definition.is_validated(&self.name)
    }

    pub fn is_foreign_key(&self) -> bool {
        has_foreign_key(&self.table, &self.name)
    }

    /// The statement that declares it.
    fn statement(&self, directory: &Directory) -> Option<String> {
        if !self.is_constraint {
            return index_definition(
                directory,
                directory.index_oid(&self.table, &self.name)?,
                0,
                Style::Written,
            );
        }
        let text = constraint_definition(
            directory,
            directory.constraint_oid(&self.table, &self.name)?,
            Style::Written,
        )?;
        let table = FullName::of_stored(&self.table.name);
        let [schema, table, name] =
            [&table.schema, &table.name, &self.name].map(|name| quoted(name));
        Some(format!(
            "ALTER TABLE {schema}.{table} ADD CONSTRAINT {name} {text}"
        ))
    }

    fn drop(&self, ddl: Ddl<'_>) -> Result<()> {
        let table = ddl.lock(&self.table.name)?;
        match self.is_constraint {
            true => Alteration { ddl, table }.drop_constraint(&self.name, false, false),
            false => ddl.drop_index(&table, &self.name, false),
        }
    }

    /// As [`Member::declare`], over values that mean what they did. Old rows may fail a check on the time.
    pub fn declare_unchanged(&self, ddl: Ddl<'_>, text: &str) -> Result<()> {
        let old = &self.table.definition;
        if !old.is_validated(&self.name) || old.always_holds(&self.name) {
            return self.declare(ddl, text);
        }
        self.declare_for_new_rows(ddl, text)
    }

    /// As [`Member::declare`], but a check counts as valid without a look at the stored rows, which may fail it.
    pub fn declare_for_new_rows(&self, ddl: Ddl<'_>, text: &str) -> Result<()> {
        if !self.is_valid_check() {
            return self.declare(ddl, text);
        }
        self.declare(ddl, &format!("{text} NOT VALID"))?;
        let (table, name) = (&self.table.name, &self.name);
        ddl.annotate_member(table, name, aurora_engine::VARYING, Some(String::new()))?;
        ddl.annotate_member(table, name, aurora_engine::NOT_VALID, None)
    }

    pub fn declare(&self, ddl: Ddl<'_>, text: &str) -> Result<()> {
        // A position would refer to this text, and not to the caller's.
        let about = |error: Error| match error.position() {
            Some(_) => Error::new(error.state(), format!("in \"{}\": {error}", self.name)),
            None => error,
        };
        ddl.run_generated(text).map_err(about)?;
        let (old, new) = (&self.table, ddl.table(&self.table.name)?);
        for (from, to) in comment_notes(old, &self.name)
            .into_iter()
            .zip(comment_notes(new.table(), &self.name))
        {
            let comment = old.definition.annotation(from.0, from.1);
            ddl.annotate(&old.name, to.0, to.1, comment.map(str::to_owned))?;
        }
        Ok(())
    }
}

impl Ddl<'_> {
    /// Drops and creates an index. For a vector index, that applies changed options and chooses new centroids.
    pub(super) fn redeclare_index(&self, table: &str, name: &str) -> Result<()> {
        let member = [Member::computing(self.lock(table)?.table(), name)];
        member[0].declare(*self, &self.withdraw(&member)?[0])
    }

    /// Drops members, and returns the statements that declare them again.
    pub(super) fn withdraw(&self, members: &[Member]) -> Result<Vec<String>> {
        let directory = self.directory()?;
        let statements: Option<Vec<_>> =
            members.iter().map(|of| of.statement(&directory)).collect();
        members
            .iter()
            .rev()
            .try_for_each(|member| member.drop(*self))?;
        statements.ok_or_else(|| {
            Error::new(
                SqlState::INTERNAL_ERROR,
                "the catalog lacks a check or an index of this column",
            )
        })
    }
}

impl Alteration<'_> {
    /// Whether a column is indexed, and has keys in place of its values before or after it is replaced.
    pub fn changes_keys(&self, position: usize, new: &SqlColumn) -> bool {
        let table = self.table.table();
        let parts = || {
            table
                .indexes
                .iter()
                .flat_map(|index| index.parts())
                .filter(|(of, _)| of.column() == Some(position as u16))
        };
        let is_indexed = parts().next().is_some() || self.declared_key().contains(&position);
        is_indexed && (needs_key(new) || new.collation.is_some_and(|of| of.locale.is_icu))
            || parts().any(|(source, _)| matches!(source, IndexSource::Expr(_)))
            || table
                .indexes
                .iter()
                .any(|index| index.is_vector() && index.reads(position))
    }

    /// Drops the checks and the indexes that SQL has declared on the values of a column, runs `change`, and declares them
    /// again. If it `rekeys`, it does so with all indexes, keys and foreign keys that have the column.
    pub fn recomputing(
        &mut self,
        position: usize,
        rekeys: bool,
        change: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let members = self.members_on(position, rekeys)?;
        let statements = self.ddl.withdraw(&members)?;
        self.reload()?;
        change(self)?;
        for (member, text) in members.iter().zip(statements) {
            member.declare(self.ddl, &text)?;
        }
        self.reload()
    }

    /// Each comes after those that it depends on.
    pub fn members_on(&self, position: usize, rekeys: bool) -> Result<Vec<Member>> {
        let (table, column, mut members) = (self.table.table(), position as u16, Vec::new());
        let mut add = |table: &Arc<Table>, name: &str, is_constraint| {
            members.push(Member {
                table: table.clone(),
                name: name.to_owned(),
                is_constraint,
            })
        };
        let has_text = |member: &str| {
            let mut notes = table
                .definition
                .annotations
                .keys()
                .filter(|(subject, _)| *subject == Subject::Member(member.to_owned()));
            notes.any(|(_, label)| note::has_expression(label))
        };
        if rekeys && has_key(table) && table.is_key(column) {
            add(table, &self.table.key_name, true);
        }
        for check in &table.checks {
            if check.condition.columns().contains(&position) && has_text(&check.name) {
                add(table, &check.name, true);
            }
        }
        for index in visible_indexes(table) {
            let has_column = index
                .parts()
                .any(|(source, _)| source.column() == Some(column));
            if rekeys && has_column
                || has_expression_on(table, index, position) && has_text(index.name())
            {
                add(
                    table,
                    index.name(),
                    is_unique_constraint(table, index.name()),
                );
            }
        }
        let others = table
            .definition
            .referenced
            .iter()
            .filter(|name| **name != table.name);
        for name in others.chain([&table.name]).filter(|_| rekeys) {
            let child = self.ddl.lock(name)?;
            for key in &child.table().references {
                let referred = table
                    .referred_columns(key.def.parent_index.as_deref())
                    .unwrap_or_default();
                if *name == table.name && key.columns.contains(&column)
                    || key.def.parent == table.name && referred.contains(&column)
                {
                    add(child.table(), &key.def.name, true);
                }
            }
        }
        Ok(members)
    }
}
