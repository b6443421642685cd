//! Converts the isolation and locking arguments.

use std::time::Duration;

use aurora_engine::{Isolation, LockMode, LockWaitPolicy};
use aurora_runtime::LOCK_TIMEOUT_DEFAULT;
use aurora_session::Options;
use pyo3::prelude::*;

use crate::exceptions::{both_given, invalid_argument, invalid_option, misused_option};

/// The options of a transaction, from its arguments.
pub fn options(
    py: Python<'_>,
    isolation: &str,
    read_only: bool,
    lock_timeout: LockTimeout,
) -> PyResult<Options> {
    Ok(Options {
        isolation: self::isolation(py, isolation)?,
        read_only,
        lock_timeout: lock_timeout.0,
    })
}

/// The argument `lock_timeout`: seconds, a `timedelta`, or `None` for ever.
pub struct LockTimeout(pub Option<Duration>);

impl Default for LockTimeout {
    fn default() -> LockTimeout {
        LockTimeout(Some(LOCK_TIMEOUT_DEFAULT))
    }
}

impl<'a, 'py> FromPyObject<'a, 'py> for LockTimeout {
    type Error = PyErr;

    fn extract(object: Borrowed<'a, 'py, PyAny>) -> PyResult<LockTimeout> {
        if object.is_none() {
            return Ok(LockTimeout(None));
        }
        let refuse = || {
            let expected = "seconds, a timedelta, or None to wait for ever";
            invalid_argument("lock_timeout", expected, &object)
        };
        let seconds = match object.call_method0("total_seconds") {
            Ok(seconds) => seconds.extract::<f64>(),
            Err(_) => object.extract::<f64>(),
        };
        match seconds.map(Duration::try_from_secs_f64) {
            Ok(Ok(limit)) => Ok(LockTimeout(Some(limit))),
            // As long as anybody waits.
            Ok(Err(_)) if seconds_are_endless(&object) => Ok(LockTimeout(None)),
            _ => Err(refuse()),
        }
    }
}

fn seconds_are_endless(object: &Bound<'_, PyAny>) -> bool {
    object
        .extract::<f64>()
        .is_ok_and(|seconds| seconds == f64::INFINITY)
}

/// The isolation level of this name.
pub fn isolation(py: Python<'_>, name: &str) -> PyResult<Isolation> {
    let plain: String = name
        .chars()
        .map(|c| if matches!(c, '_' | '-') { ' ' } else { c })
        .collect();
    match plain.trim().to_ascii_lowercase().as_str() {
        "read committed" => Ok(Isolation::ReadCommitted),
        "snapshot" | "repeatable read" => Ok(Isolation::Snapshot),
        "serializable" => Ok(Isolation::Serializable),
        _ => {
            let expected = "\"read committed\", \"snapshot\" (also called \"repeatable read\") or \"serializable\"";
            let got = format!("{name:?}");
            Err(invalid_option(py, "isolation", expected, got))
        }
    }
}

/// The name of a level.
pub fn isolation_name(isolation: Isolation) -> &'static str {
    match isolation {
        Isolation::ReadCommitted => "read committed",
        Isolation::Snapshot => "snapshot",
        Isolation::Serializable => "serializable",
    }
}

/// The lock that a read takes, and whether it waits for it; `None` for reading without a lock.
pub fn locking(
    py: Python<'_>,
    (for_update, for_share): (bool, bool),
    nowait: bool,
    skip_locked: bool,
) -> PyResult<Option<(LockMode, LockWaitPolicy)>> {
    let mode = match (for_update, for_share) {
        (true, false) => LockMode::Exclusive,
        (false, true) => LockMode::Share,
        (true, true) => return Err(both_given(py, "for_update", "for_update or for_share")),
        (false, false) if !nowait && !skip_locked => return Ok(None),
        (false, false) => {
            return Err(misused_option(
                py,
                "nowait and skip_locked",
                "only a locking read waits; also pass for_update=True",
                "for_update=True",
                "for_update=False",
            ));
        }
    };
    let waiting = match (nowait, skip_locked) {
        (false, false) => LockWaitPolicy::Wait,
        (true, false) => LockWaitPolicy::NoWait,
        (false, true) => LockWaitPolicy::Skip,
        (true, true) => return Err(both_given(py, "for_update", "nowait or skip_locked")),
    };
    Ok(Some((mode, waiting)))
}
