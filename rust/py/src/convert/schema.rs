//! The schema of a table as Python sees it: columns by name and type, from a row class or from Arrow.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use arrow_schema::{DataType as ArrowType, Field};
use aurora_engine::Table;
use aurora_page::{Column, DataType, KeyPart, Schema, SchemaError};
use pyo3::prelude::*;
use pyo3::types::{PyCapsule, PyTuple};
use pyo3_arrow::PySchema as ArrowArgument;

use crate::exceptions::Raise;

/// The columns and primary key of a table.
#[pyclass(name = "Schema", module = "aurora_engine._engine", frozen, eq, hash)]
pub struct PySchema {
    pub stored: Arc<Schema>,
    /// If so, the key of `stored` is only a placeholder.
    pub is_keyless: bool,
}

impl PartialEq for PySchema {
    fn eq(&self, other: &PySchema) -> bool {
        self.visible().eq(other.visible()) && self.key_parts() == other.key_parts()
    }
}

impl Hash for PySchema {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.visible().for_each(|column| column.hash(state));
        self.key_parts().hash(state);
    }
}

#[pymethods]
impl PySchema {
    #[new]
    #[pyo3(signature = (columns, key))]
    fn new(
        py: Python<'_>,
        columns: Vec<(String, String, bool)>,
        key: Vec<(String, bool)>,
    ) -> PyResult<PySchema> {
        let columns = columns
            .into_iter()
            .map(|(name, kind, nullable)| {
                column_type(py, &name, &kind).map(|ty| (name, ty, nullable))
            })
            .collect::<PyResult<Vec<_>>>()?;
        build(py, columns, &key)
    }

    /// Builds a schema from an object with `__arrow_c_schema__` and the names of its key columns.
    #[staticmethod]
    #[pyo3(signature = (schema, key))]
    fn from_arrow(
        py: Python<'_>,
        schema: ArrowArgument,
        key: Vec<(String, bool)>,
    ) -> PyResult<PySchema> {
        let schema = schema.into_inner();
        let schema = arrow_schema::Schema::new(Vec::from_iter(
            schema.fields().iter().map(|field| as_loaded(field)),
        ));
        let placeholder = schema.fields().first().filter(|_| key.is_empty());
        let names: Vec<(&str, bool)> = key
            .iter()
            .map(|(name, descending)| (name.as_str(), *descending))
            .chain(placeholder.map(|field| (field.name().as_str(), false)))
            .collect();
        let taken = aurora_scan::from_arrow_schema(&schema, 1, &names)
            .map_err(|error| Raise::new(py, "SchemaError", error.to_string()).err())?;
        // What is in the key is there for every row, however loosely Arrow data is often declared.
        let in_key = |column: &Column| key.iter().any(|(name, _)| *name == column.name);
        let columns = taken
            .columns()
            .iter()
            .map(|c| (c.name.clone(), c.data_type, c.nullable && !in_key(c)))
            .collect();
        build(py, columns, &key)
    }

    #[getter]
    fn columns<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyTuple>> {
        let column = |c: &Column| (c.name.clone(), c.data_type.to_string(), c.nullable);
        PyTuple::new(py, self.stored.columns().iter().map(column))
    }

    #[getter]
    fn key<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyTuple>> {
        let part = |part: &KeyPart| (self.stored.key_column(*part).name.clone(), part.descending);
        PyTuple::new(py, self.key_parts().iter().map(part))
    }

    fn __arrow_c_schema__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyCapsule>> {
        self.to_capsule(py)
    }

    fn __repr__(&self) -> String {
        self.describe()
    }
}

/// The field as a load delivers it: nested values as JSON, and durations and columns without a type as text.
fn as_loaded(field: &Field) -> Field {
    let text = Field::new(field.name(), ArrowType::Utf8, field.is_nullable());
    match field.data_type() {
        ArrowType::Null | ArrowType::Duration(_) => text,
        nested if nested.is_nested() => text.with_metadata(HashMap::from([(
            "ARROW:extension:name".to_owned(),
            "arrow.json".to_owned(),
        )])),
        _ => field.clone(),
    }
}

/// The position of the key column that a table without a primary key has, unless that is its only column.
pub fn hidden_key(table: &Table) -> Option<usize> {
    let count = table.schema.columns().len();
    let mut key = table
        .schema
        .key()
        .iter()
        .map(|part| usize::from(part.column));
    key.find(|position| count > 1 && table.declaration(*position).is_some_and(|of| of.hidden))
}

impl PySchema {
    /// A table's columns and key, without a hidden one.
    pub fn shown(table: &Table) -> PySchema {
        PySchema::without(&table.schema, hidden_key(table))
    }

    /// A schema without its key, if a column of that is hidden.
    pub fn without(schema: &Schema, hidden: Option<usize>) -> PySchema {
        let keyless = hidden.and_then(|position| {
            let mut columns = schema.columns().to_vec();
            columns.remove(position);
            PySchema::new_keyless(columns).ok()
        });
        keyless.unwrap_or_else(|| PySchema::of(schema.clone()))
    }

    pub fn of(schema: Schema) -> PySchema {
        PySchema {
            stored: Arc::new(schema),
            is_keyless: false,
        }
    }

