//! The values of columns that a row omits.

use aurora_engine::Table;
use aurora_page::{Column, Value};

use crate::error::{Error, Result};

enum ColumnDefault<F> {
    /// The caller computes it for each row.
    Function(F),
    /// It is stored in the catalog. Null for a column that has no default.
    Stored(Value),
    /// The column has no default and is not nullable.
    Required(Column),
}

/// The default of each column of a table. `F` is a function of the caller, which overrides a stored default.
pub struct Defaults<F>(Vec<ColumnDefault<F>>);

impl<F> Defaults<F> {
    /// Asks `function_of` for each column but the numbered and the generated ones, which stay null until the insert.
    pub fn new<E>(
        table: &Table,
        mut function_of: impl FnMut(&Column) -> Result<Option<F>, E>,
    ) -> Result<Defaults<F>, E> {
        let default = |(index, column): (u16, &Column)| {
            let is_filled = table.filled_columns().any(|at| at == usize::from(index));
            if !is_filled && let Some(function) = function_of(column)? {
                return Ok(ColumnDefault::Function(function));
            }
            Ok(match table.default_of(index.into()) {
                Value::Null if !column.nullable && !is_filled => {
                    ColumnDefault::Required(column.clone())
                }
                value => ColumnDefault::Stored(value),
            })
        };
        let columns = (0..).zip(table.schema.columns());
        columns.map(default).collect::<Result<_, E>>().map(Defaults)
    }

    /// The positions of the columns that have a default other than null.
    pub fn columns(&self) -> impl Iterator<Item = usize> {
        use ColumnDefault::{Required, Stored};
        (0..self.0.len())
            .filter(|index| !matches!(self.0[*index], Required(_) | Stored(Value::Null)))
    }

    /// The value of an omitted column. `call` runs the column's function, if it has one.
    pub fn value(&self, index: usize, call: impl FnOnce(&F) -> Result<Value>) -> Result<Value> {
        match &self.0[index] {
            ColumnDefault::Function(function) => call(function),
            ColumnDefault::Stored(value) => Ok(value.clone()),
            ColumnDefault::Required(column) => Err(Error::MissingValue {
                column: column.clone(),
            }),
        }
    }
}
