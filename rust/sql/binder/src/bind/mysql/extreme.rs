//! `GREATEST` and `LEAST`.

use aurora_datum::{Result, Type};
use aurora_sql_plan::collation::extreme_function;
use aurora_sql_plan::{Expr, Shape};

use super::common::{common_type, conformed};
use super::compare::order_of;
use super::convert::{apply, call, converted};
use super::types::{Class, FRACTION_MAX, bit_number, scale_of};

pub(super) fn extreme(name: &str, values: Vec<Expr>) -> Result<Expr> {
    let (ty, shape) = common_type(&values)?;
    let model = bit_number(Expr::null(ty).with_shape(shape));
    let has_date = |value: &Expr| matches!(Class::of(value), Class::Date | Class::DateTime);
    match values.iter().any(has_date) && !has_date(&model) {
        true => among_dates(name, values, &model),
        false => like(name, values, &model),
    }
}

/// Compares the values in the type of `model`.
fn like(name: &str, values: Vec<Expr>, model: &Expr) -> Result<Expr> {
    let values = values.into_iter().map(|value| conformed(value, model));
    let values = values.collect::<Result<Vec<_>>>()?;
    let best = match order_of(model) {
        Some(order) => {
            let arguments = [Expr::boolean(name == "greatest"), Expr::of_order(order)]
                .into_iter()
                .chain(values);
            apply(extreme_function(), arguments.collect(), model.ty)
        }
        None => call(&format!("_{name}"), values)?,
    };
    Ok(best.with_shape(model.shape))
}

/// Numbers and texts are read as dates, and the result is text. What is no date counts as the zero date. If that wins, the
/// values are compared as texts.
fn among_dates(name: &str, values: Vec<Expr>, text: &Expr) -> Result<Expr> {
    let is_temporal = |value: &&Expr| Class::of(value).is_temporal();
    let (ty, mut shape) = common_type(&Vec::from_iter(values.iter().filter(is_temporal).cloned()))?;
    if ty != Type::Date {
        let numbers = values.iter().filter(|value| Class::of(value).is_number());
        let digits = numbers.map(|number| scale_of(number).unwrap_or(u8::MAX).min(FRACTION_MAX));
        shape.scale = shape.scale.max(digits.max());
    }
    let is_greatest = name == "greatest";
    // For `LEAST`, what is no date gives a null.
    let moments = values
        .iter()
        .map(|value| match is_greatest && !is_temporal(&value) {
            true => call("_datetime_or_zero", [value.clone()]),
            false => converted(value.clone(), Class::DateTime),
        });
    let best = call(&format!("_{name}"), moments.collect::<Result<Vec<_>>>()?)?;
    let mut best = conformed(conformed(best, &Expr::null(ty).with_shape(shape))?, text)?;
    if !is_greatest {
        best = Expr::coalesce(vec![best, like(name, values, text)?], text.ty);
    }
    Ok(best.with_shape(Shape {
        is_moment: true,
        ..text.shape
    }))
}
