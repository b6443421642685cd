//! Sizes Arrow record batches, so that the batches of all concurrent scans fit in the memory budget.

use arrow_array::RecordBatch;
use aurora_page::Schema;

/// The maximum rows per batch, which is enough to amortize the consumer's overhead per batch.
const ROWS_MAX: usize = 64 << 10;
/// The most bytes in a column of varying length. Values in overflow pages may be long.
const VAR_BYTES_MAX: usize = 32 << 20;
/// The size of the widest value of fixed length.
const VALUE_BYTES: usize = 16;

/// The size limits of one batch. A batch always accepts its first row, however large.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchSize {
    /// The maximum number of rows.
    pub rows: usize,
    /// The most bytes in each column of varying length.
    pub var_bytes: usize,
}

impl BatchSize {
    /// The minimum memory budget of a batch. Smaller batches would save little memory and be much slower.
    const BYTES_MIN: usize = 32 << 10;

    /// Returns the limits that keep a batch with these columns within about `bytes`.
    pub fn within(schema: &Schema, bytes: usize) -> BatchSize {
        // Round down to a power of two, so that the size rarely changes and the allocator can reuse earlier buffers.
        let half = (1_usize << bytes.max(BatchSize::BYTES_MIN).ilog2()) / 2;
        let columns = schema.columns();
        let varying = columns
            .iter()
            .filter(|it| it.data_type.fixed_width().is_none());
        BatchSize {
            rows: (half / VALUE_BYTES / columns.len().max(1)).clamp(1, ROWS_MAX),
            var_bytes: (half / varying.count().max(1)).min(VAR_BYTES_MAX),
        }
    }

    /// Estimates how many leaves fill three quarters of a batch, given that `leaves` leaves produced `batches`.
    pub(crate) fn leaves_like(self, leaves: usize, batches: &[RecordBatch]) -> usize {
        let rows: usize = batches.iter().map(RecordBatch::num_rows).sum();
        let var_bytes: usize = batches.iter().map(largest_var_bytes).sum();
        let fitting = |limit: usize, got: usize| limit * leaves * 3 / 4 / got.max(1);
        fitting(self.rows, rows).min(fitting(self.var_bytes, var_bytes))
    }
}

fn largest_var_bytes(batch: &RecordBatch) -> usize {
    // Only a column of varying length has a second buffer, which follows its offsets.
    let sizes =
        (batch.columns().iter()).filter_map(|it| Some(it.to_data().buffers().get(1)?.len()));
    sizes.max().unwrap_or(0)
}
