//! Keeps the columns, indexes and constraints of partitions in step with those of their table.

use aurora_datum::{Error, Result, SqlState, quoted};
use aurora_engine::{SchemaChange, Table};
use aurora_sql_catalog::partitions::{Member, MemberKind, counterpart, parent_id};
use aurora_sql_catalog::{
    FullName, NotNull, SqlTable, column_with_id, constraint_name, primary_key, short_name,
    visible_column,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{Clauses, Element};
use aurora_sql_syntax::{ObjectKind, name_of, parse_expr, refuse};
use aurora_sql_system::{Style, constraint_definition, index_body};
use sqlparser::ast::{self, AlterColumnOperation as Op, AlterTableOperation as Action};

use super::defaults::identity_default;
use super::key::check_constraints;
use super::qualified;
use crate::schema::Ddl;
use crate::schema::alter::Alteration;
use crate::schema::objects::Found;

impl Ddl<'_> {
    /// Gives the partition with this name those of its parent's members that it lacks.
    pub(super) fn inherit(&self, parent: &Table, members: &[Member], name: &str) -> Result<()> {
        let directory = self.directory()?;
        for member in members {
            let table = self.table(name)?.table().clone();
            if let Some(own) = member.counterpart_in(&table) {
                if member.kind == MemberKind::ForeignKey
                    && parent.definition.is_validated(&member.name)
                {
                    self.altering(self.table(name)?)
                        .validate_constraint(&own.name)?;
                }
                continue;
            }
            let target = qualified(&table);
            let text = if member.kind == MemberKind::Index {
                let body = directory
                    .index_oid(parent, &member.name)
                    .and_then(|oid| index_body(&directory, oid));
                let unique = parent
                    .index(&member.name)
                    .filter(|of| of.def.unique)
                    .map_or("", |_| "UNIQUE");
                format!(
                    "CREATE {unique} INDEX ON {target} {}",
                    body.unwrap_or_default()
                )
            } else {
                let body = directory
                    .constraint_oid(parent, &member.name)
                    .and_then(|oid| constraint_definition(&directory, oid, Style::Written));
                let keeps_name = member.kind == MemberKind::Check
                    || member.kind == MemberKind::ForeignKey
                        && !table.definition.has_member(&member.name);
                let named = keeps_name
                    .then(|| format!("CONSTRAINT {}", quoted(constraint_name(&member.name))));
                format!(
                    "ALTER TABLE {target} ADD {} {}",
                    named.unwrap_or_default(),
                    body.unwrap_or_default()
                )
            };
            self.run_generated(&text).map_err(Error::without_position)?;
        }
        self.check_defaults_of_keys(&parent.name, name)
    }

    /// Checks the members that a table has got since it had the definition `before`, and gives them to its partitions unless
    /// the statement `is_only` for the table.
    pub(in crate::schema) fn pass_down_members(&self, before: &Table, is_only: bool) -> Result<()> {
        if !before.is_partitioned {
            return Ok(());
        }
        let table = self.table(&before.name)?.table().clone();
        check_constraints(self, &table)?;
        let mut added = Member::all_of(&table);
        added.retain(|of| !before.definition.has_member(&of.name));
        if is_only || added.is_empty() {
            return Ok(());
        }
        self.lock_partitions(&table)?.iter().try_for_each(|of| {
            aurora_sql_syntax::recurse(|| self.inherit(&table, &added, of.name()))
        })
    }

    /// Does work on the counterpart that each partition has of a table's index or constraint.
    pub(in crate::schema) fn each_counterpart(
        &self,
        table: &Table,
        member: &str,
        work: &dyn Fn(Alteration<'_>, &str) -> Result<()>,
    ) -> Result<()> {
        for partition in self.lock_partitions(table)? {
            if let Some(own) = counterpart(table, member, partition.table()) {
                aurora_sql_syntax::recurse(|| work(self.altering(partition), &own.name))?;
            }
        }
        Ok(())
    }

    /// The member of a partition's parent from which it has inherited one of its own.
    fn origin_of(&self, table: &Table, member: &str) -> Result<Option<Member>> {
        Ok(self
            .parent_table(table)?
            .and_then(|parent| counterpart(table, member, &parent)))
    }

    pub(in crate::schema) fn check_index_is_own(&self, table: &Table, index: &str) -> Result<()> {
        self.origin_of(table, index)?
            .map_or(Ok(()), |Member { name, .. }| {
                let error = Error::new(
                    SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!("cannot drop index {index} because index {name} requires it"),
                );
                Err(error.with_hint(format!("drop index {name} instead")))
            })
    }

    /// ALTER INDEX ... ATTACH PARTITION. Indexes with one definition belong together anyway, so it only checks that.
    pub(in crate::schema) fn attach_index(&self, parent: &Found, name: &[String]) -> Result<()> {
        let found = self.find_locked((ObjectKind::Index, false), name, false)?;
        let (Found::Index(parent, whole), Some(Found::Index(table, part))) = (parent, &found)
        else {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                "ATTACH PARTITION needs two indexes",
            );
        };
        let (state, fault) = if parent_id(table) != Some(parent.stable_id().0) {
            (
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "The index is not on a partition of that table.",
            )
        } else if !Member::are_alike((table, part), (parent, whole)) {
            (
                SqlState::INVALID_OBJECT_DEFINITION,
                "The indexes have different definitions.",
            )
        } else {
            return Ok(());
        };
        Err(Error::new(
            state,
            format!("cannot attach index \"{part}\" as a partition of index \"{whole}\""),
        )
        .with_detail(fault))
    }

    /// The definition with which a partition gets a column of its parent.
    fn inherited_column(&self, parent: &SqlTable, column: &str) -> Result<Option<ast::ColumnDef>> {
        let FullName { schema, name, .. } = FullName::of_stored(parent.name());
        let elements = self
            .likeness(&[schema, name], &["defaults", "generated"])?
            .elements()?;
        let mut found = elements.into_iter().find_map(|element| match element {
            Element::Column(def, _) if name_of(&def.name) == column => Some(*def),
            _ => None,
        });
        // The partition's rows need numbers before the column becomes an identity there too.
        if let Some(def) = &mut found
            && let Some(default) = identity_default(&*self.table(parent.name())?, column)
        {
            let option = ast::ColumnOption::Default(parse_expr(&default)?);
            def.options
                .push(ast::ColumnOptionDef { name: None, option });
        }
        Ok(found)
    }
}

