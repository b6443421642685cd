//! The option SERIALIZE, which converts the rows as if they were sent.

use std::time::{Duration, Instant};

use aurora_datum::{Context, Datum, Result};
use aurora_sql_plan::OutputColumn;

/// The bytes with which a row's message counts its fields.
const COUNT_BYTES: usize = 2;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RowFormat {
    Text,
    Binary,
}

/// The work of converting the rows so far.
#[derive(Clone, Copy)]
pub(in crate::execute) struct Serialized {
    format: RowFormat,
    pub time: Duration,
    bytes: usize,
}

impl Serialized {
    pub fn new(format: RowFormat) -> Serialized {
        Serialized {
            format,
            time: Duration::ZERO,
            bytes: 0,
        }
    }

    /// `buffer` serves all rows.
    pub fn add(
        &mut self,
        (row, columns): (&[Datum], &[OutputColumn]),
        context: &Context,
        buffer: &mut Vec<u8>,
    ) -> Result<()> {
        let began = Instant::now();
        buffer.clear();
        for (value, column) in row.iter().zip(columns) {
            let binary = (self.format == RowFormat::Binary).then_some(column.ty);
            value.write_field(binary, context, buffer)?;
        }
        self.bytes += COUNT_BYTES + buffer.len();
        self.time += began.elapsed();
        Ok(())
    }

    pub fn kilobytes(&self) -> usize {
        self.bytes.div_ceil(1024)
    }

    pub fn format_name(&self) -> &'static str {
        match self.format {
            RowFormat::Text => "text",
            RowFormat::Binary => "binary",
        }
    }
}
