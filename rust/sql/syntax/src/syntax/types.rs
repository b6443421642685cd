//! Names of types.

use aurora_datum::custom::{BIT, TIMETZ, VARBIT};
use aurora_datum::{Error, Extension, IntervalFields, Modifier, Result, SqlState, Type};
use sqlparser::ast::{
    self, ArrayElemTypeDef, CharacterLength, DataType, ExactNumberInfo, TimezoneInfo,
};

use super::names::name_parts;

/// PostgreSQL's types that are not supported, as opposed to names that are no type at all.
const REFUSED: &str = "box cid circle gtsvector line lseg path pg_brin_bloom_summary pg_brin_minmax_multi_summary \
    pg_dependencies pg_mcv_list pg_ndistinct pg_node_tree pg_snapshot point polygon txid_snapshot xml";

/// Finds a type that is not built in, by the parts of its name.
type Defined<'a> = &'a dyn Fn(&[String]) -> Result<Option<Type>>;

/// Finds any type whose name is no keyword.
type Named<'a> = &'a dyn Fn(&[String]) -> Result<Type>;

/// The type that a name stands for, and its modifier.
pub fn type_of(data_type: &DataType, defined: Defined<'_>) -> Result<(Type, Modifier)> {
    type_in_view(data_type, &|_| false, defined)
}

/// The same in a view. A name that it has recorded keeps its meaning, even if a later release has such a built-in type.
pub fn type_in_view(
    data_type: &DataType,
    is_recorded: &dyn Fn(&[String]) -> bool,
    defined: Defined<'_>,
) -> Result<(Type, Modifier)> {
    let named = |parts: &[String]| named_type(parts, is_recorded(parts), defined);
    let (mut element, mut is_array) = (data_type, false);
    while let DataType::Array(
        ArrayElemTypeDef::SquareBracket(inner, _) | ArrayElemTypeDef::Qualified(inner, _),
    ) = element
    {
        (element, is_array) = (inner, true);
    }
    let (mut ty, arguments) = scalar_type(element, &named)?;
    if is_array {
        if ty.as_domain().is_some() && ty.base().element().is_some() {
            return Err(Error::unsupported("an array of a domain over an array"));
        }
        ty = ty.array().ok_or_else(|| undefined(&format!("{ty}[]")))?;
    }
    Ok((ty, Modifier::new(ty, &arguments)?))
}

fn scalar_type(data_type: &DataType, named: Named<'_>) -> Result<(Type, Vec<i64>)> {
    use DataType as D;
    let ty = match data_type {
        D::Bool | D::Boolean => Type::Bool,
        D::SmallInt(None) | D::Int2(None) => Type::Int2,
        D::Int(None) | D::Integer(None) | D::Int4(None) => Type::Int4,
        D::BigInt(None) | D::Int8(None) => Type::Int8,
        D::Real | D::Float4 | D::Float(ExactNumberInfo::Precision(1..=24)) => Type::Float4,
        D::DoublePrecision
        | D::Float8
        | D::Float(ExactNumberInfo::None | ExactNumberInfo::Precision(25..=53)) => Type::Float8,
        D::Float(ExactNumberInfo::Precision(_)) => {
            let message = "the precision of type float must be between 1 and 53";
            return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message));
        }
        D::Text => Type::Text,
        D::Bytea => Type::Bytea,
        D::Date => Type::Date,
        D::Uuid => Type::Uuid,
        D::JSON => Type::Json,
        D::JSONB => Type::Jsonb,
        _ => return type_with_arguments(data_type, named),
    };
    Ok((ty, Vec::new()))
}

