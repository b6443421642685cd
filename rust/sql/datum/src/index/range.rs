//! The classes of ranges and multiranges.
//!
//! A tree that is sorted by lower bound cannot find overlaps, because a range may start arbitrarily early. So the key
//! begins with a *level*, which limits the length: a range of level `n` is shorter than `4^n`.
//!
//! ```text
//!   key                        level | lower bound
//!   overlaps [100, 110]        level 1: lower bound in 97..=110; level 2: in 85..=110; level 3: in 37..=110; ...
//! ```
//! Bounds are mapped to 64-bit *positions*, which keep their order but may merge neighbours. So all rows are rechecked.

use std::ops::Bound::Included;

use super::{IndexOperator, KeyCondition, KeyQuery, Keys, OperatorClass};
use crate::custom::extent::Extent;
use crate::error::Result;
use crate::time::Context;
use crate::value::Datum;

pub(super) static CLASSES: &[OperatorClass] = &[
    class("gist", "range_ops", "anyrange"),
    class("gist", "multirange_ops", "anymultirange"),
    class("spgist", "range_ops", "anyrange"),
    class("brin", "range_inclusion_ops", "anyrange"),
];

const fn class(method: &'static str, name: &'static str, input: &'static str) -> OperatorClass {
    OperatorClass {
        name,
        method,
        extension: None,
        input,
        is_default: true,
        keys: Some(keys),
        operators: OPERATORS,
    }
}

const OPERATORS: &[IndexOperator] = &[
    IndexOperator::new("=", 0, |_, a| {
        Ok(KeyQuery::lossy(KeyCondition::Key(key_of(&a[0])?)))
    }),
    IndexOperator::new("&&", 0, touches),
    IndexOperator::new("&&", 1, touches),
    IndexOperator::new("-|-", 0, touches),
    IndexOperator::new("-|-", 1, touches),
    IndexOperator::new("@>", 0, contains),
    IndexOperator::new("<@", 1, contains),
    IndexOperator::new("<@", 0, is_within),
    IndexOperator::new("@>", 1, is_within),
    IndexOperator::new("<<", 0, is_before),
    IndexOperator::new(">>", 1, is_before),
    IndexOperator::new(">>", 0, is_after),
    IndexOperator::new("<<", 1, is_after),
    IndexOperator::new("&<", 0, |_, a| search(&a[0], |[_, high], _| [0, high])),
    IndexOperator::new("&>", 0, |_, a| search(&a[0], |[low, _], _| [low, u64::MAX])),
];

const LEVEL_BITS: u32 = 2;
/// The key of the empty range.
const EMPTY: u8 = u8::MAX;

fn key(level: u32, lower: u64) -> Vec<u8> {
    [&[level as u8][..], &lower.to_be_bytes()[..]].concat()
}

fn key_of(value: &Datum) -> Result<Vec<u8>> {
    Ok(match Extent::of(value)? {
        Some(Extent {
            positions: [low, high],
            ..
        }) => key(
            (u64::BITS - (high - low).leading_zeros()).div_ceil(LEVEL_BITS),
            low,
        ),
        None => vec![EMPTY],
    })
}

fn keys(value: &Datum, keys: &mut Keys) -> Result<()> {
    key_of(value).map(|key| keys.push(&key))
}

/// Searches each level. `starts` gets the operand's positions and the level's greatest length, and returns the
/// positions between which a matching range starts. An empty operand matches nothing.
fn search(operand: &Datum, starts: fn([u64; 2], u64) -> [u64; 2]) -> Result<KeyQuery> {
    let extent = Extent::of(operand)?;
    let levels = (0..=u64::BITS / LEVEL_BITS).filter_map(|level| {
        let length_max = u64::MAX.unbounded_shr(u64::BITS - level * LEVEL_BITS);
        let [first, last] = starts(extent.as_ref()?.positions, length_max);
        (first <= last)
            .then(|| KeyCondition::Range(Included(key(level, first)), Included(key(level, last))))
    });
    Ok(KeyQuery::lossy(KeyCondition::Or(levels.collect())))
}

fn touches(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    search(&a[0], |[low, high], length| {
        [low.saturating_sub(length), high]
    })
}

fn contains(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    match Extent::of(&a[0])? {
        Some(_) => search(&a[0], |[low, _], length| [low.saturating_sub(length), low]),
        None => Ok(KeyQuery::lossy(KeyCondition::All)),
    }
}

fn is_within(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let inside = search(&a[0], |positions, _| positions)?.condition;
    Ok(KeyQuery::lossy(KeyCondition::Or(vec![
        inside,
        KeyCondition::Key(vec![EMPTY]),
    ])))
}

fn is_before(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    search(&a[0], |[low, _], _| [0, low])
}

fn is_after(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    search(&a[0], |[_, high], _| [high, u64::MAX])
}
