//! Keeps the columns of a table in step with their types.
//!
//! A statement tests a domain's constraints as it computes a value. The Python API and the actions of foreign keys do
//! not, so the table also gets each constraint as a hidden check, if the engine can evaluate it.

use aurora_datum::{Error, Field, Modifier, Result, SqlState, Type};
use aurora_engine::{Alter, CheckSpec, NewConstraint, SchemaChange, Subject, TableSpec};
use aurora_sql_binder::{DomainRule, bind_domain_rules};
use aurora_sql_catalog::{DOMAIN_CHECK_PREFIX, SqlColumn, is_domain_check, short_name};
use aurora_sql_plan::Expr;
use aurora_sql_system::about_table;

use super::row_types::check_not_within_itself;
use crate::schema::Ddl;
use crate::schema::alter::Alteration;

/// Whether earlier releases do not know the type of a column.
fn needs_level_10(column: &SqlColumn) -> bool {
    matches!(
        column.declared().0.scalar(),
        Type::Custom(_) | Type::User(_) | Type::Int2Vector | Type::OidVector
    ) || matches!(column.modifier, Modifier::Fields(..))
        || column.names_objects()
}

impl Ddl<'_> {
    /// [`Alteration::enforce_type`] for all columns of a new table.
    pub(in crate::schema) fn enforce_types(&self, table: &str) -> Result<()> {
        let mut alteration = self.altering(self.table(table)?);
        let table = alteration.table.clone();
        table
            .columns
            .iter()
            .try_for_each(|column| alteration.enforce_type(&column.name))
    }
}

impl Alteration<'_> {
    /// Gives the columns that use a type its new version.
    pub(super) fn adopt_type(&mut self, new: Type, rewrites: bool) -> Result<()> {
        let mut changed = Vec::new();
        for (position, old) in self.table.clone().columns.iter().enumerate() {
            if old.declared().0.uses(new.oid()) {
                self.drop_domain_checks(position)?;
                changed.push((position, old.ty, old.with_version(new)));
            }
        }
        match rewrites {
            true => self.relabel(changed.clone())?,
            false => changed.iter().try_for_each(|(.., new)| {
                self.alter(Alter::WidenDeclaration {
                    name: new.name.clone(),
                    to: new.declaration(),
                })
            })?,
        }
        self.refresh_calls()?;
        changed
            .iter()
            .try_for_each(|(.., new)| self.enforce_type(&new.name))
    }

    pub(in crate::schema) fn drop_domain_checks(&mut self, position: usize) -> Result<()> {
        let table = self.table.table().clone();
        let mut checks = table.checks.iter().filter(|check| {
            is_domain_check(&check.name) && check.condition.columns().contains(&position)
        });
        checks.try_for_each(|check| self.apply(SchemaChange::DropConstraint(check.name.clone())))
    }

    /// Completes a column that has got a new type. Its stored values must pass the constraints of that.
    pub(in crate::schema) fn enforce_type(&mut self, name: &str) -> Result<()> {
        let table = self.table.clone();
        let is_it = |column: &SqlColumn| column.name == name && needs_level_10(column);
        let Some(position) = table.columns.iter().position(is_it) else {
            return Ok(());
        };
        self.ddl.allow_format_10()?;
        let is_searched = matches!(
            table.columns[position].ty.scalar().name(),
            "tsvector" | "tsquery"
        );
        if is_searched {
            self.ddl.allow_format_14()?;
        }
        if is_searched || !TableSpec::of(table.table()).needs_level_10() {
            // Only a later change of the table gets the mark that makes a region replica follow.
            self.apply(SchemaChange::Annotate(
                Subject::Table,
                "new types".to_owned(),
                Some(String::new()),
            ))?;
        }
        self.ddl
            .depend_on_row_type(table.columns[position].declared().0)?;
        check_not_within_itself(&table, position)?;
        let (column, mut slots, mut others) =
            (&table.columns[position], table.columns.len(), Vec::new());
        let mut rules = self
            .ddl
            .binding(|names| bind_domain_rules(names, column, position, &mut slots))?;
        rules.retain(|rule| rule.check.is_none_or(|check| check.is_valid));
        for (number, rule) in rules.into_iter().enumerate() {
            let mut holds = rule.holds.clone();
            crate::schema::keys::give_session(&mut holds);
            let stored = self.ddl.stored_expr(&table.columns, &holds, slots);
            let Some(condition) = stored.filter(|_| rule.holds.slots().contains(&position)) else {
                others.push(rule);
                continue;
            };
            let (label, state, what) = match rule.check {
                Some(check) => (
                    check.name.as_str(),
                    SqlState::CHECK_VIOLATION,
                    "values that violate the new constraint",
                ),
                None => ("not_null", SqlState::NOT_NULL_VIOLATION, "null values"),
            };
            let id = table.table().schema.columns()[position].id;
            let check = CheckSpec {
                name: format!("{DOMAIN_CHECK_PREFIX}{label:.40}.{id}.{number}"),
                condition,
            };
            self.apply(SchemaChange::AddConstraint(NewConstraint::Check(check)))
                .map_err(|error| match error.state() == SqlState::CHECK_VIOLATION {
                    true => about_table(
                        Error::new(
                            state,
                            format!(
                                "column \"{name}\" of table \"{}\" contains {what}",
                                short_name(table.name())
                            ),
                        ),
                        table.name(),
                    )
                    .with(Field::Column, column.name.as_str()),
                    false => error,
                })?;
        }
        if !others.is_empty() {
            // Only SQL can evaluate these, which it does for each row of a rewrite.
            let values = DomainRule::guard(others, Expr::slot(position, column.ty))?;
            self.rewrite_column(position, column.clone(), Some((values, slots)))?;
        }
        self.ddl.mark_unchecked_domains(self.table.name())?;
        self.table = self.ddl.table(self.table.name())?;
        Ok(())
    }
}
