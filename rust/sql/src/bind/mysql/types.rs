//! The classes of values, and the conversions between them.

use aurora_datum::{
    Body, Context, Datum, EnumType, Error, Function, Result, SqlState, Type, Volatility,
    mysql_function,
};

use super::fault;
use crate::bind::coerce::folded;
use crate::bind::function::resolve;
use crate::bind::wrong_width;
use crate::catalog::SqlColumn;
use crate::catalog::mysql::{IntSize, MySqlType};
use crate::plan::{Comparison, Expr, ExprKind, FieldType, Firmness, Shape};

/// The most digits after the point of a decimal, and of a second.
pub(super) const SCALE_MAX: u8 = 30;
pub(super) const FRACTION_MAX: u8 = 6;

/// A `BIGINT` holds any number with so many digits.
pub(super) const INTEGER_DIGITS: u8 = 18;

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

    fn ty(self) -> Type {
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
        MySqlType::Char(_) | MySqlType::Binary(_) | MySqlType::Enum(_) => FieldType::String,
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
        is_exact: !column.collation().ignores_case(),
        firmness: Firmness::Column,
        scale: ty.fraction_digits(),
        is_long: matches!(ty, MySqlType::Decimal { precision, scale, .. } if precision - scale > INTEGER_DIGITS),
        ..Shape::default()
    };
    match &ty {
        MySqlType::Decimal { scale, .. } if column.is_native() => shape.scale = Some(*scale),
        MySqlType::Bit(bits) => shape.bit_bytes = bits.div_ceil(8),
        MySqlType::Enum(labels) => shape.labels = Some(EnumType::intern(0, "enum", labels)),
        _ => {}
    }
    shape
}

