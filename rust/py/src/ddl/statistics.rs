//! Table statistics as tuples, which the Python package turns into records.

use aurora_engine::ColumnStatistics;
use aurora_page::{Column, Value};
use pyo3::prelude::*;

use crate::cluster::handle::Cluster;
use crate::convert::to_py::{to_py, utc_to_py};
use crate::session::{Gil, OrRaise};
use crate::table::arguments::check_reachable;

/// Reads a whole table and stores its column statistics in the catalog.
#[pyfunction]
pub fn analyze(py: Python<'_>, cluster: &Cluster, table: &str) -> PyResult<()> {
    check_reachable(py, table)?;
    cluster.db.analyze(Gil(py), table).or_raise(py)
}

type Object<'py> = Bound<'py, PyAny>;
/// Name, nulls, distinct values, least, greatest.
type ColumnFigures<'py> = (String, u64, u64, Object<'py>, Object<'py>);
/// Rows, bytes, bytes of each index; then LSN, time and columns of the last analysis.
type Figures<'py> = (
    u64,
    u64,
    Vec<(String, u64)>,
    Option<(u64, Object<'py>, Vec<ColumnFigures<'py>>)>,
);

/// A table's size and the results of its last analysis.
#[pyfunction]
pub fn statistics<'py>(py: Python<'py>, cluster: &Cluster, table: &str) -> PyResult<Figures<'py>> {
    check_reachable(py, table)?;
    let size = cluster.db.statistics(Gil(py), table).or_raise(py)?;
    let found = &size.table;
    let analysed = match &found.definition.statistics {
        None => None,
        Some(statistics) => {
            let time = utc_to_py(py, statistics.time_us)?;
            let mut columns = Vec::new();
            for column in found.schema.columns() {
                let of = |known: &&ColumnStatistics| known.column == column.id;
                if let Some(known) = statistics.columns.iter().find(of) {
                    columns.push(figures(py, column, known)?);
                }
            }
            Some((statistics.at.0, time, columns))
        }
    };
    Ok((size.rows, size.bytes, size.index_bytes, analysed))
}

fn figures<'py>(
    py: Python<'py>,
    column: &Column,
    known: &ColumnStatistics,
) -> PyResult<ColumnFigures<'py>> {
    let object = |value: &Value| to_py(py, value.as_ref(), known.data_type);
    let (least, greatest) = (object(&known.least())?, object(&known.greatest())?);
    Ok((
        column.name.clone(),
        known.nulls,
        known.distinct,
        least,
        greatest,
    ))
}
