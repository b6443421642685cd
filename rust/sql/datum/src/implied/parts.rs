//! Copies of arrays and of `jsonb` values in which the part at some subscripts is replaced.

use std::iter::{repeat, repeat_n};

use crate::chunked::{cloned, collect};
use crate::error::{Error, Result, SqlState, check_size};
use crate::interrupt;
use crate::json::descend;
use crate::json::edit::{position, subscript};
use crate::json::jsonb::{Jsonb, Node};
use crate::time::Context;
use crate::value::Datum;
use crate::value::array::{Array, Dimension, check_dimension_count, subscript_error};

fn check_not_null(subscripts: &[Datum]) -> Result<()> {
    match subscripts.iter().any(Datum::is_null) {
        true => {
            Err(SqlState::NULL_VALUE_NOT_ALLOWED.error("subscript in assignment must not be null"))
        }
        false => Ok(()),
    }
}

fn span(lower: i64, upper: i64) -> Result<Dimension> {
    match usize::try_from(upper - lower) {
        Ok(distance) => Ok(Dimension {
            lower,
            length: distance + 1,
        }),
        Err(_) => Err(subscript_error(
            "upper bound cannot be less than lower bound",
        )),
    }
}

pub(super) fn set_element(_: &Context, a: &[Datum]) -> Result<Datum> {
    check_not_null(&a[2..])?;
    let empty = Array::default();
    let part: Vec<Dimension> = a[2..]
        .iter()
        .map(|at| Dimension {
            lower: at.int(),
            length: 1,
        })
        .collect();
    replaced(
        a[0].non_null().map_or(&empty, Datum::array),
        &part,
        &a[1..2],
    )
}

pub(super) fn set_slice(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (empty, bounds) = (Array::default(), &a[2..]);
    check_not_null(bounds)?;
    let array = a[0].non_null().map_or(&empty, Datum::array);
    let Some(source) = a[1].non_null() else {
        return Ok(array.clone().into());
    };
    let mut part = Vec::new();
    for level in 0..array.dimensions().len().max(bounds.len() / 2) {
        let bound = |at: usize, own: Option<i64>| match bounds.get(at) {
            Some(Datum::Int(given)) => Ok(*given),
            _ => own.ok_or_else(|| {
                subscript_error("array slice subscript must provide both boundaries")
            }),
        };
        let own = array.dimensions().get(level);
        part.push(span(
            bound(2 * level, own.map(|of| of.lower))?,
            bound(2 * level + 1, own.map(|of| of.upper()))?,
        )?);
    }
    replaced(array, &part, source.array().items())
}

/// An empty array becomes the part, and one of a single dimension grows to include it.
fn replaced(array: &Array, part: &[Dimension], source: &[Datum]) -> Result<Datum> {
    check_dimension_count(part.len())?;
    let count = part
        .iter()
        .fold(1_usize, |count, of| count.saturating_mul(of.length));
    let source = source
        .get(..count)
        .ok_or_else(|| subscript_error("source array too small"))?;
    let (dimensions, mut items) = match (array.dimensions(), part) {
        ([], _) => return Array::shaped(part.to_vec(), cloned(source)?).map(Datum::from),
        ([own], [part]) => {
            let grown = span(own.lower.min(part.lower), own.upper().max(part.upper()))?;
            check_size(grown.length * size_of::<Datum>())?;
            let null = Datum::Null;
            let before = repeat_n(&null, (own.lower - grown.lower) as usize);
            let items = before.chain(array.items()).chain(repeat(&null));
            (vec![grown], cloned(items.take(grown.length))?)
        }
        (own, _) if own.len() != part.len() => {
            return Err(subscript_error("wrong number of array subscripts"));
        }
        (own, _) => (own.to_vec(), cloned(array.items())?),
    };
    interrupt::spend(items.len())?;
    let mut indexes = vec![0_usize];
    for (whole, part) in dimensions.iter().zip(part) {
        if part.lower < whole.lower || part.upper() > whole.upper() {
            return Err(subscript_error("array subscript out of range"));
        }
        let offset = (part.lower - whole.lower) as usize;
        let inner = |index: usize| (index * whole.length + offset..).take(part.length);
        indexes = collect(indexes.into_iter().flat_map(inner))?;
    }
    for pair in interrupt::paced(indexes.into_iter().zip(source)) {
        let (index, value) = pair?;
        items[index] = value.clone();
    }
    Array::shaped(dimensions, items).map(Datum::from)
}

fn empty_container(is_array: bool) -> Result<Jsonb> {
    if is_array {
        Jsonb::array(Vec::new())
    } else {
        Jsonb::object(Vec::new())
    }
}

pub(super) fn set_json(context: &Context, a: &[Datum]) -> Result<Datum> {
    check_not_null(&a[2..])?;
    let path = a[2..]
        .iter()
        .map(|step| step.cast_to_text(context))
        .collect::<Result<Vec<_>>>()?;
    let (null, empty) = (
        Jsonb::scalar(Node::Null),
        empty_container(matches!(a[2], Datum::Int(_)))?,
    );
    let whole = a[0].non_null().map_or(&empty, Datum::jsonb);
    with_value(
        Some(whole),
        &path,
        a[1].non_null().map_or(&null, Datum::jsonb),
    )
    .map(Datum::Jsonb)
}

/// Unlike `jsonb_set`, it creates what the path lacks, and fills the gap in an array with nulls.
fn with_value(whole: Option<&Jsonb>, path: &[String], value: &Jsonb) -> Result<Jsonb> {
    let Some((step, rest)) = path.split_first() else {
        return Ok(value.clone());
    };
    let deeper = |part: Option<&Jsonb>| descend(|| with_value(part, rest, value));
    let container = whole
        .cloned()
        .map_or_else(|| empty_container(subscript(step).is_some()), Ok)?;
    match container.node() {
        Node::Object(members) => {
            let mut members = cloned(members.iter().filter(|member| *member.0 != **step))?;
            members.push((step.as_str().into(), deeper(container.field(step))?));
            Jsonb::object(members)
        }
        Node::Array(items) => {
            let number = subscript(step).ok_or_else(|| {
                SqlState::INVALID_TEXT_REPRESENTATION
                    .error(format!("path element is not an integer: \"{step}\""))
            })?;
            let at = position(number, items.len())
                .or(usize::try_from(number).ok())
                .or(whole.is_none().then_some(0));
            let at = at.ok_or_else(|| {
                Error::invalid_parameter(format!("path element is out of range: {number}"))
            })?;
            check_size(at * size_of::<Node>())?;
            interrupt::spend(at)?;
            let (null, length) = (Jsonb::scalar(Node::Null), items.len().max(at + 1));
            let mut changed = cloned(items.iter().chain(repeat(&null)).take(length))?;
            changed[at] = deeper(items.get(at))?;
            Jsonb::array(changed)
        }
        _ => Err(Error::invalid_parameter(
            "cannot replace existing key, because the path leads through a scalar",
        )),
    }
}
