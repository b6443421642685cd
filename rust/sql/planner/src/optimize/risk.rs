//! Which errors an expression or a plan can raise. A rewrite that changes the rows on which they run must know that.

use aurora_datum::{Datum, Numeric, Type};
use aurora_sql_plan::{Expr, ExprKind, Plan, SubqueryKind, WindowFunction};

use crate::optimize::assumptions::{Values, has_parameter};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Risk {
    None,
    /// Only a result that is too large for its type.
    Overflow,
    /// Any error or effect.
    Any,
}

const SAFE_FUNCTIONS: [&str; 6] = [
    "collation_key",
    "mysql__lower_in",
    "mysql__upper_in",
    "lower",
    "upper",
    "starts_with",
];
const GROWING_FUNCTIONS: [&str; 9] = [
    "+", "-", "*", "||", "abs", "ceil", "floor", "round", "trunc",
];
const SAFE_AGGREGATES: [&str; 9] = [
    "count",
    "sum",
    "avg",
    "min",
    "max",
    "bool_and",
    "bool_or",
    "every",
    "mysql__first",
];

/// The value of an expression that has the same one in every row, whatever the parameters.
fn known_value(expr: &Expr, values: Values<'_>) -> Option<Datum> {
    (expr.is_standalone() && !has_parameter(expr)).then(|| values.of(expr))?
}

fn of_cast(from: Type, to: Type) -> Risk {
    let is_exact = |ty: Type| ty.is_integer() || ty == Type::Numeric;
    let is_instant = |ty: Type| matches!(ty, Type::Date | Type::Timestamp | Type::TimestampTz);
    let is_wider = matches!(to, Type::Numeric | Type::Float8)
        || to.is_integer() && to.length() >= from.length();
    if from.is_string() && to == Type::Text || from.is_integer() && is_wider {
        Risk::None
    } else if is_exact(from) && (is_exact(to) || matches!(to, Type::Float8 | Type::Text))
        || is_instant(from) && is_instant(to)
    {
        Risk::Overflow
    } else {
        Risk::Any
    }
}

fn of_call(name: &str, arguments: &[Expr], result: Type, values: Values<'_>) -> Risk {
    // No stored number comes near the limit of `numeric`.
    let growth = match result {
        Type::Numeric => Risk::None,
        _ => Risk::Overflow,
    };
    let known = |argument: &Expr| known_value(argument, values);
    match (name, arguments) {
        _ if SAFE_FUNCTIONS.contains(&name) => Risk::None,
        _ if GROWING_FUNCTIONS.contains(&name) => growth,
        ("/" | "%", [_, divisor]) => match known(divisor) {
            Some(Datum::Int(divisor)) if divisor != 0 => growth,
            Some(divisor @ Datum::Numeric(_)) if divisor != Datum::Numeric(Numeric::new(0, 0)) => {
                growth
            }
            _ => Risk::Any,
        },
        ("~~" | "!~~" | "~~*" | "!~~*", [_, pattern]) => match known(pattern) {
            Some(Datum::Text(pattern)) if !pattern.ends_with('\\') => Risk::None,
            _ => Risk::Any,
        },
        // An invalid unit fails on all rows alike.
        ("extract" | "date_part" | "date_trunc", [unit, _]) if known(unit).is_some() => Risk::None,
        _ => Risk::Any,
    }
}

impl Risk {
    pub fn of(expr: &Expr, values: Values<'_>) -> Risk {
        use ExprKind as E;
        let mut risk = match &expr.kind {
            E::Constant(_) | E::Slot(_) | E::Parameter(_) => return Risk::None,
            E::Compare(..) | E::CompareArray(..) | E::Same(..) | E::IsNull(_) => Risk::None,
            E::Not(_) | E::And(_) | E::Or(_) | E::Case(_) | E::Coalesce(_) => Risk::None,
            E::Extreme(..) | E::Let(..) => Risk::None,
            E::Array(items) if items.iter().all(|item| item.ty.element().is_none()) => Risk::None,
            E::Subquery(of) if !matches!(of.kind, SubqueryKind::Scalar | SubqueryKind::Array) => {
                Risk::of_plan(&of.query.plan, values)
            }
            E::Cast(operand) => of_cast(operand.ty, expr.ty),
            E::Modify(..) if expr.ty == Type::Numeric => Risk::Overflow,
            // An extension's operator can fail in its own ways, as `||` does for an invalid label.
            E::Call(function, _) if function.extension.is_some() => Risk::Any,
            E::Call(function, arguments) => of_call(function.name, arguments, expr.ty, values),
            _ => Risk::Any,
        };
        if risk > Risk::None && known_value(expr, values).is_some() {
            return Risk::None;
        }
        expr.each_operand(&mut |operand| risk = risk.max(Risk::of(operand, values)));
        risk
    }

    /// The risk of an unoptimized plan.
    pub fn of_plan(plan: &Plan, values: Values<'_>) -> Risk {
        let mut risk = Risk::None;
        plan.walk(&mut |part| {
            let is_safe = match part {
                Plan::Functions { .. } | Plan::Lock { .. } | Plan::Recursive { .. } => false,
                Plan::WithScan { .. } | Plan::WorkTable { .. } => false,
                Plan::Aggregate(aggregate) => (aggregate.calls.iter())
                    .all(|call| SAFE_AGGREGATES.contains(&call.function.name)),
                Plan::Window(window) => window.calls.iter().all(|call| match call.function {
                    WindowFunction::Aggregate(of) => SAFE_AGGREGATES.contains(&of.name),
                    WindowFunction::Ntile | WindowFunction::NthValue => false,
                    _ => true,
                }),
                _ => true,
            };
            if !is_safe {
                risk = Risk::Any;
            }
            for expr in part.exprs() {
                risk = risk.max(Risk::of(expr, values));
            }
        });
        risk
    }
}
