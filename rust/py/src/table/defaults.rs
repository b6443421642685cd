//! Column defaults: those of the handle's row class, and those stored with the table.

use aurora_engine::Table;
use aurora_session::Defaults;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyType};

use crate::convert::to_py::to_py;
use crate::interpreter::hooks::hooks;

/// The default of each column. The class's defaults are matched by name, because column ids are reused after a backtrack.
pub fn of_columns(class: &Bound<'_, PyType>, table: &Table) -> PyResult<Defaults<Py<PyAny>>> {
    let py = class.py();
    let makers = hooks(py)?.default_makers.bind(py).call1((class,))?;
    let makers = makers.cast::<PyDict>()?;
    Defaults::new(table, |column| {
        Ok(makers.get_item(&column.name)?.map(Bound::unbind))
    })
}

/// The defaults that are stored with a table, by column name.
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
