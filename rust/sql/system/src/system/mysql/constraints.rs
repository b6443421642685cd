//! The rows about keys, foreign keys and checks.

use aurora_datum::Result;
use aurora_sql_catalog::mysql::{KeyKind, MySqlKey, action_words};

use super::listing::{Listed, Listing};
use super::tables::{CATALOG, column_privileges, named};
use crate::system::information_schema::yes;
use crate::system::rows::{Rows, row};

fn unique_keys(of: &Listed) -> impl Iterator<Item = &MySqlKey> {
    of.shape
        .keys
        .iter()
        .filter(|key| key.kind != KeyKind::Plain)
}

pub(super) fn all(_: &Listing<'_>, of: &Listed) -> Result<Rows> {
    let kind = |key: &MySqlKey| {
        if key.kind == KeyKind::Primary {
            "PRIMARY KEY"
        } else {
            "UNIQUE"
        }
    };
    let all = (unique_keys(of).map(|key| (&key.name, kind(key), true)))
        .chain(
            of.shape
                .foreign_keys
                .iter()
                .map(|key| (&key.name, "FOREIGN KEY", true)),
        )
        .chain(
            of.shape
                .checks
                .iter()
                .map(|check| (&check.name, "CHECK", check.is_enforced)),
        );
    let (database, table) = (&of.name.database, &of.name.name);
    Ok(all
        .map(|(name, kind, is_enforced)| {
            row![
                CATALOG,
                database,
                name,
                database,
                table,
                kind,
                yes(is_enforced)
            ]
        })
        .collect())
}

pub(super) fn key_columns(listing: &Listing<'_>, of: &Listed) -> Result<Rows> {
    let mut rows = Vec::new();
    if column_privileges(listing, of).is_none() {
        return Ok(rows);
    }
    let mut add = |name: &str, id, rest| {
        let column = named(of, row![of.shape.column_name(id)]);
        rows.push([row![CATALOG, of.name.database, name], column, rest].concat());
    };
    for key in unique_keys(of) {
        for (number, part) in (1_usize..).zip(&key.parts) {
            part.column()
                .into_iter()
                .for_each(|id| add(&key.name, id, row![number, (), (), (), ()]));
        }
    }
    for key in &of.shape.foreign_keys {
        for (number, (id, referred)) in (1_usize..).zip(key.columns.iter().zip(&key.parent_columns))
        {
            add(
                &key.name,
                *id,
                row![
                    number,
                    number,
                    key.parent.database,
                    key.parent.name,
                    referred
                ],
            );
        }
    }
    Ok(rows)
}

pub(super) fn references(_: &Listing<'_>, of: &Listed) -> Result<Rows> {
    let rows = of.shape.foreign_keys.iter().map(|key| {
        row![
            CATALOG,
            of.name.database,
            key.name,
            CATALOG,
            key.parent.database,
            key.parent_key,
            "NONE",
            action_words(key.on_update),
            action_words(key.on_delete),
            of.name.name,
            key.parent.name,
        ]
    });
    Ok(rows.collect())
}

/// InnoDB's name for something in a database.
fn innodb_name(database: &str, name: &str) -> String {
    format!("{database}/{name}")
}

/// The rows of `INNODB_FOREIGN`, which has the actions as bits.
pub(super) fn innodb_keys(of: &Listed) -> Rows {
    let bits = |action, [cascade, set_null, no_action]: [i32; 3]| match action_words(action) {
        "CASCADE" => cascade,
        "SET NULL" => set_null,
        "NO ACTION" => no_action,
        _ => 0,
    };
    let rows = of.shape.foreign_keys.iter().map(|key| {
        row![
            innodb_name(&of.name.database, &key.name),
            innodb_name(&of.name.database, &of.name.name),
            innodb_name(&key.parent.database, &key.parent.name),
            key.columns.len(),
            bits(key.on_delete, [1, 2, 16]) | bits(key.on_update, [4, 8, 32]),
        ]
    });
    rows.collect()
}

pub(super) fn innodb_key_columns(of: &Listed) -> Rows {
    let mut rows = Rows::new();
    for key in &of.shape.foreign_keys {
        let name = innodb_name(&of.name.database, &key.name);
        for (number, (id, referred)) in (1_usize..).zip(key.columns.iter().zip(&key.parent_columns))
        {
            rows.push(row![name, of.shape.column_name(*id), referred, number]);
        }
    }
    rows
}

pub(super) fn checks(_: &Listing<'_>, of: &Listed) -> Result<Rows> {
    let checks = of.shape.checks.iter();
    Ok(checks
        .map(|check| {
            row![
                CATALOG,
                of.name.database,
                check.name,
                of.shape.expression(&check.condition)
            ]
        })
        .collect())
}
