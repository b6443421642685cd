//! Formats the values of a constraint violation, from which each SQL dialect builds its own message.

use aurora_page::{DataType, Value};

use crate::error::DisplayCell;
use crate::schema::table::{Table, show_value};

/// Values are truncated to this many characters, or bytes for a binary value.
const LENGTH_MAX: usize = 2048;

impl DisplayCell {
    pub(crate) fn new(column: String, value: &Value, data_type: DataType) -> DisplayCell {
        let text = (!value.is_null()).then(|| match value {
            Value::Text(text) | Value::Json(text) => text.chars().take(LENGTH_MAX).collect(),
            Value::Bytes(bytes) if data_type == DataType::Bytes => {
                let digits = bytes
                    .iter()
                    .take(LENGTH_MAX)
                    .map(|byte| format!("{byte:02x}"));
                format!("\\x{}", Vec::from_iter(digits).concat())
            }
            // Bytes in a non-binary column are a sort key, from which the value cannot be recovered.
            Value::Bytes(_) => "?".to_owned(),
            value => show_value(value, data_type),
        });
        DisplayCell { column, text }
    }
}

impl Table {
    pub(crate) fn cell(&self, position: usize, value: &Value) -> DisplayCell {
        let column = &self.schema.columns()[position];
        DisplayCell::new(column.name.clone(), value, column.data_type)
    }

    /// Formats `values`, labelling each with the name of the column at the matching entry of `positions`.
    pub(crate) fn display_cells(
        &self,
        positions: impl Iterator<Item = u16>,
        values: &[Value],
    ) -> Box<[DisplayCell]> {
        positions
            .zip(values)
            .map(|(position, value)| self.cell(position.into(), value))
            .collect()
    }
}
