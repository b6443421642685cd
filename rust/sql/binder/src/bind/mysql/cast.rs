//! CAST, CONVERT and COLLATE.

use aurora_datum::{Result, SqlState, Type};
use aurora_sql_catalog::mysql::{Charset, Collation};
use aurora_sql_plan::{Expr, FieldType, Firmness, Shape};
use sqlparser::ast;

use super::arithmetic::within_signed;
use super::convert::{call, cast, converted, in_charset, is_read_as_number, whole_number};
use super::fault;
use super::temporal::precision;
use super::types::{Class, SCALE_MAX, as_computed, integer, is_binary, scaled, wide};
use crate::bind::{syntax_error, unsupported};

fn decimal(value: Expr, precision: i64, scale: i64) -> Result<Expr> {
    const PRECISION_MAX: i64 = 65;
    let number = match () {
        () if scale > SCALE_MAX.into() => 1425,
        () if precision > PRECISION_MAX => 1426,
        () if scale > precision => 1427,
        () => {
            return Ok(scaled(
                call("_fit_decimal", [value, integer(precision), integer(scale)])?,
                Some(scale as u8),
            ));
        }
    };
    fault(
        SqlState::INVALID_PARAMETER_VALUE,
        number,
        "a decimal has at most 65 digits, and 30 of them after the point",
    )
}

pub(super) fn written_cast(
    value: Expr,
    data_type: &ast::DataType,
    truncates_time: bool,
) -> Result<Expr> {
    let ast::DataType::Custom(name, modifiers) = data_type else {
        return unsupported(format_args!("a cast to {data_type}"));
    };
    let modifiers: Vec<i64> = modifiers
        .iter()
        .map(|number| number.to_string().parse().unwrap_or(i64::MAX))
        .collect();
    let operand = |value: Expr| {
        if is_read_as_number(&value) || value.shape.is_moment {
            Ok(value)
        } else {
            within_signed(whole_number(value)?)
        }
    };
    Ok(match (name.to_string().as_str(), &modifiers[..]) {
        ("SIGNED", []) => call("_signed", [operand(value)?])?,
        ("UNSIGNED", []) if Class::of(&value) == Class::Decimal => {
            wide(call("_unsigned", [value])?)
        }
        ("UNSIGNED", []) => wide(call("_unsigned", [operand(value)?])?),
        ("DECIMAL" | "DEC", [] | [_] | [_, _]) => decimal(
            value,
            modifiers.first().copied().unwrap_or(10),
            modifiers.get(1).copied().unwrap_or(0),
        )?,
        ("FLOAT", [] | [..=24]) => {
            scaled(cast(converted(value, Class::Double)?, Type::Float4), None)
        }
        ("DOUBLE" | "REAL", []) | ("FLOAT", [..=53]) => {
            scaled(converted(value, Class::Double)?, None)
        }
        ("CHAR" | "NCHAR", [] | [_]) => {
            let mut text = converted(value, Class::Text)?;
            if let [length] = modifiers[..] {
                text = call("_cut", [text, integer(length), Expr::boolean(false)])?;
            }
            text
        }
        ("BINARY", []) => scaled(converted(value, Class::Bytes)?, None),
        ("BINARY", [length]) => call(
            "_narrow",
            [call(
                "_cut",
                [
                    call("_widen", [value])?,
                    integer(*length),
                    Expr::boolean(true),
                ],
            )?],
        )?,
        ("DATE", []) => as_computed(converted(value, Class::Date)?),
        (name @ ("DATETIME" | "TIME"), [] | [_]) => {
            let digits = precision(modifiers.first().copied().unwrap_or(0))?;
            let moment = converted(
                value,
                if name == "TIME" {
                    Class::Time
                } else {
                    Class::DateTime
                },
            )?;
            scaled(
                call(
                    if truncates_time {
                        "_truncate_time"
                    } else {
                        "_round_time"
                    },
                    [moment, integer(digits)],
                )?,
                Some(digits),
            )
        }
        ("YEAR", []) => {
            let year = match Class::of(&value).is_temporal() {
                true => call("year", [value])?,
                false => call(
                    "_store_year",
                    [value, crate::bind::expr::literal::text_constant("YEAR")],
                )?,
            };
            year.with_shape(Shape {
                field: Some(FieldType::Year),
                is_unsigned: true,
                ..Shape::default()
            })
        }
        ("JSON", []) if Class::of(&value) == Class::Text => call("_json_document", [value])?,
        ("JSON", []) => converted(value, Class::Json)?,
        _ => return syntax_error(format!("there is no cast to {data_type}")),
    })
}

/// `CONVERT(value USING set)`.
pub(super) fn to_charset(value: Expr, name: &str) -> Result<Expr> {
    let Some(charset) = Charset::named(name) else {
        return unsupported(format_args!("converting to the character set {name}"));
    };
    let string = match charset {
        Charset::Binary => converted(value, Class::Bytes)?,
        _ => in_charset(value, charset, "")?,
    };
    Ok(string.with_shape(Shape::of_text(
        charset.default_collation(),
        Firmness::Column,
    )))
}

/// A literal such as `_latin1'a'`, whose bytes are read in that character set.
pub(super) fn introduced(literal: Expr, name: &str) -> Result<Expr> {
    let mut string = to_charset(converted(literal, Class::Bytes)?, name)?;
    string.shape.firmness = Firmness::Literal;
    Ok(string)
}

pub(super) fn collate(value: Expr, name: &str) -> Result<Expr> {
    let Some(collation) = Collation::named(name) else {
        return fault(
            SqlState::UNDEFINED_OBJECT,
            1273,
            format!("Unknown collation: '{name}'"),
        );
    };
    let Shape {
        text_collation: own,
        firmness,
        ..
    } = value.shape;
    let fits = Class::of(&value) != Class::Text
        || firmness == Firmness::Implied
        || own.is_legacy()
        || own.charset() == collation.charset();
    // The index of a legacy column still serves a query that names the column's collation.
    let collation = if own.current() == collation {
        own
    } else {
        collation
    };
    match (is_binary(&value), collation == Collation::BINARY) {
        (true, true) => Ok(value),
        (false, false) if fits => Ok(converted(value, Class::Text)?
            .with_shape(Shape::of_text(collation, Firmness::Explicit))),
        _ => fault(
            SqlState::DATATYPE_MISMATCH,
            1253,
            format!("the collation {name} is not valid for this character set"),
        ),
    }
}
