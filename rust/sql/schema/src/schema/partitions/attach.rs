//! Adds partitions to a table, and removes them.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Subject, Table, temporary_owner};
use aurora_sql_catalog::error::{OrSql, repeated_column};
use aurora_sql_catalog::materialized::refuse_materialized;
use aurora_sql_catalog::partitions::{
    BOUND, BOUND_CHECK, GENERATION, Member, MemberKind, PARENT, bound_note, parent_id,
};
use aurora_sql_catalog::{
    Catalog, NotNull, SqlColumn, SqlTable, constraint_name, short_name, visible_column,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{AlterTable, Element, PartitionBound, TableAction};
use aurora_sql_syntax::{ObjectKind, name_of};
use aurora_sql_system::{about_table, wants_complete_copy};
use sqlparser::ast::{self, ColumnOption};

use super::defaults::check_no_identity;
use crate::schema::Ddl;
use crate::schema::objects::{Found, no_column};
use crate::schema::tables::declares_not_null;

fn check_partitioned(table: &SqlTable) -> Result<()> {
    match table.table().is_partitioned {
        true => Ok(()),
        false => fail(
            SqlState::INVALID_OBJECT_DEFINITION,
            format!("table \"{}\" is not partitioned", table.short_name()),
        ),
    }
}

impl Ddl<'_> {
    /// Locks the table that PARTITION OF names.
    pub(in crate::schema) fn lock_partitioned(&self, name: &[String]) -> Result<Arc<SqlTable>> {
        let parent = self.lock_owned(&self.stored_name(name)?)?;
        check_partitioned(&parent).map(|()| parent)
    }

    /// Runs ATTACH or DETACH CONCURRENTLY beside the writers of the other partitions. A writer whose plan is out of date then
    /// waits for the partition that it reaches, and finds its bound changed. Returns false for any other statement.
    pub(in crate::schema) fn alter_partitions_online(&self, alter: &AlterTable) -> Result<bool> {
        let (name, bound) = match &alter.actions[..] {
            [TableAction::AttachPartition(name, bound)] => (name, Some(bound)),
            [
                TableAction::DetachPartition {
                    name,
                    is_concurrent: true,
                },
            ] => (name, None),
            _ => return Ok(false),
        };
        let seen = match self.find(ObjectKind::Table, &alter.name) {
            Ok(Some(Found::Table(seen)))
                if seen.is_partitioned && alter.kind == ObjectKind::Table =>
            {
                seen
            }
            _ => return Ok(false),
        };
        self.require_owner_of(&seen)?;
        // A default partition may have no bound whose removal would stop a writer.
        if bound.is_none() && self.inventory()?.default_partition(&seen).is_some() {
            return Ok(false);
        }
        let locked = self.edit().lock_partition_list(&seen.name).or_sql()?;
        if locked.is_none_or(|locked| locked.stable_id() != seen.stable_id()) {
            return Ok(false);
        }
        let parent = self.table(&seen.name)?;
        self.require_owner_of(parent.table())?;
        self.check_no_pending_events(parent.name(), "ALTER TABLE")?;
        match bound {
            Some(bound) => self.attach_partition(&parent, &self.stored_name(name)?, bound)?,
            None => self.detach_partition(&parent, name, true)?,
        }
        Ok(true)
    }

    /// The columns and checks of a parent, with what PARTITION OF adds to them.
    pub(in crate::schema) fn partition_elements(
        &self,
        parent: &[String],
        added: &[Element],
    ) -> Result<Vec<Element>> {
        let mut elements = self
            .likeness(parent, &["constraints", "defaults", "generated"])?
            .elements()?;
        let is_default = |of: &ast::ColumnOptionDef| matches!(of.option, ColumnOption::Default(_));
        let is_computed = |of: &ast::ColumnOptionDef| {
            matches!(
                of.option,
                ColumnOption::Generated {
                    generation_expr: Some(_),
                    ..
                }
            )
        };
        let check_name = |element: &Element| match element {
            Element::Constraint(constraint, _) => match &**constraint {
                ast::TableConstraint::Check(check) => check.name.as_ref().map(name_of),
                _ => None,
            },
            _ => None,
        };
        // The partition's own NOT NULL replaces the parent's, and so its name.
        for element in &mut elements {
            if let Element::Column(def, _) = element
                && declares_not_null(added, &name_of(&def.name))
            {
                def.options
                    .retain(|of| !matches!(of.option, ColumnOption::NotNull));
            }
        }
        let mut named = Vec::new();
        for element in added {
            let Element::Column(own, _) = element else {
                // A check may repeat one of the parent's.
                elements
                    .retain(|of| check_name(of).is_none() || check_name(of) != check_name(element));
                elements.push(element.clone());
                continue;
            };
            let name = name_of(&own.name);
            if named.contains(&name) {
                return repeated_column(name);
            }
            named.push(name.clone());
            let inherited = elements.iter_mut().find_map(|of| match of {
                Element::Column(def, _) if name_of(&def.name) == name => Some(def),
                _ => None,
            });
            let options = &mut inherited.ok_or_else(|| no_column(&name))?.options;
            options.retain(|of| !is_default(of) || !own.options.iter().any(is_default));
            options.retain(|of| !is_computed(of) || !own.options.iter().any(is_computed));
            options.extend(own.options.iter().cloned());
        }
        Ok(elements)
    }

    /// Makes the table with this name in the engine a partition of a locked table.
    pub(in crate::schema) fn attach_partition(
        &self,
        parent: &SqlTable,
        name: &str,
        bound: &PartitionBound<ast::Expr>,
    ) -> Result<()> {
        check_partitioned(parent)?;
        let bound = self.new_bound(parent, short_name(name), bound);
        let table = self.lock_owned(name)?;
        refuse_materialized(table.table(), "attach")?;
        if parent_id(table.table()).is_some() {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is already a partition", table.short_name()),
            );
        }
        if self
            .lock_tree(table.clone())?
            .iter()
            .any(|of| of.name() == parent.name())
        {
            return fail(
                SqlState::DUPLICATE_TABLE,
                "circular inheritance not allowed",
            );
        }
        if temporary_owner(name) != temporary_owner(parent.name()) {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                "a partition and its table must both be temporary, or both be permanent",
            );
        }
        // Release 0.3 and PostgreSQL before 17 let a partition have an identity of its own, so their dumps may have one.
        if !wants_complete_copy(self.settings) {
            check_no_identity(&table)?;
        }
        check_columns(parent, &table)?;
        check_checks(parent.table(), table.table())?;
        self.allow_format_13()?;
        self.mark_local_not_nulls(table.table(), |_| true, false)?;
        self.annotate(name, Subject::Table, BOUND, Some(bound_note(&bound?)))?;
        self.annotate(
            name,
            Subject::Table,
            PARENT,
            Some(parent.table().stable_id().0.to_string()),
        )?;
        self.enforce_bounds(
            name,
            Some("partition constraint of relation \"{}\" is violated by some row"),
        )?;

        self.follow_identities(Some(parent), name)?;
        self.inherit_triggers(parent.table(), name)?;
        self.inherit(parent.table(), &Member::all_of(parent.table()), name)?;
        self.note_new_partitions(parent.name(), Some(name))
    }

    pub(in crate::schema) fn detach_partition(
        &self,
        parent: &SqlTable,
        name: &[String],
        is_concurrent: bool,
    ) -> Result<()> {
        check_partitioned(parent)?;
        if is_concurrent && !self.is_alone {
            return fail(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "ALTER TABLE ... DETACH CONCURRENTLY cannot run inside a transaction block",
            );
        }
        let name = self.stored_name(name)?;
        self.lock_checked(&name, |table| {
            match parent_id(table) == Some(parent.table().stable_id().0) {
                true => Ok(()),
                false => fail(
                    SqlState::UNDEFINED_TABLE,
                    format!(
                        "relation \"{}\" is not a partition of relation \"{}\"",
                        short_name(&name),
                        parent.short_name()
                    ),
                ),
            }
        })?;
        self.annotate(&name, Subject::Table, PARENT, None)?;
        self.annotate(&name, Subject::Table, BOUND, None)?;
        self.enforce_bounds(&name, None)?;
        self.follow_identities(None, &name)?;
        self.drop_inherited_triggers(parent.table(), &name)?;
        self.note_new_partitions(parent.name(), None)
    }

    /// Locks the parents of the tables that DROP TABLE names. Writers lock a parent before its partition, so the other order
    /// would deadlock.
    pub(in crate::schema) fn lock_parents(&self, names: &[Vec<String>]) -> Result<()> {
        for name in names {
            if let Ok(Some(Found::Table(table))) = self.find(ObjectKind::Table, name)
                && self.require_owner_of(&table).is_ok()
                && let Some(parent) = self.parent_table(&table)?
            {
                self.try_lock(&parent.name)?;
            }
        }
        Ok(())
    }

    /// Call it before a table with these columns gets a foreign key to `referenced`. If partitions with the same columns have
    /// such a key, the table is probably about to join them. Their writers lock the partitioned table before the referenced
    /// one, so the other order would deadlock.
    pub(in crate::schema) fn lock_likely_parents(
        &self,
        columns: &[SqlColumn],
        referenced: &str,
    ) -> Result<()> {
        let Some(referenced) = self.catalog()?.table(referenced)? else {
            return Ok(());
        };
        let mut seen = Vec::new();
        for name in &referenced.table().definition.referenced {
            if let Some(sibling) = self.catalog()?.table(name)?
                && let Some(id) = parent_id(sibling.table()).filter(|id| !seen.contains(id))
                && sibling
                    .columns
                    .iter()
                    .all(|of| of.hidden || visible_column(columns, &of.name).is_some())
                && let Some(parent) = self.parent_table(sibling.table())?
                && self.require_owner_of(&parent).is_ok()
            {
                seen.push(id);
                self.try_lock(&parent.name)?;
            }
        }
        Ok(())
    }

    pub(in crate::schema) fn parent_table(&self, table: &Table) -> Result<Option<Arc<Table>>> {
        match parent_id(table) {
            Some(_) => Ok(self.inventory()?.parent_table(table).cloned()),
            None => Ok(None),
        }
    }

    /// Follows a change of a table's list of partitions: one was `added`, or else some were removed.
    pub(in crate::schema) fn note_new_partitions(
        &self,
        parent: &str,
        added: Option<&str>,
    ) -> Result<()> {
        self.edit().lock_partition_list(parent).or_sql()?;
        let table = self.table(parent)?;
        let generation = table
            .table()
            .definition
            .annotation(Subject::Table, GENERATION);
        let next = generation
            .and_then(|text| text.parse::<u64>().ok())
            .unwrap_or(0)
            + 1;
        self.annotate(parent, Subject::Table, GENERATION, Some(next.to_string()))?;
        self.relink_children(parent)?;
        let violation = "updated partition constraint for default partition \"{}\" would be violated by some row";
        match self.inventory()?.default_partition(table.table()) {
            Some(default) if added != Some(default.name.as_str()) => {
                self.enforce_bounds(&default.name, added.map(|_| violation))
            }
            _ => Ok(()),
        }
    }

    /// Gives the leaves at or below a table the checks for their present bounds. With the message for a `violation`, which has
    /// `{}` for a leaf's name, their rows are tested.
    fn enforce_bounds(&self, name: &str, violation: Option<&str>) -> Result<()> {
        let tables = self.lock_tree(self.lock(name)?)?;
        let directory = self.directory()?;
        for leaf in tables.iter().filter(|of| !of.table().is_partitioned) {
            let condition = directory.partition_condition(leaf.table());
            let checked = self.set_hidden_check(
                leaf.name(),
                BOUND_CHECK,
                condition.as_deref(),
                violation.is_some(),
            );
            checked.map_err(|error| match (error.state(), violation) {
                (SqlState::CHECK_VIOLATION, Some(message)) => about_table(
                    Error::new(error.state(), message.replace("{}", leaf.short_name())),
                    leaf.name(),
                ),
                _ => error.without_position(),
            })?;
        }
        Ok(())
    }
}

