//! The functions that rearrange the first dimension of an array.

use super::random::Source;
use crate::chunked;
use crate::error::{Error, Result};
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::value::Datum;
use crate::value::array::{Array, Dimension};

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("array_reverse(anyarray) anyarray", |_, a| rebuilt(a[0].array(), parts(a[0].array()).into_iter().rev().collect(), None)),
    scalar("array_sort(array:anyarray, descending:bool?, nulls_first:bool?) anyarray", |_, a| sorted(a[0].array(), a[0].array(), &a[1..])),
    // The second array has the elements' keys in a collation.
    scalar("_array_sort_by(anyarray, bytea[], bool?, bool?) anyarray", |_, a| sorted(a[0].array(), a[1].array(), &a[2..])),
    scalar("array_shuffle(anyarray) anyarray volatile", |_, a| {
        let all = parts(a[0].array());
        let count = all.len();
        rebuilt(a[0].array(), sample(all, count)?, None)
    }),
    scalar("array_sample(anyarray, int4) anyarray volatile", |_, a| {
        let all = parts(a[0].array());
        let count = usize::try_from(a[1].int()).ok().filter(|count| *count <= all.len());
        let count = count.ok_or_else(|| Error::invalid_parameter(format!("sample size must be between 0 and {}", all.len())))?;
        rebuilt(a[0].array(), sample(all, count)?, Some(1))
    }),
];

/// The elements under each subscript of the first dimension.
fn parts(array: &Array) -> Vec<&[Datum]> {
    match array.dimensions().first() {
        Some(first) => array
            .items()
            .chunks(array.items().len() / first.length)
            .collect(),
        None => Vec::new(),
    }
}

/// An array like another, with these parts. `lower` replaces its first lower bound.
fn rebuilt(like: &Array, parts: Vec<&[Datum]>, lower: Option<i64>) -> Result<Datum> {
    let mut dimensions = like.dimensions().to_vec();
    if let Some(first) = dimensions.first_mut() {
        *first = Dimension {
            lower: lower.unwrap_or(first.lower),
            length: parts.len(),
        };
    }
    Array::shaped(dimensions, chunked::cloned(parts.into_iter().flatten())?).map(Datum::from)
}

fn sorted(array: &Array, keys: &Array, options: &[Datum]) -> Result<Datum> {
    let is_descending = options.first().is_some_and(Datum::bool);
    let nulls_first = options.get(1).map_or(is_descending, Datum::bool);
    let is_flat = array.dimensions().len() == 1;
    if keys.items().len() != array.items().len() {
        return Err(Error::invalid_parameter("each element needs one key"));
    }
    let all = parts(array);
    let keys = keys
        .items()
        .chunks(all.first().map_or(1, |part| part.len()));
    let pairs = chunked::sorted(
        keys.zip(all).collect::<Vec<_>>(),
        |(key, _)| key.iter().map(|item| 16 + item.work()).sum(),
        |(left, _), (right, _)| {
            let has_null = is_flat && (left[0].is_null() || right[0].is_null());
            match if has_null { nulls_first } else { is_descending } {
                true => right.cmp(left),
                false => left.cmp(right),
            }
        },
    )?;
    rebuilt(
        array,
        pairs.into_iter().map(|(_, part)| part).collect(),
        None,
    )
}

/// As in PostgreSQL, `setseed` does not affect it.
fn sample(mut parts: Vec<&[Datum]>, count: usize) -> Result<Vec<&[Datum]>> {
    let mut source = Source::unseeded();
    for at in 0..count {
        spend(16)?;
        let distance = source.up_to((parts.len() - 1 - at) as u64)?;
        parts.swap(at, at + distance as usize);
    }
    parts.truncate(count);
    Ok(parts)
}
