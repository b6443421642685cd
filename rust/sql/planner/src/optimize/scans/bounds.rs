//! Expressions that derive the bound of a range from the value in a condition.

use std::sync::LazyLock;

use aurora_datum::{Array, Context, Datum, Function, Result, Type, cast, resolve_function};
use aurora_page::TIME_US_END;
use aurora_scan::collation::Order;
use aurora_sql_plan::{Expr, ExprKind};

/// More than the relative error of a cast between a decimal and a float, which keeps 15 digits.
const FLOAT_ERROR: f64 = 1e-13;

static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    Function::scalars(&[
        ("like_start(text) text", |_, a| {
            Ok(of_text(&a[0], like_start))
        }),
        ("regex_start(text) text", |_, a| {
            Ok(of_text(&a[0], regex_start))
        }),
        (
            "local_time_bound(timestamptz, bool) timestamp stable",
            local_time_bound,
        ),
        ("extreme_item(any, bool) text", |_, a| Ok(extreme_item(a))),
        ("decimal_bound(float8, bool) numeric", widened),
        ("utf8_start(any) text", |_, a| Ok(utf8_start(&a[0]))),
        ("label_of_key(any, any, any) text", |_, a| {
            Ok(label_of_key(&a[0], &a[1..]))
        }),
        ("has_fixed_offset() bool stable", |context, _| {
            Ok(Datum::Bool(is_offset(context.zone.name())))
        }),
        ("labels_of_keys(any, any, any) text[]", |_, a| {
            Ok(labels_of_keys(&a[0], &a[1..]))
        }),
    ])
});

fn call(name: &str, arguments: Vec<Expr>, ty: Type) -> Expr {
    let Some(function) = FUNCTIONS.iter().find(|function| function.name == name) else {
        unreachable!("this module declares {name}")
    };
    Expr::call(function, arguments, ty)
}

/// The text with which every match of a pattern of LIKE begins.
pub(in crate::optimize) fn start_of_like(pattern: &Expr) -> Expr {
    call("like_start", vec![pattern.clone()], Type::Text)
}

/// The text with which every match of a regular expression begins.
pub(in crate::optimize) fn start_of_regex(pattern: &Expr) -> Expr {
    call("regex_start", vec![pattern.clone()], Type::Text)
}

/// The whole characters with which some bytes begin. The bytes may be a text with one character for each.
pub(in crate::optimize) fn text_of_bytes(bytes: &Expr) -> Expr {
    call("utf8_start", vec![bytes.clone()], Type::Text)
}

/// A lower or an upper bound of the decimals that a cast turns into `float`.
pub(in crate::optimize) fn decimal_bound(float: &Expr, is_greatest: bool) -> Expr {
    call(
        "decimal_bound",
        vec![float.clone(), Expr::boolean(is_greatest)],
        Type::Numeric,
    )
}

/// The least or the greatest element of an array. It is null if all are.
pub(in crate::optimize) fn array_bound(array: &Expr, is_greatest: bool) -> Option<Expr> {
    Some(call(
        "extreme_item",
        vec![array.clone(), Expr::boolean(is_greatest)],
        array.ty.element()?,
    ))
}

/// The label that has a collation key, or the labels for an array of keys. `None` if two labels share a key.
pub(in crate::optimize) fn label_with_key(
    key: &Expr,
    labels: &[String],
    order: Order,
) -> Option<Expr> {
    let with_key = |label: &String| {
        (
            Datum::Bytes(order.key(label).into()),
            Datum::text(label.as_str()),
        )
    };
    let mut pairs = Vec::from_iter(labels.iter().map(with_key));
    pairs.sort();
    let (keys, labels): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
    if !keys.is_sorted_by(|a, b| a < b) {
        return None;
    }
    let list = |items, ty| Expr::constant(Array::new(items).into(), Type::Array(ty));
    let arguments = vec![
        key.clone(),
        list(keys, &Type::Bytea),
        list(labels, &Type::Text),
    ];
    Some(match key.ty.element() {
        Some(_) => call("labels_of_keys", arguments, Type::Array(&Type::Text)),
        None => call("label_of_key", arguments, Type::Text),
    })
}

