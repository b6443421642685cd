//! The relations of MySQL's `information_schema` that have rows.

use aurora_datum::{Datum, Result};
use aurora_sql_catalog::mysql::{Charset, Collation};

use super::listing::{Listed, Listing};
use super::relations::{Contents, kept, relation, whole};
use super::tables::{self, CATALOG, named};
use super::{constraints, privileges, processes, programs, server, status};
use crate::system::rows::{Rows, row};

/// The rows about all tables and views.
fn each(listing: &Listing<'_>, rows: fn(&Listing<'_>, &Listed) -> Result<Rows>) -> Result<Rows> {
    let all = listing.relations(None)?;
    Ok(all
        .iter()
        .map(|of| rows(listing, of))
        .collect::<Result<Vec<Rows>>>()?
        .concat())
}

/// The columns at these positions.
pub(super) fn picked(rows: Rows, positions: &[usize]) -> Rows {
    let pick = |row: Vec<Datum>| positions.iter().map(|at| row[*at].clone()).collect();
    rows.into_iter().map(pick).collect()
}

pub(super) fn collations(_: &Listing<'_>) -> Result<Rows> {
    let mut all = Vec::from_iter(Collation::all());
    all.sort_by_key(|of| of.name());
    let row = |of: Collation| {
        let sort_length: i32 = match of.id() {
            192..255 => 8,
            255..309 => 0,
            _ => 1,
        };
        let is_default = if of.is_default() { "Yes" } else { "" };
        row![
            of.name(),
            of.charset().name(),
            u32::from(of.id()),
            is_default,
            "Yes",
            sort_length,
            if of.pads() { "PAD SPACE" } else { "NO PAD" }
        ]
    };
    Ok(all.into_iter().map(row).collect())
}

pub(super) fn character_sets(_: &Listing<'_>) -> Result<Rows> {
    let descriptions = [
        "US ASCII",
        "Binary pseudo charset",
        "cp1252 West European",
        "UTF-8 Unicode",
        "UTF-8 Unicode",
    ];
    let all = Charset::ALL.into_iter().zip(descriptions);
    Ok(all
        .map(|(of, text)| {
            row![
                of.name(),
                of.default_collation().name(),
                text,
                of.char_bytes_max()
            ]
        })
        .collect())
}

pub(super) fn engines(_: &Listing<'_>) -> Result<Rows> {
    let comment = "Supports transactions, row-level locking, and foreign keys";
    Ok(vec![row!["InnoDB", "DEFAULT", comment, "YES", "NO", "YES"]])
}

fn schemata(listing: &Listing<'_>) -> Result<Rows> {
    let row = |name: &String| {
        let collation = listing.objects.collation_of(name);
        row![
            CATALOG,
            name,
            collation.charset().name(),
            collation.name(),
            (),
            "NO"
        ]
    };
    Ok(listing.databases()?.iter().map(row).collect())
}

/// A table without partitions has one row.
fn partitions(_: &Listing<'_>, of: &Listed) -> Result<Rows> {
    if let Some(rows) = tables::partitions(of) {
        return Ok(rows);
    }
    let rest = [vec![Datum::Null; 19], row!["", "", ()]];
    let is_listed = of.table().is_some() || of.view().is_some();
    Ok(Vec::from_iter(is_listed.then(|| named(of, rest.concat()))))
}

/// The words that a FULLTEXT index leaves out. InnoDB's list has one of them twice.
const STOP_WORDS: &str = "a about an are as at be by com de en for from how i in is it la of on or that the this to was what \
    when where who will with und the www";

