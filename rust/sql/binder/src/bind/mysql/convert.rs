//! Converts a value to another class, and calls functions with converted arguments.

use aurora_datum::{
    Body, Context, Datum, EnumType, Error, Function, JsonSubtype, Result, SqlState, Type,
    Volatility, mysql_function,
};
use aurora_sql_catalog::mysql::{Charset, Collation};
use aurora_sql_plan::collation::{convert_function, encode_function};
use aurora_sql_plan::{Comparison, Expr, ExprKind, FieldType, Firmness, Shape};

pub(super) use super::digits::rounded;
use super::digits::{as_operand, is_wide_float};
use super::fault;
use super::types::{
    Class, ENUM_FROM_ZERO, FRACTION_MAX, SET, decimal_shape, integer, integer_shape, is_binary,
    is_bit, is_column, null, scale_of, scaled, wide,
};
use crate::bind::expr::coerce::folded;
use crate::bind::expr::literal::text_constant;
use crate::bind::function::resolve;
use crate::bind::wrong_width;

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
    Expr::call(function, arguments, ty)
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

/// Lets a function on text work on a binary string.
pub(super) fn widened_if(is_binary: bool, value: Expr) -> Result<Expr> {
    match is_binary {
        true => call("_widen", [value]),
        false => Ok(value),
    }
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

/// The number of a `SET`, with a bit for each of its labels.
pub(super) fn set_bits(value: Expr, labels: &EnumType) -> Result<Expr> {
    let labels = labels.texts().map(|label| text_constant(label));
    call(
        "_set_bits",
        Vec::from_iter(std::iter::once(value).chain(labels)),
    )
}

/// A value in the class in which arithmetic sees it.
pub(super) fn number(value: Expr) -> Result<Expr> {
    if chooses_labels(&value) {
        let numbers = with_results(value, Type::Float8, &|of| converted(of, Class::Double))?;
        return Ok(scaled(numbers, None));
    }
    let (scale, mut value) = (scale_of(&value), as_operand(plain(value)?));
    value.shape.zero_fill = 0;
    if let Some(labels) = value.shape.labels {
        let place = |value| cast(cast(value, Type::Enum(labels)), Type::Int8);
        let position = match labels.name.as_str() {
            SET => set_bits(value, labels)?,
            ENUM_FROM_ZERO => shared_call("-", [place(value), integer(1)])?,
            _ => place(value),
        };
        return Ok(scaled(cast(position, Type::Float8), None));
    }
    Ok(match Class::of(&value) {
        Class::Int if value.ty == Type::Bool => cast(cast(value, Type::Int4), Type::Int8),
        Class::Double => {
            value.shape.field = None;
            cast(value, Type::Float8)
        }
        Class::Int | Class::Wide | Class::Decimal => value,
        Class::Bytes if value.shape.is_bits => wide(call("_bits_of", [value])?),
        Class::Date | Class::DateTime | Class::Time if scale == Some(0) => {
            call("_integer", [value])?
        }
        Class::DateTime | Class::Time => {
            call("_decimal", [value])?.with_shape(decimal_shape(scale, true))
        }
        Class::Text if value.shape.is_moment => call("_moment_digits", [value])?,
        _ => call("_double", [value])?,
    })
}

/// The same where an integer is wanted. A time is rounded first, so that 59.5 seconds carry into the minute.
pub(super) fn whole_number(value: Expr) -> Result<Expr> {
    match Class::of(&value) {
        Class::DateTime | Class::Time => {
            number(scaled(call("_round_time", [value, integer(0)])?, Some(0)))
        }
        _ => number(value),
    }
}

/// Whether a value is text, or something else that is read as a number from its text.
pub(super) fn is_read_as_number(value: &Expr) -> bool {
    let shape = value.shape;
    Class::of(value) >= Class::Json && shape.labels.is_none() && !shape.is_bits && !shape.is_moment
}

/// A `BIT` as its bytes. Other values stay as they are.
pub(super) fn bit_string(value: Expr) -> Result<Expr> {
    let count = integer(value.shape.bit_bytes);
    match is_bit(&value) {
        true if matches!(value.kind, ExprKind::Case(_)) => {
            with_results(value, Type::Bytea, &|of| converted(of, Class::Bytes))
        }
        true => call("_bytes_of", [value, count]),
        false => Ok(value),
    }
}

/// What a value is in a document, if its text there would not tell.
fn json_subtype(value: &Expr) -> Option<JsonSubtype> {
    Some(match Class::of(value) {
        _ if is_bit(value) => JsonSubtype::Bit,
        Class::Int if value.ty == Type::Bool => return None,
        Class::Int if value.shape.is_unsigned || value.shape.is_rank => JsonSubtype::Unsigned,
        Class::Int if value.shape.field_for(value.ty) == FieldType::LongLong => JsonSubtype::Signed,
        Class::Wide => JsonSubtype::Unsigned,
        Class::Decimal => JsonSubtype::Decimal,
        Class::Double => JsonSubtype::Scientific,
        Class::Date => JsonSubtype::Date,
        Class::Time => JsonSubtype::Time,
        Class::DateTime if value.shape.field == Some(FieldType::Timestamp) => {
            JsonSubtype::Timestamp
        }
        Class::DateTime => JsonSubtype::DateTime,
        _ => return None,
    })
}

/// A value as a scalar of JSON, or null. A truth value is a number unless it is a condition itself.
fn json_scalar(value: Expr) -> Result<Expr> {
    let subtype = json_subtype(&value);
    let value = match is_bit(&value) {
        false if value.ty == Type::Bool && value.shape.field == integer_shape().field => {
            number(value)?
        }
        true => call(
            "concat",
            [text_constant("base64:type16:"), call("to_base64", [value])?],
        )?,
        false => value,
    };
    match subtype {
        Some(subtype) => call("_json_typed", [value, integer(subtype as u8)]),
        None => Ok(value),
    }
}

pub(super) fn converted(value: Expr, to: Class) -> Result<Expr> {
    if let Some(read) = super::user_variables::widened_read(&value, to) {
        return read;
    }
    if to >= Class::Text && value.shape.zero_fill > 0 && is_column(&value) {
        let (width, shape) = (
            integer(value.shape.zero_fill),
            Shape {
                zero_fill: 0,
                ..value.shape
            },
        );
        return converted(call("_zero_filled", [value.with_shape(shape), width])?, to);
    }
    let is_year = value.shape.field == Some(FieldType::Year) && is_column(&value);
    let value = plain(value)?;
    let (from, scale) = (Class::of(&value), scale_of(&value));
    Ok(match (from, to) {
        (_, Class::Null) => value,
        (Class::Null, _) => scaled(Expr::null(to.ty()), Some(0)),
        (Class::Int, Class::Int) | (Class::Double, Class::Double) => number(value)?,
        _ if from == to => value,
        (_, Class::Int | Class::Wide | Class::Decimal | Class::Double) => {
            let value = if is_read_as_number(&value) && !chooses_labels(&value) {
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
            value.with_shape(decimal_shape(scale, is_unrounded && scale.is_some()))
        }
        (_, Class::Json) => call("_json_scalar", [json_scalar(value)?])?,
        _ if is_bit(&value) => converted(bit_string(value)?, to)?,
        (Class::Date, Class::DateTime) => scaled(cast(value, Type::Timestamp), scale),
        (Class::DateTime, Class::Date) => scaled(cast(value, Type::Date), None),
        (Class::Time, Class::DateTime) => scaled(call("_today_at", [value])?, scale),
        (Class::Time, Class::Date) => call("_date", [call("_today_at", [value])?])?,
        (_, Class::Date) => call("_date", [value])?,
        (_, Class::DateTime | Class::Time) => {
            let digits = fraction_digits(&value);
            let name = match to {
                Class::Time => "_time",
                _ => "_datetime",
            };
            scaled(call(name, [value])?, Some(digits))
        }
        (_, Class::Text | Class::Bytes) if is_year => converted(
            call("lpad", [scaled(value, None), integer(4), integer(0)])?,
            to,
        )?,
        (Class::Text, Class::Bytes) if value.shape.text_collation.charset() == Charset::Latin1 => {
            apply(
                encode_function(),
                vec![value, text_constant(Charset::Latin1.name())],
                Type::Bytea,
            )
        }
        (_, Class::Bytes) => call("_bytes", [value])?,
        (Class::Bytes, Class::Text) => call("_utf8", [value])?,
        (_, Class::Text) if is_wide_float(&value) && matches!(value.kind, ExprKind::Case(_)) => {
            text_of_results(value)?
        }
        (_, Class::Text) => {
            let text = match value.shape.fixed_digits {
                Some(digits) => call("_fixed_text", [value, integer(digits)])?,
                None => call("_text", [rounded(value)?, integer(scale.unwrap_or(0))])?,
            };
            text.with_shape(match from {
                Class::Json => Shape::of_text(Collation::JSON, Firmness::Column),
                _ => Shape::default(),
            })
        }
    })
}

/// The text of a `CASE` is that of the result which it has chosen, so a `FLOAT` shows only its own digits.
fn text_of_results(case: Expr) -> Result<Expr> {
    with_results(case, Type::Text, &|result| match result.kind {
        ExprKind::Cast(own) => converted(*own, Class::Text),
        _ => converted(result, Class::Text),
    })
}

fn is_result(at: usize, count: usize) -> bool {
    at % 2 == 1 || at + 1 == count
}

/// A `CASE` with its results converted to a type. Each has its own labels and its own width again.
fn with_results(case: Expr, ty: Type, convert: &dyn Fn(Expr) -> Result<Expr>) -> Result<Expr> {
    let ExprKind::Case(parts) = case.kind else {
        return Ok(case);
    };
    let count = parts.len();
    let parts = parts.into_iter().enumerate().map(|(at, mut part)| {
        if !is_result(at, count) {
            return Ok(part);
        }
        part.shape.labels = part.shape.own_labels.take();
        part.shape.bit_bytes = part.shape.own_bit_bytes;
        aurora_sql_syntax::recurse(|| convert(part))
    });
    Ok(Expr::case(parts.collect::<Result<_>>()?, ty))
}

/// Whether it is a `CASE` that may give an `ENUM` or a `SET`, whose number is not that of its text.
pub(super) fn chooses_labels(value: &Expr) -> bool {
    let ExprKind::Case(parts) = &value.kind else {
        return false;
    };
    let has_labels = |of: &Expr| match of.kind {
        ExprKind::Case(_) if aurora_sql_syntax::recurse(|| chooses_labels(of)) => true,
        _ => of.shape.own_labels.is_some(),
    };
    let mut results = parts.iter().enumerate();
    value.ty == Type::Text
        && value.shape.labels.is_none()
        && results.any(|(at, of)| is_result(at, parts.len()) && has_labels(of))
}

/// A value as text in a character set. Bytes keep their values, and text its characters. `column` is the name of the
/// column that is to store it, or is empty.
pub(super) fn in_charset(value: Expr, charset: Charset, column: &str) -> Result<Expr> {
    let value = match charset {
        Charset::Utf8mb4 | Charset::Binary => return converted(value, Class::Text),
        _ if is_binary(&value) => converted(value, Class::Bytes)?,
        _ => converted(value, Class::Text)?,
    };
    Ok(apply(
        convert_function(),
        vec![value, text_constant(charset.name()), text_constant(column)],
        Type::Text,
    ))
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
        (Type::Bool, _) => match aurora_sql_plan::fulltext::as_condition(&value) {
            Some(condition) => Ok(condition),
            None => compare_with_zero(number(value)?),
        },
        (Type::Json, _) => call("_json_value", [json_scalar(value)?]),
        (Type::Jsonb, Class::Text) => call("_json_document", [value]),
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
