//! Backups: where they go, how they do, what can be restored. Plain dictionaries; `aurora_engine.backup` gives them
//! their shape.

use aurora_page::Lsn;
use aurora_runtime::{
    BackupKey, BackupList, BackupOptions, BackupSnapshot, BackupStatus, Cluster, Error,
    OpenOptions, PlannedObject, RestoreAt, RestorePlan, RestoreProgress, RestoreStatus,
    TableChecksum, Target,
};
use aurora_session::admin;
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::PyDict;

use crate::convert::errors::raise;
use crate::convert::to_py::utc_to_py;
use crate::db::{Db, interruptible};
use crate::exceptions::{duration, duration_if_any};
use crate::interpreter::attach::attached;
use crate::interpreter::exit::detach;
use crate::interpreter::signals::signalled;

/// URL, retention days, key, bytes per second and interval in seconds. The cluster's stored setting
/// supplies an empty URL and the numbers that are `None`.
pub type Place = (
    String,
    Option<u32>,
    Option<Vec<u8>>,
    Option<u64>,
    Option<f64>,
);

/// URL and key of a backup that is read, and the cluster whose history is wanted.
pub type Source = (String, Option<Vec<u8>>, Option<String>);

/// Where backups go.
pub fn options(py: Python<'_>, place: Place) -> PyResult<BackupOptions> {
    let (url, retention_days, key, bytes_per_s, interval_s) = place;
    Ok(BackupOptions {
        retention_days,
        bytes_per_s,
        interval: duration_if_any(py, "backup_interval", interval_s)?,
        key: backup_key(py, key)?,
        ..BackupOptions::new(url)
    })
}

fn history(py: Python<'_>, (url, key, cluster): Source) -> PyResult<BackupOptions> {
    Ok(BackupOptions {
        cluster,
        ..source(py, url, key)?
    })
}

fn backup_key(py: Python<'_>, key: Option<Vec<u8>>) -> PyResult<Option<BackupKey>> {
    let key = key.map(|bytes| BackupKey::new(&bytes)).transpose();
    key.map_err(|error| raise(py, error.into()))
}

/// Where a backup lies that is read.
pub fn source(py: Python<'_>, url: String, key: Option<Vec<u8>>) -> PyResult<BackupOptions> {
    let mut options = BackupOptions::new(url);
    options.key = backup_key(py, key)?;
    Ok(options)
}

/// URL and key of a snapshot's copy, and whether a directory for it is private.
pub type CopyTarget = (String, Option<Vec<u8>>, bool);

fn copy_target(py: Python<'_>, (url, key, private): CopyTarget) -> PyResult<BackupOptions> {
    Ok(BackupOptions {
        private,
        ..source(py, url, key)?
    })
}

/// The moment that a restore is to; the latest without one.
pub fn moment(at: Option<&Bound<'_, PyAny>>) -> PyResult<RestoreAt> {
    let Some(at) = at else {
        return Ok(RestoreAt::Latest);
    };
    Ok(match crate::transaction::time_travel::target("at", at)? {
        Target::Time(time_us) => RestoreAt::Time(time_us),
        Target::Lsn(lsn) => RestoreAt::Lsn(lsn),
        Target::Snapshot(name) => RestoreAt::Snapshot(name),
    })
}

fn time(py: Python<'_>, at: Option<(Lsn, i64)>) -> PyResult<Option<Bound<'_, PyAny>>> {
    at.map(|(_, us)| utc_to_py(py, us)).transpose()
}

/// A new cluster from a backup. `report` is told how many bytes of how many were read; what it raises ends the restore.
pub fn restore(
    py: Python<'_>,
    options: OpenOptions,
    from: Source,
    at: Option<&Bound<'_, PyAny>>,
    (at_once, report): (bool, Option<&Bound<'_, PyAny>>),
) -> PyResult<(Cluster, RestorePlan)> {
    let (from, to) = (history(py, from)?, moment(at)?);
    watched(py, report, |watch| match at_once {
        true => Cluster::restore_lazily(options, &from, &to, watch),
        false => Cluster::restore_watched(options, &from, &to, watch),
    })
}

/// How far a restore is that opened before everything had come.
pub fn restore_status<'py>(
    py: Python<'py>,
    status: &RestoreStatus,
) -> PyResult<Bound<'py, PyDict>> {
    let dict = PyDict::new(py);
    dict.set_item("url", &status.url)?;
    dict.set_item("bytes", status.bytes)?;
    dict.set_item("bytes_in_all", status.total_bytes)?;
    dict.set_item("complete", status.complete)?;
    dict.set_item("last_error", &status.last_error)?;
    Ok(dict)
}

