//! The types of a stored program's variables. In a trigger, each `NEW.name` and `OLD.name` is one.

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_sql_binder::ValueType;
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::notes::Declared;
use aurora_sql_catalog::routines::StoredProgram;
use aurora_sql_execute::{Returned, TriggerData};
use aurora_sql_syntax::Dialect;
use aurora_sql_syntax::program::{Program, VariableId, VariableType};

use super::fault;
use crate::interpreter::assignment::values_of;
use crate::interpreter::frame::Frame;

#[derive(Default)]
pub(in crate::interpreter) struct TriggerRow {
    /// Each variable, whether it belongs to the new row, and its position there.
    fields: Vec<(VariableId, bool, usize)>,
    /// How the columns were declared. The row's type does not tell the labels of an `ENUM`, for example.
    declared: Vec<Option<Arc<Declared>>>,
}

impl TriggerRow {
    /// Fills in the `types` of a program's variables, and finds the columns that they stand for.
    pub fn resolve(
        stored: &StoredProgram,
        program: &Program,
        trigger: Option<&TriggerData<'_>>,
        types: &mut [ValueType],
    ) -> Result<TriggerRow> {
        let (columns, mut fields) = (trigger.map_or(&[][..], |of| of.columns), Vec::new());
        for (id, variable) in program.variables.iter().enumerate() {
            let name = &variable.name;
            types[id] = ValueType::like_column(match variable.ty {
                VariableType::MySql(index) => stored.column(index, name)?,
                VariableType::Column { is_new } => {
                    let mut visible = columns.iter().filter(|of| !of.hidden).enumerate();
                    let Some((position, column)) =
                        visible.find(|(_, of)| Dialect::MySql.same_column(&of.name, name))
                    else {
                        return fault(
                            "42703",
                            1054,
                            format!("Unknown column '{name}' in trigger '{}'", stored.name),
                        );
                    };
                    fields.push((id, is_new, position));
                    column.clone()
                }
                _ => continue,
            });
        }
        Ok(TriggerRow {
            fields,
            declared: columns.iter().map(|of| of.mysql.clone()).collect(),
        })
    }

    pub fn fits(&self, columns: &[SqlColumn]) -> bool {
        self.declared
            .iter()
            .zip(columns)
            .all(|(declared, column)| *declared == column.mysql)
    }
}

impl Frame<'_> {
    /// `images` has the old and the new row of a trigger.
    pub fn run_stored_program(&mut self, images: Option<[Datum; 2]>) -> Result<Returned> {
        let (body, fields) = (&self.instance.program.body, &self.instance.row.fields);
        let Some([old, mut new]) = images else {
            return self.block(body).and_then(|_| self.finish());
        };
        for &(variable, is_new, position) in fields {
            self.values[variable] = values_of(if is_new { &new } else { &old })
                .get(position)
                .cloned()
                .unwrap_or_default();
        }
        self.block(body)?;
        let Datum::Record(record) = &mut new else {
            return Ok(Returned::Value(old));
        };
        for &(variable, _, position) in fields.iter().filter(|(_, is_new, _)| *is_new) {
            Arc::make_mut(record).values[position] = std::mem::take(&mut self.values[variable]);
        }
        Ok(Returned::Value(new))
    }
}
