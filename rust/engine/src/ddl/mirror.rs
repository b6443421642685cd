//! The writes of an applier: a transaction that replays the rows and definitions of another cluster's change log.
//!
//! The source has checked them and has carried out its foreign key actions, so nothing is checked before the commit.
//! The applier locks each table that it changes, and no rows.

use std::sync::Arc;

use aurora_page::Value;
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::schema::counter::CounterState;
use crate::schema::definition::{Definition, IndexDef};
use crate::schema::table::Table;
use crate::txn::{Txn, Write};
use crate::write::buffered_row;

impl Txn {
    /// Lets the transaction write to a read-only cluster. Foreign keys go unchecked, because the source may have
    /// orphans.
    pub fn become_applier(&mut self) {
        self.set_checks_foreign_keys(false);
        self.applied.get_or_insert_default();
    }

    /// Queues an idempotency token from the source cluster, to be stored at commit.
    pub fn mirror_token(&mut self, token: String) {
        self.applied.get_or_insert_default().tokens.push(token);
    }

    /// Queues a new value for a table's auto-increment counter, to be set at commit.
    pub fn mirror_counter_value(&mut self, table: String, next: i64) {
        self.applied
            .get_or_insert_default()
            .auto_values
            .push((table, next));
    }

    /// The last value that [`Txn::mirror_counter_value`] has queued for a table.
    pub fn mirrored_counter_value(&self, table: &str) -> Option<i64> {
        let queued = &self.applied.as_ref()?.auto_values;
        queued.iter().rfind(|of| of.0 == table).map(|of| of.1)
    }

    /// As [`Txn::mirror_counter_value`], and also queues the counter's `is_called` flag (as in PostgreSQL's `setval`).
    pub fn mirror_counter(&mut self, table: &str, CounterState { next, is_called }: CounterState) {
        let uncalled = is_called.map(|is_called| if is_called { 0 } else { -next });
        for mark in uncalled.into_iter().chain([next]) {
            self.mirror_counter_value(table.to_owned(), mark);
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Buffers a replicated row change. The transaction must have locked the table with [`Engine::draft`]. Reads no
    /// pages, so it never needs a retry.
    pub fn mirror_row(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        before: Option<Vec<Value>>,
        after: Option<Vec<Value>>,
    ) -> Attempt<()> {
        let (key, write) = match (before, after) {
            (before, Some(values)) => {
                let key = self.check_row(table, &values)?;
                let new = match txn.writes.get(table, &key)?.as_deref() {
                    None => before.is_none(),
                    Some(earlier) => matches!(earlier, Write::Put { new: true, .. }),
                };
                txn.writes.note_infinity(values.iter());
                let row = buffered_row(table, &key, values, self.geometry.page_bytes)?;
                (key, Write::Put { row, new })
            }
            (Some(values), None) => (table.key_of(&values)?, Write::Delete),
            (None, None) => return Ok(()),
        };
        self.spill_if_full(txn)?;
        let limits = self.limits_of(txn);
        Ok(txn.writes.put(table, key, write, limits)?)
    }

    /// Drops a drafted table even if foreign keys reference it. Later events from the source update the referencing
    /// tables.
    pub fn mirror_drop(&self, txn: &mut Txn, table: &Arc<Table>) -> Attempt<()> {
        self.redraft(txn, Some(table), None).map(drop)
    }

    /// Applies the source cluster's definition `source` to the local draft `own`, or creates the table if `own` is
    /// `None`.
    ///
    /// `tree` supplies the rows, and is either `own` or a scratch table. `indexes` lists the indexes of `source` that
    /// are already built locally. A foreign key whose index is not among them is omitted until a later call supplies
    /// it.
    pub fn mirror_definition(
        &self,
        txn: &mut Txn,
        (own, tree): (Option<&Arc<Table>>, &Table),
        source: &Table,
        indexes: Vec<IndexDef>,
    ) -> Attempt<()> {
        let mut schema = source.schema.clone();
        // Leaves are stamped with this cluster's schema versions, not the source's.
        schema.version = tree.schema.version;
        if schema != tree.schema {
            schema.version += 1;
        }
        let mut definition = Definition {
            indexes,
            adopted: tree.definition.adopted,
            ..source.definition.clone()
        };
        let indexes = &definition.indexes;
        (definition.references).retain(|key| indexes.iter().any(|index| index.name == key.name));
        let table = Table {
            name: source.name.clone(),
            schema,
            ..tree.clone()
        };
        let position =
            self.redraft(txn, own, Some(table.defined(tree.version + 1, definition)?))?;
        let draft = &mut txn.writes.drafts[position];
        if let Some(table) = &mut draft.table {
            // Keep the source's stable id (which survives truncation and rewrites), because views, grants and OIDs
            // refer to the table by it.
            Arc::make_mut(table).definition.origin = Some(source.stable_id());
        }
        // A new NOT NULL column without an initial value was added as nullable at the source, filled, and then made NOT
        // NULL. Record it as such a column here too.
        for (at, column) in source.schema.columns().iter().enumerate() {
            let is_new = tree.schema.columns().iter().all(|old| old.id != column.id);
            if is_new && !column.nullable && source.schema.initial(at).is_null() {
                draft.newly_not_null.push(column.id);
            }
        }
        Ok(())
    }
}
