//! What is known about a value besides its [`Type`]. Only the binder and the description of a result read it.

use aurora_datum::{EnumType, Modifier, Type, UserType};
use aurora_sql_catalog::mysql::Collation;

use super::{Derivation, OutputColumn};

/// A type of a result column in MySQL. Its number is its code in the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum FieldType {
    /// `TINYINT`
    Tiny = 1,
    /// `SMALLINT`
    Short = 2,
    /// `INT`
    Long = 3,
    /// `FLOAT`
    Float = 4,
    /// `DOUBLE`
    Double = 5,
    /// The type of `NULL`.
    Null = 6,
    /// `TIMESTAMP`
    Timestamp = 7,
    /// `BIGINT`
    LongLong = 8,
    /// `MEDIUMINT`
    Int24 = 9,
    /// `DATE`
    Date = 10,
    /// `TIME`
    Time = 11,
    /// `DATETIME`
    DateTime = 12,
    /// `YEAR`
    Year = 13,
    /// `BIT`
    Bit = 16,
    /// `JSON`
    Json = 245,
    /// `DECIMAL`
    Decimal = 246,
    /// `TEXT` and `BLOB` of all sizes.
    Blob = 252,
    /// `VARCHAR` and `VARBINARY`.
    VarString = 253,
    /// `CHAR`, `BINARY` and `ENUM`.
    String = 254,
}

/// How firmly a text has its collation. Of two texts, the firmer one decides how they compare.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Firmness {
    /// That of a number as text, and of other text that takes any collation.
    #[default]
    Implied,
    Literal,
    Column,
    /// It is made of texts whose collations conflict, so it cannot be compared.
    Conflict,
    Explicit,
}

/// The default is that of a literal.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Shape {
    /// `None` if it follows from the type.
    pub field: Option<FieldType>,
    pub is_unsigned: bool,
    pub text_collation: Collation,
    pub firmness: Firmness,
    /// Whether it is a hexadecimal or bit literal, which is a number among numbers.
    pub is_bits: bool,
    /// The bytes of a `BIT` column.
    pub bit_bytes: u8,
    /// The digits after the point of a decimal or of a second, if all values have the same.
    pub scale: Option<u8>,
    /// Whether a decimal has other digits than those, until it is shown. A quotient has more.
    pub is_unrounded: bool,
    /// Whether a decimal may show fewer digits, as the result of a `CASE` does.
    pub is_unpadded: bool,
    /// Whether a column or a literal is a decimal that may be beyond the range of a `BIGINT`.
    pub is_long: bool,
    /// The digits that a `DOUBLE` shows after the point, if they are fixed. Those of `PI()` are.
    pub fixed_digits: Option<u8>,
    /// Whether a text is a computed date or time. As a number, it has all its digits.
    pub is_moment: bool,
    /// Whether it is computed even if a slot holds it, as an aggregate is. A constant does not take its type.
    pub is_computed: bool,
    /// Whether it is a rank, such as `ROW_NUMBER`. That is unsigned in JSON, but a difference of ranks may be negative.
    pub is_rank: bool,
    /// Whether it is a column that `*` leaves out.
    pub is_invisible: bool,
    /// The width to which a column with ZEROFILL pads its text, or 0.
    pub zero_fill: u8,
    /// The labels of an `ENUM` or a `SET`, which sorts by their positions.
    pub labels: Option<&'static EnumType>,
    /// For a result of a `CASE`, whose other fields are those of all results: its own `labels` and `bit_bytes`.
    pub own_labels: Option<&'static EnumType>,
    pub own_bit_bytes: u8,
    /// In PostgreSQL's dialect, where the fields above mean nothing.
    pub collation: Derivation,
    /// The domain that the value, or each of its elements, was declared with.
    pub domain: Option<&'static UserType>,
    /// Whether a text is the result of a function that returns `void`.
    pub is_void: bool,
}

/// A result column as MySQL's protocol describes it.
#[derive(Clone, Copy, Debug)]
pub struct MySqlField {
    /// Its type.
    pub ty: FieldType,
    /// The most bytes of its text.
    pub length: u32,
    /// The digits after the point of a decimal or of a second. A float may have [`MySqlField::FLOATING`].
    pub decimals: u8,
    /// Whether it is an unsigned number.
    pub is_unsigned: bool,
    /// Whether its text is filled up to `length` with zeros, as that of a `YEAR` column is.
    pub is_zero_filled: bool,
    /// For a `numeric` column of another interface: the scale of its nearest type. Its values may have others.
    pub fixed_scale: Option<u8>,
    /// Whether it has a character set other than `binary`.
    pub is_text: bool,
    /// The collation of its text.
    pub collation: Collation,
    /// Whether it is known to have no null.
    pub is_not_null: bool,
}

impl MySqlField {
    /// The `decimals` of a float that shows as many digits as it needs.
    pub const FLOATING: u8 = 31;
}

impl Shape {
    /// The shape of a `CASE`, from that of one of its results.
    #[must_use]
    pub fn of_all_results(self) -> Shape {
        Shape {
            own_labels: None,
            own_bit_bytes: 0,
            ..self
        }
    }

