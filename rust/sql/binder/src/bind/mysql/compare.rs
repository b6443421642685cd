//! Comparisons, collations, IN and LIKE.

use aurora_datum::{Context, Datum, Result, SqlMode, SqlState, Type};
use aurora_scan::collation::Order;
use aurora_sql_plan::collation::{like_function, spelling_function};
use aurora_sql_plan::{Comparison, Expr, ExprKind, FieldType, Firmness, Plan, Shape, SubqueryKind};
use sqlparser::ast;

use super::collations::{collation_of, compared_in, yielding, yielding_to};
use super::convert::{
    apply, call, cast, converted, is_read_as_number, plain, set_bits, shared_call, widened_if,
};
use super::fault;
use super::types::{Class, SET, integer, is_binary, is_column, scale_of};
use crate::bind::Binder;
use crate::bind::expr::coerce::folded;
use crate::bind::expr::literal::{array_of, text_constant};

/// The order of a text, unless it compares by code points.
pub fn order_of(value: &Expr) -> Option<Order> {
    let is_text = Class::of(value) == Class::Text && value.ty != Type::Record;
    is_text.then(|| value.shape.text_collation.order())?
}

fn collation_key(text: Expr, order: Order) -> Result<Expr> {
    // The function ignores the padding, and without a cast an index can serve it.
    let text = if text.ty == Type::Char {
        text
    } else {
        converted(text, Class::Text)?
    };
    // A constant is not folded, because an index on a prefix is searched by the first characters of its text.
    Ok(text.collation_key(order))
}

/// What is equal for the values that MySQL finds equal.
pub fn equality_key(value: Expr) -> Result<Expr> {
    match (order_of(&value), value.ty) {
        (Some(order), _) if value.shape.labels.is_none() => {
            compared_in([&value]).map_err(|error| error.mysql(1271))?;
            collation_key(value, order)
        }
        (_, Type::Record) => plain(value),
        (_, Type::Json | Type::Jsonb) => call("_json_comparand", [value]),
        _ => Ok(value),
    }
}

/// What sorts as MySQL sorts the value.
pub fn order_key(value: Expr) -> Result<Expr> {
    match (value.shape.labels, Class::of(&value)) {
        (Some(labels), _) if labels.name == SET => set_bits(value, labels),
        (Some(labels), _) if value.ty == Type::Text => Ok(cast(value, Type::Enum(labels))),
        (_, Class::Json) => call("_json_key", [value]),
        _ => equality_key(value),
    }
}

/// Whether a value is the same for all rows.
fn is_known(value: &Expr) -> bool {
    !value.contains(&|part| matches!(part.kind, ExprKind::Slot(_) | ExprKind::Subquery(_)))
        && !value.is_volatile()
}

/// Whether a value is a column of a table or of a derived table.
fn is_stored(value: &Expr) -> bool {
    value.as_slot().is_some() && !value.shape.is_computed
}

/// Whether a computed number meets a text. Where several values are compared, both then become floats.
///
/// MySQL does that for a column too, but not when it searches an index. So for `IN` and `BETWEEN`, a column stays
/// exact here. The operand of `CASE` always counts as computed.
fn meets_text(number: &Expr, other: &Expr) -> bool {
    Class::of(number).is_number()
        && !is_stored(number)
        && Class::of(other) == Class::Text
        && !matches!(other.kind, ExprKind::Parameter(_))
}

/// The constant of a query such as `SELECT 1`. MySQL compares `compared` with it as if it stood in the query's place.
pub fn constant_for<'p>(compared: &Expr, plan: &'p Plan) -> Option<&'p Expr> {
    let Plan::Compute { input, columns } = plan else {
        return None;
    };
    let [(_, value)] = &columns[..] else {
        return None;
    };
    let has_number = Class::of(value).is_number() || Class::of(compared).is_number();
    (**input == Plan::one_row() && has_number && is_known(value)).then_some(value)
}

/// The class in which two values are compared.
fn compared_as(left: &Expr, right: &Expr) -> Class {
    let (low, high) = if Class::of(left) <= Class::of(right) {
        (left, right)
    } else {
        (right, left)
    };
    match (Class::of(low), Class::of(high)) {
        (Class::Null, other) => other,
        (Class::Json, _) | (_, Class::Json) => Class::Json,
        (one, other) if one == other || other.is_number() => other,
        (Class::Text, _) => Class::Bytes,
        (Class::Time, _) => Class::Time,
        (one, _) if one.is_temporal() => Class::DateTime,
        (one, _) if one != Class::Double && high.shape.is_bits => Class::Decimal,
        // MySQL converts a constant to the type of a column, and a parameter to that of any integer. Otherwise both become
        // floats, and a large integer equals its neighbours.
        (Class::Int | Class::Wide, _)
            if is_known(high)
                && (is_stored(low) || matches!(high.kind, ExprKind::Parameter(_))) =>
        {
            Class::Decimal
        }
        _ => Class::Double,
    }
}

