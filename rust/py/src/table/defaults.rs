//! Column defaults: those of the handle's row class, and those stored with the table.

use aurora_engine::Table;
use aurora_session::Defaults;
use aurora_sql::{ComputedDefault, computed_default};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyType};

use crate::convert::to_py::to_py;
use crate::interpreter::hooks::hooks;

/// A default that is computed for each row.
pub enum Maker {
    /// A function of the row class.
    Python(Py<PyAny>),
    /// An expression that SQL has stored with the table.
    Sql(Box<ComputedDefault>),
}

/// The default of each column. The class's defaults are matched by name, because column ids are reused after a backtrack.
pub fn of_columns(class: &Bound<'_, PyType>, table: &Table) -> PyResult<Defaults<Maker>> {
    let py = class.py();
    let makers = hooks(py)?.default_makers.bind(py).call1((class,))?;
    let makers = makers.cast::<PyDict>()?;
    Defaults::new(table, |column| {
        if let Some(make) = makers.get_item(&column.name)? {
            return Ok(Some(Maker::Python(make.unbind())));
        }
        let position = (table.schema.columns().iter()).position(|other| other.id == column.id);
        Ok(position
            .and_then(|position| computed_default(table, position))
            .map(|default| Maker::Sql(Box::new(default))))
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
