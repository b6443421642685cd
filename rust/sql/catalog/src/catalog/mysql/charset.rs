//! MySQL's character sets. All text is stored as UTF-8. A character set limits its characters, and gives it its bytes.

use std::borrow::Cow;

/// The characters of the bytes 0x80 to 0x9f in `latin1`.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

fn latin1_byte(char: char) -> Option<u8> {
    match u8::try_from(char) {
        Ok(byte @ (..0x80 | 0xa0..)) => Some(byte),
        _ => (WINDOWS_1252.chars().position(|known| known == char)).map(|at| 0x80 + at as u8),
    }
}

fn latin1_char(byte: u8) -> char {
    let special = byte.checked_sub(0x80).filter(|at| *at < 0x20);
    (special.and_then(|at| WINDOWS_1252.chars().nth(at.into()))).unwrap_or(char::from(byte))
}

/// A character set. Apart from `binary`, each has the characters of those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Charset {
    /// US ASCII.
    Ascii,
    /// Bytes.
    Binary,
    /// Windows-1252.
    Latin1,
    /// Unicode's basic plane.
    Utf8mb3,
    /// All of Unicode.
    Utf8mb4,
}

impl Charset {
    /// All of them, by name.
    pub const ALL: [Charset; 5] = [
        Charset::Ascii,
        Charset::Binary,
        Charset::Latin1,
        Charset::Utf8mb3,
        Charset::Utf8mb4,
    ];

    /// The character set with a name in any case.
    pub fn named(name: &str) -> Option<Charset> {
        let name = name.to_ascii_lowercase();
        let name = if name == "utf8" { "utf8mb3" } else { &name };
        Charset::ALL.into_iter().find(|of| of.name() == name)
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        ["ascii", "binary", "latin1", "utf8mb3", "utf8mb4"][self as usize]
    }

    /// The most bytes that MySQL needs for a character.
    pub fn char_bytes_max(self) -> u32 {
        [1, 1, 1, 3, 4][self as usize]
    }

    /// Whether it has a character.
    pub fn has(self, char: char) -> bool {
        match self {
            Charset::Ascii => char.is_ascii(),
            Charset::Latin1 => latin1_byte(char).is_some(),
            Charset::Utf8mb3 => char <= '\u{FFFF}',
            Charset::Binary | Charset::Utf8mb4 => true,
        }
    }

    /// A text with a question mark for each character that it lacks.
    #[inline]
    pub fn restrict(self, text: &str) -> Cow<'_, str> {
        if self == Charset::Utf8mb4 || text.is_ascii() || text.chars().all(|char| self.has(char)) {
            return Cow::Borrowed(text);
        }
        Cow::Owned(text.replace(|char| !self.has(char), "?"))
    }

    /// The bytes of a text, with a question mark for each character that it lacks.
    #[inline]
    pub fn encode(self, text: &str) -> Cow<'_, [u8]> {
        if self == Charset::Latin1 && !text.is_ascii() {
            return text
                .chars()
                .map(|char| latin1_byte(char).unwrap_or(b'?'))
                .collect();
        }
        match self.restrict(text) {
            Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
            Cow::Owned(text) => Cow::Owned(text.into_bytes()),
        }
    }

    /// The text of some bytes, unless they are invalid. Those of `binary` are read as UTF-8.
    pub fn decode(self, bytes: &[u8]) -> Option<Cow<'_, str>> {
        if self == Charset::Latin1 && !bytes.is_ascii() {
            return Some(bytes.iter().copied().map(latin1_char).collect());
        }
        Some(self.restrict(str::from_utf8(bytes).ok()?))
            .filter(|text| matches!(text, Cow::Borrowed(_)))
    }
}
