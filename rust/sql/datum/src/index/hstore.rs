//! The classes of `hstore`: each pair is one key, which begins with the pair's name.

use super::KeyCondition::{self, And, Key, Or, Prefix};
use super::{IndexOperator, KeyQuery, Keys, OperatorClass};
use crate::builtins::json_access::keys as names_in;
use crate::custom::hstore::pairs_of;
use crate::error::Result;
use crate::time::Context;
use crate::value::Datum;

// UTF-8 has neither of these bytes.
const NULL_VALUE: u8 = 0xfe;
const NAME_END: u8 = 0xff;

const GIN: OperatorClass = OperatorClass {
    name: "gin_hstore_ops",
    method: "gin",
    extension: Some("hstore"),
    input: "hstore",
    is_default: true,
    keys: Some(keys),
    operators: &[
        IndexOperator::new("@>", 0, contains),
        IndexOperator::new("<@", 1, contains),
        IndexOperator::new("?", 0, |_, a| Ok(KeyQuery::exact(has_name(a[0].str())))),
        IndexOperator::new("?|", 0, |_, a| {
            Ok(KeyQuery::exact(Or(names_in(&a[0]).map(has_name).collect())))
        }),
        IndexOperator::new("?&", 0, |_, a| {
            Ok(KeyQuery::exact(And(names_in(&a[0])
                .map(has_name)
                .collect())))
        }),
    ],
};

pub(super) static CLASSES: &[OperatorClass] = &[
    GIN,
    OperatorClass {
        name: "gist_hstore_ops",
        method: "gist",
        ..GIN
    },
];

fn key((name, value): (&str, Option<&str>)) -> Vec<u8> {
    [
        name.as_bytes(),
        &[NAME_END],
        value.map_or(&[NULL_VALUE][..], str::as_bytes),
    ]
    .concat()
}

fn keys(map: &Datum, keys: &mut Keys) -> Result<()> {
    pairs_of(map).for_each(|pair| keys.push(&key(pair)));
    Ok(())
}

fn has_name(name: &str) -> KeyCondition {
    Prefix(key((name, Some(""))))
}

fn contains(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    Ok(KeyQuery::exact(And(pairs_of(&a[0])
        .map(key)
        .map(Key)
        .collect())))
}
