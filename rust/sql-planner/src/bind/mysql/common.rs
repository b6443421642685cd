//! The type that several values have in common.

use aurora_datum::{Datum, Result, Type};

pub(super) use super::collations::collation_of;
use super::convert::{cast, converted, converted_to, plain, rounded};
use super::types::{Class, bit_number, fixed_digits, is_bit, null, scale_of, wide};
use crate::plan::{Expr, ExprKind, FieldType, Shape};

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
            _ if known.iter().copied().any(is_bit) => Class::Bytes,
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
        Class::Double => shape.fixed_digits = fixed_digits(values),
        Class::Decimal | Class::DateTime | Class::Time => {
            shape.field = field.filter(|_| class != Class::Decimal);
            shape.scale = known
                .iter()
                .try_fold(0, |scale, value| Some(scale_of(value)?.max(scale)));
        }
        _ => {}
    }
    if known.iter().copied().all(is_bit) {
        shape.field = Some(FieldType::Bit);
        shape.bit_bytes = (known.iter()).fold(0, |most, value| value.shape.bit_bytes.max(most));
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

/// As [`conformed`], for a column of a `UNION`. Among strings, a `BIT` gives its digits there.
pub fn conformed_column(value: Expr, model: &Expr) -> Result<Expr> {
    conformed(bit_number(value), model)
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
