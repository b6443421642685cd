//! The `Commit` class.

use aurora_page::Lsn;
use pyo3::prelude::*;

use crate::convert::to_py::utc_to_py;

/// The write quorum: the number of copies that have a commit when it is acknowledged.
const WRITE_QUORUM: u32 = 4;

/// A durable commit.
#[pyclass(name = "Commit", module = "aurora_engine._engine", frozen, eq, hash)]
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct PyCommit {
    /// The commit's log sequence number.
    #[pyo3(get)]
    pub lsn: u64,
    pub time_us: i64,
    /// The number of storage copies that are known to have the commit.
    #[pyo3(get)]
    pub copies: u32,
    /// The commit token, if the transaction had one.
    #[pyo3(get)]
    pub token: Option<String>,
}

#[pymethods]
impl PyCommit {
    /// The commit time in UTC.
    #[getter]
    fn time<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        utc_to_py(py, self.time_us)
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        let token = self
            .token
            .as_ref()
            .map_or_else(String::new, |token| format!(", token={token:?}"));
        let time = self.time(py)?;
        Ok(format!(
            "Commit(lsn={}, time={}, copies={}{token})",
            self.lsn,
            time.str()?,
            self.copies
        ))
    }
}

impl PyCommit {
    /// The commit's LSN.
    pub fn lsn(&self) -> Lsn {
        Lsn(self.lsn)
    }
}

impl From<aurora_session::Commit> for PyCommit {
    fn from(commit: aurora_session::Commit) -> PyCommit {
        PyCommit {
            lsn: commit.lsn.0,
            time_us: commit.time_us,
            copies: WRITE_QUORUM,
            token: commit.token,
        }
    }
}
