//! Lets a transaction release locks before it ends, and join its session's lock group.

use crate::lock_wait::TxnId;
use crate::locks::key_hash;
use crate::schema::table::Table;
use crate::txn::{Isolation, Txn};

/// A position in the sequence of a transaction's locks.
#[derive(Clone, Copy, Debug)]
pub struct LockMark(usize);

impl Txn {
    /// Declares that the transaction is blocked whenever another transaction in `group` waits, as happens within one
    /// session. Deadlock detection then follows their waits, and they share their advisory locks.
    pub fn join_lock_group(&mut self, group: TxnId) {
        self.locks.join_group(group);
    }

    /// Makes writes wait for the writers of equal unique values, of parent rows and of child rows, as they always do at
    /// READ COMMITTED. Otherwise the commit reports a conflict with those.
    pub fn wait_for_constraints(&mut self) {
        self.deferred.waits_for_constraints = true;
    }

    #[inline]
    pub(crate) fn waits_for_constraints(&self) -> bool {
        self.isolation == Isolation::ReadCommitted || self.deferred.waits_for_constraints
    }

    /// Marks the present position, for [`Txn::unlock_keys_since`].
    pub fn mark_locks(&self) -> LockMark {
        LockMark(self.locks.grant_count())
    }

    /// Releases the locks on rows and unique values that were taken since the mark. The transaction must have written
    /// nothing since. A large transaction may keep them, because packed locks are not released individually.
    pub fn unlock_keys_since(&mut self, mark: LockMark) {
        self.locks.unlock_keys(mark.0, None);
    }

    /// Releases the lock on a row that turned out to be deleted by another transaction. A large transaction may keep it.
    pub fn unlock_missing_row(&mut self, table: &Table, key: &[u8]) {
        /// How many recent grants to search. The statement may have locked a batch of other rows since.
        const SEARCHED_MAX: usize = 1024;
        if matches!(self.writes.get(table, key), Ok(None)) {
            let from = self.locks.grant_count().saturating_sub(SEARCHED_MAX);
            self.locks.unlock_keys(from, Some(key_hash(table.id, key)));
        }
    }
}
