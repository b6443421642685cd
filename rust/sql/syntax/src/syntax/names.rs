//! Identifiers and qualified names.

use aurora_datum::{Error, Result, SqlState};
use sqlparser::ast;

/// The words that cannot name a table or a column without quotes, in alphabetical order.
#[rustfmt::skip]
pub(super) const RESERVED: [&str; 77] = [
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

/// The names in a text such as `a."B"`, each as [`name_of`] gives it. `None` if it is no such list.
pub fn split_names(text: &str, separator: char) -> Option<Vec<String>> {
    let (mut names, mut rest) = (Vec::new(), text.trim());
    while !rest.is_empty() {
        if !names.is_empty() {
            rest = rest.strip_prefix(separator)?.trim_start();
        }
        let mut name = String::new();
        if !rest.starts_with('"') {
            let end = rest
                .find(|c: char| c == separator || c.is_whitespace())
                .unwrap_or(rest.len());
            (name, rest) = (
                rest.get(..end)
                    .filter(|word| !word.is_empty())?
                    .to_ascii_lowercase(),
                &rest[end..],
            );
        }
        while let Some(inner) = rest.strip_prefix('"') {
            let (part, after) = inner.split_once('"')?;
            name.extend([part, if after.starts_with('"') { "\"" } else { "" }]);
            rest = after;
        }
        names.push(name);
        rest = rest.trim_start();
    }
    Some(names)
}
