//! Finds one row by the values of a unique index.

use std::sync::Arc;

use aurora_engine::{Attempt, Index, LockMode, LockWaitPolicy, LockingCursor, RowView, Table, Txn};
use aurora_page::{KeyBuf, Lsn};

use crate::fork::ForkSafe;
use crate::step::Engine;

/// A lookup in a unique index. It keeps its progress between the attempts of a step.
pub struct IndexLookup {
    index: Arc<Index>,
    key: KeyBuf,
    has_null: bool,
    /// The locking cursor, so that the next attempt takes the lock that was awaited, and the
    /// snapshot at which it was opened.
    cursor: Option<(Box<ForkSafe<LockingCursor>>, Lsn)>,
    locked: Option<RowView>,
}

impl IndexLookup {
    /// A lookup of the encoded values of all the index's columns. As in SQL, values that include a
    /// null match no row.
    pub fn new(index: Arc<Index>, key: KeyBuf, has_null: bool) -> IndexLookup {
        IndexLookup {
            index,
            key,
            has_null,
            cursor: None,
            locked: None,
        }
    }

    /// The row, if there is one.
    pub fn get(
        &self,
        engine: &Engine,
        txn: &mut Txn,
        table: &Arc<Table>,
    ) -> Attempt<Option<RowView>> {
        let index = engine.matching_index(txn, table, &self.index)?;
        let row = engine.index_get(txn, table, &index, &self.key)?;
        Ok(row.filter(|_| !self.has_null))
    }

    /// The row, locked, if there is one.
    pub fn lock(
        &mut self,
        engine: &Engine,
        txn: &mut Txn,
        table: &Arc<Table>,
        (mode, waiting): (LockMode, LockWaitPolicy),
    ) -> Attempt<Option<RowView>> {
        let range = self.index.range_of(table, &self.key)?;
        while self.locked.is_none() && !self.has_null {
            let (cursor, opened_at) = self.cursor.get_or_insert_with(|| {
                let cursor =
                    LockingCursor::new(table.clone(), range.clone(), waiting).in_mode(mode);
                let cursor = ForkSafe::new(cursor.by_index(self.index.clone()));
                (Box::new(cursor), txn.snapshot())
            });
            self.locked = cursor.get_mut().next(engine, txn)?;
            if *opened_at == txn.snapshot() {
                break;
            }
            // The previous holder of the lock may have moved the values to another row.
            self.cursor = None;
        }
        Ok(self.locked.clone())
    }
}
