//! MySQL's column types, how each is stored, and which of them stands for each SQL type.

use std::fmt;

use aurora_datum::{Modifier, Type};
use aurora_page::DataType;
use serde::{Deserialize, Serialize};

use super::text::mysql_string;

/// MySQL's limit for the columns of one key together.
pub const KEY_BYTES_MAX: u32 = 3072;

/// The width of an integer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum IntSize {
    /// `tinyint`
    Tiny,
    /// `smallint`
    Small,
    /// `mediumint`
    Medium,
    /// `int`
    Int,
    /// `bigint`
    Big,
}

impl IntSize {
    /// The bytes of a value in MySQL.
    pub fn bytes(self) -> u32 {
        [1, 2, 3, 4, 8][self as usize]
    }
}

/// The kind of a `text` or a `blob`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum LobSize {
    /// `tinytext` or `tinyblob`
    Tiny,
    /// `text` or `blob`
    Plain,
    /// `mediumtext` or `mediumblob`
    Medium,
    /// `longtext` or `longblob`
    Long,
}

impl LobSize {
    /// The most bytes of a value.
    pub fn bytes_max(self) -> u32 {
        u32::MAX >> (24 - 8 * self as u32)
    }

    /// The smallest kind that holds so many bytes.
    pub fn holding(bytes: u64) -> LobSize {
        let mut sizes = [LobSize::Tiny, LobSize::Plain, LobSize::Medium].into_iter();
        let found = sizes.find(|size| bytes <= size.bytes_max().into());
        found.unwrap_or(LobSize::Long)
    }
}

/// The type of a column in MySQL. It is shown as in SHOW CREATE TABLE.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum MySqlType {
    /// `tinyint(1)`, which clients take for a boolean.
    Bool,
    /// Any other integer.
    Int {
        /// Its width.
        size: IntSize,
        /// Whether it has no sign.
        unsigned: bool,
    },
    /// `decimal`
    Decimal {
        /// All digits.
        precision: u8,
        /// The digits after the point.
        scale: u8,
        /// Whether negative values are refused.
        unsigned: bool,
    },
    /// `float`
    Float {
        /// Whether negative values are refused.
        unsigned: bool,
    },
    /// `double`
    Double {
        /// Whether negative values are refused.
        unsigned: bool,
    },
    /// So many bits. They are stored as an integer.
    Bit(u8),
    /// `char`, with its most characters.
    Char(u32),
    /// `varchar`, with its most characters.
    Varchar(u32),
    /// A kind of `text`.
    Text(LobSize),
    /// `binary`, with its bytes.
    Binary(u32),
    /// `varbinary`, with its most bytes.
    Varbinary(u32),
    /// A kind of `blob`.
    Blob(LobSize),
    /// `enum`, with its labels in order. A value is stored as its label.
    Enum(Vec<String>),
    /// `set`, with its labels in order. A value is stored as its labels in that order, with commas between them.
    Set(Vec<String>),
    /// `date`
    Date,
    /// `time`, with its fractional digits.
    Time(u8),
    /// `datetime`, with its fractional digits.
    DateTime(u8),
    /// `timestamp`, with its fractional digits.
    Timestamp(u8),
    /// `year`
    Year,
    /// `json`
    Json,
}

impl MySqlType {
    /// The nearest type for values of a SQL type. What MySQL lacks is text in PostgreSQL's form.
    pub fn of(ty: Type, modifier: Modifier) -> MySqlType {
        let unsigned = false;
        let digits = match modifier {
            Modifier::Precision(digits) => digits,
            _ => 6,
        };
        let int = |size, unsigned| MySqlType::Int { size, unsigned };
        match (ty, modifier) {
            (Type::Bool, _) => MySqlType::Bool,
            (Type::Int2, _) => int(IntSize::Small, false),
            (Type::Int4, _) => int(IntSize::Int, false),
            (Type::Int8, _) => int(IntSize::Big, false),
            (Type::Oid, _) => int(IntSize::Int, true),
            (Type::Float4, _) => MySqlType::Float { unsigned },
            (Type::Float8, _) => MySqlType::Double { unsigned },
            (Type::Numeric, _) => {
                let (whole, scale) = match modifier {
                    Modifier::Numeric { precision, scale } => {
                        (i32::from(precision) - i32::from(scale), scale.into())
                    }
                    _ => (35, 30),
                };
                let scale: i32 = scale.clamp(0, 30);
                MySqlType::Decimal {
                    precision: (whole.max(0) + scale).clamp(1, 65) as u8,
                    scale: scale as u8,
                    unsigned,
                }
            }
            (Type::Char, Modifier::Length(length @ ..=255)) => MySqlType::Char(length),
            (Type::Char | Type::Varchar, Modifier::Length(length @ ..=16_383)) => {
                MySqlType::Varchar(length)
            }
            (Type::Bytea, _) => MySqlType::Blob(LobSize::Long),
            (Type::Date, _) => MySqlType::Date,
            (Type::Time, _) => MySqlType::Time(digits),
            // MySQL's `timestamp` ends in 2038.
            (Type::Timestamp | Type::TimestampTz, _) => MySqlType::DateTime(digits),
            (Type::Uuid, _) => MySqlType::Char(36),
            (Type::Json | Type::Jsonb, _) => MySqlType::Json,
            (Type::Enum(of), _) => MySqlType::Enum(of.texts().cloned().collect()),
            _ => MySqlType::Text(LobSize::Long),
        }
    }

