//! Array functions and operators.

use rustc_hash::FxHashSet;

use super::strings::{count, join};
use crate::chunked;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar, set};
use crate::interrupt::{try_all, try_any};
use crate::time::Context;
use crate::value::array::{Array, Dimension, check_dimension_count, subscript_error};
use crate::value::{Datum, each};

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar(
        "|| array_append(anycompatiblearray, anycompatible) anycompatiblearray nulls",
        |_, a| extend(&a[0], &[], &a[1..]),
    ),
    scalar(
        "|| array_prepend(anycompatible, anycompatiblearray) anycompatiblearray nulls",
        |_, a| extend(&a[1], &a[..1], &[]),
    ),
    scalar(
        "|| array_cat(anycompatiblearray, anycompatiblearray) anycompatiblearray nulls",
        concat,
    ),
    scalar("@>(anyarray, anyarray) bool", |_, a| {
        contains(&a[0], &a[1]).map(Datum::Bool)
    }),
    scalar("<@(anyarray, anyarray) bool", |_, a| {
        contains(&a[1], &a[0]).map(Datum::Bool)
    }),
    scalar("&&(anyarray, anyarray) bool", |_, a| {
        let items = item_set(&a[0])?;
        try_any(each(a[1].array().items()), |item| Ok(items.contains(item?))).map(Datum::Bool)
    }),
    scalar("cardinality(anyarray) int4", |_, a| {
        Ok(Datum::count(a[0].array().items().len()))
    }),
    scalar("array_ndims(anyarray) int4", |_, a| {
        describe(a, |array| Datum::count(array.dimensions().len()))
    }),
    scalar("array_dims(anyarray) text", |_, a| {
        describe(a, |array| Datum::text(array.bounds_text()))
    }),
    scalar("array_length(anyarray, int4) int4", |_, a| {
        Ok(dimension(a).map_or(Datum::Null, |d| Datum::count(d.length)))
    }),
    scalar("array_lower(anyarray, int4) int4", |_, a| {
        Ok(dimension(a).map_or(Datum::Null, |d| Datum::Int(d.lower)))
    }),
    scalar("array_upper(anyarray, int4) int4", |_, a| {
        Ok(dimension(a).map_or(Datum::Null, |d| Datum::Int(d.upper())))
    }),
    scalar(
        "array_position(anycompatiblearray, anycompatible, int4?) int4 nulls",
        |_, a| {
            let Some(mut positions) = positions(a)? else {
                return Ok(Datum::Null);
            };
            let start = a.get(2).map_or(Ok(i64::MIN), |start| {
                required(start, "initial position").map(Datum::int)
            })?;
            Ok(positions
                .find(|position| !position.as_ref().is_ok_and(|position| *position < start))
                .transpose()?
                .map_or(Datum::Null, Datum::Int))
        },
    ),
    scalar(
        "array_positions(anycompatiblearray, anycompatible) int4[] nulls",
        |_, a| {
            positions(a)?.map_or(Ok(Datum::Null), |positions| {
                let positions = positions.map(|position| position.map(Datum::Int));
                positions.collect::<Result<_>>().map(Datum::list)
            })
        },
    ),
    scalar(
        "array_remove(anycompatiblearray, anycompatible) anycompatiblearray nulls",
        |_, a| {
            let Some((lower, items)) = flat(&a[0])? else {
                return Ok(Datum::Null);
            };
            let mut kept = Vec::new();
            for item in each(items) {
                kept.extend(Some(item?).filter(|item| **item != a[1]).cloned());
            }
            vector(lower, kept)
        },
    ),
    scalar(
        "array_replace(anycompatiblearray, anycompatible, anycompatible) anycompatiblearray nulls",
        |_, a| {
            let replace = |item: &Datum| Ok(if *item == a[1] { &a[2] } else { item }.clone());
            a[0].non_null()
                .map_or(Ok(Datum::Null), |array| array.array().map(&replace))
        },
    ),
    scalar("trim_array(anyarray, int4) anyarray", trim),
    scalar(
        "width_bucket(anycompatible, anycompatiblearray) int4",
        |_, a| {
            let bounds = a[1].array();
            if bounds.dimensions().len() > 1 {
                return Err(subscript_error("thresholds must be one-dimensional array"));
            }
            bounds
                .items()
                .iter()
                .try_for_each(|bound| required(bound, "a threshold").map(drop))?;
            Ok(Datum::count(
                bounds.items().partition_point(|bound| *bound <= a[0]),
            ))
        },
    ),
    scalar(
        "array_fill(anyelement, int4[], int4[]?) anyarray nulls",
        fill,
    ),
    scalar(
        "array_to_string(anyarray, text, text?) text stable nulls",
        |c, a| {
            if a[0].is_null() || a[1].is_null() {
                return Ok(Datum::Null);
            }
            join(
                c,
                a[0].array().items(),
                a[1].str(),
                a.get(2).and_then(Datum::non_null).map(Datum::str),
            )
        },
    ),
    set("unnest(anyarray) anyelement", |_, a| {
        let (array, count) = (a[0].clone(), a[0].array().items().len());
        let row = move |at: usize| Ok(vec![array.array().items()[at].clone()]);
        Ok(Box::new((0..count).map(row)))
    }),
    set("generate_subscripts(anyarray, int4, bool?) int4", |_, a| {
        let subscripts = dimension(a).into_iter().flat_map(|d| d.lower..=d.upper());
        let rows = subscripts.map(|subscript| Ok(vec![Datum::Int(subscript)]));
        if a.get(2).is_some_and(Datum::bool) {
            return Ok(Box::new(rows.rev()));
        }
        Ok(Box::new(rows))
    }),
];

