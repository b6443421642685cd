//! The names of error conditions, such as `unique_violation`.

use aurora_datum::{Error, Result, SqlState};

/// Each line has a SQLSTATE and the name that PostgreSQL gives it. A few names have two codes.
const CONDITIONS: &str = include_str!("conditions.txt");

/// The codes of a condition name. There is at least one.
pub fn condition_codes(name: &str) -> Result<Vec<&'static str>> {
    let entries = CONDITIONS.lines().filter_map(|line| line.split_once(' '));
    let codes = Vec::from_iter(entries.filter_map(|(code, own)| (own == name).then_some(code)));
    if codes.is_empty() {
        let message = format!("unrecognized exception condition \"{name}\"");
        return Err(Error::new(SqlState::UNDEFINED_OBJECT, message));
    }
    Ok(codes)
}

/// Whether a text has the form of a SQLSTATE.
pub fn is_state_code(text: &str) -> bool {
    text.len() == 5
        && text
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase())
}
