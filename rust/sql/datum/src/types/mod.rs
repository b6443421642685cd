//! Types and their modifiers.

pub(crate) mod custom;
pub(crate) mod enums;
pub(crate) mod interval_fields;
mod standard_domains;
pub(crate) mod user;

use std::fmt::{self, Display};

use crate::error::{Error, Result, SqlState};
use crate::identifier::quoted;
use custom::CustomType;
use enums::{ARRAY_OID_OFFSET, EnumType};
use interval_fields::IntervalFields;
use user::UserType;

/// A SQL type.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Type {
    /// A string literal or a parameter that has not been given a type yet.
    Unknown,
    /// `boolean`
    Bool,
    /// `smallint`
    Int2,
    /// `integer`
    Int4,
    /// `bigint`
    Int8,
    /// `real`
    Float4,
    /// `double precision`
    Float8,
    /// `numeric`
    Numeric,
    /// `text`
    Text,
    /// `character varying`
    Varchar,
    /// `character`, which is padded with spaces.
    Char,
    /// `bytea`
    Bytea,
    /// `date`
    Date,
    /// `time without time zone`
    Time,
    /// `timestamp without time zone`
    Timestamp,
    /// `timestamp with time zone`
    TimestampTz,
    /// `interval`
    Interval,
    /// `uuid`
    Uuid,
    /// `json`
    Json,
    /// `jsonb`
    Jsonb,
    /// `oid`, which identifies an object in the catalog.
    Oid,
    /// `name`, the catalog's type for names.
    Name,
    /// `"char"`, the catalog's type for one-letter codes.
    Letter,
    /// `regclass`: an OID that is shown as the name of its relation.
    RegClass,
    /// `regtype`: the same for a type.
    #[expect(clippy::enum_variant_names, reason = "it is the name of the type")]
    RegType,
    /// `regnamespace`: the same for a schema.
    RegNamespace,
    /// `regproc`: the same for a function.
    RegProc,
    /// `regprocedure`: the same for a function with the types of its arguments.
    RegProcedure,
    /// `regoper`: the same for an operator.
    RegOper,
    /// `regoperator`: the same for an operator with the types of its operands.
    RegOperator,
    /// `regcollation`: the same for a collation.
    RegCollation,
    /// `regrole`: the same for a role.
    RegRole,
    /// `regconfig`: the same for a configuration of text search.
    RegConfig,
    /// `regdictionary`: the same for a dictionary of text search.
    RegDictionary,
    /// `int2vector`, the catalog's list of column numbers.
    Int2Vector,
    /// `oidvector`: the same for OIDs.
    OidVector,
    /// An enum.
    Enum(&'static EnumType),
    /// A built-in type that has a table of operations.
    Custom(&'static CustomType),
    /// A domain, a composite type or a range type of `CREATE TYPE`.
    User(&'static UserType),
    /// An anonymous row.
    Record,
    /// An array of any number of dimensions. Its element type is not an array.
    Array(&'static Type),
}

/// The pattern for `regclass` and the types like it.
macro_rules! object_names {
    () => {
        Type::RegClass
            | Type::RegType
            | Type::RegNamespace
            | Type::RegProc
            | Type::RegProcedure
            | Type::RegOper
            | Type::RegOperator
            | Type::RegCollation
            | Type::RegRole
            | Type::RegConfig
            | Type::RegDictionary
    };
}
pub(crate) use object_names;

/// Where a cast may be applied. Each context allows the casts of those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Coercion {
    /// In any expression.
    Implicit,
    /// When a value is stored in a column.
    Assignment,
    /// Only when the statement asks for it.
    Explicit,
}

/// Overload resolution and `UNION` convert only within one category.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Category {
    Unknown,
    Bool,
    Number,
    String,
    Datetime,
    Timespan,
    Network,
    Range,
    Bits,
    Array,
    Pseudo,
    Other,
}

#[derive(Clone, Copy)]
struct Entry {
    ty: Type,
    /// The catalog name of the array type: the type's own name after an underscore.
    array_name: &'static str,
    sql_name: &'static str,
    oid: u32,
    array_oid: u32,
}

const fn entry(ty: Type, names: [&'static str; 2], oid: u32, array_oid: u32) -> Entry {
    Entry {
        ty,
        array_name: names[0],
        sql_name: names[1],
        oid,
        array_oid,
    }
}

#[rustfmt::skip]
static CATALOG: [Entry; 37] = [
    entry(Type::Unknown, ["_unknown", "unknown"], 705, 0),
    entry(Type::Bool, ["_bool", "boolean"], 16, 1000),
    entry(Type::Int2, ["_int2", "smallint"], 21, 1005),
    entry(Type::Int4, ["_int4", "integer"], 23, 1007),
    entry(Type::Int8, ["_int8", "bigint"], 20, 1016),
    entry(Type::Float4, ["_float4", "real"], 700, 1021),
    entry(Type::Float8, ["_float8", "double precision"], 701, 1022),
    entry(Type::Numeric, ["_numeric", "numeric"], 1700, 1231),
    entry(Type::Text, ["_text", "text"], 25, 1009),
    entry(Type::Varchar, ["_varchar", "character varying"], 1043, 1015),
    entry(Type::Char, ["_bpchar", "character"], 1042, 1014),
    entry(Type::Bytea, ["_bytea", "bytea"], 17, 1001),
    entry(Type::Date, ["_date", "date"], 1082, 1182),
    entry(Type::Time, ["_time", "time without time zone"], 1083, 1183),
    entry(Type::Timestamp, ["_timestamp", "timestamp without time zone"], 1114, 1115),
    entry(Type::TimestampTz, ["_timestamptz", "timestamp with time zone"], 1184, 1185),
    entry(Type::Interval, ["_interval", "interval"], 1186, 1187),
    entry(Type::Uuid, ["_uuid", "uuid"], 2950, 2951),
    entry(Type::Json, ["_json", "json"], 114, 199),
    entry(Type::Jsonb, ["_jsonb", "jsonb"], 3802, 3807),
    entry(Type::Oid, ["_oid", "oid"], 26, 1028),
    entry(Type::Name, ["_name", "name"], 19, 1003),
    entry(Type::Letter, ["_char", "\"char\""], 18, 1002),
    entry(Type::RegClass, ["_regclass", "regclass"], 2205, 2210),
    entry(Type::RegType, ["_regtype", "regtype"], 2206, 2211),
    entry(Type::RegNamespace, ["_regnamespace", "regnamespace"], 4089, 4090),
    entry(Type::RegProc, ["_regproc", "regproc"], 24, 1008),
    entry(Type::RegProcedure, ["_regprocedure", "regprocedure"], 2202, 2207),
    entry(Type::RegOper, ["_regoper", "regoper"], 2203, 2208),
    entry(Type::RegOperator, ["_regoperator", "regoperator"], 2204, 2209),
    entry(Type::RegCollation, ["_regcollation", "regcollation"], 4191, 4192),
    entry(Type::RegRole, ["_regrole", "regrole"], 4096, 4097),
    entry(Type::RegConfig, ["_regconfig", "regconfig"], 3734, 3735),
    entry(Type::RegDictionary, ["_regdictionary", "regdictionary"], 3769, 3770),
    entry(Type::Int2Vector, ["_int2vector", "int2vector"], 22, 1006),
    entry(Type::OidVector, ["_oidvector", "oidvector"], 30, 1013),
    entry(Type::Record, ["_record", "record"], 2249, 2287),
];

/// The entries of all types that are not defined by users.
fn entries() -> impl Iterator<Item = Entry> {
    CATALOG
        .iter()
        .copied()
        .chain(CustomType::all().map(|of| of.ty().entry()))
}

/// The same without the types of extensions.
fn standard_entries() -> impl Iterator<Item = Entry> {
    entries().filter(|e| e.ty.as_custom().is_none_or(|of| of.extension.is_none()))
}

impl Type {
    /// The type with this catalog name or alias, which must be in lower case.
    pub fn named(name: &str) -> Option<Type> {
        match name {
            "int" => Some(Type::Int4),
            "float" => Some(Type::Float8),
            "decimal" | "dec" => Some(Type::Numeric),
            "char" => Some(Type::Char),
            "char varying" => Some(Type::Varchar),
            _ if name.starts_with('_') => standard_entries()
                .find(|e| e.array_name == name)?
                .ty
                .array(),
            _ => standard_entries()
                .find(|e| &e.array_name[1..] == name || e.sql_name == name)
                .map(|e| e.ty),
        }
    }

    /// As [`Type::named`], but it also finds the types of extensions, and an array type with `[]`.
    pub fn named_anywhere(name: &str) -> Option<Type> {
        if let Some(element) = name.strip_suffix("[]") {
            return Type::named_anywhere(element)?.array();
        }
        Type::named(name).or_else(|| Type::of_extensions().find(|ty| ty.name() == name))
    }

    /// The extension that the type, or its element type, belongs to.
    pub fn extension(self) -> Option<&'static str> {
        self.scalar().as_custom()?.extension
    }

    /// The element type of an array type. Any other type gives itself.
    #[inline]
    pub fn scalar(self) -> Type {
        self.element().unwrap_or(self)
    }

    /// The entry of this type, or of its element.
    fn entry(self) -> Entry {
        match self.as_custom() {
            Some(of) => entry(of.ty(), [of.array_name, of.sql_name], of.oid, of.array_oid),
            None => *self.catalog_entry(),
        }
    }

    fn catalog_entry(self) -> &'static Entry {
        let scalar = self.scalar();
        CATALOG
            .iter()
            .find(|entry| entry.ty == scalar)
            .unwrap_or(&CATALOG[0])
    }

    /// The built-in types other than arrays.
    pub fn built_in() -> impl Iterator<Item = Type> {
        standard_entries().map(|entry| entry.ty)
    }

    /// The built-in type with this object identifier.
    pub fn with_oid(oid: u32) -> Option<Type> {
        let entry = entries().find(|e| e.oid == oid || e.array_oid == oid)?;
        if entry.oid == oid {
            Some(entry.ty)
        } else {
            entry.ty.array()
        }
    }

    /// The bytes of a value in PostgreSQL, as in `typlen`. It is negative if they vary.
    pub fn length(self) -> i16 {
        match self {
            Type::Bool | Type::Letter => 1,
            Type::Int2 => 2,
            Type::Int4 | Type::Float4 | Type::Date | Type::Enum(_) => 4,
            _ if self.is_oid() => 4,
            Type::Int8 | Type::Float8 | Type::Time | Type::Timestamp | Type::TimestampTz => 8,
            Type::Interval | Type::Uuid => 16,
            Type::Name => 64,
            Type::Custom(of) => of.length,
            Type::User(_) if self.base() != self => self.base().length(),
            Type::Unknown => -2,
            _ => -1,
        }
    }

    /// The enum that this type is, or is an array of.
    pub fn as_enum(self) -> Option<&'static EnumType> {
        match self.scalar() {
            Type::Enum(of) => Some(of),
            _ => None,
        }
    }

    /// The name in PostgreSQL's catalog, such as `int4` or `_int4`.
    pub fn name(self) -> &'static str {
        let array_name: &str = match self.scalar() {
            Type::Enum(of) => &of.array_name,
            Type::User(of) => &of.array_name,
            _ => self.entry().array_name,
        };
        &array_name[usize::from(self.element().is_none())..]
    }

    /// The object identifier in PostgreSQL's catalog.
    pub fn oid(self) -> u32 {
        match self {
            Type::Enum(of) => of.oid,
            Type::User(of) => of.oid,
            Type::Array(element) if element.is_defined() => {
                element.oid().wrapping_add(ARRAY_OID_OFFSET)
            }
            Type::Array(_) => self.entry().array_oid,
            _ => self.entry().oid,
        }
    }

    /// The type of arrays of this type. An array type gives itself, and `Unknown` has none.
    pub fn array(self) -> Option<Type> {
        match self.scalar() {
            Type::Enum(of) => Some(Type::Array(of.element.get_or_init(|| Type::Enum(of)))),
            Type::Custom(of) => of.array(),
            Type::User(of) => Some(Type::Array(of.element.get_or_init(|| Type::User(of)))),
            Type::Unknown => None,
            _ => Some(Type::Array(&self.catalog_entry().ty)),
        }
    }

    /// Whether this is `regclass` or a type like it. Only the catalog can make its values.
    #[inline]
    pub fn is_object_name(self) -> bool {
        matches!(self, object_names!())
    }

    /// The array type that a vector becomes where an array is needed. Any other type gives itself.
    pub fn vector_as_array(self) -> Type {
        match self {
            Type::Int2Vector => Type::Array(&Type::Int2),
            Type::OidVector => Type::Array(&Type::Oid),
            _ => self,
        }
    }

    /// Whether this is `int2vector` or `oidvector`.
    pub fn is_vector(self) -> bool {
        self.vector_as_array() != self
    }

    pub(crate) fn is_oid(self) -> bool {
        self == Type::Oid || self.is_object_name()
    }

    /// The element type, if this is an array type.
    #[inline]
    pub fn element(self) -> Option<Type> {
        match self {
            Type::Array(element) => Some(*element),
            _ => None,
        }
    }

    /// Whether this is `smallint`, `integer` or `bigint`.
    pub fn is_integer(self) -> bool {
        matches!(self, Type::Int2 | Type::Int4 | Type::Int8)
    }

    /// Whether values of this type can be compared, sorted and grouped.
    pub fn is_comparable(self) -> bool {
        match self.scalar() {
            Type::Custom(of) => of.is_comparable,
            ty @ Type::User(_) => ty
                .fields()
                .unwrap_or_default()
                .iter()
                .all(|field| field.ty.base().is_comparable()),
            ty => ty != Type::Json,
        }
    }

    /// Whether this is a type for text.
    pub fn is_string(self) -> bool {
        matches!(
            self,
            Type::Text | Type::Varchar | Type::Char | Type::Name | Type::Letter
        )
    }

    pub(crate) fn category(self) -> Category {
        match self {
            Type::Unknown => Category::Unknown,
            Type::Bool => Category::Bool,
            Type::Int2 | Type::Int4 | Type::Int8 | Type::Float4 | Type::Float8 | Type::Numeric => {
                Category::Number
            }
            Type::Oid | object_names!() => Category::Number,
            Type::Text | Type::Varchar | Type::Char | Type::Name | Type::Letter => Category::String,
            Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz => Category::Datetime,
            Type::Interval => Category::Timespan,
            Type::Custom(of) => of.category,
            Type::User(_) if self.is_user_range() => Category::Range,
            Type::User(_) | Type::Record | Type::Array(Type::Record) => Category::Pseudo,
            Type::Array(_) | Type::Int2Vector | Type::OidVector => Category::Array,
            Type::Bytea | Type::Uuid | Type::Json | Type::Jsonb | Type::Enum(_) => Category::Other,
        }
    }

    /// The letter of its category in `pg_type`.
    pub fn category_letter(self) -> &'static str {
        match (self, self.category()) {
            (Type::User(_), _) if self.base() != self => self.base().category_letter(),
            (Type::User(_), Category::Pseudo) => "C",
            (Type::Enum(_), _) => "E",
            (Type::Letter, _) => "Z",
            (_, Category::Unknown) => "X",
            (_, Category::Bool) => "B",
            (_, Category::Number) => "N",
            (_, Category::String) => "S",
            (_, Category::Datetime) => "D",
            (_, Category::Timespan) => "T",
            (_, Category::Network) => "I",
            (_, Category::Bits) => "V",
            (_, Category::Range) => "R",
            (_, Category::Array) => "A",
            (_, Category::Pseudo) => "P",
            (_, Category::Other) => "U",
        }
    }

    /// Whether this type wins a tie within its category.
    pub fn is_preferred(self) -> bool {
        matches!(
            self,
            Type::Bool
                | Type::Float8
                | Type::Text
                | Type::TimestampTz
                | Type::Interval
                | Type::Custom(CustomType {
                    is_preferred: true,
                    ..
                })
        )
    }

    /// Whether this integer type can hold `value`.
    #[inline]
    pub(crate) fn holds(self, value: i64) -> bool {
        match self {
            Type::Int2 => i16::try_from(value).is_ok(),
            Type::Int4 => i32::try_from(value).is_ok(),
            Type::Oid => u32::try_from(value).is_ok(),
            _ => true,
        }
    }
}

