//! Conditions on the keys of a row.

use std::ops::Bound;

/// A condition on the set of keys that a row has in an inverted index.
#[derive(Clone, PartialEq, Debug)]
pub enum KeyCondition {
    /// The index cannot exclude any row. The rows are always rechecked.
    All,
    /// The row has this key.
    Key(Vec<u8>),
    /// The row has a key that begins with these bytes.
    Prefix(Vec<u8>),
    /// The row has a key between these bounds.
    Range(Bound<Vec<u8>>, Bound<Vec<u8>>),
    /// All of these hold. An empty list equals [`KeyCondition::All`].
    And(Vec<KeyCondition>),
    /// One of these holds. An empty list matches no row.
    Or(Vec<KeyCondition>),
    /// At least so many of these hold.
    AtLeast(usize, Vec<KeyCondition>),
    /// The first holds and the second does not.
    Except(Box<KeyCondition>, Box<KeyCondition>),
}

/// Tells an index how to find the rows for which an operator is true.
#[derive(Clone, PartialEq, Debug)]
pub struct KeyQuery {
    /// Holds for each of those rows.
    pub condition: KeyCondition,
    /// Whether it may hold for other rows too, so that the operator must be evaluated.
    pub recheck: bool,
}

impl KeyQuery {
    /// The condition holds exactly where the operator is true.
    pub fn exact(condition: KeyCondition) -> KeyQuery {
        KeyQuery {
            condition,
            recheck: false,
        }
    }

    /// The condition holds at least where the operator is true.
    pub fn lossy(condition: KeyCondition) -> KeyQuery {
        KeyQuery {
            condition,
            recheck: true,
        }
    }
}
