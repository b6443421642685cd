//! A transaction's part in keeping readers out: it notes its own reads, or closes a table to those of others.

use aurora_page::Lsn;

use super::closings::{ReaderAction, closing_lock};
use super::readers::{ReadReport, read_mode};
use super::set::TxnLockSet;
use super::spec::{LockId, table_lock};
use super::{Acquisition, LockWaitPolicy, Locks};
use crate::error::Stop;
use crate::lock_wait::{LockName, TxnId};

impl TxnLockSet {
    /// Locks tables for reading. `newest` gives the LSN of the latest commit.
    #[inline]
    pub fn lock_reads(
        &mut self,
        mut names: &[String],
        keeps_snapshot: bool,
        policy: LockWaitPolicy,
        newest: impl Fn() -> Lsn,
    ) -> Result<(), Stop> {
        self.has_reads = true;
        let lock = |name: &String| table_lock(name, read_mode(keeps_snapshot));
        while let Some(at) = self.locks.readers.note(
            (self.txn, self.context, keeps_snapshot),
            names.iter().map(|name| lock(name).lock_id),
            self.awaited_read,
        ) {
            let spec = lock(&names[at]);
            self.awaited_read = Some(spec.lock_id);
            let taken = self.take(spec, policy, || LockName::of_table(&names[at]))?;
            self.awaited_read = None;
            let readers = &self.locks.readers;
            readers.note_locked(self.txn, spec.lock_id, self.context.scope);
            // The table may stay closed for the next request in its queue.
            if taken == Acquisition::Acquired && readers.is_closed(spec.lock_id) {
                readers.note_reopened(newest());
            }
            names = &names[at + 1..];
        }
        Ok(())
    }

    /// Whether the transaction has called [`TxnLockSet::lock_reads`].
    #[inline]
    pub fn has_reads(&self) -> bool {
        self.has_reads
    }

    /// Ends the reads since the savepoint `scope`, or all if it is 0.
    #[inline]
    pub fn end_reads(&mut self, scope: u64) {
        if !self.has_reads {
            return;
        }
        (self.has_reads, self.awaited_read) = (scope > 0, None);
        if self.locks.readers.end(self.txn, scope) {
            match &self.locks.forwarded {
                Some(forwarded) => forwarded.tell_of_readers(|| ReaderAction::End(self.txn, scope)),
                None => self
                    .locks
                    .change_table(|table, _, woken| table.end_reads(self.txn, scope, woken)),
            }
        }
    }

    /// Lets deadlock detection follow the transaction's reads to the other waits of its lock group.
    pub(super) fn add_reads_to_group(&self, group: TxnId) {
        if self.has_reads
            && self.locks.readers.join_group(self.txn, group)
            && let Some(forwarded) = &self.locks.forwarded
        {
            let report = ReadReport {
                txn: self.txn,
                group: Some(group),
                keeps_snapshot: false,
                reads: Vec::new(),
            };
            forwarded.tell_of_readers(|| ReaderAction::Report(0, vec![report]));
        }
    }

    /// Closes a table, in the process that has the lock table. It never waits.
    #[cold]
    pub(super) fn close_table(&mut self, lock_id: LockId) -> Acquisition {
        let (txn, spec) = (self.txn, closing_lock(lock_id));
        if self.locks.table.lock().holds(txn, spec) {
            return Acquisition::AlreadyHeld;
        }
        self.grants.push(spec, self.context.scope);
        let granted = &self.grants.0[self.grants.0.len() - 1..];
        self.locks.change_table(|table, newest, woken| {
            table.grant(txn, spec);
            table.update_closings(granted, (&self.locks.readers, newest), woken);
        });
        Acquisition::Acquired
    }
}

impl Locks {
    /// In a follower that has reached a sequencer: asks for its closed tables if the follower `is_writer`. Otherwise its
    /// reads take no locks.
    pub fn restart_readers(&self, is_writer: bool) {
        let Some(forwarded) = &self.forwarded else {
            return;
        };
        self.readers.restart(!is_writer);
        forwarded.tell_of_readers(|| match is_writer {
            true => ReaderAction::Listen,
            false => ReaderAction::Leave,
        });
    }

    /// In a follower: takes the list of closed tables, and reports the reads of them.
    pub fn report_reads(&self, version: u64, closed: &[LockId], newest: Lsn) {
        if let Some(forwarded) = &self.forwarded {
            let reads = || self.readers.report(version, closed, newest);
            forwarded.tell_of_readers(|| ReaderAction::Report(version, reads()));
        }
    }
}
