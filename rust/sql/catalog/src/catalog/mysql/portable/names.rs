//! Names and comments that MySQL accepts. Its names ignore case, and those of constraints are unique in a database.

use aurora_engine::Table;

use crate::catalog::FullName;
use crate::catalog::mysql::notes;
use crate::catalog::mysql::table::{KeyKind, MySqlTable, PRIMARY, member_name};

const NAME_CHARS_MAX: usize = 64;
const COMMENT_CHARS_MAX: usize = 1024;
const TABLE_COMMENT_CHARS_MAX: usize = 2048;

/// MySQL's dictionary is in `utf8mb3`.
fn within(text: &str, chars_max: usize) -> String {
    let chars = text.chars().take(chars_max);
    chars
        .map(|char| if char.len_utf8() > 3 { '?' } else { char })
        .collect()
}

fn is_valid(name: &str) -> bool {
    within(name, NAME_CHARS_MAX) == name && !name.ends_with(' ')
}

fn with_suffix(name: &str, suffix: &str) -> String {
    within(name, NAME_CHARS_MAX - suffix.len()) + suffix
}

/// The number of earlier names that MySQL could not tell from this one once they are shortened.
fn twins<'n>(name: &str, all: impl Iterator<Item = &'n str>, chars: usize) -> usize {
    let folded = |name: &str| within(name, chars).to_lowercase();
    let own = folded(name);
    all.take_while(|other| *other != name)
        .filter(|other| folded(other) == own)
        .count()
}

/// The name in a real MySQL of the check or the foreign key that the engine calls `member`.
///
/// Another interface's name gets the table's id, as in `positive_17`, unless it begins with the table's name.
pub fn portable_name(table: &Table, member: &str) -> String {
    let name = member_name(table, member);
    let is_unique = notes::has(table, member, notes::CHECK)
        || notes::has(table, member, notes::REFERENCE)
        || name.starts_with(&(FullName::of_stored(&table.name).name + "_"));
    let checks = table.checks.iter().map(|of| of.name.as_str());
    let all = checks.chain(table.references.iter().map(|of| of.def.name.as_str()));
    if is_unique && is_valid(&name) && twins(member, all.clone(), NAME_CHARS_MAX) == 0 {
        return name;
    }
    match (table.stable_id().0, twins(member, all, NAME_CHARS_MAX / 2)) {
        (id, 0) => with_suffix(&name, &format!("_{id}")),
        (id, count) => with_suffix(&name, &format!("_{id}_{count}")),
    }
}

/// Numbers the names that are invalid or repeated.
fn distinguish<'n>(names: impl Iterator<Item = &'n mut String>, reserved: &str) {
    let mut taken = rustc_hash::FxHashSet::from_iter([reserved.to_lowercase()]);
    for name in names {
        let (stem, mut number) = (name.clone(), 1);
        while !is_valid(name) || !taken.insert(name.to_lowercase()) {
            number += 1;
            *name = with_suffix(&stem, &format!("_{number}"));
        }
    }
}

pub(super) fn adapt(declared: &mut MySqlTable, table: &Table) {
    distinguish(declared.columns.iter_mut().map(|of| &mut of.name), "");
    let keys = declared
        .keys
        .iter_mut()
        .filter(|key| key.kind != KeyKind::Primary);
    distinguish(keys.map(|key| &mut key.name), PRIMARY);
    let checks = declared
        .checks
        .iter_mut()
        .map(|of| (&mut of.name, &of.member));
    for (name, member) in checks.chain(
        declared
            .foreign_keys
            .iter_mut()
            .map(|of| (&mut of.name, &of.member)),
    ) {
        if let Some(member) = member {
            *name = portable_name(table, member);
        }
    }
    let comments = declared.columns.iter_mut().map(|of| &mut of.comment);
    for comment in comments.chain(declared.keys.iter_mut().map(|of| &mut of.comment)) {
        *comment = within(comment, COMMENT_CHARS_MAX);
    }
    declared.comment = within(&declared.comment, TABLE_COMMENT_CHARS_MAX);
}
