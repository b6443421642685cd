//! A table's schema (columns, key and version), its encoding, and the validation of rows against it.
//!
//! On disk, little-endian:
//!
//! ```text
//! format u8 | version u32 | columns u16 | key parts u16
//! per column    id u16 | type code u8 | type parameter u16 | nullable u8 | name length u8 | name
//! per key part  column u16 | descending u8
//! in format 2   next id u32 | initials u16
//! per initial   column id u16 | length u32 | the value, encoded as a one-column row
//! ```
//!
//! An *initial* value is what an added column holds in rows that predate it, and `next id` is the id for the next added
//! column. Format 2 is used only if there are initial values, or if `next id` is not one above the highest current id.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::shape::Shape;
use crate::types::{DataType, TIME_US_MAX, decimal_max};
use crate::value::{Value, ValueRef};
use crate::wire::{self, StaticText};

/// The maximum number of columns. A leaf's column descriptors must leave space for rows.
pub const COLUMNS_MAX: usize = 1024;

/// The maximum length of a column name, in bytes.
pub const COLUMN_NAME_BYTES_MAX: usize = 255;

/// The first byte of an encoded schema.
const SCHEMA_FORMAT: u8 = 1;
const SCHEMA_FORMAT_EVOLVED: u8 = 2;

/// One column.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Column {
    /// Unique within the table, and stable when other columns are added or dropped.
    pub id: u16,
    /// Unique within the table.
    pub name: String,
    /// The type of the column's values.
    pub data_type: DataType,
    /// Whether a value may be null.
    pub nullable: bool,
}

/// One column of the key.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct KeyPart {
    /// Index into the columns (not the id).
    pub column: u16,
    /// Whether the largest value sorts first.
    pub descending: bool,
}

/// Columns and key of a table, as of one version.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Schema {
    /// Grows with every change of the table's definition.
    pub version: u32,
    columns: Vec<Column>,
    key: Vec<KeyPart>,
    /// One above the highest column id ever used.
    next_id: u32,
    /// Each added column's encoded value for the rows that predate it, sorted by column id.
    initials: Vec<(u16, Vec<u8>)>,
}

/// Why a schema is invalid.
#[derive(Clone, PartialEq, Eq, Debug, Error, Serialize, Deserialize)]
pub enum SchemaError {
    /// No columns, or too many.
    #[error("a table must have 1 to {COLUMNS_MAX} columns, got {got}")]
    ColumnCount {
        /// The number of columns.
        got: usize,
    },
    /// A name that is empty or too long.
    #[error("invalid column name {name:?}: expected 1 to {COLUMN_NAME_BYTES_MAX} bytes, got {got}")]
    ColumnName {
        /// The name.
        name: String,
        /// Its length in bytes.
        got: usize,
    },
    /// A name with a zero byte, which ends a name in Arrow's C interface.
    #[error("column name {name:?} contains a zero byte")]
    ZeroInName {
        /// The name.
        name: String,
    },
    /// Two columns share a name.
    #[error("duplicate column name {name:?}")]
    DuplicateColumn {
        /// The name.
        name: String,
    },
    /// Two columns share an id.
    #[error("duplicate column id {id}")]
    DuplicateId {
        /// The id.
        id: u16,
    },
    /// A type with parameters outside their limits.
    #[error("column {column:?}: expected decimal(1..38, scale <= precision), got {got}")]
    BadType {
        /// The column's name.
        column: String,
        /// Its type.
        got: DataType,
    },
    /// A key without columns.
    #[error("a primary key must have at least one column")]
    NoKey,
    /// The key lists a column that does not exist, or lists one twice.
    #[error(
        "key part {part}: column position {column} is repeated or out of range (column count: {columns})"
    )]
    BadKey {
        /// Index of the key part.
        part: usize,
        /// The column index it names.
        column: u16,
        /// The number of columns in the table.
        columns: usize,
    },
    /// The bytes are not a valid encoded schema.
    #[error("malformed schema at byte {offset}: expected {expected}, got {got}")]
    Encoding {
        /// The byte offset.
        offset: usize,
        /// What should be there.
        #[serde(with = "wire::static_text")]
        expected: StaticText,
        /// What is there.
        got: String,
    },
}

