//! The Python callables and classes that the binding uses.
//!
//! `aurora_engine._hooks` registers them when the package is imported, so the binding does not
//! depend on the package's layout.

use pyo3::exceptions::PyImportError;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyDict;

use crate::interpreter::exit::protect_thread;

/// The registered objects, each under its name in `aurora_engine._hooks`.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct Hooks {
    pub check_class: Py<PyAny>,
    pub foreign_key_class: Py<PyAny>,
    pub snapshot_class: Py<PyAny>,
    pub row_class: Py<PyAny>,
    pub part_class: Py<PyAny>,
    pub stored_type: Py<PyAny>,
    pub default_makers: Py<PyAny>,
    pub plain_stream: Py<PyAny>,
    pub progress_bar: Py<PyAny>,
    pub restoration: Py<PyAny>,
    pub cancelable_future: Py<PyAny>,
    pub operation_future: Py<PyAny>,
    pub async_scan: Py<PyAny>,
    pub async_sql: Py<PyAny>,
    pub async_restore_rows: Py<PyAny>,
    pub async_change_schema: Py<PyAny>,
    pub schema_editor: Py<PyAny>,
    pub to_numpy: Py<PyAny>,
    pub to_pandas: Py<PyAny>,
    pub table_html: Py<PyAny>,
    pub scan_html: Py<PyAny>,
    pub sql_table: Py<PyAny>,
    pub sql_html: Py<PyAny>,
    pub sql_apparent_class: Py<PyAny>,
    pub sql_empty_manager: Py<PyAny>,
    pub sql_named_row: Py<PyAny>,
    pub add_sql_hint: Py<PyAny>,
    pub native_encoder: Py<PyAny>,
    pub number_encoder: Py<PyAny>,
    pub native_decoders: Py<PyAny>,
    pub address_text: Py<PyAny>,
    pub sql_to_arrow: Py<PyAny>,
    pub sql_to_polars: Py<PyAny>,
    pub partitions: Py<PyAny>,
    pub load_deep_json: Py<PyAny>,
    pub load_exact_json: Py<PyAny>,
    pub dump_json: Py<PyAny>,
    pub special_time: Py<PyAny>,
    pub special_time_class: Py<PyAny>,
}

static HOOKS: PyOnceLock<Hooks> = PyOnceLock::new();

/// Registers the package's callables and classes. Only the first call has an effect.
#[pyfunction]
#[pyo3(signature = (hooks, /))]
pub fn register_hooks(hooks: &Bound<'_, PyDict>) -> PyResult<()> {
    HOOKS.get_or_try_init(hooks.py(), || hooks.extract())?;
    Ok(())
}

/// The registered objects.
pub fn hooks(py: Python<'_>) -> PyResult<&'static Hooks> {
    protect_thread();
    HOOKS
        .get(py)
        .ok_or_else(|| PyImportError::new_err("aurora_engine has not finished importing"))
}
