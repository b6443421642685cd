//! The functions, operators and aggregates of ranges and multiranges.

use super::format::Spans;
use super::span::{Cut, Span, contains, difference, hull, intersection, overlapping, union};
use super::{Kind, Ranges};
use crate::builtins::aggregate::basic::fold;
use crate::error::{Error, Result, SqlState};
use crate::function::{Accumulator, Declaration, aggregate, rows, scalar, set};
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum::{self, Bool};

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("int4range(int4, int4, text?) int4range nulls", |_, a| new_range(Type::Int4, a)),
    scalar("int8range(int8, int8, text?) int8range nulls", |_, a| new_range(Type::Int8, a)),
    scalar("numrange(numeric, numeric, text?) numrange nulls", |_, a| new_range(Type::Numeric, a)),
    scalar("daterange(date, date, text?) daterange nulls", |_, a| new_range(Type::Date, a)),
    scalar("tsrange(timestamp, timestamp, text?) tsrange nulls", |_, a| new_range(Type::Timestamp, a)),
    scalar("tstzrange(timestamptz, timestamptz, text?) tstzrange nulls", |_, a| new_range(Type::TimestampTz, a)),
    scalar("int4multirange(int4range?...) int4multirange nulls", |_, a| new_multirange(Type::Int4, a)),
    scalar("int8multirange(int8range?...) int8multirange nulls", |_, a| new_multirange(Type::Int8, a)),
    scalar("nummultirange(numrange?...) nummultirange nulls", |_, a| new_multirange(Type::Numeric, a)),
    scalar("datemultirange(daterange?...) datemultirange nulls", |_, a| new_multirange(Type::Date, a)),
    scalar("tsmultirange(tsrange?...) tsmultirange nulls", |_, a| new_multirange(Type::Timestamp, a)),
    scalar("tstzmultirange(tstzrange?...) tstzmultirange nulls", |_, a| new_multirange(Type::TimestampTz, a)),
    // The constructors of the types of CREATE TYPE. The first argument is an empty range of that type.
    scalar("_range(anyrange, anyelement, anyelement, text?) anyrange nulls", |_, a| constructed(a, new_range)),
    scalar("_multirange(anyrange, anyrange?...) anymultirange nulls", |_, a| constructed(a, new_multirange)),
    scalar("_multirange_of(anyrange, anycompatiblearray) anymultirange", multirange_of),
    scalar("@>(anyrange, T) bool for anyrange anymultirange", includes),
    scalar("@>(anymultirange, T) bool for anyrange anymultirange", includes),
    scalar("<@(anyrange, T) bool for anyrange anymultirange", is_within),
    scalar("<@(anymultirange, T) bool for anyrange anymultirange", is_within),
    scalar("&&(anyrange, T) bool for anyrange anymultirange", overlaps),
    scalar("&&(anymultirange, T) bool for anyrange anymultirange", overlaps),
    scalar("<<(anyrange, T) bool for anyrange anymultirange", is_before),
    scalar("<<(anymultirange, T) bool for anyrange anymultirange", is_before),
    scalar(">>(anyrange, T) bool for anyrange anymultirange", is_after),
    scalar(">>(anymultirange, T) bool for anyrange anymultirange", is_after),
    scalar("&<(anyrange, T) bool for anyrange anymultirange", ends_no_later),
    scalar("&<(anymultirange, T) bool for anyrange anymultirange", ends_no_later),
    scalar("&>(anyrange, T) bool for anyrange anymultirange", starts_no_earlier),
    scalar("&>(anymultirange, T) bool for anyrange anymultirange", starts_no_earlier),
    scalar("-|-(anyrange, T) bool for anyrange anymultirange", is_adjacent),
    scalar("-|-(anymultirange, T) bool for anyrange anymultirange", is_adjacent),
    scalar("@>(T, anyelement) bool for anyrange anymultirange", |_, a| Ok(Bool(contains(spans(&a[0]), &[Span::point(&a[1])])))),
    scalar("<@(anyelement, T) bool for anyrange anymultirange", |_, a| Ok(Bool(contains(spans(&a[1]), &[Span::point(&a[0])])))),
    scalar("+(T, T) T for anyrange anymultirange", |_, a| result(&a[0], union_of(a)?, "union")),
    scalar("-(T, T) T for anyrange anymultirange", |_, a| result(&a[0], difference(spans(&a[0]), spans(&a[1])), "difference")),
    scalar("*(T, T) T for anyrange anymultirange", |_, a| intersect(&a[0], &a[1])),
    scalar("lower(T) anyelement for anyrange anymultirange", |_, a| Ok(bound(&a[0], 0))),
    scalar("upper(T) anyelement for anyrange anymultirange", |_, a| Ok(bound(&a[0], 1))),
    scalar("isempty(T) bool for anyrange anymultirange", |_, a| Ok(Bool(spans(&a[0]).is_empty()))),
    scalar("lower_inc(T) bool for anyrange anymultirange", |_, a| test_hull(a, |all| all.includes()[0])),
    scalar("upper_inc(T) bool for anyrange anymultirange", |_, a| test_hull(a, |all| all.includes()[1])),
    scalar("lower_inf(T) bool for anyrange anymultirange", |_, a| test_hull(a, |all| all.lower == Cut::Lowest)),
    scalar("upper_inf(T) bool for anyrange anymultirange", |_, a| test_hull(a, |all| all.upper == Cut::Highest)),
    scalar("range_merge(anyrange, anyrange) anyrange", |_, a| Ok(kind(&a[0]).value(hull(&union_of(a)?)))),
    scalar("range_merge(anymultirange) anyrange", |_, a| Ok(kind(&a[0]).multiple(false).value(hull(spans(&a[0]))))),
    scalar("multirange(anyrange) anymultirange", |_, a| Ok(multirange(&a[0]))),
    set("unnest(anymultirange) anyrange", |_, a| {
        rows(spans(&a[0]).iter().map(|span| kind(&a[0]).multiple(false).value([span.clone()])).collect())
    }),
    aggregate("range_agg(T) anymultirange for anyrange anymultirange", || Box::new(Union::default())),
    aggregate("range_intersect_agg(T) T for anyrange anymultirange", || fold(|all, value| intersect(all, value).map(|new| *all = new))),
];

