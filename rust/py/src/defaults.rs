//! What a column is where a row does not say: what the handle's class says, otherwise what is kept with the table.

use aurora_engine::Table;
use aurora_page::{Column, Value};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyType};

use crate::table::PyTable;
use crate::to_py::to_py;

/// The default of one column.
pub enum ColumnDefault {
    /// The class says: what makes it, or `None` for null.
    OfClass(Option<Py<PyAny>>),
    /// The table says; null where it has none.
    Stored(Value),
}

/// Where a handle has the defaults of a class from.
#[derive(FromPyObject)]
pub enum Declared<'py> {
    /// A row class or a model, by the names of the columns.
    Class(Bound<'py, PyType>),
    /// A handle of an earlier definition: a column keeps what it had there, under any name; a new one has nothing of it.
    Before(Bound<'py, PyTable>),
}

impl ColumnDefault {
    /// Whether it is null.
    pub fn is_null(&self) -> bool {
        matches!(
            self,
            ColumnDefault::OfClass(None) | ColumnDefault::Stored(Value::Null)
        )
    }
}

impl Declared<'_> {
    /// The default of each column. The one that is numbered has none, whatever a class says.
    pub fn defaults(&self, table: &Table) -> PyResult<Vec<ColumnDefault>> {
        let said = match self {
            Declared::Class(class) => of_class(class, table)?,
            Declared::Before(before) => of_before(before, table),
        };
        let default = |(index, said): (u16, Option<ColumnDefault>)| {
            let said = said.filter(|_| table.auto != Some(index));
            said.unwrap_or_else(|| ColumnDefault::Stored(table.default_of(index.into())))
        };
        Ok((0..).zip(said).map(default).collect())
    }
}

fn of_class(class: &Bound<'_, PyType>, table: &Table) -> PyResult<Vec<Option<ColumnDefault>>> {
    let py = class.py();
    let defaults = py.import(intern!(py, "aurora_engine.defaults"))?;
    let makers = defaults.call_method1(intern!(py, "makers"), (class,))?;
    let makers = makers.cast::<PyDict>()?;
    let said = |column: &Column| {
        let make = makers.get_item(&column.name)?;
        Ok(make.map(|make| ColumnDefault::OfClass((!make.is_none()).then(|| make.unbind()))))
    };
    table.schema.columns().iter().map(said).collect()
}

fn of_before(before: &Bound<'_, PyTable>, table: &Table) -> Vec<Option<ColumnDefault>> {
    let (py, before) = (before.py(), before.get());
    // Ids of columns tell nothing between a table and its namesake on another branch.
    let is_same_table = before.table.id == table.id;
    let said = |column: &Column| {
        let is_same =
            |was: &Column| was.id == column.id && (is_same_table || was.name == column.name);
        match &before.defaults[before.columns().iter().position(is_same)?] {
            ColumnDefault::OfClass(make) => Some(ColumnDefault::OfClass(
                make.as_ref().map(|make| make.clone_ref(py)),
            )),
            ColumnDefault::Stored(_) => None,
        }
    };
    table.schema.columns().iter().map(said).collect()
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
