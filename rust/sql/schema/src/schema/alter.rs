//! ALTER TABLE: the order of its actions, and those on the table and its constraints.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Alter, NewConstraint, SchemaChange, Subject, Table};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::materialized::refuse_materialized;
use aurora_sql_catalog::partitions::parent_id;
use aurora_sql_catalog::{
    NotNull, Serial, SqlColumn, SqlTable, constraint_member, has_key, is_unique_constraint,
    no_relation, note, primary_key, tuning, visible_column, visible_indexes,
};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{AlterTable, Clauses, TableAction};
use aurora_sql_syntax::{ObjectAction, ObjectKind, name_of};
use sqlparser::ast::{self, AlterColumnOperation, AlterTableOperation as Action, DropBehavior};

use super::Ddl;
use super::columns::is_identity;
use super::constraints::{Constraint, Kind, Target, timing};
use super::create::second_primary_key;
use super::keys::check_virtual_keys;
use super::names::{Names, index_specs};
use super::objects::{Found, Item};
use super::partitions::own_virtual_expression;
use super::rewrite::Rewrite;

/// An ALTER TABLE under way.
pub(super) struct Alteration<'a> {
    pub ddl: Ddl<'a>,
    /// The definition after the changes so far.
    pub table: Arc<SqlTable>,
}

fn applies_to_materialized(action: &TableAction) -> bool {
    use aurora_sql_syntax::tables::Tuning::{
        ClusterOn, Column, Parameters, ReplicaIdentity, Unchanged,
    };
    match action {
        TableAction::Parsed(action, _) => matches!(**action, Action::RenameColumn { .. }),
        TableAction::Object(action) => matches!(
            **action,
            ObjectAction::SetOwner(_)
                | ObjectAction::Tune(
                    ClusterOn(_) | Column(..) | Parameters(_) | ReplicaIdentity(..) | Unchanged
                )
        ),
        _ => false,
    }
}

