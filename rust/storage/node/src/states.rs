//! Writes the states of a node's copies: in the order in which they were taken, and before any answer that rests on
//! them.
//!
//! The states are taken under the host's lock and written without it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::Lsn;
use aurora_proto::CopyState;
use aurora_store::{Flush, Frozen, NodeStore, StoreError, flush_together};
use parking_lot::Mutex;

/// Numbers the writes of one node's states.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    taken: u64,
    written: Arc<Written>,
}

#[derive(Debug, Default)]
struct Written {
    writing: Mutex<()>,
    /// The newest turn whose states are on disk.
    turn: AtomicU64,
}

impl Turns {
    /// The first turn whose states have all changes so far.
    pub(crate) fn next(&self) -> u64 {
        self.taken + 1
    }

    pub(crate) fn is_written(&self, turn: u64) -> bool {
        self.written.turn.load(Ordering::Acquire) >= turn
    }

    pub(crate) fn take(
        &mut self,
        store: Arc<NodeStore>,
        copies: Vec<CopyState>,
        oldest_tracked_lsn: Option<Lsn>,
    ) -> States {
        self.taken += 1;
        States {
            store,
            copies,
            oldest_tracked_lsn,
            turn: self.taken,
            written: Arc::clone(&self.written),
        }
    }
}

/// The states of a node's copies at one moment.
#[derive(Debug)]
pub struct States {
    store: Arc<NodeStore>,
    copies: Vec<CopyState>,
    /// The oldest record whose link a copy needs at a restart.
    oldest_tracked_lsn: Option<Lsn>,
    turn: u64,
    written: Arc<Written>,
}

impl States {
    /// Writes them without flushing any record, unless later states are on disk. No copy may still get a record at or
    /// below `closed`.
    pub fn write(&self, closed: Lsn) -> Result<(), StoreError> {
        let _writing = self.written.writing.lock();
        if !self.is_superseded() {
            let quiet = self
                .oldest_tracked_lsn
                .map_or(closed, |lsn| lsn.prev().min(closed));
            self.store.write_states(&self.copies, quiet)?;
            self.note_written();
        }
        Ok(())
    }

    /// Adds the records that the store has only in memory. The host must still be locked.
    pub fn with_memory(self) -> FrozenNode {
        FrozenNode {
            memory: self.store.freeze(),
            states: self,
        }
    }

    fn is_superseded(&self) -> bool {
        self.written.turn.load(Ordering::Acquire) > self.turn
    }

    fn note_written(&self) {
        self.written.turn.fetch_max(self.turn, Ordering::AcqRel);
    }
}

/// What a node had in memory at one moment.
#[derive(Debug)]
pub struct FrozenNode {
    states: States,
    memory: Frozen,
}

impl FrozenNode {
    /// [`write_layers`] for this node alone.
    pub fn write(self) -> Result<u64, StoreError> {
        write_layers(&[self]).into_iter().sum()
    }
}

/// Writes the records of some nodes to layers, and then their states. Returns the bytes of each. The nodes must ascend.
pub(crate) fn write_layers(nodes: &[FrozenNode]) -> Vec<Result<u64, StoreError>> {
    let all = || nodes.iter().map(|node| &node.states);
    let _writing: Vec<_> = all().map(|it| it.written.writing.lock()).collect();
    let later: Vec<_> = all()
        .map(|it| it.is_superseded().then(|| it.store.states()))
        .collect();
    let flushes: Vec<_> = (nodes.iter().zip(&later))
        .map(|(FrozenNode { states, memory }, later)| Flush {
            store: &states.store,
            frozen: memory.clone(),
            states: later.as_ref().unwrap_or(&states.copies),
            // It is not known which links the later states need.
            oldest_tracked_lsn: later
                .as_ref()
                .map_or(states.oldest_tracked_lsn, |_| Some(Lsn(1))),
        })
        .collect();
    let written = flush_together(&flushes).into_iter().zip(all());
    written
        .map(|(bytes, states)| bytes.inspect(|_| states.note_written()))
        .collect()
}
