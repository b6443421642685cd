//! Schema evolution: adding, dropping, renaming and widening columns without rewriting rows.
//!
//! A column's id never changes and is never reused, and each leaf stores the ids and types that its rows were written
//! with. A [`ColumnMap`] can therefore read a leaf of any earlier version. A stored column is read as it is, or
//! widened. A column added later has its *initial* value in every row.
//!
//! ```text
//!   column id   leaf     current schema      read as
//!       0       int64    int64               stored
//!       1       int32    int64               widened
//!       2       text     (dropped)           ignored
//!       3       -        bool, initial true  true
//! ```

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::leaf::LeafRef;
use crate::row::{Columns, encode_row_from, read_row};
use crate::schema::{Column, Schema, SchemaError};
use crate::types::DataType;
use crate::value::{Value, ValueRef};
use crate::wire::{self, StaticText};

/// Why a schema change is invalid.
#[derive(Clone, PartialEq, Debug, Error, Serialize, Deserialize)]
pub enum EvolveError {
    /// No column has this name.
    #[error("column {got:?} does not exist; the columns are {columns}")]
    UnknownColumn {
        /// The names of the existing columns.
        columns: String,
        /// The name.
        got: String,
    },
    /// A key column can only be renamed.
    #[error("cannot {change} primary key column {column:?}")]
    InKey {
        /// The column.
        column: String,
        /// The attempted change.
        #[serde(with = "wire::static_text")]
        change: StaticText,
    },
    /// The new type cannot hold every value of the current one.
    #[error(
        "cannot change column {column:?} from {have} to {got}: the new type must hold every value of the old type exactly"
    )]
    NotWider {
        /// The column.
        column: String,
        /// Its type.
        have: DataType,
        /// The type asked for.
        got: DataType,
    },
    /// A new non-nullable column needs a value for the existing rows.
    #[error(
        "new column {column:?} has no value for the existing rows; give it a default or make it nullable"
    )]
    NoInitial {
        /// The column.
        column: String,
    },
    /// The initial value is invalid for the column.
    #[error(transparent)]
    Initial(#[from] crate::schema::ValueError),
    /// All column ids have been used.
    #[error(
        "the table has used all {max} column ids (dropped columns count); copy it to a new table"
    )]
    Ids {
        /// The number of possible ids.
        max: usize,
    },
    /// The resulting schema is invalid.
    #[error(transparent)]
    Schema(#[from] SchemaError),
}

/// Whether a column may change from type `from` to the wider type `to`, which must represent every value exactly.
pub fn widens(from: DataType, to: DataType) -> bool {
    use DataType::*;
    match (from, to) {
        (Int8, Int16 | Int32 | Int64) | (Int16, Int32 | Int64) | (Int32, Int64) => true,
        (Float32, Float64) => true,
        (
            Decimal { precision, scale },
            Decimal {
                precision: wider,
                scale: new_scale,
            },
        ) => {
            let digits_kept =
                i16::from(wider) - i16::from(new_scale) >= i16::from(precision) - i16::from(scale);
            (precision, scale) != (wider, new_scale)
                && new_scale >= scale
                && digits_kept
                && to.is_valid()
        }
        _ => false,
    }
}

