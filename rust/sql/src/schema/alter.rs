//! ALTER TABLE: the order of its actions, and those on constraints.
//!
//! Actions that can be undone run first. Dropping a column and changing its type cannot be, so these are validated
//! together and run last.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Alter, IndexSpec, NewRule};
use sqlparser::ast::{
    self, AlterColumnOperation, AlterTableOperation as Action, RenameTableNameKind,
};

use super::constraints::{Constraint, Kind, Target, check_key_types};
use super::create::second_primary_key;
use super::names::{check_new_column, has_key};
use super::undo::Step;
use super::{Ddl, reject};
use crate::catalog::{Catalog, SqlTable};
use crate::error::fail;
use crate::syntax::{name_of, refuse, table_name};

/// An ALTER TABLE under way.
pub(super) struct Alteration<'a> {
    pub ddl: Ddl<'a>,
    /// The definition after the steps so far.
    pub table: Arc<SqlTable>,
    pub undo: Vec<Step>,
}

impl Ddl<'_> {
    /// No table has descendants, so ONLY changes nothing.
    pub(super) fn alter_table(&self, alter: &ast::AlterTable) -> Result<()> {
        let ast::AlterTable {
            name,
            if_exists,
            only: _,
            operations,
            location,
            on_cluster,
            table_type,
            end_token: _,
        } = alter;
        reject(&[(
            location.is_some() || on_cluster.is_some() || table_type.is_some(),
            "this form of ALTER TABLE",
        )])?;
        check_actions(operations)?;
        let name = table_name(name)?;
        if *if_exists && self.catalog().table(&name)?.is_none() {
            return Ok(());
        }
        let mut alteration = Alteration {
            ddl: *self,
            table: self.table(&name)?,
            undo: Vec::new(),
        };
        alteration
            .run(operations)
            .inspect_err(|_| self.undo(&name, &alteration.undo))
    }
}

/// Refuses the combinations whose meaning depends on an order other than ours.
fn check_actions(actions: &[Action]) -> Result<()> {
    let renames = |action: &Action| {
        matches!(
            action,
            Action::RenameTable { .. } | Action::RenameColumn { .. }
        )
    };
    reject(&[(
        actions.len() > 1 && actions.iter().any(renames),
        "RENAME beside another action",
    )])?;
    let (mut replaced, mut defined) = (Vec::new(), Vec::new());
    for action in actions {
        match action {
            Action::DropColumn { column_names, .. } => {
                replaced.extend(column_names.iter().map(name_of))
            }
            Action::AlterColumn {
                column_name,
                op: AlterColumnOperation::SetDataType { .. },
            } => replaced.push(name_of(column_name)),
            Action::AlterColumn {
                column_name: name,
                op: AlterColumnOperation::SetDefault { .. },
            }
            | Action::AddColumn {
                column_def: ast::ColumnDef { name, .. },
                ..
            } => defined.push(name_of(name)),
            _ => {}
        }
    }
    replaced.sort();
    let is_repeated = replaced.windows(2).any(|pair| pair[0] == pair[1]);
    if is_repeated
        || defined
            .iter()
            .any(|name| replaced.binary_search(name).is_ok())
    {
        let message = "dropping or retyping a column that the statement also defines is not supported; use two statements";
        return fail(SqlState::FEATURE_NOT_SUPPORTED, message.to_owned());
    }
    Ok(())
}

