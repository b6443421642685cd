//! Expressions that derive the bound of a range from the value in a condition.

use std::sync::LazyLock;

use aurora_datum::{Body, Context, Datum, Function, Result, Type, cast};
use aurora_page::TIME_US_END;

use crate::plan::{Expr, ExprKind};

static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let mut functions = Vec::new();
    for (signature, body) in [
        (
            "like_start(text) text",
            Body::Scalar(|_, a| Ok(of_text(&a[0], like_start))),
        ),
        (
            "regex_start(text) text",
            Body::Scalar(|_, a| Ok(of_text(&a[0], regex_start))),
        ),
        (
            "local_time_bound(timestamptz, bool) timestamp stable",
            Body::Scalar(local_time_bound),
        ),
    ] {
        Function::declare(signature, body, &mut functions);
    }
    functions
});

/// The text with which every match of a pattern of LIKE begins.
pub(super) fn start_of_like(pattern: &Expr) -> Expr {
    Expr::new(
        ExprKind::Call(&FUNCTIONS[0], vec![pattern.clone()]),
        Type::Text,
    )
}

/// The same for a regular expression.
pub(super) fn start_of_regex(pattern: &Expr) -> Expr {
    Expr::new(
        ExprKind::Call(&FUNCTIONS[1], vec![pattern.clone()]),
        Type::Text,
    )
}

/// The least or the greatest value of a date or timestamp column that its cast may turn into `moment`.
pub(super) fn time_bound(moment: &Expr, is_greatest: bool, ty: Type) -> Expr {
    let mut bound = moment.clone();
    if moment.ty == Type::TimestampTz {
        let call = ExprKind::Call(&FUNCTIONS[2], vec![bound, Expr::boolean(is_greatest)]);
        bound = Expr::new(call, Type::Timestamp);
    }
    match ty {
        Type::Date => Expr::new(ExprKind::Cast(Box::new(bound)), ty),
        _ => bound,
    }
}

fn of_text(pattern: &Datum, start: fn(&str) -> String) -> Datum {
    match pattern {
        Datum::Text(pattern) => Datum::text(start(pattern)),
        _ => Datum::text(""),
    }
}

fn like_start(pattern: &str) -> String {
    let mut chars = pattern.chars();
    std::iter::from_fn(|| match chars.next()? {
        '%' | '_' => None,
        '\\' => chars.next(),
        plain => Some(plain),
    })
    .collect()
}

fn regex_start(pattern: &str) -> String {
    let anchored = pattern.strip_prefix('^').filter(|rest| !rest.contains('|'));
    let mut chars = anchored.unwrap_or_default().chars().peekable();
    std::iter::from_fn(|| {
        let literal = match chars.next()? {
            '\\' => chars.next().filter(char::is_ascii_punctuation)?,
            plain => Some(plain).filter(|plain| !".[](){}*+?^$".contains(*plain))?,
        };
        // A comment in parentheses may stand between a character and its quantifier.
        let may_be_absent = chars.peek().is_some_and(|next| "*?{(".contains(*next));
        (!may_be_absent).then_some(literal)
    })
    .collect()
}

/// The local time of an instant, by the least or the greatest offset that the time zone has within a day of it.
fn local_time_bound(context: &Context, arguments: &[Datum]) -> Result<Datum> {
    let local = |us| {
        cast(
            context,
            Datum::TimestampTz(us),
            Type::TimestampTz,
            Type::Timestamp,
        )
    };
    let &[Datum::TimestampTz(us), Datum::Bool(is_greatest)] = arguments else {
        return Ok(Datum::Null);
    };
    let shifted = |shift: i64| match local(us.checked_add(shift)?) {
        Ok(Datum::Timestamp(us)) => us.checked_sub(shift).map(Datum::Timestamp),
        _ => None,
    };
    let others = [-TIME_US_END, TIME_US_END].into_iter().filter_map(shifted);
    Ok(others.fold(
        local(us)?,
        if is_greatest { Datum::max } else { Datum::min },
    ))
}
