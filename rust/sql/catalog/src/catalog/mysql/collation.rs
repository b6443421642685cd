//! MySQL's collations.
//!
//! Before feature level 14, every `_ci` collation had one order, and the others compared code points. None ignored
//! trailing spaces. The columns of that time have a *legacy* collation, which keeps this meaning for their indexes.

use aurora_scan::collation::Order;
use serde::{Deserialize, Serialize};

use super::charset::Charset;

/// Each has its name, MySQL's number, and the number of its [`Order`]. The first of a character set is its default.
const COLLATIONS: [(&str, u16, Charset, u16); 46] = [
    ("utf8mb4_0900_ai_ci", 255, Charset::Utf8mb4, 255),
    ("utf8mb4_0900_bin", 309, Charset::Utf8mb4, 309),
    ("binary", 63, Charset::Binary, 63),
    ("utf8mb4_bin", 46, Charset::Utf8mb4, 46),
    ("utf8mb4_general_ci", 45, Charset::Utf8mb4, 45),
    ("utf8mb4_unicode_ci", 224, Charset::Utf8mb4, 224),
    ("utf8mb4_unicode_520_ci", 246, Charset::Utf8mb4, 246),
    ("utf8mb4_0900_as_cs", 278, Charset::Utf8mb4, 278),
    ("utf8mb3_general_ci", 33, Charset::Utf8mb3, 45),
    ("utf8mb3_unicode_ci", 192, Charset::Utf8mb3, 224),
    ("utf8mb3_unicode_520_ci", 214, Charset::Utf8mb3, 246),
    ("utf8mb3_bin", 83, Charset::Utf8mb3, 46),
    ("latin1_swedish_ci", 8, Charset::Latin1, 8),
    ("latin1_general_ci", 48, Charset::Latin1, 48),
    ("latin1_bin", 47, Charset::Latin1, 47),
    ("ascii_general_ci", 11, Charset::Ascii, 45),
    ("ascii_bin", 65, Charset::Ascii, 46),
    ("utf8mb4_0900_as_ci", 305, Charset::Utf8mb4, 305),
    ("latin1_general_cs", 49, Charset::Latin1, 49),
    ("latin1_german1_ci", 5, Charset::Latin1, 5),
    ("latin1_danish_ci", 15, Charset::Latin1, 15),
    ("latin1_spanish_ci", 94, Charset::Latin1, 94),
    ("utf8mb4_icelandic_ci", 225, Charset::Utf8mb4, 225),
    ("utf8mb3_icelandic_ci", 193, Charset::Utf8mb3, 225),
    ("utf8mb4_latvian_ci", 226, Charset::Utf8mb4, 226),
    ("utf8mb3_latvian_ci", 194, Charset::Utf8mb3, 226),
    ("utf8mb4_romanian_ci", 227, Charset::Utf8mb4, 227),
    ("utf8mb3_romanian_ci", 195, Charset::Utf8mb3, 227),
    ("utf8mb4_slovenian_ci", 228, Charset::Utf8mb4, 228),
    ("utf8mb3_slovenian_ci", 196, Charset::Utf8mb3, 228),
    ("utf8mb4_polish_ci", 229, Charset::Utf8mb4, 229),
    ("utf8mb3_polish_ci", 197, Charset::Utf8mb3, 229),
    ("utf8mb4_estonian_ci", 230, Charset::Utf8mb4, 230),
    ("utf8mb3_estonian_ci", 198, Charset::Utf8mb3, 230),
    ("utf8mb4_spanish_ci", 231, Charset::Utf8mb4, 231),
    ("utf8mb3_spanish_ci", 199, Charset::Utf8mb3, 231),
    ("utf8mb4_swedish_ci", 232, Charset::Utf8mb4, 232),
    ("utf8mb3_swedish_ci", 200, Charset::Utf8mb3, 232),
    ("utf8mb4_turkish_ci", 233, Charset::Utf8mb4, 233),
    ("utf8mb3_turkish_ci", 201, Charset::Utf8mb3, 233),
    ("utf8mb4_persian_ci", 240, Charset::Utf8mb4, 240),
    ("utf8mb3_persian_ci", 208, Charset::Utf8mb3, 240),
    ("utf8mb4_hungarian_ci", 242, Charset::Utf8mb4, 242),
    ("utf8mb3_hungarian_ci", 210, Charset::Utf8mb3, 242),
    ("utf8mb4_german2_ci", 244, Charset::Utf8mb4, 244),
    ("utf8mb3_german2_ci", 212, Charset::Utf8mb3, 244),
];

/// A collation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Collation {
    position: u8,
    is_legacy: bool,
}

impl Default for Collation {
    fn default() -> Collation {
        Collation::DEFAULT
    }
}

