//! Encoding some rows at once, column by column: within a column the type is the same, and is asked for once.

use crate::row::put_row_value;
use crate::schema::Column;
use crate::value::ValueRef;

/// Bytes of a row at the most. Longer ones gain nothing here, and the batch would be out of the processor's cache.
const ROW_BYTES_MAX: usize = 4096;

/// Rows in the making. With all columns in them they are what [`crate::encode_row`] gives.
#[derive(Default)]
pub struct RowBatch {
    rows: Vec<Vec<u8>>,
    next_column: usize,
}

impl RowBatch {
    /// Begins so many rows of so many columns, in the memory of those before.
    pub fn begin(&mut self, rows: usize, columns: usize) {
        self.rows.resize_with(rows, Vec::new);
        for row in &mut self.rows {
            row.clear();
            row.resize(columns.div_ceil(8), 0);
        }
        self.next_column = 0;
    }

    /// Gives every row its next column; `value` is asked with the row's place in the batch.
    ///
    /// False where it has none, where the column does not take one, or where a row gets long: these rows are then to be encoded one
    /// by one, which tells what is wrong.
    #[inline]
    #[must_use]
    pub fn put_column<'v>(
        &mut self,
        column: &Column,
        value: impl Fn(usize) -> Option<ValueRef<'v>>,
    ) -> bool {
        let index = self.next_column;
        self.next_column += 1;
        for (place, row) in self.rows.iter_mut().enumerate() {
            match value(place) {
                Some(value) if column.takes(value) && is_short(row, value) => {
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
