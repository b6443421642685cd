//! Python objects as the parameters of a statement.

use aurora_datum::custom::{CIDR, INET, TIMETZ};
use aurora_datum::{Array, Context, Datum, Error, Interval, SqlState, Type, cast, common_type};
use aurora_sql::Parameter;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{
    PyBool, PyByteArray, PyBytes, PyDict, PyFloat, PyInt, PyList, PyMemoryView, PyString, PyTuple,
};
use smallvec::SmallVec;

use crate::convert::from_py::datetime_us;
use crate::convert::pytypes::types;
use crate::convert::scalars::{
    WHOLE_MICROSECONDS, has_nanoseconds, is_null, numpy_kind, numpy_time,
};
use crate::convert::to_py::EPOCH_ORDINAL;
use crate::exceptions::{describe, invalid_argument};
use crate::interpreter::hooks::hooks;
use crate::session::{OrRaise, raise_sql};

/// As in PostgreSQL. It also ends the conversion of a list that contains itself.
const DIMENSIONS_MAX: usize = 6;

pub type Parameters = SmallVec<[Parameter; 4]>;

/// Converts the `params` argument.
pub fn parameters(params: Option<&Bound<'_, PyAny>>) -> PyResult<Parameters> {
    let mut all = Parameters::new();
    let Some(params) = params else { return Ok(all) };
    if let Ok(tuple) = params.cast::<PyTuple>() {
        for object in tuple.iter_borrowed() {
            all.push(parameter(&object, 0)?);
        }
    } else if let Ok(list) = params.cast::<PyList>() {
        for object in list {
            all.push(parameter(&object, 0)?);
        }
    } else {
        let expected = "a list or tuple with the values of $1, $2, ...";
        return Err(invalid_argument("params", expected, params));
    }
    Ok(all)
}

fn typed(value: Datum, ty: Type) -> Parameter {
    Parameter { value, ty }
}

/// `depth` counts the lists around the object.
pub fn parameter(object: &Bound<'_, PyAny>, depth: usize) -> PyResult<Parameter> {
    let py = object.py();
    Ok(if let Ok(value) = object.cast::<PyBool>() {
        typed(Datum::Bool(value.is_true()), Type::Bool)
    } else if object.is_instance_of::<PyInt>() {
        match object.extract::<i64>() {
            Ok(value) if i32::try_from(value).is_ok() => typed(Datum::Int(value), Type::Int4),
            Ok(value) => typed(Datum::Int(value), Type::Int8),
            Err(_) => parsed(
                &types(py)?.decimal.bind(py).call1((object,))?,
                Type::Numeric,
            )?,
        }
    } else if let Ok(text) = object.cast::<PyString>() {
        typed(Datum::text(valid_text(text)?), Type::Unknown)
    } else if object.is_none() {
        typed(Datum::Null, Type::Unknown)
    } else if let Ok(value) = object.cast::<PyFloat>() {
        typed(Datum::Float8(value.value()), Type::Float8)
    } else if let Ok(bytes) = object.cast::<PyBytes>() {
        typed(Datum::Bytes(bytes.as_bytes().into()), Type::Bytea)
    } else if object.is_instance_of::<PyByteArray>() || object.is_instance_of::<PyMemoryView>() {
        parameter(&py.get_type::<PyBytes>().call1((object,))?, depth)?
    } else if object.is_instance_of::<PyList>() || object.is_instance_of::<PyTuple>() {
        array(object, depth)?
    } else if object.is_instance_of::<PyDict>() {
        let text = hooks(py)?
            .dump_json
            .bind(py)
            .call1((object,))
            .map_err(|error| {
                let message = format!("a dict parameter must be valid JSON: {}", error.value(py));
                raise_sql(py, Error::new(SqlState::INVALID_PARAMETER_VALUE, message))
            })?;
        parsed(&text, Type::Jsonb)?
    } else {
        of_library(object, depth)?
    })
}

/// The text of a statement or parameter, unless SQL cannot hold it.
pub fn valid_text<'a>(text: &'a Bound<'_, PyString>) -> PyResult<&'a str> {
    text.to_str().ok().filter(|text| !text.contains('\0')).ok_or_else(|| {
        let message = "text cannot contain a null character or a lone surrogate; pass binary data as bytes";
        raise_sql(text.py(), Error::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message))
    })
}

fn parsed(object: &Bound<'_, PyAny>, ty: Type) -> PyResult<Parameter> {
    let value = Datum::parse(&Context::default(), object.str()?.to_str()?, ty);
    Ok(typed(value.or_raise(object.py())?, ty))
}