/// Waits until everything of a restore has come.
pub fn restore_wait(
    py: Python<'_>,
    db: &Db,
    seconds: Option<f64>,
    report: Option<&Bound<'_, PyAny>>,
) -> PyResult<()> {
    let limit = duration_if_any(py, "timeout", seconds)?;
    if db.is_member() {
        return db.ask(py, admin::RestoreWait { limit });
    }
    let cluster = db.local(py)?;
    watched(py, report, |watch| {
        let interrupt = || {
            let status = cluster.restore_status();
            watch(
                status.map_or_else(RestoreProgress::default, |status| RestoreProgress {
                    bytes: status.bytes,
                    total_bytes: status.total_bytes,
                }),
            )
        };
        cluster.restore_wait(limit, &interrupt)
    })
}

/// Calls with the interpreter free. `report` is told how many bytes of how many are done; what it or a signal raises
/// ends the call.
fn watched<T: Send>(
    py: Python<'_>,
    report: Option<&Bound<'_, PyAny>>,
    call: impl FnOnce(&dyn Fn(RestoreProgress) -> bool) -> Result<T, Error> + Send,
) -> PyResult<T> {
    let report = report.map(|report| report.clone().unbind());
    let pending = Mutex::new(None);
    let watch = |progress: RestoreProgress| {
        let told = |report: &Py<PyAny>| {
            let done = (progress.bytes, progress.total_bytes);
            attached(|py| report.call1(py, done).map(drop))
        };
        let told = report.as_ref().map_or(Ok(()), told);
        told.map_err(|error| *pending.lock() = Some(error)).is_err() || signalled(&pending)
    };
    match (detach(py, || call(&watch)), pending.into_inner()) {
        (Ok(done), _) => Ok(done),
        (Err(_), Some(raised)) => Err(raised),
        (Err(error), None) => Err(raise(py, error)),
    }
}

/// Copies a snapshot of a cluster to another place, once it is in the backup.
pub fn copy_of<'py>(
    py: Python<'py>,
    db: &Db,
    name: &str,
    to: CopyTarget,
    seconds: f64,
    report: Option<&Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyDict>> {
    let (mut to, limit) = (copy_target(py, to)?, duration(py, "timeout", seconds)?);
    if db.is_member() {
        to.make_absolute()
            .map_err(|error| raise(py, error.into()))?;
        let name = name.to_owned();
        return plan(py, &db.ask(py, admin::CopySnapshot { name, to, limit })?);
    }
    let cluster = db.local(py)?;
    let copied = watched(py, report, |watch| {
        cluster.copy_snapshot(name, &to, limit, watch)
    })?;
    plan(py, &copied)
}

/// Copies a snapshot of a backup to another location.
#[pyfunction]
#[pyo3(signature = (source, name, to, report))]
pub fn copy_snapshot<'py>(
    py: Python<'py>,
    source: Source,
    name: String,
    to: CopyTarget,
    report: Option<&Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyDict>> {
    let (from, to) = (history(py, source)?, copy_target(py, to)?);
    let copied = watched(py, report, |watch| {
        aurora_runtime::copy_snapshot(&from, &name, &to, watch)
    })?;
    plan(py, &copied)
}

/// How a backup is doing.
pub fn status<'py>(py: Python<'py>, status: &BackupStatus) -> PyResult<Bound<'py, PyDict>> {
    let out = PyDict::new(py);
    out.set_item("url", &status.url)?;
    out.set_item("state", status.state)?;
    out.set_item("last_error", &status.last_error)?;
    out.set_item("restorable_lsn", status.restorable.map(|(lsn, _)| lsn.0))?;
    out.set_item("latest_restorable_time", time(py, status.restorable)?)?;
    out.set_item("earliest_restorable_time", time(py, status.earliest)?)?;
    out.set_item("lag_s", status.lag.as_secs_f64())?;
    out.set_item("uploaded_bytes", status.uploaded_bytes)?;
    out.set_item("stored_bytes", status.stored_bytes)?;
    out.set_item("manifest", status.manifest)?;
    out.set_item("retention_days", status.retention_days)?;
    out.set_item("interval_s", status.interval.as_secs_f64())?;
    out.set_item("base_in_progress", status.base_in_progress)?;
    out.set_item("snapshots", &status.snapshots)?;
    Ok(out)
}

