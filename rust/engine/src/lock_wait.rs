//! Identifies transactions, row locks and lock waits, for the lock table and for errors.

use std::fmt;

/// A transaction's number, given once in the life of an engine.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TxnId(pub u64);

impl fmt::Display for TxnId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "transaction {}", self.0)
    }
}

/// What a lock is called in messages.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LockName {
    /// The table.
    pub table: String,
    /// The row's key.
    pub key: String,
}

/// One edge of a circle: a transaction that waits, for which lock, and who holds it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WaitsFor {
    /// Who waits.
    pub txn: TxnId,
    /// For which lock.
    pub lock: LockName,
    /// Who holds it.
    pub holder: TxnId,
}

impl fmt::Display for WaitsFor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{} waits for table {:?}, key {}, which {} holds",
            self.txn, self.lock.table, self.lock.key, self.holder
        )
    }
}

/// A wait for a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LockWait {
    /// Who waits.
    pub txn: TxnId,
}
