//! Marks in stored text that say which routine a call stands for.
//!
//! A view that was written with `tax(price)` stores `_aurora_routine_16390.tax(price)`. The mark has the function's OID,
//! so the call keeps its meaning under any search path, after a rename, and beside new overloads.

use std::collections::BTreeSet;

use crate::syntax::overloads::with_operation_schemas;
use crate::syntax::stored::{edited, is_at, path_at, pieces};

const MARK: &str = "_aurora_routine_";

/// The first part of a marked name.
pub fn routine_mark(oid: u32) -> String {
    format!("{MARK}{oid}")
}

/// The OID in a name, if that is marked.
pub fn marked_routine(parts: &[String]) -> Option<u32> {
    match parts {
        [first, _, ..] => first.strip_prefix(MARK)?.parse().ok(),
        _ => None,
    }
}

/// The names that stand before a parenthesis. They include those of all called functions.
pub fn called_names(text: &str) -> Vec<Vec<String>> {
    let pieces = pieces(text);
    let called = |at: usize| {
        let path = (!is_at(&pieces, at.checked_sub(1), &["."])).then(|| path_at(&pieces, at))?;
        is_at(&pieces, Some(at + (2 * path.len()).checked_sub(1)?), &["("]).then_some(path)
    };
    (0..pieces.len()).filter_map(called).collect()
}

/// All names in a text, whatever they stand for.
pub fn all_names(text: &str) -> BTreeSet<Vec<String>> {
    let pieces = pieces(text);
    let starts = (0..pieces.len()).filter(|at| !is_at(&pieces, at.checked_sub(1), &["."]));
    starts
        .map(|at| path_at(&pieces, at))
        .filter(|path| !path.is_empty())
        .collect()
}

/// The OIDs of the routines that a stored text calls.
pub fn marked_routines(text: &str) -> Vec<u32> {
    if !text.contains(MARK) {
        return Vec::new();
    }
    called_names(text)
        .iter()
        .filter_map(|name| marked_routine(name))
        .collect()
}

/// Replaces each marked name. `replace` gets the OID and the last part of the name, as that is written.
pub fn with_routine_names(text: &str, replace: &dyn Fn(u32, &str) -> Option<String>) -> String {
    if !text.contains(MARK) {
        return text.to_owned();
    }
    edited(text, |pieces, at| {
        let path = path_at(pieces, at);
        let (oid, count) = (marked_routine(&path)?, 2 * path.len() - 1);
        Some((count, replace(oid, pieces[at + count - 1].text.trim_end())?))
    })
}

pub fn without_routine_marks(text: &str) -> String {
    with_routine_names(&with_operation_schemas(text, &|_| None), &|_, name| {
        Some(name.to_owned())
    })
}

pub fn renumber_routine_marks(text: &str, new_oid: &dyn Fn(u32) -> u32) -> String {
    with_routine_names(text, &|oid, name| {
        Some(format!("{}.{name}", routine_mark(new_oid(oid))))
    })
}
