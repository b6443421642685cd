//! MySQL's character sets and collations. All text is stored as UTF-8, and a character set only limits its characters.

use serde::{Deserialize, Serialize};

/// A character set.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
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

    /// The collation of a column that names only the character set.
    pub fn default_collation(self) -> Collation {
        let first = Collation::all().find(|of| of.charset() == self);
        first.unwrap_or(Collation::DEFAULT)
    }
}

/// Each has its name and MySQL's number. The first of a character set is its default.
const COLLATIONS: [(&str, u16, Charset); 17] = [
    ("utf8mb4_0900_ai_ci", 255, Charset::Utf8mb4),
    ("utf8mb4_0900_bin", 309, Charset::Utf8mb4),
    ("binary", 63, Charset::Binary),
    ("utf8mb4_bin", 46, Charset::Utf8mb4),
    ("utf8mb4_general_ci", 45, Charset::Utf8mb4),
    ("utf8mb4_unicode_ci", 224, Charset::Utf8mb4),
    ("utf8mb4_unicode_520_ci", 246, Charset::Utf8mb4),
    ("utf8mb4_0900_as_cs", 278, Charset::Utf8mb4),
    ("utf8mb3_general_ci", 33, Charset::Utf8mb3),
    ("utf8mb3_unicode_ci", 192, Charset::Utf8mb3),
    ("utf8mb3_unicode_520_ci", 214, Charset::Utf8mb3),
    ("utf8mb3_bin", 83, Charset::Utf8mb3),
    ("latin1_swedish_ci", 8, Charset::Latin1),
    ("latin1_general_ci", 48, Charset::Latin1),
    ("latin1_bin", 47, Charset::Latin1),
    ("ascii_general_ci", 11, Charset::Ascii),
    ("ascii_bin", 65, Charset::Ascii),
];

/// A collation. One that ignores case compares as the default does, and any other by code point.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Collation(u8);

impl Collation {
    /// `utf8mb4_0900_ai_ci`, which ignores case and accents.
    pub const DEFAULT: Collation = Collation(0);
    /// `utf8mb4_0900_bin`, the order of all text that MySQL's statements have not declared.
    pub const CODE_POINTS: Collation = Collation(1);
    /// That of everything but text.
    pub const BINARY: Collation = Collation(2);

    /// All of them.
    pub fn all() -> impl Iterator<Item = Collation> {
        (0..COLLATIONS.len() as u8).map(Collation)
    }

    /// The collation with a name in any case.
    pub fn named(name: &str) -> Option<Collation> {
        let name = name.to_ascii_lowercase().replace("utf8_", "utf8mb3_");
        Collation::all().find(|of| of.name() == name)
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        COLLATIONS[usize::from(self.0)].0
    }

    /// Its number in the protocol and the binary log.
    pub fn id(self) -> u16 {
        COLLATIONS[usize::from(self.0)].1
    }

    /// Its character set.
    pub fn charset(self) -> Charset {
        COLLATIONS[usize::from(self.0)].2
    }

    /// Whether it ignores case and accents.
    pub fn ignores_case(self) -> bool {
        self.name().ends_with("_ci")
    }

    /// Whether MySQL ignores trailing spaces in it.
    pub fn pads(self) -> bool {
        self != Collation::BINARY && !self.name().contains("_0900_")
    }

    /// Whether it is the default of its character set.
    pub fn is_default(self) -> bool {
        self.charset().default_collation() == self
    }
}

impl From<Collation> for String {
    fn from(collation: Collation) -> String {
        collation.name().to_owned()
    }
}

impl TryFrom<String> for Collation {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Collation, &'static str> {
        Collation::named(&name).ok_or("unknown collation")
    }
}
