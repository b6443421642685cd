//! Resolves points in time, and opens views of them.

use std::sync::{Arc, Weak};

use aurora_page::Lsn;
use aurora_runtime::{OpenOptions, Target};
use aurora_session::admin;
use pyo3::intern;
use pyo3::prelude::*;

use crate::convert::from_py::datetime_us;
use crate::convert::pytypes::types;
use crate::convert::to_py::utc_to_py;
use crate::db::Db;
use crate::exceptions::{invalid_argument, is_a};
use crate::interpreter::hooks::hooks;
use crate::session::{Gil, OrRaise};
use crate::statement::commit::PyCommit;
use crate::table::handle::PyTable;
use crate::transaction::view::View;

/// Converts a commit, an LSN, an aware datetime, a snapshot or a snapshot's name.
pub fn target(option: &str, object: &Bound<'_, PyAny>) -> PyResult<Target> {
    let py = object.py();
    if let Ok(commit) = object.cast::<PyCommit>() {
        return Ok(Target::Lsn(commit.get().lsn()));
    }
    if let Ok(name) = object.extract::<String>() {
        return Ok(Target::Snapshot(name));
    }
    if object.is_instance(hooks(py)?.snapshot_class.bind(py))? {
        let name = object.getattr(intern!(py, "name"))?;
        return Ok(Target::Snapshot(name.extract()?));
    }
    if let Ok(lsn) = object.extract::<u64>() {
        return Ok(Target::Lsn(Lsn(lsn)));
    }
    let types = types(py)?;
    let is_time = object.is_instance(types.datetime.bind(py))?;
    if is_time && !object.call_method0("utcoffset")?.is_none() {
        return Ok(Target::Time(datetime_us(object, types, true)?));
    }
    let expected = if is_time {
        "an aware datetime (with tzinfo)"
    } else {
        "a Commit, an LSN, an aware datetime or a snapshot"
    };
    Err(invalid_argument(option, expected, object))
}

/// The LSN and time of the commit that a point in time refers to.
pub fn find<'py>(db: &Db, to: &Bound<'py, PyAny>) -> PyResult<(u64, Bound<'py, PyAny>)> {
    let py = to.py();
    let target = target("at", to)?;
    let (lsn, time_us) = db.ask(py, admin::Find { target })?;
    Ok((lsn.0, utc_to_py(py, time_us)?))
}

/// A view of a point in time.
///
/// A point that only a snapshot retains, or that is on an abandoned timeline, is read from an
/// in-memory clone that lives as long as the view. Then the table's handle in that clone is
/// returned too, with the definition of `table`.
pub fn view_of<'py>(
    db: &Arc<Db>,
    table: &PyTable,
    at: &Bound<'py, PyAny>,
) -> PyResult<(View, Option<PyTable>)> {
    let py = at.py();
    let (lsn, _) = find(db, at)?;
    match View::new(py, db.clone(), None, Some(Lsn(lsn))) {
        Err(error) if is_a(py, &error, "OutsideWindow") => {}
        view => return Ok((view?, None)),
    }
    let target = target("at", at)?;
    let clone = db.clone_to(Gil(py), OpenOptions::memory(), Some(target));
    let clone = Db::new(clone.or_raise(py)?, Weak::new());
    let branch = clone.cluster(py)?.engine().branch();
    let (definition, class) = (table.table.clone(), table.shape.class(py));
    let there = PyTable::new(clone.clone(), definition, class, class, branch)?;
    Ok((View::new(py, clone, None, None)?, Some(there)))
}
