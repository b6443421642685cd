//! Stored values as Python objects.

use aurora_datum::mysql_dates;
use aurora_page::{DataType, ValueRef};
use aurora_scan::decimal::format_decimal;
use pyo3::exceptions::{PyRecursionError, PyValueError};
use pyo3::ffi;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{IntoPyDict, PyBool, PyBytes, PyFloat, PyString};

use crate::convert::pytypes::types;
use crate::interpreter::hooks::hooks;

/// Days from 0001-01-01 (ordinal 1) to 1970-01-01.
pub const EPOCH_ORDINAL: i32 = 719_163;
/// Microseconds of a second and of a day.
const SECOND_US: i64 = 1_000_000;
const DAY_US: i64 = 86_400 * SECOND_US;

/// The Python object of a stored value. Values in overflow pages are fetched by the caller first.
pub fn to_py<'py>(
    py: Python<'py>,
    value: ValueRef<'_>,
    data_type: DataType,
) -> PyResult<Bound<'py, PyAny>> {
    Ok(match value {
        ValueRef::Null => py.None().into_bound(py),
        ValueRef::Bool(v) => PyBool::new(py, v).to_owned().into_any(),
        ValueRef::Int(v) => int_to_py(py, v)?,
        ValueRef::Float32(v) => PyFloat::new(py, f64::from(v)).into_any(),
        ValueRef::Float64(v) => PyFloat::new(py, v).into_any(),
        ValueRef::Text(v) => PyString::new(py, v).into_any(),
        ValueRef::Bytes(v) => PyBytes::new(py, v).into_any(),
        ValueRef::Decimal(v) => decimal_to_py(py, v, data_type)?,
        ValueRef::Date(i32::MIN | i32::MAX) | ValueRef::Timestamp(i64::MIN | i64::MAX) => {
            return Err(PyValueError::new_err(
                "a stored infinity is out of range for Python's datetime module; filter it out, or cast it to text in SQL",
            ));
        }
        ValueRef::Date(v) if mysql_dates::is_partial_date(v) => return Err(partial_date()),
        ValueRef::Timestamp(v) if mysql_dates::is_partial_datetime(v) => return Err(partial_date()),
        ValueRef::Date(v) => {
            let days = v
                .checked_add(EPOCH_ORDINAL)
                .ok_or_else(|| out_of_range("date", i64::from(v)))?;
            types(py)?.date_from_ordinal.bind(py).call1((days,))?
        }
        ValueRef::Time(v) => time_to_py(py, v)?,
        ValueRef::Timestamp(v) => timestamp_to_py(py, v, data_type)?,
        ValueRef::Uuid(v) => uuid_to_py(py, v)?,
        ValueRef::Json(v) => stored_json_to_py(&PyString::new(py, v))?,
        ValueRef::Overflow(v) => {
            return Err(PyValueError::new_err(format!(
                "a value of {} bytes was not fetched",
                v.len
            )));
        }
    })
}

/// The value of a column's JSON document. A number that a float would change keeps its digits, for a later write.
pub fn stored_json_to_py<'py>(text: &Bound<'py, PyString>) -> PyResult<Bound<'py, PyAny>> {
    match has_only_plain_floats(text.to_str()?) {
        true => json_to_py(text),
        false => hooks(text.py())?
            .load_exact_json
            .bind(text.py())
            .call1((text,)),
    }
}

/// True only if Python prints each number with a fraction as the document has it. It may take a string for a number.
fn has_only_plain_floats(text: &str) -> bool {
    let is_plain = |word: &str| {
        let is_float = word.contains(['.', 'e', 'E']);
        match is_float.then(|| word.parse::<f64>().ok()).flatten() {
            Some(number) => !word.contains(['e', 'E']) && format!("{number:?}") == word,
            None => true,
        }
    };
    // A number follows a space or one of these signs, and so does little of a string.
    let words = text.split([',', ':', '[', ']', '}', ' ', '\t', '\n', '\r']);
    words
        .filter(|word| word.starts_with(|first: char| first == '-' || first.is_ascii_digit()))
        .all(is_plain)
}

/// The value of a JSON document, however deeply it is nested.
pub fn json_to_py<'py>(text: &Bound<'py, PyString>) -> PyResult<Bound<'py, PyAny>> {
    let py = text.py();
    match types(py)?.json_loads.bind(py).call1((text,)) {
        Err(error) if error.is_instance_of::<PyRecursionError>(py) => {
            hooks(py)?.load_deep_json.bind(py).call1((text,))
        }
        value => value,
    }
}

