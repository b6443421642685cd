//! Encodes a batch of rows column by column, so that the type is dispatched once per column.

use crate::row::put_row_value;
use crate::schema::Column;
use crate::value::ValueRef;

/// The size limit for a row. Longer rows gain nothing from batching, and would push the batch out of the CPU cache.
const ROW_BYTES_MAX: usize = 4096;

/// Partly encoded rows. Once all columns are added, each equals the output of [`crate::encode_row`].
#[derive(Default)]
pub struct RowBatch {
    rows: Vec<Vec<u8>>,
    next_column: usize,
}

impl RowBatch {
    /// Starts a new batch, reusing the previous batch's buffers.
    pub fn begin(&mut self, rows: usize, columns: usize) {
        self.rows.resize_with(rows, Vec::new);
        for row in &mut self.rows {
            row.clear();
            row.resize(columns.div_ceil(8), 0);
        }
        self.next_column = 0;
    }

    /// Appends the next column to every row. `value` is called with each row's index in the batch.
    ///
    /// Returns false if a value is missing or invalid, or a row grows too long. The caller must then encode the rows
    /// one by one, which reports any error.
    #[inline]
    #[must_use]
    pub fn put_column<'v>(
        &mut self,
        column: &Column,
        value: impl Fn(usize) -> Option<ValueRef<'v>>,
    ) -> bool {
        let index = self.next_column;
        self.next_column += 1;
        for (position, row) in self.rows.iter_mut().enumerate() {
            match value(position) {
                Some(value) if column.accepts(value) && is_short(row, value) => {
                    put_row_value(row, index, column.data_type, value);
                }
                _ => return false,
            }
        }
        true
    }

    /// The rows.
    pub fn rows(&self) -> &[Vec<u8>] {
        &self.rows
    }
}

#[inline(always)]
fn is_short(row: &[u8], value: ValueRef<'_>) -> bool {
    match value {
        ValueRef::Text(text) | ValueRef::Json(text) => row.len() + text.len() <= ROW_BYTES_MAX,
        ValueRef::Bytes(bytes) => row.len() + bytes.len() <= ROW_BYTES_MAX,
        _ => true,
    }
}
