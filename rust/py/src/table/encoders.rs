//! The functions that turn native values, such as lists and enums, into what their columns store, and validate text as
//! SQL does.

use std::sync::Arc;

use aurora_datum::{Type, format_type};
use aurora_engine::Table;
use aurora_page::{Column, DataType, Value};
use aurora_scan::expr::SqlCall;
use aurora_sql::{TextColumn, declared_type};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString, PyType};

use crate::convert::from_py::{invalid_text, to_value};
use crate::convert::scalars::is_null;
use crate::interpreter::hooks::hooks;

/// The type `numeric` with its modifier, if a declared type is that or a domain over it.
fn numeric_base(declared: &str) -> Option<String> {
    let (ty, modifier) = declared_type(declared)?;
    let (ty, modifier) = ty.base_with(modifier);
    (ty == Type::Numeric).then(|| format_type(ty, modifier))
}

/// The type of a column, if only some texts are values of it.
pub fn checked_type(table: &Table, position: usize) -> Option<TextColumn> {
    TextColumn::of(table.declaration(position)?).filter(TextColumn::needs_check)
}

/// What SQL stores when it assigns a value, which is null or a text, to a column of that type.
pub fn assigned(py: Python<'_>, ty: &TextColumn, column: &Column, value: Value) -> PyResult<Value> {
    match value {
        Value::Text(text) => (ty.assigned(&text))
            .map_err(|error| invalid_text(py, column, (&ty.type_name(), &text), &error)),
        other => Ok(other),
    }
}

/// The lists are empty for most tables.
pub struct Encoders {
    /// The function of each column that has one.
    native: Vec<Option<Py<PyAny>>>,
    /// The position and the function of each `numeric` that is stored as text. Text needs no call.
    numbers: Vec<(usize, Py<PyAny>)>,
    /// The position and the type of each column whose texts are validated.
    checked: Vec<(usize, TextColumn)>,
}

impl Encoders {
    /// A column has one if the class annotates it with a native type, or if its SQL type takes such values.
    pub fn new(class: &Bound<'_, PyType>, table: &Table) -> PyResult<Encoders> {
        let encoder = hooks(class.py())?.native_encoder.bind(class.py());
        let (mut all, mut numbers) = (Vec::new(), Vec::new());
        for (position, column) in table.schema.columns().iter().enumerate() {
            let declared = table.declaration(position).map_or("", |of| &of.sql_type);
            let found = encoder.call1((class, &column.name, declared))?;
            if !found.is_none() {
                all.resize_with(position, || None);
                all.push(Some(found.unbind()));
            } else if column.data_type == DataType::Text
                && let Some(base) = numeric_base(declared)
            {
                numbers.push((
                    position,
                    hooks(class.py())?
                        .number_encoder
                        .call1(class.py(), (&column.name, base))?,
                ));
            }
        }
        let positions = 0..table.schema.columns().len();
        let checked = positions.filter_map(|at| Some((at, checked_type(table, at)?)));
        Ok(Encoders {
            native: all,
            numbers,
            checked: checked.collect(),
        })
    }

    /// Whether values in their stored form need no function.
    pub fn is_empty(&self) -> bool {
        self.native.is_empty() && self.checked.is_empty()
    }

    fn checked(&self, position: usize) -> Option<&TextColumn> {
        let found = self.checked.iter().find(|(own, _)| *own == position);
        found.map(|(_, ty)| ty)
    }

    /// The call that validates what an expression assigns to the column at `position`, if it needs one.
    pub fn assignment(&self, position: usize) -> Option<Arc<SqlCall>> {
        self.checked(position)?.assignment()
    }

    /// The value of an object in the column at `position`.
    #[inline]
    pub fn value(
        &self,
        position: usize,
        column: &Column,
        object: &Bound<'_, PyAny>,
    ) -> PyResult<Value> {
        let value = self.unchecked_value(position, column, object)?;
        match self.checked(position) {
            Some(ty) => assigned(object.py(), ty, column, value),
            None => Ok(value),
        }
    }

    #[inline]
    fn unchecked_value(
        &self,
        position: usize,
        column: &Column,
        object: &Bound<'_, PyAny>,
    ) -> PyResult<Value> {
        match self.native.get(position) {
            Some(Some(encode)) if !is_null(object) => {
                to_value(column, &encode.bind(object.py()).call1((object,))?)
            }
            _ => match self.numbers.iter().find(|(own, _)| *own == position) {
                Some((_, encode)) if !object.is_instance_of::<PyString>() && !is_null(object) => {
                    to_value(column, &encode.bind(object.py()).call1((object,))?)
                }
                _ => to_value(column, object),
            },
        }
    }

    /// Validates the values that a row of Arrow data has in their stored form.
    pub fn check(&self, py: Python<'_>, columns: &[Column], row: &mut [Value]) -> PyResult<()> {
        for ((encoder, column), value) in self.native.iter().zip(columns).zip(&mut *row) {
            let checked = match (encoder, &*value) {
                (Some(encoder), Value::Text(text)) => {
                    encoder.call_method1(py, intern!(py, "check"), (text,))?
                }
                (Some(encoder), Value::Int(number)) => {
                    encoder.call_method1(py, intern!(py, "check"), (number,))?
                }
                _ => continue,
            };
            *value = to_value(column, checked.bind(py))?;
        }
        for (at, ty) in &self.checked {
            let value = std::mem::replace(&mut row[*at], Value::Null);
            row[*at] = assigned(py, ty, &columns[*at], value)?;
        }
        Ok(())
    }

    pub fn by_name<'py>(
        &self,
        py: Python<'py>,
        columns: &[Column],
    ) -> PyResult<Bound<'py, PyDict>> {
        let named = PyDict::new(py);
        for (column, encode) in columns
            .iter()
            .zip(&self.native)
            .filter(|(_, encode)| encode.is_some())
        {
            named.set_item(&column.name, encode)?;
        }
        for (position, encode) in &self.numbers {
            named.set_item(&columns[*position].name, encode)?;
        }
        Ok(named)
    }
}
