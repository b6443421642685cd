//! The commit gate, which stops all commits without waiting for open transactions.
//!
//! The gate is a lock. A commit holds it in [`LockMode::Write`] until it has its LSN, so commits admit each other.
//! Whoever locks it in [`LockMode::Share`] waits for the running commits, and has then closed it.
//!
//! The sequencer takes the gate for a follower's commit, so that costs no message. If the gate is closed, it refuses the
//! commit. The follower then waits for the gate as for any lock, and sends the commit again.

use crate::catalog::naming::{is_listed, is_replicated, temporary_owner};
use crate::error::Attempt;
use crate::lock_wait::LockName;
use crate::locks::table::COMMITS;
use crate::locks::{LockMode, LockWaiting, Want};
use crate::txn::Txn;

/// While somebody has a shared lock on the table of this name, no transaction commits a change that the change log would
/// have. A transaction also waits before it locks a further row or table to write it.
pub const COMMIT_GATE: &str = "aurora.internal.commit_gate";

/// What a commit holds.
pub(crate) const PASSAGE: Want = Want {
    place: COMMITS,
    mode: LockMode::Write,
};

/// Whether a closed gate keeps a writer from this lock. Advisory locks and temporary tables stay usable.
pub(super) fn stops(lock: &LockName) -> bool {
    is_listed(&lock.table) && temporary_owner(&lock.table).is_none()
}

impl Txn {
    /// Keeps the gate open until the transaction ends, if its commit needs that.
    pub(crate) fn pass_commit_gate(&mut self, waiting: LockWaiting) -> Attempt<()> {
        let drafted =
            (self.writes.drafts.iter()).flat_map(|draft| draft.base.iter().chain(&draft.table));
        if !(self.writes.tables().chain(drafted))
            .any(|table| table.index_of.is_none() && is_replicated(&table.name))
        {
            return Ok(());
        }
        let name = || LockName {
            table: COMMIT_GATE.to_owned(),
            key: String::new(),
        };
        self.locks.take(PASSAGE, waiting, name).map(drop)
    }
}
