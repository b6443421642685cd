//! Row changes of the change log, as dictionaries or as Arrow.

use std::sync::Arc;

use arrow_array::{ArrayRef, Int64Array, StringArray};
use aurora_engine::{RowImages, Table};
use aurora_page::Value;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

use crate::convert::schema::PySchema;
use crate::convert::special_times::cell_to_py;
use crate::table::batches::{Batches, KIND, labelled};

type Image<'py> = Option<Bound<'py, PyDict>>;

/// Changes of one table in one commit.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct RowChanges {
    pub position: u64,
    pub table: Arc<Table>,
    pub rows: Vec<RowImages>,
}

#[pymethods]
impl RowChanges {
    /// The table's name in the engine.
    #[getter]
    fn table(&self) -> &str {
        &self.table.name
    }

    /// The table's columns and key.
    #[getter]
    fn schema(&self) -> PySchema {
        PySchema::of(self.table.schema.clone())
    }

    fn __len__(&self) -> usize {
        self.rows.len()
    }

    /// Each row before and after its change.
    fn images<'py>(&self, py: Python<'py>) -> PyResult<Vec<(Image<'py>, Image<'py>)>> {
        let columns = self.table.schema.columns();
        let names: Vec<_> = columns
            .iter()
            .map(|of| PyString::new(py, &of.name))
            .collect();
        let image = |values: &Vec<Value>| {
            let row = PyDict::new(py);
            for ((name, column), value) in names.iter().zip(columns).zip(values) {
                row.set_item(name, cell_to_py(py, value.as_ref(), column.data_type)?)?;
            }
            PyResult::Ok(row)
        };
        let side = |values: &Option<Vec<Value>>| values.as_ref().map(image).transpose();
        self.rows
            .iter()
            .map(|row| Ok((side(&row.before)?, side(&row.after)?)))
            .collect()
    }

    /// These changes and those of `others` as Arrow.
    fn to_arrow(&self, py: Python<'_>, others: Vec<PyRef<'_, RowChanges>>) -> PyResult<Batches> {
        let (mut positions, mut kinds, mut rows) = (Vec::new(), Vec::new(), Vec::new());
        let types = |of: &RowChanges| {
            of.table
                .schema
                .columns()
                .iter()
                .map(|column| column.data_type)
                .collect::<Vec<_>>()
        };
        for changes in std::iter::once(self).chain(others.iter().map(|other| &**other)) {
            if types(changes) != types(self) {
                return Err(pyo3::exceptions::PyValueError::new_err(
                    "the changes have different columns",
                ));
            }
            for RowImages { before, after } in &changes.rows {
                let labels = match before.is_some() && after.is_some() {
                    true => ["update_before", "update_after"],
                    false => ["delete", "insert"],
                };
                for (image, kind) in [before, after].into_iter().zip(labels) {
                    if let Some(values) = image {
                        positions.push(changes.position as i64);
                        kinds.push(kind);
                        rows.push(values);
                    }
                }
            }
        }
        // A commit that makes a column NOT NULL has nulls in its before images.
        let mut columns = self.table.schema.columns().to_vec();
        for (at, column) in (0..).zip(&mut columns) {
            column.nullable |= !self.table.is_key(at);
        }
        let relaxed = aurora_page::Schema::new(1, columns, self.table.schema.key().to_vec());
        let labels: [(&str, ArrayRef); 2] = [
            ("_position", Arc::new(Int64Array::from(positions))),
            (KIND, Arc::new(StringArray::from(kinds))),
        ];
        let schema = relaxed.as_ref().unwrap_or(&self.table.schema);
        labelled(py, schema, &labels, &mut rows.into_iter().cloned().map(Ok))
    }
}
