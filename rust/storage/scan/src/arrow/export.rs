//! Converts plain B-tree leaves, sealed (compressed) leaves and single rows to Arrow record batches.
//!
//! Conversion is column by column. Fixed-width values are copied as bytes, with one copy per column if the leaf's rows
//! are stored in key order, as after a bulk load. A batch ends at its row limit, or before a variable-length column
//! could overflow Arrow's 32-bit offsets. An append may therefore be partial, and returns the number of rows appended.

use std::ops::Range;
use std::sync::Arc;

use arrow_array::{RecordBatch, RecordBatchOptions, make_array};
use arrow_schema::{ArrowError, SchemaRef};
use aurora_page::{
    Columns, DataType, LeafRef, OverflowRef, Schema, SealedColumn, SealedRef, ValueRef,
};
use thiserror::Error;

use crate::arrow::column_builder::{ColumnBuilder, SizeLimit};
use crate::arrow::schema::to_arrow_field;
use crate::cpu::prefetch::prefetch_all;

/// The maximum bytes of variable-length data in one column of a batch. Any single value is far smaller.
const VAR_BYTES_MAX: usize = 1 << 30;

/// An error in appending rows or building a batch.
#[derive(Debug, Error)]
pub enum ToArrowError {
    /// A projection names a column that is not there.
    #[error("there is no column at position {got} (column count: {columns})")]
    NoSuchColumn {
        /// The number of columns in the table.
        columns: usize,
        /// The requested column index.
        got: u16,
    },
    /// The columns of a page or row do not match the table's.
    #[error("column {column}: expected {expected}, got {got}")]
    Column {
        /// Index of the column.
        column: usize,
        /// The table's type.
        expected: DataType,
        /// The type found in the page or row.
        got: String,
    },
    /// Arrow rejected an array, for example because a corrupt page has invalid UTF-8.
    #[error("column {column:?}: {source}")]
    Array {
        /// Name of the column.
        column: String,
        /// Arrow's error.
        source: ArrowError,
    },
    /// Arrow rejected the batch.
    #[error(transparent)]
    Batch(ArrowError),
}

/// An append failed, and the batch is unchanged.
#[derive(Debug, Error)]
pub enum AppendError<E> {
    /// The rows do not match the table's schema.
    #[error(transparent)]
    Rows(#[from] ToArrowError),
    /// A value could not be read from its overflow pages.
    #[error("{0}")]
    Overflow(E),
}

/// A callback that reads a value from its overflow pages.
pub type ReadOverflow<'f, E> = &'f mut dyn FnMut(OverflowRef) -> Result<Vec<u8>, E>;

/// Collects rows into record batches. About 8,000 rows per batch is fastest, because the batch fits in the CPU cache
/// and the allocator reuses its memory.
pub struct BatchBuilder {
    schema: SchemaRef,
    columns: Vec<ColumnBuilder>,
    rows: usize,
    rows_max: usize,
    var_bytes_max: usize,
}

impl BatchBuilder {
    /// Creates a builder for batches of at most `rows_max` rows. `projection` lists the column indexes in output order,
    /// and defaults to all columns.
    pub fn new(
        schema: &Schema,
        projection: Option<&[u16]>,
        rows_max: usize,
    ) -> Result<BatchBuilder, ToArrowError> {
        let all: Vec<u16> = (0..schema.columns().len() as u16).collect();
        let indexes = projection.unwrap_or(&all);
        let columns = schema.columns();
        if let Some(got) = indexes
            .iter()
            .find(|index| usize::from(**index) >= columns.len())
        {
            return Err(ToArrowError::NoSuchColumn {
                columns: columns.len(),
                got: *got,
            });
        }
        let chosen = || {
            indexes
                .iter()
                .map(|index| (usize::from(*index), &columns[usize::from(*index)]))
        };
        let fields: Vec<_> = chosen().map(|(_, column)| to_arrow_field(column)).collect();
        Ok(BatchBuilder {
            schema: Arc::new(arrow_schema::Schema::new(fields)),
            columns: chosen()
                .map(|(index, column)| ColumnBuilder::new(index, column.data_type, rows_max))
                .collect(),
            rows: 0,
            rows_max: rows_max.max(1),
            var_bytes_max: VAR_BYTES_MAX,
        })
    }

