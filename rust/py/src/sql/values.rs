//! SQL values as Python objects. The types are those that psycopg returns.

use aurora_datum::custom::TIMETZ;
use aurora_datum::{Context, Datum, Error, Interval, SqlState, Type};
use aurora_page::{DataType, ValueRef};
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList, PyString, PyTuple};
use smallvec::SmallVec;

use crate::convert::pytypes::types;
use crate::convert::to_py::{json_to_py, timestamp_to_py, to_py, utc_to_py};
use crate::convert::vectors::vector_to_py;
use crate::session::raise_sql;

/// A row as a tuple.
pub fn row_to_py<'py>(py: Python<'py>, row: &[Datum]) -> PyResult<Bound<'py, PyTuple>> {
    let mut values = SmallVec::<[_; 8]>::new();
    for value in row {
        values.push(datum_to_py(py, value)?);
    }
    PyTuple::new(py, values)
}

pub fn datum_to_py<'py>(py: Python<'py>, datum: &Datum) -> PyResult<Bound<'py, PyAny>> {
    let text = || datum.to_text(&Context::default()).unwrap_or_default();
    let in_range = |converted: PyResult<_>| {
        converted.map_err(|_| {
            let message = format!(
                "{} is out of range for Python's datetime module; cast it to text",
                text()
            );
            raise_sql(py, Error::new(SqlState::DATETIME_FIELD_OVERFLOW, message))
        })
    };
    match datum {
        Datum::Null => Ok(py.None().into_bound(py)),
        Datum::Bool(value) => value.into_bound_py_any(py),
        Datum::Int(value) => value.into_bound_py_any(py),
        // By way of its shortest text, 0.1 stays 0.1.
        Datum::Float4(value) => text()
            .parse()
            .unwrap_or(f64::from(*value))
            .into_bound_py_any(py),
        Datum::Float8(value) => value.into_bound_py_any(py),
        Datum::Numeric(_) => types(py)?.decimal.bind(py).call1((text(),)),
        Datum::Text(value) | Datum::Char(value) => Ok(PyString::new(py, value).into_any()),
        Datum::Label(label) => Ok(PyString::new(py, &label.text).into_any()),
        Datum::Bytes(value) => Ok(PyBytes::new(py, value).into_any()),
        Datum::Date(days) => in_range(to_py(py, ValueRef::Date(*days), DataType::Date)),
        Datum::Time(us) => in_range(to_py(py, ValueRef::Time(*us), DataType::Time)),
        Datum::Timestamp(us) => in_range(timestamp_to_py(
            py,
            *us,
            DataType::Timestamp { zoned: false },
        )),
        Datum::TimestampTz(us) => in_range(utc_to_py(py, *us)),
        Datum::Interval(Interval {
            months,
            days,
            micros,
        }) => {
            let days =
                i64::from(months / 12) * 365 + i64::from(months % 12) * 30 + i64::from(*days);
            in_range(types(py)?.timedelta.bind(py).call1((days, 0, micros)))
        }
        Datum::Uuid(bytes) => to_py(py, ValueRef::Uuid(*bytes), DataType::Uuid),
        Datum::Json(_) | Datum::Jsonb(_) => json_to_py(&PyString::new(py, &text())),
        Datum::Custom(value) if value.ty() == TIMETZ.ty() => in_range(
            types(py)?
                .time
                .bind(py)
                .call_method1("fromisoformat", (text(),)),
        ),
        Datum::Custom(value) if value.ty().embedding().is_some() => vector_to_py(py, datum),
        Datum::Custom(value) => custom_to_py(py, value.ty(), &text()),
        Datum::Array(array) => nested_lists(py, array.items(), &array.lengths()),
        Datum::Record(record) => Ok(row_to_py(py, &record.values)?.into_any()),
    }
}

/// A type for which the standard library has no class gives its text.
fn custom_to_py<'py>(py: Python<'py>, ty: Type, text: &str) -> PyResult<Bound<'py, PyAny>> {
    let address = |function: &str| py.import("ipaddress")?.call_method1(function, (text,));
    match ty.name() {
        "inet" if text.contains('/') => address("ip_interface"),
        "inet" => address("ip_address"),
        "cidr" => address("ip_network"),
        _ => text.into_bound_py_any(py),
    }
}

fn nested_lists<'py>(
    py: Python<'py>,
    items: &[Datum],
    lengths: &[usize],
) -> PyResult<Bound<'py, PyAny>> {
    let list = PyList::empty(py);
    match lengths {
        [] | [_] => items
            .iter()
            .try_for_each(|item| list.append(datum_to_py(py, item)?))?,
        [_, inner @ ..] => {
            for part in items.chunks(inner.iter().product()) {
                list.append(nested_lists(py, part, inner)?)?;
            }
        }
    }
    Ok(list.into_any())
}
