//! Changes the columns of a table.

use aurora_engine::Alter;
use aurora_page::{Column, Value};
use aurora_session::column_position;
use pyo3::prelude::*;

use crate::convert::from_py::to_value;
use crate::convert::scalars::is_null;
use crate::convert::schema::column_type;
use crate::ddl::scope::Scope;
use crate::exceptions::in_table;
use crate::session::OrRaise;
use crate::table::encoders::{assigned, checked_type};

/// Appends a column.
#[pyfunction]
pub fn add_column(
    py: Python<'_>,
    scope: Scope,
    table: &str,
    column: &str,
    kind: &str,
    nullable: bool,
    default: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let data_type = column_type(py, column, kind)?;
    let initial = if default.is_none() {
        Value::Null
    } else {
        let column = Column {
            id: 0,
            name: column.to_owned(),
            data_type,
            nullable,
        };
        to_value(&column, default)?
    };
    let change = Alter::AddColumn {
        name: column.to_owned(),
        data_type,
        nullable,
        initial,
    };
    scope.alter(py, table, change)
}

/// Sets a column's default. `None` removes it.
#[pyfunction]
pub fn set_default(
    py: Python<'_>,
    scope: Scope,
    table: &str,
    column: &str,
    default: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let definition = scope.definition(py, table)?;
    let schema = &definition.schema;
    let index = usize::from(column_position(table, schema, column).or_raise(py)?);
    let check = |value| match checked_type(&definition, index) {
        Some(ty) => assigned(py, &ty, &schema.columns()[index], value),
        None => Ok(value),
    };
    let to = match is_null(default) {
        true => Value::Null,
        false => to_value(&schema.columns()[index], default)
            .and_then(check)
            .map_err(|error| in_table(py, error, table, None))?,
    };
    let (name, value_type) = (column.to_owned(), schema.columns()[index].data_type);
    scope.alter(
        py,
        table,
        Alter::SetDefault {
            name,
            to,
            value_type,
        },
    )
}

/// Drops a column.
#[pyfunction]
pub fn drop_column(py: Python<'_>, scope: Scope, table: &str, column: &str) -> PyResult<()> {
    let name = column.to_owned();
    scope.alter(py, table, Alter::DropColumn { name })
}

/// Renames a column.
#[pyfunction]
pub fn rename_column(
    py: Python<'_>,
    scope: Scope,
    table: &str,
    column: &str,
    to: &str,
) -> PyResult<()> {
    let (name, to) = (column.to_owned(), to.to_owned());
    scope.alter(py, table, Alter::RenameColumn { name, to })
}

/// Widens a column's type.
#[pyfunction]
pub fn widen_column(
    py: Python<'_>,
    scope: Scope,
    table: &str,
    column: &str,
    kind: &str,
) -> PyResult<()> {
    let (name, to) = (column.to_owned(), column_type(py, column, kind)?);
    scope.alter(py, table, Alter::WidenColumn { name, to })
}
