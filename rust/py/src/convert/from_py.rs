//! Python objects as values of columns, checked: each refusal names the column, what it takes and what it got.

use std::fmt::Display;

use aurora_page::{
    Column, DataType, KEY_BYTES_MAX, KeyBuf, TIMESTAMP_US, Value, ValueRef, encode_part,
};
use aurora_runtime::plural;
use aurora_scan::VALUE_BYTES_MAX;
use aurora_scan::decimal::{DecimalError, parse_decimal};
use pyo3::exceptions::{PyRecursionError, PyValueError};
use pyo3::ffi;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyByteArray, PyBytes, PyFloat, PyInt, PyMemoryView, PyString};

use crate::convert::pytypes::{PyTypes, types};
use crate::convert::scalars::{
    WHOLE_MICROSECONDS, has_nanoseconds, is_null, numpy_kind, numpy_time,
};
use crate::convert::special_times::special_value;
use crate::convert::to_py::EPOCH_ORDINAL;
use crate::exceptions::{Raise, describe};
use crate::interpreter::hooks::hooks;
use crate::interpreter::size::{bytes_of, length_of};

const _: () = assert!(VALUE_BYTES_MAX as u64 == aurora_engine::VALUE_BYTES_MAX);

/// The value of an object in a column.
pub fn to_value(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<Value> {
    if !object.is_none() {
        match of_type(column, object) {
            Err(_) if is_null(object) => {}
            Err(error) => {
                if let Some(value) = special_value(column.data_type, object)? {
                    return Ok(value);
                }
                return stored_form(object)?.map_or(Err(error), |plain| of_type(column, &plain));
            }
            value => return value,
        }
    }
    match column.nullable {
        true => Ok(Value::Null),
        false => Err(null(column, object)),
    }
}

/// Whether an object is an address, an interface or a network of `ipaddress`.
fn is_address(object: &Bound<'_, PyAny>) -> bool {
    object
        .get_type()
        .module()
        .is_ok_and(|module| module == "ipaddress")
}

/// The value of an enum's member, or the text of an IP address. Keys and expressions use it to find such rows.
pub fn stored_form<'py>(object: &Bound<'py, PyAny>) -> PyResult<Option<Bound<'py, PyAny>>> {
    let py = object.py();
    if object.is_instance(types(py)?.enumeration.bind(py))? {
        return object.getattr(intern!(py, "value")).map(Some);
    }
    match is_address(object) {
        true => hooks(py)?.address_text.bind(py).call1((object,)).map(Some),
        false => Ok(None),
    }
}

