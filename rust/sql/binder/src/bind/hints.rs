//! Suggests what a misspelled name in a query may have meant.

use aurora_datum::{Error, Field, SqlState};

use crate::bind::scope::Relation;

/// A name that needs more edits is not suggested.
const EDITS_MAX: usize = 3;
/// Only so many characters of a name are compared.
const CHARS_MAX: usize = 64;

/// The Levenshtein distance.
fn edits_between(one: &str, other: &str) -> usize {
    let other = Vec::from_iter(other.chars().take(CHARS_MAX));
    let mut row = Vec::from_iter(0..=other.len());
    for own in one.chars().take(CHARS_MAX) {
        let mut diagonal = row[0];
        row[0] += 1;
        for (at, theirs) in other.iter().enumerate() {
            let least = (diagonal + usize::from(own != *theirs)).min(1 + row[at].min(row[at + 1]));
            diagonal = std::mem::replace(&mut row[at + 1], least);
        }
    }
    row[other.len()]
}

/// Names the columns that are closest to a missing one, unless there are more than two.
pub(super) fn with_similar_columns<'r>(
    error: Error,
    path: &[String],
    relations: impl Iterator<Item = &'r Relation>,
) -> Error {
    let Some((name, table)) = path.split_last() else {
        return error;
    };
    let (mut fewest, mut closest) = (EDITS_MAX, Vec::new());
    for relation in relations.filter(|of| of.is_absent.is_none()) {
        let penalty = table
            .last()
            .map_or(0, |table| edits_between(table, &relation.name));
        for column in &relation.columns {
            let edits = edits_between(name, &column.name);
            if edits > name.len() / 2 || edits + penalty > fewest {
                continue;
            }
            if edits + penalty < fewest {
                (fewest, closest) = (edits + penalty, Vec::new());
            }
            closest.push(format!("the column \"{}.{}\"", relation.name, column.name));
        }
    }
    match closest.len() {
        1 | 2 => error.with(
            Field::Hint,
            format!("Perhaps you meant to reference {}.", closest.join(" or ")),
        ),
        _ => error,
    }
}

/// The error for a name that no relation of the query has. An alias may hide it.
pub(super) fn missing_relation<'r>(
    name: &str,
    mut relations: impl Iterator<Item = &'r Relation>,
) -> Error {
    let entry = format!("FROM-clause entry for table \"{name}\"");
    let error = Error::new(SqlState::UNDEFINED_TABLE, format!("missing {entry}"));
    let hides_it = |of: &&Relation| {
        of.name != name
            && of
                .table
                .as_ref()
                .is_some_and(|(table, _)| table.short_name() == name)
    };
    match relations.find(hides_it) {
        Some(aliased) => error
            .with(Field::Message, format!("invalid reference to {entry}"))
            .with(
                Field::Hint,
                format!(
                    "Perhaps you meant to reference the table alias \"{}\".",
                    aliased.name
                ),
            ),
        None => error,
    }
}