impl Charset {
    /// The collation of a column that names only the character set.
    pub fn default_collation(self) -> Collation {
        Collation::all()
            .find(|of| of.charset() == self)
            .unwrap_or_default()
    }

    /// Its collation that compares the codes of characters.
    pub fn binary_collation(self) -> Collation {
        Collation::named(&format!("{}_bin", self.name())).unwrap_or(Collation::BINARY)
    }
}

impl Collation {
    /// `utf8mb4_0900_ai_ci`, which ignores case and accents.
    pub const DEFAULT: Collation = Collation::at(0);
    /// `utf8mb4_0900_bin`, the order of all text that MySQL's statements have not declared.
    pub const CODE_POINTS: Collation = Collation::at(1);
    /// That of everything but text.
    pub const BINARY: Collation = Collation::at(2);
    /// `utf8mb4_bin`, that of the text in JSON.
    pub const JSON: Collation = Collation::at(3);
    /// `utf8mb3_general_ci`, that of the server's own texts, such as `DATABASE()`.
    pub const SYSTEM: Collation = Collation::at(8);
    /// That of the catalog's text. As a legacy collation, it can be compared with any other.
    pub const CATALOG: Collation = Collation::at(8).legacy();
    /// That of the names of databases and tables in the catalog.
    pub const CATALOG_NAMES: Collation = Collation::at(11).legacy();

    const fn at(position: u8) -> Collation {
        Collation {
            position,
            is_legacy: false,
        }
    }

    /// What its name meant before feature level 14.
    const fn legacy(self) -> Collation {
        let is_unchanged = self.position == Collation::CODE_POINTS.position
            || self.position == Collation::BINARY.position;
        Collation {
            is_legacy: !is_unchanged,
            ..self
        }
    }

    /// What its name means for a new column.
    pub fn current(self) -> Collation {
        Collation::at(self.position)
    }

    /// Whether it is that of a column from before feature level 14, and compares otherwise than in MySQL.
    pub fn is_legacy(self) -> bool {
        self.is_legacy
    }

    /// Whether its name was unknown before feature level 14.
    pub fn is_recent(self) -> bool {
        self.position >= 17
    }

    /// The collation with a number.
    pub fn with_id(id: u16) -> Option<Collation> {
        Collation::all().find(|of| of.id() == id)
    }

    /// How it compares text. `None` if only the code points count, so that a text needs no key.
    pub fn order(self) -> Option<Order> {
        match self.is_legacy {
            true => self.ignores_case().then_some(Order::ICU),
            false => Order::numbered(COLLATIONS[usize::from(self.position)].3.into()),
        }
    }

    /// The bytes by which a text compares.
    pub fn key(self, text: &str) -> Vec<u8> {
        self.order()
            .map_or_else(|| text.into(), |order| order.key(text))
    }

    /// All of them.
    pub fn all() -> impl Iterator<Item = Collation> {
        (0..COLLATIONS.len() as u8).map(Collation::at)
    }

    /// The collation with a name in any case.
    pub fn named(name: &str) -> Option<Collation> {
        let name = name.to_ascii_lowercase().replace("utf8_", "utf8mb3_");
        Collation::all().find(|of| of.name() == name)
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        COLLATIONS[usize::from(self.position)].0
    }

    /// Its number in the protocol and the binary log.
    pub fn id(self) -> u16 {
        COLLATIONS[usize::from(self.position)].1
    }

    /// Its character set.
    pub fn charset(self) -> Charset {
        COLLATIONS[usize::from(self.position)].2
    }

    /// Whether it ignores case.
    pub fn ignores_case(self) -> bool {
        self.name().ends_with("_ci")
    }

    /// Whether MySQL ignores trailing spaces in it.
    pub fn pads(self) -> bool {
        self != Collation::BINARY && !self.name().contains("_0900_")
    }

    /// Whether it is the default of its character set.
    pub fn is_default(self) -> bool {
        self.charset().default_collation() == self.current()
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

/// A column stores its collation as a number. Earlier releases stored names, so a name stands for a legacy collation.
pub(super) mod of_column {
    use serde::{Deserialize, Deserializer, Serializer};

    use super::Collation;

    pub fn serialize<S: Serializer>(collation: &Collation, out: S) -> Result<S::Ok, S::Error> {
        match *collation == collation.legacy() {
            true => out.serialize_str(collation.name()),
            false => out.serialize_u16(collation.id()),
        }
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Collation, D::Error> {
        let found = match serde_json::Value::deserialize(input)? {
            serde_json::Value::String(name) => Collation::named(&name).map(Collation::legacy),
            id => id
                .as_u64()
                .and_then(|id| Collation::with_id(id.try_into().ok()?)),
        };
        found.ok_or_else(|| serde::de::Error::custom("unknown collation"))
    }
}
