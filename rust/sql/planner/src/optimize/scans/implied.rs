//! Restates a restriction for the form in which an index holds its column.
//!
//! A comparison may convert its column, and an index may too. In MySQL's dialect, an index on `name` holds collation keys,
//! and `name = BINARY 'Ann'` compares bytes. That implies `name = 'Ann'` by code points, and so an equal collation key.

use aurora_datum::{Datum, Type};
use aurora_scan::collation::Order;
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::MySqlType;
use aurora_sql_plan::Comparison::{Eq, Ge, Gt, Le, Lt};
use aurora_sql_plan::Restriction::{self, Any, Compare, NotNull, Same, StartsWith};
use aurora_sql_plan::{Expr, ExprKind, Scan};

use crate::optimize::scans::bounds::{decimal_bound, label_with_key, text_of_bytes};

/// The column that an expression is, if its stored values compare as SQL's do.
pub(in crate::optimize) fn native_column<'s>(scan: &'s Scan, expr: &Expr) -> Option<&'s SqlColumn> {
    let slot = match &expr.kind {
        ExprKind::Cast(text) if expr.ty == Type::Text && is_text(text) => text.as_slot(),
        _ => expr.as_slot(),
    };
    Some(&scan.table.columns[scan.position_of(slot?)?]).filter(|column| column.is_native())
}

fn is_text(expr: &Expr) -> bool {
    matches!(expr.ty, Type::Text | Type::Varchar | Type::Char)
}

/// The only argument of a call of the function with this name.
fn argument_of<'e>(name: &str, expr: &'e Expr) -> Option<&'e Expr> {
    match &expr.kind {
        ExprKind::Call(function, arguments) if function.name == name => arguments.first(),
        _ => None,
    }
}

/// All values that a column of MySQL's `ENUM` can have.
fn labels_of(scan: &Scan, column: &Expr) -> Option<Vec<String>> {
    let column = native_column(scan, column)?;
    let declared = column.mysql.as_ref()?;
    match &declared.ty {
        MySqlType::Enum(labels) if declared.is_limited => Some(column.with_invalid_label(labels)),
        _ => None,
    }
}

/// The column of MySQL's `ENUM` that a sort key orders by the positions of its labels.
pub(in crate::optimize) fn ordered_enum<'e>(scan: &Scan, key: &'e Expr) -> Option<&'e Expr> {
    let (ExprKind::Cast(column), Type::Enum(of)) = (&key.kind, key.ty) else {
        return None;
    };
    of.texts().eq(&labels_of(scan, column)?).then_some(column)
}

/// The restrictions on other expressions that hold wherever this one does.
pub(in crate::optimize) fn implied(
    scan: &Scan,
    expr: &Expr,
    restriction: &Restriction,
) -> Vec<(Expr, Restriction)> {
    if let (ExprKind::Cast(column), Type::Float8) = (&expr.kind, expr.ty)
        && native_column(scan, column).is_some()
    {
        let all = for_number(column.ty, restriction).into_iter();
        return all.map(|implied| ((**column).clone(), implied)).collect();
    }
    // A join looks a decimal up in a key of integers. In MySQL, a `BIGINT UNSIGNED` refers so to an auto-increment key.
    if let (ExprKind::Cast(column), Type::Numeric, Compare(Eq, value)) =
        (&expr.kind, expr.ty, restriction)
        && column.ty.is_integer()
        && column.as_slot().is_some()
        && !value.slots().is_empty()
    {
        return vec![((**column).clone(), restriction.clone())];
    }
    let text = for_text(expr, restriction)
        .or_else(|| for_label(scan, expr, restriction))
        .or_else(|| for_padded_text(scan, expr, restriction));
    Vec::from_iter(text.or_else(|| for_collation_key(scan, expr, restriction)))
}

/// From a `double precision` to the number that was cast to it.
fn for_number(ty: Type, restriction: &Restriction) -> Vec<Restriction> {
    match (ty, restriction) {
        (Type::Float4, Compare(..)) => vec![restriction.clone()],
        (Type::Numeric, Compare(comparison, value)) => {
            let sides = [(Ge, [Eq, Gt, Ge]), (Le, [Eq, Lt, Le])].into_iter();
            sides
                .filter(|(_, of)| of.contains(comparison))
                .map(|(side, _)| Compare(side, decimal_bound(value, side == Le)))
                .collect()
        }
        _ => Vec::new(),
    }
}

/// From the bytes of a text to the text.
fn for_text(expr: &Expr, restriction: &Restriction) -> Option<(Expr, Restriction)> {
    let text = |bytes| {
        argument_of("mysql__bytes", bytes)
            .filter(|text| text.ty == Type::Text)
            .cloned()
    };
    match restriction {
        Compare(Eq, bytes) => Some((text(expr)?, Compare(Eq, text_of_bytes(bytes)))),
        StartsWith(bytes) => Some((
            text(argument_of("mysql__widen", expr)?)?,
            StartsWith(text_of_bytes(bytes)),
        )),
        _ => None,
    }
}

/// From the collation key of an `ENUM` to its label, which an index holds as it is.
fn for_label(scan: &Scan, expr: &Expr, restriction: &Restriction) -> Option<(Expr, Restriction)> {
    let (column, order) = (expr.collated()?, expr.order_argument()?);
    let labels = &labels_of(scan, column)?;
    let implied = match restriction {
        Compare(Eq, key) => Compare(Eq, label_with_key(key, labels, order)?),
        Same(key) => Same(label_with_key(key, labels, order)?),
        Any(keys) => Any(label_with_key(keys, labels, order)?),
        _ => return None,
    };
    Some((column.clone(), implied))
}

/// From an equality in `utf8mb4_bin`, which ignores trailing spaces, to a column with another collation.
fn for_padded_text(
    scan: &Scan,
    expr: &Expr,
    restriction: &Restriction,
) -> Option<(Expr, Restriction)> {
    let Compare(Eq, key) = restriction else {
        return None;
    };
    let (column, value) = (expr.collated()?, key.collated()?);
    if expr.order_argument()? != Order::PADDED_CODE_POINTS || !is_text(column) || !is_text(value) {
        return None;
    }
    let declared = native_column(scan, column)?.mysql.as_ref();
    match declared.and_then(|declared| declared.collation.order()) {
        Some(order) if order == Order::PADDED_CODE_POINTS => None,
        Some(order) if order.pads() => Some((
            column.clone().collation_key(order),
            Compare(Eq, value.clone().collation_key(order)),
        )),
        _ => {
            // The cast makes a search ignore the last spaces.
            let start = Expr::new(ExprKind::Cast(Box::new(value.clone())), Type::Char);
            Some((column.clone(), StartsWith(start)))
        }
    }
}

/// From a text column of MySQL's dialect to its collation key.
fn for_collation_key(
    scan: &Scan,
    expr: &Expr,
    restriction: &Restriction,
) -> Option<(Expr, Restriction)> {
    let declared = native_column(scan, expr)?.mysql.as_ref()?;
    let order = declared.collation.order()?;
    let implied = match restriction {
        _ if !is_text(expr) || matches!(declared.ty, MySqlType::Enum(_)) => return None,
        Same(value) if matches!(value.kind, ExprKind::Constant(Datum::Null)) => {
            Same(Expr::null(Type::Bytea))
        }
        Compare(Eq, value) if is_text(value) => Compare(Eq, value.clone().collation_key(order)),
        NotNull | StartsWith(_) => restriction.clone(),
        _ => return None,
    };
    Some((expr.clone().collation_key(order), implied))
}