impl Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A stored text has no other way to name such a domain.
        if self.is_standard_domain() {
            f.write_str("information_schema.")?;
        }
        match self.is_defined() {
            true => f.write_str(&quoted(self.scalar().name()))?,
            false => f.write_str(self.entry().sql_name)?,
        }
        f.write_str(if self.element().is_some() { "[]" } else { "" })
    }
}

/// What stands in parentheses after a type's name.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Modifier {
    /// The type is not restricted.
    #[default]
    None,
    /// The number of characters of `character` or `character varying`.
    Length(u32),
    /// The length of `bit` or `bit varying`.
    Bits(u32),
    /// The dimensions of a vector.
    Dimensions(u32),
    /// The digits of `numeric`.
    Numeric {
        /// The number of significant digits.
        precision: u16,
        /// The number of digits after the decimal point.
        scale: i16,
    },
    /// The number of fractional digits of a second.
    Precision(u8),
    /// The fields of an interval, and the fractional digits of its seconds.
    Fields(IntervalFields, Option<u8>),
}

impl Modifier {
    /// The modifier as the catalog has it, in `atttypmod`.
    pub fn code(self) -> i32 {
        match self {
            Modifier::None => -1,
            Modifier::Bits(length) | Modifier::Dimensions(length) => length.cast_signed(),
            Modifier::Length(length) => length.cast_signed() + 4,
            Modifier::Numeric { precision, scale } => {
                (i32::from(precision) << 16 | i32::from(scale) & 0x7ff) + 4
            }
            Modifier::Precision(digits) => digits.into(),
            Modifier::Fields(fields, digits) => {
                (fields.bits() as i32) << 16 | digits.map_or(0xffff, i32::from)
            }
        }
    }

