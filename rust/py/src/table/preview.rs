//! The first rows of a table or a query, for notebook views.

use std::sync::Arc;

use aurora_engine::RangeSpec;
use aurora_page::Value;
use aurora_session::{Order, Scan, Transaction};
use pyo3::prelude::*;

use crate::convert::schema::hidden_key;
use crate::convert::to_py::to_py;
use crate::session::{Gil, OrRaise};
use crate::table::handle::PyTable;

/// The values of each row; `None` if the query was not run.
pub type Preview<'py> = Option<Vec<Vec<Bound<'py, PyAny>>>>;

/// See [`Scan::preview`].
pub fn of_scan<'py>(py: Python<'py>, scan: &Scan, rows: usize) -> PyResult<Preview<'py>> {
    let schema = scan.output().or_raise(py)?;
    let convert = |row: &Vec<Value>| {
        let values = row.iter().zip(schema.columns());
        values
            .map(|(value, column)| to_py(py, value.as_ref(), column.data_type))
            .collect()
    };
    let found = scan.preview(Gil(py), rows).or_raise(py)?;
    found
        .map(|rows| rows.iter().map(convert).collect())
        .transpose()
}

/// The first durable rows of a table, with all of its current columns.
pub fn of_table<'py>(py: Python<'py>, table: &PyTable, rows: usize) -> PyResult<Preview<'py>> {
    if table.table.is_partitioned {
        return Ok(None);
    }
    let (view, _) =
        Transaction::view(table.db.session.clone(), Gil(py), None, None).or_raise(py)?;
    let current = view.replacement(Gil(py), table).or_raise(py)?;
    let handle = current.as_ref().unwrap_or(table);
    let scan = Scan::new(Arc::new(view), handle, Order::Key, RangeSpec::default());
    let scan = match hidden_key(&handle.table).filter(|_| table.schema_of(&handle.table).is_keyless)
    {
        Some(position) => scan.without_column(position),
        None => scan,
    };
    of_scan(py, &scan, rows)
}
