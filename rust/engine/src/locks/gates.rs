//! Two locks that stop all writers: the commit gate and the writers' gate.
//!
//! The commit gate stops all commits without waiting for open transactions. Each commit holds it in [`LockMode::Write`]
//! until it has its LSN, and that mode is compatible with itself. To close the gate, a session locks it in
//! [`LockMode::Share`], which waits for the running commits and blocks new ones.
//!
//! When one engine (a follower) forwards a commit to the engine that owns the lock table (the sequencer), the sequencer
//! takes the gate on its behalf, which saves a message. If the gate is closed, it refuses the commit. The follower then
//! waits for the gate as for any lock, and sends the commit again.

use super::mode::LockMode;
use super::spec::{LockId, LockSpec, Target};
use super::table::{LockTable, RequestOutcome, Wait};
use crate::lock_wait::{LockName, TxnId};
use crate::naming::{is_listed, temporary_owner};

/// The table name of the commit gate. While it is locked in share mode, no transaction commits a change to a replicated
/// table. Transactions also wait before they take another write lock.
pub const COMMIT_GATE: &str = "aurora.internal.commit_gate";

/// The table name of the writers' gate. While it is locked, a transaction that holds no locks waits before it writes.
/// Other transactions continue, so all tables soon become free, and no writer deadlocks with a session that locks many
/// tables.
pub const WRITERS_GATE: &str = "aurora.internal.writers_gate";

/// The table name that a session announces before it closes the writers' gate, if it also waits for readers. A transaction
/// that waited at the gate after a read would hold that session up. So each now passes the gate by locking this name:
/// before its first read, or else without waiting.
pub const WRITERS_ENTRY: &str = "aurora.internal.writers_entry";

pub(super) const WRITERS_GATE_ID: LockId = LockId::MAX;
pub(super) const COMMIT_GATE_ID: LockId = LockId::MAX - 1;
/// The gate at which a request waits until all reads of its table are known (`closings`). Nobody holds it.
pub(super) const READS_GATE_ID: LockId = LockId::MAX - 2;

/// The lock that a commit holds on the gate.
pub(crate) const COMMIT_GATE_LOCK: LockSpec = LockSpec {
    lock_id: COMMIT_GATE_ID,
    mode: LockMode::Write,
    target: Target::Table,
};

/// Whether a writer must wait for this lock while the commit gate is closed. Advisory locks and temporary tables are
/// exempt.
pub(super) fn is_behind_commit_gate(lock: &LockName) -> bool {
    is_listed(&lock.table) && temporary_owner(&lock.table).is_none()
}

impl LockTable {
    #[inline]
    pub(super) fn is_commit_gate_closed(&self) -> bool {
        let gate = self.locks.get(&COMMIT_GATE_ID);
        gate.and_then(|gate| gate.holders.first())
            .is_some_and(|holder| holder.modes.contains(LockMode::Share))
    }

    /// Whether this is a writer's new request while the commit gate is closed.
    #[inline]
    pub(super) fn commit_gate_blocks(&self, txn: TxnId, spec: LockSpec) -> bool {
        self.is_commit_gate_closed()
            && !spec.mode.only_reads()
            && self.is_outside(COMMIT_GATE_ID, txn, spec)
    }

    /// Whether the writers' gate blocks this request from a transaction that holds no other lock.
    #[inline]
    pub(super) fn writers_gate_blocks(&self, txn: TxnId, spec: LockSpec) -> bool {
        spec.mode == LockMode::Write
            && spec.lock_id != COMMIT_GATE_ID
            && self.is_held(WRITERS_GATE_ID)
            && self.is_outside(WRITERS_GATE_ID, txn, spec)
    }

    /// Whether the request has yet to pass the gate: it is neither granted nor queued elsewhere.
    fn is_outside(&self, gate: LockId, txn: TxnId, spec: LockSpec) -> bool {
        !self.holds(txn, spec)
            && self
                .waits
                .get(&txn)
                .is_none_or(|wait| wait.gate == Some(gate))
    }

    /// Queues a request at a gate, or reports it as busy if `name` is `None`. This cannot deadlock: a transaction at
    /// the writers' gate holds no lock, and the holder of the commit gate waits for none.
    pub(super) fn wait_at_gate(
        &mut self,
        gate: LockId,
        txn: TxnId,
        spec: LockSpec,
        name: Option<&dyn Fn() -> LockName>,
    ) -> RequestOutcome {
        let Some(name) = name else {
            return RequestOutcome::Busy(self.gate_holder(gate).unwrap_or(txn));
        };
        if !self.is_waiting(txn) {
            self.waits.insert(
                txn,
                Wait {
                    spec,
                    name: name(),
                    gate: Some(gate),
                },
            );
            self.gate_waiters.push(txn);
        }
        RequestOutcome::Queued
    }

    pub(super) fn gate_holder(&self, gate: LockId) -> Option<TxnId> {
        Some(self.locks.get(&gate)?.holders.first()?.txn)
    }

    /// Ends the waits at the gates that are open. A request that waited at the writers' gate is submitted. A
    /// transaction that waited at another gate is woken without a lock, and asks again.
    pub(super) fn admit_gate_waiters(&mut self, woken: &mut Vec<TxnId>) {
        for txn in std::mem::take(&mut self.gate_waiters) {
            let Some(wait) = self.waits.remove(&txn) else {
                continue;
            };
            let is_closed = match wait.gate {
                Some(COMMIT_GATE_ID) => self.is_commit_gate_closed(),
                Some(READS_GATE_ID) => self.lacks_reads_of(wait.spec.lock_id),
                _ => self.is_held(WRITERS_GATE_ID),
            };
            if is_closed {
                self.waits.insert(txn, wait);
                self.gate_waiters.push(txn);
            } else if wait.gate != Some(WRITERS_GATE_ID)
                || self.request(txn, wait.spec, Some(&|| wait.name.clone()), woken)
                    != RequestOutcome::Queued
            {
                woken.push(txn);
            }
        }
    }
}