    /// Creates a builder whose output column `i` is copied from table column `indexes[i]`, which must have the same
    /// type.
    ///
    /// # Errors
    /// The number of indexes differs from the number of output columns.
    pub fn of_columns(
        output: &Schema,
        indexes: &[u16],
        rows_max: usize,
    ) -> Result<BatchBuilder, ToArrowError> {
        let mut builder = BatchBuilder::new(output, None, rows_max)?;
        if indexes.len() != builder.columns.len() {
            return Err(ToArrowError::NoSuchColumn {
                columns: builder.columns.len(),
                got: indexes.len() as u16,
            });
        }
        for (column, index) in builder.columns.iter_mut().zip(indexes) {
            column.index = usize::from(*index);
        }
        Ok(builder)
    }

    /// Limits the rows of later batches, and the bytes in each of their variable-length columns.
    pub fn set_limits(&mut self, rows_max: usize, var_bytes_max: usize) {
        self.rows_max = rows_max.max(1);
        self.var_bytes_max = var_bytes_max.clamp(1, VAR_BYTES_MAX);
        for column in &mut self.columns {
            column.expect_at_most(rows_max, self.var_bytes_max);
        }
    }

    /// Returns the schema of the batches.
    pub fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    /// Returns the number of rows in the current batch.
    pub fn len(&self) -> usize {
        self.rows
    }

    /// Whether the batch has no rows.
    pub fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// Whether the caller should call [`BatchBuilder::finish`] before appending more rows.
    pub fn is_full(&self) -> bool {
        self.rows >= self.rows_max
            || self
                .columns
                .iter()
                .any(|column| column.var_bytes() >= self.var_bytes_max)
    }

    /// Appends rows of a leaf by rank (index in key order). Returns the number appended, which is lower if the batch
    /// fills up.
    pub fn append_leaf<E>(
        &mut self,
        leaf: &LeafRef<'_>,
        ranks: Range<usize>,
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        let room = self.rows_max - self.rows.min(self.rows_max);
        let end = ranks
            .end
            .min(leaf.len())
            .min(ranks.start.saturating_add(room));
        let slots: Vec<u16> = (ranks.start..end).map(|rank| leaf.slot(rank)).collect();
        self.append_slots(leaf, &slots, overflow)
    }

    /// Appends rows of a leaf by slot, in the order given. Returns the number appended.
    pub fn append_slots<E>(
        &mut self,
        leaf: &LeafRef<'_>,
        slots: &[u16],
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        self.check(leaf)?;
        self.append(slots.len(), |column, taken, limit| {
            column.append_slots(leaf, &slots[..taken], limit, overflow)
        })
    }

    /// Appends rows of a sealed leaf by rank. Returns the number appended.
    pub fn append_sealed<E>(
        &mut self,
        leaf: &SealedRef<'_>,
        ranks: Range<usize>,
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        self.check(leaf)?;
        let (start, end) = (ranks.start.min(leaf.len()), ranks.end.min(leaf.len()));
        self.append(end.saturating_sub(start), |column, taken, limit| {
            let packed = leaf.column(column.index);
            column.append_packed(&packed, start..start + taken, limit, overflow)
        })
    }

    /// Appends scattered rows of a sealed leaf, which must have the table's schema. Returns the number appended.
    pub(crate) fn append_scattered<E>(
        &mut self,
        leaf: &SealedRef<'_>,
        ranks: &[u16],
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        if 2 * self.columns.len() > leaf.column_count() {
            // Each value is on a different cache line, so prefetch the leaf rather than take the misses one by one.
            prefetch_all(leaf.body());
        }
        self.append(ranks.len(), |column, taken, limit| {
            column.append_scattered(&leaf.column(column.index), &ranks[..taken], limit, overflow)
        })
    }