impl Alteration<'_> {
    fn run(&mut self, actions: &[Action]) -> Result<()> {
        for step in self.prepare(actions)? {
            if let Step::DropIndex(name) | Step::DropConstraint(name) = &step {
                let table = self.ddl.table(self.table.name())?;
                self.apply(&step, Step::restoring(table.table(), name))?;
            } else {
                self.ddl.step(self.table.name(), &step)?;
                // There is no way back from here, and the noted positions of columns may have changed.
                self.undo.clear();
            }
        }
        Ok(())
    }

    /// Runs the actions that can be undone, and returns the steps of the others.
    fn prepare(&mut self, actions: &[Action]) -> Result<Vec<Step>> {
        // As in PostgreSQL, old constraints go before new columns come, and new constraints see all new columns.
        let pass = |action: &&Action| match action {
            Action::DropConstraint { .. } => 0,
            Action::AddColumn { .. } => 1,
            Action::DropColumn { .. }
            | Action::AlterColumn {
                op: AlterColumnOperation::SetDataType { .. },
                ..
            } => 3,
            _ => 2,
        };
        let mut actions: Vec<&Action> = actions.iter().collect();
        actions.sort_by_key(pass);
        let mut last_steps = Vec::new();
        for action in actions {
            self.act(action, &mut last_steps)?;
        }
        Ok(last_steps)
    }

    fn act(&mut self, action: &Action, last_steps: &mut Vec<Step>) -> Result<()> {
        match action {
            Action::AddColumn {
                column_keyword: _,
                if_not_exists,
                column_def,
                column_position,
            } => {
                reject(&[(column_position.is_some(), "FIRST or AFTER")])?;
                self.add_column(column_def, *if_not_exists)
            }
            // Nothing outside of the table can depend on a column that is not in the key, so CASCADE changes nothing.
            Action::DropColumn {
                column_names,
                if_exists,
                ..
            } => column_names
                .iter()
                .try_for_each(|name| self.plan_drop_column(name, *if_exists, last_steps)),
            Action::AlterColumn { column_name, op } => {
                self.alter_column(column_name, op, last_steps)
            }
            Action::AddConstraint {
                constraint,
                not_valid,
            } => {
                refuse(&[(*not_valid, "NOT VALID")])?;
                self.add_constraint(&Constraint::of_table(constraint)?)
            }
            Action::DropConstraint {
                if_exists, name, ..
            } => self.drop_constraint(&name_of(name), *if_exists),
            Action::RenameColumn {
                old_column_name,
                new_column_name,
            } => {
                self.ddl.position(&self.table.columns, old_column_name)?;
                let to = self.ddl.new_name(new_column_name)?;
                check_new_column(&self.table.columns, &to)?;
                last_steps.push(Step::Alter(Alter::RenameColumn {
                    name: name_of(old_column_name),
                    to,
                }));
                Ok(())
            }
            Action::RenameTable {
                table_name: RenameTableNameKind::To(to),
            } => {
                reject(&[(to.0.len() > 1, "a schema in RENAME TO")])?;
                let (to, table) = (self.ddl.new_table_name(to)?, self.table.table());
                self.ddl.names(&to)?.claim_relation(&to)?;
                let is_linked =
                    !table.references.is_empty() || !table.definition.referenced.is_empty();
                refuse(&[(
                    is_linked,
                    "renaming a table that has or is the target of a foreign key",
                )])?;
                last_steps.push(Step::Alter(Alter::Rename { to }));
                Ok(())
            }
            other => Err(Error::unsupported(format!("ALTER TABLE ... {other}"))),
        }
    }

    /// Runs a step, and notes the steps that take it back, last one first.
    pub fn apply(&mut self, step: &Step, undo: impl IntoIterator<Item = Step>) -> Result<()> {
        self.ddl.step(self.table.name(), step)?;
        self.undo.extend(undo);
        self.table = self.ddl.table(self.table.name())?;
        Ok(())
    }

    /// The positions of the declared primary key, if there is one.
    pub fn declared_key(&self) -> Vec<usize> {
        if has_key(self.table.table()) {
            self.table.key()
        } else {
            Vec::new()
        }
    }

    pub fn add_constraint(&mut self, constraint: &Constraint<'_>) -> Result<()> {
        let (ddl, table, key) = (self.ddl, self.table.clone(), self.declared_key());
        let target = Target {
            name: table.name(),
            columns: &table.columns,
            key: &key,
        };
        let mut names = ddl.names(table.name())?;
        match constraint.kind {
            Kind::PrimaryKey if !key.is_empty() => Err(second_primary_key(table.name())),
            Kind::PrimaryKey => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "adding a primary key to an existing table is not supported; declare it in CREATE TABLE, or add UNIQUE".to_owned(),
            ),
            Kind::Unique => self.add_index(ddl.unique_spec(&target, constraint, &mut names)?),
            Kind::Check(expr) => {
                let spec = ddl.check_spec(&target, constraint.name.clone(), expr, &mut names)?;
                let undo = Step::DropConstraint(spec.name.clone());
                self.apply(&Step::AddRule(NewRule::Check(spec)), [undo])
            }
            Kind::ForeignKey(foreign) => {
                let reference = ddl.reference_spec(&target, constraint, foreign, &mut names)?;
                check_key_types(&table.columns, &reference)?;
                let (spec, _) = reference;
                let parts: Vec<_> = spec.columns.iter().map(|position| (*position, false)).collect();
                self.add_index(IndexSpec::by(&spec.name, &parts, false))?;
                let undo = Step::DropConstraint(spec.name.clone());
                self.apply(&Step::AddRule(NewRule::Reference(spec)), [undo])
            }
        }
    }

    fn add_index(&mut self, spec: IndexSpec) -> Result<()> {
        let undo = Step::DropIndex(spec.name.clone());
        self.apply(&Step::AddIndex(spec), [undo])
    }

    fn drop_constraint(&mut self, name: &str, if_exists: bool) -> Result<()> {
        refuse(&[(
            has_key(self.table.table()) && self.table.key_name == name,
            "dropping a primary key",
        )])?;
        let undo = Step::restoring(self.table.table(), name);
        match undo.first() {
            Some(Step::AddRule(_)) => self.apply(&Step::DropConstraint(name.to_owned()), undo),
            Some(Step::AddIndex(spec)) if spec.unique => {
                self.apply(&Step::DropIndex(name.to_owned()), undo)
            }
            _ if if_exists => Ok(()),
            _ => fail(
                SqlState::UNDEFINED_OBJECT,
                format!(
                    "constraint \"{name}\" of relation \"{}\" does not exist",
                    self.table.name()
                ),
            ),
        }
    }
}
