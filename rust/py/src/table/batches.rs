//! Rows of Python as Arrow: what a list of changes is handed out as.

use std::sync::Arc;

use arrow_array::{ArrayRef, RecordBatch, StringArray};
use arrow_schema::{Field, Schema};
use aurora_page::Value;
use aurora_runtime::Error;
use aurora_scan::BatchBuilder;
use pyo3::prelude::*;
use pyo3::types::{PyCapsule, PyList};

use crate::convert::arrow_stream::stream_capsule;
use crate::exceptions::Raise;
use crate::table::handle::PyTable;
use crate::table::input::row_values;

/// The column that says what became of a row.
pub const KIND: &str = "_change";
/// Rows of a record batch.
const BATCH_ROWS: usize = 64 << 10;

/// Record batches that any consumer of Arrow streams can read.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Batches {
    schema: Arc<Schema>,
    batches: Vec<RecordBatch>,
}

impl From<RecordBatch> for Batches {
    fn from(batch: RecordBatch) -> Batches {
        Batches {
            schema: batch.schema(),
            batches: vec![batch],
        }
    }
}

#[pymethods]
impl Batches {
    fn __arrow_c_schema__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyCapsule>> {
        Ok(pyo3_arrow::ffi::to_schema_pycapsule(
            py,
            (*self.schema).clone(),
        )?)
    }

    #[pyo3(signature = (requested_schema=None))]
    fn __arrow_c_stream__<'py>(
        &self,
        py: Python<'py>,
        requested_schema: Option<Bound<'py, PyCapsule>>,
    ) -> PyResult<Bound<'py, PyCapsule>> {
        let batches = self.batches.clone().into_iter().map(Ok);
        stream_capsule(py, &self.schema, batches, requested_schema)
    }
}

/// Rows of a table, each with what became of it.
pub fn batches(table: &PyTable, kinds: Vec<String>, rows: &Bound<'_, PyList>) -> PyResult<Batches> {
    let kinds = [(KIND, Arc::new(StringArray::from(kinds)) as ArrayRef)];
    let mut values = rows.iter().map(|row| row_values(table, &row));
    labelled(rows.py(), &table.table.schema, &kinds, &mut values)
}

/// Whole rows as Arrow, after columns that have a value for each of them.
pub fn labelled(
    py: Python<'_>,
    table_schema: &aurora_page::Schema,
    labels: &[(&str, ArrayRef)],
    rows: &mut dyn Iterator<Item = PyResult<Vec<Value>>>,
) -> PyResult<Batches> {
    let internal =
        |error: &dyn std::fmt::Display| Raise::new(py, "InternalError", error.to_string()).err();
    let mut builder =
        BatchBuilder::new(table_schema, None, BATCH_ROWS).map_err(|error| internal(&error))?;
    let field =
        |(name, values): &(&str, ArrayRef)| Field::new(*name, values.data_type().clone(), false);
    let mut fields: Vec<_> = labels.iter().map(field).map(Arc::new).collect();
    fields.extend(builder.schema().fields().iter().cloned());
    let schema = Arc::new(Schema::new(fields));
    let (mut done, mut first) = (Vec::new(), 0);
    let mut finish = |builder: &mut BatchBuilder| -> PyResult<()> {
        let batch = builder.finish().map_err(|error| internal(&error))?;
        let own = labels
            .iter()
            .map(|(_, values)| values.slice(first, batch.num_rows()));
        let columns = own.chain(batch.columns().iter().cloned()).collect();
        first += batch.num_rows();
        let batch = RecordBatch::try_new(schema.clone(), columns);
        done.push(batch.map_err(|error| internal(&error))?);
        Ok(())
    };
    for values in rows {
        let values = values?;
        let values: Vec<_> = values.iter().map(Value::as_ref).collect();
        // The values are whole: none lies in overflow pages.
        let mut overflow = |_| Err::<Vec<u8>, Error>(Error::Closed);
        let mut taken = false;
        while !taken {
            taken = builder
                .append_row(&values, &mut overflow)
                .map_err(|error| internal(&format!("{error:?}")))?;
            if !taken {
                finish(&mut builder)?;
            }
        }
    }
    if !builder.is_empty() {
        finish(&mut builder)?;
    }
    Ok(Batches {
        schema,
        batches: done,
    })
}
