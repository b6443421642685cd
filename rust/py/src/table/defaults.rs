//! What a column is where a row does not say: what the handle's class says, otherwise what is kept with the table.

use aurora_engine::Table;
use aurora_page::{Column, Value};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyType};

use crate::convert::to_py::to_py;
use crate::interpreter::hooks::hooks;

/// The default of one column.
pub enum ColumnDefault {
    /// What makes that of the class.
    OfClass(Py<PyAny>),
    /// That of the table; null where it has none.
    Stored(Value),
}

impl ColumnDefault {
    /// Whether it is null.
    pub fn is_null(&self) -> bool {
        matches!(self, ColumnDefault::Stored(Value::Null))
    }
}

/// The default of each column. A class knows columns by their names: ids are given again after a backtrack. The column that is numbered
/// has none, whatever a class says.
pub fn of_columns(class: &Bound<'_, PyType>, table: &Table) -> PyResult<Vec<ColumnDefault>> {
    let py = class.py();
    let makers = hooks(py)?.default_makers.bind(py).call1((class,))?;
    let makers = makers.cast::<PyDict>()?;
    let default = |(index, column): (u16, &Column)| {
        Ok(match makers.get_item(&column.name)? {
            Some(make) if table.auto != Some(index) => ColumnDefault::OfClass(make.unbind()),
            _ => ColumnDefault::Stored(table.default_of(index.into())),
        })
    };
    (0..).zip(table.schema.columns()).map(default).collect()
}

/// The defaults that are kept with a table, by the names of their columns.
pub fn stored<'py>(py: Python<'py>, table: &Table) -> PyResult<Bound<'py, PyDict>> {
    let all = PyDict::new(py);
    for (index, column) in table.schema.columns().iter().enumerate() {
        let value = table.default_of(index);
        if !value.is_null() {
            all.set_item(&column.name, to_py(py, value.as_ref(), column.data_type)?)?;
        }
    }
    Ok(all)
}
