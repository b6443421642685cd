//! The notes that record what only tunes PostgreSQL's storage or planner. Nothing but the catalog reads them.

use aurora_engine::{Subject, Table, temporary_owner};
use serde::{Deserialize, Serialize};

use super::members::column_with_id;

/// The storage parameters of a table, an index or a column, as in `fillfactor=70,autovacuum_enabled=off`.
pub const OPTIONS: &str = "options";
pub const UNLOGGED: &str = "unlogged";
/// Of a table, the letter of `relreplident`. It also marks the index of USING INDEX.
pub const REPLICA_IDENTITY: &str = "replica identity";
/// Marks the index that CLUSTER uses.
pub const CLUSTERED: &str = "clustered";
/// Of a column: `attstattarget`, and the letters of `attstorage` and `attcompression`.
pub const STATISTICS: &str = "statistics";
pub const STORAGE: &str = "storage";
pub const COMPRESSION: &str = "compression";

/// The subject and the label of a note about an index. The table's own tree is not a member, so the table has its notes.
pub fn index_note(table: &Table, index: &str, label: &str) -> (Subject, String) {
    match table.index(index) {
        Some(_) => (Subject::Member(index.to_owned()), label.to_owned()),
        None => key_note(label),
    }
}

/// The subject and the label of a note about the index of the table's own tree.
pub fn key_note(label: &str) -> (Subject, String) {
    (Subject::Table, format!("key {label}"))
}

/// The text of a note about an index.
pub fn of_index<'t>(table: &'t Table, index: &str, label: &str) -> Option<&'t str> {
    let (subject, label) = index_note(table, index, label);
    table.definition.annotation(subject, &label)
}

/// The label of the statistics target of an index's part, counted from 1.
pub fn part_statistics(number: usize) -> String {
    format!("{STATISTICS} {number}")
}

/// The names and values in the text of [`OPTIONS`].
pub fn parameters(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split(',').filter_map(|item| item.split_once('='))
}

/// A table's `relpersistence`.
pub fn persistence(table: &Table) -> &'static str {
    if temporary_owner(&table.name).is_some() {
        "t"
    } else if table
        .definition
        .annotation(Subject::Table, UNLOGGED)
        .is_some()
    {
        "u"
    } else {
        "p"
    }
}

/// What CREATE STATISTICS declares. It is a note about its table.
#[derive(Clone, Serialize, Deserialize)]
pub struct StatisticsObject {
    pub name: String,
    /// The OID of its schema, unless that is the table's.
    pub schema: Option<u32>,
    /// The letters of `stxkind`.
    pub kinds: String,
    pub target: i64,
    /// The ids of its plain columns.
    pub columns: Vec<u16>,
    pub expressions: Vec<String>,
    /// The ids of all columns that it reads.
    pub reads: Vec<u16>,
}

impl StatisticsObject {
    pub const KINDS: [(&str, char); 3] = [("ndistinct", 'd'), ("dependencies", 'f'), ("mcv", 'm')];
    const LABEL_PREFIX: &str = "statistics object ";

    /// Those of a table whose columns still exist.
    pub fn all_of(table: &Table) -> impl Iterator<Item = StatisticsObject> {
        let notes = table
            .definition
            .annotations
            .iter()
            .filter(|((_, label), _)| label.starts_with(Self::LABEL_PREFIX));
        let all = notes.filter_map(|(_, text)| serde_json::from_str::<StatisticsObject>(text).ok());
        all.filter(move |of| {
            of.reads
                .iter()
                .all(|id| column_with_id(table, *id).is_some())
        })
    }

    pub fn label(&self) -> String {
        format!(
            "{}{}.{}",
            Self::LABEL_PREFIX,
            self.schema.unwrap_or(0),
            self.name
        )
    }

    pub fn text(&self) -> String {
        serde_json::json!(self).to_string()
    }
}
