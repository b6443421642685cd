//! Converts between Python objects and what a column stores for an array, an interval, an address or a vector.

use aurora_datum::custom::Embedding;
use aurora_datum::{
    Coercion, Context, Datum, Error, Modifier, Result, SqlState, Type, apply_modifier, cast,
    coercion,
};
use aurora_sql::{Parameter, declared_type};
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::session::OrRaise;
use crate::sql::parameters::parameter;
use crate::sql::values::datum_to_py;

fn type_of(declared: &str) -> Result<(Type, Modifier)> {
    declared_type(declared).ok_or_else(|| Error::unsupported(format!("the type {declared}")))
}

/// The text that a column of the declared SQL type stores for a value.
#[pyfunction]
pub fn sql_text_of(value: &Bound<'_, PyAny>, declared: &str) -> PyResult<Option<String>> {
    Ok(assigned(parameter(value, 0)?, declared)
        .or_raise(value.py())?
        .to_text(&Context::default()))
}

/// The bytes that a vector column stores for a value.
#[pyfunction]
pub fn sql_vector_of<'py>(
    value: &Bound<'py, PyAny>,
    declared: &str,
) -> PyResult<Bound<'py, PyBytes>> {
    let vector = assigned(parameter(value, 0)?, declared).or_raise(value.py())?;
    Ok(PyBytes::new(
        value.py(),
        vector
            .downcast::<Embedding>()
            .map(Embedding::bytes)
            .unwrap_or_default(),
    ))
}

fn assigned(Parameter { value, ty: from }: Parameter, declared: &str) -> Result<Datum> {
    let (context, (to, modifier)) = (Context::default(), type_of(declared)?);
    let value = if matches!(from, Type::Unknown | Type::Array(Type::Text)) {
        Datum::parse(&context, &value.to_text(&context).unwrap_or_default(), to)?
    } else if let (Datum::Bytes(stored), Some(element)) = (&value, to.embedding()) {
        Embedding::of_bytes(element, stored.to_vec())?
    } else if from == to {
        value
    } else if coercion(from, to).is_some_and(|needed| needed != Coercion::Explicit) {
        cast(&context, value, from, to)?
    } else {
        return Err(Error::new(
            SqlState::DATATYPE_MISMATCH,
            format!("expected {to}, got {from}"),
        ));
    };
    apply_modifier(value, modifier, Coercion::Assignment)
}

/// The reverse of [`sql_text_of`].
#[pyfunction]
pub fn sql_value_of<'py>(
    py: Python<'py>,
    text: &str,
    declared: &str,
) -> PyResult<Bound<'py, PyAny>> {
    let value = type_of(declared).and_then(|(ty, _)| Datum::parse(&Context::default(), text, ty));
    datum_to_py(py, &value.or_raise(py)?)
}
