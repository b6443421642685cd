//! The rows of one call that wait to be written. They spill if they are too many for one batch.

use std::sync::Arc;

use aurora_page::Value;
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::EngineError;
use crate::schema::table::Table;
use crate::spill::{SpillQueue, Spillable};
use crate::txn::value_weight;
use crate::write::batch::NewRows;

/// The size of the parts in which spilled rows are stored and written.
const PART_BYTES: usize = 1 << 20;
/// The memory of a row, apart from its values.
const ROW_OVERHEAD_BYTES: usize = 128;

/// A row's values, and the columns that it leaves unchanged if it replaces a row.
type QueuedRow = (Vec<Value>, Vec<u16>);

impl Spillable for QueuedRow {
    type Stored = QueuedRow;

    fn store(&self, _: &mut dyn FnMut(&Arc<Table>) -> usize) -> QueuedRow {
        self.clone()
    }

    fn load(stored: QueuedRow, _: &[Arc<Table>]) -> QueuedRow {
        stored
    }
}

/// Unchecked rows that follow those of a [`NewRows`].
#[derive(Default)]
pub struct QueuedRows {
    rows: SpillQueue<QueuedRow>,
    /// The size of the rows that were added since the last spill.
    bytes: usize,
    is_spilled: bool,
}

impl QueuedRows {
    /// The number of rows.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether there are no rows.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Whether the rows must be written in several batches.
    pub fn is_spilled(&self) -> bool {
        self.is_spilled
    }

    /// Whether `batch` must be written before it takes more of these rows.
    pub fn has_filled(&self, batch: &NewRows) -> bool {
        self.is_spilled && batch.bytes() + batch.len() * ROW_OVERHEAD_BYTES >= PART_BYTES
    }

    /// Adds a row.
    pub fn push(&mut self, row: QueuedRow) {
        self.bytes += row.0.iter().map(value_weight).sum::<usize>();
        self.rows.push_back(row);
    }

    /// The first row.
    pub fn front(&mut self) -> Result<Option<&mut QueuedRow>, EngineError> {
        self.rows.front()
    }

    /// Removes and returns the first row.
    pub fn pop_front(&mut self) -> Result<Option<QueuedRow>, EngineError> {
        self.rows.pop_front()
    }
}

impl<V: Volume> Engine<V> {
    /// Moves all rows to the file of `queued` once `batch` and `queued` together are too large. Call it after adding a
    /// row to either. It does nothing if temporary files are in memory, so the limits of a batch apply there.
    #[inline]
    pub fn spill_rows_if_full(
        &self,
        batch: &mut NewRows,
        queued: &mut QueuedRows,
    ) -> Result<(), EngineError> {
        let (count, bytes) = (
            batch.len() + queued.rows.unspilled_len(),
            batch.bytes() + queued.bytes,
        );
        let memory = bytes + count * ROW_OVERHEAD_BYTES;
        if memory < PART_BYTES {
            return Ok(());
        }
        if queued.is_spilled {
            queued.bytes = 0;
            return queued.rows.spill(&|| self.spill_space());
        }
        // Leave half of the limit for the next row.
        let is_large = count as u64 >= self.config.tx_records_max
            || bytes as u64 >= self.config.tx_bytes_max / 2;
        match self.spill_store.get() {
            Some(store)
                if (is_large || store.is_crowded_by(2 * memory)) && !store.is_in_memory() =>
            {
                self.spill_all_rows(batch, queued)
            }
            _ => Ok(()),
        }
    }

    #[cold]
    fn spill_all_rows(
        &self,
        batch: &mut NewRows,
        queued: &mut QueuedRows,
    ) -> Result<(), EngineError> {
        let mut later = std::mem::take(queued);
        queued.is_spilled = true;
        let earlier = batch
            .take_values()
            .map(|row| row.map(|row| (row, Vec::new())));
        for row in earlier.chain(std::iter::from_fn(|| later.pop_front().transpose())) {
            queued.push(row?);
            self.spill_rows_if_full(batch, queued)?;
        }
        Ok(())
    }
}
