//! Deletes rows that a statement has already read, without a second B+tree lookup.

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::locks::LockWaitPolicy;
use crate::schema::table::Table;
use crate::txn::{Txn, Write};

impl<V: Volume> Engine<V> {
    /// Locks a row that the transaction read at LSN `seen`. Returns true if the row is known to be unchanged since, so
    /// that it need not be read again.
    pub fn lock_seen(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        seen: Lsn,
    ) -> Attempt<bool> {
        self.prepare(txn, table, "get for update")?;
        self.lock(txn, table, key, LockWaitPolicy::Wait)?;
        let is_unchanged = txn.snapshot() == seen
            && txn.writes.table(table.id).is_none()
            && self.locked_at(txn, table)? == seen;
        if is_unchanged {
            txn.freeze_snapshot();
        }
        Ok(is_unchanged)
    }

    /// As [`Engine::delete`], for rows that the transaction has locked and knows to exist. Advances `keys` past each
    /// deleted row, so that a retry resumes with the next.
    pub fn delete_locked(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        keys: &mut &[KeyBuf],
    ) -> Attempt<()> {
        let table = &self.prepare(txn, table, "delete")?;
        while let [key, rest @ ..] = *keys {
            match table.definition.referenced.is_empty() {
                true => self.delete_found(txn, table, key)?,
                false => self.delete_with_actions(txn, table, key)?,
            };
            *keys = rest;
        }
        Ok(())
    }

    /// As [`Engine::delete_row`], for a row that is locked and exists.
    pub(super) fn delete_found(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
    ) -> Attempt<bool> {
        if txn.writes.get(table, key)?.is_some() {
            return self.delete_row(txn, table, key);
        }
        self.buffer(txn, table, KeyBuf::from_slice(key), Write::Delete)
            .map(|()| true)
    }
}