    /// The SQL type of a column that is declared with this type.
    pub fn sql_type(&self) -> (Type, Modifier) {
        let numeric = |precision: u8, scale: u8| {
            let (precision, scale) = (precision.into(), scale.into());
            (Type::Numeric, Modifier::Numeric { precision, scale })
        };
        let ty = match *self {
            MySqlType::Bool | MySqlType::Int { .. } | MySqlType::Bit(_) | MySqlType::Year => {
                match self.int_range().map_or(0, |(_, greatest)| greatest) {
                    greatest if greatest > i64::MAX.into() => return numeric(20, 0),
                    _ if matches!(self, MySqlType::Bit(_)) => Type::Int8,
                    greatest if greatest > i32::MAX.into() => Type::Int8,
                    greatest if greatest > i16::MAX.into() => Type::Int4,
                    _ => Type::Int2,
                }
            }
            MySqlType::Decimal {
                precision, scale, ..
            } => return numeric(precision, scale),
            MySqlType::Float { .. } => Type::Float4,
            MySqlType::Double { .. } => Type::Float8,
            // SQL has no text of length 0, so a check enforces that.
            MySqlType::Char(0) | MySqlType::Varchar(0) => {
                return (Type::Varchar, Modifier::Length(1));
            }
            MySqlType::Char(length) => return (Type::Char, Modifier::Length(length)),
            MySqlType::Varchar(length) => return (Type::Varchar, Modifier::Length(length)),
            MySqlType::Text(_) | MySqlType::Enum(_) | MySqlType::Set(_) => Type::Text,
            MySqlType::Binary(_) | MySqlType::Varbinary(_) | MySqlType::Blob(_) => Type::Bytea,
            MySqlType::Date => Type::Date,
            MySqlType::Time(digits) => return (Type::Time, Modifier::Precision(digits)),
            MySqlType::DateTime(digits) => return (Type::Timestamp, Modifier::Precision(digits)),
            MySqlType::Timestamp(digits) => {
                return (Type::TimestampTz, Modifier::Precision(digits));
            }
            MySqlType::Json => Type::Jsonb,
        };
        (ty, Modifier::None)
    }

    /// Whether this is `bigint unsigned`. The engine numbers only integers, so such a column may be stored as `bigint`.
    pub fn is_big_unsigned(&self) -> bool {
        matches!(
            self,
            MySqlType::Int {
                size: IntSize::Big,
                unsigned: true
            }
        )
    }

    /// Whether it is stored in one byte, for which SQL has no type.
    pub fn is_byte(&self) -> bool {
        self.int_range()
            == DataType::Int8
                .int_range()
                .map(|(a, b)| (a.into(), b.into()))
    }

    /// The least and the greatest value of an integer, of bits or of a year. A year can also be 0.
    pub fn int_range(&self) -> Option<(i128, i128)> {
        let (bits, unsigned) = match *self {
            MySqlType::Bool => (8, false),
            MySqlType::Int { size, unsigned } => (8 * size.bytes(), unsigned),
            MySqlType::Bit(bits) => (u32::from(bits).min(64), true),
            MySqlType::Year => return Some((1901, 2155)),
            _ => return None,
        };
        Some(match unsigned {
            true => (0, (1 << bits) - 1),
            false => (-(1 << (bits - 1)), (1 << (bits - 1)) - 1),
        })
    }

