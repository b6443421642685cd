//! Converts between Python objects and the text in which a column stores an array, an interval or an address.

use aurora_datum::{
    Coercion, Context, Datum, Error, Modifier, Result, SqlState, Type, apply_modifier, cast,
    coercion,
};
use aurora_sql::{Parameter, declared_type};
use pyo3::prelude::*;

use crate::session::OrRaise;
use crate::sql::parameters::parameter;
use crate::sql::values::datum_to_py;

fn type_of(declared: &str) -> Result<(Type, Modifier)> {
    declared_type(declared).ok_or_else(|| Error::unsupported(format!("the type {declared}")))
}

/// The text that a column of the declared SQL type stores for a value.
#[pyfunction]
pub fn sql_text_of(value: &Bound<'_, PyAny>, declared: &str) -> PyResult<Option<String>> {
    stored_text(parameter(value, 0)?, declared).or_raise(value.py())
}

fn stored_text(Parameter { value, ty: from }: Parameter, declared: &str) -> Result<Option<String>> {
    let (context, (to, modifier)) = (Context::default(), type_of(declared)?);
    let value = if matches!(from, Type::Unknown | Type::Array(Type::Text)) {
        Datum::parse(&context, &value.to_text(&context).unwrap_or_default(), to)?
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
    Ok(apply_modifier(value, modifier, Coercion::Assignment)?.to_text(&context))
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
