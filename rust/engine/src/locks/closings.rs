//! The lock table's side of keeping readers out. `readers` has the side of each process.
//!
//! A request for [`LockMode::AccessExclusive`] or [`LockMode::Redefine`] takes three steps:
//!
//! 1. It takes [`LockMode::Closing`], which conflicts with nothing. A table is *closed* while anyone has one of these modes.
//! 2. Each *listener*, a follower that accepts writes, gets the list of closed tables. It reports its reads of them, which
//!    become ordinary locks. The request waits at a gate for the last report.
//! 3. It joins the table's queue as any other request does, so timeouts and deadlock detection need nothing special.

use std::collections::BTreeMap;

use aurora_page::Lsn;
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use super::mode::LockMode;
use super::readers::{ReadReport, Readers, read_mode};
use super::spec::{Grant, Grants, LockId, LockSpec, Target};
use super::table::LockTable;
use crate::lock_wait::TxnId;

/// What a follower tells the sequencer about its readers. None of it has a reply of its own.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ReaderAction {
    /// Asks for the list of closed tables, now and after each change.
    Listen,
    /// Says that the follower's reads take no locks.
    Leave,
    /// Reports reads. With those sent before, they are all reads of the tables in this version of the list.
    Report(u64, Vec<ReadReport>),
    /// Ends a transaction's reads since a savepoint, or all if the scope is 0.
    End(TxnId, u64),
}

#[derive(Default)]
pub(super) struct Closings {
    /// Counts the changes of `closed`.
    version: u64,
    /// The closed tables, each with the version in which it closed.
    closed: BTreeMap<LockId, u64>,
    /// The last version that each listener has reported on.
    listeners: BTreeMap<u32, u64>,
    /// The reported reads, with their scopes.
    reads: FxHashMap<TxnId, Vec<(LockSpec, u64)>>,
    /// Set once the readers of this process go by another table.
    has_lost_readers: bool,
}

/// The request that closes a table.
pub(super) fn closing_lock(lock_id: LockId) -> LockSpec {
    LockSpec {
        lock_id,
        mode: LockMode::Closing,
        target: Target::Table,
    }
}

fn read_lock(lock_id: LockId, keeps_snapshot: bool) -> LockSpec {
    LockSpec {
        mode: read_mode(keeps_snapshot),
        ..closing_lock(lock_id)
    }
}

impl LockTable {
    /// Closes or opens the tables of these grants, which were just made or released. `readers` are those of this process.
    #[inline]
    pub(super) fn update_closings(
        &mut self,
        grants: &[Grant],
        readers: (&Readers, Lsn),
        woken: &mut Vec<TxnId>,
    ) {
        let version = self.closings.version;
        for grant in grants.iter().filter(|grant| grant.mode.closes_table()) {
            self.update_closing(grant.lock_id);
        }
        if self.closings.version != version {
            self.inform_readers(readers, woken);
            woken.extend(self.closings.listeners.keys().map(|of| TxnId::base_of(*of)));
        }
    }

    /// Tells the readers of this process which tables are closed, and turns their reads of those into locks.
    pub(super) fn inform_readers(
        &mut self,
        (readers, newest): (&Readers, Lsn),
        woken: &mut Vec<TxnId>,
    ) {
        if !self.closings.has_lost_readers {
            let (version, closed) = self.closed_tables();
            self.hold_reads(readers.report(version, &closed, newest), woken);
        }
    }

    /// Ends [`LockTable::inform_readers`], because this process is about to follow another sequencer.
    pub(super) fn forget_readers(&mut self) {
        self.closings.has_lost_readers = true;
    }

    fn update_closing(&mut self, lock_id: LockId) {
        let mut holders = self.possible_holders(closing_lock(lock_id));
        let is_closed = holders.any(|holder| holder.modes.closes_table());
        drop(holders);
        let closings = &mut self.closings;
        if is_closed != closings.closed.contains_key(&lock_id) {
            closings.version += 1;
            match is_closed {
                true => closings.closed.insert(lock_id, closings.version),
                false => closings.closed.remove(&lock_id),
            };
        }
    }