/// The least and the greatest address within a network.
pub(in crate::optimize) fn network_bounds(network: &Expr) -> Option<[Expr; 2]> {
    let builtin = |name, arguments: Vec<Expr>| {
        let found =
            resolve_function(name, &Vec::from_iter(arguments.iter().map(|of| of.ty))).ok()?;
        Some(Expr::call(found.function, arguments, found.result))
    };
    let first = builtin("network", vec![network.clone()])?;
    let last = builtin("broadcast", vec![network.clone()])?;
    let all_bits = Expr::constant(Datum::Int(-1), Type::Int4);
    Some([
        Expr::new(ExprKind::Cast(Box::new(first)), network.ty),
        builtin("set_masklen", vec![last, all_bits])?,
    ])
}

/// A condition that is true only if the clocks of the session's time zone never change.
pub(in crate::optimize) fn has_fixed_offset() -> Expr {
    call("has_fixed_offset", Vec::new(), Type::Bool)
}

/// The least or the greatest value of a date or timestamp column that its cast may turn into `moment`.
pub(in crate::optimize) fn time_bound(moment: &Expr, is_greatest: bool, ty: Type) -> Expr {
    let mut bound = moment.clone();
    if moment.ty == Type::TimestampTz {
        bound = call(
            "local_time_bound",
            vec![bound, Expr::boolean(is_greatest)],
            Type::Timestamp,
        );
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
    let pattern = pattern.trim_start_matches(aurora_datum::ASCII_PATTERN);
    let anchored = pattern.strip_prefix('^').filter(|rest| !rest.contains('|'));
    // SIMILAR TO puts its whole pattern into one group.
    let group = anchored.and_then(|rest| rest.strip_prefix('(')?.strip_suffix(")$"));
    let group = group
        .filter(|inner| !inner.contains(['(', ')']))
        .map(|inner| inner.strip_prefix("?:").unwrap_or(inner));
    let mut chars = group.or(anchored).unwrap_or_default().chars().peekable();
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

/// Whether a time zone is UTC, or a POSIX rule such as `<+0200>-2:00`.
fn is_offset(zone: &str) -> bool {
    let rule = zone.strip_prefix('<').and_then(|rest| rest.split_once('>'));
    zone == "UTC"
        || rule.is_some_and(|(_, offset)| offset.chars().all(|of| "+-:0123456789".contains(of)))
}

fn widened(context: &Context, arguments: &[Datum]) -> Result<Datum> {
    let &[Datum::Float8(value), Datum::Bool(is_greatest)] = arguments else {
        return Ok(Datum::Null);
    };
    let margin = if value.is_finite() {
        value.abs() * FLOAT_ERROR
    } else {
        0.0
    };
    let bound = if is_greatest {
        value + margin
    } else {
        value - margin
    };
    cast(context, Datum::Float8(bound), Type::Float8, Type::Numeric)
}

fn extreme_item(arguments: &[Datum]) -> Datum {
    let [Datum::Array(array), Datum::Bool(is_greatest)] = arguments else {
        return Datum::Null;
    };
    let items = array.items().iter().filter(|item| !item.is_null());
    let found = if *is_greatest {
        items.max()
    } else {
        items.min()
    };
    found.cloned().unwrap_or(Datum::Null)
}

fn utf8_start(value: &Datum) -> Datum {
    let bytes: Vec<u8> = match value {
        Datum::Bytes(bytes) => bytes.to_vec(),
        Datum::Text(wide) => wide
            .chars()
            .map_while(|byte| u8::try_from(byte).ok())
            .collect(),
        _ => return Datum::Null,
    };
    Datum::text(bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid()))
}

/// `table` has an array of ascending keys, and an array of their labels.
fn label_of_key(key: &Datum, table: &[Datum]) -> Datum {
    let [Datum::Array(keys), Datum::Array(labels)] = table else {
        return Datum::Null;
    };
    keys.items()
        .binary_search(key)
        .map_or(Datum::Null, |at| labels.items()[at].clone())
}

fn labels_of_keys(keys: &Datum, table: &[Datum]) -> Datum {
    let Datum::Array(keys) = keys else {
        return Datum::Null;
    };
    let keys = keys.items().iter().filter(|key| !key.is_null());
    Array::new(keys.map(|key| label_of_key(key, table)).collect()).into()
}
