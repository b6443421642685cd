//! Prepares constant arguments (patterns, intervals, time zones) once, when an expression is bound.

use super::bind::types;
use super::bound::{Node, Typed};
use super::calendar::DAY_US;
use super::datum::{Datum, Kind};
use super::error::ExprError;
use super::every::TruncationInterval;
use super::function::Function;
use super::kernel::Kernel;
use super::pattern::Pattern;
use super::text::Rewrite;
use super::time_zone::TimeZone;
use super::{Arithmetic, BoundJsonQuery, Expr};

/// Builds the node for a function call that has passed type checking.
pub(super) fn call(
    expr: &Expr,
    function: Function,
    mut arguments: Vec<Typed>,
) -> Result<Node, ExprError> {
    let regex = |why| types(expr, "a regular expression", why);
    let constants = arguments
        .iter()
        .skip(1)
        .map(|argument| match &argument.node {
            Node::Literal(datum) => Some(datum),
            _ => None,
        });
    let constants: Vec<Option<&Datum<'_>>> = constants.collect();
    let node = match (function, &constants[..]) {
        (Function::Truncate, [Some(Datum::Text(span))]) => {
            let is_date = arguments[0].kind == Kind::Date;
            let every =
                TruncationInterval::parse(span).filter(|every| !is_date || every.is_of_days());
            let expected = match is_date {
                true => "a span of days such as 1d, 1w, 1mo, 1q or 1y",
                false => "a span such as 15m, 1h, 1d, 1w, 1mo, 1q or 1y",
            };
            let every = every.ok_or_else(|| types(expr, expected, format!("{span:?}")))?;
            let of = first(&mut arguments);
            match of.time_zone().cloned() {
                Some(zone) => Node::Kernel(Kernel::TruncateInZone(zone, every), vec![*of]),
                None => Node::Truncate(of, every),
            }
        }
        (Function::ConvertTimeZone, [Some(Datum::Text(name))]) => {
            let expected = "an IANA time zone such as \"Europe/Berlin\" or \"UTC\"";
            let unknown = || types(expr, expected, format!("{name:?}"));
            let zone = TimeZone::named(name).ok_or_else(unknown)?;
            Node::Kernel(Kernel::InZone(zone), vec![arguments.swap_remove(0)])
        }
        (
            Function::Replace | Function::ReplaceAll,
            [Some(Datum::Text(find)), Some(Datum::Text(by))],
        ) => {
            let all = function == Function::ReplaceAll;
            let rewrite = Rewrite::replace(find, by, all).map_err(regex)?;
            Node::Rewrite(first(&mut arguments), rewrite)
        }
        (Function::Extract, [Some(Datum::Text(find)), Some(Datum::Exact(group))]) => {
            let rewrite = Rewrite::extract(find, *group)
                .map_err(|(expected, got)| types(expr, &expected, got))?;
            Node::Rewrite(first(&mut arguments), rewrite)
        }
        (function, [Some(Datum::Text(source))]) if function.is_search() => {
            let pattern = Pattern::new(function, source);
            let pattern = pattern.map_err(|why| match function {
                Function::Matches => regex(why),
                _ => types(expr, "a pattern", why),
            })?;
            Node::Kernel(Kernel::Matches(pattern), vec![arguments.swap_remove(0)])
        }
        (Function::JsonQuery, [Some(Datum::Text(text))]) => {
            let query = BoundJsonQuery::parse(text)
                .ok_or_else(|| types(expr, "a JSON query", format!("{text:?}")))?;
            Node::Json(first(&mut arguments), query.into())
        }
        (Function::Slice, constants) => match slice(constants) {
            Some(kernel) => Node::Kernel(kernel, vec![arguments.swap_remove(0)]),
            None => Node::Call(function, arguments),
        },
        (
            Function::Matches
            | Function::Replace
            | Function::ReplaceAll
            | Function::Extract
            | Function::JsonQuery
            | Function::Truncate
            | Function::ConvertTimeZone,
            _,
        ) => {
            let expected = "a pattern, span or replacement that is a constant";
            return Err(types(expr, expected, "a value that is not constant".into()));
        }
        _ => match Kernel::of(function) {
            Some(kernel) => {
                let arguments = arguments.into_iter().map(Typed::into_local_time);
                Node::Kernel(kernel, arguments.collect())
            }
            None => Node::Call(function, arguments),
        },
    };
    Ok(node)
}

/// Returns Arrow's substring kernel, if the arguments are constants for which it gives the same result as Polars. The
/// two differ when a negative offset points before the start of the string: Arrow moves the slice to the start and
/// keeps its length, whereas Polars drops the part that lies outside the string.
fn slice(constants: &[Option<&Datum<'_>>]) -> Option<Kernel> {
    let (offset, length) = match constants {
        [Some(Datum::Exact(offset))] => (offset, None),
        [Some(Datum::Exact(offset @ 0..)), Some(Datum::Exact(length))] => {
            (offset, Some(u64::try_from(*length).ok()?))
        }
        _ => return None,
    };
    Some(Kernel::Slice(i64::try_from(*offset).ok()?, length))
}

fn first(arguments: &mut Vec<Typed>) -> Box<Typed> {
    Box::new(arguments.swap_remove(0))
}

/// Converts the duration constant `of` to the unit of `other_operand`: days for a date or a difference of dates, and
/// microseconds for a timestamp or a difference of timestamps. In all other cases, returns `of` unchanged.
pub(super) fn convert_duration(
    expr: &Expr,
    of: Typed,
    other_operand: &Typed,
) -> Result<Typed, ExprError> {
    let (Kind::Duration, Node::Literal(Datum::Exact(us))) = (of.kind, &of.node) else {
        return Ok(of);
    };
    let of_what = match &other_operand.node {
        Node::Arithmetic(Arithmetic::Sub, left, _) if other_operand.kind == Kind::Int => left.kind,
        _ => other_operand.kind,
    };
    let unit = match of_what {
        Kind::Date => i128::from(DAY_US),
        Kind::Timestamp { .. } => 1,
        _ => return Ok(of),
    };
    if us % unit != 0 {
        let got = Expr::Literal(super::Literal::Duration(*us as i64)).to_string();
        return Err(types(
            expr,
            "a whole number of days to combine with a date",
            got,
        ));
    }
    Ok(Typed::new(
        Kind::Int,
        Node::Literal(Datum::Exact(us / unit)),
    ))
}
