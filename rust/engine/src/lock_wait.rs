//! Identifies transactions, row locks and lock waits, for the lock table and for errors.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A transaction id, unique for the lifetime of an engine.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct TxnId(pub u64);

/// The low bits of a [`TxnId`] are a counter. The high bits identify the follower: the engine that runs the transaction
/// and forwards its locks and commit to a central engine, the sequencer.
const TXN_BITS: u32 = 40;

impl TxnId {
    /// Returns the start of a follower's id range. All of its transactions have greater ids.
    pub(crate) fn base_of(follower: u32) -> TxnId {
        TxnId(u64::from(follower) << TXN_BITS)
    }

    /// The id of the follower that runs the transaction; 0 in the sequencer's own engine.
    pub fn follower(self) -> u32 {
        (self.0 >> TXN_BITS) as u32
    }
}

impl fmt::Display for TxnId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "transaction {}", self.0)
    }
}

/// A lock's name in error messages.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LockName {
    /// The table.
    pub table: String,
    /// The row's key; empty for a lock on the whole table.
    pub key: String,
}

impl LockName {
    /// The name of a whole table's lock.
    pub(crate) fn of_table(table: &str) -> LockName {
        LockName {
            table: table.to_owned(),
            key: String::new(),
        }
    }
}

/// Names a locked row, or a locked table if `key` is empty.
pub(crate) fn describe_lock_target(table: &str, key: &str) -> String {
    match key {
        "" => format!("table {table:?}"),
        key => format!("key {key} in table {table:?}"),
    }
}

/// One edge of a wait-for cycle.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct WaitsFor {
    /// The waiting transaction.
    pub txn: TxnId,
    /// The requested lock.
    pub lock: LockName,
    /// The transaction that holds the lock, or is ahead in its queue.
    pub holder: TxnId,
}

impl fmt::Display for WaitsFor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LockName { table, key } = &self.lock;
        write!(out, "{} waits for table {table:?}", self.txn)?;
        if !key.is_empty() {
            write!(out, ", key {key}")?;
        }
        write!(out, ", which {} holds", self.holder)
    }
}

/// A wait for a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LockWait {
    /// The waiting transaction.
    pub txn: TxnId,
}
