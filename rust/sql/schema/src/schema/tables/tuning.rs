//! The actions that only tune PostgreSQL's storage or planner. Each is validated, and recorded for the catalog.

use aurora_datum::{Result, SqlState};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::publications::Listing;
use aurora_sql_catalog::{
    FullName, SqlTable, column_subject, member_relations, note, policies, tuning, visible_column,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{ColumnTuning, Tuning};
use aurora_sql_system::{Directory, IndexEntry, RelationKind};

use super::parameters::{Tuned, changed_text};
use crate::schema::Ddl;
use crate::schema::objects::{no_column, not_a_table};

/// The index with this name, which must be one of the table's. `misplaced` is the state of the error if it is another's.
pub(super) fn index_of<'d>(
    directory: &'d Directory,
    table: &Table,
    name: &str,
    misplaced: SqlState,
) -> Result<&'d IndexEntry> {
    let full = FullName::of_stored(&table.name);
    let own = directory
        .index_oid(table, name)
        .and_then(|oid| directory.relation(oid));
    match own.map(|relation| &relation.kind) {
        Some(RelationKind::Index(index)) => Ok(index),
        _ if directory.named(&full.sibling(name)).is_some() => fail(
            misplaced,
            format!("\"{name}\" is not an index for table \"{}\"", full.name),
        ),
        _ => fail(
            SqlState::UNDEFINED_OBJECT,
            format!(
                "index \"{name}\" for table \"{}\" does not exist",
                full.name
            ),
        ),
    }
}

