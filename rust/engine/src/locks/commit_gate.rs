//! The commit gate, which stops all commits without waiting for open transactions.
//!
//! The gate is a lock. A commit holds it in [`LockMode::Write`] until it has its LSN, so commits admit each other.
//! Whoever locks it in [`LockMode::Share`] waits for the running commits, and has then closed it.
//!
//! The sequencer takes the gate for a follower's commit, so that costs no message. If the gate is closed, it refuses the
//! commit. The follower then waits for the gate as for any lock, and sends the commit again.

use crate::lock_wait::LockName;
use crate::locks::table::COMMITS;
use crate::locks::{LockMode, Want};
use crate::naming::{is_listed, temporary_owner};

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
