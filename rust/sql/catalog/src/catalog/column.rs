//! Columns, and the conversion between SQL's values and stored ones.

use std::sync::Arc;

use aurora_datum::custom::Embedding;
use aurora_datum::mysql_dates::{is_partial_date, is_partial_datetime};
use aurora_datum::text_search::{TSVECTOR, stored_vector};
use aurora_datum::{
    Context, Datum, DomainExpr, Error, Modifier, Numeric, Result, SqlState, Type, UserType,
    format_type,
};
use aurora_engine::{Declaration, Generation, Table};
use aurora_page::{DATE_DAYS, DataType, TIME_US_MAX, TIMESTAMP_US, Value, ValueRef, decimal_max};
use aurora_scan::infinity::{is_infinite_date, is_infinite_timestamp};

use super::collation::TextCollation;
use super::members::{column_subject, note};
use super::mysql::notes::Declared;
use super::storage::{declared_type, implied_type, stored_type, type_declaration};

#[derive(Clone, Debug)]
pub struct SqlColumn {
    pub name: String,
    pub ty: Type,
    pub modifier: Modifier,
    /// Set if it is declared with a domain, or an array of one. `ty` and `modifier` are those of the base.
    pub domain: Option<&'static UserType>,
    pub stored: DataType,
    pub nullable: bool,
    pub default: ColumnDefault,
    /// Whether it is the row id of a table that was declared without a key.
    pub hidden: bool,
    /// Set for an identity column whose default calls its own sequence: whether it is GENERATED ALWAYS.
    pub generated: Option<bool>,
    /// Set if its values are computed from the other columns.
    pub generation: Option<Arc<Generation>>,
    /// Whether PostgreSQL's dialect has declared it as a virtual generated column.
    pub is_virtual: bool,
    /// `None` for the database's.
    pub collation: Option<&'static TextCollation>,
    /// Set if a statement in MySQL's dialect has declared it.
    pub mysql: Option<Arc<Declared>>,
}

#[derive(Clone, PartialEq, Debug)]
pub enum ColumnDefault {
    None,
    Value(Datum),
    /// SQL text, to be computed for each row.
    Expression(String),
    /// The next number of the auto-increment column.
    Auto {
        always: bool,
    },
}

impl SqlColumn {
    /// A nullable column without a default.
    pub fn new(name: String, ty: Type, modifier: Modifier) -> Result<SqlColumn> {
        let (domain, (ty, modifier)) = (ty.scalar_domain(), ty.base_with(modifier));
        let stored = stored_type(ty, modifier)?;
        Ok(SqlColumn {
            name,
            ty,
            modifier,
            domain,
            stored,
            nullable: true,
            default: ColumnDefault::None,
            hidden: false,
            generated: None,
            generation: None,
            is_virtual: false,
            collation: None,
            mysql: None,
        })
    }

    /// The same for values of a stored type, with the SQL type that this implies.
    pub fn of_stored(name: String, stored: DataType) -> Result<SqlColumn> {
        let (ty, modifier) = implied_type(stored);
        let column = SqlColumn::new(name, ty, modifier)?;
        Ok(SqlColumn { stored, ..column })
    }

    /// The column at a position of a table.
    pub fn of(table: &Table, position: usize) -> Result<SqlColumn> {
        let (column, nothing) = (&table.schema.columns()[position], Declaration::default());
        let declaration = table.declaration(position).unwrap_or(&nothing);
        let (ty, modifier) = match declaration.sql_type.as_str() {
            "" => implied_type(column.data_type),
            text => declared_type(text).ok_or_else(|| {
                Error::unsupported(format!("type {text} of column \"{}\"", column.name))
            })?,
        };
        let (domain, (ty, modifier)) = (ty.scalar_domain(), ty.base_with(modifier));
        let mut column = SqlColumn {
            name: column.name.clone(),
            ty,
            modifier,
            domain,
            stored: column.data_type,
            nullable: column.nullable,
            default: ColumnDefault::None,
            hidden: declaration.hidden,
            generation: declaration.generation.clone().map(Arc::new),
            is_virtual: false,
            collation: TextCollation::declared(&declaration.collation),
            generated: table
                .definition
                .annotation(column_subject(table, position), note::GENERATED)
                .map(|text| text == note::ALWAYS),
            mysql: None,
        };
        column.mysql = column.declared_in(table, table.schema.columns()[position].id);
        column.is_virtual = column.generation.is_some()
            && column.mysql_generated().is_none()
            && (table.definition)
                .annotation(column_subject(table, position), note::VIRTUAL)
                .is_some();
        column.default = match (&declaration.default, table.default_of(position)) {
            _ if table.auto.map(usize::from) == Some(position) => ColumnDefault::Auto {
                always: declaration.always,
            },
            (Some(text), _) => ColumnDefault::Expression(text.clone()),
            (None, Value::Null) => ColumnDefault::None,
            (None, value) => match (column.to_datum(value.as_ref()), &value) {
                // The Python API stores any text. That must fail only the statements that use the default.
                (Err(_), Value::Text(text)) => {
                    ColumnDefault::Expression(format!("'{}'", text.replace('\'', "''")))
                }
                (datum, _) => ColumnDefault::Value(datum?),
            },
        };
        Ok(column)
    }

