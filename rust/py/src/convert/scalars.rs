//! The scalars of NumPy and pandas. They are recognized by their attributes, because neither library is a dependency.

use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyInt, PyString};

/// Whether an object stands for null: `None`, pandas' `NA` and `NaT`, or NumPy's `NaT` and `masked`.
pub fn is_null(object: &Bound<'_, PyAny>) -> bool {
    if object.is_exact_instance_of::<PyInt>() || object.is_exact_instance_of::<PyString>() {
        return false;
    }
    let is_missing = |name: Bound<'_, PyString>| match name.to_str() {
        Ok("NaTType" | "NAType" | "MaskedConstant") => true,
        Ok("datetime64" | "timedelta64") => object.ne(object).unwrap_or(false),
        _ => false,
    };
    object.is_none() || object.get_type().name().is_ok_and(is_missing)
}

/// NumPy's code for the kind of a value, such as `f` for floats and `M` for `datetime64`. `None` for other objects.
pub fn numpy_kind(object: &Bound<'_, PyAny>) -> Option<char> {
    let py = object.py();
    let dtype = object.getattr_opt(intern!(py, "dtype")).ok()??;
    dtype.getattr(intern!(py, "kind")).ok()?.extract().ok()
}

/// Converts a NumPy time to a unit, such as `datetime64[us]`, and then to the standard library's type. Returns `None`
/// if either step would change it.
pub fn numpy_time<'py>(
    object: &Bound<'py, PyAny>,
    dtype: &str,
) -> PyResult<Option<Bound<'py, PyAny>>> {
    let py = object.py();
    let own = object.getattr(intern!(py, "dtype"))?;
    // Months, years and bare numbers are not durations of a fixed length.
    if let "timedelta64[Y]" | "timedelta64[M]" | "timedelta64" = own.str()?.to_str()? {
        return Ok(None);
    }
    let Ok(converted) = object.call_method1(intern!(py, "astype"), (dtype,)) else {
        return Ok(None);
    };
    let back = converted.call_method1(intern!(py, "astype"), (own,))?;
    // NumPy returns an int for a value beyond the range of the standard type.
    let item = converted.call_method0(intern!(py, "item"))?;
    Ok((back.eq(object)? && !item.is_instance_of::<PyInt>()).then_some(item))
}

/// Whether a `datetime` or `timedelta` has a fraction of a microsecond, as pandas' subclasses can. `class` is the
/// standard class, and `attribute` is pandas' name for the fraction.
pub fn has_nanoseconds(
    object: &Bound<'_, PyAny>,
    class: &Py<PyAny>,
    attribute: &str,
) -> PyResult<bool> {
    if object.get_type().is(class) {
        return Ok(false);
    }
    let nanoseconds = object.getattr_opt(attribute)?;
    nanoseconds.map_or(Ok(false), |count| count.is_truthy())
}

/// What is expected in place of a time with nanoseconds.
pub const WHOLE_MICROSECONDS: &str = "whole microseconds (drop nanoseconds with .floor(\"us\"))";