/// The integer that a column takes a constant text or float for, if that is too large for a float to have a fraction.
fn large_integer(constant: &Expr) -> Result<Option<Expr>> {
    const SIZES: std::ops::Range<f64> = (1_u64 << 53) as f64..u64::MAX as f64;
    let (float, digits) = match &constant.kind {
        ExprKind::Constant(Datum::Float8(float)) => (*float, format!("{float:.0}")),
        ExprKind::Constant(Datum::Text(text)) if text.contains('.') => {
            (text.parse().unwrap_or(0.0), text.to_string())
        }
        _ => return Ok(None),
    };
    // The largest `BIGINT` rounds to a float that is beyond its range, and equals that float.
    if !SIZES.contains(&float.abs()) || float == i64::MAX as f64 {
        return Ok(None);
    }
    let whole = shared_call("round", [call("_number", [text_constant(&digits)])?])?;
    let is_same =
        call("_double", [whole.clone()])?.kind == ExprKind::Constant(Datum::Float8(float));
    Ok(is_same.then_some(whole))
}

/// What a date, a time, a year or an integer is compared with, if `other` is the same for all rows and must be read as one.
fn read_for(value: &Expr, comparison: Comparison, other: Expr) -> Result<Expr> {
    let (own, class) = (Class::of(value), Class::of(&other));
    let is_year = value.shape.field == Some(FieldType::Year) && is_column(value);
    let is_read =
        is_year && class == Class::Text || class.is_number() && (is_year || own.is_temporal());
    let is_number_and_text = own.is_number() && class == Class::Text;
    if let (true, ExprKind::Subquery(subquery)) = (is_read || is_number_and_text, &other.kind)
        && subquery.kind == SubqueryKind::Scalar
        && let Some(constant) = constant_for(value, &subquery.query.plan)
    {
        return read_for(value, comparison, constant.clone());
    }
    if matches!(own, Class::Int | Class::Wide)
        && is_stored(value)
        && let Some(number) = large_integer(&other)?
    {
        return Ok(number);
    }
    if !is_read || !is_known(&other) {
        return Ok(other);
    }
    let (name, ty) = match (own, value.shape.field) {
        _ if is_year => return call("_compared_year", [other]),
        (Class::Time, _) => ("_time_near", "time"),
        (Class::Date, _) => ("_datetime_near", "date"),
        (_, Some(FieldType::Timestamp)) => ("_datetime_near", "timestamp"),
        _ => ("_datetime_near", "datetime"),
    };
    let digits = scale_of(value)
        .filter(|_| is_column(value))
        .map_or(integer(-1), integer);
    let side = match comparison {
        Comparison::Gt | Comparison::Le => -1,
        Comparison::Lt | Comparison::Ge => 1,
        Comparison::Eq | Comparison::Ne => 0,
    };
    call(name, [other, text_constant(ty), digits, integer(side)])
}

/// A text that is compared with several values, in the collation that they all have in common.
pub fn collated_with<'e>(
    value: Expr,
    others: impl Iterator<Item = &'e Expr> + Clone,
) -> Result<Expr> {
    if Class::of(&value) != Class::Text {
        return Ok(value);
    }
    let yields = |other: &Expr| {
        other.shape.firmness == Firmness::Literal && value.shape.firmness > Firmness::Literal
    };
    if others
        .clone()
        .any(|other| Class::of(other) == Class::Bytes && !yields(other))
    {
        return converted(value, Class::Bytes);
    }
    let mut all: Vec<&Expr> = others.collect();
    all.insert(0, &value);
    let shape = Shape {
        text_collation: compared_in(all.iter().copied())?,
        firmness: collation_of(all).firmness,
        ..value.shape
    };
    Ok(value.with_shape(shape))
}

/// A string in the collation of a text, for the functions in which one argument alone decides it.
pub(super) fn collated_as(value: Expr, model: &Expr) -> Result<Expr> {
    if Class::of(model) != Class::Text || !matches!(Class::of(&value), Class::Text | Class::Bytes) {
        return Ok(value);
    }
    let mut text = converted(value, Class::Text)?;
    text.shape.text_collation = model.shape.text_collation;
    Ok(text)
}

