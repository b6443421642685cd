//! Table and column statistics, as the catalog stores them.

use aurora_page::{DataType, Lsn, Value, decode_value};

/// What an analysis has found out about one column.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ColumnStatistics {
    /// The column's id.
    pub column: u16,
    /// Its type at the time.
    pub data_type: DataType,
    /// Rows in which it is null.
    pub nulls: u64,
    /// Different values, about; null is none. Values in overflow pages all count as different.
    pub distinct: u64,
    /// Smallest and largest value, encoded; texts and bytes of more than 64 bytes are left out.
    pub(crate) bounds: (Vec<u8>, Vec<u8>),
}

impl ColumnStatistics {
    /// The smallest value, null if there is none. Texts and bytes of more than 64 bytes, and json, are left out.
    pub fn least(&self) -> Value {
        decode_value(self.data_type, &self.bounds.0).unwrap_or(Value::Null)
    }

    /// The largest value, null if there is none. Texts and bytes of more than 64 bytes, and json, are left out.
    pub fn greatest(&self) -> Value {
        decode_value(self.data_type, &self.bounds.1).unwrap_or(Value::Null)
    }
}

/// What an analysis has found out about a table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Statistics {
    /// The state that was read.
    pub at: Lsn,
    /// When that was, in microseconds since 1970.
    pub time_us: i64,
    /// Rows.
    pub rows: u64,
    /// Its columns, those that have come since left out.
    pub columns: Vec<ColumnStatistics>,
}
