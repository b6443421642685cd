//! Injected faults; `aurora_engine.faults` gives them their shape.

use std::sync::Arc;
use std::time::Duration;

use aurora_runtime::{CommitCrash, Fault};
use aurora_session::admin;
use pyo3::prelude::*;

use crate::cluster::handle::Cluster;
use crate::db::Db;
use crate::exceptions::invalid_option;
use crate::session::OrRaise;

/// Fault injection for one cluster.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct Faults {
    db: Arc<Db>,
}

#[pymethods]
impl Faults {
    #[new]
    fn new(cluster: &Bound<'_, Cluster>) -> Faults {
        Faults {
            db: cluster.get().db.clone(),
        }
    }

    /// Name, Availability Zone and directory of every storage node.
    fn nodes(&self, py: Python<'_>) -> PyResult<Vec<(String, String, String)>> {
        let names = self.db.ask(py, admin::NodeNames {})?;
        Ok(names.into_iter().map(|n| (n.name, n.az, n.path)).collect())
    }

    /// Starts a fault. Returns its id and description.
    #[pyo3(signature = (kind, node, *, percent=100, least_ms=0.0, most_ms=0.0))]
    fn start(
        &self,
        py: Python<'_>,
        kind: &str,
        node: Option<String>,
        percent: u8,
        least_ms: f64,
        most_ms: f64,
    ) -> PyResult<(u64, String)> {
        let fault = described(py, kind, node, percent, (least_ms, most_ms))?;
        let info = self.db.ask(py, admin::StartFault { fault })?;
        Ok((info.id, info.text))
    }

    /// Validates the arguments of `start` without starting the fault.
    #[pyo3(signature = (kind, node, *, percent=100, least_ms=0.0, most_ms=0.0))]
    fn check(
        &self,
        py: Python<'_>,
        kind: &str,
        node: Option<String>,
        percent: u8,
        least_ms: f64,
        most_ms: f64,
    ) -> PyResult<()> {
        let fault = described(py, kind, node, percent, (least_ms, most_ms))?;
        self.db.ask(py, admin::CheckFault { fault })
    }

    /// Ends a fault. Returns False if it has already ended.
    fn end(&self, py: Python<'_>, number: u64) -> PyResult<bool> {
        self.db.ask(py, admin::EndFault { id: number })
    }

    /// Ends every fault.
    fn end_all(&self, py: Python<'_>) -> PyResult<()> {
        self.db.ask(py, admin::EndFaults {})
    }

    /// The id and description of each active fault.
    fn active(&self, py: Python<'_>) -> PyResult<Vec<(u64, String)>> {
        let faults = self.db.ask(py, admin::Faults {})?;
        Ok(faults.into_iter().map(|f| (f.id, f.text)).collect())
    }

    /// Whether a crash is scheduled for the next commit.
    #[getter]
    fn crash_is_armed(&self, py: Python<'_>) -> PyResult<bool> {
        self.db.ask(py, admin::CrashIsArmed {})
    }

    /// Crashes the writer now, or at the next commit (``"lost"``, ``"kept"``). A scheduled crash
    /// returns an id.
    #[pyo3(signature = (during_commit=None))]
    fn crash_writer(&self, py: Python<'_>, during_commit: Option<&str>) -> PyResult<Option<u64>> {
        let at_commit = match during_commit {
            None => None,
            Some("lost") => Some(CommitCrash::Lost),
            Some("kept") => Some(CommitCrash::Kept),
            Some(other) => {
                let expected = "\"lost\", \"kept\" or None";
                return Err(invalid_option(py, "during_commit", expected, other));
            }
        };
        self.db.ask(py, admin::CrashWriter { at_commit })
    }

    /// Cancels a scheduled crash, unless a commit has already triggered it.
    fn call_off_crash(&self, py: Python<'_>, number: u64) -> PyResult<()> {
        self.db.ask(py, admin::CallOffCrash { number })
    }

    /// Crashes a replica.
    fn crash_replica(&self, py: Python<'_>, name: &str) -> PyResult<()> {
        let cluster = self.db.local(py)?;
        cluster.crash_replica(name).or_raise(py)
    }

    /// Corrupts a sector on a node's disk. Returns the file, the offset and the length in bytes.
    fn corrupt_page(&self, py: Python<'_>, node: &str) -> PyResult<(String, u64, u64)> {
        let done = self.db.ask(py, admin::CorruptPage { node: node.into() })?;
        Ok((done.path.display().to_string(), done.offset, done.bytes))
    }

    /// Seeds the random number generator of the faults.
    fn seed(&self, py: Python<'_>, seed: u64) -> PyResult<()> {
        self.db.ask(py, admin::SeedFaults { seed })
    }
}

/// The fault of that name.
fn described(
    py: Python<'_>,
    kind: &str,
    node: Option<String>,
    percent: u8,
    delays_ms: (f64, f64),
) -> PyResult<Fault> {
    let named = || {
        node.clone().ok_or_else(|| {
            let expected = "a storage node or an Availability Zone";
            invalid_option(py, "node", expected, "None")
        })
    };
    Ok(match kind {
        "node_down" => Fault::NodeDown { node: named()? },
        "partition" => Fault::Partition { node: named()? },
        "pause" => Fault::Pause { node },
        "disk_congestion" => Fault::DiskCongestion {
            node,
            least: milliseconds(py, "min_ms", delays_ms.0)?,
            most: milliseconds(py, "max_ms", delays_ms.1)?,
            percent,
        },
        "network" => Fault::Network {
            node,
            delay: milliseconds(py, "delay_ms", delays_ms.0)?,
            percent,
        },
        "disk_failure" => Fault::DiskFailure { node, percent },
        "disk_full" => Fault::DiskFull { node },
        "replica_failure" => Fault::ReplicaFailure { to: node },
        other => return Err(invalid_option(py, "kind", "a fault", other)),
    })
}

fn milliseconds(py: Python<'_>, option: &str, count: f64) -> PyResult<Duration> {
    Duration::try_from_secs_f64(count / 1000.0)
        .map_err(|_| invalid_option(py, option, "a non-negative duration", count))
}
