//! Holds write buffers and commits to the memory budget of the process.

use aurora_engine::Txn;
use aurora_memory::Claim;

use crate::error::Result;
use crate::step::Waiter;
use crate::transaction::{State, Transaction};

/// A write buffer takes about so many times the bytes that it counts, with its locks and its savepoints.
const BUFFER_FACTOR: usize = 2;
/// A commit needs about so many times those bytes, for its message, its pages and its redo.
const COMMIT_FACTOR: usize = 7;
/// A commit of fewer bytes asks for no memory.
const CLAIMED_BYTES_MIN: usize = 256 << 10;

fn written_bytes(state: &State) -> usize {
    match state {
        State::Open(txn) => Txn::bytes(txn) as usize,
        State::New | State::Ended => 0,
    }
}

/// Whether the commit must call [`Transaction::claim_commit_memory`], which may block.
#[inline]
pub(super) fn has_large_commit(state: &State) -> bool {
    written_bytes(state) >= CLAIMED_BYTES_MIN
}

impl Transaction {
    /// Call it before a statement that writes. If memory is short, a large transaction waits or fails.
    #[inline]
    pub fn check_memory(&self, waiter: impl Waiter) -> Result<()> {
        if !aurora_memory::is_short() {
            return Ok(());
        }
        let held = BUFFER_FACTOR * written_bytes(&waiter.lock(&self.state));
        let room = waiter.block(|interrupt| Ok(aurora_memory::check_holder(held, interrupt)))?;
        room.or_else(|shortage| waiter.check_interrupt().and(Err(shortage.into())))
    }

    /// A commit cannot stop half-way, so it gets its memory first. Without that, the transaction ends.
    pub(super) fn claim_commit_memory(&self, waiter: impl Waiter, state: &mut State) -> Result<()> {
        let bytes = written_bytes(state);
        let (held, needed) = (BUFFER_FACTOR * bytes, COMMIT_FACTOR * bytes);
        let claim = waiter.block(|interrupt| Ok(Claim::new(held, needed, interrupt)));
        let claim = claim.and_then(|claim| Ok(claim?));
        *self.commit_memory.lock() = Some(claim.inspect_err(|_| *state = State::Ended)?);
        Ok(())
    }
}