/// Why a value cannot be stored in a column.
#[derive(Clone, PartialEq, Eq, Debug, Error, Serialize, Deserialize)]
pub enum ValueError {
    /// The row does not have exactly one value per column.
    #[error("wrong number of values in a row: expected {expected}, got {got}")]
    Count {
        /// The number of columns in the schema.
        expected: usize,
        /// The number of values in the row.
        got: usize,
    },
    /// A null in a column that is not nullable.
    #[error("column {column:?}: expected {expected}, got null")]
    Null {
        /// The column's name.
        column: String,
        /// A description of the allowed values.
        expected: String,
    },
    /// A value of another type, or outside the range of its type.
    #[error("column {column:?}: expected {expected}, got {got}")]
    Mismatch {
        /// The column's name.
        column: String,
        /// A description of the allowed values.
        expected: String,
        /// The value.
        got: String,
    },
}

crate::serde_by_codec!(Schema);

impl Schema {
    /// Creates a schema, after validating the columns and the key.
    pub fn new(
        version: u32,
        columns: Vec<Column>,
        key: Vec<KeyPart>,
    ) -> Result<Schema, SchemaError> {
        check_columns(&columns)?;
        check_key(&columns, &key)?;
        Ok(Schema {
            next_id: next_id(&columns),
            version,
            columns,
            key,
            initials: Vec::new(),
        })
    }

    /// A hash of the column ids and types. It equals [`crate::SealedRef::shape`] for a page with the same columns in
    /// the same order.
    pub fn shape(&self) -> u64 {
        let mut shape = Shape::default();
        for column in &self.columns {
            shape.add(column.id, column.data_type);
        }
        shape.finish()
    }

    /// Returns the next schema version, with these columns and this key.
    pub(crate) fn next(
        &self,
        columns: Vec<Column>,
        key: Vec<KeyPart>,
    ) -> Result<Schema, SchemaError> {
        let changed = Schema::new(self.version + 1, columns, key)?;
        Ok(Schema {
            next_id: changed.next_id.max(self.next_id),
            initials: self.initials.clone(),
            ..changed
        })
    }

    /// Adapts this schema for a table that replaces one with schema `old`, so that added columns never reuse an id of
    /// `old`.
    #[must_use]
    pub fn succeeding(self, old: &Schema) -> Schema {
        Schema {
            next_id: self.next_id.max(old.next_id),
            ..self
        }
    }

    /// The id for the next added column. Ids are never reused.
    pub fn next_id(&self) -> u32 {
        self.next_id
    }

    pub(crate) fn initial_bytes(&self, id: u16) -> Option<&[u8]> {
        let (_, bytes) = self.initials.iter().find(|(of, _)| *of == id)?;
        Some(bytes)
    }

    pub(crate) fn set_initial(&mut self, id: u16, bytes: Vec<u8>) {
        self.forget_initial(id);
        let position = self.initials.partition_point(|(of, _)| *of < id);
        self.initials.insert(position, (id, bytes));
    }

    pub(crate) fn forget_initial(&mut self, id: u16) {
        self.initials.retain(|(of, _)| *of != id);
    }

    /// The columns, in the order of a row's values.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// The key's parts, most significant first.
    pub fn key(&self) -> &[KeyPart] {
        &self.key
    }