    /// The reverse of [`Modifier::code`]. A code that the type cannot have stands for no modifier.
    pub fn from_code(ty: Type, code: i64) -> Modifier {
        let arguments = match ty.scalar() {
            _ if code == -1 => return Modifier::None,
            Type::Varchar | Type::Char => vec![code - 4],
            Type::Numeric => vec![(code - 4) >> 16, (((code - 4) & 0x7ff) ^ 0x400) - 0x400],
            Type::Interval if code > 0xffff => vec![code >> 16, code & 0xffff],
            _ => vec![code],
        };
        Modifier::new(ty, &arguments).unwrap_or_default()
    }

    /// Validates the arguments of a type's name. An array type takes those of its element.
    pub fn new(ty: Type, arguments: &[i64]) -> Result<Modifier> {
        let ty = ty.scalar();
        let within = |what: &str, value: i64, min: i64, max: i64| {
            if (min..=max).contains(&value) {
                return Ok(value);
            }
            Err(Error::invalid_parameter(format!(
                "{what} {value} of type {ty} must be between {min} and {max}"
            )))
        };
        let has_seconds = matches!(
            ty,
            Type::Time
                | Type::Timestamp
                | Type::TimestampTz
                | Type::Interval
                | Type::Custom(CustomType {
                    category: Category::Datetime,
                    ..
                })
        );
        match (ty, arguments) {
            (_, []) => Ok(Modifier::None),
            (
                Type::Custom(CustomType {
                    embedding: Some(element),
                    ..
                }),
                _,
            ) => match arguments {
                &[count] => Ok(Modifier::Dimensions(within(
                    "dimensions",
                    count,
                    1,
                    element.dimensions_max() as i64,
                )? as u32)),
                _ => Err(Error::invalid_parameter("invalid type modifier")),
            },
            (_, &[length]) if ty.category() == Category::Bits => {
                Ok(Modifier::Bits(within("length", length, 1, 80 << 20)? as u32))
            }
            (Type::Varchar | Type::Char, &[length]) => {
                Ok(Modifier::Length(
                    within("length", length, 1, 10 << 20)? as u32
                ))
            }
            (Type::Numeric, &[precision] | &[precision, _]) => Ok(Modifier::Numeric {
                precision: within("precision", precision, 1, 1000)? as u16,
                scale: within("scale", arguments.get(1).copied().unwrap_or(0), -1000, 1000)? as i16,
            }),
            // The bits of the fields come first, and 0xffff stands for all digits.
            (Type::Interval, &[bits, digits]) => match IntervalFields::with_bits(bits) {
                Some(fields) if fields == IntervalFields::default() => Modifier::new(ty, &[digits]),
                Some(fields) => Ok(Modifier::Fields(
                    fields,
                    (digits != 0xffff).then_some(digits.clamp(0, 6) as u8),
                )),
                None => Err(Error::invalid_parameter("invalid type modifier")),
            },
            (_, &[digits]) if has_seconds => {
                Ok(Modifier::Precision(
                    within("precision", digits.min(6), 0, 6)? as u8,
                ))
            }
            _ if has_seconds || matches!(ty, Type::Varchar | Type::Char | Type::Numeric) => {
                Err(Error::invalid_parameter("invalid type modifier"))
            }
            _ => Err(SqlState::SYNTAX_ERROR.error(format!(
                "type modifier is not allowed for type \"{}\"",
                ty.name()
            ))),
        }
    }
}

/// The SQL name of a type with its modifier, such as `character varying(10)`.
pub fn format_type(ty: Type, modifier: Modifier) -> String {
    let mut name = ty.to_string();
    let arguments = match modifier {
        // A bare `character` would mean `character(1)`.
        Modifier::None if ty.entry().ty == Type::Char => {
            return name.replace("character", "bpchar");
        }
        Modifier::None if ty.entry().sql_name == "bit" => return name.replace("bit", "\"bit\""),
        Modifier::None => return name,
        Modifier::Length(length) | Modifier::Bits(length) | Modifier::Dimensions(length) => {
            format!("({length})")
        }
        Modifier::Numeric { precision, scale } => format!("({precision},{scale})"),
        Modifier::Precision(digits) => format!("({digits})"),
        Modifier::Fields(fields, None) => format!(" {}", fields.name()),
        Modifier::Fields(fields, Some(digits)) => format!(" {}({digits})", fields.name()),
    };
    let at = name.find(" with").or(name.find('[')).unwrap_or(name.len());
    name.insert_str(at, &arguments);
    name
}
