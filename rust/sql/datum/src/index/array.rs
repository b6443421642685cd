//! `array_ops`: the keys of an array are the sort keys of its elements. An empty array has the empty key.

use super::KeyCondition::{self, And, Key, Or};
use super::scalar::key_of;
use super::{IndexOperator, KeyQuery, Keys, OperatorClass};
use crate::error::Result;
use crate::time::Context;
use crate::value::Datum;

pub(super) static CLASSES: &[OperatorClass] = &[OperatorClass {
    name: "array_ops",
    method: "gin",
    extension: None,
    input: "anyarray",
    is_default: true,
    keys: Some(keys),
    operators: &[
        IndexOperator::new("@>", 0, contains),
        IndexOperator::new("<@", 1, contains),
        IndexOperator::new("<@", 0, is_contained),
        IndexOperator::new("@>", 1, is_contained),
        IndexOperator::new("&&", 0, overlaps),
        IndexOperator::new("&&", 1, overlaps),
        IndexOperator::new("=", 0, equals),
    ],
}];

fn keys(array: &Datum, keys: &mut Keys) -> Result<()> {
    let (items, mut key) = (array.array().items(), Vec::new());
    if items.is_empty() {
        keys.push(&[]);
    }
    for item in items.iter().filter_map(Datum::non_null) {
        key.clear();
        item.sort_key(&mut key)?;
        keys.push(&key);
    }
    Ok(())
}

/// A condition for each element that is not null.
fn elements(array: &Datum) -> Result<Vec<KeyCondition>> {
    let items = array.array().items().iter().filter_map(Datum::non_null);
    items.map(|item| key_of(item).map(Key)).collect()
}

fn contains(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    Ok(KeyQuery::exact(
        match a[0].array().items().iter().any(Datum::is_null) {
            true => Or(Vec::new()),
            false => And(elements(&a[0])?),
        },
    ))
}

fn is_contained(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let mut any = elements(&a[0])?;
    any.push(Key(Vec::new()));
    Ok(KeyQuery::lossy(Or(any)))
}

fn overlaps(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    Ok(KeyQuery::exact(Or(elements(&a[0])?)))
}

fn equals(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    Ok(KeyQuery::lossy(match a[0].array().items() {
        [] => Key(Vec::new()),
        _ => And(elements(&a[0])?),
    }))
}