    /// What the engine must record about the column beside its stored type and its constant default.
    pub fn declaration(&self) -> Declaration {
        let chars_max = match (self.ty, self.modifier) {
            (Type::Varchar | Type::Char, Modifier::Length(length)) => Some(length),
            _ => None,
        };
        let (ty, modifier) = self.declared();
        let is_implied = implied_type(self.stored) == (ty, modifier);
        Declaration {
            sql_type: if is_implied {
                String::new()
            } else {
                type_declaration(ty, modifier)
            },
            default: match &self.default {
                ColumnDefault::Expression(text) => Some(text.clone()),
                _ => None,
            },
            hidden: self.hidden,
            always: matches!(self.default, ColumnDefault::Auto { always: true }),
            unpadded: self.ty == Type::Char && chars_max.is_some(),
            chars_max,
            collation: self
                .collation
                .map(TextCollation::declaration)
                .unwrap_or_default(),
            generation: self.generation.as_deref().cloned(),
        }
    }

    /// The type that it is declared with, which may be a domain.
    pub fn declared(&self) -> (Type, Modifier) {
        self.ty.in_domain(self.modifier, self.domain)
    }

    /// The same column with a new version of a type that it uses.
    pub fn with_version(&self, new: Type) -> SqlColumn {
        let declared = self.declared().0.with_version(new);
        SqlColumn {
            ty: declared.base(),
            domain: declared.scalar_domain(),
            ..self.clone()
        }
    }