    fn new_keyless(columns: Vec<Column>) -> Result<PySchema, SchemaError> {
        let placeholder = KeyPart {
            column: 0,
            descending: false,
        };
        Ok(PySchema {
            stored: Arc::new(Schema::new(1, columns, vec![placeholder])?),
            is_keyless: true,
        })
    }

    fn key_parts(&self) -> &[KeyPart] {
        if self.is_keyless {
            &[]
        } else {
            self.stored.key()
        }
    }

    /// What a program sees of the columns; their ids are the engine's.
    fn visible(&self) -> impl Iterator<Item = (&str, DataType, bool)> {
        let columns = self.stored.columns().iter();
        columns.map(|column| (column.name.as_str(), column.data_type, column.nullable))
    }

    /// Whether a class with the first `known` columns of this schema can hold the rows of another. Its columns may take
    /// more nulls, and the other schema may continue with nullable columns.
    pub fn has_room_for(&self, known: usize, other: &PySchema) -> bool {
        type Seen<'a> = (&'a str, DataType, bool);
        let fits = |(mine, theirs): (Seen<'_>, Seen<'_>)| {
            (mine.0, mine.1) == (theirs.0, theirs.1) && (mine.2 || !theirs.2)
        };
        let added = other.stored.columns().get(known..);
        added.is_some_and(|added| added.iter().all(|column| column.nullable))
            && self.key_parts() == other.key_parts()
            && self.visible().take(known).zip(other.visible()).all(fits)
    }

    /// Columns and key, for people.
    pub fn describe(&self) -> String {
        let column = |c: &Column| {
            format!(
                "{}: {}{}",
                c.name,
                c.data_type,
                if c.nullable { " | None" } else { "" }
            )
        };
        let columns: Vec<String> = self.stored.columns().iter().map(column).collect();
        let part = |p: &KeyPart| {
            format!(
                "{}{}",
                self.stored.key_column(*p).name,
                if p.descending { " desc" } else { "" }
            )
        };
        let key: Vec<String> = self.key_parts().iter().map(part).collect();
        match key.is_empty() {
            true => format!("Schema({})", columns.join(", ")),
            false => format!("Schema({}; key {})", columns.join(", "), key.join(", ")),
        }
    }

    /// The schema as an Arrow C schema.
    pub fn to_capsule<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyCapsule>> {
        Ok(pyo3_arrow::ffi::to_schema_pycapsule(
            py,
            aurora_scan::to_arrow_schema(&self.stored),
        )?)
    }
}

fn build(
    py: Python<'_>,
    columns: Vec<(String, DataType, bool)>,
    key: &[(String, bool)],
) -> PyResult<PySchema> {
    let columns: Vec<Column> = columns
        .into_iter()
        .zip(0..)
        .map(|((name, data_type, nullable), id)| Column {
            id,
            name,
            data_type,
            nullable,
        })
        .collect();
    let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    let part = |(name, descending): &(String, bool)| {
        let Some(column) = names.iter().position(|known| known == name) else {
            let names = names.join(", ");
            let message = format!("key column {name:?} does not exist; the columns are {names}");
            let expected = format!("a key column among {names}");
            return Err(schema_error(py, message, name, &expected, name));
        };
        Ok(KeyPart {
            column: column as u16,
            descending: *descending,
        })
    };
    let key = key.iter().map(part).collect::<PyResult<Vec<KeyPart>>>()?;
    match key.is_empty() {
        true => PySchema::new_keyless(columns),
        false => Schema::new(1, columns, key).map(PySchema::of),
    }
    .map_err(|error| Raise::new(py, "SchemaError", error.to_string()).err())
}

/// The type that is named for a column.
pub fn column_type(py: Python<'_>, column: &str, kind: &str) -> PyResult<DataType> {
    parse_type(kind).ok_or_else(|| {
        let message = format!("column {column:?}: {kind} is not a column type");
        schema_error(py, message, column, "a column type", kind)
    })
}

fn schema_error(py: Python<'_>, message: String, column: &str, expected: &str, got: &str) -> PyErr {
    Raise::new(py, "SchemaError", message)
        .with("column", column)
        .with("expected", expected)
        .with("got", got)
        .err()
}

/// The type of its name, as `DataType`'s display writes it.
pub fn parse_type(name: &str) -> Option<DataType> {
    const PLAIN: [DataType; 15] = [
        DataType::Bool,
        DataType::Int8,
        DataType::Int16,
        DataType::Int32,
        DataType::Int64,
        DataType::Float32,
        DataType::Float64,
        DataType::Date,
        DataType::Time,
        DataType::Timestamp { zoned: false },
        DataType::Timestamp { zoned: true },
        DataType::Text,
        DataType::Bytes,
        DataType::Uuid,
        DataType::Json,
    ];
    if let Some(plain) = PLAIN.iter().find(|data_type| data_type.to_string() == name) {
        return Some(*plain);
    }
    let (precision, scale) = name
        .strip_prefix("decimal(")?
        .strip_suffix(')')?
        .split_once(", ")?;
    Some(DataType::Decimal {
        precision: precision.parse().ok()?,
        scale: scale.parse().ok()?,
    })
}
