//! Constants and small expressions of the storage layer.

use std::sync::Arc;

use aurora_datum::{Datum, Type};
use aurora_page::{DATE_DAYS, DECIMAL_PRECISION_MAX, DataType, TIME_US_END, TIMESTAMP_US};
use aurora_scan::expr::{Expr, Function, Literal};

pub(super) fn literal(datum: &Datum) -> Option<Literal> {
    Some(match datum {
        Datum::Null => Literal::Null,
        Datum::Bool(value) => Literal::Bool(*value),
        Datum::Int(value) => Literal::Exact {
            unscaled: (*value).into(),
            scale: 0,
        },
        Datum::Numeric(number) => {
            let scale = u8::try_from(number.scale())
                .ok()
                .filter(|scale| *scale <= DECIMAL_PRECISION_MAX)?;
            let unscaled = number.unscaled_at(scale.into())?;
            let fits = unscaled.checked_abs()? <= aurora_page::decimal_max(DECIMAL_PRECISION_MAX);
            fits.then_some(Literal::Exact { unscaled, scale })?
        }
        Datum::Float4(value) => Literal::Float((*value).into()),
        Datum::Float8(value) => Literal::Float(*value),
        Datum::Text(text) => Literal::Text(text.to_string()),
        Datum::Char(text) => Literal::Text(text.trim_end_matches(' ').to_owned()),
        Datum::Bytes(bytes) => Literal::Bytes(bytes.to_vec()),
        Datum::Uuid(bytes) => Literal::Uuid(*bytes),
        Datum::Date(days) if DATE_DAYS.contains(days) => Literal::Date(*days),
        Datum::Time(us) if (0..TIME_US_END).contains(us) => Literal::Time(*us),
        Datum::Timestamp(us) if TIMESTAMP_US.contains(us) => Literal::Timestamp {
            us: *us,
            zoned: false,
        },
        Datum::TimestampTz(us) if TIMESTAMP_US.contains(us) => Literal::Timestamp {
            us: *us,
            zoned: true,
        },
        _ => return None,
    })
}

/// Makes it an error if an integer is beyond its type.
pub(super) fn in_range(expr: Expr, ty: Type) -> Expr {
    match ty {
        Type::Int2 => cast(expr, DataType::Int16),
        Type::Int4 => cast(expr, DataType::Int32),
        Type::Int8 => cast(expr, DataType::Int64),
        _ => expr,
    }
}

pub(super) fn call<const N: usize>(function: Function, arguments: [Expr; N]) -> Expr {
    Expr::Call(function, arguments.into())
}

pub(super) fn cast(expr: Expr, to: DataType) -> Expr {
    Expr::Cast(Arc::new(expr), to)
}

/// An OR. The storage layer tests that row by row, but a list for a whole column at once, so lists are joined.
pub(super) fn either(left: Expr, right: Expr) -> Expr {
    let joined = match (&left, &right) {
        (Expr::And(guard, first), Expr::And(same, second)) if guard == same => {
            joined_lists(first, second).map(|list| Expr::And(guard.clone(), Arc::new(list)))
        }
        _ => joined_lists(&left, &right),
    };
    joined.unwrap_or_else(|| left.or(right))
}

fn joined_lists(left: &Expr, right: &Expr) -> Option<Expr> {
    let (Expr::In(column, first), Expr::In(same, second)) = (left, right) else {
        return None;
    };
    let items = || first.iter().chain(second.iter());
    // A date changes how the other items of its list are compared.
    let is_plain = matches!(**column, Expr::Column(_))
        && !items().any(|item| matches!(item, Literal::Date(_)));
    (is_plain && column == same).then(|| Expr::In(column.clone(), items().cloned().collect()))
}

pub(super) fn not(expr: Expr) -> Expr {
    Expr::Not(Arc::new(expr))
}

pub(super) fn negate(expr: Expr) -> Expr {
    Expr::Negate(Arc::new(expr))
}

pub(super) fn is_null(expr: Expr) -> Expr {
    Expr::IsNull(Arc::new(expr))
}