    /// The default of its domain, unless it has one of its own.
    pub fn domain_default(&self) -> Option<&'static DomainExpr> {
        let default = self.declared().0.as_domain()?.default.as_ref();
        default.filter(|_| matches!(self.default, ColumnDefault::None) && self.generation.is_none())
    }

    /// Its own default, or else that of its domain.
    pub fn effective_default(&self) -> ColumnDefault {
        self.domain_default().map_or_else(
            || self.default.clone(),
            |default| ColumnDefault::Expression(default.text.clone()),
        )
    }

    /// For a column that is numbered, whether it takes only DEFAULT.
    pub fn is_always_numbered(&self) -> Option<bool> {
        match self.default {
            ColumnDefault::Auto { always } => Some(always),
            _ => self.generated,
        }
    }

    pub fn type_name(&self) -> String {
        format_type(self.ty, self.modifier)
    }

    /// Whether stored values compare and sort as SQL's do.
    #[inline]
    pub fn is_native(&self) -> bool {
        match (self.stored, self.ty) {
            (DataType::Text, Type::Text | Type::Varchar) => true,
            // Without a length, the padding is a part of the stored value.
            (DataType::Text, Type::Char) => self.modifier != Modifier::None,
            (DataType::Text | DataType::Json, _) | (DataType::Bytes, Type::Custom(_)) => false,
            _ => !self.has_partial_dates(),
        }
    }

    /// Whether it has a type like `regclass`, or an array of one. It stores OIDs, and its reader must look up their names.
    #[inline]
    pub fn names_objects(&self) -> bool {
        self.ty.scalar().is_object_name()
    }

    /// Whether stored values are equal when SQL's are. A key or an index can then find them.
    pub fn is_searchable(&self) -> bool {
        self.is_native() || matches!(self.ty, Type::Enum(_)) || self.has_partial_dates()
    }

    /// The SQL value of a stored one, which must not be a reference to overflow pages.
    #[inline]
    pub fn to_datum(&self, value: ValueRef<'_>) -> Result<Datum> {
        Ok(match (value, self.stored) {
            (ValueRef::Null, _) => Datum::Null,
            (ValueRef::Bool(value), _) => Datum::Bool(value),
            (ValueRef::Int(value), _) => Datum::Int(value),
            (ValueRef::Float32(value), _) => Datum::Float4(value),
            (ValueRef::Float64(value), _) => Datum::Float8(value),
            (ValueRef::Decimal(unscaled), DataType::Decimal { scale, .. }) => {
                Datum::Numeric(Numeric::new(unscaled, scale.into()))
            }
            (ValueRef::Date(days), _) => Datum::Date(days),
            (ValueRef::Time(us), _) => Datum::Time(us),
            (ValueRef::Timestamp(us), DataType::Timestamp { zoned: true }) => {
                Datum::TimestampTz(us)
            }
            (ValueRef::Timestamp(us), _) => Datum::Timestamp(us),
            (ValueRef::Text(text), _) if matches!(self.ty, Type::Text | Type::Varchar) => {
                Datum::text(text)
            }
            (ValueRef::Text(text) | ValueRef::Json(text), _) => return self.read_text(text),
            (ValueRef::Bytes(bytes), _) => match self.ty.embedding() {
                Some(element) => Embedding::of_bytes(element, bytes.to_vec())?,
                None => Datum::Bytes(bytes.into()),
            },
            (ValueRef::Uuid(bytes), _) => Datum::Uuid(bytes),
            (ValueRef::Decimal(_) | ValueRef::Overflow(_), _) => return Err(self.mismatch()),
        })
    }

    fn read_text(&self, text: &str) -> Result<Datum> {
        if let Type::Enum(of) = self.ty
            && let Some(label) = of.labels.iter().find(|label| label.text == text)
        {
            return Ok(Datum::Label(label.clone()));
        }
        let stored = || Context {
            is_stored: true,
            ..Context::default()
        };
        match (self.ty, self.modifier) {
            (Type::Char, Modifier::Length(length)) => Ok(Datum::padded(text, length as usize)),
            (Type::Json, _) => Ok(Datum::Json(text.into())),
            (ty, _) if ty == TSVECTOR.ty() => stored_vector(text),
            (ty, _) if self.names_objects() => {
                let oids = Datum::parse(&Context::default(), text, ty.with_scalar(Type::Oid))?;
                oids.with_object_names(&|oid| oid.to_string())
            }
            // An argument of a SQL call has no name.
            (ty, _) if self.name.is_empty() => Datum::parse(&stored(), text, ty),
            (ty, _) => Datum::parse(&stored(), text, ty).map_err(|error| {
                let message = format!("column \"{}\" holds an invalid value: {error}", self.name);
                Error::new(error.state(), message)
            }),
        }
    }

    /// The stored form of a value of the column's type.
    pub fn to_value(&self, datum: &Datum) -> Result<Value> {
        if datum.is_null() {
            return Ok(Value::Null);
        }
        if self.names_objects() {
            let oids = datum.with_object_names(&|oid| oid.to_string())?;
            return Ok(Value::Text(
                oids.to_text(&Context::default()).unwrap_or_default(),
            ));
        }
        if self.needs_extension(datum) {
            return Err(self.not_extended(self.unstorable(datum)));
        }
        if !self.is_native() && !self.has_partial_dates() {
            if let Some(vector) = datum.downcast::<Embedding>() {
                return Ok(Value::Bytes(vector.bytes().to_vec()));
            }
            let text = datum.to_stored_text().unwrap_or_default();
            return Ok(if self.stored == DataType::Json {
                Value::Json(text)
            } else {
                Value::Text(text)
            });
        }
        key_value(self.stored, datum).ok_or_else(|| self.unstorable(datum))
    }

    fn unstorable(&self, datum: &Datum) -> Error {
        let (state, holds) = match (datum, self.stored.int_range()) {
            (Datum::Int(_), Some((least, greatest))) => (
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                format!("{least} to {greatest}"),
            ),
            (Datum::Numeric(_), _) => (
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                format!("finite values of type {}", self.type_name()),
            ),
            (Datum::Time(_), _) => (
                SqlState::DATETIME_FIELD_OVERFLOW,
                "times before 24:00".to_owned(),
            ),
            (Datum::Date(_) | Datum::Timestamp(_) | Datum::TimestampTz(_), _) => (
                SqlState::DATETIME_FIELD_OVERFLOW,
                "the years 1 to 9999".to_owned(),
            ),
            (Datum::Text(_), _) if self.mysql.is_some() => {
                (SqlState::CHECK_VIOLATION, "only its labels".to_owned())
            }
            _ => return self.mismatch(),
        };
        let value = datum.to_text(&Context::default()).unwrap_or_default();
        Error::new(
            state,
            format!(
                "{value} is out of range for column \"{}\", which holds {holds}",
                self.name
            ),
        )
    }

    fn mismatch(&self) -> Error {
        let message = format!("a value does not have the type of column \"{}\"", self.name);
        Error::new(SqlState::INTERNAL_ERROR, message)
    }
}

