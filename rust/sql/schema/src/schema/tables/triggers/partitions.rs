//! Each partition has a copy of every row trigger of its parent.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::Table;
use aurora_sql_catalog::partitions::parent_id;
use aurora_sql_catalog::{Trigger, TriggerTarget, column_with_id};
use aurora_sql_syntax::{refuse, with_column_names};

use super::name_taken;
use crate::schema::Ddl;

/// Refuses to drop or to rename a copy.
pub(super) fn check_is_own(trigger: &Trigger, verb: &str, state: SqlState) -> Result<()> {
    trigger.parent.map_or(Ok(()), |_| {
        let error = Error::new(
            state,
            format!("cannot {verb} trigger \"{}\" of a partition", trigger.name),
        );
        Err(error.with_hint(format!("{verb} the trigger of the partitioned table")))
    })
}

/// The rows of a statement's transition tables belong to the table that it names.
fn check_transition_tables(table: &Table, trigger: &Trigger) -> Result<()> {
    let has_them = trigger.is_row && (trigger.old_table.is_some() || trigger.new_table.is_some());
    let is_in_tree = table.is_partitioned || parent_id(table).is_some();
    refuse(&[(
        has_them && is_in_tree,
        "a row trigger with transition tables on a partitioned table or a partition",
    )])
}

impl Ddl<'_> {
    /// Has the partitions of a table follow when its trigger with this name is added, replaced or removed.
    pub(super) fn pass_down_trigger(
        &self,
        table: &Table,
        name: &str,
        new: Option<&Trigger>,
    ) -> Result<()> {
        new.map_or(Ok(()), |new| check_transition_tables(table, new))?;
        let old = Trigger::of_table(table)?
            .into_iter()
            .find(|of| of.name == name);
        let partitions = self.lock_partitions(table)?;
        partitions.iter().try_for_each(|of| {
            aurora_sql_syntax::recurse(|| self.copy_trigger(table, of.name(), old.as_ref(), new))
        })
    }

    /// Gives a new partition the triggers of its parent.
    pub(in crate::schema) fn inherit_triggers(
        &self,
        parent: &Table,
        partition: &str,
    ) -> Result<()> {
        let table = self.table(partition)?;
        Trigger::of_table(table.table())?
            .iter()
            .try_for_each(|own| check_transition_tables(table.table(), own))?;
        Trigger::of_table(parent)?
            .iter()
            .try_for_each(|new| self.copy_trigger(parent, partition, None, Some(new)))
    }

    /// Takes them from a table that was detached.
    pub(in crate::schema) fn drop_inherited_triggers(
        &self,
        parent: &Table,
        partition: &str,
    ) -> Result<()> {
        Trigger::of_table(parent)?
            .iter()
            .try_for_each(|old| self.copy_trigger(parent, partition, Some(old), None))
    }

    /// Replaces a partition's copy of the `old` trigger by one of the `new`.
    fn copy_trigger(
        &self,
        parent: &Table,
        partition: &str,
        old: Option<&Trigger>,
        new: Option<&Trigger>,
    ) -> Result<()> {
        let table = self.table(partition)?.table().clone();
        let (all, target) = (
            Trigger::of_table(&table)?,
            TriggerTarget::Table(table.clone()),
        );
        let earlier = old.and_then(|old| all.iter().find(|of| of.parent == Some(old.oid)));
        let Some(new) = new.filter(|new| new.is_row) else {
            return earlier.map_or(Ok(()), |copy| self.set_trigger(&target, &copy.name, None));
        };
        if all
            .iter()
            .any(|of| of.name == new.name && of.parent != Some(new.oid))
        {
            return name_taken(&new.name, &target);
        }
        let own_id = |id: u16| {
            Some(
                table.schema.columns()
                    [table.schema.find(&column_with_id(parent, id)?.name).ok()?]
                .id,
            )
        };
        let own_ids = |ids: &[u16]| Vec::from_iter(ids.iter().filter_map(|id| own_id(*id)));
        // A copy may have been enabled or disabled by itself.
        let keeps_mode = old.is_some_and(|old| old.mode == new.mode && old.note() != new.note());
        let mut copy = Trigger {
            oid: earlier.map_or_else(|| self.new_trigger_oid(), |copy| Ok(copy.oid))?,
            columns: own_ids(&new.columns),
            mode: earlier.filter(|_| keeps_mode).unwrap_or(new).mode,
            parent: Some(new.oid),
            comment: earlier.and_then(|copy| copy.comment.clone()),
            ..new.clone()
        };
        if let Some(condition) = &mut copy.condition {
            condition.columns = own_ids(&condition.columns);
            condition.text =
                with_column_names(&condition.text, &|id| Some(format!("${}", own_id(id)?)));
        }
        if let Some(constraint) = &mut copy.constraint {
            constraint.oid = self.new_trigger_oid()?;
        }
        self.set_trigger(&target, &earlier.unwrap_or(new).name, Some(copy))
    }
}
