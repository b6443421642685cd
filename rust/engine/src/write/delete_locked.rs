//! Deletes rows that a statement has already read, without a second B+tree lookup.

use std::sync::Arc;

use aurora_page::KeyBuf;
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::schema::table::Table;
use crate::txn::{Txn, Write};

impl<V: Volume> Engine<V> {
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
        self.buffer(txn, table, KeyBuf::from_slice(key), Write::Delete, None)
            .map(|()| true)
    }
}
