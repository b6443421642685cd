//! What MySQL's statements record in a table's definition, as JSON in its annotations.
//!
//! Another interface may change the table afterwards. So a reader tests whether a note still fits.

use aurora_engine::{Subject, Table};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::collation::Collation;
use super::digits::Digits;
use super::text::RowText;
use super::types::MySqlType;

/// Begins each of these labels.
pub const PREFIX: &str = "mysql";
/// A [`TableNote`].
pub const TABLE: &str = "mysql table";
/// A [`Declared`].
pub const COLUMN: &str = "mysql column";
/// A [`MySqlKey`](super::MySqlKey). Its subject is an index, which may be that of a foreign key.
pub const KEY: &str = "mysql key";
/// Queries do not use the index.
pub const INVISIBLE: &str = "mysql invisible";
/// A [`ReferenceNote`].
pub const REFERENCE: &str = "mysql reference";
/// A [`CheckNote`].
pub const CHECK: &str = "mysql check";
/// The check enforces the MySQL type of the column whose id is the text.
pub const LIMIT: &str = "mysql limit";
/// The unique index is there for foreign keys, which cannot refer to the keys of a collation.
pub const TARGET: &str = "mysql target";

#[derive(Serialize, Deserialize)]
pub struct TableNote {
    pub collation: Collation,
    pub row_format: Option<String>,
    /// The storage engine that InnoDB has replaced, in lower case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<String>,
    /// Whether a source's log has left out its collation, so that its database's stands in.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_assumed_collation: bool,
}

/// How a generated column was declared. The engine stores the values of a virtual one too.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Generated {
    /// Its expression.
    pub text: RowText,
    /// `STORED`, and not `VIRTUAL`.
    pub is_stored: bool,
    /// Whether it was declared without strict mode or by a source's log, and so can adjust invalid values.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_lenient: bool,
    /// Whether it reads or writes a `TIMESTAMP` in the session's time zone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_zone: bool,
}

impl Generated {
    /// `STORED` or `VIRTUAL`.
    pub fn keyword(&self) -> &'static str {
        if self.is_stored { "STORED" } else { "VIRTUAL" }
    }
}

/// What a MySQL statement has declared about a column.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Declared {
    pub ty: MySqlType,
    #[serde(with = "super::collation::of_column")]
    pub collation: Collation,
    /// Whether the column named its character set or collation.
    pub has_own_collation: bool,
    /// Whether a check enforces the type.
    pub is_limited: bool,
    /// Whether it may hold the values that only MySQL has, such as partial dates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_extended: bool,
    /// Its table's name in the engine, if the column can be extended.
    #[serde(skip)]
    pub table: String,
    #[serde(default, skip_serializing_if = "Digits::is_plain")]
    pub digits: Digits,
    pub sets_on_update: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_invisible: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generated: Option<Generated>,
    /// The bytes that its labels have at a source, if some are invalid in its character set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub invalid_labels: Vec<Vec<u8>>,
    /// A default in parentheses, and the text of what was stored for it.
    pub expression: Option<(String, String)>,
}

impl Declared {
    /// A type without further attributes.
    pub fn new(ty: &MySqlType, collation: Collation) -> Declared {
        Declared {
            ty: ty.clone(),
            collation: if ty.is_text() {
                collation
            } else {
                Collation::BINARY
            },
            has_own_collation: false,
            is_limited: false,
            // A TIMESTAMP loses nothing by being extended from the start.
            is_extended: matches!(ty, MySqlType::Timestamp(_)),
            table: String::new(),
            digits: Default::default(),
            sets_on_update: false,
            is_invisible: false,
            generated: None,
            invalid_labels: Vec::new(),
            expression: None,
        }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub struct ReferenceNote {
    /// Set if the engine's name is another.
    pub name: Option<String>,
    /// The name in the engine and the columns of a parent that does not exist.
    pub missing: Option<(String, Vec<String>)>,
}

#[derive(Serialize, Deserialize)]
pub struct CheckNote {
    /// Set if the engine's name is another.
    pub name: Option<String>,
    pub condition: RowText,
    pub is_enforced: bool,
}

pub fn read<T: DeserializeOwned>(table: &Table, subject: Subject, label: &str) -> Option<T> {
    serde_json::from_str(table.definition.annotation(subject, label)?).ok()
}

pub fn of_member<T: DeserializeOwned>(table: &Table, member: &str, label: &str) -> Option<T> {
    read(table, Subject::Member(member.to_owned()), label)
}

/// Whether queries may use an index.
pub fn is_visible(table: &Table, index: &str) -> bool {
    table.definition.annotations.is_empty() || !has(table, index, INVISIBLE)
}

pub fn has(table: &Table, member: &str, label: &str) -> bool {
    table.definition.member_annotation(member, label).is_some()
}

/// Whether the column at a position was declared with a collation in which MySQL ignores trailing spaces.
pub fn pads(table: &Table, position: u16) -> bool {
    let column = Subject::Column(table.schema.columns()[usize::from(position)].id);
    read(table, column, COLUMN).is_some_and(|of: Declared| of.collation.pads())
}

/// The storage engine that a table was declared with, unless that is InnoDB.
pub fn engine_of(table: &Table) -> Option<String> {
    read(table, Subject::Table, TABLE).and_then(|of: TableNote| of.engine)
}

/// See [`TableNote::has_assumed_collation`].
pub fn has_assumed_collation(table: &Table) -> bool {
    read(table, Subject::Table, TABLE).is_some_and(|of: TableNote| of.has_assumed_collation)
}

/// The name of the check that enforces the MySQL type of a column.
pub fn limit_of(table: &Table, column: u16) -> Option<&str> {
    let mut notes = table.definition.annotations.iter();
    notes.find_map(|((subject, label), text)| match subject {
        Subject::Member(name) if label == LIMIT && text.parse() == Ok(column) => Some(&**name),
        _ => None,
    })
}

pub fn text(note: &impl Serialize) -> String {
    serde_json::to_string(note).expect("a note has no maps, so it is always JSON")
}

/// Whether a column of a table has `ON UPDATE CURRENT_TIMESTAMP`.
pub fn sets_on_update(table: &Table) -> bool {
    let declared = |id| read::<Declared>(table, Subject::Column(id), COLUMN);
    let mut ids = table.schema.columns().iter().map(|column| column.id);
    ids.any(|id| declared(id).is_some_and(|of| of.sets_on_update))
}
