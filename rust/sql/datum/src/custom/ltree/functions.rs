//! The functions and operators of `ltree`. An operator that begins with `^` is the same without the use of an index.

use std::sync::Arc;

use super::patterns::Pattern;
use super::{Path, check_levels, elements};
use crate::builtins::hashes::hash;
use crate::error::{Error, Result, ensure};
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::time::Context;
use crate::value::Datum::{self, Bool, Int};

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("@> ^@> ltree_isparent(ltree, ltree) bool", |_, a| any(a, encloses)),
    scalar("<@ ^<@ ltree_risparent(ltree, ltree) bool", |_, a| any(a, is_enclosed)),
    scalar("@> ^@> _ltree_isparent(ltree[], ltree) bool", |_, a| any(a, encloses)),
    scalar("<@ ^<@ _ltree_risparent(ltree[], ltree) bool", |_, a| any(a, is_enclosed)),
    scalar("@> ^@> _ltree_r_risparent(ltree, ltree[]) bool", |_, a| any(a, encloses)),
    scalar("<@ ^<@ _ltree_r_isparent(ltree, ltree[]) bool", |_, a| any(a, is_enclosed)),
    scalar("~ ^~ ltq_regex(ltree, lquery) bool", |_, a| any(a, is_matched)),
    scalar("~ ^~ ltq_rregex(lquery, ltree) bool", |_, a| any(a, matches)),
    scalar("~ ^~ _ltq_regex(ltree[], lquery) bool", |_, a| any(a, is_matched)),
    scalar("~ ^~ _ltq_rregex(lquery, ltree[]) bool", |_, a| any(a, matches)),
    scalar("? ^? lt_q_regex(ltree, lquery[]) bool", |_, a| any(a, is_matched)),
    scalar("? ^? lt_q_rregex(lquery[], ltree) bool", |_, a| any(a, matches)),
    scalar("? ^? _lt_q_regex(ltree[], lquery[]) bool", |_, a| any(a, is_matched)),
    scalar("? ^? _lt_q_rregex(lquery[], ltree[]) bool", |_, a| any(a, matches)),
    scalar("@ ^@ ltxtq_exec(ltree, ltxtquery) bool", |_, a| any(a, is_matched)),
    scalar("@ ^@ ltxtq_rexec(ltxtquery, ltree) bool", |_, a| any(a, matches)),
    scalar("@ ^@ _ltxtq_exec(ltree[], ltxtquery) bool", |_, a| any(a, is_matched)),
    scalar("@ ^@ _ltxtq_rexec(ltxtquery, ltree[]) bool", |_, a| any(a, matches)),
    scalar("?@> _ltree_extract_isparent(ltree[], ltree) ltree", |_, a| first(a, encloses)),
    scalar("?<@ _ltree_extract_risparent(ltree[], ltree) ltree", |_, a| first(a, is_enclosed)),
    scalar("?~ _ltq_extract_regex(ltree[], lquery) ltree", |_, a| first(a, is_matched)),
    scalar("?@ _ltxtq_extract_exec(ltree[], ltxtquery) ltree", |_, a| first(a, is_matched)),
    scalar("|| ltree_addltree(ltree, ltree) ltree", |_, a| joined(path(&a[0]), path(&a[1]))),
    scalar("|| ltree_addtext(ltree, text) ltree", |_, a| joined(path(&a[0]), &Path::parse(a[1].str())?)),
    scalar("|| ltree_textadd(text, ltree) ltree", |_, a| joined(&Path::parse(a[0].str())?, path(&a[1]))),
    scalar("subltree(ltree, int4, int4) ltree", |_, a| part(path(&a[0]), a[1].int(), a[2].int())),
    scalar("subpath(ltree, int4, int4?) ltree", subpath),
    scalar("index(ltree, ltree, int4?) int4", index),
    scalar("nlevel(ltree) int4", |_, a| Ok(Datum::count(path(&a[0]).labels().count()))),
    scalar("lca(ltree[]) ltree", |_, a| common_ancestor(elements(&a[0])?)),
    scalar("lca(ltree, ltree, ltree?, ltree?, ltree?, ltree?, ltree?, ltree?) ltree", |_, a| common_ancestor(a)),
    scalar("text2ltree(text) ltree", |_, a| Path::parse(a[0].str()).map(Datum::custom)),
    scalar("ltree2text(ltree) text", |_, a| Datum::long_text(&path(&a[0]).0)),
    scalar("ltree_cmp(ltree, ltree) int4", |_, a| Ok(Int(difference(path(&a[0]), path(&a[1]))))),
    scalar("ltree_lt(ltree, ltree) bool", |_, a| Ok(Bool(path(&a[0]) < path(&a[1])))),
    scalar("ltree_le(ltree, ltree) bool", |_, a| Ok(Bool(path(&a[0]) <= path(&a[1])))),
    scalar("ltree_eq(ltree, ltree) bool", |_, a| Ok(Bool(path(&a[0]) == path(&a[1])))),
    scalar("ltree_ne(ltree, ltree) bool", |_, a| Ok(Bool(path(&a[0]) != path(&a[1])))),
    scalar("ltree_ge(ltree, ltree) bool", |_, a| Ok(Bool(path(&a[0]) >= path(&a[1])))),
    scalar("ltree_gt(ltree, ltree) bool", |_, a| Ok(Bool(path(&a[0]) > path(&a[1])))),
    scalar("hash_ltree(ltree) int4", hash),
    scalar("hash_ltree_extended(ltree, int8) int8", hash),
    scalar("ltree_send(ltree) bytea", binary_form),
    scalar("lquery_send(lquery) bytea", binary_form),
    scalar("ltxtq_send(ltxtquery) bytea", binary_form),
];

