//! Python functions that SQL calls.

use std::sync::Arc;

use aurora_datum::{
    Coercion, Context, Datum, Declared, Error, Result, SqlState, Type, cast, coercion,
};
use aurora_sql::{HostCode, HostFunction, Parameter, declared_type};
use pyo3::prelude::*;

use crate::interpreter::attach::{Carried, attached};
use crate::session::raise_sql;
use crate::sql::parameters::parameter;
use crate::sql::values::row_to_py;

pub const EXTERNAL_ROUTINE_EXCEPTION: SqlState = SqlState("38000");

/// `aurora_engine._query.sql_functions.Definition`
#[derive(FromPyObject)]
pub struct Definition {
    /// The names and the SQL types.
    parameters: Vec<(String, String)>,
    required: usize,
    result: String,
    deterministic: bool,
    batch: bool,
    /// Takes a list of argument tuples, and returns a list with one result for each.
    call: Py<PyAny>,
}

#[derive(Debug)]
struct PythonCode {
    name: String,
    call: Carried,
    takes_batches: bool,
}

impl Definition {
    pub fn into_function(self, py: Python<'_>, name: &str) -> PyResult<HostFunction> {
        let ty = |text: &str| {
            let unknown = || {
                Error::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("type \"{text}\" does not exist; name a built-in type"),
                )
            };
            declared_type(text)
                .map(|(ty, _)| ty)
                .ok_or_else(|| raise_sql(py, unknown()))
        };
        let declared = |(name, text): (String, String)| {
            Ok((
                name,
                if text == "any" {
                    Declared::Any
                } else {
                    Declared::Exact(ty(&text)?)
                },
            ))
        };
        Ok(HostFunction {
            parameters: self
                .parameters
                .into_iter()
                .map(declared)
                .collect::<PyResult<_>>()?,
            required: self.required,
            result: ty(&self.result)?,
            is_deterministic: self.deterministic,
            code: Arc::new(PythonCode {
                name: name.to_owned(),
                call: Carried::new(self.call),
                takes_batches: self.batch,
            }),
        })
    }
}

impl PythonCode {
    fn results(&self, py: Python<'_>, rows: &[Vec<Datum>]) -> PyResult<Vec<Parameter>> {
        let rows: Vec<_> = rows
            .iter()
            .map(|row| row_to_py(py, row))
            .collect::<PyResult<_>>()?;
        self.call
            .get(py)
            .call1((rows,))?
            .try_iter()?
            .map(|result| parameter(&result?, 0))
            .collect()
    }
}

impl HostCode for PythonCode {
    fn call(&self, rows: &[Vec<Datum>], result: Type, context: &Context) -> Result<Vec<Datum>> {
        let name = &self.name;
        let failed = |py: Python<'_>, error: PyErr| {
            Error::new(
                EXTERNAL_ROUTINE_EXCEPTION,
                format!("Python function {name} raised {error}"),
            )
            .caused_by(Carried::new(error.into_value(py).into_any()))
        };
        let converted = |Parameter { value, ty }: Parameter| match coercion(ty, result) {
            _ if ty == result || value.is_null() => Ok(value),
            Some(Coercion::Implicit | Coercion::Assignment) => cast(context, value, ty, result)
                .map_err(|error| {
                    let message = format!(
                        "Python function {name} returned a value that is not a valid {result}: {}",
                        error.message()
                    );
                    Error::new(error.state(), message)
                }),
            _ => Err(Error::new(
                SqlState::DATATYPE_MISMATCH,
                format!(
                    "Python function {name} returned {ty} instead of {result}; correct its annotation"
                ),
            )),
        };
        attached(|py| self.results(py, rows).map_err(|error| failed(py, error)))?
            .into_iter()
            .map(converted)
            .collect()
    }

    fn takes_batches(&self) -> bool {
        self.takes_batches
    }
}