/// `BETWEEN` and `CASE` do not compare as JSON. They read a document as a number, as a time, or as its text with the quotes.
pub fn without_json<'e>(value: Expr, others: impl Iterator<Item = &'e Expr>) -> Result<Expr> {
    let least = others.map(Class::of).filter(|of| *of != Class::Null).min();
    match least.filter(|_| Class::of(&value) == Class::Json) {
        Some(class) if class.is_number() => converted(value, Class::Double),
        Some(Class::Date | Class::DateTime) => converted(value, Class::DateTime),
        Some(class @ (Class::Time | Class::Text)) => converted(value, class),
        _ => Ok(value),
    }
}

/// The value that `BETWEEN` compares with its bounds. Both comparisons are made in one class and one collation.
pub fn between_operand(value: Expr, bounds: [&Expr; 2]) -> Result<Expr> {
    let value = without_json(value, bounds.into_iter())?;
    if bounds.iter().any(|bound| meets_text(&value, bound)) {
        return converted(value, Class::Double);
    }
    let classes = bounds.map(Class::of);
    if !is_read_as_number(&value)
        || Class::of(&value) == Class::Json
        || !classes.contains(&Class::Text)
    {
        return collated_with(value, bounds.into_iter());
    }
    match classes[0].min(classes[1]) {
        other if other.is_number() => converted(value, Class::Double),
        Class::Date | Class::DateTime => comparand(value, Class::DateTime, None),
        _ => collated_with(value, bounds.into_iter()),
    }
}

/// Converts a value to the class of a comparison.
fn comparand(value: Expr, class: Class, order: Option<Order>) -> Result<Expr> {
    match class {
        Class::Int if value.ty.is_integer() => Ok(value),
        Class::Text => match order {
            Some(order) => collation_key(value, order),
            None => converted(value, class),
        },
        Class::Wide => converted(value, Class::Decimal),
        Class::Json => call("_json_comparand", [converted(value, class)?]),
        // A FLOAT(m,d) equals the number that it shows.
        Class::Double if is_column(&value) => match value.shape.fixed_digits {
            Some(digits) => call("_shown_float", [value, integer(digits)]),
            None => converted(value, class),
        },
        Class::Decimal if is_read_as_number(&value) => call("_number", [value]),
        Class::DateTime if Class::of(&value) >= Class::Text && !is_known(&value) => {
            call("_datetime_or_zero", [value])
        }
        Class::DateTime => {
            let written = match &value.kind {
                ExprKind::Constant(Datum::Text(text)) => Some(text.clone()),
                _ => None,
            };
            let moment = converted(value, class)?;
            let is_invalid = || matches!(forgiven(&moment), Some(Datum::Null));
            match written.filter(|_| !matches!(moment.kind, ExprKind::Constant(_))) {
                // The mode decides whether a date outside the calendar is valid.
                Some(text) if !is_invalid() => call("_compared_datetime", [text_constant(&text)]),
                Some(text) => fault(
                    SqlState::INVALID_DATETIME_FORMAT,
                    1525,
                    format!("Incorrect DATETIME value: '{text:.128}'"),
                ),
                None => Ok(moment),
            }
        }
        _ => converted(value, class),
    }
}

/// The value of a call on constants if its faults are forgiven.
fn forgiven(call: &Expr) -> Option<Datum> {
    let warnings = Some(aurora_datum::Warnings(std::sync::Arc::new(drop)));
    aurora_sql_plan::executor::evaluate_constant(
        call,
        0,
        &Context {
            warnings,
            sql_mode: SqlMode::ALLOW_INVALID_DATES,
            ..Context::default()
        },
    )
    .ok()
}

/// Two values in the form in which they compare.
pub fn comparands(left: Expr, right: Expr) -> Result<(Expr, Expr)> {
    let right = read_for(&left, Comparison::Eq, right)?;
    in_one_class(read_for(&right, Comparison::Eq, left)?, right)
}

fn in_one_class(left: Expr, right: Expr) -> Result<(Expr, Expr)> {
    let [left, right] = yielding([left, right])?;
    // A decimal that varies keeps its digits against one constant text, but not against a list.
    let keeps_digits = |number: &Expr, text: &Expr| {
        (Class::of(number), Class::of(text)) == (Class::Decimal, Class::Text)
            && !number.shape.is_unrounded
            && is_known(text)
            && !is_known(number)
    };
    let class = match keeps_digits(&left, &right) || keeps_digits(&right, &left) {
        true => Class::Decimal,
        false => compared_as(&left, &right),
    };
    let order = compared_in([&left, &right])?.order();
    if left.ty == right.ty
        && matches!(
            left.ty,
            Type::Bool | Type::Time | Type::TimestampTz | Type::Uuid
        )
    {
        return Ok((left, right));
    }
    Ok((
        comparand(left, class, order)?,
        comparand(right, class, order)?,
    ))
}

