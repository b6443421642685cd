//! ANALYZE, VACUUM, CLUSTER and CHECKPOINT.
//!
//! No dead rows stay in a table or an index, and there are no checkpoints. So all but ANALYZE only check their names and
//! privileges.

use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_engine::Table;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::predefined::CHECKPOINT;
use aurora_sql_catalog::{FullName, member_relations, no_relation, short_name, tuning};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{MaintainedTable, MaintenanceWork, Tuning};
use aurora_sql_system::settings::parse_number;
use aurora_sql_system::{Directory, Relation, RelationKind};
use sqlparser::ast::Ident;

use crate::schema::Ddl;

type Tables = Vec<Arc<Table>>;

/// Validates BUFFER_USAGE_LIMIT, which has no effect.
fn check_buffer_limit(text: &str) -> Result<()> {
    match parse_number(text, "kB").map(|size| size.round() as i64) {
        Some(0 | 128..=16_777_216) => Ok(()),
        _ => fail(
            SqlState::INVALID_PARAMETER_VALUE,
            "BUFFER_USAGE_LIMIT option must be 0 or between 128 kB and 16777216 kB",
        ),
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn maintain(&self, work: &MaintenanceWork) -> Result<()> {
        match work {
            MaintenanceWork::Tables {
                tables,
                analyzes,
                vacuums,
                buffer_limit,
            } => {
                buffer_limit.as_deref().map_or(Ok(()), check_buffer_limit)?;
                let (tables, alone) = self.maintained_tables(tables, *vacuums)?;
                for table in alone.iter().filter(|of| *vacuums && of.is_partitioned) {
                    let name = short_name(&table.name);
                    let message =
                        format!("VACUUM ONLY of partitioned table \"{name}\" has no effect");
                    self.settings.notify("WARNING", SqlState("01000"), message);
                }
                if let Some(counters) = self.settings.counters().filter(|_| *vacuums) {
                    (tables.iter().chain(&alone))
                        .for_each(|table| counters.note_vacuum(table, self.context.statement_us));
                }
                if *analyzes {
                    self.analyze_tables(&tables)?;
                    alone
                        .iter()
                        .try_for_each(|table| self.analyze_alone(table))?;
                }
                Ok(())
            }
            MaintenanceWork::Reindex(kind, name, is_concurrent) => {
                self.reindex(*kind, name, *is_concurrent)
            }
            MaintenanceWork::ReindexSystem(name) => self.check_reindexed_database(name),
            MaintenanceWork::Cluster(Some((table, index))) => self.cluster(table, index.as_ref()),
            MaintenanceWork::Cluster(None) => Ok(()),
            MaintenanceWork::Checkpoint if self.authority()?.has_privileges_of(CHECKPOINT) => {
                Ok(())
            }
            MaintenanceWork::Checkpoint => self.require_superuser("CHECKPOINT"),
        }
    }

    /// The relation that a name stands for, which must exist.
    pub(super) fn relation_in<'d>(
        &self,
        directory: &'d Directory,
        name: &[String],
    ) -> Result<&'d Relation> {
        directory.objects.check_schema(self.path(), name)?;
        self.check_not_host_table(name)?;
        directory
            .find(name)?
            .ok_or_else(|| no_relation(&name.join(".")))
    }

    /// A list of columns is validated, and all columns are analyzed. As in PostgreSQL, other relations are skipped.
    /// The tables that have ONLY come apart from the others.
    fn maintained_tables(
        &self,
        named: &[MaintainedTable],
        vacuums: bool,
    ) -> Result<(Tables, Tables)> {
        let (directory, mut tables, mut alone) = (self.directory()?, Vec::new(), Vec::new());
        if named.is_empty() {
            tables = self.tables()?;
            tables
                .retain(|table| FullName::of_stored(&table.name).database == self.path().database);
            tables.retain(|table| self.require_vacuum(table).is_ok());
        }
        for MaintainedTable {
            name,
            is_only,
            columns,
        } in named
        {
            if let RelationKind::Table(table) = &self.relation_in(&directory, name)?.kind {
                let columns =
                    Vec::from_iter(columns.iter().map(|name| Ident::with_quote('"', name)));
                self.positions(&self.table(&table.name)?.columns, &columns)?;
                match self.require_vacuum(table) {
                    Ok(()) if *is_only => alone.push(table.clone()),
                    Ok(()) => tables.push(table.clone()),
                    Err(denied)
                        if denied.state() == SqlState::INSUFFICIENT_PRIVILEGE
                            && !self.settings.is_mysql() =>
                    {
                        let verb = if vacuums { "vacuum" } else { "analyze" };
                        let name = short_name(&table.name);
                        let message =
                            format!("permission denied to {verb} \"{name}\", skipping it");
                        self.settings.notify("WARNING", SqlState("01000"), message);
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        for list in [&mut tables, &mut alone] {
            list.retain(|table| !self.path().is_foreign(&FullName::of_stored(&table.name)));
        }
        Ok((tables, alone))
    }

    /// The owner of a database may vacuum and analyze all of it.
    fn require_vacuum(&self, table: &Arc<Table>) -> Result<()> {
        self.require_on(table, Privileges::MAINTAIN)
            .or_else(|denied| {
                let database = FullName::new(&FullName::of_stored(&table.name).database, "", "");
                let owns = self.authority()?.owns(&self.container(&database)?)?;
                if owns { Ok(()) } else { Err(denied) }
            })
    }

    /// Analyzes tables with their partitions.
    pub(in crate::schema) fn analyze_tables(&self, tables: &[Arc<Table>]) -> Result<()> {
        for table in tables.iter().filter(|table| !table.is_draft()) {
            if table.is_partitioned {
                let mut partitions = self.inventory()?.partitions_of(table);
                partitions.retain(|own| tables.iter().all(|listed| listed.id != own.id));
                aurora_sql_syntax::recurse(|| self.analyze_tables(&partitions))?;
            }
            self.analyze_alone(table)?;
        }
        Ok(())
    }

    /// Only committed rows and definitions are analyzed.
    fn analyze_alone(&self, table: &Arc<Table>) -> Result<()> {
        if table.is_draft() {
            return Ok(());
        }
        let _task = self.settings.begin_task("ANALYZE", Some(&table.name));
        self.db().analyze(self.waiter, &table.name).or_sql()?;
        if let Some(counters) = self.settings.counters() {
            counters.note_analyze(table);
        }
        Ok(())
    }

    fn cluster(&self, name: &[String], index: Option<&String>) -> Result<()> {
        let table = self.lock_maintained(&self.stored_name(name)?)?;
        let is_marked =
            |index: String| tuning::of_index(table.table(), &index, tuning::CLUSTERED).is_some();
        match index {
            Some(_) => self.tune_table(&table, &Tuning::ClusterOn(index.cloned())),
            None if member_relations(table.table()).any(is_marked) => Ok(()),
            None => fail(
                SqlState::UNDEFINED_OBJECT,
                format!(
                    "there is no previously clustered index for table \"{}\"",
                    table.short_name()
                ),
            ),
        }
    }
}