impl Ddl<'_> {
    pub(super) fn alter_table(&self, alter: &AlterTable) -> Result<()> {
        use AlterColumnOperation::{DropDefault, SetDefault};
        if self.validate_online(alter)? || self.alter_partitions_online(alter)? {
            return Ok(());
        }
        let Some(found) = self
            .find_locked(
                (alter.kind, alter.kind == ObjectKind::Table),
                &alter.name,
                alter.is_optional,
            )
            .map_err(|error| match error.state() {
                SqlState::UNDEFINED_TABLE => no_relation(&alter.name.join(".")),
                _ => error,
            })?
        else {
            return Ok(());
        };
        if let Found::Table(table) = &found {
            self.check_no_pending_events(&table.name, "ALTER TABLE")?;
            if !alter.actions.iter().all(applies_to_materialized) {
                refuse_materialized(table, "perform this action on")?;
            }
        }
        let alteration = || match &found {
            Found::Table(table) => self.lock(&table.name).map(|table| self.altering(table)),
            _ => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!(
                    "\"{}\" is a {}, not a table",
                    alter.name.join("."),
                    found.kind()
                ),
            ),
        };
        let mut actions: Vec<&TableAction> = alter.actions.iter().collect();
        actions.sort_by_key(|action| pass(action));
        let staged = match (&found, actions.len()) {
            (Found::Table(table), 2..) if !table.is_partitioned && parent_id(table).is_none() => {
                alteration()?.stage_conversions(&actions)?
            }
            _ => Vec::new(),
        };
        actions.into_iter().try_for_each(|action| match action {
            TableAction::Parsed(action, clauses) => match (&**action, &found) {
                (
                    Action::RenameColumn {
                        old_column_name,
                        new_column_name,
                    },
                    Found::Object(view),
                ) if view.as_view().is_some() => self.rename_view_column(
                    view,
                    &name_of(old_column_name),
                    &self.new_name(new_column_name)?,
                ),
                (
                    Action::AlterColumn {
                        op: op @ (SetDefault { .. } | DropDefault),
                        column_name,
                        ..
                    },
                    Found::Object(view),
                ) if view.as_view().is_some() => {
                    let value = if let SetDefault { value } = op {
                        Some(value)
                    } else {
                        None
                    };
                    self.set_view_default(view, &name_of(column_name), value)
                }
                _ => alteration()?.with_row_type(|table| {
                    match staged.iter().find(|of| of.replaces(action)) {
                        Some(staged) => staged.finish(table),
                        None => table.act_on_tree(action, clauses, alter.is_only),
                    }
                }),
            },
            TableAction::Object(action) => {
                self.alter_object(ObjectKind::Table, &alter.name, false, action)
            }
            TableAction::AttachPartition(name, bound) => {
                self.attach_partition(&alteration()?.table, &self.stored_name(name)?, bound)
            }
            TableAction::DetachPartition {
                name,
                is_concurrent,
            } => self.detach_partition(&alteration()?.table, name, *is_concurrent),
            TableAction::AlterConstraint(name, given) => {
                let mut table = alteration()?;
                table.check_constraint_is_own(name)?;
                // Every foreign key is enforced already, and that word alone leaves the timing as it is.
                let is_only_enforced =
                    given.is_some_and(|of| of.deferrable.is_none() && of.initially.is_none());
                let given = given.map(|of| ast::ConstraintCharacteristics {
                    enforced: None,
                    ..of
                });
                match is_only_enforced {
                    true => table.check_is_foreign_key(&table.member(name)),
                    false => table.alter_constraint(name, timing(given.as_ref())?),
                }
            }
            TableAction::DropExpression(column, if_exists) => {
                let table = alteration()?.table;
                if parent_id(table.table()).is_some() {
                    return fail(
                        SqlState::INVALID_TABLE_DEFINITION,
                        "cannot drop generation expression from inherited column",
                    );
                }
                self.lock_tree(table)?
                    .into_iter()
                    .try_for_each(|table| self.altering(table).drop_expression(column, *if_exists))
            }
            TableAction::SetExpression(column, tree) => {
                let table = alteration()?.table;
                let is_virtual =
                    (table.columns.iter()).any(|of| of.is_virtual && of.name == *column);
                let is_part_of_tree = parent_id(table.table()).is_some()
                    || alter.is_only && table.table().is_partitioned;
                if is_virtual && is_part_of_tree {
                    return Err(own_virtual_expression());
                }
                let tables = if alter.is_only {
                    vec![table]
                } else {
                    self.lock_tree(table)?
                };
                (tables.into_iter())
                    .try_for_each(|table| self.altering(table).set_expression(column, tree))
            }
            TableAction::SwitchTriggers { which, mode } => {
                alteration()?.switch_triggers(which, *mode, alter.is_only)
            }
        })
    }

    /// Runs a statement that only validates constraints of a table. Returns false for any other.
    fn validate_online(&self, alter: &AlterTable) -> Result<bool> {
        let validated = |action: &TableAction| match action {
            TableAction::Parsed(action, _) => match &**action {
                Action::ValidateConstraint { name } => Some(name_of(name)),
                _ => None,
            },
            _ => None,
        };
        let Some(names) = alter
            .actions
            .iter()
            .map(validated)
            .collect::<Option<Vec<_>>>()
        else {
            return Ok(false);
        };
        let Ok(Some(Found::Table(table))) = self.find(ObjectKind::Table, &alter.name) else {
            return Ok(false);
        };
        let changes_column =
            |name: &String| NotNull::named(&table, name).is_some_and(|of| !of.is_valid);
        if table.is_partitioned || names.iter().any(changes_column) {
            return Ok(false);
        }
        for name in names {
            let alteration = self.altering(self.lock_beside_writers(&table.name)?);
            if NotNull::named(alteration.table.table(), &name).is_none() {
                alteration.validate_constraint(&alteration.member(&name))?;
            }
        }
        Ok(true)
    }

    /// Renames a constraint or an index.
    pub(super) fn rename_member(&self, table: &SqlTable, name: &str, to: String) -> Result<()> {
        let is_key = has_key(table.table()) && table.key_name == name;
        if !is_key && !table.table().definition.has_member(name) {
            return Err(no_constraint(table, name));
        }
        let is_relation =
            is_key || visible_indexes(table.table()).any(|index| index.name() == name);
        let to = self.names(table.name())?.claim(
            Some(to),
            &[],
            if is_key || is_unique_constraint(table.table(), name) {
                "key"
            } else if is_relation {
                "idx"
            } else {
                "check"
            },
        )?;
        self.rename_in_bodies(table.table(), name, &to)?;
        let change = match is_key {
            true => SchemaChange::Alter(Alter::RenameKey { to }),
            false => SchemaChange::RenameMember(name.to_owned(), to),
        };
        self.change(table.name(), change)
    }
}

