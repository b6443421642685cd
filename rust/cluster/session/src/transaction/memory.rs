//! Holds write buffers and commits to the memory budget of the process.

use aurora_engine::Txn;
use aurora_memory::{Claim, Shortage};

use crate::error::Result;
use crate::step::Waiter;
use crate::transaction::{State, Transaction};

/// A write buffer takes about so many times the bytes that it counts, with its locks and its savepoints.
const BUFFER_FACTOR: usize = 2;
/// A commit needs about so many times those bytes, for its message, its pages and its redo.
const COMMIT_FACTOR: usize = 7;
/// A spilled commit needs about this much for its batches and its upload. Its sorts adapt to the memory that is free.
const SPILLED_COMMIT_BYTES: usize = 16 << 20;
/// A commit of fewer bytes asks for no memory.
const CLAIMED_BYTES_MIN: usize = 256 << 10;
/// A smaller buffer stays in memory even when others wait for that.
const YIELDED_BYTES_MIN: usize = 128 << 10;

fn written_bytes(state: &State) -> usize {
    match state {
        State::Open(txn) => Txn::memory_bytes(txn) as usize,
        State::New | State::Ended => 0,
    }
}

/// Whether the commit must call [`Transaction::claim_commit_memory`], which may block.
#[inline]
pub(super) fn has_large_commit(state: &State) -> bool {
    matches!(state, State::Open(txn) if txn.bytes() as usize >= CLAIMED_BYTES_MIN)
}

/// Reports a wait that an interrupt has ended as that interrupt.
fn unless_interrupted<T>(waiter: impl Waiter, room: Result<T, Shortage>) -> Result<T> {
    room.or_else(|shortage| waiter.check_interrupt().and(Err(shortage.into())))
}

impl Transaction {
    /// Call it before a statement that writes. If memory is short, a large transaction spills, or else waits.
    #[inline]
    pub fn check_memory(&self, waiter: impl Waiter) -> Result<()> {
        if !aurora_memory::is_short() {
            return Ok(());
        }
        let state = &mut *waiter.lock(&self.state);
        let room = waiter.block(|interrupt| {
            self.spill_if_large(state);
            let held = BUFFER_FACTOR * written_bytes(state);
            Ok(aurora_memory::check_holder(held, interrupt))
        });
        unless_interrupted(waiter, room?)
    }

    /// Call it between statements. If other work waits for memory, a large transaction spills. Returns whether it is
    /// still large.
    #[inline]
    pub fn yield_memory(&self) -> bool {
        let Some(mut state) = self.state.try_lock() else {
            return false;
        };
        if aurora_memory::is_awaited() {
            self.spill_if_large(&mut state);
        }
        written_bytes(&state) >= YIELDED_BYTES_MIN
    }

    fn spill_if_large(&self, state: &mut State) {
        if written_bytes(state) >= YIELDED_BYTES_MIN
            && let (Ok(cluster), Ok(txn)) = (self.db.cluster(), state.open(&self.db))
        {
            // A spill that fails loses nothing, and the transaction can go on in memory.
            let _ = cluster.engine().spill_writes(txn);
        }
    }

    /// A commit cannot stop half-way, so it gets its memory first. Without that, the transaction ends.
    pub(super) fn claim_commit_memory(&self, waiter: impl Waiter, state: &mut State) -> Result<()> {
        // This commit would wait too, and a crowd of them would keep the budget full with their buffers.
        if aurora_memory::is_awaited() || aurora_memory::is_short() {
            waiter.block(|_| {
                self.spill_if_large(state);
                Ok(())
            })?;
        }
        let (engine, txn) = (self.db.cluster()?.engine(), state.open(&self.db)?);
        let claim = waiter.block(|interrupt| {
            let mut needed = COMMIT_FACTOR * txn.bytes() as usize;
            engine.spill_unless_free(txn, needed)?;
            if txn.is_spilled() {
                needed = needed.min(SPILLED_COMMIT_BYTES);
            }
            Ok(Claim::new(
                BUFFER_FACTOR * txn.memory_bytes() as usize,
                needed,
                interrupt,
            ))
        });
        let claim = claim.and_then(|claim| unless_interrupted(waiter, claim));
        *self.commit_memory.lock() = Some(claim.inspect_err(|_| *state = State::Ended)?);
        Ok(())
    }
}
