//! Moves a row to another partition for a foreign key's action. As in PostgreSQL, that fires the row triggers of a delete and
//! of an insert.

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_page::Value;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::partitions::{BOUND_CHECK, whole_key};
use aurora_sql_plan::{Leaf, PartitionTree};
use aurora_sql_syntax::tables::TriggerEvent;
use aurora_sql_system::client::Event;

use super::TriggerSupport;
use super::writer::Writer;
use crate::execute::env::internal;
use crate::execute::routing::{find_leaf, no_partition_of};
use crate::execute::{evaluate_alone, stored_value};

/// The stored form of a row of the partitioned table in one of its leaves. A hidden key that is a number is still null.
fn row_in(leaf: &Leaf, row: &[Datum]) -> Result<Vec<Value>> {
    let value =
        |(own, position): (usize, &usize)| match (leaf.table.columns[own].hidden, &leaf.row_id) {
            (true, None) => Ok(Value::Null),
            (true, Some(default)) => {
                stored_value(&leaf.table, own, &evaluate_alone(default, &mut [], None)?)
            }
            (false, _) => stored_value(&leaf.table, own, &row[*position]),
        };
    leaf.positions.iter().enumerate().map(value).collect()
}

impl Writer<'_> {
    /// Whether an updated row lies outside its partition, within a target that may have another for it.
    pub(super) fn has_left_partition(&self, row: &[Value]) -> bool {
        let mut checks = self.table.table().checks.iter();
        self.target.name() != self.table.name()
            && checks.any(|check| {
                check.name == BOUND_CHECK
                    && matches!(
                        check.condition.test(&|column| row[column].as_ref()),
                        Ok(Some(false))
                    )
            })
    }

    /// The partitions of the target.
    fn tree(&mut self) -> Result<Arc<PartitionTree>> {
        if let Some(known) = PartitionTree::of(&self.events.trees, self.target) {
            return Ok(known.clone());
        }
        let firing = self.firing;
        firing.step(|engine, txn| engine.begin_writing(txn, self.target.table()))?;
        let (target, _) = self.events.child(firing, self.target.table().clone())?;
        let bind = TriggerSupport::get()?.bind_partitions;
        let tree = bind(&firing.catalog()?, &firing.settings.path, &target)?;
        let tree = tree.ok_or_else(|| internal("a partition's parent has no partitions"))?;
        self.events.trees.push(tree.clone());
        Ok(tree)
    }

    /// Deletes the `old` row, and inserts the `new` one into its partition. Returns false if a trigger skips either.
    pub(super) fn move_row(&mut self, key: &[u8], old: &[Datum], new: &[Value]) -> Result<bool> {
        let (firing, from, tree) = (self.firing, self.table, self.tree()?);
        let earlier_actions = firing.step(|_, txn| Ok(txn.waiting_actions()))?;
        let deleting = (self.events).operation(firing, from, TriggerEvent::Delete, &[])?;
        let is_deleted = self.events.before_row(firing, deleting, Some(old), None)?
            && firing.step(|engine, txn| {
                txn.defer_until_statement_ends();
                engine.delete(txn, from.table(), key)
            })?;
        if !is_deleted {
            return Ok(false);
        }
        firing.settings.count(from.table(), Event::Delete, 1);
        self.events.after_row(firing, deleting, [Some(old), None])?;

        let (old, routed) = (
            self.as_target_row(old),
            self.as_target_row(&self.datums(new)?),
        );
        let leaf = &tree.leaves[find_leaf(&tree, &|at| routed[at].clone(), &no_partition_of)?];
        let mut writer = Writer {
            firing,
            table: &leaf.table,
            target: self.target,
            statement: self.statement,
            events: &mut *self.events,
            last_key: None,
        };
        let Some(row) = writer.insert_moved(row_in(leaf, &routed)?, &old)? else {
            return Ok(false);
        };
        let new_key = leaf.table.table().key_of(&row).or_sql()?;
        firing.step(|_, txn| {
            txn.note_moved_row(from.table(), key, leaf.table.table(), &new_key);
            // The row has left for good only in the eyes of a foreign key to the partition itself.
            txn.treat_delete_as_update(earlier_actions, new, &|key| whole_key(key).is_some())
        })?;
        Ok(true)
    }

    /// Returns the row as it is stored, unless a trigger skips it. `old` has the target's columns.
    fn insert_moved(&mut self, mut row: Vec<Value>, old: &[Datum]) -> Result<Option<Vec<Value>>> {
        let (firing, stored) = (self.firing, self.table.table());
        let inserting = (self.events).operation(firing, self.table, TriggerEvent::Insert, &[])?;
        self.number(&mut row)?;
        if self.before(inserting, None, &mut row)?.is_none() {
            return Ok(None);
        }
        firing.step(|engine, txn| {
            txn.defer_until_statement_ends();
            engine.insert(txn, stored, row.clone())
        })?;
        firing.settings.count(stored, Event::Insert, 1);
        let new = self.datums(&row)?;
        let captured = self.as_target_row(&new);
        (self.events).capture(self.statement, [Some(old), Some(&captured)])?;
        self.events
            .after_row(firing, inserting, [None, Some(&new)])?;
        Ok(Some(row))
    }
}
