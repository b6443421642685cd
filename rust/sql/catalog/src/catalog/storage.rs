//! Which type of the engine stores each SQL type.

use aurora_datum::{
    EnumType, Error, IntervalFields, Modifier, Result, SqlState, Type, format_type,
};
use aurora_page::DataType;

use super::user_types::StoredType;

/// The engine's type for a SQL type. What the engine has no type for is stored in PostgreSQL's text form.
pub(super) fn stored_type(ty: Type, modifier: Modifier) -> Result<DataType> {
    Ok(match ty {
        Type::Bool => DataType::Bool,
        Type::Int2 => DataType::Int16,
        Type::Int4 => DataType::Int32,
        Type::Int8 | Type::Oid => DataType::Int64,
        Type::Float4 => DataType::Float32,
        Type::Float8 => DataType::Float64,
        Type::Numeric => decimal_type(modifier).unwrap_or(DataType::Text),
        Type::Bytea => DataType::Bytes,
        _ if ty.embedding().is_some() => DataType::Bytes,
        Type::Date => DataType::Date,
        Type::Time => DataType::Time,
        Type::Timestamp => DataType::Timestamp { zoned: false },
        Type::TimestampTz => DataType::Timestamp { zoned: true },
        Type::Uuid => DataType::Uuid,
        Type::Json | Type::Jsonb => DataType::Json,
        Type::Unknown | Type::Record | Type::Array(Type::Record) => {
            let message = format!("a column cannot have type {ty}; cast it to another type");
            return Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, message));
        }
        _ => DataType::Text,
    })
}

fn decimal_type(modifier: Modifier) -> Option<DataType> {
    let Modifier::Numeric { precision, scale } = modifier else {
        return None;
    };
    let (precision, scale) = (precision.try_into().ok()?, scale.try_into().ok()?);
    Some(DataType::Decimal { precision, scale }).filter(|decimal| decimal.is_valid())
}

/// The SQL type of a column that declares none.
pub(super) fn implied_type(stored: DataType) -> (Type, Modifier) {
    let ty = match stored {
        DataType::Bool => Type::Bool,
        DataType::Int8 | DataType::Int16 => Type::Int2,
        DataType::Int32 => Type::Int4,
        DataType::Int64 => Type::Int8,
        DataType::Float32 => Type::Float4,
        DataType::Float64 => Type::Float8,
        DataType::Decimal { precision, scale } => {
            let (precision, scale) = (precision.into(), scale.into());
            return (Type::Numeric, Modifier::Numeric { precision, scale });
        }
        DataType::Date => Type::Date,
        DataType::Time => Type::Time,
        DataType::Timestamp { zoned: false } => Type::Timestamp,
        DataType::Timestamp { zoned: true } => Type::TimestampTz,
        DataType::Text => Type::Text,
        DataType::Bytes => Type::Bytea,
        DataType::Uuid => Type::Uuid,
        DataType::Json => Type::Jsonb,
    };
    (ty, Modifier::None)
}

/// The text that stands for a column's type. That of an enum has its labels, so that a table can be read by itself.
pub fn type_declaration(ty: Type, modifier: Modifier) -> String {
    match ty.as_enum() {
        Some(of) => serde_json::json!([
            of.oid,
            of.name,
            Vec::from_iter(of.texts()),
            ty.element().is_some()
        ])
        .to_string(),
        None if ty.is_defined() => serde_json::json!(StoredType::of(ty, modifier)).to_string(),
        None => format_type(ty, modifier),
    }
}

/// The reverse of [`type_declaration`].
pub fn declared_type(text: &str) -> Option<(Type, Modifier)> {
    if text.starts_with('{') {
        return serde_json::from_str::<StoredType>(text).ok()?.read();
    }
    if text.starts_with('[') {
        let (oid, name, labels, is_array): (u32, String, Vec<String>, bool) =
            serde_json::from_str(text).ok()?;
        let ty = Type::Enum(EnumType::intern(oid, &name, &labels));
        return Some((if is_array { ty.array()? } else { ty }, Modifier::None));
    }
    let element = text.trim_end_matches("[]");
    let (name, arguments) = match element.split_once('(') {
        Some((before, rest)) => {
            let (arguments, after) = rest.split_once(')')?;
            let arguments = arguments.split(',').map(|number| number.parse().ok());
            ([before, after].concat(), arguments.collect::<Option<_>>()?)
        }
        None => (element.to_owned(), Vec::new()),
    };
    let (name, arguments): (&str, Vec<i64>) = match name
        .strip_prefix("interval ")
        .and_then(IntervalFields::named)
    {
        Some(fields) => (
            "interval",
            [fields.bits()]
                .into_iter()
                .chain(arguments)
                .chain([0xffff])
                .take(2)
                .collect(),
        ),
        None => (&name, arguments),
    };
    let ty = Type::named_anywhere(name).or_else(|| Type::named(name.trim_matches('"')))?;
    let ty = if element == text { ty } else { ty.array()? };
    Some((ty, Modifier::new(ty, &arguments).ok()?))
}
