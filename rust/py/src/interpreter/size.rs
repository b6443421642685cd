//! Estimates the size of Python objects without copying them.

use pyo3::prelude::*;
use pyo3::types::{PyByteArray, PyBytes, PyDict, PyInt, PyList, PyMemoryView, PyString, PyTuple};

/// What any object is assumed to take.
const OBJECT_BYTES: usize = 32;
/// Containers are followed this deep: rows, their values, and one level within those.
const LEVELS: usize = 3;

/// The length of a string or of bytes. A string counts its characters, so its UTF-8 may be longer.
pub fn length_of(object: &Bound<'_, PyAny>) -> Option<usize> {
    if object.is_instance_of::<PyString>()
        || object.is_instance_of::<PyBytes>()
        || object.is_instance_of::<PyByteArray>()
    {
        return object.len().ok();
    }
    let view = object.is_instance_of::<PyMemoryView>().then_some(object)?;
    view.getattr("nbytes").ok()?.extract().ok()
}

/// Roughly the bytes of an object and of what it contains. Counting ends beyond `most`.
pub fn bytes_of(object: &Bound<'_, PyAny>, most: usize) -> usize {
    size_within(object, most, LEVELS)
}

fn size_within<'py>(object: &Bound<'py, PyAny>, most: usize, levels: usize) -> usize {
    if object.is_exact_instance_of::<PyInt>() || levels == 0 {
        return OBJECT_BYTES;
    }
    if let Some(length) = length_of(object) {
        return OBJECT_BYTES + length;
    }
    let sum = |items: &mut dyn Iterator<Item = Bound<'py, PyAny>>| {
        let mut bytes = OBJECT_BYTES;
        while let Some(item) = items.next().filter(|_| bytes <= most) {
            bytes += size_within(&item, most - bytes, levels - 1);
        }
        bytes
    };
    if let Ok(tuple) = object.cast::<PyTuple>() {
        sum(&mut tuple.iter())
    } else if let Ok(list) = object.cast::<PyList>() {
        sum(&mut list.iter())
    } else if let Ok(dict) = object.cast::<PyDict>() {
        sum(&mut dict.values().iter())
    } else {
        OBJECT_BYTES
    }
}