    /// Appends a range of rows of a column run, given its columns by their index in the table. Returns the number appended.
    pub(crate) fn append_run<'r, E>(
        &mut self,
        run: impl Fn(usize) -> SealedColumn<'r>,
        ranks: Range<usize>,
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        self.append(ranks.len(), |column, taken, limit| {
            let ranks = ranks.start..ranks.start + taken;
            column.append_packed(&run(column.index), ranks, limit, overflow)
        })
    }

    /// As [`Self::append_run`], for scattered rows.
    pub(crate) fn append_from_run<'r, E>(
        &mut self,
        run: impl Fn(usize) -> SealedColumn<'r>,
        ranks: &[u16],
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        self.append(ranks.len(), |column, taken, limit| {
            column.append_scattered(&run(column.index), &ranks[..taken], limit, overflow)
        })
    }

    /// Appends one row with a value for every column of the table. Returns false if the batch is full.
    pub fn append_row<E>(
        &mut self,
        row: &[ValueRef<'_>],
        overflow: ReadOverflow<'_, E>,
    ) -> Result<bool, AppendError<E>> {
        let taken = self.append(1, |column, taken, limit| {
            if taken == 0 {
                return Ok(0);
            }
            let value = row.get(column.index).copied();
            column.append_value(value, limit, overflow)
        })?;
        Ok(taken == 1)
    }

    /// Returns the batch and starts an empty one.
    pub fn finish(&mut self) -> Result<RecordBatch, ToArrowError> {
        let rows = std::mem::take(&mut self.rows);
        let mut arrays = Vec::with_capacity(self.columns.len());
        for (column, field) in self.columns.iter_mut().zip(self.schema.fields()) {
            let data = column.finish(rows).map_err(|source| ToArrowError::Array {
                column: field.name().clone(),
                source,
            })?;
            arrays.push(make_array(data));
        }
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        RecordBatch::try_new_with_options(self.schema.clone(), arrays, &options)
            .map_err(ToArrowError::Batch)
    }

    fn check(&self, page: &impl Columns) -> Result<(), ToArrowError> {
        for ColumnBuilder {
            index, data_type, ..
        } in &self.columns
        {
            let got = (*index < page.column_count()).then(|| page.column_type(*index));
            if got != Some(*data_type) {
                let got = got.map_or_else(|| "no such column".to_owned(), |got| got.to_string());
                return Err(ToArrowError::Column {
                    column: *index,
                    expected: *data_type,
                    got,
                });
            }
        }
        Ok(())
    }

    /// Appends up to `count` rows to every column, then truncates all columns to the shortest.
    fn append<E>(
        &mut self,
        count: usize,
        mut append: impl FnMut(&mut ColumnBuilder, usize, SizeLimit) -> Result<usize, AppendError<E>>,
    ) -> Result<usize, AppendError<E>> {
        let start = self.rows;
        let mut taken = count.min(self.rows_max - start.min(self.rows_max));
        // A batch always accepts its first row, which guarantees progress.
        let limit = SizeLimit {
            var_bytes_max: self.var_bytes_max,
            first: start == 0,
        };
        let mut failed = None;
        for column in &mut self.columns {
            match append(column, taken, limit) {
                Ok(appended) => taken = taken.min(appended),
                Err(error) => {
                    (failed, taken) = (Some(error), 0);
                    break;
                }
            }
        }
        if taken < count {
            self.columns
                .iter_mut()
                .for_each(|column| column.truncate(start + taken));
        }
        self.rows = start + taken;
        match failed {
            Some(error) => Err(error),
            None => Ok(taken),
        }
    }
}
