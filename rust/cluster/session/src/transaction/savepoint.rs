//! Savepoints: partial rollback of a transaction.

use aurora_engine::{EngineError, Savepoint, Txn};

use crate::error::Result;
use crate::step::Waiter;
use crate::transaction::Transaction;

impl Transaction {
    /// Sets a savepoint without a name. If it `releases_locks`, a rollback to it releases the locks taken since.
    pub fn sql_savepoint(&self, waiter: impl Waiter, releases_locks: bool) -> Result<Savepoint> {
        self.edit(waiter, |txn| {
            let savepoint = txn.savepoint(None)?;
            match releases_locks {
                true => txn.scope_locks(savepoint),
                false => txn.scope_reads(savepoint),
            }
            Ok(savepoint)
        })
    }

    /// Sets a savepoint. Locks stay after a rollback to it.
    pub fn savepoint(&self, waiter: impl Waiter, name: Option<String>) -> Result<Savepoint> {
        self.edit(waiter, |txn| txn.savepoint(name))
    }

    /// Undoes the changes since a savepoint. The savepoint stays.
    pub fn rollback_to(&self, waiter: impl Waiter, savepoint: Savepoint) -> Result<()> {
        self.edit(waiter, |txn| txn.rollback_to(savepoint))
    }

    /// Removes a savepoint and all later ones. The changes stay.
    pub fn release(&self, waiter: impl Waiter, savepoint: Savepoint) -> Result<()> {
        self.edit(waiter, |txn| txn.release(savepoint))
    }

    /// As [`Transaction::rollback_to`], for the newest savepoint of this name.
    pub fn rollback_to_named(&self, waiter: impl Waiter, name: &str) -> Result<()> {
        self.edit(waiter, |txn| txn.rollback_to(txn.savepoint_named(name)?))
    }

    /// As [`Transaction::release`], for the newest savepoint of this name.
    pub fn release_named(&self, waiter: impl Waiter, name: &str) -> Result<()> {
        self.edit(waiter, |txn| txn.release(txn.savepoint_named(name)?))
    }

    /// Ends the scope of a savepoint: undoes its changes if the scope failed, then releases it.
    /// Does nothing if the scope has already ended the transaction or the savepoint.
    pub fn leave_savepoint(
        &self,
        waiter: impl Waiter,
        savepoint: Savepoint,
        failed: bool,
    ) -> Result<()> {
        if !self.is_open() {
            return Ok(());
        }
        self.edit(waiter, |txn| {
            if !txn.has_savepoint(savepoint) {
                return Ok(());
            }
            if failed {
                txn.rollback_to(savepoint)?;
            }
            txn.release(savepoint)
        })
    }

    fn edit<T>(
        &self,
        waiter: impl Waiter,
        change: impl FnOnce(&mut Txn) -> Result<T, EngineError>,
    ) -> Result<T> {
        Ok(change(waiter.lock(&self.state).open(&self.db)?)?)
    }
}
