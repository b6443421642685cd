//! Reads iterables that may never end.

use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyList, PyRange};

use crate::exceptions::misused_option;
use crate::interpreter::exit::protect_thread;
use crate::interpreter::signals::check_interrupted;
use crate::interpreter::size::bytes_of;

/// The most items that are read from an iterable without a length.
const ITEMS_MAX: usize = 10_000_000;
/// The most bytes of those items, roughly.
const BYTES_MAX: usize = 512 << 20;
/// Items between two checks for Ctrl-C, which an iterator that is written in C never makes.
const CHECK_EVERY: usize = 4096;

/// Reads an iterator into a list, and refuses one that yields too much. A collection, or an object
/// that is not iterable, is returned as it is.
#[pyfunction]
pub fn bounded<'py>(option: &str, items: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    protect_thread();
    let py = items.py();
    let too_large = |expected: &str| {
        let fault = format!("expected {expected}, got more; pass fewer at a time, or a list");
        misused_option(py, option, &fault, expected, "more")
    };
    let too_many = || too_large(&format!("an iterator of at most {ITEMS_MAX} items"));
    if items.is_instance_of::<PyRange>() && !items.len().is_ok_and(|len| len <= ITEMS_MAX) {
        return Err(too_many());
    }
    if items.is_instance_of::<PyList>() || items.hasattr(intern!(py, "__len__"))? {
        return Ok(items.clone());
    }
    let Ok(iterator) = items.try_iter() else {
        return Ok(items.clone());
    };
    let (list, mut bytes) = (PyList::empty(py), 0);
    for (index, item) in iterator.enumerate() {
        let item = item?;
        bytes += bytes_of(&item, BYTES_MAX);
        if index == ITEMS_MAX {
            return Err(too_many());
        }
        if bytes > BYTES_MAX {
            return Err(too_large(&format!(
                "an iterator of at most {BYTES_MAX} bytes"
            )));
        }
        if index % CHECK_EVERY == 0 {
            check_interrupted(py)?;
        }
        list.append(item)?;
    }
    Ok(list.into_any())
}
