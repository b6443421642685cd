//! MySQL's `information_schema` and SHOW. Each relation is a function, and its rows are computed when it is read.
//!
//! | module | contents |
//! |---|---|
//! | `listing` | the databases, tables and views that a user may see |
//! | `tables`, `constraints`, `grants`, `programs` | the rows about them |
//! | `accounts`, `dumped_rules`, `dumps` | the accounts and constraints in a dump, and what a dump cannot carry |
//! | `information_schema`, `show` | the relations |

mod accounts;
mod constraints;
mod dumped_rules;
mod dumps;
mod grants;
mod information_schema;
mod listing;
mod programs;
mod show;
mod tables;

use std::sync::LazyLock;

use aurora_datum::{Body, Datum, Function, Result, Type, resolve_operator};

pub(super) use accounts::role_labels;
pub use listing::Listing;
pub use programs::LoggedProgram;

use super::FIRST_RELATION;
use super::rows::Rows;

/// The number of the first of these relations among the external functions.
pub const FIRST_MYSQL_RELATION: usize = 2 * FIRST_RELATION;

struct Declaration {
    name: &'static str,
    /// Separated by spaces. A column is text unless its name ends in `:type`, and `-` stands for a space in it.
    columns: &'static str,
    rows: fn(&Listing<'_>) -> Result<Rows>,
}

const fn relation(
    name: &'static str,
    columns: &'static str,
    rows: fn(&Listing<'_>) -> Result<Rows>,
) -> Declaration {
    Declaration {
        name,
        columns,
        rows,
    }
}

fn declarations() -> impl Iterator<Item = &'static Declaration> {
    information_schema::RELATIONS.iter().chain(show::RELATIONS)
}

static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let mut functions = Vec::new();
    for (index, of) in declarations().enumerate() {
        let typed = |column: &str| {
            format!(
                "{column}{} ",
                if column.contains(':') { "" } else { ":text" }
            )
        };
        let columns = String::from_iter(of.columns.split(' ').map(typed));
        let signature = format!(
            "{}(text?, text?, text?) {columns}nulls stable",
            of.name.replace(' ', "_")
        );
        let body = Body::ExternalSet(FIRST_MYSQL_RELATION + index);
        Function::declare(signature.leak(), body, &mut functions);
    }
    functions
});

fn function_among(wanted: impl Fn(&str) -> bool) -> Option<&'static Function> {
    FUNCTIONS.get(declarations().position(|of| wanted(of.name))?)
}

/// The function that gives the rows of a relation of `information_schema`.
pub fn information_relation(name: &str) -> Option<&'static Function> {
    function_among(|own| !own.starts_with("show ") && own.eq_ignore_ascii_case(name))
}

/// The same for a SHOW. It takes a database, a name and a pattern for its first column.
pub fn show_relation(name: &str) -> Option<&'static Function> {
    function_among(|own| own.starts_with("show ") && own == name)
}

/// Whether the rows of the relation with this number depend on more than the schema and the user: on counters.
pub(super) fn is_live(number: usize) -> bool {
    let of = declarations().nth(number - FIRST_MYSQL_RELATION);
    of.is_none_or(|of| of.name == "TABLES")
}

/// Whether the relation with this number is a SHOW whose pattern is for the names of tables.
pub fn lists_tables(number: usize) -> bool {
    let of = declarations().nth(number - FIRST_MYSQL_RELATION);
    of.is_some_and(|of| {
        matches!(
            of.name,
            "show tables" | "show full tables" | "show table status"
        )
    })
}

/// The rows of the relation with this number.
pub fn rows_of(number: usize, listing: &Listing<'_>, pattern: Option<&Datum>) -> Result<Rows> {
    let Some(of) = declarations().nth(number - FIRST_MYSQL_RELATION) else {
        return Ok(Vec::new());
    };
    let rows = (of.rows)(listing)?;
    let Some(pattern) = pattern else {
        return Ok(rows);
    };
    let column = match of.name {
        "show triggers" => 2,
        "show procedure status" | "show function status" => 1,
        _ => 0,
    };
    // Only the names of databases and tables have a case.
    let is_exact =
        of.name == "show triggers" || of.name.contains("table") || of.name.contains("databases");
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
