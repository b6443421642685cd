//! The statements on triggers.

mod create;
mod partitions;

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{HAS_TRIGGERS, Subject, Table};
use aurora_session::TruncateOptions;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::materialized::is_materialized;
use aurora_sql_catalog::{Object, TRIGGER_NOTE, Trigger, TriggerTarget, no_relation, short_name};
use aurora_sql_execute::{DeferredTriggers, Firing, with_truncate_triggers};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{TriggerAction, TriggerMode, TriggerStatement};
use aurora_sql_syntax::{ObjectKind, Privileges};

use crate::schema::Ddl;
use crate::schema::objects::{Found, Wanted};

/// An annotation's length is stored in two bytes.
const NOTE_BYTES_MAX: usize = 60_000;

fn name_taken<T>(name: &str, target: &TriggerTarget) -> Result<T> {
    fail(
        SqlState::DUPLICATE_OBJECT,
        format!(
            "trigger \"{name}\" for relation \"{}\" already exists",
            target.name().name
        ),
    )
}

fn trigger_named(target: &TriggerTarget, name: &str) -> Result<Trigger> {
    target
        .triggers()?
        .into_iter()
        .find(|of| of.name == name)
        .ok_or_else(|| {
            let message = format!(
                "trigger \"{name}\" for table \"{}\" does not exist",
                target.name().name
            );
            Error::new(SqlState::UNDEFINED_OBJECT, message)
        })
}

/// Refuses a new type for a column that a trigger names.
pub(in crate::schema) fn check_no_trigger_names(table: &Table, position: usize) -> Result<()> {
    let (column, triggers) = (&table.schema.columns()[position], Trigger::of_table(table)?);
    let Some(trigger) = triggers
        .iter()
        .find(|of| of.named_columns().any(|id| id == column.id))
    else {
        return Ok(());
    };
    let detail = format!(
        "trigger {} on table {} depends on column \"{}\"",
        trigger.name,
        short_name(&table.name),
        column.name
    );
    Err(Error::new(
        SqlState::FEATURE_NOT_SUPPORTED,
        "cannot alter type of a column used in a trigger definition",
    )
    .with_detail(detail))
}