    /// The index of the column of this name.
    pub fn column_index(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name == name)
    }

    /// A schema whose key is its first column, ascending.
    pub fn keyed_by_first(version: u32, columns: Vec<Column>) -> Result<Schema, SchemaError> {
        Schema::new(version, columns, leading_key(1))
    }

    /// Version 1 of a schema without nullable columns. Ids count from 0, and the first `key_parts` columns are the key.
    pub fn not_null(columns: &[(&str, DataType)], key_parts: usize) -> Result<Schema, SchemaError> {
        let columns = columns.iter().zip(0..=u16::MAX);
        let columns = columns.map(|(&(name, ty), id)| Column::new(id, name, ty, false));
        Schema::new(1, columns.collect(), leading_key(key_parts))
    }

    /// The column of a key part.
    pub fn key_column(&self, part: KeyPart) -> &Column {
        &self.columns[usize::from(part.column)]
    }

    /// Encodes the schema for storage.
    pub fn encode(&self) -> Vec<u8> {
        let changed = self.next_id != next_id(&self.columns) || !self.initials.is_empty();
        let mut out = vec![if changed {
            SCHEMA_FORMAT_EVOLVED
        } else {
            SCHEMA_FORMAT
        }];
        out.extend_from_slice(&self.version.to_le_bytes());
        out.extend_from_slice(&(self.columns.len() as u16).to_le_bytes());
        out.extend_from_slice(&(self.key.len() as u16).to_le_bytes());
        for column in &self.columns {
            out.extend_from_slice(&column.id.to_le_bytes());
            out.push(column.data_type.code());
            out.extend_from_slice(&column.data_type.param().to_le_bytes());
            out.push(u8::from(column.nullable));
            out.push(column.name.len() as u8);
            out.extend_from_slice(column.name.as_bytes());
        }
        for part in &self.key {
            out.extend_from_slice(&part.column.to_le_bytes());
            out.push(u8::from(part.descending));
        }
        if changed {
            out.extend_from_slice(&self.next_id.to_le_bytes());
            out.extend_from_slice(&(self.initials.len() as u16).to_le_bytes());
            for (id, bytes) in &self.initials {
                out.extend_from_slice(&id.to_le_bytes());
                out.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
                out.extend_from_slice(bytes);
            }
        }
        out
    }

    /// Decodes a stored schema. Trailing bytes are an error.
    pub fn decode(bytes: &[u8]) -> Result<Schema, SchemaError> {
        let mut reader = Reader { bytes, offset: 0 };
        let format = reader.u8("a format byte")?;
        if format != SCHEMA_FORMAT && format != SCHEMA_FORMAT_EVOLVED {
            return Err(reader.decode_error(0, "schema format 1 or 2", format!("format {format}")));
        }
        let version = reader.u32("the schema version")?;
        let column_count = reader.u16("the number of columns")?;
        let part_count = reader.u16("the number of key parts")?;
        let columns = (0..column_count)
            .map(|_| reader.column())
            .collect::<Result<Vec<_>, _>>()?;
        let key = (0..part_count)
            .map(|_| reader.key_part())
            .collect::<Result<Vec<_>, _>>()?;
        let changed = (format == SCHEMA_FORMAT_EVOLVED).then(|| reader.evolved_fields());
        let changed = changed.transpose()?;
        if reader.offset != bytes.len() {
            let rest = bytes.len() - reader.offset;
            return Err(reader.decode_error(
                reader.offset,
                "the end",
                format!("{rest} trailing bytes"),
            ));
        }
        let schema = Schema::new(version, columns, key)?;
        Ok(match changed {
            Some((next_id, initials)) => Schema {
                next_id: next_id.max(schema.next_id),
                initials,
                ..schema
            },
            None => schema,
        })
    }

    /// Checks each value against its column: type, nullability, range and decimal precision.
    ///
    /// An overflow reference is accepted for any variable-length column.
    pub fn check_row(&self, row: &[Value]) -> Result<(), ValueError> {
        self.check_values(row.iter().map(Value::as_ref))
    }

    /// [`Schema::check_row`] for borrowed values.
    pub fn check_values<'v>(
        &self,
        row: impl ExactSizeIterator<Item = ValueRef<'v>>,
    ) -> Result<(), ValueError> {
        if row.len() != self.columns.len() {
            return Err(ValueError::Count {
                expected: self.columns.len(),
                got: row.len(),
            });
        }
        let mut columns = self.columns.iter().zip(row);
        columns.try_for_each(|(column, value)| column.check(value))
    }
}

/// An ascending key of the first `parts` columns.
fn leading_key(parts: usize) -> Vec<KeyPart> {
    let part = |column| KeyPart {
        column,
        descending: false,
    };
    (0..).take(parts).map(part).collect()
}

impl Column {
    /// A column. [`Schema::new`] validates it.
    pub fn new(id: u16, name: impl Into<String>, data_type: DataType, nullable: bool) -> Column {
        Column {
            id,
            name: name.into(),
            data_type,
            nullable,
        }
    }

    /// Whether this value may be stored in the column.
    #[inline(always)]
    pub fn accepts(&self, value: ValueRef<'_>) -> bool {
        match value {
            ValueRef::Null => self.nullable,
            value => fits(self.data_type, value),
        }
    }

