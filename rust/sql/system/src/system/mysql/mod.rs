//! MySQL's built-in databases and SHOW. Each relation is a function, and its rows are computed when it is read.
//!
//! | module | contents |
//! |---|---|
//! | `listing` | the databases, tables and views that a user may see |
//! | `tables`, `constraints`, `grants`, `programs` | the rows about them |
//! | `accounts`, `dumped_rules`, `dumps` | the accounts and constraints in a dump, and what a dump cannot carry |
//! | `holders`, `privileges` | the accounts with all their grants, and the rows of `information_schema` about them |
//! | `status`, `digests`, `processes`, `server` | counters, statements, connections, and the instance with its cluster |
//! | `information_schema`, `grant_tables`, `performance_schema`, `show` | where the rows of each relation come from |
//! | `relations` | all relations with their columns |

mod accounts;
mod constraints;
mod digests;
mod dumped_rules;
mod dumps;
mod grant_tables;
mod grants;
mod holders;
mod information_schema;
mod listing;
mod performance_schema;
mod privileges;
mod processes;
mod programs;
mod relations;
mod server;
mod show;
mod status;
mod tables;

use aurora_datum::{Body, Datum, Function, Result, Type, resolve_operator};
use aurora_sql_catalog::{FullName, INFORMATION_SCHEMA, Objects, PUBLIC};

pub(super) use accounts::role_labels;
pub use listing::Listing;
pub use processes::process_list;
pub use programs::LoggedProgram;
use relations::Relation;

use super::FIRST_RELATION;
use super::rows::Rows;

/// The number of the first of these relations among the external functions.
pub const FIRST_MYSQL_RELATION: usize = 2 * FIRST_RELATION;

/// The columns of `information_schema.TABLES` for which a table's storage is read.
pub const SIZE_COLUMNS: [&str; 4] = [
    "TABLE_ROWS",
    "AVG_ROW_LENGTH",
    "DATA_LENGTH",
    "INDEX_LENGTH",
];

/// The function that gives the rows of a relation of `information_schema`.
pub fn information_relation(name: &str) -> Option<&'static Function> {
    Relation::named(INFORMATION_SCHEMA, name).map(|of| &of.function)
}

/// The same for a table of `mysql` or `performance_schema`.
pub fn system_table(objects: &Objects, name: &FullName) -> Option<&'static Function> {
    if name.schema != PUBLIC || !objects.is_built_in_database(&name.database) {
        return None;
    }
    Relation::named(&name.database, &name.name).map(|of| &of.function)
}

/// The same for a SHOW. It takes a database, a name and a pattern for its first column.
pub fn show_relation(name: &str) -> Option<&'static Function> {
    Relation::named("", name).map(|of| &of.function)
}

/// The name of the relation that a function gives, if reading it needs a privilege.
pub fn guarded_name(function: &Function) -> Option<FullName> {
    let of = Relation::with_number(super::relation_number(function)?)?;
    of.heading.is_guarded.then(|| of.full_name())
}

/// Whether MySQL has a relation of `information_schema` as a view.
pub fn is_information_view(name: &str) -> bool {
    Relation::named(INFORMATION_SCHEMA, name).is_some_and(|of| of.heading.is_view)
}

/// Whether the rows of the relation with this number depend on more than the schema and the user.
pub(super) fn is_live(number: usize) -> bool {
    Relation::with_number(number).is_none_or(Relation::is_live)
}

/// Whether the relation with this number is a SHOW whose pattern is for the names of tables.
pub fn lists_tables(number: usize) -> bool {
    Relation::with_number(number).is_some_and(|of| {
        matches!(
            of.heading.name,
            "show tables" | "show full tables" | "show table status"
        )
    })
}

/// The rows of the relation with this number.
pub fn rows_of(number: usize, listing: &Listing<'_>, pattern: Option<&Datum>) -> Result<Rows> {
    let Some(of) = Relation::with_number(number) else {
        return Ok(Vec::new());
    };
    let (rows, name) = (of.rows(listing)?, of.heading.name);
    let Some(pattern) = pattern else {
        return Ok(rows);
    };
    let column = match name {
        "show triggers" => 2,
        "show procedure status" | "show function status" => 1,
        _ => 0,
    };
    // Only the names of databases and tables have a case.
    let is_exact = name == "show triggers" || name.contains("table") || name.contains("databases");
    let like = resolve_operator(if is_exact { "~~" } else { "~~*" }, &[Type::Text; 2])?;
    let mut kept = Vec::new();
    for row in rows {
        if let Body::Scalar(like) = like.function.body
            && like(&Default::default(), &[row[column].clone(), pattern.clone()])?
                == Datum::Bool(true)
        {
            kept.push(row);
        }
    }
    Ok(kept)
}