    /// That of a text in MySQL's dialect.
    pub fn of_text(text_collation: Collation, firmness: Firmness) -> Shape {
        Shape {
            text_collation,
            firmness,
            ..Shape::default()
        }
    }

    /// The type that a value of a base type was declared with.
    pub fn declared(self, ty: Type, modifier: Modifier) -> (Type, Modifier) {
        ty.in_domain(modifier, self.domain)
    }

    pub fn field_for(self, ty: Type) -> FieldType {
        self.field.unwrap_or(match ty {
            Type::Bool | Type::Int2 | Type::Int4 | Type::Int8 => FieldType::LongLong,
            Type::Float4 => FieldType::Float,
            Type::Float8 => FieldType::Double,
            Type::Numeric => FieldType::Decimal,
            Type::Date => FieldType::Date,
            Type::Time | Type::Interval => FieldType::Time,
            Type::Timestamp | Type::TimestampTz => FieldType::DateTime,
            Type::Json | Type::Jsonb => FieldType::Json,
            _ => FieldType::VarString,
        })
    }
}

impl OutputColumn {
    /// The OID and the length of its type, for a PostgreSQL client.
    pub fn postgres_type(&self) -> (u32, i16) {
        match self.shape.is_void && self.ty == Type::Text {
            true => (aurora_datum::Declared::Void.oid(), 4),
            false => (self.ty.oid(), self.ty.length()),
        }
    }

    /// The collation of its text in a user variable.
    pub fn mysql_variable_collation(&self) -> Collation {
        match self.shape.field_for(self.ty) {
            FieldType::Json => Collation::JSON,
            FieldType::Blob | FieldType::VarString | FieldType::String => {
                self.shape.text_collation.current()
            }
            _ => aurora_sql_catalog::mysql::Charset::Latin1.default_collation(),
        }
    }

    /// Its description for a MySQL client.
    pub fn mysql_field(&self) -> MySqlField {
        const CHAR_BYTES_MAX: u32 = 4;
        let (shape, ty) = (self.shape, self.shape.field_for(self.ty));
        let is_string = matches!(
            ty,
            FieldType::Blob | FieldType::VarString | FieldType::String
        );
        let is_text =
            is_string && self.ty != Type::Bytea && shape.text_collation != Collation::BINARY;
        let sign = u32::from(!shape.is_unsigned);
        let scale = shape.scale.unwrap_or(match (ty, self.modifier) {
            (_, Modifier::Precision(digits)) => digits,
            (FieldType::Time | FieldType::DateTime | FieldType::Timestamp, _) => 6,
            (FieldType::Decimal, _) => 30,
            _ => 0,
        });
        let point = u32::from(scale > 0);
        let fraction = point + u32::from(scale);
        let length = match (ty, self.modifier) {
            _ if shape.zero_fill > 0 => shape.zero_fill.into(),
            (FieldType::Null, _) => 0,
            (FieldType::Tiny, _) => 3 + sign,
            (FieldType::Year, _) => 4,
            (FieldType::Short, _) => 5 + sign,
            (FieldType::Int24, _) => 8 + sign,
            (FieldType::Long, _) => 10 + sign,
            (FieldType::LongLong, _) => 20,
            (FieldType::Float, _) => 12,
            (FieldType::Double, _) => 22,
            (FieldType::Bit, _) => 64,
            (FieldType::Decimal, Modifier::Numeric { precision, .. }) => {
                u32::from(precision) + point + sign
            }
            (FieldType::Decimal, _) => 65 + point + sign,
            (FieldType::Date, _) => 10,
            (FieldType::Time, _) => 10 + fraction,
            (FieldType::DateTime | FieldType::Timestamp, _) => 19 + fraction,
            (FieldType::Json | FieldType::Blob, _) => u32::MAX,
            (_, Modifier::Length(chars)) if is_text => chars * CHAR_BYTES_MAX,
            (FieldType::VarString | FieldType::String, _) => u32::from(u16::MAX),
        };
        let declared = self.origin.as_ref().and_then(|of| of.declared?.length);
        let unit = if is_text { CHAR_BYTES_MAX } else { 1 };
        MySqlField {
            ty,
            length: declared.map_or(length, |count| count.saturating_mul(unit)),
            decimals: match ty {
                FieldType::Float | FieldType::Double => {
                    shape.fixed_digits.unwrap_or(MySqlField::FLOATING)
                }
                _ => scale,
            },
            is_unsigned: shape.is_unsigned,
            is_zero_filled: (ty == FieldType::Year || shape.zero_fill > 0)
                && shape.firmness == Firmness::Column,
            fixed_scale: (self.origin.as_ref())
                .and_then(|of| Some(of.declared?.nearest?.digits?.1)),
            is_text,
            // The catalog may have characters that its character set lacks.
            collation: if shape.text_collation == Collation::CATALOG || !is_string {
                Collation::DEFAULT
            } else {
                shape.text_collation.current()
            },
            is_not_null: self.base.is_some_and(|base| base.is_not_null),
        }
    }
}
