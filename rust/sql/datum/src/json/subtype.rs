//! The types that MySQL's documents have beyond those of JSON.
//!
//! Such a value is a plain string or number for every other interface. A stored text has its subtype in white space, so
//! that it stays valid JSON: spaces after the value, and [`TRAILER`] after the document.

use super::jsonb::Node;

/// The end of a stored text in which the spaces after a scalar are its subtype.
pub(super) const TRAILER: &str = "\t \t";

/// What MySQL takes a string or a number for. Stored texts depend on the numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JsonSubtype {
    /// `DATE`
    Date = 1,
    /// `TIME`
    Time = 2,
    /// `DATETIME`
    DateTime = 3,
    /// `TIMESTAMP`
    Timestamp = 4,
    /// `BIT`
    Bit = 5,
    /// `DECIMAL`
    Decimal = 6,
    /// An unsigned integer. Any integer of more than 32 bits is one, unless it is [`JsonSubtype::Signed`].
    Unsigned = 7,
    /// A signed integer of more than 32 bits.
    Signed = 8,
    /// A float that is shown with an exponent.
    Scientific = 9,
    /// The float `-0.0`.
    NegativeZero = 10,
}

impl JsonSubtype {
    const ALL: [JsonSubtype; 10] = [
        Self::Date,
        Self::Time,
        Self::DateTime,
        Self::Timestamp,
        Self::Bit,
        Self::Decimal,
        Self::Unsigned,
        Self::Signed,
        Self::Scientific,
        Self::NegativeZero,
    ];

    pub(crate) fn numbered(number: usize) -> Option<JsonSubtype> {
        Self::ALL.get(number.checked_sub(1)?).copied()
    }

    pub(super) fn fits(self, node: &Node) -> bool {
        match node {
            Node::String(_) => self as u8 <= Self::Bit as u8,
            Node::Number(_) => self as u8 > Self::Bit as u8,
            _ => false,
        }
    }

    /// The stored text of a document, from one in which [`JsonSubtype::mark`] has followed some scalars.
    pub fn sealed(text: String) -> String {
        text + TRAILER
    }

    /// Appends what follows a scalar of this subtype in a stored text.
    pub fn mark(self, out: &mut String) {
        out.extend(std::iter::repeat_n(' ', self as usize));
    }
}
