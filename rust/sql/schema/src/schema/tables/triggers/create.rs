//! CREATE TRIGGER.

use std::cell::RefCell;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_binder::{bind_new_trigger_condition, marked_trigger_condition};
use aurora_sql_catalog::error::{no_column_in, repeated_column};
use aurora_sql_catalog::{
    BUILT_IN_TRIGGERS, FullName, Guarded, PG_CATALOG, Trigger, TriggerCondition, TriggerConstraint,
    TriggerTarget, no_relation, visible_column,
};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::TriggerEvent::{Delete, Insert, Truncate, Update};
use aurora_sql_syntax::tables::TriggerTiming::{After, Before, InsteadOf};
use aurora_sql_syntax::tables::{
    ConstraintClauses, CreateTrigger, TriggerMode, condition_with_ids,
};
use sqlparser::ast;

use super::name_taken;
use crate::schema::Ddl;
use crate::schema::constraints::timing;

/// Fails with the first message whose rule is broken.
fn check_rules(state: SqlState, rules: &[(bool, &str)]) -> Result<()> {
    rules
        .iter()
        .find(|(is_broken, _)| *is_broken)
        .map_or(Ok(()), |(_, message)| fail(state, *message))
}

/// Refuses a trigger that this kind of relation cannot have.
fn check_target(create: &CreateTrigger, target: &TriggerTarget) -> Result<()> {
    let has_transition = create.old_table.is_some() || create.new_table.is_some();
    let (kind, detail) = match target {
        TriggerTarget::Table(_) if create.timing == InsteadOf => {
            ("table", "Tables cannot have INSTEAD OF triggers.")
        }
        TriggerTarget::Table(_) => return Ok(()),
        _ if create.is_row && create.timing != InsteadOf => (
            "view",
            "Views cannot have row-level BEFORE or AFTER triggers.",
        ),
        _ if create.events.contains(&Truncate) => ("view", "Views cannot have TRUNCATE triggers."),
        _ if has_transition => ("view", "Triggers on views cannot have transition tables."),
        TriggerTarget::View(_) => return Ok(()),
    };
    let message = format!("\"{}\" is a {kind}", target.name().name);
    Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message).with_detail(detail))
}

#[rustfmt::skip]
fn check_clauses(create: &CreateTrigger) -> Result<()> {
    let CreateTrigger { old_table, new_table, events, .. } = create;
    let (is_instead, has_columns) = (create.timing == InsteadOf, !create.columns.is_empty());
    check_rules(SqlState::FEATURE_NOT_SUPPORTED, &[
        (create.replaces && create.constraint.is_some(), "CREATE OR REPLACE CONSTRAINT TRIGGER is not supported"),
        (create.is_row && events.contains(&Truncate), "TRUNCATE FOR EACH ROW triggers are not supported"),
        (is_instead && !create.is_row, "INSTEAD OF triggers must be FOR EACH ROW"),
        (is_instead && create.condition.is_some(), "INSTEAD OF triggers cannot have WHEN conditions"),
        (is_instead && has_columns, "INSTEAD OF triggers cannot have column lists"),
    ])?;
    if old_table.is_none() && new_table.is_none() {
        return Ok(());
    }
    if create.timing != After {
        return fail(SqlState::INVALID_OBJECT_DEFINITION, "transition table name can only be specified for an AFTER trigger");
    }
    check_rules(SqlState::FEATURE_NOT_SUPPORTED, &[
        (events.contains(&Truncate), "TRUNCATE triggers with transition tables are not supported"),
        (events.len() > 1, "transition tables cannot be specified for triggers with more than one event"),
        (has_columns, "transition tables cannot be specified for triggers with column lists"),
    ])?;
    check_rules(SqlState::INVALID_OBJECT_DEFINITION, &[
        (new_table.is_some() && events[0] == Delete, "NEW TABLE can only be specified for an INSERT or UPDATE trigger"),
        (old_table.is_some() && events[0] == Insert, "OLD TABLE can only be specified for a DELETE or UPDATE trigger"),
        (events[0] == Update && old_table == new_table, "OLD TABLE name and NEW TABLE name cannot be the same"),
    ])
}

/// The ids of the columns after UPDATE OF.
fn listed_columns(names: &[String], target: &TriggerTarget) -> Result<Vec<u16>> {
    let (columns, all, mut ids) = (target.columns()?, target.column_ids(), Vec::new());
    for name in names {
        let position =
            visible_column(&columns, name).ok_or_else(|| no_column_in(target.name().name, name))?;
        if ids.contains(&all[position].0) {
            return repeated_column(name);
        }
        ids.push(all[position].0);
    }
    Ok(ids)
}