/// For a column that a comparison must convert, the value of its own type that is nearest to the other side.
fn nearest(column: &Expr, other: &Expr) -> Result<Option<Expr>> {
    let ExprKind::Cast(column) = &column.kind else {
        return Ok(None);
    };
    if !is_stored(column) || !is_known(other) {
        return Ok(None);
    }
    Ok(Some(match (column.ty, other.ty) {
        (ty, Type::Numeric | Type::Float8) if ty.is_integer() => call("_integer", [other.clone()])?,
        (Type::Date, Type::Timestamp) => cast(other.clone(), Type::Date),
        _ => return Ok(None),
    }))
}

/// The value in the type of a column, if nothing is lost. The column then needs no conversion.
fn in_type_of(column: &Expr, value: &Expr) -> Result<Option<Expr>> {
    Ok(Some(match (column.ty, &value.kind) {
        _ if column.as_slot().is_none() => return Ok(None),
        (Type::Bool, ExprKind::Constant(Datum::Int(bit @ (0 | 1)))) => Expr::boolean(*bit == 1),
        (Type::TimestampTz, _)
            if is_known(value) && compared_as(column, value) == Class::DateTime =>
        {
            cast(
                comparand(value.clone(), Class::DateTime, None)?,
                Type::TimestampTz,
            )
        }
        _ => return Ok(None),
    }))
}

pub fn compare(comparison: Comparison, left: Expr, right: Expr) -> Result<Expr> {
    use Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
    if right.as_slot().is_some() && is_known(&left) {
        return compare(comparison.mirrored(), right, left);
    }
    let right = read_for(&left, comparison, right)?;
    let left = read_for(&right, comparison.mirrored(), left)?;
    let right = in_type_of(&left, &right)?.unwrap_or(right);
    let (mut left, mut right) = in_one_class(left, right)?;
    if left.ty == Type::Jsonb && !matches!(comparison, Eq | Ne) {
        (left, right) = (call("_json_order", [left, right])?, integer(0));
    }
    // A condition on the column itself lets an index serve the comparison.
    let mut conditions = Vec::new();
    if let (Some(near), ExprKind::Cast(column)) = (nearest(&left, &right)?, &left.kind) {
        if matches!(near.kind, ExprKind::Constant(_)) && cast(near.clone(), right.ty) == right {
            return Ok(Expr::compare(comparison, (**column).clone(), near));
        }
        let implied = match comparison {
            Lt | Le => Some(Le),
            Gt | Ge => Some(Ge),
            _ => (comparison == Eq).then_some(Eq),
        };
        conditions.extend(implied.map(|implied| Expr::compare(implied, (**column).clone(), near)));
    }
    conditions.push(folded(
        ExprKind::Compare(comparison, Box::new(left), Box::new(right)),
        Type::Bool,
    ));
    Ok(Expr::all(conditions))
}

/// Values of one class, in the form in which they compare.
pub(super) fn keys_of(values: &[Expr]) -> Result<Vec<Expr>> {
    let widest = values
        .iter()
        .map(|value| compared_as(&values[0], value))
        .max()
        .unwrap_or(Class::Null);
    let is_mixed = values.iter().any(|value| Class::of(value).is_number()) && widest >= Class::Text;
    let (class, order) = (
        if is_mixed { Class::Double } else { widest },
        compared_in(values)?.order(),
    );
    values
        .iter()
        .map(|value| comparand(value.clone(), class, order))
        .collect()
}

fn is_among(value: Expr, items: Vec<Expr>) -> Result<Expr> {
    let ty = array_of(items[0].ty)?;
    Ok(value.equal_to_any(folded(ExprKind::Array(items), ty)))
}

/// Texts in a form in which a search by code points follows their collation. The first is what is searched for.
pub(super) fn searchable(both: [Expr; 2]) -> Result<[Expr; 2]> {
    let [pattern, text] = yielding(both)?;
    if [&pattern, &text].into_iter().any(is_binary) {
        return Ok([call("_widen", [pattern])?, call("_widen", [text])?]);
    }
    let collation = compared_in([&pattern, &text])?;
    let texts = [
        converted(pattern, Class::Text)?,
        converted(text, Class::Text)?,
    ];
    let pattern = texts[0].clone();
    Ok(
        match collation.order().filter(|_| collation.ignores_case()) {
            None => texts,
            Some(order) => texts.map(|text| {
                apply(
                    spelling_function(),
                    vec![text, pattern.clone(), Expr::of_order(order)],
                    Type::Text,
                )
            }),
        },
    )
}

