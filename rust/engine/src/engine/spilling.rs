//! Decides when a transaction's write buffer spills to a temporary file.

use std::sync::Arc;

use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::EngineError;
use crate::spill::{Sorter, SpillQueue, SpillSpace, SpillStore, Spillable};
use crate::txn::Txn;
use crate::txn::journal::JOURNAL_BYTES_MAX;

/// A smaller buffer stays in memory even when memory is short, because a spilled commit needs more memory than this.
const CROWDING_BYTES_MIN: u64 = 512 << 10;
/// The bytes that each queued item counts toward the spill threshold. That is about eight times an item's size, so the
/// queues together stay well below the threshold.
const QUEUE_ITEM_WEIGHT: u64 = 2048;
/// A queue never spills fewer items.
const QUEUE_ITEMS_MIN: u64 = 8;

impl<V: Volume> Engine<V> {
    /// Lets transactions outgrow memory, here and in the replicas that are created from this engine later. Only the
    /// first call has an effect.
    pub fn set_spill_store(&self, store: Arc<dyn SpillStore>) {
        let _ = self.spill_store.set(store);
    }

    pub(crate) fn spill_threshold(&self) -> u64 {
        self.config.tx_spill_bytes.min(self.config.tx_bytes_max)
    }

    /// The size at which the read set of a new serializable transaction becomes coarser.
    pub(super) fn read_set_bytes_max(&self) -> u64 {
        let share = (self.config.free_memory)() as u64 / 64;
        self.spill_threshold().min(share).max(CROWDING_BYTES_MIN)
    }

    /// Creates a temporary file.
    pub(crate) fn spill_space(&self) -> Result<Arc<SpillSpace>, EngineError> {
        let store = self
            .spill_store
            .get()
            .ok_or_else(|| EngineError::TemporaryFile {
                fault: "this engine has no store for temporary files".to_owned(),
                is_full: false,
            })?;
        SpillSpace::create(
            store,
            self.spill_threshold(),
            self.config.tx_spilled_bytes_max,
        )
    }

    pub(crate) fn sorter(&self) -> Result<Sorter, EngineError> {
        self.spill_space().map(Sorter::new)
    }

    /// Whether a write buffer with this many bytes in memory must spill.
    #[inline]
    pub(crate) fn must_spill(&self, bytes: u64) -> bool {
        // The allocator's overhead about doubles the size of small changes.
        let is_full = |store: &Arc<dyn SpillStore>| {
            bytes >= self.spill_threshold() || store.is_crowded_by(2 * bytes as usize)
        };
        bytes >= self.spill_threshold().min(CROWDING_BYTES_MIN)
            && self.spill_store.get().is_some_and(is_full)
    }

    /// Spills the write buffer if it is full. Call it before a write, so that a full disk fails the write without effect.
    #[inline]
    pub(crate) fn spill_if_full(&self, txn: &mut Txn) -> Result<(), EngineError> {
        self.spill_queues_if_full(txn)?;
        let factor = 1 + u64::from(txn.writes.spills_early);
        match self.must_spill(factor * txn.memory_bytes()) {
            true => self.spill_writes(txn),
            false => Ok(()),
        }
    }

    /// Spills the journal if it is full. Call it before a step is added.
    #[inline]
    pub(crate) fn spill_journal_if_full(&self, txn: &mut Txn) -> Result<(), EngineError> {
        let bytes = txn.writes.journal.tail.len();
        let is_full = bytes >= JOURNAL_BYTES_MAX && self.spill_store.get().is_some();
        match is_full || bytes > 0 && self.must_spill(bytes as u64) {
            true => txn.writes.journal.spill(&|| self.spill_space()),
            false => Ok(()),
        }
    }

    /// Spills the queued foreign key actions and the postponed violations, if their queues are too long.
    #[inline]
    pub(crate) fn spill_queues_if_full(&self, txn: &mut Txn) -> Result<(), EngineError> {
        self.spill_queue_if_full(&mut txn.deferred.waiting)?;
        self.spill_queue_if_full(&mut txn.deferred.running_actions)?;
        self.spill_queue_if_full(&mut *txn.deferred.pending.lock())
    }

    #[inline]
    fn spill_queue_if_full(
        &self,
        queue: &mut SpillQueue<impl Spillable>,
    ) -> Result<(), EngineError> {
        let items = queue.unspilled_len() as u64;
        match items >= QUEUE_ITEMS_MIN && self.must_spill(items * QUEUE_ITEM_WEIGHT) {
            true => queue.spill(&|| self.spill_space()),
            false => Ok(()),
        }
    }

    /// Spills a transaction that is too large to commit from memory. Its last write may have been huge, or its rows may
    /// have many index entries to remove.
    pub(crate) fn spill_if_over_limits(&self, txn: &mut Txn) -> Result<(), EngineError> {
        let is_over = txn.bytes() > self.config.tx_bytes_max
            || txn.changes() as u64 > self.config.tx_records_max;
        match is_over && self.spill_store.get().is_some() {
            true => self.spill_writes(txn),
            false => Ok(()),
        }
    }

    /// Spills a transaction if the `needed` bytes for committing it from memory are not free.
    pub fn spill_unless_free(&self, txn: &mut Txn, needed: usize) -> Result<(), EngineError> {
        let is_short = txn.bytes() >= CROWDING_BYTES_MIN && needed > (self.config.free_memory)();
        match is_short && self.spill_store.get().is_some() {
            true => self.spill_writes(txn),
            false => Ok(()),
        }
    }

    /// Moves all changes that are in memory to the runs.
    #[inline(never)]
    pub fn spill_writes(&self, txn: &mut Txn) -> Result<(), EngineError> {
        txn.writes.spill(&|| self.spill_space())
    }
}
