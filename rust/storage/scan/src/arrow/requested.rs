//! Exports batches in the schema that the consumer of an Arrow stream asks for, without changing a value.

use std::sync::Arc;

use arrow_array::{Array, ArrayRef, RecordBatch};
use arrow_cast::{CastOptions, can_cast_types, cast_with_options};
use arrow_schema::{ArrowError, DataType, Field, Schema, SchemaRef};

/// A requested schema, with the position of each of its columns in the source.
pub struct RequestedSchema {
    schema: SchemaRef,
    positions: Vec<usize>,
}

impl RequestedSchema {
    /// Matches the columns by name. Returns `None` if a requested column is missing or has no reversible cast. The
    /// producer then keeps its own schema, as the PyCapsule interface allows.
    pub fn new(source: &Schema, schema: SchemaRef) -> Option<RequestedSchema> {
        let position = |field: &Arc<Field>| {
            let (position, own) = source.column_with_name(field.name())?;
            is_reversible(own.data_type(), field.data_type()).then_some(position)
        };
        let positions: Vec<usize> = schema
            .fields()
            .iter()
            .map(position)
            .collect::<Option<_>>()?;
        (!positions.is_empty()).then_some(RequestedSchema { schema, positions })
    }

    /// Returns the schema of the converted batches.
    pub fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    /// Converts a batch of the source.
    ///
    /// # Errors
    /// A requested type cannot hold a value exactly, or a column that is requested without nulls has one.
    pub fn convert(&self, batch: &RecordBatch) -> Result<RecordBatch, ArrowError> {
        let fields = self.schema.fields().iter().zip(&self.positions);
        let columns = fields.map(|(field, position)| cast_exactly(batch.column(*position), field));
        RecordBatch::try_new(self.schema.clone(), columns.collect::<Result<_, _>>()?)
    }
}

/// Whether Arrow can cast between the types in both directions. Excludes a cast to a narrower float, which would round
/// nearly every value and is left to the consumer.
fn is_reversible(from: &DataType, to: &DataType) -> bool {
    let rounds =
        from.is_floating() && to.is_floating() && to.primitive_width() < from.primitive_width();
    !rounds && can_cast_types(from, to) && can_cast_types(to, from)
}

/// Casts an array, and fails if any value changes. Arrow silently truncates floats, decimals and times, so the result
/// is cast back and compared with the input.
fn cast_exactly(array: &ArrayRef, field: &Field) -> Result<ArrayRef, ArrowError> {
    let (from, to) = (array.data_type(), field.data_type());
    if from == to {
        return Ok(array.clone());
    }
    let options = CastOptions {
        safe: false,
        ..CastOptions::default()
    };
    let is_exact = |cast: &ArrayRef| {
        cast_with_options(cast, from, &options).is_ok_and(|back| back.to_data() == array.to_data())
    };
    let cast = cast_with_options(array, to, &options).ok().filter(is_exact);
    cast.ok_or_else(|| {
        ArrowError::CastError(format!(
            "column {:?} has a value that the requested type {to} cannot hold exactly; request {from}",
            field.name()
        ))
    })
}
