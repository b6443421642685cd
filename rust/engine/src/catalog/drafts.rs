//! Looks tables up through a transaction's uncommitted schema changes.

use std::sync::Arc;

use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::{Table, same_definition, schema_changed};
use crate::txn::Txn;

impl<V: Volume> Engine<V> {
    /// Returns the definition that the transaction must use to write to the table `name`: its own uncommitted draft, or
    /// else the latest committed one.
    pub(crate) fn latest_table_for_txn(&self, txn: &Txn, name: &str) -> Attempt<Arc<Table>> {
        match txn.drafted(name) {
            None => self.latest_table_named(name),
            Some(Some(table)) => Ok(table.clone()),
            Some(None) => Err(EngineError::unknown_table(name, txn.snapshot()).into()),
        }
    }

    /// As [`Engine::latest_table_for_txn`], for a table that a foreign key links to `table`. If the linked table no
    /// longer exists, the caller's definition of `table` is stale, so the error is `SchemaChanged`.
    pub(crate) fn latest_linked_table(
        &self,
        txn: &Txn,
        table: &Table,
        name: &str,
    ) -> Attempt<Arc<Table>> {
        self.latest_table_for_txn(txn, name)
            .map_err(|stop| match stop {
                Stop::Failed(error)
                    if matches!(
                        *error,
                        EngineError::UnknownTable { .. } | EngineError::TableDropped { .. }
                    ) =>
                {
                    schema_changed(table, self.published()).into()
                }
                stop => stop,
            })
    }

    /// Returns the transaction's uncommitted definition of a table, if it has one. Fails if `table` differs from it.
    #[inline]
    pub(crate) fn check_drafted<'t>(
        &self,
        txn: &'t Txn,
        table: &Table,
    ) -> Attempt<Option<&'t Arc<Table>>> {
        let Some(draft) = txn.writes.drafts.iter().find(|draft| draft.is_of(table.id)) else {
            return Ok(None);
        };
        if let Some(base) = &draft.base {
            // Check that the committed definition is still current. Non-transactional DDL takes no table lock, so it
            // may have freed the tree.
            if let Some(newer) = self.names.read().first_after(base) {
                return Err(schema_changed(base, newer.since).into());
            }
        }
        let missing_table_error = || EngineError::unknown_table(&table.name, txn.snapshot());
        let drafted = draft.table.as_ref().ok_or_else(missing_table_error)?;
        same_definition(drafted, table)?;
        Ok(Some(drafted))
    }
}
