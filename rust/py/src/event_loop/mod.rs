//! The futures behind the asyncio classes: operations that had to wait, and commits in flight.

pub(crate) mod cancel;
pub(crate) mod in_flight;
pub(crate) mod pending;
pub(crate) mod ready;

use pyo3::intern;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyDict;

static MODULES: PyOnceLock<Py<PyDict>> = PyOnceLock::new();
static RUNNING_LOOP: PyOnceLock<Py<PyAny>> = PyOnceLock::new();

/// The event loop that is running in this thread.
pub fn running_loop(py: Python<'_>) -> PyResult<Option<Bound<'_, PyAny>>> {
    let get = match RUNNING_LOOP.get(py) {
        Some(get) => get,
        None => {
            // Without asyncio there is no loop. Importing it takes 50 ms, and a Ctrl-C meanwhile would leave it broken.
            let modules = MODULES.import(py, "sys", "modules")?;
            let Some(module) = modules.get_item(intern!(py, "_asyncio"))? else {
                return Ok(None);
            };
            let get = module.getattr("_get_running_loop")?.unbind();
            RUNNING_LOOP.get_or_init(py, || get)
        }
    };
    let running = get.bind(py).call0()?;
    Ok((!running.is_none()).then_some(running))
}
