//! The classes of `ltree`. A path has a key for itself, which begins with the keys of its ancestors, and one for each label.
//! An array has the keys of all its paths.

use std::ops::Bound::{self, Excluded, Included, Unbounded};

use super::KeyCondition::{self, All, And, Key, Or, Prefix, Range};
use super::condition::of_formula;
use super::{IndexOperator, KEY_BYTES_MAX, KeyQuery, Keys, OperatorClass};
use crate::custom::ltree::patterns::{Form, Level, Pattern, Word};
use crate::custom::ltree::{LABEL_END, Path, elements};
use crate::error::Result;
use crate::time::Context;
use crate::value::Datum;

/// The first bytes of the two kinds of keys. Those of paths come last, so that a range of them can be open.
const LABEL: u8 = b'L';
const PATH: u8 = b'P';

const OF_PATH: OperatorClass = OperatorClass {
    name: "gist_ltree_ops",
    method: "gist",
    extension: Some("ltree"),
    input: "ltree",
    is_default: true,
    keys: Some(keys),
    operators: &[
        IndexOperator::new("<@", 0, |_, a| for_any(&a[0], descendants)),
        IndexOperator::new("@>", 1, |_, a| for_any(&a[0], descendants)),
        IndexOperator::new("@>", 0, |_, a| for_any(&a[0], ancestors)),
        IndexOperator::new("<@", 1, |_, a| for_any(&a[0], ancestors)),
        IndexOperator::new("~", 0, matching),
        IndexOperator::new("~", 1, matching),
        IndexOperator::new("?", 0, matching),
        IndexOperator::new("?", 1, matching),
        IndexOperator::new("@", 0, matching),
        IndexOperator::new("@", 1, matching),
        IndexOperator::new("=", 0, |_, a| Ok(KeyQuery::exact(Key(key_of(&a[0]))))),
        IndexOperator::new("<", 0, |_, a| up_to(Excluded(key_of(&a[0])))),
        IndexOperator::new("<=", 0, |_, a| up_to(Included(key_of(&a[0])))),
        IndexOperator::new(">", 0, |_, a| from(Excluded(key_of(&a[0])))),
        IndexOperator::new(">=", 0, |_, a| from(Included(key_of(&a[0])))),
    ],
};

pub(super) static CLASSES: &[OperatorClass] = &[
    OF_PATH,
    OperatorClass {
        name: "gist__ltree_ops",
        input: "ltree[]",
        operators: &[
            IndexOperator::new("<@", 0, |_, a| for_one(&a[0], descendants)),
            IndexOperator::new("@>", 1, |_, a| for_one(&a[0], descendants)),
            IndexOperator::new("@>", 0, |_, a| for_one(&a[0], ancestors)),
            IndexOperator::new("<@", 1, |_, a| for_one(&a[0], ancestors)),
            IndexOperator::new("~", 0, matching),
            IndexOperator::new("~", 1, matching),
            IndexOperator::new("?", 0, matching),
            IndexOperator::new("?", 1, matching),
            IndexOperator::new("@", 0, matching),
            IndexOperator::new("@", 1, matching),
        ],
        ..OF_PATH
    },
];

fn path_key<'l>(labels: impl Iterator<Item = &'l str>) -> Vec<u8> {
    let bytes = labels.flat_map(|label| label.bytes().chain([LABEL_END]));
    [PATH].into_iter().chain(bytes).collect()
}

fn key_of(path: &Datum) -> Vec<u8> {
    path_key(path.get::<Path>().labels())
}

fn label_key(label: &str) -> Vec<u8> {
    [&[LABEL], label.as_bytes()].concat()
}

fn keys(value: &Datum, keys: &mut Keys) -> Result<()> {
    for path in elements(value)? {
        keys.push(&key_of(path));
        (path.get::<Path>().labels()).for_each(|label| keys.push(&label_key(label)));
    }
    Ok(())
}

fn up_to(high: Bound<Vec<u8>>) -> Result<KeyQuery> {
    Ok(KeyQuery::exact(Range(Included(vec![PATH]), high)))
}

fn from(low: Bound<Vec<u8>>) -> Result<KeyQuery> {
    Ok(KeyQuery::exact(Range(low, Unbounded)))
}

/// The condition for a path, or for any path of an array.
fn for_any(paths: &Datum, condition: fn(&Datum) -> KeyCondition) -> Result<KeyQuery> {
    Ok(KeyQuery::exact(match elements(paths)? {
        [only] => condition(only),
        all => Or(all.iter().map(condition).collect()),
    }))
}

/// Between two arrays, the operators are the built-in ones, which compare whole elements.
fn for_one(path: &Datum, condition: fn(&Datum) -> KeyCondition) -> Result<KeyQuery> {
    match path {
        Datum::Array(_) => Ok(KeyQuery::lossy(All)),
        _ => for_any(path, condition),
    }
}

fn descendants(path: &Datum) -> KeyCondition {
    Prefix(key_of(path))
}

fn ancestors(path: &Datum) -> KeyCondition {
    let (key, mut any) = (key_of(path), Vec::new());
    for end in (1..=key.len()).filter(|end| *end == 1 || key[end - 1] == LABEL_END) {
        any.push(Key(key[..end].to_vec()));
        // All longer keys are cut to the same bytes.
        if end >= KEY_BYTES_MAX {
            break;
        }
    }
    Or(any)
}

fn matching(_: &Context, a: &[Datum]) -> Result<KeyQuery> {
    let condition = |pattern: &Datum| match &pattern.get::<Pattern>().form {
        Form::Levels(levels) => of_levels(levels),
        Form::Words(formula) => of_formula(formula, of_word),
    };
    let any = elements(&a[0])?.iter().map(condition);
    Ok(KeyQuery::lossy(Or(any.collect())))
}

fn of_word(word: &Word) -> KeyCondition {
    match (word.ignores_case || word.is_by_parts, word.is_prefix) {
        (true, _) => All,
        (false, true) => Prefix(label_key(&word.label)),
        (false, false) => Key(label_key(&word.label)),
    }
}

/// The one label that a level stands for, if it allows no other.
fn fixed_label(level: &Level) -> Option<&str> {
    let [word] = &level.words[..] else {
        return None;
    };
    let is_plain = !(level.is_negated || word.ignores_case || word.is_by_parts || word.is_prefix);
    (is_plain && level.counts == (1, 1)).then_some(word.label.as_str())
}

/// The fixed labels at the start give an ancestor. Each later level that cannot be skipped needs one of its labels.
fn of_levels(levels: &[Level]) -> KeyCondition {
    let start = Vec::from_iter(levels.iter().map_while(fixed_label));
    let needed = (levels[start.len()..].iter())
        .filter(|level| level.counts.0 > 0 && !level.is_negated && !level.words.is_empty());
    let mut all = Vec::from_iter(needed.map(|level| Or(level.words.iter().map(of_word).collect())));
    if !start.is_empty() {
        all.push(Prefix(path_key(start.into_iter())));
    }
    And(all)
}
