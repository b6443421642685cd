//! Identifiers and qualified names.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::ast;

/// The words that cannot name a table or a column without quotes, in alphabetical order.
#[rustfmt::skip]
const RESERVED: [&str; 77] = [
    "all", "analyse", "analyze", "and", "any", "array", "as", "asc", "asymmetric", "both", "case", "cast", "check",
    "collate", "column", "constraint", "create", "current_catalog", "current_date", "current_role", "current_time",
    "current_timestamp", "current_user", "default", "deferrable", "desc", "distinct", "do", "else", "end", "except",
    "false", "fetch", "for", "foreign", "from", "grant", "group", "having", "in", "initially", "intersect", "into",
    "lateral", "leading", "limit", "localtime", "localtimestamp", "not", "null", "offset", "on", "only", "or", "order",
    "placing", "primary", "references", "returning", "select", "session_user", "some", "symmetric", "table", "then",
    "to", "trailing", "true", "union", "unique", "user", "using", "variadic", "when", "where", "window", "with",
];

/// The name that an identifier stands for: in lower case, unless it is quoted.
pub fn name_of(ident: &ast::Ident) -> String {
    match ident.quote_style {
        Some(_) => ident.value.clone(),
        None => ident.value.to_ascii_lowercase(),
    }
}

/// Whether an identifier is a reserved word without quotes.
pub fn is_reserved(ident: &ast::Ident) -> bool {
    ident.quote_style.is_none() && RESERVED.binary_search(&name_of(ident).as_str()).is_ok()
}

/// The parts of a qualified name, each as [`name_of`] gives it.
pub fn name_parts(name: &ast::ObjectName) -> Result<Vec<String>> {
    let parts = name.0.iter().map(|part| part.as_ident().map(name_of));
    let invalid = || Error::new(SqlState::SYNTAX_ERROR, format!("invalid name {name}"));
    parts.collect::<Option<_>>().ok_or_else(invalid)
}

/// The name of a table or an index, without its schema and database.
pub fn table_name(name: &ast::ObjectName) -> Result<String> {
    let parts = name_parts(name)?;
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    match parts[..] {
        [table] | ["public", table] | ["aurora", "public", table] => Ok(table.to_owned()),
        [.., schema @ ("pg_catalog" | "information_schema"), _] => {
            Err(Error::unsupported(format!("schema {schema}")))
        }
        [_, _] | ["aurora", _, _] => Err(Error::new(
            SqlState::UNDEFINED_TABLE,
            format!(
                "relation \"{}\" does not exist; all tables are in schema public",
                parts.join(".")
            ),
        )),
        [_, _, _] => Err(Error::unsupported("a reference to another database")),
        _ => Err(Error::new(
            SqlState::SYNTAX_ERROR,
            format!("the name {name} has too many parts"),
        )),
    }
}
