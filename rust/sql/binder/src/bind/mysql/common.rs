//! The type that several values have in common.

use aurora_datum::{Datum, Numeric, Result, Type};
use aurora_sql_plan::{Expr, ExprKind, FieldType, Firmness, Shape};

pub(super) use super::collations::collation_of;
use super::convert::{cast, converted, converted_to, plain, rounded, shared_call};
use super::digits::as_operand;
use super::types::{
    Class, bit_number, decimal_shape, fixed_digits, integer_shape, is_bit, null, scale_of, wide,
};

/// The type of a column that holds any of these values.
pub fn column_type(values: &[Expr]) -> Result<(Type, Shape)> {
    let (ty, mut shape) = common_type(values)?;
    shape.is_unrounded = false;
    if shape.field == Some(FieldType::Year) {
        shape.firmness = Firmness::Column;
    }
    match shape.field {
        Some(FieldType::Float) => Ok((Type::Float4, shape)),
        _ => Ok((ty, shape)),
    }
}

/// Whether numbers with a float among them make a `FLOAT`. MySQL merges their types from the left, and its rules are
/// not symmetric.
fn make_float(values: &[&Expr]) -> bool {
    use FieldType::{Double, Float, Int24, Long, LongLong, Short, Tiny, Year};
    let fields = values.iter().map(|of| of.shape.field_for(of.ty));
    let merged = fields.reduce(|one, other| match (one, other) {
        (Float, Float | Tiny | Short | Int24 | LongLong | Year)
        | (Tiny | Short | Int24 | Year, Float) => Float,
        (Tiny | Short | Int24 | Year, Tiny | Short | Int24 | Year) => Int24,
        (Tiny | Short | Int24 | Long | LongLong | Year, Long | LongLong) => LongLong,
        _ => Double,
    });
    merged == Some(Float)
}

/// The type in which an expression gives any of these values.
pub(super) fn common_type(values: &[Expr]) -> Result<(Type, Shape)> {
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
    let has_sign = known.iter().any(|value| !value.shape.is_unsigned);
    let class = match class {
        Class::Int if has_sign && known.iter().copied().any(is_bit) => Class::Decimal,
        _ => class,
    };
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
        Class::Double => {
            shape.fixed_digits = fixed_digits(values);
            shape.field = make_float(&known).then_some(FieldType::Float);
        }
        Class::Decimal | Class::DateTime | Class::Time => {
            shape.field = field.filter(|_| class != Class::Decimal);
            shape.scale = known
                .iter()
                .try_fold(0, |scale, value| Some(scale_of(value)?.max(scale)));
            let differs = |of: &&Expr| {
                of.shape.is_unrounded || of.shape.is_unpadded || scale_of(of) != shape.scale
            };
            shape.is_unrounded =
                class == Class::Decimal && shape.scale.is_some() && known.iter().any(differs);
        }
        _ => {}
    }
    if known.iter().copied().all(is_bit) {
        shape.field = Some(FieldType::Bit);
        shape.bit_bytes = (known.iter()).fold(0, |most, value| value.shape.bit_bytes.max(most));
    }
    match known.iter().all(|value| value.ty == Type::Bool) {
        true => Ok((Type::Bool, integer_shape())),
        false => Ok((class.ty(), shape)),
    }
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
    // A model whose values may have any digits leaves the rounding for later.
    let value = match model
        .shape
        .scale
        .filter(|_| Class::of(model) == Class::Decimal)
    {
        Some(_) if model.shape.is_unrounded || model.shape.is_unpadded => value,
        Some(scale) => {
            let own = as_operand(value);
            let is_unrounded = own.shape.is_unrounded || own.shape.scale != Some(scale);
            rounded(own.with_shape(decimal_shape(Some(scale), is_unrounded)))?
        }
        None => rounded(value)?,
    };
    Ok(value.with_shape(model.shape))
}

/// As [`conformed`], for a column of a `UNION`. Among strings, a `BIT` gives its digits there.
pub fn conformed_column(value: Expr, model: &Expr) -> Result<Expr> {
    conformed(bit_number(value), model)
}

/// Converts the cells of `VALUES` to the type of their column.
pub fn as_column(values: Vec<Expr>) -> Result<(Vec<Expr>, Type)> {
    let (ty, shape) = column_type(&values)?;
    let model = Expr::null(ty).with_shape(shape);
    let values = values.into_iter().map(|value| conformed(value, &model));
    Ok((values.collect::<Result<_>>()?, ty))
}

/// A result of a `CASE` whose decimals have at most `scale` digits. It gets the digits that it shows, but only those
/// beyond `scale` can be cut later.
fn with_own_digits(value: Expr, scale: u8) -> Result<Expr> {
    let shape = value.shape;
    match shape.scale {
        _ if !shape.is_unrounded || Class::of(&value) != Class::Decimal => Ok(value),
        Some(own) if own < scale => rounded(value),
        _ if shape.is_unpadded => Ok(value),
        _ => {
            let zero = Datum::Numeric(Numeric::new(0, scale.into()));
            Ok(shared_call("+", [value, Expr::constant(zero, Type::Numeric)])?.with_shape(shape))
        }
    }
}

/// Converts the results of a `CASE` to one type. Decimals keep their own digits.
pub fn unified(mut values: Vec<Expr>) -> Result<(Vec<Expr>, Type)> {
    let (ty, mut shape) = common_type(&values)?;
    if let Some(scale) = shape.scale.filter(|_| shape.is_unrounded) {
        values = (values
            .into_iter()
            .map(|value| with_own_digits(value, scale)))
        .collect::<Result<_>>()?;
        shape.is_unpadded = true;
        shape.is_unrounded = values.iter().any(|value| value.shape.is_unrounded);
    }
    let model = Expr::null(ty).with_shape(shape);
    let values = values.into_iter().map(|value| {
        let own = value.shape;
        let mut result = conformed(value, &model)?;
        result.shape.own_labels = own.labels.filter(|_| ty == Type::Text);
        result.shape.own_bit_bytes = own.bit_bytes.min(shape.bit_bytes);
        Ok(result)
    });
    Ok((values.collect::<Result<_>>()?, ty))
}