#[rustfmt::skip]
pub(super) const CONTENTS: &[Contents] = &[
    whole("ADMINISTRABLE_ROLE_AUTHORIZATIONS", |l| Ok(privileges::applicable_roles(l, true))),
    whole("APPLICABLE_ROLES", |l| Ok(privileges::applicable_roles(l, false))),
    kept("CHARACTER_SETS", character_sets),
    kept("CHECK_CONSTRAINTS", |l| each(l, constraints::checks)),
    kept("COLLATIONS", collations),
    kept("COLLATION_CHARACTER_SET_APPLICABILITY", |l| Ok(picked(collations(l)?, &[0, 1]))),
    kept("COLUMNS", |l| each(l, tables::columns)),
    relation("COLUMNS_EXTENSIONS", "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME COLUMN_NAME",
        |l| Ok(picked(each(l, tables::columns)?, &[0, 1, 2, 3]))),
    whole("COLUMN_PRIVILEGES", privileges::on_columns),
    whole("ENABLED_ROLES", |l| Ok(privileges::enabled_roles(l))),
    kept("ENGINES", engines),
    relation("INNODB_BUFFER_POOL_STATS", status::POOL_COLUMNS, status::buffer_pool),
    kept("INNODB_FOREIGN", |l| each(l, |_, of| Ok(constraints::innodb_keys(of)))),
    kept("INNODB_FOREIGN_COLS", |l| each(l, |_, of| Ok(constraints::innodb_key_columns(of)))),
    kept("INNODB_FT_DEFAULT_STOPWORD", |_| Ok(STOP_WORDS.split(' ').map(|word| row![word]).collect())),
    relation("INNODB_METRICS", status::METRIC_COLUMNS, status::metrics),
    relation("INNODB_TRX", processes::TRANSACTION_COLUMNS, processes::transactions),
    kept("KEYWORDS", |_| Ok(server::keywords())),
    kept("KEY_COLUMN_USAGE", |l| each(l, constraints::key_columns)),
    kept("PARAMETERS", |l| Ok(programs::parameters(l))),
    kept("PARTITIONS", |l| each(l, partitions)),
    kept("PLUGINS", |_| server::plugins()),
    whole("PROCESSLIST", |l| Ok(processes::processes(l))),
    kept("REFERENTIAL_CONSTRAINTS", |l| each(l, constraints::references)),
    relation("REPLICA_HOST_STATUS", server::INSTANCE_COLUMNS, server::instances),
    whole("ROLE_COLUMN_GRANTS", privileges::of_roles_on_columns),
    whole("ROLE_ROUTINE_GRANTS", privileges::of_roles_on_routines),
    whole("ROLE_TABLE_GRANTS", privileges::of_roles_on_tables),
    kept("ROUTINES", |l| Ok(programs::routines(l, None))),
    kept("SCHEMATA", schemata),
    kept("SCHEMATA_EXTENSIONS", |l| Ok(l.databases()?.iter().map(|name| row![CATALOG, name, ""]).collect())),
    whole("SCHEMA_PRIVILEGES", |l| Ok(privileges::on_databases(l))),
    kept("STATISTICS", |l| each(l, tables::statistics)),
    whole("TABLES", |l| each(l, tables::table)),
    kept("TABLES_EXTENSIONS", |l| each(l, |_, of| Ok(vec![named(of, row![(), ()])]))),
    kept("TABLE_CONSTRAINTS", |l| each(l, constraints::all)),
    relation("TABLE_CONSTRAINTS_EXTENSIONS", "CONSTRAINT_CATALOG CONSTRAINT_SCHEMA CONSTRAINT_NAME TABLE_NAME",
        |l| Ok(picked(each(l, constraints::all)?, &[0, 1, 2, 4]))),
    whole("TABLE_PRIVILEGES", privileges::on_tables),
    kept("TRIGGERS", |l| programs::triggers(l, None)),
    whole("USER_ATTRIBUTES", |l| Ok(privileges::attributes(l))),
    whole("USER_PRIVILEGES", |l| Ok(privileges::of_users(l))),
    kept("VIEWS", |l| each(l, tables::view)),
    kept("VIEW_TABLE_USAGE", |l| each(l, |listing, of| Ok(tables::view_sources(listing, of)))),
];
