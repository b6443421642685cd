//! The operators and functions whose type follows that of a number.

use aurora_datum::{Datum, Result, Type};
use aurora_sql_plan::{Expr, ExprKind, Shape};
use sqlparser::ast::BinaryOperator as Binary;

use super::convert::{
    call, cast, chooses_labels, converted, is_read_as_number, number, shared_call, whole_number,
    wrong_count,
};
use super::types::{
    Class, SCALE_MAX, decimal_shape, fixed, fixed_digits, integer, scale_of, scaled, wide,
};
use crate::bind::unsupported;

/// The digits that a division adds after the point.
const QUOTIENT_DIGITS: u8 = 4;

fn is_unsigned(value: &Expr) -> bool {
    value.shape.is_unsigned && Class::of(value) <= Class::Wide
}

fn decimals(left: Expr, right: Expr) -> Result<[Expr; 2]> {
    Ok([
        converted(left, Class::Decimal)?,
        converted(right, Class::Decimal)?,
    ])
}

/// An integer that was computed as a decimal.
fn checked(value: Expr, is_unsigned: bool) -> Result<Expr> {
    Ok(match is_unsigned {
        true => wide(call("_check_unsigned", [value])?),
        false => scaled(cast(value, Type::Int8), None),
    })
}

pub(super) fn binary(operator: &Binary, left: Expr, right: Expr) -> Result<Expr> {
    let on_bits = match operator {
        Binary::BitwiseAnd => "_and",
        Binary::BitwiseOr => "_or",
        Binary::BitwiseXor => "_xor",
        Binary::PGBitwiseShiftLeft => "_shift_left",
        Binary::PGBitwiseShiftRight => "_shift_right",
        _ => return on_numbers(operator, number(left)?, number(right)?),
    };
    Ok(wide(call(on_bits, [bits(left)?, bits(right)?])?))
}

/// A subtraction whose result has a sign even if an operand has none.
pub(super) fn signed_difference(left: Expr, right: Expr) -> Result<Expr> {
    let (left, right) = (number(left)?, number(right)?);
    match Class::of(&left).max(Class::of(&right)) {
        Class::Int | Class::Wide => checked(shared_call("-", decimals(left, right)?)?, false),
        _ => on_numbers(&Binary::Minus, left, right),
    }
}

/// An operand of an operation on 64 bits.
pub(super) fn bits(value: Expr) -> Result<Expr> {
    match Class::of(&value) {
        Class::Bytes if !value.shape.is_bits => unsupported("a bit operation on a binary string"),
        Class::Text if is_read_as_number(&value) && !chooses_labels(&value) => Ok(value),
        _ => within_signed(whole_number(value)?),
    }
}

/// A number as an integer of 64 bits sees it. A decimal or a float ends at the greatest signed one.
pub(super) fn within_signed(number: Expr) -> Result<Expr> {
    match (Class::of(&number), number.shape.scale) {
        // A parameter has no scale, and may be a `BIGINT UNSIGNED`.
        (Class::Double, _) | (Class::Decimal, Some(_)) => call("_integer", [number]),
        _ => Ok(number),
    }
}

fn on_numbers(operator: &Binary, left: Expr, right: Expr) -> Result<Expr> {
    let (class, has_unsigned) = (
        Class::of(&left).max(Class::of(&right)),
        is_unsigned(&left) || is_unsigned(&right),
    );
    let scales = scale_of(&left).zip(scale_of(&right));
    let digits = fixed_digits([&left, &right]);
    let mut shape = Shape {
        scale: scales.map(|(one, other)| one.max(other)),
        is_unrounded: left.shape.is_unrounded || right.shape.is_unrounded,
        ..Shape::default()
    };
    let (symbol, on_floats) = match operator {
        Binary::Plus => ("+", "_add"),
        Binary::Minus => ("-", "_subtract"),
        Binary::Multiply => {
            shape.scale = scales.map(|(one, other)| (one + other).min(SCALE_MAX));
            shape.is_unrounded |= shape.scale == Some(SCALE_MAX);
            ("*", "_multiply")
        }
        Binary::Divide if class == Class::Double => return float_quotient(left, right),
        Binary::Divide => return quotient(left, right),
        Binary::MyIntegerDivide => return checked(call("_div", [left, right])?, has_unsigned),
        Binary::Modulo => {
            let is_unsigned = is_unsigned(&left);
            return match class {
                Class::Int => Ok(call("_mod_integer", [left, right])?.with_shape(Shape {
                    is_unsigned,
                    ..Shape::default()
                })),
                Class::Wide => checked(call("_mod_decimal", [left, right])?, is_unsigned),
                Class::Decimal => Ok(call("_mod_decimal", [left, right])?.with_shape(shape)),
                _ => Ok(fixed(call("_mod_float", [left, right])?, digits)),
            };
        }
        _ => return unsupported(format_args!("the operator {operator}")),
    };
    match class {
        Class::Int if !has_unsigned => shared_call(symbol, [left, right]),
        Class::Int | Class::Wide => checked(shared_call(symbol, decimals(left, right)?)?, true),
        Class::Decimal => Ok(shared_call(symbol, decimals(left, right)?)?.with_shape(shape)),
        _ => Ok(fixed(call(on_floats, [left, right])?, digits)),
    }
}

