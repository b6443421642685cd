//! Exports record batches through the Arrow PyCapsule interface.

use std::sync::Arc;

use arrow_array::{ArrayRef, RecordBatch, StructArray};
use arrow_schema::{ArrowError, Field, Schema};
use aurora_scan::RequestedSchema;
use pyo3::prelude::*;
use pyo3::types::PyCapsule;
use pyo3_arrow::PySchema;
use pyo3_arrow::ffi::{ArrayIterator, to_stream_pycapsule};

/// The result of `__arrow_c_stream__`.
pub fn stream_capsule<'py>(
    py: Python<'py>,
    schema: &Schema,
    batches: impl Iterator<Item = Result<RecordBatch, ArrowError>> + Send + 'static,
    requested: Option<Bound<'py, PyCapsule>>,
) -> PyResult<Bound<'py, PyCapsule>> {
    let requested = requested.map(|capsule| PySchema::from_arrow_pycapsule(&capsule));
    let requested = requested
        .transpose()?
        .and_then(|requested| RequestedSchema::new(schema, requested.into_inner()));
    let exported = requested.as_ref().map_or(schema, |it| &**it.schema());
    let field = Arc::new(Field::new_struct("", exported.fields().clone(), false));
    let arrays = batches.map(move |batch| {
        let batch = match &requested {
            Some(requested) => requested.convert(&batch?)?,
            None => batch?,
        };
        Ok(Arc::new(StructArray::from(batch)) as ArrayRef)
    });
    // pyo3-arrow does not get the request: its cast turns values that do not fit into nulls.
    let arrays = Box::new(ArrayIterator::new(arrays, field));
    Ok(to_stream_pycapsule(py, arrays, None)?)
}
