//! The session's retry policy, for the loops of `Cluster.run` and `Aio.run`.

use aurora_page::Lsn;
use aurora_session::{Failure, Next};
use pyo3::gc::{PyTraverseError, PyVisit};
use pyo3::prelude::*;

use crate::exceptions::class;
use crate::statement::commit::PyCommit;

/// Decides what `run` does next: look its token up, try the transaction, return or raise.
#[pyclass(module = "aurora_engine._engine")]
pub struct Retry {
    policy: aurora_session::Retry,
    token: Option<Py<PyAny>>,
    /// The `CommitUnknown` that the next lookup resolves.
    unknown: Option<Py<PyAny>>,
}

#[pymethods]
impl Retry {
    #[new]
    fn new(retries: &Bound<'_, PyAny>, token: Option<Py<PyAny>>) -> Retry {
        // The caller has checked that it is an int from 0 up.
        let retries = retries.extract().unwrap_or(u64::MAX);
        Retry {
            policy: aurora_session::Retry::new(retries, token.is_some()),
            token,
            unknown: None,
        }
    }

    /// The token to look up next, or None if the transaction is tried next.
    #[getter]
    fn lookup(&self) -> Option<&Py<PyAny>> {
        let is_next = self.policy.next() == Next::LookUp;
        self.token.as_ref().filter(|_| is_next)
    }

    /// Whether the token is committed, so that nothing is left to do.
    #[getter]
    fn is_done(&self) -> bool {
        matches!(self.policy.next(), Next::Committed | Next::AlreadyDone)
    }

    /// Whether the last attempt committed the token.
    #[getter]
    fn is_own_commit(&self) -> bool {
        self.policy.next() == Next::Committed
    }

    /// Reports the result of a lookup. Raises the last `CommitUnknown` if no retry is left.
    fn looked_up(&mut self, py: Python<'_>, commit: Option<&PyCommit>) -> PyResult<()> {
        self.policy.looked_up(commit.map(PyCommit::lsn));
        match (self.unknown.take(), self.policy.next()) {
            (Some(unknown), Next::FailUnknown) => Err(PyErr::from_value(unknown.into_bound(py))),
            _ => Ok(()),
        }
    }

    /// Reports the error of a lookup or an attempt. Returns the seconds to sleep, or raises if the error is final.
    fn failed(&mut self, error: Bound<'_, PyAny>) -> PyResult<f64> {
        let (py, failure) = (error.py(), self.failure(&error)?);
        let pause = self.policy.failed(failure);
        match (self.policy.next(), self.unknown.take()) {
            (Next::FailUnknown, Some(unknown)) => {
                let unknown = PyErr::from_value(unknown.into_bound(py));
                unknown.set_cause(py, Some(PyErr::from_value(error)));
                Err(unknown)
            }
            (Next::Fail | Next::FailUnknown, _) => Err(PyErr::from_value(error)),
            _ => {
                self.unknown = matches!(failure, Failure::CommitUnknown(_)).then(|| error.unbind());
                Ok(pause.as_secs_f64())
            }
        }
    }

    /// The traceback of `unknown` holds the frame that holds this object.
    fn __traverse__(&self, visit: PyVisit<'_>) -> Result<(), PyTraverseError> {
        visit.call(&self.unknown)
    }

    fn __clear__(&mut self) {
        self.unknown = None;
    }
}

impl Retry {
    /// Classifies an exception by its class, because the user's function may raise any of them itself.
    fn failure(&self, error: &Bound<'_, PyAny>) -> PyResult<Failure> {
        let is = |name| error.is_instance(&class(error.py(), name)?);
        Ok(if is("Retryable")? && !is("LockTimeout")? {
            Failure::Retryable
        } else if is("TokenUsed")? && error.getattr("token")?.eq(&self.token)? {
            Failure::TokenUsed
        } else if is("CommitUnknown")? {
            Failure::CommitUnknown(error.getattr("lsn")?.extract().map_or(Lsn::NONE, Lsn))
        } else {
            Failure::Other
        })
    }
}
