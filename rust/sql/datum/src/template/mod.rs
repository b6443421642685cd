//! The templates of `to_char`, `to_number`, `to_date` and `to_timestamp`.

pub(crate) mod number;
pub(crate) mod number_input;
mod time_fields;
pub(crate) mod time_input;
pub(crate) mod time_output;

use crate::scanner::Scanner;

/// Reads text that a template copies: a part in double quotes, or one character.
fn literal(scanner: &mut Scanner) -> String {
    if scanner.eat("\\\"") {
        return "\"".into();
    }
    if !scanner.eat("\"") {
        return scanner.take().into_iter().collect();
    }
    let mut text = String::new();
    while let Some(c) = scanner.take().filter(|&c| c != '"') {
        text.push(if c == '\\' {
            scanner.take().unwrap_or(c)
        } else {
            c
        });
    }
    text
}

/// The English ordinal suffix of a number.
fn ordinal(digits: &str, is_upper: bool) -> String {
    let suffix = match digits.as_bytes() {
        [.., b'1', _] => "th",
        [.., b'1'] => "st",
        [.., b'2'] => "nd",
        [.., b'3'] => "rd",
        _ => "th",
    };
    if is_upper {
        suffix.to_uppercase()
    } else {
        suffix.into()
    }
}
