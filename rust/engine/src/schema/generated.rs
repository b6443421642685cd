//! Generated columns. The engine computes them whenever a row is written, so that they hold for every interface.
//!
//! A generated column cannot depend on another generated column, or be part of the primary key.

use aurora_page::{OverflowRef, Value};
use aurora_scan::expr::{BoundExpr, Expr};
use serde::{Deserialize, Serialize};

use crate::error::{Attempt, EngineError};
use crate::schema::definition::Definition;
use crate::schema::table::{Table, column_of};

/// How a generated column is declared.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Generation {
    /// The encoded expression; its columns are named by id.
    pub expr: Vec<u8>,
    /// The expression as SQL shows it.
    pub text: String,
}

/// A generated column of a table.
#[derive(Clone, Debug)]
pub struct Generated {
    /// Its position.
    pub position: usize,
    /// Its expression, bound to the table's columns.
    pub expr: BoundExpr,
}

impl Generated {
    /// Computes the column's value. The input columns in `row` must not be overflow references.
    pub fn value(&self, table: &Table, row: &[Value]) -> Result<Value, EngineError> {
        let column = &table.schema.columns()[self.position];
        let value = self.expr.evaluate(&|at| row[at].as_ref());
        let value = value.and_then(|value| value.into_value(column.data_type));
        value.map_err(|error| table.call_error(&column.name, &error))
    }

    /// Whether `changes` sets this column or one of its inputs.
    pub fn is_affected_by(&self, changes: &[(u16, Value)]) -> bool {
        let mut changed = changes.iter().map(|(position, _)| usize::from(*position));
        changed.any(|at| at == self.position || self.expr.columns().contains(&at))
    }
}

impl Definition {
    pub(crate) fn generated_columns(&self, table: &Table) -> Result<Vec<Generated>, EngineError> {
        let corrupt = |got: String| {
            table.corrupt_definition("the expression of a generated column".to_owned(), got)
        };
        let mut columns = Vec::new();
        for (id, declaration) in &self.declarations {
            if let Some(generation) = &declaration.generation {
                let expr =
                    Expr::decode(&generation.expr).map_err(|error| corrupt(error.to_string()))?;
                columns.push(Generated {
                    position: column_of(table, *id, "a generated column")?.into(),
                    expr: expr
                        .bind(&table.schema)
                        .map_err(|error| corrupt(error.to_string()))?,
                });
            }
        }
        Ok(columns)
    }
}

impl Table {
    /// The positions of the columns that the table fills in itself: the auto-increment and generated columns.
    pub fn filled_columns(&self) -> impl Iterator<Item = usize> {
        let generated = self.generated.iter().map(|column| column.position);
        self.auto.map(usize::from).into_iter().chain(generated)
    }

    /// Computes the generated columns of a whole row, overwriting their current values.
    #[inline]
    pub fn generate(&self, row: &mut [Value]) -> Result<(), EngineError> {
        // Skip a row with the wrong number of columns. Validation rejects it later.
        if self.generated.is_empty() || row.len() != self.schema.columns().len() {
            return Ok(());
        }
        for column in &self.generated {
            row[column.position] = column.value(self, row)?;
        }
        Ok(())
    }

    /// Adds the generated columns that an update affects to its changes. `row` has the changes already, and `fetch`
    /// gets a value that is stored in overflow pages.
    pub(crate) fn generate_changes(
        &self,
        mut row: Vec<Value>,
        changes: &mut Vec<(u16, Value)>,
        fetch: impl Fn(u16, OverflowRef) -> Attempt<Value>,
    ) -> Attempt<()> {
        for column in &self.generated {
            if !column.is_affected_by(changes) {
                continue;
            }
            for read in column.expr.columns() {
                if let Value::Overflow(reference) = row[*read] {
                    row[*read] = fetch(*read as u16, reference)?;
                }
            }
            changes.retain(|(position, _)| usize::from(*position) != column.position);
            changes.push((column.position as u16, column.value(self, &row)?));
        }
        Ok(())
    }
}
