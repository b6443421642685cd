//! The classes of values, and the shapes of columns and literals.

use aurora_datum::{Datum, EnumType, Type};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::{Collation, IntSize, MySqlType};
use aurora_sql_plan::{Expr, FieldType, Firmness, Shape};

/// The most digits after the point of a decimal, and of a second.
pub(super) const SCALE_MAX: u8 = 30;
pub(super) const FRACTION_MAX: u8 = 6;

/// A `BIGINT` holds any number with so many digits.
pub(super) const INTEGER_DIGITS: u8 = 18;

/// The name of the labels of a `SET`, and of those of an `ENUM` that begin with the empty text for an invalid value.
pub(super) const SET: &str = "set";
pub(super) const ENUM_FROM_ZERO: &str = "enum0";

/// What decides how a value is converted. The numbers are ordered by their range.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Class {
    Null,
    Int,
    /// An unsigned integer that is held in a `numeric`.
    Wide,
    Decimal,
    Double,
    Date,
    DateTime,
    Time,
    Json,
    Text,
    Bytes,
}

impl Class {
    pub fn of(value: &Expr) -> Class {
        match (value.ty, value.shape.field) {
            (Type::Unknown, _) | (_, Some(FieldType::Null)) => Class::Null,
            (Type::Bool | Type::Int2 | Type::Int4 | Type::Int8 | Type::Oid, _) => Class::Int,
            (Type::Numeric, Some(FieldType::LongLong | FieldType::Bit)) => Class::Wide,
            (Type::Numeric, _) => Class::Decimal,
            (Type::Float4 | Type::Float8, _) => Class::Double,
            (Type::Date, _) => Class::Date,
            (Type::Timestamp | Type::TimestampTz, _) => Class::DateTime,
            (Type::Time, _) | (Type::Interval, None | Some(FieldType::Time)) => Class::Time,
            (Type::Json | Type::Jsonb, _) => Class::Json,
            (Type::Bytea, _) => Class::Bytes,
            _ => Class::Text,
        }
    }

    pub fn is_number(self) -> bool {
        (Class::Int..=Class::Double).contains(&self)
    }

    pub fn is_temporal(self) -> bool {
        (Class::Date..=Class::Time).contains(&self)
    }

    pub fn ty(self) -> Type {
        match self {
            Class::Int => Type::Int8,
            Class::Wide | Class::Decimal => Type::Numeric,
            Class::Double => Type::Float8,
            Class::Date => Type::Date,
            Class::DateTime => Type::Timestamp,
            Class::Time => Type::Interval,
            Class::Json => Type::Jsonb,
            Class::Null | Class::Text => Type::Text,
            Class::Bytes => Type::Bytea,
        }
    }
}

pub fn shape_of(column: &SqlColumn) -> Shape {
    let ty = column.mysql_type();
    let field = match &ty {
        MySqlType::Bool => FieldType::Tiny,
        MySqlType::Int { size, .. } => match size {
            IntSize::Tiny => FieldType::Tiny,
            IntSize::Small => FieldType::Short,
            IntSize::Medium => FieldType::Int24,
            IntSize::Int => FieldType::Long,
            IntSize::Big => FieldType::LongLong,
        },
        MySqlType::Decimal { .. } => FieldType::Decimal,
        MySqlType::Float { .. } => FieldType::Float,
        MySqlType::Double { .. } => FieldType::Double,
        MySqlType::Bit(_) => FieldType::Bit,
        MySqlType::Char(_) | MySqlType::Binary(_) | MySqlType::Enum(_) | MySqlType::Set(_) => {
            FieldType::String
        }
        MySqlType::Varchar(_) | MySqlType::Varbinary(_) => FieldType::VarString,
        MySqlType::Text(_) | MySqlType::Blob(_) => FieldType::Blob,
        MySqlType::Date => FieldType::Date,
        MySqlType::Time(_) => FieldType::Time,
        MySqlType::DateTime(_) => FieldType::DateTime,
        MySqlType::Timestamp(_) => FieldType::Timestamp,
        MySqlType::Year => FieldType::Year,
        MySqlType::Json => FieldType::Json,
    };
    let mut shape = Shape {
        field: Some(field),
        is_unsigned: ty.is_unsigned() || matches!(field, FieldType::Bit | FieldType::Year),
        text_collation: column.collation(),
        is_invisible: column.is_invisible(),
        firmness: Firmness::Column,
        scale: ty.fraction_digits(),
        fixed_digits: column.digits().fixed.map(|(_, scale)| scale),
        zero_fill: column.digits().zero_fill,
        is_long: matches!(ty, MySqlType::Decimal { precision, scale, .. } if precision - scale > INTEGER_DIGITS),
        ..Shape::default()
    };
    match &ty {
        MySqlType::Decimal { scale, .. } if column.is_native() => shape.scale = Some(*scale),
        MySqlType::Bit(bits) => shape.bit_bytes = bits.div_ceil(8),
        MySqlType::Enum(labels) => {
            let all = column.with_invalid_label(labels);
            let kind = if all.len() > labels.len() {
                ENUM_FROM_ZERO
            } else {
                "enum"
            };
            shape.labels = Some(EnumType::intern(0, kind, &all));
        }
        MySqlType::Set(labels) => shape.labels = Some(EnumType::intern(0, SET, labels)),
        _ => {}
    }
    shape
}