fn type_with_arguments(data_type: &DataType, named: Named<'_>) -> Result<(Type, Vec<i64>)> {
    use DataType as D;
    use TimezoneInfo::{Tz, WithTimeZone};
    let number = |number: &u64| i64::try_from(*number).unwrap_or(i64::MAX);
    let optional = |digits: &Option<u64>| digits.iter().map(number).collect();
    let length = |length: &Option<CharacterLength>, default: &[i64]| match length {
        None => Ok(default.to_vec()),
        Some(CharacterLength::IntegerLength { length, unit: None }) => Ok(vec![number(length)]),
        Some(_) => Err(invalid(data_type)),
    };
    Ok(match data_type {
        D::Numeric(digits) | D::Decimal(digits) | D::Dec(digits) => match digits {
            ExactNumberInfo::None => (Type::Numeric, Vec::new()),
            ExactNumberInfo::Precision(precision) => (Type::Numeric, vec![number(precision)]),
            ExactNumberInfo::PrecisionAndScale(precision, scale) => {
                (Type::Numeric, vec![number(precision), *scale])
            }
        },
        D::Char(chars) | D::Character(chars) => (Type::Char, length(chars, &[1])?),
        D::Varchar(chars) | D::CharVarying(chars) | D::CharacterVarying(chars) => {
            (Type::Varchar, length(chars, &[])?)
        }
        D::Time(digits, Tz | WithTimeZone) => (TIMETZ.ty(), optional(digits)),
        D::Time(digits, _) => (Type::Time, optional(digits)),
        D::Timestamp(digits, Tz | WithTimeZone) => (Type::TimestampTz, optional(digits)),
        D::Timestamp(digits, _) => (Type::Timestamp, optional(digits)),
        D::Interval {
            fields: None,
            precision,
        } => (Type::Interval, optional(precision)),
        D::Interval {
            fields: Some(fields),
            precision,
        } => {
            let fields =
                IntervalFields::named(&fields.to_string()).ok_or_else(|| invalid(data_type))?;
            (
                Type::Interval,
                vec![fields.bits(), precision.as_ref().map_or(0xffff, number)],
            )
        }
        D::Custom(name, arguments) => {
            let argument = |argument: &ast::TypeModifier| match argument {
                ast::TypeModifier::Number(digits, _) => {
                    digits.parse().map_err(|_| invalid(data_type))
                }
                _ => Err(invalid(data_type)),
            };
            (
                named(&name_parts(name)?)?,
                arguments.iter().map(argument).collect::<Result<_>>()?,
            )
        }
        D::Bit(bits) => (BIT.ty(), vec![bits.as_ref().map_or(1, number)]),
        D::BitVarying(bits) | D::VarBit(bits) => (VARBIT.ty(), optional(bits)),
        D::Collate(..) => return Err(Error::unsupported("COLLATE on a type")),
        D::Int(_)
        | D::Integer(_)
        | D::SmallInt(_)
        | D::BigInt(_)
        | D::Float(_)
        | D::Unspecified => {
            return Err(invalid(data_type));
        }
        // The parser knows the types of other dialects, whose names are free here.
        _ => (
            named(&[data_type.to_string().to_ascii_lowercase()])?,
            Vec::new(),
        ),
    })
}

fn named_type(parts: &[String], is_recorded: bool, defined: Defined<'_>) -> Result<Type> {
    let built_in = match parts {
        _ if is_recorded => None,
        [name] => Some(name),
        [schema, name] if schema == "pg_catalog" => Some(name),
        [schema, name] if schema == "information_schema" => {
            let found = Type::standard_domains().find(|ty| ty.name() == name);
            if let Some(domain) = found {
                return Ok(domain);
            }
            None
        }
        _ => None,
    };
    let named = |name: &String| match name.as_str() {
        // In quotes, "char" is not `character`.
        "char" => Some(Type::Letter),
        // The catalog's access lists are arrays of text.
        "aclitem" => Some(Type::Text),
        _ => Type::named(name),
    };
    match built_in.and_then(named) {
        Some(ty) => Ok(ty),
        None => defined(parts)?.ok_or_else(|| undefined(built_in.unwrap_or(&parts.join(".")))),
    }
}

fn undefined(name: &str) -> Error {
    if REFUSED.split(' ').any(|refused| refused == name) {
        return Error::unsupported(format!("type {name}"));
    }
    let error = Error::new(
        SqlState::UNDEFINED_OBJECT,
        format!("type \"{name}\" does not exist"),
    );
    match Extension::type_of(name).and_then(|ty| ty.extension()) {
        Some(extension) => error.with_hint(format!(
            "run CREATE EXTENSION \"{extension}\", or name the schema that has it"
        )),
        None => error,
    }
}

fn invalid(data_type: &DataType) -> Error {
    Error::new(
        SqlState::SYNTAX_ERROR,
        format!("invalid type name \"{data_type}\""),
    )
}