    /// The sorted list of closed tables, with its version.
    pub fn closed_tables(&self) -> (u64, Vec<LockId>) {
        let Closings {
            version, closed, ..
        } = &self.closings;
        (*version, closed.keys().copied().collect())
    }

    /// Whether a listener has yet to report its reads of a closed table.
    pub(super) fn lacks_reads_of(&self, lock_id: LockId) -> bool {
        let Closings {
            closed, listeners, ..
        } = &self.closings;
        (closed.get(&lock_id)).is_some_and(|since| listeners.values().any(|seen| seen < since))
    }

    /// Turns reads into locks.
    pub(super) fn hold_reads(&mut self, reports: Vec<ReadReport>, woken: &mut Vec<TxnId>) {
        for report in reports {
            let txn = report.txn;
            self.groups.extend(report.group.map(|group| (txn, group)));
            let locked = |(lock_id, scope)| (read_lock(lock_id, report.keeps_snapshot), scope);
            let reads = Vec::from_iter(report.reads.into_iter().map(locked));
            for (spec, _) in &reads {
                self.grant(txn, *spec);
            }
            let held = self.closings.reads.entry(txn).or_default();
            held.extend(reads);
            // This can close a cycle through a request that is queued already. Such a request asks again, and finds it.
            let queues = held
                .iter()
                .filter_map(|(spec, _)| self.locks.get(&spec.lock_id));
            let blocked: Vec<TxnId> = (queues.flat_map(|lock| &lock.queue))
                .filter(|waiter| waiter.mode.awaits_readers())
                .map(|waiter| waiter.txn)
                .collect();
            for waiter in blocked {
                self.cancel_wait(waiter, woken);
                woken.push(waiter);
            }
        }
    }

    /// Releases the reported reads of a transaction since the savepoint `scope`, or all if it is 0.
    pub(super) fn end_reads(&mut self, txn: TxnId, scope: u64, woken: &mut Vec<TxnId>) {
        let Some(reads) = self.closings.reads.get_mut(&txn) else {
            return;
        };
        let mut ended = Grants::default();
        for (spec, scope) in reads.extract_if(.., |(_, own)| *own >= scope) {
            ended.push(spec, scope);
        }
        if reads.is_empty() {
            self.closings.reads.remove(&txn);
        }
        if scope == 0 {
            self.groups.remove(&txn);
        }
        self.release(txn, &ended.0, woken);
    }

    /// Serves a follower's message. A listener is woken, under its base id, when it should be sent the list.
    pub fn serve_readers(&mut self, follower: u32, action: ReaderAction, woken: &mut Vec<TxnId>) {
        match action {
            ReaderAction::Listen => {
                self.closings.listeners.insert(follower, 0);
                woken.push(TxnId::base_of(follower));
            }
            ReaderAction::Leave => self.remove_listener(follower, woken),
            ReaderAction::Report(version, mut reports) => {
                let Some(seen) = self.closings.listeners.get_mut(&follower) else {
                    return;
                };
                *seen = version.max(*seen);
                reports.retain(|report| report.txn.follower() == follower);
                self.hold_reads(reports, woken);
                self.admit_gate_waiters(woken);
            }
            ReaderAction::End(txn, scope) if txn.follower() == follower => {
                self.end_reads(txn, scope, woken)
            }
            ReaderAction::End(..) => {}
        }
    }

    /// Whether a read of the follower has become a lock.
    pub fn has_reads_of(&self, follower: u32) -> bool {
        (self.closings.reads.keys()).any(|txn| txn.follower() == follower)
    }

    /// Forgets a listener and its reads.
    fn remove_listener(&mut self, follower: u32, woken: &mut Vec<TxnId>) {
        self.closings.listeners.remove(&follower);
        let readers = self.closings.reads.keys().copied();
        for txn in Vec::from_iter(readers.filter(|txn| txn.follower() == follower)) {
            self.end_reads(txn, 0, woken);
        }
        self.admit_gate_waiters(woken);
    }
}