fn required<'a>(value: &'a Datum, what: &str) -> Result<&'a Datum> {
    value
        .non_null()
        .ok_or_else(|| SqlState::NULL_VALUE_NOT_ALLOWED.error(format!("{what} must not be null")))
}

/// An empty array has no dimensions to describe.
fn describe(a: &[Datum], description: fn(&Array) -> Datum) -> Result<Datum> {
    Ok(if a[0].array().items().is_empty() {
        Datum::Null
    } else {
        description(a[0].array())
    })
}

fn dimension(a: &[Datum]) -> Option<Dimension> {
    a[0].array()
        .dimensions()
        .get(count(a[1].int()).checked_sub(1)?)
        .copied()
}

fn vector(lower: i64, items: Vec<Datum>) -> Result<Datum> {
    Array::with_bounds(&[(lower, items.len())], items).map(Datum::from)
}

/// The lower bound and the items of an array that has at most one dimension, unless it is null.
fn flat(value: &Datum) -> Result<Option<(i64, &[Datum])>> {
    let Some(array) = value.non_null().map(Datum::array) else {
        return Ok(None);
    };
    match array.dimensions() {
        [] => Ok(Some((1, &[]))),
        [dimension] => Ok(Some((dimension.lower, array.items()))),
        _ => Err(Error::unsupported("searching a multidimensional array")),
    }
}

fn positions(a: &[Datum]) -> Result<Option<impl Iterator<Item = Result<i64>>>> {
    Ok(flat(&a[0])?.map(|(lower, items)| {
        each(items).zip(lower..).filter_map(|(item, position)| {
            item.map(|item| (*item == a[1]).then_some(position))
                .transpose()
        })
    }))
}

fn extend(array: &Datum, before: &[Datum], after: &[Datum]) -> Result<Datum> {
    let flat = flat(array).map_err(|_| {
        SqlState::DATA_EXCEPTION.error("argument must be empty or one-dimensional array")
    })?;
    let (lower, items) = flat.unwrap_or((1, &[]));
    vector(
        lower,
        chunked::cloned(before.iter().chain(items).chain(after))?,
    )
}

fn concat(_: &Context, a: &[Datum]) -> Result<Datum> {
    let is_empty = |value: &Datum| value.is_null() || value.array().items().is_empty();
    if a[1].is_null() || !is_empty(&a[0]) && is_empty(&a[1]) {
        return Ok(a[0].clone());
    }
    if is_empty(&a[0]) {
        return Ok(a[1].clone());
    }
    let (left, right) = (a[0].array().dimensions(), a[1].array().dimensions());
    let (outer, added) = if left[1..] == right[1..] {
        (left, right[0].length)
    } else if left[1..] == *right {
        (left, 1)
    } else if *left == right[1..] {
        (right, 1)
    } else {
        return Err(subscript_error("cannot concatenate incompatible arrays"));
    };
    let mut dimensions = outer.to_vec();
    dimensions[0].length += added;
    Array::shaped(
        dimensions,
        chunked::cloned(a[0].array().items().iter().chain(a[1].array().items()))?,
    )
    .map(Datum::from)
}

/// The items that something can equal, which leaves out null.
fn item_set(array: &Datum) -> Result<FxHashSet<&Datum>> {
    each(array.array().items())
        .filter_map(|item| item.map(Datum::non_null).transpose())
        .collect()
}

fn contains(outer: &Datum, inner: &Datum) -> Result<bool> {
    let (items, wanted) = (outer.array().items(), inner.array().items());
    if wanted.len() <= 8 {
        return try_all(wanted, |value| {
            Ok(!value.is_null() && try_any(each(items), |item| Ok(item? == value))?)
        });
    }
    let items = item_set(outer)?;
    try_all(each(wanted), |value| Ok(items.contains(value?)))
}

fn trim(_: &Context, a: &[Datum]) -> Result<Datum> {
    let first = a[0]
        .array()
        .dimensions()
        .first()
        .copied()
        .unwrap_or(Dimension::from_one(0));
    if !(0..=first.length as i64).contains(&a[1].int()) {
        return Err(subscript_error(&format!(
            "number of elements to trim must be between 0 and {}",
            first.length
        )));
    }
    Ok(a[0]
        .array()
        .slice(&[(None, Some(first.upper() - a[1].int()))])?
        .into())
}

fn fill(_: &Context, a: &[Datum]) -> Result<Datum> {
    let integers = |value: &Datum| -> Result<Vec<i64>> {
        let array = required(value, "dimension array")?.array();
        if array.dimensions().len() > 1 {
            return Err(subscript_error("wrong number of array subscripts"));
        }
        array
            .items()
            .iter()
            .map(|item| required(item, "dimension value").map(Datum::int))
            .collect()
    };
    let lengths = integers(&a[1])?;
    check_dimension_count(lengths.len())?;
    let lowers = a
        .get(2)
        .map_or_else(|| Ok(vec![1; lengths.len()]), integers)?;
    if lowers.len() != lengths.len() {
        return Err(subscript_error("wrong number of array subscripts"));
    }
    // A negative length is refused as too large, as in PostgreSQL.
    let total = lengths
        .iter()
        .map(|&length| length as usize)
        .reduce(usize::saturating_mul)
        .unwrap_or(0);
    check_size(total.saturating_mul(size_of::<Datum>() + a[0].heap_bytes()))?;
    let bounds = lowers.into_iter().zip(lengths.into_iter().map(count));
    let items = chunked::cloned(std::iter::repeat_n(&a[0], total))?;
    Array::with_bounds(&Vec::from_iter(bounds), items).map(Datum::from)
}