impl Binder<'_> {
    /// Compares a value with one item of `IN` or `CASE`.
    pub(crate) fn equals_listed(&mut self, value: &Expr, item: Expr) -> Result<Expr> {
        let item = match meets_text(value, &item) {
            true => converted(item, Class::Double)?,
            false => item,
        };
        self.compare(Comparison::Eq, value.clone(), item)
    }

    pub(super) fn mysql_in(&mut self, value: &ast::Expr, list: &[ast::Expr]) -> Result<Expr> {
        let (value, mut items) = (self.expr(value)?, self.exprs(list)?);
        let value = collated_with(value, items.iter())?;
        if Class::of(&value) == Class::Text {
            items = items
                .into_iter()
                .map(|item| yielding_to(value.shape, item))
                .collect::<Result<_>>()?;
        }
        if Class::of(&value).is_temporal() || Class::of(&value) == Class::Wide {
            let read = items
                .into_iter()
                .map(|item| read_for(&value, Comparison::Eq, item));
            items = read.collect::<Result<_>>()?;
        }
        let mut classes = items
            .iter()
            .filter(|item| Class::of(item) != Class::Null)
            .map(|item| compared_as(&value, item));
        let class = classes
            .next()
            .filter(|first| classes.all(|other| other == *first));
        let Some(class) = class.filter(|_| items.len() > 1 && value.ty != Type::Record) else {
            return self.sharing(value, |binder, value| {
                let is_list = items.len() > 1;
                let tests = items.into_iter().map(|item| match is_list {
                    true => binder.equals_listed(value, item),
                    false => binder.compare(Comparison::Eq, value.clone(), item),
                });
                Ok(Expr::any(tests.collect::<Result<_>>()?))
            });
        };
        let order = order_of(&value);
        let value = comparand(value, class, order)?;
        let items = items
            .into_iter()
            .map(|item| comparand(item, class, order))
            .collect::<Result<Vec<_>>>()?;
        let near = items
            .iter()
            .map(|item| nearest(&value, item))
            .collect::<Result<Option<Vec<_>>>>()?;
        let mut conditions = Vec::new();
        if let (Some(near), ExprKind::Cast(column)) = (near, &value.kind) {
            conditions.push(is_among((**column).clone(), near)?);
        }
        conditions.push(is_among(value, items)?);
        Ok(Expr::all(conditions))
    }

    /// Calls a function that searches a text for a pattern. `build` gets both as [`searchable`] gives them.
    pub(super) fn searching(
        &mut self,
        [pattern, text]: [Expr; 2],
        build: impl FnOnce([Expr; 2]) -> Result<Expr>,
    ) -> Result<Expr> {
        self.sharing(pattern, |_, pattern| {
            build(searchable([pattern.clone(), text])?)
        })
    }

    pub(super) fn mysql_like(
        &mut self,
        text: &ast::Expr,
        pattern: &ast::Expr,
        escape: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let [text, mut pattern] = yielding([self.expr(text)?, self.expr(pattern)?])?;
        let escape = match escape {
            Some(tree) => Some(self.expr(tree)?),
            None => self
                .has_mode(SqlMode::NO_BACKSLASH_ESCAPES)
                .then(|| text_constant("")),
        };
        if let Some(escape) = escape {
            let (shape, is_binary) = (pattern.shape, Class::of(&pattern) == Class::Bytes);
            let written = widened_if(is_binary, pattern)?;
            pattern = call("_like_escape", [written, escape])?.with_shape(shape);
            if is_binary {
                pattern = call("_narrow", [pattern])?;
            }
        }
        if let Some(order) = compared_in([&text, &pattern])?.order()
            && ![Order::ICU, Order::PADDED_CODE_POINTS].contains(&order)
            && !is_binary(&text)
            && !is_binary(&pattern)
        {
            let arguments = vec![
                converted(text, Class::Text)?,
                converted(pattern, Class::Text)?,
                Expr::of_order(order),
            ];
            return Ok(apply(like_function(), arguments, Type::Bool));
        }
        self.searching([pattern, text], |[pattern, text]| {
            call("_like", [text, pattern])
        })
    }
}