fn spans(value: &Datum) -> &[Span] {
    &value.get::<Ranges>().spans
}

fn kind(value: &Datum) -> Kind {
    value.get::<Ranges>().kind
}

fn constructed(a: &[Datum], new: fn(Type, &[Datum]) -> Result<Datum>) -> Result<Datum> {
    a[0].non_null()
        .map_or(Ok(Datum::Null), |empty| new(kind(empty).range.0, &a[1..]))
}

/// The constructor with `VARIADIC`.
fn multirange_of(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (own, ranges) = (kind(&a[0]), a[1].array().items());
    let is_own = |range: &Datum| range.downcast::<Ranges>().is_some_and(|of| of.kind == own);
    match ranges.iter().filter_map(Datum::non_null).all(is_own) {
        true => new_multirange(own.range.0, &[&a[..1], ranges].concat()),
        false => Err(Error::unsupported("a direct call of _multirange_of")),
    }
}

fn new_range(ty: Type, a: &[Datum]) -> Result<Datum> {
    let includes = match a
        .get(2)
        .map_or(Some(&b"[)"[..]), |flags| flags.non_null().map(Datum::bytes))
    {
        Some([lower @ (b'[' | b'('), upper @ (b']' | b')')]) => [*lower == b'[', *upper == b']'],
        Some(_) => {
            return Err(SqlState::SYNTAX_ERROR
                .error("invalid range bound flags")
                .with_hint("use [], [), (] or ()")
                .worded(
                    "invalid range bound flags",
                    r#"Valid values are "[]", "[)", "(]", and "()"."#,
                ));
        }
        None => {
            return Err(
                SqlState::DATA_EXCEPTION.error("range constructor flags argument must not be null")
            );
        }
    };
    let kind = Kind::of(ty);
    Ok(kind.value(Span::new(
        kind.range.0,
        [a[0].clone(), a[1].clone()],
        includes,
    )?))
}