fn has_check(table: &Table, name: &ast::Ident) -> bool {
    table
        .checks
        .iter()
        .any(|of| constraint_name(&of.name) == name_of(name))
}

impl Alteration<'_> {
    /// Refuses ALTER CONSTRAINT for a partition's copy of a constraint, which must stay like the original.
    pub(in crate::schema) fn check_constraint_is_own(&self, name: &str) -> Result<()> {
        match self.ddl.origin_of(self.table.table(), &self.member(name))? {
            None => Ok(()),
            Some(_) => fail(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("cannot alter inherited constraint \"{name}\"; alter that of the parent"),
            ),
        }
    }

    /// Runs an action of ALTER TABLE, also on the table's partitions unless it `is_only` for the table.
    pub(in crate::schema) fn act_on_tree(
        &mut self,
        action: &Action,
        clauses: &Clauses,
        is_only: bool,
    ) -> Result<()> {
        if self.act_on_not_null(action, is_only)? {
            return Ok(());
        }
        let before = self.table.table().clone();
        let parent = self.ddl.parent_table(&before)?;
        if let Some(parent) = &parent {
            self.check_not_inherited(action, &*self.ddl.table(&parent.name)?)?;
        }
        match before.is_partitioned {
            true => self.act_on_partitioned(action, clauses, is_only)?,
            false => self.act(action, clauses)?,
        }
        match action {
            Action::AddColumn { .. }
            | Action::AlterColumn {
                op: Op::AddGenerated { .. },
                ..
            } => self.ddl.pass_down_identities(&before),
            Action::AlterColumn {
                op: Op::SetDefault { .. } | Op::DropDefault,
                ..
            } => {
                if let Some(parent) = parent {
                    self.ddl
                        .check_defaults_of_keys(&parent.name, &before.name)?;
                }
                let partitions = self.ddl.lock_partitions(&before)?;
                (partitions.iter())
                    .try_for_each(|of| self.ddl.check_defaults_of_keys(&before.name, of.name()))
            }
            _ => Ok(()),
        }
    }

    fn act_on_partitioned(
        &mut self,
        action: &Action,
        clauses: &Clauses,
        is_only: bool,
    ) -> Result<()> {
        let before = self.table.table().clone();
        self.check_for_partitioned(action)?;
        if is_only
            && let Action::DropConstraint { name, .. } = action
            && has_check(&before, name)
        {
            // The partitions keep theirs.
            self.apply(SchemaChange::DropConstraint(self.member(&name_of(name))))?;
        } else if is_only {
            self.act(action, clauses)?;
            self.check_only(action)?;
        } else {
            self.act_downwards(action, clauses)?;
        }
        match action {
            Action::AddColumn { .. } | Action::AddConstraint { .. } => {
                self.ddl.pass_down_members(&before, is_only)
            }
            _ => Ok(()),
        }
    }

    /// Drops reach the partitions as dependents, and new constraints are copied afterwards.
    fn act_downwards(&mut self, action: &Action, clauses: &Clauses) -> Result<()> {
        let (ddl, before) = (self.ddl, self.table.clone());
        if let Action::AlterColumn {
            column_name,
            op: Op::SetDataType { .. },
        } = action
        {
            ddl.check_outside_partition_key(&before, &name_of(column_name), "alter")?;
        }
        self.act(action, clauses)?;
        if let Action::AddConstraint { .. }
        | Action::AlterColumn {
            op: Op::SetNotNull | Op::DropNotNull,
            ..
        } = action
        {
            return self.pass_down_not_nulls(before.table());
        }
        let mut passed = action.clone();
        match &mut passed {
            _ if !before.table().is_partitioned => return Ok(()),
            Action::AlterColumn {
                op: Op::AddGenerated { .. },
                ..
            } => return Ok(()),
            Action::AlterColumn { .. } | Action::RenameColumn { .. } => {}
            Action::ValidateConstraint { name }
            | Action::RenameConstraint { old_name: name, .. }
                if has_check(before.table(), name) => {}
            Action::AddColumn { column_def, .. } => {
                match ddl.inherited_column(&before, &name_of(&column_def.name))? {
                    Some(def) => *column_def = def,
                    None => return Ok(()),
                }
            }
            _ => return Ok(()),
        }
        for partition in ddl.lock_partitions(before.table())? {
            aurora_sql_syntax::recurse(|| {
                ddl.altering(partition)
                    .with_row_type(|table| table.act_downwards(&passed, clauses))
            })?;
        }
        Ok(())
    }

    /// Has the partitions follow the NOT NULL constraints that the table has got or lost since it had the definition `before`.
    fn pass_down_not_nulls(&self, before: &Table) -> Result<()> {
        let (ddl, after) = (self.ddl, self.table.table());
        if !after.is_partitioned {
            return Ok(());
        }
        let validity =
            |table: &Table, column: &str| NotNull::of_column(table, column).map(|of| of.is_valid);
        let columns = after.schema.columns().iter();
        let old = columns.filter(|of| column_with_id(before, of.id).is_some());
        for column in old
            .map(|of| &*of.name)
            .filter(|name| validity(before, name) != validity(after, name))
        {
            let new = NotNull::of_column(after, column);
            let op = if new.is_some() {
                Op::SetNotNull
            } else {
                Op::DropNotNull
            };
            let action = Action::AlterColumn {
                column_name: ast::Ident::with_quote('"', column),
                op,
            };
            let clauses = Clauses {
                not_null_name: new.as_ref().map(|of| of.name.clone()),
                is_not_valid: new.as_ref().is_some_and(|of| !of.is_valid),
                ..Clauses::default()
            };
            for partition in ddl.lock_partitions(after)? {
                let clauses = match (NotNull::of_column(partition.table(), column), &new) {
                    (Some(own), Some(new)) => {
                        if validity(before, column).is_none() {
                            ddl.mark_local_not_nulls(partition.table(), |of| of == column, true)?;
                        }
                        if own.is_valid || !new.is_valid {
                            continue;
                        }
                        // It becomes valid, and keeps its name.
                        Clauses::default()
                    }
                    (Some(own), None) if own.is_local(partition.table()) => continue,
                    _ => clauses.clone(),
                };
                aurora_sql_syntax::recurse(|| {
                    ddl.altering(ddl.table(partition.name())?)
                        .act_downwards(&action, &clauses)
                })?;
            }
        }
        Ok(())
    }

    fn check_for_partitioned(&self, action: &Action) -> Result<()> {
        use ast::TableConstraint::{PrimaryKeyUsingIndex, UniqueUsingIndex};
        match action {
            Action::AddConstraint { constraint, .. } => refuse(&[(
                matches!(constraint, PrimaryKeyUsingIndex(_) | UniqueUsingIndex(_)),
                "USING INDEX on a partitioned table",
            )]),
            Action::AlterColumn {
                column_name,
                op: Op::SetDataType { .. },
            } => self
                .ddl
                .check_outside_partition_key(&self.table, &name_of(column_name), "alter"),
            _ => Ok(()),
        }
    }

    /// Refuses an action with ONLY that has made a table differ from its partitions.
    fn check_only(&mut self, action: &Action) -> Result<()> {
        use ast::TableConstraint::{Exclude, ForeignKey, PrimaryKey, Unique};
        self.reload()?;
        let partitions = self.ddl.lock_partitions(self.table.table())?;
        let has_no_null = |name: &str| {
            let validity =
                |of: &SqlTable| NotNull::of_column(of.table(), name).map(|of| of.is_valid);
            let needed = validity(&self.table);
            partitions.iter().all(|of| validity(of) >= needed)
        };
        let is_allowed = match action {
            Action::AddConstraint {
                constraint: ForeignKey(_),
                ..
            } => {
                return fail(
                    SqlState::WRONG_OBJECT_TYPE,
                    "a foreign key must be added to the partitions too; leave out ONLY",
                );
            }
            Action::AddConstraint {
                constraint: PrimaryKey(_) | Unique(_),
                ..
            } => primary_key(self.table.table())
                .into_iter()
                .all(|at| has_no_null(&self.table.columns[at].name)),
            Action::AlterColumn {
                column_name,
                op: Op::SetNotNull,
            } => has_no_null(&name_of(column_name)),
            Action::AlterColumn { op, .. } => matches!(
                op,
                Op::SetDefault { .. } | Op::DropDefault | Op::DropNotNull | Op::AddGenerated { .. }
            ),
            // A dump adds exclusion constraints in this way, and with --clean it drops keys.
            Action::AddConstraint {
                constraint: Exclude(_),
                ..
            }
            | Action::DropConstraint { .. } => true,
            _ => false,
        };
        match is_allowed || partitions.is_empty() {
            true => Ok(()),
            false => fail(
                SqlState::INVALID_TABLE_DEFINITION,
                "this change must be made in the partitions too; leave out ONLY",
            ),
        }
    }

    /// Refuses an action that would make a partition differ from its parent.
    fn check_not_inherited(&self, action: &Action, parent: &SqlTable) -> Result<()> {
        let column = |name: &ast::Ident| {
            visible_column(&parent.columns, &name_of(name)).map(|at| &parent.columns[at])
        };
        let inherited = |verb: &str, name: &ast::Ident| {
            column(name).map(|of| format!("cannot {verb} inherited column \"{}\"", of.name))
        };
        let origin = |name: &ast::Ident| {
            self.ddl
                .origin_of(self.table.table(), &self.member(&name_of(name)))
        };
        let fault = match action {
            Action::AddColumn { .. } => {
                return fail(
                    SqlState::WRONG_OBJECT_TYPE,
                    "cannot add column to a partition",
                );
            }
            Action::DropColumn { column_names, .. } => {
                column_names.iter().find_map(|name| inherited("drop", name))
            }
            Action::RenameColumn {
                old_column_name, ..
            } => inherited("rename", old_column_name),
            Action::AlterColumn {
                column_name,
                op: Op::SetDataType { .. },
            } => inherited("alter", column_name),
            Action::AlterColumn {
                column_name,
                op: Op::DropNotNull,
            } => column(column_name)
                .filter(|of| NotNull::of_column(parent.table(), &of.name).is_some())
                .map(|of| format!("column \"{}\" is marked NOT NULL in parent table", of.name)),
            Action::AlterColumn {
                op: Op::AddGenerated { .. },
                ..
            } => Some(
                "cannot add identity to a column of a partition; add it to the parent".to_owned(),
            ),
            Action::DropConstraint { name, .. } => origin(name)?.map(|_| {
                format!(
                    "cannot drop inherited constraint \"{}\" of relation \"{}\"",
                    name_of(name),
                    short_name(self.table.name())
                )
            }),
            Action::RenameConstraint { old_name, .. } => origin(old_name)?
                .filter(|of| of.kind == MemberKind::Check)
                .map(|of| format!("cannot rename inherited constraint \"{}\"", of.name)),
            _ => None,
        };
        fault.map_or(Ok(()), |fault| {
            fail(SqlState::INVALID_TABLE_DEFINITION, fault)
        })
    }
}
