//! A column's default is stored in PostgreSQL's dialect. One that only MySQL's can express is wrapped in a call, as in
//! `mysql_default('uuid_to_bin(uuid())')`.

const START: &str = "mysql_default('";

/// The stored form of a default in MySQL's dialect.
pub fn wrapped_default(expression: &str) -> String {
    format!("{START}{}')", expression.replace('\'', "''"))
}

/// The reverse of [`wrapped_default`]; `None` for any other default.
pub fn unwrapped_default(stored: &str) -> Option<String> {
    Some(
        stored
            .strip_prefix(START)?
            .strip_suffix("')")?
            .replace("''", "'"),
    )
}
