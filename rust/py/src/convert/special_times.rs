//! The dates and timestamps that Python's `datetime` lacks, in the rows of a change.

use aurora_datum::{Context, Datum};
use aurora_page::{DataType, Value, ValueRef};
use pyo3::intern;
use pyo3::prelude::*;

use crate::convert::to_py::to_py;
use crate::interpreter::hooks::hooks;

/// As [`to_py`]. While rows are read for a change, such a value becomes a `SpecialTime` instead of an error.
#[inline]
pub fn cell_to_py<'py>(
    py: Python<'py>,
    value: ValueRef<'_>,
    data_type: DataType,
) -> PyResult<Bound<'py, PyAny>> {
    to_py(py, value, data_type).or_else(|error| special_time(py, value)?.ok_or(error))
}

#[cold]
fn special_time<'py>(py: Python<'py>, value: ValueRef<'_>) -> PyResult<Option<Bound<'py, PyAny>>> {
    let (datum, stored) = match value {
        ValueRef::Date(days) => (Datum::Date(days), (true, i64::from(days))),
        ValueRef::Timestamp(us) => (Datum::Timestamp(us), (false, us)),
        _ => return Ok(None),
    };
    let text = datum.to_text(&Context::default());
    let made = hooks(py)?.special_time.bind(py).call1((text, stored))?;
    Ok((!made.is_none()).then_some(made))
}

/// The value of a `SpecialTime`, if a column of this type can have it.
pub fn special_value(data_type: DataType, object: &Bound<'_, PyAny>) -> PyResult<Option<Value>> {
    let py = object.py();
    if !object.is_instance(hooks(py)?.special_time_class.bind(py))? {
        return Ok(None);
    }
    let (is_date, number): (bool, i64) = object.getattr(intern!(py, "_stored"))?.extract()?;
    Ok(match data_type {
        DataType::Date if is_date => number.try_into().ok().map(Value::Date),
        DataType::Timestamp { .. } if !is_date => Some(Value::Timestamp(number)),
        _ => None,
    })
}
