//! Functions that only the project's tests call.

use aurora_datum::{Body, Function, built_in_functions, mysql_functions};
use aurora_runtime::Deadline;
use pyo3::prelude::*;

use crate::cluster::handle::Cluster;
use crate::exceptions::{choice, duration_if_any};

#[pyfunction]
pub fn replace_deadline(py: Python<'_>, name: &str, seconds: Option<f64>) -> PyResult<()> {
    let deadlines = [
        ("lock claim", Deadline::LockClaim),
        ("head start", Deadline::HeadStart),
        ("hung node", Deadline::HungNode),
        ("creation", Deadline::Creation),
        ("disk fault", Deadline::DiskFault),
        ("chooser", Deadline::Chooser),
        ("direct read", Deadline::DirectRead),
        ("reclaim", Deadline::Reclaim),
        ("backup start", Deadline::BackupStart),
        ("backup close", Deadline::BackupClose),
    ];
    choice(py, "name", &deadlines, name)?.replace(duration_if_any(py, "seconds", seconds)?);
    Ok(())
}

#[pyfunction]
pub fn lock_waiters(py: Python<'_>, cluster: &Cluster) -> PyResult<usize> {
    Ok(cluster.db.cluster(py)?.lock_waiters())
}

/// Each built-in function and operator of both dialects: its name, whether it is an aggregate, whether its last parameter
/// repeats, and the types of its parameters for each number of them.
#[pyfunction]
pub fn sql_functions() -> Vec<(&'static str, bool, bool, Vec<Vec<String>>)> {
    let describe = |function: &Function| {
        let names = |types: Vec<(u32, String)>| types.into_iter().map(|(_, name)| name).collect();
        (
            function.name,
            matches!(function.body, Body::Aggregate(_)),
            function.is_variadic(),
            function.parameter_lists().map(names).collect(),
        )
    };
    let all = built_in_functions().iter().chain(mysql_functions());
    all.map(describe).collect()
}
