//! The type `"char"`, which is one byte. A value is held as its text: empty for 0, and an octal escape beyond ASCII.

use super::Datum;
use crate::time::Context;

/// Cuts a character to its first byte. Earlier releases stored it whole, and their indexes still need it so.
pub(super) fn parse(context: &Context, text: &str) -> Datum {
    match text.chars().next() {
        Some(first) if context.is_stored && !first.is_ascii() => {
            Datum::text(&text[..first.len_utf8()])
        }
        _ => of_byte(byte_of(text)),
    }
}

pub(crate) fn of_byte(byte: u8) -> Datum {
    Datum::text(match byte {
        0 => String::new(),
        1..=127 => char::from(byte).to_string(),
        _ => format!("\\{byte:o}"),
    })
}

/// The byte that a text stands for.
pub(crate) fn byte_of(text: &str) -> u8 {
    match *text.as_bytes() {
        [b'\\', a @ b'0'..=b'7', b @ b'0'..=b'7', c @ b'0'..=b'7'] => {
            ((a & 3) << 6) | ((b & 7) << 3) | (c & 7)
        }
        [first, ..] => first,
        [] => 0,
    }
}
