//! The states of constraints: NOT VALID, USING INDEX, MATCH FULL, and the switches of foreign keys.

use aurora_datum::{Field, Result, SqlState};
use aurora_engine::{
    DELETE_SETS, FOREIGN_KEYS_DISABLED, MATCH_FULL, NOT_VALID, NewConstraint, ReferenceAction,
    ReferenceSpec, SchemaChange, Subject, TableSpec, Timing, temporary_owner,
};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{has_foreign_key, is_unique_constraint, note, tuning, visible_column};
use aurora_sql_execute::SessionCheck;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{Clauses, TriggerMode, Triggers};
use aurora_sql_syntax::{name_of, refuse};
use sqlparser::ast::{self, ConstraintReferenceMatchKind};

use super::tuning::index_of;
use crate::schema::Ddl;
use crate::schema::alter::{Alteration, no_constraint};
use crate::schema::constraints::{Constraint, Kind, Target, timing};
use crate::schema::create::second_primary_key;
use crate::schema::names::Names;
use crate::schema::objects::no_column;
use crate::schema::partitions::references::parts_of;

impl Ddl<'_> {
    /// Tests all rows against a constraint, if it is a check that the engine cannot compute.
    pub(in crate::schema) fn validate_in_session(&self, table: &str, name: &str) -> Result<()> {
        let table = self.table(table)?;
        let checks = SessionCheck::all_of(table.table(), &*self.objects()?)?;
        let Some(check) = checks.iter().find(|check| check.name == name) else {
            return Ok(());
        };
        let firing = self.firing();
        let message = format!(
            "check constraint \"{name}\" of relation \"{}\" is violated by some row",
            table.short_name()
        );
        let mut failure = None;
        let visited = self.edit().visit_rows(table.table(), &mut |row| {
            let values = table
                .columns
                .iter()
                .zip(&row)
                .map(|(column, value)| column.to_datum(value.as_ref()));
            failure = match values
                .collect::<Result<Vec<_>>>()
                .and_then(|row| check.test(firing, &row))
            {
                Ok(None) => return Ok(()),
                Ok(Some(violation)) => Some(violation.with(Field::Message, message.as_str())),
                Err(error) => Some(error),
            };
            Err(aurora_runtime::Error::Interrupted.into())
        });
        failure.map_or_else(|| visited.or_sql(), Err)
    }

    /// Checks and records what a new foreign key declares beyond its spec.
    pub(in crate::schema) fn note_foreign_key(
        &self,
        table: &Target<'_>,
        constraint: &Constraint<'_>,
        spec: &ReferenceSpec,
        names: &mut Names<'_>,
    ) -> Result<()> {
        self.check_persistence(table.name, &spec.parent, names)?;
        // PostgreSQL would enforce the new key, but the switch covers all keys of a table.
        let is_disabled = |name: &str| {
            self.table(name)
                .is_ok_and(|of| !of.table().enforces_foreign_keys)
        };
        refuse(&[(
            is_disabled(table.name) || is_disabled(&spec.parent),
            "a new foreign key while the triggers of one of its tables are disabled",
        )])?;
        if matches!(constraint.kind, Kind::ForeignKey(key) if key.match_kind == Some(ConstraintReferenceMatchKind::Full))
        {
            self.allow_format_10()?;
            names.note(&spec.name, MATCH_FULL, String::new());
        }
        let (own, mut ids) = (
            self.positions(table.columns, &constraint.columns)?,
            Vec::new(),
        );
        for name in &constraint.clauses.delete_sets {
            let position = visible_column(table.columns, name).ok_or_else(|| no_column(name))?;
            if !own.contains(&position) {
                return fail(
                    SqlState::INVALID_COLUMN_REFERENCE,
                    format!(
                        "column \"{name}\" referenced in ON DELETE SET action must be part of foreign key"
                    ),
                );
            }
            let id = table.ids[position].to_string();
            if !ids.contains(&id) {
                ids.push(id);
            }
        }
        // PostgreSQL allows SET NULL on a NOT NULL column, and fails the delete.
        let cannot_be_null = own
            .iter()
            .any(|position| !table.columns[*position].nullable);
        if !ids.is_empty() || spec.on_delete == ReferenceAction::SetNull && cannot_be_null {
            self.allow_format_10()?;
            names.note(&spec.name, DELETE_SETS, ids.join(" "));
        }
        Ok(())
    }

    /// Refuses a parent that could lose its rows while the child keeps its own. `names` has the notes of a new child.
    fn check_persistence(&self, child: &str, parent: &str, names: &Names<'_>) -> Result<()> {
        let is_unlogged = |name: &str| match self.table(name) {
            Ok(table) => tuning::persistence(table.table()) == "u",
            Err(_) => names
                .notes
                .contains_key(&(Subject::Table, tuning::UNLOGGED.to_owned())),
        };
        let kind = match (temporary_owner(child), temporary_owner(parent)) {
            (Some(_), None) => "temporary",
            (None, Some(_)) => "permanent",
            _ if is_unlogged(parent) && !is_unlogged(child) => "permanent",
            _ => return Ok(()),
        };
        fail(
            SqlState::INVALID_TABLE_DEFINITION,
            format!("constraints on {kind} tables may reference only {kind} tables"),
        )
    }
}

