//! Backtrack, snapshots and the backtrack window, as dictionaries that the Python package turns
//! into records.

use aurora_runtime::{AbandonedTimeline, Backtracked, SnapshotInfo};
use aurora_session::admin;
use pyo3::prelude::*;
use pyo3::types::PyDict;

use crate::convert::to_py::utc_to_py;
use crate::db::Db;

/// The outcome of a backtrack.
pub fn backtracked<'py>(py: Python<'py>, done: &Backtracked) -> PyResult<Bound<'py, PyDict>> {
    let out = PyDict::new(py);
    out.set_item("epoch", done.epoch)?;
    out.set_item("to_lsn", done.to.0)?;
    out.set_item("to", utc_to_py(py, done.to_us)?)?;
    out.set_item("from_lsn", done.from.0)?;
    out.set_item("from", utc_to_py(py, done.from_us)?)?;
    out.set_item("requested", utc_to_py(py, done.requested_us)?)?;
    out.set_item("took_s", done.took.as_secs_f64())?;
    Ok(out)
}

/// A snapshot's name and times.
pub fn snapshot<'py>(py: Python<'py>, snapshot: &SnapshotInfo) -> PyResult<Bound<'py, PyDict>> {
    let out = PyDict::new(py);
    out.set_item("name", &snapshot.name)?;
    out.set_item("lsn", snapshot.lsn.0)?;
    out.set_item("time", utc_to_py(py, snapshot.time_us)?)?;
    out.set_item("created", utc_to_py(py, snapshot.created_us)?)?;
    Ok(out)
}

/// The timelines to which a backtrack can go forward again.
pub fn abandoned<'py>(py: Python<'py>, db: &Db) -> PyResult<Vec<Bound<'py, PyDict>>> {
    let described = |timeline: &AbandonedTimeline| {
        let out = PyDict::new(py);
        out.set_item("lsn", timeline.lsn.0)?;
        out.set_item("time", utc_to_py(py, timeline.time_us)?)?;
        out.set_item("forked", utc_to_py(py, timeline.forked_us)?)?;
        out.set_item("abandoned", utc_to_py(py, timeline.abandoned_us)?)?;
        Ok(out)
    };
    let timelines = db.ask(py, admin::AbandonedTimelines {})?;
    timelines.iter().map(described).collect()
}

/// How far back there is.
pub fn window<'py>(py: Python<'py>, db: &Db) -> PyResult<Bound<'py, PyDict>> {
    let window = db.ask(py, admin::BacktrackWindow {})?;
    let out = PyDict::new(py);
    out.set_item("target_s", window.target.as_secs_f64())?;
    out.set_item("allowed_s", window.allowed.as_secs_f64())?;
    out.set_item("earliest", utc_to_py(py, window.earliest_us)?)?;
    out.set_item("abandoned", window.abandoned)?;
    Ok(out)
}
