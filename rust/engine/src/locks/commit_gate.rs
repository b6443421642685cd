//! The commit gate, which stops all commits without waiting for open transactions.
//!
//! The gate is an ordinary lock. Each commit holds it in [`LockMode::Write`] until it has its LSN, and that mode is
//! compatible with itself. To close the gate, a session locks it in [`LockMode::Share`], which waits for the running
//! commits and blocks new ones.
//!
//! When one engine (a follower) forwards a commit to the engine that owns the lock table (the sequencer), the sequencer
//! takes the gate on its behalf, which saves a message. If the gate is closed, it refuses the commit. The follower then
//! waits for the gate as for any lock, and sends the commit again.

use crate::lock_wait::LockName;
use crate::locks::table::COMMIT_GATE_ID;
use crate::locks::{LockMode, LockSpec};
use crate::naming::{is_listed, temporary_owner};

/// The table name of the commit gate. While it is locked in share mode, no transaction commits a change to a replicated
/// table. Transactions also wait before they take another write lock.
pub const COMMIT_GATE: &str = "aurora.internal.commit_gate";

/// The lock that a commit holds on the gate.
pub(crate) const COMMIT_GATE_LOCK: LockSpec = LockSpec {
    lock_id: COMMIT_GATE_ID,
    mode: LockMode::Write,
};

/// Whether a writer must wait for this lock while the gate is closed. Advisory locks and temporary tables are exempt.
pub(super) fn stops(lock: &LockName) -> bool {
    is_listed(&lock.table) && temporary_owner(&lock.table).is_none()
}
