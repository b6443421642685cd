//! The table locks that a statement takes before its snapshot, so that it sees the writes of a holder that it waits for.

use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::lock_wait::LockName;
use crate::locks::{Acquisition, LockMode, LockWaitPolicy, WRITERS_ENTRY, announcement_lock};
use crate::txn::{Isolation, Txn};

impl<V: Volume> Engine<V> {
    /// Keeps [`LockMode::AccessExclusive`] off these tables until the transaction ends, and waits for anyone who has
    /// that lock. At READ COMMITTED, the same holds for [`LockMode::Redefine`] if the reader `minds_schema_changes`.
    /// It sends no message unless someone has or wants such a lock, and does nothing on a replica.
    ///
    /// Returns whether the transaction is at READ COMMITTED, and its snapshot may lack what such a holder has written.
    /// The next [`Engine::begin_statement`] sees that.
    #[inline]
    pub fn lock_for_reading(
        &self,
        txn: &mut Txn,
        tables: &[String],
        minds_schema_changes: bool,
        waiting: LockWaitPolicy,
    ) -> Attempt<bool> {
        if !self.is_writer() || self.locks.readers.is_off() || txn.has_ended_reads {
            return Ok(false);
        }
        let keeps_snapshot = txn.isolation != Isolation::ReadCommitted;
        let admits_changes = keeps_snapshot || !minds_schema_changes;
        (txn.locks).lock_reads(tables, admits_changes, waiting, || self.published())?;
        match keeps_snapshot {
            true => Ok(false),
            false => self.lacks_holders_commit(txn),
        }
    }

    /// Whether the snapshot may lack the commit of a transaction that has kept readers out. Waits until a new one has it.
    #[inline]
    fn lacks_holders_commit(&self, txn: &Txn) -> Attempt<bool> {
        let needed = self.locks.readers.reopened();
        if needed <= txn.snapshot() {
            return Ok(false);
        }
        // A failover may have discarded that LSN.
        let needed = needed.min(self.published());
        // A commit releases its locks before it is durable, and a transaction that only reads sees no more than that.
        match txn.writable || needed <= self.readable() {
            true => Ok(needed > txn.snapshot()),
            false => Err(Stop::WaitLsn(needed)),
        }
    }

    /// Moves the snapshot of a transaction that has only locked tables to the newest state, whatever its isolation level.
    pub fn renew_snapshot(&self, txn: &mut Txn) -> Attempt<()> {
        if self.is_writer() {
            self.lacks_holders_commit(txn)?;
        }
        self.refresh_snapshot(txn);
        Ok(())
    }

    /// Takes a table lock without advancing the snapshot, and returns whether the lock is new.
    pub fn hold_table_as(&self, txn: &mut Txn, name: &str, mode: LockMode) -> Attempt<bool> {
        // The follower of a read-only handle has no id, and must send no request. Its caller refuses the write.
        if self
            .locks
            .forwarded
            .as_ref()
            .is_some_and(|own| own.follower == 0)
        {
            return Ok(false);
        }
        let taken = self.take_table_lock(txn, name, mode, LockWaitPolicy::Wait)?;
        Ok(taken == Acquisition::Acquired)
    }

    /// Tells all writers that the transaction keeps them out of a table, or is about to. It lasts as a lock does, and blocks
    /// nobody.
    pub fn announce_table_lock(&self, txn: &mut Txn, name: &str) -> Attempt<()> {
        let (spec, name) = (announcement_lock(name), || LockName::of_table(name));
        txn.locks.take(spec, LockWaitPolicy::Wait, name).map(drop)
    }

    /// The mode in which a transaction must lock [`WRITERS_ENTRY`] before its next statement, if in any.
    #[inline]
    pub fn entry_mode(&self, txn: &Txn) -> Option<LockMode> {
        let mode = match txn.locks.has_reads() {
            true => LockMode::RowShare,
            false => LockMode::Write,
        };
        (txn.writable && self.is_table_lock_announced(WRITERS_ENTRY)).then_some(mode)
    }

    /// Whether this process has heard of an [`Engine::announce_table_lock`] that still holds.
    #[inline]
    pub fn is_table_lock_announced(&self, name: &str) -> bool {
        (self.locks.readers).is_closed(announcement_lock(name).lock_id)
    }

    /// Makes a follower's reads count for the table locks of the sequencer that it has just reached, if it `is_writer`.
    pub fn restart_readers(&self, is_writer: bool) {
        self.locks.restart_readers(is_writer);
    }
}

impl Txn {
    /// Releases the locks of [`Engine::lock_for_reading`], of a transaction that only reads. Its snapshot stays
    /// readable, and later reads take no locks.
    pub fn end_reads(&mut self) {
        if !self.writable {
            self.locks.release();
            self.has_ended_reads = true;
        }
    }
}