    /// Like [`Column::accepts`], but returns an error that explains the mismatch.
    pub fn check(&self, value: ValueRef<'_>) -> Result<(), ValueError> {
        if self.accepts(value) {
            return Ok(());
        }
        let or_null = if self.nullable { " or null" } else { "" };
        let column = self.name.clone();
        let expected = format!("{}{or_null}", allowed_values(self.data_type));
        Err(match value {
            ValueRef::Null => ValueError::Null { column, expected },
            value => ValueError::Mismatch {
                column,
                expected,
                got: describe(value),
            },
        })
    }
}

/// Whether a non-null value is valid for the type.
#[inline(always)]
fn fits(data_type: DataType, value: ValueRef<'_>) -> bool {
    match (data_type, value) {
        (DataType::Bool, ValueRef::Bool(_))
        | (DataType::Float32, ValueRef::Float32(_))
        | (DataType::Float64, ValueRef::Float64(_))
        | (DataType::Date, ValueRef::Date(_))
        | (DataType::Timestamp { .. }, ValueRef::Timestamp(_))
        | (DataType::Text, ValueRef::Text(_))
        | (DataType::Bytes, ValueRef::Bytes(_))
        | (DataType::Uuid, ValueRef::Uuid(_))
        | (DataType::Json, ValueRef::Json(_)) => true,
        (DataType::Time, ValueRef::Time(us)) => (-TIME_US_MAX..=TIME_US_MAX).contains(&us),
        (DataType::Decimal { precision, .. }, ValueRef::Decimal(unscaled)) => {
            unscaled.unsigned_abs() <= decimal_max(precision).unsigned_abs()
        }
        (_, ValueRef::Int(int)) => data_type
            .int_range()
            .is_some_and(|(min, max)| (min..=max).contains(&int)),
        (_, ValueRef::Overflow(_)) => data_type.fixed_width().is_none(),
        _ => false,
    }
}

/// Describes a type's allowed values, for an error message.
fn allowed_values(data_type: DataType) -> String {
    match (data_type.int_range(), data_type) {
        (Some((min, max)), _) => format!("{data_type} ({min} to {max})"),
        (None, DataType::Time) => "time (below 839 hours)".to_owned(),
        (None, DataType::Decimal { precision, .. }) => {
            format!("{data_type} (at most {precision} digits)")
        }
        (None, _) => data_type.to_string(),
    }
}

/// Describes a value for an error message. Values that may be long are given by their length.
pub(crate) fn describe(value: ValueRef<'_>) -> String {
    match value {
        ValueRef::Null => "null".to_owned(),
        ValueRef::Bool(value) => format!("bool {value}"),
        ValueRef::Int(value) => format!("int {value}"),
        ValueRef::Float32(value) => format!("float32 {value}"),
        ValueRef::Float64(value) => format!("float64 {value}"),
        ValueRef::Decimal(unscaled) => format!("decimal with digits {unscaled}"),
        ValueRef::Date(days) => format!("date {days} (days)"),
        ValueRef::Time(us) => format!("time {us} (us)"),
        ValueRef::Timestamp(us) => format!("timestamp {us} (us)"),
        ValueRef::Text(text) => format!("{}-byte text", text.len()),
        ValueRef::Bytes(bytes) => format!("bytes of length {}", bytes.len()),
        ValueRef::Uuid(_) => "uuid".to_owned(),
        ValueRef::Json(json) => format!("{}-byte json", json.len()),
        ValueRef::Overflow(overflow) => format!("an overflow value of {} bytes", overflow.len),
    }
}

fn next_id(columns: &[Column]) -> u32 {
    let above = |column: &Column| u32::from(column.id) + 1;
    columns.iter().map(above).max().unwrap_or(0)
}

/// The fields that format 2 adds: the next column id and the initial values.
type EvolvedFields = (u32, Vec<(u16, Vec<u8>)>);