    /// Whether it was declared UNSIGNED.
    pub fn is_unsigned(&self) -> bool {
        match *self {
            MySqlType::Int { unsigned, .. }
            | MySqlType::Decimal { unsigned, .. }
            | MySqlType::Float { unsigned }
            | MySqlType::Double { unsigned } => unsigned,
            _ => false,
        }
    }

    /// The bytes in which MySQL stores an `enum` or a `set`; 0 for other types.
    pub fn label_bytes(&self) -> usize {
        match self {
            MySqlType::Enum(labels) => 1 + usize::from(labels.len() > 255),
            MySqlType::Set(labels) if labels.len() > 32 => 8,
            MySqlType::Set(labels) => labels.len().div_ceil(8),
            _ => 0,
        }
    }

    /// Whether it has a character set.
    pub fn is_text(&self) -> bool {
        matches!(
            self,
            MySqlType::Char(_)
                | MySqlType::Varchar(_)
                | MySqlType::Text(_)
                | MySqlType::Enum(_)
                | MySqlType::Set(_)
        )
    }

    /// Whether it is a kind of `text` or `blob`. A key needs a prefix of it.
    pub fn is_lob(&self) -> bool {
        matches!(self, MySqlType::Text(_) | MySqlType::Blob(_))
    }

    /// The most characters of a string. For `text` and the binary types, the most bytes.
    pub fn length(&self) -> Option<u32> {
        match self {
            MySqlType::Char(length)
            | MySqlType::Varchar(length)
            | MySqlType::Binary(length)
            | MySqlType::Varbinary(length) => Some(*length),
            MySqlType::Text(size) | MySqlType::Blob(size) => Some(size.bytes_max()),
            _ => None,
        }
    }

    /// The digits of a second's fraction, if it has a time of day.
    pub fn fraction_digits(&self) -> Option<u8> {
        match *self {
            MySqlType::Time(digits)
            | MySqlType::DateTime(digits)
            | MySqlType::Timestamp(digits) => Some(digits),
            _ => None,
        }
    }

    /// Its name without arguments.
    pub fn name(&self) -> &'static str {
        match *self {
            MySqlType::Bool => "tinyint",
            MySqlType::Int { size, .. } => {
                ["tinyint", "smallint", "mediumint", "int", "bigint"][size as usize]
            }
            MySqlType::Decimal { .. } => "decimal",
            MySqlType::Float { .. } => "float",
            MySqlType::Double { .. } => "double",
            MySqlType::Bit(_) => "bit",
            MySqlType::Char(_) => "char",
            MySqlType::Varchar(_) => "varchar",
            MySqlType::Text(size) => ["tinytext", "text", "mediumtext", "longtext"][size as usize],
            MySqlType::Binary(_) => "binary",
            MySqlType::Varbinary(_) => "varbinary",
            MySqlType::Blob(size) => ["tinyblob", "blob", "mediumblob", "longblob"][size as usize],
            MySqlType::Enum(_) => "enum",
            MySqlType::Set(_) => "set",
            MySqlType::Date => "date",
            MySqlType::Time(_) => "time",
            MySqlType::DateTime(_) => "datetime",
            MySqlType::Timestamp(_) => "timestamp",
            MySqlType::Year => "year",
            MySqlType::Json => "json",
        }
    }
}

impl fmt::Display for MySqlType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        match self {
            MySqlType::Bool => f.write_str("(1)"),
            MySqlType::Decimal {
                precision, scale, ..
            } => write!(f, "({precision},{scale})"),
            MySqlType::Bit(count @ 1..)
            | MySqlType::Time(count @ 1..)
            | MySqlType::DateTime(count @ 1..)
            | MySqlType::Timestamp(count @ 1..) => write!(f, "({count})"),
            MySqlType::Char(length)
            | MySqlType::Varchar(length)
            | MySqlType::Binary(length)
            | MySqlType::Varbinary(length) => write!(f, "({length})"),
            MySqlType::Enum(labels) | MySqlType::Set(labels) => {
                let labels: Vec<String> = labels.iter().map(|of| mysql_string(of)).collect();
                write!(f, "({})", labels.join(","))
            }
            _ => Ok(()),
        }?;
        f.write_str(if self.is_unsigned() { " unsigned" } else { "" })
    }
}