/// Converts a value from type `from` to type `to`, which is the same type or one that it [`widens`] to.
#[inline]
pub fn widen(value: ValueRef<'_>, from: DataType, to: DataType) -> ValueRef<'_> {
    match (value, from, to) {
        (ValueRef::Float32(value), _, DataType::Float64) => ValueRef::Float64(f64::from(value)),
        (
            ValueRef::Decimal(unscaled),
            DataType::Decimal { scale, .. },
            DataType::Decimal {
                scale: new_scale, ..
            },
        ) => {
            let factor = 10i128.saturating_pow(u32::from(new_scale.saturating_sub(scale)));
            ValueRef::Decimal(unscaled.saturating_mul(factor))
        }
        (value, ..) => value,
    }
}

/// A one-column schema, which lets the row codec encode and decode a single value.
struct SingleColumn(DataType);

impl Columns for SingleColumn {
    fn column_count(&self) -> usize {
        1
    }

    fn column_type(&self, _column: usize) -> DataType {
        self.0
    }
}

/// Encodes a single value as a one-column row.
///
/// # Panics
/// If the value is not of the type.
pub fn encode_value(data_type: DataType, value: ValueRef<'_>) -> Vec<u8> {
    encode_row_from(&SingleColumn(data_type), [value])
}

/// Decodes the output of [`encode_value`]. `None` if the bytes are malformed.
pub fn decode_value(data_type: DataType, bytes: &[u8]) -> Option<Value> {
    let one = SingleColumn(data_type);
    let mut values = read_row(&one, bytes);
    let value = values.next()?.ok()?.to_owned();
    values.next().is_none().then_some(value)
}

impl Schema {
    /// A column's value in rows written before the column was added. Null if the column has no initial value.
    pub fn initial(&self, index: usize) -> Value {
        let column = &self.columns()[index];
        self.initial_bytes(column.id)
            .and_then(|bytes| decode_value(column.data_type, bytes))
            .unwrap_or(Value::Null)
    }

    /// Returns the next schema version, with a column appended. Existing rows read as `initial` in it.
    pub fn with_column(
        &self,
        name: &str,
        data_type: DataType,
        nullable: bool,
        initial: &Value,
    ) -> Result<Schema, EvolveError> {
        let id = u16::try_from(self.next_id()).map_err(|_| EvolveError::Ids {
            max: usize::from(u16::MAX) + 1,
        })?;
        let column = Column {
            id,
            name: name.to_owned(),
            data_type,
            nullable,
        };
        if initial.is_null() && !nullable {
            let column = column.name;
            return Err(EvolveError::NoInitial { column });
        }
        if !data_type.is_valid() {
            let (column, got) = (column.name, data_type);
            return Err(SchemaError::BadType { column, got }.into());
        }
        column.check(initial.as_ref())?;
        let mut columns = self.columns().to_vec();
        columns.push(column);
        let mut changed = self.next(columns, self.key().to_vec())?;
        if !initial.is_null() {
            changed.set_initial(id, encode_value(data_type, initial.as_ref()));
        }
        Ok(changed)
    }

    /// Returns the next schema version, with a column dropped.
    pub fn without_column(&self, name: &str) -> Result<Schema, EvolveError> {
        let index = self.find_non_key(name, "drop")?;
        let mut columns = self.columns().to_vec();
        let dropped = columns.remove(index);
        let key = self.key().iter().map(|part| {
            let column = part.column - u16::from(usize::from(part.column) > index);
            crate::schema::KeyPart { column, ..*part }
        });
        let mut changed = self.next(columns, key.collect())?;
        changed.forget_initial(dropped.id);
        Ok(changed)
    }

    /// Returns the next schema version, with a column renamed.
    pub fn with_name(&self, name: &str, new: &str) -> Result<Schema, EvolveError> {
        let index = self.find(name)?;
        let mut columns = self.columns().to_vec();
        columns[index].name = new.to_owned();
        Ok(self.next(columns, self.key().to_vec())?)
    }

    /// Returns the next schema version, with a column changed to the wider type `to`.
    pub fn with_type(&self, name: &str, to: DataType) -> Result<Schema, EvolveError> {
        let index = self.find_non_key(name, "widen")?;
        let mut columns = self.columns().to_vec();
        let (id, from) = (columns[index].id, columns[index].data_type);
        if !widens(from, to) {
            return Err(EvolveError::NotWider {
                column: name.to_owned(),
                have: from,
                got: to,
            });
        }
        let initial = self.initial(index);
        columns[index].data_type = to;
        let mut changed = self.next(columns, self.key().to_vec())?;
        if !initial.is_null() {
            let initial = widen(initial.as_ref(), from, to);
            changed.set_initial(id, encode_value(to, initial));
        }
        Ok(changed)
    }

    /// Returns the next schema version, with a column's nullability changed. Before forbidding nulls, the caller must
    /// check that no row has one.
    pub fn with_nullable(&self, name: &str, nullable: bool) -> Result<Schema, EvolveError> {
        let index = self.find_non_key(name, "change the nullability of")?;
        let mut columns = self.columns().to_vec();
        columns[index].nullable = nullable;
        Ok(self.next(columns, self.key().to_vec())?)
    }

    /// Returns the next schema version with the same columns, for a change to another part of the table's definition.
    pub fn next_version(&self) -> Schema {
        let mut next = self.clone();
        next.version += 1;
        next
    }

    /// The index of the named column, or an error that lists the columns.
    pub fn find(&self, name: &str) -> Result<usize, EvolveError> {
        self.column_index(name).ok_or_else(|| {
            let names = self
                .columns()
                .iter()
                .map(|column| format!("{:?}", column.name));
            EvolveError::UnknownColumn {
                columns: names.collect::<Vec<_>>().join(", "),
                got: name.to_owned(),
            }
        })
    }

    fn find_non_key(&self, name: &str, change: &'static str) -> Result<usize, EvolveError> {
        let index = self.find(name)?;
        if self
            .key()
            .iter()
            .any(|part| usize::from(part.column) == index)
        {
            let column = name.to_owned();
            return Err(EvolveError::InKey { column, change });
        }
        Ok(index)
    }
}

/// A leaf cannot be read with a schema, because the leaf has a later version or is corrupt.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("column {column:?}: expected {expected}, got {got}")]
pub struct MapError {
    /// The schema's column.
    pub column: String,
    /// The type that the leaf's column should have.
    pub expected: String,
    /// What the leaf has instead.
    pub got: String,
}

/// Where the values of one column come from.
#[derive(Clone, PartialEq, Debug)]
enum Source {
    /// The leaf stores the column with type `from`, and values are read as type `to`.
    Stored {
        column: usize,
        from: DataType,
        to: DataType,
    },
    /// The leaf predates the column, so every row has this initial value.
    Initial(Value),
}

/// Maps a schema's columns to those of a leaf with an earlier schema version.
#[derive(Clone, PartialEq, Debug)]
pub struct ColumnMap(Vec<Source>);

impl ColumnMap {
    /// Builds the map for reading `leaf` with `schema`. Returns `None` if the leaf already has the schema's version.
    #[inline]
    pub fn needed(schema: &Schema, leaf: &LeafRef<'_>) -> Result<Option<ColumnMap>, MapError> {
        if leaf.schema_version() == schema.version {
            return Ok(None);
        }
        let stored = (0..leaf.column_count()).map(|column| {
            let nullable = leaf.column_nullable(column);
            (leaf.column_id(column), leaf.column_type(column), nullable)
        });
        let map = ColumnMap::new(schema, stored)?;
        // Look for a non-nullable column that the leaf lacks and that has no initial value. This is allowed if the leaf
        // is older than the schema: the column became non-nullable later, so the leaf can hold no current rows. If the
        // leaf is newer than the schema, the column has been dropped, and reading it is an error.
        let is_missing = |(column, source): &(&crate::schema::Column, &Source)| {
            !column.nullable && matches!(source, Source::Initial(Value::Null))
        };
        let mut sources = schema.columns().iter().zip(&map.0);
        match sources.find(is_missing) {
            Some((column, _)) if leaf.schema_version() > schema.version => Err(MapError {
                column: column.name.clone(),
                expected: format!("{} or a narrower type", column.data_type),
                got: "a page without this column and no default".to_owned(),
            }),
            _ => Ok(Some(map)),
        }
    }

    /// Builds the map for a page whose stored columns are given as (id, type, nullable).
    pub fn new(
        schema: &Schema,
        stored: impl IntoIterator<Item = (u16, DataType, bool)>,
    ) -> Result<ColumnMap, MapError> {
        let stored: Vec<(u16, DataType, bool)> = stored.into_iter().collect();
        let sources = schema.columns().iter().enumerate().map(|(index, column)| {
            let wrong = |got: String| MapError {
                column: column.name.clone(),
                expected: format!("{} or a narrower type", column.data_type),
                got,
            };
            let position = stored.iter().position(|(id, ..)| *id == column.id);
            let Some(position) = position else {
                return Ok(Source::Initial(schema.initial(index)));
            };
            // Ignore nullability: a column that became non-nullable may still hold nulls in historical rows.
            let (_, from, _) = stored[position];
            let to = column.data_type;
            if from != to && !widens(from, to) {
                return Err(wrong(from.to_string()));
            }
            Ok(Source::Stored {
                column: position,
                from,
                to,
            })
        });
        sources.collect::<Result<_, _>>().map(ColumnMap)
    }

    /// The number of columns in the schema.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the schema has no columns.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The page's column that stores the schema's `column`, if it has the same type.
    pub fn same(&self, column: usize) -> Option<usize> {
        match self.0.get(column)? {
            Source::Stored { column, from, to } if from == to => Some(*column),
            _ => None,
        }
    }

    /// The value of the schema's `column`. `stored` reads a column of the page.
    #[inline]
    pub fn value<'v>(
        &'v self,
        column: usize,
        stored: impl FnOnce(usize) -> ValueRef<'v>,
    ) -> ValueRef<'v> {
        match self.0.get(column) {
            Some(Source::Stored { column, from, to }) => widen(stored(*column), *from, *to),
            Some(Source::Initial(value)) => value.as_ref(),
            None => ValueRef::Null,
        }
    }
}