type Test = fn(&Datum, &Datum) -> Result<bool>;

fn path(value: &Datum) -> &Path {
    value.get()
}

fn encloses(left: &Datum, right: &Datum) -> Result<bool> {
    Ok(path(left).encloses(path(right)))
}

fn is_enclosed(left: &Datum, right: &Datum) -> Result<bool> {
    encloses(right, left)
}

fn matches(left: &Datum, right: &Datum) -> Result<bool> {
    left.get::<Pattern>().matches(path(right))
}

fn is_matched(left: &Datum, right: &Datum) -> Result<bool> {
    matches(right, left)
}

/// The first value of the left operand that passes the test with any value of the right one, or else null.
fn first(a: &[Datum], test: Test) -> Result<Datum> {
    let (lefts, rights) = (elements(&a[0])?, elements(&a[1])?);
    for left in lefts {
        spend(rights.len())?;
        for right in rights {
            if test(left, right)? {
                return Ok(left.clone());
            }
        }
    }
    Ok(Datum::Null)
}

fn any(a: &[Datum], test: Test) -> Result<Datum> {
    first(a, test).map(|found| Bool(!found.is_null()))
}

fn of_labels<'l>(labels: impl Iterator<Item = &'l str>) -> Result<Datum> {
    let labels = Vec::from_iter(labels);
    check_levels(labels.len())?;
    Ok(Datum::custom(Path(labels.join("."))))
}

fn joined(left: &Path, right: &Path) -> Result<Datum> {
    of_labels(left.labels().chain(right.labels()))
}

/// The labels from `start` up to `end`, counted from 0.
fn part(whole: &Path, start: i64, end: i64) -> Result<Datum> {
    let is_valid = (0..whole.labels().count() as i64).contains(&start)
        && (start..=i32::MAX.into()).contains(&end);
    ensure(is_valid, || Error::invalid_parameter("invalid positions"))?;
    of_labels(whole.labels().take(end as usize).skip(start as usize))
}

fn subpath(_: &Context, a: &[Datum]) -> Result<Datum> {
    let count = path(&a[0]).labels().count() as i64;
    let from_end = |at: i64| if at < 0 { at + count } else { at };
    // PostgreSQL wraps a negative start around twice.
    let start = from_end(from_end(a[1].int()));
    let end = match a.get(2).map(Datum::int) {
        None => count,
        Some(length @ ..0) => count + length,
        Some(length) => start + length,
    };
    part(path(&a[0]), start, end)
}

fn index(_: &Context, a: &[Datum]) -> Result<Datum> {
    let [whole, wanted] = [0, 1].map(|at| Vec::from_iter(path(&a[at]).labels()));
    let start = match a.get(2).map_or(0, Datum::int) {
        back @ ..0 => whole.len().saturating_sub(back.unsigned_abs() as usize),
        start => start as usize,
    };
    for at in (start..whole.len()).filter(|_| !wanted.is_empty()) {
        spend(wanted.len())?;
        if whole[at..].starts_with(&wanted) {
            return Ok(Datum::count(at));
        }
    }
    Ok(Int(-1))
}

/// No path is its own ancestor here, so the empty one has none.
fn common_ancestor(values: &[Datum]) -> Result<Datum> {
    let Some(first) = values.first().map(path) else {
        return Ok(Datum::Null);
    };
    let mut length = usize::MAX;
    for other in values.iter().map(path) {
        spend(other.0.len())?;
        let Some(parent_length) = other.labels().count().checked_sub(1) else {
            return Ok(Datum::Null);
        };
        let pairs = first.labels().zip(other.labels());
        let shared = pairs.take_while(|(left, right)| left == right).count();
        length = length.min(parent_length).min(shared);
    }
    of_labels(first.labels().take(length))
}

/// PostgreSQL's result: the first difference between bytes, between the lengths of labels, or between their numbers.
fn difference(left: &Path, right: &Path) -> i64 {
    let mut pairs = left.labels().zip(right.labels());
    let Some((ours, theirs)) = pairs.find(|(ours, theirs)| ours != theirs) else {
        return left.labels().count() as i64 - right.labels().count() as i64;
    };
    match ours.bytes().zip(theirs.bytes()).find(|(a, b)| a != b) {
        Some((a, b)) => i64::from(a) - i64::from(b),
        None => ours.len() as i64 - theirs.len() as i64,
    }
}

fn binary_form(context: &Context, a: &[Datum]) -> Result<Datum> {
    let Datum::Custom(value) = &a[0] else {
        a[0].mistyped()
    };
    let mut bytes = Vec::new();
    value.send(context, &mut bytes)?;
    Ok(Datum::Bytes(Arc::from(bytes)))
}
