//! MySQL's `latin1`, which is Windows-1252.

/// The characters of the bytes 0x80 to 0x9f.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

pub(crate) fn byte_of(char: char) -> Option<u8> {
    match u8::try_from(char) {
        Ok(byte @ (..0x80 | 0xa0..)) => Some(byte),
        _ => (WINDOWS_1252.chars().position(|known| known == char)).map(|at| 0x80 + at as u8),
    }
}

pub(crate) fn text_of(bytes: &[u8]) -> String {
    let char_of = |byte: &u8| {
        let special = byte.checked_sub(0x80).filter(|at| *at < 0x20);
        (special.and_then(|at| WINDOWS_1252.chars().nth(at.into()))).unwrap_or(char::from(*byte))
    };
    bytes.iter().map(char_of).collect()
}