pub(super) fn float_quotient(dividend: Expr, divisor: Expr) -> Result<Expr> {
    let digits = fixed_digits([&dividend, &divisor]).map(|digits| digits + QUOTIENT_DIGITS);
    Ok(fixed(call("_divide_float", [dividend, divisor])?, digits))
}

/// The quotient of two exact numbers.
pub(super) fn quotient(dividend: Expr, divisor: Expr) -> Result<Expr> {
    let scale = scale_of(&dividend).map(|scale| (scale + QUOTIENT_DIGITS).min(SCALE_MAX));
    let value = call(
        "_divide",
        [dividend, divisor, Expr::boolean(scale.is_some())],
    )?;
    Ok(value.with_shape(decimal_shape(scale, true)))
}

pub(super) fn negated(value: Expr) -> Result<Expr> {
    let value = number(value)?;
    let (shape, class, is_constant) = (
        value.shape,
        Class::of(&value),
        matches!(value.kind, ExprKind::Constant(_)),
    );
    let result = shared_call("-", [value])?;
    if class != Class::Wide {
        return Ok(result.with_shape(Shape {
            field: None,
            is_unsigned: false,
            bit_bytes: 0,
            ..shape
        }));
    }
    // A literal below the least integer is a decimal.
    let narrow = checked(result.clone(), false)?;
    Ok(
        if is_constant && !matches!(narrow.kind, ExprKind::Constant(_)) {
            scaled(result, Some(0))
        } else {
            narrow
        },
    )
}

/// `None` if the name is none of these functions.
pub(super) fn function(name: &str, arguments: &mut Vec<Expr>) -> Result<Option<Expr>> {
    let counts = match name {
        "abs" | "ceil" | "ceiling" | "floor" => 1..=1,
        "round" => 1..=2,
        "truncate" | "mod" => 2..=2,
        _ => return Ok(None),
    };
    if !counts.contains(&arguments.len()) {
        return wrong_count(name);
    }
    let (value, second) = (
        number(arguments.remove(0))?,
        arguments.pop().unwrap_or(integer(0)),
    );
    let (class, shape) = (
        Class::of(&value),
        Shape {
            field: None,
            bit_bytes: 0,
            ..value.shape
        },
    );
    Ok(Some(match (name, class) {
        ("mod", _) => binary(&Binary::Modulo, value, second)?,
        ("round" | "truncate", Class::Double) => call(&format!("_{name}_float"), [value, second])?,
        ("round" | "truncate", _) => {
            let places = converted(second, Class::Int)?;
            let scale = match places.kind {
                ExprKind::Constant(Datum::Int(places)) => {
                    shape.scale.map(|own| places.clamp(0, own.into()) as u8)
                }
                _ => shape.scale,
            };
            let result = call(&format!("_{name}"), [value, places])?;
            match class {
                Class::Decimal => result.with_shape(Shape {
                    scale,
                    is_unrounded: true,
                    ..shape
                }),
                _ => checked(result, class == Class::Wide)?,
            }
        }
        (_, Class::Wide) => wide(value),
        ("abs", _) => shared_call(name, [value])?.with_shape(shape),
        (_, Class::Int) => value.with_shape(shape),
        (_, Class::Decimal) => {
            let is_long = value.contains(&|part| {
                part.shape.is_long || part.ty == Type::Numeric && part.shape.is_unsigned
            });
            let whole = shared_call(name, [value])?;
            let narrow = checked(whole.clone(), false)?;
            let fits = matches!(narrow.kind, ExprKind::Constant(_))
                || !matches!(whole.kind, ExprKind::Constant(_));
            if fits && !is_long {
                narrow
            } else {
                scaled(whole, Some(0))
            }
        }
        _ => shared_call(name, [value])?,
    }))
}