/// In `information_schema`, the names of databases and tables compare exactly.
pub fn catalog_shape(column: &str) -> Shape {
    Shape {
        is_exact: ["_SCHEMA", "SCHEMA_NAME", "TABLE_NAME"]
            .iter()
            .any(|end| column.ends_with(end)),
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
    value.with_shape(Shape {
        scale,
        ..Shape::default()
    })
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

/// Whether a text ends in an offset from UTC. As a date and time, it then depends on the session's time zone.
fn has_offset(value: &Datum) -> bool {
    matches!(value, Datum::Text(text) if matches!(text.as_bytes(), [_, .., b'+' | b'-', _, _, b':', _, _]))
}

/// A call with arguments of the right types. With constants it gives a constant, unless it fails or warns.
pub(super) fn apply(function: &'static Function, arguments: Vec<Expr>, ty: Type) -> Expr {
    let constant = |argument: &Expr| match &argument.kind {
        ExprKind::Constant(value) if !has_offset(value) => Some(value.clone()),
        _ => None,
    };
    if let (Body::Scalar(body), Volatility::Immutable) = (function.body, function.volatility)
        && let Some(values) = arguments.iter().map(constant).collect::<Option<Vec<_>>>()
    {
        if function.strict && values.iter().any(Datum::is_null) {
            return Expr::null(ty);
        }
        if let Ok(value) = body(&Context::default(), &values) {
            return Expr::constant(value, ty);
        }
    }
    Expr::new(ExprKind::Call(function, arguments), ty)
}

pub(super) fn wrong_count<T>(name: &str) -> Result<T> {
    let message = format!(
        "wrong number of arguments for the function {}",
        name.trim_start_matches('_')
    );
    fault(SqlState::UNDEFINED_FUNCTION, 1582, message)
}

/// One of MySQL's functions, its arguments converted, and the type of its result. That is the first argument's, unless it is
/// declared.
pub(super) fn signature(
    name: &str,
    arguments: Vec<Expr>,
) -> Result<(&'static Function, Vec<Expr>, Type)> {
    let function = mysql_function(name)
        .ok_or_else(|| Error::unsupported(format_args!("the function {name}")))?;
    if !function.takes(arguments.len()) {
        return wrong_count(name);
    }
    let convert = |(index, argument)| match function.parameter_type(index) {
        Some(ty) => converted_to(argument, ty),
        None => plain(argument),
    };
    let arguments = arguments
        .into_iter()
        .enumerate()
        .map(convert)
        .collect::<Result<Vec<_>>>()?;
    let ty = function
        .fixed_result()
        .or(arguments.first().map(|first| first.ty));
    Ok((function, arguments, ty.unwrap_or(Type::Text)))
}

/// Calls one of MySQL's functions.
pub(super) fn call(name: &str, arguments: impl Into<Vec<Expr>>) -> Result<Expr> {
    let (function, arguments, ty) = signature(name, arguments.into())?;
    Ok(apply(function, arguments, ty))
}

/// Calls a function or an operator that means the same in PostgreSQL, so that the storage nodes can evaluate it.
pub(super) fn shared_call(name: &str, arguments: impl Into<Vec<Expr>>) -> Result<Expr> {
    let arguments = arguments.into();
    let resolved = resolve(name, &arguments)?;
    Ok(apply(resolved.function, arguments, resolved.result))
}

/// PostgreSQL's cast.
pub(super) fn cast(value: Expr, to: Type) -> Expr {
    let shape = value.shape;
    match (value.ty, to) {
        (from, to) if from == to => value,
        // These have one representation. The type of a cast decides what it does.
        (Type::Int2 | Type::Int4 | Type::Oid, Type::Int8)
        | (Type::Varchar, Type::Text)
        | (Type::Text, Type::Varchar)
            if !matches!(value.kind, ExprKind::Cast(_)) =>
        {
            Expr { ty: to, ..value }
        }
        _ => folded(ExprKind::Cast(Box::new(value)), to).with_shape(shape),
    }
}

/// A value in the type of its class. A boolean and a `FLOAT` stay as they are.
pub(super) fn plain(value: Expr) -> Result<Expr> {
    match value.ty {
        Type::Record => wrong_width("an operand must have one column"),
        Type::Unknown => Ok(null()),
        Type::Bool | Type::Float4 => Ok(value),
        _ => {
            let ty = Class::of(&value).ty();
            Ok(cast(value, ty))
        }
    }
}

/// A decimal with the digits that it shows.
pub fn rounded(value: Expr) -> Result<Expr> {
    match value.shape {
        _ if value.ty == Type::Record => plain(value),
        Shape {
            is_unrounded: true,
            scale: Some(scale),
            ..
        } => {
            let digits = Expr::constant(Datum::Int(scale.into()), Type::Int4);
            Ok(scaled(shared_call("round", [value, digits])?, Some(scale)))
        }
        _ => Ok(value),
    }
}

/// A value in the class in which arithmetic sees it.
pub(super) fn number(value: Expr) -> Result<Expr> {
    let (scale, value) = (scale_of(&value), plain(value)?);
    if let Some(labels) = value.shape.labels {
        let position = cast(cast(value, Type::Enum(labels)), Type::Int8);
        return Ok(scaled(cast(position, Type::Float8), None));
    }
    Ok(match Class::of(&value) {
        Class::Int if value.ty == Type::Bool => cast(cast(value, Type::Int4), Type::Int8),
        Class::Double => cast(value, Type::Float8),
        Class::Int | Class::Wide | Class::Decimal => value,
        Class::Bytes if value.shape.is_bits => wide(call("_bits_of", [value])?),
        Class::Date | Class::DateTime | Class::Time if scale == Some(0) => {
            call("_integer", [value])?
        }
        Class::DateTime | Class::Time => call("_decimal", [value])?.with_shape(Shape {
            scale,
            is_unrounded: true,
            ..Shape::default()
        }),
        _ => call("_double", [value])?,
    })
}

/// Whether a value is text, or something else that is read as a number from its text.
pub(super) fn is_read_as_number(value: &Expr) -> bool {
    Class::of(value) >= Class::Json && value.shape.labels.is_none() && !value.shape.is_bits
}

pub(super) fn converted(value: Expr, to: Class) -> Result<Expr> {
    let value = plain(value)?;
    let (from, scale) = (Class::of(&value), scale_of(&value));
    Ok(match (from, to) {
        (_, Class::Null) => value,
        (Class::Null, _) => scaled(Expr::null(to.ty()), Some(0)),
        (Class::Int, Class::Int) | (Class::Double, Class::Double) => number(value)?,
        _ if from == to => value,
        (_, Class::Int | Class::Wide | Class::Decimal | Class::Double) => {
            let value = if is_read_as_number(&value) {
                value
            } else {
                number(value)?
            };
            let is_unrounded = value.shape.is_unrounded;
            let value = match (Class::of(&value), to) {
                (Class::Int, _)
                | (Class::Wide | Class::Decimal, Class::Wide | Class::Decimal | Class::Double) => {
                    cast(value, to.ty())
                }
                (_, Class::Int) => call("_integer", [value])?,
                (_, Class::Double) => call("_double", [value])?,
                _ => call("_decimal", [value])?,
            };
            let scale = scale.filter(|_| to == Class::Decimal);
            value.with_shape(Shape {
                scale,
                is_unrounded: is_unrounded && scale.is_some(),
                ..Shape::default()
            })
        }
        (Class::Date, Class::DateTime) => scaled(cast(value, Type::Timestamp), scale),
        (Class::DateTime, Class::Date) => scaled(cast(value, Type::Date), None),
        (Class::Time, Class::DateTime) => scaled(call("_today_at", [value])?, scale),
        (Class::Time, Class::Date) => call("_date", [call("_today_at", [value])?])?,
        (_, Class::Date) => call("_date", [value])?,
        (_, Class::DateTime | Class::Time) => {
            let digits = fraction_digits(&value);
            scaled(
                call(
                    if to == Class::Time {
                        "_time"
                    } else {
                        "_datetime"
                    },
                    [value],
                )?,
                Some(digits),
            )
        }
        (_, Class::Json) => call("_json_scalar", [rounded(value)?])?,
        (_, Class::Bytes) if value.shape.bit_bytes > 0 => {
            let count = integer(value.shape.bit_bytes);
            call("_bytes_of", [value, count])?
        }
        (_, Class::Bytes) => call("_bytes", [value])?,
        (Class::Bytes, Class::Text) => call("_utf8", [value])?,
        (_, Class::Text) => {
            let text = call("_text", [rounded(value)?, integer(scale.unwrap_or(0))])?;
            text.with_shape(Shape {
                is_exact: from == Class::Json,
                firmness: firmness_of_text(from),
                ..Shape::default()
            })
        }
    })
}

fn firmness_of_text(from: Class) -> Firmness {
    if from == Class::Json {
        Firmness::Column
    } else {
        Firmness::Literal
    }
}

/// The digits of a second's fraction that a value has as a time.
pub(super) fn fraction_digits(value: &Expr) -> u8 {
    let digits = match &value.kind {
        ExprKind::Constant(Datum::Text(text)) if text.contains(':') || !text.contains('-') => {
            let fraction = text.rsplit_once('.').map_or("", |(_, fraction)| fraction);
            Some(
                fraction
                    .bytes()
                    .take(FRACTION_MAX.into())
                    .take_while(u8::is_ascii_digit)
                    .count() as u8,
            )
        }
        ExprKind::Constant(Datum::Text(_)) => Some(0),
        _ => scale_of(value),
    };
    digits.unwrap_or(FRACTION_MAX).min(FRACTION_MAX)
}

/// Converts a value for a parameter or a clause of a type. `json` takes any value as JSON, and `jsonb` a document.
pub fn converted_to(value: Expr, ty: Type) -> Result<Expr> {
    match (ty, Class::of(&value)) {
        (Type::Bool, _) if value.ty == Type::Bool => Ok(value),
        (Type::Bool, _) => compare_with_zero(number(value)?),
        (Type::Json, _) => call("_json_value", [rounded(value)?]),
        (Type::Jsonb, Class::Text) => call("_json", [value]),
        (Type::Jsonb, Class::Null | Class::Json) => converted(value, Class::Json),
        (Type::Jsonb, Class::Bytes) => fault(
            SqlState::DATATYPE_MISMATCH,
            3144,
            "a binary string is no JSON document",
        ),
        (Type::Jsonb, _) => fault(
            SqlState::DATATYPE_MISMATCH,
            3146,
            "a JSON document must be a string or of type JSON",
        ),
        (Type::TimestampTz, _) if value.ty == ty => Ok(value),
        (Type::TimestampTz, _) => Ok(cast(converted(value, Class::DateTime)?, ty)),
        _ => converted(value, Class::of(&Expr::null(ty))),
    }
}

fn compare_with_zero(number: Expr) -> Result<Expr> {
    let zero = Box::new(converted(integer(0), Class::of(&number))?);
    Ok(folded(
        ExprKind::Compare(Comparison::Ne, Box::new(number), zero),
        Type::Bool,
    ))
}

/// The collation of a text that is made of these values.
pub(super) fn collation_of<'e>(values: impl IntoIterator<Item = &'e Expr>) -> Shape {
    let of_text = |value: &Expr| match Class::of(value) {
        Class::Text => Some((value.shape.firmness, value.shape.is_exact)),
        Class::Json => Some((Firmness::Column, true)),
        _ => None,
    };
    let (firmness, is_exact) = values
        .into_iter()
        .filter_map(of_text)
        .max()
        .unwrap_or_default();
    Shape {
        is_exact,
        firmness,
        ..Shape::default()
    }
}

/// The type of a column that holds any of these values.
pub fn column_type(values: &[Expr]) -> Result<(Type, Shape)> {
    if let Some(row) = values.iter().find(|value| value.ty == Type::Record) {
        plain(row.clone())?;
    }
    let known: Vec<&Expr> = values
        .iter()
        .filter(|value| Class::of(value) != Class::Null)
        .collect();
    let Some(first) = known.first() else {
        return Ok((Type::Text, null().shape));
    };
    let is_unsigned = known
        .iter()
        .all(|value| value.shape.is_unsigned || is_natural(value));
    let class = known
        .iter()
        .map(|value| Class::of(value))
        .fold(Class::of(first), |one, other| match one.max(other) {
            Class::Wide if !is_unsigned => Class::Decimal,
            wider if one == other || wider.is_number() || wider == Class::Bytes => wider,
            _ if one.is_temporal() && other.is_temporal() => Class::DateTime,
            _ => Class::Text,
        });
    let field = first.shape.field.filter(|_| {
        known
            .iter()
            .all(|value| value.shape.field == first.shape.field)
    });
    let mut shape = Shape {
        field: field.filter(|field| *field != FieldType::Bit),
        ..collation_of(values)
    };
    match class {
        Class::Int => {
            shape.is_unsigned = is_unsigned && known.iter().any(|value| value.shape.is_unsigned)
        }
        Class::Wide => shape = wide(null()).shape,
        Class::Decimal | Class::DateTime | Class::Time => {
            shape.field = field.filter(|_| class != Class::Decimal);
            shape.scale = known
                .iter()
                .try_fold(0, |scale, value| Some(scale_of(value)?.max(scale)));
        }
        _ => {}
    }
    let all_are = |ty| known.iter().all(|value| value.ty == ty).then_some(ty);
    Ok((
        all_are(Type::Float4)
            .or(all_are(Type::Bool))
            .unwrap_or(class.ty()),
        shape,
    ))
}

fn is_natural(value: &Expr) -> bool {
    matches!(value.kind, ExprKind::Constant(Datum::Int(0..)))
}

/// Converts a value to the type and the shape of another.
pub fn conformed(value: Expr, model: &Expr) -> Result<Expr> {
    let value = match model.ty {
        Type::Bool => converted_to(value, Type::Bool)?,
        _ if value.ty == Type::Float4 && model.ty == Type::Float4 => value,
        _ => cast(converted(value, Class::of(model))?, model.ty),
    };
    let is_decimal = Class::of(model) == Class::Decimal;
    let is_unrounded =
        is_decimal && (value.shape.is_unrounded || value.shape.scale != model.shape.scale);
    let value = match model.shape.scale {
        Some(_) => value.with_shape(Shape {
            is_unrounded,
            ..model.shape
        }),
        None => value,
    };
    Ok(rounded(value)?.with_shape(model.shape))
}

/// Converts the results of a `CASE` to one type. Decimals keep their own digits.
pub fn unified(values: Vec<Expr>) -> Result<(Vec<Expr>, Type)> {
    let (ty, mut shape) = column_type(&values)?;
    let differs = |value: &Expr| Class::of(value) != Class::Null && scale_of(value) != shape.scale;
    if ty == Type::Numeric && values.iter().any(differs) {
        shape.scale = None;
    }
    let model = Expr::null(ty).with_shape(shape);
    let values = values.into_iter().map(|value| conformed(value, &model));
    Ok((values.collect::<Result<_>>()?, ty))
}