/// What a restore reads, or has read.
pub fn plan<'py>(py: Python<'py>, plan: &RestorePlan) -> PyResult<Bound<'py, PyDict>> {
    let object = |object: &PlannedObject| {
        (
            object.name.clone(),
            object.bytes,
            object.raw,
            object.sha256.clone(),
        )
    };
    let out = PyDict::new(py);
    out.set_item("cluster", &plan.cluster)?;
    out.set_item("alternatives", &plan.alternatives)?;
    let stale_since = plan.stale_since_us.map(|us| utc_to_py(py, us));
    out.set_item("stale_since", stale_since.transpose()?)?;
    out.set_item("lsn", plan.lsn.0)?;
    out.set_item("time", utc_to_py(py, plan.time_us)?)?;
    out.set_item("base_lsn", plan.base_lsn.0)?;
    out.set_item("base_node", plan.base_node)?;
    let log: Vec<(u64, u64)> = plan.log.iter().map(|(from, to)| (from.0, to.0)).collect();
    out.set_item("log", log)?;
    let table = |table: &TableChecksum| (table.name.clone(), table.rows, table.digest.clone());
    let tables = plan.tables.as_ref();
    let tables = tables.map(|tables| tables.iter().map(table).collect::<Vec<_>>());
    out.set_item("tables", tables)?;
    out.set_item(
        "objects",
        plan.objects.iter().map(object).collect::<Vec<_>>(),
    )?;
    Ok(out)
}

fn snapshot<'py>(py: Python<'py>, snapshot: &BackupSnapshot) -> PyResult<Bound<'py, PyDict>> {
    let out = PyDict::new(py);
    out.set_item("name", &snapshot.name)?;
    out.set_item("lsn", snapshot.lsn.0)?;
    out.set_item("time", utc_to_py(py, snapshot.time_us)?)?;
    out.set_item("created", utc_to_py(py, snapshot.created_us)?)?;
    out.set_item(
        "state",
        if snapshot.available {
            "available"
        } else {
            "copying"
        },
    )?;
    Ok(out)
}

fn list<'py>(py: Python<'py>, list: &BackupList) -> PyResult<Bound<'py, PyDict>> {
    let out = PyDict::new(py);
    out.set_item("cluster", &list.cluster)?;
    out.set_item("clusters", &list.clusters)?;
    out.set_item("earliest_lsn", list.earliest.map(|(lsn, _)| lsn.0))?;
    out.set_item("earliest", time(py, list.earliest)?)?;
    out.set_item("latest_lsn", list.latest.map(|(lsn, _)| lsn.0))?;
    out.set_item("latest", time(py, list.latest)?)?;
    let snapshots: PyResult<Vec<_>> = list.snapshots.iter().map(|s| snapshot(py, s)).collect();
    out.set_item("snapshots", snapshots?)?;
    out.set_item("stored_bytes", list.stored_bytes)?;
    out.set_item("manifest", list.manifest)?;
    out.set_item("retention_days", list.retention_days)?;
    out.set_item("encrypted", list.encrypted)?;
    Ok(out)
}

/// Describes what a restore to a point in time would read.
#[pyfunction]
#[pyo3(signature = (url, key, at, cluster=None))]
pub fn explain_restore<'py>(
    py: Python<'py>,
    url: String,
    key: Option<Vec<u8>>,
    at: Option<&Bound<'py, PyAny>>,
    cluster: Option<String>,
) -> PyResult<Bound<'py, PyDict>> {
    let (from, to) = (history(py, (url, key, cluster))?, moment(at)?);
    let found = interruptible(py, |interrupt| {
        Cluster::explain_restore(&from, &to, interrupt)
    })?;
    plan(py, &found)
}

/// Lists the points in time and snapshots that a backup can restore.
#[pyfunction]
#[pyo3(signature = (url, key, cluster=None))]
pub fn backups(
    py: Python<'_>,
    url: String,
    key: Option<Vec<u8>>,
    cluster: Option<String>,
) -> PyResult<Bound<'_, PyDict>> {
    let from = history(py, (url, key, cluster))?;
    let found = interruptible(py, |interrupt| Cluster::backups(&from, interrupt))?;
    list(py, &found)
}