fn new_multirange(ty: Type, a: &[Datum]) -> Result<Datum> {
    match a {
        [Datum::Null] => Ok(Datum::Null),
        _ if a.iter().any(Datum::is_null) => {
            Err(SqlState::NULL_VALUE_NOT_ALLOWED
                .error("multirange values cannot contain null members"))
        }
        _ => Ok(Kind::of(ty).multiple(true).value(union_of(a)?)),
    }
}

pub(super) fn multirange(range: &Datum) -> Datum {
    kind(range).multiple(true).value(spans(range).to_vec())
}

/// The union of all arguments.
fn union_of(a: &[Datum]) -> Result<Vec<Span>> {
    union(a.iter().flat_map(spans).cloned().collect())
}

/// The result of a set operation, in the type of an operand.
fn result(operand: &Datum, spans: Vec<Span>, operation: &str) -> Result<Datum> {
    if spans.len() > 1 && !kind(operand).is_multiple {
        return Err(SqlState::DATA_EXCEPTION.error(format!(
            "result of range {operation} would not be contiguous"
        )));
    }
    Ok(kind(operand).value(spans))
}

fn intersect(left: &Datum, right: &Datum) -> Result<Datum> {
    result(
        left,
        intersection(spans(left), spans(right)),
        "intersection",
    )
}

fn bound(value: &Datum, which: usize) -> Datum {
    hull(spans(value))
        .and_then(|all| all.bounds()[which].cloned())
        .unwrap_or_default()
}

fn test_hull(a: &[Datum], test: fn(Span) -> bool) -> Result<Datum> {
    Ok(Bool(hull(spans(&a[0])).is_some_and(test)))
}

/// An empty value is neither before, after nor next to any other.
fn compare_hulls(a: &[Datum], test: fn(Span, Span) -> bool) -> Result<Datum> {
    let hulls = hull(spans(&a[0])).zip(hull(spans(&a[1])));
    Ok(Bool(hulls.is_some_and(|(left, right)| test(left, right))))
}

fn includes(_: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(Bool(contains(spans(&a[0]), spans(&a[1]))))
}

fn is_within(_: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(Bool(contains(spans(&a[1]), spans(&a[0]))))
}

fn overlaps(_: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(Bool(
        spans(&a[0])
            .iter()
            .any(|span| !overlapping(spans(&a[1]), span).is_empty()),
    ))
}

fn is_before(_: &Context, a: &[Datum]) -> Result<Datum> {
    compare_hulls(a, |left, right| left.upper <= right.lower)
}

fn is_after(_: &Context, a: &[Datum]) -> Result<Datum> {
    compare_hulls(a, |left, right| left.lower >= right.upper)
}

fn ends_no_later(_: &Context, a: &[Datum]) -> Result<Datum> {
    compare_hulls(a, |left, right| left.upper <= right.upper)
}

fn starts_no_earlier(_: &Context, a: &[Datum]) -> Result<Datum> {
    compare_hulls(a, |left, right| left.lower >= right.lower)
}

fn is_adjacent(_: &Context, a: &[Datum]) -> Result<Datum> {
    compare_hulls(a, |left, right| {
        left.upper == right.lower || left.lower == right.upper
    })
}

#[derive(Default)]
struct Union {
    kind: Option<Kind>,
    spans: Spans,
}

impl Accumulator for Union {
    fn add(&mut self, _: &Context, a: &[Datum]) -> Result<()> {
        self.kind = Some(kind(&a[0]).multiple(true));
        self.spans.add(spans(&a[0]).iter().cloned())
    }

    fn result(&self, _: &Context) -> Result<Datum> {
        let spans = union(self.spans.all.clone())?;
        Ok(self.kind.map_or(Datum::Null, |kind| kind.value(spans)))
    }
}
