//! NOT NULL constraints. The engine knows only whether a column takes null.
//!
//! The column of one that is NOT VALID still does, and a hidden check rejects the new nulls.

use aurora_datum::Domain;
use aurora_engine::Table;
use rustc_hash::FxHashSet;

use super::members::{column_subject, has_key, is_unique_constraint, key_name, note};
use super::names::{generated_name, short_name};
use crate::error::NOT_NULL_CHECK_PREFIX;

/// The NOT NULL constraint of a column.
pub struct NotNull {
    pub position: usize,
    pub name: String,
    pub is_valid: bool,
}

impl NotNull {
    /// The name of the hidden check for the column at this position.
    pub fn check_name(table: &Table, position: usize) -> String {
        let id = table.schema.columns()[position].id;
        format!("{NOT_NULL_CHECK_PREFIX}{id}")
    }

    /// The id of the column, if this is the name of such a check.
    pub fn checked_column(check: &str) -> Option<u16> {
        check.strip_prefix(NOT_NULL_CHECK_PREFIX)?.parse().ok()
    }

    pub fn has_check(table: &Table, position: usize) -> bool {
        let id = table.schema.columns()[position].id;
        (table.checks.iter()).any(|of| NotNull::checked_column(&of.name) == Some(id))
    }

    /// Those of a table, in the order of its columns.
    pub fn all_of(table: &Table) -> Vec<NotNull> {
        let columns = table.schema.columns();
        let noted = |at| {
            table
                .definition
                .annotation(column_subject(table, at), note::NOT_NULL)
                // MySQL's dialect does not know these names, and may give one to another constraint.
                .filter(|name| !has_other_constraint(table, name))
        };
        let all = (0..columns.len()).filter(|at| {
            (!columns[*at].nullable || NotNull::has_check(table, *at))
                && table.declaration(*at).is_none_or(|of| !of.hidden)
        });
        let all = Vec::from_iter(all.map(|at| (at, noted(at))));
        let mut taken = FxHashSet::from_iter(all.iter().filter_map(|of| of.1.map(str::to_owned)));
        let named = all.into_iter().map(|(position, noted)| {
            let implied = || {
                NotNull::free_name(short_name(&table.name), &columns[position].name, |name| {
                    taken.contains(name) || has_other_constraint(table, name)
                })
            };
            let name = noted.map_or_else(implied, str::to_owned);
            taken.insert(name.clone());
            NotNull {
                position,
                name,
                is_valid: !columns[position].nullable,
            }
        });
        named.collect()
    }

    pub fn named(table: &Table, name: &str) -> Option<NotNull> {
        NotNull::all_of(table)
            .into_iter()
            .find(|of| of.name == name)
    }

    /// That of the column with this name.
    pub fn of_column(table: &Table, column: &str) -> Option<NotNull> {
        let position = table.schema.column_index(column)?;
        NotNull::all_of(table)
            .into_iter()
            .find(|of| of.position == position)
    }

    pub fn column<'t>(&self, table: &'t Table) -> &'t str {
        &table.schema.columns()[self.position].name
    }

    /// See [`note::NOT_NULL_LOCAL`].
    pub fn is_local(&self, table: &Table) -> bool {
        table
            .definition
            .annotation(column_subject(table, self.position), note::NOT_NULL_LOCAL)
            .is_some()
    }

    /// The name that PostgreSQL generates. For a domain, `column` is empty.
    pub fn free_name(owner: &str, column: &str, is_taken: impl Fn(&str) -> bool) -> String {
        let (mut name, mut number) = (generated_name(owner, column, "not_null"), 0);
        while is_taken(&name) {
            number += 1;
            name = generated_name(owner, column, &format!("not_null{number}"));
        }
        name
    }
}

/// Whether a table has a constraint with this name, other than a NOT NULL.
pub fn has_other_constraint(table: &Table, name: &str) -> bool {
    let definition = &table.definition;
    definition.checks.iter().any(|of| of.name == name)
        || definition.references.iter().any(|of| of.name == name)
        || is_unique_constraint(table, name)
        || has_key(table) && key_name(table) == name
}

/// The name of a domain's NOT NULL constraint, if it has one.
pub fn domain_not_null(name: &str, domain: &Domain) -> Option<String> {
    let implied = || {
        NotNull::free_name(name, "", |name| {
            domain.checks.iter().any(|of| of.name == name)
        })
    };
    domain
        .not_null
        .then(|| domain.not_null_name.clone().unwrap_or_else(implied))
}