fn check_columns(columns: &[Column]) -> Result<(), SchemaError> {
    if columns.is_empty() || columns.len() > COLUMNS_MAX {
        return Err(SchemaError::ColumnCount { got: columns.len() });
    }
    let mut names = BTreeSet::new();
    let mut ids = BTreeSet::new();
    for column in columns {
        let bytes = column.name.len();
        if bytes == 0 || bytes > COLUMN_NAME_BYTES_MAX {
            return Err(SchemaError::ColumnName {
                name: column.name.clone(),
                got: bytes,
            });
        }
        if column.name.contains('\0') {
            return Err(SchemaError::ZeroInName {
                name: column.name.clone(),
            });
        }
        if !names.insert(column.name.as_str()) {
            return Err(SchemaError::DuplicateColumn {
                name: column.name.clone(),
            });
        }
        if !ids.insert(column.id) {
            return Err(SchemaError::DuplicateId { id: column.id });
        }
        if !column.data_type.is_valid() {
            return Err(SchemaError::BadType {
                column: column.name.clone(),
                got: column.data_type,
            });
        }
    }
    Ok(())
}

fn check_key(columns: &[Column], key: &[KeyPart]) -> Result<(), SchemaError> {
    if key.is_empty() {
        return Err(SchemaError::NoKey);
    }
    for (part, KeyPart { column, .. }) in key.iter().enumerate() {
        let repeated = key[..part].iter().any(|earlier| earlier.column == *column);
        if usize::from(*column) >= columns.len() || repeated {
            return Err(SchemaError::BadKey {
                part,
                column: *column,
                columns: columns.len(),
            });
        }
    }
    Ok(())
}

/// Reads an encoded schema from front to back.
struct Reader<'a> {
    bytes: &'a [u8],
    offset: usize,
}

impl<'a> Reader<'a> {
    fn take(&mut self, len: usize, expected: &'static str) -> Result<&'a [u8], SchemaError> {
        let rest = &self.bytes[self.offset..];
        let Some(taken) = rest.get(..len) else {
            return Err(self.decode_error(
                self.offset,
                expected,
                format!("the end after {} bytes", rest.len()),
            ));
        };
        self.offset += len;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self, expected: &'static str) -> Result<[u8; N], SchemaError> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N, expected)?);
        Ok(array)
    }

    fn u8(&mut self, expected: &'static str) -> Result<u8, SchemaError> {
        self.array::<1>(expected).map(|[byte]| byte)
    }

    fn u16(&mut self, expected: &'static str) -> Result<u16, SchemaError> {
        self.array(expected).map(u16::from_le_bytes)
    }

    fn u32(&mut self, expected: &'static str) -> Result<u32, SchemaError> {
        self.array(expected).map(u32::from_le_bytes)
    }

    fn flag(&mut self, expected: &'static str) -> Result<bool, SchemaError> {
        let offset = self.offset;
        match self.u8(expected)? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(self.decode_error(offset, expected, other.to_string())),
        }
    }

    fn column(&mut self) -> Result<Column, SchemaError> {
        let id = self.u16("a column id")?;
        let offset = self.offset;
        let code = self.u8("a type code")?;
        let param = self.u16("a type parameter")?;
        let data_type = DataType::from_code(code, param).ok_or_else(|| {
            self.decode_error(
                offset,
                "a known type",
                format!("code {code}, parameter {param}"),
            )
        })?;
        let nullable = self.flag("nullable, 0 or 1")?;
        let name_bytes = self.u8("the length of a name")?;
        let offset = self.offset;
        let name = std::str::from_utf8(self.take(usize::from(name_bytes), "a column name")?)
            .map_err(|error| self.decode_error(offset, "a name in UTF-8", error.to_string()))?;
        Ok(Column::new(id, name, data_type, nullable))
    }

    fn evolved_fields(&mut self) -> Result<EvolvedFields, SchemaError> {
        let next_id = self.u32("the next column id")?;
        let count = self.u16("the number of initial values")?;
        let initials = (0..count).map(|_| {
            let id = self.u16("the column id of an initial value")?;
            let bytes = self.u32("the length of an initial value")?;
            let value = self.take(bytes as usize, "an initial value")?;
            Ok((id, value.to_vec()))
        });
        let initials = initials.collect::<Result<_, SchemaError>>()?;
        Ok((next_id, initials))
    }

    fn key_part(&mut self) -> Result<KeyPart, SchemaError> {
        Ok(KeyPart {
            column: self.u16("a key column")?,
            descending: self.flag("descending, 0 or 1")?,
        })
    }

    fn decode_error(&self, offset: usize, expected: &'static str, got: String) -> SchemaError {
        SchemaError::Encoding {
            offset,
            expected,
            got,
        }
    }
}