fn partial_date() -> PyErr {
    PyValueError::new_err(
        "a date such as MySQL's 2020-05-00 is out of range for Python's datetime module; cast it to text in SQL",
    )
}

fn int_to_py(py: Python<'_>, v: i64) -> PyResult<Bound<'_, PyAny>> {
    // SAFETY: the interpreter is attached; the result is a new reference or null with an exception set.
    unsafe { Bound::from_owned_ptr_or_err(py, ffi::PyLong_FromLongLong(v)) }
}

fn decimal_to_py(
    py: Python<'_>,
    unscaled: i128,
    data_type: DataType,
) -> PyResult<Bound<'_, PyAny>> {
    let scale = if let DataType::Decimal { scale, .. } = data_type {
        scale
    } else {
        0
    };
    types(py)?
        .decimal
        .bind(py)
        .call1((format_decimal(unscaled, scale),))
}

fn time_to_py(py: Python<'_>, us: i64) -> PyResult<Bound<'_, PyAny>> {
    // MySQL's `TIME` may be negative, or longer than a day.
    if !(0..DAY_US).contains(&us) {
        return types(py)?.timedelta.bind(py).call1((0, 0, us));
    }
    let seconds = us / SECOND_US;
    types(py)?.time.bind(py).call1((
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60,
        us % SECOND_US,
    ))
}

/// The `datetime` of microseconds since 1970: aware and in UTC if the column is zoned.
pub fn timestamp_to_py(py: Python<'_>, us: i64, data_type: DataType) -> PyResult<Bound<'_, PyAny>> {
    let types = types(py)?;
    let zoned = matches!(data_type, DataType::Timestamp { zoned: true });
    let (days, rest) = (us.div_euclid(DAY_US), us.rem_euclid(DAY_US));
    let delta = types
        .timedelta
        .bind(py)
        .call1((days, rest / SECOND_US, rest % SECOND_US))?;
    let epoch = if zoned {
        &types.epoch_utc
    } else {
        &types.epoch
    };
    epoch.bind(py).add(delta)
}

/// The aware `datetime` of microseconds since 1970.
pub fn utc_to_py(py: Python<'_>, us: i64) -> PyResult<Bound<'_, PyAny>> {
    timestamp_to_py(py, us, DataType::Timestamp { zoned: true })
}

/// What `uuid.UUID` keeps in its slots, set past its constructor, which costs as much as the whole read.
struct UuidMaker {
    class: Py<PyAny>,
    int: Py<PyAny>,
    is_safe: Py<PyAny>,
    unknown: Py<PyAny>,
}

static UUID_MAKER: PyOnceLock<Option<UuidMaker>> = PyOnceLock::new();

fn uuid_to_py(py: Python<'_>, bytes: [u8; 16]) -> PyResult<Bound<'_, PyAny>> {
    let number = u128::from_be_bytes(bytes);
    match UUID_MAKER.get_or_init(py, || UuidMaker::load(py).ok()) {
        Some(maker) => maker.make(py, number),
        None => types(py)?
            .uuid
            .bind(py)
            .call((), Some(&[("int", number)].into_py_dict(py)?)),
    }
}

impl UuidMaker {
    fn load(py: Python<'_>) -> PyResult<UuidMaker> {
        let module = py.import("uuid")?;
        let class = module.getattr("UUID")?;
        let maker = UuidMaker {
            int: class.getattr("int")?.getattr("__set__")?.unbind(),
            is_safe: class.getattr("is_safe")?.getattr("__set__")?.unbind(),
            unknown: module.getattr("SafeUUID")?.getattr("unknown")?.unbind(),
            class: class.clone().unbind(),
        };
        // Trusted only if it makes what the constructor makes.
        let ours = maker.make(py, 7)?;
        let theirs = class.call((), Some(&[("int", 7)].into_py_dict(py)?))?;
        if ours.eq(&theirs)? && ours.str()?.to_str()? == theirs.str()?.to_str()? {
            Ok(maker)
        } else {
            Err(PyValueError::new_err("uuid.UUID has an unsupported layout"))
        }
    }

    fn make<'py>(&self, py: Python<'py>, number: u128) -> PyResult<Bound<'py, PyAny>> {
        let class = self.class.bind(py);
        let made = class.call_method1(intern!(py, "__new__"), (class,))?;
        self.int.bind(py).call1((&made, number))?;
        self.is_safe.bind(py).call1((&made, &self.unknown))?;
        Ok(made)
    }
}

fn out_of_range(what: &str, value: i64) -> PyErr {
    PyValueError::new_err(format!(
        "stored {what} {value} is out of range for Python's {what}"
    ))
}
