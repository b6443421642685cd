//! Stored vectors as Python lists and as Arrow lists of `float32`, which hold every `halfvec` exactly too.

use std::sync::Arc;

use arrow_array::builder::{FixedSizeListBuilder, Float32Builder, LargeListBuilder};
use arrow_array::{ArrayRef, RecordBatch, StringArray};
use arrow_schema::{ArrowError, Field, Schema};
use aurora_datum::custom::Embedding;
use aurora_datum::{Context, Datum};
use aurora_page::{DataType, ValueRef};
use aurora_vector::{Element, Shape};
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

/// A list of floats, or the text of a sparse vector, which can have a billion dimensions.
pub fn vector_to_py<'py>(py: Python<'py>, vector: &Datum) -> PyResult<Bound<'py, PyAny>> {
    match vector
        .downcast::<Embedding>()
        .filter(|it| it.element() != Element::Sparse)
    {
        Some(dense) => dense.numbers().into_bound_py_any(py),
        None => vector.to_text(&Context::default()).into_bound_py_any(py),
    }
}

/// The same for stored bytes. `None` stays as it is.
pub fn decode_vector(element: Element, stored: Bound<'_, PyAny>) -> PyResult<Bound<'_, PyAny>> {
    let bytes = stored
        .cast::<PyBytes>()
        .ok()
        .map(|bytes| bytes.as_bytes().to_vec());
    match bytes.and_then(|bytes| Embedding::of_bytes(element, bytes).ok()) {
        Some(vector) => vector_to_py(stored.py(), &vector),
        None => Ok(stored),
    }
}

/// The same values as an Arrow array. Its lists have a fixed size if the shape has one.
pub fn vectors_to_arrow(shape: Shape, vectors: &[Datum]) -> ArrayRef {
    if shape.element == Element::Sparse {
        return Arc::new(StringArray::from_iter(
            vectors.iter().map(|it| it.to_text(&Context::default())),
        ));
    }
    let all = vectors
        .iter()
        .map(|it| it.downcast::<Embedding>().map(Embedding::numbers));
    let Some(size) = shape.dimensions else {
        let mut lists = LargeListBuilder::new(Float32Builder::new());
        for numbers in all {
            lists
                .values()
                .append_slice(numbers.as_deref().unwrap_or_default());
            lists.append(numbers.is_some());
        }
        return Arc::new(lists.finish());
    };
    let zeros = vec![0.0; size as usize];
    let mut lists = FixedSizeListBuilder::new(
        Float32Builder::with_capacity(zeros.len() * vectors.len()),
        size.cast_signed(),
    );
    for numbers in all {
        lists
            .values()
            .append_slice(numbers.as_ref().unwrap_or(&zeros));
        lists.append(numbers.is_some());
    }
    Arc::new(lists.finish())
}

/// The columns of a scan's result that hold vectors, by position.
pub struct VectorColumns(Vec<(usize, Shape)>);

impl VectorColumns {
    pub fn of(scan: &aurora_session::Scan) -> VectorColumns {
        let declared = scan.declarations().into_iter().enumerate();
        VectorColumns(
            declared
                .filter_map(|(at, of)| Some((at, of?.vector_shape()?)))
                .collect(),
        )
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The vector in a stored value, if the column at this position has one.
    pub fn read(&self, position: usize, value: ValueRef<'_>) -> Option<Datum> {
        let (_, shape) = self.0.iter().find(|(own, _)| *own == position)?;
        let ValueRef::Bytes(bytes) = value else {
            return None;
        };
        Embedding::of_bytes(shape.element, bytes.to_vec()).ok()
    }

    pub fn schema(&self, stored: &Schema) -> Schema {
        let mut fields = stored.fields().to_vec();
        for &(at, shape) in &self.0 {
            let data_type = vectors_to_arrow(shape, &[]).data_type().clone();
            fields[at] = Arc::new(Field::new(
                fields[at].name(),
                data_type,
                fields[at].is_nullable(),
            ));
        }
        Schema::new_with_metadata(fields, stored.metadata().clone())
    }

    pub fn batch(&self, stored: RecordBatch) -> Result<RecordBatch, ArrowError> {
        if self.is_empty() {
            return Ok(stored);
        }
        let mut arrays = stored.columns().to_vec();
        for &(at, shape) in &self.0 {
            let mut vectors = Vec::new();
            let read = aurora_scan::each_row::<String>(&[(DataType::Bytes, &*arrays[at])], |row| {
                vectors.push(self.read(at, row[0]).unwrap_or_default());
                Ok(())
            });
            read.map_err(ArrowError::CastError)?;
            arrays[at] = vectors_to_arrow(shape, &vectors);
        }
        RecordBatch::try_new(Arc::new(self.schema(&stored.schema())), arrays)
    }
}
