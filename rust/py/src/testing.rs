//! Functions that only the project's tests call.

use pyo3::prelude::*;

use crate::cluster::handle::Cluster;

#[pyfunction]
pub fn stretch_deadlines(factor: u16) {
    aurora_runtime::stretch_deadlines(factor);
}

#[pyfunction]
pub fn lock_waiters(py: Python<'_>, cluster: &Cluster) -> PyResult<usize> {
    Ok(cluster.db.cluster(py)?.lock_waiters())
}
