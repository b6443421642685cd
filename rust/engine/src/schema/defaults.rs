//! Column defaults, which are stored with the table.
//!
//! The engine never fills in a default on insert: callers must supply a value for every column. It only stores the
//! defaults for them, in the table's definition, so that each schema version has its own. As in PostgreSQL, the value
//! that `ADD COLUMN` gives to existing rows is also the column's default until another one is set.

use aurora_page::{DataType, EvolveError, Value, decode_value, encode_value, widen, widens};

use crate::error::EngineError;
use crate::schema::definition::{DefaultDef, Definition};
use crate::schema::table::Table;

impl Table {
    /// The default of the column at a position; null where it has none.
    pub fn default_of(&self, index: usize) -> Value {
        let column = &self.schema.columns()[index];
        let mut defaults = self.definition.defaults.iter();
        let Some(default) = defaults.find(|default| default.column == column.id) else {
            return self.schema.initial(index);
        };
        let value = decode_value(default.data_type, &default.value)
            .expect("a default is checked when it is set, and when it is read");
        widen(value.as_ref(), default.data_type, column.data_type).to_owned()
    }
}

impl Definition {
    /// Sets a column's default, or removes it if `value` is null. `value_type` is the column type for which the caller
    /// built `value`. If the column now has a wider type, the value is converted to it.
    pub(crate) fn set_default(
        &mut self,
        table: &Table,
        name: &str,
        value: &Value,
        value_type: Option<DataType>,
    ) -> Result<(), EngineError> {
        let refused = |source| table.alter_error(source);
        let index = table.schema.find(name).map_err(refused)?;
        let column = &table.schema.columns()[index];
        if self.auto == Some(column.id) {
            return Err(EngineError::ColumnInUse {
                table: table.name.clone(),
                column: column.name.clone(),
                by: "auto-increment".to_owned(),
            });
        }
        let value_type = value_type.unwrap_or(column.data_type);
        if value_type != column.data_type && !widens(value_type, column.data_type) {
            // The type changed other than by widening, so the column was replaced by another of the same name.
            return Err(refused(EvolveError::NotWider {
                column: column.name.clone(),
                have: value_type,
                got: column.data_type,
            }));
        }
        let value = widen(value.as_ref(), value_type, column.data_type).to_owned();
        if !value.is_null() {
            column
                .check(value.as_ref())
                .map_err(|source| table.value_error(source))?;
        }
        self.defaults.retain(|default| default.column != column.id);
        self.defaults.push(DefaultDef {
            column: column.id,
            data_type: column.data_type,
            value: encode_value(column.data_type, value.as_ref()),
        });
        self.declare(table, name, |declaration| declaration.default = None)
    }

    /// Removes the default values and the SQL declarations (such as default expressions) of dropped columns.
    pub(crate) fn forget_dropped_columns(&mut self, table: &Table) {
        let columns = table.schema.columns();
        let is_kept = |id: u16| columns.iter().any(|column| column.id == id);
        self.defaults.retain(|default| is_kept(default.column));
        self.declarations.retain(|id, _| is_kept(*id));
    }
}
