//! Converts Arrow record batches to table rows.
//!
//! A column may have any compatible Arrow type (see [`crate::arrow::schema`]), such as a narrower integer, another time
//! unit or decimal scale, or a dictionary. Every value is validated, and an error names the row and column.

use arrow_array::RecordBatch;
use aurora_page::{Column, KeyBuf, KeyError, RowBatch, Schema, Value, ValueError, ValueRef};
use thiserror::Error;

use crate::arrow::column_reader::{Source, source, stored_source};

/// The longest value that a table stores. A longer one is refused before it is copied.
pub const VALUE_BYTES_MAX: usize = 64 << 20;

/// The number of rows encoded together, column by column. They fit in the L1 cache.
const ROWS_AT_ONCE: usize = 128;

/// An error in converting a batch to table rows. Row numbers count from the start of the first batch.
#[derive(Clone, PartialEq, Debug, Error)]
pub enum FromArrowError {
    /// The batch has a column that the table lacks.
    #[error("column {got:?} does not exist; the columns are {columns:?}")]
    UnknownColumn {
        /// The table's columns.
        columns: Vec<String>,
        /// The name of the unknown column.
        got: String,
    },
    /// The batch has two columns of one name.
    #[error("column {column:?} appears twice")]
    RepeatedColumn {
        /// The column's name.
        column: String,
    },
    /// A column is missing, and it cannot be null.
    #[error("column {column:?} is missing and is not nullable")]
    MissingColumn {
        /// The column's name.
        column: String,
    },
    /// A column's Arrow type is incompatible with the table's column.
    #[error("column {column:?}: expected Arrow values for {expected}, got {got}")]
    Type {
        /// The column's name.
        column: String,
        /// The table's type.
        expected: String,
        /// The Arrow type in the batch.
        got: String,
    },
    /// A null in a column that is not nullable.
    #[error("row {row}, column {column:?}: expected {expected}, got null")]
    Null {
        /// The row number.
        row: u64,
        /// The column's name.
        column: String,
        /// The column's type.
        expected: String,
    },
    /// A value is invalid for its column for any other reason.
    #[error("row {row}, column {column:?}: expected {expected}, got {got}")]
    Value {
        /// The row number.
        row: u64,
        /// The column's name.
        column: String,
        /// The values that the column accepts.
        expected: String,
        /// The value.
        got: String,
    },
    /// A value of more than [`VALUE_BYTES_MAX`].
    #[error(
        "row {row}, column {column:?}: value too large: expected at most {VALUE_BYTES_MAX} bytes, got {got}"
    )]
    TooLarge {
        /// The row number.
        row: u64,
        /// The column's name.
        column: String,
        /// The value's length in bytes.
        got: usize,
    },
    /// A row whose key cannot be encoded.
    #[error("row {row}: {source}")]
    Key {
        /// The row number.
        row: u64,
        /// The encoding error.
        source: KeyError,
    },
}

/// A row in the encoding that B-trees and log records use.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EncodedRow {
    /// The encoded primary key.
    pub key: KeyBuf,
    /// The whole row, as [`aurora_page::encode_row`] writes it.
    pub row: Vec<u8>,
}

/// The rows of one batch.
pub struct BatchRows<'a> {
    schema: &'a Schema,
    sources: Vec<Source<'a>>,
    first_row: u64,
    rows: usize,
}

