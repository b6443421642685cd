//! Publications: which changes of which tables the consumers of `pgoutput` get.
//!
//! A publication is an object of its database. A table that it lists has a note, so each entry of the change log has the
//! column lists and the row filters of its own time.

mod outline;

use std::sync::Arc;

use aurora_engine::{INTERNAL_PREFIX, Subject, Table};
use aurora_scan::expr::Expr;
use aurora_sql_syntax::ObjectKind;
use serde::{Deserialize, Serialize};

pub use outline::{Identity, Outline};

use super::materialized::is_materialized;
use super::objects::{Object, ObjectBody, Objects};
use super::tuning::persistence;

/// The OID of the publication follows in the label.
const LISTED: &str = "publication ";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    Insert,
    Update,
    Delete,
    Truncate,
}

impl Operation {
    pub const NAMES: [&str; 4] = ["insert", "update", "delete", "truncate"];
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Publication {
    pub has_all_tables: bool,
    /// The OIDs of the schemas whose tables it has. They may have been dropped.
    pub schemas: Vec<u32>,
    /// Whether it has each [`Operation`].
    pub operations: [bool; 4],
    /// Whether the changes of a partition appear as those of its highest published ancestor.
    pub is_via_root: bool,
    /// Whether a table without a column list has its stored generated columns.
    pub has_generated: bool,
}

/// How a publication lists a table.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Listing {
    /// The ids of the columns; `None` without a list.
    pub columns: Option<Vec<u16>>,
    pub filter: Option<RowFilter>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RowFilter {
    /// With `$n` for the column with the id n.
    pub text: String,
    /// The engine's encoding of the condition.
    pub code: Vec<u8>,
    /// The ids of the columns that it reads.
    pub reads: Vec<u16>,
}

impl RowFilter {
    pub fn condition(&self) -> Option<Expr> {
        Expr::decode(&self.code).ok()
    }
}

impl Listing {
    pub fn label(publication: u32) -> String {
        format!("{LISTED}{publication}")
    }

    /// Those of a table, each with the OID of its publication.
    pub fn all(table: &Table) -> impl Iterator<Item = (u32, Listing)> {
        let notes = table.definition.annotations.iter();
        notes.filter_map(|((_, label), text)| {
            let publication = label.strip_prefix(LISTED)?.parse().ok()?;
            Some((publication, serde_json::from_str(text).ok()?))
        })
    }

    pub fn of(table: &Table, publication: u32) -> Option<Listing> {
        let text = (table.definition).annotation(Subject::Table, &Listing::label(publication))?;
        serde_json::from_str(text).ok()
    }

    pub fn note(&self) -> String {
        serde_json::json!(self).to_string()
    }

    pub fn filter_reads(&self, column: u16) -> bool {
        (self.filter.as_ref()).is_some_and(|of| of.reads.contains(&column))
    }

    pub fn depends_on(&self, column: u16) -> bool {
        self.filter_reads(column) || self.columns.iter().flatten().any(|id| *id == column)
    }
}

/// Whether logical replication has the changes of a table.
pub fn is_publishable(table: &Table) -> bool {
    !table.name.starts_with(INTERNAL_PREFIX) && persistence(table) == "p" && !is_materialized(table)
}

/// How a publication has the changes of a table.
#[derive(Clone, Copy)]
pub struct Placement<'a> {
    /// The table as which they appear: 0 for the table itself, 1 for its parent, and so on.
    pub level: usize,
    /// The column list and the row filter that apply.
    pub listing: Option<&'a Listing>,
}

impl Publication {
    pub fn publishes(&self, operation: Operation) -> bool {
        self.operations[operation as usize]
    }

    /// `line` has a table and then its ancestors. `schema_of` gives the OID of the schema of one of them.
    pub fn place<'a>(
        &self,
        oid: u32,
        line: &[&'a Outline],
        schema_of: &dyn Fn(&Outline) -> Option<u32>,
    ) -> Option<Placement<'a>> {
        let is_whole = |of: &Outline| {
            self.has_all_tables || schema_of(of).is_some_and(|oid| self.schemas.contains(&oid))
        };
        let highest =
            (line.iter()).rposition(|of| is_whole(of) || of.listings.contains_key(&oid))?;
        let level = if self.is_via_root { highest } else { 0 };
        let shown: &'a Outline = line[level];
        Some(Placement {
            level,
            listing: shown.listings.get(&oid).filter(|_| !is_whole(shown)),
        })
    }
}

impl Object {
    pub fn as_publication(&self) -> Option<&Publication> {
        match &self.body {
            ObjectBody::Publication(publication) => Some(publication),
            _ => None,
        }
    }
}

impl Objects {
    /// The publications of a database.
    pub fn publications<'o>(
        &'o self,
        database: &'o str,
    ) -> impl Iterator<Item = (&'o Arc<Object>, &'o Publication)> {
        let all = self.of_kind(ObjectKind::Publication);
        all.filter(move |of| of.name.database == database)
            .filter_map(|of| Some((of, of.as_publication()?)))
    }

    /// The OID of a table's schema.
    pub fn schema_of(&self, table: &Outline) -> Option<u32> {
        Some(self.schema(&table.name.database, &table.name.schema)?.oid)
    }
}
