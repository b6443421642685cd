//! REINDEX.

use aurora_datum::{Result, SqlState};
use aurora_engine::Table;

use crate::catalog::{FullName, is_system_schema};
use crate::error::{OrSql, fail};
use crate::schema::Ddl;
use crate::syntax::ObjectKind;
use crate::system::RelationKind;

impl Ddl<'_> {
    pub(super) fn reindex(&self, kind: ObjectKind, name: &[String]) -> Result<()> {
        let (directory, shown) = (self.directory()?, name.join("."));
        let relation = match kind {
            ObjectKind::Database => {
                self.check_reindexed_database(name)?;
                return self.reindex_all(None);
            }
            ObjectKind::Schema if is_system_schema(&shown) => {
                return self.require_superuser("the catalog");
            }
            ObjectKind::Schema => {
                self.require_owner_of_container(&shown)?;
                return self.reindex_all(Some(&shown));
            }
            _ => self.relation_in(&directory, name)?,
        };
        let table = match (&relation.kind, kind) {
            (RelationKind::Index(index), ObjectKind::Index) => directory.relation(index.table),
            (_, ObjectKind::Table) => Some(relation),
            _ => None,
        };
        match table.map(|table| &table.kind) {
            Some(RelationKind::Table(table)) => self.rebuild_with_partitions(
                self.lock_owned(&table.name)?.table(),
                (kind == ObjectKind::Index).then_some(&*relation.name.name),
            ),
            Some(RelationKind::BuiltIn) => self.require_superuser("the catalog"),
            _ => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{shown}\" is not of kind {kind}"),
            ),
        }
    }

    /// This is all of REINDEX SYSTEM, because the catalog has no indexes.
    pub(super) fn check_reindexed_database(&self, name: &[String]) -> Result<()> {
        match name.join(".") == self.path().database {
            true => self.require_owner_of_container(""),
            false => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "can only reindex the currently open database",
            ),
        }
    }

    /// An empty `schema` stands for the database.
    fn require_owner_of_container(&self, schema: &str) -> Result<()> {
        self.authority()?
            .require_owner(&self.container(&self.path().name(schema, ""))?)
    }

    /// Rebuilds the indexes of the database, or of one of its schemas.
    fn reindex_all(&self, schema: Option<&str>) -> Result<()> {
        for table in self.tables()? {
            let name = FullName::of_stored(&table.name);
            if name.database == self.path().database
                && schema.is_none_or(|schema| name.schema == schema)
                && !self.path().is_foreign(&name)
                && !table.indexes.is_empty()
                && let Some(table) = self.edit().lock(&table.name).or_sql()?
            {
                self.rebuild_indexes(&table, None)?;
            }
        }
        Ok(())
    }

    fn rebuild_with_partitions(&self, table: &Table, only: Option<&str>) -> Result<()> {
        self.rebuild_indexes(table, only)?;
        match only {
            _ if !table.is_partitioned => Ok(()),
            Some(index) => self.each_counterpart(table, index, &|partition, own| {
                self.rebuild_with_partitions(partition.table.table(), Some(own))
            }),
            None => self.lock_partitions(table)?.iter().try_for_each(|own| {
                crate::recurse(|| self.rebuild_with_partitions(own.table(), None))
            }),
        }
    }

    /// Builds the indexes of a locked table again, or only one.
    pub(in crate::schema) fn rebuild_indexes(
        &self,
        table: &Table,
        only: Option<&str>,
    ) -> Result<()> {
        for index in table.indexes.iter().filter(|index| index.is_ready()) {
            match index.name() {
                name if only.is_some_and(|only| only != name) => {}
                name if index.is_vector() && !table.is_partitioned => {
                    self.redeclare_index(&table.name, name)?
                }
                name => self.edit().rebuild_index(&table.name, name).or_sql()?,
            }
        }
        Ok(())
    }
}
