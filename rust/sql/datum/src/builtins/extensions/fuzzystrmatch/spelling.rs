//! A position in a word. Offsets count bytes from there, and case does not matter.

pub(super) struct Spelling<'w> {
    bytes: &'w [u8],
    pub at: usize,
}

impl<'w> Spelling<'w> {
    pub fn new(word: &'w str) -> Spelling<'w> {
        Spelling {
            bytes: word.as_bytes(),
            at: 0,
        }
    }

    /// The number of bytes from the position on.
    pub fn remaining(&self) -> usize {
        self.bytes.len().saturating_sub(self.at)
    }

    /// In upper case. Spaces follow the word, and zeros precede it.
    pub fn letter(&self, offset: isize) -> u8 {
        let at = self.at.checked_add_signed(offset);
        at.map_or(0, |at| {
            self.bytes.get(at).map_or(b' ', u8::to_ascii_uppercase)
        })
    }

    /// Whether one of the alternatives, which `|` separates, begins at an offset.
    pub fn has(&self, offset: isize, alternatives: &str) -> bool {
        alternatives.split('|').any(|wanted| {
            (offset..)
                .zip(wanted.bytes())
                .all(|(at, byte)| self.letter(at) == byte)
        })
    }

    /// The same at the start of the word.
    pub fn begins(&self, alternatives: &str) -> bool {
        self.has(-(self.at as isize), alternatives)
    }
}
