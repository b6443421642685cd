//! `array_ops` and the classes of `intarray`: the keys of an array are the sort keys of its elements. An empty array has the empty key.

use super::KeyCondition::{self, And, Key, Or};
use super::condition::of_formula;
use super::scalar::key_of;
use super::{IndexOperator, KeyQuery, Keys, OperatorClass};
use crate::custom::query_int::IntegerQuery;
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
    operators: INTEGER_OPERATORS.split_at(2).1,
}];

/// Two operators with a `query_int`, and then those of all arrays.
const INTEGER_OPERATORS: &[IndexOperator] = &[
    IndexOperator::new("@@", 0, satisfies),
    IndexOperator::new("~~", 1, satisfies),
    IndexOperator::new("@>", 0, contains),
    IndexOperator::new("<@", 1, contains),
    IndexOperator::new("<@", 0, is_contained),
    IndexOperator::new("@>", 1, is_contained),
    IndexOperator::new("&&", 0, overlaps),
    IndexOperator::new("&&", 1, overlaps),
    IndexOperator::new("=", 0, equals),
];

const GIST: OperatorClass = OperatorClass {
    name: "gist__int_ops",
    method: "gist",
    extension: Some("intarray"),
    input: "int4[]",
    is_default: true,
    keys: Some(keys_without_nulls),
    operators: INTEGER_OPERATORS,
};

#[rustfmt::skip]
pub(super) static INTEGER_CLASSES: &[OperatorClass] = &[
    GIST,
    OperatorClass { name: "gist__intbig_ops", is_default: false, ..GIST },
    OperatorClass { name: "gin__int_ops", method: "gin", is_default: false, keys: Some(keys), ..GIST },
];

fn keys_without_nulls(array: &Datum, found: &mut Keys) -> Result<()> {
    array.array().without_nulls()?;
    keys(array, found)
}

fn satisfies(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let has = |number: &i64| key_of(&Datum::Int(*number)).map_or(KeyCondition::All, Key);
    let formula = &a[0].get::<IntegerQuery>().formula;
    Ok(KeyQuery::lossy(of_formula(formula, has)))
}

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