impl Ddl<'_> {
    pub(in crate::schema) fn run_on_trigger(&self, statement: &TriggerStatement) -> Result<()> {
        let Some(target) = &self.lock_trigger_target(statement)? else {
            return Ok(());
        };
        let name = &statement.name;
        let old = trigger_named(target, name);
        match (&statement.action, &old) {
            (TriggerAction::Drop { .. }, Ok(old)) => {
                partitions::check_is_own(old, "drop", SqlState::DEPENDENT_OBJECTS_STILL_EXIST)?
            }
            (TriggerAction::Rename(_), Ok(old)) => {
                partitions::check_is_own(old, "rename", SqlState::FEATURE_NOT_SUPPORTED)?
            }
            _ => {}
        }
        match &statement.action {
            TriggerAction::Create(create) => self.create_trigger(name, target, create),
            TriggerAction::Comment(text) => self.set_trigger(
                target,
                name,
                Some(Trigger {
                    comment: text.clone(),
                    ..old?
                }),
            ),
            TriggerAction::Rename(to) if to != name && trigger_named(target, to).is_ok() => {
                old.and(name_taken(to, target))
            }
            TriggerAction::Rename(to) => self.set_trigger(
                target,
                name,
                Some(Trigger {
                    name: to.clone(),
                    ..old?
                }),
            ),
            TriggerAction::Drop { is_optional: true } if old.is_err() => {
                let relation = statement.relation.join(".");
                self.settings.notify_skipped(format_args!(
                    "trigger \"{name}\" for relation \"{relation}\" does not exist"
                ));
                Ok(())
            }
            TriggerAction::Drop { .. } => old.and_then(|_| self.set_trigger(target, name, None)),
        }
    }

    pub(in crate::schema) fn firing(&self) -> Firing<'_> {
        Firing {
            txn: self.txn,
            settings: self.settings,
            context: self.context,
            host: self.waiter.0,
        }
    }

    /// Refuses a command on a table that has deferred events.
    pub(in crate::schema) fn check_no_pending_events(
        &self,
        table: &str,
        command: &str,
    ) -> Result<()> {
        DeferredTriggers::check_none_pending(self.firing(), table, command)
    }

    /// Truncates locked tables between their triggers. Each comes with its next number, or with `None` to continue.
    pub(in crate::schema) fn truncate_with_triggers(
        &self,
        tables: &[(&str, Option<i64>)],
        options: TruncateOptions,
    ) -> Result<()> {
        let definitions = tables
            .iter()
            .map(|(name, _)| self.table(name))
            .collect::<Result<Vec<_>>>()?;
        with_truncate_triggers(self.firing(), &definitions, &|| {
            self.edit().truncate_with(tables, options).or_sql()
        })
    }

    fn lock_trigger_target(&self, statement: &TriggerStatement) -> Result<Option<TriggerTarget>> {
        let wanted = Wanted {
            kind: ObjectKind::Table,
            is_any: true,
            is_optional: matches!(statement.action, TriggerAction::Drop { is_optional: true }),
            is_dropped: false,
        };
        let found = self.find_checked(wanted, &statement.relation, |found| {
            match statement.action {
                TriggerAction::Create(_) => self
                    .authority()?
                    .require(found.guarded(), Privileges::TRIGGER),
                _ => self.authority()?.require_owner(&found.guarded()),
            }
        });
        let shown = statement.relation.join(".");
        match found {
            Ok(None) => Ok(None),
            Ok(Some(Found::Table(table))) if !is_materialized(&table) => {
                Ok(Some(TriggerTarget::Table(table)))
            }
            Ok(Some(Found::Object(view))) if view.as_view().is_some() => {
                Ok(Some(TriggerTarget::View(view)))
            }
            Ok(Some(_)) => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("relation \"{shown}\" cannot have triggers"),
            ),
            Err(error) if error.state() == SqlState::UNDEFINED_TABLE => Err(no_relation(&shown)),
            Err(error) => Err(error),
        }
    }

    /// Enables or disables the trigger with a name, or else all. Partitions follow, unless it `is_only` for the table.
    pub(super) fn set_trigger_mode(
        &self,
        table: &Arc<Table>,
        name: Option<&str>,
        mode: TriggerMode,
        is_only: bool,
    ) -> Result<()> {
        let target = &TriggerTarget::Table(table.clone());
        let triggers = match name {
            Some(name) => vec![trigger_named(target, name)?],
            None => target.triggers()?,
        };
        triggers.iter().try_for_each(|old| {
            let new = Trigger {
                mode,
                ..old.clone()
            };
            match is_only {
                true => self.set_table_trigger(&table.name, &old.name, Some(&new)),
                false => self.set_trigger(target, &old.name, Some(new)),
            }
        })
    }

    /// Adds, replaces or removes the trigger with a name. The new one may have another name.
    pub(in crate::schema) fn set_trigger(
        &self,
        target: &TriggerTarget,
        name: &str,
        new: Option<Trigger>,
    ) -> Result<()> {
        let view = match target {
            TriggerTarget::Table(table) => {
                self.pass_down_trigger(table, name, new.as_ref())?;
                return self.set_table_trigger(&table.name, name, new.as_ref());
            }
            TriggerTarget::View(view) => view,
        };
        let mut view = Object::clone(self.objects()?.get(view.oid).unwrap_or(view));
        view.triggers.retain(|of| of.name != name);
        view.triggers.extend(new);
        view.triggers
            .sort_by(|one, other| one.name.cmp(&other.name));
        self.store(&view)
    }

    pub(in crate::schema) fn set_table_trigger(
        &self,
        table: &str,
        name: &str,
        new: Option<&Trigger>,
    ) -> Result<()> {
        self.annotate(
            table,
            Subject::Table,
            &format!("{TRIGGER_NOTE}{name}"),
            None,
        )?;
        if let Some(new) = new {
            if new.note().len() > NOTE_BYTES_MAX {
                let message = format!(
                    "the trigger's definition has more than {NOTE_BYTES_MAX} bytes; move a part of it into its function"
                );
                return fail(SqlState::PROGRAM_LIMIT_EXCEEDED, message);
            }
            self.annotate(
                table,
                Subject::Table,
                &format!("{TRIGGER_NOTE}{}", new.name),
                Some(new.note()),
            )?;
        }
        let all = Trigger::of_table(self.table(table)?.table())?;
        let any_fires = all.iter().any(|of| of.mode != TriggerMode::Disabled);
        self.annotate(
            table,
            Subject::Table,
            HAS_TRIGGERS,
            any_fires.then(String::new),
        )
    }
}