/// PostgreSQL's order: drops, then new types, then new columns and their properties, then constraints, then all else.
fn pass(action: &TableAction) -> u8 {
    use AlterColumnOperation::{DropDefault, DropNotNull, SetDataType, SetNotNull};
    let action = match action {
        TableAction::Parsed(action, _) => &**action,
        TableAction::Object(action) if matches!(**action, ObjectAction::DropIdentity { .. }) => {
            return 0;
        }
        TableAction::DropExpression(..) => return 0,
        TableAction::SetExpression(..) => return 3,
        _ => return 6,
    };
    match action {
        Action::DropConstraint { .. }
        | Action::DropColumn { .. }
        | Action::AlterColumn {
            op: DropDefault | DropNotNull,
            ..
        } => 0,
        Action::AlterColumn {
            op: SetDataType { .. },
            ..
        } => 1,
        Action::AddColumn { .. } => 2,
        Action::AddConstraint {
            constraint: ast::TableConstraint::ForeignKey(_),
            ..
        } => 5,
        Action::AlterColumn { op: SetNotNull, .. } => 3,
        Action::ValidateConstraint { .. } => 6,
        _ => 4,
    }
}

/// Whether a table has a check or a foreign key with this name in the engine.
pub(super) fn has_rule(table: &Table, name: &str) -> bool {
    table.definition.checks.iter().any(|of| of.name == name)
        || table.definition.references.iter().any(|of| of.name == name)
}

pub(super) fn no_constraint(table: &SqlTable, name: &str) -> Error {
    let message = format!(
        "constraint \"{name}\" of relation \"{}\" does not exist",
        table.short_name()
    );
    Error::new(SqlState::UNDEFINED_OBJECT, message)
}

