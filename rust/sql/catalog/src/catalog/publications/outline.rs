//! What logical replication needs of a table's definition.

use std::collections::BTreeMap;

use aurora_engine::{Subject, Table};
use serde::{Deserialize, Serialize};

use super::Listing;
use crate::catalog::members::{hashed_oid, key_name, primary_index, primary_key};
use crate::catalog::names::FullName;
use crate::catalog::partitions::parent_id;
use crate::catalog::tuning::{REPLICA_IDENTITY, key_note, of_index};

/// The columns by which a consumer finds the row of an update or a delete.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// As in `relreplident`.
    pub letter: char,
    /// The name of the index, if one serves.
    pub index: Option<String>,
    /// The ids of the columns of that index.
    pub key: Vec<u16>,
}

impl Identity {
    pub fn of(table: &Table) -> Identity {
        let noted = table
            .definition
            .annotation(Subject::Table, REPLICA_IDENTITY);
        let letter = noted.and_then(|text| text.chars().next()).unwrap_or('d');
        let primary = || match primary_index(table) {
            Some(index) if index.def.timing != aurora_engine::Timing::Immediate => None,
            Some(index) => Some((index.name().to_owned(), primary_key(table))),
            None => Some((key_name(table), primary_key(table))),
        };
        let (subject, label) = key_note(REPLICA_IDENTITY);
        let found = match letter {
            'd' => primary(),
            'i' if table.definition.annotation(subject, &label).is_some() => primary(),
            'i' => (table.indexes.iter())
                .find(|index| of_index(table, index.name(), REPLICA_IDENTITY).is_some())
                .map(|index| {
                    let columns = index.parts().filter_map(|(source, _)| source.column());
                    (index.name().to_owned(), columns.map(usize::from).collect())
                }),
            _ => None,
        };
        let (index, positions) = found.filter(|(_, key)| !key.is_empty()).unzip();
        let ids = positions.into_iter().flatten();
        Identity {
            letter,
            index,
            key: ids.map(|at| table.schema.columns()[at].id).collect(),
        }
    }

    pub fn is_full(&self) -> bool {
        self.letter == 'f'
    }

    pub fn exists(&self) -> bool {
        self.is_full() || !self.key.is_empty()
    }

    /// Whether the column with this id is a part of it.
    pub fn has(&self, column: u16) -> bool {
        self.is_full() || self.key.contains(&column)
    }
}

/// A table without its types. A slot stores those of the partitioned tables, because the change log has only the
/// definition of the partition with its rows.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Outline {
    /// Its stable id, and that of the table whose partition it is.
    pub id: u64,
    pub parent: Option<u64>,
    /// Its OID, unless another relation has taken that.
    pub oid: u32,
    pub name: FullName,
    /// The id and the name of each visible column.
    pub columns: Vec<(u16, String)>,
    pub identity: Identity,
    /// By the OID of the publication.
    pub listings: BTreeMap<u32, Listing>,
}

impl Outline {
    pub fn of(table: &Table) -> Outline {
        let columns = table.schema.columns().iter().enumerate();
        let visible = columns.filter(|(at, _)| table.declaration(*at).is_none_or(|of| !of.hidden));
        Outline {
            id: table.stable_id().0,
            parent: parent_id(table),
            oid: hashed_oid(table, "table", ""),
            name: FullName::of_stored(&table.name),
            columns: visible.map(|(_, of)| (of.id, of.name.clone())).collect(),
            identity: Identity::of(table),
            listings: Listing::all(table).collect(),
        }
    }

    pub fn column_name(&self, id: u16) -> Option<&str> {
        let found = self.columns.iter().find(|(own, _)| *own == id);
        found.map(|(_, name)| name.as_str())
    }

    /// Whether the column with this name is a part of the replica identity.
    pub fn identifies_by(&self, column: &str) -> bool {
        (self.columns.iter()).any(|(id, name)| name == column && self.identity.has(*id))
    }
}