/// A value of the standard library, NumPy or pandas.
fn of_library(object: &Bound<'_, PyAny>, depth: usize) -> PyResult<Parameter> {
    let py = object.py();
    let types = types(py)?;
    let is = |class: &Py<PyAny>| object.is_instance(class.bind(py));
    let part = |name: &str| object.getattr(name)?.extract::<i64>();
    let is_aware = || PyResult::Ok(!object.call_method0(intern!(py, "utcoffset"))?.is_none());
    let refuse = |expected: &str| {
        let message = format!(
            "invalid parameter: expected {expected}, got {}",
            describe(object)
        );
        raise_sql(py, Error::new(SqlState::INVALID_PARAMETER_VALUE, message))
    };
    Ok(if is(&types.decimal)? {
        parsed(object, Type::Numeric)?
    } else if is_null(object) {
        typed(Datum::Null, Type::Unknown)
    } else if is(&types.datetime)? {
        if has_nanoseconds(object, &types.datetime, "nanosecond")? {
            return Err(refuse(WHOLE_MICROSECONDS));
        }
        match is_aware()? {
            true => typed(
                Datum::TimestampTz(datetime_us(object, types, true)?),
                Type::TimestampTz,
            ),
            false => typed(
                Datum::Timestamp(datetime_us(object, types, false)?),
                Type::Timestamp,
            ),
        }
    } else if is(&types.date)? {
        let ordinal: i32 = object.call_method0(intern!(py, "toordinal"))?.extract()?;
        typed(Datum::Date(ordinal - EPOCH_ORDINAL), Type::Date)
    } else if is(&types.time)? {
        if is_aware()? {
            return parsed(object, TIMETZ.ty());
        }
        let seconds = part("hour")? * 3600 + part("minute")? * 60 + part("second")?;
        typed(
            Datum::Time(seconds * 1_000_000 + part("microsecond")?),
            Type::Time,
        )
    } else if is(&types.timedelta)? {
        if has_nanoseconds(object, &types.timedelta, "nanoseconds")? {
            return Err(refuse(WHOLE_MICROSECONDS));
        }
        let micros = part("seconds")? * 1_000_000 + part("microseconds")?;
        let interval = Interval {
            months: 0,
            days: object.getattr("days")?.extract()?,
            micros,
        };
        typed(Datum::Interval(interval), Type::Interval)
    } else if is(&types.enumeration)? {
        parameter(&object.getattr(intern!(py, "value"))?, depth)?
    } else if is(&types.uuid)? {
        let number: u128 = object.getattr(intern!(py, "int"))?.extract()?;
        typed(Datum::Uuid(number.to_be_bytes()), Type::Uuid)
    } else if numpy_kind(object).is_none()
        && let Some(ty) = network_type(object)?
    {
        parsed(object, ty)?
    } else {
        let plain = match numpy_kind(object) {
            Some('b' | 'i' | 'u' | 'f' | 'U' | 'O') => object.call_method0("tolist").ok(),
            Some('M') => numpy_time(object, "datetime64[us]")?,
            Some('m') => numpy_time(object, "timedelta64[us]")?,
            _ => None,
        };
        // A long double converts to itself.
        match plain.filter(|plain| numpy_kind(plain).is_none()) {
            Some(plain) => parameter(&plain, depth)?,
            None => {
                return Err(refuse(
                    "None, a bool, number, str, bytes, date, time, timedelta, UUID, list or dict",
                ));
            }
        }
    })
}

/// The type for an object of the module `ipaddress`.
fn network_type(object: &Bound<'_, PyAny>) -> PyResult<Option<Type>> {
    let module = object.py().import("ipaddress")?;
    let classes = [
        ("IPv4Address", &INET),
        ("IPv6Address", &INET),
        ("IPv4Network", &CIDR),
        ("IPv6Network", &CIDR),
    ];
    for (class, of) in classes {
        if object.is_instance(&module.getattr(class)?)? {
            return Ok(Some(of.ty()));
        }
    }
    Ok(None)
}

fn array(list: &Bound<'_, PyAny>, depth: usize) -> PyResult<Parameter> {
    let raise = |error| raise_sql(list.py(), error);
    if depth == DIMENSIONS_MAX {
        let message = format!("a list parameter can have at most {DIMENSIONS_MAX} dimensions");
        return Err(raise(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)));
    }
    let items = list.try_iter()?.map(|item| parameter(&item?, depth + 1));
    array_of(items.collect::<PyResult<_>>()?).map_err(raise)
}

/// The array of some values, or of some arrays. Its type is unknown if it has only nulls.
fn array_of(items: Vec<Parameter>) -> aurora_datum::Result<Parameter> {
    let is_array = |item: &Parameter| matches!(item.value, Datum::Array(_));
    let is_nested = items.iter().any(is_array);
    if is_nested && !items.iter().all(is_array) {
        let message = "a list parameter cannot mix lists and other values";
        return Err(Error::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message));
    }
    let mut types = Vec::new();
    for item in &items {
        let ty = if matches!(item.value, Datum::Text(_)) {
            Type::Text
        } else {
            item.ty
        };
        if ty != Type::Unknown && !types.contains(&ty) {
            types.push(ty);
        }
    }
    let ty = if types.is_empty() {
        Type::Unknown
    } else {
        common_type(&types, "ARRAY")?
    };
    let context = Context::default();
    let convert = |item: Parameter| match item.ty == ty || item.ty == Type::Unknown {
        true => Ok(item.value),
        false => cast(&context, item.value, item.ty, ty),
    };
    let values = items
        .into_iter()
        .map(convert)
        .collect::<aurora_datum::Result<Vec<_>>>()?;
    let array = if is_nested {
        Array::stack(&values)?
    } else {
        Array::new(values)
    };
    Ok(typed(
        Datum::Array(array.into()),
        ty.array().unwrap_or(Type::Unknown),
    ))
}
