//! The futures behind the asyncio classes: operations that had to wait, and commits in flight.

pub(crate) mod in_flight;
pub(crate) mod pending;
pub(crate) mod ready;

use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;

static RUNNING_LOOP: PyOnceLock<Py<PyAny>> = PyOnceLock::new();

/// The event loop that is running in this thread.
pub fn running_loop(py: Python<'_>) -> PyResult<Option<Bound<'_, PyAny>>> {
    let get = RUNNING_LOOP.get_or_try_init(py, || {
        // Without asyncio loaded there is no loop; loading it here would cost every program 50 ms.
        py.import("_asyncio")?
            .getattr("_get_running_loop")
            .map(Bound::unbind)
    })?;
    let running = get.bind(py).call0()?;
    Ok(if running.is_none() {
        None
    } else {
        Some(running)
    })
}
