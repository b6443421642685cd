//! What the binary log needs to know about stored rows.

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type, cast};
use aurora_engine::Table;
use aurora_page::Value;

use super::collation::Collation;
use super::column::MySqlColumn;
use super::default::MySqlDefault;
use super::types::MySqlType;
use crate::catalog::{
    ColumnDefault, FullName, OBJECTS_TABLE, Object, ObjectBody, PUBLIC, SqlColumn,
};

/// Stores values in a column.
pub struct StoredColumn(SqlColumn);

impl StoredColumn {
    /// The column at a position of a table.
    pub fn of(table: &Table, position: usize) -> Result<StoredColumn> {
        SqlColumn::of(table, position).map(StoredColumn)
    }

    /// How MySQL compares its values.
    pub fn collation(&self) -> Collation {
        self.0.collation()
    }

    /// The stored form of a value of the column's type.
    pub fn value(&self, datum: &Datum) -> Result<Value> {
        if let (Some(declared), Datum::Text(text)) = (&self.0.mysql, datum)
            && !declared.invalid_labels.is_empty()
            && text.contains(char::REPLACEMENT_CHARACTER)
        {
            let message = format!(
                "column \"{}\" cannot hold a label whose bytes are invalid in its character set; declare its labels again at the source, and follow from a newer dump",
                self.0.name
            );
            return Err(Error::new(SqlState::DATA_EXCEPTION, message));
        }
        self.0.to_value(datum)
    }

    /// The value that is stored in this form.
    pub fn datum(&self, value: &Value) -> Result<Datum> {
        self.0.to_datum(value.as_ref())
    }

    /// Whether MySQL lacks its type, and has text for it.
    pub fn is_shown_as_text(&self) -> bool {
        !self.0.ty.is_string() && self.0.mysql_type().is_text()
    }

    /// That text, as a dump has it. The stored form may be another, or binary.
    pub fn text(&self, value: &Value) -> Result<Value> {
        Ok(self
            .shown(value)?
            .to_text(&Context::default())
            .map_or(Value::Null, Value::Text))
    }

    fn shown(&self, value: &Value) -> Result<Datum> {
        match self.datum(value)? {
            value if value.is_null() || !self.is_shown_as_text() => Ok(value),
            value => cast(&Context::default(), value, self.0.ty, Type::Text),
        }
    }

    /// Whether the engine computes its values.
    pub fn is_generated(&self) -> bool {
        self.0.generation.is_some()
    }

    /// What a source has stored if an insert's minimal image lacks the column. It logs the defaults that it computes.
    pub fn omitted_value(&self) -> Result<Option<Value>> {
        let value = match (&self.0.default, self.0.mysql_type()) {
            (ColumnDefault::Value(value), _) => value.clone(),
            (ColumnDefault::Expression(_) | ColumnDefault::Auto { .. }, _) => return Ok(None),
            _ if self.0.nullable || self.is_generated() => return Ok(Some(Value::Null)),
            (_, MySqlType::Enum(labels)) => Datum::text(labels.first().map_or("", String::as_str)),
            (_, MySqlType::Binary(length)) => Datum::Bytes(vec![0; length as usize].into()),
            (_, ty) => {
                let zero = match ty {
                    MySqlType::Json => "null",
                    MySqlType::Time(_) => "00:00",
                    MySqlType::Date | MySqlType::DateTime(_) | MySqlType::Timestamp(_) => {
                        "-infinity"
                    }
                    _ if ty.is_text() || ty.length().is_some() => "",
                    _ => "0",
                };
                Datum::parse(&Context::default(), zero, self.0.ty)?
            }
        };
        self.value(&value).map(Some)
    }

    /// Whether a stored value is the one that a source has. Either may have come through a dump, which spells JSON in its
    /// own way and has only six digits of a `FLOAT`. Its other digits were read later, so they may be those of a later change.
    pub fn matches(&self, stored: &Value, source: &Value) -> Result<bool> {
        Ok(match (stored, source) {
            _ if stored == source => true,
            (Value::Float32(stored), Value::Float32(source)) => {
                format!("{source:.5e}").parse() == Ok(*stored)
                    || format!("{source:.5e}") == format!("{stored:.5e}")
            }
            _ => self.0.to_datum(stored.as_ref())? == self.0.to_datum(source.as_ref())?,
        })
    }
}

impl MySqlDefault {
    /// The default that gives the rows from before a column was added the value that they have in it.
    pub fn of_old_rows(table: &Table, column: &MySqlColumn) -> Result<MySqlDefault> {
        let columns = table.schema.columns();
        let Some(at) = columns.iter().position(|of| of.id == column.id) else {
            return Ok(MySqlDefault::None);
        };
        let (ty, initial) = (&column.ty, table.schema.initial(at));
        Ok(match StoredColumn::of(table, at)?.shown(&initial)? {
            Datum::Null => MySqlDefault::None,
            value if ty.is_lob() || *ty == MySqlType::Json => {
                MySqlDefault::Expression(ty.literal(&value))
            }
            value => MySqlDefault::Value(value),
        })
    }
}

/// The object that a row of an internal table stands for.
pub fn object_in(table: &Table, row: &[Value]) -> Option<Object> {
    match row {
        [_, Value::Text(json)] if table.name == OBJECTS_TABLE => serde_json::from_str(json).ok(),
        _ => None,
    }
}

/// The database, or the schema other than `public`, that a row of an internal table stands for.
pub fn namespace_in(table: &Table, row: &[Value]) -> Option<FullName> {
    let object = object_in(table, row)?;
    match object.body {
        ObjectBody::Database => Some(object.name),
        ObjectBody::Schema if object.name.schema != PUBLIC => Some(object.name),
        _ => None,
    }
}

/// Whether a table was declared with an engine that keeps its rows as InnoDB does, but has no transactions or foreign keys.
pub fn is_like_myisam(table: &Table) -> bool {
    matches!(
        super::notes::engine_of(table).as_deref(),
        Some("myisam" | "aria" | "memory" | "heap")
    )
}