/// A statistics target within PostgreSQL's limit. -1 stands for the default.
pub(super) fn statistics_target(target: i64) -> Result<i64> {
    match target < -1 {
        true => fail(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("statistics target {target} is too low"),
        ),
        false => Ok(target.min(10_000)),
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn tune_table(&self, table: &SqlTable, action: &Tuning) -> Result<()> {
        let note = |label, text| self.annotate(table.name(), Subject::Table, label, text);
        match action {
            Tuning::Unchanged => Ok(()),
            Tuning::Parameters(change) => {
                let old = table
                    .table()
                    .definition
                    .annotation(Subject::Table, tuning::OPTIONS);
                note(tuning::OPTIONS, changed_text(Tuned::Table, old, change)?)
            }
            Tuning::Column(name, action) => self.tune_column(table, name, action),
            Tuning::RowSecurity(is_on) => {
                self.switch_row_security(table, policies::ENABLED, *is_on)
            }
            Tuning::ForceRowSecurity(is_on) => {
                self.switch_row_security(table, policies::FORCED, *is_on)
            }
            Tuning::SetUnlogged(is_unlogged) => {
                self.check_logging(table.table(), *is_unlogged)?;
                note(tuning::UNLOGGED, is_unlogged.then(String::new))
            }
            Tuning::ClusterOn(index) => {
                if let Some(name) = index
                    && index_of(
                        &self.directory()?,
                        table.table(),
                        name,
                        SqlState::WRONG_OBJECT_TYPE,
                    )?
                    .condition
                    .is_some()
                {
                    return fail(
                        SqlState::FEATURE_NOT_SUPPORTED,
                        format!("cannot cluster on partial index \"{name}\""),
                    );
                }
                if let Some(name) = index
                    && tuning::of_index(table.table(), name, note::METHOD)
                        .is_some_and(|method| !matches!(method, "gist" | "hash" | "brin"))
                {
                    return fail(
                        SqlState::FEATURE_NOT_SUPPORTED,
                        format!(
                            "cannot cluster on index \"{name}\" because access method does not support clustering"
                        ),
                    );
                }
                self.mark_index(table.table(), tuning::CLUSTERED, index.as_deref())
            }
            Tuning::ReplicaIdentity(letter, index) => {
                index
                    .iter()
                    .try_for_each(|index| self.check_identifies_rows(table.table(), index))?;
                self.mark_index(table.table(), tuning::REPLICA_IDENTITY, index.as_deref())?;
                note(tuning::REPLICA_IDENTITY, Some((*letter).to_owned()))
            }
        }
    }

    pub(in crate::schema) fn tune_index(
        &self,
        table: &Table,
        index: &str,
        action: &Tuning,
    ) -> Result<()> {
        let (label, text) = match action {
            Tuning::Unchanged => return Ok(()),
            Tuning::Parameters(change) => {
                let old = tuning::of_index(table, index, tuning::OPTIONS);
                let method = tuning::of_index(table, index, note::METHOD).unwrap_or_default();
                let text = changed_text(Tuned::of_method(method), old, change)?;
                (tuning::OPTIONS.to_owned(), text)
            }
            Tuning::Column(column, ColumnTuning::Statistics(target)) => {
                let directory = self.directory()?;
                let parts = &index_of(&directory, table, index, SqlState::WRONG_OBJECT_TYPE)?.parts;
                let number = column
                    .parse::<usize>()
                    .ok()
                    .filter(|number| (1..=parts.len()).contains(number));
                let number = number.ok_or_else(|| no_column(column))?;
                if parts[number - 1].column != 0 {
                    return fail(
                        SqlState::FEATURE_NOT_SUPPORTED,
                        format!(
                            "column {number} of index \"{index}\" is not an expression; alter the table's column"
                        ),
                    );
                }
                (
                    tuning::part_statistics(number),
                    Some(statistics_target(*target)?.to_string()),
                )
            }
            _ => return not_a_table(index),
        };
        let (subject, label) = tuning::index_note(table, index, &label);
        self.annotate(&table.name, subject, &label, text)
    }

    pub(in crate::schema) fn tune_column(
        &self,
        table: &SqlTable,
        name: &str,
        action: &ColumnTuning,
    ) -> Result<()> {
        let position = visible_column(&table.columns, name).ok_or_else(|| no_column(name))?;
        let (subject, ty) = (
            column_subject(table.table(), position),
            table.columns[position].ty,
        );
        // The first choice is the only one for a type of fixed length.
        let choose = |what: &str, given: &str, choices: &[(&str, &str)]| match choices
            .iter()
            .position(|(word, _)| word.eq_ignore_ascii_case(given))
        {
            None => fail(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("invalid {what} \"{given}\""),
            ),
            Some(1..) if ty.length() > 0 => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("column data type {ty} cannot have {what} {given}"),
            ),
            Some(at) => Ok(Some(choices[at].1.to_owned())),
        };
        let (label, text) = match action {
            ColumnTuning::Parameters(change) => {
                let old = table
                    .table()
                    .definition
                    .annotation(subject.clone(), tuning::OPTIONS);
                (tuning::OPTIONS, changed_text(Tuned::Column, old, change)?)
            }
            ColumnTuning::Statistics(target) => (
                tuning::STATISTICS,
                Some(statistics_target(*target)?.to_string()),
            ),
            ColumnTuning::Storage(given) if given == "default" => (tuning::STORAGE, None),
            ColumnTuning::Storage(given) => {
                let choices = [
                    ("plain", "p"),
                    ("external", "e"),
                    ("extended", "x"),
                    ("main", "m"),
                ];
                (tuning::STORAGE, choose("storage type", given, &choices)?)
            }
            ColumnTuning::Compression(given) => {
                let choices = [("default", ""), ("pglz", "p"), ("lz4", "l")];
                (
                    tuning::COMPRESSION,
                    choose("compression method", given, &choices)?,
                )
            }
        };
        self.annotate(table.name(), subject, label, text)
    }

    /// Gives one index a mark, or none, and takes it from the others.
    fn mark_index(&self, table: &Table, label: &str, chosen: Option<&str>) -> Result<()> {
        let marked =
            member_relations(table).filter(|index| tuning::of_index(table, index, label).is_some());
        let changes = marked
            .map(|index| (index, None))
            .chain(chosen.map(|index| (index.to_owned(), Some(String::new()))));
        for (index, text) in changes {
            let (subject, label) = tuning::index_note(table, &index, label);
            self.annotate(&table.name, subject, &label, text)?;
        }
        Ok(())
    }

    fn check_identifies_rows(&self, table: &Table, name: &str) -> Result<()> {
        let directory = self.directory()?;
        let index = index_of(&directory, table, name, SqlState::WRONG_OBJECT_TYPE)?;
        let columns = directory.attributes(index.table);
        let (state, fault) = if !index.is_unique {
            (SqlState::WRONG_OBJECT_TYPE, "is not unique")
        } else if !index.is_immediate
            || index.condition.is_some()
            || index.parts.iter().any(|part| part.column == 0)
        {
            (
                SqlState::FEATURE_NOT_SUPPORTED,
                "is deferrable, partial or on an expression",
            )
        } else if index
            .parts
            .iter()
            .any(|part| !columns[part.column - 1].not_null)
        {
            (SqlState::WRONG_OBJECT_TYPE, "has a nullable column")
        } else {
            return Ok(());
        };
        fail(
            state,
            format!("index \"{name}\" cannot be used as replica identity because it {fault}"),
        )
    }

    /// In PostgreSQL a logged table cannot refer to an unlogged one, whose rows a crash removes.
    fn check_logging(&self, table: &Table, is_unlogged: bool) -> Result<()> {
        if tuning::persistence(table) == "t" {
            return fail(
                SqlState::INVALID_TABLE_DEFINITION,
                "cannot change logged status of a temporary table",
            );
        }
        if is_unlogged && Listing::all(table).next().is_some() {
            return fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "cannot change the table to unlogged because it is part of a publication",
            );
        }
        let (linked, forbidden) = match is_unlogged {
            true => (table.definition.referenced.clone(), "p"),
            false => (
                table
                    .references
                    .iter()
                    .map(|key| key.def.parent.clone())
                    .collect(),
                "u",
            ),
        };
        for name in linked.iter().filter(|name| **name != table.name) {
            let other = self.table(name)?;
            if tuning::persistence(other.table()) == forbidden {
                return fail(
                    SqlState::INVALID_TABLE_DEFINITION,
                    format!(
                        "a logged table cannot reference an unlogged one; change table \"{}\" first",
                        other.short_name()
                    ),
                );
            }
        }
        Ok(())
    }
}