impl Alteration<'_> {
    pub fn act(&mut self, action: &Action, clauses: &Clauses) -> Result<()> {
        let before = self.table.table().clone();
        self.run_action(action, clauses)?;
        let (Action::AddColumn { .. }
        | Action::AddConstraint { .. }
        | Action::AlterColumn {
            op: AlterColumnOperation::SetNotNull,
            ..
        }) = action
        else {
            return Ok(());
        };
        self.reload()?;
        check_virtual_keys(&self.table, Some(&before))?;
        self.name_added_not_nulls(&before, action, clauses)
    }

    fn run_action(&mut self, action: &Action, clauses: &Clauses) -> Result<()> {
        let cascades = |behavior: &Option<DropBehavior>| *behavior == Some(DropBehavior::Cascade);
        match action {
            Action::AddColumn {
                column_keyword: _,
                if_not_exists,
                column_def,
                column_position: _,
            } => {
                if *if_not_exists
                    && visible_column(&self.table.columns, &name_of(&column_def.name)).is_some()
                {
                    return Ok(());
                }
                let (name, has_counter) = (
                    self.table.name().to_owned(),
                    Serial::of(self.table.table()).is_some() || self.table.table().is_partitioned,
                );
                match self.ddl.sequence_for(
                    (&name, &mut self.ddl.names(&name)?),
                    column_def,
                    has_counter,
                )? {
                    Some((plain, sequence)) => self
                        .add_column(&plain, clauses)
                        .and_then(|()| self.ddl.attach(&name, &sequence)),
                    None => self.numbering(is_identity(column_def), |this| {
                        this.add_column(column_def, clauses)
                    }),
                }
            }
            Action::DropColumn {
                has_column_keyword: _,
                column_names,
                if_exists,
                drop_behavior,
            } => column_names.iter().try_for_each(|name| {
                if *if_exists && visible_column(&self.table.columns, &name_of(name)).is_none() {
                    return Ok(());
                }
                self.position_of(name)?;
                self.ddl.drop_items(
                    &[Item::Column(self.table.name().to_owned(), name_of(name))],
                    cascades(drop_behavior),
                )?;
                self.reload()
            }),
            Action::AlterColumn {
                column_name,
                op: AlterColumnOperation::SetNotNull,
            } if clauses.is_not_valid => self.forbid_new_nulls(self.position_of(column_name)?),
            Action::AlterColumn { column_name, op } => self.act_on_column(column_name, op),
            Action::AddConstraint { constraint, .. } => match constraint {
                ast::TableConstraint::PrimaryKeyUsingIndex(using) => self.adopt_index(using, true),
                ast::TableConstraint::UniqueUsingIndex(using) => self.adopt_index(using, false),
                _ => self.add_constraint(&Constraint::of_table(constraint)?.with(clauses)),
            },
            Action::ValidateConstraint { name } => {
                self.validate_constraint(&self.member(&name_of(name)))
            }
            Action::DropConstraint {
                if_exists,
                name,
                drop_behavior,
            } => self.drop_constraint(
                &self.member(&name_of(name)),
                *if_exists,
                cascades(drop_behavior),
            ),
            Action::RenameConstraint { old_name, new_name } => self.ddl.rename_member(
                &self.table,
                &self.member(&name_of(old_name)),
                self.ddl.new_name(new_name)?,
            ),
            Action::RenameColumn {
                old_column_name,
                new_column_name,
            } => {
                let position = self.ddl.position(&self.table.columns, old_column_name)?;
                let to = self.ddl.new_name(new_column_name)?;
                self.check_new_name(&to)?;
                self.ddl
                    .keep_not_null_names(self.table.table(), Some(position))?;
                self.alter(Alter::RenameColumn {
                    name: name_of(old_column_name),
                    to,
                })
            }
            other => Err(Error::unsupported(format!("ALTER TABLE ... {other}"))),
        }
    }

    pub fn is_identity(&self, position: usize) -> bool {
        self.table.columns[position].generated.is_some()
            || Serial::of(self.table.table())
                .is_some_and(|serial| serial.is_identity && serial.position == position)
    }

    /// Looks after what depends on a column, and then alters it.
    pub fn act_on_column(&mut self, name: &ast::Ident, op: &AlterColumnOperation) -> Result<()> {
        let position = self.position_of(name)?;
        if matches!(op, AlterColumnOperation::SetDefault { .. })
            && self.ddl.give_up_identity(&self.table, position)?
        {
            self.reload()?;
        }
        let is_identity = self.is_identity(position);
        match op {
            AlterColumnOperation::AddGenerated {
                generated_as,
                sequence_options,
            } => {
                self.check_not_generated(position, SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE)?;
                let always = *generated_as == Some(ast::GeneratedAs::Always);
                return match self.ddl.add_own_identity(
                    &self.table,
                    position,
                    always,
                    sequence_options.as_deref().unwrap_or_default(),
                )? {
                    true => Ok(()),
                    false => self.numbering(true, |this| this.alter_column(name, op)),
                };
            }
            AlterColumnOperation::SetDataType { data_type, .. } => {
                if is_identity && !self.ddl.type_of(data_type)?.0.is_integer() {
                    let message = "identity column type must be smallint, integer, or bigint";
                    return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message));
                }
                self.ddl.check_no_view_reads(self.table.table(), position)?
            }
            AlterColumnOperation::SetDefault { .. }
            | AlterColumnOperation::DropDefault
            | AlterColumnOperation::DropNotNull
                if is_identity =>
            {
                let message = format!(
                    "column \"{}\" is an identity column; use DROP IDENTITY first",
                    name_of(name)
                );
                return Err(Error::new(SqlState::SYNTAX_ERROR, message));
            }
            AlterColumnOperation::SetDefault { .. } | AlterColumnOperation::DropDefault => {
                self.check_not_generated(position, SqlState::SYNTAX_ERROR)?
            }
            _ => {}
        }
        if self.outgrows_counter(position, op)? {
            self.ddl.detach_serial(self.table.name())?;
            self.reload()?;
        }
        self.alter_column(name, op)?;
        match op {
            AlterColumnOperation::SetDataType { .. } if is_identity => {
                self.ddl.retype_identity(&self.table, &name_of(name))
            }
            _ => Ok(()),
        }
    }

    /// Whether an action makes a serial column unfit for the table's counter. Its sequence must outlive that.
    fn outgrows_counter(&self, position: usize, op: &AlterColumnOperation) -> Result<bool> {
        use AlterColumnOperation::{DropDefault, DropNotNull, SetDataType, SetDefault};
        Ok(
            Serial::of(self.table.table()).is_some_and(|serial| serial.position == position)
                && match op {
                    SetDataType { data_type, .. } => !self.ddl.type_of(data_type)?.0.is_integer(),
                    other => matches!(other, SetDefault { .. } | DropDefault | DropNotNull),
                },
        )
    }

    /// Runs an action that may give the table a serial or identity column, and names the sequence of that.
    fn numbering(
        &mut self,
        is_identity: bool,
        action: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let (had_one, mut names) = (
            Serial::of(self.table.table()).is_some(),
            self.ddl.names(self.table.name())?,
        );
        action(self)?;
        let table = self.table.table();
        let Some(serial) = Serial::of(table).filter(|_| !had_one) else {
            return Ok(());
        };
        let column = &table.schema.columns()[serial.position];
        for label in [
            note::SEQUENCE_COMMENT,
            note::SEQUENCE_RIGHTS,
            note::IDENTITY,
        ] {
            self.ddl
                .annotate_column(table, serial.position, label, None)?;
        }
        names.claim_sequence((column.id, &column.name), is_identity)?;
        self.ddl.store_notes(&table.name, names)
    }

    /// The name in the engine of the constraint with this name.
    pub fn member(&self, constraint: &str) -> String {
        constraint_member(self.table.table(), constraint)
    }

    pub fn apply(&mut self, change: SchemaChange) -> Result<()> {
        self.ddl.change(self.table.name(), change)?;
        self.reload()
    }

    pub fn alter(&mut self, change: Alter) -> Result<()> {
        self.apply(SchemaChange::Alter(change))
    }

    pub fn reload(&mut self) -> Result<()> {
        self.table = self.ddl.table(self.table.name())?;
        Ok(())
    }

    /// Builds the table again, in the shape that `change` gives it.
    pub fn rewrite(&mut self, change: impl FnOnce(&mut Rewrite) -> Result<()>) -> Result<()> {
        let mut rewrite = Rewrite::of(self.table.clone());
        change(&mut rewrite)?;
        rewrite.run(&self.ddl)?;
        self.reload()
    }

    /// Builds the table again with another definition of a column, and the values of an expression if there is one.
    pub fn rewrite_column(
        &mut self,
        position: usize,
        column: SqlColumn,
        values: Option<(Expr, usize)>,
    ) -> Result<()> {
        self.rewrite(|rewrite| {
            rewrite.replace(position, column, values);
            Ok(())
        })
    }

    /// The positions of the declared primary key, if there is one.
    pub fn declared_key(&self) -> Vec<usize> {
        primary_key(self.table.table())
    }

    pub fn add_constraint(&mut self, constraint: &Constraint<'_>) -> Result<()> {
        let (ddl, table, key) = (self.ddl, self.table.clone(), self.declared_key());
        let target = Target::of(&table, &key);
        let mut names = ddl.names(table.name())?;
        let rule = match constraint.kind {
            Kind::PrimaryKey if !key.is_empty() => return Err(second_primary_key(table.name())),
            Kind::PrimaryKey => {
                let (key, orders_rows) = ddl.key_positions(&table.columns, constraint)?;
                self.check_valid_not_nulls(&key)?;
                if !orders_rows || table.table().is_partitioned {
                    for column in key
                        .iter()
                        .map(|at| &table.columns[*at])
                        .filter(|of| of.nullable)
                    {
                        self.forbid_null(&column.name, "update those rows first")?;
                    }
                    return self.add_unique(&target, constraint, names);
                }
                let name =
                    names.claim_key(constraint.name.clone(), &constraint.clauses.parameters)?;
                ddl.store_notes(table.name(), names)?;
                self.reload()?;
                return self.rewrite(|rewrite| {
                    rewrite.set_key(&key, Some(name));
                    Ok(())
                });
            }
            Kind::Unique | Kind::Exclusion(_) => {
                return self.add_unique(&target, constraint, names);
            }
            Kind::Check(expr) => {
                NewConstraint::Check(ddl.check_spec(&target, constraint, expr, &mut names)?)
            }
            Kind::ForeignKey(foreign) => NewConstraint::Reference(ddl.reference_spec(
                (&target, &index_specs(table.table())),
                constraint,
                foreign,
                &mut names,
            )?),
        };
        let clauses = Clauses {
            is_not_valid: constraint.clauses.is_not_valid || !constraint.is_enforced,
            ..constraint.clauses.clone()
        };
        self.add_rule(&rule, &clauses, names)
    }

    fn add_unique(
        &mut self,
        table: &Target<'_>,
        constraint: &Constraint<'_>,
        mut names: Names<'_>,
    ) -> Result<()> {
        let spec = self.ddl.unique_spec(table, constraint, &mut names)?;
        self.ddl.edit().create_index(table.name, &spec).or_sql()?;
        self.ddl.store_notes(table.name, names)?;
        self.reload()
    }

    pub fn drop_constraint(&mut self, name: &str, if_exists: bool, cascade: bool) -> Result<()> {
        let table = self.table.clone();
        if has_rule(table.table(), name) || is_unique_constraint(table.table(), name) {
            self.ddl
                .each_counterpart(table.table(), name, &|mut partition, own| {
                    partition.drop_constraint(own, true, cascade)
                })?;
        }
        if has_key(table.table()) && table.key_name == name {
            self.drop_keys_to_primary_key(cascade)?;
            let ddl = self.ddl;
            return ddl.dropping_key(table.table(), name, cascade, || {
                self.rewrite(|rewrite| {
                    rewrite.set_key(&[], None);
                    Ok(())
                })
            });
        }
        if has_rule(table.table(), name) {
            self.apply(SchemaChange::DropConstraint(name.to_owned()))
        } else if is_unique_constraint(table.table(), name) {
            // It may be a primary key.
            let drop_key = || self.ddl.drop_index(&table, name, cascade);
            self.ddl
                .dropping_key(table.table(), name, cascade, drop_key)?;
            self.reload()
        } else if if_exists {
            Ok(())
        } else {
            Err(no_constraint(&table, name))
        }
    }

    pub fn drop_keys_to_primary_key(&mut self, cascade: bool) -> Result<()> {
        let what = format!("the primary key of table \"{}\"", self.table.name());
        self.ddl
            .drop_dependent_keys((self.table.table(), Some(&what)), cascade, |_, key| {
                key.parent_index.is_none()
            })?;
        let tuned = [tuning::OPTIONS, tuning::CLUSTERED, tuning::REPLICA_IDENTITY]
            .map(|label| tuning::key_note(label).1);
        for label in tuned
            .iter()
            .map(String::as_str)
            .chain([note::KEY_COMMENT, note::INDEX_COMMENT])
        {
            self.ddl
                .annotate(self.table.name(), Subject::Table, label, None)?;
        }
        self.reload()
    }
}