impl Alteration<'_> {
    /// Adds a check or a foreign key with its notes, and checks the rows unless it is NOT VALID.
    pub fn add_rule(
        &mut self,
        rule: &NewConstraint,
        clauses: &Clauses,
        mut names: Names<'_>,
    ) -> Result<()> {
        let name = match rule {
            NewConstraint::Check(check) => &check.name,
            NewConstraint::Reference(key) => &key.name,
            NewConstraint::NotNull { column } => column,
        };
        let (editor, table) = (self.ddl.edit(), self.table.name());
        if clauses.is_not_valid || rule.needs_level_10() {
            self.ddl.allow_format_10()?;
        }
        if clauses.is_not_valid {
            names.note(name, NOT_VALID, String::new());
            if let NewConstraint::Reference(key) = rule {
                editor
                    .settle_written([&self.table.table().name, &key.parent])
                    .or_sql()?;
            }
        }
        if clauses.is_no_inherit {
            names.note(name, note::NO_INHERIT, String::new());
        }
        editor.add_unchecked(table, rule, &names.notes).or_sql()?;
        if let NewConstraint::Reference(key) = rule
            && self.ddl.table(&key.parent)?.table().is_partitioned
        {
            self.ddl.link_partitions(table)?;
        } else if !clauses.is_not_valid {
            editor.check_rows(table, rule).or_sql()?;
            self.ddl.validate_in_session(self.table.name(), name)?;
        }
        self.reload()
    }

    /// The error for a constraint that is missing, or is not `expected`.
    fn wrong_constraint(&self, name: &str, expected: &str) -> Result<()> {
        let table = self.table.table();
        match self.ddl.directory()?.constraint_oid(table, name) {
            Some(_) => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!(
                    "constraint \"{name}\" of relation \"{}\" is not {expected}",
                    self.table.short_name()
                ),
            ),
            None => Err(no_constraint(&self.table, name)),
        }
    }

    pub fn validate_constraint(&self, name: &str) -> Result<()> {
        let table = self.table.table();
        let TableSpec {
            checks, references, ..
        } = TableSpec::of(table);
        let check = checks.into_iter().find(|check| check.name == name);
        let key = references.into_iter().find(|key| key.name == name);
        let Some(rule) = check
            .map(NewConstraint::Check)
            .or(key.map(NewConstraint::Reference))
        else {
            return self.wrong_constraint(name, "a foreign key or check constraint");
        };
        if table.definition.is_validated(name) {
            return Ok(());
        }
        if table
            .definition
            .member_annotation(name, note::NOT_ENFORCED)
            .is_some()
        {
            return fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "cannot validate NOT ENFORCED constraint; drop it, and add it again",
            );
        }
        if has_foreign_key(table, name) {
            (self.ddl).each_counterpart(table, name, &|of, own| of.validate_constraint(own))?;
        }
        parts_of(table, name)
            .iter()
            .try_for_each(|part| self.validate_constraint(part))?;
        self.ddl.validate_in_session(self.table.name(), name)?;
        // The key is already enforced, so the parent needs no lock against deletes.
        self.ddl.edit().validate(table, name, &rule).or_sql()
    }

    pub fn alter_constraint(&mut self, name: &str, timing: Timing) -> Result<()> {
        let name = &*self.member(name);
        self.ddl
            .each_counterpart(self.table.table(), name, &|mut partition, own| {
                partition.alter_constraint(own, timing)
            })?;
        self.check_is_foreign_key(name)?;
        self.apply(SchemaChange::SetTiming(name.to_owned(), timing))
    }

    pub fn check_is_foreign_key(&self, name: &str) -> Result<()> {
        match has_foreign_key(self.table.table(), name) {
            true => Ok(()),
            false => self.wrong_constraint(name, "a foreign key constraint"),
        }
    }

    /// PostgreSQL enforces foreign keys with triggers on both tables, so ALL switches those too.
    pub fn switch_triggers(
        &self,
        which: &Triggers,
        mode: TriggerMode,
        is_only: bool,
    ) -> Result<()> {
        let table = self.table.table();
        let is_linked = !table.references.is_empty() || !table.definition.referenced.is_empty();
        let switch = |name| self.ddl.set_trigger_mode(table, name, mode, is_only);
        match which {
            Triggers::Named(name) => switch(Some(name.as_str())),
            Triggers::User => switch(None),
            Triggers::All => {
                switch(None)?;
                if is_linked {
                    self.ddl
                        .require_superuser("the system triggers of foreign keys")?;
                }
                let disables = is_linked && mode == TriggerMode::Disabled;
                if disables {
                    self.ddl.allow_format_10()?;
                }
                if disables != table.enforces_foreign_keys {
                    return Ok(());
                }
                self.ddl
                    .edit()
                    .settle_written(table.linked().chain([&table.name]))
                    .or_sql()?;
                self.ddl.annotate(
                    &table.name,
                    Subject::Table,
                    FOREIGN_KEYS_DISABLED,
                    disables.then(String::new),
                )
            }
        }
    }

    /// Makes a unique index a constraint.
    pub fn adopt_index(
        &mut self,
        using: &ast::ConstraintUsingIndex,
        is_primary: bool,
    ) -> Result<()> {
        let index = name_of(&using.index_name);
        let name = using.name.as_ref().map_or_else(|| index.clone(), name_of);
        let (columns, timing) = (
            self.adoptable_columns(&index)?,
            timing(using.characteristics.as_ref())?,
        );
        if is_primary {
            if !self.declared_key().is_empty() {
                return Err(second_primary_key(self.table.short_name()));
            }
            // The rows stay in the order of their hidden key, because the point of USING INDEX is to build nothing.
            self.ddl.allow_format_10()?;
            columns.iter().try_for_each(|column| {
                self.alter_column(column, &ast::AlterColumnOperation::SetNotNull)
            })?;
        }
        if timing != Timing::Immediate {
            // No foreign key can refer to a deferrable constraint.
            let what = format!("the immediate check of index \"{index}\"");
            self.ddl
                .drop_dependent_keys((self.table.table(), Some(&what)), false, |_, key| {
                    key.parent_index.as_ref() == Some(&index)
                })?;
            self.apply(SchemaChange::SetTiming(index.clone(), timing))?;
        }
        if name != index {
            self.ddl.rename_member(&self.table, &index, name.clone())?;
        }
        let kind = if is_primary { note::PRIMARY } else { "" }.to_owned();
        self.ddl
            .annotate_member(self.table.name(), &name, note::CONSTRAINT, Some(kind))
    }

    /// The columns of an index that a constraint could have created.
    fn adoptable_columns(&self, name: &str) -> Result<Vec<ast::Ident>> {
        let (directory, table) = (self.ddl.directory()?, self.table.table());
        let index = index_of(
            &directory,
            table,
            name,
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        )?;
        if index.is_primary || is_unique_constraint(table, name) || !index.is_ready {
            return fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!(
                    "index \"{name}\" is already associated with a constraint, or is still being built"
                ),
            );
        }
        let fault = if !index.is_unique {
            "is not unique"
        } else if index.condition.is_some() {
            "is partial"
        } else if index.parts.iter().any(|part| part.column == 0) {
            "contains expressions"
        } else if index.parts.iter().any(|part| {
            part.descending || part.nulls_first || part.class.is_some() || part.collation.is_some()
        }) {
            "does not have default sorting behavior"
        } else {
            let columns = directory.attributes(index.table);
            return Ok(index
                .parts
                .iter()
                .map(|part| ast::Ident::with_quote('"', &columns[part.column - 1].name))
                .collect());
        };
        fail(
            SqlState::WRONG_OBJECT_TYPE,
            format!("index \"{name}\" {fault}, so it cannot become a constraint"),
        )
    }
}