fn check_columns(parent: &SqlTable, table: &SqlTable) -> Result<()> {
    let (mismatch, shown) = (
        |message: String| fail(SqlState::DATATYPE_MISMATCH, message),
        table.short_name(),
    );
    if let Some(extra) = table
        .columns
        .iter()
        .find(|of| !of.hidden && visible_column(&parent.columns, &of.name).is_none())
    {
        return mismatch(format!(
            "table \"{shown}\" contains column \"{}\" not found in parent \"{}\"",
            extra.name,
            parent.short_name()
        ));
    }
    for column in parent.columns.iter().filter(|of| !of.hidden) {
        let name = &column.name;
        let Some(own) = visible_column(&table.columns, name).map(|at| &table.columns[at]) else {
            return mismatch(format!("child table is missing column \"{name}\""));
        };
        if own.declared() != column.declared() || own.mysql.is_some() {
            return mismatch(format!(
                "child table \"{shown}\" has different type for column \"{name}\""
            ));
        }
        if own.collation.map(|of| of.oid) != column.collation.map(|of| of.oid) {
            return fail(
                SqlState("42P21"),
                format!("child table \"{shown}\" has different collation for column \"{name}\""),
            );
        }
        match [parent, table].map(|of| NotNull::of_column(of.table(), name)) {
            [Some(_), None] => {
                return mismatch(format!(
                    "column \"{name}\" in child table must be marked NOT NULL"
                ));
            }
            [Some(needed), Some(own)] if needed.is_valid && !own.is_valid => {
                return fail(
                    SqlState::INVALID_OBJECT_DEFINITION,
                    format!(
                        "constraint \"{}\" of table \"{shown}\" is NOT VALID; validate it first",
                        own.name
                    ),
                );
            }
            _ => {}
        }
        if own.generation.is_some() != column.generation.is_some() {
            return mismatch(format!(
                "column \"{name}\" must be a generated column in both tables, or in neither"
            ));
        }
        if own.is_virtual != column.is_virtual {
            return mismatch(format!(
                "column \"{name}\" must be STORED in both tables, or VIRTUAL in both"
            ));
        }
        let expression = |of: &SqlTable| {
            let (position, table) = (visible_column(&of.columns, name)?, of.table());
            let generated = table.generated.iter().find(|of| of.position == position)?;
            Some(generated.expr.expr().with_names(&table.schema).to_string())
        };
        if own.is_virtual && expression(table) != expression(parent) {
            return Err(own_virtual_expression());
        }
    }
    Ok(())
}

/// PostgreSQL computes a virtual column by the table that a query names. Here a row stores one value for both.
pub(in crate::schema) fn own_virtual_expression() -> Error {
    Error::unsupported(
        "a virtual generated column whose expression differs between a partition and its parent",
    )
}

fn check_checks(parent: &Table, table: &Table) -> Result<()> {
    let is_missing =
        |of: &Member| of.kind == MemberKind::Check && of.counterpart_in(table).is_none();
    let Some(check) = Member::all_of(parent).into_iter().find(is_missing) else {
        return Ok(());
    };
    let name = constraint_name(&check.name);
    fail(
        SqlState::DATATYPE_MISMATCH,
        match table.definition.has_member(&check.name) {
            true => format!(
                "child table \"{}\" has different definition for check constraint \"{name}\"",
                short_name(&table.name)
            ),
            false => format!("child table is missing constraint \"{name}\""),
        },
    )
}
