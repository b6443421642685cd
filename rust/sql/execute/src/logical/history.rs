//! What decoding needs of the catalog at a position of the log, beyond the definitions that each entry has.
//!
//! A slot stores it with its position, and the decoder follows its changes in the log. So a consumer that is behind gets
//! the changes of a table as they were published then, without a read of the past.

use std::collections::BTreeMap;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{RowImages, Table};
use aurora_page::Value;
use aurora_sql_catalog::publications::{Outline, Publication};
use aurora_sql_catalog::{Catalog, FullName, Object, ObjectBody};
use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct History {
    /// The OID of the slot's database, and its name. That is empty once the database has been dropped.
    pub database_oid: u32,
    pub database: String,
    /// By OID.
    schemas: BTreeMap<u32, String>,
    pub publications: BTreeMap<u32, (String, Publication)>,
    /// The partitioned tables, by stable id.
    parents: BTreeMap<u64, Outline>,
}

impl History {
    /// The state in a catalog.
    pub fn of(catalog: &dyn Catalog, database_oid: u32, database: &str) -> Result<History> {
        let mut history = History {
            database_oid,
            database: database.to_owned(),
            ..History::default()
        };
        let objects = catalog.objects()?.0;
        objects
            .within(database, "")
            .for_each(|of| history.add_object(of));
        catalog
            .tables()?
            .iter()
            .for_each(|of| history.add_table(of));
        Ok(history)
    }

    pub fn has(&self, table: &Table) -> bool {
        FullName::of_stored(&table.name).database == self.database
    }

    pub fn schema_of(&self, table: &Outline) -> Option<u32> {
        let found = self
            .schemas
            .iter()
            .find(|(_, name)| **name == table.name.schema);
        found.map(|(oid, _)| *oid)
    }

    /// A table, and then its ancestors.
    pub fn line(&self, table: &Table) -> Vec<Outline> {
        let parent = |of: &Outline| self.parents.get(&of.parent?).cloned();
        std::iter::successors(Some(Outline::of(table)), parent).collect()
    }

    fn add_object(&mut self, object: &Object) {
        if object.name.database != self.database {
            return;
        }
        match &object.body {
            ObjectBody::Schema => drop(self.schemas.insert(object.oid, object.name.schema.clone())),
            ObjectBody::Publication(publication) => {
                let named = (object.name.name.clone(), publication.clone());
                self.publications.insert(object.oid, named);
            }
            _ => {}
        }
    }

    fn add_table(&mut self, table: &Table) {
        if table.is_partitioned && self.has(table) {
            self.parents.insert(table.stable_id().0, Outline::of(table));
        }
    }

    /// Follows a commit's changes of the objects: each OID with its new state.
    pub fn change_objects(&mut self, changes: &[(u32, Option<Object>)]) {
        // A renamed database renames all else in the same commit.
        if let Some((_, database)) = changes.iter().find(|(oid, _)| *oid == self.database_oid) {
            self.database =
                (database.as_ref()).map_or(String::new(), |of| of.name.database.clone());
        }
        for (oid, object) in changes {
            self.schemas.remove(oid);
            self.publications.remove(oid);
            object.iter().for_each(|of| self.add_object(of));
        }
    }

    pub fn change_table(&mut self, before: Option<&Table>, after: Option<&Table>) {
        if let Some(before) = before {
            self.parents.remove(&before.stable_id().0);
        }
        after.into_iter().for_each(|of| self.add_table(of));
    }
}

fn unreadable() -> Error {
    let fault =
        "the change log has an SQL object that cannot be read; use the release that wrote it";
    Error::new(SqlState::DATA_CORRUPTED, fault)
}

/// Reads an object. Only the kinds of a [`History`] are kept.
pub(super) fn kept_object(json: Option<&str>) -> Result<Option<Object>> {
    let object = json.map(serde_json::from_str::<Object>).transpose();
    let is_kept = |of: &Object| {
        matches!(
            of.body,
            ObjectBody::Database | ObjectBody::Schema | ObjectBody::Publication(_)
        )
    };
    Ok(object.map_err(|_| unreadable())?.filter(is_kept))
}

/// The same for a change of the table of objects.
pub(super) fn changed_object(row: &RowImages) -> Result<(u32, Option<Object>)> {
    let Some([Value::Int(oid), Value::Text(json)]) = row.after.as_deref().or(row.before.as_deref())
    else {
        return Err(unreadable());
    };
    let json = row.after.is_some().then_some(json.as_str());
    Ok((*oid as u32, kept_object(json)?))
}