/// The value of a stored type that equals a SQL value, if there can be one.
pub fn key_value(stored: DataType, datum: &Datum) -> Option<Value> {
    let decimal = |number: &Numeric, precision: u8, scale: u8| {
        let unscaled = number.unscaled_at(scale.into())?;
        (unscaled.checked_abs()? <= decimal_max(precision)).then_some(Value::Decimal(unscaled))
    };
    let integer = |value: i64| {
        let (least, greatest) = stored.int_range()?;
        (least..=greatest)
            .contains(&value)
            .then_some(Value::Int(value))
    };
    match (datum, stored) {
        (Datum::Int(value), DataType::Decimal { precision, scale }) => {
            decimal(&Numeric::new((*value).into(), 0), precision, scale)
        }
        (Datum::Int(value), _) => integer(*value),
        (Datum::Numeric(number), DataType::Decimal { precision, scale }) => {
            decimal(number, precision, scale)
        }
        (Datum::Numeric(number), _) => integer(number.unscaled_at(0)?.try_into().ok()?),
        (Datum::Text(text), DataType::Text) => Some(Value::Text(text.to_string())),
        (Datum::Char(text), DataType::Text) => {
            Some(Value::Text(text.trim_end_matches(' ').to_owned()))
        }
        (Datum::Label(label), DataType::Text) => Some(Value::Text(label.text.clone())),
        (Datum::Bool(value), DataType::Bool) => Some(Value::Bool(*value)),
        (Datum::Float4(value), DataType::Float32) => Some(Value::Float32(*value)),
        (Datum::Float4(value), DataType::Float64) => Some(Value::Float64((*value).into())),
        (Datum::Float8(value), DataType::Float64) => Some(Value::Float64(*value)),
        (Datum::Float8(value), DataType::Float32) => {
            let narrow = *value as f32;
            (value.is_nan() || f64::from(narrow).to_bits() == value.to_bits())
                .then_some(Value::Float32(narrow))
        }
        (Datum::Date(days), DataType::Date) => {
            (DATE_DAYS.contains(days) || is_infinite_date(*days) || is_partial_date(*days))
                .then_some(Value::Date(*days))
        }
        (Datum::Time(us), DataType::Time) => (-TIME_US_MAX..=TIME_US_MAX)
            .contains(us)
            .then_some(Value::Time(*us)),
        (Datum::Timestamp(us), DataType::Timestamp { zoned: false })
        | (Datum::TimestampTz(us), DataType::Timestamp { zoned: true }) => {
            (TIMESTAMP_US.contains(us) || is_infinite_timestamp(*us) || is_partial_datetime(*us))
                .then_some(Value::Timestamp(*us))
        }
        (Datum::Bytes(bytes), DataType::Bytes) => Some(Value::Bytes(bytes.to_vec())),
        (Datum::Uuid(bytes), DataType::Uuid) => Some(Value::Uuid(*bytes)),
        _ => None,
    }
}

/// The position of the column that SQL can name so.
pub fn visible_column(columns: &[SqlColumn], name: &str) -> Option<usize> {
    columns
        .iter()
        .position(|column| column.name == name && !column.hidden)
}