impl<'a> BatchRows<'a> {
    /// Matches the batch's columns with the table's by name; a nullable column that the batch lacks is null.
    /// `first_row` is the number of the batch's first row, for errors.
    pub fn new(
        schema: &'a Schema,
        batch: &'a RecordBatch,
        first_row: u64,
    ) -> Result<BatchRows<'a>, FromArrowError> {
        check_names(schema, batch)?;
        let sources = schema
            .columns()
            .iter()
            .map(|column| bind(column, batch))
            .collect::<Result<Vec<_>, _>>()?;
        Ok(BatchRows {
            schema,
            sources,
            first_row,
            rows: batch.num_rows(),
        })
    }

    /// Returns the number of rows.
    pub fn len(&self) -> usize {
        self.rows
    }

    /// Whether the batch has no rows.
    pub fn is_empty(&self) -> bool {
        self.rows == 0
    }

    /// Encodes one row and its key.
    pub fn encode(&self, row: usize) -> Result<EncodedRow, FromArrowError> {
        let mut values = Vec::with_capacity(self.sources.len());
        self.encode_with(row, &mut values)
    }

    /// Encodes each row and its key in turn.
    pub fn iter(&self) -> impl Iterator<Item = Result<EncodedRow, FromArrowError>> + '_ {
        let mut values = Vec::with_capacity(self.sources.len());
        (0..self.rows).map(move |row| self.encode_with(row, &mut values))
    }

    /// Calls `with` on the encoded key and bytes of each row, reusing its buffers. Stops at the first invalid row.
    pub fn for_each<E: From<FromArrowError>>(
        &self,
        mut with: impl FnMut(&KeyBuf, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut values = vec![ValueRef::Null; self.sources.len()];
        let (mut batch, mut single) = (RowBatch::default(), Vec::new());
        for first in (0..self.rows).step_by(ROWS_AT_ONCE) {
            let rows = first..self.rows.min(first + ROWS_AT_ONCE);
            batch.begin(rows.len(), self.sources.len());
            let mut columns = self.schema.columns().iter().zip(&self.sources);
            if columns.all(|(column, source)| source.put(first, column, &mut batch)) {
                for (row, bytes) in rows.zip(batch.rows()) {
                    self.read_key(row, &mut values)?;
                    with(&self.key(row, &values)?, bytes)?;
                }
                continue;
            }
            for row in rows {
                self.read(row, &mut values)?;
                aurora_page::encode_row_into(&mut single, self.schema, values.iter().copied());
                with(&self.key(row, &values)?, &single)?;
            }
        }
        Ok(())
    }

    /// Returns the values of a row.
    pub fn values(&self, row: usize) -> Result<Vec<Value>, FromArrowError> {
        let mut values = Vec::with_capacity(self.sources.len());
        self.read(row, &mut values)?;
        Ok(values.into_iter().map(ValueRef::to_owned).collect())
    }

    fn encode_with(
        &self,
        row: usize,
        values: &mut Vec<ValueRef<'a>>,
    ) -> Result<EncodedRow, FromArrowError> {
        self.read(row, values)?;
        let key = self.key(row, values)?;
        let row = aurora_page::encode_row_from(self.schema, values.iter().copied());
        Ok(EncodedRow { key, row })
    }

    fn key(&self, row: usize, values: &[ValueRef<'a>]) -> Result<KeyBuf, FromArrowError> {
        aurora_page::encode_key_from(self.schema, values).map_err(|source| FromArrowError::Key {
            row: self.first_row + row as u64,
            source,
        })
    }

    fn read(&self, row: usize, values: &mut Vec<ValueRef<'a>>) -> Result<(), FromArrowError> {
        values.clear();
        for (column, source) in self.schema.columns().iter().zip(&self.sources) {
            let value = source
                .value(row)
                .map_err(|got| self.mismatch_error(row, column, got))?;
            if let Err(error) = column.check(value) {
                return Err(self.invalid_value_error(row, column, error));
            }
            let got = match value {
                ValueRef::Text(text) | ValueRef::Json(text) => text.len(),
                ValueRef::Bytes(bytes) => bytes.len(),
                _ => 0,
            };
            if got > VALUE_BYTES_MAX {
                let (row, column) = (self.first_row + row as u64, column.name.clone());
                return Err(FromArrowError::TooLarge { row, column, got });
            }
            values.push(value);
        }
        Ok(())
    }

    /// Reads only the key columns into `values`.
    fn read_key(&self, row: usize, values: &mut [ValueRef<'a>]) -> Result<(), FromArrowError> {
        for part in self.schema.key() {
            let column = usize::from(part.column);
            let wrong = |got| self.mismatch_error(row, &self.schema.columns()[column], got);
            values[column] = self.sources[column].value(row).map_err(wrong)?;
        }
        Ok(())
    }

    #[cold]
    fn mismatch_error(&self, row: usize, column: &Column, got: String) -> FromArrowError {
        FromArrowError::Value {
            row: self.first_row + row as u64,
            column: column.name.clone(),
            expected: column.data_type.to_string(),
            got,
        }
    }

    #[cold]
    fn invalid_value_error(
        &self,
        row: usize,
        column: &Column,
        error: ValueError,
    ) -> FromArrowError {
        let (row, column) = (self.first_row + row as u64, column.name.clone());
        let (expected, got) = match error {
            ValueError::Null { expected, .. } => {
                return FromArrowError::Null {
                    row,
                    column,
                    expected,
                };
            }
            ValueError::Mismatch { expected, got, .. } => (expected, got),
            ValueError::Count { expected, got } => (expected.to_string(), got.to_string()),
        };
        FromArrowError::Value {
            row,
            column,
            expected,
            got,
        }
    }
}

/// Calls `with` on each row of equally long arrays, converting each array to its paired type. JSON is not validated.
///
/// # Errors
/// A message that describes an incompatible array type or an invalid value.
pub fn each_row<E: From<String>>(
    columns: &[(aurora_page::DataType, &dyn arrow_array::Array)],
    mut with: impl FnMut(&[ValueRef<'_>]) -> Result<(), E>,
) -> Result<(), E> {
    let sources = columns.iter().map(|(data_type, array)| {
        stored_source(*data_type, *array).ok_or_else(|| {
            format!(
                "expected Arrow values for {data_type}, got {}",
                array.data_type()
            )
        })
    });
    let sources: Vec<Source<'_>> = sources.collect::<Result<_, _>>()?;
    let rows = columns.first().map_or(0, |(_, array)| array.len());
    let mut values = Vec::with_capacity(sources.len());
    for row in 0..rows {
        values.clear();
        for source in &sources {
            values.push(source.value(row)?);
        }
        with(&values)?;
    }
    Ok(())
}

fn check_names(schema: &Schema, batch: &RecordBatch) -> Result<(), FromArrowError> {
    let fields = batch.schema_ref().fields();
    for (index, field) in fields.iter().enumerate() {
        let name = field.name();
        if schema.column_index(name).is_none() {
            let columns = schema
                .columns()
                .iter()
                .map(|column| column.name.clone())
                .collect();
            return Err(FromArrowError::UnknownColumn {
                columns,
                got: name.clone(),
            });
        }
        if fields[..index].iter().any(|earlier| earlier.name() == name) {
            return Err(FromArrowError::RepeatedColumn {
                column: name.clone(),
            });
        }
    }
    Ok(())
}

fn bind<'a>(column: &Column, batch: &'a RecordBatch) -> Result<Source<'a>, FromArrowError> {
    let field = batch.schema_ref().fields().find(&column.name);
    if field.is_some_and(|(_, field)| super::schema::is_period(field)) {
        return Err(FromArrowError::Type {
            column: column.name.clone(),
            expected: column.data_type.to_string(),
            got: "pandas periods; convert them with .dt.to_timestamp() or .astype(str)".to_owned(),
        });
    }
    match batch.column_by_name(&column.name) {
        None if column.nullable => Ok(Source::all_null()),
        None => Err(FromArrowError::MissingColumn {
            column: column.name.clone(),
        }),
        Some(array) => {
            // Ignore the type of an all-null column, which its producer had to guess.
            let is_all_null = !array.is_empty() && array.null_count() == array.len();
            let source = source(column.data_type, array.as_ref());
            (source.or_else(|| is_all_null.then(Source::all_null))).ok_or_else(|| {
                FromArrowError::Type {
                    column: column.name.clone(),
                    expected: column.data_type.to_string(),
                    got: array.data_type().to_string(),
                }
            })
        }
    }
}
