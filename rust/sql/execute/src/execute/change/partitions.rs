//! Changes of a partitioned table. [`Changer::table`] follows the partition of each row.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_page::{KeyBuf, Value};
use aurora_sql_catalog::partitions::{GENERATION, whole_key};
use aurora_sql_plan::{ChangeKind, OnConflict, Partition, Partitioning, UniqueKey};

use super::Changer;
use super::hooks::RowEvent;
use super::write::{Write, assign_auto_increment};
use crate::execute::env::Env;
use crate::execute::evaluate_alone;
use crate::execute::lock::key_in_slots;
use crate::execute::rows::restore;

/// Takes a writer's lock on a partitioned table, and on the partitioned tables below it. If their partitions have changed
/// during the wait, it fails so that the statement is planned again.
pub(super) fn hold_levels(env: &Env<'_, '_>, level: &Partitioning) -> Result<()> {
    env.step(|engine, txn| engine.begin_writing_with_note(txn, level.table.table(), GENERATION))?;
    for (_, partition) in &level.partitions {
        if let Partition::Partitioned(below) = partition {
            hold_levels(env, below)?;
        }
    }
    Ok(())
}

impl<'p> Changer<'p> {
    /// Keeps the list of partitions and their columns from changing in the middle of the statement.
    #[inline]
    pub(super) fn hold_partitions(&self, env: &Env<'_, 'p>) -> Result<()> {
        match &self.target.routes {
            Some(routes) => hold_levels(env, &routes.tree.root),
            None => Ok(()),
        }
    }

    fn enter_leaf(&mut self, leaf: usize) {
        let target = self.target;
        if let Some(routes) = &target.routes {
            self.table = &routes.tree.leaves[leaf].table;
            (self.slots, self.leaf) = (&routes.slots[leaf][..], Some(leaf));
        }
    }

    /// Turns to the table that stores the row in the target's slots, and returns the row's key there. `None` for the null row
    /// of an outer join.
    #[inline]
    pub(super) fn locate(&mut self, env: &Env<'_, 'p>) -> Result<Option<KeyBuf>> {
        if let Some(routes) = &self.target.routes {
            let Some(leaf) = env.leaf_of(&routes.tree, &self.target.slots)? else {
                return Ok(None);
            };
            self.enter_leaf(leaf);
        }
        key_in_slots(env, self.table, self.slots)
    }

    /// Turns to the partition that takes the new row in the target's slots, and gives the row a hidden key there.
    #[inline]
    pub(super) fn route(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let target = self.target;
        let Some(routes) = &target.routes else {
            return Ok(());
        };
        let leaf = env.leaf_for(&routes.tree, &target.slots)?;
        self.enter_leaf(leaf);
        let row_id = match (
            &routes.tree.leaves[leaf].row_id,
            self.table.table().auto.map(usize::from),
        ) {
            (Some(default), _) => evaluate_alone(default, &mut [], None)?,
            (None, Some(auto)) if self.table.columns[auto].hidden => {
                let mut row = vec![Value::Null; auto + 1];
                assign_auto_increment(env, self.table, &mut row)?;
                self.table.columns[auto].to_datum(row[auto].as_ref())?
            }
            (None, _) => Datum::Int(0),
        };
        let hidden = target.table.table().schema.key()[0].column;
        env.slots[target.slots[usize::from(hidden)]] = row_id;
        Ok(())
    }

    /// Whether the row in the slots no longer belongs to its partition.
    #[inline]
    pub(super) fn has_left_partition(&self, env: &Env<'_, 'p>) -> Result<bool> {
        match &self.target.routes {
            Some(routes) => Ok(self.leaf != Some(env.leaf_for(&routes.tree, &self.target.slots)?)),
            None => Ok(false),
        }
    }

    /// Where the table of the present row has a column of the target.
    #[inline]
    pub(super) fn own_position(&self, position: usize) -> usize {
        let slot = self.target.slots[position];
        match self.slots.get(position) == Some(&slot) {
            true => position,
            false => self
                .slots
                .iter()
                .position(|own| *own == slot)
                .unwrap_or(position),
        }
    }

    /// The unique keys in which the present row can conflict.
    pub(super) fn conflict_keys(&self, on_conflict: &'p OnConflict) -> &'p [UniqueKey] {
        self.leaf.map_or(
            &on_conflict.keys[..],
            |leaf| &on_conflict.leaf_keys[leaf][..],
        )
    }

    /// Deletes the `old` row from its partition, and inserts the one in the slots into another. As in PostgreSQL, that fires
    /// the row triggers of a delete and of an insert.
    pub(super) fn move_row(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        old: &[Datum],
    ) -> Result<bool> {
        if matches!(self.change.kind, ChangeKind::Insert { .. }) {
            let error = Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "invalid ON UPDATE specification",
            );
            return Err(
                error.with_hint("ON CONFLICT cannot move a row to another partition; use UPDATE")
            );
        }
        let old_slots = self.slots;
        self.is_moving_row = true;
        let moved = self.delete_and_insert(env, key, old);
        self.is_moving_row = false;
        match moved? {
            true => self
                .capture_for_target(env, RowEvent::Update.into(), Some((old, old_slots)))
                .map(|()| true),
            false => Ok(false),
        }
    }

    fn delete_and_insert(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        old: &[Datum],
    ) -> Result<bool> {
        let (new, old_table, old_slots) = (self.row_in_slots(env), self.table, self.slots);
        let earlier_actions = env.step(|_, txn| Ok(txn.waiting_actions()))?;
        restore(env.slots, self.slots, old);
        if !self.delete_row(env, key.clone())? {
            return Ok(false);
        }
        restore(env.slots, self.slots, &new);
        let mut row = Vec::new();
        if !self.prepare_insert(env, &mut row, RowEvent::Update)? {
            return Ok(false);
        }
        if let Some(new_key) = key_in_slots(env, self.table, self.slots)? {
            env.step(|_, txn| {
                txn.note_moved_row(old_table.table(), &key, self.table.table(), &new_key);
                Ok(())
            })?;
        }
        if !old_table.table().definition.referenced.is_empty() {
            // The row has left for good only in the eyes of a foreign key to the partition itself.
            let values = old_table
                .columns
                .iter()
                .zip(old_slots)
                .map(|(column, slot)| match column.hidden {
                    true => Ok(Value::Null),
                    false => column.to_value(&env.slots[*slot]),
                });
            let values = values.collect::<Result<Vec<_>>>()?;
            env.step(|_, txn| {
                txn.treat_delete_as_update(earlier_actions, &values, &|key| {
                    whole_key(key).is_some()
                })
            })?;
        }
        self.insert_row(env, &Write::Insert(row)).map(|()| true)
    }
}
