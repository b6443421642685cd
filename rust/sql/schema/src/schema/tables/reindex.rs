//! REINDEX.
//!
//! With CONCURRENTLY, it first builds a *twin* of each index while others write. It then locks the tables only to swap
//! the trees. A twin that a failure leaves is an ordinary index, and the next REINDEX uses it.

use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_engine::{Index, IndexSpec, LockMode, LockWaitPolicy, SchemaChange, Table, Timing};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::partitions::counterpart;
use aurora_sql_catalog::predefined::MAINTAIN;
use aurora_sql_catalog::{FullName, is_system_schema};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{ObjectKind, Privileges};
use aurora_sql_system::RelationKind;

use crate::schema::Ddl;

/// The end of a twin's name, as in PostgreSQL.
const TWIN: &str = "_ccnew";

fn twin_of(index: &Index) -> IndexSpec {
    IndexSpec {
        name: format!("index_{}{TWIN}", index.def.id.0),
        ..index.spec()
    }
}

/// The complete indexes of a table, or only one.
fn selected<'t>(table: &'t Table, only: Option<&'t str>) -> impl Iterator<Item = &'t Arc<Index>> {
    let indexes = table.indexes.iter();
    indexes.filter(move |index| index.is_ready() && only.is_none_or(|only| only == index.name()))
}

impl Ddl<'_> {
    pub(super) fn reindex(
        &self,
        kind: ObjectKind,
        name: &[String],
        is_concurrent: bool,
    ) -> Result<()> {
        let (directory, shown) = (self.directory()?, name.join("."));
        let relation = match kind {
            ObjectKind::Database => {
                self.check_reindexed_database(name)?;
                return self.reindex_all(None, is_concurrent);
            }
            ObjectKind::Schema if is_system_schema(&shown) => {
                return self.require_superuser("the catalog");
            }
            ObjectKind::Schema => {
                self.require_maintainer_of(&shown)?;
                return self.reindex_all(Some(&shown), is_concurrent);
            }
            _ => self.relation_in(&directory, name)?,
        };
        let table = match (&relation.kind, kind) {
            (RelationKind::Index(index), ObjectKind::Index) => directory.relation(index.table),
            (_, ObjectKind::Table) => Some(relation),
            _ => None,
        };
        match table.map(|table| &table.kind) {
            Some(RelationKind::Table(table)) => {
                let only = (kind == ObjectKind::Index).then_some(&*relation.name.name);
                if is_concurrent {
                    self.require_on(table, Privileges::MAINTAIN)?;
                    self.build_twins(&table.name, only)?;
                }
                self.rebuild_with_partitions(self.lock_maintained(&table.name)?.table(), only)
            }
            Some(RelationKind::BuiltIn) => self.require_superuser("the catalog"),
            _ => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{shown}\" is not of kind {kind}"),
            ),
        }
    }

    /// This is all of REINDEX SYSTEM, because the catalog has no indexes.
    pub(super) fn check_reindexed_database(&self, name: &[String]) -> Result<()> {
        match name.is_empty() || name.join(".") == self.path().database {
            true => self.require_maintainer_of(""),
            false => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                "can only reindex the currently open database",
            ),
        }
    }

    /// An empty `schema` stands for the database.
    fn require_maintainer_of(&self, schema: &str) -> Result<()> {
        let (authority, container) = (
            self.authority()?,
            self.container(&self.path().name(schema, ""))?,
        );
        match authority.has_privileges_of(MAINTAIN) {
            true => Ok(()),
            false => authority.require_owner(&container),
        }
    }

    /// Rebuilds the indexes of the database, or of one of its schemas.
    fn reindex_all(&self, schema: Option<&str>, is_concurrent: bool) -> Result<()> {
        let mut tables = self.tables()?;
        tables.retain(|table| {
            let name = FullName::of_stored(&table.name);
            name.database == self.path().database
                && schema.is_none_or(|schema| name.schema == schema)
                && !self.path().is_foreign(&name)
                && !table.indexes.is_empty()
        });
        for table in tables
            .iter()
            .filter(|of| is_concurrent && !of.is_partitioned)
        {
            self.build_twins(&table.name, None)?;
        }
        for table in tables {
            if let Some(table) = self.edit().lock(&table.name).or_sql()? {
                self.rebuild_indexes(&table, None)?;
            }
        }
        Ok(())
    }

    fn build_twins(&self, name: &str, only: Option<&str>) -> Result<()> {
        self.step(|engine, txn| {
            engine.lock_table(
                txn,
                name,
                LockMode::ShareUpdateExclusive,
                LockWaitPolicy::Wait,
            )?;
            engine.move_snapshot(txn)
        })?;
        let table = self.table(name)?.table().clone();
        if table.is_partitioned {
            for partition in self.inventory()?.partitions_of(&table) {
                let own = only.and_then(|index| counterpart(&table, index, &partition));
                if own.is_some() == only.is_some() {
                    let own = own.as_ref().map(|own| &*own.name);
                    aurora_sql_syntax::recurse(|| self.build_twins(&partition.name, own))?;
                }
            }
            return Ok(());
        }
        // These have no online build, or a twin would not be deferred with its constraint.
        let needs_lock =
            |of: &Index| of.is_vector() || of.is_exclusion() || of.def.timing != Timing::Immediate;
        for index in
            selected(&table, only).filter(|of| !needs_lock(of) && !of.name().ends_with(TWIN))
        {
            self.step(|engine, txn| engine.move_snapshot(txn))?;
            let (newest, twin) = (self.table(name)?, twin_of(index));
            (self.db())
                .create_index(self.waiter, &newest.handle, &twin, true, |_| Ok(()))
                .or_sql()?;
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
                aurora_sql_syntax::recurse(|| self.rebuild_with_partitions(own.table(), None))
            }),
        }
    }

    /// Builds the indexes of a locked table again, or only one.
    pub(in crate::schema) fn rebuild_indexes(
        &self,
        table: &Table,
        only: Option<&str>,
    ) -> Result<()> {
        let mut swapped = Vec::new();
        for index in selected(table, only) {
            let (name, twin) = (index.name().to_owned(), twin_of(index));
            let is_built = |of: &Arc<Index>| of.is_usable() && of.matches_spec(table, &twin);
            if table.index(&twin.name).is_some_and(is_built) {
                let swap = SchemaChange::SwapIndex(name, twin.name.clone());
                self.edit().change(&table.name, &swap).or_sql()?;
                swapped.push(twin.name);
            } else if index.is_vector() && !table.is_partitioned {
                self.redeclare_index(&table.name, &name)?;
            } else if !swapped.contains(&name) {
                self.edit().rebuild_index(&table.name, &name).or_sql()?;
            }
        }
        Ok(())
    }
}