/// The class of the exception for an object that is too long, and the limit that it states.
type Limit = (&'static str, usize);
const VALUE_LIMIT: Limit = ("RowTooLarge", VALUE_BYTES_MAX);
const KEY_LIMIT: Limit = ("KeyTooLong", KEY_BYTES_MAX);

/// Refuses a string or bytes that are too long to store, before they are copied.
#[inline]
fn check_length(column: &Column, object: &Bound<'_, PyAny>, limit: Limit) -> PyResult<()> {
    if column.data_type.fixed_width().is_none()
        && let Some(length) = length_of(object).filter(|length| *length > VALUE_BYTES_MAX)
    {
        return Err(too_large(object.py(), column, limit, length));
    }
    Ok(())
}

fn too_large(py: Python<'_>, column: &Column, (class, limit): Limit, got: impl Display) -> PyErr {
    let name = &column.name;
    let message =
        format!("column {name:?}: value too large: expected at most {limit} bytes, got {got}");
    Raise::new(py, class, message)
        .with("column", name)
        .with("limit", limit)
        .with("got", got.to_string())
        .err()
}

fn of_type(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<Value> {
    check_length(column, object, VALUE_LIMIT)?;
    match column.data_type {
        DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => {
            int(column, object).map(Value::Int)
        }
        DataType::Text => text(column, object).map(|text| Value::Text(text.to_owned())),
        DataType::Float64 => float(column, object).map(Value::Float64),
        DataType::Float32 => float32(column, object).map(Value::Float32),
        DataType::Bool => match object.extract() {
            Ok(value) => Ok(Value::Bool(value)),
            Err(_) => Err(mismatch(column, object, "bool")),
        },
        DataType::Decimal { precision, scale } => {
            decimal(column, object, precision, scale).map(Value::Decimal)
        }
        DataType::Bytes => bytes(column, object).map(Value::Bytes),
        DataType::Date => date(column, object).map(Value::Date),
        DataType::Time => time(column, object).map(Value::Time),
        DataType::Timestamp { zoned } => timestamp(column, object, zoned).map(Value::Timestamp),
        DataType::Uuid => uuid(column, object).map(Value::Uuid),
        DataType::Json => json(column, object).map(Value::Json),
    }
}

/// The value of an object that has it as it is stored: an int, a text, a float. `None` for any other, and for what the column
/// does not take: [`to_value`] knows what that is, and what is wrong with it.
#[inline]
pub fn plain_value<'a>(column: &Column, object: &'a Bound<'_, PyAny>) -> Option<ValueRef<'a>> {
    if object.is_none() {
        return column.nullable.then_some(ValueRef::Null);
    }
    match column.data_type {
        DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => {
            object.is_exact_instance_of::<PyInt>().then_some(())?;
            exact_int(column, object).ok().map(ValueRef::Int)
        }
        DataType::Text => {
            let value = object.cast::<PyString>().ok()?;
            value.to_str().ok().map(ValueRef::Text)
        }
        DataType::Float64 => {
            let value = object.cast::<PyFloat>().ok()?;
            Some(ValueRef::Float64(value.value()))
        }
        DataType::Bool => {
            let value = object.cast::<PyBool>().ok()?;
            Some(ValueRef::Bool(value.is_true()))
        }
        DataType::Bytes => {
            let value = object.cast::<PyBytes>().ok()?;
            Some(ValueRef::Bytes(value.as_bytes()))
        }
        _ => None,
    }
}

/// Appends the key part of an object, without a value of its own for the types that most keys have.
pub fn push_key_part(
    out: &mut KeyBuf,
    column: &Column,
    descending: bool,
    object: &Bound<'_, PyAny>,
) -> PyResult<()> {
    check_length(column, object, KEY_LIMIT)?;
    let mut push = |value: ValueRef<'_>| {
        encode_part(out, column.data_type, value, column.nullable, descending)
    };
    match column.data_type {
        DataType::Int64 | DataType::Int32 if object.is_exact_instance_of::<PyInt>() => {
            push(ValueRef::Int(int(column, object)?))
        }
        DataType::Text if object.is_instance_of::<PyString>() => {
            push(ValueRef::Text(text(column, object)?))
        }
        _ => push(to_value(column, object)?.as_ref()),
    }
    Ok(())
}

fn int(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<i64> {
    if object.is_exact_instance_of::<PyInt>() {
        return exact_int(column, object);
    }
    if object.is_instance_of::<PyBool>() || object.is_instance_of::<PyFloat>() {
        return Err(mismatch(column, object, "int"));
    }
    // NumPy's integers and IntEnum come this way.
    match object.call_method0(intern!(object.py(), "__index__")) {
        Ok(index) => exact_int(column, &index),
        Err(_) => Err(mismatch(column, object, "int")),
    }
}

fn exact_int(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<i64> {
    let mut overflow = 0;
    // SAFETY: the object is an int and the interpreter is attached; an overflow is reported through the flag.
    let value = unsafe { ffi::PyLong_AsLongLongAndOverflow(object.as_ptr(), &raw mut overflow) };
    let (min, max) = column.data_type.int_range().unwrap_or((i64::MIN, i64::MAX));
    if overflow != 0 || !(min..=max).contains(&value) {
        return Err(out_of_range(
            column,
            object,
            &format!("an int from {min} to {max}"),
        ));
    }
    Ok(value)
}

fn text<'a>(column: &Column, object: &'a Bound<'_, PyAny>) -> PyResult<&'a str> {
    let Ok(text) = object.cast::<PyString>() else {
        return Err(mismatch(column, object, "str"));
    };
    text.to_str()
        .map_err(|_| out_of_range(column, object, "a str without lone surrogates"))
}

fn float(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<f64> {
    if let Ok(value) = object.cast::<PyFloat>() {
        return Ok(value.value());
    }
    let is_number =
        object.hasattr(intern!(object.py(), "__float__"))? || object.is_instance_of::<PyInt>();
    let is_exact = object.is_instance(types(object.py())?.decimal.bind(object.py()))?;
    // NumPy's bools, times and complex numbers have `__float__` too.
    let is_real = matches!(numpy_kind(object), None | Some('f' | 'i' | 'u'));
    if !is_number || !is_real || is_exact || object.is_instance_of::<PyBool>() || is_null(object) {
        return Err(mismatch(column, object, "float"));
    }
    let value = object
        .extract()
        .map_err(|_| out_of_range(column, object, "a float"))?;
    check_not_rounded(column, object, value)?;
    Ok(value)
}

/// Rejects an integer that differs from the float that would be stored for it.
fn check_not_rounded(column: &Column, object: &Bound<'_, PyAny>, stored: f64) -> PyResult<()> {
    // Floats of either width hold every smaller integer.
    const EXACT_BELOW: f64 = (1 << f32::MANTISSA_DIGITS) as f64;
    if stored.abs() < EXACT_BELOW || object.is_instance_of::<PyFloat>() {
        return Ok(());
    }
    match object.call_method0(intern!(object.py(), "__index__")) {
        Ok(int) if int.ne(stored)? => {
            let expected = format!(
                "an int that {} holds exactly (round it with float())",
                column.data_type
            );
            Err(out_of_range(column, object, &expected))
        }
        _ => Ok(()),
    }
}

fn float32(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<f32> {
    let wide = float(column, object)?;
    let narrow = wide as f32;
    if wide.is_finite() && narrow.is_infinite() {
        return Err(out_of_range(column, object, "a 32-bit float"));
    }
    check_not_rounded(column, object, narrow.into())?;
    Ok(narrow)
}

fn decimal(column: &Column, object: &Bound<'_, PyAny>, precision: u8, scale: u8) -> PyResult<i128> {
    let py = object.py();
    let is_decimal = object.is_instance(types(py)?.decimal.bind(py))?;
    if !is_decimal && (!object.is_instance_of::<PyInt>() || object.is_instance_of::<PyBool>()) {
        return Err(mismatch(column, object, "Decimal"));
    }
    let text = object.str()?;
    parse_decimal(text.to_str()?, precision, scale).map_err(|error| {
        let expected = match error {
            DecimalError::NotFinite => "a finite Decimal".to_owned(),
            DecimalError::Scale => {
                format!("a Decimal of at most {}", plural(scale, "decimal place"))
            }
            DecimalError::Precision => {
                format!(
                    "a Decimal of at most {}",
                    plural(precision - scale, "integer digit")
                )
            }
        };
        out_of_range(column, object, &expected)
    })
}

fn bytes(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<Vec<u8>> {
    if let Ok(bytes) = object.cast::<PyBytes>() {
        return Ok(bytes.as_bytes().to_vec());
    }
    if let Ok(array) = object.cast::<PyByteArray>() {
        return Ok(array.to_vec());
    }
    if object.is_instance_of::<PyMemoryView>() {
        let copy = object.call_method0(intern!(object.py(), "tobytes"))?;
        return Ok(copy.cast::<PyBytes>()?.as_bytes().to_vec());
    }
    Err(mismatch(column, object, "bytes"))
}

fn date(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<i32> {
    let py = object.py();
    let types = types(py)?;
    if !object.is_instance(types.date.bind(py))? || object.is_instance(types.datetime.bind(py))? {
        if numpy_kind(object) != Some('M') {
            return Err(mismatch(column, object, "date"));
        }
        let day = numpy_time(object, "datetime64[D]")?;
        let expected = "a whole day within the years 1 to 9999";
        return date(
            column,
            &day.ok_or_else(|| out_of_range(column, object, expected))?,
        );
    }
    let ordinal: i32 = object.call_method0(intern!(py, "toordinal"))?.extract()?;
    Ok(ordinal - EPOCH_ORDINAL)
}

fn time(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<i64> {
    let py = object.py();
    if !object.is_instance(types(py)?.time.bind(py))? {
        return Err(mismatch(column, object, "time"));
    }
    if !object.getattr(intern!(py, "tzinfo"))?.is_none() {
        return Err(out_of_range(column, object, "a time without tzinfo"));
    }
    let part = |name: &Bound<'_, PyString>| object.getattr(name)?.extract::<i64>();
    let seconds = part(intern!(py, "hour"))? * 3600
        + part(intern!(py, "minute"))? * 60
        + part(intern!(py, "second"))?;
    Ok(seconds * 1_000_000 + part(intern!(py, "microsecond"))?)
}

fn timestamp(column: &Column, object: &Bound<'_, PyAny>, zoned: bool) -> PyResult<i64> {
    let py = object.py();
    let types = types(py)?;
    if !object.is_instance(types.datetime.bind(py))? {
        if numpy_kind(object) != Some('M') {
            return Err(mismatch(column, object, "datetime"));
        }
        let plain = numpy_time(object, "datetime64[us]")?;
        let expected = "whole microseconds within the years 1 to 9999";
        let plain = plain.ok_or_else(|| out_of_range(column, object, expected))?;
        return timestamp(column, &plain, zoned);
    }
    if has_nanoseconds(object, &types.datetime, "nanosecond")? {
        return Err(out_of_range(column, object, WHOLE_MICROSECONDS));
    }
    let aware = !object.call_method0(intern!(py, "utcoffset"))?.is_none();
    let expected = match (zoned, aware) {
        (true, false) => "an aware datetime (with tzinfo)",
        (false, true) => "a naive datetime (without tzinfo)",
        _ => match datetime_us(object, types, aware)? {
            us if TIMESTAMP_US.contains(&us) => return Ok(us),
            // The first and the last hours of what Python can hold lie outside of it in UTC, if the zone is another.
            _ => "a timestamp within the years 1 to 9999 in UTC",
        },
    };
    Err(out_of_range(column, object, expected))
}

/// Microseconds since 1970 of a `datetime`; in UTC if it is aware.
pub fn datetime_us(object: &Bound<'_, PyAny>, types: &PyTypes, aware: bool) -> PyResult<i64> {
    let py = object.py();
    let epoch = if aware {
        &types.epoch_utc
    } else {
        &types.epoch
    };
    let delta = object.sub(epoch.bind(py))?;
    let part = |name: &Bound<'_, PyString>| delta.getattr(name)?.extract::<i64>();
    let seconds = part(intern!(py, "days"))? * 86_400 + part(intern!(py, "seconds"))?;
    Ok(seconds * 1_000_000 + part(intern!(py, "microseconds"))?)
}

fn uuid(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<[u8; 16]> {
    let py = object.py();
    if !object.is_instance(types(py)?.uuid.bind(py))? {
        return Err(mismatch(column, object, "uuid.UUID"));
    }
    let number: u128 = object.getattr(intern!(py, "int"))?.extract()?;
    Ok(number.to_be_bytes())
}

fn json(column: &Column, object: &Bound<'_, PyAny>) -> PyResult<String> {
    // Encoding copies a huge string several times. A look at the first values finds the usual case.
    const SAMPLE_BYTES: usize = 4096;
    let (py, bytes) = (object.py(), bytes_of(object, SAMPLE_BYTES));
    if bytes > VALUE_BYTES_MAX + 2 * SAMPLE_BYTES {
        let got = format!("about {bytes}");
        return Err(too_large(py, column, VALUE_LIMIT, got));
    }
    let expected = match hooks(py)?.dump_json.bind(py).call1((object,)) {
        Ok(text) => {
            check_length(column, &text, VALUE_LIMIT)?;
            let text = text.cast::<PyString>()?.to_str()?;
            if !has_null_escape(text) {
                return Ok(text.to_owned());
            }
            "JSON without a null character, which SQL could not read"
        }
        Err(error) if error.is_instance_of::<PyRecursionError>(py) => {
            "JSON that is nested less deeply than Python's recursion limit"
        }
        // NaN, an infinity, or an object that is within itself.
        Err(error) if error.is_instance_of::<PyValueError>(py) => {
            "valid JSON (no NaN, infinity or circular reference)"
        }
        Err(_) => return Err(mismatch(column, object, "a JSON-serializable value")),
    };
    Err(out_of_range(column, object, expected))
}

/// Whether a document has the escape of a null character, which `jsonb` refuses.
fn has_null_escape(text: &str) -> bool {
    text.match_indices("\\u0000").any(|(at, _)| {
        let backslashes = text[..at].bytes().rev().take_while(|byte| *byte == b'\\');
        backslashes.count() % 2 == 0
    })
}

fn null(column: &Column, object: &Bound<'_, PyAny>) -> PyErr {
    refuse(
        "NullViolation",
        column,
        object,
        &column.data_type.to_string(),
    )
}

fn mismatch(column: &Column, object: &Bound<'_, PyAny>, expected: &str) -> PyErr {
    let or_none = if column.nullable { " or None" } else { "" };
    refuse(
        "TypeMismatch",
        column,
        object,
        &format!("{expected}{or_none} ({})", column.data_type),
    )
}

fn out_of_range(column: &Column, object: &Bound<'_, PyAny>, expected: &str) -> PyErr {
    refuse("ValueOutOfRange", column, object, expected)
}

/// The exception for a text that is not a value of the column's SQL type.
pub fn invalid_text(
    py: Python<'_>,
    column: &Column,
    (sql_type, text): (&str, &str),
    fault: &aurora_datum::Error,
) -> PyErr {
    let (name, got) = (&column.name, describe(PyString::new(py, text).as_any()));
    let fault = fault.message();
    let message = format!("column {name:?}: expected {sql_type}, got {got}: {fault:.200}");
    Raise::new(py, "ValueOutOfRange", message)
        .with("column", name)
        .with("expected", sql_type)
        .with("got", got)
        .err()
}

fn refuse(
    class: &'static str,
    column: &Column,
    object: &Bound<'_, PyAny>,
    expected: &str,
) -> PyErr {
    let got = describe(object);
    Raise::new(
        object.py(),
        class,
        format!("column {:?}: expected {expected}, got {got}", column.name),
    )
    .with("column", &column.name)
    .with("expected", expected)
    .with("got", got)
    .err()
}