/// The shape of a column of the catalog. Its times have no fraction.
pub fn catalog_shape() -> Shape {
    Shape {
        text_collation: Collation::CATALOG,
        firmness: Firmness::Column,
        scale: Some(0),
        ..Shape::default()
    }
}

pub(super) fn null() -> Expr {
    Expr::null(Type::Text).with_shape(Shape {
        field: Some(FieldType::Null),
        ..Shape::default()
    })
}

pub(super) fn integer(value: impl Into<i64>) -> Expr {
    Expr::constant(Datum::Int(value.into()), Type::Int8)
}

pub(super) fn scaled(value: Expr, scale: Option<u8>) -> Expr {
    value.with_shape(decimal_shape(scale, false))
}

/// Marks a `numeric` as a `BIGINT UNSIGNED`.
pub(super) fn wide(value: Expr) -> Expr {
    value.with_shape(Shape {
        field: Some(FieldType::LongLong),
        is_unsigned: true,
        ..Shape::default()
    })
}

/// The digits after the point of a number or of a second, if they are known.
pub(super) fn scale_of(value: &Expr) -> Option<u8> {
    match Class::of(value) {
        Class::Null | Class::Int | Class::Wide | Class::Date => Some(0),
        Class::DateTime | Class::Time => value.shape.scale.or(Some(FRACTION_MAX)),
        _ => value.shape.scale,
    }
}

/// The digits that a `DOUBLE` shows if it is computed from these numbers. `None` unless those of each are fixed.
pub(super) fn fixed_digits<'e>(values: impl IntoIterator<Item = &'e Expr>) -> Option<u8> {
    values.into_iter().try_fold(0, |most, value| {
        let own = match Class::of(value) {
            Class::Double => value.shape.fixed_digits,
            _ => scale_of(value),
        };
        Some(own?.max(most))
    })
}

pub(super) fn fixed(value: Expr, digits: Option<u8>) -> Expr {
    value.with_shape(Shape {
        fixed_digits: digits.filter(|digits| *digits <= SCALE_MAX),
        ..Shape::default()
    })
}

/// The value without the mark of a column, which changes how it compares with a constant of another class.
pub fn as_computed(mut value: Expr) -> Expr {
    if Class::of(&value) != Class::Text {
        value.shape.firmness = Firmness::Implied;
        value.shape.is_computed = true;
    }
    value
}

/// Whether a value is a column, and not computed from one.
pub(super) fn is_column(value: &Expr) -> bool {
    value.as_slot().is_some() && value.shape.firmness == Firmness::Column
}

/// Whether a value is a `BIT`: a number among numbers, and a binary string among strings.
pub(super) fn is_bit(value: &Expr) -> bool {
    value.shape.bit_bytes > 0 && Class::of(value).is_number()
}

/// A `BIT` as a plain unsigned integer. Other values stay as they are.
pub(super) fn bit_number(mut value: Expr) -> Expr {
    if is_bit(&value) {
        (value.shape.bit_bytes, value.shape.field) = (0, Some(FieldType::LongLong));
    }
    value
}

/// Whether a value is binary where a string is wanted.
pub(super) fn is_binary(value: &Expr) -> bool {
    match Class::of(value) {
        // A literal on a connection in `binary` is held as text.
        Class::Text => value.shape.text_collation == Collation::BINARY,
        class => class == Class::Bytes || is_bit(value),
    }
}

/// That of a truth value which has passed through `IF` or the like. JSON takes it for 0 or 1.
pub(super) fn integer_shape() -> Shape {
    Shape {
        field: Some(FieldType::LongLong),
        ..Shape::default()
    }
}

pub(super) fn decimal_shape(scale: Option<u8>, is_unrounded: bool) -> Shape {
    Shape {
        scale,
        is_unrounded,
        ..Shape::default()
    }
}