impl Ddl<'_> {
    pub(super) fn create_trigger(
        &self,
        name: &str,
        target: &TriggerTarget,
        create: &CreateTrigger,
    ) -> Result<()> {
        check_target(create, target)?;
        check_clauses(create)?;
        let condition = create
            .condition
            .as_ref()
            .map(|tree| self.trigger_condition(tree, target, create))
            .transpose()?;
        let function = self.trigger_function(&create.function)?;
        let old = target.triggers()?.into_iter().find(|of| of.name == name);
        if old
            .as_ref()
            .is_some_and(|old| !create.replaces || old.constraint.is_some() || old.parent.is_some())
        {
            return name_taken(name, target);
        }
        self.allow_format_13()?;
        let trigger = Trigger {
            oid: old
                .as_ref()
                .map_or_else(|| self.new_trigger_oid(), |old| Ok(old.oid))?,
            name: name.to_owned(),
            timing: create.timing,
            events: create.events.clone(),
            columns: listed_columns(&create.columns, target)?,
            is_row: create.is_row,
            condition,
            function,
            body: None,
            arguments: create.arguments.clone(),
            old_table: create.old_table.clone(),
            new_table: create.new_table.clone(),
            constraint: create
                .constraint
                .as_ref()
                .map(|clauses| self.trigger_constraint(clauses))
                .transpose()?,
            mode: TriggerMode::Origin,
            parent: None,
            comment: old.and_then(|old| old.comment),
        };
        let objects = self.objects()?;
        for needed in trigger
            .references()
            .into_iter()
            .filter_map(|oid| objects.get(oid))
        {
            self.share_object(needed)?;
        }
        self.set_trigger(target, name, Some(trigger))
    }

    /// The triggers of temporary tables draw from the cluster's OIDs too, because other sessions list them.
    pub(in crate::schema) fn new_trigger_oid(&self) -> Result<u32> {
        self.new_oid(&FullName::new("", "", ""))
    }

    fn trigger_function(&self, parts: &[String]) -> Result<u32> {
        let (schema, name) = self.path().split(parts)?;
        if let Some((built_in, _)) = BUILT_IN_TRIGGERS.into_iter().find(|of| of.1 == name)
            && schema.is_none_or(|schema| schema == PG_CATALOG)
        {
            return Ok(built_in);
        }
        let function = self.objects()?.trigger_function(self.path(), parts)?;
        self.authority()?
            .require(Guarded::Object(function.clone()), Privileges::EXECUTE)?;
        Ok(self.share_object(&function)?.oid)
    }

    fn trigger_constraint(&self, clauses: &ConstraintClauses) -> Result<TriggerConstraint> {
        let directory = self.directory()?;
        let from = clauses.from.as_ref().map(|name| {
            let table = directory
                .find(name)?
                .ok_or_else(|| no_relation(&name.join(".")))?;
            self.share(&table.name.stored()).map(|()| table.oid)
        });
        Ok(TriggerConstraint {
            oid: self.new_trigger_oid()?,
            timing: timing(Some(&clauses.characteristics))?,
            from: from.transpose()?,
        })
    }

    fn trigger_condition(
        &self,
        tree: &ast::Expr,
        target: &TriggerTarget,
        create: &CreateTrigger,
    ) -> Result<TriggerCondition> {
        let (bound, _) =
            self.binding(|names| bind_new_trigger_condition(self.text, names, target, tree))?;
        let (columns, slots) = (target.columns()?, bound.slots());
        let read_from = |first: usize| {
            Vec::from_iter(
                (first..)
                    .zip(&columns)
                    .filter(|(slot, _)| slots.contains(slot)),
            )
        };
        let (old, new) = (read_from(0), read_from(columns.len()));
        let reads_generated = new.iter().any(|(_, column)| column.generation.is_some());
        #[rustfmt::skip]
        let rules = [
            (!create.is_row && old.len() + new.len() > 0, "statement trigger's WHEN condition cannot reference column values"),
            (create.events.contains(&Insert) && !old.is_empty(), "INSERT trigger's WHEN condition cannot reference OLD values"),
            (create.events.contains(&Delete) && !new.is_empty(), "DELETE trigger's WHEN condition cannot reference NEW values"),
            (create.timing == Before && reads_generated, "BEFORE trigger's WHEN condition cannot reference NEW generated columns"),
        ];
        check_rules(SqlState::INVALID_OBJECT_DEFINITION, &rules)?;
        self.stored_condition(tree, target)
    }

    pub(in crate::schema) fn stored_condition(
        &self,
        tree: &ast::Expr,
        target: &TriggerTarget,
    ) -> Result<TriggerCondition> {
        let (_, uses) =
            self.binding(|names| bind_new_trigger_condition(self.text, names, target, tree))?;
        let (all, named) = (target.column_ids(), RefCell::new(Vec::new()));
        let marked = self.binding(|names| marked_trigger_condition(names, target, tree))?;
        let text = condition_with_ids(marked.as_ref().unwrap_or(tree), &|name| {
            let (id, _) = all.iter().find(|column| column.1 == name)?;
            named.borrow_mut().push(*id);
            Some(*id)
        });
        Ok(TriggerCondition {
            text: self.with_oids(&text)?,
            columns: named.into_inner(),
            uses,
        })
    }
}
