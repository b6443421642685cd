//! The rows of an Arrow batch that leaves columns to the table: the numbered one, generated ones, and those with a default.

use std::borrow::Cow;

use arrow_array::RecordBatch;
use aurora_page::{Schema, Value};
use pyo3::prelude::*;

use crate::exceptions::{at_row, in_table};
use crate::table::handle::PyTable;

/// What a batch leaves to its table.
pub struct LeftOut<'t> {
    table: &'t PyTable,
    /// Places of the columns that it lacks, and that have a default.
    defaulted: Vec<usize>,
}

impl<'t> LeftOut<'t> {
    /// Needs no interpreter.
    pub fn of(table: &'t PyTable, batch: &RecordBatch) -> LeftOut<'t> {
        let lacks = |index: &usize| {
            batch
                .column_by_name(&table.columns()[*index].name)
                .is_none()
        };
        let defaulted = table.defaulted().filter(lacks).collect();
        LeftOut { table, defaulted }
    }

    /// Whether the rows are stored as they come.
    pub fn is_nothing(&self) -> bool {
        !self.needs_fill() && self.table.table.filled_columns().next().is_none()
    }

    /// Whether [`LeftOut::fill`] has something to do.
    pub fn needs_fill(&self) -> bool {
        !self.defaulted.is_empty() || !self.table.takes_stored_values()
    }

    /// The schema by which the batch is read: what is left out is null at first.
    pub fn schema(&self) -> Cow<'t, Schema> {
        let table = &self.table.table;
        if self.is_nothing() {
            return Cow::Borrowed(&table.schema);
        }
        let mut columns = table.schema.columns().to_vec();
        for index in (self.defaulted.iter().copied()).chain(table.filled_columns()) {
            columns[index].nullable = true;
        }
        Schema::new(1, columns, table.schema.key().to_vec())
            .map_or(Cow::Borrowed(&table.schema), Cow::Owned)
    }

    /// Checks a row's native columns, and gives it its defaults. `number` is its place in the stream, for errors.
    pub fn fill(&self, py: Python<'_>, row: &mut [Value], number: u64) -> PyResult<()> {
        let table = self.table;
        let located = |error| in_table(py, at_row(py, error, number), &table.table.name, None);
        table
            .encoders
            .check(py, table.columns(), row)
            .map_err(located)?;
        for &index in &self.defaulted {
            row[index] = table.default(py, index).map_err(located)?;
        }
        for (index, value) in row.iter().enumerate() {
            if !(value.is_null() && table.is_filled(index)) {
                table.test_domain(py, index, value).map_err(located)?;
            }
        }
        Ok(())
    }
}
